package bind_test

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// A row and all of its index entries are written in one log entry, so the number of indexes per table is limited.
func TestIndexesPerTableLimit(t *testing.T) {
	c := bindtest.NewCatalog()
	if _, err := c.Run("create table t (id int primary key, a int)", nil); err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		_, err := c.Run(fmt.Sprintf("create index t%d on t (a)", i), nil)
		switch e := pgerror.As(err); {
		case e != nil && e.Code == pgerror.ProgramLimitExceeded && i > 400:
			return
		case err != nil:
			t.Fatalf("after %d: %v", i, err)
		}
	}
	t.Error("a table has a thousand indexes")
}
