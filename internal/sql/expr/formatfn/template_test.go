package formatfn

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// call is an sqlfn.Call that has only a pattern cache.
type call struct {
	sqlfn.Call
	patterns sqlfn.PatternCache
}

func (c *call) Patterns() *sqlfn.PatternCache { return &c.patterns }

func TestTemplateBounds(t *testing.T) {
	_, err := dateToChar(&sqlfn.Env{}, &call{}, []datum.Datum{datum.NewTimestamp(0), datum.NewText(strings.Repeat("Month ", maxTemplate))})
	if err == nil || pgerror.As(err).Code != pgerror.ProgramLimitExceeded {
		t.Errorf("a long template: %v, want SQLSTATE 54000", err)
	}
}
