package partitions

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A cursor outlives Config.CursorIdle while its reader holds it, but not ClientConfig.CursorAge.
func TestHeldCursorsAreRenewed(t *testing.T) { bubble.Test(t, testHeldCursorsAreRenewed) }

func testHeldCursorsAreRenewed(t *testing.T) {
	nodes := newCluster(t, 3, nil)
	mustWrite(t, nodes[0].client, createOf(10, rangeOf(1000)...))
	ctx := testContext(t)
	for _, reader := range nodes { // the snapshot is local to one of them
		c := reader.client
		renewAndExpire := func(later time.Duration) {
			time.Sleep(time.Millisecond)
			now := time.Now()
			c.renewCursors(now.Add(later))
			for _, n := range nodes {
				n.service.cursors.endIdle(now)
			}
		}
		cursorOf := func(chunk *command.ReadChunk, err error) command.Cursor {
			t.Helper()
			if err != nil || chunk.Cursor.IsZero() {
				t.Fatalf("a read at node %s returned %+v, %v; want a cursor", reader.id, chunk, err)
			}
			return chunk.Cursor
		}
		s, err := c.Snapshot(ctx, []object.PartitionID{testPartition})
		if err != nil {
			t.Fatal(err)
		}
		pinned, latest := cursorOf(s.Read(ctx, testPartition, scanRead())), cursorOf(c.Read(ctx, testPartition, scanRead()))
		s.Close()
		for range 2 {
			renewAndExpire(0)
			pinned, latest = cursorOf(c.Next(ctx, testPartition, pinned)), cursorOf(c.Next(ctx, testPartition, latest))
		}
		c.CloseCursor(testPartition, latest)
		if held := c.cursors.readSince(time.Time{}); len(held) != 1 || len(held[pinned.Node]) != 1 {
			t.Errorf("node %s renews %v, want only %v", reader.id, held, pinned)
		}
		renewAndExpire(2 * c.cfg.CursorAge)
		if _, err := c.Next(ctx, testPartition, pinned); err == nil {
			t.Errorf("node %s has renewed a cursor beyond its age limit", reader.id)
		}
	}
}
