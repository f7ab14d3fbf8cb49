package plan

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// RowLookup selects rows of a relation that the coordinator computes. A row qualifies if it has all keys of one of the
// alternatives. A lookup may find other rows too, so a Filter above it checks the whole condition.
type RowLookup [][]RowKey

// RowKey compares an expression over a row with values that do not depend on the row. Equal values have equal hashes.
type RowKey struct {
	Key expr.Expr
	// Values holds the alternatives for Key. If Array is set, it holds one array of them. If Pattern is set, it holds
	// one pattern that Key must match.
	Values  []expr.Expr
	Array   bool
	Pattern PatternKind
}

// Resolve returns either the values that the key may have, none of which is NULL, or a prefix that it must have. ok is
// false if the key restricts nothing. That includes an error in evaluating the values, which is left to the Filter,
// because another of its conditions may guard against it.
func (k *RowKey) Resolve(env *expr.Env) (values []datum.Datum, prefix string, ok bool) {
	for _, x := range k.Values {
		v, err := x.Eval(env)
		switch {
		case err != nil:
			return nil, "", false
		case v.IsNull():
		case k.Array:
			values = make([]datum.Datum, 0, len(v.Array().Elems))
			for _, e := range v.Array().Elems {
				if !e.IsNull() {
					values = append(values, e)
				}
			}
		case k.Pattern != NoPattern:
			prefix, whole := k.Pattern.literalPrefix(v.Text())
			if whole || k.Pattern == RegexPattern && (v.Text() == "^("+prefix+")$" || v.Text() == "^"+prefix+"$") {
				return []datum.Datum{datum.NewText(prefix)}, "", true
			}
			return nil, prefix, prefix != ""
		default:
			values = append(values, v)
		}
	}
	return values, "", true
}

// String returns the condition as EXPLAIN shows it.
func (l RowLookup) String() string {
	alternatives := make([]string, len(l))
	for i, keys := range l {
		terms := make([]string, len(keys))
		for n, k := range keys {
			operator, values := k.Pattern.operator(), exprList(k.Values)
			if k.Array {
				values = "ANY (" + values + ")"
			} else if len(k.Values) > 1 {
				operator, values = "IN", "("+values+")"
			}
			terms[n] = "(" + expr.Excerpt(k.Key) + " " + operator + " " + values + ")"
		}
		alternatives[i] = joinTerms(terms, " AND ")
	}
	return joinTerms(alternatives, " OR ")
}

func joinTerms(terms []string, operator string) string {
	if len(terms) == 1 {
		return terms[0]
	}
	return "(" + strings.Join(terms, operator) + ")"
}

// Materialize stores and hashes the rows of its input, which must be the same whenever it runs. The input runs at most
// once in an execution, and only as far as it is needed. Each time the stage is opened, it returns the rows that Lookup
// selects, in their original order. No key of Lookup has a Pattern, and at most one of each alternative has several
// values.
type Materialize struct {
	Input  Stage
	Lookup RowLookup
}

// Width implements Stage.
func (s *Materialize) Width() int { return s.Input.Width() }

func (*Materialize) stage() {}
