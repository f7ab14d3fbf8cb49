// Package index computes the entries of local indexes, which are stored in the same partition as the rows that they
// index. Partitions write the entries and planners compute the key ranges to look up, so both must produce the same
// bytes.
//
// An entry's key consists of the encoded index keys followed by the row's primary key. Its value holds the INCLUDE
// columns. In an inverted index, a row has one entry for each of its terms (see package terms).
//
// Index entries are lossy: long keys are truncated, and keys that cannot be computed are stored as Unknown. An
// entry therefore only identifies a candidate row, and the caller must recheck its condition on the row.
//
// Replicas run this code while they apply log entries, so its results must never change.
package index

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/index/terms"
)

const (
	// MaxBytes is the length at which the encoded keys of an index entry are truncated.
	MaxBytes = 1024
	// Unknown is the first byte of an entry whose keys could not be computed, because evaluation failed or would be
	// too expensive. All other entries start with a lower byte.
	Unknown = 0xff
	// MaxNodes limits the sum of Index.Nodes over a table's indexes, because their entries are computed for every
	// row while log entries are applied. An index that would exceed the limit is created with
	// catalog.Index.TooCostly set.
	MaxNodes = 512
	// maxNumericBits is the maximum size of a numeric's coefficient in an index key.
	maxNumericBits = 4096
	// maxRangeBytes is the maximum size of a range or multirange in an index key.
	maxRangeBytes = 2 << 10
	// maxDocument is the maximum size in bytes of a jsonb value from which a key is extracted. stepNodes is the
	// cost of each path step into it, in expression nodes.
	maxDocument = 16 << 10
	stepNodes   = 48
	// sortKeyNodes is the cost of a frozen sort key, in expression nodes.
	sortKeyNodes = 48
)

// Index computes the entries of one local index. It is immutable.
type Index struct {
	OID     object.OID
	Columns datum.ColumnSet // columns that the index reads
	include []int
	Nodes   int // cost of its expressions, in expression nodes
	keys    []keyExpr
	where   expr.Expr     // predicate of a partial index; nil for a full index
	classes []terms.Class // for each key of an inverted index; otherwise nil
	// AlwaysKnown is true if no row can have the entry Unknown, so that a lookup need not search for it.
	AlwaysKnown bool
}

// keyExpr computes one index key: an expression, optionally wrapped in lower() or upper(), and then in a sort key. citext
// keys are stored in lower case.
type keyExpr struct {
	expr.Expr
	fold      func(rune) rune       // converts the case of a character; nil for no conversion
	unicode   bool                  // fold applies to non-ASCII text too, which otherwise gets an Unknown entry
	document  *expr.Column          // jsonb column that the key is extracted from; usually nil
	sortKey   bool                  // the value is empty if a node with another collation version wrote the row
	collation *collatefn.FrozenKeys // replaces the text with its sort key; usually nil
}

// New returns the Index for x, or nil if x has no local entries. That is the case if x is only global, if MayHaveEntries
// is false, if its value columns are still being filled, or if the cost of its expressions is unbounded or too high.
func New(t *catalog.Table, x *catalog.Index) *Index {
	if x.Global() && !x.Ordered || !x.Global() && x.Building || x.TooCostly || !MayHaveEntries(x) {
		return nil
	}
	n := &Index{OID: x.OID, Columns: datum.ColumnSet{}, keys: make([]keyExpr, len(x.Keys))}
	if slices.ContainsFunc(slices.Concat(x.Reads, x.Include, x.ValueColumns()), func(c int) bool { return c >= len(t.Columns) }) {
		return nil
	}
	if x.Inverted {
		n.Nodes = invertedNodes
	} else {
		n.include = x.Include
	}
	for i, k := range x.Keys {
		if x.Inverted {
			n.classes = append(n.classes, ClassOf(x, &k))
		}
		if k.ValueColumn != 0 {
			k.Column = k.ValueColumn
		}
		if k.Column >= 0 {
			n.keys[i].Expr = expr.NewColumn(k.Column, k.Type, t.Columns[k.Column].Name)
			n.keys[i].sortKey = k.SortKey
			if k.Type.Is(datum.CIText) {
				n.keys[i].fold, n.keys[i].unicode = lower, true
			}
		} else if n.keys[i] = n.expressionKey(k.Value); n.keys[i].Expr == nil || x.Inverted {
			return nil
		}
		n.keys[i].unicode = n.keys[i].unicode && k.FoldsUnicode
	}
	if x.WhereColumn != 0 {
		n.where = expr.NewColumn(x.WhereColumn, datum.Bool, "")
	} else if x.Where != nil {
		if n.where = n.predicate(x.Where); n.where == nil {
			return nil
		}
	}
	for _, c := range slices.Concat(n.reads(x), x.Include) {
		n.Columns = n.Columns.With(c)
	}
	n.AlwaysKnown = !x.Inverted && n.where == nil && !slices.ContainsFunc(n.keys, keyExpr.mayFail) && !slices.ContainsFunc(t.Columns, mayBeUnreadable)
	return n
}

