package lexer

import (
	"context"
	"strings"
	"testing"
)

// A text is not weighed to its end where nobody will read it.
func TestMemoryEstimateIsCancelable(t *testing.T) {
	ended, end := context.WithCancel(t.Context())
	end()
	text := "SELECT 1" + strings.Repeat(", 1", 100_000)
	if part, whole := EstimateMemory(ended, text), EstimateMemory(t.Context(), text); part > whole/10 {
		t.Errorf("the estimate scanned %d of %d bytes", part, whole)
	}
}
