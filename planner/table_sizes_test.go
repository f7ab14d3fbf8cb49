package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// In a large catalog, a statement fetches the sizes of its own schema, or only of its tables if the schema is large too.
func TestFetchedTableSizes(t *testing.T) { bubble.Test(t, testFetchedTableSizes) }

func testFetchedTableSizes(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	for batch := range 11 {
		var sql strings.Builder
		for i := range 100 {
			fmt.Fprintf(&sql, "CREATE TABLE t%d (id int PRIMARY KEY, v int);", batch*100+i)
		}
		d.run(sql.String())
	}
	d.run("CREATE SCHEMA s; CREATE TABLE s.a (id int PRIMARY KEY, v int); CREATE TABLE s.b (LIKE s.a INCLUDING ALL); CREATE TABLE s.c ()")
	time.Sleep(time.Minute)
	for _, c := range []struct {
		sql  string
		want int64
	}{
		{"SELECT FROM s.a JOIN s.b USING (v)", 3},
		{"SELECT FROM s.b JOIN s.a USING (v)", 0},
		{"SELECT FROM t1 JOIN t2 USING (v)", 2},
		{"EXPLAIN SELECT FROM t1 JOIN t2 USING (v)", 2},
		{"EXPLAIN SELECT 1", 0},
		{"ANALYZE t3", 1},
	} {
		d.status.reported.Store(0)
		d.run(c.sql)
		if got := d.status.reported.Load(); got != c.want {
			t.Errorf("%s fetches %d sizes, want %d", c.sql, got, c.want)
		}
	}
}
