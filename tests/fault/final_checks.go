package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// finishLimit bounds how long a final read is retried after all failures have ended.
const finishLimit = 30 * time.Second

// finish undoes all failures, reads all data through every node, and runs the final checks of the cluster's state.
func (r *testRun) finish() {
	r.logf("undoing all failures and reading the final state through every node")
	defer r.checkLogs()
	defer r.subscriber.stop()
	r.cluster.roundTrip = 0
	r.cluster.heal()
	if r.cfg.combination != nil {
		r.injector.settle()
		r.injector.operators.Wait()
	}
	r.cluster.nodes = staying(r.cluster.nodes) // a violation may have interrupted a decommission
	if r.cluster.unavailable {
		return
	}
	if r.cfg.combination != nil {
		r.checkRecovery()
	}
	for j, l := range r.workloads {
		for i, n := range r.cluster.nodes {
			c := r.client(l.name, 1000+i, streamFinish+uint64(i*100+j), &outcomeCounts{})
			c.nodes = []*node{n}
			if !r.checkProgress(c, l) {
				break
			}
		}
		for i, n := range r.cluster.nodes {
			c := r.client(l.name, 1000+i, streamFinish+uint64(i*100+j+1<<16), &outcomeCounts{})
			c.nodes = []*node{n}
			if !r.finalRead(c, l) {
				break
			}
		}
	}
	r.checkTransactions()
	r.subscriber.check()
	r.checkDuplicateRows()
	r.checkTables()
	r.checkGroupSizes()
	r.checkReplicas()
}

// checkRecovery checks that the cluster finishes its jobs and moves, that every table accepts a schema change, that
// every node accepts writes and DDL, and that the backups are intact.
func (r *testRun) checkRecovery() {
	c := r.injector.newOperator(streamFinish)
	defer c.close()
	c.nodes, c.timeout = r.cluster.nodes, scaleStallLimit
	if !r.injector.awaitState(func() (unfinished string) {
		c.execUntilDone(`SELECT coalesce(string_agg(what, '; '), '') FROM (SELECT concat_ws(' ', job, name, table_name, phase) FROM ssmr.jobs
			UNION ALL SELECT kind || ' ' || name FROM ssmr.change_log_consumers WHERE kind = 'online rewrite'
			UNION ALL SELECT concat_ws(' ', 'move', move, table_name, state) FROM ssmr.moves WHERE finished IS NULL) unfinished (what)`, &unfinished)
		return unfinished
	}) {
		return
	}
	for _, t := range r.tables() {
		c.execUntilDone("ALTER TABLE " + t.columnOwner() + " ADD COLUMN IF NOT EXISTS recovered boolean")
	}
	for _, n := range r.cluster.nodes {
		c.close()
		c.nodes = []*node{n}
		c.execUntilDone("CREATE TABLE IF NOT EXISTS probe_" + n.Name + " AS SELECT 1; " + probeWrite)
	}
	if r.cfg.combination.archive {
		r.auditArchive(c)
	}
	r.injector.backups.audit(c, r.injector.ledger)
}

func (r *testRun) checkLogs() {
	for _, n := range r.cluster.all {
		if text, err := os.ReadFile(n.LogFile()); err == nil {
			checkLog(r.verdict, n.Name, string(text))
		}
	}
}

// finalRead runs a workload's final read through one node and reports whether it succeeded. All failures have
// ended, so a read that keeps failing is a violation.
func (r *testRun) finalRead(c *client, l activeWorkload) bool {
	defer c.close()
	var err error
	for deadline := time.Now().Add(finishLimit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if !c.ensureConnected(context.Background()) {
			continue
		}
		if err = l.finish(c); err == nil {
			return true
		}
		if violationOf(err, false) != "" {
			return false // the violation is already recorded
		}
	}
	r.verdict.add(violation{where: l.name, what: fmt.Sprintf("nothing can be read through %s after all failures have ended", c.nodes[0].Name), text: fmt.Sprint(err)})
	return false
}

// checkProgress runs a few more operations. It records a violation and returns false if one of them times out.
func (r *testRun) checkProgress(c *client, l activeWorkload) bool {
	defer c.close()
	for range 10 {
		if c.ensureConnected(context.Background()) {
			l.step(c)
		}
		if c.tally.code("timeout") > 0 {
			r.verdict.addf(l.name, "an operation through %s was not answered within %s after all failures have ended", c.nodes[0].Name, operationTimeout)
			return false
		}
	}
	return true
}

// checkTransactions reports transactions and locks that remain after all clients have disconnected.
func (r *testRun) checkTransactions() {
	var left []string
	limit := finishLimit
	if r.verdict.code() == exitViolation {
		limit = time.Second // the run has already failed, so only collect more detail
	}
	err := poll.Retry(limit, func() (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if left, err = listTransactionsAndLocks(ctx, r.cluster.nodes[0]); err != nil {
			left = []string{err.Error()}
		}
		if len(left) > 0 {
			return fmt.Errorf("%d transactions or locks remain %s after all clients disconnected", len(left), limit)
		}
		return nil
	})
	if err != nil {
		r.verdict.add(violation{where: "transactions", what: err.Error(), text: explain(left...)})
	}
}

