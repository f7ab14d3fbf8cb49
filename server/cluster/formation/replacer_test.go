package formation

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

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
		g := RaftGroupMembers{Voters: members(c.voters), NonVoters: members(c.nonVoters)}
		if got := g.hasFullyReplaced(&catalog.Node{Name: "n3", Generation: 3, DataDirID: "F"}); got != c.done {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// The cluster record lists the replicas of a replaced node as active while they are still being copied.
func TestIsRebuilding(t *testing.T) {
	copying := []RaftGroupMembers{{Voters: []replication.MemberID{"n1", "n2"}, NonVoters: []replication.MemberID{"n3@2.F"}}}
	voting := []RaftGroupMembers{{Voters: []replication.MemberID{"n1", "n2", "n3@2.F"}}}
	for _, c := range []struct {
		name       string
		generation uint64
		dataDirID  string
		led        []RaftGroupMembers
		want       bool
	}{
		{"never replaced", 1, "F", nil, false},
		{"copying", 2, "F", copying, true},
		{"no leader", 2, "F", nil, true},
		{"voting", 2, "F", voting, false},
		{"left behind by a recovery", 2, membership.LostDataDirID, nil, false},
	} {
		record := &catalog.Cluster{
			Nodes:      []catalog.Node{{Name: "n3", State: catalog.NodeActive, Generation: c.generation, DataDirID: c.dataDirID}},
			RaftGroups: []catalog.RaftGroup{{Replicas: []catalog.Replica{{Node: "n3", State: catalog.ReplicaActive}}}},
		}
		if got := isRebuilding(record, c.led); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
