package memcluster

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/server/node/adapters"
)

// Hook lets a test intervene in a call. It runs before the steps "lookup", "locate", "confirm", "assign",
// "refresh", "write", "read", "next", "install", "transact", "evaluate", "validate", "snapshot", "lock", "move",
// "place", "replace", "check", "policy" and "found". With the steps "written", "answered", "transacted" and
// "locked", it runs after a call has executed but before it returns. A read or an evaluation that takes row locks has
// the steps "lock" and "locked" too.
//
// If the hook returns an error, the call returns that error instead of its response. The hook runs with no lock held
// and may run concurrently for different partitions.
type Hook func(step string, p object.PartitionID) error

// SetHook installs a hook, or removes it if h is nil. It may be called at any time.
func (w *Cluster) SetHook(h Hook) { w.stepHook.Store(&h) }

func (w *Cluster) hook(step string, p object.PartitionID) error {
	if h := w.stepHook.Load(); h != nil && *h != nil && step != "" {
		return (*h)(step, p)
	}
	return nil
}

// hooked runs call between two steps. The second step may be empty.
func hooked[T any](w *Cluster, before, after string, p object.PartitionID, call func() (T, error)) (none T, _ error) {
	if err := w.hook(before, p); err != nil {
		return none, err
	}
	result, err := call()
	if err != nil {
		return result, err
	}
	if err := w.hook(after, p); err != nil {
		return none, err
	}
	return result, nil
}

// Write has the steps "write" and "written".
func (w *Cluster) Write(ctx context.Context, p object.PartitionID, cmd *command.Write) (*command.Result, error) {
	w.reached.add(p)
	return hooked(w, "write", "written", p, func() (*command.Result, error) {
		if r := w.withheld().reject(p, cmd.Table); r != nil {
			return &command.Result{Rejection: r}, nil
		}
		return w.Client.Write(ctx, p, cmd)
	})
}

// Read has the steps "read" and "answered".
func (w *Cluster) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	return w.read(ctx, w.Client, w.withheld, p, r)
}

// Evaluate has the step "evaluate".
func (w *Cluster) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	return w.evaluate(ctx, w.Client, w.withheld, p, e)
}

// ReadDirect declines if a test intervenes in calls, so that the read has the steps of Read.
func (w *Cluster) ReadDirect(ctx context.Context, p object.PartitionID, d *command.DirectRead) bool {
	w.reached.add(p)
	return !w.hasHook() && w.withheld().reject(p, d.Table) == nil && w.Client.ReadDirect(ctx, p, d)
}

// PinLocal declines if a test intervenes in calls or withholds any descriptor.
func (w *Cluster) PinLocal(ctx context.Context, p object.PartitionID) command.LocalState {
	if w.hasHook() || len(w.withheld()) > 0 {
		return nil
	}
	w.reached.add(p)
	return w.Client.PinLocal(ctx, p)
}

// EvaluateDirect declines in the same cases as ReadDirect.
func (w *Cluster) EvaluateDirect(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, command.LockGrant) {
	if w.hasHook() || w.withheld().reject(p, e.Write.Table) != nil {
		return nil, command.LockGrant{}
	}
	w.reached.add(p)
	w.countCompared(e.View.Checks)
	return w.Client.EvaluateDirect(ctx, p, e)
}

// Indirect declines all direct requests. A fake that overrides Read or Evaluate wraps it, so that it sees every request.
type Indirect struct{ txn.Partitions }

// ReadDirect implements routing.Partitions.
func (Indirect) ReadDirect(context.Context, object.PartitionID, *command.DirectRead) bool {
	return false
}

// PinLocal implements routing.Partitions.
func (Indirect) PinLocal(context.Context, object.PartitionID) command.LocalState { return nil }

// EvaluateDirect implements routing.Partitions.
func (Indirect) EvaluateDirect(context.Context, object.PartitionID, *command.EvaluateRequest) (*command.EvaluateResult, command.LockGrant) {
	return nil, command.LockGrant{}
}

