package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

// Access says which objects of a table a statement may mean, from its
// conditions on the primary key. The Program's filter says the rest.
type Access struct {
	Table *catalog.Table
	Alias string // of the table in the statement; "": none
	// Alternatives are united; no object can match where there are none. With All
	// every object may, and there are no alternatives.
	Alternatives []Alternative
	All          bool
	// Entries, where every object may match by its key, names those that can by the entries that they
	// have in a global index, Index. Its Table is the table as if the index were its primary key.
	Entries *Access
	Index   *catalog.Index
	// Or are other ways to find objects that may match, beside Entries: by unique global indexes, or by their keys.
	Or []*Access
	// Lookup, where it is not nil, says how the objects can be found by a local index.
	Lookup *Lookup
	// Optional narrow its ranges in some executions. The filter says the same.
	Optional []Optional
}

// Optional is what a condition like "$1 IS NULL OR key > $1" says: unless the parameters make it true, only these
// keys can match.
type Optional struct {
	Unless expr.Expr
	Keys   *Access
}

// Alternative is a conjunction of conditions on the columns of the key: values
// for its first columns, and a range for the next.
type Alternative struct {
	// Prefix holds the possible values of the key's columns, from the first; as
	// many as the key has columns means single objects.
	Prefix []KeyValues
	Range  Range // of the column behind Prefix
	// Paired says that the arrays of Prefix are the columns of a list of keys: their n-th elements
	// belong together. What is no array has one value, which belongs to all.
	Paired bool
}

// KeyValues are the values that a column of the key may have.
type KeyValues struct {
	Exprs []expr.Expr // over parameters
	// Array is an expression over parameters whose elements are values; Exprs is
	// empty then.
	Array expr.Expr
	// Type is the type of the values. They are converted to the column's type
	// exactly: one that the column cannot hold matches nothing, and neither does
	// NULL.
	Type datum.Type
	// Null says that the value is NULL itself, which a key of an index can be. Exprs has it as well.
	Null bool
	// Range leaves out what is not in it.
	Range Range
}

// Objects is what an Access means with the values of one execution: some objects
// by their ids, or some by ranges. Neither means none.
type Objects struct {
	// IDs in ascending order, without duplicates.
	IDs []object.ID
	// Spans in ascending order, disjoint; IDs is empty where there are some. The
	// span of a single object is [id, id + a zero byte).
	Spans []command.Span
	// Home says that all objects in Spans live together: they are of one group, or have the same
	// static home. It is that of an object with the key in Spans[0].Start, which has all columns that
	// decide it.
	Home bool
}

// Keys reports whether the access means objects by their ids alone: Resolve
// never returns ranges.
func (a *Access) Keys() bool {
	if a.All {
		return false
	}
	for i := range a.Alternatives {
		if len(a.Alternatives[i].Prefix) < len(a.Table.PrimaryKey) {
			return false
		}
	}
	return true
}

// Single reports whether the access means at most one object, by its id.
func (a *Access) Single() bool {
	if a.All || !a.Keys() || len(a.Alternatives) > 1 {
		return false
	}
	for i := range a.Alternatives {
		for _, v := range a.Alternatives[i].Prefix {
			if v.Array != nil || len(v.Exprs) != 1 {
				return false
			}
		}
	}
	return true
}

// MaxObjects bounds the ids and ranges that one Access may resolve to.
const MaxObjects = 1 << 20

// Resolve computes which objects are meant with the parameters of env. Errors
// are those of evaluating the expressions, and 54000 where there are more than
// MaxObjects.
func (a *Access) Resolve(env *expr.Env) (Objects, error) {
	if a.All {
		return Objects{Spans: a.narrow(env, []command.Span{command.TableSpan(a.Table.ID)})}, nil
	}
	if len(a.Alternatives) == 1 && a.Single() && a.Alternatives[0].free() {
		return a.one(env, &a.Alternatives[0])
	}
	r := resolver{table: a.Table, env: env}
	for i := range a.Alternatives {
		if err := r.alternative(&a.Alternatives[i]); err != nil {
			return Objects{}, err
		}
	}
	o, err := r.objects()
	if err != nil {
		return Objects{}, err
	}
	o.Spans = a.narrow(env, o.Spans)
	o.Home = len(o.Spans) > 0 && a.SinglePartition()
	return o, nil
}

// narrow cuts ranges to what the optional conditions allow. What fails here is left to the filter.
func (a *Access) narrow(env *expr.Env, spans []command.Span) []command.Span {
	for _, c := range a.Optional {
		if holds, _, err := expr.EvalBool(c.Unless, env); holds || err != nil {
			continue
		}
		if o, err := c.Keys.Resolve(env); err == nil {
			spans = intersect(spans, o.asSpans())
		}
	}
	return spans
}

// asSpans are the objects as ranges, also single ones.
func (o Objects) asSpans() []command.Span {
	for _, id := range o.IDs {
		o.Spans = append(o.Spans, command.Span{Start: id, End: id + "\x00"})
	}
	return o.Spans
}

