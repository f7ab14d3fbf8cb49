package dml

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// insertExecution holds the state of a running INSERT.
type insertExecution struct {
	writeOperation
	wr       *Writer
	n        *plan.Insert
	serial   plan.NextSerialFunc
	reserved []reservedSequenceValues // sequence values that are reserved but not used yet
	keys     *localKeyChooser         // nil unless the primary key's sequence has the option local_to_group
	row      int                      // index in n.Rows of the row being computed
	newRows  []plan.InsertedRow       // the computed rows, indexed by rank (position in the statement)
	// ascending is the length of the prefix of newRows that is sorted by id. seen holds the ids of the remaining
	// rows.
	ascending   int
	seen        map[object.ID]struct{}
	size        int64
	keepsValues bool              // keep decoded values in newRows, for policies or constraints
	values      []datum.Datum     // reusable buffer for the latest row, unless keepsValues is set
	chosen      []placementChoice // indexed by rank; nil until the placement policy is called
	notice      string            // why the fallback policy was used; empty if it was not
	// arbitrated is true if ON CONFLICT uses unique indexes as arbiters. Rows may then share a primary key until it
	// is known which ones are new.
	arbitrated bool
	// limited is false if the rows only get new keys, which no size limit forbids. counted is true once the size of newRows has
	// been added to the statement's growth.
	limited, counted bool
	// former holds the previous id and partition of each row, indexed by rank, if the rows are being created again
	// under a new primary key. It is nil if the rows are new.
	former []previousRowLocation
	// groupFirstRow maps each placement group to the rank of the row that represents it in the policy request.
	groupFirstRow map[object.ID]int
	// loader holds the rows that were spilled to disk before those in newRows. It is nil if the rows cannot be a bulk load.
	// Many rows are then written in batches.
	loader     *bulkLoader
	batches    writeBatches
	endBatches func(error) error // nil until the first batch

	constraints *constraint.Set // nil if neither constraints nor triggers need the rows
	triggers    insertTriggers
	only        *inputRow       // the row to insert, if the statement inserts its rows one by one
	routed      [][]datum.Datum // the input rows, if they were routed to a subtable
	routedAdded int             // the number of those rows that were computed without an error
	// rejectMove is the rowsToModify.divert of ON CONFLICT DO UPDATE in a subtable.
	rejectMove func(context.Context, []datum.Datum) (bool, error)
}

// insert executes INSERT.
func (wr *Writer) insert(ctx context.Context, n *plan.Insert) error {
	if n.Tree != nil || len(n.Table.Triggers) > 0 || wr.Plan.Routines.MayWrite() || n.RowByRow {
		return wr.insertWithTriggers(ctx, n)
	}
	return (&insertExecution{wr: wr, n: n}).execute(ctx)
}

func (in *insertExecution) execute(ctx context.Context) error {
	err := in.insertRows(ctx)
	if err == nil && in.notice != "" {
		in.wr.WarnOfFallback(in.n.Table, in.notice)
	}
	return err
}

func (in *insertExecution) insertRows(ctx context.Context) error {
	wr, n := in.wr, in.n
	in.limited, in.serial = true, in.serialValues(ctx)
	c := in.observedBy(afterRowSink(in.triggers.insert), wr, n.Table, command.Create, n.Program.Set)
	in.constraints, in.arbitrated = c, c != nil && slices.ContainsFunc(c.Indexes, n.IsArbiter)
	in.keepsValues = !n.Table.Placement.Static || c != nil || n.Updates != nil || n.CheckOptions != nil || n.Table.Follows() || in.triggers.insert != nil
	if in.enableBulkLoad(c); in.loader != nil {
		defer in.loader.close()
	}
	in.keys = newLocalKeyChooser(in)
	switch err := in.build(ctx); {
	case in.endBatches != nil:
		if err == nil && len(in.newRows) > 0 {
			err = in.writeBatch(ctx)
		}
		in.batches.finish(wr)
		return in.endBatches(err)
	case err != nil:
		return err
	case in.loader.used() || in.loader.fillsEmptyRange(ctx):
		return in.loader.finish(ctx)
	}
	return in.writeRows(ctx)
}

