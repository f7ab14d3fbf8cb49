package routing

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxPlacementAttempts limits how often partitions are chosen again because the oracle enforced limits that this
// node had not seen yet. After that the statement is replanned.
const maxPlacementAttempts = 4

// Assign asks the oracle to assign locations to items that have none. The callback choose returns the proposed
// assignments and the indexes of their items. If a proposed partition may no longer receive its items, or if choose
// found no partition in a stale catalog, choose is called again with the next attempt number.
//
// The boolean result is true if the oracle returned the same location for an item at which a partition has just
// rejected that item. The release of that location is then still in flight, and the caller should pause before it
// retries.
//
// The argument own is the table's uncommitted descriptor if the transaction holds the table exclusively, and nil
// otherwise.
func (tr *Tracker) Assign(ctx context.Context, own *catalog.Table, choose func(tries int) ([]catalog.LocationAssignment, []int, error)) (at []int, rejected bool, err error) {
	for tries := 1; ; tries++ {
		assignments, at, err := choose(tries)
		if pgerror.HasCode(err, pgerror.ObjectNotInPrerequisiteState) && tries == 1 {
			used := tr.Catalog // no partition accepts the items, but the catalog may be stale
			if err := tr.refreshPlacement(ctx, own, tries); err != nil {
				return nil, false, err
			}
			if tr.Catalog != used {
				continue
			}
		}
		if err != nil || len(at) == 0 {
			return nil, false, err
		}
		locations, err := tr.router.assign(ctx, tr.Stats, assignments)
		if err == ErrReplan {
			if err = tr.refreshPlacement(ctx, own, tries); err == nil {
				continue
			}
		}
		if err != nil {
			return nil, false, err
		}
		for n, i := range at {
			it, l := &tr.Items[i], locations[n]
			rejected = rejected || it.Partition == l.Partition && it.Version == l.Version
			it.SetLocation(l, plan.FromOracle, false) // the object has arrived at this location, or has never moved
		}
		return at, rejected, nil
	}
}

// assign asks the oracle to assign locations to ids that have none. It returns ErrReplan if the table is being
// altered or was dropped, or if a partition may no longer receive the ids (see Tracker.refreshPlacement).
func (rt *Router) assign(ctx context.Context, stats *Stats, assignments []catalog.LocationAssignment) ([]object.Location, error) {
	stop := stats.timeLocate()
	locations, err := rt.directory.Assign(ctx, assignments)
	stop()
	switch {
	case err != nil && NotExecuted(err) && ctx.Err() == nil:
		return nil, ErrReplan
	case err != nil:
		return nil, rt.OracleError(ctx, err)
	}
	if len(locations) != len(assignments) {
		return nil, internalError("Assign answered %d of %d ids", len(locations), len(assignments))
	}
	for _, l := range locations {
		if l.Partition == 0 {
			return nil, internalError("Assign returned no location")
		}
	}
	return locations, nil
}

// refreshPlacement fetches the latest catalog so that partitions can be chosen again. It returns ErrReplan if the
// table has changed or there have been too many attempts.
func (tr *Tracker) refreshPlacement(ctx context.Context, own *catalog.Table, tries int) error {
	if err := tr.router.catalog.RefreshPlaces(ctx); err != nil {
		return tr.router.OracleError(ctx, err)
	}
	snap := tr.router.catalog.Catalog()
	t := snap.Tables.Get(tr.Table.ID)
	if own != nil {
		t = own
	} else if tr.Table.IndexEntries { // the descriptor of an index entry table never changes
		t = tr.Table
	}
	if t == nil || t.Allows(tr.Table.Version) == catalog.NoAccess || t.Blocks(catalog.ReadAccess) || tries >= maxPlacementAttempts {
		return ErrReplan
	}
	tr.Catalog = snap
	tr.Backoff.ShouldWait = tries > 1
	return tr.Backoff.Sleep(ctx)
}

// IsClosed reports whether a partition accepts no objects. It asks the oracle before it answers yes, because the
// partition may have just been opened.
func (tr *Tracker) IsClosed(ctx context.Context, id object.PartitionID) (bool, error) {
	known := tr.router.catalog
	if !known.Catalog().Partition(id).Closed {
		return false, nil
	}
	if err := known.RefreshPlaces(ctx); err != nil {
		return false, tr.router.OracleError(ctx, err)
	}
	return known.Catalog().Partition(id).Closed, nil
}

// LocateExisting is called before creating objects whose partition a placement policy chooses. It gives the items
// their cached locations, and returns the number of items that still need an assignment from the oracle. Items with
// NeedsConfirm set are included in that number. They need no separate lookup, because the oracle answers an
// assignment with the existing location if there is one.
func (tr *Tracker) LocateExisting(ctx context.Context) (missing int, err error) {
	var old []int
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return 0, err
		}
		it := &tr.Items[i]
		if it.Done || it.Partition != 0 && !it.NeedsConfirm {
			continue
		}
		missing++
		if it.NeedsConfirm {
			continue
		}
		if l, ok := tr.router.directory.Lookup(it.ID); ok && l.Partition != 0 {
			if !tr.Table.Grouped() && tr.predatesDescriptor(l.Version) { // for placement groups, see MayLackEntry
				old = append(old, i)
				continue
			}
			it.SetLocation(l.Location, plan.FromCache, l.Arriving)
			missing--
		}
	}
	if len(old) > 0 {
		found, err := tr.confirmOld(ctx, old)
		if err != nil {
			return 0, err
		}
		missing -= found
	}
	return missing, nil
}

