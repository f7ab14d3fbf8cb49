package state

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// effectStager stages the effects of one command. If the transaction takes several commands, it also stages their index entries.
type effectStager struct {
	x *applyContext
	t *transaction
	// mayBegin is true if the command may begin to stage entries for a table. All later commands continue that.
	mayBegin bool
	table    object.TableID  // of the previous effect
	entries  *indexes.Stager // for table; nil if it gets no entries
}

func (p *prepareExecution) newStager(t *transaction) effectStager {
	return effectStager{x: p.x, t: t, mayBegin: (p.b.Unlimited || p.b.Bulk.Sparse) && t.State == command.TransactionPreparing}
}

// stage is like applyContext.stage. exists is false if the object is known not to be stored.
func (s *effectStager) stage(id object.ID, e stored.Effect, again, exists bool) error {
	if id.Table() != s.table && (s.mayBegin || s.t.mayHaveEntries) {
		if err := s.beginTable(id.Table()); err != nil {
			return err
		}
	}
	if s.x.stage(s.t, id, e, again); s.entries == nil || len(s.entries.Coverage) == 0 || !e.Present {
		return nil
	}
	var old []byte
	if exists {
		r, found, err := s.x.peek(id)
		if err != nil {
			return err
		}
		if found && r.RowBytes() < indexes.MinSummarizedRowBytes { // larger rows are not read
			old = r.Row
		}
	}
	s.entries.Add(id, old, e.Record.Row)
	return nil
}

// beginTable reads or creates the table's coverage.
func (s *effectStager) beginTable(id object.TableID) error {
	s.finish()
	x, staged := s.x, stored.AppendStagedPrefix(nil, s.t.ID)
	table, prefix := x.m.live.Tables.Get(id), stored.StagedEntriesPrefix(staged, id)
	s.table, s.entries = id, nil
	coverage, found, err := x.batch.Get(nil, prefix)
	if err != nil || !found && (!s.mayBegin || len(table.Indexes) == 0) {
		return err
	}
	if !found {
		staged = append(staged, command.TableSpan(id).Start...)
		it, err := x.batch.NewIterator(staged, stored.KeyEnd(staged))
		if err != nil {
			return err
		}
		if !it.First() { // earlier effects would lack entries
			coverage = indexes.FullCoverage(table)
		}
		if err := cmp.Or(it.Err(), it.Close()); err != nil {
			return err
		}
	}
	s.entries, s.t.mayHaveEntries = &indexes.Stager{Batch: x.batch, Table: table, Prefix: prefix, Coverage: coverage}, true
	return nil
}

// finish must be called after the last effect.
func (s *effectStager) finish() {
	if s.entries != nil {
		s.x.batch.Set(s.entries.Prefix, s.entries.Coverage)
	}
}

// dropStagedEntries deletes the staged index entries of a transaction.
func (x *applyContext) dropStagedEntries(t *transaction) {
	if t.mayHaveEntries {
		lower := stored.AppendTransactionKey(nil, stored.PrefixStagedEntries, t.ID)
		x.batch.DeleteRange(lower, stored.KeyEnd(lower))
		t.mayHaveEntries = false
	}
}
