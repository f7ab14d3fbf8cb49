package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// lockingRows is SELECT ... FOR UPDATE or FOR SHARE: the rows of a scan whose objects
// are locked, as they are under the lock. All is done when the first row is wanted.
//
// Objects that are named by their keys are locked where they live, in their order and
// no more than a LIMIT wants; each is returned as the lock found it. Key ranges are
// searched first. They are searched again after objects were locked,
// until all that is found is locked: then the ranges count as read, and nothing can come
// between. With SKIP LOCKED they do not count as read: what a transaction has left
// out it does not know, and it is not to fail for what others make of it.
//
// A statement of READ COMMITTED that has a snapshot searches that, once, also for objects that are named: what
// has come since would not fit what else it reads.
//
// What was locked to be looked at, and is not returned, is given up at once.
//
// What the transaction writes while a cursor stands before it the cursor does not show.
//
// Outside of a transaction the locks are given up at once.
type lockingRows struct {
	e       *Execution
	tx      *Transaction
	s       *plan.Scan
	objects plan.Objects
	read    command.Read  // with the columns of the key behind those of each row, and the revision where it is judged
	find    []byte        // the program of search, which take follows
	from    *KeptSnapshot // what is searched; nil: the newest state
	width   int
	first   int64 // the number of rows that are needed; -1: all
	memory  operator.Memory

	kept  *operator.Kept
	ids   []object.ID // of the kept rows
	turn  uint64      // of what the transaction has written, when they were read
	takes uint64      // calls of take
}

func (e *Execution) openLocking(s *plan.Scan, objects plan.Objects, read command.Read, first int64) (operator.Rows, error) {
	r := &lockingRows{e: e, tx: e.tx, s: s, objects: objects, read: read, first: first, memory: e.run.Memory("FOR UPDATE")}
	p := s.Program.Program
	p.Project, r.from = withKey(p.Project, s.Table), e.snapshotOf(s.Table)
	if r.judged() {
		c := &catalog.SystemColumns[catalog.RevisionColumn]
		p.Project = append(p.Project, expr.NewColumn(len(s.Table.Columns)+catalog.RevisionColumn, c.Type, c.Name))
	}
	r.read.Program, r.read.MaxStaleness, r.width = command.EncodeProgram(&p), 0, len(p.Project)
	if r.find = r.read.Program; s.Program.Volatile {
		var err error
		if p.Filter, err = withoutVolatile(p.Filter); err != nil {
			return nil, err
		}
		r.find = command.EncodeProgram(&p)
	}
	if objects.Spans != nil {
		r.read.Lookup = s.Access.Lookup.Resolve(&e.env)
	}
	return r, nil
}

// judged reports whether rows have to be as the snapshot has them.
func (r *lockingRows) judged() bool { return r.from != nil && r.s.Lock.Judged }

// withoutVolatile is what can be asked of a filter twice: random() < 0.5 would leave a quarter of the rows.
func withoutVolatile(filter expr.Expr) (expr.Expr, error) {
	all := []expr.Expr{filter}
	if and, ok := filter.(*expr.And); ok {
		all = slices.Clone(and.Args)
	}
	all = slices.DeleteFunc(all, func(x expr.Expr) bool { return x == nil || expr.VolatilityOf(x) == expr.Volatile })
	if len(all) == 0 {
		return nil, nil
	}
	return expr.NewAnd(all...)
}

