package datadir

import (
	"context"
	"fmt"
	"log/slog"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	diskCheckInterval = 2 * time.Second
	// The disk is almost full below lowDiskPercent of free space, and stays so until it has recoveredDiskPercent. The gap
	// keeps compactions, which use space temporarily, from causing a stream of messages.
	lowDiskPercent       = 10
	recoveredDiskPercent = 12
	diskWarningInterval  = time.Hour
)

// Space describes a file system, in bytes. Space that is reserved for root does not count as available.
type Space struct{ Size, Available int64 }

// Space measures the file system that holds the data directory.
func (d *Dir) Space() (Space, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(d.Path, &fs); err != nil {
		return Space{}, err
	}
	return Space{Size: int64(fs.Blocks) * int64(fs.Bsize), Available: int64(fs.Bavail) * int64(fs.Bsize)}, nil
}

// LastSpace returns the latest measurement of WatchSpace, without waiting for the disk. Its Size is 0 if it is unknown.
func (d *Dir) LastSpace() Space {
	if s := d.space.Load(); s != nil {
		return *s
	}
	return Space{}
}

// WatchSpace logs a warning before the file system of the data directory is full, until ctx ends.
func (d *Dir) WatchSpace(ctx context.Context, log *slog.Logger) {
	warnings := diskSpaceLog{log: log.With("dir", d.Path)}
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); pause = diskCheckInterval {
		if disk, err := d.Space(); err == nil {
			d.space.Store(&disk)
			warnings.observe(time.Now(), disk)
		}
	}
}

// diskSpaceLog warns when the disk becomes almost full. It repeats the warning after diskWarningInterval, and each time
// that the free space has halved.
type diskSpaceLog struct {
	log             *slog.Logger
	warnedAt        time.Time // zero while there is enough space
	warnedAvailable int64
}

func (l *diskSpaceLog) observe(now time.Time, disk Space) {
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
