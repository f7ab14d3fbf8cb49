package plan

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/index/terms"
)

// TermCondition is a condition that an inverted index serves.
type TermCondition struct {
	Key      int // position among the index keys
	Class    terms.Class
	Operator terms.Operator
	Function string    // implements the operator
	Operand  expr.Expr // has one value throughout an execution
	Any      bool      // Operand is an array, and the operator must hold for one of its elements
	Source   expr.Expr // the whole condition, for EXPLAIN
}

const (
	// MaxAnyOperands limits the elements that a TermCondition with Any looks up.
	MaxAnyOperands = 256
	// maxLookupTerms limits the terms that a lookup sends to each partition.
	maxLookupTerms = 16 << 10
)

// Alternatives returns lists of clauses, given the value of c.Operand. A row that satisfies c satisfies all clauses of at
// least one list. The result is nil if the index cannot narrow the search. If session is nil, the default settings apply.
func (c *TermCondition) Alternatives(operand datum.Datum, session *sqlfn.Session) (list [][]command.TermClause) {
	operands := []datum.Datum{operand}
	if c.Any && !operand.IsNull() {
		if operands = operand.Array().Elems; len(operands) == 0 {
			operands = []datum.Datum{datum.Null} // also matches nothing
		}
	}
	if len(operands) > MaxAnyOperands {
		return nil
	}
	for _, v := range operands {
		clauses := terms.Clauses(c.Key, c.Class, c.Operator, v, expr.SimilarityThreshold(c.Function, session))
		if len(clauses) == 0 {
			return nil
		}
		list = append(list, clauses)
	}
	return list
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

// resolveTerms implements Resolve for Terms. Of the conditions that have several alternatives, it uses only the first.
func (l *IndexLookup) resolveTerms(env *expr.Env) *command.IndexLookup {
	if clauses := l.scopedClauses(env); clauses != nil {
		return &command.IndexLookup{Index: l.Index.OID, Terms: []command.TermLookup{{Index: l.Index.OID, Clauses: clauses}}}
	}
	var common []command.TermClause
	alternatives := [][]command.TermClause{nil}
	for i := range l.Terms {
		operand, err := l.Terms[i].Operand.Eval(env)
		if err != nil {
			return nil
		}
		if list := l.Terms[i].Alternatives(operand, env.Session); len(list) == 1 {
			common = append(common, list[0]...)
		} else if len(list) > 1 && len(alternatives) == 1 {
			alternatives = list
		}
	}
	if len(common) == 0 && len(alternatives) == 1 {
		return nil
	}
	found := &command.IndexLookup{Index: l.Index.OID}
	size := 0
	for _, clauses := range alternatives {
		clauses = append(clauses, common...)
		for _, c := range clauses {
			size += len(c.Terms)
		}
		if size > maxLookupTerms {
			return nil
		}
		found.Terms = append(found.Terms, command.TermLookup{Index: l.Index.OID, Clauses: clauses})
	}
	return found
}

// scopedClauses returns the clauses of a lookup that has a condition on a range and fixes all scalar keys of the index. It
// returns nil for other lookups.
func (l *IndexLookup) scopedClauses(env *expr.Env) []command.TermClause {
	at := slices.IndexFunc(l.Terms, func(c TermCondition) bool { return c.Class == terms.Range && !c.Any })
	if at < 0 {
		return nil
	}
	var scalars []datum.Datum
	for key, k := range l.Index.Keys {
		if terms.ClassOf(l.Index.Method, k.Operators, k.Type) != terms.Scalar {
			continue
		}
		i := slices.IndexFunc(l.Terms, func(c TermCondition) bool { return c.Key == key && !c.Any })
		if i < 0 {
			return nil
		}
		v, err := l.Terms[i].Operand.Eval(env)
		if err != nil {
			return nil
		}
		scalars = append(scalars, v)
	}
	c, scope := &l.Terms[at], terms.Scope(scalars)
	operand, err := c.Operand.Eval(env)
	if err != nil || scope == "" {
		return nil
	}
	return terms.ScopedClauses(c.Key, scope, c.Operator, operand)
}

// condition formats the conditions of a lookup in one index.
func (l *IndexLookup) condition() string {
	if l.Terms == nil && l.Keys.All && l.Index != nil && l.Index.Where != nil {
		return "(" + l.Index.Where.Text + ")"
	}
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
