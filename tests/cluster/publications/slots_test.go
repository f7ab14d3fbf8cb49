//go:build integration

package publications

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const oneTable = "CREATE TABLE t (id int PRIMARY KEY) WITH (placement = 'hash'); CREATE PUBLICATION p FOR TABLE t"

// inserted returns the lines of a new stream for the inserts of some keys.
func inserted(first, last int) string {
	text := "relation public.t d id:23:-1:1; "
	for id := first; id <= last; id++ {
		text += fmt.Sprintf("insert t N(%d); commit\n", id)
	}
	return strings.TrimSpace(text)
}

// testRestart continues a stream on other nodes.
func testRestart(t *testing.T, d *databases) {
	run(t, d.ssmr, oneTable)
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('restart', 'pgoutput')")
	for id := 1; id <= 5; id++ {
		run(t, d.ssmr, fmt.Sprintf("INSERT INTO t VALUES (%d)", id))
	}
	end := currentLSN(t, d.ssmr)
	read := func(node int, from pglogrepl.LSN, first int) *stream {
		t.Helper()
		s := startStream(t, replicationConn(t, d.node(node)), "restart", from)
		wantSameLines(t, fmt.Sprint("the messages from ", from), s.readTo(end), inserted(first, 5))
		return s
	}
	s := read(0, 0, 1)
	ends := s.ends
	s.stop()
	read(1, ends[1], 3).stop()
	s = read(2, ends[1]-2, 2) // the position of the commit
	s.confirm(ends[2] - 3)    // one more than the position of the rows
	s.stop()
	read(0, 0, 3).stop()
	wantRows(t, d.ssmr, fmt.Sprintf("SELECT * FROM pg_replication_slot_advance('restart', '%s')", ends[2]), "restart "+ends[2].String())
	wantError(t, d.ssmr, fmt.Sprintf("SELECT pg_replication_slot_advance('restart', '%s')", ends[0]), "55000")
	s = read(1, ends[0], 4)
	s.confirm(1 << 62)
	s.stop()
	run(t, d.ssmr, "INSERT INTO t VALUES (6)")
	s = startStream(t, s.conn, "restart", 0)
	wantSameLines(t, "the messages after a confirmation of the future", s.readTo(currentLSN(t, d.ssmr)), inserted(6, 6))
	s.stop()
	wantError(t, s.conn, "START_REPLICATION SLOT restart LOGICAL 7FFFFFFF/0 (proto_version '1', publication_names 'p')", "22023")
	run(t, s.conn, "DROP_REPLICATION_SLOT restart")
}

// testExportedSnapshot checks that a slot's snapshot, read on each node, and its stream have each row exactly once.
func testExportedSnapshot(t *testing.T, d *databases) {
	run(t, d.ssmr, oneTable)
	stop := writeUntilStopped(t, d, 1, func(i int) string { return fmt.Sprintf("INSERT INTO t VALUES (%d), (-%[1]d)", i+1) })
	poll.Until(t, "rows are inserted", func() bool { return run(t, d.ssmr, "SELECT count(*) > 9 FROM t") == "t" })
	conn := replicationConn(t, d.node(0))
	slot, err := pglogrepl.CreateReplicationSlot(harness.StepContext(t), conn, "exported", "pgoutput", pglogrepl.CreateReplicationSlotOptions{Temporary: true})
	if err != nil {
		t.Fatal(err)
	}
	var readers []*pgconn.PgConn
	importSnapshot := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '" + slot.SnapshotName + "'"
	for i := range d.cluster.Nodes {
		readers = append(readers, connect(t, d.node(i)))
		run(t, readers[i], importSnapshot)
	}
	stop()
	run(t, d.ssmr, "INSERT INTO t VALUES (0)")
	streamed := strings.Count(startStream(t, conn, "exported", 0).readTo(currentLSN(t, d.ssmr)), "insert")
	want := run(t, d.ssmr, fmt.Sprintf("SELECT count(*) - %d, 0 FROM t", streamed))
	for _, reader := range readers { // the exporter has run another command
		wantRows(t, reader, "SELECT count(*), sum(id) FROM t", want)
	}
	wantError(t, d.ssmr, strings.Replace(importSnapshot, "SNAPSHOT '", "SNAPSHOT 'x", 1), "22023")
}

