package constraint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// See "Exclusion constraints" in ../DESIGN.md.

// ExclusionBatchRows is the number of rows whose conflicts one search finds. The optimizer uses an index for that many
// alternatives.
const ExclusionBatchRows = 16

// noteExclusions records the rows that an exclusion constraint must check. Unless the constraint is deferred, Finish checks them.
func (ce *Enforcer) noteExclusions(ctx context.Context, t *catalog.Table, x *catalog.Index, changes []RowChange) error {
	owner := ce
	if ce.step != nil {
		owner = ce.step.parent
	}
	if !slices.Contains(owner.postponed, x.OID) {
		owner.postponed = append(owner.postponed, x.OID)
	}
	for i, c := range changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if c.New == nil || c.Keeps(x.Reads) && c.Keeps(t.PrimaryKey) { // a pending check finds its row by ID
			continue
		}
		id, err := rowID(t, c.New)
		if err != nil {
			return err
		}
		if err := ce.deferCheck(ctx, t, x.OID, deferred.Key{Row: id}); err != nil {
			return err
		}
	}
	return nil
}

// checkExclusion checks the current versions of the recorded rows.
func (ce *Enforcer) checkExclusion(ctx context.Context, t *catalog.Table, x *catalog.Index, keys *deferred.Keys) error {
	defer ce.ReadLatest()()
	c, err := ce.NewExclusionCheck(t, x)
	if err != nil {
		return err
	}
	return keys.EachBatch(ctx, scans.RowsPerBatch(t), func(some []deferred.Key) error {
		return ce.InBatch(ctx, func() error { return c.checkWritten(ctx, some) })
	})
}

// ExclusionCheck finds the conflicts of rows under one exclusion constraint.
type ExclusionCheck struct {
	*globalindex.Exclusion
	ce       *Enforcer
	searches [ExclusionBatchRows + 1]*plan.Scan // by the number of rows
}

// NewExclusionCheck prepares the exclusion constraint x of t.
func (ce *Enforcer) NewExclusionCheck(t *catalog.Table, x *catalog.Index) (*ExclusionCheck, error) {
	e, err := globalindex.NewExclusion(t, x)
	return &ExclusionCheck{Exclusion: e, ce: ce}, err
}

// GuardedRow is a row with its keys in an exclusion constraint.
type GuardedRow struct {
	ID     object.ID // empty if the row is not written yet
	guard  object.ID // empty if the constraint does not apply to the row
	values []datum.Datum
}

// Guarded computes the keys of a row.
func (c *ExclusionCheck) Guarded(id object.ID, row []datum.Datum) (GuardedRow, error) {
	guard, values, err := c.Entry(&c.ce.Env, row)
	return GuardedRow{id, guard, values}, err
}

// FirstConflict returns the position of the first row in list that conflicts with r, or -1.
func (c *ExclusionCheck) FirstConflict(r GuardedRow, list []GuardedRow) (int, error) {
	for i, other := range list {
		if r.guard == "" || other.guard != r.guard || r.ID != "" && r.ID == other.ID {
			continue
		}
		if conflict, err := c.Conflict(&c.ce.Env, r.values, other.values); conflict || err != nil {
			return i, err
		}
	}
	return -1, nil
}

func (c *ExclusionCheck) checkWritten(ctx context.Context, keys []deferred.Key) error {
	var ids []object.ID
	for _, k := range keys {
		if c.ce.wroteRow(c.Table, k.Row) {
			ids = append(ids, k.Row)
		}
	}
	existing, err := c.ce.scanner.ReadByIDs(ctx, c.Table, c.Def.Reads, ids, 0)
	if err != nil {
		return err
	}
	var rows []GuardedRow
	for _, id := range ids {
		if existing[id] == nil {
			continue
		}
		r, err := c.Guarded(id, projection.Expand(c.Table, c.Def.Reads, existing[id]))
		if err != nil {
			return err
		}
		rows = append(rows, r)
	}
	for {
		since := c.ce.Tx.Locks.Count()
		written, other, err := c.findViolation(ctx, rows)
		if other.ID == "" || err != nil {
			return err
		}
		if c.ce.wroteRow(c.Table, other.ID) {
			if other.ID > written.ID && slices.Contains(ids, other.ID) { // PostgreSQL blames the later row
				written, other = other, written
			}
			return c.Violation(written.values, other.values, c.ce.Env.Format)
		}
		if waited, err := c.AwaitWriter(ctx, other.ID, since); err != nil {
			return err
		} else if !waited {
			return c.Violation(written.values, other.values, c.ce.Env.Format)
		}
	}
}

