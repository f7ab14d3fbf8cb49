package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// This file replaces a lost node with an empty one. On an operator's request, the oracle's leader adds the new
// member to the oracle's Raft group and removes the old one. Every node has a replica of that Raft group, whose
// configuration is the authoritative list of cluster members. The leaders of the other Raft groups then update their
// own members to match that list, so the replacement completes despite crashes and leader changes.

// methodMembers requests the members of the Raft groups that a node leads. methodReplace starts replacing a lost
// node, or reports the progress. Method numbers are part of the wire format, so never change them.
const (
	methodMembers uint16 = 0x0307
	methodReplace uint16 = 0x0308
)

const (
	memberSyncInterval    = time.Second
	memberSyncLogInterval = 10 * time.Second
	// memberChangeTimeout limits the wait for a membership change. The change continues in the background
	// afterwards.
	memberChangeTimeout = 5 * time.Second
	// introduceRetryTimeout limits how long introduceWithRetry tries to reach a replacement node.
	introduceRetryTimeout  = time.Second
	introduceRetryInterval = 100 * time.Millisecond
)

// replacementMembers returns the newest replacement member of each node in the list. If the decided argument is
// true, it omits nodes whose old member is still in the list, because a replacement becomes irreversible only when
// the old member is removed.
func replacementMembers(list []replication.Replica, decided bool) map[object.NodeID]replication.MemberID {
	out, count := make(map[object.NodeID]replication.MemberID), make(map[object.NodeID]int)
	for _, r := range list {
		if count[r.Node]++; r.Member.Generation() > max(out[r.Node].Generation(), 1) {
			out[r.Node] = r.Member
		}
	}
	maps.DeleteFunc(out, func(node object.NodeID, _ replication.MemberID) bool { return decided && count[node] > 1 })
	return out
}

