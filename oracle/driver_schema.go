package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	// backfillBatchSize is the number of directory entries that one backfill command creates.
	backfillBatchSize = 1024
	// purgeBatchSize is the number of directory pages that one purge command deletes.
	purgeBatchSize = 1024
	// purgeBatchTables is the number of tables that one purge command examines. A transaction can drop thousands of
	// tables.
	purgeBatchTables = 16
	// verifyMoveWait limits how long a validation waits for one step of the moves in flight. The table stays fenced
	// during the wait, and a move may be waiting for a transaction that needs the table.
	verifyMoveWait = 10 * time.Second
)

// runJobPhase executes the current phase of a job and advances the job to the next phase. A previous leader may
// already have done any part of the work.
func (d *driver) runJobPhase(j *state.SchemaJob) {
	var failure *pgerror.Error
	ok, layout := false, d.machine.Snapshot().Layout()
	switch j.Phase {
	case state.PhaseFence:
		ok = d.fence(j)
	case state.PhaseBackfill:
		if j.Kind == state.JobPlacementGroup {
			ok = d.backfillGroups(j)
		} else {
			ok = d.backfillTable(j)
		}
	case state.PhaseVerify:
		failure, ok = d.verify(j, layout)
	case state.PhaseInstall:
		ok = d.install(j)
	case state.PhasePurge:
		ok = d.purgeDroppedTables(j)
	}
	if !ok {
		return
	}
	d.retry(fmt.Sprintf("schema change %d", j.ID), d.liveJob(j), func() error {
		_, err := d.propose(d.ctx, &state.AdvanceJob{Job: j.ID, From: j.Phase, Err: failure, Layout: layout})
		return err
	})
}

// liveJob returns a function that reports whether a job is still in the same phase. A task may start after its
// phase has ended.
func (d *driver) liveJob(j *state.SchemaJob) func() bool {
	return func() bool { return d.machine.JobInPhase(j.ID, j.Phase) }
}

// fence makes the partitions reject statements planned against older descriptors. If the job will backfill the
// directory, fence also waits until no object of the table is in transit.
func (d *driver) fence(j *state.SchemaJob) bool {
	if j.Kind == state.JobPlacementGroup { // the job starts only if no move is in flight
		return d.sendDescriptors("fence", j, j.New, nil)
	}
	tables := j.Tables
	if j.Kind == state.JobAlter {
		tables = []*catalog.Table{d.machine.Table(j.Base.ID)}
	}
	if !d.sendDescriptors("fence", j, slices.Concat(tables, j.Parents), nil) {
		return false
	}
	return !j.Backfill || d.awaitState(d.ctx, func() bool { return !d.machine.HasMovesInFlight(j.Base.ID) })
}

