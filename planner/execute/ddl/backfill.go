package ddl

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// constraintBuilder scans a table to backfill new global indexes and value columns, and to validate new foreign keys.
// Several goroutines share it.
type constraintBuilder struct {
	*constraint.Set
	values     plan.IndexValues
	local      []*index.Index // the local indexes that partitions maintain while values are filled
	progress   *buildProgress
	columns    []int // columns that the constraints depend on, ascending
	concurrent bool  // the build must not block writers; see batchLockTimeout

	reading   sleeplock.Mutex // guards rows, peeked and exhausted
	rows      operator.Rows
	peeked    []scannedRow // a batch that nextBatch must return again
	exhausted bool         // rows has ended

	// writing lets one build transaction at a time lock rows and commit. The deadlock detector does not know this mutex,
	// so a transaction must acquire it before its first row lock.
	writing sleeplock.Mutex

	// Only one goroutine fills value columns. It owns these fields.
	reuse   scanReuse
	encoded []byte
}

// scannedRow is a row as of the start of the build.
type scannedRow struct {
	id       object.ID
	at       object.Location
	revision object.Revision
	values   []datum.Datum // only constraintBuilder.columns are set; the others are NULL
}

// buildRows backfills the indexes and validates the foreign keys in c for all existing rows. It also fills the given
// value columns.
func (dx *executor) buildRows(ctx context.Context, c *constraint.Set, values plan.IndexValues, progress *buildProgress) error {
	ctx = crashpoint.Within(ctx, crashpoint.IndexBuild)
	if len(c.Indexes)+len(c.Keys)+len(values) == 0 {
		return nil
	}
	t, b := c.Table, &constraintBuilder{Set: new(*c), values: values, progress: progress, columns: c.Reads(), concurrent: dx.isConcurrent()}
	workers := buildWorkers
	if len(values) > 0 || t.IndexRoutines() != nil {
		workers = 1 // an expression may call a function in the session
	}
	if len(values) > 0 {
		for i := range t.Indexes {
			if n := index.New(t, &t.Indexes[i]); n != nil {
				b.local = append(b.local, n)
			}
		}
		b.reuse.allowed = dx.mayReuseScan(c)
		b.columns = projection.LiveColumns(t) // whole rows are written, and the batch size must reflect that
	}
	if done, err := b.start(ctx, dx); done || err != nil {
		return err
	}
	defer b.rows.Close()
	if dx.Tx != nil { // a transaction cannot be used concurrently
		return b.work(ctx, dx)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			settings := *dx.Settings
			settings.Memory = settings.Memory.OpenSibling()
			defer settings.Memory.Close()
			worker := dx.step(ctx, stmt.Spec{Settings: &settings, Stats: dx.Stats})
			defer worker.Close()
			if err := b.work(ctx, worker); err != nil {
				stop(err)
			}
		})
	}
	working.Wait()
	return context.Cause(ctx)
}

// start opens b.rows, unless it fails or buildSorted does all the work.
func (b *constraintBuilder) start(ctx context.Context, dx *executor) (done bool, err error) {
	if b.rows, err = b.openScan(dx); err != nil || len(b.values) > 0 {
		return false, err
	}
	if b.peeked, err = b.nextBatch(ctx); err == nil && b.exhausted {
		return false, nil
	}
	b.rows.Close()
	if b.peeked = nil; err == nil {
		err = b.buildSorted(ctx, dx)
	}
	if err != nil || len(b.Indexes)+len(b.Keys) == 0 {
		return true, err
	}
	b.progress.restart()
	b.rows, err = b.openScan(dx)
	return false, err
}

// openScan returns the table's rows, in the form that expand takes.
func (b *constraintBuilder) openScan(dx *executor) (operator.Rows, error) {
	system := len(b.Table.Columns)
	return dx.scanner.OpenScan(scans.ScanOfColumns(b.Table, append(slices.Clip(b.columns),
		system+catalog.PartitionColumn, system+catalog.LocationColumn, system+catalog.RevisionColumn)))
}

