package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Expr is a typed expression over a row and parameters. Expressions are immutable once bound, and may be evaluated
// concurrently if each goroutine has its own Env.
//
// The node types are *Const, *Column, *Param, *Call, *And, *Or, *Not, *Case, *CaseTest, *Coalesce, *NullIf,
// *MinMax, *IsNull, *BoolTest, *IsDistinct, *In, *AnyAll, *ArrayExpr, *Subscript, *Slice, *Cast, *RowCompare,
// *Between, *RowIn, *RowExpr, *Field, *Domain, *Subquery and *RoutineCall. Create them with the constructors, which
// resolve overloads, coerce arguments and check types. Treat their fields as read-only.
type Expr interface {
	// Type returns the type of the non-NULL values that Eval returns. It is datum.Unknown for a literal whose type
	// has not been determined yet.
	Type() datum.Type
	// Eval computes the value. Its errors are *pgerror.Error.
	Eval(env *Env) (datum.Datum, error)

	children() []Expr
	withChildren(stop Interrupter, children []Expr) (Expr, error) // returns a copy of the node with other children
	appendHead(dst []byte) []byte                                 // encodes the tag and all fields except the children
	extent() treeExtent
	format(p *printer)
}

// MaxDepth is the maximum nesting depth of an expression. A constructor that would exceed it fails with 54001.
const MaxDepth = 4000

// Const is a literal.
type Const struct {
	Value datum.Datum
	Typ   datum.Type

	literals *LiteralParser // parses the literal once its type is known; nil uses default settings
}

// Column refers to a value of the current row by index.
type Column struct {
	Index int
	Typ   datum.Type
	Name  string // for display only, in EXPLAIN and stored definitions
	// Relation is the name of the column's relation, for EXPLAIN. It is empty if the query has only one relation.
	Relation string

	kind datum.Kind // expected kind of the values; KindNull disables the check
}

// Param is the parameter $(Index+1).
type Param struct {
	Index int
	Typ   datum.Type
	// Outer is true if the value comes from the current row of an outer query, as in a correlated subquery. The
	// value then changes from one outer row to the next.
	Outer bool

	types *ParamTypes // records the inferred type; set only during binding
	kind  datum.Kind  // expected kind of the values; KindNull disables the check
}

// NewConst returns a literal of a known type.
func NewConst(v datum.Datum, t datum.Type) *Const { return &Const{Value: v, Typ: t} }

// NewString returns a quoted literal, whose type is determined by its context.
func NewString(s string) *Const { return &Const{Value: datum.NewText(s), Typ: datum.Unknown} }

// NewNull returns the literal NULL, whose type is determined by its context.
func NewNull() *Const { return &Const{Typ: datum.Unknown} }

// NewBool returns the literal true or false.
func NewBool(b bool) *Const { return &Const{Value: datum.NewBool(b), Typ: datum.Bool} }

// At returns a copy of the column reference with a different index.
func (e *Column) At(index int) *Column {
	at := *e
	at.Index = index
	return &at
}

// NewColumn returns a reference to the value at index in the current row.
func NewColumn(index int, t datum.Type, name string) *Column {
	return &Column{Index: index, Typ: t, Name: name, kind: t.Kind()}
}

// NewParam returns a parameter of a known type. Use ParamTypes if the type must be inferred.
func NewParam(index int, t datum.Type) *Param {
	return &Param{Index: index, Typ: t, kind: valueKind(t)}
}

// valueKind returns the kind that a parameter's values must have. For an unknown type it returns KindNull, which
// allows any kind.
func valueKind(t datum.Type) datum.Kind {
	if t == datum.Unknown {
		return datum.KindNull
	}
	return t.Kind()
}

// arrayFits reports whether the elements of the array v match the element type of t.
func arrayFits(v datum.Datum, t datum.Type) bool {
	elem, ok := t.Elem()
	return ok && v.ElemsAre(elem.Kind())
}

// wrongKind returns the error for a column or parameter value that does not have the type that the expression was
// bound with. Evaluation rejects such values, so function implementations can rely on their argument types.
func wrongKind(what string, v datum.Datum, t datum.Type) error {
	return pgerror.New(pgerror.DataCorrupted, "%s holds a value of kind %s, not of type %s", what, v.Kind(), t)
}

// Type returns the literal's type.
func (e *Const) Type() datum.Type { return e.Typ }

// Type returns the column's type.
func (e *Column) Type() datum.Type { return e.Typ }

// Type returns the parameter's type.
func (e *Param) Type() datum.Type { return e.Typ }

// Eval returns the literal.
func (e *Const) Eval(*Env) (datum.Datum, error) { return e.Value, nil }

// Eval returns the column's value in the current row, or NULL if the row is too short to contain it.
func (e *Column) Eval(env *Env) (datum.Datum, error) {
	if uint(e.Index) >= uint(len(env.Row)) {
		return datum.Datum{}, nil
	}
	v := env.Row[e.Index]
	if k := v.Kind(); k != e.kind && k != datum.KindNull && e.kind != datum.KindNull || k == datum.KindArray && !arrayFits(v, e.Typ) {
		return datum.Datum{}, wrongKind("column "+e.Name, v, e.Typ)
	}
	return v, nil
}

// Eval returns the parameter's value.
func (e *Param) Eval(env *Env) (datum.Datum, error) {
	if uint(e.Index) >= uint(len(env.Params)) {
		if env.LazyParam != nil {
			return env.LazyParam(e.Index)
		}
		return datum.Datum{}, NoSuchParam(e.Index)
	}
	v := env.Params[e.Index]
	if k := v.Kind(); k != e.kind && k != datum.KindNull && e.kind != datum.KindNull || k == datum.KindArray && !arrayFits(v, e.Typ) {
		return datum.Datum{}, wrongKind("parameter", v, e.Typ)
	}
	return v, nil
}

