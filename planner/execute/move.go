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

// moveSearch finds the objects that a MOVE means, and decides where each should live. A mover has them moved,
// a dryRun counts them.
type moveSearch struct {
	e    *Execution
	m    *plan.Move
	snap *catalog.Snapshot
	to   object.PartitionID // 0: where the policy wants it
	// policy asks the table's policy, and decided is told where each object should live.
	policy  func(context.Context, PlaceRequest) (Places, error)
	decided func(ctx context.Context, c candidate, to object.PartitionID, by catalog.Origin) error

	notice string // why the fall-back has chosen
	// groups are those that were found, where groups are moved.
	groups map[object.ID]struct{}
	memory memory.Hold // of groups, of rows that were read by their keys, and of what the policy is told
	asks   []candidate // waiting for the policy
	asked  int64       // bytes of these
}

const (
	// moveBytes is from how many bytes on a batch of MaxMoveBatch ends early: of the rows that a policy is asked about, and of the ids
	// that the oracle is told.
	moveBytes = 1 << 20
	// groupBytes is what it takes to remember a group, beside its id.
	groupBytes = 48
)

// candidate is an object that the statement means.
type candidate struct {
	id     object.ID
	from   object.PartitionID
	values []datum.Datum // of the table's columns; only for policies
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
			WithHint("SELECT partition FROM ssmr.partitions lists them.")
	}
	return s, nil
}

// resolve returns which objects the statement means. Where it names them and their destination, they need not be
// read: they are decided then, and that is all.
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

// search reads the objects that the statement means, and decides about all.
func (s *moveSearch) search(ctx context.Context, objects plan.Objects) error {
	if err := s.gather(ctx, objects); err != nil {
		return err
	}
	return s.ask(ctx)
}

// gather is search, but for objects that wait for the policy.
func (s *moveSearch) gather(ctx context.Context, objects plan.Objects) error {
	input, err := s.open(objects)
	if err != nil {
		return err
	}
	defer input.Close()
	for {
		row, ok, err := input.Next(ctx)
		s.e.leaveInstant() // all partitions have begun; who searches again wants to see what has been moved
		if !ok {
			return err
		}
		c, err := s.candidate(row)
		if err != nil {
			return err
		}
		if err := s.consider(ctx, c); err != nil || s.m.Groups && objects.Home { // the first row speaks for its group
			return err
		}
	}
}

// reconsider decides anew about objects, or groups, that were locked. Where a policy decides they are read again: the
// holder of the lock may have changed what its answer rests on.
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

// open reads the program's rows, each with the partition that it came from
// behind it.
func (s *moveSearch) open(objects plan.Objects) (operator.Rows, error) {
	p := s.m.Program.Program
	t := s.m.Table
	p.Project = append(append([]expr.Expr(nil), p.Project...), expr.NewColumn(len(t.Columns)+catalog.PartitionColumn,
		catalog.SystemColumns[catalog.PartitionColumn].Type, catalog.SystemColumns[catalog.PartitionColumn].Name))
	read := command.Read{
		Table: t.ID, Schema: t.Version, Program: command.EncodeProgram(&p),
		Context: s.e.context(&s.m.Program), Limit: -1, ChunkBytes: s.e.x.cfg.ChunkBytes,
	}
	if s.e.snapshot != nil { // that of its subqueries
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
		if id != s.to || s.repins() { // what is there needs no move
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

// consider decides where an object is to go, or leaves it until the policy is
// asked.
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

// ask asks the policy about the objects that wait for it.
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

// repins reports whether the statement means also objects that are where it moves them
// to: they are to be pinned, or not to be from now on.
func (s *moveSearch) repins() bool { return s.m.Pin != catalog.KeepPins }

// byHand is the origin of what a user moves.
func (s *moveSearch) byHand() catalog.Origin { return catalog.Origin{User: s.e.settings.user()} }
