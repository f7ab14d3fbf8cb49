package expr

import (
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Walk visits an expression and what is below it, parents first. Where visit
// returns false it does not go deeper.
func Walk(e Expr, visit func(Expr) bool) { _ = WalkWithin(nil, e, visit) }

// WalkWithin is Walk for what may be large. Its error is that of stop.
func WalkWithin(stop Interrupter, e Expr, visit func(Expr) bool) error {
	if e == nil || !visit(e) {
		return nil
	}
	for i, c := range e.children() {
		if err := lookBefore(stop, i, c); err != nil {
			return err
		}
		if err := WalkWithin(stop, c, visit); err != nil {
			return err
		}
	}
	return nil
}

// Rewrite replaces nodes, children first. change gets each node over its changed
// children and returns what stands in its place; it must keep the type.
func Rewrite(e Expr, change func(Expr) (Expr, error)) (Expr, error) {
	return rewrite(nil, e, 0, change)
}

// RewriteWithin is Rewrite for what may be large.
func RewriteWithin(stop Interrupter, e Expr, change func(Expr) (Expr, error)) (Expr, error) {
	return rewrite(stop, e, 0, change)
}

// rewrite is Rewrite of the parts that have one of some traits; 0: of all.
func rewrite(stop Interrupter, e Expr, only traits, change func(Expr) (Expr, error)) (Expr, error) {
	if e == nil || only != 0 && !has(e, only) {
		return e, nil
	}
	kids := e.children()
	var fresh []Expr
	for i, c := range kids {
		if err := lookBefore(stop, i, c); err != nil {
			return nil, err
		}
		n, err := rewrite(stop, c, only, change)
		if err != nil {
			return nil, err
		}
		if n != c && fresh == nil {
			fresh = append([]Expr(nil), kids...)
		}
		if fresh != nil {
			fresh[i] = n
		}
	}
	if fresh != nil {
		var err error
		if e, err = e.with(stop, fresh); err != nil {
			return nil, err
		}
	}
	return change(e)
}

// StoredColumns are the columns that an encoded expression reads, each once, in the order in which it does.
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

// Same reports whether two expressions are the same expression of the same type.
func Same(a, b Expr) bool { return a.Type() == b.Type() && Equal(a, b) }

// ColumnLabel is the name of the column that an expression is, maybe behind a cast;
// "input" for others.
func ColumnLabel(e Expr) string {
	if c, ok := e.(*Cast); ok {
		e = c.Arg
	}
	if c, ok := e.(*Column); ok {
		return c.Name
	}
	return "input"
}

// MapColumns gives columns other indexes.
func MapColumns(e Expr, index func(int) int) (Expr, error) { return MapColumnsWithin(nil, e, index) }

// MapColumnsWithin is MapColumns for what may be large.
func MapColumnsWithin(stop Interrupter, e Expr, index func(int) int) (Expr, error) {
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
		if id := e.Fn.ID; id == textAnyCat || id == anyTextCat { // PostgreSQL sees a cast in their place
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
	}
	return Immutable
}

// What || does with a text and something else.
const (
	textAnyCat = 2003
	anyTextCat = 2004
)

// castVolatility tells casts that depend on the time zone, the date or the interval style.
func castVolatility(from, to datum.Type) Volatility {
	from, to = element(from), element(to)
	if from.OID == to.OID {
		return Immutable
	}
	zoned := from.OID == datum.TimestampTZ.OID || to.OID == datum.TimestampTZ.OID || to.OID == datum.TimeTZ.OID
	text := category(from) == 'S' && to.IsDateTime() ||
		category(to) == 'S' && (from.IsDateTime() || from.IsFloat() || from.OID == datum.Bytea.OID)
	if zoned || text || ofCatalog(from, to) {
		return Stable
	}
	return Immutable
}

// ofCatalog reports whether a cast looks names up in the catalog: between regclass, or its like, and a
// text, or from a text to an enum. So it is with their arrays.
func ofCatalog(from, to datum.Type) bool {
	from, to = element(from), element(to)
	return from.IsOIDAlias() && category(to) == 'S' || category(from) == 'S' && (to.IsOIDAlias() || to.IsEnum())
}

// element is the type of an array's elements; any other type is its own.
func element(t datum.Type) datum.Type {
	if e, ok := t.Elem(); ok {
		return e
	}
	return t
}

// Fold evaluates the immutable parts of an expression that read neither row nor
// parameters. A part that fails is left as it is, to fail when it is reached.
func Fold(e Expr) (Expr, error) { return new(Folder).Fold(e) }

// Folder folds the expressions of one statement. They have a bound together: parts that
// cost more than about a millisecond are left to where they can be cancelled. The zero
// value is ready for use.
type Folder struct {
	// Interrupt ends folding with its Err's error; nil: nothing does.
	Interrupt Interrupter
	// Made is about the memory of the constants that were made.
	Made int64

	env Env
}

// foldWork is what folding may cost.
const foldWork = 1 << 20

// constEnv evaluates what is constant.
func constEnv() *Env {
	env := &Env{}
	env.LimitWork(foldWork)
	return env
}

// Fold is Fold within the bound.
func (f *Folder) Fold(e Expr) (Expr, error) {
	env := &f.env
	if !env.limited {
		env.LimitWork(foldWork)
	}
	env.Interrupt = f.Interrupt
	if err := env.interrupted(); err != nil { // there may be many that have nothing to fold
		return nil, err
	}
	return rewrite(f.Interrupt, e, hasFoldable, func(e Expr) (Expr, error) {
		if err := env.interrupted(); err != nil {
			return nil, err
		}
		if nodeVolatility(e) != Immutable || e.Type() == datum.Unknown {
			return e, nil
		}
		for _, c := range e.children() {
			if _, ok := c.(*Const); !ok {
				return foldLogic(f.Interrupt, e)
			}
		}
		v, err := e.Eval(env)
		if err == nil && v.MemoryBytes() <= foldWork { // it may be part of a value that is not counted
			v, err = env.Clone(v)
		}
		if err != nil {
			return e, env.interrupted()
		}
		f.Made += v.MemoryBytes()
		return &Const{Value: v, Typ: e.Type()}, nil
	})
}

// foldLogic simplifies AND and OR of which some arguments are constants.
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
	return e.with(stop, kept)
}

