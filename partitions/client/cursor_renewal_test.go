package client_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

// A cursor outlives service.Config.CursorIdle while its reader holds it, but not Config.CursorAge.
func TestHeldCursorsAreRenewed(t *testing.T) { bubble.Test(t, testHeldCursorsAreRenewed) }

func testHeldCursorsAreRenewed(t *testing.T) {
	const idle = 2 * client.KeepAliveInterval
	nodes := NewCluster(t, service.New, 3, func(c *service.Config) { c.CursorIdle = idle })
	MustWrite(t, nodes[0].Client, CreateOf(10, RangeOf(1000)...))
	ctx := t.Context()
	for _, reader := range nodes { // the snapshot is local to one of them
		c := reader.Client
		cursorOf := func(chunk *command.ReadChunk, err error) command.Cursor {
			t.Helper()
			if err != nil || chunk.Cursor.IsZero() {
				t.Fatalf("a read at node %s returned %+v, %v; want a cursor", reader.ID, chunk, err)
			}
			return chunk.Cursor
		}
		s, err := c.Snapshot(ctx, []object.PartitionID{TestPartition})
		if err != nil {
			t.Fatal(err)
		}
		pinned, latest := cursorOf(s.Read(ctx, TestPartition, ScanRead())), cursorOf(c.Read(ctx, TestPartition, ScanRead()))
		s.Close()
		for range 2 {
			time.Sleep(idle + 2*time.Second)
			pinned, latest = cursorOf(c.Next(ctx, TestPartition, pinned)), cursorOf(c.Next(ctx, TestPartition, latest))
		}
		c.CloseCursor(TestPartition, latest)
		if held := c.HeldCursors(); len(held) != 1 || len(held[pinned.Node]) != 1 {
			t.Errorf("node %s renews %v, want only %v", reader.ID, held, pinned)
		}
		c.RenewCursorsAt(time.Now().Add(2 * c.Config().CursorAge))
		time.Sleep(idle + 2*time.Second)
		if _, err := c.Next(ctx, TestPartition, pinned); err == nil {
			t.Errorf("node %s has renewed a cursor beyond its age limit", reader.ID)
		}
	}
}
