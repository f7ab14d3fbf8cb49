package snapshots

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// fakeNode has one partition, whose pinned state is number 7 on node a.
type fakeNode struct {
	unusedCatalog
	Partitions
	read command.SnapshotPin // of the latest read
}

type unusedCatalog = Catalog

func (*fakeNode) Refresh(context.Context) error { return nil }

func (*fakeNode) Catalog() *catalog.Snapshot {
	return &catalog.Snapshot{Partitions: []catalog.Partition{{ID: 1}}, Cluster: catalog.Cluster{Nodes: []catalog.Node{{Name: "a"}}}}
}

func (n *fakeNode) ReadPinned(_ context.Context, _ object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	n.read = r.View.Pin
	return new(command.ReadChunk), nil
}

type fakePin struct {
	routing.Snapshot
	closes atomic.Int32
}

func (p *fakePin) Close() { p.closes.Add(1) }

func (*fakePin) ViewOf(object.PartitionID) (command.StateView, bool) {
	return command.StateView{Pin: command.SnapshotPin{Node: "a", ID: 7}}, true
}

func TestExportLastsWhileAnotherNodeReadsIt(t *testing.T) { synctest.Test(t, testExportLasts) }

func testExportLasts(t *testing.T) {
	node, pin := new(fakeNode), new(fakePin)
	a, b := NewManager(0, nil, node, node), NewManager(0, nil, node, node)
	lease := func(_ context.Context, _ object.NodeID, id string) (*Handle, error) { return a.Lease(id), nil }
	id, end := a.Export(a.Wrap(pin), 0, "a")
	if _, err := b.Import(t.Context(), id, 1, lease); !pgerror.HasCode(err, pgerror.SerializationFailure) {
		t.Errorf("importing into another database: got %v, want 40001", err)
	}
	s, err := b.Import(t.Context(), id, 0, lease)
	if err != nil {
		t.Fatal(err)
	}
	end()
	time.Sleep(3 * leaseTime)
	if _, err := s.Read(t.Context(), 1, new(command.Read)); err != nil || node.read.ID != 7 || pin.closes.Load() != 0 {
		t.Errorf("after the export has ended: read pin %v with error %v after %d closes, want the open pin 7", node.read, err, pin.closes.Load())
	}
	s.Release()
	time.Sleep(2 * leaseTime)
	if pin.closes.Load() != 1 || len(a.exports) != 0 {
		t.Errorf("after the last lease: %d closes and %d exports, want 1 and 0", pin.closes.Load(), len(a.exports))
	}
}
