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
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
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

// pushedDownWrite is an UPDATE or DELETE whose rows the partitions find and change.
type pushedDownWrite struct {
	wr    *Writer
	m     *plan.Modify
	named []object.ID // the ids that the access path resolved to
	sink  rowSink     // may be nil

	waitsForRanges bool // see modifyAroundLocks
	matched        bool // the objects are results of Scanner.EachMatch
	inBatches      bool
	// searchesAgain makes a match that no longer exists set missedRows.
	searchesAgain, missedRows bool
	found                     int64 // number of existing objects so far
	examined                  counters.Counter
}

// modifyPushedDown executes a pushedDownWrite. It tries to find and write the rows in one step.
func (wr *Writer) modifyPushedDown(ctx context.Context, m *plan.Modify, sink rowSink) error {
	objects, err := wr.Scanner.Resolve(m.Access, true)
	if err != nil {
		return err
	}
	p := pushedDownWrite{wr: wr, m: m, named: objects.IDs, sink: sink, examined: wr.Scanner.CountScan(m.Access, &m.Program)}
	if wr.Scanner.SnapshotOf(m.Table) != nil {
		return p.modifyMatches(ctx, objects)
	}
	switch err := p.modifyObjects(ctx, objects); {
	case errors.Is(err, errLargeWrite):
		return p.modifyMany(ctx, objects)
	case errors.Is(err, errNeedsMatches):
		return p.modifyMatches(ctx, objects)
	default:
		return err
	}
}

// modifyMany is modifyMatches after errLargeWrite.
func (p pushedDownWrite) modifyMany(ctx context.Context, objects plan.ResolvedKeys) error {
	end, err := p.wr.beginAtomic(ctx)
	if err != nil {
		return err
	}
	if tx := p.wr.Tx; tx.ValidatesReads() && objects.Spans != nil { // any write to a match that is not locked yet would be a conflict
		err = tx.Locks.LockEverywhere(ctx, objects.Spans, p.m.Kind.WriteLock(), p.m.Table)
	}
	if err == nil {
		err = p.modifyMatches(ctx, objects)
	}
	return end(err)
}

// newOperation returns a write of the objects that is not prepared yet.
func (p *pushedDownWrite) newOperation(ctx context.Context, objects plan.ResolvedKeys) *writeOperation {
	wr, m, named := p.wr, p.m, p.named
	w := &writeOperation{ranges: keyRanges{spans: objects.Spans, waits: p.waitsForRanges}}
	w.snapshot.matched = p.matched && wr.Scanner.SnapshotOf(m.Table) != nil
	w.evaluation.failsOnMoreRows = wr.Tx.BelowSerializable() && wr.Purpose != stmt.ReferentialAction // a referential action must reach all rows
	w.evaluation.divisible = len(objects.IDs) != 1 && wr.canSpill(m.Table)
	switch {
	case p.searchesAgain:
	case p.matched && wr.WatchesRegrouping(m.Table):
		w.evaluation.ifAbsent = func() error { return scans.ErrRegrouped(m.Table) }
	case m.Access.Entries != nil || len(m.Access.Or) > 0:
		w.evaluation.ifAbsent = func() error { return wr.Scanner.RestartIfRekeyed(ctx, m.Access, named) }
	}
	return w
}

