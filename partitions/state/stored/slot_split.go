package stored

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// SlotSplit is the progress of a slot split at its source partition.
type SlotSplit struct {
	Version object.LocationVersion
	To      object.PartitionID
	Slots   catalog.SlotSet
	State   command.SplitState
	// Round 0 copies all rows. Each later round copies the rows that were written during the round before it.
	Round uint64
	// Cursor is the store key at which the round or the purge continues.
	Cursor string
	// Backlog and NextBacklog estimate the work of this round and the next one, in rows of 1 KiB. Backlog is 0 in round 0.
	Backlog, NextBacklog uint64
}

// Switched reports whether the source has given up the slots. s may be nil.
func (s *SlotSplit) Switched() bool { return s != nil && s.State >= command.SplitSwitched }

// AppendHidden appends the span that hides the rows of a table that the source has given up, if there can be any.
func (s *SlotSplit) AppendHidden(h objects.HiddenSpans, t *catalog.Table) objects.HiddenSpans {
	if !t.Placement.Static || t.ID.HoldsCopies() {
		return h
	}
	return append(h, objects.HiddenSpan{Span: command.TableSpan(t.ID), Only: &objects.SlotFilter{Table: t, Slots: &s.Slots}})
}

// AppendSlotSplit encodes s.
func AppendSlotSplit(dst []byte, s *SlotSplit) []byte {
	for _, n := range []uint64{uint64(s.Version), uint64(s.To), uint64(s.State), s.Round, s.Backlog, s.NextBacklog} {
		dst = binary.AppendUvarint(dst, n)
	}
	return AppendSlotSet(wire.AppendBytes(dst, s.Cursor), &s.Slots)
}

// ReadSlotSplit returns the slot split whose source is the partition, or nil.
func ReadSlotSplit(r storage.Reader) (*SlotSplit, error) {
	b, found, err := r.Get(nil, []byte{PrefixSplit})
	if err != nil || !found {
		return nil, err
	}
	d := wire.NewReader(b, storage.ErrCorrupt)
	s := &SlotSplit{
		Version: object.LocationVersion(d.Uvarint()), To: object.PartitionID(d.Uvarint32()), State: command.SplitState(d.Uvarint()),
		Round: d.Uvarint(), Backlog: d.Uvarint(), NextBacklog: d.Uvarint(), Cursor: d.Text(),
	}
	if !DecodeSlotSet(d.Rest(), &s.Slots) || d.Err() != nil {
		return nil, Corrupt("slot split")
	}
	return s, nil
}

// AppendSlotSet encodes s as a bitmap of fixed size.
func AppendSlotSet(dst []byte, s *catalog.SlotSet) []byte {
	for _, w := range s {
		dst = binary.BigEndian.AppendUint64(dst, w)
	}
	return dst
}

// DecodeSlotSet is the inverse of AppendSlotSet. It reports whether b has the right size.
func DecodeSlotSet(b []byte, s *catalog.SlotSet) bool {
	if len(b) != 8*len(s) {
		return false
	}
	for i := range s {
		s[i] = binary.BigEndian.Uint64(b[8*i:])
	}
	return true
}

// SplitChangeKey returns the key that makes a round of the slot split copy a row. id may be empty.
func SplitChangeKey(round uint64, id object.ID) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{PrefixSplitChanges}, round), id...)
}

// appendHiddenBySplit appends the spans that hide the rows that the partition has given up in a slot split.
func appendHiddenBySplit(h objects.HiddenSpans, r storage.Reader) (objects.HiddenSpans, error) {
	s, err := ReadSlotSplit(r)
	if !s.Switched() {
		return h, err
	}
	err = Scan(r, PrefixTables, func(_, value []byte) error {
		t, err := command.DecodeTable(value)
		if err == nil {
			h = s.AppendHidden(h, t)
		}
		return err
	})
	return h, err
}
