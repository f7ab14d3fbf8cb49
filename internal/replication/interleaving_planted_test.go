//go:build fault && planted

package replication

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var plants = flag.Bool("plants", false, "run the tests that search for planted bugs")

// searchLimit is many times the number of runs that any of the bugs needs on average, because a seed does not fix the timing.
const searchLimit = 600

// TestInterleavingsFindPlantedBugs reinstates races, which the search must report by their own symptoms.
func TestInterleavingsFindPlantedBugs(t *testing.T) {
	if !*plants {
		t.Skip("needs -plants")
	}
	for bug, symptom := range map[planted.Bug]string{
		planted.SalvagedSuffix:   "a salvaged log ends with",
		planted.LateProposal:     "was executed in term",
		planted.KeptLog:          "has discarded its log",
		planted.RepeatedTransfer: `waiting for "a write"`,
		planted.TornVote:         "was never requested",
		planted.UnsyncedGap:      "an invalid record is followed by valid records",
	} {
		t.Run(string(bug), func(t *testing.T) {
			t.Cleanup(planted.Configure)
			t.Setenv("FAULT_PLANT", string(bug))
			planted.Configure()
			seed := testrand.Seed(t)
			for i := range uint64(searchLimit) {
				if failure := firstFailure(t, seed, i); strings.Contains(failure, symptom) {
					t.Logf("found in run %d: %s", i+1, failure)
					return
				} else if failure != "" {
					t.Logf("run %d has another symptom: %s", i+1, failure)
				}
			}
			t.Errorf("not found in %d runs", searchLimit)
		})
	}
}

// firstFailure performs one run, and returns its first failure or "".
func firstFailure(t *testing.T, seed, number uint64) string {
	r := new(failureRecorder)
	bubble.Test(t, func(t *testing.T) {
		r.TB = t
		var run sync.WaitGroup
		run.Go(func() { runInterleaving(r, seed, number) })
		run.Wait()
	})
	return r.failure()
}

// failureRecorder is a test that may fail.
type failureRecorder struct {
	testing.TB
	mu    sync.Mutex
	first string // guarded by mu
}

func (r *failureRecorder) failure() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.first
}

func (r *failureRecorder) Failed() bool { return r.failure() != "" }

func (r *failureRecorder) Error(args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.first == "" {
		r.first = fmt.Sprint(args...)
	}
}

func (r *failureRecorder) Errorf(format string, args ...any) { r.Error(fmt.Sprintf(format, args...)) }

func (r *failureRecorder) Fatal(args ...any) {
	r.Error(args...)
	runtime.Goexit()
}

func (r *failureRecorder) Fatalf(format string, args ...any) { r.Fatal(fmt.Sprintf(format, args...)) }
