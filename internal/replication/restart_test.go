package replication

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// lengthen appends entries to the log of a stopped node.
func (c *testCluster) lengthen(id object.NodeID, entries int) {
	c.t.Helper()
	store, err := storage.Open("log", storage.Options{FS: c.replicas[id].disk.FS(), ForLog: true, MemTableBytes: 1 << 20})
	if err != nil {
		c.t.Fatal(err)
	}
	defer store.Close()
	space, err := store.Space(7)
	if err != nil {
		c.t.Fatal(err)
	}
	log, err := openLog(space, Limits{}.withDefaults(), func(err error) { c.t.Error(err) }, func() {})
	if err != nil {
		c.t.Fatal(err)
	}
	var last raft.Log
	if err := log.GetLog(log.last, &last); err != nil {
		c.t.Fatal(err)
	}
	data := encodeEntry([]*proposal{{commands: []AddressedCommand{{To: 7, Command: []byte("x 1")}}}}, 0)
	for left := entries; left > 0; {
		logs := make([]*raft.Log, min(left, 1000))
		for i := range logs {
			last.Index++
			logs[i] = &raft.Log{Index: last.Index, Term: last.Term, Type: raft.LogCommand, Data: data}
		}
		if err := log.StoreLogs(logs); err != nil {
			c.t.Fatal(err)
		}
		left -= len(logs)
	}
}

// BenchmarkRestart measures how long a node with a long log takes to serve requests after a restart, both if the
// entries are already applied and if they are not.
func BenchmarkRestart(b *testing.B) {
	const entries = 100_000
	for _, applied := range []bool{true, false} {
		b.Run(fmt.Sprintf("applied=%v", applied), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				c := newTestCluster(b, 1, func(_ object.NodeID, cfg *Config) { cfg.Limits.SnapshotEntries = 1 << 40 })
				c.add("x 1")
				c.stop("a")
				c.lengthen("a", entries)
				if applied {
					c.start("a")
					c.get("x")
					c.stop("a")
				}
				b.StartTimer()
				c.start("a")
				if got := c.get("x"); got != entries+1 {
					b.Fatalf("x is %d", got)
				}
				b.StopTimer()
				c.stop("a")
			}
		})
	}
}
