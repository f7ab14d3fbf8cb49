package txn

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// maxSingleEntryPublishBytes limits the catalog changes that are prepared and published in one entry of the
// oracle's log. Larger changes take two entries.
const maxSingleEntryPublishBytes = 1 << 20

// commitSchema commits a transaction that has changed the schema. If it has not read or written any rows, the
// oracle decides the outcome. Otherwise the outcome is recorded in an extra decision object, which is written
// atomically with the rows.
func (c *committer) commitSchema(ctx context.Context) error {
	ctx = crashpoint.Within(ctx, crashpoint.SchemaCommit)
	if c.schema.catalogTxn.CancelsOut() {
		return c.commitRowsOnly(ctx)
	}
	// This step changes descriptors, so it precedes Prepare, which logs the final changes.
	if err := c.schema.revealRewrites(ctx, c.changes); err != nil {
		return err
	}
	alone := c.state.Set.Empty() && c.schema.catalogTxn.Bytes() <= maxSingleEntryPublishBytes
	if alone { // no partition takes part in the commit
		if err := c.locks.Confirm(ctx); err != nil {
			return err
		}
	}
	// The oracle prepares first, because committed rows cannot be undone if it then rejects the catalog changes. If this
	// node crashes afterwards, the oracle's leader tries to create the decision object with the value "not committed".
	decision, err := c.schema.catalogTxn.Prepare(ctx, alone)
	switch {
	case routing.IsSerializationFailure(err): // a statement that is its own transaction is restarted
		return c.state.Fail(err)
	case err != nil && !alone:
		return interrupt.Cause(ctx, err)
	case err != nil && ctx.Err() != nil:
		return routing.ErrUnknownOutcome(ctx, err)
	case err != nil || alone:
		return err
	}
	// Reading the decision object as absent makes the commit conflict with that attempt. Only one of the two can create it.
	id, row := catalog.Decision(decision.ID, true)
	c.state.Set.UseTable(decision)
	c.state.Set.Read(id, rwset.Place{}, 0, command.UsedColumns{})
	c.state.Set.Write(id, command.EffectPut, row)
	err = c.commitRows(ctx)
	var answered *pgerror.Error
	switch {
	case err == nil:
		// The transaction is committed. After a crash here, the oracle finds the decision object and publishes the changes.
		c.schema.catalogTxn.Commit(ctx, c.committedAt)
		c.bulk.await(ctx)
	case !errors.As(err, &answered) || answered.Code == pgerror.StatementCompletionUnknown:
		// The rows may have committed, so the rollback in Transaction.end must not discard the catalog changes.
		c.schema.catalogTxn.Abandon()
	}
	return err
}

// commitRowsOnly commits a transaction whose schema changes cancel out, such as one that creates a temporary table with
// ON COMMIT DROP. The catalog keeps its version, and other schema changes are not blocked.
func (c *committer) commitRowsOnly(ctx context.Context) (err error) {
	if c.hasWrites() && !c.schema.usedOnlyDroppedTables() {
		err = c.commitRows(ctx)
	} else {
		err = c.locks.Confirm(ctx)
	}
	if err == nil {
		c.schema.catalogTxn.Discard(ctx)
	}
	return err
}
