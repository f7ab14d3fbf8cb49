package server

import (
	"context"
	"fmt"
	"log/slog"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/server/metrics"
)

const (
	diskCheckInterval = 10 * time.Second
	// The disk is almost full below lowDiskPercent of free space, and stays so until it has recoveredDiskPercent. The gap
	// keeps compactions, which use space temporarily, from causing a stream of messages.
	lowDiskPercent       = 10
	recoveredDiskPercent = 12
	diskWarningInterval  = time.Hour
)

// diskSpace returns the size and the free space of the file system that holds path. Space that is reserved for root
// does not count as free.
func diskSpace(path string) (metrics.Disk, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(path, &fs); err != nil {
		return metrics.Disk{}, err
	}
	return metrics.Disk{Size: int64(fs.Blocks) * int64(fs.Bsize), Available: int64(fs.Bavail) * int64(fs.Bsize)}, nil
}

// watchDiskSpace logs a warning before the file system of the data directory is full.
func (n *Node) watchDiskSpace(context.Context) error {
	warnings := diskSpaceLog{log: n.log.With("dir", n.dir.path)}
	n.runUntilClosed("disk space watcher", func(ctx context.Context) {
		for {
			if disk, err := diskSpace(n.dir.path); err == nil {
				warnings.observe(time.Now(), disk)
			}
			if !backoff.Sleep(ctx, diskCheckInterval) {
				return
			}
		}
	})
	return nil
}

// diskSpaceLog warns when the disk becomes almost full. It repeats the warning after diskWarningInterval, and each time
// that the free space has halved.
type diskSpaceLog struct {
	log             *slog.Logger
	warnedAt        time.Time // zero while there is enough space
	warnedAvailable int64
}

func (l *diskSpaceLog) observe(now time.Time, disk metrics.Disk) {
	if disk.Size <= 0 { // some network file systems report no size
		return
	}
	percent := 100 * float64(disk.Available) / float64(disk.Size)
	about := []any{"available", fmt.Sprintf("%dMiB", disk.Available>>20), "percent", fmt.Sprintf("%.1f", percent)}
	switch {
	case percent >= recoveredDiskPercent && !l.warnedAt.IsZero():
		l.log.Info("disk has enough free space again", about...)
		l.warnedAt = time.Time{}
	case percent >= lowDiskPercent:
	case now.Sub(l.warnedAt) >= diskWarningInterval || disk.Available < l.warnedAvailable/2:
		l.log.Warn("disk is almost full; the node stops if it cannot write", about...)
		l.warnedAt, l.warnedAvailable = now, disk.Available
	}
}
