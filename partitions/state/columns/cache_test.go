package columns

import (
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
	return &Chunk{Start: id(table, from), End: id(table, to), Rows: rows, Columns: []*datum.ColumnVector{v}}
}

// A chunk stays cached until one of its objects changes. A table's columns are dropped when many objects change.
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
	if first.Add(chunk(1, "c", "e", 10)) {
		t.Error("a chunk of an earlier version is cached")
	}
	if c.Read(1, 5, "desc", changed()) != nil {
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
