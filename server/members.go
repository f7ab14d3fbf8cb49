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

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// How an empty node comes into the place of a lost one: the oracle's leader adds it to the
// oracle's group and removes the lost one, at the operator's word. The configuration of that group is
// the list of the cluster's members, and every node has a replica of it. From then on each group's leader
// sees to it that the group has the new member in the place of the old one, whoever leads and whatever crashes.

// methodMembers asks for the members of the groups that a node leads; methodReplace puts an empty
// node in the place of a lost one, or tells how far that is. On the wire: append only.
const (
	methodMembers uint16 = 0x0307
	methodReplace uint16 = 0x0308
)

const (
	watchMembersEvery = time.Second
	alignLogs         = 10 * time.Second
	// changeTimeout bounds how long a change of a group's members is waited for; it goes on.
	changeTimeout = 5 * time.Second
	// visitPatience bounds how long a node that is to replace a lost one is visited again, with a pause between.
	visitPatience = time.Second
	visitPause    = 100 * time.Millisecond
)

// successors returns the members that are in the place of earlier ones. decided says that the earlier
// ones are gone from the list: then the change cannot be undone any more.
func successors(list []replication.Replica, decided bool) map[object.NodeID]replication.MemberID {
	out, count := make(map[object.NodeID]replication.MemberID), make(map[object.NodeID]int)
	for _, r := range list {
		if count[r.Node]++; r.Member.Generation() > max(out[r.Node].Generation(), 1) {
			out[r.Node] = r.Member
		}
	}
	maps.DeleteFunc(out, func(node object.NodeID, _ replication.MemberID) bool { return decided && count[node] > 1 })
	return out
}

