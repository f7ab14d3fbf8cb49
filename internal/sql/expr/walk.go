package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Walk visits an expression and its descendants, parents first. If visit returns false, Walk skips the children of
// that node.
func Walk(e Expr, visit func(Expr) bool) { _ = WalkInterruptible(nil, e, visit) }

// WalkInterruptible is like Walk, but stops early and returns the error if stop fails.
func WalkInterruptible(stop Interrupter, e Expr, visit func(Expr) bool) error {
	if e == nil || !visit(e) {
		return nil
	}
	for i, c := range e.children() {
		if err := pollBeforeChild(stop, i, c); err != nil {
			return err
		}
		if err := WalkInterruptible(stop, c, visit); err != nil {
			return err
		}
	}
	return nil
}

// Rewrite transforms an expression bottom-up. change receives each node with its children already rewritten, and
// returns the replacement, which must have the same type.
func Rewrite(e Expr, change func(Expr) (Expr, error)) (Expr, error) {
	return rewrite(nil, e, 0, change)
}

// RewriteInterruptible is like Rewrite, but can be interrupted by stop.
func RewriteInterruptible(stop Interrupter, e Expr, change func(Expr) (Expr, error)) (Expr, error) {
	return rewrite(stop, e, 0, change)
}

// rewrite implements Rewrite. The parameter named only restricts the traversal: if it is nonzero, rewrite skips
// every subtree that has none of those traits.
func rewrite(stop Interrupter, e Expr, only traits, change func(Expr) (Expr, error)) (Expr, error) {
	if e == nil || only != 0 && !hasTraits(e, only) {
		return e, nil
	}
	children := e.children()
	var fresh []Expr
	for i, c := range children {
		if err := pollBeforeChild(stop, i, c); err != nil {
			return nil, err
		}
		n, err := rewrite(stop, c, only, change)
		if err != nil {
			return nil, err
		}
		if n != c && fresh == nil {
			fresh = append([]Expr(nil), children...)
		}
		if fresh != nil {
			fresh[i] = n
		}
	}
	if fresh != nil {
		var err error
		if e, err = e.withChildren(stop, fresh); err != nil {
			return nil, err
		}
	}
	return change(e)
}

// StoredColumns returns the distinct columns that an encoded expression reads, in order of first appearance.
func StoredColumns(encoded []byte) (columns []int) {
	x, err := Decode(encoded)
	if err != nil {
		return nil
	}
	Walk(x, func(e Expr) bool {
		if c, ok := e.(*Column); ok && !slices.Contains(columns, c.Index) {
			columns = append(columns, c.Index)
		}
		return true
	})
	return columns
}

// Columns adds the indexes of the columns that an expression reads to a set.
func Columns(e Expr, into map[int]bool) {
	switch e := e.(type) {
	case nil, *Const:
	case *Column:
		into[e.Index] = true
	default:
		if e.extent().traits&hasColumn != 0 {
			for _, c := range e.children() {
				Columns(c, into)
			}
		}
	}
}

// Same reports whether two expressions are Equal and have the same type.
func Same(a, b Expr) bool { return a.Type() == b.Type() && Equal(a, b) }

// ColumnLabel returns the column name if e is a column or a cast of one. Otherwise it returns "input".
func ColumnLabel(e Expr) string {
	if c, ok := e.(*Cast); ok {
		e = c.Arg
	}
	if c, ok := e.(*Column); ok {
		return c.Name
	}
	return "input"
}

// MapColumns returns e with each column index i replaced by index(i).
func MapColumns(e Expr, index func(int) int) (Expr, error) {
	return MapColumnsInterruptible(nil, e, index)
}

// MapColumnsInterruptible is like MapColumns, but can be interrupted by stop.
func MapColumnsInterruptible(stop Interrupter, e Expr, index func(int) int) (Expr, error) {
	return rewrite(stop, e, hasColumn, func(e Expr) (Expr, error) {
		if c, ok := e.(*Column); ok {
			return c.At(index(c.Index)), nil
		}
		return e, nil
	})
}

func nodeVolatility(e Expr) Volatility {
	switch e := e.(type) {
	case *Call:
		if id := e.Fn.ID; id == textAnyCat || id == anyTextCat { // PostgreSQL treats these as casts to text
			return max(castVolatility(e.Args[0].Type(), datum.Text), castVolatility(e.Args[1].Type(), datum.Text))
		}
		return e.Fn.Volatility
	case *Cast:
		if e.relabel {
			return Immutable
		}
		return castVolatility(e.Arg.Type(), e.Typ)
	case *AnyAll:
		return e.Fn.Volatility
	case *In:
		return e.Eq.Volatility
	case *Between:
		return e.volatility
	case *RowIn:
		return e.volatility
	case *Subquery:
		return Stable
	case *RoutineCall:
		return e.Volatility
	}
	return Immutable
}

