//go:build long

// The verification measures the response times of real processes, so these tests depend on the clock.

package verify

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
)

// TestFaultsAreDetected checks that each fault fails the check that is meant to detect it.
func TestFaultsAreDetected(t *testing.T) {
	t.Parallel()
	for fault, check := range map[string]string{
		"none":      "",
		"nameless":  "starts and reports name and version",
		"elsewhere": "accepts the table's options",
		"lax":       "rejects an unknown option",
		"nowhere":   "places one object",
		"slow":      "meets the deadline",
		"random":    "is deterministic, if declared",
		"copies":    "is deterministic, if declared",
		"ping_pong": "keeps its placements stable",
		"restless":  "relocates updated objects",
		"gradual":   "",
		"unsteady":  "rebalances placement groups",
		"fragile":   "all values NULL",
		"panics":    "places one object",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			deadline := 5 * time.Second
			if fault == "slow" {
				deadline = 500 * time.Millisecond
			}
			report, err := Run(context.Background(), Config{Program: hosttest.InstallPlugin(t, t.TempDir(), fault), Deadline: deadline})
			if err != nil {
				t.Fatal(err)
			}
			first := ""
			for _, c := range report.Checks {
				if !c.OK {
					first = c.Name
					break
				}
			}
			if first != check || report.OK() != (check == "") {
				var b strings.Builder
				report.Print(&b)
				t.Errorf("%q fails first, want %q:\n%s", first, check, b.String())
			}
		})
	}
}

// TestPanicIsOneFault checks that a panic is reported as one failed check, with the first line of the panic
// message, even if other checks trigger it too. The remaining checks must still run.
func TestPanicIsOneFault(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]string{"panics": "panic: no map", "null_panics": "panic: no value"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			report, err := Run(context.Background(), Config{Program: hosttest.InstallPlugin(t, t.TempDir(), fault), Deadline: 5 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			var failed, known []string
			for _, c := range report.Checks {
				switch {
				case c.Duplicate:
					known = append(known, c.Detail)
				case !c.OK:
					failed = append(failed, c.Detail)
				}
			}
			if len(failed) != 1 || !strings.HasPrefix(failed[0], want) || (len(known) > 0) != (fault == "null_panics") || report.OK() {
				var b strings.Builder
				report.Print(&b)
				t.Errorf("failed %q, known %q:\n%s", failed, known, b.String())
			}
		})
	}
}

// TestTimeoutIsNoCrash checks that the restart after repeated timeouts does not fail the next check.
func TestTimeoutIsNoCrash(t *testing.T) {
	t.Parallel()
	report, err := Run(context.Background(), Config{Program: hosttest.InstallPlugin(t, t.TempDir(), "null_hangs"), Deadline: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if report.OK() {
		t.Error("a plugin that hangs passed verification")
	}
	for _, c := range report.Checks {
		if !c.OK && !strings.Contains(c.Detail, "did not respond") {
			t.Errorf("%s: %s", c.Name, c.Detail)
		}
	}
}
