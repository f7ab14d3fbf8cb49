package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// A large reservation waits for a garbage collection if the heap has no space for it. Other reservations do not
// force a collection.
func TestLargeReservationWaitsForGC(t *testing.T) {
	forced := func() uint64 {
		s := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	collections := func(bytes int64, times int) uint64 {
		before := forced()
		budget := New(Config{Bytes: 1 << 30})
		for range times {
			h := Reservation{Account: budget.Open()}
			if err := h.Add(t.Context(), bytes); err != nil {
				t.Fatal(err)
			}
			h.Account.Close()
		}
		return forced() - before
	}
	runtime.GC()
	limit := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(limit)
	debug.SetMemoryLimit(limit - heapHeadroom() + 32<<20)
	if n := collections(4<<20, 10); n != 0 {
		t.Errorf("%d collections although the heap has space", n)
	}
	if n := collections(64<<20, 3); n != 3 {
		t.Errorf("%d collections for 3 values that do not fit", n)
	}
	debug.SetMemoryLimit(1)
	if n := collections(SmallBytes/2, 10); n != 0 {
		t.Errorf("small statements waited for %d collections", n)
	}
}

// CheckHeap fails while live memory that no account has reserved exceeds the heap limit, but not after that memory
// has become garbage.
func TestCheckHeap(t *testing.T) {
	runtime.GC()
	_, used := heap()
	budget := New(Config{Bytes: 1 << 30, HeapBytes: used + 32<<20})
	held := make([]byte, 64<<20)
	if err := pgerror.As(budget.CheckHeap()); err == nil || err.Code != pgerror.OutOfMemory {
		t.Errorf("over the limit: %v", err)
	}
	runtime.KeepAlive(held)
	if err := budget.CheckHeap(); err != nil {
		t.Errorf("with garbage over the limit: %v", err)
	}
}