// modifyObjects updates or deletes objects in one step. The error may be errLargeWrite or errNeedsMatches.
func (p *pushedDownWrite) modifyObjects(ctx context.Context, objects plan.ResolvedKeys) error {
	wr, m, w := p.wr, p.m, p.newOperation(ctx, objects)
	if err := w.prepare(ctx, wr, m.Table, m.Kind, &m.Program, objects.IDs); err != nil {
		return err
	}
	w.cmd.Context.ColocatedKey = objects.ColocatedKey
	if wr.Tx != nil {
		w.evaluation.wait = wr.Tx.Locks.IfExists(command.LockWaits)
	}
	w.updates.enabled = m.Kind == command.Update && wr.svc.deps.Moves.TriggersRelocation(m.Table, m.Program.Set)
	if wr.Tx == nil && returnsKeys(m, &objects, w.updates.enabled) {
		w.cmd.PushdownExpr, w.output.keyColumns = returnKeys(m.Program.PushdownExpr, m.Table), len(m.Table.PrimaryKey)
	}
	c := w.observedBy(p.sink, wr, m.Table, m.Kind, m.Program.Set)
	if c != nil {
		w.requestColumns(c, m.Program.PushdownExpr)
	}
	w.output.wanted = m.Returning || c != nil
	if err := w.admit(ctx, wr, &objects, nil); err != nil {
		return err
	}
	wr.Scanner.NoteAccess(m.Table, &objects)
	if len(objects.IDs) == 0 && len(objects.Spans) == 0 {
		return wr.Scanner.ConfirmGuess(m.Access, 0)
	}
	if len(objects.Spans) > 0 {
		w.cmd.Lookup = wr.Scanner.ResolveLookup(m.Access)
		w.cmd.CountsFiltered = true
	}
	if w.ranges.home = wr.Scanner.HomePartition(ctx, m.Table, &objects); w.ranges.home != 0 {
		w.cmd.Home = true
		wr.Stats.RecordHomeOnly(w.ranges.home)
	}
	mayUseTxn := wr.Tx == nil && objects.Spans != nil && w.evaluation.divisible
	if mayUseTxn {
		w.lockTimeout /= commandTimeoutDivisor
	}
	switch err := w.run(ctx); {
	case errors.Is(err, errRangeLocked):
		return p.modifyAroundLocks(ctx, objects)
	case mayUseTxn && needsTxn(pgerror.As(err)):
		return errLargeWrite
	case err != nil:
		return err
	}
	p.missedRows = p.missedRows || p.searchesAgain && w.existing < int64(len(objects.IDs))
	p.examined.Add(max(w.affected, w.existing))
	if p.found += max(w.affected, w.existing); !p.inBatches {
		if err := wr.Scanner.ConfirmGuess(m.Access, p.found); err != nil {
			return err
		}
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
func (p *pushedDownWrite) modifyAroundLocks(ctx context.Context, objects plan.ResolvedKeys) error {
	conflicted, err := p.modifyInOwnTxn(ctx, objects)
	for attempts := 1; conflicted && attempts < maxAttemptsAroundLocks; attempts++ {
		conflicted, err = p.modifyInOwnTxn(ctx, objects)
	}
	if e := pgerror.As(err); !errors.Is(err, errLargeWrite) && !exceedsLimit(e) && (e == nil || e.Code != pgerror.SerializationFailure) {
		return routing.RestartOnDeadlock(err)
	}
	p.waitsForRanges, p.found = true, 0
	return p.modifyObjects(ctx, objects)
}

// maxAttemptsAroundLocks is generous, because the last resort can make all writers of the table wait for one long transaction.
const maxAttemptsAroundLocks = 16

// modifyInOwnTxn makes one attempt for modifyAroundLocks. conflicted is true if it has failed because the matches have changed.
func (p *pushedDownWrite) modifyInOwnTxn(ctx context.Context, objects plan.ResolvedKeys) (conflicted bool, err error) {
	wr := p.wr
	wr.BeginOwnTxn(txn.Serializable)
	defer wr.EndOwnTxn()
	p.found = 0
	if err = p.modifyObjects(ctx, objects); err == nil {
		err = wr.Tx.Commit(ctx)
	}
	return routing.IsSerializationFailure(err) && wr.Tx.Buffer.Conflicted(), err
}

// commandTimeoutDivisor gives a command only a part of lock_timeout if a transaction can follow it. That transaction waits for
// the partitions to discard the command's staged changes, which can take as long as staging them.
const commandTimeoutDivisor = 4

// needsTxn reports whether a write by key range that has failed as a command may succeed in a transaction. e may be nil. A
// command returns few rows. Its lock_timeout also covers the search and the writes, whereas a transaction times only its waits.
func needsTxn(e *pgerror.Error) bool {
	return exceedsLimit(e) || e != nil && e.Code == pgerror.LockNotAvailable
}

// exceedsLimit reports whether an error, which may be nil, says that a write needs too much memory.
func exceedsLimit(e *pgerror.Error) bool {
	return e != nil && (e.Code == pgerror.ProgramLimitExceeded || e.Code == pgerror.OutOfMemory)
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
