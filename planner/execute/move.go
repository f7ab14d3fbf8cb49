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

// moveSearch finds the objects that a MOVE selects and decides on a destination for each. A batchMover then moves
// them, or a moveDryRun counts them.
type moveSearch struct {
	e    *Execution
	m    *plan.Move
	snap *catalog.Snapshot
	to   object.PartitionID // the destination; 0 if the placement policy decides
	// policy calls the table's placement policy. decided is called with each object and its destination.
	policy  func(context.Context, PlaceRequest) (Places, error)
	decided func(ctx context.Context, c candidate, to object.PartitionID, by catalog.Origin) error

	notice string // why the fallback policy was used; empty if it was not
	// groups holds the placement groups found so far, if the statement moves whole groups.
	groups map[object.ID]struct{}
	memory memory.Hold // memory of groups, rows read by key, and policy requests
	asks   []candidate // objects waiting for the next policy call
	asked  int64       // total size of pending
}

const (
	// moveBytes is the size at which a batch ends before it reaches MaxMoveBatch objects. It applies to the rows
	// sent to a policy and to the ids sent to the oracle.
	moveBytes = 1 << 20
	// groupBytes is the memory needed to remember a placement group, excluding its id.
	groupBytes = 48
)

// moveCandidate is an object that a MOVE statement has selected.
type candidate struct {
	id     object.ID
	from   object.PartitionID
	values []datum.Datum // the row's columns; set only if a policy decides
	bytes  int64
}

// move executes MOVE.
func (e *Execution) move(ctx context.Context, m *plan.Move) error {
	search, err := e.newMoveSearch(m)
	if err != nil {
		return err
	}
	defer search.memory.Release()
	sum := &moveSum{}
	mv := newMover(search, sum)
	mv.waits = true
	err = mv.run(ctx, sum)
	for _, other := range m.Others {
		if search.m = other; err == nil {
			err = mv.run(ctx, sum)
		}
	}
	e.affected = sum.moved
	if err := sum.ended(err); err != nil {
		return err
	}
	if search.notice != "" {
		e.warnOfFallback(m.Table, search.notice)
	}
	sum.tell(e.settings)
	return nil
}

