package partitions

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// FuzzCalls sends arbitrary requests to the partition service's RPC handlers.
func FuzzCalls(f *testing.F) {
	n := newClusterOf(f, 1, 2, nil)[0]
	p, tx := partitionRequest(testPartition), object.TransactionID{Node: "a", Incarnation: 1, Sequence: 9}
	for i, body := range []command.Body{createOf(10, 1, 2, 3), incrementOf(1), &command.InstallTable{Table: table()}} {
		c := command.AppendCommand(nil, &command.Command{ID: object.CommandID{Node: "b", Incarnation: 1, Sequence: uint64(i)}, Body: body})
		f.Add(methodExecute, append(append([]byte{0}, p...), c...))
		f.Add(methodSingleEntry, wire.AppendBytes(append([]byte{0}, p...), c))
	}
	f.Add(methodRead, command.AppendRead(nil, p, pointRead(1)))
	f.Add(methodRead, command.AppendRead(nil, p, scanRead()))
	f.Add(methodEvaluate, command.AppendEvaluateRequest(nil, p, &command.EvaluateRequest{Write: incrementOf(1)}))
	f.Add(methodValidate, command.AppendValidateRequest(nil, p, &command.ValidateRequest{Part: command.TransactionPart{Writes: []*command.Write{incrementOf(1)}}}))
	f.Add(methodLock, command.AppendLockRequest(p, &command.LockRequest{Owner: tx, IDs: []object.ID{idOf(1)}}))
	f.Add(methodUnlock, appendTransaction(p, tx))
	f.Add(methodDelegate, appendDelegation(nil, delegationRequest{Partition: testPartition}))
	f.Add(methodRevoke, appendDelegationID(nil, delegationID{1, 1}))
	f.Add(methodHandOverLocks, []byte{0, 1})
	f.Add(methodRenewCursors, make([]byte, 8))
	f.Add(methodPin, []byte{0, 2, 1, 2})
	f.Add(methodFollowerRead, command.AppendRead(nil, []byte{1}, pointRead(1)))
	f.Add(methodReportReads, []byte{1, 100})
	f.Add(methodInstallation, []byte{1, 1, 1})
	f.Add(methodPinTogether, []byte{1, 1})
	f.Add(methodUndecidedTables, append(appendPin([]byte{1}, command.SnapshotPin{Node: "a", ID: 1}), 0, 1, 7))
	f.Add(methodRelease, appendPin([]byte{1, 1}, command.SnapshotPin{Node: "a", ID: 1}))
	f.Add(methodArrived, binary.AppendUvarint(appendPin(p, command.SnapshotPin{Node: "a", ID: 1}), 0))
	f.Add(methodCoordinatorStatus, appendTransaction([]byte{1}, tx))
	for method := methodExecute; method <= methodUnlock; method++ {
		f.Add(method, p)
	}
	f.Fuzz(func(t *testing.T, method uint16, req []byte) {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if _, err := n.transport.Call(ctx, "a", method, req); err != nil && strings.Contains(err.Error(), "internal error") {
			t.Error(err)
		}
	})
}
