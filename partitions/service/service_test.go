package service

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

func TestWriteAndReadFromAnyNode(t *testing.T) { bubble.Test(t, testWriteAndReadFromAnyNode) }

func testWriteAndReadFromAnyNode(t *testing.T) {
	nodes := NewCluster(t, New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, 1))
	for i, n := range nodes {
		if got := Number(t, MustWrite(t, n.Client, IncrementOf(1)).Rows); got != int64(i+1) {
			t.Fatalf("node %s: n is %d, want %d", n.ID, got, i+1)
		}
		for _, reader := range nodes {
			chunk, err := reader.Client.Read(TestContext(t), TestPartition, PointRead(1))
			if err != nil {
				t.Fatal(err)
			}
			if got := Number(t, chunk.Rows); got != int64(i+1) {
				t.Fatalf("read at %s: %d, want %d", reader.ID, got, i+1)
			}
		}
	}
	stale := PointRead(1)
	stale.MaxStaleness = 10_000
	for _, n := range nodes {
		poll.Until(t, "a stale read of the newest value", func() bool {
			chunk, err := n.Client.Read(TestContext(t), TestPartition, stale)
			return err == nil && len(chunk.Rows) == 1 && Number(t, chunk.Rows) == 3
		})
	}
}

func TestCursors(t *testing.T) { bubble.Test(t, testCursors) }

