package optimize

import (
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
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
	holds bool
	given []expr.Expr // conditions without columns, which must be true as well
}

var proven = proof{holds: true}

// provenIf returns the proof that rests on cond, whose construction may have failed.
func provenIf(cond expr.Expr, err error) proof {
	switch {
	case err != nil || cond == nil || expr.HasSubquery(cond) || expr.HasRoutine(cond): // a reader must not run the index's functions
		return proof{}
	case !expr.HasParams(cond) && isDecidable(cond):
		return proof{holds: plan.OutcomeOf(cond, nil) == plan.IsTrue}
	}
	return proof{holds: true, given: []expr.Expr{cond}}
}

// proveAll returns the proof that needs all of the proofs for the items.
func proveAll(items []expr.Expr, prove func(expr.Expr) proof) proof {
	all := proven
	for _, x := range items {
		one := prove(x)
		if !one.holds {
			return one
		}
		all.given = append(all.given, one.given...)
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

func (a proof) isUnconditional() bool { return a.holds && len(a.given) == 0 }

// or returns the proof that needs either a or b.
func (a proof) or(b proof) proof {
	switch {
	case !a.holds || b.isUnconditional():
		return b
	case !b.holds || a.isUnconditional():
		return a
	}
	first, err1 := expr.NewAnd(a.given...)
	second, err2 := expr.NewAnd(b.given...)
	if err1 != nil || err2 != nil || expr.Size(first)+expr.Size(second) > maxAssumptionSize {
		return a
	}
	return provenIf(expr.NewOr(first, second))
}

// predicateOf returns the normal form of the predicate of a partial index, or nil if it cannot be decoded.
func (p *Planner) predicateOf(x *catalog.Index) expr.Expr {
	where, known := p.predicates[x.Where]
	if known {
		return where
	}
	where, err := decodeIndexExpr(x.Where)
	if err == nil {
		where, err = p.foldAndNormalize(where)
	}
	if err != nil {
		return nil
	}
	if p.predicates == nil {
		p.predicates = map[*catalog.StoredExpr]expr.Expr{}
	}
	p.predicates[x.Where] = where
	return where
}

// predicateImplied tries to prove that normalized terms imply the predicate of index x, so that the index contains every
// matching row.
func (p *Planner) predicateImplied(x *catalog.Index, terms []expr.Expr) proof {
	if x.Where == nil {
		return proven
	}
	where := p.predicateOf(x)
	if where == nil {
		return proof{}
	}
	return (&prover{planner: p}).fromAll(terms, where)
}

// indexCovers is like predicateImplied, but decides the conditions on parameters if their values are known. It returns those
// that remain.
func (p *Planner) indexCovers(x *catalog.Index, terms []expr.Expr) (given []expr.Expr, ok bool) {
	found := p.predicateImplied(x, terms)
	if found.holds && x.Where != nil && !p.Rules.Apply(rule.PartialIndex) {
		return nil, false
	}
	if len(found.given) == 0 {
		return nil, found.holds
	}
	all, err := expr.NewAnd(found.given...)
	if err != nil {
		return nil, false
	}
	if outcome := p.decide(all); outcome != plan.Undecided {
		return nil, outcome == plan.IsTrue
	}
	return found.given, true
}

// prover holds the state of one proof.
type prover struct {
	planner *Planner
	steps   int
}

// fromAll proves that the conjunction of terms implies the goal.
func (v *prover) fromAll(terms []expr.Expr, goal expr.Expr) proof {
	if and, ok := goal.(*expr.And); ok {
		return proveAll(and.Args, func(part expr.Expr) proof { return v.fromAll(terms, part) })
	}
	if alwaysTrue(goal) {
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
	if v.steps++; v.steps > maxProofSteps || v.planner.checkCancelled() != nil {
		return proof{}
	}
	if equivalent(term, goal) {
		return proven
	}
	switch term := term.(type) {
	case *expr.And:
		return v.fromAll(term.Args, goal)
	case *expr.Or:
		return proveAll(term.Args, func(branch expr.Expr) proof { return v.from(branch, goal) })
	}
	known, compares := asComparison(term)
	if compares = compares && !known.volatile; compares {
		if found := known.bySubstitution(goal); found.holds {
			return found
		}
	}
	switch goal := goal.(type) {
	case *expr.And:
		return proveAll(goal.Args, func(part expr.Expr) proof { return v.from(term, part) })
	case *expr.Or:
		return proveAny(goal.Args, func(branch expr.Expr) proof { return v.from(term, branch) })
	}
	wanted, ok := asComparison(goal)
	if ok && compares && equivalent(withoutWidening(known.operand), withoutWidening(wanted.operand)) {
		if found := known.implies(wanted); found.holds {
			return found
		}
	}
	if column := underlyingColumn(wanted.operand); column != nil && wanted.op == isNotNull {
		return proof{holds: rejectsNulls(term, func(i int) bool { return i == column.Index })}
	}
	return sameOperator(term, goal)
}

// bySubstitution proves a goal that depends only on the operand, by evaluating it for each value that c allows.
func (c comparison) bySubstitution(goal expr.Expr) proof {
	if c.op != "=" && c.op != isNull || c.array != nil || len(c.values) > maxProofValues {
		return proof{}
	}
	test := c.testOfValue(goal)
	if test == nil {
		return proof{}
	}
	if c.op == isNull {
		return provenIf(test(nil), nil)
	}
	return proveAll(c.values, func(value expr.Expr) proof { return provenIf(test(value), nil) })
}

// testOfValue returns a function that rewrites cond for a row whose operand equals a value of c, or is NULL if that value is nil.
// The function returns nil if it fails. testOfValue returns nil if cond depends on more than what an equality reveals.
func (c comparison) testOfValue(cond expr.Expr) func(value expr.Expr) expr.Expr {
	operand := withoutWidening(c.operand)
	t := operand.Type()
	if !plan.Comparable(t, c.valueType()) || t.Kind() == datum.KindRecord || expr.Size(cond) > maxProofSteps {
		return nil
	}
	placeholder := expr.NewColumn(math.MaxInt32, t, "")
	cond, err := expr.Rewrite(cond, func(x expr.Expr) (expr.Expr, error) {
		if expr.HasColumns(x) && x.Type().Is(t) && equivalent(x, operand) {
			return placeholder, nil
		}
		return x, nil
	})
	read := map[int]bool{}
	expr.Columns(cond, read)
	if err != nil || len(read) != 1 || !read[placeholder.Index] || c.op != isNull && !index.Exact(t) && !respectsEquality(cond) {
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
func (c comparison) implies(goal comparison) proof {
	t := withoutWidening(c.operand).Type()
	switch {
	case c.op == isNull || goal.op == isNull || t.Kind() == datum.KindRecord:
		return proof{holds: c.op == goal.op && c.op == isNull}
	case goal.op == isNotNull:
		return proof{holds: c.array == nil || c.op == "="} // <> ALL of an empty array is true for NULL
	case c.op == isNotNull || goal.array != nil || len(goal.values) > maxProofValues:
		return proof{}
	case !plan.Comparable(t, c.valueType()) || !plan.Comparable(t, goal.valueType()):
		return proof{}
	case c.op == "=" && c.array != nil:
		return elementsSatisfy(c.array, goal)
	case c.op == "<>" && goal.op == "<>" && c.array != nil:
		return proveAll(goal.values, func(excluded expr.Expr) proof { return provenIf(expr.NewAnyAll(excluded, "=", c.array, false)) })
	case c.op == "<>" && goal.op == "<>" && len(c.values) <= maxProofValues:
		return proveAll(goal.values, func(excluded expr.Expr) proof {
			return proveAny(c.values, func(v expr.Expr) proof { return provenIf(expr.NewOperator("=", v, excluded)) })
		})
	case c.side() == 0 || goal.op != "<>" && goal.side() != c.side():
		return proof{}
	}
	// The bound of c must lie beyond the values of the goal. They may coincide unless c admits that value and the goal does not.
	beyond := c.op[:1]
	if c.op == beyond || goal.op == beyond+"=" {
		beyond += "="
	}
	return proveAll(goal.values, func(v expr.Expr) proof { return provenIf(expr.NewOperator(beyond, c.value(), v)) })
}

// elementsSatisfy proves that all elements of an array satisfy a comparison.
func elementsSatisfy(array expr.Expr, goal comparison) proof {
	all := func(v expr.Expr) proof { return provenIf(expr.NewAnyAll(v, commuteOperator(goal.op), array, true)) }
	if goal.op != "=" || len(goal.values) == 1 {
		return proveAll(goal.values, all)
	}
	if allowed, err := expr.NewArray(nil, goal.values...); err == nil && allowed.Type().Is(array.Type()) {
		return provenIf(expr.NewOperator("<@", array, allowed))
	}
	return proveAny(goal.values, all)
}

// sameOperator proves a goal that differs from the term only in the value that an operator is applied to, as in name LIKE $1.
func sameOperator(term, goal expr.Expr) proof {
	a, ok := term.(*expr.Call)
	b, both := goal.(*expr.Call)
	if !ok || !both || b.Op == "" || len(b.Args) != 2 || a.Fn.ID != b.Fn.ID || !equivalent(a.Args[0], b.Args[0]) ||
		!isRuntimeConstant(a.Args[1]) || !isRuntimeConstant(b.Args[1]) {
		return proof{}
	}
	return provenIf(expr.NewIsDistinct(a.Args[1], b.Args[1], true))
}
