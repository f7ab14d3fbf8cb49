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