func testCursors(t *testing.T) {
	nodes := NewCluster(t, New, 3, nil)
	MustWrite(t, nodes[0].Client, CreateOf(10, RangeOf(200)...))
	for _, n := range nodes {
		ids, chunks := ScanAll(t, n.Client, ScanRead())
		if len(ids) != 200 || chunks < 5 {
			t.Fatalf("node %s: %d rows in %d chunks", n.ID, len(ids), chunks)
		}
		for i, id := range ids {
			if id != int64(i) {
				t.Fatalf("row %d is %d", i, id)
			}
		}
		reverse := ScanRead()
		reverse.Reverse, reverse.Limit = true, 150
		ids, _ = ScanAll(t, n.Client, reverse)
		if len(ids) != 150 || ids[0] != 199 || ids[149] != 50 {
			t.Fatalf("reverse: %d rows, %v", len(ids), ids)
		}
	}
	// A cursor reads the state as of its start, despite concurrent writes. It cannot be used after it is closed.
	for _, n := range nodes {
		chunk, err := n.Client.Read(TestContext(t), TestPartition, ScanRead())
		if err != nil {
			t.Fatal(err)
		}
		n.Client.CloseCursor(TestPartition, chunk.Cursor)
		poll.Until(t, "the cursor to be closed", func() bool {
			open := 0
			for _, n := range nodes {
				open += n.Service.cursors.count()
			}
			return open == 0
		})
		_, err = n.Client.Next(TestContext(t), TestPartition, chunk.Cursor)
		if e := pgerror.As(err); e == nil || e.Code != "40001" {
			t.Fatalf("Next on a closed cursor: %v", err)
		}
	}
	chunk, err := nodes[0].Client.Read(TestContext(t), TestPartition, ScanRead())
	if err != nil {
		t.Fatal(err)
	}
	MustWrite(t, nodes[1].Client, &command.Write{Kind: command.Delete, Table: TestTable, Schema: SchemaVersion, Spans: ScanRead().Spans})
	rows := len(chunk.Rows)
	for !chunk.Cursor.IsZero() {
		if chunk, err = nodes[0].Client.Next(TestContext(t), TestPartition, chunk.Cursor); err != nil {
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
	nodes := NewCluster(t, New, 1, func(c *Config) { c.MaxCursors, c.CursorIdle = 2, 10*time.Millisecond })
	c := nodes[0].Client
	MustWrite(t, c, CreateOf(10, RangeOf(200)...))
	for range 2 {
		if _, err := c.Read(TestContext(t), TestPartition, ScanRead()); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.Read(TestContext(t), TestPartition, ScanRead())
	if e := pgerror.As(err); e == nil || e.Code != "53400" {
		t.Fatalf("one more: %v", err)
	}
	poll.Until(t, "idle cursors to be closed", func() bool { return nodes[0].Service.cursors.count() == 0 })
}

// A command on an object that is in transit waits for it to arrive, subject to a timeout and a limit on waiting
// commands.
func TestCommandsWaitForObjectsInTransit(t *testing.T) {
	bubble.Test(t, testCommandsWaitForObjectsInTransit)
}

func testCommandsWaitForObjectsInTransit(t *testing.T) {
	nodes := NewCluster(t, New, 1, func(c *Config) { c.ParkedTime = 50 * time.Millisecond })
	n := nodes[0]
	early := IncrementOf(1)
	early.Targets[0].Version, early.Targets[0].Arriving = 20, true
	r, err := n.Client.Write(TestContext(t), TestPartition, early)
	if err != nil || r.Rejection == nil || r.Rejection.Reason != command.NotArrived {
		t.Fatalf("if the object never arrives: %v %+v", err, r)
	}
	read := PointRead(1)
	read.Targets[0].Version, read.Targets[0].Arriving = 20, true
	chunk, err := n.Client.Read(TestContext(t), TestPartition, read)
	if err != nil || chunk.Rejection == nil || chunk.Rejection.Reason != command.NotArrived {
		t.Fatalf("if the object never arrives: %v %+v", err, chunk)
	}

	n.Service.cfg.ParkedTime = 20 * time.Second
	rep, err := n.Service.replica(TestPartition)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if r, err := n.Client.Write(TestContext(t), TestPartition, early); err != nil || r.Affected != 1 {
			t.Errorf("waiting write: %v %+v", err, r)
		}
	})
	wg.Go(func() {
		if chunk, err := n.Client.Read(TestContext(t), TestPartition, read); err != nil || len(chunk.Rows) != 1 {
			t.Errorf("waiting read: %v %+v", err, chunk)
		}
	})
	poll.Until(t, "both commands to wait", func() bool { return rep.parked.Load() == 2 })
	row := CreateOf(10, 1).Targets[0].Row
	outcome, err := n.Client.Execute(TestContext(t), TestPartition,
		&command.Arrive{Move: 20, Objects: []command.ArrivingObject{{ID: IDOf(1), Row: row}}})
	if err != nil || outcome.(*command.Result).Affected != 1 {
		t.Fatalf("arrive: %v %+v", err, outcome)
	}
	wg.Wait()
	// Once MaxParked is reached, commands are rejected without waiting.
	n.Service.cfg.MaxParked = -1
	early.Targets[0].ID = IDOf(2)
	r, err = n.Client.Write(TestContext(t), TestPartition, early)
	if err != nil || r.Rejection == nil {
		t.Fatalf("at the bound: %v %+v", err, r)
	}
}

// A large statement is executed in batches, and the client sees one result.
func TestLongDelete(t *testing.T) { bubble.Test(t, testLongDelete) }

func testLongDelete(t *testing.T) {
	nodes := NewCluster(t, New, 1, nil)
	c := nodes[0].Client
	const n = 40_000
	for i := 0; i < n; i += 2000 {
		ids := RangeOf(2000)
		for j := range ids {
			ids[j] += i
		}
		MustWrite(t, c, CreateOf(10, ids...))
	}
	status, err := c.Status(TestContext(t), TestPartition)
	if err != nil || status.Size.Objects != n || !status.Leading || len(status.Replicas) != 1 {
		t.Fatalf("status: %v %+v", err, status)
	}
	// If a batch fails, the error reports how many objects the earlier batches changed.
	failing := IncrementOf(1)
	failing.Targets, failing.Spans = nil, ScanRead().Spans
	distance := Must(expr.NewOperator("-", ColumnID, expr.NewConst(datum.NewInt(n-1), datum.Int4)))
	failing.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1,
		Value: Must(expr.NewOperator("/", expr.NewConst(datum.NewInt(9), datum.Int4), distance))}}})
	failed, err := c.Write(TestContext(t), TestPartition, failing)
	if err != nil || failed.Err == nil || failed.Err.Code != "22012" || !strings.Contains(failed.Err.Detail, "objects of the partition were changed before") {
		t.Fatalf("failing update: %v %+v", err, failed)
	}
	r := MustWrite(t, c, &command.Write{Kind: command.Delete, Table: TestTable, Schema: SchemaVersion, Spans: ScanRead().Spans})
	if r.Affected != n || r.Rest != nil {
		t.Fatalf("deleted %d", r.Affected)
	}
	if status = nodes[0].Service.Status()[0]; status.Size.Objects != 0 || status.Markers != n {
		t.Fatalf("status: %+v", status)
	}
}

