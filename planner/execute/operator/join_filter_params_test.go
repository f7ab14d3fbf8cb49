package operator

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

func TestFoldedBloomFilterIsNotSent(t *testing.T) {
	filter := expr.NewParam(1, datum.Int4)
	r := &Runtime{filters: map[*expr.Param]datum.Datum{filter: datum.NewInt(1)}}
	if got := r.ParamsWithFilters(&plan.Scan{Filters: []*expr.Param{filter}}, nil); len(got) > 0 {
		t.Errorf("a scan that reads no parameters sends %v", got)
	}
}
