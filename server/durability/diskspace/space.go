package diskspace

import (
	"fmt"
	"log/slog"
	"syscall"
	"time"
)

const (
	// The disk is almost full below lowDiskPercent of free space beyond the reserve, and stays so until it has
	// recoveredDiskPercent. The gap keeps compactions, which use space temporarily, from causing a stream of messages.
	lowDiskPercent       = 10
	recoveredDiskPercent = 12
	diskWarningInterval  = time.Hour
)

// Space describes a file system, in bytes. Space that is reserved for root does not count as available. Size is 0 if it is unknown.
type Space struct{ Size, Available int64 }

// Measure measures the file system that holds path.
func Measure(path string) (Space, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(path, &fs); err != nil {
		return Space{}, err
	}
	return Space{Size: int64(fs.Blocks) * int64(fs.Bsize), Available: int64(fs.Bavail) * int64(fs.Bsize)}, nil
}

// defaultReserve returns a hundredth of a disk, but at least 512 MiB, or a quarter of a disk that is too small for that.
func defaultReserve(size int64) int64 { return max(size/100, min(512<<20, size/4)) }

// Level says what a node rejects for lack of space. Each level includes the ones before it. The values are sent to other nodes.
type Level int

// The levels, with the free space below which they begin.
const (
	Enough    Level = iota
	Low             // 5/4 of the reserve: temporary files and large state transfers, so that they cannot stop other clients' writes
	Full            // the reserve: writes that add or change rows
	Exhausted       // 1/4 of the reserve: all writes of rows
)

// Status is a measurement. Available includes the ballast.
type Status struct {
	Space
	Reserve int64
	Level   Level
}

// levelAfter returns the level of s. Leaving Full takes some more space than entering it, so that clients get steady answers.
func (s *Status) levelAfter(previous Level) Level {
	switch free := s.Available; {
	case s.Size <= 0, free >= s.Reserve+s.Reserve/4:
		return Enough
	case free < s.Reserve/4:
		return Exhausted
	case free < s.Reserve, previous >= Full && free < s.Reserve+s.Reserve/8:
		return Full
	}
	return Low
}

// diskSpaceLog warns when the disk becomes almost full. It repeats the warning after diskWarningInterval, and each time
// that the free space has halved.
type diskSpaceLog struct {
	log             *slog.Logger
	warnedAt        time.Time // zero while there is enough space
	warnedAvailable int64
}

func (l *diskSpaceLog) observe(now time.Time, disk Status) {
	if disk.Size <= 0 { // some network file systems report no size
		return
	}
	percent := 100 * float64(disk.Available-disk.Reserve) / float64(disk.Size)
	about := []any{"available", mebibytes(disk.Available), "reserve", mebibytes(disk.Reserve)}
	switch {
	case percent >= recoveredDiskPercent && !l.warnedAt.IsZero():
		l.log.Info("disk has enough free space again", about...)
		l.warnedAt = time.Time{}
	case percent >= lowDiskPercent:
	case now.Sub(l.warnedAt) >= diskWarningInterval || disk.Available < l.warnedAvailable/2:
		l.log.Warn("disk is almost full; writes will be rejected when only the reserve is left", about...)
		l.warnedAt, l.warnedAvailable = now, disk.Available
	}
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%dMiB", bytes>>20) }
