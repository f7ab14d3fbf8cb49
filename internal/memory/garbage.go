package memory

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// lookBytes is how much large accounts take between two looks at the heap.
const lookBytes = 1 << 20

// garbage has those who take much wait for the garbage collector while the heap is beyond the runtime's limit (GOMEMLIMIT). What they
// have given back is not free until it was collected, and large values are made much faster than that.
type garbage struct {
	taken atomic.Int64 // since the last look

	mu        sync.Mutex
	collected chan struct{} // guarded by mu: closed when the collection under way has ended; nil: there is none
}

// await is called before bytes are allocated. It waits for one collection at most, and not beyond ctx.
func (g *garbage) await(ctx context.Context, bytes int64) {
	if g.taken.Add(bytes) < lookBytes {
		return
	}
	g.taken.Store(0)
	if heapRoom() >= bytes {
		return
	}
	select {
	case <-g.collect():
	case <-ctx.Done():
	}
}

// collect begins a collection, unless one is under way.
func (g *garbage) collect() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.collected == nil {
		g.collected = make(chan struct{})
		go func() {
			runtime.GC()
			g.mu.Lock()
			defer g.mu.Unlock()
			close(g.collected)
			g.collected = nil
		}()
	}
	return g.collected
}

// CheckHeap is for long computations, from time to time: estimates may be wrong. Where the heap is well beyond the runtime's limit it
// waits for a collection, and fails with 53200 if the heap is beyond Config.HeapBytes then.
func (b *Budget) CheckHeap() error {
	if limit, used := heap(); b.heapBytes == 0 || used <= b.heapBytes && used-limit <= limit/16 {
		return nil
	}
	<-b.garbage.collect()
	if _, used := heap(); used <= b.heapBytes {
		return nil
	}
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The node holds more than it may, and ends statements that compute for long.").
		WithHint("Try again later, or raise limits.memory in the server's configuration.")
}

// heapRoom is how many bytes can be allocated within the runtime's limit.
func heapRoom() int64 {
	limit, used := heap()
	return limit - used
}

// heap returns the runtime's limit, and what counts for it and is not free, in bytes.
func heap() (limit, used int64) {
	s := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64() - s[2].Value.Uint64() - s[3].Value.Uint64())
}
