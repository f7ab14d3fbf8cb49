package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/server/placement/allocator"
)

// statusQuery reads only views that are available without a majority.
const statusQuery = `
	SELECT node, state, alive, self, address, labels, raft_groups, leads_raft_groups, version FROM ssmr.nodes ORDER BY node;
	SELECT raft_group, leader, array_to_string(replicas, ','), array_to_string(adding, ','), array_to_string(removing, ','), child, reason
		FROM ssmr.raft_groups ORDER BY raft_group;
	SELECT allocator = 'paused', settled, current_partitions, partitions FROM ssmr.cluster`

// stepsQuery needs the oracle's leader.
const stepsQuery = `SELECT raft_group, action, state, step, detail FROM ssmr.allocator`

// clusterStatus is the result of statusQuery and stepsQuery.
type clusterStatus struct {
	nodes                           []nodeStatus
	groups                          []raftGroupStatus
	steps                           []allocatorStep
	paused, settled                 bool
	partitions, requestedPartitions int64
}

type nodeStatus struct {
	name, state, address, labels, version string
	alive, self                           bool
	replicas, leads                       int64 // numbers of Raft groups
}

type raftGroupStatus struct {
	id, leader, child, reason  string
	replicas, adding, removing []string
}

type allocatorStep struct {
	raftGroup                   string // empty if the step concerns none
	action, state, step, detail string
}

// isOptional reports whether the step is one that no command waits for: a transfer of leadership, or an automatic split
// that is not due yet.
func (s allocatorStep) isOptional() bool {
	return s.action == allocator.MoveLeader || s.isDeferredSplit()
}

func (s allocatorStep) isDeferredSplit() bool {
	return s.state == allocator.Waiting && (s.action == allocator.AddPartitions || s.action == allocator.SplitRaftGroup)
}

func parseClusterStatus(results []*pgconn.Result) (*clusterStatus, error) {
	if len(results) != 3 || len(results[2].Rows) != 1 {
		return nil, errors.New("the node returned an unexpected result")
	}
	isTrue := func(column []byte) bool { return string(column) == "t" }
	names := func(column []byte) []string {
		return strings.FieldsFunc(string(column), func(r rune) bool { return r == ',' })
	}
	r := results[2].Rows[0]
	s := &clusterStatus{paused: isTrue(r[0]), settled: isTrue(r[1]), partitions: integer(r[2]), requestedPartitions: integer(r[3])}
	for _, r := range results[0].Rows {
		s.nodes = append(s.nodes, nodeStatus{
			name: string(r[0]), state: string(r[1]), alive: isTrue(r[2]), self: isTrue(r[3]), address: string(r[4]), labels: string(r[5]),
			replicas: integer(r[6]), leads: integer(r[7]), version: string(r[8]),
		})
	}
	for _, r := range results[1].Rows {
		s.groups = append(s.groups, raftGroupStatus{
			id: string(r[0]), leader: string(r[1]), replicas: names(r[2]), adding: names(r[3]), removing: names(r[4]), child: string(r[5]), reason: string(r[6]),
		})
	}
	return s, nil
}

// node returns the status of a node, or the zero value if there is none.
func (s *clusterStatus) node(name string) nodeStatus {
	if i := slices.IndexFunc(s.nodes, func(n nodeStatus) bool { return n.name == name }); i >= 0 {
		return s.nodes[i]
	}
	return nodeStatus{}
}

// operations describes the operations in progress.
func (s *clusterStatus) operations() (lines []string) {
	for _, g := range s.groups {
		line, to, from := "Raft group "+g.id+": ", strings.Join(g.adding, ", "), strings.Join(g.removing, ", ")
		switch {
		case g.child != "":
			line += "splitting off Raft group " + g.child
		case to != "" && from != "":
			line += "moving a replica from " + from + " to " + to
		case to != "":
			line += "adding a replica on " + to
		case from != "":
			line += "removing the replica on " + from
		default:
			continue
		}
		if g.reason != "" {
			line += " (" + g.reason + ")"
		}
		lines = append(lines, line)
	}
	if s.partitions < s.requestedPartitions {
		lines = append(lines, fmt.Sprintf("splitting partitions until there are %d", s.requestedPartitions))
	}
	return lines
}

// obstacles describes what keeps replicas from moving.
func (s *clusterStatus) obstacles() (lines []string) {
	if s.paused {
		lines = append(lines, "the allocator is paused; ALTER CLUSTER SET (allocator = 'on') lets it continue")
	}
	for _, g := range s.groups {
		switch {
		case g.leader != "":
		case s.hasMajority(g):
			lines = append(lines, "Raft group "+g.id+" has no leader")
		default:
			lines = append(lines, "Raft group "+g.id+` has no majority; restart its nodes, or see "ssmr-server help recover" if they are lost`)
		}
	}
	for _, step := range s.steps {
		if step.detail == "" || step.isOptional() {
			continue
		}
		line := step.step + ": " + step.detail
		if step.raftGroup != "" {
			line = "Raft group " + step.raftGroup + ": " + line
		}
		lines = append(lines, line)
	}
	return lines
}

