package service

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// slotSplit is a cluster in which partition 1 gives the odd hash slots to partition 2.
type slotSplit struct {
	t      *testing.T
	nodes  []*Node[*Service]
	client *partitions.Client
	state  command.SplitState
}

// newSlotSplit returns a cluster whose split has not begun. Its table has the ids from 0 to rows-1.
func newSlotSplit(t *testing.T, nodes, rows int) *slotSplit {
	s := &slotSplit{t: t, nodes: NewClusterIn(t, New, nodes, 0, Together, nil)}
	var ids []object.NodeID
	for _, n := range s.nodes {
		ids = append(ids, n.ID)
	}
	for _, n := range s.nodes {
		if err := n.Open(1, ids, Together); err != nil {
			t.Fatal(err)
		}
	}
	s.client = s.nodes[0].Client
	static, all := Table(), &command.InstallSlots{Version: 1}
	static.Placement.Static = true
	for slot := range object.HashSlot(object.NumHashSlots) {
		all.Slots = append(all.Slots, slot)
	}
	s.execute(all)
	s.execute(&command.InstallTable{Table: static})
	for some := range slices.Chunk(RangeOf(rows), 500) {
		MustWrite(t, s.client, CreateOf(0, some...))
	}
	return s
}

func (s *slotSplit) execute(body command.Body) any {
	s.t.Helper()
	outcome, err := s.client.Execute(TestContext(s.t), 1, body)
	if err != nil {
		s.t.Fatal(err)
	}
	return outcome
}

// step executes a step, and reports whether it was accepted.
func (s *slotSplit) step(step command.SplitStep) bool {
	s.t.Helper()
	b := &command.SplitSlots{Step: step, Version: 100, To: 2}
	for slot := object.HashSlot(1); slot < object.NumHashSlots && step == command.SplitBegin; slot += 2 {
		b.Slots = append(b.Slots, slot)
	}
	result, ok := s.execute(b).(*command.SplitResult)
	if ok {
		s.state = result.State
	}
	return ok
}

// advance executes steps as the oracle would, until the split has reached a state.
func (s *slotSplit) advance(state command.SplitState) {
	s.t.Helper()
	for s.step(command.SplitBegin); s.state < state; {
		switch {
		case s.state >= command.SplitHandedOver:
			s.step(command.SplitPurge)
		case s.state != command.SplitCaughtUp || !s.step(command.SplitSwitch):
			s.step(command.SplitCopy)
		}
	}
}

// finish completes the split, serves the new partition, and checks that each id is in the partition of its slot.
func (s *slotSplit) finish(rows int) {
	s.t.Helper()
	s.advance(command.SplitDone)
	for _, n := range s.nodes {
		if err := n.Open(2, nil, Together); err != nil {
			s.t.Fatal(err)
		}
	}
	for _, p := range []object.PartitionID{1, 2} {
		for _, id := range RangeOf(rows) {
			atHome := PointRead(id)
			atHome.Targets[0].Version = 0
			chunk := Must(s.client.Read(TestContext(s.t), p, atHome))
			if found := chunk.Rejection == nil && len(chunk.Rows) == 1; found != (p == homeAfterSplit(id)) {
				s.t.Fatalf("id %d in partition %d: %+v", id, p, chunk)
			}
		}
	}
}

func homeAfterSplit(id int) object.PartitionID {
	return 1 + object.PartitionID(Table().Slot(IDOf(id))%2)
}

// A replica gets both partitions by a state transfer in the middle of a split, and then completes the split as the leader.
func TestStateTransferDuringSlotSplit(t *testing.T) {
	for _, state := range []command.SplitState{command.SplitCaughtUp, command.SplitSwitched} {
		bubble.Run(t, fmt.Sprint("state ", state), func(t *testing.T) {
			const rows, updated = 1500, 150
			s := newSlotSplit(t, 3, rows)
			leader := LeaderOf(t, s.nodes)
			behind := s.nodes[slices.IndexFunc(s.nodes, func(n *Node[*Service]) bool { return n != leader })]
			s.client = leader.Client
			s.step(command.SplitBegin)
			s.step(command.SplitCopy) // the replica has an outdated part of the new partition
			behind.Transport.SetStalled(true)
			s.advance(command.SplitCaughtUp)
			for id := range updated { // more log entries than one message holds, and rows that remain to be copied
				MustWrite(t, s.client, IncrementOf(id))
			}
			s.advance(state)
			for _, n := range s.nodes {
				if g := n.Host.RaftGroup(1); n != behind {
					poll.Until(t, "the last entry", func() bool { return g.AppliedIndex() >= leader.Host.RaftGroup(1).AppliedIndex() })
					if err := g.DiscardLog(TestContext(t), g.AppliedIndex()); err != nil {
						t.Fatal(err)
					}
				}
			}
			behind.Transport.SetStalled(false)
			poll.Until(t, "the new leader", func() bool {
				for _, n := range s.nodes {
					if g := n.Host.RaftGroup(1); n != behind && g.IsLeader() && behind.Host.RaftGroup(1).AppliedIndex() >= g.AppliedIndex() {
						_ = g.TransferLeadership(TestContext(t), behind.ID)
					}
				}
				return behind.Host.RaftGroup(1).IsLeader()
			})
			s.client = behind.Client
			s.finish(rows)
			for id := range updated {
				if n := ValueOf(t, s.client, homeAfterSplit(id), id); n != 1 {
					t.Fatalf("id %d has the value %d", id, n)
				}
			}
		})
	}
}

