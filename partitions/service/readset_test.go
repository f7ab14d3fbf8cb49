package service

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// queueGroup is a fake Raft group that records the commands enqueued on it.
type queueGroup struct {
	raftGroupHandle
	queued [][]byte
}

func (g *queueGroup) Enqueue(_ uint64, c []byte, _ time.Duration) (replication.Proposal, error) {
	g.queued = append(g.queued, c)
	return replication.Proposal{}, nil
}

func updateOf(ids ...int) *command.Write {
	w := &command.Write{Kind: command.Update, Table: TestTable, Schema: SchemaVersion}
	for _, i := range ids {
		w.Targets = append(w.Targets, command.Target{ID: IDOf(i)})
	}
	return w
}

func enter(t *testing.T, a *logAdmission, g raftGroupHandle, p object.PartitionID, body command.Body) admittedEntry {
	t.Helper()
	e, err := a.propose(TestContext(t), g, anyTerm, p, nil, body, 0)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// A read set is notified of the commands that change its objects in its partition, including those that were in
// flight when it was created. It waits only for those commands.
func TestReadSetIsNotifiedOfChanges(t *testing.T) { bubble.Test(t, testReadSetIsNotifiedOfChanges) }

func testReadSetIsNotifiedOfChanges(t *testing.T) {
	a, g := new(logAdmission), new(queueGroup)
	span := command.Span{Start: IDOf(10), End: IDOf(20)}
	enter(t, a, g, 1, updateOf(11)).finish()
	early := enter(t, a, g, 1, updateOf(1, 12, 15))
	s := a.newReadSet(1, []object.ID{IDOf(5)}, []command.Span{span})
	defer s.close()
	for _, other := range []command.Body{
		updateOf(1, 20), &command.Finalize{},
		&command.Prepare{Part: command.TransactionPart{Effects: []command.Effect{{Target: command.Target{ID: IDOf(13)}}}}},
	} {
		enter(t, a, g, 1, other)
	}
	enter(t, a, g, 2, updateOf(13))
	later := enter(t, a, g, 1, updateOf(5))

	ctx, cancel := context.WithCancel(TestContext(t))
	cancel()
	if _, _, err := s.takeChanges(ctx); !errors.Is(err, context.Canceled) {
		t.Fatalf("changes were returned before the writing command had an outcome: %v", err)
	}
	early.finish()
	later.finish()
	s = a.newReadSet(1, []object.ID{IDOf(5)}, []command.Span{span})
	defer s.close()
	if changed, whole, err := s.takeChanges(TestContext(t)); err != nil || whole || len(changed) > 0 {
		t.Fatalf("%q %v %v for commands that have an outcome", changed, whole, err)
	}
	e := enter(t, a, g, 1, updateOf(14, 12, 12, 30))
	go e.finish()
	changed, whole, err := s.takeChanges(TestContext(t))
	if err != nil || whole || !slices.Equal(changed, []object.ID{IDOf(12), IDOf(14)}) {
		t.Fatalf("%q %v %v", changed, whole, err)
	}
	for _, wide := range []command.Body{
		&command.Write{Kind: command.Delete, Spans: []command.Span{{Start: IDOf(19), End: IDOf(30)}}},
		&command.DropTable{Table: TestTable}, &command.InstallTable{Table: Table()}, &command.InstallSlots{},
	} {
		enter(t, a, g, 1, wide).finish()
		if _, whole, err := s.takeChanges(TestContext(t)); err != nil || !whole {
			t.Fatalf("%T: whole is %v, %v", wide, whole, err)
		}
	}
}

// A command that would change a latched read set is admitted as soon as the read set is closed. A transaction that
// holds locks is not blocked, and one that may hold locks in another partition is blocked only briefly.
func TestLatch(t *testing.T) { bubble.Test(t, testLatch) }

func testLatch(t *testing.T) {
	a, g := new(logAdmission), new(queueGroup)
	s := a.newReadSet(1, []object.ID{IDOf(5)}, nil)
	s.latch()
	enter(t, a, g, 1, updateOf(6))
	enter(t, a, g, 2, updateOf(5))
	enter(t, a, g, 1, &command.Prepare{Continues: true, Part: command.TransactionPart{Writes: []*command.Write{updateOf(5)}}})
	enter(t, a, g, 1, &command.Prepare{
		Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Writes: []*command.Write{updateOf(5)}},
	})
	ctx, cancel := context.WithCancel(TestContext(t))
	cancel()
	if _, err := a.propose(ctx, g, anyTerm, 1, nil, updateOf(5), 0); !errors.Is(err, context.Canceled) {
		t.Fatalf("the command was admitted: %v", err)
	}
	if _, err := a.proposeSingleEntry(ctx, g, anyTerm, []rpc.Command{{Partition: 2, Body: updateOf(1)}, {Partition: 1, Body: updateOf(5)}}, nil, 0); !errors.Is(err, context.Canceled) {
		t.Fatalf("the single-entry commit was admitted: %v", err)
	}
	in := make(chan error)
	go func() {
		_, err := a.propose(TestContext(t), g, anyTerm, 1, []byte("late"), updateOf(5), 0)
		in <- err
	}()
	s.close()
	if err := <-in; err != nil {
		t.Fatal(err)
	}
	if len(g.queued) != 5 || string(g.queued[4]) != "late" {
		t.Fatalf("%q", g.queued)
	}
}

