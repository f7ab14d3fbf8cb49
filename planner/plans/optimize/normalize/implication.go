package normalize

import (
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A partial index may be used if the query's condition implies its predicate. The proof follows the structure of the two normal
// forms, as in PostgreSQL's predtest.c. Unlike there, it may rest on the values of parameters: state = $1 implies state = 'new',
// given that $1 = 'new'.

const (
	// maxProofSteps limits the pairs of terms that one proof examines.
	maxProofSteps = 4096
	// maxProofValues is the length of the longest list whose values are examined one by one.
	maxProofValues = 100
)

// proof is the result of an attempt to prove an implication.
type proof struct {
	Holds bool
	Given []expr.Expr // conditions without columns, which must be true as well
}

var proven = proof{Holds: true}

// provenIf returns the proof that rests on cond, whose construction may have failed.
func provenIf(cond expr.Expr, err error) proof {
	switch {
	case err != nil || cond == nil || expr.HasSubquery(cond) || expr.HasRoutine(cond): // a reader must not run the index's functions
		return proof{}
	case !expr.HasParams(cond) && IsDecidable(cond):
		return proof{Holds: plan.OutcomeOf(cond, nil) == plan.IsTrue}
	}
	return proof{Holds: true, Given: []expr.Expr{cond}}
}

// proveAll returns the proof that needs all of the proofs for the items.
func proveAll(items []expr.Expr, prove func(expr.Expr) proof) proof {
	all := proven
	for _, x := range items {
		one := prove(x)
		if !one.Holds {
			return one
		}
		all.Given = append(all.Given, one.Given...)
	}
	return all
}

// proveAny returns the proof that needs one of the proofs for the items.
func proveAny(items []expr.Expr, prove func(expr.Expr) proof) (found proof) {
	for _, x := range items {
		if found = found.or(prove(x)); found.isUnconditional() {
			break
		}
	}
	return found
}

func (a proof) isUnconditional() bool { return a.Holds && len(a.Given) == 0 }

// or returns the proof that needs either a or b.
func (a proof) or(b proof) proof {
	switch {
	case !a.Holds || b.isUnconditional():
		return b
	case !b.Holds || a.isUnconditional():
		return a
	}
	first, err1 := expr.NewAnd(a.Given...)
	second, err2 := expr.NewAnd(b.Given...)
	if err1 != nil || err2 != nil || expr.Size(first)+expr.Size(second) > MaxAssumptionSize {
		return a
	}
	return provenIf(expr.NewOr(first, second))
}

// PredicateOf returns the normal form of the predicate of a partial index, or nil if it cannot be decoded.
func PredicateOf(p *core.Planner, x *catalog.Index) expr.Expr {
	where, known := p.Predicates[x.Where]
	if known {
		return where
	}
	where, err := DecodeIndexExpr(x.Where)
	if err == nil {
		where, err = FoldAndNormalize(p, where)
	}
	if err != nil {
		return nil
	}
	if p.Predicates == nil {
		p.Predicates = map[*catalog.StoredExpr]expr.Expr{}
	}
	p.Predicates[x.Where] = where
	return where
}

// PredicateImplied tries to prove that normalized terms imply the predicate of index x, so that the index contains every
// matching row.
func PredicateImplied(p *core.Planner, x *catalog.Index, terms []expr.Expr) proof {
	if x.Where == nil {
		return proven
	}
	where := PredicateOf(p, x)
	if where == nil {
		return proof{}
	}
	return (&prover{planner: p}).fromAll(terms, where)
}

// IndexCovers is like PredicateImplied, but decides the conditions on parameters if their values are known. It returns those
// that remain.
func IndexCovers(p *core.Planner, x *catalog.Index, terms []expr.Expr) (given []expr.Expr, ok bool) {
	found := PredicateImplied(p, x, terms)
	if found.Holds && x.Where != nil && !p.Rules.Apply(rule.PartialIndex) {
		return nil, false
	}
	if len(found.Given) == 0 {
		return nil, found.Holds
	}
	all, err := expr.NewAnd(found.Given...)
	if err != nil {
		return nil, false
	}
	if outcome := Decide(p, all); outcome != plan.Undecided {
		return nil, outcome == plan.IsTrue
	}
	return found.Given, true
}

// prover holds the state of one proof.
type prover struct {
	planner *core.Planner
	steps   int
}

// fromAll proves that the conjunction of terms implies the goal.
func (v *prover) fromAll(terms []expr.Expr, goal expr.Expr) proof {
	if and, ok := goal.(*expr.And); ok {
		return proveAll(and.Args, func(part expr.Expr) proof { return v.fromAll(terms, part) })
	}
	if AlwaysTrue(goal) {
		return proven
	}
	found := proveAny(terms, func(term expr.Expr) proof { return v.from(term, goal) })
	if or, ok := goal.(*expr.Or); ok && len(terms) > 1 && !found.isUnconditional() { // a branch may need several terms
		found = found.or(proveAny(or.Args, func(branch expr.Expr) proof {
			if _, ok := branch.(*expr.And); !ok {
				return proof{}
			}
			return v.fromAll(terms, branch)
		}))
	}
	return found
}

// from proves that one term implies the goal.
func (v *prover) from(term, goal expr.Expr) proof {
	if v.steps++; v.steps > maxProofSteps || v.planner.CheckCancelled() != nil {
		return proof{}
	}
	if Equivalent(term, goal) {
		return proven
	}
	switch term := term.(type) {
	case *expr.And:
		return v.fromAll(term.Args, goal)
	case *expr.Or:
		return proveAll(term.Args, func(branch expr.Expr) proof { return v.from(branch, goal) })
	}
	known, compares := AsComparison(term)
	if compares = compares && !known.Volatile; compares {
		if found := known.bySubstitution(goal); found.Holds {
			return found
		}
	}
	switch goal := goal.(type) {
	case *expr.And:
		return proveAll(goal.Args, func(part expr.Expr) proof { return v.from(term, part) })
	case *expr.Or:
		return proveAny(goal.Args, func(branch expr.Expr) proof { return v.from(term, branch) })
	}
	wanted, ok := AsComparison(goal)
	if ok && compares && Equivalent(WithoutWidening(known.Operand), WithoutWidening(wanted.Operand)) {
		if found := known.implies(wanted); found.Holds {
			return found
		}
	}
	if column := UnderlyingColumn(wanted.Operand); column != nil && wanted.Op == IsNotNull {
		return proof{Holds: RejectsNulls(term, func(i int) bool { return i == column.Index })}
	}
	return sameOperator(term, goal)
}

// bySubstitution proves a goal that depends only on the operand, by evaluating it for each value that c allows.
func (c Comparison) bySubstitution(goal expr.Expr) proof {
	if c.Op != "=" && c.Op != IsNull || c.Array != nil || len(c.Values) > maxProofValues {
		return proof{}
	}
	test := c.testOfValue(goal)
	if test == nil {
		return proof{}
	}
	if c.Op == IsNull {
		return provenIf(test(nil), nil)
	}
	return proveAll(c.Values, func(value expr.Expr) proof { return provenIf(test(value), nil) })
}

// testOfValue returns a function that rewrites cond for a row whose operand equals a value of c, or is NULL if that value is nil.
// The function returns nil if it fails. testOfValue returns nil if cond depends on more than what an equality reveals.
func (c Comparison) testOfValue(cond expr.Expr) func(value expr.Expr) expr.Expr {
	operand := WithoutWidening(c.Operand)
	t := operand.Type()
	if !plan.Comparable(t, c.ValueType()) || t.Kind() == datum.KindRecord || expr.Size(cond) > maxProofSteps {
		return nil
	}
	placeholder := expr.NewColumn(math.MaxInt32, t, "")
	cond, err := expr.Rewrite(cond, func(x expr.Expr) (expr.Expr, error) {
		if expr.HasColumns(x) && x.Type().Is(t) && Equivalent(x, operand) {
			return placeholder, nil
		}
		return x, nil
	})
	read := map[int]bool{}
	expr.Columns(cond, read)
	if err != nil || len(read) != 1 || !read[placeholder.Index] || c.Op != IsNull && !index.Exact(t) && !RespectsEquality(cond) {
		return nil
	}
	return func(value expr.Expr) expr.Expr {
		if value == nil {
			value = expr.NewConst(datum.Null, t)
		}
		value, err := expr.Coerce(value, t.WithMod(-1), expr.Assignment) // if this changes the value, no row has it
		if err != nil {
			return nil
		}
		test, err := expr.Rewrite(cond, func(x expr.Expr) (expr.Expr, error) {
			if x == expr.Expr(placeholder) {
				return value, nil
			}
			return x, nil
		})
		if err != nil {
			return nil
		}
		return test
	}
}

// implies proves a comparison of the same operand.
func (c Comparison) implies(goal Comparison) proof {
	t := WithoutWidening(c.Operand).Type()
	switch {
	case c.Op == IsNull || goal.Op == IsNull || t.Kind() == datum.KindRecord:
		return proof{Holds: c.Op == goal.Op && c.Op == IsNull}
	case goal.Op == IsNotNull:
		return proof{Holds: c.Array == nil || c.Op == "="} // <> ALL of an empty array is true for NULL
	case c.Op == IsNotNull || goal.Array != nil || len(goal.Values) > maxProofValues:
		return proof{}
	case !plan.Comparable(t, c.ValueType()) || !plan.Comparable(t, goal.ValueType()):
		return proof{}
	case c.Op == "=" && c.Array != nil:
		return elementsSatisfy(c.Array, goal)
	case c.Op == "<>" && goal.Op == "<>" && c.Array != nil:
		return proveAll(goal.Values, func(excluded expr.Expr) proof { return provenIf(expr.NewAnyAll(excluded, "=", c.Array, false)) })
	case c.Op == "<>" && goal.Op == "<>" && len(c.Values) <= maxProofValues:
		return proveAll(goal.Values, func(excluded expr.Expr) proof {
			return proveAny(c.Values, func(v expr.Expr) proof { return provenIf(expr.NewOperator("=", v, excluded)) })
		})
	case c.Side() == 0 || goal.Op != "<>" && goal.Side() != c.Side():
		return proof{}
	}
	// The bound of c must lie beyond the values of the goal. They may coincide unless c admits that value and the goal does not.
	beyond := c.Op[:1]
	if c.Op == beyond || goal.Op == beyond+"=" {
		beyond += "="
	}
	return proveAll(goal.Values, func(v expr.Expr) proof { return provenIf(expr.NewOperator(beyond, c.Value(), v)) })
}

// elementsSatisfy proves that all elements of an array satisfy a comparison.
func elementsSatisfy(array expr.Expr, goal Comparison) proof {
	all := func(v expr.Expr) proof { return provenIf(expr.NewAnyAll(v, CommuteOperator(goal.Op), array, true)) }
	if goal.Op != "=" || len(goal.Values) == 1 {
		return proveAll(goal.Values, all)
	}
	if allowed, err := expr.NewArray(nil, goal.Values...); err == nil && allowed.Type().Is(array.Type()) {
		return provenIf(expr.NewOperator("<@", array, allowed))
	}
	return proveAny(goal.Values, all)
}

// sameOperator proves a goal that differs from the term only in the value that an operator is applied to, as in name LIKE $1.
func sameOperator(term, goal expr.Expr) proof {
	a, ok := term.(*expr.Call)
	b, both := goal.(*expr.Call)
	if !ok || !both || b.Op == "" || len(b.Args) != 2 || a.Fn.ID != b.Fn.ID || !Equivalent(a.Args[0], b.Args[0]) ||
		!IsRuntimeConstant(a.Args[1]) || !IsRuntimeConstant(b.Args[1]) {
		return proof{}
	}
	return provenIf(expr.NewIsDistinct(a.Args[1], b.Args[1], true))
}
