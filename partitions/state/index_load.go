package state

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// indexLoad is a replica's in-memory state for an index that is being loaded. It affects only the speed of the load.
type indexLoad struct {
	ingestion storage.Ingestion
	unwritten bool // no entry is marked as written
}

// maxScannedBuildObjects is the table size up to which a BuildIndex that scans is cheaper than a load.
const maxScannedBuildObjects = 2 * maxBuildObjects

// ShouldLoadIndex reports whether an index is unbuilt, and should be built with command.LoadIndex.
func (m *Machine) ShouldLoadIndex(b command.BuildIndex) bool {
	t := m.unbuiltTable(b)
	if t == nil || m.transactions.loadsInPlace(b.Table) {
		return false
	}
	if m.ObjectCount(b.Table) > inject.Shrink(inject.BuildSteps, maxScannedBuildObjects, int64(32)) {
		return true
	}
	state, _, _ := m.ReadSpace.Load().Get(nil, stored.AppendIndexKey(nil, stored.PrefixIndexes, b.Table, b.Index))
	return len(state) > 0 && state[0] >= stored.IndexSummarizing
}

// IsUnbuilt reports whether a local index exists and is not fully built.
func (m *Machine) IsUnbuilt(b command.BuildIndex) bool { return m.unbuiltTable(b) != nil }

func (m *Machine) unbuiltTable(b command.BuildIndex) *schema.Table {
	if v := m.PublishedSchema.Load(); v != nil {
		if t := v.Tables.Get(b.Table); t != nil && slices.Contains(t.Unbuilt, b.Index) {
			return t
		}
	}
	return nil
}

// loadIndex executes one step of a sorted index build.
func (x *applyContext) loadIndex(b *command.LoadIndex) (*command.Result, error) {
	t := x.m.live.Tables.Get(b.Table)
	if t == nil || !slices.Contains(t.Unbuilt, b.Index) {
		return rejectedResult(command.Superseded), nil
	}
	x.flush()
	stateKey := stored.AppendIndexKey(nil, stored.PrefixIndexes, b.Table, b.Index)
	state, _, err := x.batch.Get(nil, stateKey)
	switch {
	case err != nil:
		return nil, err
	case b.Since == 0:
		return x.beginIndexLoad(t, b.Index, stateKey, state)
	case b.Since != stored.LoadingSince(state):
		return rejectedResult(command.Superseded), nil
	}
	if err := x.ingestEntries(b); err != nil {
		return nil, err
	}
	if b.Last {
		next := *t
		next.MarkIndexBuilt(b.Index)
		x.m.mutableSchemaMaps().SetTable(b.Table, &next)
		x.batch.Set(stateKey, []byte{stored.IndexBuilt})
		if id := (command.BuildIndex{Table: b.Table, Index: b.Index}); !x.m.indexLoads[id].unwritten {
			indexes.DeleteWrittenMarks(x.batch, b.Table, b.Index)
		}
		x.m.forgetEndedIndexLoads()
	}
	return &command.Result{}, nil
}

func rejectedResult(reason command.RejectionReason) *command.Result {
	return &command.Result{Rejection: &command.Rejection{Reason: reason}}
}

// beginIndexLoad makes writes maintain an index, and adds its entries to some row summaries. After the last summary, it
// makes writes mark the entries that they change.
func (x *applyContext) beginIndexLoad(t *schema.Table, index object.OID, stateKey, state []byte) (*command.Result, error) {
	table := t.Desc.ID
	next, left := *t, command.TableSpan(table)
	switch {
	case x.m.transactions.loadsInPlace(table):
		return rejectedResult(command.Locked), nil
	case len(state) == 0:
		next.Indexes, next.Indexed = slices.Clip(t.Indexes), slices.Clone(t.Indexed)
		if !next.MaintainIndex(index) {
			return rejectedResult(command.Superseded), nil
		}
	case state[0] == stored.IndexLoading:
		return &command.Result{}, nil
	case state[0] == stored.IndexSummarizing:
		left.Start = object.ID(state[1:])
	}
	var err error
	if left.Start, err = x.rewriteRowSummaries(&next, left); err != nil {
		return nil, err
	}
	if left.Start != left.End {
		x.m.mutableSchemaMaps().SetTable(table, &next)
		x.batch.Set(stateKey, append([]byte{stored.IndexSummarizing}, left.Start...))
		return &command.Result{Rest: []command.Span{left}}, nil
	}
	next.MarkIndexLoading(index)
	x.m.mutableSchemaMaps().SetTable(table, &next)
	x.batch.Set(stateKey, stored.AppendLoading(nil, x.index))
	x.m.forgetEndedIndexLoads()
	x.m.indexLoads[command.BuildIndex{Table: table, Index: index}] = &indexLoad{unwritten: true}
	return &command.Result{}, nil
}

