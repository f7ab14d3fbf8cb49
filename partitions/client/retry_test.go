package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
)

// breaking is a Network that fails the first few execute calls to one partition.
type breaking struct {
	rpc.Network
	partition object.PartitionID
	left      atomic.Int64
}

func (*breaking) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (b *breaking) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if method == rpc.MethodExecute && len(req) > 1 && req[1] == byte(b.partition) && b.left.Add(-1) >= 0 {
		return nil, errors.New("the disk is full")
	}
	return b.Network.Call(ctx, to, method, req)
}

// A transaction that failed to reach a participant, and is known to have had no effect, is retried. Its caller sees
// no error.
func TestTransactRetriesUnreachableParticipant(t *testing.T) {
	bubble.Test(t, testTransactRetriesUnreachableParticipant)
}

func testTransactRetriesUnreachableParticipant(t *testing.T) {
	nodes := NewClusterOf(t, service.New, 3, 2, nil)
	Fill(t, nodes[0].Client, 2, 1)
	net := &breaking{Network: nodes[1].Transport, partition: 2}
	c, err := partitions.NewClient(client.Config{Incarnation: 9, Replicas: func(object.PartitionID) []object.NodeID {
		return []object.NodeID{"a", "b", "c"}
	}}, net, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	net.left.Store(client.MaxUnexpectedErrors)
	MustTransact(t, c, TransactionOf(AddTo(1000, 1), AddTo(2000, 1)))
	if left := net.left.Load(); left >= 0 {
		t.Fatalf("%d injected call failures were not used", left)
	}
	if a, b := ValueOf(t, c, 1, 1000), ValueOf(t, c, 2, 2000); a != 1 || b != 1 {
		t.Errorf("%d and %d", a, b)
	}
	// If the caller's context is canceled, Transact returns the cause instead of retrying.
	net.left.Store(client.MaxUnexpectedErrors)
	cause := pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	if _, err := c.Transact(ctx, TransactionOf(AddTo(1000, 1), AddTo(2000, 1))); !errors.Is(err, cause) {
		t.Errorf("error is %v", err)
	}
	net.left.Store(0)
	if a, b := ValueOf(t, c, 1, 1000), ValueOf(t, c, 2, 2000); a != 1 || b != 1 {
		t.Errorf("%d and %d", a, b)
	}
	CheckNoLeftovers(t, nodes, 2)
}
