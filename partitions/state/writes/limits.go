package writes

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// Limits on a single Write. They affect the result of replaying the log, so changing one requires a new kind of
// command.
const (
	// The constants whose names start with MaxSpan or maxSpan limit the objects and bytes that a Write over spans
	// changes, scans and returns. When the Write reaches one of the limits, it stops and sets Result.Rest.
	MaxSpanChanges      = 16384
	maxSpanChangedBytes = 8 << 20
	maxSpanScanned      = 65536
	maxSpanScannedBytes = 32 << 20
	MaxSpanReturned     = 1 << 20
	// maxReturned limits the RETURNING output, in bytes, of a Write with targets.
	maxReturned = 32 << 20
)

// Limits on one step of a Write that is evaluated on the leader.
const (
	// A step of a Write over spans ends when it has changed this many objects or bytes.
	maxLeaderStepChanges = 4096
	maxLeaderStepBytes   = 1 << 20
)

// ResourceUsage tracks how much of their shared limits the Writes of one command have used.
type ResourceUsage struct {
	scanned      int // objects scanned
	scannedBytes int
	changed      int // objects changed
	bytes        int // total size of the changed rows
	KeyBytes     int // upper bound for the size of their index entries; only if OnLeader
	returned     int // bytes of RETURNING output
	// OnLeader is true if the Write is evaluated on the leader instead of the apply goroutine. A Write over spans
	// then runs in as many small steps as it needs.
	OnLeader bool
}

// limitReached reports whether a Write over spans must stop.
func (s *ResourceUsage) limitReached() bool {
	if s.OnLeader && (s.changed >= inject.Shrink(inject.LeaderEvaluation, maxLeaderStepChanges, 16) || s.bytes+s.KeyBytes >= maxLeaderStepBytes) {
		return true
	}
	return s.scanned >= maxSpanScanned || s.scannedBytes >= maxSpanScannedBytes || s.changed >= MaxSpanChanges ||
		s.bytes >= maxSpanChangedBytes || s.returned >= MaxSpanReturned
}

// countChange accounts for one changed row. replaced is the size of the row that it overwrote.
func (o *Executor) countChange(id object.ID, bytes, replaced int) {
	o.Result.Affected++
	o.Usage.changed++
	o.Usage.bytes += bytes
	if o.Usage.OnLeader {
		o.Usage.KeyBytes += o.Table.MaxIndexKeyBytes(max(bytes, replaced)) + len(o.Table.Indexes)*len(id)
	}
}
