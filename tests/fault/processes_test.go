//go:build cluster

package main

import "testing"

// holdOnProcesses performs a run on real processes, in which no checker may report a violation.
func holdOnProcesses(t *testing.T, args ...string) {
	t.Helper()
	hold(t, perform(t, configure(t, *duration, args...)))
}

func TestFailuresOnProcesses(t *testing.T) { testFailures(t, holdOnProcesses) }

// TestCombinationsOnProcesses runs a few combinations that together have one to six nodes, injected errors and lowered limits.
// "make soak" runs new ones, and also automatic spreading, which adds a minute.
func TestCombinationsOnProcesses(t *testing.T) {
	for _, seed := range []string{"104", "107", "111", "113"} {
		t.Run(seed, func(t *testing.T) {
			holdOnProcesses(t, "-combination", "-seed", seed, "-choose", "auto-spread=0")
		})
	}
}
