package statistics

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// fixture is a cache without peers. Each sample finds 1,000 rows, whose values are all 7.
type fixture struct {
	*Cache
	t            *testing.T
	snap         *catalog.Snapshot
	duringSample func()
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, snap: new(catalog.Snapshot), duringSample: func() {}}
	f.snap.Cluster.Version = format.Version
	f.Cache = NewCache(Config{
		Dir: t.TempDir(), Catalog: func() *catalog.Snapshot { return f.snap }, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		Sample: func(_ context.Context, table *catalog.Table, _ bool) (*Table, error) {
			f.duringSample()
			row := slices.Repeat([]datum.Datum{datum.NewInt(7)}, len(table.Columns))
			return Compute(Sample{Rows: slices.Repeat([][]datum.Datum{row}, 1000), Whole: true}, len(row), func() error { return nil })
		},
	})
	t.Cleanup(f.Close)
	return f
}

func (f *fixture) create(oid object.OID) *catalog.Table {
	table := &catalog.Table{OID: oid, ID: object.TableID(oid), Version: 1, Columns: []catalog.Column{{Name: "a", Type: datum.Int4}, {Name: "b", Type: datum.Int4}}}
	f.snap.PutTable(table)
	return table
}

// nextVersion returns a changed copy of a descriptor.
func nextVersion(table *catalog.Table, change func(*catalog.Table)) *catalog.Table {
	next := *table
	next.Version++
	next.Columns = slices.Clone(table.Columns)
	change(&next)
	return &next
}

func (f *fixture) analyze(table *catalog.Table) {
	f.t.Helper()
	if err := f.Refresh(f.t.Context(), table, false); err != nil || f.Peek(table) == nil {
		f.t.Fatalf("table %d has no statistics: %v", table.OID, err)
	}
}

func requireRegion(t *catalog.Table) { t.Rules.Require = map[string]string{"region": "eu"} }

func TestRegionalStatisticsAreNotSaved(t *testing.T) {
	f := newFixture(t)
	f.analyze(f.create(1))
	f.analyze(f.create(2))
	late := nextVersion(f.create(3), requireRegion) // the catalog does not have it yet
	f.analyze(late)
	if got := f.files.list(); !slices.Equal(got, []object.OID{1, 2}) {
		t.Errorf("tables %v have files", got)
	}
	regional := nextVersion(f.snap.TableByOID(2), requireRegion)
	f.snap.PutTable(regional)
	f.snap.PutTable(late)
	f.Purge()
	if got := f.files.list(); !slices.Equal(got, []object.OID{1}) || f.Peek(regional) == nil {
		t.Errorf("after the purge, tables %v have files, and table 2 has the statistics %v", got, f.Peek(regional))
	}
}

func TestSchemaChanges(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*catalog.Table)
		values int // the columns whose values remain in the file
		due    bool
	}{
		{"rename", func(t *catalog.Table) { t.Columns[1].Name = "c" }, 2, false},
		{"drop column", func(t *catalog.Table) { t.Columns[1].Dropped = true }, 1, false},
		{"add column", func(t *catalog.Table) { t.Columns = append(t.Columns, catalog.Column{Name: "c", Type: datum.Int4}) }, 2, true},
		{"change type", func(t *catalog.Table) { t.ID, t.Rewrites, t.Columns[1].Type = 2, 1, datum.Text }, 1, true},
		{"rewrite", func(t *catalog.Table) { t.ID, t.Rewrites = 2, 1 }, 2, true},
		{"truncate", func(t *catalog.Table) { t.ID = 2 }, 0, false},
	} {
		f := newFixture(t)
		table := f.create(1)
		f.analyze(table)
		f.snap.PutTable(nextVersion(table, c.change))
		dueBefore := len(f.Due(t.Context())) > 0
		f.Purge()
		values := 0
		if s := f.files.read(1); s != nil {
			for i, column := range s.Columns {
				if len(column.Common) > 0 || !s.Rows[0][i].IsNull() {
					values++
				}
			}
		}
		if due := len(f.Due(t.Context())) > 0; values != c.values || due != c.due || dueBefore != c.due {
			t.Errorf("%s: %d columns have values, want %d; due is %t and then %t, want %t", c.name, values, c.values, dueBefore, due, c.due)
		}
	}
}

func TestChangesDuringSampleStayCounted(t *testing.T) {
	f := newFixture(t)
	table := f.create(1)
	f.CountChanges(1, 5000)
	f.duringSample = func() { f.CountChanges(1, 150) }
	f.analyze(table)
	if got := f.Changes(t.Context())[1].Changes; got != 150 || len(f.Due(t.Context())) != 0 {
		t.Errorf("%d changes remain, want 150, which are too few for a renewal", got)
	}
	f.CountChanges(1, 1)
	if len(f.Due(t.Context())) != 1 {
		t.Error("the table is not due after 151 changes")
	}
}

func TestEvictedStatisticsAreReadAgain(t *testing.T) {
	f := newFixture(t)
	first := f.create(1)
	f.analyze(first)
	version := f.Version()
	large := f.create(2)
	f.install(2, &Table{ID: 2, Schema: 1, Columns: make([]Column, 2), Bytes: maxStatisticsBytes}, true)
	if f.tables[1].full != nil || f.Summary(first).Count != 1000 {
		t.Fatal("the first table should have only a summary")
	}
	if s := f.Peek(first); s == nil || len(s.Rows) != 1000 || f.bytes != s.Bytes {
		t.Errorf("the rows were not read again, or the cache has kept too much: %d bytes", f.bytes)
	}
	if f.ChangedSince(version, first) || !f.ChangedSince(version, first, large) {
		t.Error("only the plans of the second table should be outdated")
	}
}
