//go:build integration

package publications

import "testing"

// testEmittedMessages checks the positions of logical decoding messages, and that they stay in their database.
func testEmittedMessages(t *testing.T, d *databases) {
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p")
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('emitted', 'pgoutput')")
	options := []string{"proto_version '1'", "publication_names 'p'", "messages 'true'"}

	run(t, connect(t, url(d.cluster.Nodes[1].SQL, "postgres")), "SELECT pg_logical_emit_message(false, 'other', ''), pg_logical_emit_message(true, 'other', '')")
	wantError(t, d.ssmr, "SELECT pg_logical_emit_message(true, 'large', repeat('x', 9000000))", "54000")
	wantError(t, d.ssmr, "INSERT INTO t SELECT 1 FROM generate_series(1, 2) RETURNING pg_logical_emit_message(true, 'failed', '')", "23505")
	before := run(t, d.ssmr, "INSERT INTO t VALUES (1) RETURNING pg_logical_emit_message(true, 'row', id::text)")
	exact := run(t, d.ssmr, "SELECT pg_logical_emit_message(false, 'ping', '')")

	s := startStream(t, replicationConn(t, d.node(2)), "emitted", 0, options...)
	wantSameLines(t, "the messages", s.readTo(currentLSN(t, d.ssmr)), "message true row \"1\"; commit\nmessage false ping \"\";")
	s.stop()
	if t.Failed() {
		return
	}
	wantRows(t, d.ssmr, "SELECT '"+before+"' < '"+s.ends[0].String()+"'::pg_lsn, '"+exact+"' = '"+s.messages[1].String()+"'::pg_lsn", "t t")

	resumed := startStream(t, s.conn, "emitted", s.messages[1], options...)
	wantSameLines(t, "the messages after the last one", resumed.readTo(currentLSN(t, d.ssmr)), "")
	resumed.stop()
	run(t, s.conn, "DROP_REPLICATION_SLOT emitted")
}

// testRestartedMessages restarts a statement after it has sent non-transactional messages, some of them from a routine.
func testRestartedMessages(t *testing.T, d *databases) {
	run(t, d.ssmr, `CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0); CREATE PUBLICATION p; CREATE SEQUENCE attempts;
		CREATE FUNCTION announce(pg_lsn) RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN
			PERFORM nextval('attempts'), pg_logical_emit_message(false, 'inner', '');
			PERFORM pg_logical_emit_message(false, 'inner', '');
			RETURN NEXT 1; END $$`)
	run(t, d.ssmr, "SELECT pg_create_logical_replication_slot('restarted', 'pgoutput')")
	other := connect(t, d.node(1))
	run(t, other, "BEGIN; UPDATE counter SET n = 1")
	result := d.ssmr.Exec(t.Context(), `MERGE INTO counter c USING announce(pg_logical_emit_message(false, 'outer', '')) e (id) ON c.id = e.id
		WHEN MATCHED THEN UPDATE SET n = c.n + 1`)
	awaitWaiter(t, connect(t, d.node(2)))
	run(t, other, "COMMIT")
	if err := result.Close(); err != nil {
		t.Fatal(err)
	}
	wantRows(t, d.ssmr, "SELECT currval('attempts')", "2")
	run(t, d.ssmr, "SELECT pg_logical_emit_message(false, 'outer', '')")

	s := startStream(t, replicationConn(t, d.node(2)), "restarted", 0, "proto_version '1'", "publication_names 'p'", "messages 'true'")
	const outer, inner = `message false outer "";`, `message false inner "";`
	wantSameLines(t, "the messages", s.readTo(currentLSN(t, d.ssmr)), outer+" "+inner+" "+inner+" "+outer)
	s.stop()
	run(t, s.conn, "DROP_REPLICATION_SLOT restarted")
}