// expand copies the columns of a scanned row to their positions in values, and returns its system columns.
func (b *constraintBuilder) expand(values, row []datum.Datum) (object.Location, object.Revision) {
	row = row[len(b.Table.PrimaryKey):]
	for i, column := range b.columns {
		values[column] = row[i]
	}
	system := row[len(b.columns):]
	at := object.Location{Partition: object.PartitionID(system[catalog.PartitionColumn].Int()), Version: object.LocationVersion(system[catalog.LocationColumn].Int())}
	return at, object.Revision(system[catalog.RevisionColumn].Int())
}

// work processes batches until the scan is exhausted.
func (b *constraintBuilder) work(ctx context.Context, dx *executor) (err error) {
	defer dx.svc.router.RecoverPanic(&err)
	for {
		some, err := b.nextBatch(ctx)
		if err != nil || len(some) == 0 {
			return err
		}
		done, err := b.buildOptimistically(ctx, dx, some)
		if err == nil && !done {
			err = b.buildByRereading(ctx, dx, some)
		}
		if err != nil {
			return err
		}
		b.progress.addRows(int64(len(some)))
	}
}

// nextBatch reads the next batch of rows. The batch is empty at the end of the scan.
func (b *constraintBuilder) nextBatch(ctx context.Context) (some []scannedRow, err error) {
	b.reading.Lock()
	defer b.reading.Unlock()
	if some, b.peeked = b.peeked, nil; b.exhausted {
		return some, nil
	}
	limit := max(min(2*scans.RowsPerBatch(b.Table), maxBuildObjects/(1+len(b.Indexes)+len(b.Keys))), 1)
	entries := 0
	for bytes := int64(0); len(some) < limit && bytes < scans.BatchBytes && entries < maxBuildEntries; {
		row, ok, err := b.rows.Next(ctx)
		if err != nil || !ok {
			b.exhausted = err == nil
			return some, err
		}
		bytes, entries = bytes+operator.RowBytes(row), entries+b.estimateEntries(row)
		s := scannedRow{values: make([]datum.Datum, len(b.Table.Columns))}
		if s.id, err = plan.KeyOf(b.Table, row); err != nil {
			return nil, err
		}
		s.at, s.revision = b.expand(s.values, row)
		some = append(some, s)
	}
	return some, nil
}

// estimateEntries returns about how many local index entries a partition expects if a scanned row is written again.
func (b *constraintBuilder) estimateEntries(row []datum.Datum) (entries int) {
	if b.local == nil {
		return 0
	}
	size := len(datum.AppendRow(nil, row))
	for _, n := range b.local {
		entries += 1 + n.EstimateTerms(size)
	}
	return entries
}

// begin returns a step in the transaction of dx, or in a new transaction if dx has none. The build repeats its own
// transactions, so they lose a deadlock with a client's transaction.
func (b *constraintBuilder) begin(ctx context.Context, dx *executor, lockTimeout time.Duration) *executor {
	tx := dx.Tx
	if tx == nil {
		tx = dx.svc.deps.Txns.Begin(txn.Options{Memory: dx.Settings.Memory, Disk: dx.Settings.Disk, LockTimeout: lockTimeout, LosesDeadlocks: true})
	}
	return dx.step(ctx, dx.StepSpec(tx, stmt.AsTableOwner))
}

// batchLockTimeout returns how long a build transaction waits for row locks. Writers of a batch's other rows would queue behind
// it, so a concurrent build locks its rows before the commit, and waits long only for a single row.
func (b *constraintBuilder) batchLockTimeout(dx *executor, rows int) time.Duration {
	if !b.concurrent || rows == 1 {
		return dx.Settings.LockTimeout
	}
	return entryLockTimeout + 4*dx.svc.deps.Txns.RoundTrip()
}

