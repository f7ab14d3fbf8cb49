// Package index derives the entries that a table's local indexes have: those that live with the rows
// that they are of. Partitions write them where they write objects, and planners look for them, so both
// have to see the same bytes.
//
// An entry is the index's keys, as parts of a key, and then the row's primary key; its value has the columns that the index
// includes. Whoever finds one has
// found a row that may match, and judges the row itself: keys are cut, and those that cannot be computed
// are Unknown.
package index

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// MaxBytes is where the keys of an entry are cut.
	MaxBytes = 1024
	// Unknown begins the entries of rows whose keys are not computed: those that fail, or cost too much.
	// No other entry begins with it, or with anything above.
	Unknown = 0xff
	// MaxNodes bounds Index.Nodes of the indexes of a table together, whose entries are computed for each row in the log. Who
	// defines one too many says that it is Costly.
	MaxNodes = 512
	// maxNumericBits bounds the numerics that are put into keys.
	maxNumericBits = 4096
	// maxDocument bounds the bytes of a jsonb in which a key is looked for, and stepNodes is what each step into it counts as.
	maxDocument = 16 << 10
	stepNodes   = 48
)

// Index computes the entries of one index. It is immutable.
type Index struct {
	OID     object.OID
	Columns datum.Columns // that it reads
	include []int
	Nodes   int // of its expressions
	keys    []key
	where   expr.Expr // nil: all rows
}

// key is one key: an expression, or lower() or upper() of it; citext is in lower case. What letters these know differs between versions, so
// they are computed of ASCII alone.
type key struct {
	expr.Expr
	fold func(byte) byte // nil: it is the expression itself
	in   *expr.Column    // the jsonb that it is a part of; nil as a rule
}

// New prepares an index; nil where it has no local entries: it is global alone; or its method
// is another one; or its keys are of types without an order, or cost more than is known before, or too much. It is part of what logs
// mean, as all of the package is.
func New(t *catalog.Table, x *catalog.Index) *Index {
	if x.Global() && !x.Ordered || x.Costly || x.Method != "btree" && x.Method != "hash" {
		return nil
	}
	n := &Index{OID: x.OID, Columns: datum.Columns{}, include: x.Include, keys: make([]key, len(x.Keys))}
	for _, c := range slices.Concat(x.Reads, x.Include) {
		if c >= len(t.Columns) {
			return nil
		}
		n.Columns = n.Columns.With(c)
	}
	for i, k := range x.Keys {
		if !ordered(k.Type) {
			return nil
		}
		if k.Column >= 0 {
			n.keys[i].Expr = expr.NewColumn(k.Column, k.Type, t.Columns[k.Column].Name)
			if k.Type.Is(datum.CIText) {
				n.keys[i].fold = lower
			}
		} else if n.keys[i] = n.computed(k.Value); n.keys[i].Expr == nil {
			return nil
		}
	}
	if x.Where != nil {
		where, err := expr.Decode(x.Where.Expr)
		if err != nil {
			return nil
		}
		if n.where = n.bounded(where); n.where == nil {
			return nil
		}
	}
	return n
}

// ordered reports whether the values of a type have an order that keys have too.
func ordered(t datum.Type) bool {
	return !t.Is(datum.JSON) && !t.Is(datum.JSONB) && !t.IsArray()
}

// computed prepares a key that is an expression; without one where what it costs has no known bound.
func (n *Index) computed(c *catalog.Condition) key {
	x, err := expr.Decode(c.Expr)
	if err != nil {
		return key{}
	}
	if call, ok := x.(*expr.Call); ok && len(call.Args) == 1 && call.Args[0].Type().Kind() == datum.KindText {
		switch call.Fn.Name {
		case "lower":
			return n.key(call.Args[0], lower)
		case "upper":
			return n.key(call.Args[0], upper)
		}
	}
	return n.key(x, nil)
}

func (n *Index) key(x expr.Expr, fold func(byte) byte) key {
	if document, steps := partOf(x); steps > 0 {
		n.Nodes += steps * stepNodes
		return key{x, fold, document}
	}
	return key{Expr: n.bounded(x), fold: fold}
}

