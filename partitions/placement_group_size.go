package partitions

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// Limits on the work for one PlacementGroupSizes request. Once a limit is reached, the remaining sizes are reported
// as unknown.
const (
	maxSizeCountRows = 1 << 20
	maxSizeCountTime = 250 * time.Millisecond
)

// PlacementGroupSizes asks a partition's leader for the sizes of placement groups stored there. List the most
// important ones first: a size is nil if counting it would take too long.
func (c *Client) PlacementGroupSizes(ctx context.Context, p object.PartitionID, groups []object.ID) ([]*Size, error) {
	request := wire.AppendStrings(partitionRequest(p), groups)
	r := leaderRouter{c: c, p: p, l: c.session(p), noSideEffects: true}
	answer, err := callLeader(ctx, &r, func(node object.NodeID) ([]byte, error) { return c.call(ctx, node, methodPlacementGroupSizes, request) })
	if err != nil {
		return nil, err
	}
	in := newWireDecoder(answer)
	sizes := make([]*Size, in.Count(1))
	for i := range sizes {
		if in.flag() {
			sizes[i] = &Size{Objects: int64(in.Uvarint()), Bytes: int64(in.Uvarint())}
		}
	}
	if in.Done() != nil || len(sizes) != len(groups) {
		return nil, errMalformed
	}
	return sizes, nil
}

func (s *Service) handlePlacementGroupSizes(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	p := in.partition()
	groups := make([]object.ID, in.Count(1))
	for i := range groups {
		groups[i] = object.ID(in.Bytes())
	}
	if err := in.Done(); err != nil {
		return nil, err
	}
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	if !r.group.IsLeader() {
		return nil, r.notLeader()
	}
	ctx, cancel := context.WithTimeout(ctx, maxSizeCountTime)
	defer cancel()
	answer, budget := binary.AppendUvarint(nil, uint64(len(groups))), maxSizeCountRows
	for _, id := range groups {
		size, known, err := r.machine.PlacementGroupSize(ctx, id, &budget)
		if err != nil {
			return nil, err
		}
		if answer = wire.AppendBool(answer, known); known {
			answer = binary.AppendUvarint(binary.AppendUvarint(answer, uint64(size.Objects)), uint64(size.Bytes))
		}
	}
	return answer, nil
}
