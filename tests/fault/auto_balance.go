package main

import (
	"fmt"
	"slices"
	"time"
)

// autoBalancing returns an early step of a combination with the switch auto-balance.
func (r *testRun) autoBalancing() failure {
	hasGroups := func(t table) bool { return t.grouped || t.groupName != "" || t.schema != "" }
	alone := len(r.workloads) == 2 && !r.cfg.hasAutoTables() && !slices.ContainsFunc(r.tables(), hasGroups)
	return failure{name: "auto-balance", inject: func(s *injector) { autoBalance(s, r.orchards(), alone) }}
}

// balanceLimit allows the server two decisions, each after a minute of load.
const balanceLimit = 150 * time.Second

// applyAdvice places the orchards, and reports whether that has succeeded. The rewrite may have tiny batches, and a timeout would
// make it start again, so it may take as long as it advances. c observes it.
func applyAdvice(s *injector, c *client) bool {
	const apply = "APPLY PLACEMENT ADVICE FOR orchard"
	s.announce(apply)
	s.inBackground(func(applier *client) {
		applier.timeout = scaleStepLimit
		applier.execUntilDone(apply)
	})
	return s.awaitState(func() string {
		if s.requests.Load() == 0 {
			return ""
		}
		return "the advice has not been applied; its job: " + c.jobProgress("APPLY PLACEMENT ADVICE")
	}) && s.verdict.code() != exitViolation
}

// autoBalance confines orchardTraffic to the tenants of one partition until the server begins to move them, and then injects a
// failure. Moves are required only if the orchards are alone, because other load may make them useless. During this step, the
// apples follow a dropped key, which returns during a second failure.
func autoBalance(s *injector, traffic *orchardTraffic, alone bool) {
	splitRaftGroups(s)
	if !s.settle() {
		return
	}
	c := s.newOperator(s.rnd.Uint64())
	defer c.close()
	c.timeout = time.Minute
	if !applyAdvice(s, c) {
		return
	}
	const dropKey = "ALTER TABLE apple DROP CONSTRAINT IF EXISTS apple_tree_fkey"
	for _, sql := range []string{
		dropKey,
		"ALTER PLACEMENT GROUP orchard SET (move_limit = 1)", // so that the failure hits the plan
		"ALTER CLUSTER SET (split_load = 10)",
	} {
		s.announce("%s", sql)
		if !c.execUntilDone(sql) {
			return
		}
	}
	var busy []int
	var list string
	const onePartition = "SELECT id FROM orchard WHERE _partition = (SELECT _partition FROM orchard GROUP BY 1 ORDER BY count(*) DESC, 1 LIMIT 1) LIMIT 6"
	if !c.execUntilDone("SELECT array_agg(id), string_agg(id::text, ',') FROM ("+onePartition+") o", &busy, &list) {
		return
	}
	traffic.busy.Store(&busy)
	defer traffic.busy.Store(nil)
	partitions := 1
	for began := time.Now(); partitions == 1 && time.Since(began) < balanceLimit; time.Sleep(300 * time.Millisecond) {
		if !c.execUntilDone(fmt.Sprintf("SELECT count(DISTINCT _partition) FROM orchard WHERE id IN (%s)", list), &partitions) {
			return
		}
	}
	if partitions > 1 {
		s.announce("the server is moving the orchards %s", list)
		failOracle(s)
	} else if alone {
		s.verdict.addf("auto-balance", "the busy orchards %s are still in one partition after %s", list, balanceLimit)
	}
	s.requestInBackground("ALTER CLUSTER RESET (split_load)")
	s.requestInBackground(dropKey + ", ADD CONSTRAINT apple_tree_fkey FOREIGN KEY (tree) REFERENCES tree")
	failOracle(s)
	// The injected errors begin after this step. The key's validation sends so many requests that they could fail every attempt.
	s.settle()
}

// failOracle injects a failure that is likely to hit the oracle's leader, which runs the moves and the jobs.
func failOracle(s *injector) { pick(s.rnd, oracleLost, oracleLost, kill, restart, netsplit)(s) }
