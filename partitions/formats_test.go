package partitions

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// scriptedNetwork records each call and replies with the bytes that the test has set.
type scriptedNetwork struct {
	reply chan []byte
	calls chan string
}

func (scriptedNetwork) Node() object.NodeID { return "a" }

func (scriptedNetwork) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (n scriptedNetwork) Call(ctx context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
	select {
	case reply := <-n.reply:
		n.calls <- fmt.Sprintf("method %#04x %s", method, formattest.Escape(req))
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestFormats fixes the client's side of each call. The other tests show that the service agrees with the client.
func TestFormats(t *testing.T) { bubble.Test(t, testFormats) }

func testFormats(t *testing.T) {
	g := formattest.Open(t, "partition-messages")
	g.Constants("partition methods", formattest.Names{
		"execute": methodExecute, "read": methodRead, "next": methodNext, "close": methodClose, "status": methodStatus,
		"ping": methodPing, "evaluate": methodEvaluate, "validate": methodValidate, "pin": methodPin,
		"release": methodRelease, "unpin": methodUnpin, "arrived": methodArrived, "knows": methodCoordinatorStatus,
		"transactions": methodTransactions, "joint": methodSingleEntry, "lock": methodLock, "unlock": methodUnlock,
		"group sizes": methodPlacementGroupSizes, "hand over locks": methodHandOverLocks, "renew cursors": methodRenewCursors,
	})
	g.Constants("partition methods of version 12", formattest.Names{
		"pin together": methodPinTogether, "undecided tables": methodUndecidedTables,
		"follower read": methodFollowerRead, "report reads": methodReportReads, "installation": methodInstallation, "read changes": methodReadChanges,
	})
	g.Constants("partition methods of version 13", formattest.Names{"reclaim locks": methodReclaimLocks})
	g.Constants("what a coordinator knows of a transaction", formattest.Names{
		"nothing": coordinatorUnaware, "undecided": coordinatorDeciding, "session": coordinatorSessionOpen,
	})
	g.Constants("flags of an execute request", formattest.Names{"conclusive": resentFlag, "assign": assignFlag})
	g.Constants("flags of a partition method", formattest.Names{"report waits": reportWaitsFlag})
	g.Constants("flags of a partition method of version 11", formattest.Names{"session": sessionFlag})
	formattest.JSON[Status](g, "partition status")
	g.Constants("methods of delegation", formattest.Names{"delegate": methodDelegate, "revoke": methodRevoke})
	formattest.Binary(g, "delegation", formattest.Fill[delegationRequest](g), formattest.Appender(appendDelegation), decodeDelegation)
	g.Bytes("revocation", appendDelegationID(nil, delegationID{2, 3}))
	formattest.JSON[inspectResponse](g, "transactions and locks of a partition")

	network := scriptedNetwork{reply: make(chan []byte, 1), calls: make(chan string, 1)}
	c, err := NewClient(ClientConfig{Incarnation: 2, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{"b"} }}, network, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// check records the request that send makes, and checks that the reply decodes to want.
	check := func(name string, reply []byte, want any, send func() (any, error)) {
		t.Helper()
		network.reply <- reply
		if got, err := send(); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v, %v; want %+v", name, got, err, want)
		}
		g.Lines("partition call: "+name, <-network.calls, strings.TrimSpace("reply "+formattest.Escape(reply)))
	}
	ctx, p := testContext(t), object.PartitionID(300)
	pin, cursor := command.SnapshotPin{Node: "b", ID: 5}, command.Cursor{Node: "b", ID: 6}
	owner := c.NewTransaction()
	result, chunk := &command.Result{Affected: 1}, &command.ReadChunk{Scanned: 1}
	outcome := command.AppendOutcome(nil, result)

	check("execute", outcome, result, func() (any, error) { return c.Execute(ctx, p, &command.RaiseVersionFloor{Floor: 7}) })
	check("execute in one log entry", wire.AppendBytes(wire.AppendBytes(nil, outcome), outcome), []any{result, result}, func() (any, error) {
		j := singleEntryCall{c: c, assign: []byte("assign"), calls: []commandCall{{p: p, request: []byte("command")}}}
		return j.sendToNode(ctx, "b", true)
	})
	check("read", command.AppendChunk(nil, chunk), chunk, func() (any, error) {
		return c.Read(ctx, p, &command.Read{Table: 1, Spans: []command.Span{command.TableSpan(1)}})
	})
	check("follower read", command.AppendChunk(nil, chunk), chunk, func() (any, error) { return c.readAtFollower(ctx, "b", p, &command.Read{Table: 1}) })
	check("report reads", []byte("\x02\x01b\x01c"), []object.NodeID{"b", "c"}, func() (any, error) { return c.reportReads(ctx, p, 500) })
	check("installation", append(appendTransaction(nil, owner), 1), installation{owner, true}, func() (any, error) {
		return c.installationIn(ctx, p, []object.TableID{3, 4})
	})
	carried := []*rowlocks.Request{{
		Owner: owner, Partition: p, Grant: command.LockGrant{Term: 3, Number: 1<<63 | 4}, Mode: command.ForShare,
		IDs: []object.ID{object.NewID(1, []byte("k"))}, Spans: []command.Span{command.TableSpan(2)},
	}}
	check("hand over locks", appendLocks(nil, carried), carried, func() (any, error) { return fetchLocks(ctx, network, "b", 9, 5) })
	check("reclaim locks", appendLocks(nil, carried), carried, func() (any, error) {
		checkpoint := &rowlocks.Checkpoint{
			Last: command.LockGrant{Term: 2, Number: 9}, Held: map[object.TransactionID]command.LockGrant{owner: {Term: 1, Number: 8}},
		}
		return fetchReclaimedLocks(ctx, network, "b", command.LockGrant{Term: 3, Number: 7}, encodeCheckpoint(checkpoint))
	})
	check("next", command.AppendChunk(nil, chunk), chunk, func() (any, error) { return c.Next(ctx, p, cursor) })
	check("close", nil, nil, func() (any, error) { c.CloseCursor(p, cursor); return nil, nil })
	check("renew cursors", nil, nil, func() (any, error) { return nil, c.renewCursorsAt(ctx, "b", []uint64{6, 7}) })
	check("status", []byte("{}"), Status{}, func() (any, error) { return c.Status(ctx, p) })
	validation := &command.ValidateResult{Changes: command.ChangeList{Index: 1}}
	check("validate", command.AppendValidateResult(nil, validation), validation, func() (any, error) { return c.Validate(ctx, p, &command.ValidateRequest{}) })
	evaluation := &command.EvaluateResult{Changes: command.ChangeList{Index: 1}}
	check("evaluate", command.AppendEvaluateResult(nil, evaluation), evaluation, func() (any, error) {
		return c.evaluate(ctx, p, &command.EvaluateRequest{Write: &command.Write{Kind: command.Delete}})
	})
	check("pin", []byte("\x01\x01b\x05\x00\x01c"), []pinResponse{{leads: true, pin: pin}, {leader: "c"}}, func() (any, error) {
		return c.pinAt(ctx, "b", []object.PartitionID{p, 2}, pinTime{hold: time.Millisecond})
	})
	check("pin with a long hold", []byte("\x01\x01b\x05"), []pinResponse{{leads: true, pin: pin}}, func() (any, error) {
		return c.pinAt(ctx, "b", []object.PartitionID{p}, pinTime{hold: time.Second})
	})
	check("pin at a timestamp", []byte("\x01\x01b\x05"), []pinResponse{{leads: true, pin: pin}}, func() (any, error) {
		return c.pinAt(ctx, "b", []object.PartitionID{p}, pinTime{at: 800, wait: time.Second})
	})
	page := &command.ChangePage{Resolved: 800}
	check("read changes", command.AppendChangePage(nil, page), page, func() (any, error) { return c.ReadChanges(ctx, p, &command.ChangeRequest{After: 8}) })
	pinned := &command.PinnedSnapshot{Pin: pin, Index: 9}
	check("release", append(wire.AppendBytes([]byte{1}, command.AppendPinnedSnapshot(nil, pinned)), 0), []*command.PinnedSnapshot{pinned, nil}, func() (any, error) {
		return c.releaseAt(ctx, "b", []object.PartitionID{p, 2}, []command.SnapshotPin{pin, pin})
	})
	check("pin together", wire.AppendBytes(nil, command.AppendPinnedSnapshot(nil, pinned)), []*command.PinnedSnapshot{pinned}, func() (any, error) {
		return c.pinTogetherAt(ctx, "b", []object.PartitionID{p})
	})
	check("undecided tables", []byte{2, 3, 4}, []object.TableID{3, 4}, func() (any, error) {
		changes := undecidedChanges{transactions: []object.TransactionID{owner}, moves: []object.LocationVersion{7}}
		return c.undecidedTables(ctx, p, &snapshotPartition{pinned: pinned, undecided: changes})
	})
	check("unpin", nil, nil, func() (any, error) { c.unpin("b", []command.SnapshotPin{pin}); return nil, nil })
	check("arrived", []byte{1, 0}, []bool{true, false}, func() (any, error) { return c.movesArrived(ctx, p, pin, []object.LocationVersion{7, 8}) })
	check("knows", []byte{1}, []byte{1}, func() (any, error) { return c.queryCoordinator(ctx, "b", []object.TransactionID{owner}) })
	check("transactions", []byte("{}"), []inspectResponse{{}}, func() (any, error) { return c.inspect(ctx, []object.PartitionID{p}, true), nil })
	check("group sizes", []byte("\x02\x01\x03\x04\x00"), []*Size{{Objects: 3, Bytes: 4}, nil}, func() (any, error) {
		return c.PlacementGroupSizes(ctx, p, []object.ID{"one", "two"})
	})
	granted := &command.LockResponse{Grant: command.LockGrant{Term: 1, Number: 2}}
	check("lock", command.AppendLockResponse(nil, granted), granted, func() (any, error) {
		return c.Lock(ctx, p, &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{"id"}})
	})
	check("escalate locks", command.AppendLockResponse(nil, granted), granted, func() (any, error) {
		return c.Lock(ctx, p, &command.LockRequest{Owner: owner, Mode: command.ForUpdate, Wait: command.LockSkips, IDs: []object.ID{rowlocks.RangeName(1, 2), "id"}})
	})
	check("unlock", nil, nil, func() (any, error) { c.UnlockObjects(p, owner, []object.ID{"id"}); return nil, nil })
}
