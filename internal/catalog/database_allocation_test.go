package catalog

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

// evenCluster returns a catalog in which each node leads one Raft group.
func evenCluster(nodes, partitions int) *Snapshot {
	s := new(Snapshot)
	for i := range nodes {
		s.Cluster.RaftGroups = append(s.Cluster.RaftGroups, RaftGroup{ID: object.RaftGroupID(i), PreferredLeader: object.NodeID(fmt.Sprint("n", i))})
	}
	for i := range partitions {
		s.Partitions = append(s.Partitions, Partition{ID: object.PartitionID(i + 1), RaftGroup: object.RaftGroupID(i % nodes)})
	}
	for i := range object.NumHashSlots {
		s.Slots = append(s.Slots, object.Location{Partition: s.Partitions[i%partitions].ID})
	}
	return s
}

func TestNewDatabasesGetDifferentLeaders(t *testing.T) {
	for nodes, partitions := range map[int]int{6: 16, 12: 32} {
		s, groups := evenCluster(nodes, partitions), make(map[object.RaftGroupID]bool)
		s.PutDefinition(&Definition{OID: FirstOID, Class: DatabaseClass, Name: TemplateDatabase, Slot: s.ChooseDatabaseSlot(nil)})
		for i := range object.OID(nodes) {
			slot := s.ChooseDatabaseSlot(nil)
			s.PutDefinition(&Definition{OID: FirstOID + 1 + i, Class: DatabaseClass, Name: fmt.Sprint("d", i), Slot: slot})
			groups[s.Partition(s.SlotPartition(slot)).RaftGroup] = true
		}
		if len(groups) != nodes {
			t.Errorf("%d databases on as many nodes got the Raft groups %v", nodes, groups)
		}
	}
}

func TestChooseDatabaseSlot(t *testing.T) {
	var all []object.HashSlot
	for slot := range object.HashSlot(object.NumHashSlots) {
		all = append(all, slot)
	}
	for name, test := range map[string]struct {
		change func(*Snapshot)
		taken  []object.HashSlot
		want   object.HashSlot
	}{
		"empty":       {want: 1},
		"closed":      {change: func(s *Snapshot) { s.Partitions[1].Closed = true }, want: 2},
		"requirement": {change: func(s *Snapshot) { s.Partitions[1].Require = map[string]string{"disk": "ssd"} }, want: 2},
		"pinned":      {change: func(s *Snapshot) { s.Cluster.RaftGroups[1].LeaderPinned = true }, want: 2},
		"idle":        {taken: all[1:3], want: 3},
		"busy":        {func(s *Snapshot) { s.Cluster.Weights.Databases = map[object.HashSlot]Usage{0: {Load: 5000}} }, all[1:3], 4},
		"last slot":   {taken: all[:len(all)-1], want: object.NumHashSlots - 1},
		"no slot":     {taken: all, want: 1},
	} {
		s := evenCluster(3, 3)
		if test.change != nil {
			test.change(s)
		}
		if got := s.ChooseDatabaseSlot(nil, test.taken...); got != test.want {
			t.Errorf("%s: got slot %d, want %d", name, got, test.want)
		}
	}
}