// writeBatch writes the rows in newRows while the statement's query has more.
func (in *insertExecution) writeBatch(ctx context.Context) error {
	wr, n, sink := in.wr, in.n, in.sink
	if in.endBatches == nil {
		end, err := wr.beginAtomic(ctx)
		if err != nil {
			return err
		}
		show := wr.hideOwnWrites()
		in.endBatches = func(err error) error { show(); return end(err) }
	}
	err := in.batches.write(ctx, wr, func() error { return in.writeRows(ctx) })
	wr.release(in.size)
	in.writeOperation, in.n = writeOperation{sink: sink}, n
	in.forgetRows()
	return err
}

// forgetRows empties newRows.
func (in *insertExecution) forgetRows() {
	clear(in.newRows)
	in.counted = false
	in.newRows, in.ascending, in.seen, in.size, in.chosen, in.groupFirstRow = in.newRows[:0], 0, nil, 0, nil, nil
}

// writeRows writes the rows in newRows.
func (in *insertExecution) writeRows(ctx context.Context) error {
	wr, c := in.wr, in.constraints
	defer wr.ReadLatest()()
	if !in.joinsParentsLater() {
		if err := in.joinParents(ctx, c, in.newRows); err != nil {
			return err
		}
	}
	if err := in.keys.replaceKeys(ctx); err != nil {
		return err
	}
	if !in.joinsParentsLater() {
		if err := in.chooseUUIDs(ctx, in.newRows); err != nil {
			return err
		}
	}
	if wr.Tx != nil {
		return in.writeInPasses(ctx, c)
	}
	return in.writePass(ctx, c)
}

// resolvesConflicts reports whether this node decides which rows ON CONFLICT applies to. If not, the partitions
// decide.
func (in *insertExecution) resolvesConflicts() bool { return in.arbitrated || in.n.Updates != nil }

// writePass writes the rows in newRows.
func (in *insertExecution) writePass(ctx context.Context, c *constraint.Set) error {
	wr, n := in.wr, in.n
	if n.Conflict == command.ConflictUpdates && wr.Tx != nil && slices.ContainsFunc(in.newRows, wr.rewritten) {
		return command.UpdatedTwice()
	}
	if n.Updates != nil {
		return in.upsert(ctx)
	}
	if err := in.checkOptions(in.newRows...); err != nil {
		return err
	}
	return in.write(ctx, c)
}

// checkOptions applies plan.Insert.CheckOptions to rows that are known to have no conflict. Their subqueries do not see the
// statement's own writes.
func (in *insertExecution) checkOptions(rows ...plan.InsertedRow) error {
	if in.n.CheckOptions == nil {
		return nil
	}
	defer in.wr.Tx.ReadWriteSet().ReadStatementSnapshot()()
	env := &in.wr.Env
	defer func(outer []datum.Datum) { env.Row = outer }(env.Row)
	for _, row := range rows {
		env.Row = row.Values
		if err := command.CheckViewOptions(in.n.CheckOptions, env, in.n.Table); err != nil {
			return err
		}
	}
	return nil
}

// write creates the rows in newRows, enforces constraints and prepares the RETURNING rows.
func (in *insertExecution) write(ctx context.Context, c *constraint.Set) error {
	if err := in.rejectOrphansWithoutRegion(); err != nil {
		return err
	}
	if err := in.create(ctx, c); err != nil {
		return err
	}
	if len(in.newRows) == 1 { // no later row or key is locked
		in.wr.lockWait = command.LockWaits
	}
	if err := in.finish(ctx, in.wr, c, nil); err != nil {
		return err
	}
	if in.n.Returning {
		in.wr.Rows = in.output.returning(len(in.n.Program.Project))
	}
	return nil
}

// create places and writes the rows in newRows. If c is not nil, partitions also return the columns that the
// constraints need.
func (in *insertExecution) create(ctx context.Context, c *constraint.Set) error {
	n := in.n
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	in.output.wanted = n.Returning || c != nil
	program := n.Program.PushdownExpr
	if (n.Returning || in.sink != nil || c != nil && c.Published) && len(in.Items) > 1 && (n.Conflict == command.ConflictSkips || program.ConflictFilter != nil) {
		// ON CONFLICT may skip some rows, so an output row's position does not identify its input row. Return the
		// primary keys too, so that the RETURNING rows can be put in statement order.
		program.Project, in.output.keyColumns = projection.WithKey(program.Project, n.Table), len(n.Table.PrimaryKey)
		in.cmd.PushdownExpr = command.EncodePushdownExpr(&program)
	}
	if c != nil {
		in.requestColumns(c, program)
	}
	if n.Conflict == command.ConflictUpdates {
		in.trackUpdates()
	}
	if len(in.Items) > 0 {
		run := in.run
		if in.canSkipEvaluation() {
			run = in.createNew
		}
		if err := run(ctx); err != nil {
			return err
		}
	}
	in.rememberOrigins()
	return nil
}

