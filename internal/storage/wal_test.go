package storage_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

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

// After a crash, a log that spans several WAL files, some of them recycled, yields exactly the data that was written.
func TestCrashWithSeveralWALFiles(t *testing.T) {
	disk := storagetest.NewDisk()
	s := openLog(t, disk)
	value := strings.Repeat("v", 1000)
	for round := range uint64(6) {
		sp := space(t, s, 1)
		for i := range 700 { // enough to span several WAL files
			put(t, sp, storage.Sync, fmt.Sprintf("%d-%03d", round, i), value)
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
		disk = crashed
		s = openLog(t, disk)
		if got := content(t, space(t, s, 1)); got != before {
			t.Fatalf("round %d: after a crash there are %d bytes, want %d", round, len(got), len(before))
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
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
	for i := range 10_000 { // warm up until the WAL files have grown
		put(b, sp, storage.NoSync, fmt.Sprintf("before%08d", i), value)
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
