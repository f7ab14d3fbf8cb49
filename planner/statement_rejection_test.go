package planner

import (
	"testing"

	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// A schema change that is rejected on every attempt is not reported as a conflict.
func TestRepeatedRejection(t *testing.T) {
	var r statementRun
	rejection := routing.RejectedChange{Reason: "a view needs the key"}
	for i := 1; i < 2*retry.Rounds; i++ {
		cause := error(rejection)
		if i == retry.Rounds {
			cause = routing.ErrReplan
		}
		if err := r.countRejection(cause); err != nil {
			t.Fatalf("attempt %d returned %v, want a restart", i, err)
		}
	}
	if err := r.countRejection(rejection); !pgerror.HasCode(err, pgerror.InternalError) {
		t.Errorf("the last attempt returned %v, want XX000", err)
	}
}
