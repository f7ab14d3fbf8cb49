package server

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/server/membership"
)

func TestEveryMemberHasProcessIDs(t *testing.T) {
	if membership.MaxMembers > pgwire.NodeNumberLimit {
		t.Errorf("%d members share %d ranges of process IDs", membership.MaxMembers, pgwire.NodeNumberLimit)
	}
}

// TestReplacementProgress checks that a replacement is complete only when the new member votes and the old one is gone.
func TestReplacementProgress(t *testing.T) {
	members := func(text string) (list []replication.MemberID) {
		for id := range strings.FieldsSeq(text) {
			list = append(list, replication.MemberID(id))
		}
		return list
	}
	for _, c := range []struct {
		voters, nonVoters string
		done              bool
	}{
		{"n1 n2 n3", "", false},
		{"n1 n2 n3", "n3@3.F", false},
		{"n1 n2", "n3@3.F", false},
		{"n1 n2 n3@2.E", "", false},
		{"n1 n2 n3@3.F", "n3@2.E", false},
		{"n1 n2 n3@3.F", "n2@2.G", true},
	} {
		g := raftGroupMembers{Voters: members(c.voters), NonVoters: members(c.nonVoters)}
		if got := g.hasFullyReplaced(&catalog.Node{Name: "n3", Generation: 3, DataDirID: "F"}); got != c.done {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// TestExpelledDataDir checks that a node rejects a data directory that knows that it was replaced or removed.
func TestExpelledDataDir(t *testing.T) {
	for _, c := range []struct {
		node   object.NodeID
		change func(*catalog.Node)
		want   string
	}{
		{"n2", func(n *catalog.Node) { n.DataDirID = "NEW" }, ""},
		{"n2", func(n *catalog.Node) { n.State = catalog.NodeRemoved }, ""},
		{"n1", func(n *catalog.Node) { n.DataDirID = "NEW" }, "has been replaced"},
		{"n1", func(n *catalog.Node) { n.State = catalog.NodeRemoved }, "has been removed"},
	} {
		cfg := testConfig(t, "--data-dir", filepath.Join(t.TempDir(), "data"))
		d, err := openDataDir(cfg)
		if err != nil {
			t.Fatal(err)
		}
		err = d.updateIdentity(func(id *nodeIdentity) {
			id.Formed, id.Record.Nodes = true, membership.Found([]membership.Applicant{id.applicant(cfg), {Name: "n2", DataDirID: "OTHER"}}, time.Now())
			c.change(id.Record.Node(c.node))
		})
		if d.close(); err != nil {
			t.Fatal(err)
		}
		if d, err = openDataDir(cfg); err == nil {
			d.close()
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("after a change of %s: got %v, want %q", c.node, err, c.want)
		}
	}
}

// TestIncarnationsOfGenerations checks that each generation of a node starts above all incarnations of the earlier ones.
func TestIncarnationsOfGenerations(t *testing.T) {
	last := uint64(0)
	for generation := uint64(1); generation < 4; generation++ {
		id := nodeIdentity{Node: "n1", Incarnation: 1, Record: catalog.Cluster{Nodes: []catalog.Node{{Name: "n1", Generation: generation}}}}
		if id.raiseIncarnation(); id.Incarnation <= last {
			t.Errorf("generation %d starts at incarnation %d, after %d", generation, id.Incarnation, last)
		}
		id.Incarnation += 1000 * incarnationSkip
		last = id.Incarnation
		if id.raiseIncarnation(); id.Incarnation != last {
			t.Errorf("generation %d moves from incarnation %d to %d", generation, last, id.Incarnation)
		}
	}
}
