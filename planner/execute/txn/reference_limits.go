package txn

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// sizeChange describes how a commit changes the size of a reference table. An updated row is both removed and written.
type sizeChange struct {
	removed, written int64 // rows
	writtenBytes     int64
}

func (c *sizeChange) add(o *rwset.TrackedObject) {
	if o.Revision != 0 {
		c.removed++
	}
	if o.Kind == command.EffectPut {
		c.written++
		c.writtenBytes += int64(len(o.ID) + len(o.Row))
	}
}

// checkLimits fails if a change makes a reference table grow beyond execute.Config.ReferenceRows or
// execute.Config.ReferenceBytes. The transaction does not know the sizes of the removed rows, so they count as average
// rows.
func (c *committer) checkLimits(ctx context.Context, t *catalog.Table, change *sizeChange) error {
	mgr := c.mgr
	maxRows, maxBytes := int64(mgr.cfg.ReferenceRows), mgr.cfg.ReferenceBytes
	added := change.written - change.removed
	smallRows := change.writtenBytes <= change.written*(maxBytes/maxRows) // a table of such rows reaches maxRows first
	if added <= 0 && smallRows {
		return nil
	}
	rows, err := c.countRows(ctx, t)
	switch {
	case err != nil:
		return err
	case added > 0 && rows+added > maxRows:
		return ErrTooManyReferenceRows(t, mgr.cfg.ReferenceRows)
	case smallRows:
		return nil
	}
	sizes, err := mgr.deps.TableSizes(ctx, t.ID) // may omit the latest commit, so only the average is used
	if err != nil {
		return err
	}
	average := sizes[t.ID].Bytes / max(sizes[t.ID].Objects, 1)
	if growth := change.writtenBytes - change.removed*average; growth > change.removed && rows*average+growth > maxBytes { // average is rounded down
		return errReferenceLimit("limits.reference-size", "replicated table %q cannot be larger than %d bytes", t.Name, maxBytes)
	}
	return nil
}

// ErrTooManyReferenceRows returns the 54000 error for a reference table that would exceed its number of rows.
func ErrTooManyReferenceRows(t *catalog.Table, limit int) error {
	return errReferenceLimit("limits.reference-rows", "replicated table %q cannot have more than %d rows", t.Name, limit)
}

func errReferenceLimit(setting, format string, args ...any) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, format, args...).
		WithDetail("Every partition stores a copy of the table.").
		WithHint("Choose another placement for the table, or raise %s in the server's configuration.", setting)
}

// countRows returns the number of committed rows of a reference table. A partition knows that without a scan.
func (c *committer) countRows(ctx context.Context, t *catalog.Table) (int64, error) {
	count, err := expr.NewAggregate("count", true, nil, nil, false, nil)
	if err != nil {
		return 0, err
	}
	mgr, copyTable := c.mgr, t.CopyTable()
	p := cmp.Or(c.locks.UsedPartition(), mgr.deps.Catalog.Catalog().Layout())
	read := command.Read{
		Table: copyTable.ID, Schema: copyTable.Version, Spans: []command.Span{command.TableSpan(copyTable.ID)}, Limit: -1,
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{count}}),
	}
	rows := int64(0)
	chunk, err := mgr.router.Read(ctx, nil, p, copyTable, &read, nil)
	for wait := mgr.router.NewBackoff(); err == nil && chunk.Rejection != nil; { // another write is committing
		if err = wait.Pause(ctx, "it is blocked by another transaction"); err == nil {
			chunk, err = mgr.router.Read(wait.Attempt(ctx), nil, p, copyTable, &read, nil)
		}
	}
	for ; err == nil; chunk, err = mgr.deps.Partitions.Next(ctx, p, chunk.Cursor) {
		if chunk.Err != nil {
			return 0, chunk.Err
		}
		for _, row := range chunk.Rows {
			partial, err := datum.DecodeTuple(row, nil)
			if err != nil || len(partial) != 1 {
				return 0, fmt.Errorf("txn: invalid count from partition %d: %v", p, err)
			}
			rows += partial[0].Int()
		}
		if chunk.Cursor.IsZero() {
			return rows, nil
		}
	}
	return 0, err
}
