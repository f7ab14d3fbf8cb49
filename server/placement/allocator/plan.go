package allocator

import (
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// State is the input of Decide.
type State struct {
	Cluster    *catalog.Cluster
	Partitions []catalog.Partition
	Slots      []object.Location
	// Databases has the key 0 for the initial database.
	Databases map[object.OID]Database
	// PinnedGroups describes the placement groups of Cluster.GroupPins that exist.
	PinnedGroups map[catalog.PinnedGroup]PlacementGroup
	// Samples holds the recent measurements of the usage, oldest first.
	Samples []catalog.Weights
	// Liveness describes the nodes. A node that is missing is neither live nor dead.
	Liveness map[object.NodeID]Liveness
	// Leaders omits the Raft groups that have no leader.
	Leaders map[object.RaftGroupID]Leader
	// Failed says since when each replica that has stopped with an error has been in that state.
	Failed map[Replica]time.Time
	// DiskFull lists the nodes that lack disk space. A new replica there would reject the writes of its Raft group, or never
	// catch up.
	DiskFull map[object.NodeID]bool
	// Departing lists the nodes that are draining their clients, and will then remove themselves. See Removable.
	Departing map[object.NodeID]bool
	Now       time.Time
}

// Database describes a database.
type Database struct {
	Description string // such as "database shop"
	Slot        object.HashSlot
}

// PlacementGroup describes a placement group that has a pin.
type PlacementGroup struct {
	// Description is logged, so it must not quote the key.
	Description string
	// Suits reports whether a partition with the same limits could be dedicated to the placement group.
	Suits func(*catalog.Partition) bool
}

// Replica identifies a node's replica of a Raft group.
type Replica struct {
	RaftGroup object.RaftGroupID
	Node      object.NodeID
}

// Liveness says whether a node responds, and since when it has been responding or silent.
type Liveness struct {
	Live  bool
	Since time.Time
}

// Leader is a node's report about a Raft group that it leads.
type Leader struct {
	RaftGroup object.RaftGroupID `json:"raft_group"`
	Node      object.NodeID      `json:"node"`
	Term      uint64             `json:"term"`
	// Progress says what the Raft group's operation is waiting for. It may be empty.
	Progress string `json:"progress,omitempty"`
}

// Plan is the result of Decide.
type Plan struct {
	// Next is the cluster record after the steps in Started. Its revision is unchanged.
	Next    *catalog.Cluster
	Started []Step
	// CleanedUp means that Next has also lost a pin or a request that no longer applies.
	CleanedUp bool
	// Pending lists the steps that are running in Next, and the steps that are needed but cannot start.
	Pending []Step
}

// Step describes a change to the cluster.
type Step struct {
	Action string `json:"action"`
	// RaftGroup is nil if the step does not concern one Raft group.
	RaftGroup *object.RaftGroupID `json:"raft_group,omitempty"`
	State     string              `json:"state"`
	// Description says what the step does, and Reason why it is needed.
	Description string `json:"description"`
	Reason      string `json:"reason"`
	// Detail says what the step is waiting for. It may be empty if the step is running.
	Detail string `json:"detail,omitempty"`
	// Since is when the step was started or first wanted. Decide leaves it zero if the cluster record does not say.
	Since time.Time `json:"since"`
}

// The values of Step.Action.
const (
	AddReplica     = "add replica"
	RemoveReplica  = "remove replica"
	MoveReplica    = "move replica"
	CancelMove     = "cancel move"
	SplitRaftGroup = "split raft group"
	AddPartitions  = "add partitions"
	MoveLeader     = "move leader"
	RemoveNode     = "remove node"
	MoveDatabase   = "move database"
	MoveGroup      = "move placement group"
	RecordWeights  = "record weights"
)

// The values of Step.State.
const (
	Running = "running"
	// Waiting is the state of a step that will proceed by itself, or when the allocator is resumed.
	Waiting = "waiting"
	// Blocked is the state of a step that cannot proceed until a node returns or an operator acts.
	Blocked = "blocked"
)

// An obstacle keeps a step from proceeding. The zero value means that there is none.
type obstacle struct{ state, detail string }

func waiting(format string, args ...any) obstacle {
	return obstacle{Waiting, fmt.Sprintf(format, args...)}
}
func blocked(format string, args ...any) obstacle {
	return obstacle{Blocked, fmt.Sprintf(format, args...)}
}

// decision holds the state of one call to Decide. Its layout points into plan.Next.
type decision struct {
	*layout
	plan         Plan
	settings     *catalog.ClusterSettings
	partitions   int
	databases    map[object.OID]Database
	pinnedGroups map[catalog.PinnedGroup]PlacementGroup
	now          time.Time
}

// Decide returns the next steps for a cluster. It is a pure function, and does not modify s.
func Decide(s State) Plan {
	s.Cluster = s.Cluster.Clone()
	d := &decision{
		layout: newLayout(s), plan: Plan{Next: s.Cluster}, settings: &s.Cluster.Settings,
		partitions: len(s.Partitions), databases: s.Databases, pinnedGroups: s.PinnedGroups, now: s.Now,
	}
	d.endSlotRequest()
	pins := d.resolvePins()
	for _, g := range d.groups {
		d.reviseOperation(g)
		d.replaceDead(g)
	}
	// Each rule sees all Raft groups before the next rule does, so that urgent steps get the limited moves first.
	for _, rule := range []func(*raftGroup){
		d.addMissing, d.removeSurplus, d.separateRequirements, d.meetRequirement, d.diversify, d.decommission,
	} {
		for _, g := range d.groups {
			if g.idle() {
				rule(g)
			}
		}
	}
	d.followPins(pins)
	d.grow()
	d.balanceReplicas()
	d.balanceLeaders()
	d.employIdleNode()
	d.removeEmptyNodes(s.Departing)
	d.reweigh(s.Samples)
	d.reportRunning()
	return d.plan
}

func (g *raftGroup) idle() bool { return !g.queued && !g.Busy() }

// start reports whether the caller may make the change that s describes, and records s accordingly.
func (d *decision) start(s Step, obstacles ...obstacle) bool {
	if d.settings.AllocatorPaused {
		obstacles = append(obstacles, waiting("the allocator is paused"))
	}
	for _, o := range obstacles {
		if o != (obstacle{}) {
			d.report(s, o)
			return false
		}
	}
	s.State, s.Since = Running, d.now
	d.plan.Started = append(d.plan.Started, s)
	return true
}

// report adds a pending step, which is running unless there is an obstacle.
func (d *decision) report(s Step, o obstacle) {
	s.State = Running
	if o != (obstacle{}) {
		s.State, s.Detail = o.state, o.detail
	}
	d.plan.Pending = append(d.plan.Pending, s)
}

func (g *raftGroup) step(action, description, reason string) Step {
	id := g.ID
	return Step{Action: action, RaftGroup: &id, Description: description, Reason: reason}
}

// beginOperation records that the caller starts or revises an operation on g.
func (d *decision) beginOperation(g *raftGroup, reason string) {
	g.Epoch++
	g.Reason, g.Started = reason, d.now.UnixMicro()
}

// quorumObstacle returns an obstacle unless g can commit log entries.
func (d *decision) quorumObstacle(g *raftGroup) obstacle {
	voters := slices.DeleteFunc(g.Nodes(), func(name object.NodeID) bool { return d.byName[name].lost() })
	silent := slices.DeleteFunc(slices.Clone(voters), func(name object.NodeID) bool { return g.runsOn(d.byName[name]) })
	hasLeader := g.leader.Node != ""
	switch {
	case hasLeader && g.Busy(): // only the leader knows which replicas vote
	case 2*len(silent) >= len(voters):
		return blocked("the Raft group has no majority without %s", listed("node", silent))
	case !hasLeader:
		return waiting("the Raft group has no leader")
	}
	return obstacle{}
}

// operationObstacle returns an obstacle if the operation of g is known to make no progress.
func (d *decision) operationObstacle(g *raftGroup) obstacle {
	if o := d.quorumObstacle(g); o != (obstacle{}) {
		return o
	}
	for _, n := range d.replicasIn(g, catalog.ReplicaAdding) {
		if !n.Live {
			return waiting("node %s is not responding; the step is canceled after %s of silence", n.Name, d.settings.DeadNodeTimeout)
		} else if !g.runsOn(n) {
			return waiting("the replica on node %s has failed; the step is canceled after %s", n.Name, d.settings.DeadNodeTimeout)
		}
	}
	return obstacle{}
}

// removeEmptyNodes completes the decommissioning of the nodes that no longer have replicas.
func (d *decision) removeEmptyNodes(departing map[object.NodeID]bool) {
	for _, n := range d.nodes {
		if !emptied(d.plan.Next, n.Name) {
			continue
		}
		var clients obstacle
		if departing[n.Name] {
			clients = waiting("node %s is letting open transactions finish", n.Name)
		}
		if d.start(Step{Action: RemoveNode, Description: fmt.Sprintf("remove node %s", n.Name), Reason: "the node is being decommissioned and has no replicas"}, clients) {
			n.State = catalog.NodeRemoved
		}
	}
}

// reportRunning puts the steps that are in progress before the other pending steps.
func (d *decision) reportRunning() {
	others := d.plan.Pending
	d.plan.Pending = nil
	for _, g := range d.groups {
		if !g.Busy() {
			continue
		}
		s := d.operation(g)
		s.Since, s.Detail = time.UnixMicro(g.Started), g.leader.Progress
		d.report(s, d.operationObstacle(g))
	}
	if d.partitions < d.settings.Partitions {
		s := addPartitionsStep(d.settings.Partitions, "the cluster has fewer partitions than its setting")
		s.Detail = fmt.Sprintf("%d of %d partitions exist", d.partitions, d.settings.Partitions)
		d.report(s, obstacle{})
	}
	d.plan.Pending = append(d.plan.Pending, others...)
}

// operation describes the operation that is in progress on g.
func (d *decision) operation(g *raftGroup) Step {
	if g.Split != nil {
		return g.splitStep(g.Split.Partitions, g.Reason)
	}
	return replicaChange{d.replicasIn(g, catalog.ReplicaAdding), d.replicasIn(g, catalog.ReplicaRemoving), g.Reason}.step(g)
}