func (*Const) children() []Expr { return nil }

func (*Column) children() []Expr { return nil }

func (*Param) children() []Expr { return nil }

func (e *Const) withChildren(Interrupter, []Expr) (Expr, error) { return e, nil }

func (e *Column) withChildren(Interrupter, []Expr) (Expr, error) { return e, nil }

func (e *Param) withChildren(Interrupter, []Expr) (Expr, error) { return e, nil }

func (e *Const) extent() treeExtent {
	return treeExtent{depth: 1, nodes: 1, constants: e.Value.MinOutputBytes() / constantBytes}
}

func (*Column) extent() treeExtent { return leafExtent }

func (*Param) extent() treeExtent { return leafExtent }

// treeExtent summarizes an expression tree: its depth, size and traits. A shared subexpression is counted once per
// occurrence, because a walk visits it that many times.
type treeExtent struct {
	depth     int16
	traits    traits // traits of the descendants, plus whether the node itself is foldable
	nodes     int32
	constants int64 // extra size of large constants, in nodes
}

var leafExtent = treeExtent{depth: 1, nodes: 1}

// constantBytes is the number of bytes of a constant that count as one node.
const constantBytes = 64

// Size returns the cost of copying or encoding an expression, in nodes. A large constant counts as many nodes. Size
// takes constant time and returns 0 for nil.
func Size(e Expr) int {
	if e == nil {
		return 0
	}
	x := e.extent()
	return int(x.nodes) + int(x.constants)
}

// extentOver returns the extent of a node with the given children. It fails if the node would exceed MaxDepth or
// MaxNodes.
func extentOver(children ...Expr) (treeExtent, error) { return extentOverList(nil, children) }

// extentOverList is like extentOver, but can be interrupted. Use it if there may be many children.
func extentOverList(stop Interrupter, children []Expr) (treeExtent, error) {
	depth, nodes, constants := int16(0), 1, int64(0)
	all, foldable := traits(0), hasFoldable
	for i, c := range children {
		if err := sqlfn.PollInterrupt(stop, i); err != nil {
			return treeExtent{}, err
		}
		if _, constant := c.(*Const); !constant {
			all, foldable = all|traitsOf(c), 0
		}
		if c != nil {
			x := c.extent()
			depth, nodes, constants = max(depth, x.depth), nodes+int(x.nodes), constants+x.constants
		}
	}
	switch {
	case depth >= MaxDepth:
		return treeExtent{}, pgerror.New("54001", "stack depth limit exceeded").
			WithHint("Expressions can be nested at most %d levels deep.", MaxDepth)
	case nodes > MaxNodes:
		return treeExtent{}, pgerror.New("54001", "statement is too complex").WithHint("An expression can have at most %d nodes.", MaxNodes)
	}
	return treeExtent{depth: depth + 1, traits: all | foldable, nodes: int32(nodes), constants: constants}, nil
}

// EvalFilter reports whether the current row passes a filter. For an AND, it stops at the first term that is false
// or NULL.
func EvalFilter(filter Expr, env *Env) (bool, error) {
	and, ok := filter.(*And)
	if !ok {
		isTrue, _, err := EvalBool(filter, env)
		return isTrue, err
	}
	if err := env.spendOn(&and.ext); err != nil {
		return false, err
	}
	for i, term := range and.Args {
		if err := env.InterruptedAt(i); err != nil {
			return false, err
		}
		if isTrue, _, err := EvalBool(term, env); err != nil || !isTrue {
			return false, err
		}
	}
	return true, nil
}

// EvalBool evaluates a condition, such as a WHERE clause or a CHECK constraint. If isTrue is false, isNull
// distinguishes NULL from false.
func EvalBool(e Expr, env *Env) (isTrue, isNull bool, err error) {
	switch e := e.(type) { // fast paths for common filters avoid building a Datum
	case *And:
		if err := env.spendOn(&e.ext); err != nil {
			return false, false, err
		}
		for i, arg := range e.Args {
			if err := env.InterruptedAt(i); err != nil {
				return false, false, err
			}
			ok, null, err := EvalBool(arg, env)
			if err != nil || !ok && !null {
				return false, false, err
			}
			isNull = isNull || null
		}
		return !isNull, isNull, nil
	case *Call:
		if e.op >= sqlfn.OpIntEq && e.op <= sqlfn.OpIntGe {
			return e.compareInts(env)
		}
		if e.op == sqlfn.OpInBloom {
			isTrue, err = e.inBloom(env)
			return isTrue, false, err
		}
		if (e.op == sqlfn.OpLike || e.op == sqlfn.OpNotLike) && e.Args[1].extent().depth <= shallowDepth {
			return e.matches(env)
		}
	}
	v, err := e.Eval(env)
	if err != nil {
		return false, false, err
	}
	if v.IsNull() {
		return false, true, nil
	}
	return v.Bool(), false, nil
}

// manyNodes is the size at which an expression counts as large. Env.spendOn charges work only for expressions with
// at least this many nodes.
const manyNodes = 64

// spendOn charges one unit of work per node of x if x has at least manyNodes nodes. Nodes that can have any number
// of arguments call it, because their arguments might otherwise be evaluated without any work being charged.
func (e *Env) spendOn(x *treeExtent) error {
	if x.nodes < manyNodes {
		return nil
	}
	return e.Spend(int64(x.nodes))
}
