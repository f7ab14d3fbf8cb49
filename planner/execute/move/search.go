package move

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// searcher finds the objects that a MOVE selects and decides on a destination for each. A batchMover then moves
// them, or a dryRun counts them.
type searcher struct {
	svc  *Service
	st   *Statement
	m    *plan.Move
	snap *catalog.Snapshot
	to   object.PartitionID // the destination; 0 if the placement policy decides
	// policy calls the table's placement policy. decided is called with each object and its destination.
	policy  func(context.Context, routing.PlacementRequest) (routing.PlacementResult, error)
	decided func(ctx context.Context, c moveCandidate, to object.PartitionID, by catalog.PlacementOrigin) error

	// onlySelects means that the statement needs placement groups, but no destinations. With selectsAbsent, it also selects
	// those that it names by their keys and that have no rows.
	onlySelects, selectsAbsent bool

	notice string // why the fallback policy was used; empty if it was not
	// groups holds the placement groups found so far, if the statement moves whole groups.
	groups       map[object.ID]struct{}
	memory       memory.Reservation // memory of groups, rows read by key, and policy requests
	pending      []moveCandidate    // objects waiting for the next policy call
	pendingBytes int64              // total size of pending
}

const (
	// moveBytes is the size at which a batch ends before it reaches MaxBatch objects. It applies to the rows
	// sent to a policy and to the ids sent to the oracle.
	moveBytes = 1 << 20
	// groupBytes is the memory needed to remember a placement group, excluding its id.
	groupBytes = 48
)

// HomeReason returns the placement reason that is reported for an object of a static table that was never moved.
func HomeReason(t *catalog.Table) string {
	if t.Placement.IsAuto() {
		return "the partition of its database"
	}
	if t.InSchemaGroup() {
		return "the home of its schema"
	}
	return "the home of its key"
}

// moveCandidate is an object that a MOVE statement has selected.
type moveCandidate struct {
	id     object.ID
	from   object.PartitionID
	values []datum.Datum // the row's columns; set only if a policy decides
	bytes  int64
}

func (svc *Service) newSearch(st *Statement, m *plan.Move) (*searcher, error) {
	s := &searcher{svc: svc, st: st, m: m, snap: svc.deps.Catalog.Catalog(), policy: svc.deps.Policies.Place}
	s.memory.Account = st.Memory
	if len(s.snap.Partitions) == 0 {
		return nil, routing.ErrNotFormed()
	}
	if m.Partition == nil {
		return s, nil
	}
	v, err := m.Partition.Eval(st.Env)
	if err != nil {
		return nil, err
	}
	if v.IsNull() {
		return nil, pgerror.New(pgerror.NullValueNotAllowed, "the partition to move to cannot be NULL")
	}
	n := v.Int()
	s.to = object.PartitionID(n)
	if n < 1 || n > 1<<31 || s.snap.Partition(s.to) == nil {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "partition %d does not exist", n).
			WithHint("Use SELECT partition FROM ssmr.partitions to list the partitions.")
	}
	return s, nil
}

// resolve returns the ids or key ranges that the statement selects. If the statement names both the exact objects
// and their destination, the objects need not be read. In that case resolve passes them to s.consider itself and
// returns true, and the caller has nothing left to search.
func (s *searcher) resolve(ctx context.Context) (objects plan.ResolvedKeys, all bool, err error) {
	if objects, err = s.m.Access.Resolve(s.st.Env); err != nil {
		return objects, false, err
	}
	s.st.Stats.Resolved(len(objects.IDs), len(objects.Spans))
	if s.to == 0 && !s.selectsAbsent || s.m.Program.Filter != nil {
		return objects, false, nil
	}
	ids := objects.IDs
	if objects.Spans != nil {
		if !s.m.Groups || !objects.Home {
			return objects, false, nil
		}
		ids = []object.ID{objects.Spans[0].Start}
	}
	s.st.Source.ReleaseSnapshot()
	for _, id := range ids {
		if s.m.Groups {
			id = s.m.Table.DirectoryID(id)
		}
		if err := s.consider(ctx, moveCandidate{id: id}); err != nil {
			return objects, false, err
		}
	}
	return objects, true, nil
}

// search reads the selected objects and decides on a destination for each.
func (s *searcher) search(ctx context.Context, objects plan.ResolvedKeys) error {
	if err := s.gather(ctx, objects); err != nil {
		return err
	}
	return s.askPolicy(ctx)
}

// gather is like s.search, but does not call the policy for the last, incomplete batch of objects. They stay in
// s.pending.
func (s *searcher) gather(ctx context.Context, objects plan.ResolvedKeys) error {
	var except object.PartitionID
	if !s.changesPins() { // objects at the destination need no move
		except = s.to
	}
	input, err := s.st.Source.ReadForMove(s.m, objects, except, &s.memory)
	if err != nil {
		return err
	}
	defer input.Close()
	for {
		row, ok, err := input.Next(ctx)
		s.st.Source.ReleaseSnapshot() // the scan has started; a repeated search must see the completed moves
		if !ok {
			return err
		}
		c, err := s.candidate(row)
		if err != nil {
			return err
		}
		if err := s.consider(ctx, c); err != nil || s.m.Groups && objects.Home { // the first row represents its placement group
			return err
		}
	}
}

