package plan

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Access is a table's access path. It describes which objects a statement may touch, based on its primary key and
// index conditions. The pushed-down filter applies the remaining conditions.
type Access struct {
	Table *catalog.Table
	Alias string // the table's alias in the statement, if any
	// Alternatives are ORed together, so no object matches if the list is empty. If All is set, every object may
	// match and Alternatives is empty.
	Alternatives []KeyCondition
	All          bool
	// Entries, if not nil, finds the objects through the global index Index. It is used if the primary key does not
	// restrict them. Entries.Table describes the table as if the index were its primary key.
	Entries *Access
	Index   *catalog.Index
	// Or lists further access paths whose results are united with those of Entries. Each uses a unique global index
	// or the primary key.
	Or []*Access
	// ParentKeys, if not nil, lists the values that the followed key or ColocatedKey can have. The matching objects are
	// in the placement groups of those parent rows. ParentKeys.Table describes the table as if the foreign key were its
	// primary key. All is set, and the filter checks the same conditions.
	ParentKeys *Access
	// ColocatedKey is the foreign key on whose mark the access relies (catalog.ForeignKey.Colocated), or 0. Without
	// ParentKeys, the conditions already name the parents' placement group.
	ColocatedKey object.OID
	// JoinedGroup, if not nil, names the only placement group whose objects can take part in the statement's join. All is set.
	JoinedGroup *JoinedGroup
	// KeysInGroup, if not nil, narrows the placement group that ParentKeys or JoinedGroup leads to. Its Table describes the table
	// as if the placement group columns were not part of the key. The filter checks the same conditions.
	KeysInGroup *Access
	// Lookup, if not nil, lets partitions find the objects through a local index.
	Lookup *IndexLookup
	// Optional lists conditions that narrow the key ranges for some parameter values. The filter checks the same
	// conditions.
	Optional []OptionalCondition
	// Conditions are the terms from which the optimizer derived the access path and the filter. They are not evaluated.
	Conditions []expr.Expr
	// SeparateRanges keeps Resolve from merging adjacent ranges, so that each has one value in every column of its prefix.
	SeparateRanges bool
}

// AppendExprs appends all expressions of a, which may be nil, and of the access paths within it.
func (a *Access) AppendExprs(exprs []expr.Expr) []expr.Expr {
	if a == nil {
		return exprs
	}
	addRange := func(r Range) {
		for _, b := range slices.Concat(r.Lower, r.Upper) {
			exprs = append(exprs, b.Expr)
		}
	}
	for _, alt := range a.Alternatives {
		addRange(alt.Range)
		for _, v := range alt.Prefix {
			exprs = append(append(exprs, v.Array), v.Exprs...)
			addRange(v.Range)
		}
	}
	inner := append([]*Access{a.ParentKeys, a.KeysInGroup, a.Entries}, a.Or...)
	for _, c := range a.Optional {
		exprs, inner = append(exprs, c.Unless), append(inner, c.Keys)
	}
	if a.JoinedGroup != nil {
		inner = append(inner, a.JoinedGroup.Anchor)
	}
	if l := a.Lookup; l != nil {
		exprs, inner = append(exprs, l.Preconditions...), append(inner, l.Keys)
	}
	for _, path := range inner {
		exprs = path.AppendExprs(exprs)
	}
	return exprs
}

// OptionalCondition represents a condition such as "$1 IS NULL OR key > $1". The Unless field holds the part that
// depends only on parameters ("$1 IS NULL"), and the Keys field holds the access path for the rest ("key > $1"). If
// the Unless expression is true, the condition restricts nothing. Otherwise only the objects on that access path can
// match.
type OptionalCondition struct {
	Unless expr.Expr
	Keys   *Access
}

// KeyCondition is a conjunction of conditions on the key columns: lists of values for the leading columns, and a
// range for the next column.
type KeyCondition struct {
	// Prefix holds the possible values of the leading key columns. If it covers the whole key, the condition
	// selects individual objects.
	Prefix []KeyValues
	Range  Range // applies to the column after Prefix
	// Paired means that the arrays in Prefix are zipped instead of cross-multiplied: their n-th elements form the
	// n-th key. A column without an array has one value, which all keys share.
	Paired bool
}

// KeyValues lists the possible values of one key column.
type KeyValues struct {
	Exprs []expr.Expr // may refer to parameters, but not to columns
	// Array, if not nil, is an expression over parameters whose elements are the values. Exprs is then empty.
	Array expr.Expr
	// Type is the type of the values. They are converted to the column's type without rounding. NULL and values
	// that the column cannot represent match nothing.
	Type datum.Type
	// Null means that the condition is IS NULL, which an index key can satisfy. Exprs then holds the NULL.
	Null bool
	// Range further restricts the column. Listed values that lie outside the range are ignored.
	Range Range
}

