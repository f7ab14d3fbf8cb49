package oracle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// memoryPartitions is a model of the partitions. It implements only the ownership rules described in DESIGN.md.
type memoryPartitions struct {
	mu  sync.Mutex
	all map[object.PartitionID]*memoryPartition
	// before and after are called before and after a command is executed. If one returns an error, Execute returns
	// that error.
	before, after func(p object.PartitionID, body command.Body) error
	maximum       int            // maximum number of objects per departure; 0 means no limit
	decisions     object.TableID // table of commit decisions, whose rows are really encoded
}

type memoryObject struct {
	row     string
	version object.LocationVersion
}

type memoryMarker struct {
	released bool
	version  object.LocationVersion
	to       object.PartitionID
}

type arrival struct {
	move object.LocationVersion
	id   object.ID
}

type memoryPartition struct {
	id       object.PartitionID
	objects  map[object.ID]memoryObject
	markers  map[object.ID]memoryMarker
	outgoing map[object.LocationVersion]*command.DepartResult // the value is nil after the move is cleaned up
	arrivals map[arrival]bool
	tables   map[object.TableID]*catalog.Table
	dropped  map[object.TableID]bool
	slots    map[object.HashSlot]bool
	floor    object.LocationVersion
	maximum  int
}

func newPartitions(n int) *memoryPartitions {
	m := &memoryPartitions{all: make(map[object.PartitionID]*memoryPartition)}
	for i := range n {
		p := object.PartitionID(i + 1)
		m.all[p] = &memoryPartition{
			id: p, objects: make(map[object.ID]memoryObject), markers: make(map[object.ID]memoryMarker),
			outgoing: make(map[object.LocationVersion]*command.DepartResult), arrivals: make(map[arrival]bool),
			tables: make(map[object.TableID]*catalog.Table), dropped: make(map[object.TableID]bool),
			slots: make(map[object.HashSlot]bool),
		}
	}
	return m
}

func (m *memoryPartitions) Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.before != nil {
		if err := m.before(p, body); err != nil {
			return nil, err
		}
	}
	m.all[p].maximum = m.maximum
	outcome := m.all[p].execute(body)
	if m.after != nil {
		if err := m.after(p, body); err != nil {
			return nil, err
		}
	}
	return outcome, nil
}

func (m *memoryPartitions) MoveInOneEntry(context.Context, object.PartitionID, *command.Depart) (*command.DepartResult, error) {
	return nil, nil
}

func (p *memoryPartition) execute(body command.Body) any {
	switch b := body.(type) {
	case *command.Depart:
		return p.depart(b)
	case *command.Arrive:
		return p.arrive(b)
	case *command.CleanUpMove:
		for _, move := range b.Moves {
			if _, known := p.outgoing[move]; known && !b.Arrived {
				p.outgoing[move] = nil
			}
		}
	case *command.InstallTable:
		if p.dropped[b.Table.ID] {
			return &command.Result{Rejection: &command.Rejection{Reason: command.SchemaOld}}
		}
		if old := p.tables[b.Table.ID]; old == nil || old.Version < b.Table.Version {
			p.tables[b.Table.ID] = b.Table
		}
	case *command.DropTable:
		p.dropped[b.Table] = true
		delete(p.tables, b.Table)
		maps.DeleteFunc(p.objects, func(id object.ID, _ memoryObject) bool { return id.Table() == b.Table })
		maps.DeleteFunc(p.markers, func(id object.ID, _ memoryMarker) bool { return id.Table() == b.Table })
	case *command.TableBatch:
		done := new(command.Result)
		for _, c := range b.Commands {
			if result, _ := p.execute(c).(*command.Result); result != nil && result.Rejection != nil {
				break
			}
			done.Affected++
		}
		return done
	case *command.InstallSlots:
		for _, s := range b.Slots {
			p.slots[s] = true
		}
	case *command.ForgetResults:
	case *command.RaiseVersionFloor:
		p.raise(b.Floor)
	case *command.Write: // only used to record a commit decision
		return p.create(b)
	default:
		panic(fmt.Sprintf("the model does not know %T", body))
	}
	return &command.Result{}
}

func (p *memoryPartition) create(w *command.Write) *command.Result {
	id := w.Targets[0].ID
	if t := p.tables[w.Table]; t == nil || !p.home(id) {
		return &command.Result{Rejection: &command.Rejection{Reason: command.SchemaOld}}
	}
	if _, exists := p.objects[id]; exists {
		return &command.Result{Err: pgerror.New(pgerror.UniqueViolation, "duplicate key")}
	}
	p.objects[id] = memoryObject{row: string(w.Targets[0].Row)}
	return &command.Result{Affected: 1}
}

