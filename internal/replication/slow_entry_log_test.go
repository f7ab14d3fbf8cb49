package replication

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// An entry is logged as slow only if it used much CPU time. Time spent waiting for a CPU is not the entry's fault.
func TestSlowEntriesAreLogged(t *testing.T) { bubble.Test(t, testSlowEntriesAreLogged) }

func testSlowEntriesAreLogged(t *testing.T) {
	spend := func(*raft.Log) ([]any, error) {
		for before := threadTime(); threadTime() < before+slowCPUTime; {
		}
		time.Sleep(slowCPUTime) // computation takes no virtual time
		return nil, nil
	}
	wait := func(*raft.Log) ([]any, error) { time.Sleep(slowWallTime); return nil, nil }
	for _, c := range []struct {
		what    string
		data    int
		sampled bool // another entry was measured just before
		execute func(*raft.Log) ([]any, error)
		want    string
	}{
		{"computing", 1, false, spend, "processor="},
		{"waiting", 1, false, wait, ""},
		{"a large entry after others", largeEntryBytes, true, spend, "processor="},
		{"a large waiting entry after others", largeEntryBytes, true, wait, ""},
		{"a small entry after others", 1, true, wait, "took="},
	} {
		var out strings.Builder
		a := &applier{g: &RaftGroup{log: slog.New(slog.NewTextHandler(&out, nil))}}
		if c.sampled {
			a.slow.sampled = time.Now().Add(time.Hour)
		}
		if _, err := a.slow.measure(a, &raft.Log{Index: 7, Data: make([]byte, c.data)}, c.execute); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: logged %q", c.what, got)
		}
	}
}
