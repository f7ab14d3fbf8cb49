//go:build integration

package publications

import (
	"os"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestNetEffects checks that a cluster of format version 13 sends the net effect of each transaction, and that the records keep
// that meaning after the upgrade is finalized.
func TestNetEffects(t *testing.T) {
	cluster := harness.Prepare(t, 1, harness.Hash, "--partitions", "4")
	if err := os.MkdirAll(cluster.Nodes[0].Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	program(t, "tar", "-xzf", "../../datadir/testdata/datadir-13.tar.gz", "-C", cluster.Nodes[0].Dir)
	cluster.Start()
	d := &databases{servers: servers{cluster: cluster}, name: "effects"}
	run(t, harness.Connect(t, cluster.Nodes[0]).PgConn(), "CREATE DATABASE effects")
	d.ssmr = connect(t, d.node(0))
	wantRows(t, d.ssmr, "SELECT version FROM ssmr.cluster", "13")
	checkCases(t, d, netEffectsSchema, netEffectsCases)

	d.name = "effects_upgraded"
	run(t, d.ssmr, "CREATE DATABASE "+d.name)
	d.ssmr = connect(t, d.node(0))
	run(t, d.ssmr, "CREATE TABLE t (id int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t")
	read := slotReader(t, d)
	run(t, d.ssmr, "INSERT INTO t VALUES (1); UPDATE t SET id = 2")
	run(t, d.ssmr, "BEGIN; UPDATE t SET id = 3")
	run(t, connect(t, d.node(0)), "ALTER CLUSTER FINALIZE UPGRADE")
	run(t, d.ssmr, "UPDATE t SET id = 4; CREATE TABLE other (); COMMIT")
	run(t, d.ssmr, "UPDATE t SET id = 5")
	wantSameLines(t, "the messages", read(), "insert t N(2); commit\ndelete t K(2); insert t N(4); commit\nupdate t K(4) N(5); commit")
}

const netEffectsSchema = `CREATE TABLE u (id int PRIMARY KEY, code text); CREATE UNIQUE INDEX ON u (lower(code));
	CREATE FUNCTION twice(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
	CREATE TABLE f (id int PRIMARY KEY, n int); CREATE UNIQUE INDEX ON f (twice(n));
	CREATE TABLE keyless (n int);
	CREATE TABLE room (id int PRIMARY KEY) WITH (placement = 'hash', 'placement.group' = 'id');
	CREATE TABLE chair (id int PRIMARY KEY, room int NOT NULL REFERENCES room) WITH ('placement.follow' = 'chair_room_fkey');
	CREATE TABLE leg (id int PRIMARY KEY, chair int NOT NULL REFERENCES chair) WITH ('placement.follow' = 'leg_chair_fkey');
	INSERT INTO u VALUES (1, 'a'), (2, 'b'); INSERT INTO f VALUES (1, 1), (2, 2); INSERT INTO room VALUES (1), (2)`

var netEffectsCases = [][2]string{
	{"UPDATE u SET code = code || 'x'", "update u N(1,ax); update u N(2,bx)"},
	{"UPDATE u SET code = NULL WHERE id = 1; UPDATE u SET code = 'AX' WHERE id = 2; UPDATE u SET code = 'c' WHERE id = 1",
		"delete u K(1,<n>); update u N(2,AX); insert u N(1,c)"},
	{"UPDATE u SET code = 'd' WHERE id = 1; INSERT INTO u VALUES (0, 'c')", "update u N(1,d); insert u N(0,c)"},
	{"UPDATE u SET id = 3 WHERE id = 0", "delete u K(0,<n>); insert u N(3,c)"},
	{"INSERT INTO u VALUES (9); DELETE FROM u WHERE id = 9", ""},
	{"INSERT INTO u VALUES (8, 'h'); UPDATE u SET code = 'e' WHERE id = 1; INSERT INTO u VALUES (7, 'g'); UPDATE u SET code = 'i' WHERE id = 8",
		"insert u N(8,i); update u N(1,e); insert u N(7,g)"},
	{"UPDATE u SET code = 'd' WHERE id = 1; UPDATE u SET code = 'e' WHERE id = 7", "update u N(1,d); update u N(7,e)"},
	{"INSERT INTO u VALUES (6, 'x'); DELETE FROM u WHERE id = 7; UPDATE u SET code = 'e' WHERE id = 6", "delete u K(7,<n>); insert u N(6,e)"},
	{"UPDATE u SET code = 'y' WHERE id = 8; UPDATE u SET code = 'i' WHERE id = 6; DELETE FROM u WHERE id = 8", "delete u K(8,<n>); update u N(6,i)"},
	{"DELETE FROM u WHERE id = 6", "delete u K(6,<n>)"},
	{"UPDATE f SET n = 3 WHERE id = 1", "update f N(1,3)"},
	{"UPDATE f SET n = n + 2", "delete f K(1,<n>); delete f K(2,<n>); insert f N(1,5); insert f N(2,4)"},
	{"INSERT INTO keyless VALUES (1)", "insert keyless N(1)"},
	{"UPDATE keyless SET n = 2", "update keyless O(1) N(2)"},
	{"INSERT INTO chair VALUES (1, 1); INSERT INTO leg VALUES (1, 1)", "insert chair N(1,1); insert leg N(1,1)"},
	{"UPDATE chair SET room = 2", "update chair N(1,2)"},
	{"MOVE u WHERE true TO PARTITION 3", ""},
	{"ALTER TABLE u SET (placement = 'replicated')", ""},
	{"DELETE FROM u WHERE id = 3", "delete u K(3,<n>)"},
	{"ALTER TABLE u SET (placement = 'hash')", ""},
	{"ALTER TABLE leg RESET ('placement.follow')", ""},
	{"CREATE INDEX ON f (twice(id))", ""},
	{"ALTER TABLE f ADD m serial; ALTER TABLE f SET (placement = 'replicated'); CREATE INDEX ON f (twice(m))", ""},
	{"ALTER TABLE u ADD n float DEFAULT random(); UPDATE u SET n = 1", "update u N(1,d,1); update u N(2,AX,1)"},
	{"INSERT INTO keyless VALUES (3); ALTER TABLE keyless ADD PRIMARY KEY (n)", "truncate keyless; insert keyless N(2); insert keyless N(3)"},
	{"TRUNCATE keyless; ALTER TABLE keyless ALTER n TYPE text", "truncate keyless"},
	{"CREATE TABLE fresh (n int); INSERT INTO fresh VALUES (1); ALTER TABLE fresh ADD PRIMARY KEY (n)", "insert fresh N(1)"},
	{"CREATE TABLE child (n int REFERENCES fresh)", ""},
	{"ALTER TABLE fresh SET (placement = 'replicated'); INSERT INTO fresh VALUES (2)", "error"},
}