func (p *memoryPartition) raise(floor object.LocationVersion) {
	if floor <= p.floor {
		return
	}
	p.floor = floor
	maps.DeleteFunc(p.outgoing, func(m object.LocationVersion, _ *command.DepartResult) bool { return m < floor })
	maps.DeleteFunc(p.arrivals, func(a arrival, _ bool) bool { return a.move < floor })
	maps.DeleteFunc(p.markers, func(id object.ID, m memoryMarker) bool { return m.version < floor && !p.home(id) })
}

func (p *memoryPartition) home(id object.ID) bool {
	t := p.tables[id.Table()]
	return t != nil && t.Placement.Static && p.slots[t.Slot(id)]
}

func (p *memoryPartition) depart(b *command.Depart) *command.DepartResult {
	if b.Move < p.floor {
		return &command.DepartResult{Rejection: &command.Rejection{Reason: command.Superseded}}
	}
	if first, known := p.outgoing[b.Move]; known {
		if first == nil {
			return &command.DepartResult{Rejection: &command.Rejection{Reason: command.Superseded}}
		}
		return first
	}
	answer := &command.DepartResult{Objects: make([]command.DepartedObject, len(b.Objects))}
	remaining := p.maximum
	for i, id := range b.Objects {
		o, present := p.objects[id]
		m, marked := p.markers[id]
		switch {
		case marked && m.version >= b.Move, present && o.version >= b.Move:
		case b.To == 0:
			if !present && p.home(id) {
				delete(p.markers, id)
				answer.Objects[i].Gone = true
			} else if !present {
				p.markers[id] = memoryMarker{released: true, version: b.Move}
				answer.Objects[i].Gone = true
			}
		case present && p.maximum > 0 && remaining == 0:
			answer.Objects[i].Deferred = true
		case present:
			remaining--
			delete(p.objects, id)
			p.markers[id] = memoryMarker{version: b.Move, to: b.To}
			answer.Objects[i] = command.DepartedObject{Gone: true, Row: []byte(o.row)}
		}
	}
	p.outgoing[b.Move] = answer
	return answer
}

func (p *memoryPartition) arrive(b *command.Arrive) *command.Result {
	if b.Move < p.floor {
		return &command.Result{Rejection: &command.Rejection{Reason: command.Superseded}}
	}
	for _, a := range b.Objects {
		if p.tables[a.ID.Table()] == nil && !p.dropped[a.ID.Table()] && !slices.ContainsFunc(slices.Collect(maps.Values(p.tables)), func(t *catalog.Table) bool { return t.Placement.Group.ID == a.ID.Table() }) {
			return &command.Result{Rejection: &command.Rejection{Reason: command.SchemaNew}}
		}
	}
	for _, a := range b.Objects {
		if p.arrivals[arrival{b.Move, a.ID}] || p.dropped[a.ID.Table()] {
			continue
		}
		p.arrivals[arrival{b.Move, a.ID}] = true
		if m, marked := p.markers[a.ID]; marked && m.version > b.Move {
			continue
		}
		if _, present := p.objects[a.ID]; present {
			continue
		}
		delete(p.markers, a.ID)
		if a.Row != nil {
			p.objects[a.ID] = memoryObject{row: string(a.Row), version: b.Move}
		}
	}
	return &command.Result{}
}

// owns reports whether the partition may execute a command on an object. If it may not, either awaited is true
// because the object has yet to arrive, or elsewhere is the location to redirect to. A zero location tells the
// sender to ask the oracle.
func (p *memoryPartition) owns(t command.Target) (ok, awaited bool, elsewhere object.Location) {
	if _, holds := p.objects[t.ID]; holds {
		return true, false, object.Location{}
	}
	m, marked := p.markers[t.ID]
	switch {
	case marked && t.Version <= m.version:
		if m.released {
			return false, false, object.Location{}
		}
		return false, false, object.Location{Partition: m.to, Version: m.version}
	case t.Version == 0:
		return p.home(t.ID), false, object.Location{}
	case t.Version < p.floor:
		return p.home(t.ID), false, object.Location{}
	case t.Arriving && !p.arrivals[arrival{t.Version, t.ID}]:
		return false, true, object.Location{}
	}
	return true, false, object.Location{}
}

