package expr

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Expr is a typed expression over a row and parameters. Expressions are
// immutable once bound and may be evaluated from several goroutines, each with
// its own Env.
//
// The nodes are *Const, *Column, *Param, *Call, *And, *Or, *Not, *Case,
// *CaseTest, *Coalesce, *NullIf, *MinMax, *IsNull, *BoolTest, *IsDistinct, *In,
// *AnyAll, *ArrayExpr, *Subscript, *Slice, *Cast, *RowCompare, *Between, *RowIn, *RowExpr, *Field, *Domain and
// *Subquery. They are made by the
// constructors, which resolve, coerce and check; their fields are for reading.
type Expr interface {
	// Type is the type of every value that Eval returns (NULL aside). A literal
	// whose type is not known yet has datum.Unknown.
	Type() datum.Type
	// Eval computes the value. Its errors are *pgerror.Error.
	Eval(env *Env) (datum.Datum, error)

	children() []Expr
	with(stop Interrupter, children []Expr) (Expr, error) // the same node over other children
	appendHead(dst []byte) []byte                         // tag and all that is not a child
	extent() extent
	format(p *printer)
}

// MaxDepth bounds the nesting of an expression; a constructor that would exceed
// it fails with 54001.
const MaxDepth = 4000

// Const is a literal.
type Const struct {
	Value datum.Datum
	Typ   datum.Type

	literals *Literals // that read it while its type is unknown; nil: by the defaults
}

// Column is a value of the row, by index.
type Column struct {
	Index int
	Typ   datum.Type
	Name  string // for people: EXPLAIN and stored texts
	// Of is the name of its relation, for EXPLAIN; "" where there is one relation.
	Of string

	kind datum.Kind // of the values; KindNull: not checked
}

// Param is the parameter $(Index+1).
type Param struct {
	Index int
	Typ   datum.Type
	// Outer says that the value is of a row that a part of a query is executed for: it
	// changes from row to row.
	Outer bool

	types *ParamTypes // while binding: where the type is inferred
	kind  datum.Kind  // of the values; KindNull: not checked
}

// NewConst makes a literal of a known type.
func NewConst(v datum.Datum, t datum.Type) *Const { return &Const{Value: v, Typ: t} }

// NewString makes a quoted literal, whose type is decided by where it stands.
func NewString(s string) *Const { return &Const{Value: datum.NewText(s), Typ: datum.Unknown} }

// NewNull makes the literal NULL, whose type is decided by where it stands.
func NewNull() *Const { return &Const{Typ: datum.Unknown} }

// NewBool makes the literal true or false.
func NewBool(b bool) *Const { return &Const{Value: datum.NewBool(b), Typ: datum.Bool} }

// At is the same column at another index of the row.
func (e *Column) At(index int) *Column {
	at := *e
	at.Index = index
	return &at
}

// NewColumn makes a reference to a value of the row.
func NewColumn(index int, t datum.Type, name string) *Column {
	return &Column{Index: index, Typ: t, Name: name, kind: t.Kind()}
}

// NewParam makes a parameter of a known type; see ParamTypes for others.
func NewParam(index int, t datum.Type) *Param {
	return &Param{Index: index, Typ: t, kind: valueKind(t)}
}

// valueKind is the kind that a parameter's values must have. A parameter of
// unknown type takes any.
func valueKind(t datum.Type) datum.Kind {
	if t == datum.Unknown {
		return datum.KindNull
	}
	return t.Kind()
}

// arrayFits reports whether an array's elements are of its type.
func arrayFits(v datum.Datum, t datum.Type) bool {
	elem, ok := t.Elem()
	return ok && v.ElemsAre(elem.Kind())
}

// wrongKind is what a row or parameter fails with whose value is not of the type
// that the expression was bound with: functions may rely on it.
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

