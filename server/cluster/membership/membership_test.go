package membership

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

func applicant(name, address, dir string) Applicant {
	return Applicant{Name: object.NodeID(name), Address: address, DataDirID: dir, MinVersion: 7, MaxVersion: 8}
}

// testCluster has the members n1 and n3, and the removed node n2.
func testCluster() *catalog.Cluster {
	c := &catalog.Cluster{Revision: 5, Version: 7, Settings: catalog.DefaultClusterSettings(16)}
	c.Nodes = Found([]Applicant{applicant("n3", "c:1", "C"), applicant("n1", "a:1", "A"), applicant("n2", "b:1", "B")}, time.Unix(1, 0))
	c.Node("n2").State = catalog.NodeRemoved
	return c
}

func describeNodes(c *catalog.Cluster) string {
	var parts []string
	for _, n := range c.Nodes {
		if n.State != catalog.NodeRemoved {
			parts = append(parts, fmt.Sprintf("%s#%d=%s/%s@%d", n.Name, n.Number, n.Address, n.DataDirID, n.Generation))
		}
	}
	return strings.Join(parts, " ")
}

func TestChanges(t *testing.T) {
	type change = func(*catalog.Cluster) error
	admit := func(a Applicant) change {
		return func(c *catalog.Cluster) error { return Admit(c, a, time.Unix(2, 0)) }
	}
	register := func(a Applicant) change { return func(c *catalog.Cluster) error { return Register(c, a) } }
	replace := func(a Applicant, generation uint64) change {
		return func(c *catalog.Cluster) error { return Replace(c, a, generation) }
	}
	versions := func(low, high int) Applicant {
		return Applicant{Name: "n4", Address: "d:1", DataDirID: "D", MinVersion: low, MaxVersion: high}
	}
	const n1, n3 = "n1#0=a:1/A@1", "n3#2=c:1/C@1"
	for name, c := range map[string]struct {
		change          change
		want, rejection string
	}{
		"new node":                  {change: admit(applicant("n0", "d:1", "D")), want: "n0#1=d:1/D@1 " + n1 + " " + n3},
		"name of a removed node":    {change: admit(applicant("n2", "b:1", "D")), want: n1 + " n2#1=b:1/D@2 " + n3},
		"address of a removed node": {change: admit(applicant("n4", "b:1", "D")), want: n1 + " " + n3 + " n4#1=b:1/D@1"},
		"removed data directory":    {change: admit(applicant("n2", "b:1", "B")), want: n1 + " " + n3},
		"lost data directory":       {change: admit(applicant("n3", "c:1", "D")), want: n1 + " " + n3},
		"duplicate name":            {change: admit(applicant("n3", "d:1", "D")), rejection: `already has a node "n3"`},
		"duplicate address":         {change: admit(applicant("n4", "c:1", "D")), rejection: `already belongs to node "n3"`},
		"older binary":              {change: admit(versions(5, 6)), rejection: "format version 7"},
		"newer binary":              {change: admit(versions(8, 9)), rejection: "format version 7"},
		"new address":               {change: register(applicant("n3", "d:1", "C")), want: n1 + " n3#2=d:1/C@1"},
		"move to a used address":    {change: register(applicant("n3", "a:1", "C")), rejection: `already belongs to node "n1"`},
		"no cluster port":           {change: register(applicant("n3", "", "C")), rejection: "--cluster-listen c:1"},
		"register another disk":     {change: register(applicant("n3", "c:1", "D")), rejection: "not a member"},
		"register a removed node":   {change: register(applicant("n2", "b:1", "B")), rejection: "not a member"},
		"replacement":               {change: replace(applicant("n3", "d:1", "D"), 1), want: n1 + " n3#2=d:1/D@2"},
		"outdated replacement":      {change: replace(applicant("n3", "c:1", "D"), 0), rejection: "in the meantime"},
		"replace a removed node":    {change: replace(applicant("n2", "b:1", "D"), 1), rejection: "in the meantime"},
	} {
		record := testCluster()
		err := c.change(record)
		if c.rejection != "" {
			if !errors.As(err, new(*RejectedError)) || !strings.Contains(err.Error(), c.rejection) || !reflect.DeepEqual(record, testCluster()) {
				t.Errorf("%s: got %v and %s, want %q and no change", name, err, describeNodes(record), c.rejection)
			}
			continue
		}
		if got := describeNodes(record); err != nil || got != c.want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
		again := record.Clone()
		if err := c.change(again); err != nil || !reflect.DeepEqual(again, record) {
			t.Errorf("%s is not idempotent: %s, %v", name, describeNodes(again), err)
		}
	}
}

func TestMaxMembers(t *testing.T) {
	c := testCluster()
	var err error
	for i := 0; err == nil; i++ {
		id := fmt.Sprint("x", i)
		err = Admit(c, applicant(id, id, id), time.Now())
	}
	for number := range uint32(MaxMembers) {
		if MemberWithNumber(c, number) == nil {
			t.Errorf("number %d is unused", number)
		}
	}
	if len(c.Members()) != MaxMembers {
		t.Errorf("%d members, %v", len(c.Members()), err)
	}
}

