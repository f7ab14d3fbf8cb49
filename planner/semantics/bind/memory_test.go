package bind_test

import (
	"context"
	"runtime"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// TestBindingMemoryPerByte limits the memory that binding a long statement uses per byte of its text.
func TestBindingMemoryPerByte(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id bigint primary key, name text, price numeric(10, 2))", nil); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		sql     string
		maximum float64
	}{
		"values": {"insert into t values (1, 'abc', 2.5)" + strings.Repeat(", (1, 'abc', 2.5)", 50_000), 104},
		"list":   {"select 1 from t where id in (1" + strings.Repeat(", 1", 300_000) + ")", 126},
		"texts":  {"insert into t values (1, 'x')" + strings.Repeat(", (1, '"+strings.Repeat("abc ", 100)+"')", 5_000), 2},
	} {
		stmt, err := dialect.Parse(context.Background(), test.sql)
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := define.Statement(context.Background(), stmt, c.Config(nil)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		runtime.ReadMemStats(&after)
		each := float64(after.TotalAlloc-before.TotalAlloc) / float64(len(test.sql))
		t.Logf("%s: %.1f bytes per byte, for %d bytes", name, each, len(test.sql))
		if each > test.maximum {
			t.Errorf("%s: %.1f bytes per byte of text", name, each)
		}
	}
}
