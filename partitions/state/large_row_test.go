package state

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// largeText is a value of 4 MiB.
var largeText = strings.Repeat("a long text. ", 4<<20/13)

// Applying a log entry blocks all other commands, so creating a large row must not copy it. The batch refers
// directly to the bytes of the log entry.
func TestLargeRowsAreNotCopied(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	f.build(staticTable, indexN)
	f.write(create(staticTable, 1, 0, 0)) // the first create looks up the table's last object
	w := create(staticTable, 7, 0, 0)
	w.Schema, w.Targets[0].Row = schemaVersion, rowOf(7, 5, largeText)
	encoded := command.AppendCommand(nil, f.command(w))
	batch := f.space.NewBatch()
	defer batch.Close()
	f.index++
	if _, err := f.m.Apply(replication.Entry{Index: f.index, Commands: [][]byte{encoded}}, batch); err != nil {
		t.Fatal(err)
	}
	encoded[len(encoded)/2] = '!' // shows up in the row only if it was not copied
	if err := batch.Commit(storage.NoSync); err != nil {
		t.Fatal(err)
	}
	f.m.Committed(f.index)
	text := func() string {
		rows := f.point(staticTable, 7, 0).Rows
		if len(rows) != 1 {
			t.Fatalf("%d rows", len(rows))
		}
		return values(t, rows)
	}
	was := text()
	if strings.Count(was, "!") != 1 {
		t.Error("the row was copied")
	}
	f.write(increment(staticTable, 7, 0))
	if now := text(); now != strings.Replace(was, "5", "6", 1) {
		t.Errorf("after an update of another column the row has %d bytes, want %d, or its content differs", len(now), len(was))
	}
	f.checkIndexes()
}

// An error's detail includes the columns that were not decoded.
func TestErrorDetailIncludesUndecodedColumns(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	w := create(staticTable, 7, 0, 0)
	w.Targets[0].Row = rowOf(7, 999, largeText)
	f.write(w)
	again := create(staticTable, 8, 0, 0)
	again.Targets[0].Row = rowOf(8, 1000, largeText)
	for _, w := range []*command.Write{increment(staticTable, 7, 0), again} {
		if r := f.write(w); r.Err == nil || r.Err.Code != "23514" || !strings.Contains(r.Err.Detail, "a long text") {
			t.Errorf("%+v", r.Err)
		}
	}
}

// A large row is read only if the command needs its contents, and not if it is just deleted or replaced.
func TestLargeRowsAreReadWhenNeeded(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	large := func(id, n int) *command.Write {
		w := create(staticTable, id, n, 0)
		w.Schema, w.Targets[0].Row = schemaVersion, rowOf(id, n, largeText)
		return w
	}
	with := func(w *command.Write, project expr.Expr) *command.Write {
		w.Schema = schemaVersion
		w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{project}})
		return w
	}
	sum := must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(1<<31-1), datum.Int4)))
	fails := remove(staticTable, 7, 0) // fails at the second object, whose n is 1
	fails.Targets = append(fails.Targets, remove(staticTable, 8, 0).Targets...)
	plus := increment(staticTable, 7, 0)
	plus.Schema = schemaVersion
	again := large(7, 3)
	again.Conflict, again.PushdownExpr = command.ConflictSkips, nil
	for _, c := range []struct {
		what   string
		bodies []command.Body
		read   bool
		left   string // column n of object 7 afterwards
	}{
		{"delete", []command.Body{with(remove(staticTable, 7, 0), columnN)}, false, ""},
		{"delete, with the text", []command.Body{with(remove(staticTable, 7, 0), expr.NewColumn(2, datum.Text, "s"))}, true, ""},
		{"replace", []command.Body{effects(tx(1), two[:1], puts(7, 4, 0))}, false, "4"},
		{"update", []command.Body{plus}, true, "1"},
		{"create again", []command.Body{again}, false, "0"},
		{"undone", []command.Body{with(fails, sum)}, false, "0"},
		{"undone, and updated", []command.Body{with(fails, sum), plus}, true, "1"},
		{"undone, and deleted", []command.Body{with(fails, sum), with(remove(staticTable, 7, 0), columnN)}, false, ""},
	} {
		for mode := range 4 {
			indexed, restarted := mode&1 > 0, mode&2 > 0
			f := newFixture(t, 1).allSlots(1)
			if indexed {
				f.build(staticTable, indexN)
			}
			f.do(large(7, 0))
			f.write(create(staticTable, 8, 1, 0))
			f.write(again) // looks the row up
			if restarted { // with an empty cache
				f.reopen()
			} else if r, found := f.m.Cache.GetUncommitted(idOf(staticTable, 7)); !found || r.OmittedBytes == 0 {
				t.Errorf("a written row uses %d bytes of memory, and %d more", len(r.Row), r.OmittedBytes)
			}
			var commands []*command.Command
			for _, b := range c.bodies {
				if b, ok := b.(*command.Prepare); ok {
					b.Part.Effects[0].Revision = f.revisionOf(staticTable, 7)
				}
				commands = append(commands, f.command(b))
			}
			f.entry(commands...)
			read := false
			for _, u := range f.m.applyCtx.undoObjects { // the records that the last command overwrote
				read = read || len(u.record.Row) >= storage.LargeValue
			}
			if read != c.read {
				t.Errorf("%s (indexed: %v, restarted: %v): the row was read: %v", c.what, indexed, restarted, read)
			}
			got := ""
			if rows := f.point(staticTable, 7, 0).Rows; len(rows) > 0 {
				got, _, _ = strings.Cut(strings.TrimPrefix(values(t, rows), "7,"), ",")
			}
			if got != c.left {
				t.Errorf("%s (indexed: %v, restarted: %v): n is %q", c.what, indexed, restarted, got)
			}
			bytes := int64(0)
			for _, id := range []object.ID{idOf(staticTable, 7), idOf(staticTable, 8)} {
				if r, found, err := (objects.Store{Reader: f.space}).Object(id); err != nil {
					t.Fatal(err)
				} else if found {
					bytes += r.Size(id)
				}
			}
			if size := f.m.Sizes()[staticTable].Bytes; size != bytes {
				t.Errorf("%s (indexed: %v, restarted: %v): the table has %d bytes, not %d", c.what, indexed, restarted, size, bytes)
			}
			f.checkIndexes()
		}
	}
}

// An update of any column decodes and rewrites a large row, so it is evaluated on the leader.
func TestLargeRowUpdatesAreEvaluatedOnLeader(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	large := create(staticTable, 7, 0, 0)
	large.Targets[0].Row = rowOf(7, 5, largeText)
	f.write(large)
	f.write(create(staticTable, 8, 0, 0))
	upsert := increment(staticTable, 7, 0)
	upsert.Kind, upsert.Conflict = command.Create, command.ConflictUpdates
	for _, c := range []struct {
		what string
		w    *command.Write
		want bool
	}{
		{"a large row", increment(staticTable, 7, 0), false},
		{"INSERT ... ON CONFLICT of it", upsert, false},
		{"a small row", increment(staticTable, 8, 0), true},
		{"a row that is not there", increment(staticTable, 9, 0), true},
		{"the large row as a whole", large, true},
		{"one that is deleted", &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Targets: large.Targets}, true},
		{"one that is deleted and returned", &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Targets: large.Targets,
			PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnN}})}, false},
	} {
		if got := f.m.HasBoundedCost(c.w); got != c.want {
			t.Errorf("%s: bounded is %v", c.what, got)
		}
	}
}
