package rwset

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// TransferMark is a position in a set's writes and ranges. The zero value precedes all of them.
type TransferMark struct {
	writeSeq uint64
	ranges   int
}

// TransferMark returns the current position, for use with Export.
func (f *ReadWriteSet) TransferMark() TransferMark { return TransferMark{f.writeSeq, len(f.ranges)} }

// Export returns the writes since a mark, for a set on another node. If withReads is true, it adds the ranges since the mark
// and the reads of all objects. It returns false if some writes cannot leave this node.
func (f *ReadWriteSet) Export(since TransferMark, withReads bool) (data delegation.ReadsAndWrites, ok bool) {
	b := partBuilder{f: f}
	pass := func(o *TrackedObject, kind command.EffectKind, row []byte) {
		b.effect(command.Effect{Target: command.Target{ID: o.ID, Version: o.Version, Arriving: o.Arriving, Row: row}, Kind: kind, Revision: o.Revision, Used: o.Used})
		data.Places = append(data.Places, delegation.Place{Partition: o.Partition, InDoubt: o.InDoubt, Relocate: o.relocate})
	}
	var written []*TrackedObject
	for _, o := range f.order {
		switch {
		case o.Origin != nil:
			return data, false
		case o.Kind != command.EffectNone && o.writeSeq > since.writeSeq:
			written = append(written, o)
		case withReads:
			pass(o, command.EffectNone, nil)
		}
	}
	// Import numbers the writes again, so they are passed in their order.
	slices.SortStableFunc(written, func(a, b *TrackedObject) int { return cmp.Compare(a.Order(), b.Order()) })
	for _, o := range written {
		pass(o, o.Kind, o.Row)
	}
	for _, r := range f.ranges[since.ranges:] {
		if withReads && len(r.Spans) > 0 {
			b.add(r)
			data.RangePartitions = append(data.RangePartitions, r.Partition)
		}
	}
	data.Part = b.part
	return data, !f.AnySpilled()
}

// Import adds the result of Export. The caller must have passed its tables to UseTable. The next read validates the whole
// set, because the partitions have reported their changes to the other node.
func (f *ReadWriteSet) Import(data *delegation.ReadsAndWrites) {
	for i := range data.Part.Effects {
		e, p := &data.Part.Effects[i], data.Places[i]
		at := Place{Location: object.Location{Partition: p.Partition, Version: e.Version}, Arriving: e.Arriving, InDoubt: p.InDoubt}
		o := f.objects[e.ID]
		if o == nil {
			o = f.add(e.ID, at)
		}
		if o.Kind == command.EffectNone {
			o.Revision, o.Used = e.Revision, e.Used
		}
		f.locate(o, at, false)
		if e.Kind != command.EffectNone {
			f.Write(e.ID, e.Kind, e.Row)
		}
		if p.Relocate {
			f.MarkForRelocation(e.ID)
		}
	}
	for i, r := range data.Part.Ranges {
		f.AddRange(&TrackedRange{Partition: data.RangePartitions[i], ReadRange: r}, false)
	}
	for _, in := range f.byPartition {
		in.changesUnknown, in.history.known = true, false
	}
	f.reads++
	f.consistent = false
}
