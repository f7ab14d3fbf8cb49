package optimize_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// TestSemiJoinChainPlanningWork checks that the planning work is not exponential in the number of semi-joins above an inner join.
// It counts the optimizer's requests for the size of a table.
func TestSemiJoinChainPlanningWork(t *testing.T) {
	c := bindtest.NewCatalog()
	for _, ddl := range []string{
		"create table ticket (id int primary key, a int, b int, c int, d int)",
		"create table choice (id int primary key, kind int)",
	} {
		if _, err := c.Run(ddl, nil); err != nil {
			t.Fatal(err)
		}
	}
	const query = "select x.kind from ticket t join choice y on y.id = t.a left join choice x on x.kind = t.b where "
	requests := 0
	c.Base.Rows = func(*catalog.Table) (int64, bool) {
		requests++
		return 100_000, true
	}
	work := func(columns ...string) int {
		var terms []string
		for i, column := range columns {
			terms = append(terms, fmt.Sprintf("t.%s in (select id from choice where kind = %d)", column, i))
		}
		requests = 0
		if _, err := c.Bind(query+strings.Join(terms, " and "), nil); err != nil {
			t.Fatal(err)
		}
		return requests
	}
	two, five := work("a", "b"), work("a", "b", "c", "d", "id")
	if five > 6*two {
		t.Errorf("planning asked for %d table sizes with five semi-joins and for %d with two, want at most 6 times as many", five, two)
	}
}