// Backpressure blocks writers but neither the copy nor the switch. A blocked writer is redirected after the switch.
func TestBackpressureDuringSlotSplit(t *testing.T) { bubble.Test(t, testBackpressureDuringSlotSplit) }

func testBackpressureDuringSlotSplit(t *testing.T) {
	const rows = 20
	s := newSlotSplit(t, 1, rows)
	s.advance(command.SplitCaughtUp)
	leaving := slices.IndexFunc(RangeOf(rows), func(id int) bool { return homeAfterSplit(id) == 2 })
	MustWrite(t, s.client, IncrementOf(leaving))
	defer Must(s.nodes[0].Service.replica(1)).admission.blockWriters(1, []command.Span{command.TableSpan(TestTable)}).close()
	written := make(chan *command.Result, 1)
	go func() {
		result, _ := s.client.Write(TestContext(t), 1, IncrementOf(leaving))
		written <- result
	}()
	for range 5 {
		s.step(command.SplitCopy)
	}
	s.finish(rows)
	if r := <-written; r == nil || r.Rejection == nil || r.Rejection.Reason != command.WrongPartition || ValueOf(t, s.client, 2, leaving) != 1 {
		t.Errorf("the blocked writer got %+v", r)
	}
}

// One large transaction only postpones the switch. If large transactions overlap, new ones wait for the switch.
func TestOverlappingLargeTransactionsLetSwitchPass(t *testing.T) {
	bubble.Test(t, testOverlappingLargeTransactionsLetSwitchPass)
}

func testOverlappingLargeTransactionsLetSwitchPass(t *testing.T) {
	const rows = 20
	s := newSlotSplit(t, 1, rows)
	s.advance(command.SplitCaughtUp)
	begin := func(id int) (object.TransactionID, bool) {
		txn := s.client.Active.NextID()
		s.client.Active.BeginDeciding(txn) // keeps recovery away
		b := &command.Prepare{Transaction: txn, Participants: []object.PartitionID{1}, More: true, Part: command.TransactionPart{Writes: []*command.Write{IncrementOf(id)}}}
		return txn, s.execute(b).(*command.Vote).Yes()
	}
	abort := func(txn object.TransactionID) { s.execute(&command.Finalize{Abort: []object.TransactionID{txn}}) }
	first, _ := begin(0)
	for range 2 {
		if s.step(command.SplitSwitch) {
			t.Fatal("the switch has not waited")
		}
	}
	second, ok := begin(1)
	if abort(first); !ok || s.step(command.SplitSwitch) {
		t.Fatalf("the second transaction has begun: %v, and the state is %d", ok, s.state)
	}
	if _, ok := begin(2); ok {
		t.Fatal("a third large transaction has begun")
	}
	MustWrite(t, s.client, IncrementOf(3))

	var staying []int
	for id := rows; len(staying) <= rpc.OneEntryTargets; id++ {
		if homeAfterSplit(id) == 1 {
			staying = append(staying, id)
		}
	}
	ended := make(chan error, 1)
	go func() {
		votes, err := s.client.Transact(TestContext(t), TransactionOf(CreateOf(0, staying...)))
		if err == nil && !votes[0].Yes() {
			err = fmt.Errorf("vote %+v, rejection %+v", votes[0], votes[0].Rejection)
		}
		ended <- err
	}()
	poll.Until(t, "a rejected attempt", func() bool { return s.client.Coordinator.Counters.Locked.Load() > 0 || len(ended) > 0 })
	if len(ended) > 0 {
		t.Fatalf("the transaction has not waited: %v", <-ended)
	}
	if abort(second); !s.step(command.SplitSwitch) {
		t.Fatal("the switch was rejected")
	}
	if err := <-ended; err != nil {
		t.Errorf("the transaction that had to wait has failed: %v", err)
	}
	s.finish(rows)
}

func TestSwitchGateReopens(t *testing.T) {
	var g switchGate
	start := time.Unix(1e9, 0)
	for _, step := range []struct {
		at     time.Duration
		closed bool
	}{{0, true}, {maxSwitchHold / 2, true}, {maxSwitchHold, false}, {2 * maxSwitchHold, false}, {3 * maxSwitchHold, true}} {
		if g.close(start.Add(step.at)); g.isClosed(start.Add(step.at)) != step.closed {
			t.Errorf("after %v, want closed = %v", step.at, step.closed)
		}
	}
}
