package server

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// TestSuccessors checks that node replacements are derived from the membership of the oracle's Raft group. A
// replacement is not final while the old member is still listed, because a leader change could still undo the
// addition of the new member.
func TestSuccessors(t *testing.T) {
	type ids = map[object.NodeID]replication.MemberID
	for _, c := range []struct {
		members         string
		wanted, decided ids
	}{
		{"n1 n2 n3", ids{}, ids{}},
		{"n1 n2 n3 n3@2.F", ids{"n3": "n3@2.F"}, ids{}},
		{"n1 n2 n3@2.F", ids{"n3": "n3@2.F"}, ids{"n3": "n3@2.F"}},
		{"n1 n2@4.G n3@3.H n3@2.F", ids{"n2": "n2@4.G", "n3": "n3@3.H"}, ids{"n2": "n2@4.G"}},
	} {
		var list []replication.Replica
		for id := range strings.FieldsSeq(c.members) {
			m := replication.MemberID(id)
			list = append(list, replication.Replica{Member: m, Node: m.Node()})
		}
		if got := replacementMembers(list, false); !maps.Equal(got, c.wanted) {
			t.Errorf("%s: wanted %v, got %v", c.members, c.wanted, got)
		}
		if got := replacementMembers(list, true); !maps.Equal(got, c.decided) {
			t.Errorf("%s: decided %v, got %v", c.members, c.decided, got)
		}
	}
}

// TestReplacedDataDir checks that a node rejects a data directory that is marked as replaced.
func TestReplacedDataDir(t *testing.T) {
	cfg := testConfig(t, "--data-dir", filepath.Join(t.TempDir(), "data"))
	d, err := openDataDir(cfg)
	if err != nil {
		t.Fatal(err)
	}
	d.id.Formed, d.id.Founders = true, map[object.NodeID]string{"n1": d.id.DataDirID, "n2": "OTHER"}
	if d.id.mergeMembers(map[object.NodeID]replication.MemberID{"n2": "n2", "n3": "n2@2.X"}) {
		t.Errorf("derived from an empty membership: %+v", d.id)
	}
	for _, m := range []replication.MemberID{"n2@2.NEW", "n1@2.NEW"} {
		if !d.id.mergeMembers(map[object.NodeID]replication.MemberID{m.Node(): m}) || d.id.dataDirIDOf(m.Node()) != "NEW" {
			t.Errorf("after %s: %+v", m, d.id)
		}
		if err := d.writeIdentity(); err != nil {
			t.Fatal(err)
		}
		d.close()
		again, err := openDataDir(cfg)
		if replaced := m.Node() == cfg.Node; replaced != isWrongDataDir(err) || !replaced && err != nil {
			t.Errorf("after %s: %v", m, err)
		}
		if err == nil {
			d = again
		}
	}
}
