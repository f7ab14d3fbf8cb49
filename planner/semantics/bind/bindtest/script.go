package bindtest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Runner runs one input line of the command d. It returns the lines to print and the statement's error, if any.
type Runner func(d *datadriven.TestData, line string) ([]string, error)

// RunScripts runs each script in dir as a subtest. It calls start to create a new Runner for each script.
func RunScripts(t *testing.T, dir string, start func(*testing.T) Runner) {
	datadriven.Walk(t, dir, func(t *testing.T, path string) {
		run := start(t)
		datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.SplitSeq(d.Input, "\n") {
				if strings.TrimSpace(line) == "" {
					continue
				}
				lines, err := run(d, line)
				if e := pgerror.As(err); e != nil {
					lines = append(lines, DescribeMessage("ERROR", e))
				} else if err != nil {
					lines = append(lines, "not a client's error: "+err.Error())
				}
				fmt.Fprintf(&out, "> %s\n", line)
				for _, l := range lines {
					fmt.Fprintf(&out, "  %s\n", l)
				}
			}
			return out.String()
		})
	})
}
