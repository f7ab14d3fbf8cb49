package bind_test

import "testing"

// TestJoinOfGroupReadsLate holds that a cursor over tables that live together is read ahead of its transaction's writes:
// a transaction reads the tables one by one, and looks rows up as they are fetched.
func TestJoinOfGroupReadsLate(t *testing.T) {
	c := newTestCatalog()
	for _, name := range []string{"a", "b"} {
		if _, err := c.run("create table "+name+" (g int, id int, primary key (g, id)) with ('placement.group' = 'g', 'placement.group_name' = 'ab')", nil); err != nil {
			t.Fatal(err)
		}
	}
	for sql, want := range map[string]bool{
		"select b.id from a join b using (g, id) where a.g = 1": true,
		"select id from a where g = 1":                          false,
	} {
		p, err := c.bind(sql, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.ReadsAfterFirstRow(); got != want {
			t.Errorf("%s: reads late: %t", sql, got)
		}
	}
}
