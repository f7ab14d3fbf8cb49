package bind_test

import (
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/semantics/bind/bindtest"
)

// TestGolden binds the statements in testdata/statements, one per line. The command "ddl" applies schema changes to
// the file's catalog and prints the descriptors. The command "plan" prints plans, and its argument params=(types)
// gives the parameter types that the client declared. Errors are printed with their SQLSTATE and position.
func TestGolden(t *testing.T) {
	bindtest.RunScripts(t, "testdata/statements", func(t *testing.T) bindtest.Runner {
		c := bindtest.NewCatalog()
		c.Base.DefaultPlacement = catalog.HashPolicy // the plans show how requests are routed
		return func(d *datadriven.TestData, sql string) ([]string, error) {
			var names []string
			var params []datum.Type
			d.MaybeScanArgs(t, "params", &names)
			for _, name := range names {
				params = append(params, typeNamed(t, name))
			}
			return c.Run(sql, params)
		}
	})
}

func typeNamed(t *testing.T, name string) datum.Type {
	if name == "-" {
		return datum.Type{}
	}
	typ, err := datum.ByName(name, nil)
	if err != nil {
		t.Fatal(err)
	}
	return typ
}
