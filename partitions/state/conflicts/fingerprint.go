package conflicts

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Fingerprint accumulates an order-independent hash of the objects that a range read has found. It affects the
// result of a Prepare, so it must be computed identically on every replica and in every release.
type Fingerprint struct {
	count int64
	sum   uint64
	Buf   []byte
}

func (f *Fingerprint) Add(id []byte, revision object.Revision) {
	f.Buf = append(f.Buf[:0], id...)
	f.Buf = binary.LittleEndian.AppendUint64(f.Buf, uint64(revision))
	f.count++
	f.sum += xxhash.Sum64(f.Buf)
}

// Merge adds the objects of another fingerprint.
func (f *Fingerprint) Merge(p command.Fingerprint) { f.count, f.sum = f.count+p.Count, f.sum+p.Sum }

// Summary returns the fingerprint in its wire form. index is the log index of the state that was read.
func (f *Fingerprint) Summary(index uint64) command.Fingerprint {
	return command.Fingerprint{Count: f.count, Sum: f.sum, Index: index}
}

// Equals reports whether the read that produced p found the same objects.
func (f *Fingerprint) Equals(p command.Fingerprint) bool { return f.count == p.Count && f.sum == p.Sum }
