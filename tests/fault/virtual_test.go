//go:build fault && planted

package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/testhooks/interleave"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var (
	combinationFlags = flag.String("flags", "", "flags of the command fault that TestCombinations runs instead of its own seeds")
	soakTime         = flag.Duration("soak", 0, "real time for which TestCombinations runs consecutive seeds, from TEST_SEED on")
	clientRoundTrip  = flag.Duration("client-round-trip", 40*time.Millisecond, "virtual time between a client and a node, which limits the traffic")
)

// runVirtually performs a run in virtual time, and calls judge while the nodes' logs still exist.
func runVirtually(t *testing.T, args []string, judge func(*testing.T, *verdict)) {
	t.Helper()
	testcluster.Run(t, func(t *testing.T) {
		cfg := configure(t, *duration, args...)
		if cfg.combination != nil && cfg.combination.ledger.plugin { // it would be another process
			cfg = configure(t, *duration, append(args, "-choose", cfg.combination.choices.String()+",plugin=0")...)
		}
		var tornPages *rand.Rand
		if c := cfg.combination; c != nil {
			cfg.schedule = when(c.longestPause > 0, interleave.New(cfg.seed))
			tornPages = when(c.tornPages, c.choices.stream("surviving pages"))
		}
		cfg.virtual = func(cfg clusterConfig) (*harness.Cluster, network) {
			configureHooks(t, cfg.env)
			c := testcluster.Prepare(artifactReporter{t}, cfg.nodes, cfg.settings...)
			c.Schedule, c.TornPages = cfg.schedule, tornPages
			c.LeaksOnPurpose = planted.Is(planted.LostRelease)
			c.Network.SetClientRoundTrip(*clientRoundTrip)
			return c.Cluster, c.Network
		}
		judge(t, perform(t, cfg))
	})
}

// configureHooks applies the nodes' environment variables to this process, until the test ends.
func configureHooks(t *testing.T, env []string) {
	reread := func() {
		inject.Configure()
		planted.Configure()
	}
	t.Cleanup(reread)
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	reread()
}

// holdVirtually performs a run in virtual time, in which no checker may report a violation.
func holdVirtually(t *testing.T, args ...string) {
	t.Helper()
	runVirtually(t, args, hold)
}

func TestFailures(t *testing.T) { testFailures(t, holdVirtually) }

// TestCombinations runs the combination test.
func TestCombinations(t *testing.T) {
	run := func(seed uint64, flags string) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			holdVirtually(t, append([]string{"-combination", "-seed", fmt.Sprint(seed)}, strings.Fields(flags)...)...)
		})
	}
	switch {
	case *soakTime > 0:
		for seed, began := testrand.Seed(t), time.Now(); time.Since(began) < *soakTime; seed++ {
			run(seed, *combinationFlags)
		}
	case *combinationFlags != "":
		run(testrand.Seed(t), *combinationFlags)
	default:
		for _, seed := range combinationSeeds {
			run(seed, "-choose auto-spread=0,auto-balance=0")
		}
	}
}

// TestPausesAndTornPages pauses goroutines while links break and the power fails during large writes.
func TestPausesAndTornPages(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)), "-sequence", "power,broken-link,power",
		"-choose", "nodes=3,partitions=4,raft-groups=2,round-trip-ms=0,clients=3,auto-percent=0,errors-per-mille=0,pauses,long-pauses,torn-pages,"+
			"read-committed,serializable,action:large-write,action:row-lock,background:moves,limit:raft-log,others=0")
}

// TestAppendsInPlace combines bulk loads into a table that has rows and a local index with aborts, crashes, a split and the
// consumers of the change log.
func TestAppendsInPlace(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)), "-sequence", "crash-in-commit,kill,add-partitions,restart",
		"-choose", "nodes=3,partitions=4,raft-groups=2,round-trip-ms=2,clients=6,local-indexes,archive,subscriber,messages,read-committed,serializable,"+
			"form:statement,action:copy,action:insert-select,action:delete,action:read,background:cancels,"+
			"errors-per-mille=10,error:locks-lost,error:reply-lost,limit:bulk-load,limit:commit-chunks,others=0")
}

