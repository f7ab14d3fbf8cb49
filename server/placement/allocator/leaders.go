package allocator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// mayLead reports whether n may remain a preferred leader. A silent node may, so that a restart changes no preference.
func (n *node) mayLead() bool { return n.State == catalog.NodeActive && !n.dead }

// takesLeadership reports whether n can become the preferred leader of a Raft group that is not pinned to it.
func (n *node) takesLeadership() bool { return n.available() && !n.reserved }

// leaderAssignment computes the preferred leaders.
type leaderAssignment struct {
	*layout
	preferred map[*raftGroup]*node
	groupsOf  map[*node][]*raftGroup // the inverse of preferred
}

func (a *leaderAssignment) assign(g *raftGroup, to *node) {
	if from := a.preferred[g]; from != nil {
		from.led -= g.weight
		a.groupsOf[from] = slices.DeleteFunc(a.groupsOf[from], func(other *raftGroup) bool { return other == g })
	}
	to.led += g.weight
	a.preferred[g], a.groupsOf[to] = to, append(a.groupsOf[to], g)
}

// balanceLeaders sets the preferred leaders. A cluster with one Raft group has nothing to balance, and gets one
// only from a pin.
func (d *decision) balanceLeaders() {
	d.reportDrainingLeaders()
	if len(d.groups) == 1 && d.groups[0].pinned == nil {
		if g := d.groups[0]; g.LeaderPinned {
			d.prefer(g, nil)
		}
		return
	}
	a := &leaderAssignment{d.layout, make(map[*raftGroup]*node), make(map[*node][]*raftGroup)}
	for _, g := range d.groups {
		if slices.Contains(d.members(g), g.pinned) {
			a.assign(g, g.pinned)
		} else if n := d.byName[g.PreferredLeader]; n != nil && n.mayLead() && slices.Contains(d.members(g), n) {
			if !n.reserved || !slices.ContainsFunc(d.members(g), (*node).takesLeadership) {
				a.assign(g, n)
			}
		}
	}
	for _, g := range d.groups {
		choices := slices.DeleteFunc(d.members(g), func(n *node) bool { return !n.available() })
		if a.preferred[g] == nil && len(choices) > 0 && g.leader.Node != "" {
			a.assign(g, slices.MinFunc(choices, func(x, y *node) int {
				return cmp.Or(compareBool(x.reserved, y.reserved), compareBool(x.Name != g.leader.Node, y.Name != g.leader.Node), cmp.Compare(x.led, y.led))
			}))
		}
	}
	for changed := true; changed; {
		changed = false
		for _, n := range d.nodes {
			changed = a.relieve(n) || changed
		}
	}
	for _, g := range d.groups {
		d.prefer(g, a.preferred[g])
	}
}

// prefer makes n, which may be nil, the preferred leader of g.
func (d *decision) prefer(g *raftGroup, n *node) {
	name, description, reason := object.NodeID(""), "prefer no node as the leader", "leaders are spread over the active nodes"
	if n != nil {
		name, description = n.Name, fmt.Sprintf("prefer node %s as the leader", n.Name)
	}
	pinned := n != nil && n == g.pinned
	if pinned {
		reason = "a database or a placement group is pinned to the node"
	}
	if (name != g.PreferredLeader || pinned != g.LeaderPinned) && d.start(g.step(MoveLeader, description, reason)) {
		g.PreferredLeader, g.LeaderPinned = name, pinned
	}
}

// employIdleNode moves a Raft group with heavy databases to a node that leads little. It is the last resort if the
// replicas are balanced, but lie so that no handover reaches that node. It must follow balanceLeaders.
func (d *decision) employIdleNode() {
	if len(d.plan.Started) > 0 || slices.ContainsFunc(d.groups, (*raftGroup).Busy) {
		return
	}
	var best move
	for _, g := range d.groups {
		leader := d.byName[g.PreferredLeader]
		if leader == nil || !g.hasHeavyDatabases() || g.ID == object.OracleRaftGroup || g.pinned != nil || !d.healthy(g) {
			continue
		}
		d.eachMove(g, func(m move) {
			if m.diversity >= 0 && !m.to.reserved && 2*m.to.led < g.weight && 4*(m.to.led+g.weight) < 3*leader.led && (best.group == nil || m.score() > best.score()) {
				best = m
			}
		})
	}
	if best.group != nil && d.changeReplicas(best.group, replicaChange{[]*node{best.to}, []*node{best.from}, fmt.Sprintf("node %s leads little", best.to.Name)}) {
		d.prefer(best.group, best.to)
	}
}

// handover is the last element of a chain of nodes, each of which passes a Raft group to the next one.
type handover struct {
	group    *raftGroup // nil for the first node of the chain
	to       *node
	previous *handover
	led      int // the weight that node to would lead with group
	gain     int // the decrease of the sum of the squares of the led weights, over the earlier nodes
}

func (h *handover) includes(n *node) bool { return h != nil && (h.to == n || h.previous.includes(n)) }

// relieve tries to pass one of the Raft groups of source to another node. That node may in turn pass on one of its own,
// because a Raft group can only be led by its few members. No node rises above the weight that source had, and the sum
// of the squares of the weights falls. The oracle is never passed on; see balancingMove.
func (a *leaderAssignment) relieve(source *node) bool {
	visited := make(map[*node]bool)
	for queue := []*handover{{to: source, led: source.led}}; len(queue) > 0; queue = queue[1:] { // shortest chains first
		last := queue[0]
		for _, g := range a.groupsOf[last.to] {
			remaining := last.led - g.weight
			if g.ID == object.OracleRaftGroup || g.pinned != nil || remaining > max(source.led, last.to.led) {
				continue
			}
			gain := last.gain + last.to.led*last.to.led - remaining*remaining
			members := a.members(g)
			slices.SortStableFunc(members, func(x, y *node) int { return cmp.Compare(x.led, y.led) })
			for _, to := range members {
				next := &handover{g, to, last, to.led + g.weight, gain}
				switch {
				case last.includes(to) || !to.takesLeadership():
				case next.led <= source.led && gain+to.led*to.led-next.led*next.led > g.weight*source.led/10: // for one handover, this is clearlyLess
					for h := next; h.group != nil; h = h.previous {
						a.assign(h.group, h.to)
					}
					return true
				case !visited[to]:
					visited[to], queue = true, append(queue, next)
				}
			}
		}
	}
	return false
}

// reportDrainingLeaders lists the Raft groups that a draining node still leads. The node transfers them by itself.
func (d *decision) reportDrainingLeaders() {
	for _, g := range d.groups {
		n := d.byName[g.leader.Node]
		if n == nil || n.State != catalog.NodeDraining {
			continue
		}
		var o obstacle
		if !slices.ContainsFunc(d.members(g), (*node).available) {
			o = blocked("no other replica is on an active node that responds")
		}
		d.report(g.step(MoveLeader, fmt.Sprintf("transfer leadership away from node %s", n.Name), fmt.Sprintf("node %s is draining", n.Name)), o)
	}
}
