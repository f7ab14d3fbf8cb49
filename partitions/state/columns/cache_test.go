package columns

import (
	"testing"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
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
func TestChanges(t *testing.T) {
	c := New(1 << 20)
	changed := func(ids ...object.ID) func(uint64, int) ([]object.ID, bool) {
		return func(uint64, int) ([]object.ID, bool) { return ids, len(ids) < 3 }
	}
	if c.Read(1, 5, "desc", changed()) != nil {
		t.Fatal("columns are kept of what was read once")
	}
	first := c.Read(1, 5, "desc", changed())
	if !first.Add(chunk(1, "a", "c", 10)) || !first.Add(chunk(1, "c", "e", 10)) {
		t.Fatal("there is no room")
	}
	later := c.Read(1, 6, "desc", changed(id(1, "cc")))
	if k, _ := later.At(id(1, "a")); k == nil {
		t.Error("a chunk is gone of which nothing has changed")
	}
	if k, _ := later.At(id(1, "c")); k != nil {
		t.Error("a chunk is there of which something has changed")
	}
	if first.Add(chunk(1, "c", "e", 10)) {
		t.Error("a chunk of an earlier version is kept")
	}
	if c.Read(1, 5, "desc", changed()) != nil {
		t.Error("an earlier version is read by later columns")
	}
	if c.Read(1, 7, "desc", changed(id(1, "a"), id(1, "b"), id(1, "c"))) != nil || c.bytes != 0 {
		t.Error("columns are kept where much has changed")
	}
	if c.Read(1, 7, "other", changed()) != nil {
		t.Error("columns are kept of a table that has others now")
	}
}

// The cache stays within its memory limit, and evicts tables that are no longer read.
func TestRoom(t *testing.T) {
	c := New(3000)
	none := func(uint64, int) ([]object.ID, bool) { return nil, true }
	read := func(table object.TableID) *TableScan {
		c.Read(table, 1, nil, none)
		return c.Read(table, 1, nil, none)
	}
	if !read(1).Add(chunk(1, "a", "b", 500)) {
		t.Fatal("there is no room for the first")
	}
	if read(2).Add(chunk(2, "a", "b", 500)) {
		t.Error("there is room for two")
	}
	for range idleReads {
		read(2)
	}
	if !read(2).Add(chunk(2, "a", "b", 500)) || c.tables[1] != nil {
		t.Error("the first has not given way")
	}
	if c.bytes > c.limit {
		t.Errorf("%d bytes", c.bytes)
	}
}