// awaitState waits until the oracle's state satisfies a condition. It returns false if ctx ends first.
func (d *driver) awaitState(ctx context.Context, satisfied func() bool) bool {
	for {
		changed := d.machine.Changed()
		if satisfied() {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// sendDescriptors installs the descriptors of tables on their partitions, and tells the partitions to drop the tables
// listed in dropped.
//
// It also installs the descriptors of the hidden tables that store index entries. If those were installed only on
// demand, a query might find one missing after it had already returned rows, when it can no longer restart.
func (d *driver) sendDescriptors(what string, j *state.SchemaJob, tables, dropped []*catalog.Table) bool {
	snap := d.machine.Snapshot()
	d.strays.add(dropped)
	parts := j.Partitions(snap)
	installs := installCommands(tables)
	installed := d.forPartitions(parts, what, d.liveJob(j), func(p object.PartitionID) error {
		needed := func(t *catalog.Table) bool {
			return !d.isSuperseded(t) && (!t.Placement.IsAuto() || slices.Contains(snap.PartitionsOf(t), p))
		}
		return d.sendTableCommands(installs, needed, d.executeIn(p))
	})
	if !installed || len(dropped) == 0 {
		return installed
	}
	defer d.dropping.add(j.ID)()
	drops := dropCommands(dropped)
	return d.forPartitions(parts, what, d.liveJob(j), func(p object.PartitionID) error {
		return d.sendTableCommands(drops, nil, d.executeIn(p))
	})
}

// isSuperseded reports whether the table has a newer descriptor or was dropped. Sending t to the partitions would
// then be unnecessary or wrong.
func (d *driver) isSuperseded(t *catalog.Table) bool {
	now := d.machine.Table(t.ID)
	return now == nil || now.Version > t.Version
}

// install sends the changes that a job has made to the partitions: the hash slots, or the new descriptors and the
// dropped tables.
func (d *driver) install(j *state.SchemaJob) bool {
	switch j.Kind {
	case state.JobSlots, state.JobSpreadSlots:
		return d.installSlots(j)
	case state.JobPlacementGroup:
		return d.sendDescriptors("install", j, j.New, nil)
	case state.JobDrop, state.JobTruncate:
		return d.sendDescriptors("drop", j, j.New, j.Tables)
	}
	if j.Kind == state.JobHold {
		return d.sendDescriptors("hold", j, j.New, nil)
	}
	return d.sendDescriptors("install", j, append([]*catalog.Table{j.Table}, j.Parents...), j.Tables)
}

func (d *driver) installSlots(j *state.SchemaJob) bool {
	slots := d.machine.Slots()
	return d.forAllPartitions("slots", d.liveJob(j), func(p object.PartitionID) error {
		c := &command.InstallSlots{}
		for i, l := range slots {
			c.Version = max(c.Version, l.Version)
			if l.Partition == p {
				c.Slots = append(c.Slots, object.HashSlot(i))
			}
		}
		_, err := d.execute(p, 0, c)
		return err
	})
}

// purgeDroppedTables deletes the directory entries of the tables that a job has dropped.
func (d *driver) purgeDroppedTables(j *state.SchemaJob) bool {
	for at := 0; at != state.PurgeDone; {
		if !d.retry(fmt.Sprintf("clean up after job %d", j.ID), d.liveJob(j), func() error {
			result, err := d.propose(d.ctx, &state.PurgeDirectory{Job: j.ID, Limit: inject.Shrink(inject.BuildSteps, purgeBatchSize, 2), From: at, Tables: purgeBatchTables})
			if err == nil {
				at = result.(int)
			}
			return err
		}) {
			return false
		}
	}
	return true
}

// wholeTableSpan returns the key span that covers all objects of a table.
func wholeTableSpan(t object.TableID) []command.Span {
	return []command.Span{{Start: object.NewID(t, nil), End: object.NewID(t+1, nil)}}
}

// scan reads the objects of a fenced table in one partition, filtered and projected by the given pushed-down
// expression. It passes each chunk to the rows callback, and stops early if the callback returns false. For
// layout, see command.Read.Layout.
func (d *driver) scan(ctx context.Context, p, layout object.PartitionID, t *catalog.Table, program *command.PushdownExpr, limit int64, rows func(rows [][]byte) (bool, error)) error {
	read := &command.Read{Table: t.ID, Schema: t.Version, Spans: wholeTableSpan(t.ID), PushdownExpr: command.EncodePushdownExpr(program), Limit: limit, Layout: layout}
	labels := catalog.LabelSet{Catalog: d.machine.Snapshot()}
	program.AddLabels(&labels)
	read.Context.Format = labels.Labels.AddTo("")
	chunk, err := d.partitions.Read(ctx, p, read)
	for {
		switch {
		case err != nil:
			return err
		case chunk.Rejection != nil && chunk.Rejection.Reason == command.SchemaNew:
			if _, err = d.execute(p, t.ID, command.NewInstallTable(t)); err != nil {
				return err
			}
			return &rejectionError{p, chunk.Rejection}
		case chunk.Rejection != nil:
			return &rejectionError{p, chunk.Rejection}
		case chunk.Err != nil:
			return chunk.Err
		}
		more, err := rows(chunk.Rows)
		if err != nil || !more || chunk.Cursor.IsZero() {
			if !chunk.Cursor.IsZero() {
				d.partitions.CloseCursor(p, chunk.Cursor)
			}
			return err
		}
		chunk, err = d.partitions.Next(ctx, p, chunk.Cursor)
		if err != nil {
			return err
		}
	}
}

// backfillTable creates directory entries for all objects of a table that stops being static.
func (d *driver) backfillTable(j *state.SchemaJob) bool {
	t := d.machine.Table(j.Base.ID)
	if t == nil {
		return false
	}
	program := &command.PushdownExpr{}
	types := t.KeyTypes()
	for i, c := range t.PrimaryKey {
		program.Project = append(program.Project, expr.NewColumn(c, types[i], t.Columns[c].Name))
	}
	return d.forAllPartitions("adopt", d.liveJob(j), func(p object.PartitionID) error {
		c := &state.BackfillDirectory{Job: j.ID, Partition: p}
		flush := func() error {
			if len(c.IDs) == 0 {
				return nil
			}
			_, err := d.propose(d.ctx, c)
			c.IDs = c.IDs[:0]
			return err
		}
		err := d.scan(d.ctx, p, 0, t, program, -1, func(rows [][]byte) (bool, error) {
			for _, row := range rows {
				id, err := idOfRow(t.ID, row, types)
				if err != nil {
					return false, err
				}
				if c.IDs = append(c.IDs, id); len(c.IDs) >= inject.Shrink(inject.BuildSteps, backfillBatchSize, 16) {
					if err := flush(); err != nil {
						return false, err
					}
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		return flush()
	})
}

// idOfRow builds an object id from a row that consists of the primary key columns.
func idOfRow(table object.TableID, row []byte, types []datum.Type) (object.ID, error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil {
		return "", err
	}
	if len(values) != len(types) {
		return "", errors.New("oracle: scanned row has an unexpected number of columns")
	}
	var key []byte
	for i, v := range values {
		if key, err = datum.AppendKey(key, v, types[i]); err != nil {
			return "", err
		}
	}
	return object.NewID(table, key), nil
}

// verify scans for rows that violate the new descriptor. A non-nil failure makes the schema change fail. Evaluating
// a constraint can take arbitrarily long, so the scan is cancelled when the client stops waiting.
func (d *driver) verify(j *state.SchemaJob, layout object.PartitionID) (failure *pgerror.Error, ok bool) {
	t := d.machine.Table(j.Base.ID)
	if t == nil {
		return nil, false
	}
	list, err := command.Violations(t, j.Change)
	if err != nil {
		return pgerror.From(err), true
	}
	ctx, stop := d.requestLiveness.watch(d.ctx, j.Request)
	defer stop()
	// The partitions are scanned one by one, so the scan can miss a row whose move began before the fence. Such a move ends
	// with a batch that is in flight during the scan, and the scan is then repeated. No move of a fenced table begins, so
	// the number of moving objects only decreases.
	for {
		_, before := d.machine.MovesOf(t)
		failure, ok = d.findViolation(ctx, j, t, layout, list)
		if failure != nil || !ok {
			return failure, ok
		}
		batches, _ := d.machine.MovesOf(t)
		if !d.awaitBatches(batches, verifyMoveWait) {
			failure = pgerror.New(pgerror.SerializationFailure, "could not validate table \"%s\" because its rows are being moved", t.Name)
			return failure, d.ctx.Err() == nil
		}
		if _, after := d.machine.MovesOf(t); after == before {
			return nil, true
		}
	}
}

// awaitBatches waits until the given batches have finished. It returns false after the timeout, or if the driver stops.
func (d *driver) awaitBatches(batches []object.LocationVersion, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(d.ctx, timeout)
	defer cancel()
	return d.awaitState(ctx, func() bool { return !slices.ContainsFunc(batches, d.machine.BatchInFlight) })
}

// findViolation scans each partition of t once for each query in list. Its results are those of verify.
func (d *driver) findViolation(ctx context.Context, j *state.SchemaJob, t *catalog.Table, layout object.PartitionID, list []command.ViolationQuery) (failure *pgerror.Error, ok bool) {
	inPhase := d.liveJob(j)
	live := func() bool { return inPhase() && d.machine.Snapshot().Layout() == layout } // otherwise the phase is repeated
	for _, v := range list {
		program := &command.PushdownExpr{Filter: v.Filter}
		for _, p := range d.machine.Snapshot().PartitionsOf(t) {
			if !d.retry("verify", live, func() error {
				failure = nil
				err := d.scan(ctx, p, layout, t, program, 1, func(rows [][]byte) (bool, error) {
					if len(rows) > 0 {
						failure = v.Err
						return false, nil
					}
					return true, nil
				})
				if e := pgerror.As(err); e != nil && isDataError(e) {
					failure, err = withoutValues(t, e), nil
				}
				if errors.Is(context.Cause(ctx), errRequesterGone) {
					failure, err = errRequesterGone, nil
				}
				return err
			}) {
				return nil, false
			}
			if failure != nil {
				return failure, true
			}
		}
	}
	return nil, true
}

// withoutValues returns the error that the oracle may store for a failed expression on a row of t. The original message
// may quote the row, and the oracle's replicas are in all regions.
func withoutValues(t *catalog.Table, e *pgerror.Error) *pgerror.Error {
	if !t.Rules.RequiresRegion() {
		return e
	}
	return pgerror.New(e.Code, "could not evaluate the new constraint for some row of table \"%s\"", t.Name).
		WithDetail("The cause is omitted, because it may quote a row that requires a region.").
		WithHint("Use the expression in a query to see the cause.")
}

// isDataError reports whether an error came from evaluating an expression on a row, so that a retry would fail
// again. This covers data, constraint, syntax, resource limit and unsupported feature errors.
func isDataError(e *pgerror.Error) bool {
	switch e.Code[:min(2, len(e.Code))] {
	case "22", "23", "42", "53", "54", "0A":
		return true
	}
	return false
}
