package execute

import (
	"context"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/timeslice"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plan"
)

// targetObject is an object that a statement addresses by id, together with its presumed location.
type targetObject struct {
	command.Target
	part object.PartitionID // 0 if not known yet
	from plan.LocationSource
	// rank is the object's position in the statement, such as the row number of an INSERT.
	rank int
	// done is true once a partition or the directory has given a final answer for the object.
	done bool
	// needsConfirm is true if the oracle must be asked for the location, regardless of the cache.
	needsConfirm bool
	// retry is true if the object was absent from the partition that was asked, and is located elsewhere.
	retry bool
	// noLocation is true if the directory has no entry for the object. It implies done.
	noLocation bool
	// redirected is true if a partition has redirected the request for this object at least once.
	redirected bool
	// ownWrite is true if the transaction has written the object, so the partition's version is irrelevant.
	ownWrite bool
}

// setLocation sets the object's presumed location.
func (it *targetObject) setLocation(l object.Location, from plan.LocationSource, arriving bool) {
	it.part, it.Version, it.Arriving, it.from, it.needsConfirm = l.Partition, l.Version, arriving, from, false
	it.noLocation = false
}

// markNoLocation records that the directory has no entry for the object.
func (it *targetObject) markNoLocation() {
	it.done, it.noLocation, it.needsConfirm, it.part = true, true, false, 0
}

// place returns the presumed location in the form that the read/write set stores.
func (it *targetObject) place() rwset.Place {
	return rwset.Place{Location: object.Location{Partition: it.part, Version: it.Version}, Arriving: it.Arriving}
}

// objectRouter tracks the locations of the objects that a statement addresses in one table, across rounds of
// requests and redirects. It is not safe for concurrent use.
type objectRouter struct {
	x     *Executor
	f     *execStats
	tx    *Transaction // nil outside a transaction
	table *catalog.Table
	snap  *catalog.Snapshot
	items []targetObject
	wait  retryBackoff
	round int
	// newRedirects is true if the last round redirected an object for the first time. freeRounds counts such
	// rounds.
	newRedirects bool
	freeRounds   int
	one          [1]targetObject // backing array for items, to avoid an allocation for a single object
}

// begin initializes the router for the given ids.
func (j *objectRouter) begin(stop expr.Interrupter, x *Executor, f *execStats, tx *Transaction, t *catalog.Table, ids []object.ID) error {
	j.x, j.f, j.tx, j.table, j.snap = x, f, tx, t, x.deps.Catalog.Catalog()
	j.wait = retryBackoff{budget: x.cfg.RetryBudget, rand: x.cfg.Rand}
	if err := j.makeItems(stop, len(ids)); err != nil {
		return err
	}
	for i, id := range ids {
		if i%256 == 255 && stop != nil && stop.Err() != nil {
			return stop.Err()
		}
		j.items[i] = targetObject{Target: command.Target{ID: id}, rank: i}
		if tx != nil {
			if o, own := tx.readWriteSet.OwnWrite(id); own {
				j.items[i].setLocation(o.Location, plan.FromCache, o.Arriving)
				j.items[i].ownWrite = true
			}
		}
	}
	return nil
}

func (j *objectRouter) makeItems(stop expr.Interrupter, n int) error {
	items, err := timeslice.Grow(stop, j.one[:0], n)
	if err == nil {
		j.items = items[:n]
	}
	return err
}

// restart marks all items as unfinished, except those without a location.
func (j *objectRouter) restart() {
	for i := range j.items {
		if it := &j.items[i]; !it.noLocation {
			it.done, it.retry = false, false
		}
	}
}

// home sets an item's location to its home partition under static placement.
func (j *objectRouter) home(it *targetObject) error {
	l := j.snap.Home(j.table, it.ID)
	if l.Partition == 0 {
		return errNotFormed()
	}
	it.setLocation(object.Location{Partition: l.Partition}, plan.FromHome, false)
	return nil
}

// locate finds the locations of the unfinished items that lack one. Items without a directory entry are marked
// done.
func (j *objectRouter) locate(ctx context.Context) error {
	misses, doubts := 0, 0
	for i := range j.items {
		if err := pollCancel(ctx, i); err != nil {
			return err
		}
		it := &j.items[i]
		switch {
		case it.done:
			continue
		case it.needsConfirm:
			doubts++
			continue
		case it.part != 0:
			continue
		}
		if l, ok := j.x.deps.Directory.Lookup(it.ID); ok && l.Partition != 0 {
			it.setLocation(l.Location, plan.FromCache, l.Arriving)
			continue
		}
		if !j.table.Placement.Static {
			misses++
			continue
		}
		if err := j.home(it); err != nil {
			return err
		}
	}
	if misses > 0 {
		if err := j.locateMisses(ctx, misses); err != nil {
			return err
		}
	}
	if doubts > 0 {
		return j.confirm(ctx, doubts)
	}
	return nil
}

