package dml

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file writes claims, and removes the dead ones. See "Claims" in ../DESIGN.md.

// WriteClaims sends each partition one command, once. It ignores all failures, because the transaction then writes the entries
// itself, and meets the same obstacle. A command with an unknown outcome can only add a claim for a key that has no entry.
func (cw constraintWrites) WriteClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) (written []object.ID) {
	if len(ids) == 0 {
		return nil
	}
	wr, w := cw.wr, &writeOperation{}
	slices.Sort(ids)
	if w.prepare(ctx, wr, n.EntryTable, command.Create, &plan.PushdownExpr{}, ids) != nil || w.place(ctx) != nil {
		return nil
	}
	w.cmd.NoWait = true
	for i, id := range ids {
		w.Items[i].Row = datum.AppendRow(nil, values[id])
	}
	batches, err := w.Batches(ctx, nil, len(ids))
	if err != nil {
		return nil
	}
	durable := make([]bool, len(batches))
	requests := routing.NewParallel(wr.svc.cfg.Parallelism)
	for i, batch := range batches {
		requests.Go(ctx, func(ctx context.Context) { durable[i] = w.tryPart(ctx, batch) })
	}
	requests.Wait()
	wr.Stats.RecordClaims()
	for i, batch := range batches {
		if durable[i] {
			for _, item := range batch.Items {
				written = append(written, w.Items[item].ID)
			}
		}
	}
	wr.svc.claimsWritten.Add(int64(len(written)))
	w.record()
	return written
}

// tryPart sends the command for one batch, and reports whether it is known to have succeeded.
func (w *writeOperation) tryPart(ctx context.Context, batch routing.Batch) bool {
	defer w.svc.router.RecoverPanic(new(error))
	cmd, err := w.commandFor(ctx, batch)
	if err != nil {
		return false
	}
	result, err := w.svc.deps.Partitions.Write(ctx, batch.Partition, cmd)
	return err == nil && result.Rejection == nil && result.Err == nil && result.Affected == int64(len(batch.Items))
}

// Vacuum removes the dead claims of a table, except those that other transactions are using.
func (svc *Service) Vacuum(ctx context.Context, t *catalog.Table, settings *stmt.Settings) error {
	wr := svc.Open(ctx, stmt.Spec{Plan: &plan.Plan{Tables: []*catalog.Table{t}, ReadOnly: true}, Settings: settings})
	defer wr.Close()
	for i := range t.Indexes {
		if !t.HasClaims(&t.Indexes[i]) || t.Indexes[i].Building {
			continue
		}
		n, err := globalindex.New(t, &t.Indexes[i])
		if err == nil {
			err = wr.Scanner.EachDeadClaims(ctx, n, func(ids []object.ID) error { return svc.removeClaims(ctx, n, ids, settings) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeClaims halves the list until it has isolated the claims that are in use.
func (svc *Service) removeClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, settings *stmt.Settings) error {
	if len(ids) == 0 {
		return nil
	}
	switch _, err := svc.tryRemoveClaims(ctx, n, ids, settings, command.LockFails); {
	case !locking.WouldWait(err) && !routing.IsSerializationFailure(err):
		return err
	case len(ids) == 1:
		return nil
	}
	if err := svc.removeClaims(ctx, n, ids[:len(ids)/2], settings); err != nil {
		return err
	}
	return svc.removeClaims(ctx, n, ids[len(ids)/2:], settings)
}

// removalTimeout limits the wait for an entry that the failed attempt of a commit is still releasing.
const removalTimeout = time.Second

// RemoveClaim implements txn.Dependencies.RemoveClaim.
func (svc *Service) RemoveClaim(ctx context.Context, n *globalindex.Index, id object.ID) (live bool, _ error) {
	settings := &stmt.Settings{Database: n.Table.Database, LockTimeout: removalTimeout + 4*svc.deps.Txns.RoundTrip()}
	remaining, err := svc.tryRemoveClaims(ctx, n, []object.ID{id}, settings, command.LockWaits)
	return remaining > 0, err
}

// tryRemoveClaims deletes the dead claims among ids in one transaction, and returns the number of live ones. wait applies to the entries.
func (svc *Service) tryRemoveClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, settings *stmt.Settings, wait command.LockWaitPolicy) (live int, _ error) {
	tx := svc.deps.Txns.Begin(txn.Options{Isolation: txn.ReadCommitted, Memory: settings.Memory, Database: settings.Database, LosesDeadlocks: true})
	defer tx.Rollback()
	if err := tx.BeginStatement(ctx, &plan.Plan{}, settings.LockTimeout); err != nil {
		return 0, err
	}
	wr := svc.Open(ctx, stmt.Spec{Plan: &plan.Plan{Tables: []*catalog.Table{n.Table}}, Settings: settings, Tx: tx})
	defer wr.Close()
	wr.lockWait = wait
	dead, live, err := wr.Constraints.DeleteDeadClaims(ctx, n, ids)
	if err == nil {
		err = tx.Commit(ctx)
	}
	if err == nil {
		svc.claimsRemoved.Add(int64(dead))
	}
	return live, err
}