// HideSession replaces the parts of an expression that a partition cannot or
// should not evaluate, because they depend on the session or its clock, by what
// param returns for them: a *Param that stands for the value, which the session
// evaluates once per statement (with Env.Session set). Such parts read no
// columns; 0A000 for a session function that does, or that must be called for
// each row (nextval).
func HideSession(stop Interrupter, e Expr, param func(part Expr) (Expr, error)) (Expr, error) {
	switch t := traitsOf(e); {
	case t&(hasStable|hasVolatile) == 0:
		return e, nil
	case t&hasPerRow == 0:
		return param(e)
	}
	if c, ok := e.(*Call); ok && c.Fn.Session {
		return nil, pgerror.NotSupported("function %s in a place where it is evaluated for each row",
			signature(c.Fn.Name, c.Fn.Args))
	}
	if c, ok := e.(*Cast); ok && element(c.Typ).IsEnum() && ofCatalog(c.Arg.Type(), c.Typ) {
		arg, err := HideSession(stop, c.Arg, param)
		if err != nil {
			return nil, err
		}
		return labelled(arg, c.Typ, param)
	}
	if c, ok := e.(*Cast); ok && ofCatalog(c.Arg.Type(), c.Typ) {
		return nil, pgerror.NotSupported("a cast from %s to %s in a place where it is evaluated for each row", c.Arg.Type(), c.Typ)
	}
	kids := e.children()
	fresh := make([]Expr, len(kids))
	for i, c := range kids {
		err := lookBefore(stop, i, c)
		if err == nil {
			fresh[i], err = HideSession(stop, c, param)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(kids) == 0 {
		return e, nil
	}
	return e.with(stop, fresh)
}