// intersect is what two lists of ascending, disjoint spans have in common.
func intersect(a, b []command.Span) (both []command.Span) {
	for len(a) > 0 && len(b) > 0 {
		if s := (command.Span{Start: max(a[0].Start, b[0].Start), End: min(a[0].End, b[0].End)}); s.Start < s.End {
			both = append(both, s)
		}
		if a[0].End < b[0].End {
			a = a[1:]
		} else {
			b = b[1:]
		}
	}
	return both
}

// SinglePartition reports whether the access fixes the columns of the key that the table's groups, or its
// static placement, are by, each to one value: all objects that it means live together.
func (a *Access) SinglePartition() bool {
	p := &a.Table.Placement
	if a.All || !p.Static && !a.Table.Grouped() || len(p.Columns) == 0 {
		return false
	}
	return a.FixedColumns() > slices.Max(p.Columns) // all before it are in what a span begins with
}

// FixedColumns counts the first columns of the key that have one value only, the same in
// all alternatives.
func (a *Access) FixedColumns() int {
	if len(a.Alternatives) == 0 {
		return 0
	}
	first := a.Alternatives[0].Prefix
	for n := range first {
		for i := range a.Alternatives {
			p := a.Alternatives[i].Prefix
			if n >= len(p) || p[n].Array != nil || len(p[n].Exprs) != 1 ||
				p[n].Exprs[0] != first[n].Exprs[0] && !expr.Same(p[n].Exprs[0], first[n].Exprs[0]) {
				return n
			}
		}
	}
	return len(first)
}

// free reports whether no range leaves out values of the prefix.
func (alt *Alternative) free() bool {
	for i := range alt.Prefix {
		if !alt.Prefix[i].Range.open() {
			return false
		}
	}
	return true
}

// one is the hot path: one object by its key.
func (a *Access) one(env *expr.Env, alt *Alternative) (Objects, error) {
	var room [64]byte
	key := appendTable(room[:0], a.Table.ID)
	for i := range alt.Prefix {
		v := &alt.Prefix[i]
		d, err := v.Exprs[0].Eval(env)
		if err != nil {
			return Objects{}, err
		}
		t := a.Table.Columns[a.Table.PrimaryKey[i]].Type
		d, ok := exact(d, t)
		if !ok {
			return Objects{}, nil
		}
		if key, err = datum.AppendKey(key, d, t); err != nil {
			return Objects{}, err
		}
	}
	return Objects{IDs: []object.ID{object.ID(key)}}, nil
}

func appendTable(dst []byte, t object.TableID) []byte {
	return append(dst, byte(t>>24), byte(t>>16), byte(t>>8), byte(t))
}

// resolver gathers ids and ranges.
type resolver struct {
	table *catalog.Table
	env   *expr.Env
	ids   []object.ID
	spans []command.Span
	made  int64 // bytes of keys that no memory was asked for yet
}

// askedAtOnce is how many bytes of keys are made between two requests for memory.
const askedAtOnce = 1 << 20

// count is called for each key, or part of one: a long value may be in each of them.
func (r *resolver) count(bytes int) error {
	if r.made += int64(bytes); r.made < askedAtOnce {
		return r.env.Spend(keyWork)
	}
	made := r.made
	r.made = 0
	return r.env.Copies(2, made) // as an id, too
}

func (r *resolver) alternative(a *Alternative) error {
	prefixes, err := r.prefixes(a)
	if err != nil {
		return err
	}
	if len(r.ids)+len(r.spans)+len(prefixes) > MaxObjects {
		return pgerror.New(pgerror.ProgramLimitExceeded, "the statement names more than %d keys", MaxObjects)
	}
	if len(a.Prefix) == len(r.table.PrimaryKey) {
		if r.ids, err = turns.Grow(r.env.Interrupt, r.ids, len(prefixes)); err != nil {
			return err
		}
		for _, p := range prefixes {
			if err := r.env.Spend(keyWork); err != nil {
				return err
			}
			r.ids = append(r.ids, object.ID(p))
		}
		return nil
	}
	lower, upper, err := a.Range.edges(r.env, r.keyType(len(a.Prefix)))
	if err != nil || lower.compare(upper) >= 0 {
		return err
	}
	for _, p := range prefixes {
		if err := r.count(len(p) + len(lower.key) + len(upper.key)); err != nil {
			return err
		}
		r.spans = append(r.spans, command.Span{Start: lower.id(p), End: upper.id(p)})
	}
	return nil
}

// prefixes are the first parts of the ids that an alternative means.
func (r *resolver) prefixes(a *Alternative) ([][]byte, error) {
	prefixes := [][]byte{appendTable(nil, r.table.ID)}
	if a.Paired {
		return r.paired(a, prefixes[0])
	}
	for i := range a.Prefix {
		values, err := r.keys(&a.Prefix[i], r.keyType(i))
		if err != nil {
			return nil, err
		}
		if len(prefixes)*len(values) > MaxObjects {
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "the statement names more than %d keys", MaxObjects)
		}
		if prefixes, err = r.extend(prefixes, values); err != nil {
			return nil, err
		}
	}
	return prefixes, nil
}