func idsOf(rows []plan.InsertedRow) []object.ID {
	ids := make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	return ids
}

// prepareCreate builds a routing item for each row in newRows.
func (in *insertExecution) prepareCreate(ctx context.Context) error {
	wr, n, ids := in.wr, in.n, idsOf(in.newRows)
	if err := in.prepare(ctx, wr, n.Table, command.Create, &n.Program, ids); err != nil {
		return err
	}
	in.cmd.Conflict, in.evaluation.lockedEarlier = n.Conflict, in.arbitrated
	for i := range in.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		in.Items[i].Row = in.newRows[i].Row
	}
	if !n.Table.Placement.Static {
		in.placer = in
	}
	keys := plan.ResolvedKeys{IDs: ids}
	if err := in.admitRows(ctx, &keys); err != nil {
		return err
	}
	wr.Scanner.NoteAccess(n.Table, &keys)
	return in.findGroups(ctx, ids)
}

// canSkipEvaluation reports whether the rows can be buffered without being evaluated by partitions. This requires
// that their keys are known to be new and that no output is needed.
func (in *insertExecution) canSkipEvaluation() bool {
	return in.tx != nil && !in.tx.ReadOnly() && in.n.NewKeys() && in.Table.Placement.Static && !in.Table.Grouped() &&
		!in.output.wanted && in.cmd.Conflict == command.ConflictFails && in.size < maxComputeBytes
}

// createNew buffers the rows in the transaction without evaluating them (see canSkipEvaluation). It still locks
// them, because another transaction may have locked the table.
func (in *insertExecution) createNew(ctx context.Context) error {
	if err := in.place(ctx); err != nil {
		return err
	}
	batches, err := in.Batches(ctx, nil, routing.MaxLockTargets())
	if err != nil {
		return err
	}
	in.Stats.RecordRound(in.Table, in.Items, batches)
	in.record()
	if _, err := in.tx.Locks.LockBatches(ctx, in.Items, batches, in.cmd.Kind.WriteLock(), command.LockWaits); err != nil {
		return err
	}
	if err := in.tx.Buffer.TrackTable(in.Table); err != nil {
		return err
	}
	for i := range in.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		in.tx.ReadWriteSet().Create(in.Items[i].ID, in.Items[i].Place(), in.Items[i].Row)
	}
	in.affected = int64(len(in.Items))
	return in.tx.Memory.Charge(ctx)
}

// findGroups loads the locations of the rows' placement groups into the cache, so that the policy is asked only
// about new groups.
func (in *insertExecution) findGroups(ctx context.Context, ids []object.ID) error {
	if !in.Table.Grouped() || in.Table.Placement.Static || len(ids) == 0 {
		return nil
	}
	_, err := in.svc.deps.Directory.Locate(ctx, ids)
	if err != nil {
		return in.svc.router.OracleError(ctx, err)
	}
	return nil
}

// trackUpdates makes partitions return the rows that ON CONFLICT DO UPDATE wrote, if the update may require
// relocation. Partitions do not distinguish inserted rows from updated ones. A row needs no relocation if it is in
// the partition that the policy has just chosen and has the values that the policy saw, which is true of every
// inserted row.
func (in *insertExecution) trackUpdates() {
	n := in.n
	in.updates.enabled = in.svc.deps.Moves.TriggersRelocation(n.Table, n.Program.Set)
	if !in.updates.enabled || in.tx != nil {
		return
	}
	columns := in.svc.deps.Policies.RelocateColumns(n.Table)
	p := n.Program.PushdownExpr
	p.Project = slices.Clone(p.Project)
	for _, c := range columns {
		p.Project = append(p.Project, expr.NewColumn(c, n.Table.Columns[c].Type, n.Table.Columns[c].Name))
	}
	in.cmd.PushdownExpr = returnKeys(p, n.Table)
	in.output.placementColumns, in.output.keyColumns = len(columns), len(n.Table.PrimaryKey)
	items := make(map[object.ID]*routing.Item, len(in.Items))
	for i := range in.Items {
		items[in.Items[i].ID] = &in.Items[i]
	}
	in.updates.asPlaced = func(id object.ID, values []datum.Datum) bool {
		it := items[id]
		if it == nil || in.chosen == nil || in.chosen[it.Rank].part != it.Partition {
			return false
		}
		for i, c := range columns {
			if !datum.Equal(values[i], in.newRows[it.Rank].Values[c]) {
				return false
			}
		}
		return true
	}
}

