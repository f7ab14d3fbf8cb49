package txn

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/delegation"
)

// A borrowed transaction starts with an empty change list, and returns it with its writes.

// export returns the list of a borrowed transaction, or false if it is too large.
func (l *ChangeList) export(ctx context.Context) (list []delegation.RowChange, ok bool) {
	bytes := 0
	err := l.entries.Each(ctx, func(encoded listEntry) error {
		e, err := changelist.DecodeEntry(encoded.encoded)
		if err != nil {
			return err
		}
		if bytes += len(encoded.encoded); bytes > delegation.MaxResultBytes || e.Truncation != nil || e.Values != nil {
			return delegation.ErrUnsuitable
		}
		list = append(list, delegation.RowChange{
			Table: l.sources[e.Source].Name.OID, Partition: encoded.partition, BeginsStep: e.Step == encoded.seq, Old: string(e.Old), New: string(e.New),
		})
		return nil
	})
	return list, err == nil
}

// adopt appends the changes of a delegated statement. snap is the statement's catalog.
func (l *ChangeList) adopt(ctx context.Context, snap *catalog.Snapshot, state *delegation.TxnState) error {
	if err := l.skipUnlisted(snap, state); err != nil {
		return err
	}
	steps := make(map[object.OID]*Statement)
	for _, c := range state.Changes {
		t := snap.TableByOID(c.Table)
		if t == nil {
			return delegation.ErrUnsuitable
		}
		if !l.Track(t) {
			continue
		}
		if c.BeginsStep || steps[c.Table] == nil {
			steps[c.Table] = new(Statement)
		}
		if err := l.Add(ctx, steps[c.Table], RowChange{Table: t, Partition: c.Partition, Old: []byte(c.Old), New: []byte(c.New)}); err != nil {
			return err
		}
	}
	return nil
}

// skipUnlisted skips the unpublished tables that the delegate has written. If the list tracks one of them already, it would
// lack those writes, so the statement must run on this node.
func (l *ChangeList) skipUnlisted(snap *catalog.Snapshot, state *delegation.TxnState) error {
	publications := l.mgr.publications(snap)
	var previous object.TableID
	for i := range state.Data.Part.Effects {
		e := &state.Data.Part.Effects[i]
		if e.Kind == command.EffectNone || e.ID.Table() == previous {
			continue
		}
		previous = e.ID.Table()
		t := snap.Tables.Get(previous)
		if t == nil || slices.ContainsFunc(state.Changes, func(c delegation.RowChange) bool { return c.Table == t.OID }) {
			continue
		}
		switch {
		case snap.Cluster.Has(format.EveryChange) && l.publishes(publications, t): // its rows have only changed their placement groups
		case l.Tracks(t):
			return delegation.ErrUnsuitable
		case l.findSkipped(t.OID) < 0:
			l.skip(t.OID, publications)
		}
	}
	return nil
}
