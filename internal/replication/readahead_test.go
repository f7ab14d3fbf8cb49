package replication

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
)

// At startup, the Raft library requests all log entries one by one. The log store must fetch hundreds of them with
// each disk read, and must not return stale read-ahead entries after the end of the log is replaced.
func TestStartupReadsLogAhead(t *testing.T) {
	const entries = 4 * readAheadEntries
	f := newLogFixture(t, Limits{})
	f.append(1, entries, 100)
	if err := f.store.Close(); err != nil {
		t.Fatal(err)
	}
	f.open(Limits{})

	read := func(from, to uint64, size int) (reads int) {
		t.Helper()
		for i := from; i <= to; i++ {
			var first, l raft.Log
			before := &first
			if len(f.log.ahead.logs) > 0 {
				before = f.log.ahead.logs[0]
			}
			if err := f.log.GetLog(i, &l); err != nil || l.Index != i || !bytes.Equal(l.Data, bytes.Repeat([]byte{byte(i)}, size)) {
				t.Fatalf("entry %d: %+v, %v", i, l, err)
			}
			if len(f.log.ahead.logs) == 0 || f.log.ahead.logs[0] != before {
				reads++
			}
		}
		return reads
	}
	if reads := read(1, entries, 100); reads > entries/readAheadEntries {
		t.Errorf("%d entries take %d reads", entries, reads)
	}

	const kept = entries - readAheadEntries/2
	if err := f.log.DeleteRange(kept+1, entries); err != nil {
		t.Fatal(err)
	}
	f.append(kept+1, entries, 7)
	f.log.recent = nil // as if later entries had evicted them from the cache
	read(kept+1, entries, 7)
}
