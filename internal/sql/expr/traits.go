package expr

import "github.com/ssmr/ssmr/internal/sql/datum"

// traits is a bit set of the kinds of nodes in an expression. Each node stores the traits of its descendants, so
// the planner can query them without a tree walk that could not be interrupted.
type traits uint16

const (
	hasColumn traits = 1 << iota
	hasParam
	hasSubquery
	hasStable
	hasVolatile
	hasPerRow           // a node whose value may differ from row to row
	hasSession          // see NeedsSession
	hasSessionCall      // see HasVolatileSessionCall
	hasSessionByRow     // see NeedsSessionByRow
	hasFoldable         // a node that Fold may replace
	hasRoutine          // see HasRoutine
	hasStableRoutine    // see HasStableRoutine
	hasOnDemandSubquery // see Subquery.OnDemand
	hasEnums            // see MayHoldEnums
)

// hasTraits reports whether e, which may be nil, has any of the given traits.
func hasTraits(e Expr, some traits) bool { return traitsOf(e)&some != 0 }

// traitsOf returns the combined traits of a node and its descendants.
func traitsOf(e Expr) traits {
	var t traits
	ofSession, callsOrBranches := false, false
	switch e := e.(type) {
	case nil:
		return 0
	case *Const:
		return traitsOfType(e.Typ)
	case *Column:
		return hasColumn | hasPerRow | traitsOfType(e.Typ)
	case *CaseTest:
		return hasPerRow
	case *Param:
		if e.Outer {
			return hasParam | hasPerRow | traitsOfType(e.Type())
		}
		return hasParam | traitsOfType(e.Type())
	case *Subquery:
		if t = hasSubquery; e.OnDemand {
			t |= hasOnDemandSubquery
		}
	case *RoutineCall:
		if t, callsOrBranches = hasRoutine, true; e.Volatility == Volatile {
			t |= hasPerRow | hasSessionCall
		} else if e.Volatility == Stable {
			t |= hasStableRoutine
		}
	case *Domain:
		for _, c := range e.Checks {
			t |= traitsOf(c.Cond) & (hasRoutine | hasEnums)
		}
		callsOrBranches = t&hasRoutine != 0
	case *Case, *Coalesce:
		callsOrBranches = true
	case *ArrayExpr:
		if len(e.Elems) == 0 {
			t = hasFoldable
		}
	case *Cast:
		if castNeedsCatalog(e.Arg.Type(), e.Typ) {
			t, ofSession = hasSession, !elementType(e.Typ).IsEnum() // enum casts can be pushed down; see pushdownEnumCast
		}
	case *AnyAll:
		if ofSession = e.Fn.Session; ofSession {
			t = hasSession
		}
		ofSession = ofSession || isSimilarityTest(e.Fn) // withExplicitThreshold has no form for ANY
	case *Call:
		if ofSession = e.Fn.Session; ofSession {
			t = hasSession
		}
		switch {
		case e.Fn.byRow:
			t |= hasPerRow | hasSessionCall
		case e.Fn.Volatility != Volatile:
		case !ofSession:
			t |= hasPerRow
		case !oncePerStatement(e.Fn.ID):
			t |= hasPerRow | hasSessionCall
		}
	}
	t |= e.extent().traits | traitsOfType(e.Type())
	switch nodeVolatility(e) {
	case Stable:
		t |= hasStable
	case Volatile:
		t |= hasVolatile
	}
	// A call that is the same for all rows is evaluated before the scan, unless it is in a branch that the rows may
	// never take.
	if callsOrBranches && t&hasRoutine != 0 && t&hasPerRow != 0 {
		t |= hasSessionByRow
	}
	if ofSession && t&hasPerRow != 0 && t&(hasStable|hasVolatile) != 0 {
		t |= hasSessionByRow
	}
	return t
}

func traitsOfType(t datum.Type) traits {
	if t.MayHoldEnums() {
		return hasEnums
	}
	return 0
}

// MayHoldEnums reports whether datum.Type.MayHoldEnums is true for any part of an expression.
func MayHoldEnums(e Expr) bool { return hasTraits(e, hasEnums) }

// HasColumns reports whether an expression reads the row.
func HasColumns(e Expr) bool { return hasTraits(e, hasColumn) }

// DiffersByRow reports whether an expression is volatile, or reads a row of its own query or of an enclosing one.
func DiffersByRow(e Expr) bool { return hasTraits(e, hasPerRow) }

// HasParams reports whether an expression reads parameters.
func HasParams(e Expr) bool { return hasTraits(e, hasParam) }

// HasSubquery reports whether an expression contains a subquery, in which case only the coordinator can evaluate
// it.
func HasSubquery(e Expr) bool { return hasTraits(e, hasSubquery) }

// HasOnDemandSubquery reports whether an expression contains a subquery that must not run before a row needs it.
func HasOnDemandSubquery(e Expr) bool { return hasTraits(e, hasOnDemandSubquery) }

// HasRoutine reports whether an expression calls a user-defined function, in which case only the coordinator can
// evaluate it.
func HasRoutine(e Expr) bool { return hasTraits(e, hasRoutine) }

// HasStableRoutine reports whether an expression calls a user-defined function that reads the snapshot of its statement.
func HasStableRoutine(e Expr) bool { return hasTraits(e, hasStableRoutine) }

// NeedsSession reports whether an expression calls a function that requires Env.Session, or looks up names in the
// catalog.
func NeedsSession(e Expr) bool { return hasTraits(e, hasSession) }

// HasVolatileSessionCall reports whether an expression calls a session function whose result may differ for each
// row, such as nextval.
func HasVolatileSessionCall(e Expr) bool { return hasTraits(e, hasSessionCall) }

// NeedsSessionByRow reports whether the session must evaluate part of an expression for each row.
// ParameterizeSession rejects such expressions.
func NeedsSessionByRow(e Expr) bool { return hasTraits(e, hasSessionByRow) }

// VolatilityOf returns the highest volatility of the functions and casts in an expression.
func VolatilityOf(e Expr) Volatility {
	switch t := traitsOf(e); {
	case t&hasVolatile != 0:
		return Volatile
	case t&hasStable != 0:
		return Stable
	}
	return Immutable
}
