package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/server/placement/allocator"
)

// drainingCluster returns a cluster whose only Raft group is on n1, n2 and n3. n1 is draining, and n2 leads.
func drainingCluster() *clusterStatus {
	s := &clusterStatus{groups: []raftGroupStatus{{id: "0", leader: "n2", replicas: []string{"n1", "n2", "n3"}}}}
	for _, name := range []string{"n1", "n2", "n3", "n4"} {
		s.nodes = append(s.nodes, nodeStatus{name: name, state: "active", alive: true, replicas: 1})
	}
	s.nodes[0].state = "draining"
	return s
}

func TestDrainWaitsUntilNodeCanBeStopped(t *testing.T) {
	addN4 := func(s *clusterStatus) {
		s.groups[0].replicas, s.groups[0].adding = []string{"n1", "n2", "n3", "n4"}, []string{"n4"}
	}
	for _, c := range []struct {
		change   func(*clusterStatus)
		obstacle string
	}{
		{func(*clusterStatus) {}, ""},
		{func(s *clusterStatus) { s.nodes[0].alive = false }, ""},
		{func(s *clusterStatus) { s.nodes[3].alive = false }, ""},
		{func(s *clusterStatus) { s.groups[0].leader = "n1" }, "n1 still leads Raft group 0"},
		{func(s *clusterStatus) { s.groups[0].leader = "" }, "has no leader"},
		{func(s *clusterStatus) { s.nodes[2].alive = false }, "needs n1 for a majority; only 1 of its 3"},
		{func(s *clusterStatus) { addN4(s); s.nodes[2].alive = false }, "needs n1 for a majority; only 1 of its 3"},
		{func(s *clusterStatus) { s.nodes[2].state = "draining" }, "needs n1 for a majority"},
		{addN4, "are changing"},
	} {
		s := drainingCluster()
		c.change(s)
		a, err := drained("n1")(s)
		if err != nil || a.reached != (c.obstacle == "") || !strings.Contains(strings.Join(a.obstacles, "\n"), c.obstacle) {
			t.Errorf("got %+v and %v, want obstacle %q", a, err, c.obstacle)
		}
	}
}

func TestObstaclesNameRaftGroupAndRemedy(t *testing.T) {
	s := drainingCluster()
	s.groups[0].leader = ""
	s.steps = []allocatorStep{{raftGroup: "0", step: "add a replica", detail: "no node has room"}}
	want := []string{"Raft group 0 has no leader", "Raft group 0: add a replica: no node has room"}
	if got := s.obstacles(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	s.nodes[1].alive = false
	s.nodes[2].alive = false
	if got := s.obstacles()[0]; !strings.Contains(got, "help recover") {
		t.Errorf("got %q without a majority, want a reference to recover", got)
	}
}

func TestWaitingEndsIfNodeIsResumed(t *testing.T) {
	for _, g := range []goal{drained("n2"), removed("n2", 1)} {
		if a, err := g(drainingCluster()); err == nil {
			t.Errorf("got %+v for an active node", a)
		}
	}
}

func TestChangeLogPrintsLastingLinesOnce(t *testing.T) {
	var log changeLog
	var got []string
	for i, report := range []string{"a b", "a", "a b", "a b", "b", "a b", "a", "a"} {
		got = append(got, strings.Join(log.update(time.Unix(int64(i), 0), 2*time.Second, strings.Fields(report)), " "))
	}
	if want := []string{"", "", "a", "", "b", "", "", "a"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNodeListShowsPlannedSplitsAndMissingLabels(t *testing.T) {
	s := drainingCluster()
	if got := s.notices(); got != nil {
		t.Errorf("a cluster without labels has the notices %q", got)
	}
	s.nodes[0].labels, s.nodes[1].labels, s.nodes[2].labels = "region=eu, zone=a", "region=eu, zone=b", "regoin=eu, zone=c"
	s.nodes[3].state = "removed"
	s.steps = []allocatorStep{{"", allocator.AddPartitions, allocator.Waiting, "split partitions", "not due"}}
	var out strings.Builder
	want := "\n\nplanned: split partitions; not due\n" +
		`warning: the label "region" is missing on n3; the allocator treats that as a separate region` + "\n"
	if err := printNodes(&out, s, false); err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, %v; want the suffix %q", out.String(), err, want)
	}
}
