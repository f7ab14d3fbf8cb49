package memory

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// heapCheckBytes is the amount of memory that large accounts can reserve between two checks of the heap size.
const heapCheckBytes = 1 << 20

// gcThrottle makes large accounts wait for the garbage collector while the heap exceeds the runtime's limit
// (GOMEMLIMIT). Released memory is not free until it has been collected, and large values can be allocated much
// faster than they are collected.
type gcThrottle struct {
	taken atomic.Int64 // bytes reserved since the last heap check

	mu        sync.Mutex
	collected chan struct{} // guarded by mu; closed when the running collection ends; nil if none is running
}

// await is called before an allocation of the given size. If the allocation would push the heap over the runtime's
// limit, await waits for one garbage collection or until ctx is done. It checks the heap only once per
// heapCheckBytes allocated.
func (g *gcThrottle) await(ctx context.Context, bytes int64) {
	if g.taken.Add(bytes) < heapCheckBytes {
		return
	}
	g.taken.Store(0)
	if heapHeadroom() >= bytes {
		return
	}
	select {
	case <-g.collect():
	case <-ctx.Done():
	}
}

// collect starts a garbage collection unless one is running. It returns a channel that is closed when the
// collection ends.
func (g *gcThrottle) collect() <-chan struct{} {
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

// CheckHeap guards against wrong memory estimates, and long computations should call it periodically. If the heap
// exceeds Config.HeapBytes or is well above the runtime's limit, it waits for a garbage collection. It fails with
// 53200 if the heap still exceeds Config.HeapBytes afterwards.
func (b *Budget) CheckHeap() error {
	if limit, used := heap(); b.heapBytes == 0 || used <= b.heapBytes && used-limit <= limit/16 {
		return nil
	}
	<-b.throttle.collect()
	if _, used := heap(); used <= b.heapBytes {
		return nil
	}
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The node has exceeded its memory limit and is aborting long-running statements.").
		WithHint("Try again later, or raise limits.memory in the server's configuration.")
}

// heapHeadroom returns the number of bytes that can be allocated before the runtime's limit is reached.
func heapHeadroom() int64 {
	limit, used := heap()
	return limit - used
}

// heap returns the runtime's memory limit and the memory in use that counts against it, in bytes.
func heap() (limit, used int64) {
	s := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"}, {Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64() - s[2].Value.Uint64() - s[3].Value.Uint64())
}
