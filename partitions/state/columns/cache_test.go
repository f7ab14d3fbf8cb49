package columns

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func id(table object.TableID, key string) object.ID { return object.NewID(table, []byte(key)) }

func chunk(table object.TableID, from, to string, rows int) *Chunk {
	v := new(datum.ColumnVector)
	for i := range rows {
		d := datum.NewInt(int64(i) << 16) // each value needs four bytes
		v.Append(&d)
	}
	v.Pack()
	return &Chunk{Start: id(table, from), End: id(table, to), Rows: rows, Columns: []*datum.ColumnVector{v, nil}}
}

// A chunk without keys stays cached until one of its objects changes. A table's columns are dropped when many objects change.
func TestInvalidation(t *testing.T) {
	c := New(1 << 20)
	changed := func(ids ...object.ID) func(uint64, int) ([]object.ID, bool) {
		return func(uint64, int) ([]object.ID, bool) { return ids, len(ids) < 3 }
	}
	if c.Read(1, 5, "desc", changed()) != nil {
		t.Fatal("columns were cached after a single read")
	}
	first := c.Read(1, 5, "desc", changed())
	if !first.Add(chunk(1, "a", "c", 10)) || !first.Add(chunk(1, "c", "e", 10)) {
		t.Fatal("the cache has no capacity")
	}
	later := c.Read(1, 6, "desc", changed(id(1, "cc")))
	if k, _ := later.At(id(1, "a")); k == nil {
		t.Error("an unchanged chunk was evicted")
	}
	if k, _ := later.At(id(1, "c")); k != nil {
		t.Error("a changed chunk is still cached")
	}
	first.Add(chunk(1, "c", "e", 10))
	if k, _ := c.Read(1, 6, "desc", changed()).At(id(1, "c")); k != nil {
		t.Error("a chunk of an earlier version is cached")
	}
	later.Add(chunk(1, "c", "e", 10))
	if k, _ := c.Read(1, 5, "desc", changed()).At(id(1, "c")); k != nil {
		t.Error("an earlier version was read from newer columns")
	}
	if c.Read(1, 7, "desc", changed(id(1, "a"), id(1, "b"), id(1, "c"))) != nil || c.bytes != 0 {
		t.Error("columns are still cached after many changes")
	}
	if c.Read(1, 7, "other", changed()) != nil {
		t.Error("columns are still cached after the table's columns changed")
	}
}

// The cache stays within its memory limit, and evicts tables that are no longer read.
func TestMemoryLimit(t *testing.T) {
	c := New(3000)
	none := func(uint64, int) ([]object.ID, bool) { return nil, true }
	read := func(table object.TableID) *TableScan {
		c.Read(table, 1, nil, none)
		return c.Read(table, 1, nil, none)
	}
	if !read(1).Add(chunk(1, "a", "b", 500)) {
		t.Fatal("the first table does not fit")
	}
	if read(2).Add(chunk(2, "a", "b", 500)) {
		t.Error("both tables fit")
	}
	for range idleReads {
		read(2)
	}
	if !read(2).Add(chunk(2, "a", "b", 500)) || c.tables[1] != nil {
		t.Error("the first table was not evicted")
	}
	if c.bytes > c.limit {
		t.Errorf("%d bytes", c.bytes)
	}
}

// After updates, inserts and deletes, a chunk with keys is patched. It reads only those objects.
func TestPatch(t *testing.T) {
	c, objects := New(1<<20), map[string]int64{"b": 1, "d": 2, "f": 3}
	k := &Chunk{Start: id(1, ""), End: id(2, ""), Rows: len(objects), Columns: []*datum.ColumnVector{{}, {}}}
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		k.Columns[0].Append(new(datum.NewInt(objects[key])))
		k.Columns[1].Append(new(datum.NewBytes([]byte(key))))
	}
	k.Columns[0].Pack()
	k.Columns[1].Pack()
	c.Read(1, 1, nil, nil)
	c.Read(1, 1, nil, nil).Add(k)
	for i, step := range []struct {
		changes map[string]int64 // 0 deletes the object
		want    string
	}{
		{map[string]int64{"d": 5}, "b=1 d=5 f=3 "},
		{map[string]int64{"a": 6, "b": 0, "c": 7, "e": 0, "g": 8, "h": 9}, "a=6 c=7 d=5 f=3 g=8 h=9 "},
		{map[string]int64{"a": 0, "c": 0, "d": 0, "f": 0, "g": 0, "h": 0}, ""},
		{map[string]int64{"z": 1}, "z=1 "},
	} {
		scan := c.Read(1, uint64(i+2), nil, func(uint64, int) (ids []object.ID, _ bool) {
			for key := range step.changes {
				ids = append(ids, id(1, key))
			}
			return ids, true
		})
		stale, _ := scan.At(id(1, ""))
		patched, err := stale.Patched(func(id object.ID) ([]datum.Datum, error) {
			if n, changed := step.changes[id.Key()]; !changed {
				t.Errorf("step %d: the unchanged object %q was read", i, id.Key())
			} else if n != 0 {
				return []datum.Datum{datum.NewInt(n), datum.Null}, nil
			}
			return nil, nil
		})
		if patched == nil || !scan.Add(patched) {
			t.Fatalf("step %d: the chunk was not patched: %v", i, err)
		}
		var got strings.Builder
		for row := range patched.Rows {
			var n, key datum.Datum
			patched.Columns[0].Load(row, &n)
			patched.Columns[1].Load(row, &key)
			fmt.Fprintf(&got, "%s=%d ", key.Bytes(), n.Int())
		}
		if got.String() != step.want || c.bytes != patched.size() {
			t.Errorf("step %d: got %q in %d bytes, want %q in %d", i, &got, c.bytes, step.want, patched.size())
		}
		if shared := patched.keys() == stale.keys(); shared != (i == 0) {
			t.Errorf("step %d: the keys are shared: %v", i, shared)
		}
	}
}
