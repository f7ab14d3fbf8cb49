package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	restoredInstants = 2
	// instantTolerance is how far the cluster's time of a commit may be from the history's, if the clocks are right.
	instantTolerance = time.Second
)

func (r *testRun) archiveURL() string {
	url := "file://" + filepath.Join(r.dir, "archive")
	if r.cfg.combination.encrypted {
		url += "?KEY_FILE=" + r.archiveKeyFile()
	}
	return url
}

func (r *testRun) archiveKeyFile() string { return filepath.Join(r.dir, "archive.key") }

// auditArchive restores random instants of the traffic, checks their tables, and gives the ledger an audit of each. Such an audit
// counts as a read that ran at about that instant. Call it after all failures and operations have ended.
func (r *testRun) auditArchive(c *client) {
	l := r.injector.ledger
	first, last := l.activeSpan()
	var from time.Time
	if !r.injector.awaitState(func() string {
		var start, end *time.Time
		c.execUntilDone("SELECT max(restorable_from), max(restorable_until) FROM ssmr.archive", &start, &end)
		if start == nil || end.Before(r.log.start.Add(last)) {
			return "the archive lacks the last transactions"
		}
		from = *start
		return ""
	}) {
		return
	}
	tolerance := r.cfg.combination.clockTolerance()
	first = max(first, from.Sub(r.log.start))
	for i := range restoredInstants {
		at := first + time.Duration(c.rnd.Int64N(int64(max(last-first, 1))))
		instant := r.log.start.Add(at).Format(time.RFC3339Nano)
		if at == from.Sub(r.log.start) {
			instant = "latest"
		}
		database := fmt.Sprint("instant", i)
		r.logf("restoring %s as database %s", instant, database)
		span := result{outcome: done, call: int64(at - tolerance), returned: int64(at + tolerance)}
		if instant == "latest" {
			span.returned = r.log.now() + int64(scaleStallLimit)
		}
		err := c.exec(fmt.Sprintf("RESTORE DATABASE postgres AS %s FROM '%s' AS OF '%s'", database, r.archiveURL(), instant)).err
		if err == nil {
			err = (&restoredCopy{backup: takenBackup{result: span}, database: database}).audit(c.node, l)
		}
		if err == nil {
			err = r.checkRestoredTables(c.node, database)
		}
		if err != nil {
			r.verdict.addf("archive", "could not restore and read the state as of %s: %s", instant, describeError(err))
		}
	}
}

// clockTolerance returns how far the cluster's time of a commit may be from the history's.
func (c *combination) clockTolerance() time.Duration {
	has := func(name string) bool {
		return slices.ContainsFunc(c.sequence, func(f failure) bool { return f.name == name })
	}
	switch {
	case has("clock"): // the cluster's time may be far ahead of the history's, so any instant that has the tables will do
		return 1000 * time.Hour
	case has("skew"):
		return instantTolerance + maxPhysicalSkew
	}
	return instantTolerance
}

// activeSpan returns the times on the history's clock from the first acknowledged transaction to the last.
func (l *ledger) activeSpan() (first, last time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.transactions {
		if at := time.Duration(t.returned); t.outcome == done {
			if last = max(last, at); first == 0 || at < first {
				first = at
			}
		}
	}
	return first, last
}

// checkRestoredTables is checkTables for a restored database.
func (r *testRun) checkRestoredTables(n *node, database string) error {
	ctx, cancel := context.WithTimeout(context.Background(), scaleStallLimit)
	defer cancel()
	conn, err := n.ConnectDSN(ctx, n.DSN()+"&dbname="+database)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, t := range r.tables() {
		rows, _ := conn.Query(ctx, "SELECT * FROM ssmr.check_table($1::regclass)", t.name)
		found, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil {
			return err
		}
		if len(found) > 0 {
			r.verdict.add(violation{where: "archive", what: "table " + t.name + " of database " + database + " is inconsistent", text: explain(found...)})
		}
	}
	return nil
}