// watchMembers keeps the members of the groups that this node leads as the oracle's group has them.
func (n *Node) watchMembers(context.Context) error {
	copying := !n.votesEverywhere()
	n.runUntilClosed("members of groups", func(ctx context.Context) {
		ticker := time.NewTicker(watchMembersEvery)
		defer ticker.Stop()
		var logged time.Time
		for {
			if err := n.alignMembers(ctx); err != nil && ctx.Err() == nil && time.Since(logged) > alignLogs {
				n.log.Warn("a replica is not replaced yet; it is tried again", "reason", err)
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
	self := cmp.Or(n.formation.members()[n.cfg.Node], replication.MemberID(n.cfg.Node))
	return !slices.ContainsFunc(n.host.Groups(), func(g *replication.Group) bool {
		return !slices.ContainsFunc(g.Members(), func(r replication.Replica) bool { return r.Member == self && r.Voter })
	})
}

func (n *Node) alignMembers(ctx context.Context) (failure error) {
	oracle := n.host.Group(object.OracleGroup)
	n.learnMembers(oracle)
	for _, g := range n.host.Groups() {
		if !g.IsLeader() {
			continue
		}
		for _, next := range successors(oracle.Members(), g != oracle) {
			changing, cancel := context.WithTimeout(ctx, changeTimeout)
			if _, err := g.Replace(changing, next); err != nil && !errors.As(err, new(*cluster.NotLeader)) {
				failure = err
			}
			cancel()
		}
	}
	return failure
}

// learnMembers has this node know whom it talks to.
func (n *Node) learnMembers(oracle *replication.Group) {
	n.formation.mu.Lock()
	defer n.formation.mu.Unlock()
	if err := n.formation.learn(successors(oracle.Members(), true)); err != nil && !isFolderError(err) {
		n.log.Warn("members of the cluster could not be noted", "reason", err)
	}
}

// groupMembers is what methodMembers answers of each group.
type groupMembers struct {
	Group  object.GroupID         `json:"group"`
	Voters []replication.MemberID `json:"voters"`
	Others []replication.MemberID `json:"others"`
}

// soleVoter reports whether a member has a vote, and is the only one of its node.
func (g *groupMembers) soleVoter(m replication.MemberID) bool {
	return slices.Contains(g.Voters, m) && !slices.ContainsFunc(slices.Concat(g.Voters, g.Others), func(other replication.MemberID) bool {
		return other != m && other.Node() == m.Node()
	})
}

func (n *Node) handleMembers(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
	return json.Marshal(n.ledGroups(ctx))
}

// ledGroups lists the groups that this node leads with a majority that answers now. A lease is not enough: it may have been
// granted by the very members that ask to be replaced, and without them the group could never change its members again.
func (n *Node) ledGroups(ctx context.Context) []groupMembers {
	var out []groupMembers
	for _, g := range n.host.Groups() {
		if !g.IsLeader() || g.ConfirmMajority(ctx) != nil {
			continue
		}
		list := groupMembers{Group: g.ID()}
		for _, r := range g.Members() {
			if r.Voter {
				list.Voters = append(list.Voters, r.Member)
			} else {
				list.Others = append(list.Others, r.Member)
			}
		}
		out = append(out, list)
	}
	return out
}

// Replacement tells how far a node is in the place of a lost one.
type Replacement struct {
	Refused string               `json:"refused,omitempty"` // why nothing is done; the rest is empty then
	Member  replication.MemberID `json:"member"`
	// Voting are the groups in which the node has a vote, and all that was acknowledged. Those in which it
	// is being brought up to date are Copying. Leaderless groups cannot say.
	Voting     []object.GroupID `json:"voting"`
	Copying    []object.GroupID `json:"copying"`
	Leaderless []object.GroupID `json:"leaderless"`
}

// Done reports whether nothing is left to do.
func (r *Replacement) Done() bool { return len(r.Copying)+len(r.Leaderless) == 0 }

// replaceRequest is what methodReplace asks for.
type replaceRequest struct {
	Node      object.NodeID `json:"node"`
	Forwarded bool          `json:"forwarded"` // by a node that took the addressee for the leader
}

// handleReplace puts an empty node in the place of a lost one, by the oracle's leader.
func (n *Node) handleReplace(ctx context.Context, _ object.NodeID, b []byte) ([]byte, error) {
	var req replaceRequest
	if err := format.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("request to replace a node: %w", err)
	}
	oracle := n.host.Group(object.OracleGroup)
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
	r, err := n.replace(ctx, oracle, req.Node)
	if errors.As(err, new(*replaceRefused)) {
		r, err = &Replacement{Refused: err.Error()}, nil
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(r)
}

// replaceRefused says why a node is not replaced, and what to do.
type replaceRefused struct{ text string }

func (e *replaceRefused) Error() string { return e.text }

func refuseReplace(format string, args ...any) error {
	return &replaceRefused{fmt.Sprintf(format, args...)}
}

func (n *Node) replace(ctx context.Context, oracle *replication.Group, node object.NodeID) (*Replacement, error) {
	current := replication.MemberID("")
	for _, r := range oracle.Members() {
		if r.Node == node && r.Member.Generation() > current.Generation() {
			current = r.Member
		}
	}
	if current == "" {
		return nil, refuseReplace("the cluster has no node %q; its nodes are %v", node, n.nodes())
	}
	n.formation.mu.Lock()
	folder := cmp.Or(current.Folder(), n.formation.dir.identity.Founders[node])
	n.formation.mu.Unlock()
	other, err := n.meet(ctx, node)
	silent := errors.Is(err, errNotMet)
	if !silent && other.Folder == folder && current.Generation() == 1 {
		return nil, refuseReplace("node %q has the data folder that it had: there is nothing to replace", node)
	}
	now, err := n.replacement(ctx, current)
	switch {
	case err != nil:
		return nil, err
	case !silent && other.Folder == folder, silent && current.Generation() > 1 && !now.Done():
		return now, nil
	case silent:
		return nil, refuseReplace("node %q does not answer at %s: start it there with an empty data folder, and then replace the lost one",
			node, nodeAddresses(&n.cfg.Config)[node])
	case other.Formed:
		return nil, refuseReplace("node %q has a data folder that is not empty: start it with an empty one", node)
	case !maps.Equal(other.Nodes, nodeAddresses(&n.cfg.Config)):
		return nil, refuseReplace("node %q says cluster.nodes are %v, the others say %v", node, other.Nodes, nodeAddresses(&n.cfg.Config))
	case len(now.Leaderless) > 0:
		return nil, refuseReplace("groups %v have no majority: what they hold may be on the disk of node %q alone, which could never come back; start their other nodes first",
			now.Leaderless, node)
	}
	next := current.Successor(other.Folder)
	n.log.Info("replacing a member whose data is lost or damaged", "member", next, "previous", current)
	if _, err := oracle.Replace(ctx, next); err != nil {
		return nil, err
	}
	n.learnMembers(oracle)
	return n.replacement(ctx, next)
}

// meet visits a node, and again for a moment where it does not answer: it may have been started just now, and others have tried
// to reach it before.
func (n *Node) meet(ctx context.Context, node object.NodeID) (introduction, error) {
	for started := time.Now(); ; {
		other, err := n.formation.visit(ctx, node)
		if !errors.Is(err, errNotMet) || time.Since(started) > visitPatience {
			return other, err
		}
		select {
		case <-time.After(visitPause):
		case <-ctx.Done():
			return other, err
		}
	}
}

// replacement asks the leaders of all groups that a member's node is in, for a while where there is
// none: one may be elected.
func (n *Node) replacement(ctx context.Context, m replication.MemberID) (*Replacement, error) {
	groups := []object.GroupID{object.OracleGroup}
	for _, p := range n.cache.Catalog().Partitions {
		if slices.Contains(p.Replicas, m.Node()) && !slices.Contains(groups, p.Group) {
			groups = append(groups, p.Group)
		}
	}
	for started := time.Now(); ; {
		led, err := gather(ctx, n.monitor, methodMembers, func() []groupMembers { return n.ledGroups(ctx) }, func(*groupMembers, object.NodeID) {})
		if err != nil {
			return nil, err
		}
		r := &Replacement{Member: m}
		for _, id := range groups {
			switch i := slices.IndexFunc(led, func(g groupMembers) bool { return g.Group == id }); {
			case i < 0:
				r.Leaderless = append(r.Leaderless, id)
			case led[i].soleVoter(m):
				r.Voting = append(r.Voting, id)
			default:
				r.Copying = append(r.Copying, id)
			}
		}
		if len(r.Leaderless) == 0 || time.Since(started) > electionPatience {
			return r, nil
		}
		select {
		case <-time.After(electionPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
