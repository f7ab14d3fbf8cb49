package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	maxNodes          = 6
	maxPartitions     = 32
	replicationFactor = 3
	// A short pause reorders messages and steps. A long one can outlast an election.
	shortPause = 100 * time.Millisecond
	longPause  = 3 * time.Second
)

// combination is the part of a run's configuration that only the combination test has. Each seed enables a random
// subset of all features, because one feature can keep another from reaching the state in which it fails (Groce et al.,
// "Swarm Testing", ISSTA 2012).
type combination struct {
	choices *choices
	ledger  ledgerFeatures
	// sequence lists the operations and failures that happen in turn.
	sequence []failure
	// injected is the content of the control file of internal/testhooks/inject.
	injected string
	// limits lists the limits that the servers shrink.
	limits []string
	// autoPercent is the share of the tables that get the policy auto, unless they need placement groups.
	autoPercent int
	// archive makes the cluster archive its changes, from which random instants are restored at the end.
	archive bool
	// encrypted gives the archive a key.
	encrypted bool
	// subscribes is true if a subscriber follows the tables.
	subscribes bool
	// autoSpread makes the server spread tables before the sequence begins.
	autoSpread bool
	// awaitsSpreading is true while the run waits for that job to start. The server starts none in a database that has an online
	// rewrite, so rewriteTraffic must pause.
	awaitsSpreading atomic.Bool
	// autoBalance makes the server move busy tenants after that.
	autoBalance bool
	// longestPause limits the random pauses of goroutines, and is 0 if there are none. They exist only in virtual time.
	longestPause time.Duration
	// tornPages lets a random part of the unsynced pages survive a power failure, in virtual time.
	tornPages bool
}

// smallSettings are the lowest limits that a node accepts.
var smallSettings = []string{
	"--limits-memory", "256MiB", "--limits-sort-memory", "1MiB", "--limits-location-cache", "1MiB", "--limits-transfer-rate", "1MiB",
	"--storage-cache", "8MiB", "--storage-memtable", "1MiB", "--storage-compare-interval", "2s",
}

// drawCombination derives the whole configuration from the seed. The arguments are the flags -choose and -sequence.
func (cfg *config) drawCombination(fixed, sequence string) error {
	c, err := newChoices(cfg.seed, fixed)
	if err != nil {
		return err
	}
	cfg.combination, cfg.duration = &combination{choices: c}, 0 // the run ends with its sequence
	cfg.drawCluster(c)
	cfg.drawTraffic(c)
	cfg.drawHooks(c)
	if cfg.nodes < 1 || cfg.nodes > maxNodes || cfg.partitions < 1 || cfg.clients < 1 {
		return fmt.Errorf("nodes must be from 1 to %d, and partitions and clients must be positive", maxNodes)
	}
	names := splitList(sequence)
	if sequence == "" {
		names = drawSequence(c.stream("sequence"), cfg.nodes)
	}
	for _, name := range names {
		f, ok := failureNamed(name, operations, failures, crashes)
		if !ok {
			return fmt.Errorf("unknown operation or failure %q", name)
		}
		cfg.combination.sequence = append(cfg.combination.sequence, f)
		cfg.spare += f.addedNodes
	}
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "restore-group") }) {
		cfg.traffic = append(cfg.traffic, trafficKind{name: "kiosks", make: func() traffic { return new(kioskTraffic) }})
	}
	return c.checkNames()
}

func (cfg *config) drawCluster(c *choices) {
	cfg.nodes = c.number("nodes", 1, 1, 2, 3, 3, 4, 4, 5, 6, 6)
	cfg.partitions = c.number("partitions", 1, 2, 4, 4, 7, 16, 16, maxPartitions)
	cfg.groups = min(c.number("raft-groups", 0, 0, 1, 1, 2, 4), cfg.partitions) // 0 is the server's default
	cfg.roundTrip = time.Duration(c.number("round-trip-ms", 0, 0, 0, 0, 2, 5, 20)) * time.Millisecond
	cfg.combination.autoSpread = c.enabled("auto-spread", when(cfg.nodes > replicationFactor && cfg.partitions > 1, 0.3))
	cfg.combination.awaitsSpreading.Store(cfg.combination.autoSpread)
	cfg.combination.autoBalance = c.enabled("auto-balance", when(cfg.nodes > replicationFactor && cfg.oldProgram == "", 0.2))
	if cfg.combination.autoPercent = c.number("auto-percent", 0, 0, 50, 100, 100); cfg.hasAutoTables() || cfg.combination.autoSpread {
		cfg.settings = append(cfg.settings, "--default-placement", "auto")
	}
	if c.enabled("leaders-stay", 0.3) {
		cfg.settings = append(cfg.settings, "--cluster-leadership", "stay")
	}
	cfg.combination.archive = c.enabled("archive", 0.4)
	cfg.combination.encrypted = c.enabled("encrypted-archive", when(cfg.combination.archive && cfg.oldProgram == "", 0.5))
	if c.enabled("small-settings", 0.3) {
		cfg.settings = append(cfg.settings, smallSettings...)
	}
}

func (cfg *config) hasAutoTables() bool {
	return cfg.combination != nil && cfg.combination.autoPercent > 0
}

