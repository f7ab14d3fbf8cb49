package memcluster

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/oracle/state"
)

// pausedMove is a move that waits between Depart and Arrive.
type pausedMove struct {
	version  object.LocationVersion
	departed chan struct{} // receives a value when the object has left its source
	resume   chan struct{} // closed by Arrive
}

// Depart starts to move an object or its placement group, as another node would, and pauses the move after the object
// has left its partition. It reports whether the object has left. An object stays if it is locked, absent, in transit or
// already at the destination.
func (w *Cluster) Depart(id object.ID, to object.PartitionID) bool {
	w.keepCached(id)
	begin := &state.BeginMoves{To: to, IDs: []object.ID{w.directoryID(id)}, At: time.Now().UnixMicro()}
	if w.Pinned(id) {
		begin.Pin = catalog.Pin
	}
	w.mu.Lock() // the driver must find the move in w.paused
	begun, _ := w.propose(begin).([]state.BeginMoveResult)
	if len(begun) == 0 || !begun[0].Begun {
		w.mu.Unlock()
		return false
	}
	m := &pausedMove{version: begun[0].Move, departed: make(chan struct{}, 1), resume: make(chan struct{})}
	w.paused[begin.IDs[0]] = m
	w.mu.Unlock()
	for {
		changed := w.oracle.Changed()
		if !w.oracle.BatchInFlight(m.version) {
			w.Arrive(id)
			return false
		}
		select {
		case <-m.departed:
			return true
		case <-changed:
		}
	}
}

// Arrive completes the move that Depart has paused, if there is one. The node's cache does not learn of the move.
func (w *Cluster) Arrive(id object.ID) {
	entry := w.directoryID(id)
	w.mu.Lock()
	m := w.paused[entry]
	delete(w.paused, entry)
	w.mu.Unlock()
	if m != nil {
		close(m.resume)
		w.awaitBatches(func(b state.MoveBatch) bool { return b.Move == m.version })
	}
}

// pausingPartitions is the oracle's client of the partitions. It delays the arrivals of paused moves.
type pausingPartitions struct {
	oracle.Partitions
	w *Cluster
}

func (c pausingPartitions) pausedMove(version object.LocationVersion) *pausedMove {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	for _, m := range c.w.paused {
		if m.version == version {
			return m
		}
	}
	return nil
}

func (c pausingPartitions) Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	if arrive, ok := body.(*command.Arrive); ok {
		if m := c.pausedMove(arrive.Move); m != nil {
			m.departed <- struct{}{}
			select {
			case <-m.resume:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
	return c.Partitions.Execute(ctx, p, body)
}

func (c pausingPartitions) MoveInOneEntry(ctx context.Context, from object.PartitionID, depart *command.Depart) (*command.DepartResult, error) {
	if c.pausedMove(depart.Move) != nil {
		return nil, nil
	}
	return c.Partitions.MoveInOneEntry(ctx, from, depart)
}

// Release queues IDs until Sweep is called.
func (w *Cluster) Release(ids []object.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.released = append(w.released, ids...)
}

// Sweep has the oracle remove the directory entries of the released IDs that have no object, and returns their number.
// The node's cache does not learn of it.
func (w *Cluster) Sweep() int {
	w.mu.Lock()
	ids := w.released
	w.released = nil
	w.mu.Unlock()
	absent := func(id object.ID) bool { return w.Directory(id).IsZero() }
	ids = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), absent)
	for batch := range slices.Chunk(ids, state.MaxBatchObjects) {
		var release state.BeginReleases
		for _, id := range batch {
			w.keepCached(id)
			release.IDs = append(release.IDs, w.directoryID(id))
		}
		w.propose(&release)
		w.awaitBatches(func(b state.MoveBatch) bool { return b.Release })
	}
	return len(slices.DeleteFunc(ids, func(id object.ID) bool { return !absent(id) }))
}

// RaiseVersionFloor makes the partitions forget which IDs were released, as they eventually do on their own.
func (w *Cluster) RaiseVersionFloor() {
	w.propose(&state.RaiseFloor{})
	for _, p := range w.partitionIDs {
		_, err := w.Client.Execute(context.Background(), p, &command.RaiseVersionFloor{Floor: w.oracle.Floor()})
		w.check(err)
	}
}

// propose executes a command of the oracle and returns its result.
func (w *Cluster) propose(c state.Command) any {
	result, err := w.log.Propose(context.Background(), state.EncodeCommand(c))
	w.check(err)
	return result
}

// awaitBatches waits until the oracle has finished the matching moves or releases.
func (w *Cluster) awaitBatches(match func(state.MoveBatch) bool) {
	for {
		changed := w.oracle.Changed()
		if !slices.ContainsFunc(w.oracle.Work().Batches, match) {
			break
		}
		<-changed
	}
	// Work reflects a log entry before the directory does. This empty command returns after that entry is stored.
	w.propose(&state.BeginReleases{})
}
