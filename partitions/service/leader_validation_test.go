package service

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/state"
)

// readMany reads the objects that fill created in two partitions. It returns a transaction that validates all of
// them, and the greatest value that it read.
func readMany(t *testing.T, c *partitions.Client) (x *command.Transaction, greatest int64) {
	x = new(command.Transaction)
	for p := 1; p <= 2; p++ {
		q := PointRead(0)
		q.Targets, q.View.Track = nil, true
		for i := range minLeaderValidated + 1 {
			q.Targets = append(q.Targets, command.Target{ID: IDOf(1000*p + i), Version: 10})
		}
		chunk := Must(c.Read(TestContext(t), object.PartitionID(p), q))
		for chunk.Rejection != nil {
			chunk = Must(c.Read(TestContext(t), object.PartitionID(p), q))
		}
		part := command.TransactionPart{Tables: []command.TableVersion{{Table: TestTable, Schema: SchemaVersion}}}
		for i, target := range q.Targets {
			part.Effects = append(part.Effects, command.Effect{Target: target, Revision: chunk.Revisions[i]})
			greatest = max(greatest, Number(t, chunk.Rows[i:i+1]))
		}
		x.Parts = append(x.Parts, command.ParticipantPart{Partition: object.PartitionID(p), Part: part})
	}
	return x, greatest
}

func rowOf(id int, n int64) []byte {
	return datum.AppendRow(nil, []datum.Datum{datum.NewInt(int64(id)), datum.NewInt(n)})
}

// Each transaction reads many objects, and then writes a value greater than all that it has seen to a different
// object. Only read set validation can keep two transactions from choosing the same value.
func TestLargeReadSetsAreSerializable(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, New, 3, 2, groups, nil)
		Fill(t, nodes[0].Client, 2, minLeaderValidated+1)
		var taken sync.Map
		var clients sync.WaitGroup
		for i := range 6 {
			clients.Go(func() {
				for c, done := nodes[i%3].Client, 0; done < effort.Pick(3, 10) && !t.Failed(); {
					x, greatest := readMany(t, c)
					e := &x.Parts[i%2].Part.Effects[i]
					e.Kind, e.Row = command.EffectPut, rowOf(1000*(1+i%2)+i, greatest+1)
					if votes := Must(c.Transact(TestContext(t), x)); votes[0].Yes() && votes[1].Yes() {
						if _, twice := taken.LoadOrStore(greatest, i); twice {
							t.Errorf("two transactions both read %d as the greatest value", greatest)
						}
						done++
					}
				}
			})
		}
		clients.Wait()
	})
}

// If several transactions create the same object concurrently, alone or among many other objects, exactly one
// succeeds. All replicas store the row that it wrote.
func TestConcurrentCreatesHaveOneWinner(t *testing.T) {
	EachLayout(t, func(t *testing.T, groups Layout) {
		nodes := NewClusterIn(t, New, 3, 2, groups, nil)
		Fill(t, nodes[0].Client, 2, minLeaderValidated+1)
		for id := 5000; id < 5040; id++ {
			var winners, winner atomic.Int64
			var clients sync.WaitGroup
			for i := range int64(4) {
				c := nodes[i%3].Client
				x, _ := readMany(t, c)
				part := &x.Parts[0].Part
				part.Effects = append(part.Effects, command.Effect{Target: command.Target{ID: IDOf(id), Version: 10, Row: rowOf(id, i)}, Kind: command.EffectPut})
				x.Parts = x.Parts[:1+i%2]
				clients.Go(func() {
					won := true
					if i == 0 && id%2 == 0 {
						won = Must(c.Write(TestContext(t), 1, CreateOf(10, id))).Affected == 1
					} else {
						for _, v := range Must(c.Transact(TestContext(t), x)) {
							won = won && v.Yes()
						}
					}
					if won {
						winners.Add(1)
						winner.Store(i)
					}
				})
			}
			clients.Wait()
			for _, n := range nodes {
				if got := ValueOf(t, n.Client, 1, id); winners.Load() != 1 || got != winner.Load() {
					t.Fatalf("%d transactions created object %d, the last was %d; its value is %d", winners.Load(), id, winner.Load(), got)
				}
			}
		}
	})
}

// A command that entered the lock queue under an earlier leader runs when the lock is released, in a log entry that
// names none of its objects. The new leader must not rely on having found one of those objects absent before that
// entry.
func TestNewLeaderTracksQueuedCommands(t *testing.T) {
	bubble.Test(t, testNewLeaderTracksQueuedCommands)
}

func testNewLeaderTracksQueuedCommands(t *testing.T) {
	nodes := NewClusterIn(t, New, 3, 2, Apart, nil)
	c, ctx := nodes[0].Client, TestContext(t)
	Fill(t, c, 2, minLeaderValidated+1)
	x, _ := readMany(t, c)
	part := x.Parts[0].Part
	part.Effects = append(part.Effects, command.Effect{Target: command.Target{ID: IDOf(5000), Version: 10, Row: rowOf(5000, 7)}, Kind: command.EffectPut})

	holder := object.TransactionID{Node: "gone", Incarnation: 1, Sequence: 1}
	Must(c.Execute(ctx, 1, &command.Prepare{Transaction: holder, Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{CreateOf(10, 6000)}}}))
	old, waiter := LeaderOf(t, nodes), CreateOf(10, 5000, 6000)
	sent := command.AppendCommand(nil, &command.Command{ID: object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, Body: waiter})
	e := Must(Must(old.Service.replica(1)).propose(ctx, sent, waiter))
	e.finishAfter(Must(e.result(ctx)).(*state.PendingCommand))
	if err := old.Host.RaftGroup(Apart(1)).TransferLeadership(ctx, ""); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "another leader", func() bool { return LeaderOf(t, nodes) != old })

	r := Must(LeaderOf(t, nodes).Service.replica(1))
	v := Must(newEvaluation(ctx, r, &command.Prepare{Participants: []object.PartitionID{1}, Part: part}, 1))
	defer v.close()
	before := Must(v.run(ctx, true))
	Must(c.Execute(ctx, 1, &command.Finalize{Abort: []object.TransactionID{holder}}))
	if got := ValueOf(t, c, 1, 5000); got != 0 {
		t.Fatalf("the queued command produced %d", got)
	}
	if after := Must(v.run(ctx, false)); before.Yes() && after.Yes() {
		t.Error("the object would be created again")
	}
}
