package executetest

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// snapshot is the state of some partitions at one instant.
type snapshot struct {
	w      *FakeCluster
	parts  map[object.PartitionID]*partition
	closed bool
}

// Snapshot copies the given partitions. An object in transit appears in its source partition.
func (w *FakeCluster) Snapshot(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
	if err := w.hook("snapshot", 0); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &snapshot{w: w, parts: make(map[object.PartitionID]*partition)}
	for _, id := range parts {
		p := w.partition(id).clone()
		for id, t := range w.transit {
			if t.from == p.id {
				p.outgoing = true
				delete(p.departed, id)
				p.objects[id] = storedObject{row: t.row, version: t.version, revision: t.revision}
			}
		}
		s.parts[id] = p
	}
	w.snapshots++
	return s, nil
}

// Read reads from the snapshot.
func (s *snapshot) Read(ctx context.Context, id object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	if err := s.w.hook("read", id); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.w.mu.Lock()
	chunk := s.w.read(s.w.partition(id), s.parts[id], r)
	s.w.mu.Unlock()
	if err := s.w.hook("answered", id); err != nil {
		return nil, err
	}
	return chunk, nil
}

// Evaluate computes the effects of a write against the snapshot without applying them.
func (s *snapshot) Evaluate(ctx context.Context, id object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	if err := s.w.hook("evaluate", id); err != nil {
		return nil, err
	}
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	return s.w.evaluate(s.parts[id], e), ctx.Err()
}

// KeepAlive does nothing, because a fake snapshot lives until Close.
func (s *snapshot) KeepAlive(time.Duration) {}

// Layout returns 0, because the partitions never split.
func (s *snapshot) Layout() object.PartitionID { return 0 }

// Close releases the snapshot.
func (s *snapshot) Close() {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	if !s.closed {
		s.closed = true
		s.w.snapshots--
	}
}

// Snapshots returns the number of open snapshots.
func (w *FakeCluster) Snapshots() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.snapshots
}
