package routing

import (
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Item is an object that a statement addresses by id, together with its presumed location.
type Item struct {
	command.Target
	Partition object.PartitionID // 0 if not known yet
	From      plan.LocationSource
	// Rank is the object's position in the statement, such as the row number of an INSERT.
	Rank int
	// Done is true once a partition or the directory has given a final answer for the object.
	Done bool
	// NeedsConfirm is true if the oracle must be asked for the location, regardless of the cache.
	NeedsConfirm bool
	// Retry is true if the object was absent from the partition that was asked, and is located elsewhere.
	Retry bool
	// NoLocation is true if the directory has no entry for the object. It implies Done.
	NoLocation bool
	// redirected is true if a partition has redirected the request for this object at least once.
	redirected bool
	// provesAbsence is true if the object's latest target came from Tracker.Target with MaybeStale set.
	provesAbsence bool
	// OwnWrite is true if the transaction has written the object, so the partition's version is irrelevant.
	OwnWrite bool
}

// SetLocation sets the object's presumed location.
func (it *Item) SetLocation(l object.Location, from plan.LocationSource, arriving bool) {
	it.Partition, it.Version, it.Arriving, it.From, it.NeedsConfirm = l.Partition, l.Version, arriving, from, false
	it.NoLocation, it.provesAbsence = false, false
}

// locateOwnWrite reports whether the transaction has written the object, and takes the location from that write. writes may
// be nil.
func (it *Item) locateOwnWrite(writes *rwset.ReadWriteSet) bool {
	if writes == nil {
		return false
	}
	if o, own := writes.OwnWrite(it.ID); own {
		it.SetLocation(o.Location, plan.FromCache, o.Arriving)
		it.OwnWrite = true
	}
	return it.OwnWrite
}

// locateInCache reports whether the directory cache has the object, and takes the location from there.
func (it *Item) locateInCache(d Directory) bool {
	l, ok := d.Lookup(it.ID)
	if !ok || l.Partition == 0 {
		return false
	}
	it.SetLocation(l.Location, plan.FromCache, l.Arriving)
	return true
}

// AbsenceIsFinal reports whether an object that its presumed partition reports as absent cannot exist elsewhere.
//
// The object may have moved, because even a location from the oracle can be outdated by the time it is used.
// The partition may then report the object as absent instead of redirecting: it forgets a departed object
// once the object's location version is below the partition's floor (the oldest version that it remembers).
// The answer is final if the partition is the home under static placement, which never forgets, or if it has
// checked that it owns the object's placement group.
func (it *Item) AbsenceIsFinal() bool {
	return it.From == plan.FromHome || it.OwnWrite || it.provesAbsence
}

// markNoLocation records that the directory has no entry for the object.
func (it *Item) markNoLocation() {
	it.Done, it.NoLocation, it.NeedsConfirm, it.Partition = true, true, false, 0
}

// Place returns the presumed location in the form that the read/write set stores.
func (it *Item) Place() rwset.Place {
	return rwset.Place{Location: object.Location{Partition: it.Partition, Version: it.Version}, Arriving: it.Arriving}
}

// Tracker tracks the locations of the objects that a statement addresses in one table, across rounds of
// requests and redirects. It is not safe for concurrent use.
type Tracker struct {
	router  *Router
	Stats   *Stats
	writes  *rwset.ReadWriteSet // nil outside a transaction
	Table   *catalog.Table
	Catalog *catalog.Snapshot // the node's catalog, from which home partitions are computed
	Items   []Item
	Backoff Backoff
	Round   int // number of rounds that have made no progress
	// newRedirects is true if the last round redirected an object for the first time.
	newRedirects bool
	// confirmsCached is true between a call of confirmCached and the next call of Locate.
	confirmsCached bool
	// AwaitsSplit is true if the round was sent to the source of a slot split, although the source had rejected the
	// objects before. It has probably given up their slots, so the rejection is transient.
	AwaitsSplit bool
	one         [1]Item // backing array for items, to avoid an allocation for a single object
}

// Begin initializes the tracker for the given ids. writes is the transaction's read/write set, or nil outside a
// transaction. stats may be nil.
func (tr *Tracker) Begin(stop expr.Interrupter, rt *Router, stats *Stats, writes *rwset.ReadWriteSet, t *catalog.Table, ids []object.ID) error {
	tr.router, tr.Stats, tr.writes, tr.Table, tr.Catalog = rt, stats, writes, t, rt.catalog.Catalog()
	tr.Backoff = rt.NewBackoff()
	if err := tr.MakeItems(stop, len(ids)); err != nil {
		return err
	}
	for i, id := range ids {
		if i%256 == 255 && stop != nil && stop.Err() != nil {
			return stop.Err()
		}
		tr.Items[i] = Item{Target: command.Target{ID: id}, Rank: i}
		tr.Items[i].locateOwnWrite(writes)
	}
	if writes != nil {
		return writes.Err()
	}
	return nil
}

// MakeItems allocates n items, which the caller must fill in.
func (tr *Tracker) MakeItems(stop expr.Interrupter, n int) error {
	items, err := timeslice.Grow(stop, tr.one[:0], n)
	if err == nil {
		tr.Items = items[:n]
	}
	return err
}

// Restart marks all items as unfinished, except those without a location.
func (tr *Tracker) Restart() {
	for i := range tr.Items {
		if it := &tr.Items[i]; !it.NoLocation {
			it.Done, it.Retry = false, false
		}
	}
}

// home sets an item's location to its home partition under static placement.
func (tr *Tracker) home(it *Item) error {
	l := tr.Catalog.Home(tr.Table, it.ID)
	if l.Partition == 0 {
		return ErrNotFormed()
	}
	it.SetLocation(object.Location{Partition: l.Partition}, plan.FromHome, false)
	return nil
}

// Locate finds the locations of the unfinished items that lack one. Items without a directory entry are marked
// done.
func (tr *Tracker) Locate(ctx context.Context) error {
	tr.confirmsCached = false
	misses, unconfirmed := 0, 0
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		it := &tr.Items[i]
		switch {
		case it.Done:
			continue
		case it.NeedsConfirm:
			unconfirmed++
			continue
		case it.Partition != 0:
			continue
		}
		if it.locateInCache(tr.router.directory) {
			continue
		}
		if !tr.Table.Placement.Static {
			misses++
			continue
		}
		if err := tr.home(it); err != nil {
			return err
		}
	}
	if misses > 0 {
		if err := tr.locateMisses(ctx, misses); err != nil {
			return err
		}
	}
	if unconfirmed > 0 {
		return tr.confirm(ctx, unconfirmed)
	}
	return nil
}