// drawTraffic chooses the ledger's features, the background tasks, and on average one other workload.
func (cfg *config) drawTraffic(c *choices) {
	cfg.clients = c.number("clients", 3, 6, 10)
	features := drawLedgerFeatures(c)
	cfg.combination.subscribes = c.enabled("subscriber", 0.5)
	features.messages = c.enabled("messages", when(cfg.combination.subscribes && cfg.oldProgram == "", 0.5))
	features.outbox = c.enabled("outbox", when(cfg.combination.subscribes && cfg.oldProgram == "", 0.6))
	cfg.combination.ledger = features
	cfg.traffic = []trafficKind{{name: "ledger", make: func() traffic { return newLedger(features) }}}
	for _, k := range trafficKinds {
		if c.enabled("traffic:"+k.name, when(cfg.partitions >= partitions, 1/float64(len(trafficKinds)))) {
			cfg.traffic = append(cfg.traffic, k)
		}
	}
	if c.enabled("online-rewrites", 0.3) {
		cfg.traffic = append(cfg.traffic, trafficKind{name: "rewrites", make: func() traffic { return &rewriteTraffic{postponed: &cfg.combination.awaitsSpreading} }})
	}
	if cfg.combination.autoSpread || cfg.combination.autoBalance {
		cfg.traffic = append(cfg.traffic, trafficKind{name: "orchards", make: func() traffic { return new(orchardTraffic) }})
	}
	for _, b := range backgroundTasks {
		if c.enabled("background:"+b.name, when(b.name != "cancels" || cfg.oldProgram == "", 0.4)) {
			cfg.background = append(cfg.background, b)
		}
	}
}

// drawHooks chooses the pauses, the effect of a power failure, the injected errors and the lowered limits.
func (cfg *config) drawHooks(c *choices) {
	pauses := c.enabled("pauses", 0.4)
	cfg.combination.longestPause = when(pauses, shortPause)
	if c.enabled("long-pauses", when(pauses, 0.5)) {
		cfg.combination.longestPause = longPause
	}
	cfg.combination.tornPages = c.enabled("torn-pages", 0.7)
	rate := float64(c.number("errors-per-mille", 0, 0, 2, 10, 30)) / 1000
	for _, name := range inject.Errors() {
		if c.enabled("error:"+string(name), when(rate > 0, 0.4)) {
			cfg.combination.injected += fmt.Sprintln(name, rate)
		}
	}
	share := pick(c.stream("limits"), 0.05, 0.5)
	for _, name := range inject.Limits() {
		if c.enabled("limit:"+string(name), share) {
			cfg.combination.limits = append(cfg.combination.limits, string(name))
		}
	}
	cfg.env = append(cfg.env, "FAULT_LIMITS="+strings.Join(cfg.combination.limits, ","))
}

// drawSequence chooses a few kinds of operation, failure and crash, and returns a sequence of them. The cluster has
// enough nodes for each step when its turn comes.
func drawSequence(rnd *rand.Rand, nodes int) (names []string) {
	kinds := []failure{failures[0]} // a kill, which is possible in every cluster
	for _, list := range [][]failure{operations, operations, operations, failures, failures, failures, crashes, crashes} {
		kinds = append(kinds, pick(rnd, list...))
	}
	if nodes > replicationFactor && rnd.IntN(4) == 0 {
		names = []string{"spread"} // only the first split has an effect, and failures should follow it
	}
	for length := 4 + rnd.IntN(5); len(names) < length; {
		if f := pick(rnd, kinds...); nodes >= f.minNodes && nodes+f.addedNodes <= maxNodes {
			nodes += f.addedNodes - f.removedNodes
			names = append(names, f.name)
		}
	}
	return names
}

// when returns value if the condition holds, and the zero value otherwise.
func when[T any](condition bool, value T) (result T) {
	if condition {
		return value
	}
	return result
}

// String returns the flags that repeat the combination.
func (c *combination) String() string {
	var names []string
	for _, f := range c.sequence {
		names = append(names, f.name)
	}
	return fmt.Sprintf("-combination -seed %d -sequence %s -choose %s", c.choices.seed, strings.Join(names, ","), c.choices)
}

// soak runs combinations with consecutive seeds until cfg.soak has passed, and returns the highest exit code. The
// command-line arguments apply to each of them.
func soak(cfg config, args []string) (code int) {
	program := harness.NewStandaloneReporter("soak")
	defer program.Finish()
	if cfg.program == "" { // later changes of the sources must not affect the soak
		cfg.program = harness.FaultBinary(program)
	}
	var failed []uint64
	seed, began := cfg.seed, time.Now()
	for ; time.Since(began) < cfg.soak; seed++ {
		next, err := parse(slices.Concat(args, []string{"-seed", fmt.Sprint(seed), "-server", cfg.program}), io.Discard)
		if err != nil {
			program.Fatal(err)
		}
		if result := runAndPrint(next); result != exitOK {
			failed, code = append(failed, seed), max(code, result)
		} else {
			_ = os.Remove(next.history)
		}
		fmt.Println()
	}
	fmt.Printf("soak: seeds %d to %d in %s; %d failed %v\n", cfg.seed, seed-1, time.Since(began).Round(time.Second), len(failed), failed)
	return code
}
