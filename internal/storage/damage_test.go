package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

const (
	flushedKeys = 300
	writtenKeys = 600
)

func numberedKey(i int) string { return fmt.Sprintf("KEY%04d", i) }

// numberedValue returns a value that does not compress. A few values span several blocks of a write-ahead log.
func numberedValue(i int) string {
	value := make([]byte, 200)
	if i%200 == 150 {
		value = make([]byte, 70_000)
	}
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(value)
	return string(value)
}

func damageOptions(disk *storagetest.Disk, forLog bool) storage.Options {
	return storage.Options{FS: disk.FS(), MemTableBytes: 1 << 20, ForLog: forLog, MustExist: true}
}

// writtenStore writes and syncs writtenKeys keys one by one. The first flushedKeys of them are flushed to table
// files. It returns the state of the disk after killing the process, and after closing the store cleanly.
func writtenStore(t *testing.T, forLog bool) (killed, closed *storagetest.Disk) {
	t.Helper()
	disk := storagetest.NewDisk()
	opts := damageOptions(disk, forLog)
	opts.MustExist = false
	s, err := storage.Open("dir", opts)
	if err != nil {
		t.Fatal(err)
	}
	sp := space(t, s, 1)
	for i := range writtenKeys {
		put(t, sp, storage.Sync, numberedKey(i), numberedValue(i))
		if i == flushedKeys-1 {
			if err := s.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	killed = disk.Copy()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return killed, disk
}

// readNumbers opens a store and returns the numbers of its keys. It fails the test if a value is wrong.
func readNumbers(t *testing.T, dir string, opts storage.Options) (numbers []int, err error) {
	t.Helper()
	s, err := storage.Open(dir, opts)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	sp, err := s.Space(1)
	if err != nil {
		return nil, err
	}
	it, err := sp.NewIterator(nil, nil)
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		var i int
		if _, err := fmt.Sscanf(string(it.Key()), "KEY%d", &i); err != nil || string(it.Value()) != numberedValue(i) {
			t.Fatalf("key %q has a wrong value", it.Key())
		}
		numbers = append(numbers, i)
	}
	return numbers, it.Close()
}

// findKey returns the file that contains a key, its content, and the offset of the key.
func findKey(t *testing.T, disk *storagetest.Disk, suffix string, i int) (path string, content []byte, offset int) {
	t.Helper()
	names, _ := disk.Files("dir")
	for _, name := range names {
		content, _ := disk.ReadFile("dir/" + name)
		if offset := bytes.Index(content, []byte(numberedValue(i)[:20])); offset >= 0 && strings.HasSuffix(name, suffix) {
			return "dir/" + name, content, offset
		}
	}
	t.Fatalf("no %s file contains key %d", suffix, i)
	return "", nil, 0
}

func write(t *testing.T, disk *storagetest.Disk, path string, content []byte) {
	t.Helper()
	if err := disk.WriteFile(path, content); err != nil {
		t.Fatal(err)
	}
}

func checkSalvage(t *testing.T, what string, opts storage.Options) (numbers []int) {
	t.Helper()
	result, err := storage.Salvage("dir", "new", opts)
	if err == nil {
		numbers, err = readNumbers(t, "new", opts)
	}
	switch {
	case err != nil:
		t.Errorf("%s: salvage: %v", what, err)
	case len(numbers) < writtenKeys-1 && len(result.Damage) == 0:
		t.Errorf("%s: salvage kept %d keys and reports no damage", what, len(numbers))
	case !result.Gaps && len(numbers) > 0 && numbers[len(numbers)-1] != len(numbers)-1:
		t.Errorf("%s: salvage left gaps and does not report them", what)
	}
	return numbers
}

// An invalid record that is followed by valid ones must be detected without sync points, which may be outdated
// after a power failure.
func TestInvalidRecordBeforeValidOnes(t *testing.T) {
	killed, _ := writtenStore(t, true)
	for _, i := range []int{flushedKeys + 10, 350, writtenKeys - 2} {
		disk := killed.Copy()
		path, content, offset := findKey(t, disk, ".log", i)
		content[offset] ^= 0x55
		write(t, disk, path, content)
		_ = disk.FS().Remove("dir/SYNCPOINTS")
		_, err := readNumbers(t, "dir", damageOptions(disk, true))
		var damage *storage.DamageError
		if !errors.As(err, &damage) || damage.Path != path || damage.Offset > int64(offset) || damage.Offset < int64(offset-100) {
			t.Errorf("record %d is damaged at offset %d of %s: %v", i, offset, path, err)
		}
		if kept := checkSalvage(t, path, damageOptions(disk, true)); len(kept) != i {
			t.Errorf("salvage kept %d keys of the %d before the damage", len(kept), i)
		}
	}
}

// The disk has stored only the later pages of a write that was not synced yet.
func TestGapInUnsyncedRecordsIsNotDamage(t *testing.T) {
	bubble.Test(t, testGapInUnsyncedRecordsIsNotDamage)
}

func testGapInUnsyncedRecordsIsNotDamage(t *testing.T) {
	disk := storagetest.NewDisk()
	if err := openLog(t, disk).Close(); err != nil { // a store's first write-ahead log has no sync offsets
		t.Fatal(err)
	}
	s := openLog(t, disk)
	sp := space(t, s, 1)
	put(t, sp, storage.Sync, numberedKey(0), numberedValue(0))
	put(t, sp, storage.Sync, numberedKey(1), numberedValue(1))
	synctest.Wait() // Pebble notes its sync offset after it has answered
	syncPoints, err := disk.ReadFile("dir/SYNCPOINTS")
	if err != nil {
		t.Fatal(err)
	}
	for i := 2; i < 40; i++ {
		put(t, sp, storage.Durability(i == 39), numberedKey(i), numberedValue(i))
	}
	lose := func(key int) ([]int, error) {
		crashed := disk.Copy()
		write(t, crashed, "dir/SYNCPOINTS", syncPoints) // as of before the last sync
		path, content, offset := findKey(t, crashed, ".log", key)
		clear(content[offset : offset+100])
		write(t, crashed, path, content)
		return readNumbers(t, "dir", damageOptions(crashed, true))
	}
	if numbers, err := lose(2); err != nil || len(numbers) != 2 {
		t.Errorf("after the loss of an unsynced page: keys %v, %v; want the two synced keys", numbers, err)
	}
	if _, err := lose(1); !errors.Is(err, storage.ErrCorrupt) { // only the later records show that it was synced
		t.Errorf("after the loss of the last synced record: %v, want damage", err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func TestInvalidFinalRecordIsDiscardedWithAWarning(t *testing.T) {
	killed, _ := writtenStore(t, true)
	for what, tear := range map[string]func(content []byte, offset int) []byte{
		"intact":    func(content []byte, _ int) []byte { return content },
		"flipped":   func(content []byte, offset int) []byte { content[offset] ^= 1; return content },
		"truncated": func(content []byte, offset int) []byte { return content[:offset] },
		"zeroed":    func(content []byte, offset int) []byte { clear(content[offset:]); return content },
	} {
		disk := killed.Copy()
		path, content, offset := findKey(t, disk, ".log", writtenKeys-1)
		write(t, disk, path, tear(content, offset))
		var log bytes.Buffer
		opts := damageOptions(disk, true)
		opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
		numbers, err := readNumbers(t, "dir", opts)
		wantKeys := writtenKeys - 1
		if what == "intact" {
			wantKeys++
		}
		if warned := strings.Contains(log.String(), "discarding an incomplete write"); err != nil || len(numbers) != wantKeys || warned == (what == "intact") {
			t.Errorf("%s: %d keys, error %v, log %q", what, len(numbers), err, log.String())
		}
	}
}

// TestDamagedLargeBlock would run for many minutes if Pebble searched the block for the flipped bit.
func TestDamagedLargeBlock(t *testing.T) {
	disk := storagetest.NewDisk()
	s := openLog(t, disk)
	put(t, space(t, s, 1), storage.Sync, numberedKey(0), numberedValue(0)+strings.Repeat("x", 16<<20))
	if err := errors.Join(s.Flush(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
	path, _, _ := findKey(t, disk, ".sst", 0)
	if err := disk.Damage(path); err != nil {
		t.Fatal(err)
	}
	_, err := readNumbers(t, "dir", damageOptions(disk, true))
	if damage := new(storage.DamageError); !errors.As(err, &damage) || damage.Path != path || damage.Offset < 0 {
		t.Errorf("got %v, want damage in %s with an offset", err, path)
	}
}

func TestSalvageSkipsOnlyTheDamagedBlock(t *testing.T) {
	_, disk := writtenStore(t, false)
	path, content, offset := findKey(t, disk, ".sst", 250)
	content[offset] ^= 1
	write(t, disk, path, content)
	kept := checkSalvage(t, path, damageOptions(disk, false))
	if lost := writtenKeys - len(kept); slices.Contains(kept, 250) || lost > 8<<10/200+1 {
		t.Errorf("%d keys are lost, but a block holds 8 KiB", lost)
	}
}

// TestPowerFailureIsNotDamage cuts the power at random moments, and keeps a random part of the unsynced data.
func TestPowerFailureIsNotDamage(t *testing.T) {
	for _, forLog := range []bool{true, false} {
		disk := storagetest.NewDisk()
		opts := damageOptions(disk, forLog)
		opts.MustExist = false
		for seed := range uint64(effort.Pick(8, 30)) {
			s, err := storage.Open("dir", opts)
			if err != nil {
				t.Fatalf("log store %t, after power failure %d: %v", forLog, seed, err)
			}
			sp := space(t, s, 1)
			for i := range rand.New(rand.NewPCG(seed, 0)).IntN(writtenKeys) {
				put(t, sp, storage.Durability(forLog || i%100 == 0), numberedKey(i), strings.Repeat(numberedValue(i), 10))
			}
			disk = disk.CrashSome(seed)
			_ = s.Close()
			opts = damageOptions(disk, forLog)
		}
	}
}