// listTransactionsAndLocks describes all unfinished transactions and all locks.
func listTransactionsAndLocks(ctx context.Context, n *node) ([]string, error) {
	conn, err := n.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, err := conn.Query(ctx, `SELECT transaction || ' in partition ' || partition || ': ' || state || ', waits for ' || coalesce(waits_for::text, 'nobody') FROM ssmr.transactions
		WHERE state IN ('preparing', 'prepared', 'locking', 'waiting')`)
	if err != nil {
		return nil, err
	}
	found, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	rows, err = conn.Query(ctx, `SELECT 'lock of ' || coalesce(table_name, '') || ' ' || coalesce(key, '') || ' in partition ' || coalesce(partition, 0) || ' by ' || coalesce(transaction, 'a statement') || ', ' || mode || CASE WHEN granted THEN '' ELSE ', waited for' END
		FROM ssmr.locks`)
	if err != nil {
		return nil, err
	}
	locks, err := pgx.CollectRows(rows, pgx.RowTo[string])
	return append(found, locks...), err
}

// checkDuplicateRows reports rows that exist in two partitions.
func (r *testRun) checkDuplicateRows() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		r.verdict.markInconclusive("could not check for duplicate rows: %v", err)
		return
	}
	defer conn.Close(ctx)
	for _, t := range r.tables() {
		if t.compositeKey && !t.grouped { // rows with the same id may be in different partitions
			continue
		}
		where := make(map[int64]int64)
		rows, err := conn.Query(ctx, fmt.Sprintf("SELECT DISTINCT id, _partition::bigint FROM %s", t.name))
		if err == nil {
			var id, partition int64
			_, err = pgx.ForEachRow(rows, []any{&id, &partition}, func() error {
				if other, twice := where[id]; twice {
					r.verdict.addf(t.name, "row %d is in partition %d and in partition %d", id, other, partition)
				}
				where[id] = partition
				return nil
			})
		}
		if err != nil {
			r.verdict.markInconclusive("could not check %s for duplicate rows: %v", t.name, err)
		}
	}
}

// checkTables runs ssmr.check_table, which verifies each table against the directory, its indexes and its foreign keys.
func (r *testRun) checkTables() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		r.verdict.markInconclusive("could not check the tables: %v", err)
		return
	}
	defer conn.Close(ctx)
	for _, t := range r.tables() {
		rows, err := conn.Query(ctx, "SELECT * FROM ssmr.check_table($1::regclass)", t.name)
		var found []string
		if err == nil {
			found, err = pgx.CollectRows(rows, pgx.RowTo[string])
		}
		if err != nil {
			r.verdict.markInconclusive("could not check table %s: %v", t.name, err)
		}
		if len(found) > 0 {
			r.verdict.add(violation{where: t.name, what: "the table's rows are inconsistent with its indexes or constraints", text: explain(found...)})
		}
	}
}

// checkGroupSizes compares the stored sizes of placement groups with their rows.
func (r *testRun) checkGroupSizes() {
	err := poll.Retry(finishLimit, func() error { // a policy may still be moving placement groups
		ctx, cancel := context.WithTimeout(context.Background(), finishLimit)
		defer cancel()
		conn, err := r.cluster.nodes[0].Connect(ctx)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return harness.CheckGroupSizes(ctx, conn)
	})
	if err != nil {
		r.verdict.addf("placement groups", "%v", err)
	}
}

var errSilentReplicas = errors.New("not all replicas responded")

// checkReplicas checks that all replicas of each partition are identical.
func (r *testRun) checkReplicas() {
	var found []replicaStatus
	err := poll.Retry(time.Minute, func() (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if found, err = replicas(ctx, r.cluster.nodes[0]); err == nil && !allResponded(found) {
			return errSilentReplicas
		}
		return err
	})
	if err == nil {
		for _, d := range differences(found) {
			r.verdict.addf("replicas", "%s", d)
		}
		return
	}
	var silent []string
	for _, s := range found {
		if s.Applied == nil || s.Checksum == nil {
			silent = append(silent, fmt.Sprintf("partition %d on %s %s", s.Partition, s.Node, s.Error))
		}
	}
	if !errors.Is(err, errSilentReplicas) {
		silent = append(silent, err.Error())
	}
	r.verdict.add(violation{where: "replicas", what: errSilentReplicas.Error(), text: explain(silent...)})
}

// alarms are texts that only a bug puts into a log. The message of every failed assertion has the word "invariant".
var alarms = []string{"panicked", "DATA RACE", "XX000", "failed with an internal error", "invariant", "abandoning a two-phase commit"}

// checkLog reports the first panic, fatal error, internal error, failed assertion or data race in a node's log.
func checkLog(v *verdict, name, text string) {
	lines := strings.SplitAfter(text, "\n")
	for i, l := range lines {
		alarming := slices.ContainsFunc(alarms, func(alarm string) bool { return strings.Contains(l, alarm) })
		if alarming || strings.HasPrefix(l, "panic:") || strings.HasPrefix(l, "fatal error:") {
			v.add(violation{where: name, what: "the log contains: " + strings.TrimSpace(l), text: strings.Join(lines[i:min(i+40, len(lines))], "")})
			return
		}
	}
}
