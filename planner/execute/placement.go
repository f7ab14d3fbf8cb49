package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// placementChoice is the partition that a placement policy chose for an object, and the reason.
type placementChoice struct {
	part   object.PartitionID // 0 if the policy has not been asked
	origin *catalog.PlacementOrigin
}

// maxPlacementAttempts limits how often partitions are chosen again because the oracle enforced limits that this
// node had not seen yet. After that the statement is replanned.
const maxPlacementAttempts = 4

// assignPlaces assigns a location to the items that have none. The table's policy proposes a partition, and the
// oracle returns the authoritative location.
func (in *insertExecution) assignPlaces(ctx context.Context, count int, which func(*targetObject) bool) error {
	ids, at := in.pick(count, which)
	_, refused, err := in.assign(ctx, in.tx, func(tries int) ([]catalog.LocationAssignment, []int, error) {
		for _, i := range at {
			if tries > 1 {
				in.chosen[in.items[i].rank] = placementChoice{}
			}
		}
		if err := in.choose(ctx, at); err != nil {
			return nil, nil, err
		}
		assignments := make([]catalog.LocationAssignment, len(ids))
		for n, i := range at {
			c := &in.chosen[in.items[i].rank]
			assignments[n] = catalog.LocationAssignment{ID: ids[n], Partition: c.part, Origin: *c.origin}
			if in.former != nil {
				assignments[n].PreviousID = in.former[in.items[i].rank].id
			}
		}
		return assignments, at, nil
	})
	in.wait.shouldWait = in.wait.shouldWait || refused
	return err
}

// assign asks the oracle to assign locations to items that have none. choose returns the proposed assignments and
// the indexes of their items. It is called again, with the attempt number, if a partition may no longer receive
// them. refused is true if an item got the location at which it was just rejected, which means that the release of
// that location is still in flight.
func (j *objectRouter) assign(ctx context.Context, tx *Transaction, choose func(tries int) ([]catalog.LocationAssignment, []int, error)) (at []int, refused bool, err error) {
	for tries := 1; ; tries++ {
		assignments, at, err := choose(tries)
		if err != nil || len(at) == 0 {
			return nil, false, err
		}
		stands, err := j.x.assign(ctx, j.f, assignments)
		if err == ErrReplan {
			if err = j.refreshPlacement(ctx, tx, tries); err == nil {
				continue
			}
		}
		if err != nil {
			return nil, false, err
		}
		for n, i := range at {
			it, l := &j.items[i], stands[n]
			refused = refused || it.part == l.Partition && it.Version == l.Version
			it.setLocation(l, plan.FromOracle, false) // the object has arrived at this location, or has never moved
		}
		return at, refused, nil
	}
}

// assign asks the oracle to assign locations to ids that have none. It returns ErrReplan if the table is being
// altered or was dropped, or if a partition may no longer receive the ids (see objectRouter.refreshPlacement).
func (x *Executor) assign(ctx context.Context, f *execStats, assignments []catalog.LocationAssignment) ([]object.Location, error) {
	stop := f.timeLocate()
	stands, err := x.deps.Directory.Assign(ctx, assignments)
	stop()
	switch {
	case err != nil && notExecuted(err) && ctx.Err() == nil:
		return nil, ErrReplan
	case err != nil:
		return nil, x.oracleError(ctx, err)
	}
	if len(stands) != len(assignments) {
		return nil, internalError("Assign answered %d of %d ids", len(stands), len(assignments))
	}
	for _, l := range stands {
		if l.Partition == 0 {
			return nil, internalError("Assign returned no location")
		}
	}
	return stands, nil
}