// locateMisses asks the directory for the items that are not in the cache. It is only for tables that are not
// static.
func (j *objectRouter) locateMisses(ctx context.Context, count int) error {
	ids, at := j.pick(count, func(it *targetObject) bool { return it.part == 0 && !it.needsConfirm })
	stop := j.f.timeLocate()
	located, err := j.x.deps.Directory.Locate(ctx, ids)
	stop()
	if err != nil {
		return j.x.oracleError(ctx, err)
	}
	if len(located) != len(ids) {
		return internalError("Locate answered %d of %d ids", len(located), len(ids))
	}
	for n, i := range at {
		it, l := &j.items[i], located[n]
		switch {
		case l.Partition != 0 && l.Cached:
			it.setLocation(l.Location, plan.FromCache, l.Arriving)
		case l.Partition != 0:
			it.setLocation(l.Location, plan.FromOracle, l.Arriving)
		case l.Cached:
			it.needsConfirm = true // only the oracle can confirm that an object does not exist
		default:
			it.markNoLocation()
		}
	}
	return nil
}

// confirm asks the oracle's leader about the items with needsConfirm set. If an item's location is unchanged, it is
// retried there after a pause.
func (j *objectRouter) confirm(ctx context.Context, count int) error {
	ids, at := j.pick(count, func(it *targetObject) bool { return it.needsConfirm })
	located, err := j.askOracleLeader(ctx, ids)
	if err != nil {
		return err
	}
	var stand []object.ID
	for n, i := range at {
		it, l := &j.items[i], located[n]
		before := object.Location{Partition: it.part, Version: it.Version}
		switch {
		case l.Partition != 0:
			it.setLocation(l.Location, plan.FromOracle, l.Arriving)
		case j.table.Placement.Static:
			if err := j.home(it); err != nil {
				return err
			}
		default:
			it.markNoLocation()
			continue
		}
		if before.Partition == it.part && before.Version == it.Version {
			// The partition and the oracle disagree for now, because slots or an object are being moved.
			j.wait.shouldWait = true
			if !j.table.Placement.Static {
				stand = append(stand, it.ID)
			}
		}
	}
	if len(stand) > 0 && j.round > 2 {
		// Alternatively, the object was never created, and its location version is now below the partition's floor
		// (the oldest version that it remembers). Release the location so that the object gets a new one. The
		// oracle keeps the entries of existing objects.
		j.x.deps.Directory.Release(stand)
	}
	return nil
}

// askOracleLeader looks up locations on the oracle's leader, bypassing the cache.
func (j *objectRouter) askOracleLeader(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	stop := j.f.timeLocate()
	defer stop()
	located, err := j.x.deps.Directory.Confirm(ctx, ids)
	if err != nil {
		return nil, j.x.oracleError(ctx, err)
	}
	if len(located) != len(ids) {
		return nil, internalError("Confirm answered %d of %d ids", len(located), len(ids))
	}
	if j.table.Placement.Static {
		// Slots may also have been reassigned.
		if err := j.x.deps.Catalog.RefreshPlaces(ctx); err != nil {
			return nil, j.x.oracleError(ctx, err)
		}
		j.snap = j.x.deps.Catalog.Catalog()
	}
	return located, nil
}

// pick returns the ids and indexes of the unfinished items that satisfy which.
func (j *objectRouter) pick(count int, which func(*targetObject) bool) (ids []object.ID, at []int) {
	ids, at = make([]object.ID, 0, count), make([]int, 0, count)
	for i := range j.items {
		if it := &j.items[i]; !it.done && which(it) {
			ids, at = append(ids, it.ID), append(at, i)
		}
	}
	return ids, at
}

// handleRedirects applies a partition's redirects for objects that it does not own. The other objects of the batch
// keep their presumed location.
func (j *objectRouter) handleRedirects(g partitionBatch, redirects []command.Redirect) {
	j.x.deps.Directory.Learn(redirects)
	j.f.redirected(len(redirects))
	if len(redirects) == 0 { // no details, so confirm every item
		for _, i := range g.at {
			j.items[i].needsConfirm = !j.items[i].ownWrite
		}
		return
	}
	where := func(id object.ID) (object.Location, bool) {
		for i := range redirects {
			if redirects[i].ID == id {
				return redirects[i].Location, true
			}
		}
		return object.Location{}, false
	}
	if len(redirects) > 16 {
		byID := make(map[object.ID]object.Location, len(redirects))
		for _, r := range redirects {
			byID[r.ID] = r.Location
		}
		where = func(id object.ID) (object.Location, bool) { l, ok := byID[id]; return l, ok }
	}
	for _, i := range g.at {
		it := &j.items[i]
		l, ok := where(it.ID)
		switch {
		case !ok:
		case l.Partition == 0 || l.Version <= it.Version:
			// The transaction's own write exists regardless of the location that the oracle has for it.
			it.needsConfirm = !it.ownWrite
		default:
			j.newRedirects, it.redirected = j.newRedirects || !it.redirected, true
			it.setLocation(l, plan.FromCache, true)
		}
	}
}

