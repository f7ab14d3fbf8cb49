package rwset

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func at(p object.PartitionID, v object.LocationVersion) Place {
	return Place{Location: object.Location{Partition: p, Version: v}}
}

func id(n int) object.ID { return object.NewID(7, fmt.Appendf(nil, "%03d", n)) }

func newReadWriteSet() *ReadWriteSet {
	f := New(1 << 20)
	f.UseTable(&catalog.Table{ID: 7, Version: 3, Name: "t"})
	return f
}

func all() []command.Span { return []command.Span{{Start: id(0), End: id(999)}} }

// TestReadTwice checks that a second read of an object is a conflict if it sees a different revision.
func TestReadTwice(t *testing.T) {
	f := newReadWriteSet()
	if !f.Read(id(1), at(1, 5), 10, command.UsedColumns{}) || !f.Read(id(1), at(2, 9), 10, command.UsedColumns{}) || f.Read(id(1), at(2, 9), 11, command.UsedColumns{}) {
		t.Error("wrong result for a changed object")
	}
	if o := f.Object(id(1)); o.Partition != 2 || o.Version != 9 {
		t.Errorf("the recorded location is %v", o.Location)
	}
	f.Read(id(1), at(1, 5), 10, command.UsedColumns{}) // an older location is ignored
	if o := f.Object(id(1)); o.Partition != 2 {
		t.Errorf("the recorded location is %v", o.Location)
	}
	if f.CanUseTable(&catalog.Table{ID: 7, Version: 4}, catalog.ReadAccess) || f.UseTable(&catalog.Table{ID: 7, Version: 4}) || !f.UseTable(&catalog.Table{ID: 8, Version: 1}) {
		t.Error("wrong result for changed tables")
	}
}

// TestReadOfAnotherColumn reads a second column of an object. If the object has changed in between, the read must
// fail unless the first column was validated against the same state.
func TestReadOfAnotherColumn(t *testing.T) {
	first, second := command.UsedColumns{Columns: datum.ColumnSet{1}, Sum: 7}, command.UsedColumns{Columns: datum.ColumnSet{2}, Sum: 8}
	for _, changed := range [][]object.ID{nil, {id(1)}} {
		f := newReadWriteSet()
		f.ChecksForRanges(context.Background(), 1, false)
		f.RecordChanges(1, &command.ChangeList{Index: 10})
		f.Read(id(1), at(1, 5), 10, first)
		f.ChecksForRanges(context.Background(), 1, false)
		f.RecordChanges(1, &command.ChangeList{Index: 11, Objects: changed})
		if f.Read(id(1), at(1, 5), 11, second) != (changed == nil) {
			t.Errorf("wrong result after changes to %v", changed)
		}
	}
}

// TestReadAgain checks that an object that is read again is validated by the same request, however large the read
// set is.
func TestReadAgain(t *testing.T) {
	f := newReadWriteSet()
	for n := range 2 * maxDirectChecksForScan {
		f.Read(id(n), at(1, 5), 10, command.UsedColumns{Columns: datum.ColumnSet{1}, Sum: 7})
	}
	f.ChecksForRanges(context.Background(), 1, false)
	f.RecordChanges(1, &command.ChangeList{Index: 10})
	part, since, _ := f.ChecksForObjects(context.Background(), 1, []command.Target{{ID: id(3)}, {ID: id(999)}})
	if part == nil || len(part.Effects) != 1 || part.Effects[0].ID != id(3) || since.Index != 10 {
		t.Fatalf("validated %+v, since %+v", part, since)
	}
	f.RecordChanges(1, &command.ChangeList{Index: 11, Objects: []object.ID{id(3)}})
	if !f.Read(id(3), at(1, 5), 11, command.UsedColumns{}) {
		t.Error("validated reads count as changed")
	}
}

func checks(f *ReadWriteSet, p object.PartitionID) *command.TransactionPart {
	part, _, _ := f.ChecksForObjects(context.Background(), p, nil)
	return part
}

