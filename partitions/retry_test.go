package partitions

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// breaking is a Network that fails the first few execute calls to one partition.
type breaking struct {
	Network
	partition object.PartitionID
	left      atomic.Int64
}

func (*breaking) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (b *breaking) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	if method == methodExecute && len(req) > 1 && req[1] == byte(b.partition) && b.left.Add(-1) >= 0 {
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
	nodes := newClusterOf(t, 3, 2, nil)
	fill(t, nodes[0].client, 2, 1)
	net := &breaking{Network: nodes[1].transport, partition: 2}
	c, err := NewClient(ClientConfig{Incarnation: 9, Replicas: func(object.PartitionID) []object.NodeID {
		return []object.NodeID{"a", "b", "c"}
	}}, net, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	net.left.Store(maxUnexpectedErrors)
	mustTransact(t, c, transactionOf(addTo(1000, 1), addTo(2000, 1)))
	if left := net.left.Load(); left >= 0 {
		t.Fatalf("%d injected call failures were not used", left)
	}
	if a, b := valueOf(t, c, 1, 1000), valueOf(t, c, 2, 2000); a != 1 || b != 1 {
		t.Errorf("%d and %d", a, b)
	}
	// If the caller's context is canceled, Transact returns the cause instead of retrying.
	net.left.Store(maxUnexpectedErrors)
	cause := pgerror.New(pgerror.LockNotAvailable, "canceling statement due to lock timeout")
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	if _, err := c.Transact(ctx, transactionOf(addTo(1000, 1), addTo(2000, 1))); !errors.Is(err, cause) {
		t.Errorf("error is %v", err)
	}
	net.left.Store(0)
	if a, b := valueOf(t, c, 1, 1000), valueOf(t, c, 2, 2000); a != 1 || b != 1 {
		t.Errorf("%d and %d", a, b)
	}
	checkNoLeftovers(t, nodes, 2)
}

// A storage failure during a read is reported as a serialization failure, not as an internal error, because
// restarting the statement solves it. Other errors are not converted.
func TestStorageFailureIsRetryable(t *testing.T) {
	s := &Service{cfg: Config{}.withDefaults()}
	ctx, cancel := context.WithCancel(context.Background())
	code := func(err error) string {
		if e := pgerror.As(err); e != nil {
			return e.Code
		}
		return ""
	}
	err := s.wrapStorageError(ctx, 1, storage.ErrCorrupt, errPinLost)
	if code(err) != pgerror.SerializationFailure || !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("error is %v", err)
	}
	own := pgerror.New(pgerror.DivisionByZero, "division by zero")
	if err := s.wrapStorageError(ctx, 1, own, errPinLost); err != own {
		t.Errorf("error is %v", err)
	}
	if err := s.wrapStorageError(ctx, 1, nil, errPinLost); err != nil {
		t.Errorf("error is %v", err)
	}
	cancel()
	if err := s.wrapStorageError(ctx, 1, context.Canceled, errPinLost); err != context.Canceled {
		t.Errorf("error is %v", err)
	}
}