// Eval returns the row's value; NULL where the row is shorter.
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
		return datum.Datum{}, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", e.Index+1)
	}
	v := env.Params[e.Index]
	if k := v.Kind(); k != e.kind && k != datum.KindNull && e.kind != datum.KindNull || k == datum.KindArray && !arrayFits(v, e.Typ) {
		return datum.Datum{}, wrongKind("parameter", v, e.Typ)
	}
	return v, nil
}

func (*Const) children() []Expr  { return nil }
func (*Column) children() []Expr { return nil }
func (*Param) children() []Expr  { return nil }

func (e *Const) with(Interrupter, []Expr) (Expr, error)  { return e, nil }
func (e *Column) with(Interrupter, []Expr) (Expr, error) { return e, nil }
func (e *Param) with(Interrupter, []Expr) (Expr, error)  { return e, nil }

func (e *Const) extent() extent {
	return extent{depth: 1, nodes: 1, constants: e.Value.LeastBytes() / constantBytes}
}

func (*Column) extent() extent { return leafExtent }
func (*Param) extent() extent  { return leafExtent }

// extent is how deep an expression is, and how many nodes it has. A part that stands in it twice counts twice: who
// walks the expression meets it twice.
type extent struct {
	depth     int16
	traits    traits // of what is below the node, and whether it is foldable itself
	nodes     int32
	constants int64 // what large ones count for, in nodes
}

var leafExtent = extent{depth: 1, nodes: 1}

// constantBytes is how much of a constant counts for as much as a node.
const constantBytes = 64

// Size is what it costs to copy or encode an expression, in nodes; large constants count for many. It is 0 for nil, and
// known without a walk.
func Size(e Expr) int {
	if e == nil {
		return 0
	}
	x := e.extent()
	return int(x.nodes) + int(x.constants)
}

// below is the extent of a node over the given children.
func below(children ...Expr) (extent, error) { return belowList(nil, children) }

// belowList is below for any number of children.
func belowList(stop Interrupter, children []Expr) (extent, error) {
	depth, nodes, constants := int16(0), 1, int64(0)
	all, foldable := traits(0), hasFoldable
	for i, c := range children {
		if err := lookAt(stop, i); err != nil {
			return extent{}, err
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
		return extent{}, pgerror.New("54001", "stack depth limit exceeded").
			WithHint("An expression may be nested %d levels deep.", MaxDepth)
	case nodes > MaxNodes:
		return extent{}, pgerror.New("54001", "statement is too complex").WithHint("An expression may have %d parts.", MaxNodes)
	}
	return extent{depth: depth + 1, traits: all | foldable, nodes: int32(nodes), constants: constants}, nil
}

// Holds reports whether a filter lets a row pass. Of an AND it evaluates nothing behind a term that is not true, also where that is NULL.
func Holds(filter Expr, env *Env) (bool, error) {
	and, ok := filter.(*And)
	if !ok {
		isTrue, _, err := EvalBool(filter, env)
		return isTrue, err
	}
	if err := env.spendOn(&and.ext); err != nil {
		return false, err
	}
	for i, term := range and.Args {
		if err := env.interruptedAt(i); err != nil {
			return false, err
		}
		if isTrue, _, err := EvalBool(term, env); err != nil || !isTrue {
			return false, err
		}
	}
	return true, nil
}

// EvalBool evaluates a condition as WHERE and CHECK's violations need it: the
// result is whether it is true; isNull tells NULL from false.
func EvalBool(e Expr, env *Env) (isTrue, isNull bool, err error) {
	switch e := e.(type) { // what most filters are made of needs no Datum
	case *And:
		if err := env.spendOn(&e.ext); err != nil {
			return false, false, err
		}
		for i, arg := range e.Args {
			if err := env.interruptedAt(i); err != nil {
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
		if e.op >= opIntEq && e.op <= opIntGe {
			return e.compareInts(env)
		}
		if e.op == opInBloom {
			isTrue, err = e.inBloom(env)
			return isTrue, false, err
		}
		if (e.op == opLike || e.op == opNotLike) && e.Args[1].extent().depth <= shallow {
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
