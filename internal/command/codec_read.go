package command

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// Flag bits of an encoded Read. Only append new ones.
const (
	readReverse byte = 1 << iota
	readHome
	readLookup
	readCheckIndexes
	readLayout // Read.Layout follows
	readTrim   // Read.Trim follows
	readDescriptor
	readUnneeded // Read.Unneeded follows
)

// AppendRead encodes a Read. stop may be nil. If stop reports an error, the result is invalid.
func AppendRead(stop timeslice.Stopper, dst []byte, q *Read) []byte {
	dst = appendUint(dst, uint64(q.Table))
	dst = appendUint(dst, uint64(q.Schema))
	dst = appendTargets(dst, q.Targets)
	dst = appendSpans(dst, q.Spans)
	flags := flag(q.Reverse, readReverse) | flag(q.Home, readHome) | flag(q.Lookup != nil, readLookup) | flag(q.CheckIndexes, readCheckIndexes)
	flags |= flag(q.Layout != 0, readLayout) | flag(q.Trim != ReadTrim{}, readTrim) | flag(len(q.Descriptor) > 0, readDescriptor)
	dst = append(dst, flags|flag(q.Unneeded != UnneededRows{}, readUnneeded))
	if q.Unneeded != (UnneededRows{}) {
		dst = binary.AppendVarint(binary.AppendVarint(dst, q.Unneeded.Offset), q.Unneeded.AfterInSpan)
	}
	if len(q.Descriptor) > 0 {
		dst = wire.AppendBytes(dst, q.Descriptor)
	}
	if q.Layout != 0 {
		dst = appendUint(dst, uint64(q.Layout))
	}
	if q.Trim != (ReadTrim{}) {
		dst = appendUint(appendUint(dst, uint64(q.Trim.After)), uint64(q.Trim.Columns))
	}
	dst = wire.AppendBytes(dst, q.PushdownExpr)
	dst = appendContext(stop, dst, &q.Context)
	dst = binary.AppendVarint(dst, q.Limit)
	dst = binary.AppendVarint(dst, q.MaxStaleness)
	dst = appendUint(dst, uint64(max(q.ChunkBytes, 0)))
	if q.Lookup != nil {
		dst = appendLookup(dst, q.Lookup)
	}
	if !q.View.isZero() {
		dst = appendView(stop, dst, &q.View)
	}
	return dst
}