// locateMisses asks the directory for the items that are not in the cache. It is only for tables that are not
// static.
func (tr *Tracker) locateMisses(ctx context.Context, count int) error {
	ids, at := tr.Pick(count, func(it *Item) bool { return it.Partition == 0 && !it.NeedsConfirm })
	stop := tr.Stats.timeLocate()
	located, err := tr.router.directory.Locate(ctx, ids)
	stop()
	if err != nil {
		return tr.router.OracleError(ctx, err)
	}
	if len(located) != len(ids) {
		return internalError("Locate answered %d of %d ids", len(located), len(ids))
	}
	for n, i := range at {
		it, l := &tr.Items[i], located[n]
		switch {
		case l.Partition != 0 && l.Cached:
			it.SetLocation(l.Location, plan.FromCache, l.Arriving)
		case l.Partition != 0:
			it.SetLocation(l.Location, plan.FromOracle, l.Arriving)
		case l.Cached:
			it.NeedsConfirm = true // only the oracle can confirm that an object does not exist
		default:
			it.markNoLocation()
		}
	}
	return nil
}

// confirm asks the oracle's leader about the items with NeedsConfirm set. If an item's location is unchanged, it is
// retried there after a pause.
func (tr *Tracker) confirm(ctx context.Context, count int) error {
	ids, at := tr.Pick(count, func(it *Item) bool { return it.NeedsConfirm })
	located, err := tr.askOracleLeader(ctx, ids)
	if err != nil {
		return err
	}
	var unchanged []object.ID
	for n, i := range at {
		it, l := &tr.Items[i], located[n]
		before := object.Location{Partition: it.Partition, Version: it.Version}
		switch {
		case l.Partition != 0:
			it.SetLocation(l.Location, plan.FromOracle, l.Arriving)
		case tr.Table.Placement.Static:
			if err := tr.home(it); err != nil {
				return err
			}
		default:
			it.markNoLocation()
			continue
		}
		if before.Partition == it.Partition && before.Version == it.Version {
			// The partition and the oracle disagree until the move of the hash slots or of the object finishes.
			tr.Backoff.ShouldWait = true
			if !tr.Table.Placement.Static {
				unchanged = append(unchanged, it.ID)
			} else if s := tr.Catalog.Cluster.SlotSplit; s != nil && s.Phase != catalog.SplitDraining && s.Source == it.Partition {
				tr.AwaitsSplit = true
			}
		}
	}
	if len(unchanged) > 0 && tr.Round > 2 {
		// The disagreement may have another cause: the object was never created, and its location version is now
		// below the partition's floor (the oldest version that the partition remembers). Release the location so
		// that the object gets a new one. This is safe, because the oracle keeps the entries of existing objects.
		tr.router.directory.Release(unchanged)
	}
	return nil
}