// paired are the prefixes where the n-th values of all arrays belong together.
func (r *resolver) paired(a *Alternative, table []byte) ([][]byte, error) {
	var prefixes [][]byte // nil: one that no object has
	for i := range a.Prefix {
		v := &a.Prefix[i]
		var values [][]byte
		if err := r.each(v, r.keyType(i), func(key []byte, _ bool) { values = append(values, key) }); err != nil {
			return nil, err
		}
		if prefixes == nil {
			for range values {
				prefixes = append(prefixes, slices.Clip(table))
			}
		}
		if v.Array == nil && len(values) == 1 && len(prefixes) != 1 {
			values = slices.Repeat(values, len(prefixes))
		}
		if len(values) != len(prefixes) {
			return nil, pgerror.New(pgerror.InternalError, "the columns of a list of keys have %d and %d values", len(prefixes), len(values))
		}
		for n, key := range values {
			if key == nil || prefixes[n] == nil {
				prefixes[n] = nil
				continue
			}
			if err := r.count(len(key)); err != nil {
				return nil, err
			}
			prefixes[n] = append(prefixes[n], key...)
		}
	}
	return slices.DeleteFunc(prefixes, func(p []byte) bool { return p == nil }), nil
}

func (r *resolver) keyType(i int) datum.Type { return r.table.Columns[r.table.PrimaryKey[i]].Type }

// keyWork is what is spent for each key: there may be MaxObjects of them.
const keyWork = 64

// extend appends each value to each prefix.
func (r *resolver) extend(prefixes, values [][]byte) ([][]byte, error) {
	out, err := turns.Grow[[]byte](r.env.Interrupt, nil, len(prefixes)*len(values))
	if err != nil {
		return nil, err
	}
	for _, p := range prefixes {
		for _, v := range values {
			if err := r.count(len(p) + len(v)); err != nil {
				return nil, err
			}
			out = append(out, append(slices.Clip(p), v...))
		}
	}
	return out, nil
}

// keys evaluates the possible values of a column, as parts of keys; those that it cannot
// have are left out.
func (r *resolver) keys(v *KeyValues, t datum.Type) ([][]byte, error) {
	out := make([][]byte, 0, len(v.Exprs))
	var ended error
	err := r.each(v, t, func(key []byte, ok bool) {
		if ok && ended == nil {
			if out, ended = turns.Grow(r.env.Interrupt, out, 1); ended == nil {
				out = append(out, key)
			}
		}
	})
	return out, cmp.Or(err, ended)
}

// each evaluates the values of a column, as parts of keys, in their order: nil, and not ok, where
// the column cannot have one.
func (r *resolver) each(v *KeyValues, t datum.Type, f func(key []byte, ok bool)) error {
	lower, upper, err := v.Range.edges(r.env, t)
	if err != nil {
		return err
	}
	add := func(d datum.Datum) error {
		if err := r.count(int(datum.TupleBytes([]datum.Datum{d}))); err != nil {
			return err
		}
		d, ok := exact(d, t)
		if !ok && !v.Null {
			f(nil, false)
			return nil
		}
		key, err := datum.AppendKey(nil, d, t)
		if e := (edge{key: key}); lower.compare(e) > 0 || e.compare(upper) >= 0 {
			f(nil, false)
			return err
		}
		f(key, true)
		return err
	}
	if v.Array != nil {
		d, err := v.Array.Eval(r.env)
		if err != nil || d.IsNull() {
			return err
		}
		for _, e := range d.Array().Elems {
			if err := add(e); err != nil {
				return err
			}
		}
		return nil
	}
	for _, x := range v.Exprs {
		d, err := x.Eval(r.env)
		if err == nil {
			err = add(d)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// objects sorts what was gathered, and merges it.
func (r *resolver) objects() (o Objects, err error) {
	if r.ids, err = expr.Sort(r.env, r.ids, cmp.Compare[object.ID]); err != nil {
		return o, err
	}
	r.ids = slices.Compact(r.ids)
	if len(r.spans) == 0 {
		return Objects{IDs: r.ids}, nil
	}
	r.spans = Objects{IDs: r.ids, Spans: r.spans}.asSpans()
	if r.spans, err = expr.Sort(r.env, r.spans, func(a, b command.Span) int { return cmp.Compare(a.Start, b.Start) }); err != nil {
		return o, err
	}
	merged := r.spans[:1]
	for _, s := range r.spans[1:] {
		last := &merged[len(merged)-1]
		if s.Start > last.End {
			merged = append(merged, s)
		} else if s.End > last.End {
			last.End = s.End
		}
	}
	return Objects{Spans: merged}, nil
}
