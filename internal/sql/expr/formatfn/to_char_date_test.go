package formatfn

import (
	"strings"
	"testing"
)

// Parsing a template does not check for cancellation, so it must be fast. It must not compare each character with
// every spelling of every field.
func TestLongTemplatesAreCheap(t *testing.T) {
	template := strings.Repeat("x", maxTemplate)
	if allocations := testing.AllocsPerRun(1, func() { _, _ = parseDateTemplate(template) }); allocations > maxTemplate/10 {
		t.Errorf("%v allocations for %d characters", allocations, maxTemplate)
	}
}
