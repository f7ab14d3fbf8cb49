package txnblock

import (
	"context"
	"encoding/binary"
	"hash/maphash"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// rowSeed is the seed for all row checksums. It can be random because the checksums never leave the process.
var rowSeed = maphash.MakeSeed()

// RowChecksum is a checksum of the rows that a statement has returned to the client.
type RowChecksum struct {
	Sum     uint64
	Sorted  bool   // the order of the rows affects sum
	encoded []byte // reused buffer
}

// Add adds a row to the checksum.
func (c *RowChecksum) Add(ctx context.Context, row []datum.Datum) error {
	const prime, piece, long = 1099511628211, 64 << 10, 1 << 20
	sum := uint64(0)
	c.encoded = c.encoded[:0]
	for i := range row {
		if row[i].MemoryBytes() > long {
			one, err := hashLargeValue(ctx, row[i])
			if err != nil {
				return err
			}
			c.encoded = binary.LittleEndian.AppendUint64(c.encoded, one)
			continue
		}
		c.encoded = datum.AppendDatum(c.encoded, row[i])
		if len(c.encoded) > piece { // a row may contain the same large value many times
			sum = (sum + maphash.Bytes(rowSeed, c.encoded)) * prime
			c.encoded = c.encoded[:0]
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	if c.Sorted {
		c.Sum *= prime
	}
	c.Sum += sum + maphash.Bytes(rowSeed, c.encoded)
	return nil
}

// hashLargeValue hashes a large value. It uses timeslice.RunDetached so that the caller remains cancelable.
func hashLargeValue(ctx context.Context, v datum.Datum) (uint64, error) {
	sum, err := timeslice.RunDetached(ctx, func() (uint64, error) { return maphash.Bytes(rowSeed, datum.AppendDatum(nil, v)), nil })
	if err != nil {
		return 0, context.Cause(ctx)
	}
	return sum, nil
}
