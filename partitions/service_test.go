package partitions

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestWriteAndReadFromAnyNode(t *testing.T) { bubble.Test(t, testWriteAndReadFromAnyNode) }

func testWriteAndReadFromAnyNode(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, 1))
	for i, n := range nodes {
		if got := number(t, mustWrite(t, n.client, incrementOf(1)).Rows); got != int64(i+1) {
			t.Fatalf("node %s: n is %d, want %d", n.id, got, i+1)
		}
		for _, reader := range nodes {
			chunk, err := reader.client.Read(testContext(t), testPartition, pointRead(1))
			if err != nil {
				t.Fatal(err)
			}
			if got := number(t, chunk.Rows); got != int64(i+1) {
				t.Fatalf("read at %s: %d, want %d", reader.id, got, i+1)
			}
		}
	}
	stale := pointRead(1)
	stale.MaxStaleness = 10_000
	for _, n := range nodes {
		poll.Until(t, "a stale read of the newest value", func() bool {
			chunk, err := n.client.Read(testContext(t), testPartition, stale)
			return err == nil && len(chunk.Rows) == 1 && number(t, chunk.Rows) == 3
		})
	}
}

func TestCursors(t *testing.T) { bubble.Test(t, testCursors) }

func testCursors(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, rangeOf(200)...))
	for _, n := range nodes {
		ids, chunks := scanAll(t, n.client, scanRead())
		if len(ids) != 200 || chunks < 5 {
			t.Fatalf("node %s: %d rows in %d chunks", n.id, len(ids), chunks)
		}
		for i, id := range ids {
			if id != int64(i) {
				t.Fatalf("row %d is %d", i, id)
			}
		}
		reverse := scanRead()
		reverse.Reverse, reverse.Limit = true, 150
		ids, _ = scanAll(t, n.client, reverse)
		if len(ids) != 150 || ids[0] != 199 || ids[149] != 50 {
			t.Fatalf("reverse: %d rows, %v", len(ids), ids)
		}
	}
	// A cursor reads the state as of its start, despite concurrent writes. It cannot be used after it is closed.
	for _, n := range nodes {
		chunk, err := n.client.Read(testContext(t), testPartition, scanRead())
		if err != nil {
			t.Fatal(err)
		}
		n.client.CloseCursor(testPartition, chunk.Cursor)
		poll.Until(t, "the cursor to be closed", func() bool {
			open := 0
			for _, n := range nodes {
				open += n.service.cursors.count()
			}
			return open == 0
		})
		_, err = n.client.Next(testContext(t), testPartition, chunk.Cursor)
		if e := pgerror.As(err); e == nil || e.Code != "40001" {
			t.Fatalf("Next on a closed cursor: %v", err)
		}
	}
	chunk, err := nodes[0].client.Read(testContext(t), testPartition, scanRead())
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, nodes[1].client, &command.Write{Kind: command.Delete, Table: testTable, Schema: schemaVersion, Spans: scanRead().Spans})
	rows := len(chunk.Rows)
	for !chunk.Cursor.IsZero() {
		if chunk, err = nodes[0].client.Next(testContext(t), testPartition, chunk.Cursor); err != nil {
			t.Fatal(err)
		}
		rows += len(chunk.Rows)
	}
	if rows != 200 {
		t.Fatalf("%d rows of the snapshot", rows)
	}
}

func TestCursorsAreBoundedAndExpire(t *testing.T) { bubble.Test(t, testCursorsAreBoundedAndExpire) }

