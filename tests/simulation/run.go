package main

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/tests/lib/checker"
)

// runResult is the result of one simulation run.
type runResult struct {
	err    error          // nil if all checks passed
	counts map[string]int // number of events of each kind
}

// simulate runs a plan. It writes the trace to out, unless out is nil.
func simulate(p *plan, store *storage.Store, out io.Writer) runResult {
	return newWorld(p, store).simulate(out)
}

func (w *world) simulate(out io.Writer) runResult {
	w.out = out
	defer w.close()
	if w.failure == nil {
		w.begin()
		w.run(func() bool { return w.clients == 0 })
		w.quiesce()
	}
	if w.failure == nil {
		w.check()
	}
	return runResult{err: w.failure, counts: w.counts()}
}

// close kills all tasks and releases the run's pinned states and stored data.
func (w *world) close() {
	for _, t := range w.tasks {
		t.kill()
	}
	for _, p := range w.pins {
		p.Close()
	}
	for _, g := range w.raftGroups {
		for _, r := range g.replicas {
			w.replaceContent(r.space, nil)
			w.replaceContent(r.addedSpace, nil)
		}
	}
}

// begin starts the leaders' background tasks and the clients, and schedules the faults.
func (w *world) begin() {
	for _, g := range w.raftGroups {
		w.startLeaderTasks(g.leader)
	}
	for i := range w.plan.Clients {
		c := &client{n: i, node: w.nodes[w.plan.Clients[i].Node]}
		w.clientList = append(w.clientList, c)
		w.clients++
		c.node.spawn(fmt.Sprintf("client %d", i), c.run)
	}
	for i := range w.plan.Faults {
		f := &w.plan.Faults[i]
		rng := w.random(fmt.Sprintf("fault %d", i))
		w.after(micros(f.At), func() {
			if !w.faultsDisabled {
				w.inject(f, rng.IntN)
			}
		})
	}
}

// startLeaderTasks starts the background task of a new leader.
func (w *world) startLeaderTasks(r *replica) {
	name := fmt.Sprintf("leads %s in term %d", r.g, r.g.term)
	if r.g.id == object.OracleRaftGroup {
		r.node.spawn(name, func(t *task) { runOracleDriver(t, r) })
		return
	}
	r.node.spawn(name, func(t *task) { runPartitionMaintenance(t, r) })
}

func (w *world) inject(f *fault, draw func(int) int) {
	switch f.Kind {
	case faultCrash:
		n := w.nodes[f.A]
		n.crash()
		w.after(micros(f.For), n.restart)
	case faultPause:
		w.nodes[f.A].pause(micros(f.For))
	case faultAll:
		for _, n := range w.nodes {
			n.crash()
			w.after(micros(f.For), n.restart)
		}
	case faultElection:
		g := w.raftGroups[f.A]
		if r := g.replicas[draw(len(g.replicas))]; g.leader != nil && !r.down && r.node.remainingPause() == 0 {
			g.elect(r)
		}
	case faultInstall:
		for _, g := range w.allRaftGroups() {
			a, b := g.replicas[0], g.replicas[1]
			if a == g.leader {
				a, b = b, a
			}
			if int(g.id) == f.A {
				a.install(b)
			}
		}
	case faultSplit:
		w.raftGroups[f.A].proposeSplit(micros(f.For))
	case faultNetsplit:
		w.tracef("%s is cut off from %d for %.3f ms, one way %v", w.nodes[f.A], f.B+1, float64(f.For)/1000, f.OneWay)
	}
}

// quiesce ends all faults and runs until moves and recoveries have finished and all replicas have caught up.
func (w *world) quiesce() {
	if w.failure != nil {
		return
	}
	w.faultsDisabled = true
	w.tracef("all clients have finished; faults are disabled")
	for _, n := range w.nodes {
		n.restart()
	}
	w.runUntilIdle()
	// Raise the version floor, which removes the state that remains from releasing the locations of deleted objects.
	if w.failure == nil {
		w.oracleGroup().leader.propose(oraclestate.EncodeCommand(&oraclestate.RaiseFloor{}), func(any, error) {})
		w.runUntilIdle()
	}
}

// runUntilIdle runs the simulation until the cluster is idle and has made no progress for a while.
func (w *world) runUntilIdle() {
	lastProgress := w.now
	last := w.progress()
	w.run(func() bool {
		if w.steps%64 != 0 {
			return false
		}
		if f := w.progress(); f != last {
			last, lastProgress = f, w.now
		}
		return w.now-lastProgress > 2*recoverAfter && w.idle()
	})
}

// progress returns a value that changes whenever an entry is logged or applied.
func (w *world) progress() [2]int {
	f := [2]int{}
	for _, g := range w.raftGroups {
		f[0] += len(g.log)
		for _, r := range g.replicas {
			f[1] += int(r.applied)
		}
	}
	return f
}

// idle reports whether every Raft group has a leader and has applied all proposals, and the oracle has no pending
// work.
func (w *world) idle() bool {
	for _, g := range w.raftGroups {
		if g.leader == nil || !g.leader.ready || len(g.waiting)+len(g.inFlight)+len(g.queued) > 0 {
			return false
		}
		for _, r := range g.replicas {
			if r.applied != uint64(len(g.log)) {
				return false
			}
		}
	}
	work := w.oracleGroup().leader.machine.(*oraclestate.Machine).Work()
	return len(work.Batches) == 0 && len(work.Cleanups) == 0 && !needsSlotSplit(oracleCatalog(w.oracleGroup().leader))
}

