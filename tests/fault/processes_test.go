//go:build cluster

package main

import (
	"fmt"
	"testing"
)

// holdOnProcesses performs a run on real processes, in which no checker may report a violation.
func holdOnProcesses(t *testing.T, args ...string) {
	t.Helper()
	hold(t, perform(t, configure(t, *duration, args...)))
}

func TestFailuresOnProcesses(t *testing.T) { testFailures(t, holdOnProcesses) }

func TestCombinationsOnProcesses(t *testing.T) {
	for _, seed := range combinationSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			holdOnProcesses(t, "-combination", "-seed", fmt.Sprint(seed), "-choose", "auto-spread=0,auto-balance=0")
		})
	}
}