// watchMembers keeps the membership of the Raft groups that this node leads in sync with the oracle's Raft group.
func (n *Node) watchMembers(context.Context) error {
	copying := !n.votesEverywhere()
	n.runUntilClosed("membership watcher", func(ctx context.Context) {
		ticker := time.NewTicker(memberSyncInterval)
		defer ticker.Stop()
		var logged time.Time
		for {
			if err := n.syncRaftMembers(ctx); err != nil && ctx.Err() == nil && time.Since(logged) > memberSyncLogInterval {
				n.log.Warn("could not replace a replica; retrying", "reason", err)
				logged = time.Now()
			}
			if copying && n.votesEverywhere() {
				n.log.Info("this node has caught up, and votes in all of its Raft groups")
				copying = false
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// votesEverywhere reports whether this node is a voter in all of its Raft groups.
func (n *Node) votesEverywhere() bool {
	self := n.dir.identity().member(n.cfg.Node)
	return !slices.ContainsFunc(n.host.RaftGroups(), func(g *replication.RaftGroup) bool {
		return !slices.ContainsFunc(g.Members(), func(r replication.Replica) bool { return r.Member == self && r.Voter })
	})
}

func (n *Node) syncRaftMembers(ctx context.Context) (failure error) {
	oracle := n.host.RaftGroup(object.OracleRaftGroup)
	n.recordOracleMembers(oracle)
	for _, g := range n.host.RaftGroups() {
		if !g.IsLeader() {
			continue
		}
		for _, next := range replacementMembers(oracle.Members(), g != oracle) {
			changing, cancel := context.WithTimeout(ctx, memberChangeTimeout)
			if _, err := g.ReplaceMember(changing, next); err != nil && !errors.As(err, new(*cluster.NotLeader)) {
				failure = err
			}
			cancel()
		}
	}
	return failure
}

// recordOracleMembers copies the completed replacements from the oracle's Raft group to this node's identity file.
func (n *Node) recordOracleMembers(oracle *replication.RaftGroup) {
	if err := n.formation.updateMembers(replacementMembers(oracle.Members(), true)); err != nil && !isWrongDataDir(err) {
		n.log.Warn("could not record the cluster's members", "reason", err)
	}
}

// raftGroupMembers describes one Raft group in the response to methodMembers.
type raftGroupMembers struct {
	Group     object.RaftGroupID     `json:"group"`
	Voters    []replication.MemberID `json:"voters"`
	NonVoters []replication.MemberID `json:"others"`
}

// hasFullyReplaced reports whether m is a voter and no other member of its node remains.
func (g *raftGroupMembers) hasFullyReplaced(m replication.MemberID) bool {
	return slices.Contains(g.Voters, m) && !slices.ContainsFunc(slices.Concat(g.Voters, g.NonVoters), func(other replication.MemberID) bool {
		return other != m && other.Node() == m.Node()
	})
}

func (n *Node) handleMembers(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
	return json.Marshal(n.ledRaftGroups(ctx))
}

// ledRaftGroups lists the Raft groups that this node leads. It omits a Raft group unless a majority of its members
// responds now.
//
// The result decides whether a node may be replaced, so holding the leader lease is not enough: the lease may have
// been granted by members that have since asked to be replaced. A Raft group that has no majority without those
// members could never change its membership again after the replacement.
func (n *Node) ledRaftGroups(ctx context.Context) []raftGroupMembers {
	var out []raftGroupMembers
	for _, g := range n.host.RaftGroups() {
		if !g.IsLeader() || g.ConfirmMajority(ctx) != nil {
			continue
		}
		list := raftGroupMembers{Group: g.ID()}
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

// ReplacementStatus reports the progress of replacing a lost node.
type ReplacementStatus struct {
	Rejected string               `json:"refused,omitempty"` // why the request was rejected; if set, the other fields are empty
	Member   replication.MemberID `json:"member"`
	// Voting lists the Raft groups in which the node has caught up and votes. Copying lists those in which it is
	// still catching up. Leaderless lists those whose progress is unknown because they have no leader.
	Voting     []object.RaftGroupID `json:"voting"`
	Copying    []object.RaftGroupID `json:"copying"`
	Leaderless []object.RaftGroupID `json:"leaderless"`
}

// Done reports whether the replacement is complete.
func (r *ReplacementStatus) Done() bool { return len(r.Copying)+len(r.Leaderless) == 0 }

// replaceRequest is the request of methodReplace.
type replaceRequest struct {
	Node      object.NodeID `json:"node"`
	Forwarded bool          `json:"forwarded"` // already forwarded once to the presumed leader
}

// handleReplace serves methodReplace. It forwards the request if this node is not the oracle's leader.
func (n *Node) handleReplace(ctx context.Context, _ object.NodeID, b []byte) ([]byte, error) {
	var req replaceRequest
	if err := format.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("invalid request to replace a node: %w", err)
	}
	oracle := n.host.RaftGroup(object.OracleRaftGroup)
	switch leader := oracle.Leader(); {
	case oracle.IsLeader():
	case leader == "" || leader == n.cfg.Node || req.Forwarded:
		return nil, &cluster.NotLeader{}
	default:
		b, err := json.Marshal(replaceRequest{req.Node, true})
		if err != nil {
			return nil, err
		}
		return n.transport.Call(ctx, leader, methodReplace, b)
	}
	r, err := n.replaceMember(ctx, oracle, req.Node)
	if errors.As(err, new(*replaceRejectedError)) {
		r, err = &ReplacementStatus{Rejected: err.Error()}, nil
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

// replaceRejectedError explains why a node cannot be replaced and how to proceed.
type replaceRejectedError struct{ text string }

func (e *replaceRejectedError) Error() string { return e.text }

func rejectReplace(format string, args ...any) error {
	return &replaceRejectedError{fmt.Sprintf(format, args...)}
}

func (n *Node) replaceMember(ctx context.Context, oracle *replication.RaftGroup, node object.NodeID) (*ReplacementStatus, error) {
	current := replication.MemberID("")
	for _, r := range oracle.Members() {
		if r.Node == node && r.Member.Generation() > current.Generation() {
			current = r.Member
		}
	}
	if current == "" {
		return nil, rejectReplace("the cluster has no node %q; its nodes are %v", node, n.nodes())
	}
	dataDirID := cmp.Or(current.DataDirID(), n.dir.identity().Founders[node])
	other, err := n.introduceWithRetry(ctx, node)
	silent := errors.Is(err, errPeerUnreachable)
	if !silent && other.DataDirID == dataDirID && current.Generation() == 1 {
		return nil, rejectReplace("node %q still has its original data directory, so there is nothing to replace", node)
	}
	now, err := n.replacementStatus(ctx, current)
	switch {
	case err != nil:
		return nil, err
	case !silent && other.DataDirID == dataDirID, silent && current.Generation() > 1 && dataDirID != lostDataDirID && !now.Done():
		return now, nil
	case silent:
		return nil, rejectReplace("node %q does not answer at %s; start it there with an empty data directory, and then run this command again",
			node, nodeAddresses(&n.cfg.Config)[node])
	case other.Formed, other.Rejoining && !slices.Equal(other.Recoveries, n.dir.identity().Recoveries):
		return nil, rejectReplace("the data directory of node %q is not empty; start the node with an empty one", node)
	case !maps.Equal(other.Nodes, nodeAddresses(&n.cfg.Config)):
		return nil, rejectReplace("node configurations differ: on %q, cluster.nodes are %v, but on the other nodes they are %v", node, other.Nodes, nodeAddresses(&n.cfg.Config))
	case len(now.Leaderless) > 0:
		return nil, rejectReplace("Raft groups %v have no majority, and the disk of node %q may hold the only copy of their data; start their other nodes first, because a replaced disk can never rejoin",
			now.Leaderless, node)
	}
	next := current.Successor(other.DataDirID)
	n.log.Info("replacing a member whose data is lost or damaged", "member", next, "previous", current)
	if _, err := oracle.ReplaceMember(ctx, next); err != nil {
		return nil, err
	}
	n.recordOracleMembers(oracle)
	return n.replacementStatus(ctx, next)
}

// introduceWithRetry introduces this node to a peer, and retries briefly if the peer is unreachable. The peer may
// have just started, and the transport may still remember an earlier failed dial.
func (n *Node) introduceWithRetry(ctx context.Context, node object.NodeID) (nodeIntroduction, error) {
	for started := time.Now(); ; {
		other, err := n.formation.introduceTo(ctx, node)
		if !errors.Is(err, errPeerUnreachable) || time.Since(started) > introduceRetryTimeout {
			return other, err
		}
		if !backoff.Sleep(ctx, introduceRetryInterval) {
			return other, err
		}
	}
}

// replacementStatus reports the progress of the replacement member m. For each Raft group that has a replica on m's
// node, it asks the leader whether m has fully replaced the old member. If a Raft group has no leader,
// replacementStatus waits briefly for an election.
func (n *Node) replacementStatus(ctx context.Context, m replication.MemberID) (*ReplacementStatus, error) {
	groups := []object.RaftGroupID{object.OracleRaftGroup}
	for _, p := range n.cache.Catalog().Partitions {
		if slices.Contains(p.Replicas, m.Node()) && !slices.Contains(groups, p.RaftGroup) {
			groups = append(groups, p.RaftGroup)
		}
	}
	for started := time.Now(); ; {
		led, err := gatherFromNodes(ctx, n.monitor, methodMembers, func() []raftGroupMembers { return n.ledRaftGroups(ctx) }, func(*raftGroupMembers, object.NodeID) {})
		if err != nil {
			return nil, err
		}
		r := &ReplacementStatus{Member: m}
		for _, id := range groups {
			switch i := slices.IndexFunc(led, func(g raftGroupMembers) bool { return g.Group == id }); {
			case i < 0:
				r.Leaderless = append(r.Leaderless, id)
			case led[i].hasFullyReplaced(m):
				r.Voting = append(r.Voting, id)
			default:
				r.Copying = append(r.Copying, id)
			}
		}
		if len(r.Leaderless) == 0 || time.Since(started) > electionRetryTimeout {
			return r, nil
		}
		if !backoff.Sleep(ctx, electionRetryInterval) {
			return nil, ctx.Err()
		}
	}
}
