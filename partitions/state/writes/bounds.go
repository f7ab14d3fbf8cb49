package writes

import "github.com/ssmr/ssmr/internal/object"

// Bounds of a single Write. They are part of the meaning of logs: a change of one needs a new kind of command.
const (
	// A Write over spans ends, with Result.Rest, when it has changed so many
	// objects or bytes, has looked at so many, or returns so many bytes.
	MaxSpanChanges      = 16384
	maxSpanChangedBytes = 8 << 20
	maxSpanScanned      = 65536
	maxSpanScannedBytes = 32 << 20
	MaxSpanReturned     = 1 << 20
	// maxReturned bounds what RETURNING of a Write with targets gives.
	maxReturned = 32 << 20
)

// Bounds of a step beside the log.
const (
	// A Write over spans ends there when it has changed so many objects or bytes.
	maxChangesBeside      = 4096
	maxChangedBytesBeside = 1 << 20
)

// Spending is what the Writes of one command have used of their bounds.
type Spending struct {
	scanned      int // objects
	scannedBytes int
	changed      int // objects
	bytes        int // of rows changed
	KeyBytes     int // of the entries that these have and had in indexes, at most; beside the log only
	returned     int // bytes of RETURNING
	// Beside says that it is beside the log, where a Write over spans goes on in as many steps as
	// it takes, and keeps little in each.
	Beside bool
}

// full reports whether a Write over spans has to stop.
func (s *Spending) full() bool {
	if s.Beside && (s.changed >= maxChangesBeside || s.bytes+s.KeyBytes >= maxChangedBytesBeside) {
		return true
	}
	return s.scanned >= maxSpanScanned || s.scannedBytes >= maxSpanScannedBytes || s.changed >= MaxSpanChanges ||
		s.bytes >= maxSpanChangedBytes || s.returned >= MaxSpanReturned
}

// count counts a row that was changed, of which replaced bytes were there before.
func (o *Writing) count(id object.ID, bytes, replaced int) {
	o.Result.Affected++
	o.Spent.changed++
	o.Spent.bytes += bytes
	if o.Spent.Beside {
		o.Spent.KeyBytes += o.Table.KeyBytes(max(bytes, replaced)) + len(o.Table.Indexes)*len(id)
	}
}
