package stored

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
)

// AppendLocks encodes the locks that one command of a transaction has acquired.
func AppendLocks(dst []byte, objects []locks.Object, ranges []locks.Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(objects)))
	for _, o := range objects {
		dst = wire.AppendBytes(append(dst, byte(o.Mode)), o.ID)
	}
	dst = binary.AppendUvarint(dst, uint64(len(ranges)))
	for _, s := range ranges {
		dst = wire.AppendBytes(append(dst, byte(s.Mode)), s.Start)
		dst = wire.AppendBytes(dst, s.End)
	}
	return dst
}

// DecodeLocks decodes the output of AppendLocks.
func DecodeLocks(b []byte) (l locks.LockSet, err error) {
	if len(b) == 0 {
		return l, nil
	}
	c := wire.NewReader(b, storage.ErrCorrupt)
	for n := c.Uvarint(); n > 0 && c.Err() == nil; n-- {
		mode := readLockMode(&c)
		l.Objects = append(l.Objects, locks.Object{ID: object.ID(c.Bytes()), Mode: mode})
	}
	for n := c.Uvarint(); n > 0 && c.Err() == nil; n-- {
		mode := readLockMode(&c)
		l.Ranges = append(l.Ranges, locks.Range{Span: command.Span{Start: object.ID(c.Bytes()), End: object.ID(c.Bytes())}, Mode: mode})
	}
	if c.Done() != nil {
		return l, Corrupt("locks")
	}
	l.Objects, l.Ranges = slices.Clip(l.Objects), slices.Clip(l.Ranges)
	return l, nil
}

func readLockMode(r *wire.Reader) command.LockMode {
	m := command.LockMode(r.Byte())
	if m != command.LockShared && m != command.LockExclusive && m != command.LockBulkLoad && m != command.LockSparse {
		r.Reject("unknown lock mode")
	}
	return m
}