// hasMajority reports whether most voters of a Raft group are on nodes that respond.
func (s *clusterStatus) hasMajority(g raftGroupStatus) bool {
	voters := slices.DeleteFunc(slices.Clone(g.replicas), func(name string) bool { return slices.Contains(g.adding, name) })
	alive := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return !s.node(name).alive })
	return len(alive) > len(voters)/2
}

// notices describes what needs no waiting, but may surprise an operator: an automatic split that is not due yet, and
// nodes without a label that the allocator uses on other nodes.
func (s *clusterStatus) notices() (lines []string) {
	if i := slices.IndexFunc(s.steps, allocatorStep.isDeferredSplit); i >= 0 {
		lines = append(lines, "planned: "+s.steps[i].step+"; "+s.steps[i].detail)
	}
	for _, label := range []string{catalog.RegionLabel, "zone"} {
		var without []string
		used := false
		for _, n := range s.nodes {
			if n.state == "removed" {
				continue
			}
			if labels, _ := catalog.ParseLabels(n.labels); labels[label] == "" {
				without = append(without, n.name)
			} else {
				used = true
			}
		}
		if used && without != nil {
			lines = append(lines, fmt.Sprintf("warning: the label %q is missing on %s; the allocator treats that as a separate %[1]s", label, strings.Join(without, ", ")))
		}
	}
	return lines
}

// goal assesses how far the cluster is from the state that a command waits for. It fails if waiting is pointless.
type goal func(*clusterStatus) (assessment, error)

type assessment struct {
	reached   bool
	progress  progress
	obstacles []string
}

// drained is reached when stopping a node would cause neither an election nor the loss of a majority. Other
// draining nodes count as stopped, because someone may have been told that they can be.
func drained(name string) goal {
	return func(s *clusterStatus) (a assessment, err error) {
		if state := s.node(name).state; state != "draining" {
			return a, fmt.Errorf("node %s is no longer draining; its state is %s", name, state)
		}
		for _, g := range s.groups {
			if !slices.Contains(g.replicas, name) {
				continue
			}
			voters, remaining := 0, 0
			for _, other := range g.replicas {
				if !slices.Contains(g.adding, other) {
					if voters++; s.node(other).alive && s.node(other).state != "draining" {
						remaining++
					}
				}
			}
			switch {
			case remaining <= voters/2:
				a.obstacles = append(a.obstacles, fmt.Sprintf("Raft group %s needs %s for a majority; only %d of its %d replicas are on nodes that respond and are not draining", g.id, name, remaining, voters))
			case g.leader == "":
				a.obstacles = append(a.obstacles, "Raft group "+g.id+" has no leader")
			case g.leader == name:
				a.obstacles = append(a.obstacles, name+" still leads Raft group "+g.id)
			case len(g.adding)+len(g.removing) > 0: // the size of the majority is about to change
				a.obstacles = append(a.obstacles, "the replicas of Raft group "+g.id+" are changing")
			}
		}
		total := s.node(name).replicas
		a.reached, a.progress = a.obstacles == nil, progress{"draining " + name, total - int64(len(a.obstacles)), total, "Raft groups"}
		return a, nil
	}
}

// removed is reached when a node, which began with the given number of replicas, has left the cluster.
func removed(name string, replicas int64) goal {
	return func(s *clusterStatus) (assessment, error) {
		n := s.node(name)
		if n.state != "decommissioning" && n.state != "removed" {
			return assessment{}, fmt.Errorf("the decommission of node %s was canceled", name)
		}
		total := max(replicas, n.replicas)
		return assessment{n.state == "removed", progress{"decommissioning " + name, total - n.replicas, total, "replicas"}, s.obstacles()}, nil
	}
}

// settlePolls is the number of consecutive polls that must find the cluster idle. They span several decisions of the
// allocator, which may not have reacted to a new node or to the end of its last step yet.
const settlePolls = 7

// settled is reached when ssmr.cluster says so, and the allocator has stopped starting steps.
func settled() goal {
	idlePolls := 0
	return func(s *clusterStatus) (assessment, error) {
		busy := slices.ContainsFunc(s.steps, func(step allocatorStep) bool { return step.state != allocator.Blocked && !step.isOptional() })
		leaderless := slices.ContainsFunc(s.groups, func(g raftGroupStatus) bool { return g.leader == "" })
		if idlePolls++; busy || leaderless || !s.settled {
			idlePolls = 0
		}
		a := assessment{idlePolls >= settlePolls, progress{phase: "waiting for the cluster to settle"}, s.obstacles()}
		if s.partitions < s.requestedPartitions {
			a.progress = progress{"splitting", s.partitions, s.requestedPartitions, "partitions"}
		}
		return a, nil
	}
}
