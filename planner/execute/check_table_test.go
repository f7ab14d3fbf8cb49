package execute_test

import (
	"context"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// write sends a single-row write directly to the partition, bypassing all constraints.
func (f *fixture) write(kind command.WriteKind, t *catalog.Table, values ...datum.Datum) {
	f.t.Helper()
	id, err := plan.IDOf(t, values)
	if err != nil {
		f.t.Fatal(err)
	}
	w := &command.Write{Kind: kind, Table: t.ID, Schema: t.Version, Targets: []command.Target{{ID: id}}, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{})}
	if kind == command.Create {
		w.Targets[0].Row = datum.AppendRow(nil, values)
	}
	p := f.w.Catalog().Home(t, id).Partition
	if _, err := f.w.Execute(context.Background(), p, &command.InstallTable{Table: t}); err != nil {
		f.t.Fatal(err)
	}
	if r, err := f.w.Write(context.Background(), p, w); err != nil || r.Affected != 1 {
		f.t.Fatal(r, err)
	}
}

// TestCheckTable checks that CheckTable reports index entries without a row, rows without an index entry, and child
// rows without a parent.
func TestCheckTable(t *testing.T) { bubble.Test(t, testCheckTable) }

func testCheckTable(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE p (id int PRIMARY KEY, email text UNIQUE)")
	f.run("CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p, email text REFERENCES p (email))")
	f.run("INSERT INTO p SELECT g, 'a' || g FROM generate_series(1, 700) AS g")
	f.run("INSERT INTO c SELECT g, g, CASE WHEN g % 2 = 0 THEN 'a' || g END FROM generate_series(1, 700) AS g")
	table := func(name string) *catalog.Table {
		return f.w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: name})
	}
	parent, child := table("p"), table("c")
	check := func(t *testing.T, of *catalog.Table, want ...string) {
		t.Helper()
		got, err := f.x.CheckTable(context.Background(), of.OID, &f.s)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q %v, not %q", got, err, want)
		}
	}
	check(t, parent)
	check(t, child)
	entries := parent.EntryTable(&parent.Indexes[0])
	number, text := func(n int64) datum.Datum { return datum.NewInt(n) }, datum.NewText
	f.write(command.Delete, entries, text("a7"), number(7))
	f.write(command.Delete, entries, text("a8"), number(8))
	f.write(command.Create, entries, text("a8"), number(9))
	f.write(command.Delete, parent, number(11), text("a11"))
	check(t, parent,
		`row (id)=(7) has no entry in index "p_email_key"`,
		`row (id)=(8) has no entry in index "p_email_key": Key (email)=(a8) is that of another row`,
		`index "p_email_key" has an entry without its row: Key (email)=(a11)`,
		`index "p_email_key" has an entry without its row: Key (email)=(a8)`)
	check(t, child, `row (id)=(11) breaks foreign key "c_p_fkey": there is no such row in table "p"`)
}

func TestCheckTableFindsUnreachableRows(t *testing.T) {
	bubble.Test(t, testCheckTableFindsUnreachableRows)
}

func testCheckTableFindsUnreachableRows(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE lost (id int PRIMARY KEY) WITH (placement = 'chosen')")
	f.run("INSERT INTO lost SELECT generate_series(3, 700)")
	d := f.w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: "lost"})
	var targets []command.Target
	for n := range int64(2) {
		row := []datum.Datum{datum.NewInt(n + 1)}
		id, err := plan.IDOf(d, row)
		if err != nil {
			t.Fatal(err)
		}
		targets = append(targets, command.Target{ID: id, Version: object.LocationVersion(d.Version), Row: datum.AppendRow(nil, row)})
	}
	// Both rows are in partition 1. The first has no directory entry, and that of the second names partition 2.
	if _, err := f.w.Assign(t.Context(), []catalog.LocationAssignment{{ID: targets[1].ID, Partition: 2}}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.w.Execute(t.Context(), 1, &command.InstallTable{Table: d}); err != nil {
		t.Fatal(err)
	}
	w := &command.Write{Kind: command.Create, Table: d.ID, Schema: d.Version, Targets: targets, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{})}
	if r, err := f.w.Write(t.Context(), 1, w); err != nil || r.Affected != 2 {
		t.Fatal(r, err)
	}
	want := []string{"row (id)=(1) has no directory entry for partition 1", "row (id)=(2) has no directory entry for partition 1"}
	if got, err := f.x.CheckTable(t.Context(), d.OID, &f.s); err != nil || !slices.Equal(got, want) {
		t.Errorf("CheckTable returned %q, %v, want %q", got, err, want)
	}
}

func TestCheckTableFindsMisplacedFollower(t *testing.T) {
	bubble.Test(t, testCheckTableFindsMisplacedFollower)
}

func testCheckTableFindsMisplacedFollower(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE p (id int PRIMARY KEY, tenant int NOT NULL) WITH ('placement.group' = 'tenant')")
	f.run("CREATE TABLE c (id int PRIMARY KEY, p int NOT NULL REFERENCES p) WITH ('placement.follow' = 'c_p_fkey')")
	f.run("INSERT INTO p SELECT g, 10 * g FROM generate_series(1, 50) g")
	f.run("INSERT INTO c SELECT 100 * g, g FROM generate_series(1, 50) g")
	c := f.w.Catalog().TablesByName.Get(catalog.QualifiedName{Schema: catalog.PublicSchema, Name: "c"})
	row := []datum.Datum{datum.NewInt(100), datum.NewInt(2), datum.NewInt(10)} // a new parent, but the old placement group
	f.write(command.Delete, c, row...)
	f.write(command.Create, c, row...)
	want := []string{`row (id)=(100) is not in the placement group of its parent in table "p"`}
	if got, err := f.x.CheckTable(t.Context(), c.OID, &f.s); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
