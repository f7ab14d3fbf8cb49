package allocator

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// replicaChange is an operation that adds and removes replicas of one Raft group.
type replicaChange struct {
	add, remove []*node
	reason      string
}

func (c replicaChange) step(g *raftGroup) Step {
	switch {
	case len(c.remove) == 0:
		return g.step(AddReplica, "add a replica on "+listedNodes(c.add), c.reason)
	case len(c.add) == 0:
		return g.step(RemoveReplica, "remove the replica on "+listedNodes(c.remove), c.reason)
	}
	return g.step(MoveReplica, fmt.Sprintf("move the replica on %s to %s", listedNodes(c.remove), listedNodes(c.add)), c.reason)
}

// changeReplicas starts c, or reports why it cannot start.
func (d *decision) changeReplicas(g *raftGroup, c replicaChange) bool {
	if !d.start(c.step(g), d.quorumObstacle(g), d.moveLimitObstacle(g)) {
		g.queued = true
		return false
	}
	d.beginOperation(g, c.reason)
	d.addStored(g, -g.weight)
	for _, n := range c.remove {
		g.Replica(n.Name).State = catalog.ReplicaRemoving
	}
	for _, n := range c.add {
		d.plan.Next.LastReplicaID++
		g.Replicas = append(g.Replicas, catalog.Replica{Node: n.Name, ID: d.plan.Next.LastReplicaID, State: catalog.ReplicaAdding})
	}
	d.addStored(g, g.weight)
	return true
}

// moveLimitObstacle enforces MaxReplicaMoves. Operations that cannot progress do not count, because they would keep the
// other Raft groups from being repaired.
func (d *decision) moveLimitObstacle(next *raftGroup) obstacle {
	moving := countFunc(d.groups, func(g *raftGroup) bool {
		return g != next && g.Busy() && g.Split == nil && d.operationObstacle(g) == obstacle{}
	})
	if moving >= d.settings.MaxReplicaMoves {
		return waiting("other Raft groups are moving, and max_replica_moves is %d", d.settings.MaxReplicaMoves)
	}
	return obstacle{}
}

// reviseOperation cancels the operation of g if one of its new replicas is no longer wanted. The rules then choose
// another node.
func (d *decision) reviseOperation(g *raftGroup) {
	for _, n := range d.replicasIn(g, catalog.ReplicaAdding) {
		reason := d.deadReason(g, n)
		switch {
		case reason != "":
		case n.State != catalog.NodeActive:
			reason = fmt.Sprintf("node %s is %s", n.Name, n.State)
		case !g.allows(n):
			reason = requirementReason(g, n)
		case n.diskFull:
			reason = fmt.Sprintf("the disk of node %s is full", n.Name)
		default:
			continue
		}
		if d.quorumObstacle(g) == (obstacle{}) && d.start(g.step(CancelMove, "cancel the step to "+d.operation(g).Description, reason)) {
			d.cancelOperation(g, "an earlier step was canceled because "+reason)
		}
		return
	}
}

func (d *decision) cancelOperation(g *raftGroup, reason string) {
	d.beginOperation(g, reason)
	d.addStored(g, -g.weight)
	for i := range g.Replicas {
		switch r := &g.Replicas[i]; r.State {
		case catalog.ReplicaAdding:
			r.State = catalog.ReplicaRemoving
		case catalog.ReplicaRemoving:
			r.State = catalog.ReplicaActive
		}
	}
	d.addStored(g, g.weight)
}

// deadReason says why the replica of g on n is given up. It returns "" if the replica runs or may still return.
func (d *decision) deadReason(g *raftGroup, n *node) string {
	if n.dead {
		return fmt.Sprintf("node %s has not responded for %s", n.Name, d.settings.DeadNodeTimeout)
	}
	if since, failed := g.failed[n]; failed && n.State != catalog.NodeDraining && d.now.Sub(since) >= d.settings.DeadNodeTimeout {
		return failedReason(n)
	}
	return ""
}

func failedReason(n *node) string { return fmt.Sprintf("the replica on node %s has failed", n.Name) }

func requirementReason(g *raftGroup, n *node) string {
	return fmt.Sprintf("node %s lacks the required labels %s", n.Name, labelText(g.unmetRequirement(n)))
}

