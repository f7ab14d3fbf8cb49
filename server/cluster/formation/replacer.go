package formation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/server/cluster/membership"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// This file replaces a lost node with an empty one. On an operator's request, any node gives the lost node's record the
// next generation and the new data directory ID. The leaders of the Raft groups then update their members to match the
// record, so the replacement completes despite crashes and leader changes.

const (
	// introduceRetryTimeout limits how long introduceWithRetry tries to reach a replacement node.
	introduceRetryTimeout  = time.Second
	introduceRetryInterval = 100 * time.Millisecond
	// replaceOracleTimeout is how long a request to replace a node waits for the oracle.
	replaceOracleTimeout = 3 * time.Second
)

// Replacer serves the requests to replace a node, and reports the progress of replacements.
type Replacer struct {
	*Formation
	peers *rpc.Peers
	cache Catalog
	host  *replication.Host
}

// NewReplacer returns a Replacer that answers the calls of other nodes.
func NewReplacer(f *Formation, peers *rpc.Peers, cache Catalog, host *replication.Host) *Replacer {
	p := &Replacer{Formation: f, peers: peers, cache: cache, host: host}
	f.transport.Handle(rpc.MethodMembers, func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		return json.Marshal(p.ledRaftGroups(ctx))
	})
	f.transport.Handle(rpc.MethodReplace, p.handleReplace)
	return p
}

// RaftGroupMembers describes one Raft group in the response to rpc.MethodMembers.
type RaftGroupMembers struct {
	Group     object.RaftGroupID     `json:"group"`
	Voters    []replication.MemberID `json:"voters"`
	NonVoters []replication.MemberID `json:"others"`
}

// hasFullyReplaced reports whether a node's current generation votes, and no member of an earlier one remains.
func (g *RaftGroupMembers) hasFullyReplaced(n *catalog.Node) bool {
	current := func(m replication.MemberID) bool { return m.Node() == n.Name && m.Generation() == n.Generation }
	return slices.ContainsFunc(g.Voters, current) && !slices.ContainsFunc(slices.Concat(g.Voters, g.NonVoters), func(m replication.MemberID) bool {
		return m.Node() == n.Name && !current(m)
	})
}

// ledRaftGroups lists the Raft groups that this node leads. It omits a Raft group unless a majority of its members
// responds now.
//
// The result decides whether a node may be replaced, so holding the leader lease is not enough: the lease may have
// been granted by members that have since asked to be replaced. A Raft group that has no majority without those
// members could never change its membership again after the replacement.
func (p *Replacer) ledRaftGroups(ctx context.Context) []RaftGroupMembers {
	var out []RaftGroupMembers
	for _, g := range p.host.RaftGroups() {
		if !g.IsLeader() || g.ConfirmMajority(ctx) != nil {
			continue
		}
		list := RaftGroupMembers{Group: g.ID()}
		for _, r := range g.Members() {
			if r.Voter {
				list.Voters = append(list.Voters, r.Member)
			} else {
				list.NonVoters = append(list.NonVoters, r.Member)
			}
		}
		out = append(out, list)
	}
	return out
}

// IsRebuilding implements status.Source. The cluster record does not show the progress of a replacement, so it asks the
// leaders. It sends no request if no node has ever been replaced.
func (p *Replacer) IsRebuilding(ctx context.Context, c *catalog.Cluster) bool {
	if !isRebuilding(c, nil) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	return isRebuilding(c, p.gatherMembers(ctx))
}

// gatherMembers returns the result of ledRaftGroups on all nodes. The Raft groups of a slow node appear leaderless.
func (p *Replacer) gatherMembers(ctx context.Context) []RaftGroupMembers {
	return rpc.CallAll(ctx, p.peers, rpc.MethodMembers, nil, func() []RaftGroupMembers { return p.ledRaftGroups(ctx) }, nil)
}

// isRebuilding reports whether a replaced node has a replica that led does not list as a voter. It ignores the nodes that a
// recovery has left behind, because they may never be replaced.
func isRebuilding(c *catalog.Cluster, led []RaftGroupMembers) bool {
	for _, g := range c.RaftGroups {
		for _, r := range g.Replicas {
			n := c.Node(r.Node)
			if n.Generation > 1 && !membership.IsLost(c, n.Name) &&
				!slices.ContainsFunc(led, func(l RaftGroupMembers) bool { return l.Group == g.ID && l.hasFullyReplaced(n) }) {
				return true
			}
		}
	}
	return false
}

// ReplacementStatus reports the progress of replacing a lost node.
type ReplacementStatus struct {
	Rejected string        `json:"refused,omitempty"` // why the request was rejected; temporary if Leaderless is not empty
	Node     object.NodeID `json:"node"`
	// Voting lists the Raft groups in which the node has caught up and votes. Copying lists those in which it is
	// still catching up. Leaderless lists those whose progress is unknown because they have no leader.
	Voting     []object.RaftGroupID `json:"voting"`
	Copying    []object.RaftGroupID `json:"copying"`
	Leaderless []object.RaftGroupID `json:"leaderless"`
}

// Done reports whether the replacement is complete.
func (r *ReplacementStatus) Done() bool { return len(r.Copying)+len(r.Leaderless) == 0 }

// ReplaceRequest is the request of rpc.MethodReplace.
type ReplaceRequest struct {
	Node object.NodeID `json:"node"`
}

