//go:build fault && planted

package main

import (
	"flag"
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

var plants = flag.Bool("plants", false, "run the tests that search for planted bugs")

func skipWithoutPlants(t *testing.T) {
	if !*plants {
		t.Skip("needs -plants")
	}
}

// find plants a bug, and runs consecutive seeds until a checker reports a violation. Some bugs show only if a failure
// occurs at the right moment, which does not happen in every run.
func find(t *testing.T, bug planted.Bug, args ...string) {
	const seeds = 30
	found := false
	for i := 1; i <= seeds && !found; i++ {
		runVirtually(t, append([]string{"-plant", string(bug), "-seed", fmt.Sprint(i)}, args...), func(t *testing.T, v *verdict) {
			if v.code() == exitViolation {
				found = true
				t.Logf("found by seed %d: %s: %s", i, v.violations[0].where, v.violations[0].what)
			}
		})
	}
	if !found {
		t.Errorf("%s was not found in %d runs", bug, seeds)
	}
}

// TestCheckersFindPlantedBugs tests the checkers themselves. They must detect each planted bug, and must report
// nothing if no bug is planted.
func TestCheckersFindPlantedBugs(t *testing.T) {
	skipWithoutPlants(t)
	t.Run("none", func(t *testing.T) { holdVirtually(t, "-traffic", "register,bank", "-failure", "none", "-clients", "6") })
	for _, p := range plantedBugs {
		t.Run(string(p.bug), func(t *testing.T) {
			find(t, p.bug, append([]string{"-traffic", p.traffic, "-failure", p.failure, "-clients", "6"}, p.flags...)...)
		})
	}
}

// TestCombinationsFindPlantedBugs reinstates bugs that appear only if several features meet. It fixes the choices that
// each bug needs, which a soak reaches by chance.
func TestCombinationsFindPlantedBugs(t *testing.T) {
	skipWithoutPlants(t)
	for _, c := range []struct {
		bug               planted.Bug
		sequence, choices string
	}{
		{planted.RestartedCommit, "settle,settle",
			"nodes=1,foreign-keys,deferred-keys,serializable,action:row-lock,action:parents,errors-per-mille=30,error:read-failed"},
		{planted.BlockedStart, "crash-in-schema-commit,restart,crash-in-schema-commit,restart", "nodes=1,action:create-table"},
		{planted.UnnoticedLockLoss, "spread,kill,kill", "nodes=4,long-transactions"},
		{planted.LostWriteLock, "kill,kill,kill,kill,kill,kill", "nodes=3,traffic:invoices"},
		{planted.IgnoredStall, "stall", "nodes=3"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			find(t, c.bug, "-combination", "-sequence", c.sequence,
				"-choose", "partitions=4,raft-groups=1,round-trip-ms=0,clients=6,auto-percent=0,others=0,"+c.choices)
		})
	}
}