// DecodeRead is the inverse of AppendRead. The pushed-down expression in the result aliases b.
func DecodeRead(b []byte) (*Read, error) {
	r := newReader(b)
	q := &Read{
		Table:   object.TableID(r.Uvarint32()),
		Schema:  object.SchemaVersion(r.Uvarint()),
		Targets: r.targets(nil),
		Spans:   r.spans(),
	}
	flags := r.Byte()
	if flags&readUnneeded != 0 {
		q.Unneeded = UnneededRows{Offset: r.Varint(), AfterInSpan: r.Varint()}
		if q.Unneeded == (UnneededRows{}) {
			r.Reject("description of unneeded rows is empty")
		}
	}
	if flags&readDescriptor != 0 {
		if q.Descriptor = r.Bytes(); len(q.Descriptor) == 0 {
			r.Reject("descriptor is empty")
		}
	}
	if flags&readLayout != 0 {
		q.Layout = object.PartitionID(r.Uvarint32())
	}
	if flags&readTrim != 0 {
		q.Trim = ReadTrim{After: r.int(), Columns: r.int()}
	}
	q.Reverse, q.Home, q.CheckIndexes = flags&readReverse != 0, flags&readHome != 0, flags&readCheckIndexes != 0
	q.PushdownExpr = r.Bytes()
	q.Context = r.context(nil)
	q.Limit = r.Varint()
	q.MaxStaleness = r.Varint()
	q.ChunkBytes = r.int()
	if flags&readLookup != 0 {
		q.Lookup = r.lookup()
	}
	if r.Len() > 0 {
		r.view(&q.View)
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return q, nil
}

func appendLookup(dst []byte, l *IndexLookup) []byte {
	dst = appendSpans(appendUint(dst, uint64(l.Index)), l.Spans)
	dst = appendUint(dst, uint64(max(l.Order, 0)))
	dst = append(dst, flag(l.Reverse, lookupReverse)|flag(l.Nulls != "", lookupNulls)|flag(l.Exact, lookupExact)|flag(len(l.Terms) > 0, lookupTerms)|
		flag(len(l.Rivals) > 0, lookupRivals))
	if l.Nulls != "" {
		dst = wire.AppendBytes(dst, string(l.Nulls))
	}
	if len(l.Terms) > 0 {
		dst = appendTermLookups(dst, l.Terms)
	}
	if len(l.Rivals) > 0 {
		dst = appendSpans(dst, l.Rivals)
	}
	return dst
}

// Flag bits of an encoded IndexLookup. Only append new ones.
const (
	lookupReverse byte = 1 << iota
	lookupNulls
	lookupExact
	lookupTerms
	lookupRivals
)

func (r *reader) lookup() *IndexLookup {
	l := &IndexLookup{Index: object.OID(r.Uvarint32()), Spans: r.spans(), Order: r.int()}
	flags := r.Byte()
	l.Reverse, l.Exact = flags&lookupReverse != 0, flags&lookupExact != 0
	if flags&lookupNulls != 0 {
		l.Nulls = object.ID(r.Text())
	}
	if flags&lookupTerms != 0 {
		l.Terms = r.termLookups()
	}
	if flags&lookupRivals != 0 {
		l.Rivals = r.spans()
	}
	if flags > lookupReverse|lookupNulls|lookupExact|lookupTerms|lookupRivals {
		r.Reject("unknown index lookup flags")
	}
	return l
}

// AppendChunk encodes a ReadChunk.
func AppendChunk(dst []byte, c *ReadChunk) []byte {
	dst = appendReadStatus(dst, flag(c.Skipped != 0, responseSkipped), c.Rejection, c.Err, &c.Matches)
	if c.Skipped != 0 {
		dst = binary.AppendVarint(dst, c.Skipped)
	}
	dst = appendRows(dst, c.Rows)
	dst = wire.AppendUvarints(dst, c.Absent)
	dst = AppendCursor(dst, c.Cursor)
	dst = binary.AppendVarint(dst, c.Scanned)
	if c.Conflict == nil && len(c.Revisions) == 0 && c.Fingerprint == (Fingerprint{}) && c.StoppedAt == "" && c.Grant == (LockGrant{}) && c.Changes.Index == 0 {
		return dst
	}
	dst = appendConflict(dst, c.Conflict)
	dst = wire.AppendUvarints(dst, c.Revisions)
	dst = appendFingerprint(dst, c.Fingerprint)
	dst = appendSpans(appendChanges(appendGrant(wire.AppendBytes(dst, c.StoppedAt), c.Grant), &c.Changes), c.ScannedSpans)
	for _, u := range c.Used {
		dst = appendUsed(dst, u)
	}
	return dst
}

// DecodeChunk is the inverse of AppendChunk. Rows in the result alias b.
func DecodeChunk(b []byte) (*ReadChunk, error) {
	r := newReader(b)
	c := new(ReadChunk)
	flags := r.Byte()
	c.Rejection, c.Err, c.Matches = r.readStatus(flags &^ responseSkipped)
	if flags&responseSkipped != 0 {
		if c.Skipped = r.Varint(); c.Skipped == 0 {
			r.Reject("no rows were skipped")
		}
	}
	c.Rows = r.rows()
	c.Absent = r.indexes()
	c.Cursor = r.cursor()
	c.Scanned = r.Varint()
	if r.Len() > 0 {
		c.Conflict, c.Revisions, c.Fingerprint, c.StoppedAt = r.conflict(), r.revisions(), r.fingerprint(), object.ID(r.Text())
		c.Grant, c.Changes, c.ScannedSpans = r.grant(), r.changes(), r.spans()
		for r.Len() > 0 {
			c.Used = append(c.Used, r.used())
		}
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return c, nil
}

// AppendCursor encodes a cursor.
func AppendCursor(dst []byte, c Cursor) []byte {
	return appendUint(wire.AppendBytes(dst, c.Node), c.ID)
}

// DecodeCursor is the inverse of AppendCursor.
func DecodeCursor(b []byte) (Cursor, error) {
	r := newReader(b)
	c := r.cursor()
	return c, r.Done()
}

func (r *reader) cursor() Cursor {
	return Cursor{Node: object.NodeID(r.Text()), ID: r.Uvarint()}
}
