package changelist

import (
	"errors"
	"reflect"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func sampleHeader() *Header {
	root := &Root{Name: Name{OID: 20, Schema: "s", Table: "root"}, Height: 2, Columns: []int{1, 0}}
	return &Header{Tables: []object.OID{21, 22}, Sources: []Source{
		{Relation: Relation{Name: Name{OID: 21, Schema: "public", Table: "t"}, Memberships: []Membership{
			{Publication: "p", Events: catalog.InsertEvent | catalog.TruncateEvent, Columns: []int{0, 1}, Root: root},
			{Publication: "q", Events: catalog.UpdateEvent, Columns: []int{0}},
		}}},
		{Relation: Relation{Name: Name{OID: 22}}, Withdrawn: true},
	}}
}

var (
	sampleChange     = &Entry{Source: 1, Step: 300, Old: []byte("old"), New: []byte("new")}
	sampleTruncation = &Entry{Truncation: &Truncation{Sources: []int{0, 1}, Tables: []object.OID{20, 21}, Cascade: true, RestartIdentity: true}}
)

// pack returns the pieces of some encodings, which go to the partitions 1 and 2 in turn.
func pack(t testing.TB, encodings ...[]byte) map[object.PartitionID][][]byte {
	pieces := make(map[object.PartitionID][][]byte)
	w := NewWriter("n1/2/3", func(p object.PartitionID, piece []byte) error {
		pieces[p] = append(pieces[p], piece)
		return nil
	})
	for seq, b := range encodings {
		if err := w.Add(object.PartitionID(1+seq%2), uint64(seq), b); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	return pieces
}

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "change-list")
	formattest.Skip(g, func(s *Source) []any { return []any{&s.Table} }) // its format belongs to package catalog
	formattest.Binary(g, "header", sampleHeader(), formattest.Appender(AppendHeader), DecodeHeader)
	formattest.Binary(g, "change of a row", sampleChange, formattest.Appender(AppendEntry), DecodeEntry)
	formattest.Binary(g, "truncation", sampleTruncation, formattest.Appender(AppendEntry), DecodeEntry)
	withValues := *sampleChange
	withValues.Values = []IndexValue{{Index: 30, Releases: true, ID: "entry"}}
	formattest.Binary(g, "change with index values", &withValues, formattest.Appender(AppendEntry), DecodeEntry)
	piece := pack(t, []byte("header"), []byte("elsewhere"), []byte("entry"))[1][0]
	g.Bytes("piece", piece)
	g.Bytes("row of a piece", catalog.Message{Piece: true, Content: string(piece)}.Row())
	g.Bytes("id of a piece", []byte(catalog.MessageIDIn(7, 16400, []byte("key"))))
}

func TestHeaderKeepsDescriptor(t *testing.T) {
	h := sampleHeader()
	h.Sources[0].Table = &catalog.Table{ID: 21, OID: 21, Name: "t", Columns: []catalog.Column{{Name: "id", Type: datum.Int4}}, PrimaryKey: []int{0}}
	if got, err := DecodeHeader(AppendHeader(nil, h)); err != nil || !reflect.DeepEqual(got, h) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, h)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(AppendHeader(nil, sampleHeader()))
	f.Add(AppendEntry(nil, sampleChange))
	f.Add(AppendEntry(nil, sampleTruncation))
	f.Add(pack(f, []byte("header"))[1][0])
	f.Fuzz(func(t *testing.T, b []byte) {
		_, header := DecodeHeader(b)
		_, entry := DecodeEntry(b)
		for _, err := range []error{header, entry, EachFragment(b, func(Fragment) error { return nil })} {
			if err != nil && !errors.Is(err, ErrMalformed) {
				t.Errorf("got %v, want ErrMalformed", err)
			}
		}
	})
}
