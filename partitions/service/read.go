package service

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// Read implements rpc.Service.
func (s *Service) Read(ctx context.Context, from object.NodeID, p object.PartitionID, q *command.Read, following bool) (*command.ReadChunk, error) {
	if q.View.Pin != (command.SnapshotPin{}) {
		return s.readPinned(ctx, p, q)
	}
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if !following && q.MaxStaleness == 0 {
		r.origins.Record(from)
	}
	read := r.read
	if q.View.Lock != nil {
		read = func(ctx context.Context, q *command.Read, _ bool) (*command.ReadChunk, *reads.Query, error) {
			return r.readLocked(ctx, q)
		}
	}
	chunk, query, err := read(ctx, q, following)
	if errors.Is(err, replication.ErrStale) {
		return nil, errors.Join(err, r.notLeader())
	}
	if err != nil || query == nil {
		return chunk, err
	}
	return s.attachCursor(ctx, p, chunk, query)
}

// attachCursor registers a cursor for the rest of query and stores its ID in chunk.
func (s *Service) attachCursor(ctx context.Context, p object.PartitionID, chunk *command.ReadChunk, query *reads.Query) (_ *command.ReadChunk, err error) {
	if chunk.Cursor, err = s.cursors.add(ctx, p, query, s.cfg.Clock.Now()); err != nil {
		return nil, err
	}
	return chunk, nil
}

// Next implements rpc.Service.
func (s *Service) Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error) {
	chunk, err := s.cursors.next(ctx, p, c, s.cfg.Clock)
	return chunk, s.wrapStorageError(ctx, p, err, rpc.CursorLostError)
}

// CloseCursor implements rpc.Service.
func (s *Service) CloseCursor(_ context.Context, p object.PartitionID, c command.Cursor) error {
	s.cursors.end(c)
	return nil
}

// RenewCursors implements rpc.Service.
func (s *Service) RenewCursors(_ context.Context, ids []uint64) error {
	s.cursors.renew(ids, s.cfg.Clock.Now())
	return nil
}

// ReadChanges implements rpc.Service.
func (s *Service) ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (page *command.ChangePage, err error) {
	fanout.From(ctx).Leave()
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if err := r.group.AdvanceClock(ctx, q.Advance); err != nil {
		return nil, err
	}
	err = r.group.Read(ctx, func() (err error) {
		page, err = r.machine.ReadChanges(q, r.group.Timestamp())
		return err
	})
	return page, err
}

// readLocked takes row locks on the read's targets for a session's transaction, and then reads them.
func (r *replica) readLocked(ctx context.Context, q *command.Read) (*command.ReadChunk, *reads.Query, error) {
	if r.checksBeforeWaiting(q.View.Lock, q.Targets) {
		chunk, query, err := r.read(ctx, q, false)
		if err != nil || len(chunk.Absent) > 0 || query == nil && chunk.Err == nil && chunk.Rejection == nil && len(chunk.Rows) == 0 {
			return chunk, query, err
		}
		if query != nil {
			query.Close()
		}
	}
	locked, err := r.lockTargets(ctx, q.View.Lock, q.Targets)
	if err != nil {
		return nil, nil, err
	}
	if locked.Err != nil {
		return &command.ReadChunk{Err: locked.Err}, nil, nil
	}
	// Read after locking, so that the rows include the writes of the previous holder.
	chunk, query, err := r.read(ctx, q, false)
	if err == nil {
		chunk.Grant = locked.Grant
	}
	return chunk, query, err
}

// read starts a read. The parameter following allows a follower to serve it; replication.ErrBehind then means that
// the caller must ask the leader instead. If the result has more chunks, the returned query is not nil, and the
// caller must keep or close it.
func (r *replica) read(ctx context.Context, q *command.Read, following bool) (*command.ReadChunk, *reads.Query, error) {
	chunk, query, err := r.begin(ctx, q, following)
	if err == nil && chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived {
		_, err = r.park(ctx, func() (bool, error) {
			if query != nil {
				query.Close()
			}
			var err error
			chunk, query, err = r.begin(ctx, q, following)
			return err == nil && chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived, err
		})
	}
	if err != nil {
		if query != nil {
			query.Close()
		}
		return nil, nil, err
	}
	r.countRead(q, chunk)
	if chunk.Rejection != nil {
		r.rejected.Add(1)
	}
	return chunk, query, nil
}

// countRead adds a read to the load of the replica and of its table. Later chunks do not count, so that a dump causes no split.
func (r *replica) countRead(q *command.Read, first *command.ReadChunk) {
	r.answered.Add(1)
	r.tableLoad.recordRead(q, first)
}

// begin pins a state and computes the first chunk. The state is the latest one unless q allows stale reads.
func (r *replica) begin(ctx context.Context, q *command.Read, following bool) (*command.ReadChunk, *reads.Query, error) {
	query := r.machine.Begin(q)
	var err error
	if q.MaxStaleness > 0 {
		err = r.group.ReadStale(time.Duration(q.MaxStaleness)*time.Millisecond, query.Pin)
	} else {
		err = r.linearizableRead(ctx, following, query.Pin)
	}
	if err != nil {
		query.Close()
		return nil, nil, err
	}
	chunk, err := query.Next(ctx)
	if err == nil && q.MaxStaleness == 0 && query.MayBeNewerThanPin() {
		err = r.confirmLeadership(ctx, following)
	}
	if err == nil {
		err = r.checkOpen()
	}
	if err != nil || query.Done() {
		query.Free()
		return chunk, nil, err
	}
	return chunk, query, nil
}
