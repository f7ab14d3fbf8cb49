package placement

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ssmr/ssmr/plugins/placement/placementpb"
)

// Message converts b and the table's options to a protobuf request.
func (b *Balance) Message(options Options) *placementpb.RebalanceRequest {
	m := &placementpb.RebalanceRequest{Table: b.Table.Message(), Options: options, Partitions: partitionsMessage(b.Partitions)}
	if b.TenantTable != nil {
		m.TenantTable = b.TenantTable.Message()
	}
	for _, g := range b.Groups {
		var row []*placementpb.Value
		for _, v := range g.Row {
			row = append(row, &placementpb.Value{Text: v.Text, Null: v.Null})
		}
		m.Groups = append(m.Groups, &placementpb.Group{
			Key: g.Key, Partition: g.Partition, Objects: g.Objects, Bytes: g.Bytes, CommandsPerSecond: g.CommandsPerSecond, Pinned: g.Pinned,
			Regions: g.Regions, InCooldown: g.InCooldown, Row: row,
			RowsRead: g.RowsRead, RowsWritten: g.RowsWritten, ExecutionMicros: g.ExecutionTime.Microseconds(),
		})
	}
	for _, s := range b.Samples {
		groups := make([]uint32, len(s.Groups))
		for i, g := range s.Groups {
			groups[i] = uint32(g)
		}
		m.Samples = append(m.Samples, &placementpb.Sample{Groups: groups, OtherPartitions: s.OtherPartitions, Weight: s.Weight})
	}
	return m
}

// balanceOf converts a protobuf request to a Balance.
func balanceOf(r *placementpb.RebalanceRequest) *Balance {
	table := TableOf(r.GetTable())
	b := &Balance{Table: &table, Partitions: partitionsOf(r.GetPartitions()), Groups: make([]Group, len(r.GetGroups()))}
	for i, g := range r.GetGroups() {
		b.Groups[i] = Group{
			Key: g.GetKey(), Partition: g.GetPartition(), Objects: g.GetObjects(), Bytes: g.GetBytes(),
			CommandsPerSecond: g.GetCommandsPerSecond(), Pinned: g.GetPinned(), Regions: g.GetRegions(), InCooldown: g.GetInCooldown(),
			RowsRead: g.GetRowsRead(), RowsWritten: g.GetRowsWritten(), ExecutionTime: time.Duration(g.GetExecutionMicros()) * time.Microsecond,
		}
		for _, v := range g.GetRow() {
			b.Groups[i].Row = append(b.Groups[i].Row, Value{Text: v.GetText(), Null: v.GetNull()})
		}
	}
	if r.GetTenantTable() != nil {
		tenant := TableOf(r.GetTenantTable())
		b.TenantTable = &tenant
	}
	for _, s := range r.GetSamples() {
		groups := make([]int, len(s.GetGroups()))
		for i, g := range s.GetGroups() {
			groups[i] = int(g)
		}
		b.Samples = append(b.Samples, Sample{Groups: groups, OtherPartitions: s.GetOtherPartitions(), Weight: s.GetWeight()})
	}
	return b
}

// MovesOf converts a protobuf response to moves. clip is applied to each reason, so that the caller can limit its
// length.
func MovesOf(r *placementpb.RebalanceResponse, clip func(string) string) []Move {
	moves := make([]Move, len(r.GetMoves()))
	for i, m := range r.GetMoves() {
		moves[i] = Move{Group: int(m.GetGroup()), Partition: m.GetPartition(), Reason: clip(m.GetReason())}
	}
	return moves
}

// TermsOf converts the terms of a protobuf response. clip is applied to the name of each node.
func TermsOf(r *placementpb.RebalanceResponse, clip func(string) string) (terms []Terms) {
	for _, t := range r.GetTerms() {
		terms = append(terms, Terms{Group: int(t.GetGroup()), SizeLimit: t.GetSizeLimit(), RateLimit: t.GetRateLimit(), Node: clip(t.GetNode())})
	}
	return terms
}

// Rebalance implements the Rebalance RPC. It returns Unimplemented unless the policy is a Rebalancer or a Governor.
func (s *policyServer) Rebalance(ctx context.Context, r *placementpb.RebalanceRequest) (*placementpb.RebalanceResponse, error) {
	b := balanceOf(r)
	policy, err := s.policyForRequest(r.Options, *b.Table)
	if err != nil {
		return nil, err
	}
	rebalancer, rebalances := policy.(Rebalancer)
	governor, governs := policy.(Governor)
	if !rebalances && !governs {
		return nil, status.Error(codes.Unimplemented, "policy does not implement Rebalance")
	}
	var moves []Move
	var terms []Terms
	if governs {
		terms, err = governor.Govern(ctx, b)
	}
	if rebalances && err == nil {
		moves, err = rebalancer.Rebalance(ctx, b)
	}
	if err != nil {
		return nil, toStatusError(err)
	}
	answer := &placementpb.RebalanceResponse{Status: b.Status}
	for _, m := range moves {
		if m.Group < 0 || m.Group >= len(b.Groups) {
			return nil, status.Errorf(codes.Internal, "policy returned a move for group index %d, but the request has %d groups", m.Group, len(b.Groups))
		}
		answer.Moves = append(answer.Moves, &placementpb.GroupMove{Group: uint32(m.Group), Partition: m.Partition, Reason: m.Reason})
	}
	for _, t := range terms {
		if t.Group < 0 || t.Group >= len(b.Groups) {
			return nil, status.Errorf(codes.Internal, "policy returned terms for group index %d, but the request has %d groups", t.Group, len(b.Groups))
		}
		answer.Terms = append(answer.Terms, &placementpb.Terms{Group: uint32(t.Group), SizeLimit: t.SizeLimit, RateLimit: t.RateLimit, Node: t.Node})
	}
	return answer, nil
}
