package planner

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/txnblock"
)

// A schema change that is rejected on every attempt is not reported as a conflict.
func TestRepeatedRejection(t *testing.T) {
	var r statementRun
	rejection := routing.RejectedChange{Reason: "a view needs the key"}
	for i := 1; i < 2*txnblock.MaxRestarts; i++ {
		cause := error(rejection)
		if i == txnblock.MaxRestarts {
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