// build computes the rows to insert.
func (in *insertExecution) build(ctx context.Context) error {
	if in.only != nil {
		return in.add(ctx, in.only.index, in.only.values)
	}
	for _, row := range in.routed {
		if err := in.add(ctx, 0, row); err != nil {
			return err
		}
		in.routedAdded++
	}
	if in.routed != nil {
		return nil
	}
	if in.n.Source == nil {
		in.newRows = make([]plan.InsertedRow, 0, len(in.n.Rows))
		for i := range in.n.Rows {
			if i%256 == 255 && ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := in.add(ctx, i, nil); err != nil {
				return err
			}
		}
		return nil
	}
	source, err := in.wr.Run.Open(in.n.Source)
	if err != nil {
		return err
	}
	defer source.Close()
	if !in.keepsValues { // each row is encoded immediately
		operator.AllowInPlaceDecoding(source)
	}
	for {
		row, ok, err := source.Next(ctx)
		if !ok {
			return err
		}
		if err := in.add(ctx, 0, row); err != nil {
			return err
		}
	}
}

// add computes one row and checks that no earlier row has the same key.
func (in *insertExecution) add(ctx context.Context, i int, input []datum.Datum) error {
	in.row, in.wr.Env.Row = i, nil
	if in.n.Source == nil {
		in.wr.Settings.Values.Release()
	}
	c, keep, err := in.buildRow(ctx, i, input)
	if !keep {
		return err
	}
	if !in.resolvesConflicts() && !in.loader.defersDuplicateCheck() && in.repeated(c.ID) {
		switch in.n.Conflict {
		case command.ConflictSkips:
			return nil
		case command.ConflictUpdates:
			return command.UpdatedTwice()
		}
		return command.DuplicateKey(in.n.Table, c.Values, in.wr.Env.Format)
	}
	size := stmt.RowOverhead + int64(len(c.ID)+len(c.Row))
	if in.keepsValues {
		size += operator.RowBytes(c.Values)
	} else {
		in.values, c.Values = c.Values, nil
	}
	in.size, in.newRows = in.size+size, append(in.newRows, c)
	if in.loader != nil {
		return in.wr.Settings.BlameInput(stmt.UnknownRow, in.loader.chargeRow(ctx, size))
	}
	if t, limit := in.n.Table, in.wr.svc.cfg.ReferenceRows; t.Placement.Replicated && len(in.newRows) > limit {
		return txn.ErrTooManyReferenceRows(t, limit)
	}
	if in.size > in.wr.svc.cfg.TransactionBytes {
		return txnstate.ErrTooLarge("the statement", in.wr.svc.cfg.TransactionBytes)
	}
	if err := in.wr.Held.Add(ctx, size); err != nil || in.only != nil || in.n.Source == nil || !in.wr.fillsBatch(in.n.Table, in.size) {
		return err
	}
	return in.wr.Settings.BlameInput(stmt.UnknownRow, in.writeBatch(ctx))
}

// repeated reports whether an earlier row has the given id. If not, the caller must append the row next. Rows
// usually arrive in key order, so the sorted prefix is binary searched and only the other ids are kept in a map.
func (in *insertExecution) repeated(id object.ID) bool {
	if n := len(in.newRows); in.ascending == n && (n == 0 || in.newRows[n-1].ID < id) {
		in.ascending++
		return false
	}
	_, found := slices.BinarySearchFunc(in.newRows[:in.ascending], id, func(c plan.InsertedRow, id object.ID) int {
		return strings.Compare(string(c.ID), string(id))
	})
	if found {
		return true
	}
	if in.seen == nil {
		in.seen = make(map[object.ID]struct{})
	}
	before := len(in.seen)
	in.seen[id] = struct{}{}
	return len(in.seen) == before
}
