package plan

import (
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index/terms"
)

// TermCondition is a condition that an inverted index serves.
type TermCondition struct {
	Key      int // position among the index keys
	Class    terms.Class
	Operator terms.Operator
	Operand  expr.Expr // has one value throughout an execution
	Source   expr.Expr // the whole condition, for EXPLAIN
}

// estimateTermRows implements EstimateRows for Terms. Equality with a scalar counts as it does for a btree index.
func (l *IndexLookup) estimateTermRows(rows float64) float64 {
	for i := range l.Terms {
		if l.Terms[i].Class == terms.Scalar {
			rows /= 20
		} else {
			rows /= 200
		}
	}
	return rows
}

// resolveTerms implements Resolve for Terms.
func (l *IndexLookup) resolveTerms(env *expr.Env) *command.IndexLookup {
	found := command.TermLookup{Index: l.Index.OID}
	for i := range l.Terms {
		c := &l.Terms[i]
		operand, err := c.Operand.Eval(env)
		if err != nil {
			return nil
		}
		found.Clauses = append(found.Clauses, terms.Clauses(c.Key, c.Class, c.Operator, operand)...)
	}
	if len(found.Clauses) == 0 {
		return nil
	}
	return &command.IndexLookup{Index: found.Index, Terms: []command.TermLookup{found}}
}

// condition formats the conditions of a lookup in one index.
func (l *IndexLookup) condition() string {
	if l.Terms == nil {
		return l.Keys.condition()
	}
	list := make([]string, len(l.Terms))
	for i := range l.Terms {
		list[i] = expr.Excerpt(l.Terms[i].Source)
	}
	if len(list) == 1 {
		return list[0]
	}
	return "(" + strings.Join(list, " AND ") + ")"
}