// replace moves the replica on node n to the best other node. Without such a node the replica stays, because dropping it
// would not let g tolerate more failures. If g has too many replicas, removeSurplus deals with it instead.
func (d *decision) replace(g *raftGroup, n *node, reason string) {
	if !d.mayReplace(g, n) {
		return
	}
	if candidates := d.candidates(g); len(candidates) > 0 {
		d.changeReplicas(g, replicaChange{chooseNodes(candidates, without(d.members(g), n), 1), []*node{n}, reason})
		return
	}
	d.report(g.replaceStep(n, reason), cmp.Or(d.quorumObstacle(g), d.noCandidateObstacle(g)))
}

// mayReplace reports whether the replica of g on n can be replaced now. Replacing a dead replica may extend the operation
// in progress, which cannot complete if it needs that replica to catch up and become a voter.
func (d *decision) mayReplace(g *raftGroup, n *node) bool {
	adding := d.replicasIn(g, catalog.ReplicaAdding)
	return !g.queued && g.Split == nil && len(d.members(g)) <= d.settings.ReplicationFactor &&
		(len(adding) == 0 || d.deadReason(g, n) != "" && countFunc(adding, g.runsOn) == len(adding))
}

func (g *raftGroup) replaceStep(n *node, reason string) Step {
	return g.step(MoveReplica, fmt.Sprintf("move the replica on node %s to another node", n.Name), reason)
}

// noCandidateObstacle explains why no node can take a new replica of g.
func (d *decision) noCandidateObstacle(g *raftGroup) obstacle {
	for _, n := range d.nodes {
		switch {
		case g.Replica(n.Name) != nil || !g.allows(n) || !n.stays():
		case n.State == catalog.NodeDraining:
			return blocked("node %s could take a replica, but is draining", n.Name)
		case !n.Live:
			return blocked("node %s could take a replica, but is not responding", n.Name)
		case n.diskFull:
			return blocked("node %s could take a replica, but its disk is full", n.Name)
		}
	}
	if len(g.requirements) > 1 {
		return waiting("the Raft group must be split first, because its partitions require different labels")
	}
	return blocked("no other node can take a replica; add a node%s", withLabels(g.requirements[0]))
}

func (d *decision) replaceDead(g *raftGroup) {
	for _, n := range d.members(g) {
		switch reason := d.deadReason(g, n); {
		case reason != "":
			d.replace(g, n, reason)
		case g.runsOn(n) || n.State != catalog.NodeActive || !d.mayReplace(g, n):
		case n.Live:
			s := g.replaceStep(n, failedReason(n))
			s.Since = g.failed[n]
			d.report(s, cmp.Or(d.quorumObstacle(g), waiting("the replica is replaced after %s, unless a restart of its node repairs it", d.settings.DeadNodeTimeout)))
		default:
			s := g.replaceStep(n, fmt.Sprintf("node %s is not responding", n.Name))
			s.Since = n.Since
			d.report(s, cmp.Or(d.quorumObstacle(g), waiting("the node's replicas are replaced after %s of silence", d.settings.DeadNodeTimeout)))
		}
	}
}

func (d *decision) meetRequirement(g *raftGroup) {
	for _, n := range d.members(g) {
		if !n.dead && !g.allows(n) {
			d.replace(g, n, requirementReason(g, n))
		}
	}
}

func (d *decision) decommission(g *raftGroup) {
	for _, n := range d.members(g) {
		if !n.dead && g.allows(n) && !n.stays() {
			d.replace(g, n, fmt.Sprintf("node %s is being decommissioned", n.Name))
		}
	}
}

// addMissing adds replicas up to the replication factor, but only to reach an odd number.
func (d *decision) addMissing(g *raftGroup) {
	members, factor := d.members(g), d.settings.ReplicationFactor
	if len(members) >= factor || len(d.nodes) == 1 {
		return
	}
	// The candidates must also suffice to replace the replicas that cannot stay.
	staying := slices.DeleteFunc(slices.Clone(members), func(n *node) bool { return n.dead || !n.stays() || !g.allows(n) })
	candidates := d.candidates(g)
	reason := fmt.Sprintf("the Raft group has %s, and the replication factor is %d", counted(len(members), "replica"), factor)
	if missing := usefulReplicas(len(staying)+len(candidates), factor) - len(members); missing > 0 {
		d.changeReplicas(g, replicaChange{add: chooseNodes(candidates, staying, missing), reason: reason})
		return
	}
	o := d.noCandidateObstacle(g)
	if len(staying)+len(candidates) > len(members) {
		o = blocked("%d replicas would tolerate no more failures than %d; one more node%s is needed", len(members)+1, len(members), withLabels(g.requirements[0]))
	} else if len(members) == 2 {
		reason += "; it stops if either node fails"
	}
	d.report(g.step(AddReplica, "add replicas", reason), o)
}

