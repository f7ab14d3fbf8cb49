//go:build integration

package docexamples

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestScalingGuide runs the guide's shell commands, which grow a cluster from one node to five and shrink it again.
func TestScalingGuide(t *testing.T) {
	out := shell(t, strings.Join(harness.CodeBlocks(t, filepath.Join(root, "docs/guides/scaling.md"), "sh"), ""))
	for _, want := range []string{
		`n3 +active +yes +127.0.0.1:5443 +zone=c +1 `, `\n +4 \| \{[0-9,]+\} +\| \{n.,n.,n.\}`, `\{n1,n2,n3,n4,n5\}`,
		`shop +\| n4 +\| n4`, "node n2 is drained", "node n4 has been removed", `restored\s+-+\s+10000`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the output does not match %s", want)
		}
	}
}