// commit commits a build transaction, and then pauses for foreground work. The caller holds b.writing.
func (b *constraintBuilder) commit(ctx context.Context, dx *executor) error {
	began := time.Now()
	dx.Tx.Locks.SetTimeout(dx.Settings.LockTimeout) // it may limit the whole commit
	err := dx.Tx.Commit(ctx)
	dx.svc.pauseAfterBackfill(ctx, began)
	return err
}

// buildOptimistically creates the index entries of rows without reading the rows again. At commit, partitions
// verify that the rows are unchanged since the scan and that the entries do not exist. If either check fails, it
// returns false and has had no effect.
func (b *constraintBuilder) buildOptimistically(ctx context.Context, dx *executor, rows []scannedRow) (done bool, err error) {
	if len(b.values) > 0 {
		return b.fillFromScan(ctx, dx, rows)
	}
	if dx.Tx != nil || len(b.Keys) > 0 {
		return false, nil
	}
	if b.concurrent { // it locks the entries while it computes them
		b.writing.Lock()
		defer b.writing.Unlock()
	}
	sub := b.begin(ctx, dx, b.batchLockTimeout(dx, len(rows)))
	defer sub.Close()
	defer sub.Tx.Rollback()
	set := sub.Tx.ReadWriteSet()
	set.UseTable(b.Table)
	var used datum.ColumnSet
	for _, column := range b.columns {
		used = used.With(column)
	}
	var buf []byte
	for i := range rows {
		r, use := &rows[i], command.UsedColumns{Columns: used}
		if use.Sum, buf, err = command.UsedSum(ctx, r.values, buf); err != nil {
			return false, interrupt.Cause(ctx, err)
		}
		set.Read(r.id, rwset.Place{Location: r.at}, r.revision, use)
	}
	for _, x := range b.Indexes {
		n, err := globalindex.New(b.Table, x)
		if err != nil {
			return false, err
		}
		set.UseTable(n.EntryTable)
		made, places := make(map[object.ID][]datum.Datum, len(rows)), make(map[object.ID]rwset.Place)
		for i := range rows {
			id, values, err := sub.IndexEntry(ctx, n, rows[i].values)
			if err != nil || made[id] != nil { // the slow path checks whether the problem still exists
				return false, nil
			}
			if id == "" {
				continue
			}
			sub.scanner.RememberGroup(n, id, values)
			if made[id] = values; x.InGroup {
				places[id] = rwset.Place{Location: rows[i].at}
			}
		}
		ids := slices.Sorted(maps.Keys(made)) // partitions look up sorted ids faster
		if b.concurrent {
			if existing, err := sub.scanner.ReadByIDs(ctx, n.EntryTable, nil, ids, command.ForUpdate); err != nil || len(existing) > 0 {
				return false, nil
			}
		}
		for _, id := range ids {
			set.Read(id, places[id], 0, command.UsedColumns{})
			set.Write(id, command.EffectPut, datum.AppendRow(nil, made[id]))
		}
	}
	if !b.concurrent {
		b.writing.Lock()
		defer b.writing.Unlock()
	}
	if err = sub.Tx.Memory.Charge(ctx); err == nil {
		err = b.commit(ctx, sub)
	}
	if routing.Restartable(err) {
		return false, nil
	}
	return err == nil, err
}

// buildByRereading processes rows in their current state, retrying on conflicts.
func (b *constraintBuilder) buildByRereading(ctx context.Context, dx *executor, rows []scannedRow) error {
	var loop retry.Loop
	for some := len(rows); len(rows) > 0; {
		some = min(some, len(rows))
		err := b.buildBatch(loop.Attempt(ctx), dx, rows[:some])
		switch {
		case err == nil:
			rows, some = rows[some:], 2*some
			loop = retry.Loop{}
		case b.concurrent && some > 1 && pgerror.HasCode(err, pgerror.LockNotAvailable):
			some = max(1, some/8)
			loop = retry.Loop{}
		case !routing.Restartable(err) || !loop.Retry(ctx, retry.Doubtful):
			return err
		case dx.Tx == nil && isReplaced(dx.Catalog(), b.Table): // the descriptor may still allow reads, but no commit
			return routing.ErrReplan
		default: // a smaller batch is less likely to conflict
			some = max(1, some/2)
		}
	}
	return nil
}