// The OIDs of the functions that implement || between text and another type.
const (
	textAnyCat = 2003
	anyTextCat = 2004
)

// castVolatility returns Stable for casts that depend on the catalog or on session settings such as the time zone,
// date style or interval style. Other casts are Immutable.
func castVolatility(from, to datum.Type) Volatility {
	from, to = elementType(from), elementType(to)
	if from.OID == to.OID {
		return Immutable
	}
	zoned := from.OID == datum.TimestampTZ.OID || to.OID == datum.TimestampTZ.OID || to.OID == datum.TimeTZ.OID
	text := category(from) == 'S' && (to.IsDateTime() || to.RangeType().Subtype.IsDateTime()) ||
		category(to) == 'S' && (from.IsDateTime() || from.RangeType().Subtype.IsDateTime() || from.IsFloat() || from.OID == datum.Bytea.OID)
	if zoned || text || castShowsLabels(from, to) || castNeedsCatalog(from, to) {
		return Stable
	}
	return Immutable
}

// castShowsLabels reports whether the result of a cast can contain the labels of enum values.
func castShowsLabels(from, to datum.Type) bool {
	return from.MayHoldEnums() && category(elementType(to)) == 'S'
}

// ShowsLabels reports whether an expression has a cast whose result can change if an enum value is renamed.
func ShowsLabels(e Expr) (found bool) {
	Walk(e, func(e Expr) bool {
		switch e := e.(type) {
		case *Cast:
			found = found || castShowsLabels(e.Arg.Type(), e.Typ)
		case *Call:
			isCast := e.Fn.ID == textAnyCat || e.Fn.ID == anyTextCat
			found = found || isCast && (e.Args[0].Type().MayHoldEnums() || e.Args[1].Type().MayHoldEnums())
		}
		return MayHoldEnums(e)
	})
	return found
}

// castNeedsCatalog reports whether a cast looks up names in the catalog. That is true for casts between text and an
// OID alias type such as regclass, for casts from text to an enum, for casts to a composite type, and for the
// corresponding array casts.
func castNeedsCatalog(from, to datum.Type) bool {
	from, to = elementType(from), elementType(to)
	if to.IsComposite() {
		return from.OID != to.OID
	}
	return from.IsOIDAlias() && category(to) == 'S' || category(from) == 'S' && (to.IsOIDAlias() || to.IsEnum())
}

// elementType returns the element type of an array type, or t itself if it is not an array.
func elementType(t datum.Type) datum.Type {
	if e, ok := t.Elem(); ok {
		return e
	}
	return t
}

// Fold performs constant folding: it evaluates the immutable subexpressions that read neither columns nor
// parameters. A subexpression that fails is left unchanged, so that it fails only if execution reaches it.
func Fold(e Expr) (Expr, error) { return new(ConstantFolder).Fold(e) }

// ConstantFolder folds the expressions of one statement, which share a work budget of about one millisecond.
// Subexpressions that exceed the budget are left for execution, which can be cancelled. The zero value is ready for
// use.
type ConstantFolder struct {
	// Interrupt cancels folding. Fold then returns the error from Interrupt.Err. Interrupt may be nil.
	Interrupt Interrupter
	// AllocatedBytes is the approximate memory of the constants that folding has created.
	AllocatedBytes int64
	// KeepsNames is set for an expression that will be stored. A constant such as 't'::regclass is then not folded into a
	// number, which a dump or a restore could not translate.
	KeepsNames bool

	env Env
}

// foldWork is the work budget for constant folding.
const foldWork = 1 << 20

// constEnv returns an Env for evaluating constant expressions within the foldWork budget.
func constEnv() *Env {
	env := &Env{}
	env.LimitWork(foldWork)
	return env
}