// withKey adds the columns of the key to a projection.
func withKey(project []expr.Expr, t *catalog.Table) []expr.Expr {
	project = append([]expr.Expr(nil), project...)
	for _, c := range t.PrimaryKey {
		project = append(project, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
	}
	return project
}

func (r *lockingRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.kept == nil {
		r.kept = &operator.Kept{}
		locked := 0
		if r.tx != nil {
			locked = len(r.tx.locks.order)
		}
		if err := r.fill(ctx); err != nil {
			return nil, false, err
		}
		if err := r.giveBack(ctx, locked); err != nil {
			return nil, false, err
		}
		r.turn = r.tx.print.Turn()
	}
	for {
		row, ok, err := r.kept.Next(ctx)
		if err != nil || !ok {
			return nil, false, err
		}
		if !r.tx.print.WrittenSince(r.turn, r.ids[r.kept.Given()-1]) {
			return row, true, nil
		}
	}
}

// giveBack gives up what was locked since there were so many locks, and is not returned.
func (r *lockingRows) giveBack(ctx context.Context, since int) error {
	if r.e.tx == nil || slices.Equal(r.tx.locks.order[since:], r.ids) {
		return nil
	}
	return r.tx.unlockOthers(ctx, since, r.ids)
}

func (r *lockingRows) Close() {
	if r.kept == nil {
		r.kept = &operator.Kept{}
	}
	r.kept.Close()
}

func (r *lockingRows) fill(ctx context.Context) (err error) {
	if r.tx == nil {
		r.tx = r.e.x.Begin(TransactionOptions{})
		r.tx.single, r.tx.lockTime = true, r.e.settings.LockTimeout
		defer func() {
			r.tx.Rollback()
			err = withoutLocks(err)
		}()
	}
	if r.tx.opts.ReadOnly && !r.tx.Catalog().Temporary(r.s.Table) {
		return errReadOnly("SELECT FOR UPDATE")
	}
	r.tx.relyOn(r.s.Lock)
	switch {
	case r.objects.Spans != nil && r.from == nil && r.s.Lock.Wait != command.LockSkips:
		return r.confirm(ctx)
	case r.objects.Spans != nil:
		return r.search(ctx)
	}
	return r.named(ctx)
}

// candidate is an object that may be returned, with its row as it was found; nil where
// it was not looked at.
type lockCandidate struct {
	id  object.ID
	row []datum.Datum
}

// needed says how many rows are wanted beside those that there are; -1: all.
func (r *lockingRows) needed() int64 {
	if r.first < 0 {
		return -1
	}
	return max(0, r.first-int64(len(r.kept.Rows)))
}

// named locks objects by their ids.
func (r *lockingRows) named(ctx context.Context) error {
	ids := r.objects.IDs
	for len(ids) > 0 && r.needed() != 0 {
		n := int64(len(ids))
		if r.needed() > 0 {
			n = min(n, r.needed())
		}
		list := make([]lockCandidate, n)
		for i := range list {
			list[i].id = ids[i]
		}
		if err := r.take(ctx, list); err != nil {
			return err
		}
		ids = ids[n:]
	}
	return nil
}

// take locks candidates, and keeps the rows of those that it gets, as they are under the
// lock.
func (r *lockingRows) take(ctx context.Context, list []lockCandidate) error {
	ids := make([]object.ID, len(list))
	for i := range list {
		ids[i] = list[i].id
	}
	read, batch := r.tx.print.Mark(), r.read
	batch.Context.Reseed(r.takes)
	r.takes++
	found, err := r.e.readLocked(ctx, r.tx, r.s, ids, batch, r.width, r.s.Columns)
	if err != nil {
		return err
	}
	if r.s.Lock.Skips() { // who has taken a row first may go on changing it
		r.tx.print.ForgetObjects(read, func(id object.ID) bool { return found[id] != nil })
	}
	for _, c := range list {
		row := found[c.id]
		if r.judged() && !r.unchanged(c, row) {
			r.e.outdated, row = true, c.row // the others are locked, too, before the statement is started over
		}
		if err := r.keep(ctx, c.id, row); err != nil {
			return err
		}
	}
	return nil
}

// readLocked locks objects as a scan says, in their order, and returns the rows of those that it gets, as they are under the lock. These have
// width columns, and the primary key from the column key on.
func (e *Execution) readLocked(ctx context.Context, tx *Transaction, s *plan.Scan, ids []object.ID, read command.Read, width, key int) (map[object.ID][]datum.Datum, error) {
	lock := s.Lock
	if lock.Skips() {
		skipped, err := tx.lockIDs(ctx, e.facts, s.Table, ids, nil, lock.Mode, lock.Wait)
		if err != nil {
			return nil, err
		}
		others, err := idSet(ctx, skipped)
		if err != nil {
			return nil, err
		}
		ids = slices.DeleteFunc(ids, func(id object.ID) bool { return others[id] })
		lock = &plan.Lock{Mode: lock.Mode, Wait: command.LockWaits}
	} else if len(ids)+len(tx.locks.kept) > 1 && lock != nil && lock.Wait == command.LockWaits && !lock.Implied {
		if err := tx.lockInOrder(ctx, e.facts, s.Table, ids, nil, lock.Mode); err != nil {
			return nil, err
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	held := memory.Hold{Account: e.settings.Memory}
	defer held.Release()
	k := &keyRows{read: read, width: width, lock: lock, held: &held}
	if err := k.begin(ctx, e.x, e.facts, tx, s.Table, ids); err != nil {
		return nil, err
	}
	defer k.Close()
	found := make(map[object.ID][]datum.Datum, min(len(ids), maxPresized))
	for {
		row, ok, err := k.Next(ctx)
		if !ok {
			return found, lockError(s, err)
		}
		if err := e.env.Spend(lockWork); err != nil {
			return nil, err
		}
		id, err := plan.KeyOf(s.Table, row[key:])
		if err != nil {
			return nil, err
		}
		found[id] = operator.Clone(row)
	}
}

// unchanged reports whether the row of a judged candidate is under its lock what it was in the snapshot.
func (r *lockingRows) unchanged(c lockCandidate, locked []datum.Datum) bool {
	if o := r.tx.print.Object(c.id); o != nil && o.Kind != command.EffectNone {
		return true // the transaction's own
	}
	return locked != nil && locked[r.width-1].Int() == c.row[r.width-1].Int()
}

// lockError has the error of NOWAIT name the table.
func lockError(s *plan.Scan, err error) error {
	if e := pgerror.As(err); e != nil && e.Code == pgerror.LockNotAvailable && s.Lock != nil && s.Lock.Wait == command.LockFails {
		return errNoWait(s.Table.Name)
	}
	return err
}

// keep adds a row to the result; nil adds none.
func (r *lockingRows) keep(ctx context.Context, id object.ID, row []datum.Datum) error {
	if row == nil {
		return nil
	}
	if err := r.memory.Need(ctx, operator.RowBytes(row)); err != nil {
		return err
	}
	r.kept.Rows, r.ids = append(r.kept.Rows, row[:r.s.Columns]), append(r.ids, id)
	return nil
}

// search goes through key ranges once, and locks what it finds until there are as many
// rows as are wanted.
func (r *lockingRows) search(ctx context.Context) error {
	tried := make(map[object.ID]bool)
	for limit := r.firstLimit(); ; limit *= 8 {
		found, seen, err := r.searchOnce(ctx, limit, tried)
		if err != nil {
			return err
		}
		if r.needed() == 0 || limit < 0 || !seen || found < limit {
			return nil
		}
	}
}

// firstLimit is how many rows each partition is asked for.
func (r *lockingRows) firstLimit() int64 {
	if r.first < 0 {
		return -1
	}
	return r.first + 64
}

// searchOnce is search with a limit for each partition. found is the number of rows that
// were looked at; seen says that all were.
func (r *lockingRows) searchOnce(ctx context.Context, limit int64, tried map[object.ID]bool) (found int64, seen bool, err error) {
	input, scan, err := r.open(r.find, limit)
	if err != nil {
		return 0, false, err
	}
	defer scan.Close()
	defer input.Close()
	var list []lockCandidate
	for {
		var row []datum.Datum
		ok := false
		if limit < 0 || found < limit { // a partition may have more that are before those of others
			if row, ok, err = input.Next(ctx); err != nil {
				return found, false, r.told(ctx, scan, err)
			}
		}
		if ok {
			found++
			c, err := r.candidate(row)
			if err != nil {
				return found, false, err
			}
			if tried[c.id] {
				continue
			}
			tried[c.id] = true
			list = append(list, c)
		}
		if need := r.needed(); !ok || need > 0 && int64(len(list)) >= need || len(list) >= maxReadTargets {
			if err := r.take(ctx, list); err != nil {
				return found, false, err
			}
			list = nil
		}
		if !ok || r.needed() == 0 {
			return found, !ok, nil
		}
	}
}

// open searches the key ranges; limit bounds the rows of each partition. The scan tells
// the transaction what it has read only when it is adopted. The caller closes both.
func (r *lockingRows) open(program []byte, limit int64) (operator.Rows, *scanRows, error) {
	read := r.read
	read.Program, read.Spans, read.Limit = program, r.objects.Spans, limit
	order := r.s.Order
	if !r.s.Program.KeyOrder {
		order = nil
	}
	scan, err := r.e.scanHome(r.s.Table, read, r.width, order, &r.objects)
	if err != nil {
		return nil, nil, err
	}
	scan.from(r.from)
	scan.draft, scan.tellsPartition = true, true
	if r.s.Order == nil || order != nil {
		return scan, scan, nil
	}
	return r.e.run.Sort(leftOpen{scan}, r.s.Order, limit), scan, nil
}

// leftOpen is the input of a sort, which closes that when it has read it. A scan that is closed cannot be adopted.
type leftOpen struct{ operator.Rows }

func (leftOpen) Close() {}

// told returns an error of a search. Where the statement fails the client learns something
// of the rows that were searched: they count as read then.
func (r *lockingRows) told(ctx context.Context, scan *scanRows, err error) error {
	if r.e.tx == nil || pgerror.As(err) == nil || serialization(err) {
		return err
	}
	if conflict := scan.adopt(ctx, false); conflict != nil {
		return conflict
	}
	return err
}

// lockWork is about what it costs to find a row, to lock it and to keep it (expr.Env.Spend).
const lockWork = 2048

func (r *lockingRows) candidate(row []datum.Datum) (lockCandidate, error) {
	if err := r.e.env.Spend(lockWork); err != nil {
		return lockCandidate{}, err
	}
	row = operator.Clone(row)
	id, err := plan.KeyOf(r.s.Table, row[r.s.Columns:])
	return lockCandidate{id: id, row: row}, err
}

// confirm searches key ranges and locks what it finds, until all that it finds is
// locked already; READ COMMITTED, and a statement outside of a transaction, no more than maxSearches times.
func (r *lockingRows) confirm(ctx context.Context) error {
	wait := waiter{patience: r.e.x.cfg.Patience, rand: r.e.x.cfg.Rand}
	for round := 0; ; round++ {
		if round > r.e.x.cfg.MaxRounds {
			return errImpatient("others change what the transaction is to lock")
		}
		found := foundIn{}
		missing, err := r.confirmOnce(ctx, found)
		if err != nil || missing == nil {
			return err
		}
		if r.e.tx == nil && round >= maxSearches { // the rows are of one instant, and their locks would be given up at once
			return nil
		}
		if r.tx.opts.ReadCommitted && round >= maxSearches && !r.e.cascades { // a foreign key must reach all rows
			r.forget()
			return r.search(ctx)
		}
		if lock := r.s.Lock; lock.Wait == command.LockWaits && len(missing) > 1 {
			err = r.tx.lockInOrder(ctx, r.e.facts, r.s.Table, missing, found, lock.Mode)
		} else {
			_, err = r.tx.lockIDs(ctx, r.e.facts, r.s.Table, missing, found, lock.Mode, lock.Wait)
		}
		if err != nil {
			return lockError(r.s, err)
		}
		wait.wanted = round > 3
		if err := wait.pause(ctx, "others change what the transaction is to lock"); err != nil {
			return err
		}
	}
}

// forget drops the rows that were kept.
func (r *lockingRows) forget() {
	r.kept.Rows, r.ids = nil, nil
	r.memory.Release()
}

// confirmOnce searches once. Without missing ids, its rows are the result. It notes in found where the missing ones are.
func (r *lockingRows) confirmOnce(ctx context.Context, found foundIn) (missing []object.ID, err error) {
	input, scan, err := r.open(r.read.Program, r.first)
	if err != nil {
		return nil, err
	}
	defer scan.Close()
	defer input.Close()
	r.forget()
	for r.needed() != 0 {
		row, ok, err := input.Next(ctx)
		if err != nil {
			return nil, r.told(ctx, scan, err)
		}
		if !ok {
			break
		}
		c, err := r.candidate(row)
		if err != nil {
			return nil, err
		}
		part := object.PartitionID(row[r.width].Int())
		if !r.tx.locks.has(c.id, r.s.Lock.Mode) || r.tx.locks.objects[c.id].in != part {
			missing, found[c.id] = append(missing, c.id), part
		}
		if err := r.keep(ctx, c.id, c.row); err != nil {
			return nil, err
		}
	}
	if missing != nil || r.e.tx == nil {
		return missing, nil
	}
	return nil, scan.adopt(ctx, true)
}