func (e *Execution) newMoveSearch(m *plan.Move) (*moveSearch, error) {
	s := &moveSearch{e: e, m: m, snap: e.x.deps.Catalog.Catalog(), policy: e.x.deps.Policies.Place}
	s.memory.Account = e.held.Account
	if len(s.snap.Partitions) == 0 {
		return nil, errNotFormed()
	}
	if m.Partition == nil {
		return s, nil
	}
	v, err := m.Partition.Eval(&e.env)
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

// resolve returns the ids or key ranges that the statement selects. If the statement gives both the exact objects
// and their destination, they need not be read. resolve then processes them itself and sets all to true.
func (s *moveSearch) resolve(ctx context.Context) (objects plan.Objects, all bool, err error) {
	if objects, err = s.m.Access.Resolve(&s.e.env); err != nil {
		return objects, false, err
	}
	s.e.facts.resolved(len(objects.IDs), len(objects.Spans))
	if s.to == 0 || s.m.Program.Filter != nil {
		return objects, false, nil
	}
	ids := objects.IDs
	if objects.Spans != nil {
		if !s.m.Groups || !objects.Home {
			return objects, false, nil
		}
		ids = []object.ID{objects.Spans[0].Start}
	}
	s.e.leaveInstant()
	for _, id := range ids {
		if s.m.Groups {
			id = s.m.Table.DirectoryID(id)
		}
		if err := s.consider(ctx, candidate{id: id}); err != nil {
			return objects, false, err
		}
	}
	return objects, true, nil
}

// search reads the selected objects and decides on a destination for each.
func (s *moveSearch) search(ctx context.Context, objects plan.Objects) error {
	if err := s.gather(ctx, objects); err != nil {
		return err
	}
	return s.ask(ctx)
}

// gather is like search, but leaves the last objects in pending instead of calling the policy for them.
func (s *moveSearch) gather(ctx context.Context, objects plan.Objects) error {
	input, err := s.open(objects)
	if err != nil {
		return err
	}
	defer input.Close()
	for {
		row, ok, err := input.Next(ctx)
		s.e.leaveInstant() // the scan has started; a repeated search must see the completed moves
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
func (s *moveSearch) reconsider(ctx context.Context, ids []object.ID) (err error) {
	fixed := s.to != 0 || s.m.Table.Placement.Static
	if slices.Sort(ids); !fixed && !s.m.Groups {
		return s.search(ctx, plan.Objects{IDs: ids})
	}
	for _, id := range ids {
		if fixed {
			err = s.consider(ctx, candidate{id: id})
		} else {
			err = s.gather(ctx, plan.Objects{Spans: []command.Span{command.GroupSpan(s.m.Table.ID, id)}, Home: true})
		}
		if err != nil {
			return err
		}
	}
	return s.ask(ctx)
}

// open reads the selected rows, each followed by a column with its current partition.
func (s *moveSearch) open(objects plan.Objects) (operator.Rows, error) {
	p := s.m.Program.Program
	t := s.m.Table
	p.Project = append(append([]expr.Expr(nil), p.Project...), expr.NewColumn(len(t.Columns)+catalog.PartitionColumn,
		catalog.SystemColumns[catalog.PartitionColumn].Type, catalog.SystemColumns[catalog.PartitionColumn].Name))
	read := command.Read{
		Table: t.ID, Schema: t.Version, Program: command.EncodeProgram(&p),
		Context: s.e.context(&s.m.Program), Limit: -1, ChunkBytes: s.e.x.cfg.ChunkBytes,
	}
	if s.e.snapshot != nil { // read the same snapshot as the subqueries
		objects = s.e.inSnapshot(t, objects)
	}
	if objects.Spans == nil {
		if len(objects.IDs) == 0 {
			return operator.None{}, nil
		}
		r := &keyRows{read: read, width: len(p.Project), held: &s.memory}
		if err := r.begin(s.e.env.Interrupt, s.e.x, s.e.facts, nil, t, objects.IDs); err != nil {
			return nil, err
		}
		return r, nil
	}
	read.Spans = objects.Spans
	var parts []object.PartitionID
	for i := range s.snap.Partitions {
		id := s.snap.Partitions[i].ID
		if s.e.snapshot != nil && !slices.Contains(s.e.snapshot.parts, id) {
			continue
		}
		if id != s.to || s.repins() { // objects at the destination need no move
			parts = append(parts, id)
		}
	}
	s.e.facts.takesPart(parts)
	scan := s.e.scan(t, read, len(p.Project), nil, parts)
	scan.from(s.e.snapshot)
	return scan, nil
}

func (s *moveSearch) candidate(row []datum.Datum) (candidate, error) {
	last := len(row) - 1
	c := candidate{from: object.PartitionID(row[last].Int())}
	key := row[:last]
	if s.to != 0 && s.m.Groups {
		var err error
		c.id, err = plan.GroupOf(s.m.Table, key)
		return c, err
	}
	if s.to == 0 {
		c.values = operator.Clone(row[:last])
		encoded, err := datum.AppendRowLong(s.e.env.Interrupt, nil, c.values)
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
func (s *moveSearch) consider(ctx context.Context, c candidate) error {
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
	case s.to != 0:
		return s.decided(ctx, c, s.to, s.byHand())
	case s.m.Table.Placement.Static:
		by := catalog.Origin{User: s.e.settings.user(), Policy: s.m.Table.Placement.Policy, Reason: HomeReason}
		return s.decided(ctx, c, s.snap.Home(s.m.Table, c.id).Partition, by)
	}
	s.asks, s.asked = append(s.asks, c), s.asked+c.bytes
	if len(s.asks) < MaxMoveBatch && s.asked < moveBytes {
		return nil
	}
	return s.ask(ctx)
}

// askPolicy calls the placement policy for the pending objects.
func (s *moveSearch) ask(ctx context.Context) error {
	if len(s.asks) == 0 {
		return nil
	}
	request := PlaceRequest{Table: s.m.Table, Hint: s.e.settings.Hint, Memory: &s.memory}
	for _, c := range s.asks {
		request.Rows = append(request.Rows, c.values)
		request.Homes = append(request.Homes, s.snap.Home(s.m.Table, c.id).Partition)
		request.Current = append(request.Current, c.from)
		request.Bytes = append(request.Bytes, c.bytes)
	}
	places, err := choosePlaces(ctx, s.snap, s.policy, request)
	if err != nil {
		return err
	}
	if places.Notice != "" {
		s.notice = places.Notice
	}
	asks := s.asks
	s.asks, s.asked = nil, 0
	for i, c := range asks {
		if err := s.decided(ctx, c, places.Partitions[i], places.origin(s.e.settings.user(), i)); err != nil {
			return err
		}
	}
	return nil
}

// changesPins reports whether the statement pins or unpins objects. If so, it also affects objects that are already
// at the destination.
func (s *moveSearch) repins() bool { return s.m.Pin != catalog.KeepPins }

// manualOrigin returns the origin that is recorded for a move to an explicit partition.
func (s *moveSearch) byHand() catalog.Origin { return catalog.Origin{User: s.e.settings.user()} }