// handleReplace serves rpc.MethodReplace.
func (p *Replacer) handleReplace(ctx context.Context, from object.NodeID, b []byte) ([]byte, error) {
	var req ReplaceRequest
	if err := format.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("invalid request to replace a node: %w", err)
	}
	refresh, cancel := context.WithTimeout(ctx, replaceOracleTimeout)
	defer cancel()
	if p.cache.RefreshPlaces(refresh) != nil {
		return nil, &transport.NotLeader{}
	}
	if err := p.adopt(&p.cache.Catalog().Cluster); err != nil {
		return nil, err
	}
	r, err := p.replaceMember(ctx, from, req.Node)
	if errors.As(err, new(*membership.RejectedError)) {
		r, err = &ReplacementStatus{Rejected: err.Error()}, nil
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

// replaceMember starts replacing a node if that is needed and safe, and reports the progress.
func (p *Replacer) replaceMember(ctx context.Context, from, node object.NodeID) (*ReplacementStatus, error) {
	record := p.members.Record()
	current := membership.Member(record, node)
	switch {
	case current == nil:
		return nil, membership.Rejectf("the cluster has no node %q; its nodes are %v. To add a node, start it with --join", node, p.members.Names())
	case membership.Member(record, from) == nil:
		return nil, membership.Rejectf("the cluster has no node %q; run the command with the configuration of one of the nodes %v", from, p.members.Names())
	}
	other, err := p.introduceWithRetry(ctx, node)
	silent := errors.Is(err, ErrPeerUnreachable)
	intact := !silent && other.Node.DataDirID == current.DataDirID
	if intact && current.Generation == 1 {
		return nil, membership.Rejectf("node %q still has its original data directory, so there is nothing to replace", node)
	}
	now, err := p.replacementStatus(ctx, record, node)
	switch {
	case err != nil:
		return nil, err
	case intact, silent && current.Generation > 1 && current.DataDirID != membership.LostDataDirID && !now.Done():
		return now, nil
	case silent:
		return nil, membership.Rejectf("node %q does not answer at %s; start it there with an empty data directory, and then run this command again", node, current.Address)
	case other.Formed, other.Rejoining && !slices.Equal(other.Recoveries, p.dir.Identity().Recoveries):
		return nil, membership.Rejectf("the data directory of node %q is not empty; start the node with an empty one, and with --join unless it has cluster.nodes", node)
	case len(now.Leaderless) > 0:
		now.Rejected = fmt.Sprintf("Raft groups %v have no majority, and the disk of node %q may hold the only copy of their data; start their other nodes first, because a replaced disk can never rejoin",
			now.Leaderless, node)
		return now, nil
	}
	if other.Node.Labels == nil {
		other.Node.Labels = current.Labels
	}
	err = p.cache.UpdateCluster(ctx, func(_ *catalog.Snapshot, next *catalog.Cluster) error {
		return membership.Replace(next, other.Node, current.Generation)
	})
	if err == nil {
		p.log.Info("replacing a member whose data is lost or damaged", "peer", node, "generation", current.Generation+1)
		err = p.adopt(&p.cache.Catalog().Cluster)
	}
	if err != nil {
		return nil, err
	}
	return p.replacementStatus(ctx, p.members.Record(), node)
}

// introduceWithRetry introduces this node to a peer, and retries briefly if the peer is unreachable. The peer may
// have just started, and the transport may still remember an earlier failed dial.
func (p *Replacer) introduceWithRetry(ctx context.Context, node object.NodeID) (Introduction, error) {
	if node == p.cfg.Node {
		return p.introductionFor(nil), nil
	}
	for started := time.Now(); ; {
		other, err := p.IntroduceTo(ctx, node)
		if !errors.Is(err, ErrPeerUnreachable) || time.Since(started) > introduceRetryTimeout {
			return other, err
		}
		if !backoff.Sleep(ctx, introduceRetryInterval) {
			return other, err
		}
	}
}

// replacementStatus reports the progress of a node's current generation. For each Raft group that has a replica on the
// node, it asks the leader whether that generation has fully replaced the earlier ones. If a Raft group has no leader,
// replacementStatus waits briefly for an election.
func (p *Replacer) replacementStatus(ctx context.Context, record *catalog.Cluster, node object.NodeID) (*ReplacementStatus, error) {
	var groups []object.RaftGroupID
	for _, g := range record.RaftGroups {
		if g.Replica(node) != nil {
			groups = append(groups, g.ID)
		}
	}
	for started := time.Now(); ; {
		led := p.gatherMembers(ctx)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		r := &ReplacementStatus{Node: node}
		for _, id := range groups {
			switch i := slices.IndexFunc(led, func(g RaftGroupMembers) bool { return g.Group == id }); {
			case i < 0:
				r.Leaderless = append(r.Leaderless, id)
			case led[i].hasFullyReplaced(record.Node(node)):
				r.Voting = append(r.Voting, id)
			default:
				r.Copying = append(r.Copying, id)
			}
		}
		if len(r.Leaderless) == 0 || time.Since(started) > rpc.ElectionRetryTimeout {
			return r, nil
		}
		if !backoff.Sleep(ctx, rpc.ElectionRetryInterval) {
			return nil, ctx.Err()
		}
	}
}
