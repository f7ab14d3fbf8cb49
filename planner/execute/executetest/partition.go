package executetest

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// partition is the state of one partition. It is guarded by FakeCluster.mu.
type partition struct {
	id      object.PartitionID
	applied uint64
	objects map[object.ID]storedObject
	// arrived holds the location versions of the moves that have arrived here.
	arrived map[object.LocationVersion]bool
	// departed maps each id that left to its new location. The location has no partition if the id was released.
	departed   map[object.ID]object.Location
	tables     map[object.TableID]*catalog.Table
	dropped    map[object.TableID]bool
	cursors    map[uint64][]*command.ReadChunk
	lastCursor uint64 // the last cursor id issued
	// pastStates holds copies of the partition's earlier states, keyed by applied index. The copies have no
	// pastStates of their own. outgoing is true in a snapshot that includes objects in transit to another partition.
	pastStates map[uint64]*partition
	outgoing   bool
	// overlayIDs are the objects in a read's overlay, which the partition treats as its own.
	overlayIDs map[object.ID]bool
}

type storedObject struct {
	row      []byte
	version  object.LocationVersion
	revision object.Revision
}

func newPartition(id object.PartitionID) *partition {
	return &partition{
		id: id, objects: make(map[object.ID]storedObject), departed: make(map[object.ID]object.Location),
		tables: make(map[object.TableID]*catalog.Table), dropped: make(map[object.TableID]bool),
		cursors: make(map[uint64][]*command.ReadChunk), arrived: make(map[object.LocationVersion]bool),
	}
}

func (p *partition) count(t object.TableID) int {
	n := 0
	for id := range p.objects {
		if id.Table() == t {
			n++
		}
	}
	return n
}

// checkSchema returns the table's descriptor, or a rejection if the command was planned against another version.
func (p *partition) checkSchema(t object.TableID, v object.SchemaVersion) (*catalog.Table, *command.Rejection) {
	if p.dropped[t] {
		return nil, &command.Rejection{Reason: command.SchemaOld}
	}
	have := p.tables[t]
	switch {
	case have == nil:
		return nil, &command.Rejection{Reason: command.SchemaNew}
	case have.Version < v:
		return nil, &command.Rejection{Reason: command.SchemaNew, Schema: have.Version}
	case have.Version > v:
		return nil, &command.Rejection{Reason: command.SchemaOld, Schema: have.Version}
	}
	return have, nil
}

// owns returns a zero reason if the partition may execute commands on target. Otherwise it returns the reason for
// the rejection and the object's location, if known.
func (w *FakeCluster) owns(p *partition, t *catalog.Table, target *command.Target) (command.RejectionReason, object.Location) {
	if _, ok := p.objects[target.ID]; ok || p.overlayIDs[target.ID] {
		return 0, object.Location{}
	}
	if reason, where := w.ownsAbsent(p, t, target); reason != 0 {
		return reason, where
	}
	if target.MaybeStale {
		return command.WrongPartition, object.Location{}
	}
	return 0, object.Location{}
}

// ownsAbsent implements owns for an id that has no object in the partition.
func (w *FakeCluster) ownsAbsent(p *partition, t *catalog.Table, target *command.Target) (command.RejectionReason, object.Location) {
	marker, left := p.departed[target.ID]
	if tr, moving := w.transit[target.ID]; moving && tr.to == p.id && target.Arriving && target.Version == tr.version {
		return command.NotArrived, object.Location{}
	}
	switch {
	case left && target.Version <= marker.Version:
		if marker.Partition == 0 && t.Placement.Static && w.home(t, target.ID) == p.id {
			return 0, object.Location{} // the id has reverted to its home partition
		}
		if marker.Partition == 0 {
			marker.Version = 0
		}
		return command.WrongPartition, marker
	case t.Placement.Static && w.home(t, target.ID) == p.id:
		return 0, object.Location{}
	case target.Version == 0:
		return command.WrongPartition, object.Location{}
	case (target.Arriving || t.Placement.Static) && !p.arrived[target.Version]:
		return command.NotArrived, object.Location{} // the location comes from a move that has not arrived
	}
	return 0, object.Location{}
}

