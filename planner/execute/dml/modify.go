package dml

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plan"
)

// modify executes UPDATE and DELETE.
func (wr *Writer) modify(ctx context.Context, m *plan.Modify) error {
	if m.TriggersInlined {
		return wr.modifyPushedDown(ctx, m, nil)
	}
	return wr.withTriggers(ctx, m.Table, plan.TriggerEventOf(m.Kind), m.Assigned, func(triggers *trigger.Write) error {
		return wr.modifyPushedDown(ctx, m, afterRowSink(triggers))
	})
}

// modifyPushedDown lets the partitions find and change the rows. sink may be nil.
func (wr *Writer) modifyPushedDown(ctx context.Context, m *plan.Modify, sink rowSink) error {
	objects, err := wr.Scanner.Resolve(m.Access, true)
	named := objects.IDs
	matched := wr.Scanner.SnapshotOf(m.Table) != nil
	if err == nil && matched {
		objects, err = wr.Scanner.MatchInSnapshot(ctx, m, objects)
	}
	if err != nil {
		return err
	}
	if err = wr.modifyObjects(ctx, m, objects, named, matched, sink); !errors.Is(err, errMoreRows) {
		return err
	}
	if objects, err = wr.Scanner.MatchInSnapshot(ctx, m, objects); err != nil {
		return err
	}
	return wr.modifyObjects(ctx, m, objects, named, true, sink)
}

// modifyObjects updates or deletes objects. matched is true if they are the result of MatchInSnapshot. named has the
// ids that the access path resolved to.
func (wr *Writer) modifyObjects(ctx context.Context, m *plan.Modify, objects plan.ResolvedKeys, named []object.ID, matched bool, sink rowSink) error {
	w := &writeOperation{ranges: keyRanges{spans: objects.Spans}, snapshot: snapshotCheck{matched: matched}}
	w.evaluation.failsOnMoreRows = wr.Tx.ReadCommitted() && wr.Purpose != stmt.ReferentialAction // a referential action must reach all rows
	if matched && wr.WatchesRegrouping(m.Table) {
		w.evaluation.ifAbsent = func() error { return scans.ErrRegrouped(m.Table) }
	} else if m.Access.Entries != nil || len(m.Access.Or) > 0 {
		w.evaluation.ifAbsent = func() error { return wr.Scanner.RestartIfRekeyed(ctx, m.Access, named) }
	}
	if err := w.prepare(ctx, wr, m.Table, m.Kind, &m.Program, objects.IDs); err != nil {
		return err
	}
	if wr.Tx != nil {
		w.evaluation.wait = wr.Tx.Locks.IfExists(command.LockWaits)
	}
	w.updates.enabled = m.Kind == command.Update && wr.svc.deps.Moves.TriggersRelocation(m.Table, m.Program.Set)
	if wr.Tx == nil && returnsKeys(m, &objects, w.updates.enabled) {
		w.cmd.PushdownExpr, w.output.keyColumns = returnKeys(m.Program.PushdownExpr, m.Table), len(m.Table.PrimaryKey)
	}
	c := w.observedBy(sink, wr, m.Table, m.Kind, m.Program.Set)
	if c != nil {
		w.requestColumns(c, m.Program.PushdownExpr)
	}
	w.output.wanted = m.Returning || c != nil
	wr.Scanner.NoteAccess(m.Table, &objects)
	if len(objects.IDs) == 0 && len(objects.Spans) == 0 {
		return wr.Scanner.ConfirmGuess(m.Access, 0)
	}
	if len(objects.Spans) > 0 {
		w.cmd.Lookup = wr.Scanner.ResolveLookup(m.Access)
	}
	if w.ranges.home = wr.Scanner.HomePartition(ctx, m.Table, &objects); w.ranges.home != 0 {
		w.cmd.Home = true
		wr.Stats.RecordHomeOnly(w.ranges.home)
	}
	w.ranges.waits = wr.waitsForRanges
	if err := w.run(ctx); errors.Is(err, errRangeLocked) {
		return wr.modifyAroundLocks(ctx, m, objects)
	} else if err != nil {
		return err
	}
	if err := wr.Scanner.ConfirmGuess(m.Access, max(w.affected, w.existing)); err != nil {
		return err
	}
	if err := w.finish(ctx, wr, c, nil); err != nil {
		return err
	}
	if m.Returning {
		wr.Rows = w.output.returning(len(m.Program.Project))
	}
	return nil
}

// modifyAroundLocks executes a write by key range that has no transaction and has met a row lock. A command would wait for every
// locked row in its ranges, whereas a transaction waits only for the matching ones. The command remains the last resort,
// because it needs no memory and cannot conflict.
func (wr *Writer) modifyAroundLocks(ctx context.Context, m *plan.Modify, objects plan.ResolvedKeys) error {
	wr.BeginOwnTxn(false)
	defer wr.EndOwnTxn()
	err := wr.modifyObjects(ctx, m, objects, nil, false, nil)
	if err == nil {
		err = wr.Tx.Commit(ctx)
	}
	if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure && e.Code != pgerror.ProgramLimitExceeded && e.Code != pgerror.OutOfMemory {
		return routing.RestartOnDeadlock(err)
	}
	wr.EndOwnTxn()
	wr.waitsForRanges = true
	return wr.modifyObjects(ctx, m, objects, nil, false, nil)
}

// returnsKeys reports whether partitions must return the keys of the objects that they delete or update, so that
// the ids can be released or relocated.
func returnsKeys(m *plan.Modify, objects *plan.ResolvedKeys, replaces bool) bool {
	if m.Table.Placement.Static {
		return false
	}
	return m.Kind == command.Delete && objects.Spans != nil && !m.Table.Grouped() || replaces && (objects.Spans != nil || m.Program.Filter != nil)
}

// returnKeys encodes a write's pushed-down expression with the primary key appended to its projection.
func returnKeys(p command.PushdownExpr, t *catalog.Table) []byte {
	p.Project = projection.WithKey(p.Project, t)
	return command.EncodePushdownExpr(&p)
}
