package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// scaleStep is the size that the cluster is asked to reach. A zero field leaves that size as it is.
type scaleStep struct{ nodes, partitions int }

// parseScale parses the flag -scale, such as "nodes=3,nodes=7+partitions=16".
func parseScale(text string) (steps []scaleStep, err error) {
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		var step scaleStep
		for setting := range strings.SplitSeq(part, "+") {
			name, value, _ := strings.Cut(setting, "=")
			size := map[string]*int{"nodes": &step.nodes, "partitions": &step.partitions}[name]
			if n, _ := strconv.Atoi(value); size != nil && n > 0 {
				*size = n
			} else {
				return nil, fmt.Errorf("invalid step %q of -scale; expected nodes=N or partitions=N", setting)
			}
		}
		steps = append(steps, step)
	}
	return steps, nil
}

// joiningNodes returns how many nodes the steps add to a cluster that starts with the given number.
func joiningNodes(steps []scaleStep, nodes int) (joining int) {
	for _, step := range steps {
		if step.nodes > 0 {
			joining, nodes = joining+max(step.nodes-nodes, 0), step.nodes
		}
	}
	return joining
}

const (
	// scaleFailurePeriod is how long failures are injected during a step. Frequent failures can keep the allocator
	// waiting, so the step must finish only after they have ended.
	scaleFailurePeriod = 15 * time.Second
	// scaleStallLimit is how long a step may go without reaching a new state. The total depends on the machine's load,
	// and scaleStepLimit bounds it only in case the cluster thrashes.
	scaleStallLimit = 2 * time.Minute
	scaleStepLimit  = 15 * time.Minute
)

// scale takes the cluster through the steps, and injects failures while each is in progress. It stops at the first
// violation.
func (s *injector) scale(steps []scaleStep) {
	for _, step := range steps {
		if s.verdict.code() == exitViolation {
			return
		}
		began, members := time.Now(), s.nodes
		requests := s.beginStep(step)
		if !s.awaitState(func() string {
			requests = slices.DeleteFunc(requests, func(sql string) bool { return s.request(members, sql) })
			if len(s.chosen) > 0 && time.Since(began) < scaleFailurePeriod {
				s.wait(time.Millisecond, s.maxGap/2)
				s.injectOne()
			}
			if len(requests) > 0 {
				return "the cluster has not accepted " + requests[0]
			}
			return s.stepObstacle(members, step)
		}) {
			return
		}
		s.forgetRemovedNodes()
		s.announce("the cluster has %d nodes and %d partitions after %s", len(s.nodes), s.partitions.Load(), time.Since(began).Round(time.Second))
	}
}

// awaitState polls until obstacle returns "". It records a violation if the obstacle stops changing, and returns false
// after any violation.
func (s *injector) awaitState(obstacle func() string) bool {
	began := time.Now()
	seen, progressed := make(map[string]bool), began
	for ; s.verdict.code() != exitViolation; time.Sleep(300 * time.Millisecond) {
		current := obstacle()
		if current == "" {
			return true
		}
		if !seen[current] {
			seen[current], progressed = true, time.Now()
		}
		if time.Since(progressed) > scaleStallLimit || time.Since(began) > scaleStepLimit {
			s.verdict.addf("scale", "the cluster has not finished its work after %s: %s", time.Since(began).Round(time.Second), current)
		}
	}
	return false
}

// forgetRemovedNodes drops the decommissioned nodes, after the cluster has removed them.
func (s *injector) forgetRemovedNodes() {
	for _, n := range s.nodes {
		if n.leaving.Load() {
			n.kill() // it may have been down when it was removed
		}
	}
	s.nodes = staying(s.nodes)
}

// beginStep starts the nodes that a step adds, and returns the statements that request the rest of it.
func (s *injector) beginStep(step scaleStep) (requests []string) {
	if step.partitions > 0 {
		s.announce("split into %d partitions", step.partitions)
		requests = append(requests, fmt.Sprintf("ALTER CLUSTER SET (partitions = %d)", step.partitions))
	}
	if added := step.nodes - len(s.nodes); added > 0 {
		joining := s.spare[:added]
		s.announce("join %s", namesOf(joining))
		s.nodes, s.spare = slices.Concat(s.nodes, joining), s.spare[added:]
		for _, n := range joining {
			n.start()
		}
		if s.splitsByNodes && len(staying(s.nodes)) > replicationFactor {
			requests = append(requests, s.raftGroupsRequest())
		}
	} else if step.nodes > 0 {
		for _, i := range s.rnd.Perm(len(s.nodes))[:-added] {
			s.announce("decommission %s", s.nodes[i].Name)
			s.nodes[i].leaving.Store(true)
			requests = append(requests, "ALTER NODE "+s.nodes[i].Name+" DECOMMISSION")
		}
	}
	return requests
}

// staying returns the nodes that are not being decommissioned.
func staying(nodes []*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.leaving.Load() })
}

// onAnyNode calls f with a connection to a random one of the members that stay in the cluster.
func (s *injector) onAnyNode(members []*node, f func(context.Context, *pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	defer cancel()
	nodes := staying(members)
	conn, err := nodes[s.rnd.IntN(len(nodes))].Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return f(ctx, conn)
}

// request executes an idempotent statement, and reports whether it succeeded.
func (s *injector) request(members []*node, sql string) bool {
	err := s.onAnyNode(members, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql)
		if err = ignoreExceeded(err); err != nil {
			s.announce("%s: %s", sql, describeError(err))
		}
		return err
	})
	if why := violationOf(err, false); why != "" {
		s.verdict.add(violation{where: "scale", what: why, text: sql + ": " + describeError(err)})
	}
	return err == nil
}

// stepObstacle says why a step has not finished, or returns "" if it has.
func (s *injector) stepObstacle(members []*node, step scaleStep) string {
	var settled bool
	var partitions, listed, used, groups int
	var operations string
	err := s.onAnyNode(members, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT settled, current_partitions,
			(SELECT count(*) FROM ssmr.nodes WHERE state <> 'removed'),
			(SELECT count(*) FROM ssmr.nodes WHERE state <> 'removed' AND raft_groups > 0),
			(SELECT count(*) FROM ssmr.raft_groups),
			(SELECT coalesce(string_agg(concat_ws(' ', raft_group, operation, replicas, 'because', reason), '; '), 'none')
				FROM ssmr.raft_groups WHERE operation IS NOT NULL)
			FROM ssmr.cluster`).Scan(&settled, &partitions, &listed, &used, &groups, &operations)
	})
	if err != nil {
		return describeError(err)
	}
	s.partitions.Store(max(s.partitions.Load(), int64(partitions)))
	// With splitsByNodes, every node must have a replica. A cluster that has outgrown its replication factor must also
	// have split its Raft groups until each node can lead one.
	nodes := len(staying(s.nodes))
	spread := used == nodes && (nodes <= replicationFactor || groups >= nodes)
	minUsed := min(nodes, replicationFactor)
	if nodes < replicationFactor { // a Raft group does not grow to two replicas
		minUsed, spread = 1, true
	}
	if !settled || listed != nodes || used < minUsed || partitions < step.partitions || s.splitsByNodes && !spread {
		return fmt.Sprintf("%d nodes, of which %d have replicas; %d partitions in %d Raft groups; operations: %s", listed, used, partitions, groups, operations)
	}
	return ""
}
