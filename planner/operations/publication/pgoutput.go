package publication

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// This file encodes the messages of pgoutput. They are the same in versions 1 to 3, unless open or prepared transactions are sent.

// firstUserType is the OID from which a client needs a Type message.
const firstUserType = 10000

func appendUint32[T ~uint32 | ~int32 | ~int | ~uint64](dst []byte, n T) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(n))
}

func appendUint64[T ~uint64 | ~int64](dst []byte, n T) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(n))
}

func appendString(dst []byte, s string) []byte { return append(append(dst, s...), 0) }

func appendBegin(dst []byte, at hlc.Timestamp) []byte {
	const firstXID = 3 // PostgreSQL reserves the lower ones
	dst = appendUint64(appendUint64(append(dst, 'B'), at+commitOffset), datum.Micros(at.Time()))
	return appendUint32(dst, max(uint32(at/hlc.Tick), firstXID))
}

func appendCommit(dst []byte, at hlc.Timestamp) []byte {
	dst = appendUint64(appendUint64(append(dst, 'C', 0), at+commitOffset), End(at))
	return appendUint64(dst, datum.Micros(at.Time()))
}

// describe returns the Type messages and the Relation message that must precede the changes of r.
func describe(snap *catalog.Snapshot, r *relation) (messages []string) {
	t := r.table
	m := appendString(appendString(appendUint32([]byte{'R'}, r.sentAs.OID), r.sentAs.Schema), r.sentAs.Table)
	m = binary.BigEndian.AppendUint16(append(m, r.identity.Code()), uint16(len(r.columns)))
	for _, i := range r.columns {
		c, flags := &t.Columns[i], byte(0)
		if slices.Contains(r.key, i) {
			flags = 1
		}
		declared := c.DeclaredType()
		m = appendUint32(appendUint32(appendString(append(m, flags), c.Name), declared.OID), declared.Mod)
		if declared.OID >= firstUserType {
			schema, name := typeName(snap, c)
			messages = append(messages, string(appendString(appendString(appendUint32([]byte{'Y'}, declared.OID), schema), name)))
		}
	}
	return append(messages, string(m))
}

// typeName returns the name of a column's type, or of the base type for a domain. The schema is empty for pg_catalog.
func typeName(snap *catalog.Snapshot, c *catalog.Column) (schema, name string) {
	t := c.Type
	if c.Domain != nil && c.Domain.Array {
		t = c.Domain.Type()
	}
	d := snap.Type(t)
	switch {
	case d == nil:
		return "", t.Name()
	case t.IsArray():
		return snap.SchemaName(d.Schema), "_" + d.Name
	}
	return snap.SchemaName(d.Schema), d.Name
}

// truncation is the content of a Truncate message.
type truncation struct {
	relations                []*relation
	cascade, restartIdentity bool
}

// add lists a relation, unless another subtable has listed the same root.
func (t *truncation) add(r *relation) {
	if !slices.ContainsFunc(t.relations, func(other *relation) bool { return other.sentAs.OID == r.sentAs.OID }) {
		t.relations = append(t.relations, r)
	}
}

func appendTruncate(dst []byte, t *truncation) []byte {
	options := byte(0)
	if t.cascade {
		options |= 1
	}
	if t.restartIdentity {
		options |= 2
	}
	dst = append(appendUint32(append(dst, 'T'), len(t.relations)), options)
	for _, r := range t.relations {
		dst = appendUint32(dst, r.sentAs.OID)
	}
	return dst
}

func appendMessage(dst []byte, at LSN, m catalog.Message) []byte {
	flags := byte(0)
	if m.Transactional {
		flags = 1
	}
	return appendSized(appendString(appendUint64(append(dst, 'M', flags), at), m.Prefix), m.Content)
}

// rowEncoder encodes inserts, updates and deletes.
type rowEncoder struct {
	binary bool
	format *datum.Format
}

// appendChange appends the message for a change. before is nil for an insert, and after is nil for a delete.
func (e rowEncoder) appendChange(dst []byte, r *relation, before, after []datum.Datum) []byte {
	kind := byte('U')
	if before == nil {
		kind = 'I'
	} else if after == nil {
		kind = 'D'
	}
	dst = appendUint32(append(dst, kind), r.sentAs.OID)
	switch {
	case before == nil:
	case r.identity == catalog.FullIdentity:
		dst = e.appendTuple(dst, oldRow, r, before)
	case after == nil || !sameValues(before, after, r.key):
		dst = e.appendTuple(dst, oldKey, r, before)
	}
	if after != nil {
		dst = e.appendTuple(dst, newRow, r, after)
	}
	return dst
}

// The kinds of tuple.
const oldRow, oldKey, newRow byte = 'O', 'K', 'N'

func (e rowEncoder) appendTuple(dst []byte, kind byte, r *relation, row []datum.Datum) []byte {
	dst = binary.BigEndian.AppendUint16(append(dst, kind), uint16(len(r.columns)))
	for _, i := range r.columns {
		if row[i].IsNull() || kind == oldKey && !slices.Contains(r.key, i) {
			dst = append(dst, 'n')
			continue
		}
		start := len(dst) + 5
		t := r.table.Columns[i].Type
		if was, ok := r.previousType(row, i); ok && kind != newRow { // the subscriber may have either type
			dst = datum.AppendText(append(dst, 't', 0, 0, 0, 0), row[i], was, e.format)
		} else if e.binary {
			dst = datum.AppendBinary(append(dst, 'b', 0, 0, 0, 0), e.format.WithLabels(row[i], t), t)
		} else {
			dst = datum.AppendText(append(dst, 't', 0, 0, 0, 0), row[i], t, e.format)
		}
		binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	}
	return dst
}

// minBytes returns a lower bound on the size of the result of appendChange.
func (r *relation) minBytes(before, after []datum.Datum) (size int64) {
	for _, i := range r.columns {
		if after != nil {
			size += after[i].MinOutputBytesAs(r.table.Columns[i].Type)
		}
		if before != nil && r.identity == catalog.FullIdentity {
			size += before[i].MinOutputBytesAs(r.table.Columns[i].Type)
		}
	}
	return size
}