// checkHome handles a command that expects p to be the home partition of all objects in spans and to store them all.
// It returns a rejection if p is not their home or if some of the objects have moved away.
func (w *FakeCluster) checkHome(p *partition, t *catalog.Table, spans []command.Span) *command.Rejection {
	for _, s := range spans {
		if !t.Placement.Static || w.home(t, s.Start) != p.id {
			return &command.Rejection{Reason: command.WrongPartition}
		}
		for id, where := range p.departed {
			if id >= s.Start && id < s.End && where.Partition != 0 {
				return &command.Rejection{Reason: command.WrongPartition}
			}
		}
	}
	return nil
}

func (w *FakeCluster) home(t *catalog.Table, id object.ID) object.PartitionID {
	return w.catalog.Home(t, id).Partition
}

// checkOwnership returns a rejection unless the partition owns all targets.
func (w *FakeCluster) checkOwnership(p *partition, t *catalog.Table, targets []command.Target) *command.Rejection {
	var r *command.Rejection
	for i := range targets {
		reason, where := w.owns(p, t, &targets[i])
		switch reason {
		case command.NotArrived:
			return &command.Rejection{Reason: command.NotArrived}
		case command.WrongPartition:
			if r == nil {
				r = &command.Rejection{Reason: command.WrongPartition}
			}
			r.Objects = append(r.Objects, command.Redirect{ID: targets[i].ID, Location: where})
		}
	}
	return r
}

// Write executes a command.
func (w *FakeCluster) Write(ctx context.Context, id object.PartitionID, cmd *command.Write) (*command.Result, error) {
	if err := w.hook("write", id); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, pgerror.New(pgerror.SerializationFailure, "not sent")
	}
	passed, err := w.awaitWriteLocks(ctx, object.TransactionID{}, []*command.Write{cmd}, nil)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	result := w.write(w.partition(id), cmd)
	w.mu.Unlock()
	passed()
	if err := w.hook("written", id); err != nil {
		return nil, err
	}
	return result, nil
}

// Read starts a read and returns its first chunk.
func (w *FakeCluster) Read(ctx context.Context, id object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	if err := w.hook("read", id); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	locked, err := w.lockTargets(ctx, id, r.View.Lock, r.Targets)
	if err != nil {
		return nil, err
	}
	if locked.Err != nil {
		return &command.ReadChunk{Err: locked.Err}, nil
	}
	w.mu.Lock()
	p := w.partition(id)
	chunk := w.read(p, p, r)
	chunk.Grant = locked.Grant
	w.mu.Unlock()
	if err := w.hook("answered", id); err != nil {
		return nil, err
	}
	return chunk, nil
}

// Next returns the next chunk of a read.
func (w *FakeCluster) Next(ctx context.Context, id object.PartitionID, c command.Cursor) (*command.ReadChunk, error) {
	if err := w.hook("next", id); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.partition(id)
	chunks := p.cursors[c.ID]
	if len(chunks) == 0 {
		return nil, pgerror.New(pgerror.SerializationFailure, "the read was interrupted")
	}
	chunk := chunks[0]
	if p.cursors[c.ID] = chunks[1:]; len(chunks) == 1 {
		delete(p.cursors, c.ID)
	} else {
		chunk.Cursor = c
	}
	return chunk, nil
}

// CloseCursor ends a read.
func (w *FakeCluster) CloseCursor(id object.PartitionID, c command.Cursor) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.partition(id).cursors, c.ID)
}

// Cursors returns the number of open cursors.
func (w *FakeCluster) Cursors() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, p := range w.partitions {
		n += len(p.cursors)
	}
	return n
}

// Execute handles command.InstallTable and ignores all other commands.
func (w *FakeCluster) Execute(ctx context.Context, id object.PartitionID, body command.Body) (any, error) {
	if err := w.hook("install", id); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.partition(id)
	if in, ok := body.(*command.InstallTable); ok && !p.dropped[in.Table.ID] {
		if have := p.tables[in.Table.ID]; have == nil || have.Version < in.Table.Version {
			p.applied++
			p.tables[in.Table.ID] = in.Table
		}
	}
	return nil, ctx.Err()
}
