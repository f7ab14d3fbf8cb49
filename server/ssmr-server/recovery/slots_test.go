package recovery

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
)

// splitStores holds an oracle, and partition 1 in Raft group 1, which is being split.
type splitStores struct {
	t      *testing.T
	store  *storage.Store
	index  uint64
	oracle *oraclestate.Machine
}

func (s *splitStores) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *splitStores) space(id object.StateMachineID) *storage.Space {
	space, err := s.store.Space(object.RaftGroupID(min(id, 1)))
	s.must(err)
	return space.Part(uint32(id))
}

// apply applies a command to a state machine, or to several as a single-entry commit.
func (s *splitStores) apply(encoded []byte, to ...object.StateMachineID) {
	s.index++
	var machines []replication.SingleEntryParticipant
	var votes []any
	for _, id := range to {
		var m interface {
			replication.StateMachine
			replication.SingleEntryParticipant
			replication.CommitListener
		} = s.oracle
		if id != object.OracleMachine {
			m = state.New(object.PartitionID(id), state.Limits{PlacementGroupObjects: 8}, state.Events{})
		}
		s.must(m.Open(s.space(id)))
		batch := s.space(id).NewBatch()
		m.BeginEntry(replication.Entry{Index: s.index}, batch)
		defer func() {
			m.FinishEntry()
			s.must(batch.Commit(storage.NoSync))
			batch.Close()
			m.Committed(s.index)
		}()
		if len(to) == 1 {
			_, err := m.Execute(encoded)
			s.must(err)
			return
		}
		vote, agreed, err := m.Consider(encoded, votes)
		if s.must(err); !agreed {
			return
		}
		machines, votes = append(machines, m), append(votes, vote)
	}
	for _, m := range machines {
		_, err := m.Decide(true, nil)
		s.must(err)
	}
}

// The oracle and a Raft group may remember any two stages of a slot split. Afterwards each row is at its home.
func TestRecoveryOfSlotSplit(t *testing.T) {
	const rows = 40
	steps := []command.SplitStep{command.SplitBegin}
	for _, step := range []command.SplitStep{command.SplitCopy, command.SplitSwitch, command.SplitCopy, command.SplitPurge} {
		steps = append(steps, step, step, step, step)
	}
	for phases := range 5 {
		for n := range len(steps) + 1 {
			store, err := storage.Open("state", storage.Options{FS: storage.NewMemFS()})
			s := &splitStores{t: t, store: store, oracle: oraclestate.NewMachine()}
			s.must(err)
			toOracle := func(c oraclestate.Command) { s.apply(oraclestate.EncodeCommand(c), object.OracleMachine) }
			toPartition := func(b command.Body, to ...object.StateMachineID) {
				s.apply(command.AppendCommand(nil, &command.Command{Body: b}), to...)
			}
			toOracle(&oraclestate.InitialiseCluster{
				Partitions: []catalog.Partition{{ID: 1, RaftGroup: 1, Replicas: []object.NodeID{"a"}, PartitionLimits: catalog.PartitionLimits{Capacity: 7}}},
				Cluster:    catalog.Cluster{Version: format.Version, Settings: catalog.ClusterSettings{Partitions: 2}},
			})
			toOracle(&oraclestate.AdvanceJob{Job: s.oracle.Work().Jobs[0].ID, From: oraclestate.PhaseInstall})
			toOracle(&oraclestate.CreateTable{Spec: catalog.TableSpec{Table: &catalog.Table{
				Schema: catalog.PublicSchema, Name: "t", Columns: []catalog.Column{{Name: "id", Type: datum.Int4}}, PrimaryKey: []int{0},
				Placement: catalog.Placement{Policy: "hash", Static: true},
			}}})
			table := s.oracle.Work().Jobs[0].Table
			var slots []object.HashSlot
			for slot := range object.HashSlot(object.NumHashSlots) {
				slots = append(slots, slot)
			}
			toPartition(&command.InstallSlots{Slots: slots, Version: 1}, 1)
			toPartition(&command.InstallTable{Table: table}, 1)
			create := &command.Write{Kind: command.Create, Table: table.ID, Schema: table.Version}
			for i := range int64(rows) {
				key, err := datum.AppendKey(nil, datum.NewInt(i), datum.Int4)
				s.must(err)
				create.Targets = append(create.Targets, command.Target{ID: object.NewID(table.ID, key), Row: datum.AppendRow(nil, []datum.Datum{datum.NewInt(i)})})
			}
			toPartition(create, 1)

			leaving := slots[len(slots)/2:]
			for _, c := range []oraclestate.Command{
				&oraclestate.BeginSlotSplit{Source: 1, New: 2}, &oraclestate.AdvanceSlotSplit{New: 2, From: catalog.SplitDraining, Slots: leaving},
				&oraclestate.AdvanceSlotSplit{New: 2, From: catalog.SplitCopying}, &oraclestate.AdvanceSlotSplit{New: 2, From: catalog.SplitCleaningUp},
			}[:phases] {
				toOracle(c)
			}
			for _, step := range steps[:n] {
				if b := (&command.SplitSlots{Step: step, Version: 100, To: 2, Slots: leaving}); step == command.SplitCopy {
					toPartition(b, 1, 2)
				} else {
					toPartition(b, 1)
				}
			}

			group := Group{ID: 1, LogEnd: replication.LogEnd{Index: s.index}, Partitions: []object.PartitionID{1}}
			r := &rebuilder{Config: Config{Survivors: []Survivor{{State: store}}}, report: Report{Groups: []Group{{ID: object.OracleRaftGroup}, group}}, partitions: make(map[object.PartitionID]*state.Offline)}
			r.oracle, err = oraclestate.OpenOffline(s.space(object.OracleMachine), group.recoveryEntry())
			s.must(err)
			for _, id := range r.oracle.PartitionIDs() {
				r.partitions[id], err = state.OpenOffline(id, s.space(id.Machine()), group.recoveryEntry())
				s.must(err)
			}
			all, err := r.openAddedPartitions()
			s.must(err)
			s.must(r.resetSlots(all))

			snap, found := r.oracle.Snapshot(), 0
			for _, p := range snap.Partitions {
				s.must(r.partitions[p.ID].Holdings(func(h state.Holding) error {
					if found++; h.Hidden || snap.Home(table, h.ID).Partition != p.ID || !r.partitions[p.ID].IsHome(h.ID) || p.Capacity != 7 {
						t.Errorf("%d phases, %d steps: %+v is in partition %+v", phases, n, h, p)
					}
					return nil
				}))
			}
			if found != rows || snap.Cluster.SlotSplit != nil || n == len(steps) && snap.Layout() != 2 {
				t.Errorf("%d phases, %d steps: %d rows in %d partitions, split %+v", phases, n, found, snap.Layout(), snap.Cluster.SlotSplit)
			}
			s.must(store.Close())
		}
	}
}
