//go:build planted

package main

import (
	"os"
	"os/exec"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// TestPlantedBugsAreFound checks that the simulation detects each planted bug of the code that it runs. A process chooses
// its bug when it starts, so the test runs itself once for each bug.
func TestPlantedBugsAreFound(t *testing.T) {
	if bug := os.Getenv("FAULT_PLANT"); bug != "" {
		s := &seedSearch{first: 1, count: 1500, maxFailures: 1, report: func(p *plan, err error) {
			t.Logf("%s is found by seed %d: %.300s", bug, p.Seed, err)
		}}
		s.run(2)
		if s.failed == 0 {
			t.Errorf("%s is not found in %d runs", bug, s.done)
		}
		return
	}
	self := "-test.run=^" + t.Name() + "$"
	for _, bug := range []planted.Bug{
		planted.LostRelease, planted.DoubleMove, planted.LeftEntry, planted.Duplicate, planted.MissingPrepare,
		planted.NoDedup, planted.LostRewrite, planted.StaleLayout, planted.StaleCopy, planted.SplitRead,
	} {
		t.Run(string(bug), func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), os.Args[0], self, "-test.v")
			cmd.Env = append(os.Environ(), "FAULT_PLANT="+string(bug))
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			if err != nil {
				t.Error(err)
			}
		})
	}
}