func testCursorsAreBoundedAndExpire(t *testing.T) {
	nodes := newCluster(t, 1, func(c *Config) { c.MaxCursors, c.CursorIdle = 2, 10*time.Millisecond })
	c := nodes[0].client
	mustWrite(t, c, createOf(10, rangeOf(200)...))
	for range 2 {
		if _, err := c.Read(testContext(t), testPartition, scanRead()); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.Read(testContext(t), testPartition, scanRead())
	if e := pgerror.As(err); e == nil || e.Code != "53400" {
		t.Fatalf("one more: %v", err)
	}
	poll.Until(t, "idle cursors to be closed", func() bool { return nodes[0].service.cursors.count() == 0 })
}

// Commands are retried with the same id across leader changes. Each increment takes effect once, and no
// acknowledged write is lost.
func TestAtMostOnceThroughLeaderChanges(t *testing.T) {
	bubble.Test(t, testAtMostOnceThroughLeaderChanges)
}

func testAtMostOnceThroughLeaderChanges(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, 1))
	const clients, each = 6, 40
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for range each {
				r, err := nodes[i%3].client.Write(testContext(t), testPartition, incrementOf(1))
				if err != nil || r.Err != nil || r.Rejection != nil {
					t.Errorf("write: %v %+v", err, r)
					return
				}
			}
		})
	}
	stop := make(chan struct{})
	var changes sync.WaitGroup
	changes.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
			_, _ = nodes[0].client.Read(testContext(t), testPartition, pointRead(1)) // waits until the new leader serves requests
			leader := leaderOf(t, nodes)
			if i%2 == 0 {
				r, _ := leader.service.replica(testPartition)
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				_ = r.group.(interface {
					TransferLeadership(context.Context, object.NodeID) error
				}).TransferLeadership(ctx, "")
				cancel()
				continue
			}
			leader.transport.SetStalled(true)
			time.Sleep(300 * time.Millisecond)
			leader.transport.SetStalled(false)
		}
	})
	wg.Wait()
	close(stop)
	changes.Wait()
	chunk, err := nodes[0].client.Read(testContext(t), testPartition, pointRead(1))
	if err != nil {
		t.Fatal(err)
	}
	if got := number(t, chunk.Rows); got != clients*each {
		t.Fatalf("n is %d after %d increments", got, clients*each)
	}
}

// Without a majority, a command that reached a leader has an unknown outcome. A command that found no leader had no
// effect.
func TestErrorsDistinguishUnknownOutcome(t *testing.T) {
	bubble.Test(t, testErrorsDistinguishUnknownOutcome)
}

func testErrorsDistinguishUnknownOutcome(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, 1))
	leader := leaderOf(t, nodes)
	for _, n := range nodes {
		n.transport.SetStalled(true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	_, err := leader.client.Write(ctx, testPartition, incrementOf(1))
	if e := pgerror.As(err); e == nil || e.Code != "40003" {
		t.Errorf("at the leader: %v", err)
	}
	poll.Until(t, "the leader to step down", func() bool {
		r, _ := leader.service.replica(testPartition)
		return !r.group.IsLeader()
	})
	ctx, cancel = context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	_, err = leader.client.Write(ctx, testPartition, incrementOf(1))
	if e := pgerror.As(err); e == nil || e.Code != "40001" || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a leader: %v", err)
	}
	for _, n := range nodes {
		n.transport.SetStalled(false)
	}
	mustWrite(t, nodes[0].client, incrementOf(1))
}

// A command on an object that is in transit waits for it to arrive, subject to a timeout and a limit on waiting
// commands.
func TestCommandsWaitForObjectsInTransit(t *testing.T) {
	bubble.Test(t, testCommandsWaitForObjectsInTransit)
}

func testCommandsWaitForObjectsInTransit(t *testing.T) {
	nodes := newCluster(t, 1, func(c *Config) { c.ParkedTime = 50 * time.Millisecond })
	n := nodes[0]
	early := incrementOf(1)
	early.Targets[0].Version, early.Targets[0].Arriving = 20, true
	r, err := n.client.Write(testContext(t), testPartition, early)
	if err != nil || r.Rejection == nil || r.Rejection.Reason != command.NotArrived {
		t.Fatalf("if the object never arrives: %v %+v", err, r)
	}
	read := pointRead(1)
	read.Targets[0].Version, read.Targets[0].Arriving = 20, true
	chunk, err := n.client.Read(testContext(t), testPartition, read)
	if err != nil || chunk.Rejection == nil || chunk.Rejection.Reason != command.NotArrived {
		t.Fatalf("if the object never arrives: %v %+v", err, chunk)
	}

	n.service.cfg.ParkedTime = 20 * time.Second
	rep, err := n.service.replica(testPartition)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if r, err := n.client.Write(testContext(t), testPartition, early); err != nil || r.Affected != 1 {
			t.Errorf("waiting write: %v %+v", err, r)
		}
	})
	wg.Go(func() {
		if chunk, err := n.client.Read(testContext(t), testPartition, read); err != nil || len(chunk.Rows) != 1 {
			t.Errorf("waiting read: %v %+v", err, chunk)
		}
	})
	poll.Until(t, "both commands to wait", func() bool { return rep.parked.Load() == 2 })
	row := createOf(10, 1).Targets[0].Row
	outcome, err := n.client.Execute(testContext(t), testPartition,
		&command.Arrive{Move: 20, Objects: []command.ArrivingObject{{ID: idOf(1), Row: row}}})
	if err != nil || outcome.(*command.Result).Affected != 1 {
		t.Fatalf("arrive: %v %+v", err, outcome)
	}
	wg.Wait()
	// Once MaxParked is reached, commands are rejected without waiting.
	n.service.cfg.MaxParked = -1
	early.Targets[0].ID = idOf(2)
	r, err = n.client.Write(testContext(t), testPartition, early)
	if err != nil || r.Rejection == nil {
		t.Fatalf("at the bound: %v %+v", err, r)
	}
}

