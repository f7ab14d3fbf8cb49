package rwset

import (
	"bytes"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// AddRange records a range read. The argument whole is true if the range will not be extended later. If such a read
// repeats an earlier one, it is not stored again, and AddRange returns false if the two fingerprints differ. In all
// other cases it returns true.
func (f *ReadWriteSet) AddRange(r *TrackedRange, whole bool) bool {
	in := f.readsIn(r.Partition)
	r.query = r.queryHash()
	f.consistent = false
	if whole {
		for _, old := range in.rangesByQuery[r.query] {
			if old.sameQuery(r) {
				return old.Fingerprint.Count == r.Fingerprint.Count && old.Fingerprint.Sum == r.Fingerprint.Sum
			}
		}
	}
	f.ranges, in.ranges = append(f.ranges, r), append(in.ranges, r)
	set(&in.rangesByQuery, r.query, append(in.rangesByQuery[r.query], r))
	set(&in.rangesByTable, r.Table, append(in.rangesByTable[r.Table], r))
	in.since = min(in.since, r.Fingerprint.Index)
	f.reads++
	f.countParams(r.Context.Params, 1)
	f.resize(r)
	return true
}

// queryHash returns a hash of the range's query. Ranges for which sameQuery is true have the same hash.
func (r *TrackedRange) queryHash() uint64 {
	h := r.Context.Seed ^ xxhash.Sum64(r.PushdownExpr)
	for _, spans := range [][]command.Span{r.Spans, r.exactIndexSpans()} {
		if len(spans) > 0 {
			h = datum.Hash(datum.Hash(h, datum.NewText(string(spans[0].Start))), datum.NewText(string(spans[len(spans)-1].End)))
		}
	}
	for _, p := range r.Context.Params {
		if p.MemoryBytes() <= longParam {
			h = datum.Hash(h, p)
		}
	}
	return h
}

// Extend replaces the spans and fingerprint of a recorded range after its scan has advanced.
func (f *ReadWriteSet) Extend(r *TrackedRange, spans []command.Span, print command.Fingerprint) {
	r.Spans, r.Fingerprint = spans, print
	in := f.readsIn(r.Partition)
	in.since = min(in.since, print.Index) // other reads may be more recent
	f.consistent = false                  // the read view may be more recent as well
	f.reads++
	f.resize(r)
}

func (f *ReadWriteSet) resize(r *TrackedRange) {
	f.bytes -= r.size
	r.size = objectBytes + int64(len(r.PushdownExpr))
	for _, s := range r.Spans {
		r.size += int64(len(s.Start)+len(s.End)) + 32
	}
	for _, s := range r.exactIndexSpans() {
		r.size += int64(len(s.Start)+len(s.End)) + 32
	}
	r.size += int64(len(r.Context.Params)) * (datum.SlotBytes + shortParam)
	f.bytes += r.size
}

const (
	// shortParam is the number of bytes that a range is charged for each of its parameters, in addition to
	// datum.SlotBytes. Only a parameter that is larger than this flat charge is also counted by countParams.
	shortParam = 32
	paramBytes = 64 // size of an entry in ReadWriteSet.params
	// longParam is the size above which parameters are not compared by value. Two such parameters are equal only if
	// they share their memory.
	longParam = 256 << 10
)

// countParams adds its last argument, which is 1 or -1, to the reference counts of params. A parameter's memory is
// counted once, however many ranges reference it.
func (f *ReadWriteSet) countParams(params []datum.Datum, more int) {
	for _, p := range params {
		size := p.MemoryBytes()
		if size <= datum.SlotBytes+shortParam {
			continue
		}
		before := f.params[p.MemoryID()]
		if set(&f.params, p.MemoryID(), before+more); before == 0 {
			f.bytes += size + paramBytes
		} else if before+more == 0 {
			f.bytes -= size + paramBytes
			delete(f.params, p.MemoryID())
		}
	}
}

// exactIndexSpans returns the index entries that define the range, or nil if the range does not depend on an index.
func (r *TrackedRange) exactIndexSpans() []command.Span {
	if r.Lookup == nil || !r.Lookup.Exact {
		return nil
	}
	return r.Lookup.Spans
}

// sameQuery reports whether two ranges come from identical read requests.
func (r *TrackedRange) sameQuery(o *TrackedRange) bool {
	return r.Partition == o.Partition && r.Table == o.Table && r.Home == o.Home && slices.Equal(r.Spans, o.Spans) && slices.Equal(r.exactIndexSpans(), o.exactIndexSpans()) &&
		bytes.Equal(r.PushdownExpr, o.PushdownExpr) && r.Context.Format == o.Context.Format && r.Context.Seed == o.Context.Seed &&
		r.Context.ColocatedKey == o.Context.ColocatedKey && slices.EqualFunc(r.Context.Params, o.Context.Params, sameParam)
}

func sameParam(a, b datum.Datum) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() && b.IsNull()
	}
	if a.MemoryBytes() > longParam && a.MemoryID() != b.MemoryID() {
		return false
	}
	return a.Kind() == b.Kind() && (a.MemoryBytes() > longParam || datum.Equal(a, b))
}

