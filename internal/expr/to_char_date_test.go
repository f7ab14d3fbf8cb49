package expr

import (
	"strings"
	"testing"
)

// A template is parsed with no look at the deadline, so its characters are not compared with all fields in all spellings.
func TestLongTemplatesAreCheap(t *testing.T) {
	template := strings.Repeat("x", maxTemplate)
	if allocations := testing.AllocsPerRun(1, func() { _, _ = parseDateTemplate(template) }); allocations > maxTemplate/10 {
		t.Errorf("%v allocations for %d characters", allocations, maxTemplate)
	}
}
