//go:build long

// These tests depend on the CPU time that the process gets.

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// GOMAXPROCS is raised while CPU-bound goroutines saturate the processors, and is reset afterwards.
func TestGOMAXPROCSRisesUnderCPULoad(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	usual := runtime.GOMAXPROCS(0)
	ctx, stop := context.WithCancel(t.Context())
	var all, computing sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { shareProcessors(ctx) })
	var over atomic.Bool
	for range 3 * usual {
		computing.Go(func() {
			for !over.Load() {
			}
		})
	}
	await := func(more bool) {
		err := poll.Retry(poll.Timeout, func() error {
			if got := runtime.GOMAXPROCS(0); (got > usual+1) != more {
				return fmt.Errorf("GOMAXPROCS is %d, default %d; want raised = %v", got, usual, more)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	await(true)
	over.Store(true)
	computing.Wait()
	await(false)
}

// GOMAXPROCS is raised by one while the process writes to disk, and is reset afterwards.
func TestGOMAXPROCSRisesDuringDiskWrites(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	file := filepath.Join(t.TempDir(), "log")
	write := func() {
		_ = os.Remove(file)
		if err := os.WriteFile(file, make([]byte, 8<<10), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	work := newWorkMeter()
	write()
	if work.long(); !work.wrote {
		t.Skip("the temporary directory is not on a disk")
	}
	usual := runtime.GOMAXPROCS(0)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { shareProcessors(ctx) })
	await := func(threads int, meanwhile func()) {
		for deadline := time.Now().Add(time.Minute); runtime.GOMAXPROCS(0) != threads; time.Sleep(time.Millisecond) {
			if meanwhile(); time.Now().After(deadline) {
				t.Fatalf("%d threads, want %d", runtime.GOMAXPROCS(0), threads)
			}
		}
	}
	await(usual+1, write)
	await(usual, func() {})
}