// TestEveryChangeIsStreamed combines the change lists of small and large transactions with restarts, crashes, a split and a
// partition without hash slots.
func TestEveryChangeIsStreamed(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)), "-sequence", "move-group,crash-in-commit,add-partitions,kill,settle",
		"-choose", "nodes=4,partitions=4,raft-groups=2,clients=3,placement-groups,foreign-keys,cascades,following-tables,unique-indexes,triggers,"+
			"partitioned-tables,subscriber,messages,outbox,archive,savepoints,read-committed,serializable,form:statement,"+
			"action:large-write,action:copy,action:merge,background:moves,errors-per-mille=10,error:locks-lost,error:reply-lost,"+
			"limit:bulk-load,limit:read-chunks,limit:work-mem,others=0")
}

// TestGrowAndShrink takes a cluster from one node to three and to seven, from 4 to 16 partitions, and back to three
// nodes. All kinds of traffic, moves, schema changes and kills run concurrently. No checker may report a violation.
func TestGrowAndShrink(t *testing.T) {
	holdVirtually(t, "-nodes", "1", "-raft-groups", "1", "-scale", "nodes=3,nodes=7+partitions=16,nodes=3",
		"-traffic", "all", "-clients", "1", "-failure", "kill,oracle", "-moves", "-policies", "-schema", "-indexes")
}

// TestPlacement checks re-parenting, writes of reference tables and the moves of the policy colocate while nodes fail,
// partitions are added, and a fourth node makes the Raft groups split. The policy must move something, and no checker may
// report a violation.
func TestPlacement(t *testing.T) {
	holdVirtually(t, "-raft-groups", "2", "-scale", "partitions=8,nodes=4", "-traffic", "followers,reference,friends",
		"-clients", "3", "-failure", "kill,oracle,netsplit", "-moves", "-policies")
}

// TestClaims lets tenants compete for unique keys while nodes fail, locks are lost, tenants move and partitions are added.
func TestClaims(t *testing.T) {
	holdVirtually(t, "-raft-groups", "4", "-scale", "partitions=8", "-traffic", "handles", "-clients", "6",
		"-failure", "kill,pause,netsplit", "-moves", "-policies")
}

// TestReadCommitted checks that no READ COMMITTED transaction fails with 40001 when no faults are injected, even
// while tables are altered and rows move between Raft groups.
func TestReadCommitted(t *testing.T) {
	holdVirtually(t, "-traffic", "bank,committed,register,set,triggers", "-clients", "3", "-raft-groups", "4", "-failure", "none", "-moves", "-policies", "-schema", "-indexes")
}

// TestRestoresOfPlacementGroups restores a placement group in place while clients write it, nodes fail and rows move.
func TestRestoresOfPlacementGroups(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)),
		"-sequence", "spread,restore-group,crash-in-restore-group,restore-group,kill,crash-in-restore-group,restore-group,add-partitions,settle,restore-group",
		"-choose", "nodes=4,partitions=4,subscriber,background:moves,clients=3,read-committed,form:statement,others=0")
}

// TestLimitsOfPlacementGroups limits placement groups while nodes fail, rows move and a backup is restored.
func TestLimitsOfPlacementGroups(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)), "-sequence", "limit-groups,kill,limit-groups,backup,limit-groups,oracle,restore,settle",
		"-choose", "nodes=4,partitions=4,round-trip-ms=2,placement-groups,foreign-keys,following-tables,unique-indexes,background:moves,"+
			"action:large-write,action:copy,action:insert-select,action:merge,clients=3,read-committed,form:statement,others=0")
}

// TestNodesForPlacementGroups gives placement groups nodes while nodes fail, rows move and a backup is restored.
func TestNodesForPlacementGroups(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", fmt.Sprint(testrand.Seed(t)), "-sequence", "move-group,kill,move-group,oracle,backup,restore,move-group,add-partitions,settle",
		"-choose", "nodes=4,partitions=4,placement-groups,foreign-keys,following-tables,reference-tables,unique-indexes,subscriber,archive,background:moves,"+
			"clients=3,read-committed,form:statement,others=0")
}

func TestBalancingUnderFailures(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", "1", "-sequence", "kill,settle",
		"-choose", "auto-balance,others=0,nodes=4,partitions=4,raft-groups=4,clients=1,auto-percent=0,round-trip-ms=0,errors-per-mille=0")
}

// TestSpreadingThenBalancing follows a database as the defaults treat it: the server spreads its tables, and then balances the tenants.
func TestSpreadingThenBalancing(t *testing.T) {
	holdVirtually(t, "-combination", "-seed", "1", "-sequence", "kill,settle",
		"-choose", "auto-spread,auto-balance,others=0,nodes=4,partitions=4,raft-groups=4,clients=1,auto-percent=100,round-trip-ms=0,errors-per-mille=0")
}
