package service

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
)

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
	err := s.wrapStorageError(ctx, 1, storage.ErrCorrupt, rpc.PinLostError)
	if code(err) != pgerror.SerializationFailure || !errors.Is(err, storage.ErrCorrupt) {
		t.Errorf("error is %v", err)
	}
	own := pgerror.New(pgerror.DivisionByZero, "division by zero")
	if err := s.wrapStorageError(ctx, 1, own, rpc.PinLostError); err != own {
		t.Errorf("error is %v", err)
	}
	if err := s.wrapStorageError(ctx, 1, nil, rpc.PinLostError); err != nil {
		t.Errorf("error is %v", err)
	}
	cancel()
	if err := s.wrapStorageError(ctx, 1, context.Canceled, rpc.PinLostError); err != context.Canceled {
		t.Errorf("error is %v", err)
	}
}

// The number of snapshots that can be open does not shrink as partitions are added, and a pin fits into budgetPerPin.
func TestManySnapshotsOfManyPartitions(t *testing.T) {
	bubble.Test(t, testManySnapshotsOfManyPartitions)
}

func testManySnapshotsOfManyPartitions(t *testing.T) {
	const sessions, partitions = 300, 32
	n := NewClusterIn(t, New, 1, partitions, Together, func(c *Config) { c.PinIdle = time.Hour })[0]
	c := ClientThrough(t, n, 0, nil)
	var all []object.PartitionID
	for p := range object.PartitionID(partitions) {
		all = append(all, p+1)
	}
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	for range sessions {
		MustSnapshot(t, c, all...)
	}
	poll.Until(t, "each snapshot to pin each partition", func() bool { return n.Service.pins.count() == sessions*partitions })
	size := (heap() - before) / (sessions * partitions)
	if t.Logf("a pin takes %d bytes, including the client's part", size); size > budgetPerPin {
		t.Errorf("a pin takes %d bytes, want at most %d", size, budgetPerPin)
	}
}

// The size of the memory budget limits the pinned states of all partitions together.
func TestPinsOfAllPartitionsAreBounded(t *testing.T) {
	pins := newPinRegistry("a", &Config{MaxPins: 2, Memory: memory.New(memory.Config{Bytes: 5 * budgetPerPin})})
	for p := range object.PartitionID(6) {
		if _, err := pins.add(&pinEntry{partition: p}, time.Now()); (err == nil) != (p < 5) {
			t.Errorf("pin %d returned %v; want an error only for the sixth", p+1, err)
		}
	}
}
