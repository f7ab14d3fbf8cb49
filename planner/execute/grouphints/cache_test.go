package grouphints

import (
	"strconv"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
)

func TestCacheIsBoundedAndKeepsUsedHints(t *testing.T) {
	const capacity = 10_000
	c := New(capacity)
	c.Put("used", "a")
	c.Put("unused", "b")
	for i := range 1000 {
		c.Put(object.ID(strconv.Itoa(i)), "c")
		if got := c.Get("used"); got != "a" || c.Bytes() > capacity {
			t.Fatalf("after %d hints: got %q with %d bytes", i, got, c.Bytes())
		}
	}
	if got := c.Get("unused"); got != "" {
		t.Errorf("an unused hint was kept: %q", got)
	}
}

func TestPutReplacesAndRemoves(t *testing.T) {
	c := New(10_000)
	c.Put("key", "a")
	if c.Put("key", "b"); c.Get("key") != "b" {
		t.Errorf("got %q after a change", c.Get("key"))
	}
	if c.Put("key", ""); c.Get("key") != "" || c.Bytes() != 0 {
		t.Errorf("got %q and %d bytes after a removal", c.Get("key"), c.Bytes())
	}
}

func TestInsertsDoNotEvictUsedHints(t *testing.T) {
	const capacity = 10_000
	c := New(capacity)
	c.Put("found", "a")
	c.PutInserted("inserted and used", "b")
	c.Get("inserted and used")
	c.PutInserted("inserted", "c")
	for i := range 1000 {
		c.PutInserted(object.ID(strconv.Itoa(i)), "d")
	}
	for key, want := range map[object.ID]object.ID{"found": "a", "inserted and used": "b", "inserted": "", "999": "d"} {
		if got := c.Get(key); got != want || c.Bytes() > capacity {
			t.Errorf("%s: got %q with %d bytes, want %q", key, got, c.Bytes(), want)
		}
	}
}
