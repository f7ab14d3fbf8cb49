package stored

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/state/locks"
)

// AppendLocks encodes the locks that one command of a transaction has acquired.
func AppendLocks(dst []byte, objects []locks.Object, ranges []locks.Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(objects)))
	for _, o := range objects {
		dst = appendText(append(dst, byte(o.Mode)), o.ID)
	}
	dst = binary.AppendUvarint(dst, uint64(len(ranges)))
	for _, s := range ranges {
		dst = appendText(append(dst, byte(s.Mode)), s.Start)
		dst = appendText(dst, s.End)
	}
	return dst
}

// DecodeLocks decodes the output of AppendLocks.
func DecodeLocks(b []byte) (l locks.LockSet, err error) {
	if len(b) == 0 {
		return l, nil
	}
	c := Decoder{Rest: b}
	for n := c.Uint(); n > 0 && !c.Bad; n-- {
		mode := c.mode()
		l.Objects = append(l.Objects, locks.Object{ID: c.id(), Mode: mode})
	}
	for n := c.Uint(); n > 0 && !c.Bad; n-- {
		mode := c.mode()
		l.Ranges = append(l.Ranges, locks.Range{Span: command.Span{Start: c.id(), End: c.id()}, Mode: mode})
	}
	if c.Bad || len(c.Rest) > 0 {
		return l, Corrupt("locks")
	}
	l.Objects, l.Ranges = slices.Clip(l.Objects), slices.Clip(l.Ranges)
	return l, nil
}