// handleAbsent processes a partition's report that some items of a batch do not exist. absent holds indexes into
// the batch. Items whose absence is not final stay unfinished, and again is true if any must be requested again.
func (j *objectRouter) handleAbsent(ctx context.Context, g partitionBatch, absent []int) (again bool, err error) {
	count := 0
	for _, n := range absent {
		if n < 0 || n >= len(g.at) {
			return false, internalError("partition's answer refers to target %d of %d", n, len(g.at))
		}
		it := &j.items[g.at[n]]
		// Even a location from the oracle may be outdated by the time it is used, and a partition forgets departed
		// objects once its floor (the oldest location version that it remembers) has passed them. Only the home
		// partition of a static object never forgets.
		it.done = it.from == plan.FromHome || it.ownWrite
		if !it.done {
			count++
		}
	}
	if count == 0 {
		return false, nil
	}
	ids, at := make([]object.ID, 0, count), make([]int, 0, count)
	for _, n := range absent {
		if it := &j.items[g.at[n]]; !it.done {
			ids, at = append(ids, it.ID), append(at, g.at[n])
		}
	}
	located, err := j.askOracleLeader(ctx, ids)
	if err != nil {
		return false, err
	}
	for n, i := range at {
		it, l := &j.items[i], located[n].Location
		switch {
		case l.Partition == it.part && l.Version == it.Version:
			it.done, it.from = true, plan.FromOracle
		case l.Partition != 0 && l.Version < it.Version:
			// The directory learns of a move only when it has finished. Until then the object cannot leave the
			// destination.
			it.done = true
		case l.Partition != 0:
			it.setLocation(l, plan.FromOracle, located[n].Arriving)
			it.retry, again = true, true
		case !j.table.Placement.Static:
			it.markNoLocation()
		default:
			if err := j.home(it); err != nil {
				return false, err
			}
			it.retry, again = true, true
		}
	}
	return again, nil
}

// recheckUnlocated asks the oracle again about the items that had no location. It is called after the other items
// were read, so that all results are valid at one instant. It reports whether any item has a location now.
func (j *objectRouter) recheckUnlocated(ctx context.Context) (changed bool, err error) {
	count := 0
	for i := range j.items {
		if j.items[i].noLocation {
			count++
		}
	}
	if count == 0 || count == len(j.items) {
		return false, nil
	}
	ids, at := make([]object.ID, 0, count), make([]int, 0, count)
	for i := range j.items {
		if j.items[i].noLocation {
			ids, at = append(ids, j.items[i].ID), append(at, i)
		}
	}
	located, err := j.askOracleLeader(ctx, ids)
	if err != nil {
		return false, err
	}
	for n, i := range at {
		if l := located[n]; l.Partition != 0 {
			j.items[i].setLocation(l.Location, plan.FromOracle, l.Arriving)
			j.items[i].done, changed = false, true
		}
	}
	return changed, nil
}

// freeRoundsFactor limits the rounds that do not count towards Config.MaxRounds, as a multiple of MaxRounds.
const freeRoundsFactor = 16

// nextRound starts another round, or fails if there have been too many. Among thousands of objects, some may move
// during every round. A round therefore does not count if it redirected objects that had not been redirected
// before.
func (j *objectRouter) nextRound(ctx context.Context) error {
	if j.newRedirects && len(j.items) > 1 && j.freeRounds < freeRoundsFactor*j.x.cfg.MaxRounds {
		j.newRedirects = false
		j.freeRounds++
		return context.Cause(ctx)
	}
	j.round++
	if j.round > j.x.cfg.MaxRounds {
		return errCannotLocate(j.describeObjects())
	}
	if j.round > 3 {
		j.wait.shouldWait = true // an object is moving as fast as it is followed
	}
	return j.wait.pause(ctx, "it is waiting for an object")
}

// describeObjects describes the unfinished objects for an error message.
func (j *objectRouter) describeObjects() string {
	n := 0
	for i := range j.items {
		if !j.items[i].done {
			n++
		}
	}
	if j.table.IndexEntries {
		return "an index entry"
	}
	if n == 1 {
		return "an object of table \"" + j.table.Name + "\""
	}
	return strconv.Itoa(n) + " objects of table \"" + j.table.Name + "\""
}

func (j *objectRouter) unfinished() bool {
	for i := range j.items {
		if !j.items[i].done {
			return true
		}
	}
	return false
}
