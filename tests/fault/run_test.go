//go:build cluster || (fault && planted)

package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var duration = flag.Duration("duration", 20*time.Second, "how long each mix runs")

// combinationSeeds choose combinations that together have one to six nodes, injected errors and lowered limits. "make soak"
// runs new ones, which may also have automatic spreading and balancing.
var combinationSeeds = []uint64{104, 107, 111, 113}

// configure returns the configuration of a run. The arguments may override the seed of the test.
func configure(t *testing.T, length time.Duration, args ...string) config {
	t.Helper()
	args = append([]string{"-seed", fmt.Sprint(testrand.Seed(t)), "-duration", length.String(), "-history", filepath.Join(t.ArtifactDir(), "history.jsonl")}, args...)
	var out bytes.Buffer
	cfg, err := parse(args, &out)
	if err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	return cfg
}

// perform performs a run and returns its verdict.
func perform(t *testing.T, cfg config) *verdict {
	t.Helper()
	keepArtifactsOfFailure(t)
	v, err := start(cfg, artifactReporter{t}, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// keepArtifactsOfFailure keeps the history and the nodes' directories if the test fails, even without -artifacts. A seed does
// not fix the timing, so a rare violation may never occur again.
func keepArtifactsOfFailure(t *testing.T) {
	artifacts := t.ArtifactDir()
	t.Cleanup(func() {
		if !t.Failed() || flag.Lookup("test.artifacts").Value.String() == "true" {
			return
		}
		kept, err := os.MkdirTemp("", "ssmr-fault-")
		if err == nil {
			err = os.Rename(artifacts, filepath.Join(kept, "artifacts"))
		}
		if err != nil {
			t.Logf("could not keep the history: %v", err)
			return
		}
		t.Logf("the history and the nodes' directories are in %s", kept)
	})
}

// artifactReporter creates directories that "go test -artifacts" keeps.
type artifactReporter struct{ *testing.T }

func (r artifactReporter) TempDir() string {
	dir, err := os.MkdirTemp(r.ArtifactDir(), "")
	if err != nil {
		r.Fatal(err)
	}
	return dir
}

func hold(t *testing.T, v *verdict) {
	t.Helper()
	var out bytes.Buffer
	if v.print(&out); v.code() != exitOK {
		t.Error(out.String())
	}
}

// testFailures runs all kinds of traffic under process, network and disk failures and under file damage, one
// category at a time. Moves, placement policy changes and schema changes run concurrently. No checker may report a
// violation.
func testFailures(t *testing.T, check func(t *testing.T, args ...string)) {
	for _, c := range []struct{ name, failures string }{
		{"processes", "kill,pause,terminate,restart,oracle,step,clock,skew"},
		{"network", "netsplit,slow-net,pause,kill"},
		{"disks", "disk-reserve,disk-full,fsync,slow-disk,power,torn"},
		{"damage", "flip,truncate,missing,rollback"},
	} {
		t.Run(c.name, func(t *testing.T) {
			check(t, "-traffic", "all", "-clients", "2", "-failure", c.failures, "-moves", "-policies", "-schema", "-indexes")
		})
	}
}