// mayFail reports whether the key may be unknown for some row.
func (k keyExpr) mayFail() bool {
	_, plain := k.Expr.(*expr.Column)
	return !plain || k.fold != nil || k.sortKey || k.collation != nil || !Exact(k.Type())
}

// mayBeUnreadable reports whether a column can have too many elements to be decoded while the log is applied. If any index reads
// such a value, the row is unknown in all indexes, and stays so after that index has been dropped.
func mayBeUnreadable(c catalog.Column) bool {
	return c.Dropped || c.Type.Kind() == datum.KindArray || c.Type.Kind() == datum.KindRecord || c.Type.Kind() == datum.KindRange
}

// reads returns the columns from which the keys and the predicate are computed.
func (n *Index) reads(x *catalog.Index) []int {
	if x.ValueColumns() == nil {
		return x.Reads
	}
	used := map[int]bool{}
	for i := range n.keys {
		expr.Columns(n.keys[i].Expr, used)
	}
	expr.Columns(n.where, used)
	return slices.Collect(maps.Keys(used))
}

// MayHaveEntries reports whether the access method and the key types of x allow local entries.
func MayHaveEntries(x *catalog.Index) bool {
	return x.Inverted || (x.Method == "btree" || x.Method == "hash") && !slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return !ordered(k.Type) })
}

// PredicateNeedsColumn reports whether a predicate needs a value column, because partitions cannot compute it for every row.
func PredicateNeedsColumn(c *catalog.StoredExpr) bool { return new(Index).predicate(c) == nil }

// KeyNeedsColumn is like PredicateNeedsColumn, for a key of an index that is not inverted.
func KeyNeedsColumn(c *catalog.StoredExpr) bool {
	k := new(Index).expressionKey(c)
	return k.Expr == nil || k.document != nil || k.fold != nil && !k.unicode
}

// MayFoldUnicode reports whether catalog.IndexKey.FoldsUnicode has an effect on a key of an index that is not inverted.
func MayFoldUnicode(k *catalog.IndexKey) bool {
	if k.Column >= 0 || k.ValueColumn != 0 {
		return k.Type.Is(datum.CIText)
	}
	key := new(Index).expressionKey(k.Value)
	return key.Expr != nil && key.unicode
}

// predicate prepares the predicate of a partial index. It returns nil if the cost has no known bound.
func (n *Index) predicate(c *catalog.StoredExpr) expr.Expr {
	x, err := expr.Decode(c.Expr)
	if err != nil {
		return nil
	}
	return n.bounded(x)
}

// ordered reports whether the key encoding of type t preserves the order of its values.
func ordered(t datum.Type) bool {
	return t.IsComparable() && !t.Is(datum.JSONB) && !t.IsArray()
}

// expressionKey prepares an index key that is an expression. The result has a nil Expr if the expression's cost has
// no known bound.
//
// lower(), upper() and frozen sort keys are exceptions, because only the first MaxBytes of their results are needed. So are the fields
// of a jsonb, at the price of Unknown entries for large documents. A non-unique index uses a value column instead of an exception that
// has Unknown entries for ordinary values, unless it is from release 0.1.0.
func (n *Index) expressionKey(c *catalog.StoredExpr) keyExpr {
	x, err := expr.Decode(c.Expr)
	if err != nil {
		return keyExpr{}
	}
	text, isSortKey := expr.OfIndexKey(x)
	if !isSortKey || !expr.IsFrozenKey(x) {
		return n.foldedKey(x)
	}
	if cast, ok := text.Text.(*expr.Cast); ok && cast.Arg.Type().Is(datum.Char) && cast.Typ.Is(datum.Text) { // frozenKey removes the padding
		text.Text = cast.Arg
	}
	k := n.foldedKey(text.Text)
	k.collation = collatefn.NewFrozenKeys(text.Locale)
	n.Nodes += sortKeyNodes
	return k
}

// foldedKey is expressionKey for an expression that is not a frozen sort key.
func (n *Index) foldedKey(x expr.Expr) keyExpr {
	if call, ok := x.(*expr.Call); ok && len(call.Args) == 1 && call.Args[0].Type().Kind() == datum.KindText {
		rules := textfn.CaseRulesOf(call.Fn.ID) // the variants of a function have the same name
		switch unicode := rules == textfn.UnicodeCase; {
		case !unicode && rules != textfn.ASCIICase: // the frozen table has no rules of languages
		case call.Fn.Name == "lower":
			return n.key(keyExpr{Expr: call.Args[0], fold: lower, unicode: unicode})
		case call.Fn.Name == "upper":
			return n.key(keyExpr{Expr: call.Args[0], fold: upper, unicode: unicode})
		}
	}
	return n.key(keyExpr{Expr: x})
}

