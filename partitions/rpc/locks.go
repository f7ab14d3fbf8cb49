package rpc

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Lock implements Service.
func (r Remote) Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockResponse, error) {
	answer, err := r.Call(ctx, r.Node, MethodLock, command.AppendLockRequest(partitionRequest(p), l))
	if err != nil {
		return nil, err
	}
	return command.DecodeLockResponse(answer)
}

func (s handlers) handleLock(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	l, err := command.DecodeLockRequest(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.Lock(ctx, p, l)
	if err != nil {
		return nil, err
	}
	return command.AppendLockResponse(nil, out), nil
}

// Unlock implements Service.
func (r Remote) Unlock(ctx context.Context, p object.PartitionID, owner object.TransactionID, ids []object.ID) error {
	request := appendTransaction(partitionRequest(p), owner)
	for _, id := range ids {
		request = wire.AppendBytes(request, id)
	}
	_, err := r.Call(ctx, r.Node, MethodUnlock, request)
	return err
}

func (s handlers) handleUnlock(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, owner := in.partition(), in.transaction()
	var ids []object.ID
	for in.Len() > 0 {
		ids = append(ids, object.ID(in.Bytes()))
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	return nil, s.Unlock(ctx, p, owner, ids)
}

// HandOverLocks implements Service.
func (r Remote) HandOverLocks(ctx context.Context, group object.RaftGroupID, term uint64) ([]*rowlocks.Request, error) {
	answer, err := r.Call(ctx, r.Node, MethodHandOverLocks, binary.AppendUvarint(binary.AppendUvarint(nil, uint64(group)), term))
	if err != nil {
		return nil, err
	}
	return decodeLocks(answer)
}

func (s handlers) handleHandOverLocks(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	id, term := object.RaftGroupID(in.Uvarint32()), in.Uvarint()
	if err := in.Done(); err != nil {
		return nil, err
	}
	list, err := s.HandOverLocks(ctx, id, term)
	return AppendLocks(nil, list), err
}

// ReclaimLocks implements Client.
func (r Remote) ReclaimLocks(ctx context.Context, grant command.LockGrant, checkpoint []byte) ([]*rowlocks.Request, error) {
	answer, err := r.Call(ctx, r.Node, MethodReclaimLocks, append(appendGrant(nil, grant), checkpoint...))
	if err != nil {
		return nil, err
	}
	return decodeLocks(answer)
}

func (c clientHandlers) handleReclaimLocks(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	grant := in.grant()
	if err := in.Err(); err != nil {
		return nil, err
	}
	list, err := c.ReclaimLocks(ctx, grant, in.Rest())
	return AppendLocks(nil, list), err
}

// AppendLocks encodes the locks that a new leader takes over.
func AppendLocks(dst []byte, list []*rowlocks.Request) []byte {
	for _, q := range list {
		dst = appendTransaction(binary.AppendUvarint(dst, uint64(q.Partition)), q.Owner)
		dst = appendGrant(dst, q.Grant)
		dst = wire.AppendBytes(dst, command.AppendRowLocks(nil, []command.RowLocks{{Mode: q.Mode, IDs: q.IDs, Spans: q.Spans}}))
	}
	return dst
}

func decodeLocks(b []byte) (list []*rowlocks.Request, err error) {
	for in := newWireDecoder(b); in.Len() > 0; {
		q := &rowlocks.Request{Partition: in.partition(), Owner: in.transaction(), Grant: in.grant()}
		locks, err := command.DecodeRowLocks(in.Bytes())
		if in.Err() != nil || err != nil || len(locks) != 1 || q.Owner.IsZero() {
			return nil, ErrMalformed
		}
		q.Mode, q.IDs, q.Spans = locks[0].Mode, locks[0].IDs, locks[0].Spans
		list = append(list, q)
	}
	return list, nil
}

// EncodeCheckpoint returns the form in which a leader replicates a checkpoint and its successor sends it.
func EncodeCheckpoint(c *rowlocks.Checkpoint) []byte {
	dst := binary.AppendUvarint(appendGrant(nil, c.Last), uint64(len(c.Held)))
	for owner, grant := range c.Held {
		dst = appendGrant(appendTransaction(dst, owner), grant)
	}
	return dst
}

// DecodeCheckpoint is the inverse of EncodeCheckpoint.
func DecodeCheckpoint(b []byte) (*rowlocks.Checkpoint, error) {
	in := newWireDecoder(b)
	checkpoint := &rowlocks.Checkpoint{Last: in.grant(), Held: make(map[object.TransactionID]command.LockGrant)}
	for range in.Count(1) {
		owner := in.transaction()
		checkpoint.Held[owner] = in.grant()
	}
	return checkpoint, in.Done()
}

// LockWaits implements Service.
func (r Remote) LockWaits(ctx context.Context) ([]deadlock.Wait, error) {
	answer, err := r.Call(ctx, r.Node, MethodLockWaits, nil)
	if err != nil {
		return nil, err
	}
	var list []deadlock.Wait
	in := newWireDecoder(answer)
	for range in.Count(2) {
		list = append(list, deadlock.Wait{Waiter: in.transaction(), Holder: in.transaction()})
	}
	return list, in.Done()
}

func (s handlers) handleLockWaits(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	if len(req) > 0 {
		return nil, ErrMalformed
	}
	list, err := s.LockWaits(ctx)
	answer := binary.AppendUvarint(nil, uint64(len(list)))
	for _, w := range list {
		answer = appendTransaction(appendTransaction(answer, w.Waiter), w.Holder)
	}
	return answer, err
}
