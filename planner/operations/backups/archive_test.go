package backups

import (
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

func TestCatalogChanges(t *testing.T) {
	const temporary, staged, database = 20001, 20002, 20003
	table := func(id object.OID, schema object.OID, name string) *catalog.Table {
		columns := []catalog.Column{{Name: "id", Type: datum.Int4}, {Name: "note", Type: datum.Text}}
		return &catalog.Table{ID: object.TableID(id), OID: id, Schema: schema, Name: name, Columns: columns, PrimaryKey: []int{0}}
	}
	alter := func(change func(*catalog.Table)) func(*catalog.Snapshot) {
		return func(s *catalog.Snapshot) {
			d := *s.TableByOID(30000)
			d.Version, d.Columns = d.Version+1, slices.Clone(d.Columns)
			change(&d)
			s.PutTable(&d)
		}
	}
	const unarchived = "-"
	history := []*catalog.Snapshot{{Schemas: catalog.NewSchemaSet(catalog.Schema{ID: catalog.PublicSchema, Name: "public"})}}
	var changes []*catalogChange
	for _, step := range []struct {
		summary string
		change  func(*catalog.Snapshot)
	}{
		{"create table main.public.a", func(s *catalog.Snapshot) { s.PutTable(table(30000, catalog.PublicSchema, "a")) }},
		{unarchived, func(s *catalog.Snapshot) {
			s.Schemas.Put(catalog.Schema{ID: temporary, Name: catalog.TemporaryPrefix + "1"})
			s.PutTable(table(30001, temporary, "scratch"))
			s.PutEntry(&catalog.Entry{OID: 30001, Class: catalog.TableClass})
		}},
		{unarchived, alter(func(d *catalog.Table) { d.Fenced = true })},
		{"alter table main.public.a (drop column note)", alter(func(d *catalog.Table) { d.Fenced, d.Columns[1].Dropped = false, true })},
		{"truncate or rewrite table main.public.a", alter(func(d *catalog.Table) { d.ID = 30002 })},
		{"alter table main.public.a", alter(func(d *catalog.Table) { d.ID, d.Rewrites = 30002, d.Rewrites+1 })},
		{"", func(s *catalog.Snapshot) {
			s.Schemas.Put(catalog.Schema{ID: staged, Name: "public", Database: database})
			s.PutTable(table(30003, staged, "b"))
		}},
		{"create database copy", func(s *catalog.Snapshot) {
			s.PutDefinition(&catalog.Definition{OID: database, Class: catalog.DatabaseClass, Name: "copy"})
		}},
		{"drop table main.public.a", func(s *catalog.Snapshot) { s.RemoveTable(s.TableByOID(30000)) }},
	} {
		before := history[len(history)-1]
		after := new(*before)
		step.change(after)
		got, c := unarchived, diffCatalogs(before, after)
		if c != nil {
			got = c.summarize(before, after, "main")
			history, changes = append(history, after), append(changes, c)
		} else {
			history[len(history)-1] = after
		}
		if got != step.summary {
			t.Errorf("got the summary %q, want %q", got, step.summary)
		}
	}

	// A base may already have any number of the changes.
	want := newImage(history[len(history)-1], "main")
	for i, base := range history {
		snap := new(catalog.Snapshot)
		for _, c := range append([]*catalogChange{diffCatalogs(snap, base)}, changes...) {
			text, _ := json.Marshal(c)
			decoded, err := decodeCatalogChange(text)
			if err != nil {
				t.Fatal(err)
			}
			decoded.apply(snap)
		}
		if got := newImage(snap, "main"); !reflect.DeepEqual(got, want) {
			t.Errorf("from base %d: got %+v, want %+v", i, got, want)
		}
	}
}

func TestLastVersionWins(t *testing.T) {
	random := testrand.New(t)
	v := &rowVersions{sorter: extsort.New(nil, nil, 1<<20), filter: make([]byte, 64), seed: maphash.MakeSeed()}
	defer v.sorter.Close()
	type version struct {
		id  object.ID
		at  hlc.Timestamp
		row string // empty for a deletion
	}
	a, prefixed, b, other := object.NewID(1, []byte("a")), object.NewID(1, []byte("a\xff")), object.NewID(1, []byte("b")), object.NewID(2, []byte("a"))
	versions := []version{
		{a, 0, "old"}, {a, 8, ""}, {a, 256, "a"},
		{prefixed, 0, "prefixed"},
		{b, 0, "old"}, {b, 8, "old"}, {b, 16, ""},
		{other, 8, ""}, {other, 8, "relocated"},
	}
	random.Shuffle(len(versions), reflect.Swapper(versions))
	for _, x := range versions {
		var row []byte
		if err := v.add(t.Context(), x.id, x.at, 3, append(row, x.row...)); err != nil {
			t.Fatal(err)
		}
	}
	got := make(map[string]bool)
	err := v.drain(t.Context(), func(table object.TableID, p object.PartitionID, row []byte) error {
		got[fmt.Sprint(table, p, " ", string(row))] = true
		return nil
	})
	if rows, want := slices.Sorted(maps.Keys(got)), []string{"1 3 a", "1 3 prefixed", "2 3 relocated"}; err != nil || !slices.Equal(rows, want) {
		t.Errorf("got %q, %v; want %q", rows, err, want)
	}
}
