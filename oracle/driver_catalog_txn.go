package oracle

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
)

// resolveOrphanedTxns starts a task to resolve each catalog transaction whose heartbeats have stopped.
func (d *driver) resolveOrphanedTxns() {
	for id, decision := range d.machine.CatalogTxns() {
		if d.txnLiveness.sinceLastContact(id, d.began) > catalogTxnTimeout && !d.machine.PostponesAbort(id) {
			d.start("orphan", "draft "+id.String(), parallelJobs, func() { d.resolveOrphanedTxn(id, decision) })
		}
	}
}

// resolveOrphanedTxn commits or aborts a catalog transaction whose node is gone.
func (d *driver) resolveOrphanedTxn(id object.TransactionID, decision *catalog.Table) {
	live := func() bool { _, known := d.machine.CatalogTxns()[id]; return known }
	c := &state.FinalizeCatalogTxn{Txn: id, Orphaned: true}
	if decision != nil && !d.retry("decide "+id.String(), live, func() (err error) {
		if c.Commit, err = d.forceDecision(decision); c.Commit && err == nil {
			c.Timestamp, err = d.decisionTimestamp(id, decision)
		}
		return err
	}) {
		return
	}
	d.retry("finalize "+id.String(), live, func() error {
		_, err := d.propose(d.ctx, c)
		return err
	})
}

// forceDecision reports whether a prepared transaction committed. It first tries to write an abort decision, so a
// transaction that has not committed yet never will.
func (d *driver) forceDecision(t *catalog.Table) (committed bool, err error) {
	id, row := catalog.Decision(t.ID, false)
	home := d.machine.Snapshot().Home(t, id).Partition
	if _, err := d.execute(home, 0, command.NewInstallTable(t)); err != nil {
		return false, err
	}
	no := &command.Write{Kind: command.Create, Table: t.ID, Schema: t.Version, Targets: []command.Target{{ID: id, Row: row}}}
	if _, err := d.execute(home, 0, no); err != nil {
		if e := pgerror.As(err); e == nil || e.Code != pgerror.UniqueViolation {
			return false, err
		}
	}
	return d.readDecision(d.ctx, home, t)
}

// readDecision reads the commit decision from the decision table t.
func (d *driver) readDecision(ctx context.Context, home object.PartitionID, t *catalog.Table) (committed bool, err error) {
	found := false
	program := &command.PushdownExpr{Project: []expr.Expr{expr.NewColumn(1, datum.Bool, "committed")}}
	err = d.scan(ctx, home, 0, t, program, -1, func(rows [][]byte) (bool, error) {
		for _, row := range rows {
			values, err := datum.DecodeTuple(row, nil)
			if err != nil || len(values) != 1 {
				return false, fmt.Errorf("oracle: could not read commit decision: %w", err)
			}
			found, committed = true, values[0].Bool()
		}
		return true, nil
	})
	if err == nil && !found {
		err = fmt.Errorf("oracle: partition %d has no commit decision in table %d", home, t.ID)
	}
	return committed, err
}
