package expr

// traits say which kinds of nodes an expression has. A node keeps those of all that is below it, so that
// planning asks for them without a walk, which nobody could interrupt.
type traits uint16

const (
	hasColumn traits = 1 << iota
	hasParam
	hasSubquery
	hasStable
	hasVolatile
	hasPerRow       // a node whose value may differ from row to row
	hasSession      // see NeedsSession
	hasSessionCall  // see AsksSession
	hasSessionByRow // see NeedsSessionByRow
	hasFoldable     // a node that Fold may replace
)

// has reports whether an expression, which may be nil, has any of some traits.
func has(e Expr, some traits) bool { return traitsOf(e)&some != 0 }

// traitsOf are the traits of a node and of what is below it.
func traitsOf(e Expr) traits {
	var t traits
	ofSession := false
	switch e := e.(type) {
	case nil, *Const:
		return 0
	case *Column:
		return hasColumn | hasPerRow
	case *CaseTest:
		return hasPerRow
	case *Param:
		if e.Outer {
			return hasParam | hasPerRow
		}
		return hasParam
	case *Subquery:
		t = hasSubquery
	case *ArrayExpr:
		if len(e.Elems) == 0 {
			t = hasFoldable
		}
	case *Cast:
		if ofCatalog(e.Arg.Type(), e.Typ) {
			t, ofSession = hasSession, !element(e.Typ).IsEnum() // see labelled
		}
	case *Call:
		if ofSession = e.Fn.Session; ofSession {
			t = hasSession
		}
		switch {
		case e.Fn.Volatility != Volatile:
		case !ofSession:
			t |= hasPerRow
		case !oncePerStatement(e.Fn.ID):
			t |= hasPerRow | hasSessionCall
		}
	}
	t |= e.extent().traits
	switch nodeVolatility(e) {
	case Stable:
		t |= hasStable
	case Volatile:
		t |= hasVolatile
	}
	if ofSession && t&hasPerRow != 0 && t&(hasStable|hasVolatile) != 0 {
		t |= hasSessionByRow
	}
	return t
}

// HasColumns reports whether an expression reads the row.
func HasColumns(e Expr) bool { return has(e, hasColumn) }

// HasParams reports whether an expression reads parameters.
func HasParams(e Expr) bool { return has(e, hasParam) }

// HasSubquery reports whether an expression can be evaluated by the coordinator alone, since
// a query is in it.
func HasSubquery(e Expr) bool { return has(e, hasSubquery) }

// NeedsSession reports whether an expression calls a function that only
// Env.Session can answer, or looks names up in the catalog.
func NeedsSession(e Expr) bool { return has(e, hasSession) }

// AsksSession reports whether an expression calls a function of the session that may have another value
// for each row: nextval.
func AsksSession(e Expr) bool { return has(e, hasSessionCall) }

// NeedsSessionByRow reports whether the session has to evaluate a part of an expression for each row: what
// HideSession refuses.
func NeedsSessionByRow(e Expr) bool { return has(e, hasSessionByRow) }

// VolatilityOf is the highest volatility of the functions and casts in an
// expression.
func VolatilityOf(e Expr) Volatility {
	switch t := traitsOf(e); {
	case t&hasVolatile != 0:
		return Volatile
	case t&hasStable != 0:
		return Stable
	}
	return Immutable
}
