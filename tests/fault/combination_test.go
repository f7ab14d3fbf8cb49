//go:build cluster

package main

import (
	"flag"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

var slowPlants = flag.Bool("slow-plants", false, "also run the tests that take minutes to detect planted bugs")

// TestCombinations runs a few combinations that together have one to six nodes, injected errors and lowered limits.
// "make soak" runs new ones, and also automatic spreading, which adds a minute.
func TestCombinations(t *testing.T) {
	for _, seed := range []string{"104", "107", "111", "113"} {
		t.Run(seed, func(t *testing.T) {
			hold(t, mix(t, *duration, "-combination", "-seed", seed, "-choose", "auto-spread=0"))
		})
	}
}

// TestCombinationsFindPlantedBugs reinstates bugs that appear only if several features meet. It fixes the choices that
// each bug needs, which a soak reaches by chance.
func TestCombinationsFindPlantedBugs(t *testing.T) {
	const attempts = 8
	for _, c := range []struct {
		bug               planted.Bug
		sequence, choices string
		slow              bool
	}{
		{planted.RestartedCommit, "settle,settle",
			"nodes=1,foreign-keys,deferred-keys,serializable,action:row-lock,action:parents,errors-per-mille=30,error:read-failed", false},
		{planted.BlockedStart, "crash-in-schema-commit,restart,crash-in-schema-commit,restart", "nodes=1,action:create-table", true},
		{planted.UnnoticedLockLoss, "spread,kill,kill", "nodes=4,long-transactions", true},
		{planted.IgnoredStall, "stall", "nodes=3", true},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			if c.slow && !*slowPlants {
				t.Skip("needs -slow-plants")
			}
			for range attempts {
				found := false
				t.Run("", func(t *testing.T) { // stops the attempt's cluster when it ends
					v := mix(t, *duration, "-combination", "-plant", string(c.bug), "-sequence", c.sequence,
						"-choose", "partitions=4,raft-groups=1,round-trip-ms=0,clients=6,auto-percent=0,others=0,"+c.choices)
					if found = v.code() == exitViolation; found {
						t.Logf("found: %s: %s", v.violations[0].where, v.violations[0].what)
					}
				})
				if found {
					return
				}
			}
			t.Errorf("%s was not found in %d runs", c.bug, attempts)
		})
	}
}
