package server

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/server/durability/diskspace"
)

// A store keeps up to six write-ahead logs of the size of a memtable, so a memtable is at most this fraction of a small disk.
const (
	memtablesPerDisk = 64
	minMemtableBytes = 1 << 20
)

// watchDiskSpace starts to measure the disk, before the stores write to it.
func (n *Node) watchDiskSpace(ctx context.Context) error {
	measure := n.cfg.Env.DiskSpace
	if measure == nil {
		measure = func() (diskspace.Space, error) { return diskspace.Measure(n.dir.Path) }
	}
	disk := diskspace.NewMonitor(diskspace.Config{
		Measure: measure, Reserve: n.cfg.Storage.ReserveBytes, Ballast: n.dir.Ballast, Logger: n.log.With("dir", n.dir.Path),
	})
	if size := disk.Status().Size; size > 0 {
		n.cfg.Storage.MemtableBytes = min(n.cfg.Storage.MemtableBytes, max(size/memtablesPerDisk, minMemtableBytes))
	}
	n.stores.disk = disk
	context.AfterFunc(ctx, disk.StopWaiting) // after a failure, or a signal during startup
	n.life.run("disk space monitor", disk.Run)
	return nil
}

// handleFullDisks starts to tell the other nodes when this node's disk is full, and to free space then.
func (n *Node) handleFullDisks(context.Context) error {
	n.life.run("disk space announcer", n.stores.allDisks.Announce)
	n.life.run("disk space reclaimer", func(ctx context.Context) {
		n.stores.disk.Reclaim(ctx, raftLogs{n.replicas.host}, n.stores.state, n.stores.log)
	})
	return nil
}

// raftLogs truncates the Raft logs early. It keeps their trailing entries, because a state transfer needs far more space.
type raftLogs struct{ host *replication.Host }

func (l raftLogs) Reclaim(ctx context.Context, _ int64) (err error) {
	for _, g := range l.host.RaftGroups() {
		err = errors.Join(err, g.Compact(ctx))
	}
	return err
}

// checkSpace implements rpc.SpaceCheck.
func (n *Node) checkSpace(p object.PartitionID, grows bool) error {
	if !n.stores.allDisks.AnyFull() {
		return nil
	}
	group, _ := n.view.RaftGroupOf(p) // an unknown partition has no replicas
	return n.stores.allDisks.CheckWrite(group, n.view.Replicas(p), grows)
}

// spaceCheckedMover rejects a move to a full disk before it begins, because its later steps must not fail.
type spaceCheckedMover struct {
	mover move.Mover
	check rpc.SpaceCheck
}

func (m spaceCheckedMover) Move(ctx context.Context, request catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if err := m.check(request.To, true); err != nil {
		return nil, err
	}
	return m.mover.Move(ctx, request)
}