// isReplaced reports whether the catalog has a newer descriptor that rejects writes with t.
func isReplaced(snap *catalog.Snapshot, t *catalog.Table) bool {
	now := snap.Tables.Get(t.ID)
	return now != nil && now.Version > t.Version && now.Allows(t.Version) < catalog.WriteAccess
}

// buildBatch processes one batch of rows in a transaction.
func (b *constraintBuilder) buildBatch(ctx context.Context, dx *executor, rows []scannedRow) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	sub := b.begin(ctx, dx, b.batchLockTimeout(dx, len(rows)))
	defer sub.Close()
	if dx.Tx == nil {
		defer sub.Tx.Rollback()
	}
	if err := b.fillValueColumns(ctx, sub, rows); err != nil {
		return err
	}
	if err := b.addMissingEntries(ctx, sub, rows); err != nil {
		return err
	}
	for _, k := range b.Keys {
		if err := b.validateForeignKey(ctx, sub, k, rows); err != nil {
			return err
		}
	}
	if dx.Tx != nil {
		return dx.Tx.Buffer.SpillIfLarge(ctx)
	}
	return b.commit(ctx, sub)
}

// addMissingEntries reads the current version of the rows and creates the index entries that they lack.
func (b *constraintBuilder) addMissingEntries(ctx context.Context, dx *executor, rows []scannedRow) error {
	if len(b.Indexes) == 0 {
		return nil
	}
	ids := make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	var rowLock command.RowLockMode
	if b.concurrent && len(ids) == 1 { // a busy row would change again during each wait for its entry
		rowLock = command.ForShare
	}
	found, err := dx.scanner.ReadByIDs(ctx, b.Table, b.columns, ids, rowLock)
	if err != nil {
		return err
	}
	changes := make([]constraint.RowChange, 0, len(found))
	for _, id := range ids {
		if read := found[id]; read != nil {
			changes = append(changes, constraint.RowChange{New: projection.Expand(b.Table, b.columns, read)})
		}
	}
	var lock command.RowLockMode
	if b.concurrent {
		lock = command.ForUpdate
	}
	for _, x := range b.Indexes {
		missing, taken, err := dx.constraints.RowsWithoutEntries(ctx, b.Table, x, changes, lock)
		if taken != nil {
			return errDuplicated(taken)
		}
		if err == nil {
			err = dx.constraints.MaintainIndexEntries(ctx, b.Table, x, missing)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// validateForeignKey checks that each foreign key value seen by the scan either has a parent row or is no longer
// used by any row. It searches by value instead of rereading the scanned rows, because an update may have changed a
// row's primary key since the scan without checking the foreign key.
func (b *constraintBuilder) validateForeignKey(ctx context.Context, dx *executor, k *catalog.ForeignKey, rows []scannedRow) error {
	changes := make([]constraint.RowChange, len(rows))
	for i := range rows {
		changes[i].New = rows[i].values
	}
	return dx.constraints.RejectOrphans(ctx, b.Table, k, changes)
}

// errDuplicated rewords a duplicate key error as the failure of an index build.
func errDuplicated(taken *pgerror.Error) *pgerror.Error {
	e := *taken
	e.Message = "could not create unique index \"" + e.Constraint + "\""
	if key, found := strings.CutSuffix(e.Detail, "already exists."); found {
		e.Detail = key + "is duplicated."
	}
	return &e
}

const (
	// maxBuildObjects limits the rows, index entries and parent rows in one build transaction, so that it fits in
	// one log entry.
	maxBuildObjects = 4000
	// maxBuildEntries limits the local index entries in one transaction that fills value columns. Partitions
	// would apply a larger transaction in the background, and the build would outrun them.
	maxBuildEntries = 12_000
	// buildWorkers is the number of build transactions that are prepared concurrently.
	buildWorkers = 2
)