func TestExecuteRejectsUndecodableCommands(t *testing.T) {
	bubble.Test(t, testExecuteRejectsUndecodableCommands)
}

func testExecuteRejectsUndecodableCommands(t *testing.T) {
	nodes := NewCluster(t, New, 1, nil)
	c := nodes[0].Client
	if _, err := c.Execute(TestContext(t), TestPartition, &command.InstallTable{}); err == nil {
		t.Fatal("a table without a descriptor was installed")
	}
	if _, err := c.Write(TestContext(t), TestPartition, &command.Write{Kind: 9}); err == nil {
		t.Fatal("an unknown kind of write was executed")
	}
	MustWrite(t, c, CreateOf(10, 1))
	for _, req := range [][]byte{nil, {7}, {0}, {0, 1}, {0, 1, 2, 3}, {1, 0}} {
		if _, err := nodes[0].Transport.Call(TestContext(t), nodes[0].ID, rpc.MethodExecute, req); err == nil {
			t.Errorf("call %x was executed", req)
		}
		if _, err := nodes[0].Transport.Call(TestContext(t), nodes[0].ID, rpc.MethodRead, req); err == nil {
			t.Errorf("read %x was served", req)
		}
	}
	if r := MustWrite(t, c, IncrementOf(1)); r.Affected != 1 {
		t.Fatal("the partition stopped working")
	}
}

func TestMalformedCallsAreRejected(t *testing.T) { bubble.Test(t, testMalformedCallsAreRejected) }

func testMalformedCallsAreRejected(t *testing.T) {
	n := NewCluster(t, New, 1, nil)[0]
	for _, method := range []uint16{rpc.MethodEvaluate, rpc.MethodValidate, rpc.MethodPin, rpc.MethodRelease, rpc.MethodArrived, rpc.MethodTransactions, rpc.MethodCoordinatorStatus} {
		for _, req := range [][]byte{nil, {0}, {1, 200}, {1, 1}, {2, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, []byte(fmt.Sprint(method))} {
			answer, err := n.Transport.Call(TestContext(t), n.ID, method, req)
			if err == nil && !(method == rpc.MethodCoordinatorStatus && req != nil && req[0] == 0) && !(method == rpc.MethodTransactions && len(req) == 2) && len(req) > 0 && req[0] != 0 {
				t.Errorf("method %x accepted %x: %x", method, req, answer)
			}
		}
	}
	for _, x := range []*command.Transaction{
		{Parts: []command.ParticipantPart{{}}},
		{Parts: []command.ParticipantPart{{Partition: 1}, {Partition: 1}}},
		{Parts: []command.ParticipantPart{{Partition: 1, Part: command.TransactionPart{Effects: []command.Effect{{Kind: 9}}}}}},
	} {
		if _, err := n.Client.Transact(TestContext(t), x); err == nil {
			t.Errorf("%+v was executed", x)
		}
	}
}