// TestUpdateLocation checks that UpdateLocation ignores older locations, and that any location clears InDoubt.
func TestUpdateLocation(t *testing.T) {
	f := newReadWriteSet()
	f.Read(id(1), at(1, 5), 10, command.UsedColumns{})
	f.UpdateLocation(id(1), at(3, 4))
	if o := f.Object(id(1)); o.Partition != 1 {
		t.Error("an older location was accepted")
	}
	f.UpdateLocation(id(1), Place{})
	if o := f.Object(id(1)); !o.InDoubt || checks(f, 1) != nil {
		t.Error("an object in doubt should have no checks at its old location")
	}
	f.UpdateLocation(id(1), at(2, 5))
	if o := f.Object(id(1)); o.InDoubt || o.Partition != 2 || checks(f, 2) == nil {
		t.Errorf("it is at %+v", o.Place)
	}
	f.UpdateLocation(id(2), at(2, 5)) // not in the read/write set
}

// TestParts checks the reads and writes that are sent to each partition.
func TestParts(t *testing.T) {
	f := newReadWriteSet()
	for n, rev := range []object.Revision{10, 20, 0, 0} {
		f.Read(id(n), at(object.PartitionID(n%2+1), 0), rev, command.UsedColumns{})
	}
	f.Write(id(1), command.EffectPut, []byte("one"))
	f.Write(id(2), command.EffectPut, []byte("two"))
	f.Write(id(2), command.EffectDelete, nil) // created and deleted again
	f.Write(id(3), command.EffectPut, []byte("three"))
	f.AddRange(&TrackedRange{Partition: 2, ReadRange: command.ReadRange{Table: 7, Spans: all()}}, true)
	text := func(write bool) string {
		var b strings.Builder
		parts := f.Parts(f.Ranges())
		for _, o := range f.Objects() {
			parts.Add(o.Partition, o.Effect(command.Target{ID: o.ID, Version: o.Version}, write))
		}
		for _, s := range parts.Build() {
			fmt.Fprintf(&b, "p%d tables %v ranges %d:", s.Partition, s.Part.Tables, len(s.Part.Ranges))
			for _, e := range s.Part.Effects {
				fmt.Fprintf(&b, " %s kind %d rev %d row %q", e.ID.Key(), e.Kind, e.Revision, e.Row)
			}
			b.WriteString("\n")
		}
		return b.String()
	}
	want := `p1 tables [{7 3}] ranges 0: 000 kind 0 rev 10 row "" 002 kind 0 rev 0 row ""
p2 tables [{7 3}] ranges 1: 001 kind 1 rev 20 row "one" 003 kind 1 rev 0 row "three"
`
	if got := text(true); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := text(false); strings.Contains(got, "kind 1") {
		t.Errorf("a check writes:\n%s", got)
	}
}

// TestRepeatedRangeRead checks that a repeated range read is stored once and must have the same fingerprint.
func TestRepeatedRangeRead(t *testing.T) {
	f := newReadWriteSet()
	read := func(sum uint64, program string) bool {
		return f.AddRange(&TrackedRange{Partition: 1, ReadRange: command.ReadRange{Table: 7, Spans: all(), PushdownExpr: []byte(program),
			Fingerprint: command.Fingerprint{Count: 1, Sum: sum}}}, true)
	}
	for range 2 {
		if !read(1, "x") || !read(2, "y") || read(2, "x") || len(f.Ranges()) != 2 {
			t.Errorf("%d ranges", len(f.Ranges()))
		}
	}
}

// model is a reference implementation of the write set: a map, with a copy of the map for each savepoint.
type model struct {
	now    map[object.ID]string // "" means deleted
	points []struct {
		name string
		was  map[object.ID]string
	}
}

func (m *model) find(name string) int {
	for i := len(m.points) - 1; i >= 0; i-- {
		if m.points[i].name == name {
			return i
		}
	}
	return -1
}

func (m *model) copied() map[object.ID]string {
	c := make(map[object.ID]string)
	for k, v := range m.now {
		c[k] = v
	}
	return c
}