// install installs a table on all partitions, as the oracle does when it creates one.
func (m *memoryPartitions) install(t *catalog.Table) {
	for _, p := range m.all {
		p.execute(&command.InstallTable{Table: t})
	}
}

// put stores an object in a partition without checking ownership.
func (m *memoryPartitions) put(p object.PartitionID, id object.ID, row string, version object.LocationVersion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all[p].objects[id] = memoryObject{row: row, version: version}
}

// owns calls memoryPartition.owns under the lock, so it is safe while an oracle is running.
func (m *memoryPartitions) owns(p object.PartitionID, t command.Target) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	ok, _, _ := m.all[p].owns(t)
	return ok
}

// dropped reports whether all partitions have dropped the table.
func (m *memoryPartitions) dropped(table object.TableID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.all {
		if !p.dropped[table] {
			return false
		}
	}
	return true
}

// copies returns the partitions that hold an object, sorted.
func (m *memoryPartitions) copies(id object.ID) []object.PartitionID {
	m.mu.Lock()
	defer m.mu.Unlock()
	var list []object.PartitionID
	for _, p := range slices.Sorted(maps.Keys(m.all)) {
		if _, holds := m.all[p].objects[id]; holds {
			list = append(list, p)
		}
	}
	return list
}

// inTransit reports whether the only copy of an object has departed from its source and has not arrived yet.
func (m *memoryPartitions) inTransit(id object.ID) bool {
	for _, p := range m.all {
		if k, marked := p.markers[id]; marked && !k.released {
			if d := p.outgoing[k.version]; d != nil && !m.all[k.to].arrivals[arrival{k.version, id}] {
				return true
			}
		}
	}
	return false
}

// Read serves the two kinds of read that the oracle's driver makes: point reads without a pushed-down expression,
// and whole-table scans. Each row has the key and the text, separated by a vertical bar.
func (m *memoryPartitions) Read(_ context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	part := m.all[p]
	if t := part.tables[r.Table]; t == nil || t.Version < r.Schema {
		return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.SchemaNew}}, nil
	} else if t.Version > r.Schema {
		return &command.ReadChunk{Rejection: &command.Rejection{Reason: command.SchemaOld}}, nil
	}
	program, err := command.DecodePushdownExpr(r.PushdownExpr)
	if err != nil {
		return nil, err
	}
	chunk := &command.ReadChunk{}
	for i, t := range r.Targets {
		ok, _, elsewhere := part.owns(t)
		if !ok {
			if chunk.Rejection == nil {
				chunk.Rejection = &command.Rejection{Reason: command.WrongPartition}
			}
			chunk.Rejection.Objects = append(chunk.Rejection.Objects, command.Redirect{ID: t.ID, Location: elsewhere})
		} else if _, holds := part.objects[t.ID]; !holds {
			chunk.Absent = append(chunk.Absent, i)
		}
	}
	for _, s := range r.Spans {
		for _, id := range slices.Sorted(maps.Keys(part.objects)) {
			if id < s.Start || id >= s.End {
				continue
			}
			row := part.objects[id].row
			if r.Table == m.decisions {
				values := make([]datum.Datum, 2)
				if err := datum.DecodeRow([]byte(row), values, nil, make([]datum.Datum, 2)); err != nil {
					return nil, err
				}
				chunk.Rows = append(chunk.Rows, datum.AppendTuple(nil, values[1:]))
				continue
			}
			if strings.HasPrefix(row, "divide") && program.Filter != nil {
				return &command.ReadChunk{Err: pgerror.New(pgerror.DivisionByZero, "division by zero")}, nil
			}
			if program.Filter != nil && row != "" {
				continue // in this model, every filter selects NULL, which is an empty row
			}
			values, err := datum.DecodeKey([]byte(id.Key()), []datum.Type{datum.Int8})
			if err != nil {
				return nil, err
			}
			chunk.Rows = append(chunk.Rows, datum.AppendTuple(nil, values))
		}
	}
	return chunk, nil
}

func (m *memoryPartitions) Next(context.Context, object.PartitionID, command.Cursor) (*command.ReadChunk, error) {
	return nil, pgerror.New(pgerror.SerializationFailure, "the model has no cursors")
}

func (m *memoryPartitions) ReadChanges(context.Context, object.PartitionID, *command.ChangeRequest) (*command.ChangePage, error) {
	return nil, errors.New("partitions in memory have no change log")
}

func (m *memoryPartitions) CloseCursor(object.PartitionID, command.Cursor) {}
