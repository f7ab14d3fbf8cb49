package bind_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// TestPlanningIsBounded plans statements whose plan size or planning time would be quadratic or exponential in
// their length. Without a limit, the test would not finish.
func TestPlanningIsBounded(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id bigint primary key, n int)", nil); err != nil {
		t.Fatal(err)
	}
	doubled := "select id as x from t"
	for i := range 100 {
		doubled = fmt.Sprintf("select x + x as x from (%s) q%d", doubled, i)
	}
	again := "with w0 as (select id from t)"
	for i := range 60 {
		again += fmt.Sprintf(", w%d as not materialized (select a.id from w%d a, w%d b where a.id = b.id)", i+1, i, i)
	}
	again += " select 1 from w60"
	outer := "select (with w0 as (select t.id)"
	for i := range 60 {
		outer += fmt.Sprintf(", w%d as (select (table w%d) + (table w%d))", i+1, i, i)
	}
	outer += " table w60) from t"
	equal := "select 1 from t a, t b where true" + strings.Repeat(" and a.n = b.n", 5000)
	for i := range 5000 {
		equal += fmt.Sprintf(" and a.n < %d", i)
	}
	groups := "select 1 from t group by cube (id, n, id + 1, id + 2, id + 3, id + 4, id + 5, id + 6, id + 7, id + 8, id + 9, id + 10)"
	for i := range 1000 {
		groups += fmt.Sprintf(", n + %d", i)
	}
	stars := "select 1 as a" + strings.Repeat(", 1", 1500)
	for i := range 1000 {
		stars = fmt.Sprintf("select * from (%s offset 0) q%d", stars, i)
	}
	for name, test := range map[string]struct{ sql, code string }{
		"expressions of nested queries":  {doubled, ""},
		"conditions on equal columns":    {equal, ""},
		"queries that are planned again": {again, "54001"},
		"queries that are bound again":   {outer, "54001"},
		"columns of many stars":          {stars, "54001"},
		"groups of many sets":            {groups, "54001"},
	} {
		_, err := c.Bind(test.sql, nil)
		code := ""
		if e := pgerror.As(err); e != nil {
			code = e.Code
		}
		if code != test.code {
			t.Errorf("%s: %v, want code %q", name, err, test.code)
		}
	}
}

// If each view reads the previous one twice, the expansion doubles at each level. Both CREATE VIEW and queries must
// stop at a limit.
func TestViewsAreBounded(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table v0 (a int)", nil); err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		_, err := c.Run(fmt.Sprintf("create view v%d as select x.a from v%d x, v%d y", i+1, i, i), nil)
		if e := pgerror.As(err); e != nil && e.Code == "54001" {
			if i < 8 {
				t.Errorf("view %d was rejected", i+1)
			}
			if _, err := c.Bind(fmt.Sprintf("select 1 from v%d a, v%d b, v%d c, v%d d", i, i, i, i), nil); pgerror.As(err) == nil || pgerror.As(err).Code != "54001" {
				t.Errorf("a query: %v", err)
			}
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
	t.Error("60 views that double in size were accepted")
}