// findViolation locks the guards of rows, and returns one of them and a row that it conflicts with. Both are zero if there is none.
func (c *ExclusionCheck) findViolation(ctx context.Context, rows []GuardedRow) (written, other GuardedRow, _ error) {
	if err := c.LockGuards(ctx, rows, command.LockWaits); err != nil {
		return written, other, err
	}
	for some := range slices.Chunk(rows, ExclusionBatchRows) {
		err := c.Search(ctx, some, func(found GuardedRow) (more bool, _ error) {
			i, err := c.FirstConflict(found, some)
			if i >= 0 {
				written, other = some[i], found
			}
			return i < 0, err
		})
		if other.ID != "" || err != nil {
			return written, other, err
		}
	}
	return written, other, nil
}

// AwaitWriter waits if another transaction is updating or deleting a row, and reports whether it did. It first releases the locks
// taken after Count returned since, because that transaction may need one of the guards.
func (c *ExclusionCheck) AwaitWriter(ctx context.Context, row object.ID, since int) (waited bool, _ error) {
	_, err := c.ce.scanner.CheckKeys(ctx, c.Table, nil, []object.ID{row}, command.LockFails)
	if !locking.WouldWait(err) {
		return false, err
	}
	if err := c.ce.Tx.Locks.UnlockOthers(ctx, since, nil); err != nil {
		return false, err
	}
	_, err = c.ce.scanner.CheckKeys(ctx, c.Table, nil, []object.ID{row}, command.LockWaits)
	return true, err
}

// LockGuards locks the guards of rows. No other transaction can then commit a new conflict with them until this one has ended.
func (c *ExclusionCheck) LockGuards(ctx context.Context, rows []GuardedRow, wait command.LockWaitPolicy) error {
	var guards []object.ID
	for _, r := range rows {
		if r.guard != "" {
			guards = append(guards, r.guard)
		}
	}
	reads := c.ce.Tx.ReadWriteSet()
	mark := reads.Mark()
	_, err := c.ce.scanner.LockAndRead(ctx, c.EntryTable, nil, guards, command.ForNoKeyUpdate, wait)
	reads.ForgetObjects(mark, func(object.ID) bool { return false }) // guards never exist, so there is nothing to validate
	return err
}

// Search passes visit each row of the table that conflicts with one of at most ExclusionBatchRows rows, until visit returns false. A
// written row may find itself. Search reads the latest state with the transaction's writes, and ignores row security. The caller must
// have locked the guards of rows.
func (c *ExclusionCheck) Search(ctx context.Context, rows []GuardedRow, visit func(GuardedRow) (more bool, _ error)) error {
	var params []datum.Datum
	for _, r := range rows {
		if r.guard != "" {
			params = append(params, r.values[:len(c.Def.Keys)]...)
		}
	}
	if params == nil {
		return nil
	}
	s, err := c.planSearch(ctx, len(params)/len(c.Def.Keys))
	if err != nil {
		return err
	}
	step := c.ce.scanner.Step(ctx, stmt.ReferentialAction)
	defer step.Close()
	step.Env.Params = params
	mark := c.ce.Tx.ReadWriteSet().Mark()
	source, err := step.OpenScan(&plan.Scan{Table: s.Table, Access: s.Access, Program: s.Program, Columns: s.Columns})
	if err != nil {
		return err
	}
	defer source.Close()
	for onlyOwnRows := true; ; {
		row, ok, err := source.Next(ctx)
		if !ok {
			if err == nil && onlyOwnRows { // the guards keep the result true, so a serializable transaction need not remember the search
				c.ce.Tx.ReadWriteSet().ForgetRanges(mark)
			}
			return err
		}
		id, err := plan.KeyOf(c.Table, row)
		if err != nil {
			return err
		}
		onlyOwnRows = onlyOwnRows && c.ce.wroteRow(c.Table, id)
		found, err := c.Guarded(id, projection.Expand(c.Table, c.Def.Reads, row))
		if err != nil {
			return err
		}
		if more, err := visit(found); !more || err != nil {
			return err
		}
	}
}

func (c *ExclusionCheck) planSearch(ctx context.Context, count int) (*plan.Scan, error) {
	if s := c.searches[count]; s != nil {
		return s, nil
	}
	terms, filter, err := c.Conditions(count)
	if err != nil {
		return nil, err
	}
	s, err := searchFor(ctx, c.Table, terms)
	if err != nil {
		return nil, err
	}
	s.Program.Filter = filter
	s.Program.Project = projection.KeyAndColumns(c.Table, c.Def.Reads).Project
	s.Program.Encoded = command.EncodePushdownExpr(&s.Program.PushdownExpr)
	s.Columns = len(s.Program.Project)
	c.searches[count] = s
	return s, nil
}
