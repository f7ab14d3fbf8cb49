package recovery

import (
	"errors"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport/transporttest"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func openMemStore(t *testing.T) *storage.Store {
	store := must(storage.Open("store", storage.Options{FS: storage.NewMemFS()}))
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// markerKey stands for the data of a partition. The state machine ignores it.
var markerKey = []byte("\xfemarker")

// survivorOfSplit returns a node on which partition 2, which has markerKey, is leaving Raft group 0 for Raft group
// 1. The oracle has 0, 1 or both of the split's records, and the Raft group may have applied the split.
func survivorOfSplit(t *testing.T, records int, applied bool) Survivor {
	s := Survivor{Node: "a", State: openMemStore(t), Log: openMemStore(t), Record: &catalog.Cluster{
		Version:  format.Version,
		Revision: 1, Settings: catalog.DefaultClusterSettings(2),
		Nodes:      []catalog.Node{{Name: "a", State: catalog.NodeActive, Generation: 1, DataDirID: "DIR"}},
		RaftGroups: []catalog.RaftGroup{{Epoch: 1, Replicas: []catalog.Replica{{Node: "a", State: catalog.ReplicaActive}}}},
	}}
	network := transporttest.Connect(t, "a")[0]
	defer network.Close()
	host := must(replication.NewHost(replication.Config{Network: network, State: s.State, Log: s.Log}))
	defer host.Close()
	oracle := oraclestate.NewMachine()
	g := must(host.Start(replication.RaftGroupConfig{Peers: []object.NodeID{"a"}, Machine: func(id object.StateMachineID) (replication.StateMachine, error) {
		if id == object.OracleMachine {
			return oracle, nil
		}
		return state.New(object.PartitionID(id), state.Limits{}, state.Events{}), nil
	}}))
	poll.Until(t, "the replica leads", g.IsLeader)
	toOracle := func(c oraclestate.Command) any {
		return must(must(g.Machine(object.OracleMachine)).Propose(t.Context(), oraclestate.EncodeCommand(c)))
	}
	toOracle(&oraclestate.InitialiseCluster{Cluster: *s.Record, Partitions: []catalog.Partition{
		{ID: 1, Replicas: []object.NodeID{"a"}}, {ID: 2, Replicas: []object.NodeID{"a"}},
	}})
	b := must(g.Machine(2)).Space().NewBatch()
	defer b.Close()
	if b.Set(markerKey, nil); b.Commit(storage.NoSync) != nil {
		t.Fatal("could not write the marker")
	}
	for _, edit := range []func(*catalog.Cluster){
		func(c *catalog.Cluster) {
			c.RaftGroups[0].Epoch++
			c.RaftGroups[0].Split = &catalog.RaftGroupSplit{Child: 1, Partitions: []object.PartitionID{2}}
		},
		func(c *catalog.Cluster) { c.CompleteSplit(0, 1) },
	}[:records] {
		next := oracle.Snapshot().Cluster.Clone()
		next.Revision++
		edit(next)
		if result := toOracle(&oraclestate.SwapCluster{Next: *next}).(oraclestate.SwapClusterResult); !result.Swapped {
			t.Fatal(result.Err)
		}
	}
	if applied {
		if err := g.Split(t.Context(), g.Role().Term, replication.Split{Child: 1, Machines: []object.StateMachineID{2}}); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestRebuildCompletesSplit(t *testing.T) {
	for name, test := range map[string]struct {
		records int
		applied bool
	}{
		"only the parent remembers it": {0, true},
		"the child is not listed":      {1, true},
		"it is complete":               {2, true},
		"only the oracle remembers it": {2, false},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := survivorOfSplit(t, test.records, test.applied)
			report := must(Rebuild(Config{
				Survivors: []Survivor{s}, DataDirID: "DIR", Scratch: openMemStore(t),
				MemberID: func(_ *catalog.Cluster, r catalog.Replica) replication.MemberID { return replication.MemberID(r.Node) },
			}))
			if g := report.Groups; len(g) != 2 || !slices.Equal(g[1].Partitions, []object.PartitionID{2}) || report.Cluster.RaftGroup(0).Busy() {
				t.Fatalf("the Raft groups are %+v", g)
			}
			if _, found, err := must(s.State.Space(1)).Part(2).Get(nil, markerKey); !found {
				t.Errorf("the child lacks the partition's data: %v", err)
			}
			if _, _, err := must(s.State.Space(0)).Part(2).Get(nil, nil); !errors.Is(err, storage.ErrPartMoved) {
				t.Errorf("the parent still has the partition: %v", err)
			}
			if end := must(s.replica(1).End()); end.Index == 0 || len(end.Members) != 1 {
				t.Errorf("the child's log ends with %+v", end)
			}
		})
	}
}
