package storage_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
)

func openLog(t *testing.T, disk *storagetest.Disk) *storage.Store {
	t.Helper()
	s, err := storage.Open("dir", storage.Options{FS: disk.FS(), MemTableBytes: 1 << 20, ForLog: true})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func spares(t *testing.T, disk *storagetest.Disk) (names []string) {
	t.Helper()
	all, err := disk.Files("dir")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range all {
		if strings.HasPrefix(name, "spare-") {
			names = append(names, name)
		}
	}
	return names
}

// After a crash at any point, preallocated zero-filled WAL files yield exactly the data that was written to them.
func TestPreallocatedWALFiles(t *testing.T) {
	disk := storagetest.NewDisk()
	s := openLog(t, disk)
	value := strings.Repeat("v", 1000)
	made := 0
	for round := range uint64(6) {
		sp := space(t, s, 1)
		for i := range 700 { // enough to span several WAL files
			put(t, sp, storage.Sync, fmt.Sprintf("%d-%03d", round, i), value)
			if i == 400 {
				for deadline := time.Now().Add(10 * time.Second); made == 0 && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
					made += len(spares(t, disk))
				}
			}
		}
		before := content(t, sp)
		var crashed *storagetest.Disk
		if round%2 == 0 {
			crashed = disk.Crash()
		} else {
			crashed = disk.CrashSome(round)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if left := spares(t, disk); len(left) > 0 {
			t.Errorf("files after Close: %q", left)
		}
		disk = crashed
		stale := spares(t, disk)
		s = openLog(t, disk)
		if got := content(t, space(t, s, 1)); got != before {
			t.Fatalf("round %d: after a crash there are %d bytes, want %d", round, len(got), len(before))
		}
		if left := spares(t, disk); slices.ContainsFunc(left, func(name string) bool { return slices.Contains(stale, name) }) {
			t.Errorf("of the files %q, %q remain after Open", stale, left)
		}
	}
	if made == 0 {
		t.Error("no spare file was created; the test is vacuous")
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// A reopened store switches to a preallocated WAL file without waiting for its memtable to fill.
func TestPreallocatedWALAfterRestart(t *testing.T) {
	disk := storagetest.NewDisk()
	s := openLog(t, disk)
	for i := range 700 {
		put(t, space(t, s, 1), storage.Sync, fmt.Sprintf("%03d", i), strings.Repeat("v", 1000))
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openLog(t, disk)
	defer s.Close()
	for deadline := time.Now().Add(time.Minute); longestLog(t, disk) < 256<<10; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("a minute after Open, with nothing written, the longest log file has %d bytes", longestLog(t, disk))
		}
	}
	put(t, space(t, s, 1), storage.Sync, "last", "value")
	if got := content(t, space(t, s, 1)); !strings.Contains(got, "last") || !strings.Contains(got, "699") {
		t.Error("the new file lacks the old file's data or the newly written data")
	}
}

func longestLog(t *testing.T, disk *storagetest.Disk) (longest int64) {
	t.Helper()
	names, err := disk.Files("dir")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if info, err := disk.FS().Stat("dir/" + name); err == nil && strings.HasSuffix(name, ".log") {
			longest = max(longest, info.Size())
		}
	}
	return longest
}

// BenchmarkLog writes and syncs log entries one at a time, on the disk that holds the temporary directory.
func BenchmarkLog(b *testing.B) {
	s, err := storage.Open(b.TempDir(), storage.Options{ForLog: true})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	sp := space(b, s, 1)
	value := strings.Repeat("v", 600)
	for i := range 10_000 { // warm up until the larger WAL files have been preallocated
		put(b, sp, storage.NoSync, fmt.Sprintf("before%08d", i), value)
		if i%1000 == 0 {
			time.Sleep(200 * time.Millisecond)
		}
	}
	put(b, sp, storage.Sync, "before", value)
	var before, after syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	for i := 0; b.Loop(); i++ {
		put(b, sp, storage.Sync, fmt.Sprintf("%08d", i), value)
	}
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	used := after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano()
	b.ReportMetric(float64(used)/float64(b.N)/1000, "cpu-us/op")
}