// testSlots checks privileges, the exclusive use of a slot, and the ways in which a stream ends.
func testSlots(t *testing.T, d *databases) {
	run(t, d.ssmr, oneTable+"; CREATE ROLE plain LOGIN; CREATE ROLE reader LOGIN REPLICATION")
	as := func(role string) string { return strings.Replace(d.node(1), "postgres@", role+"@", 1) }
	wantError(t, connect(t, as("plain")), "SELECT pg_create_logical_replication_slot('s', 'pgoutput')", "42501")
	if _, err := pgconn.Connect(harness.StepContext(t), as("plain")+"&replication=database"); harness.SQLState(err) != "42501" {
		t.Errorf("a role without REPLICATION got %v, want 42501", err)
	}
	conn, elsewhere := replicationConn(t, as("reader")), replicationConn(t, url(d.cluster.Nodes[2].SQL, "postgres"))
	if system, err := pglogrepl.IdentifySystem(harness.StepContext(t), conn); err != nil || system.DBName != d.name || system.XLogPos == 0 {
		t.Errorf("IDENTIFY_SYSTEM returned %+v, %v", system, err)
	}
	run(t, conn, "CREATE_REPLICATION_SLOT s LOGICAL pgoutput (SNAPSHOT 'nothing')")
	const start = "START_REPLICATION SLOT s LOGICAL 0/0 (proto_version '1', publication_names 'p')"
	for sql, code := range map[string]string{
		"CREATE_REPLICATION_SLOT s LOGICAL pgoutput":                  "42710",
		"CREATE_REPLICATION_SLOT \"S\" LOGICAL pgoutput":              "42602",
		"CREATE_REPLICATION_SLOT x LOGICAL wal2json":                  "0A000",
		"CREATE_REPLICATION_SLOT x LOGICAL pgoutput (SNAPSHOT 'use')": "25001",
		"DROP_REPLICATION_SLOT x":                                     "42704",
		strings.Replace(start, "'p'", "'q'", 1):                       "42704",
		"SELECT * FROM t":                                             "42501",
	} {
		wantError(t, conn, sql, code)
	}
	wantError(t, elsewhere, start, "55000")

	s := startStream(t, conn, "s", 0)
	end := currentLSN(t, d.ssmr)
	s.readTo(end)
	s.confirm(end)
	poll.Equal(t, "the confirmation is shown", "t streaming t t reserved slots", func() (string, error) {
		return try(t, d.ssmr, fmt.Sprintf(`SELECT confirmed_flush_lsn = '%s', state, flush_lsn = confirmed_flush_lsn, active, wal_status, database
			FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid WHERE slot_name = 's'`, end))
	})
	wantError(t, replicationConn(t, d.node(0)), start, "55006")
	wantError(t, d.ssmr, "SELECT pg_drop_replication_slot('s')", "55006")
	wantError(t, elsewhere, "DROP DATABASE slots WITH (FORCE)", "55006")
	run(t, d.ssmr, "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = 's'")
	if code := s.failure(); code != "57P01" {
		t.Errorf("a terminated stream ended with %q, want 57P01", code)
	}

	if code := startStream(t, replicationConn(t, d.node(2)+"&wal_sender_timeout=200"), "s", 0).failure(); code != "08006" {
		t.Errorf("the stream of a silent client ended with %q, want 08006", code)
	}
	s = startStream(t, replicationConn(t, d.node(0)), "s", 0)
	dropped := elsewhere.Exec(harness.StepContext(t), "DROP_REPLICATION_SLOT s WAIT")
	run(t, d.ssmr, "DROP PUBLICATION p")
	if code := s.failure(); code != "42704" {
		t.Errorf("the stream of a dropped publication ended with %q, want 42704", code)
	}
	if err := dropped.Close(); err != nil {
		t.Error(err)
	}

	run(t, elsewhere, "SELECT pg_create_logical_replication_slot('temporary', 'pgoutput', true)")
	wantRows(t, d.ssmr, "SELECT slot_name, temporary FROM pg_replication_slots WHERE slot_name IN ('s', 'temporary')", "temporary t")
	_ = elsewhere.Close(t.Context())
	poll.Equal(t, "the temporary slot is dropped", "0", func() (string, error) {
		return try(t, d.ssmr, "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'temporary'")
	})
}

