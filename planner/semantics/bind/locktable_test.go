package bind_test

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

func TestLockModesOfStatements(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id bigint primary key, n int)", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Run("create view v as select * from t", nil); err != nil {
		t.Fatal(err)
	}
	for sql, want := range map[string]lockmode.Mode{
		"select from v":                       lockmode.AccessShare,
		"copy t to stdout":                    lockmode.AccessShare,
		"select from v for update":            lockmode.RowShare,
		"copy t from stdin":                   lockmode.RowExclusive,
		"with gone as (delete from v) select": lockmode.RowExclusive,
	} {
		p, err := c.Bind(sql, nil)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		for _, table := range p.Tables {
			if got := p.LockModes[table.ID]; got != want {
				t.Errorf("%s locks %s in %s mode, want %s", sql, table.Name, got, want)
			}
		}
	}
}