func (w *Cluster) hasHook() bool {
	h := w.stepHook.Load()
	return h != nil && *h != nil
}

// reader is the latest state or a snapshot.
type reader interface {
	Read(context.Context, object.PartitionID, *command.Read) (*command.ReadChunk, error)
	Evaluate(context.Context, object.PartitionID, *command.EvaluateRequest) (*command.EvaluateResult, error)
}

func (w *Cluster) read(ctx context.Context, from reader, missing func() missingDescriptors, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	w.reached.add(p)
	return hooked(w, "read", "answered", p, func() (*command.ReadChunk, error) {
		if locked, err := w.lockAhead(ctx, p, r.View.Lock, r.Targets); err != nil {
			return nil, err
		} else if locked.Err != nil {
			return &command.ReadChunk{Err: locked.Err}, nil
		}
		if rejection := missing().reject(p, r.Table); rejection != nil {
			return &command.ReadChunk{Rejection: rejection}, nil
		}
		w.countCompared(r.View.Checks)
		small := *r
		small.ChunkBytes = w.ChunkBytes
		return from.Read(ctx, p, &small)
	})
}

func (w *Cluster) evaluate(ctx context.Context, from reader, missing func() missingDescriptors, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	w.reached.add(p)
	return hooked(w, "evaluate", "", p, func() (*command.EvaluateResult, error) {
		if locked, err := w.lockAhead(ctx, p, e.View.Lock, e.Write.Targets); err != nil {
			return nil, err
		} else if locked.Err != nil {
			return &command.EvaluateResult{Err: locked.Err}, nil
		}
		if r := missing().reject(p, e.Write.Table); r != nil {
			return &command.EvaluateResult{Rejection: r}, nil
		}
		w.countCompared(e.View.Checks)
		return from.Evaluate(ctx, p, e)
	})
}

// lockAhead takes the row locks of a read or an evaluation in a separate call, so that a hook can intervene between the
// two. It does nothing if there is no hook or l is nil.
func (w *Cluster) lockAhead(ctx context.Context, p object.PartitionID, l *command.LockRequest, targets []command.Target) (*command.LockResponse, error) {
	if l == nil || !w.hasHook() {
		return new(command.LockResponse), nil
	}
	named := *l
	named.IDs = slices.Clone(l.IDs)
	for i := range targets {
		named.IDs = append(named.IDs, targets[i].ID)
	}
	return w.Lock(ctx, p, &named)
}

// Next has the step "next".
func (w *Cluster) Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error) {
	return hooked(w, "next", "", p, func() (*command.ReadChunk, error) { return w.Client.Next(ctx, p, c) })
}

// Lock has the steps "lock" and "locked".
func (w *Cluster) Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	return hooked(w, "lock", "locked", p, func() (*command.LockResponse, error) { return w.Client.Lock(ctx, p, l) })
}

// Execute has the step "install".
func (w *Cluster) Execute(ctx context.Context, p object.PartitionID, body command.Body) (any, error) {
	return hooked(w, "install", "", p, func() (any, error) {
		if install, ok := body.(*command.InstallTable); ok {
			w.editMissing(func(m missingDescriptors) { delete(m, descriptor{p, install.Table.ID}) })
		}
		return w.Client.Execute(ctx, p, body)
	})
}

// Validate has the step "validate".
func (w *Cluster) Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	return hooked(w, "validate", "", p, func() (*command.ValidateResult, error) {
		if r := w.withheld().rejectPart(p, &v.Part); r != nil {
			return &command.ValidateResult{Vote: command.Vote{Rejection: r}}, nil
		}
		w.countCompared(&v.Part)
		return w.Client.Validate(ctx, p, v)
	})
}

