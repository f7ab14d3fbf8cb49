package execute_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// TestRepeatedScanAdaptsToResultSize reuses one plan while its table grows. The way a scan queries the partitions depends on the size of
// the plan's previous result.
func TestRepeatedScanAdaptsToResultSize(t *testing.T) {
	bubble.Test(t, testRepeatedScanAdaptsToResultSize)
}

func testRepeatedScanAdaptsToResultSize(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE a (id int PRIMARY KEY, n int)")
	tree, err := dialect.Parse(t.Context(), "SELECT id FROM a WHERE id > 0")
	if err != nil {
		t.Fatal(err)
	}
	p, err := define.Statement(t.Context(), tree, bind.Config{Environment: resolve.Environment{Catalog: f.w.UnfencedCatalog()}, PlacementPolicies: f.w})
	if err != nil {
		t.Fatal(err)
	}
	for rows := 0; rows <= 4000; rows += 1000 {
		if rows > 0 {
			f.run(fmt.Sprintf("INSERT INTO a SELECT g, 0 FROM generate_series(%d, %d) AS g", rows-999, rows))
		}
		for range 2 {
			e, err := f.x.Start(context.Background(), p, nil, &f.s, nil)
			if err != nil {
				t.Fatal(err)
			}
			if out, _, err := drain(e); err != nil || len(out) != rows {
				t.Errorf("%d of %d rows, %v", len(out), rows, err)
			}
			e.Close()
		}
	}
	f.clean()
}