// TestSavepointsAgainstModel performs random writes and savepoint operations, and compares the buffered writes with
// the model.
func TestSavepointsAgainstModel(t *testing.T) {
	for seed := range uint64(50) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		f, m := newReadWriteSet(), &model{now: make(map[object.ID]string)}
		for n := range 20 {
			f.Read(id(n), at(object.PartitionID(n%3+1), 0), object.Revision(n%4), command.UsedColumns{})
		}
		clean := f.bytes
		for step := range 300 {
			name := string(rune('a' + rnd.IntN(3)))
			switch rnd.IntN(8) {
			case 0:
				f.Savepoint(name)
				m.points = append(m.points, struct {
					name string
					was  map[object.ID]string
				}{name, m.copied()})
			case 1:
				i := m.find(name)
				if f.RollbackTo(name) != (i >= 0) {
					t.Fatalf("seed %d, step %d: wrong result for savepoint %s", seed, step, name)
				}
				if i >= 0 {
					m.now = m.points[i].was
					m.points[i].was = m.copied()
					m.points = m.points[:i+1]
				}
			case 2:
				i := m.find(name)
				if f.Release(name) != (i >= 0) {
					t.Fatalf("seed %d, step %d: wrong result for savepoint %s", seed, step, name)
				}
				if i >= 0 {
					m.points = m.points[:i]
				}
			case 3:
				n := rnd.IntN(20)
				f.Write(id(n), command.EffectDelete, nil)
				m.now[id(n)] = ""
			default:
				n, row := rnd.IntN(20), fmt.Sprintf("row %d", step)
				f.Write(id(n), command.EffectPut, []byte(row))
				m.now[id(n)] = row
			}
			compare(t, f, m, fmt.Sprintf("seed %d, step %d", seed, step))
		}
		// The byte count must cover exactly the retained reads and writes.
		for f.Savepoints() > 0 {
			f.Release(f.savepoints[0].name)
		}
		rows := int64(0)
		for _, row := range m.now {
			rows += int64(len(row))
		}
		if f.bytes != clean+rows {
			t.Errorf("seed %d: %d bytes are counted, not %d", seed, f.bytes, clean+rows)
		}
	}
}

func compare(t *testing.T, f *ReadWriteSet, m *model, when string) {
	t.Helper()
	if f.Writes() != len(m.now) {
		t.Fatalf("%s: %d writes, not %d", when, f.Writes(), len(m.now))
	}
	for p := object.PartitionID(1); p <= 3; p++ {
		var view command.StateView
		overlay, _ := f.OverlayFor(context.Background(), &catalog.Table{ID: 7}, &command.Read{Spans: all(), Limit: -1})
		_ = overlay.Fill(context.Background(), &view, p, p == 0, 1)
		over := view.Overlay
		if len(over) != len(m.now) || !slices.IsSortedFunc(over, func(a, b command.OverlayObject) int { return strings.Compare(string(a.ID), string(b.ID)) }) {
			t.Fatalf("%s: overlay of %d, not %d", when, len(over), len(m.now))
		}
		for _, o := range over {
			want := m.now[o.ID]
			if f.Object(o.ID).Partition != p {
				want = ""
			}
			if string(o.Row) != want {
				t.Fatalf("%s: partition %d is shown %q as %q", when, p, o.Row, want)
			}
		}
	}
}

// Parameters retained by range reads count toward the transaction's memory until the ranges are discarded.
// Parameters shared by several ranges count once.
func TestRangeParametersAreCharged(t *testing.T) {
	const size = 1 << 20
	f := newReadWriteSet()
	mark := f.Mark()
	for range 3 {
		params := []datum.Datum{datum.NewText(strings.Repeat("x", size))}
		for p := range object.PartitionID(4) {
			r := &TrackedRange{Partition: p + 1}
			r.Context.Params = params
			f.AddRange(r, true)
		}
	}
	if n := f.Bytes() / size; n != 3 {
		t.Errorf("%d parameters are counted", n)
	}
	if f.Forget(mark); f.Bytes() >= size {
		t.Errorf("%d bytes are left", f.Bytes())
	}
}