// Fold is like the function Fold, but uses f's shared budget.
func (f *ConstantFolder) Fold(e Expr) (Expr, error) {
	env := &f.env
	if !env.WorkIsLimited() {
		env.LimitWork(foldWork)
	}
	env.Interrupt = f.Interrupt
	if err := env.Interrupted(); err != nil { // also poll if there are many expressions with nothing to fold
		return nil, err
	}
	return rewrite(f.Interrupt, e, hasFoldable, func(e Expr) (Expr, error) {
		if err := env.Interrupted(); err != nil {
			return nil, err
		}
		if nodeVolatility(e) != Immutable || e.Type() == datum.Unknown || isCollationCall(e) { // a sort key must not be stored
			return e, nil
		}
		for _, c := range e.children() {
			if _, ok := c.(*Const); !ok || f.KeepsNames && losesName(c.Type(), e.Type()) {
				return foldLogic(f.Interrupt, e)
			}
		}
		v, err := e.Eval(env)
		if err == nil && v.MemoryBytes() <= foldWork { // v may keep a larger, unaccounted value alive
			v, err = env.Clone(v)
		}
		if err != nil {
			return e, env.Interrupted()
		}
		f.AllocatedBytes += v.MemoryBytes()
		folded := &Const{Value: v, Typ: e.Type()}
		for _, c := range e.children() {
			folded.keepLabels(c.(*Const).literals)
		}
		return folded, nil
	})
}

// losesName reports whether a value of type from stands for the name of an object, and one of type to does not.
func losesName(from, to datum.Type) bool {
	return elementType(from).IsOIDAlias() && !elementType(to).IsOIDAlias()
}

// foldLogic simplifies an AND or OR that has some constant arguments.
func foldLogic(stop Interrupter, e Expr) (Expr, error) {
	var args []Expr
	var neutral bool
	switch n := e.(type) {
	case *And:
		args, neutral = n.Args, true
	case *Or:
		args, neutral = n.Args, false
	default:
		return e, nil
	}
	kept := make([]Expr, 0, len(args))
	for _, a := range args {
		c, ok := a.(*Const)
		switch {
		case !ok || c.Value.IsNull():
			kept = append(kept, a)
		case c.Value.Bool() != neutral:
			return c, nil
		}
	}
	switch {
	case len(kept) == len(args):
		return e, nil
	case len(kept) == 0:
		return NewBool(neutral), nil
	}
	return e.withChildren(stop, kept)
}

// ParameterizeSession prepares an expression for pushdown. It finds the subexpressions that depend on the session or
// its clock, which a partition cannot or should not evaluate. It passes each one to the callback param and
// substitutes the *Param that the callback returns.
//
// The session evaluates those subexpressions before it sends e, with Env.Session set, so they must not read
// columns. ParameterizeSession fails with 0A000 if a session function reads columns, or if it must be called for
// each row, like nextval.
func ParameterizeSession(stop Interrupter, e Expr, param func(part Expr) (Expr, error)) (Expr, error) {
	switch t := traitsOf(e); {
	case t&(hasStable|hasVolatile|hasRoutine) == 0:
		return e, nil
	case t&hasPerRow == 0:
		return param(e)
	case t&hasRoutine != 0 && !slices.ContainsFunc(e.children(), HasRoutine), isRoutineCall(e):
		return nil, pgerror.NotSupported("a user-defined function that is called for each row in this context")
	}
	if c, ok := e.(*Call); ok && c.Fn.Session {
		return nil, pgerror.NotSupported("function %s in an expression that is evaluated for each row",
			signature(c.Fn.Name, c.Fn.Args))
	}
	if c, ok := e.(*Call); ok && isSimilarityTest(c.Fn) {
		comparison, err := withExplicitThreshold(c)
		if err != nil {
			return nil, err
		}
		return ParameterizeSession(stop, comparison, param)
	}
	if c, ok := e.(*Cast); ok && elementType(c.Typ).IsEnum() && castNeedsCatalog(c.Arg.Type(), c.Typ) {
		arg, err := ParameterizeSession(stop, c.Arg, param)
		if err != nil {
			return nil, err
		}
		return pushdownEnumCast(arg, c.Typ, param)
	}
	if c, ok := e.(*Cast); ok && castNeedsCatalog(c.Arg.Type(), c.Typ) {
		return nil, pgerror.NotSupported("a cast from %s to %s in an expression that is evaluated for each row", c.Arg.Type(), c.Typ)
	}
	children := e.children()
	fresh := make([]Expr, len(children))
	for i, c := range children {
		err := pollBeforeChild(stop, i, c)
		if err == nil {
			fresh[i], err = ParameterizeSession(stop, c, param)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(children) == 0 {
		return e, nil
	}
	return e.withChildren(stop, fresh)
}

// Interrupter cancels long-running work by returning an error from Err, as a context.Context does. A nil
// Interrupter never cancels.
type Interrupter = timeslice.Stopper

// pollBeforeChild polls stop before a traversal visits child number i of a node. It polls before every large child,
// and once for every 256 small children.
func pollBeforeChild(stop Interrupter, i int, child Expr) error {
	if _, constant := child.(*Const); stop == nil || i%256 != 255 && (constant || Size(child) < manyNodes) {
		return nil
	}
	return stop.Err()
}
