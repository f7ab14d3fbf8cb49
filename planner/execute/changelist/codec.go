package changelist

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// ErrMalformed is wrapped by the errors of the decoders.
var ErrMalformed = errors.New("changelist: malformed change list")

// Header precedes the entries of a list.
type Header struct {
	Sources []Source
	// Tables lists the tables whose changes are in the list, even if it has none. It is empty unless the transaction has changed
	// the catalog.
	Tables []object.OID
}

// Source is a table as of some writes.
type Source struct {
	Relation
	// Table is nil unless the transaction has changed the catalog. The catalog of the commit then describes the rows.
	Table *catalog.Table
	// Withdrawn means that the transaction itself had removed the table from a publication.
	Withdrawn bool
}

// Entry is the change of a row, or a TRUNCATE.
type Entry struct {
	Source int // an index into Header.Sources
	// Step is the Seq of the first of a statement's consecutive changes to the table. Each row has at most one change in a step.
	// Constraints hold between steps, but not within them.
	Step uint64
	// Old and New are encoded by datum.AppendRow. The row that the change lacks is empty. Old may have NULLs outside
	// Relation.OldColumns.
	Old, New []byte
	Values   []IndexValue
	// If Truncation is not nil, the other fields are zero.
	Truncation *Truncation
}

// IndexValue is a value that a change takes or releases in a unique index. An entry has only those of the indexes that
// call user-defined functions, which a stream cannot evaluate.
type IndexValue struct {
	Index    object.OID
	Releases bool
	ID       object.ID // of the bare index entry
}

// Truncation is a TRUNCATE.
type Truncation struct {
	Sources                  []int
	Tables                   []object.OID // all truncated tables, including divided ones
	Cascade, RestartIdentity bool
}

// AppendHeader appends the encoding of h.
func AppendHeader(dst []byte, h *Header) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(h.Sources)))
	for i := range h.Sources {
		dst = AppendSource(dst, &h.Sources[i])
	}
	return wire.AppendUvarints(dst, h.Tables)
}

// AppendSource appends the encoding of s, which is part of that of its header.
func AppendSource(dst []byte, s *Source) []byte {
	dst = binary.AppendUvarint(appendName(dst, s.Name), uint64(len(s.Memberships)))
	for _, m := range s.Memberships {
		dst = append(wire.AppendBytes(dst, m.Publication), byte(m.Events))
		dst = wire.AppendBool(wire.AppendUvarints(dst, m.Columns), m.Root != nil)
		if m.Root != nil {
			dst = binary.AppendUvarint(appendName(dst, m.Root.Name), uint64(m.Root.Height))
			dst = wire.AppendUvarints(dst, m.Root.Columns)
		}
	}
	dst = wire.AppendBool(wire.AppendBool(dst, s.Withdrawn), s.Table != nil)
	if s.Table != nil {
		dst = command.AppendTable(dst, s.Table)
	}
	return dst
}

func appendName(dst []byte, n Name) []byte {
	return wire.AppendBytes(wire.AppendBytes(binary.AppendUvarint(dst, uint64(n.OID)), n.Schema), n.Table)
}

// DecodeHeader is the inverse of AppendHeader.
func DecodeHeader(b []byte) (*Header, error) {
	r, h := wire.NewReader(b, ErrMalformed), &Header{}
	for range r.Count(1) {
		h.Sources = append(h.Sources, readSource(&r))
	}
	h.Tables = readNumbers[object.OID](&r)
	return h, r.Done()
}

func readSource(r *wire.Reader) (s Source) {
	s.Name = readName(r)
	for range r.Count(1) {
		m := Membership{Publication: r.Text(), Events: catalog.TriggerEvents(r.Byte()), Columns: readNumbers[int](r)}
		if r.Bool() {
			m.Root = &Root{Name: readName(r), Height: int(r.UvarintAtMost(math.MaxInt32)), Columns: readNumbers[int](r)}
		}
		s.Memberships = append(s.Memberships, m)
	}
	s.Withdrawn = r.Bool()
	if r.Bool() {
		var err error
		if s.Table, err = command.DecodeTable(r.Bytes()); err != nil {
			r.Reject("table descriptor: " + err.Error())
		}
	}
	return s
}

func readName(r *wire.Reader) Name {
	return Name{OID: object.OID(r.Uvarint32()), Schema: r.Text(), Table: r.Text()}
}

func readNumbers[N ~int | ~uint32](r *wire.Reader) (list []N) {
	for range r.Count(1) {
		list = append(list, N(r.Uvarint32()))
	}
	return list
}

// The first byte of an entry. The values are stored.
const rowEntry, truncationEntry = 1, 2

// AppendEntry appends the encoding of e.
func AppendEntry(dst []byte, e *Entry) []byte {
	if t := e.Truncation; t != nil {
		dst = wire.AppendUvarints(wire.AppendUvarints(append(dst, truncationEntry), t.Sources), t.Tables)
		return wire.AppendBool(wire.AppendBool(dst, t.Cascade), t.RestartIdentity)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, rowEntry), uint64(e.Source)), e.Step)
	return appendValues(wire.AppendBytes(wire.AppendBytes(dst, e.Old), e.New), e.Values)
}

// appendValues appends the encoding of a list, which ends that of an entry. It is empty if the list is.
func appendValues(dst []byte, list []IndexValue) []byte {
	for _, v := range list {
		dst = wire.AppendBool(binary.AppendUvarint(dst, uint64(v.Index)), v.Releases)
		dst = wire.AppendBytes(dst, v.ID)
	}
	return dst
}

// DecodeEntry is the inverse of AppendEntry. The rows alias b.
func DecodeEntry(b []byte) (*Entry, error) {
	r, e := wire.NewReader(b, ErrMalformed), &Entry{}
	switch r.Byte() {
	case rowEntry:
		*e = Entry{Source: int(r.Uvarint32()), Step: r.Uvarint(), Old: r.Bytes(), New: r.Bytes()}
		if len(e.Old)+len(e.New) == 0 {
			r.Reject("change without a row")
		}
		for r.Err() == nil && r.Len() > 0 {
			e.Values = append(e.Values, IndexValue{Index: object.OID(r.Uvarint32()), Releases: r.Bool(), ID: object.ID(r.Text())})
		}
	case truncationEntry:
		e.Truncation = &Truncation{Sources: readNumbers[int](&r), Tables: readNumbers[object.OID](&r), Cascade: r.Bool(), RestartIdentity: r.Bool()}
	default:
		r.Reject("unknown kind of entry")
	}
	return e, r.Done()
}