// ResolvedKeys is the result of evaluating an Access with one execution's parameters: either object ids or key
// ranges. If both are empty, no object matches.
type ResolvedKeys struct {
	// IDs is in ascending order and has no duplicates.
	IDs []object.ID
	// Spans are disjoint and in ascending order. If there are any, IDs is empty, and a single object is represented
	// as the span [id, id + "\x00").
	Spans []command.Span
	// Home means that all objects in Spans are colocated, because they belong to one placement group or have the
	// same static home partition. Spans[0].Start contains all key columns that determine the partition.
	Home bool
	// ColocatedKey must be sent with each request for the objects, as command.EvalContext.ColocatedKey.
	ColocatedKey object.OID
}

// IsPointLookup reports whether the access selects objects only by their full keys, so that Resolve never returns
// ranges.
func (a *Access) IsPointLookup() bool {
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

// IsSingleKey reports whether the access selects at most one object, by its full key.
func (a *Access) IsSingleKey() bool {
	if a.All || !a.IsPointLookup() || len(a.Alternatives) > 1 {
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

// MaxObjects limits the number of ids and ranges that one Access may resolve to.
const MaxObjects = 1 << 20

// Resolve computes the ids or key ranges for the parameters in env. It fails if an expression fails, or with
// SQLSTATE 54000 if there are more than MaxObjects.
func (a *Access) Resolve(env *expr.Env) (ResolvedKeys, error) {
	if a.All {
		spans := a.narrow(env, []command.Span{command.TableSpan(a.Table.ID)})
		return ResolvedKeys{Spans: spans, Home: len(spans) > 0 && a.SinglePartition()}, nil
	}
	if len(a.Alternatives) == 1 && a.IsSingleKey() && a.Alternatives[0].prefixUnbounded() {
		return a.resolveSingleKey(env, &a.Alternatives[0])
	}
	r := keyResolver{table: a.Table, env: env, separate: a.SeparateRanges}
	for i := range a.Alternatives {
		if err := r.alternative(&a.Alternatives[i]); err != nil {
			return ResolvedKeys{}, err
		}
	}
	o, err := r.objects()
	if err != nil {
		return ResolvedKeys{}, err
	}
	o.Spans = a.narrow(env, o.Spans)
	o.Home = len(o.Spans) > 0 && a.SinglePartition()
	return o, nil
}

// narrow restricts spans by the optional conditions. A condition that fails to evaluate is left to the filter.
func (a *Access) narrow(env *expr.Env, spans []command.Span) []command.Span {
	for _, c := range a.Optional {
		if holds, _, err := expr.EvalBool(c.Unless, env); holds || err != nil {
			continue
		}
		if o, err := c.Keys.Resolve(env); err == nil {
			spans = intersect(spans, o.AsSpans())
		}
	}
	return spans
}

// AsSpans returns the ranges, plus a one-object range for each id.
func (o ResolvedKeys) AsSpans() []command.Span {
	for _, id := range o.IDs {
		o.Spans = append(o.Spans, command.ObjectSpan(id))
	}
	return o.Spans
}

// intersect returns the intersection of two lists of ascending, disjoint spans.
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

// SinglePartition reports whether all selected objects are colocated. That is the case if the access fixes each key
// column that determines the table's placement group or static placement to one value.
func (a *Access) SinglePartition() bool {
	if a.Table.InSchemaGroup() {
		return true
	}
	p := &a.Table.Placement
	if a.All || !p.Static && !a.Table.Grouped() || len(p.Columns) == 0 {
		return false
	}
	return a.FixedColumns() > slices.Max(p.Columns) // spans also start with all earlier columns
}

// FixedColumns returns the number of leading key columns that have the same single value in all alternatives.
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

// prefixUnbounded reports whether no column of Prefix is also restricted by a range.
func (alt *KeyCondition) prefixUnbounded() bool {
	for i := range alt.Prefix {
		if !alt.Prefix[i].Range.unbounded() {
			return false
		}
	}
	return true
}

// resolveSingleKey is the fast path of Resolve for one object with a full key.
func (a *Access) resolveSingleKey(env *expr.Env, alt *KeyCondition) (ResolvedKeys, error) {
	var buf [64]byte
	key := appendTable(buf[:0], a.Table.ID)
	for i := range alt.Prefix {
		v := &alt.Prefix[i]
		d, err := v.Exprs[0].Eval(env)
		if err != nil {
			return ResolvedKeys{}, err
		}
		t := a.Table.Columns[a.Table.PrimaryKey[i]].Type
		d, ok := convertExact(d, t)
		if !ok {
			return ResolvedKeys{}, nil
		}
		if key, err = datum.AppendKey(key, d, t); err != nil {
			return ResolvedKeys{}, err
		}
	}
	return ResolvedKeys{IDs: []object.ID{object.ID(key)}}, nil
}

func appendTable(dst []byte, t object.TableID) []byte {
	return append(dst, byte(t>>24), byte(t>>16), byte(t>>8), byte(t))
}

// keyResolver collects the ids and ranges of an Access.
type keyResolver struct {
	table          *catalog.Table
	env            *expr.Env
	ids            []object.ID
	spans          []command.Span
	separate       bool  // see Access.SeparateRanges
	unchargedBytes int64 // bytes of keys whose memory has not been reserved yet
}

// chargeBatchBytes is how many bytes of keys are built between two memory reservations.
const chargeBatchBytes = 1 << 20

// count accounts for the work and memory of one key or key part. A long value may be repeated in every key.
func (r *keyResolver) count(bytes int) error {
	if r.unchargedBytes += int64(bytes); r.unchargedBytes < chargeBatchBytes {
		return r.env.Spend(keyWork)
	}
	made := r.unchargedBytes
	r.unchargedBytes = 0
	return r.env.ChargeCopies(2, made) // each key is copied again into an id
}

func (r *keyResolver) alternative(a *KeyCondition) error {
	prefixes, err := r.prefixes(a)
	if err != nil {
		return err
	}
	if len(r.ids)+len(r.spans)+len(prefixes) > MaxObjects {
		return pgerror.New(pgerror.ProgramLimitExceeded, "the statement names more than %d keys", MaxObjects)
	}
	if len(a.Prefix) == len(r.table.PrimaryKey) {
		if r.ids, err = timeslice.Grow(r.env.Interrupt, r.ids, len(prefixes)); err != nil {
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
	lower, upper, err := a.Range.boundaries(r.env, r.keyType(len(a.Prefix)))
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

// prefixes returns the id prefixes that a key condition selects.
func (r *keyResolver) prefixes(a *KeyCondition) ([][]byte, error) {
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

// paired returns the id prefixes of a Paired condition, by zipping its arrays.
func (r *keyResolver) paired(a *KeyCondition, table []byte) ([][]byte, error) {
	var prefixes [][]byte // a nil element is a key that cannot match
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
			return nil, pgerror.New(pgerror.InternalError, "columns of a key list have different lengths: %d and %d", len(prefixes), len(values))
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

func (r *keyResolver) keyType(i int) datum.Type { return r.table.Columns[r.table.PrimaryKey[i]].Type }

// keyWork is the cost of one key in the units of expr.Env.Spend. There may be up to MaxObjects keys.
const keyWork = 64

// extend returns every combination of a prefix followed by a value.
func (r *keyResolver) extend(prefixes, values [][]byte) ([][]byte, error) {
	out, err := timeslice.Grow[[]byte](r.env.Interrupt, nil, len(prefixes)*len(values))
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

// keys evaluates a column's possible values and encodes them as key parts. It omits values that the column cannot
// have.
func (r *keyResolver) keys(v *KeyValues, t datum.Type) ([][]byte, error) {
	out := make([][]byte, 0, len(v.Exprs))
	var ended error
	err := r.each(v, t, func(key []byte, ok bool) {
		if ok && ended == nil {
			if out, ended = timeslice.Grow(r.env.Interrupt, out, 1); ended == nil {
				out = append(out, key)
			}
		}
	})
	return out, cmp.Or(err, ended)
}

// each evaluates a column's possible values in order and passes each to f, encoded as a key part. It calls f(nil,
// false) for a value that the column cannot have.
func (r *keyResolver) each(v *KeyValues, t datum.Type, f func(key []byte, ok bool)) error {
	lower, upper, err := v.Range.boundaries(r.env, t)
	if err != nil {
		return err
	}
	add := func(d datum.Datum) error {
		if err := r.count(int(datum.TupleBytes([]datum.Datum{d}))); err != nil {
			return err
		}
		d, ok := convertExact(d, t)
		if !ok && !v.Null {
			f(nil, false)
			return nil
		}
		key, err := datum.AppendKey(nil, d, t)
		if e := (keyBoundary{key: key}); lower.compare(e) > 0 || e.compare(upper) >= 0 {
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

// objects sorts the collected ids and ranges, removes duplicates and merges overlaps.
func (r *keyResolver) objects() (o ResolvedKeys, err error) {
	if r.ids, err = sqlfn.Sort(&r.env.Env, r.ids, cmp.Compare[object.ID]); err != nil {
		return o, err
	}
	r.ids = slices.Compact(r.ids)
	if len(r.spans) == 0 {
		return ResolvedKeys{IDs: r.ids}, nil
	}
	r.spans = ResolvedKeys{IDs: r.ids, Spans: r.spans}.AsSpans()
	if r.spans, err = sqlfn.Sort(&r.env.Env, r.spans, func(a, b command.Span) int { return cmp.Compare(a.Start, b.Start) }); err != nil {
		return o, err
	}
	merged := r.spans[:1]
	for _, s := range r.spans[1:] {
		last := &merged[len(merged)-1]
		if s.Start > last.End || r.separate && s.Start == last.End {
			merged = append(merged, s)
		} else if s.End > last.End {
			last.End = s.End
		}
	}
	return ResolvedKeys{Spans: merged}, nil
}
