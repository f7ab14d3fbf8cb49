package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// receiptSchema has a table of receipts without a key, so a repeated write is visible. Each receipt has a deferred foreign
// key, and a deferred trigger that copies it. Nobody may insert a row into the table "forbidden".
const receiptSchema = `
	CREATE TABLE parent (id int PRIMARY KEY);
	INSERT INTO parent VALUES (1), (2), (3);
	CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE receipt (parent int REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
	CREATE TABLE copied (parent int);
	CREATE TABLE forbidden (id int);
	CREATE FUNCTION copy_receipt() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO copied VALUES (1); RETURN NULL; END';
	CREATE CONSTRAINT TRIGGER c AFTER INSERT ON receipt INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION copy_receipt();
	CREATE FUNCTION forbid() RETURNS trigger LANGUAGE plpgsql STABLE AS $$BEGIN PERFORM count(*) FROM parent; RAISE 'forbidden'; END$$;
	CREATE CONSTRAINT TRIGGER f AFTER INSERT ON forbidden INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION forbid();
	CREATE FUNCTION sign_receipt() RETURNS int LANGUAGE plpgsql AS 'BEGIN ` + writeReceipt + ` RETURN 1; END';
	CREATE PROCEDURE twice() LANGUAGE plpgsql AS 'BEGIN ` + writeReceipt + ` COMMIT AND CHAIN; ` + writeReceipt + ` END';`

const (
	writeReceipt = "DELETE FROM parent WHERE id = 2; INSERT INTO receipt VALUES (1);"
	// lockAndWrite cannot be replayed.
	lockAndWrite  = "SELECT FROM parent WHERE id = 3 FOR UPDATE; " + writeReceipt
	createScratch = "CREATE TEMP TABLE scratch (id int) ON COMMIT DELETE ROWS"
)

// transactionEnd is one way to end a transaction that writes a receipt.
type transactionEnd struct {
	name, sql     string
	schema, setup string // run once, and in each session
	pipeline      bool   // the statements use the extended protocol, with one Sync
	receipts      int    // the number of receipts after success; 0 means 1
	rejected      bool   // the transaction must never commit
}

var transactionEnds = []transactionEnd{
	{name: "COMMIT", sql: "BEGIN;" + lockAndWrite + "COMMIT"},
	{name: "replayed COMMIT", sql: "BEGIN;" + writeReceipt + "COMMIT"},
	{name: "COMMIT in a pipeline", sql: "BEGIN;" + lockAndWrite + "COMMIT", pipeline: true},
	{name: "COMMIT without BEGIN", sql: lockAndWrite + "COMMIT"},
	{name: "AND CHAIN", sql: "BEGIN;" + lockAndWrite + "COMMIT AND CHAIN"},
	{name: "end of a query", sql: lockAndWrite},
	{name: "Sync", sql: lockAndWrite + "SELECT 1", pipeline: true},
	{name: "before MOVE", sql: lockAndWrite + "MOVE parent WHERE id = 9 TO PARTITION 1"},
	{name: "function", sql: "SELECT sign_receipt()"},
	{name: "EXECUTE", setup: "PREPARE p AS SELECT sign_receipt()", sql: "EXECUTE p"},
	{name: "CREATE TABLE AS", sql: "CREATE TABLE made AS SELECT sign_receipt()"},
	{name: "CALL", sql: "CALL twice()", receipts: 2},
	{name: "DO", sql: "DO 'BEGIN " + writeReceipt + " COMMIT; END'"},
	{name: "SET CONSTRAINTS", sql: "BEGIN;" + writeReceipt + "SET CONSTRAINTS ALL IMMEDIATE; COMMIT"},
	{name: "rejecting trigger", sql: "BEGIN;" + lockAndWrite + "INSERT INTO forbidden VALUES (1); COMMIT", rejected: true},
	{name: "rejecting trigger at SET CONSTRAINTS", rejected: true,
		sql: "BEGIN;" + writeReceipt + "INSERT INTO forbidden VALUES (1); SET CONSTRAINTS ALL IMMEDIATE; COMMIT"},
	{name: "WITH HOLD", sql: "BEGIN;" + writeReceipt + "DECLARE c CURSOR WITH HOLD FOR TABLE parent; COMMIT"},
	{name: "ON COMMIT DELETE ROWS", setup: createScratch, sql: "BEGIN;" + writeReceipt + "INSERT INTO scratch VALUES (1); COMMIT"},
	{name: "ON COMMIT DROP", sql: "BEGIN;" + writeReceipt + "CREATE TEMP TABLE scratch () ON COMMIT DROP; COMMIT"},
	{name: "ON COMMIT after one statement", schema: "DROP TRIGGER c ON receipt", setup: createScratch,
		sql: "WITH r AS (INSERT INTO receipt VALUES (1)), c AS (INSERT INTO copied VALUES (1)) INSERT INTO scratch VALUES (1)"},
	{name: "COPY", sql: "COPY receipt FROM STDIN"},
	{name: "COPY in a block", sql: "BEGIN; DELETE FROM parent WHERE id = 2; COPY receipt FROM STDIN; COMMIT"},
}

