package rpc

import (
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
)

// Responses to MethodCoordinatorStatus, which asks a node whether one of its transactions is still active.
const (
	CoordinatorUnaware byte = iota
	CoordinatorDeciding
	CoordinatorSessionOpen
	// CoordinatorLeaseLapsed is like CoordinatorSessionOpen, but the transaction must not commit. See rowlocks.LeaseHolder. Earlier
	// releases take it for CoordinatorSessionOpen.
	CoordinatorLeaseLapsed
)

// CoordinatorStatus implements Client.
func (r Remote) CoordinatorStatus(ctx context.Context, list []object.TransactionID) ([]byte, error) {
	req := binary.AppendUvarint(nil, uint64(len(list)))
	for _, id := range list {
		req = appendTransaction(req, id)
	}
	answers, err := r.Call(ctx, r.Node, MethodCoordinatorStatus, req)
	if err == nil && len(answers) != len(list) {
		err = ErrMalformed
	}
	return answers, err
}

func (c clientHandlers) handleCoordinatorStatus(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := newWireDecoder(req)
	list := in.transactions()
	if err := in.Done(); err != nil {
		return nil, err
	}
	return c.CoordinatorStatus(ctx, list)
}

// Orphan is a two-phase commit that a partition's leader has found without a coordinator.
type Orphan struct {
	ID           object.TransactionID
	Partition    object.PartitionID
	State        command.TransactionState // in Partition
	Participants []object.PartitionID
	Timestamp    hlc.Timestamp // see command.ResolveResult
	// MayForget means that the coordinator will not ask about the transaction again.
	MayForget bool
}
