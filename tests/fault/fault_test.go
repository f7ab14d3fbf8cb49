//go:build cluster

package main

import (
	"bytes"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	duration = flag.Duration("duration", 20*time.Second, "how long each mix runs")
	seed     = flag.Uint64("seed", 0, "seed of the random choices; 0 draws one")
)

// mix performs one run of the fault suite with the given duration and arguments, and returns its verdict.
func mix(t *testing.T, length time.Duration, args ...string) *verdict {
	t.Helper()
	args = append(args, "-duration", length.String(), "-history", filepath.Join(t.TempDir(), "history.jsonl"))
	if *seed != 0 {
		args = append(args, "-seed", fmt.Sprint(*seed))
	}
	var out bytes.Buffer
	cfg, err := parse(args, &out)
	if err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	t.Logf("fault %s -seed %d", strings.Join(args, " "), cfg.seed)
	v, err := start(cfg, t, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func hold(t *testing.T, v *verdict) {
	t.Helper()
	var out bytes.Buffer
	if v.print(&out); v.code() != exitOK {
		t.Error(out.String())
	}
}

// TestFailures runs all kinds of traffic under process, network and disk failures and under file damage, one
// category at a time. Moves, placement policy changes and schema changes run concurrently. No checker may report a
// violation.
func TestFailures(t *testing.T) {
	for _, c := range []struct{ name, failures string }{
		{"processes", "kill,pause,terminate,restart,oracle,step,clock,skew"},
		{"network", "netsplit,slow-net,pause,kill"},
		{"disks", "disk-full,fsync,slow-disk,power,torn"},
		{"damage", "flip,truncate,missing,rollback"},
	} {
		t.Run(c.name, func(t *testing.T) {
			hold(t, mix(t, *duration, "-traffic", "all", "-clients", "2", "-failure", c.failures, "-moves", "-policies", "-schema", "-indexes"))
		})
	}
}

// TestGrowAndShrink takes a cluster from one node to three and to seven, from 4 to 16 partitions, and back to three
// nodes. All kinds of traffic, moves, schema changes and kills run concurrently. No checker may report a violation.
func TestGrowAndShrink(t *testing.T) {
	hold(t, mix(t, *duration, "-nodes", "1", "-raft-groups", "1", "-scale", "nodes=3,nodes=7+partitions=16,nodes=3",
		"-traffic", "all", "-clients", "1", "-failure", "kill,oracle", "-moves", "-policies", "-schema", "-indexes"))
}

// TestPlacement checks re-parenting, writes of reference tables and the moves of the policy colocate while nodes fail,
// partitions are added, and a fourth node makes the Raft groups split. The policy must move something, and no checker may
// report a violation.
func TestPlacement(t *testing.T) {
	hold(t, mix(t, *duration, "-raft-groups", "2", "-scale", "partitions=8,nodes=4", "-traffic", "followers,reference,friends",
		"-clients", "3", "-failure", "kill,oracle,netsplit", "-moves", "-policies"))
}

// TestReadCommitted checks that no READ COMMITTED transaction fails with 40001 when no faults are injected, even
// while tables are altered and rows move between Raft groups.
func TestReadCommitted(t *testing.T) {
	hold(t, mix(t, *duration/2, "-traffic", "bank,committed,register,set,triggers", "-clients", "3", "-raft-groups", "4", "-failure", "none", "-moves", "-policies", "-schema", "-indexes"))
}

// TestCheckersFindPlantedBugs tests the checkers themselves. They must detect each planted bug, and must report
// nothing if no bug is planted.
func TestCheckersFindPlantedBugs(t *testing.T) {
	if !*slowPlants {
		t.Skip("needs -slow-plants")
	}
	for _, p := range append([]plantedBug{{bug: ""}}, plantedBugs...) {
		t.Run(string(p.bug), func(t *testing.T) {
			if p.bug == "" {
				p = plantedBug{traffic: "register,bank", failure: "none"}
			}
			args := append([]string{"-traffic", p.traffic, "-failure", p.failure, "-plant", string(p.bug), "-clients", "6"}, p.flags...)
			if p.bug == "" {
				hold(t, mix(t, *duration/4, args...))
				return
			}
			// A bug shows only if a failure occurs at the right moment, which does not happen in every ten-second
			// run. A bug that needs no failure usually shows much sooner.
			lengths := slices.Repeat([]time.Duration{10 * time.Second}, 8)
			if p.failure == "none" {
				lengths = slices.Insert(lengths, 0, 3*time.Second)
			}
			for _, length := range lengths {
				v := mix(t, length, args...)
				if v.code() == exitViolation {
					t.Logf("found: %s: %s", v.violations[0].where, v.violations[0].what)
					return
				}
				t.Logf("%s was not found: %v", p.bug, v.inconclusive)
			}
			t.Errorf("%s was not found in %d runs", p.bug, len(lengths))
		})
	}
}

// TestEveryPlantedBugParses checks that the command-line parser accepts every entry of plantedBugs.
func TestEveryPlantedBugParses(t *testing.T) {
	var out bytes.Buffer
	for _, p := range plantedBugs {
		if _, err := parse(append([]string{"-traffic", p.traffic, "-failure", p.failure, "-plant", string(p.bug)}, p.flags...), &out); err != nil {
			t.Errorf("%s: %v", p.bug, err)
		}
	}
	if !slices.ContainsFunc(trafficKinds, func(k trafficKind) bool { return k.transactions }) {
		t.Error("no traffic has transactions")
	}
}