// A large statement is executed in batches, and the client sees one result.
func TestLongDelete(t *testing.T) { bubble.Test(t, testLongDelete) }

func testLongDelete(t *testing.T) {
	nodes := newCluster(t, 1, nil)
	c := nodes[0].client
	const n = 40_000
	for i := 0; i < n; i += 2000 {
		ids := rangeOf(2000)
		for j := range ids {
			ids[j] += i
		}
		mustWrite(t, c, createOf(10, ids...))
	}
	status, err := c.Status(testContext(t), testPartition)
	if err != nil || status.Size.Objects != n || !status.Leading || len(status.Replicas) != 1 {
		t.Fatalf("status: %v %+v", err, status)
	}
	// If a batch fails, the error reports how many objects the earlier batches changed.
	failing := incrementOf(1)
	failing.Targets, failing.Spans = nil, scanRead().Spans
	distance := must(expr.NewOperator("-", columnID, expr.NewConst(datum.NewInt(n-1), datum.Int4)))
	failing.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: must(expr.NewOperator("/", expr.NewConst(datum.NewInt(9), datum.Int4), distance))}}})
	failed, err := c.Write(testContext(t), testPartition, failing)
	if err != nil || failed.Err == nil || failed.Err.Code != "22012" || !strings.Contains(failed.Err.Detail, "objects of the partition were changed before") {
		t.Fatalf("failing update: %v %+v", err, failed)
	}
	r := mustWrite(t, c, &command.Write{Kind: command.Delete, Table: testTable, Schema: schemaVersion, Spans: scanRead().Spans})
	if r.Affected != n || r.Rest != nil {
		t.Fatalf("deleted %d", r.Affected)
	}
	if status = nodes[0].service.Status()[0]; status.Size.Objects != 0 || status.Markers != n {
		t.Fatalf("status: %+v", status)
	}
}

func TestExecuteRejectsUndecodableCommands(t *testing.T) {
	bubble.Test(t, testExecuteRejectsUndecodableCommands)
}

func testExecuteRejectsUndecodableCommands(t *testing.T) {
	nodes := newCluster(t, 1, nil)
	c := nodes[0].client
	if _, err := c.Execute(testContext(t), testPartition, &command.InstallTable{}); err == nil {
		t.Fatal("a table without a descriptor was installed")
	}
	if _, err := c.Write(testContext(t), testPartition, &command.Write{Kind: 9}); err == nil {
		t.Fatal("an unknown kind of write was executed")
	}
	mustWrite(t, c, createOf(10, 1))
	for _, req := range [][]byte{nil, {7}, {0}, {0, 1}, {0, 1, 2, 3}, {1, 0}} {
		if _, err := nodes[0].transport.Call(testContext(t), nodes[0].id, methodExecute, req); err == nil {
			t.Errorf("call %x was executed", req)
		}
		if _, err := nodes[0].transport.Call(testContext(t), nodes[0].id, methodRead, req); err == nil {
			t.Errorf("read %x was served", req)
		}
	}
	if r := mustWrite(t, c, incrementOf(1)); r.Affected != 1 {
		t.Fatal("the partition stopped working")
	}
}
