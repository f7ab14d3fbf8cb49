package service

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A command keeps its locks while it is in the log, even if its sender has stopped waiting. A session that got one of them would
// read a row that is about to change or to leave the Raft group.
func TestLocksOutlastSenderOfCommand(t *testing.T) {
	deletion := func() *command.Write {
		return &command.Write{Kind: command.Delete, Table: TestTable, Schema: SchemaVersion, Targets: []command.Target{{ID: IDOf(1000), Version: 10}},
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{})}
	}
	byRange := deletion()
	byRange.Targets, byRange.Spans = nil, ScanRead().Spans
	for name, body := range map[string]command.Body{
		"move":            &command.Depart{Move: 100, To: 2, Objects: []object.ID{IDOf(1000)}},
		"write":           deletion(),
		"evaluated write": byRange,
		"single entry": &command.Prepare{
			Transaction: object.TransactionID{Node: "gone", Incarnation: 1, Sequence: 1}, Participants: []object.PartitionID{1},
			Part: command.TransactionPart{Writes: []*command.Write{deletion()}},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) { testLocksOutlastSender(t, body) })
	}
}

func testLocksOutlastSender(t *testing.T, body command.Body) {
	n := NewClusterOf(t, New, 1, 2, nil)[0]
	Fill(t, n.Client, 1, 1)
	if isLocked(t, n.Client, 1000, command.ForKeyShare) {
		t.Fatal("the row is locked before the command")
	}
	r := Must(n.Service.replica(1))
	hold := Must(r.group.Hold(TestContext(t), replication.MaxHoldDuration, func() error { return nil })) // like a slow disk

	ctx, cancel := context.WithCancel(TestContext(t))
	go func() {
		synctest.Wait()
		cancel()
	}()
	k := rpc.NewCommand(1, object.CommandID{Node: "gone", Incarnation: 1, Sequence: 1}, 0, body)
	var err error
	if _, prepares := body.(*command.Prepare); prepares {
		_, err = n.Service.ExecuteSingleEntry(ctx, n.ID, nil, []rpc.Command{k}, false)
	} else {
		_, err = n.Service.Execute(ctx, n.ID, k, false)
	}
	if !errors.Is(err, replication.ErrUndecided) {
		t.Fatalf("the canceled command returned %v, want %v", err, replication.ErrUndecided)
	}
	if !isLocked(t, n.Client, 1000, command.ForKeyShare) {
		t.Error("a session has locked the row while the command was in the log")
	}

	hold.Release(TestContext(t))
	synctest.Wait()
	if isLocked(t, n.Client, 1000, command.ForKeyShare) {
		t.Error("the row is still locked after the command was applied")
	}
}