// reconsider decides again about objects or placement groups that were locked. If a policy decides, the rows are
// read again, because the lock holder may have changed the columns that the policy uses.
func (s *searcher) reconsider(ctx context.Context, ids []object.ID) (err error) {
	fixed := s.to != 0 || s.m.Table.Placement.Static
	if slices.Sort(ids); !fixed && !s.m.Groups {
		return s.search(ctx, plan.ResolvedKeys{IDs: ids})
	}
	for _, id := range ids {
		if fixed {
			err = s.consider(ctx, moveCandidate{id: id})
		} else {
			err = s.gather(ctx, plan.ResolvedKeys{Spans: []command.Span{command.GroupSpan(s.m.Table.ID, id)}, Home: true})
		}
		if err != nil {
			return err
		}
	}
	return s.askPolicy(ctx)
}

func (s *searcher) candidate(row []datum.Datum) (moveCandidate, error) {
	last := len(row) - 1
	c := moveCandidate{from: object.PartitionID(row[last].Int())}
	key := row[:last]
	if s.to != 0 && s.m.Groups || s.onlySelects {
		var err error
		c.id, err = plan.PlacementGroupID(s.m.Table, key)
		return c, err
	}
	if s.to == 0 {
		c.values = operator.Clone(row[:last])
		encoded, err := datum.AppendRowCancelable(s.st.Env.Interrupt, nil, c.values)
		if err != nil {
			return c, err
		}
		c.bytes = int64(len(encoded))
		key = make([]datum.Datum, len(s.m.Table.PrimaryKey))
		for i, column := range s.m.Table.PrimaryKey {
			key[i] = c.values[column]
		}
	}
	var err error
	c.id, err = plan.KeyOf(s.m.Table, key)
	c.bytes += int64(len(c.id))
	if s.m.Groups {
		c.id = s.m.Table.DirectoryID(c.id)
	}
	return c, err
}

// consider decides on an object's destination, or queues the object for the next policy call.
func (s *searcher) consider(ctx context.Context, c moveCandidate) error {
	if s.m.Groups {
		if _, known := s.groups[c.id]; known {
			return nil
		}
		if s.groups == nil {
			s.groups = make(map[object.ID]struct{})
		}
		if err := s.memory.Add(ctx, groupBytes+int64(len(c.id))); err != nil {
			return err
		}
		s.groups[c.id] = struct{}{}
	}
	switch {
	case s.to != 0, s.onlySelects:
		return s.decided(ctx, c, s.to, s.manualOrigin())
	case s.m.Table.Placement.Static:
		by := catalog.PlacementOrigin{User: s.st.User, Policy: s.m.Table.Placement.Policy, Reason: HomeReason(s.m.Table)}
		return s.decided(ctx, c, s.snap.Home(s.m.Table, c.id).Partition, by)
	}
	s.pending, s.pendingBytes = append(s.pending, c), s.pendingBytes+c.bytes
	if len(s.pending) < MaxBatch && s.pendingBytes < moveBytes {
		return nil
	}
	return s.askPolicy(ctx)
}

// askPolicy calls the placement policy for the pending objects.
func (s *searcher) askPolicy(ctx context.Context) error {
	if len(s.pending) == 0 {
		return nil
	}
	request := routing.PlacementRequest{Table: s.m.Table, Hint: s.st.Hint, Memory: &s.memory}
	for _, c := range s.pending {
		request.Rows = append(request.Rows, c.values)
		request.Homes = append(request.Homes, s.snap.Home(s.m.Table, c.id).Partition)
		request.Current = append(request.Current, c.from)
		request.Bytes = append(request.Bytes, c.bytes)
	}
	places, err := routing.ChoosePlaces(ctx, s.svc.deps.Catalog.Catalog, s.policy, request)
	if err != nil {
		return err
	}
	if places.Notice != "" {
		s.notice = places.Notice
	}
	asks := s.pending
	s.pending, s.pendingBytes = nil, 0
	for i, c := range asks {
		if err := s.decided(ctx, c, places.Partitions[i], places.Origin(s.st.User, i)); err != nil {
			return err
		}
	}
	return nil
}

// changesPins reports whether the statement pins or unpins objects. If so, it also affects objects that are already
// at the destination.
func (s *searcher) changesPins() bool { return s.m.Pin != catalog.KeepPins }

// manualOrigin returns the origin that is recorded for a move to an explicit partition.
func (s *searcher) manualOrigin() catalog.PlacementOrigin {
	return catalog.PlacementOrigin{User: s.st.User}
}
