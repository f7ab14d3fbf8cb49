package oracle

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// callNode makes one attempt of a call. With the build tag fault, it may lose the request or the reply.
func (c *Client) callNode(ctx context.Context, node object.NodeID, method uint16, req []byte) ([]byte, error) {
	if inject.Now(inject.OracleNotLeader) {
		return nil, &transport.NotLeader{}
	}
	if inject.Now(inject.OracleRequestLost) {
		return nil, transport.ErrInterrupted
	}
	answer, err := c.cfg.Transport.Call(ctx, node, method, req)
	if inject.Now(inject.OracleReplyLost) {
		return nil, transport.ErrInterrupted
	}
	return answer, err
}

// withinClusterChange returns a context whose crash points belong to the protocols that a new cluster record advances.
func (s *Service) withinClusterChange(ctx context.Context, next *catalog.Cluster) context.Context {
	if s.cfg.CrashPoints == nil {
		return ctx
	}
	old := &s.machine.Snapshot().Cluster
	if next.Version != old.Version {
		ctx = crashpoint.Within(ctx, crashpoint.Upgrade)
	}
	for _, g := range next.RaftGroups {
		switch was := old.RaftGroup(g.ID); {
		case was == nil, was.Split == nil && g.Split != nil:
			ctx = crashpoint.Within(ctx, crashpoint.RaftGroupSplit)
		case !slices.Equal(was.Replicas, g.Replicas):
			ctx = crashpoint.Within(ctx, crashpoint.ReplicaChange)
		}
	}
	return ctx
}