func TestSettings(t *testing.T) {
	nodes := func(names ...object.NodeID) map[object.NodeID]string {
		m := make(map[object.NodeID]string)
		for _, name := range names {
			m[name] = "founding"
		}
		return m
	}
	founding, previous := Settings{Nodes: nodes("n1", "n2", "n3"), Partitions: 4}, Settings{Partitions: 8}
	for _, c := range []struct {
		Settings
		want string
	}{
		{Settings{}, ""},
		{founding, ""},
		{previous, ""},
		{Settings{Nodes: nodes("n1", "n3"), Partitions: 16}, ""},
		{Settings{Partitions: 6}, `"partitions" is 6, but the cluster has 16`},
		{Settings{RaftGroups: 2}, `"raft-groups" is 2`},
		{Settings{Nodes: nodes("n1", "n3", "n4")}, `lists node "n4"`},
		{Settings{Nodes: nodes("n1", "n2")}, `omits node "n3"`},
	} {
		if err := c.Check(testCluster(), founding, previous); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.Settings, err, c.want)
		}
	}
	for listed, ok := range map[string]bool{"": true, "founding": true, "running": true, "other": false} {
		s := Settings{Nodes: map[object.NodeID]string{"n3": listed}}
		if err := s.CheckAddress("n3", "running", founding, previous); (err == nil) != ok {
			t.Errorf("address %q: %v", listed, err)
		}
	}
}

func TestRecover(t *testing.T) {
	old := testCluster()
	if err := errors.Join(Admit(old, applicant("n4", "d:1", "D"), time.Now()), Admit(old, applicant("n5", "e:1", "E"), time.Now())); err != nil {
		t.Fatal(err)
	}
	active := func(node object.NodeID, id catalog.ReplicaID) catalog.Replica {
		return catalog.Replica{Node: node, ID: id, State: catalog.ReplicaActive}
	}
	old.LastReplicaID = 2
	old.RaftGroups = []catalog.RaftGroup{
		{ID: 0, Replicas: []catalog.Replica{{Node: "n1", State: catalog.ReplicaRemoving}, active("n3", 0), {Node: "n4", ID: 1, State: catalog.ReplicaAdding}}},
		{ID: 1, Replicas: []catalog.Replica{active("n3", 0), active("n4", 0), active("n5", 2)}},
	}
	newer := old.Clone() // the oracle has lost the join of n6
	newer.Revision, newer.LastReplicaID = 9, 3
	if err := Admit(newer, applicant("n6", "f:1", "F"), time.Now()); err != nil {
		t.Fatal(err)
	}
	c := Recover(old, Survivors{
		Node: "n1", DataDirID: "A", Records: []*catalog.Cluster{newer},
		Generations: map[object.NodeID]uint64{"n1": 1, "n3": 4}, Sources: map[object.RaftGroupID]object.NodeID{0: "n1", 1: "n4"},
	})
	if got, want := describeNodes(c), "n1#0=a:1/A@1 n3#2=c:1/lost@5 n4#1=d:1/lost@2 n5#3=e:1/lost@2 n6#4=f:1/lost@2"; got != want || c.Revision != 10 {
		t.Errorf("got %s at revision %d, want %s", got, c.Revision, want)
	}
	for i, want := range [][]catalog.Replica{{active("n1", 0), active("n3", 0)}, {active("n3", 0), active("n5", 2), active("n1", 4)}} {
		if got := c.RaftGroups[i].Replicas; !slices.Equal(got, want) {
			t.Errorf("Raft group %d has the replicas %v, want %v", i, got, want)
		}
	}
}

func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewList("n1", testCluster())
		var addresses map[object.NodeID]string
		l.Watch(func() { addresses = l.Addresses() })
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		events := make(chan string, 10)
		go l.ForEachPeer(ctx, func(ctx context.Context, peer object.NodeID) {
			events <- "+" + string(peer)
			<-ctx.Done()
			events <- "-" + string(peer)
		})
		want := func(wantAddresses, wantEvents string) {
			t.Helper()
			synctest.Wait()
			got := ""
			for len(events) > 0 {
				got += <-events
			}
			if fmt.Sprint(addresses) != wantAddresses || got != wantEvents {
				t.Errorf("got %v and %q, want %s and %q", addresses, got, wantAddresses, wantEvents)
			}
		}
		change := func(revision uint64, edit func(*catalog.Cluster)) {
			next := l.Record().Clone()
			next.Revision = revision
			edit(next)
			l.Adopt(next)
		}
		want("map[n1:a:1 n2: n3:c:1]", "+n3")

		l.Move("n2", "ignored:1")
		l.Move("n3", "moved:1")
		change(6, func(c *catalog.Cluster) { _ = Admit(c, applicant("n2", "b:2", "D"), time.Now()) })
		want("map[n1:a:1 n2:b:2 n3:moved:1]", "+n2")

		change(6, func(c *catalog.Cluster) { c.Node("n2").State = catalog.NodeRemoved }) // not newer
		change(7, func(c *catalog.Cluster) { c.Node("n3").Address = "recorded:1" })
		want("map[n1:a:1 n2:b:2 n3:recorded:1]", "")

		l.Move("n3", "moved:2")
		change(8, func(c *catalog.Cluster) { c.Node("n3").State = catalog.NodeRemoved })
		want("map[n1:a:1 n2:b:2 n3:]", "-n3")
	})
}

// The configuration rejects such nodes, but a request to join does not come from this node's configuration.
func TestMalformedApplicantsAreRejected(t *testing.T) {
	huge := applicant("n4", "d:1", "D")
	huge.Labels = map[string]string{"zone": strings.Repeat("x", 1<<20)}
	for i, a := range []Applicant{
		applicant("", "d:1", "D"), applicant("n1#7", "d:1", "D"), applicant("n1@2.A", "d:1", "D"),
		applicant("n2", "d:1", "D#7"), applicant("n4", "d:1", ""), applicant("n4", "d:1", LostDataDirID), huge,
	} {
		c := testCluster()
		if err := Admit(c, a, time.Now()); err == nil || len(c.Members()) != 2 {
			t.Errorf("applicant %d was admitted", i)
		}
	}
}