// key completes k and adds its cost to n.Nodes. The result has a nil Expr if the cost has no known bound.
func (n *Index) key(k keyExpr) keyExpr {
	if document, steps := jsonPathSteps(k.Expr); steps > 0 {
		n.Nodes += steps * stepNodes
		k.document = document
	} else {
		k.Expr = n.bounded(k.Expr)
	}
	return k
}

// jsonPathSteps matches an expression that extracts a value from a jsonb column by a constant path (->, ->>, #>,
// #>>). It returns the column and the number of path steps, or nil and 0 for any other expression.
func jsonPathSteps(x expr.Expr) (document *expr.Column, steps int) {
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

// bounded returns x and adds its cost to n.Nodes if that cost has a static bound. Otherwise it returns nil.
func (n *Index) bounded(x expr.Expr) expr.Expr {
	nodes, ok := expr.BoundedCost(x)
	if !ok {
		return nil
	}
	n.Nodes += nodes
	return x
}

// Append appends the encoded index keys of the row in env. ok is false if the row has no entry because it does not
// match the predicate of a partial index.
func (n *Index) Append(dst []byte, env *expr.Env) (_ []byte, ok bool) {
	if n.where != nil {
		holds, _, err := expr.EvalBool(n.where, env)
		if err != nil {
			return n.AppendUnknown(dst), true
		}
		if !holds {
			return dst, false
		}
	}
	if n.Inverted() {
		return n.appendTerms(dst, env), true
	}
	start := len(dst)
	for i := range n.keys {
		v, known := n.keys[i].value(env)
		var err error
		if known {
			dst, err = datum.AppendKey(dst, v, n.keys[i].storedType())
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

// AppendIncluded appends the values of the INCLUDE columns. It appends nothing if they need more than MaxBytes.
func (n *Index) AppendIncluded(dst []byte, env *expr.Env) []byte {
	start := len(dst)
	for _, c := range n.include {
		if dst = datum.AppendDatum(dst, env.Row[c]); len(dst)-start > MaxBytes {
			return dst[:start]
		}
	}
	return dst
}

// value computes the key's value, which may be truncated. known is false if evaluation fails or would be too
// expensive.
func (k *keyExpr) value(env *expr.Env) (v datum.Datum, known bool) {
	if k.document != nil && len(env.Row[k.document.Index].Text()) > maxDocument {
		return v, false
	}
	v, err := k.Eval(env)
	switch {
	case err != nil, k.sortKey && !v.IsNull() && len(v.Bytes()) == 0:
		return v, false
	case v.Kind() == datum.KindNumeric:
		return v, v.Numeric().Coeff.BitLen() <= maxNumericBits
	case v.Kind() == datum.KindRange:
		return v, v.MemoryBytes() <= maxRangeBytes
	case v.IsNull():
		return v, true
	case k.collation != nil:
		return k.frozenKey(v.Text())
	case k.fold == nil:
		return truncateValue(v), true
	}
	s, known := k.foldPrefix(v.Text(), MaxBytes)
	return datum.NewText(s), known
}

// storedType returns the type of the results of value.
func (k *keyExpr) storedType() datum.Type {
	if k.collation != nil {
		return datum.Bytea
	}
	return k.Type()
}

// frozenKey is value for a key that has a collation.
func (k *keyExpr) frozenKey(s string) (v datum.Datum, known bool) {
	if k.Type().Is(datum.Char) {
		s = strings.TrimRight(s, " ")
	}
	if k.fold != nil {
		if s, known = k.foldPrefix(s, collatefn.MaxFrozenBytes+1); !known {
			return v, false
		}
	}
	key, known := k.collation.Key(s)
	return datum.NewBytes(key), known
}

// foldPrefix converts the case of s, until the result has at least size bytes.
func (k *keyExpr) foldPrefix(s string, size int) (_ string, known bool) {
	var b strings.Builder
	b.Grow(min(len(s), size))
	for _, r := range s {
		if b.Len() >= size { // truncate the result, because a character can become shorter
			break
		}
		if r >= utf8.RuneSelf && !k.unicode {
			return "", false
		}
		b.WriteRune(k.fold(r))
	}
	return b.String(), true
}

// truncateValue shortens a text or bytea value to MaxBytes.
func truncateValue(v datum.Datum) datum.Datum {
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

// Range converts the range [start, end) of untruncated entry keys into a range that contains the corresponding
// stored entries, whose keys may be truncated.
func Range(start, end string) (from, to string) {
	if len(start) > MaxBytes {
		start = start[:MaxBytes]
	}
	if len(end) > MaxBytes {
		end = string(datum.PrefixEnd([]byte(end[:MaxBytes])))
	}
	return start, end
}