// askOracleLeader looks up locations on the oracle's leader, bypassing the cache.
func (tr *Tracker) askOracleLeader(ctx context.Context, ids []object.ID) ([]catalog.LocationInfo, error) {
	stop := tr.Stats.timeLocate()
	defer stop()
	located, err := tr.router.directory.Confirm(ctx, ids)
	if err != nil {
		return nil, tr.router.OracleError(ctx, err)
	}
	if len(located) != len(ids) {
		return nil, internalError("Confirm answered %d of %d ids", len(located), len(ids))
	}
	if tr.Table.Placement.Static {
		// Slots may also have been reassigned.
		if err := tr.router.catalog.RefreshPlaces(ctx); err != nil {
			return nil, tr.router.OracleError(ctx, err)
		}
		tr.Catalog = tr.router.catalog.Catalog()
	}
	return located, nil
}

// Pick returns the ids and indexes of the unfinished items for which the given predicate is true.
func (tr *Tracker) Pick(count int, which func(*Item) bool) (ids []object.ID, at []int) {
	ids, at = make([]object.ID, 0, count), make([]int, 0, count)
	for i := range tr.Items {
		if it := &tr.Items[i]; !it.Done && which(it) {
			ids, at = append(ids, it.ID), append(at, i)
		}
	}
	return ids, at
}

