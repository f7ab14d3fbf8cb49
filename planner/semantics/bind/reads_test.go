package bind_test

import (
	"testing"

	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// A join within a placement group may start reads after its first row. In a transaction, the tables are read
// separately and rows are looked up as they are fetched. A cursor over such a join must therefore be read ahead
// before the transaction writes.
func TestPlacementGroupJoinReadsLate(t *testing.T) {
	c := bindtest.NewCatalog()
	for _, name := range []string{"a", "b"} {
		if _, err := c.Run("create table "+name+" (g int, id int, primary key (g, id)) with ('placement.group' = 'g', 'placement.group_name' = 'ab')", nil); err != nil {
			t.Fatal(err)
		}
	}
	for sql, want := range map[string]bool{
		"select b.id from a join b using (g, id) where a.g = 1": true,
		"select id from a where g = 1":                          false,
	} {
		p, err := c.Bind(sql, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.ReadsAfterFirstRow(); got != want {
			t.Errorf("%s: reads late: %t", sql, got)
		}
	}
}