// TestReportedOutcomeIsTrue ends a transaction in every way, and lets each of its calls to the cluster fail in turn.
func TestReportedOutcomeIsTrue(t *testing.T) {
	if testing.Short() {
		t.Skip("computes on one goroutine")
	}
	for _, level := range []string{"read committed", "serializable"} {
		cfg := atLevel(level)
		for _, end := range transactionEnds {
			bubble.Run(t, level+"/"+end.name, func(t *testing.T) {
				w, owner := withReceipts(t, cfg)
				defer owner.s.Close()
				owner.do(t, end.schema)
				for call := range end.check(t, w, cfg, 0, 0) {
					end.check(t, w, cfg, call, 1)
					end.check(t, w, cfg, call, 40) // outlasts the retries of a deferred check
				}
			})
		}
	}
}

// check runs the transaction on a new backend, whose calls to the cluster fail for a while after the first good ones. It
// compares the reported outcome with the stored rows, and returns the number of calls.
func (end transactionEnd) check(t *testing.T, w *memcluster.Cluster, cfg Config, good, failing int32) int32 {
	c := connectCopier(t, w, cfg)
	defer c.s.Close()
	c.do(t, "DROP TABLE IF EXISTS made")
	c.do(t, "DELETE FROM receipt; DELETE FROM copied; INSERT INTO parent VALUES (2) ON CONFLICT DO NOTHING")
	c.do(t, end.setup)
	var calls atomic.Int32
	w.SetHook(func(step string, _ object.PartitionID) error {
		switch n := calls.Add(1); {
		case n <= good || n > good+failing:
			return nil
		case step == "written" || step == "transacted":
			return errors.New("the reply was lost")
		}
		return pgerror.New(pgerror.SerializationFailure, "the call was interrupted")
	})
	if end.pipeline {
		const execute = "\nbind\nexecute\n"
		c.extended(t.Context(), "parse: "+strings.ReplaceAll(end.sql, ";", execute+"parse: ")+execute+"sync")
	} else {
		_ = c.query(t.Context(), end.sql)
	}
	w.SetHook(nil)
	out := c.take()
	c.do(t, "ROLLBACK")
	receipts, failed := c.countRows(t, "receipt"), strings.Contains(out, "ERROR")
	want := cmp.Or(end.receipts, 1)
	switch {
	case strings.Contains(out, "ERROR 40003"):
		want = min(want, receipts)
	case strings.Contains(out, "taken effect"):
		want = 1
	case failed || end.rejected:
		want = 0
	}
	if copies := c.countRows(t, "copied"); receipts != want || copies != want {
		t.Fatalf("%d calls failed after %d: got %d receipts and %d copies, want %d after\n%s", failing, good, receipts, copies, want, out)
	}
	if strings.Contains(out, "INTERNAL") || strings.Contains(out, "ERROR 25P01") || failed != end.rejected && (failing == 0 || end.rejected) {
		t.Fatalf("%d calls failed after %d: unexpected result\n%s", failing, good, out)
	}
	if failed && c.countRows(t, "pg_cursors") > 0 {
		t.Fatalf("%d calls failed after %d: a cursor has outlived its failed transaction\n%s", failing, good, out)
	}
	return calls.Load()
}

func withReceipts(t *testing.T, cfg Config) (*memcluster.Cluster, *client) {
	w := memcluster.NewDistributed(t, 2)
	c := connectCopier(t, w, cfg)
	c.do(t, receiptSchema)
	return w, c
}

func connectCopier(t *testing.T, w *memcluster.Cluster, cfg Config) *client {
	c := connect(t, newBackend(t, w, cfg), nil)
	c.s.(*Session).conn.Client = &oneRowCopier{recorder: c.r}
	return c
}

