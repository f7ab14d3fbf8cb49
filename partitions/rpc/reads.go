package rpc

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Read implements Service.
func (r Remote) Read(ctx context.Context, _ object.NodeID, p object.PartitionID, q *command.Read, following bool) (*command.ReadChunk, error) {
	method := MethodRead
	if following {
		method = MethodFollowerRead
	}
	answer, err := r.Call(ctx, r.Node, method, command.AppendRead(ctx, partitionRequest(p), q))
	if err != nil {
		return nil, err
	}
	return command.DecodeChunk(answer)
}

func (s handlers) handleRead(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	return s.serveRead(ctx, from, req, false)
}

func (s handlers) handleFollowerRead(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	return s.serveRead(ctx, from, req, true)
}

func (s handlers) serveRead(ctx context.Context, from object.NodeID, req []byte, following bool) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	q, err := command.DecodeRead(encoded)
	if err != nil {
		return nil, err
	}
	q.ReceivedBytes = int64(len(req))
	for i := range q.Context.Params {
		q.ReceivedBytes += q.Context.Params[i].MemoryBytes()
	}
	chunk, err := s.Read(ctx, from, p, q, following)
	if err != nil {
		return nil, err
	}
	return command.AppendChunk(nil, chunk), nil
}

// Next implements Service.
func (r Remote) Next(ctx context.Context, p object.PartitionID, c command.Cursor) (*command.ReadChunk, error) {
	answer, err := r.Call(ctx, r.Node, MethodNext, cursorRequest(p, c))
	if err != nil {
		return nil, err
	}
	return command.DecodeChunk(answer)
}

func (s handlers) handleNext(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, c, err := decodeCursor(req)
	if err != nil {
		return nil, err
	}
	chunk, err := s.Next(ctx, p, c)
	if err != nil {
		return nil, err
	}
	return command.AppendChunk(nil, chunk), nil
}

// CloseCursor implements Service.
func (r Remote) CloseCursor(ctx context.Context, p object.PartitionID, c command.Cursor) error {
	_, err := r.Call(ctx, r.Node, MethodClose, cursorRequest(p, c))
	return err
}

func (s handlers) handleClose(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, c, err := decodeCursor(req)
	if err != nil {
		return nil, err
	}
	return nil, s.CloseCursor(ctx, p, c)
}

func cursorRequest(p object.PartitionID, cursor command.Cursor) []byte {
	return command.AppendCursor(binary.AppendUvarint(nil, uint64(p)), cursor)
}

func decodeCursor(req []byte) (object.PartitionID, command.Cursor, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return 0, command.Cursor{}, err
	}
	c, err := command.DecodeCursor(encoded)
	return p, c, err
}

// RenewCursors implements Service.
func (r Remote) RenewCursors(ctx context.Context, ids []uint64) error {
	var request []byte
	for _, id := range ids {
		request = binary.BigEndian.AppendUint64(request, id)
	}
	_, err := r.Call(ctx, r.Node, MethodRenewCursors, request)
	return err
}

func (s handlers) handleRenewCursors(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	if len(req)%8 != 0 {
		return nil, ErrMalformed
	}
	ids := make([]uint64, len(req)/8)
	for i := range ids {
		ids[i] = binary.BigEndian.Uint64(req[8*i:])
	}
	return nil, s.RenewCursors(ctx, ids)
}

// Evaluate implements Service.
func (r Remote) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest, _ bool) (*command.EvaluateResult, error) {
	answer, err := r.Call(ctx, r.Node, MethodEvaluate, command.AppendEvaluateRequest(ctx, partitionRequest(p), e))
	if err != nil {
		return nil, err
	}
	return command.DecodeEvaluateResult(answer)
}

func (s handlers) handleEvaluate(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	e, err := command.DecodeEvaluateRequest(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.Evaluate(ctx, p, e, false)
	if err != nil {
		return nil, err
	}
	return command.AppendEvaluateResult(nil, out), nil
}

// Validate implements Service.
func (r Remote) Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest, _ bool) (*command.ValidateResult, error) {
	answer, err := r.Call(ctx, r.Node, MethodValidate, command.AppendValidateRequest(ctx, partitionRequest(p), v))
	if err != nil {
		return nil, err
	}
	return command.DecodeValidateResult(answer)
}

func (s handlers) handleValidate(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	v, err := command.DecodeValidateRequest(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.Validate(ctx, p, v, false)
	if err != nil {
		return nil, err
	}
	return command.AppendValidateResult(nil, out), nil
}

// ReadChanges implements Service.
func (r Remote) ReadChanges(ctx context.Context, p object.PartitionID, q *command.ChangeRequest) (*command.ChangePage, error) {
	answer, err := r.Call(ctx, r.Node, MethodReadChanges, command.AppendChangeRequest(partitionRequest(p), q))
	if err != nil {
		return nil, err
	}
	return command.DecodeChangePage(answer)
}

func (s handlers) handleReadChanges(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	q, err := command.DecodeChangeRequest(encoded)
	if err != nil {
		return nil, err
	}
	page, err := s.ReadChanges(ctx, p, q)
	if err != nil {
		return nil, err
	}
	return command.AppendChangePage(nil, page), nil
}

// ReportReads implements Service.
func (r Remote) ReportReads(ctx context.Context, _ object.NodeID, p object.PartitionID, perSecond int) ([]object.NodeID, error) {
	b, err := r.Call(ctx, r.Node, MethodReportReads, binary.AppendUvarint(partitionRequest(p), uint64(perSecond)))
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(b)
	replicas := make([]object.NodeID, in.Count(1))
	for i := range replicas {
		replicas[i] = object.NodeID(in.Bytes())
	}
	return replicas, in.Done()
}

func (s handlers) handleReportReads(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p, perSecond := in.partition(), int(in.Uvarint32())
	if err := in.Done(); err != nil {
		return nil, err
	}
	replicas, err := s.ReportReads(ctx, from, p, perSecond)
	return wire.AppendStrings(nil, replicas), err
}