// Ranges returns all key ranges that were read.
func (f *ReadWriteSet) Ranges() []*TrackedRange { return f.ranges }

// partBuilder builds the command.TransactionPart for one partition.
type partBuilder struct {
	f    *ReadWriteSet
	part command.TransactionPart
}

func (b *partBuilder) table(t object.TableID) {
	for i := range b.part.Tables {
		if b.part.Tables[i].Table == t {
			return
		}
	}
	v := command.TableVersion{Table: t}
	if d := b.f.tables[t]; d != nil {
		v.Schema = d.Version
	}
	b.part.Tables = append(b.part.Tables, v)
}

func (b *partBuilder) add(r *TrackedRange) {
	if len(r.Spans) == 0 {
		return
	}
	b.table(r.Table)
	b.part.Ranges = append(b.part.Ranges, r.ReadRange)
}

func (b *partBuilder) effect(e command.Effect) {
	b.table(e.ID.Table())
	if n := len(b.part.Effects); n == cap(b.part.Effects) {
		b.part.Effects = slices.Grow(b.part.Effects, max(n, 1)) // doubling; append would copy a long slice about five times
	}
	b.part.Effects = append(b.part.Effects, e)
}

func (b *partBuilder) done() *command.TransactionPart {
	if len(b.part.Tables) == 0 {
		return nil
	}
	return &b.part
}

// Effect returns the validation check for the object. If write is true, it includes the buffered write.
func (o *TrackedObject) Effect(target command.Target, write bool) command.Effect {
	e := command.Effect{Target: target, Revision: o.Revision, Used: o.columnsToCheck()}
	switch {
	case !write:
	case o.Kind == command.EffectDelete && o.Revision == 0: // created and deleted again
	default:
		e.Kind = o.Kind
		if e.Kind == command.EffectPut {
			e.Row = o.Row
		}
	}
	return e
}

// columnsToCheck returns the used columns of an object that was only read. For a written object it returns the zero
// value, which validates the whole row.
func (o *TrackedObject) columnsToCheck() command.UsedColumns {
	if o.Kind != command.EffectNone {
		return command.UsedColumns{}
	}
	return o.Used
}

// PartsBuilder builds a transaction's parts, one for each participating partition.
type PartsBuilder struct {
	f  *ReadWriteSet
	of map[object.PartitionID]*partBuilder
}

// Parts returns a PartsBuilder in which each of the given ranges has been added to the part for its partition.
func (f *ReadWriteSet) Parts(ranges []*TrackedRange) *PartsBuilder {
	p := &PartsBuilder{f: f, of: make(map[object.PartitionID]*partBuilder)}
	for _, r := range ranges {
		p.at(r.Partition).add(r)
	}
	return p
}

func (p *PartsBuilder) at(id object.PartitionID) *partBuilder {
	b := p.of[id]
	if b == nil {
		b = &partBuilder{f: p.f}
		p.of[id] = b
	}
	return b
}

// Add adds an object's check and write to the part for the given partition.
func (p *PartsBuilder) Add(at object.PartitionID, e command.Effect) { p.at(at).effect(e) }

// Build returns the non-empty parts in ascending partition order.
func (p *PartsBuilder) Build() []command.ParticipantPart {
	var out []command.ParticipantPart
	for id, b := range p.of {
		if part := b.done(); part != nil {
			out = append(out, command.ParticipantPart{Partition: id, Part: *part})
		}
	}
	slices.SortFunc(out, func(a, b command.ParticipantPart) int { return int(a.Partition) - int(b.Partition) })
	return out
}