func (c *client) countRows(t *testing.T, table string) (n int) {
	t.Helper()
	if _, err := fmt.Sscanf(c.do(t, "SELECT count(*) FROM "+table), "count:int8\n%d", &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// oneRowCopier is a client that sends one row for COPY FROM.
type oneRowCopier struct {
	*recorder
	session.Copier
	sent bool
}

func (*oneRowCopier) CopyIn(int, bool) error { return nil }

func (c *oneRowCopier) ReadCopy(context.Context) ([]byte, error) {
	if c.sent {
		return nil, io.EOF
	}
	c.sent = true
	return []byte("1\n"), nil
}

func TestInterruptedDeferredCheckIsRepeated(t *testing.T) {
	bubble.Test(t, testInterruptedDeferredCheckIsRepeated)
}

func testInterruptedDeferredCheckIsRepeated(t *testing.T) {
	w, c := withReceipts(t, atLevel("read committed"))
	c.do(t, "BEGIN; SELECT FROM parent WHERE id = 3 FOR UPDATE; DELETE FROM parent WHERE id = 2")
	var failed atomic.Bool
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && !failed.Swap(true) {
			return pgerror.New(pgerror.SerializationFailure, "the snapshot was lost")
		}
		return nil
	})
	if got := c.do(t, "COMMIT"); got != "COMMIT\n" || !failed.Load() || c.countRows(t, "parent") != 2 {
		t.Errorf("got %q, want a commit after an interrupted read (interrupted: %t)", got, failed.Load())
	}
}

// fullSink rejects every row.
type fullSink struct{ *recorder }

func (fullSink) Row([]datum.Datum) error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "the row is too large")
}

func TestErrorAfterCommitDoesNotDenyIt(t *testing.T) {
	bubble.Test(t, testErrorAfterCommitDoesNotDenyIt)
}

func testErrorAfterCommitDoesNotDenyIt(t *testing.T) {
	for _, sql := range []string{"INSERT INTO copied VALUES (1) RETURNING 1", "EXECUTE p", "EXPLAIN ANALYZE EXECUTE p", "SELECT sign_receipt()", "CALL q(NULL)"} {
		_, c := withReceipts(t, Config{})
		c.do(t, `PREPARE p AS INSERT INTO copied VALUES (1) RETURNING 1;
			CREATE PROCEDURE q(OUT n int) LANGUAGE plpgsql AS 'BEGIN n := sign_receipt(); END'`)
		_, err := c.s.Query(t.Context(), session.StatementText{SQL: sql}, 0, 1, fullSink{&recorder{}})
		if rows := c.countRows(t, "copied"); sqlState(err) != pgerror.StatementCompletionUnknown || rows != 1 {
			t.Errorf("%s: got %v and %d rows, want 40003 and 1 row", sql, err, rows)
		}
	}
}

func TestOnCommitActionFollowsDeferredTriggers(t *testing.T) {
	bubble.Test(t, testOnCommitActionFollowsDeferredTriggers)
}

func testOnCommitActionFollowsDeferredTriggers(t *testing.T) {
	_, c := withReceipts(t, Config{})
	c.do(t, "CREATE TEMP TABLE copied (id int) ON COMMIT DELETE ROWS")
	c.do(t, writeReceipt)
	if rows := c.countRows(t, "copied"); rows != 0 {
		t.Errorf("got %d rows after the commit, want 0", rows)
	}
}

func TestCompoundStatementNotifies(t *testing.T) {
	channels, err := notify.New(notify.Config{Transport: oneNode{}, Terminate: func(uint32, *pgerror.Error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer channels.Close()
	b := newBackend(t, memcluster.New(t, 1), Config{})
	b.deps.Channels = channels
	c := connect(t, b, nil)
	listener := channels.Open(1, c.s.(*Session).catalog.Database, nil, func() {})
	defer listener.Close()
	listener.Listen("c")
	c.do(t, "CREATE TABLE t AS SELECT pg_notify('c', '')::text")
	heard := 0
	if listener.Take(func(notify.Notification) { heard++ }); heard != 1 {
		t.Errorf("got %d notifications, want 1", heard)
	}
}

// EXPLAIN ANALYZE formats the plan after its write has committed. A cancellation must not hide that commit.
func TestCancelAfterExplainedWrite(t *testing.T) {
	w := memcluster.New(t, 4)
	c := connect(t, newBackend(t, w, Config{}), nil)
	c.do(t, "CREATE TABLE t (id int PRIMARY KEY)")
	for sql, want := range map[string]int{
		"INSERT INTO t VALUES (3)":                   3,
		"INSERT INTO t VALUES (3), (4) RETURNING id": 4,
		"DELETE FROM t WHERE id = 1":                 1,
		"DELETE FROM t":                              0,
	} {
		c.do(t, "DELETE FROM t; INSERT INTO t VALUES (1), (2)")
		ctx, cancel := context.WithCancel(t.Context())
		w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "written" || step == "transacted" {
				cancel()
			}
			return nil
		})
		err := c.query(ctx, "EXPLAIN ANALYZE "+sql)
		w.SetHook(nil)
		cancel()
		if err != nil && !pgerror.HasCode(err, pgerror.StatementCompletionUnknown) {
			t.Errorf("EXPLAIN ANALYZE %s failed with %q, want success or 40003", sql, err)
		}
		c.take()
		if got := c.countRows(t, "t"); got != want {
			t.Errorf("EXPLAIN ANALYZE %s has left %d rows, want %d", sql, got, want)
		}
	}
}