// maxSummarizedBytes limits the rows that one LoadIndex reads. Changing it would change the result of replaying existing
// logs.
const maxSummarizedBytes = 2 << 20

// rewriteRowSummaries recomputes the first row summaries in s. It returns the id at which to continue, or the end of s.
func (x *applyContext) rewriteRowSummaries(t *schema.Table, s command.Span) (rest object.ID, err error) {
	if !x.m.hasRowSummaries[t.Desc.ID] {
		return s.End, nil
	}
	it, err := x.batch.NewIterator(stored.AppendObjectKey(nil, stored.PrefixRowSummaries, s.Start), stored.AppendObjectKey(nil, stored.PrefixRowSummaries, s.End))
	if err != nil {
		return "", err
	}
	defer it.Close()
	bytes := 0
	for ok := it.First(); ok; ok = it.Next() {
		id := object.ID(it.Key()[1:])
		if bytes >= maxSummarizedBytes {
			return id, nil
		}
		r, found, err := x.read(id)
		if err != nil {
			return "", err
		} else if !found {
			return "", stored.Corrupt("row summary")
		}
		bytes += len(r.Row)
		x.writeRowSummary(t, id, r, x.indexWriter.EntriesOf(t, r.Row))
	}
	return s.End, it.Err()
}

// ingestEntries stores the entries of b, except for those that a write has set or deleted since the load began.
func (x *applyContext) ingestEntries(b *command.LoadIndex) error {
	id := command.BuildIndex{Table: b.Table, Index: b.Index}
	load := x.m.indexLoads[id]
	if load == nil { // the load began before Open
		load = new(indexLoad)
		x.m.indexLoads[id] = load
	}
	x.key = stored.AppendIndexKey(x.key[:0], stored.PrefixIndexEntries, b.Table, b.Index)
	prefixLen := len(x.key)
	for key, value := range b.All() {
		x.key = append(x.key[:prefixLen], key...)
		if !load.unwritten {
			x.key[0] = stored.PrefixWrittenEntries
			if _, written, err := x.batch.Probe(nil, x.key); err != nil {
				return err
			} else if written {
				continue
			}
			x.key[0] = stored.PrefixIndexEntries
		}
		x.batch.Ingest(&load.ingestion, x.key, value, nil)
	}
	return nil
}

// noteWrittenEntries must be called when a write changes index entries of t.
func (m *Machine) noteWrittenEntries(t *schema.Table) {
	for _, index := range t.Loading {
		if load := m.indexLoads[command.BuildIndex{Table: t.Desc.ID, Index: index}]; load != nil {
			load.unwritten = false
		}
	}
}

func (m *Machine) forgetEndedIndexLoads() {
	maps.DeleteFunc(m.indexLoads, func(id command.BuildIndex, _ *indexLoad) bool {
		t := m.live.Tables.Get(id.Table)
		return t == nil || !slices.Contains(t.Loading, id.Index)
	})
}

// resetIndexes makes all local indexes of an empty table unbuilt, so that writes no longer maintain them.
func (x *applyContext) resetIndexes(t *schema.Table) {
	if len(t.Indexes) == 0 {
		return
	}
	x.flush()
	for _, n := range t.Indexes {
		indexes.Delete(x.batch, t, n.OID)
	}
	x.m.mutableSchemaMaps().SetTable(t.Desc.ID, t.WithoutIndexes())
}