// refreshPlacement fetches the latest catalog so that partitions can be chosen again. It returns ErrReplan if the
// table has changed or there have been too many attempts.
func (j *objectRouter) refreshPlacement(ctx context.Context, tx *Transaction, tries int) error {
	if err := j.x.deps.Catalog.RefreshPlaces(ctx); err != nil {
		return j.x.oracleError(ctx, err)
	}
	snap := j.x.deps.Catalog.Catalog()
	t := snap.Tables[j.table.ID]
	if own := tx.ownedTable(j.table.ID); own != nil {
		t = own
	} else if j.table.IndexEntries { // the descriptor of an index entry table never changes
		t = j.table
	}
	if t == nil || t.Version != j.table.Version || t.Fenced || tries >= maxPlacementAttempts {
		return ErrReplan
	}
	j.snap = snap
	j.wait.shouldWait = tries > 1
	return j.wait.pause(ctx, "the partitions that accept the objects keep changing")
}

// choose calls the placement policy for the items at the given indexes that have no choice yet.
func (in *insertExecution) choose(ctx context.Context, at []int) error {
	if in.chosen == nil {
		in.chosen = make([]placementChoice, len(in.items))
	}
	request := PlacementRequest{Table: in.table, Hint: in.e.settings.Hint, Memory: &in.e.held}
	var ranks, same []int
	for _, i := range at {
		rank := in.items[i].rank
		if in.chosen[rank].part != 0 {
			continue
		}
		if in.table.Grouped() {
			if in.groupFirstRow == nil {
				in.groupFirstRow = make(map[object.ID]int)
			}
			id := in.table.DirectoryID(in.items[i].ID)
			if first, known := in.groupFirstRow[id]; known && first != rank {
				same = append(same, rank, first)
				continue
			}
			in.groupFirstRow[id] = rank
		}
		home := in.snap.Home(in.table, in.items[i].ID).Partition
		if home == 0 {
			return errNotFormed()
		}
		ranks = append(ranks, rank)
		request.Rows = append(request.Rows, in.newRows[rank].Values)
		request.Homes = append(request.Homes, home)
		if in.former != nil {
			request.Current, request.Bytes = append(request.Current, in.former[rank].part), append(request.Bytes, int64(len(in.newRows[rank].Row)))
		}
	}
	defer func() {
		for ; len(same) > 0; same = same[2:] {
			in.chosen[same[0]] = in.chosen[same[1]]
		}
	}()
	if len(ranks) == 0 {
		return nil
	}
	places, err := choosePlaces(ctx, in.snap, in.x.deps.Policies.Place, request)
	if err != nil {
		return err
	}
	if places.Notice != "" {
		in.notice = places.Notice
	}
	origins := make([]catalog.PlacementOrigin, len(ranks))
	for n, rank := range ranks {
		origins[n] = places.origin(in.e.settings.user(), n)
		in.chosen[rank] = placementChoice{places.Partitions[n], &origins[n]}
	}
	return nil
}

// origin returns the user, policy and reason behind the placement of object n of the request.
func (p *PlacementResult) origin(user string, n int) catalog.PlacementOrigin {
	o := catalog.PlacementOrigin{User: user, Policy: p.Policy, Version: p.Version}
	if p.Reasons != nil {
		o.Reason = p.Reasons[n]
	}
	return o
}

// choosePlaces calls a placement policy (PlacementPolicies.Place or Relocate) and checks the answer. A partition
// that is missing from the statement's catalog snapshot is an internal error.
func choosePlaces(ctx context.Context, snap *catalog.Snapshot, ask func(context.Context, PlacementRequest) (PlacementResult, error), request PlacementRequest) (PlacementResult, error) {
	places, err := ask(ctx, request)
	if ctx.Err() != nil {
		return PlacementResult{}, context.Cause(ctx)
	}
	if err != nil {
		return PlacementResult{}, err
	}
	if n := len(request.Homes); len(places.Partitions) != n || places.Reasons != nil && len(places.Reasons) != n {
		return PlacementResult{}, internalError("a policy answered %d of %d objects", len(places.Partitions), n)
	}
	for _, p := range places.Partitions {
		if snap.Partition(p) == nil {
			return PlacementResult{}, internalError("a policy chose partition %d, which does not exist", p)
		}
	}
	return places, nil
}