// MayLackEntry reports whether the location of item i is a cached one that is older than the table's descriptor. It may then date
// from when the table had static placement, and the directory may have no entry for it. Other nodes would not find an object that
// was created there, so a create must set command.Target.MaybeStale. The partition still accepts it if it owns the object's
// placement group.
func (tr *Tracker) MayLackEntry(i int) bool {
	it := &tr.Items[i]
	if tr.Table.Placement.Static || it.From != plan.FromCache || it.OwnWrite {
		return false
	}
	return tr.predatesDescriptor(it.Version)
}

// predatesDescriptor reports whether a location with the given version is older than the table's descriptor.
func (tr *Tracker) predatesDescriptor(v object.LocationVersion) bool {
	t := tr.Table
	if t.IndexEntries { // its version is not from the oracle's clock
		t = cmp.Or(tr.Catalog.RowTable(t.ID), t)
	}
	return uint64(v) <= uint64(t.Version)
}

// confirmOld asks the oracle about the items at the given indexes, whose cached location is older than the table's
// descriptor. Such a location may date from when the table had static placement, so the directory may have no entry
// for the item. An item that has an entry gets that location. Its object usually exists, and the placement policy is
// not asked about it. confirmOld returns the number of items that have an entry.
func (tr *Tracker) confirmOld(ctx context.Context, at []int) (found int, err error) {
	ids := make([]object.ID, len(at))
	for n, i := range at {
		ids[n] = tr.Items[i].ID
	}
	located, err := tr.askOracleLeader(ctx, ids)
	if err != nil {
		return 0, err
	}
	for n, i := range at {
		if l := located[n]; l.Partition != 0 {
			tr.Items[i].SetLocation(l.Location, plan.FromOracle, l.Arriving)
			found++
		}
	}
	return found, nil
}

// AssignTemporaryLocations handles a write in which some ids have a location and others have none. The write must
// see all its objects at one instant, so a partition has to verify that the ids without a location are absent.
// AssignTemporaryLocations therefore assigns each of them a location.
//
// It appends the assigned ids to its last argument and returns the resulting slice, even on failure. The caller must
// release the ids in that slice. The argument own is the same as for Assign.
func (tr *Tracker) AssignTemporaryLocations(ctx context.Context, own *catalog.Table, pinned []object.ID) ([]object.ID, error) {
	var nowhere []int
	live := false
	for i := range tr.Items {
		if err := interrupt.Poll(ctx, i); err != nil {
			return pinned, err
		}
		if tr.Items[i].NoLocation {
			nowhere = append(nowhere, i)
		} else if !tr.Items[i].Done {
			live = true
		}
	}
	if !live || len(nowhere) == 0 {
		return pinned, nil
	}
	at, _, err := tr.Assign(ctx, own, func(int) (assignments []catalog.LocationAssignment, _ []int, err error) {
		assignments = make([]catalog.LocationAssignment, len(nowhere))
		for n, i := range nowhere {
			if assignments[n], err = temporaryAssignment(tr.Catalog, tr.Table, tr.Items[i].ID); err != nil {
				return nil, nil, err
			}
		}
		return assignments, nowhere, nil
	})
	for _, i := range at {
		tr.Items[i].Done = false
		pinned = append(pinned, tr.Items[i].ID)
	}
	return pinned, err
}

// temporaryAssignment chooses a location for an id without calling a policy, so that a partition can verify that
// the object is absent. It picks the id's home partition, or another that may receive objects of the table.
func temporaryAssignment(snap *catalog.Snapshot, t *catalog.Table, id object.ID) (catalog.LocationAssignment, error) {
	a := catalog.LocationAssignment{ID: id, Partition: snap.Home(t, id).Partition,
		Origin: catalog.PlacementOrigin{Policy: "hash", Reason: "it was looked for before it was created"}}
	home := snap.Partition(a.Partition)
	if home == nil {
		return a, ErrNotFormed()
	}
	why, ok := snap.Allows(t, id, home)
	if ok {
		return a, nil
	}
	var others []object.PartitionID
	for i := range snap.Partitions {
		if p := &snap.Partitions[i]; allows(snap, t, id, p) {
			others = append(others, p.ID)
		}
	}
	if len(others) == 0 {
		return a, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition may get objects of table %q", t.Name).WithDetail("For example, %s.", why)
	}
	a.Partition = others[int(t.Slot(id))%len(others)]
	return a, nil
}

// Reassignment returns an assignment of id to the partition that was chosen earlier for the tracked object o. If
// that partition may no longer receive objects of t, the assignment names a substitute.
func Reassignment(snap *catalog.Snapshot, t *catalog.Table, id object.ID, o *rwset.TrackedObject) (catalog.LocationAssignment, error) {
	wanted := catalog.LocationAssignment{ID: id, Partition: o.Partition}
	if o.Origin != nil {
		wanted.Origin = *o.Origin
	}
	to := snap.Partition(o.Partition)
	if to != nil && allows(snap, t, id, to) {
		return wanted, nil
	}
	a, err := temporaryAssignment(snap, t, id)
	if a.Origin.User = wanted.Origin.User; to != nil && o.Kind == command.EffectPut {
		a.Origin.Reason = fmt.Sprintf("partition %d may not get it any more", to.ID)
	}
	return a, err
}

func allows(snap *catalog.Snapshot, t *catalog.Table, id object.ID, p *catalog.Partition) bool {
	_, ok := snap.Allows(t, id, p)
	return ok
}