// Transact has the steps "transact" and "transacted".
func (w *Cluster) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	return w.transact(t, func() ([]*command.Vote, error) { return w.Client.Transact(ctx, t) })
}

// AssignAndCreate has the step "found", followed by those of Transact.
func (w *Cluster) AssignAndCreate(ctx context.Context, assignments []catalog.LocationAssignment, t *command.Transaction) (version object.LocationVersion, _ []*command.Vote, _ error) {
	if err := w.hook("found", 0); err != nil {
		return 0, nil, err
	}
	votes, err := w.transact(t, func() (votes []*command.Vote, err error) {
		version, votes, err = adapters.AtomicCreator{Cache: w.Cache, Client: w.Client}.AssignAndCreate(ctx, assignments, t)
		if version != 0 {
			w.forgetStale(assignedIDs(assignments)...)
		}
		return votes, err
	})
	return version, votes, err
}

func (w *Cluster) transact(t *command.Transaction, commit func() ([]*command.Vote, error)) ([]*command.Vote, error) {
	return hooked(w, "transact", "transacted", 0, func() ([]*command.Vote, error) {
		if votes := w.withheld().rejectTransaction(t); votes != nil {
			return votes, nil
		}
		for i := range t.Parts {
			w.reached.add(t.Parts[i].Partition)
			w.countCompared(&t.Parts[i].Part)
		}
		return commit()
	})
}

func (w *Cluster) countCompared(part *command.TransactionPart) {
	if part != nil {
		w.compared.Add(int64(len(part.Effects)))
	}
}

// Compared returns the number of objects that the partitions were asked to validate.
func (w *Cluster) Compared() int { return int(w.compared.Load()) }

// LeadsLocally returns true for partitions with even IDs, so that the executor uses both ways of sending a request.
func (w *Cluster) LeadsLocally(p object.PartitionID) bool { return p%2 == 0 }

// Snapshot has the step "snapshot". The snapshot's methods have the same steps as those of w.
func (w *Cluster) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (routing.Snapshot, error) {
	return hooked(w, "snapshot", "", 0, func() (routing.Snapshot, error) {
		missing := w.withheld()
		s, err := w.Client.Snapshot(ctx, parts, tables...)
		if err != nil {
			return nil, err
		}
		w.snapshots.Add(1)
		return &snapshot{Snapshot: s, w: w, missing: func() missingDescriptors { return missing }}, nil
	})
}

// LeaderSnapshot equals Snapshot, because the only node leads all partitions.
func (w *Cluster) LeaderSnapshot(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
	return w.Snapshot(ctx, parts)
}

// Snapshots returns the number of open snapshots.
func (w *Cluster) Snapshots() int { return int(w.snapshots.Load()) }

type snapshot struct {
	routing.Snapshot
	w       *Cluster
	missing func() missingDescriptors // as of the snapshot
	closed  atomic.Bool
}

func (s *snapshot) Read(ctx context.Context, p object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	return s.w.read(ctx, s.Snapshot, s.missing, p, r)
}

func (s *snapshot) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	return s.w.evaluate(ctx, s.Snapshot, s.missing, p, e)
}

func (s *snapshot) Close() {
	s.Snapshot.Close()
	if !s.closed.Swap(true) {
		s.w.snapshots.Add(-1)
	}
}

// Move has the step "move".
func (w *Cluster) Move(ctx context.Context, r catalog.MoveRequest) ([]catalog.MoveResult, error) {
	w.reached.add(r.To)
	return hooked(w, "move", "", r.To, func() ([]catalog.MoveResult, error) {
		defer w.forgetStale(r.IDs...)
		return w.Cache.Move(ctx, r)
	})
}

// ChangePolicy has the step "policy".
func (w *Cluster) ChangePolicy(ctx context.Context, change catalog.PlacementPolicyChange) error {
	if err := w.hook("policy", 0); err != nil {
		return err
	}
	return w.Cache.ChangePolicy(ctx, change)
}
