package state

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// indexEntriesOf returns the encoded index entries for the object's current row; see indexes.Writer. The result is
// valid until the next call.
func (x *applyContext) indexEntriesOf(c *writes.BufferedObject) []byte {
	t := x.m.live.Tables.Get(c.ID.Table())
	if t == nil || len(t.Indexes) == 0 || !c.Present {
		return nil
	}
	return x.indexWriter.EntriesOf(t, c.Record.Row)
}

// writeIndexEntries updates the index entries of a written object in the batch. It returns the new entries, as
// indexEntriesOf does.
func (x *applyContext) writeIndexEntries(c *writes.BufferedObject) []byte {
	old, all := c.OldIndexEntries, x.indexEntriesOf(c)
	if !bytes.Equal(old, all) {
		t := x.m.live.Tables.Get(c.ID.Table())
		x.indexWriter.Replace(x.batch, t, c.ID, old, all)
		x.m.noteWrittenEntries(t)
	}
	return all
}

// writeRowSummary writes the summary of a large row. entries must cover all indexes that the table maintains.
func (x *applyContext) writeRowSummary(t *schema.Table, id object.ID, r objects.Record, entries []byte) {
	x.batch.Set(stored.AppendObjectKey(nil, stored.PrefixRowSummaries, id), indexes.EncodeRowSummary(t, r, entries))
	x.m.hasRowSummaries[id.Table()] = true
}

// readRowSummary looks up the summary of an object's row. Only large rows have one.
func (x *applyContext) readRowSummary(id object.ID) (h indexes.RowSummary, found bool, err error) {
	if !x.m.hasRowSummaries[id.Table()] {
		return h, false, nil
	}
	x.key = stored.AppendObjectKey(x.key[:0], stored.PrefixRowSummaries, id)
	b, found, err := x.batch.Probe(nil, x.key)
	if err == nil && found {
		h, err = indexes.DecodeRowSummary(b)
	}
	return h, found && err == nil, err
}

// PendingIndexBuilds returns the commands that continue building the partition's local indexes, or nil if all are
// built. The local part of a unique index is postponed until its global part is built, because a client is waiting
// for the global part and a duplicate key may abort the build.
func (m *Machine) PendingIndexBuilds() (list []command.BuildIndex) {
	v := m.PublishedSchema.Load()
	if v == nil || v.Unbuilt == 0 {
		return nil
	}
	for _, id := range slices.Sorted(v.Tables.Keys()) {
		t := v.Tables.Get(id)
		for _, x := range t.Unbuilt {
			if !slices.ContainsFunc(t.Desc.Indexes, func(d catalog.Index) bool { return d.OID == x && d.Building }) {
				list = append(list, command.BuildIndex{Table: id, Index: x})
			}
		}
	}
	return list
}

// Limits on the work of one BuildIndex command. Changing them would change the result of replaying existing logs.
const (
	maxBuildObjects   = 1024
	maxBuildBytes     = 512 << 10
	maxBuildTermBytes = 64 << 10 // of the terms of an inverted index
)

// buildIndex backfills a local index with entries for objects that existed before the index.
func (x *applyContext) buildIndex(b *command.BuildIndex) (*command.Result, error) {
	t := x.m.live.Tables.Get(b.Table)
	if t == nil {
		return &command.Result{}, nil
	}
	x.flush()
	state := stored.AppendIndexKey(nil, stored.PrefixIndexes, b.Table, b.Index)
	v, found, err := x.batch.Get(nil, state)
	if err != nil {
		return nil, err
	}
	next, left := *t, command.TableSpan(b.Table)
	switch {
	case !found && slices.Contains(t.Unbuilt, b.Index) && x.m.transactions.loadsInPlace(b.Table):
		return rejectedResult(command.Locked), nil
	case !found:
		next.Indexes, next.Indexed = slices.Clip(t.Indexes), slices.Clone(t.Indexed)
		if !next.MaintainIndex(b.Index) {
			return &command.Result{}, nil
		}
	case len(v) == 0 || v[0] < stored.IndexBuilt || v[0] > stored.IndexLoading:
		return nil, stored.Corrupt("index")
	case v[0] == stored.IndexBuilt:
		return &command.Result{}, nil
	case v[0] != stored.IndexBuilding: // only LoadIndex can continue
		return &command.Result{Rest: []command.Span{left}}, nil
	default:
		left.Start = object.ID(v[1:])
	}
	result := &command.Result{}
	if x.m.sizes.byTable[b.Table].Objects == 0 {
		left.Start = left.End
	} else if left.Start, result.Affected, err = x.buildFrom(&next, b.Index, left); err != nil {
		return nil, err
	}
	if left.Start == left.End {
		next.MarkIndexBuilt(b.Index)
		x.value = append(x.value[:0], stored.IndexBuilt)
	} else {
		result.Rest = []command.Span{left}
		x.value = append(append(x.value[:0], stored.IndexBuilding), left.Start...)
	}
	x.batch.Set(state, x.value)
	if !found || result.Rest == nil {
		x.m.mutableSchemaMaps().SetTable(b.Table, &next)
	}
	return result, nil
}

// buildFrom runs one backfill step. It returns the id of the next object to index, or the end of the span.
func (x *applyContext) buildFrom(t *schema.Table, id object.OID, s command.Span) (rest object.ID, objects int64, err error) {
	at := slices.IndexFunc(t.Indexes, func(n *index.Index) bool { return n.OID == id })
	one := *t
	one.Indexes = t.Indexes[at : at+1]
	bytes, next := 0, s.End
	var ids []object.ID
	var entries []byte
	err = x.scanInPieces(s, func(c *writes.BufferedObject, size int) (bool, error) {
		if len(ids) == inject.Shrink(inject.BuildSteps, maxBuildObjects, 8) || bytes >= maxBuildBytes || one.Indexes[0].Inverted() && len(entries) >= maxBuildTermBytes {
			next = c.ID
			return false, nil
		}
		bytes += size
		ids, entries = append(ids, c.ID), x.indexWriter.AppendEntries(entries, &one, c.Record.Row)
		if len(c.Record.Row) >= indexes.MinSummarizedRowBytes {
			x.writeRowSummary(t, c.ID, c.Record, x.indexWriter.AppendEntries(nil, t, c.Record.Row))
		}
		return true, nil
	})
	if err != nil {
		return next, 0, err
	}
	for _, object := range ids {
		entries = x.indexWriter.Replace(x.batch, &one, object, nil, entries)
	}
	return next, int64(len(ids)), nil
}
