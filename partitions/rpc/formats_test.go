package rpc

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// TestFormats fixes the client's side of each call. The other tests show that the service agrees with the client.
func TestFormats(t *testing.T) {
	g := formattest.Open(t, "partition-messages")
	g.Constants("partition methods", formattest.Names{
		"execute": MethodExecute, "read": MethodRead, "next": MethodNext, "close": MethodClose, "status": MethodStatus,
		"ping": uint16(0x0106), "evaluate": MethodEvaluate, "validate": MethodValidate, "pin": MethodPin,
		"release": MethodRelease, "unpin": MethodUnpin, "arrived": MethodArrived, "knows": MethodCoordinatorStatus,
		"transactions": MethodTransactions, "joint": MethodSingleEntry, "lock": MethodLock, "unlock": MethodUnlock,
		"group sizes": MethodPlacementGroupSizes, "hand over locks": MethodHandOverLocks, "renew cursors": MethodRenewCursors,
	})
	g.Constants("partition methods of version 12", formattest.Names{
		"pin together": MethodPinTogether, "undecided tables": MethodUndecidedTables,
		"follower read": MethodFollowerRead, "report reads": MethodReportReads, "installation": MethodInstallation, "read changes": MethodReadChanges,
	})
	g.Constants("partition methods of version 13", formattest.Names{"reclaim locks": MethodReclaimLocks})
	g.Constants("what a coordinator knows of a transaction", formattest.Names{
		"nothing": CoordinatorUnaware, "undecided": CoordinatorDeciding, "session": CoordinatorSessionOpen, "lapsed": CoordinatorLeaseLapsed,
	})
	g.Constants("flags of an execute request", formattest.Names{"conclusive": resentFlag, "assign": assignFlag})
	g.Constants("flags of a partition method", formattest.Names{"report waits": reportWaitsFlag})
	g.Constants("flags of a partition method of version 11", formattest.Names{"session": sessionFlag})
	formattest.JSON[Status](g, "partition status")
	g.Constants("methods of delegation", formattest.Names{"delegate": MethodDelegate, "revoke": MethodRevoke})
	formattest.Binary(g, "delegation", formattest.Fill[Delegation](g), formattest.Appender(appendDelegation), decodeDelegation)
	g.Bytes("revocation", appendDelegationID(nil, DelegationID{2, 3}))
	formattest.JSON[Inspection](g, "transactions and locks of a partition")

	var sent string
	var answer []byte
	c := Remote{Node: "b", Call: func(_ context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
		sent = fmt.Sprintf("method %#04x %s", method, formattest.Escape(req))
		return answer, nil
	}}
	// check records the request that send makes, and checks that the reply decodes to want.
	check := func(name string, reply []byte, want any, send func() (any, error)) {
		t.Helper()
		answer = reply
		if got, err := send(); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v, %v; want %+v", name, got, err, want)
		}
		g.Lines("partition call: "+name, sent, strings.TrimSpace("reply "+formattest.Escape(reply)))
	}
	ctx, p := t.Context(), object.PartitionID(300)
	pin, cursor := command.SnapshotPin{Node: "b", ID: 5}, command.Cursor{Node: "b", ID: 6}
	owner := object.TransactionID{Node: "a", Incarnation: 2, Sequence: 1}
	result, chunk := &command.Result{Affected: 1}, &command.ReadChunk{Scanned: 1}
	outcome := command.AppendOutcome(nil, result)

	check("execute", outcome, result, func() (any, error) {
		id := object.CommandID{Node: "a", Incarnation: 2, Sequence: 1}
		return c.Execute(ctx, "a", NewCommand(p, id, 1, &command.RaiseVersionFloor{Floor: 7}), false)
	})
	check("execute in one log entry", wire.AppendBytes(wire.AppendBytes(nil, outcome), outcome), []any{result, result}, func() (any, error) {
		return c.ExecuteSingleEntry(ctx, "a", []byte("assign"), []Command{{Partition: p, Encoded: []byte("command")}}, true)
	})
	check("read", command.AppendChunk(nil, chunk), chunk, func() (any, error) {
		return c.Read(ctx, "a", p, &command.Read{Table: 1, Spans: []command.Span{command.TableSpan(1)}}, false)
	})
	check("follower read", command.AppendChunk(nil, chunk), chunk, func() (any, error) { return c.Read(ctx, "a", p, &command.Read{Table: 1}, true) })
	check("report reads", []byte("\x02\x01b\x01c"), []object.NodeID{"b", "c"}, func() (any, error) { return c.ReportReads(ctx, "a", p, 500) })
	check("installation", append(appendTransaction(nil, owner), 1), Installation{owner, true}, func() (any, error) {
		return c.Installation(ctx, p, []object.TableID{3, 4})
	})
	carried := []*rowlocks.Request{{
		Owner: owner, Partition: p, Grant: command.LockGrant{Term: 3, Number: 1<<63 | 4}, Mode: command.ForShare,
		IDs: []object.ID{object.NewID(1, []byte("k"))}, Spans: []command.Span{command.TableSpan(2)},
	}}
	check("hand over locks", AppendLocks(nil, carried), carried, func() (any, error) { return c.HandOverLocks(ctx, 9, 5) })
	check("reclaim locks", AppendLocks(nil, carried), carried, func() (any, error) {
		checkpoint := &rowlocks.Checkpoint{
			Last: command.LockGrant{Term: 2, Number: 9}, Held: map[object.TransactionID]command.LockGrant{owner: {Term: 1, Number: 8}},
		}
		return c.ReclaimLocks(ctx, command.LockGrant{Term: 3, Number: 7}, EncodeCheckpoint(checkpoint))
	})
	check("next", command.AppendChunk(nil, chunk), chunk, func() (any, error) { return c.Next(ctx, p, cursor) })
	check("close", nil, nil, func() (any, error) { return nil, c.CloseCursor(ctx, p, cursor) })
	check("renew cursors", nil, nil, func() (any, error) { return nil, c.RenewCursors(ctx, []uint64{6, 7}) })
	check("status", []byte("{}"), Status{}, func() (any, error) { return c.LeaderStatus(ctx, p) })
	check("status of tables", []byte("{}"), Status{}, func() (any, error) { return c.LeaderStatus(ctx, p, 7, 300) })
	validation := &command.ValidateResult{Changes: command.ChangeList{Index: 1}}
	check("validate", command.AppendValidateResult(nil, validation), validation, func() (any, error) { return c.Validate(ctx, p, &command.ValidateRequest{}, false) })
	evaluation := &command.EvaluateResult{Changes: command.ChangeList{Index: 1}}
	check("evaluate", command.AppendEvaluateResult(nil, evaluation), evaluation, func() (any, error) {
		return c.Evaluate(ctx, p, &command.EvaluateRequest{Write: &command.Write{Kind: command.Delete}}, false)
	})
	check("pin", []byte("\x01\x01b\x05\x00\x01c"), []PinResponse{{Leads: true, Pin: pin}, {Leader: "c"}}, func() (any, error) {
		return c.Pin(ctx, []object.PartitionID{p, 2}, PinTime{Hold: time.Millisecond})
	})
	check("pin with a long hold", []byte("\x01\x01b\x05"), []PinResponse{{Leads: true, Pin: pin}}, func() (any, error) {
		return c.Pin(ctx, []object.PartitionID{p}, PinTime{Hold: time.Second})
	})
	check("pin at a timestamp", []byte("\x01\x01b\x05"), []PinResponse{{Leads: true, Pin: pin}}, func() (any, error) {
		return c.Pin(ctx, []object.PartitionID{p}, PinTime{At: 800, Wait: time.Second})
	})
	page := &command.ChangePage{Resolved: 800}
	check("read changes", command.AppendChangePage(nil, page), page, func() (any, error) { return c.ReadChanges(ctx, p, &command.ChangeRequest{After: 8}) })
	pinned := &command.PinnedSnapshot{Pin: pin, Index: 9}
	check("release", append(wire.AppendBytes([]byte{1}, command.AppendPinnedSnapshot(nil, pinned)), 0), []*command.PinnedSnapshot{pinned, nil}, func() (any, error) {
		return c.Release(ctx, []object.PartitionID{p, 2}, []command.SnapshotPin{pin, pin})
	})
	check("pin together", wire.AppendBytes(nil, command.AppendPinnedSnapshot(nil, pinned)), []*command.PinnedSnapshot{pinned}, func() (any, error) {
		return c.PinTogether(ctx, []object.PartitionID{p})
	})
	check("undecided tables", []byte{2, 3, 4}, []object.TableID{3, 4}, func() (any, error) {
		return c.UndecidedTables(ctx, p, pin, []object.TransactionID{owner}, []object.LocationVersion{7})
	})
	check("unpin", nil, nil, func() (any, error) { return nil, c.Unpin(ctx, []command.SnapshotPin{pin}) })
	check("arrived", []byte{1, 0}, []bool{true, false}, func() (any, error) { return c.MovesArrived(ctx, p, pin, []object.LocationVersion{7, 8}) })
	check("knows", []byte{1}, []byte{1}, func() (any, error) { return c.CoordinatorStatus(ctx, []object.TransactionID{owner}) })
	check("transactions", []byte("{}"), Inspection{}, func() (any, error) { return c.Inspect(ctx, p, true) })
	check("group sizes", []byte("\x02\x01\x03\x04\x00"), []*Size{{Objects: 3, Bytes: 4}, nil}, func() (any, error) {
		return c.PlacementGroupSizes(ctx, p, []object.ID{"one", "two"})
	})
	g.Constants("methods for the sizes of placement groups", formattest.Names{"list groups": MethodListPlacementGroups})
	check("list groups", []byte("\x04next\x01\x03one\x06\x08"), GroupPage{map[object.ID]Size{"one": {Objects: 3, Bytes: 4}}, "next"}, func() (any, error) {
		return c.ListPlacementGroups(ctx, p, []object.TableID{3, 4}, "from")
	})
	granted := &command.LockResponse{Grant: command.LockGrant{Term: 1, Number: 2}}
	check("lock", command.AppendLockResponse(nil, granted), granted, func() (any, error) {
		return c.Lock(ctx, p, &command.LockRequest{Owner: owner, Mode: command.ForUpdate, IDs: []object.ID{"id"}})
	})
	check("escalate locks", command.AppendLockResponse(nil, granted), granted, func() (any, error) {
		return c.Lock(ctx, p, &command.LockRequest{Owner: owner, Mode: command.ForUpdate, Wait: command.LockSkips, IDs: []object.ID{rowlocks.RangeName(1, 2), "id"}})
	})
	g.Constants("partition methods of version 14", formattest.Names{"lock waits": MethodLockWaits})
	other := object.TransactionID{Node: "b", Incarnation: 1, Sequence: 3}
	check("lock waits", appendTransaction(appendTransaction([]byte{1}, owner), other), []deadlock.Wait{{Waiter: owner, Holder: other}}, func() (any, error) {
		return c.LockWaits(ctx)
	})
	check("unlock", nil, nil, func() (any, error) { return nil, c.Unlock(ctx, p, owner, []object.ID{"id"}) })
}

func FuzzDecodeLocks(f *testing.F) {
	owner := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 1}
	f.Add(AppendLocks(nil, []*rowlocks.Request{{Owner: owner, Partition: 1, Mode: command.ForUpdate, IDs: []object.ID{object.NewID(1, []byte("k"))}}}))
	f.Fuzz(func(t *testing.T, b []byte) { _, _ = decodeLocks(b) })
}
