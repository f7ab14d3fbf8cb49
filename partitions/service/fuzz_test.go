package service

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/transport"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// FuzzCalls sends arbitrary requests to the partition service's RPC handlers.
func FuzzCalls(f *testing.F) {
	n := NewClusterOf(f, New, 1, 2, nil)[0]
	ctx, pin := f.Context(), command.SnapshotPin{Node: "a", ID: 1}
	tx := object.TransactionID{Node: "a", Incarnation: 1, Sequence: 9}
	seeds := rpc.Remote{Call: func(_ context.Context, _ object.NodeID, method uint16, req []byte) ([]byte, error) {
		f.Add(method, req)
		return nil, transport.ErrUnreachable
	}}
	for i, body := range []command.Body{CreateOf(10, 1, 2, 3), IncrementOf(1), &command.InstallTable{Table: Table()}} {
		c := rpc.NewCommand(1, object.CommandID{Node: "b", Incarnation: 1, Sequence: uint64(i)}, 0, body)
		seeds.Execute(ctx, "", c, false)
		seeds.ExecuteSingleEntry(ctx, "", nil, []rpc.Command{c}, false)
	}
	seeds.Read(ctx, "", 1, PointRead(1), false)
	seeds.Read(ctx, "", 1, PointRead(1), true)
	seeds.Read(ctx, "", 1, ScanRead(), false)
	seeds.Evaluate(ctx, 1, &command.EvaluateRequest{Write: IncrementOf(1)}, false)
	seeds.Validate(ctx, 1, &command.ValidateRequest{Part: TransactionOf(IncrementOf(1)).Parts[0].Part}, false)
	seeds.Lock(ctx, 1, LockOf(tx, 1))
	seeds.Unlock(ctx, 1, tx, nil)
	seeds.Delegate(ctx, "", rpc.Delegation{Partition: 1})
	seeds.Revoke(ctx, "", rpc.DelegationID{Incarnation: 1, Number: 1})
	seeds.HandOverLocks(ctx, 0, 1)
	seeds.ReclaimLocks(ctx, command.LockGrant{Term: 2}, rpc.EncodeCheckpoint(&rowlocks.Checkpoint{}))
	seeds.RenewCursors(ctx, []uint64{0})
	seeds.Pin(ctx, []object.PartitionID{1, 2}, rpc.PinTime{})
	seeds.ReportReads(ctx, "", 1, 100)
	seeds.Installation(ctx, 1, []object.TableID{1})
	seeds.PinTogether(ctx, []object.PartitionID{1})
	seeds.UndecidedTables(ctx, 1, pin, nil, []object.LocationVersion{7})
	seeds.Release(ctx, []object.PartitionID{1}, []command.SnapshotPin{pin})
	seeds.MovesArrived(ctx, 1, pin, nil)
	seeds.CoordinatorStatus(ctx, []object.TransactionID{tx})
	for method := rpc.MethodExecute; method <= rpc.MethodUnlock; method++ {
		f.Add(method, []byte{1})
	}
	f.Fuzz(func(t *testing.T, method uint16, req []byte) {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if _, err := n.Transport.Call(ctx, "a", method, req); err != nil && strings.Contains(err.Error(), "internal error") {
			t.Error(err)
		}
	})
}