// HandleRedirects applies a partition's redirects for objects that it does not own.
func (tr *Tracker) HandleRedirects(batch Batch, redirects []command.Redirect) {
	tr.router.directory.Learn(redirects)
	tr.Stats.redirected(len(redirects))
	if len(redirects) == 0 { // no details, so confirm every item
		for _, i := range batch.Items {
			tr.Items[i].NeedsConfirm = !tr.Items[i].OwnWrite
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
	if slices.ContainsFunc(redirects, func(r command.Redirect) bool { return r.Location.Partition == 0 }) {
		tr.confirmCached()
	}
	for _, i := range batch.Items {
		it := &tr.Items[i]
		l, ok := where(it.ID)
		switch {
		case !ok:
		case l.Partition == 0 || l.Version <= it.Version:
			// The redirect gives no newer location, so ask the oracle. That is unnecessary if the transaction has
			// written the object, because the buffered write is valid whichever location the oracle has.
			it.NeedsConfirm = !it.OwnWrite
		default:
			tr.newRedirects, it.redirected = tr.newRedirects || !it.redirected, true
			it.SetLocation(l, plan.FromCache, true)
		}
	}
}

// confirmCached makes the next call to the oracle confirm all locations that came from the cache. A large write stops at
// its first rejected command, so it would otherwise need a round for each command that has such a location.
func (tr *Tracker) confirmCached() {
	if tr.confirmsCached {
		return
	}
	tr.confirmsCached = true
	for i := range tr.Items {
		if it := &tr.Items[i]; it.From == plan.FromCache && !it.Done && !it.OwnWrite && !it.redirected {
			it.NeedsConfirm = true
			tr.newRedirects = true
		}
	}
}

// TakeProgress reports whether some object was redirected for the first time since the previous call.
func (tr *Tracker) TakeProgress() bool {
	progress := tr.newRedirects
	tr.newRedirects = false
	return progress
}

// HandleAbsent processes a partition's report that some items of a batch do not exist. absent holds indexes into the
// batch. An item stays unfinished if it may exist in another partition. The result again is true if any item must be
// requested once more.
func (tr *Tracker) HandleAbsent(ctx context.Context, batch Batch, absent []int) (again bool, err error) {
	count := 0
	for _, n := range absent {
		if n < 0 || n >= len(batch.Items) {
			return false, internalError("partition's answer refers to target %d of %d", n, len(batch.Items))
		}
		it := &tr.Items[batch.Items[n]]
		it.Done = it.AbsenceIsFinal()
		if !it.Done {
			count++
		}
	}
	if count == 0 {
		return false, nil
	}
	ids, at := make([]object.ID, 0, count), make([]int, 0, count)
	for _, n := range absent {
		if it := &tr.Items[batch.Items[n]]; !it.Done {
			ids, at = append(ids, it.ID), append(at, batch.Items[n])
		}
	}
	located, err := tr.askOracleLeader(ctx, ids)
	if err != nil {
		return false, err
	}
	for n, i := range at {
		it, l := &tr.Items[i], located[n].Location
		switch {
		case l.Partition == it.Partition && l.Version == it.Version:
			it.Done, it.From = true, plan.FromOracle
		case l.Partition != 0 && l.Version < it.Version:
			// The item's location is newer than the directory's, which is updated only when a move has finished.
			// Until then the object cannot leave the move's destination, so the partition's answer is final.
			it.Done = true
		case l.Partition != 0:
			it.SetLocation(l, plan.FromOracle, located[n].Arriving)
			it.Retry, again = true, true
		case !tr.Table.Placement.Static:
			it.markNoLocation()
		default:
			if err := tr.home(it); err != nil {
				return false, err
			}
			it.Retry, again = true, true
		}
	}
	return again, nil
}

// RecheckUnlocated asks the oracle again about the items that had no location. It is called after the other items
// were read, so that all results are valid at one instant. It reports whether any item has a location now.
func (tr *Tracker) RecheckUnlocated(ctx context.Context) (changed bool, err error) {
	count := 0
	for i := range tr.Items {
		if tr.Items[i].NoLocation {
			count++
		}
	}
	if count == 0 || count == len(tr.Items) {
		return false, nil
	}
	ids, at := make([]object.ID, 0, count), make([]int, 0, count)
	for i := range tr.Items {
		if tr.Items[i].NoLocation {
			ids, at = append(ids, tr.Items[i].ID), append(at, i)
		}
	}
	located, err := tr.askOracleLeader(ctx, ids)
	if err != nil {
		return false, err
	}
	for n, i := range at {
		if l := located[n]; l.Partition != 0 {
			tr.Items[i].SetLocation(l.Location, plan.FromOracle, l.Arriving)
			tr.Items[i].Done, changed = false, true
		}
	}
	return changed, nil
}

// NextRound starts another round, or fails if there have been too many. Among thousands of objects, some may move
// during every round. A round therefore counts as progress if it redirected objects that had not been redirected
// before.
func (tr *Tracker) NextRound(ctx context.Context) error {
	if tr.TakeProgress() && len(tr.Items) > 1 && tr.Backoff.Retry(ctx, retry.Progress) {
		return context.Cause(ctx)
	}
	if tr.AwaitsSplit {
		tr.AwaitsSplit = false
		return tr.Backoff.Pause(ctx, "it is being split")
	}
	tr.Round++
	if !tr.Backoff.Retry(ctx, retry.Doubtful) {
		return ErrCannotLocate(tr.describeObjects())
	}
	if tr.Round > 3 {
		tr.Backoff.ShouldWait = true // an object is moving as fast as it is followed
	}
	return tr.Backoff.Sleep(ctx)
}

// describeObjects describes the unfinished objects for an error message.
func (tr *Tracker) describeObjects() string {
	n := 0
	for i := range tr.Items {
		if !tr.Items[i].Done {
			n++
		}
	}
	if tr.Table.IndexEntries {
		return "an index entry"
	}
	if n == 1 {
		return "an object of table \"" + tr.Table.Name + "\""
	}
	return strconv.Itoa(n) + " objects of table \"" + tr.Table.Name + "\""
}

// Unfinished reports whether any item is not done.
func (tr *Tracker) Unfinished() bool {
	for i := range tr.Items {
		if !tr.Items[i].Done {
			return true
		}
	}
	return false
}

// HandleRejection processes a rejection that concerns the location of objects (see Answered).
func (tr *Tracker) HandleRejection(batch Batch, rejection *command.Rejection) {
	if tr.writes != nil {
		tr.writes.Learn(rejection.Objects)
	}
	if rejection.Reason == command.WrongPartition {
		tr.HandleRedirects(batch, rejection.Objects)
		return
	}
	for _, i := range batch.Items { // the partition has waited too long for an object to arrive
		tr.Items[i].NeedsConfirm = !tr.Items[i].OwnWrite
	}
}