// check verifies the final state and the clients' history.
func (w *world) check() {
	w.checkReplicas()
	w.checkLocks()
	final := w.checkSingleCopy()
	w.checkConstraints(final)
	w.checkFollowingRows(final)
	w.checkReferenceTable()
	if w.failure != nil {
		return
	}
	// Record the final state as a read by one more client.
	last := &txnRecord{client: len(w.plan.Clients), invoke: w.now + 1, complete: w.now + 2, outcome: checker.Committed, note: "final state"}
	for k, list := range final {
		last.ops = append(last.ops, recordedOp{do: doRead, key: k, known: true, effective: list != nil, list: list})
	}
	w.records = append(w.records, last)
	if report := checker.Check(w.history(), checker.Options{}); !report.OK() {
		w.fail("%s", report)
		return
	}
	start := make(modelState, len(w.keys))
	for k := range w.keys {
		if w.keys[k].Permanent {
			start[k] = []int64{}
		}
	}
	found, decided, longest := findSerialOrder(w.records, start)
	switch {
	case !decided:
		w.eventCounts["undecided"]++
	case !found:
		w.fail("%s", explainSerial(w.records, longest))
	}
}

// checkReplicas checks that replicas that have applied the same log hold the same bytes (invariant 5 in
// ARCHITECTURE.md).
func (w *world) checkReplicas() {
	for _, g := range w.raftGroups {
		a, b := g.replicas[0].content(), g.replicas[1].content()
		if maps.Equal(a, b) {
			continue
		}
		for _, k := range slices.Sorted(maps.Keys(a)) {
			if v, found := b[k]; !found || v != a[k] {
				w.fail("replicas of %s differ at key %q: %q and %s", g, k, a[k], orNone(v, found))
				return
			}
		}
		for _, k := range slices.Sorted(maps.Keys(b)) {
			if _, found := a[k]; !found {
				w.fail("replicas of %s differ at key %q: none and %q", g, k, b[k])
				return
			}
		}
	}
}

func orNone(v string, found bool) string {
	if !found {
		return "none"
	}
	return fmt.Sprintf("%q", v)
}

// checkLocks checks that no transaction, lock or outgoing move remains, and that indexes match their objects.
func (w *world) checkLocks() {
	for _, g := range w.raftGroups[1:] {
		for _, r := range g.replicas {
			m := r.machine.(*state.Machine)
			if list := m.Transactions(); len(list) > 0 {
				w.fail("%s: transactions are left: %s", r, describeTransactions(list))
			}
			if list := m.Locks(10); len(list) > 0 {
				w.fail("%s: locks are left: %s", r, describeLocks(w, list))
			}
			if n := m.Outgoing(); n != 0 {
				w.fail("%s: %d moves are left outgoing", r, n)
			}
			if err := m.CheckIndexes(); err != nil {
				w.fail("%s: %v", r, err)
			}
		}
	}
}

// checkSingleCopy checks that each object exists in at most one partition (invariant 1 in ARCHITECTURE.md). It
// returns the final list of each object, indexed by key.
func (w *world) checkSingleCopy() [][]int64 {
	final := make([][]int64, len(w.keys))
	where := make([]object.PartitionID, len(w.keys))
	for _, g := range w.raftGroups[1:] {
		for _, table := range []*command.Read{w.scan(true), w.scan(false)} {
			query := g.leader.machine.(*state.Machine).Begin(table)
			if err := query.Pin(); err != nil {
				w.fail("%v", err)
				return final
			}
			chunk, err := readAllChunks(query)
			if err != nil || chunk.Rejection != nil || chunk.Err != nil {
				w.fail("final scan of %s failed: %v %+v", g, err, chunk)
				return final
			}
			for _, row := range chunk.Rows {
				k, list := w.decodeRow(row)
				if where[k] != 0 {
					w.fail("object %d is in partition %d and in partition %d", k, where[k], g.id)
				}
				where[k], final[k] = object.PartitionID(g.id), append([]int64{}, list...)
			}
		}
	}
	w.checkHomes(where)
	return final
}

// scan returns a command that reads a whole table.
func (w *world) scan(static bool) *command.Read {
	table := w.tables.directory
	if static {
		table = w.tables.static
	}
	return &command.Read{
		Table: table.ID, Schema: table.Version, PushdownExpr: programs.read, Limit: -1,
		Spans: w.spans(table),
	}
}

// spans returns the key span that covers a whole table.
func (w *world) spans(table *catalog.Table) []command.Span {
	return []command.Span{{Start: object.NewID(table.ID, nil), End: object.NewID(table.ID+1, nil)}}
}

// counts returns the number of events of each kind, which shows how much the runs exercise.
func (w *world) counts() map[string]int {
	counts := w.eventCounts
	for _, r := range w.records {
		counts[r.outcome.String()]++
	}
	for _, g := range w.raftGroups {
		counts["log entries"] += len(g.log)
		counts["elections"] += int(g.term - 1)
	}
	return counts
}