func testRecvlogical(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (word text PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
	program(t, "pg_recvlogical", "-d", d.node(0), "--slot", "received", "--plugin", "pgoutput", "--create-slot")
	for node, word := range []string{"first", "second"} {
		run(t, d.ssmr, "INSERT INTO t VALUES ('"+word+"')")
		out := program(t, "pg_recvlogical", "-d", d.node(node+1), "--slot", "received", "--start", "--no-loop", "-f", "-",
			"-o", "proto_version=1", "-o", "publication_names=p", "--endpos", currentLSN(t, d.ssmr).String())
		if !strings.Contains(out, word) || strings.Count(out, "first")+strings.Count(out, "second") != 1 {
			t.Errorf("got %q, want only the row %q", out, word)
		}
		poll.Equal(t, "the slot is released", "f", func() (string, error) {
			return try(t, d.ssmr, "SELECT active FROM pg_replication_slots WHERE slot_name = 'received'")
		})
	}
	program(t, "pg_recvlogical", "-d", d.node(0), "--slot", "received", "--drop-slot")
}

// A slot that nobody reads is lost when the change log exceeds its limit.
func TestLostSlot(t *testing.T) {
	address := url(harness.Start(t, 1, "--limits-change-log", "1MiB").Nodes[0].SQL, "postgres")
	conn := replicationConn(t, address)
	run(t, conn, "CREATE TABLE t (body text); CREATE PUBLICATION p FOR TABLE t")
	run(t, conn, "SELECT pg_create_logical_replication_slot('stalled', 'pgoutput')")
	run(t, conn, "INSERT INTO t SELECT repeat('x', 100000) FROM generate_series(1, 15)")
	poll.Equal(t, "the slot is lost", "lost", func() (string, error) { return try(t, conn, "SELECT wal_status FROM pg_replication_slots") })
	wantError(t, conn, "START_REPLICATION SLOT stalled LOGICAL 0/0 (proto_version '1', publication_names 'p')", "55000")
	run(t, conn, "SELECT pg_drop_replication_slot('stalled')")
}

// testPositions resumes like Debezium: it starts at the position of the last row that it has delivered, and skips the rows up to
// the first one with that position. The rows of an unlogged table are not sent.
func testPositions(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY); CREATE UNLOGGED TABLE staging (id int); CREATE PUBLICATION p FOR ALL TABLES")
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('positions', 'pgoutput')")
	run(t, d.ssmr, "INSERT INTO t VALUES (0); INSERT INTO staging VALUES (0); INSERT INTO t SELECT generate_series(1, 99)")
	run(t, d.ssmr, "INSERT INTO t VALUES (100), (101)")
	end := currentLSN(t, d.ssmr)
	read := func(node int, from pglogrepl.LSN) []pglogrepl.LSN {
		s := startStream(t, replicationConn(t, d.node(node)), "positions", from)
		defer s.stop()
		s.readTo(end)
		return s.inserts
	}
	all := read(0, 0)
	if len(all) != 102 || !slices.IsSorted(all) || len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Fatalf("got the positions %v, want 102 increasing ones", all)
	}
	for node, delivered := range []int{1, 10, 100} {
		again := read(node, all[delivered-1])
		if rest := again[slices.Index(again, all[delivered-1])+1:]; !slices.Equal(rest, all[delivered:]) {
			t.Errorf("after %d rows, the stream continues with %d, want %d", delivered, len(rest), len(all)-delivered)
		}
	}
	run(t, d.ssmr, "SELECT pg_drop_replication_slot('positions')")
}

// testPositionsInBatches updates rows from several clients, so that their commands share log entries. The positions must increase for
// independent transactions in one partition, and for dependent ones in any number.
func testPositionsInBatches(t *testing.T, d *databases) {
	const rows, clients, updates = 60, 8, 20
	run(t, d.ssmr, fmt.Sprintf(`CREATE TABLE spread (id int PRIMARY KEY, n int); INSERT INTO spread SELECT generate_series(1, %d), 0;
		CREATE TABLE together (id int PRIMARY KEY, n int) WITH (placement = 'auto'); INSERT INTO together SELECT generate_series(0, %d), 0;
		CREATE PUBLICATION p FOR ALL TABLES`, rows, rows*clients-1))
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('rows', 'pgoutput')")
	var running sync.WaitGroup
	for i := range clients {
		conn := connect(t, d.node(i%len(d.cluster.Nodes)))
		running.Go(func() {
			for j := range updates {
				sql := fmt.Sprintf("UPDATE together SET n = n + 1 WHERE id BETWEEN %d AND %d", i*rows, (i+1)*rows-1)
				if j >= updates-3 {
					sql = "UPDATE spread SET n = n + 1"
				}
				if _, err := try(t, conn, sql); err != nil {
					t.Errorf("%s: %v", sql, err)
				}
			}
		})
	}
	running.Wait()
	s := startStream(t, replicationConn(t, d.node(0)), "rows", 0)
	s.readTo(currentLSN(t, d.ssmr))
	s.stop()
	run(t, s.conn, "DROP_REPLICATION_SLOT rows")
	total := 0
	for table, positions := range s.updates {
		if total += len(positions); !slices.IsSorted(positions) || len(slices.Compact(slices.Clone(positions))) != len(positions) {
			t.Errorf("the positions of the updates of table %s do not increase", table)
		}
	}
	if total != rows*clients*updates {
		t.Errorf("got %d updates, want %d", total, rows*clients*updates)
	}
}

// testOrder writes an outbox in descending order of its key, through each way in which a transaction can commit.
func testOrder(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('outbox', 'pgoutput')")
	var want []string
	next := 1000
	for node := range d.cluster.Nodes {
		conn := connect(t, d.node(node))
		for _, delegation := range []string{"off", "always"} {
			run(t, conn, "SET ssmr.delegation = "+delegation)
			for _, begin := range []string{"BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE", ""} {
				var statements, changes []string
				for range 6 {
					next--
					statements = append(statements, fmt.Sprintf("INSERT INTO t VALUES (%d)", next))
					changes = append(changes, fmt.Sprintf("insert t N(%d)", next))
				}
				if begin == "" {
					statements = []string{strings.Join(statements, ";")}
				} else {
					statements = slices.Concat([]string{begin}, statements, []string{"COMMIT"})
				}
				for _, sql := range statements {
					run(t, conn, sql)
				}
				want = append(want, strings.Join(changes, "; ")+"; commit")
			}
		}
	}
	s := startStream(t, replicationConn(t, d.node(0)), "outbox", 0)
	got := s.readTo(currentLSN(t, d.ssmr))
	s.stop()
	wantSameLines(t, "the messages", withoutRelations(got), strings.Join(want, "\n"))
	run(t, d.ssmr, "SELECT pg_drop_replication_slot('outbox')")
}