// partOf tells the column of jsonb into which an expression goes by constant names and places (->, ->>, #>, #>>), and in how many
// steps; none where it is another one.
func partOf(x expr.Expr) (document *expr.Column, steps int) {
	for {
		if c, ok := x.(*expr.Column); ok && c.Typ.Is(datum.JSONB) {
			return c, steps
		}
		call, ok := x.(*expr.Call)
		if !ok || len(call.Args) != 2 {
			return nil, 0
		}
		step, constant := call.Args[1].(*expr.Const)
		switch strings.TrimSuffix(call.Fn.Name, "_text") {
		case "jsonb_object_field", "jsonb_array_element", "jsonb_extract_path":
		default:
			return nil, 0
		}
		if !constant {
			return nil, 0
		}
		if x, steps = call.Args[0], steps+1; step.Value.Kind() == datum.KindArray {
			steps += max(len(step.Value.Array().Elems)-1, 0)
		}
	}
}

// bounded returns an expression if its cost has a bound that is known before.
func (n *Index) bounded(x expr.Expr) expr.Expr {
	nodes, ok := expr.Bounded(x)
	if !ok {
		return nil
	}
	n.Nodes += nodes
	return x
}

// Append appends the keys of the row in env. There is no entry where ok is false: the index is not about
// the row.
func (n *Index) Append(dst []byte, env *expr.Env) (_ []byte, ok bool) {
	if n.where != nil {
		holds, _, err := expr.EvalBool(n.where, env)
		if err != nil {
			return append(dst, Unknown), true
		}
		if !holds {
			return dst, false
		}
	}
	start := len(dst)
	for i := range n.keys {
		v, known := n.keys[i].value(env)
		var err error
		if known {
			dst, err = datum.AppendKey(dst, v, n.keys[i].Type())
		}
		if !known || err != nil {
			return append(dst[:start], Unknown), true
		}
		if len(dst)-start >= MaxBytes {
			return dst[:start+MaxBytes], true
		}
	}
	return dst, true
}

// AppendIncluded appends the values of the columns that the index includes beside its keys; nothing where there are none,
// or they take more than MaxBytes.
func (n *Index) AppendIncluded(dst []byte, env *expr.Env) []byte {
	start := len(dst)
	for _, c := range n.include {
		if dst = datum.AppendDatum(dst, env.Row[c]); len(dst)-start > MaxBytes {
			return dst[:start]
		}
	}
	return dst
}

// value computes what is put into a key, which may be cut; not known where it fails, or would cost too much.
func (k *key) value(env *expr.Env) (v datum.Datum, known bool) {
	if k.in != nil && len(env.Row[k.in.Index].Text()) > maxDocument {
		return v, false
	}
	v, err := k.Eval(env)
	switch {
	case err != nil:
		return v, false
	case v.Kind() == datum.KindNumeric:
		return v, v.Numeric().Coeff.BitLen() <= maxNumericBits
	case k.fold == nil || v.IsNull():
		return cut(v), true
	}
	short := cut(v)
	b := []byte(short.Text())
	for i, c := range b {
		if c >= utf8.RuneSelf {
			return v, false
		}
		b[i] = k.fold(c)
	}
	return datum.NewText(string(b)), true
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

func upper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c + 'A' - 'a'
	}
	return c
}

// cut leaves out what a key has no room for.
func cut(v datum.Datum) datum.Datum {
	switch v.Kind() {
	case datum.KindText, datum.KindCIText:
		if s := v.Text(); len(s) > MaxBytes {
			return datum.NewText(s[:MaxBytes])
		}
	case datum.KindBytes:
		if b := v.Bytes(); len(b) > MaxBytes {
			return datum.NewBytes(b[:MaxBytes])
		}
	}
	return v
}

// Range is where the entries are whose keys, with the primary keys behind them, lie in [start, end).
func Range(start, end string) (from, to string) {
	if len(start) > MaxBytes {
		start = start[:MaxBytes]
	}
	if len(end) > MaxBytes {
		end = string(datum.PrefixEnd([]byte(end[:MaxBytes])))
	}
	return start, end
}