// removeSurplus removes one replica if there are more than the replication factor. It takes a silent one first, so that
// the others remain a majority.
func (d *decision) removeSurplus(g *raftGroup) {
	members := d.members(g)
	if len(members) <= d.settings.ReplicationFactor {
		return
	}
	worst := slices.MaxFunc(members, func(a, b *node) int {
		return cmp.Or(
			compareBool(!g.runsOn(a), !g.runsOn(b)), compareBool(!g.allows(a), !g.allows(b)), compareBool(!a.stays(), !b.stays()),
			compareBool(a != g.pinned, b != g.pinned), cmp.Compare(overlap(a, members, nil), overlap(b, members, nil)),
			compareBool(a.Name != g.leader.Node, b.Name != g.leader.Node), cmp.Compare(a.stored, b.stored))
	})
	reason := fmt.Sprintf("the Raft group has %d replicas, and the replication factor is %d", len(members), d.settings.ReplicationFactor)
	d.changeReplicas(g, replicaChange{remove: []*node{worst}, reason: reason})
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// healthy reports whether g needs no repair and none of its nodes is in maintenance. Optional steps require this.
func (l *layout) healthy(g *raftGroup) bool {
	return g.idle() && g.leader.Node != "" && len(g.requirements) == 1 && len(g.failed) == 0 &&
		!slices.ContainsFunc(l.members(g), func(n *node) bool { return !n.available() || !g.allows(n) })
}

// A move is a possible relocation of a replica.
type move struct {
	group    *raftGroup
	from, to *node
	// diversity is the decrease of the Raft group's overlap.
	diversity int
}

// gap is the difference between the stored weights of the two nodes.
func (m move) gap() int { return m.from.stored - m.to.stored }

// eachMove calls visit with each possible move of a replica of g.
func (l *layout) eachMove(g *raftGroup, visit func(move)) {
	members, candidates := l.members(g), l.candidates(g)
	for _, from := range without(members, g.pinned) {
		before := overlap(from, members, nil)
		for _, to := range candidates {
			visit(move{g, from, to, before - overlap(to, members, from)})
		}
	}
}

func (d *decision) diversify(g *raftGroup) {
	if !d.healthy(g) {
		return
	}
	var best move
	d.eachMove(g, func(m move) {
		if m.diversity > best.diversity || m.diversity > 0 && m.diversity == best.diversity && m.gap() > best.gap() {
			best = m
		}
	})
	if best.group == nil {
		return
	}
	domain := "zone"
	if best.diversity > sameRegionCost/2 {
		domain = "region"
	}
	d.changeReplicas(g, replicaChange{[]*node{best.to}, []*node{best.from}, fmt.Sprintf("node %s shares its %s with another replica", best.from.Name, domain)})
}

// balancingMove returns the move that evens out the stored weights most without reducing diversity. It never moves the
// oracle, because a change of its leader affects all nodes.
func (l *layout) balancingMove() (best move, found bool) {
	keepsLeaders := slices.ContainsFunc(l.groups, (*raftGroup).hasHeavyDatabases) // so as not to undo employIdleNode
	for _, g := range l.groups {
		if g.ID == object.OracleRaftGroup || !l.healthy(g) {
			continue
		}
		l.eachMove(g, func(m move) {
			if keepsLeaders && m.from.Name == g.PreferredLeader {
				return
			}
			if m.diversity >= 0 && clearlyLess(m.to.stored+g.weight, m.from.stored) && (!found || m.score() > best.score()) {
				best, found = m, true
			}
		})
	}
	return best, found
}

// score is proportional to the decrease of the variance of the stored weights.
func (m move) score() int { return m.group.weight * (m.gap() - m.group.weight) }

// balanceReplicas evens out the stored weights. It waits for splits, which change the weights.
func (d *decision) balanceReplicas() {
	if slices.ContainsFunc(d.groups, func(g *raftGroup) bool { return g.Split != nil && g.leader.Node != "" }) {
		return
	}
	for {
		m, found := d.balancingMove()
		if !found || !d.changeReplicas(m.group, replicaChange{[]*node{m.to}, []*node{m.from}, fmt.Sprintf("node %s stores more than node %s", m.from.Name, m.to.Name)}) {
			return
		}
	}
}