// rememberOrigins stores the reason for each placement in the transaction, in case the locations have to be
// assigned again.
func (in *insertExecution) rememberOrigins() {
	if in.e.tx == nil {
		return
	}
	for rank := range in.chosen {
		if c := &in.chosen[rank]; c.part != 0 {
			in.e.tx.readWriteSet.SetOrigin(in.newRows[rank].ID, c.origin)
		}
	}
}

// temporaryAssignment chooses a location for an id without calling a policy, so that a partition can verify that
// the object is absent. It picks the id's home partition, or another that may receive objects of the table.
func temporaryAssignment(snap *catalog.Snapshot, t *catalog.Table, id object.ID) (catalog.LocationAssignment, error) {
	a := catalog.LocationAssignment{ID: id, Partition: snap.Home(t, id).Partition,
		Origin: catalog.PlacementOrigin{Policy: "hash", Reason: "it was looked for before it was created"}}
	home := snap.Partition(a.Partition)
	if home == nil {
		return a, errNotFormed()
	}
	why, ok := snap.Allows(t, home)
	if ok {
		return a, nil
	}
	var others []object.PartitionID
	for i := range snap.Partitions {
		if p := &snap.Partitions[i]; allows(snap, t, p) {
			others = append(others, p.ID)
		}
	}
	if len(others) == 0 {
		return a, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition may get objects of table %q", t.Name).WithDetail("For example, %s.", why)
	}
	a.Partition = others[int(t.Slot(id))%len(others)]
	return a, nil
}

// rejectClosedHome fails if a new object's home partition is closed to new objects. If no partition is closed, it
// costs only one pass over the partitions. With ON CONFLICT the objects may already exist, so they are looked up
// first. Index entries are never rejected, because their rows already have a location.
func (w *writeOperation) rejectClosedHome(ctx context.Context) error {
	if w.table.IndexEntries || !slices.ContainsFunc(w.snap.Partitions, func(p catalog.Partition) bool { return p.Closed }) {
		return nil
	}
	var at []*targetObject
	var ids []object.ID
	for i := range w.items {
		it := &w.items[i]
		if it.done || it.ownWrite || it.from != plan.FromHome {
			continue
		}
		if p := w.snap.Partition(it.part); p != nil && p.Closed {
			at, ids = append(at, it), append(ids, it.ID)
		}
	}
	if len(at) == 0 {
		return nil
	}
	exist := map[object.ID]bool{}
	if w.cmd.Conflict != command.ConflictFails {
		var err error
		if exist, err = w.existing(ctx, ids); err != nil {
			return err
		}
	}
	for _, it := range at {
		if !exist[it.ID] {
			return command.ConstraintError(pgerror.ObjectNotInPrerequisiteState, w.table, "", "partition %d accepts no objects, but is the home partition of a row of table %q",
				it.part, w.table.Name).WithDetail("The row has the key (%s).", plan.KeyOrHex(w.table, it.ID)).
				WithHint("The table's placement depends only on the key. Use ALTER PARTITION %d SET (accepting = true), or use ALTER TABLE to choose a placement that is not static.", it.part)
		}
	}
	return nil
}

// existing returns the subset of ids whose objects exist.
func (j *objectRouter) existing(ctx context.Context, ids []object.ID) (map[object.ID]bool, error) {
	p := command.PushdownExpr{Project: withKey(nil, j.table)}
	slices.Sort(ids)
	r := &pointReadRows{width: len(p.Project), read: command.Read{
		Table: j.table.ID, Schema: j.table.Version, PushdownExpr: command.EncodePushdownExpr(&p), Limit: -1, ChunkBytes: j.x.cfg.ChunkBytes,
	}}
	if err := r.begin(ctx, j.x, j.f, j.tx, j.table, ids); err != nil {
		return nil, err
	}
	defer r.Close()
	exist := make(map[object.ID]bool, len(ids))
	for {
		key, ok, err := r.Next(ctx)
		if !ok {
			return exist, err
		}
		id, err := plan.KeyOf(j.table, key)
		if err != nil {
			return nil, err
		}
		exist[id] = true
	}
}