// If the copy of a placement group lags, its writers are admitted only after the switchover, even if they hold a
// latch themselves. Copy-only steps do not unblock them.
func TestWritersWaitForSwitchover(t *testing.T) { bubble.Test(t, testWritersWaitForSwitchover) }

func testWritersWaitForSwitchover(t *testing.T) {
	a, g := new(logAdmission), new(queueGroup)
	spans := []command.Span{{Start: IDOf(10), End: IDOf(20)}}
	defer a.blockWriters(1, spans).close()
	later := a.newReadSet(1, nil, spans)
	later.latch()
	over, cancel := context.WithCancel(TestContext(t))
	cancel()
	enter(t, a, g, 1, updateOf(5))
	enter(t, a, g, 1, &command.Depart{To: 2, Spans: spans, CopyOnly: true})
	enter(t, a, g, 1, &command.Depart{To: 2, Spans: []command.Span{{Start: IDOf(30), End: IDOf(40)}}})
	if _, _, err := a.proposeEvaluated(over, g, anyTerm, []rpc.Command{{Partition: 1, Body: updateOf(15)}}, 0, []*readSet{later}); !errors.Is(err, context.Canceled) {
		t.Fatalf("a writer was admitted: %v", err)
	}
	if _, err := a.propose(over, g, anyTerm, 1, nil, &command.Depart{To: 2, Spans: spans}, 0); err != nil {
		t.Fatalf("the switchover was not admitted: %v", err)
	}
	later.close()
	if _, err := a.propose(over, g, anyTerm, 1, nil, updateOf(15), 0); err != nil {
		t.Fatalf("a writer was not admitted after the switchover: %v", err)
	}
}

// Commands keep their sequence numbers when the list of in-flight commands is compacted.
func TestAdmissionCompactionKeepsInFlightCommands(t *testing.T) {
	bubble.Test(t, testAdmissionCompactionKeepsInFlightCommands)
}

func testAdmissionCompactionKeepsInFlightCommands(t *testing.T) {
	a, g := new(logAdmission), new(queueGroup)
	slow := enter(t, a, g, 1, updateOf(1))
	var open []admittedEntry
	for i := range 1000 {
		open = append(open, enter(t, a, g, 1, updateOf(i%5+2)))
		if i > 20 {
			open[i-20].finish()
		}
		if i == 500 {
			slow.finish()
		}
	}
	s := a.newReadSet(1, nil, []command.Span{command.TableSpan(TestTable)})
	defer s.close()
	if len(s.inFlight) != 21 { // the first and the last 20
		t.Fatalf("%d commands have no outcome", len(s.inFlight))
	}
	open[0].finish()
	for _, e := range open[980:] {
		e.finish()
	}
	if len(s.inFlight) != 0 || len(a.inFlight) != 0 {
		t.Fatalf("%d and %d commands have no outcome", len(s.inFlight), len(a.inFlight))
	}
}
