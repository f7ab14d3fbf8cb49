//go:build cluster

package consistency

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestGroupsMoveUnderLoad checks that moves of placement groups are invisible to concurrent readers and writers,
// and that a placement group is always in exactly one partition.
func TestGroupsMoveUnderLoad(t *testing.T) {
	for _, placement := range []string{"least_loaded", "hash"} {
		t.Run(placement, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { moveGroups(t, placement) })
		})
	}
}

func moveGroups(t *testing.T, placement string) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	var admins []*pgx.Conn
	for _, n := range cluster.Nodes {
		admins = append(admins, harness.Connect(t, n))
	}
	with := " WITH (placement = '" + placement + "', 'placement.group' = 'owner', 'placement.group_name' = 'owners')"
	harness.MustExec(t, admins[0], "CREATE TABLE placed (owner int, id int, n bigint NOT NULL, PRIMARY KEY (owner, id))"+with)
	harness.MustExec(t, admins[0], "CREATE TABLE note (owner int PRIMARY KEY, text text)"+with)
	harness.MustExec(t, admins[0], "INSERT INTO note SELECT i, 'n' FROM generate_series(0, 5) i")
	l := startOwners(t, cluster)
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 60 {
		owner, to := random.IntN(6), random.IntN(4)+1
		harness.MustExec(t, admins[round%3], fmt.Sprintf("MOVE GROUP owners WHERE owner = %d TO PARTITION %d", owner, to))
		whole(t, admins[(round+1)%3])
		if round%10 == 9 {
			l.check(t, admins[(round+2)%3], fmt.Sprintf("round %d", round))
		}
	}
	harness.MustExec(t, admins[0], "MOVE GROUP owners TO POLICY UNPIN")
	l.check(t, admins[0], "where the policy wants them")
	l.end()
	restart(t, cluster, l)
	whole(t, harness.Connect(t, cluster.Nodes[0]))
}

// TestLargeGroupMoves moves a placement group that is copied in many steps. The group, including concurrent writes,
// must always be entirely in one partition, even if a node fails. A cancelled move must leave the group at its
// source. No move may leave a stale copy behind.
func TestLargeGroupMoves(t *testing.T) {
	for _, groups := range []string{"1", "4"} {
		t.Run(groups+" Raft groups", func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { moveLargeGroup(t, testcluster.Start(t, 3, harness.Hash, "--raft-groups", groups)) })
		})
	}
}

func moveLargeGroup(t *testing.T, cluster *testcluster.Cluster) {
	const rows = 6000
	ctx := context.Background()
	mover, conn := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	harness.MustExec(t, conn, "CREATE TABLE placed (owner int, id int, n int, PRIMARY KEY (owner, id)) WITH (placement = 'least_loaded', 'placement.group' = 'owner')")
	harness.MustExec(t, conn, "CREATE INDEX ON placed (n)")
	harness.MustExec(t, conn, "INSERT INTO placed SELECT 0, g, 0 FROM generate_series(1, $1::int) g", rows)
	number := func(sql string) (n int) {
		t.Helper()
		if err := conn.QueryRow(ctx, sql).Scan(&n); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return n
	}
	random, count, sum := rand.New(rand.NewPCG(1, 2)), rows, 0
	place := func() int { return number("SELECT _partition FROM placed LIMIT 1") }
	// move starts a move, and reads and writes until it ends. It calls copying if it observes the copy phase. It
	// reports whether it observed that phase, and whether the placement group moved.
	move := func(copying func()) (seen, moved bool, err error) {
		from, ended := place(), make(chan error, 1)
		go func() {
			_, err := mover.Exec(ctx, fmt.Sprintf("MOVE GROUP placed WHERE owner = 0 TO PARTITION %d", from%4+1))
			ended <- err
		}()
		for len(ended) == 0 {
			if !seen && number("SELECT count(*) FROM ssmr.moves WHERE state = 'copying'") > 0 {
				seen = true
				copying()
			}
			id := 1 + random.IntN(rows)
			sum += number(fmt.Sprintf("WITH u AS (UPDATE placed SET n = n + 1 WHERE owner = 0 AND id = %d RETURNING 1) SELECT count(*) FROM u", id))
			count -= number(fmt.Sprintf("WITH d AS (DELETE FROM placed WHERE owner = 0 AND id = %d AND n = 0 RETURNING 1) SELECT count(*) FROM d", id+1))
			count += number(fmt.Sprintf("WITH i AS (INSERT INTO placed VALUES (0, %d, 0) ON CONFLICT DO NOTHING RETURNING 1) SELECT count(*) FROM i", 2*id))
			whole(t, conn)
			if n, s := number("SELECT count(*) FROM placed"), number("SELECT coalesce(sum(n), 0) FROM placed WHERE n > 0"); n != count || s != sum {
				t.Fatalf("%d rows with a sum of %d, not %d with %d", n, s, count, sum)
			}
		}
		poll.Until(t, "no copy is left", func() bool {
			return number("SELECT count(*) FROM ssmr.moves WHERE finished IS NULL") == 0 && number("SELECT sum(objects) FROM ssmr.partitions") == count
		})
		if n := number("SELECT count(*) FROM placed WHERE owner = 0"); n != count || number("SELECT count(*) FROM ssmr.check_table('placed')") > 0 {
			t.Fatalf("the placement group has %d rows of %d, or the index disagrees with them", n, count)
		}
		return seen, place() != from, <-ended
	}
	poll.Until(t, "a move is canceled before its switchover", func() bool {
		_, moved, err := move(func() { _ = mover.PgConn().CancelRequest(ctx) })
		if harness.SQLState(err) != "57014" && (err != nil || !moved) {
			t.Fatalf("a canceled move: moved %v, %v", moved, err)
		}
		return !moved
	})
	poll.Until(t, "a node is lost during a move", func() bool {
		seen, moved, err := move(cluster.Nodes[2].Kill)
		if err != nil || !moved {
			t.Fatalf("moved %v, %v", moved, err)
		}
		return seen
	})
}

// TestCascadesChangeGroups checks that ON UPDATE CASCADE relocates rows to the placement group of their new key,
// whether or not the group column is part of their primary key.
func TestCascadesChangeGroups(t *testing.T) { testcluster.Run(t, testCascadesChangeGroups) }

func testCascadesChangeGroups(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash).Nodes[0])
	const with = " WITH (placement = 'least_loaded', 'placement.group_name' = 'rooms', 'placement.group' = "
	for _, sql := range []string{
		"CREATE TABLE room (id text PRIMARY KEY)" + with + "'id')",
		"CREATE TABLE message (id int PRIMARY KEY, room text NOT NULL REFERENCES room ON UPDATE CASCADE)" + with + "'room')",
		"CREATE TABLE member (room text REFERENCES room ON UPDATE CASCADE, who text, PRIMARY KEY (room, who))" + with + "'room')",
		"INSERT INTO room VALUES ('a'), ('b'); INSERT INTO message VALUES (1, 'a'), (2, 'a'), (3, 'b'); INSERT INTO member VALUES ('a', 'me'), ('b', 'me')",
		"UPDATE room SET id = 'c' WHERE id = 'a'",
	} {
		harness.MustExec(t, conn, sql)
	}
	var got string
	err := conn.QueryRow(context.Background(), `SELECT string_agg(r.id || m.id, ' ' ORDER BY m.id) FROM room r JOIN message m ON m.room = r.id JOIN member w ON w.room = r.id
		WHERE m.id IN (1, 2, 3) AND m._partition = r._partition AND w._partition = r._partition`).Scan(&got)
	if err != nil || got != "c1 c2 b3" {
		t.Errorf("the colocated rows are %q: %v", got, err)
	}
}

// TestMovesWaitForLocks checks that a move to another Raft group does not break row locks. Unlocked rows move at
// once, locked rows move after their transaction ends, and that transaction commits.
func TestMovesWaitForLocks(t *testing.T) { testcluster.Run(t, testMovesWaitForLocks) }

func testMovesWaitForLocks(t *testing.T) {
	ctx, cluster := context.Background(), testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	mover, holder, conn := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])
	for _, c := range []struct {
		table, options, moved string
		rows                  int // rows for each of the two owners
	}{
		{"single", "", "single", 1},
		{"small", ", 'placement.group' = 'owner'", "GROUP small", 3},
		{"large", ", 'placement.group' = 'owner'", "GROUP large", 3000},
	} {
		t.Log(c.table)
		number := func(sql string) (n int) {
			t.Helper()
			if err := conn.QueryRow(ctx, strings.ReplaceAll(sql, "$table", c.table)).Scan(&n); err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			return n
		}
		harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE %s (owner int, id int, n int, PRIMARY KEY (owner, id)) WITH (placement = 'least_loaded'%s)", c.table, c.options))
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT o, g, 0 FROM generate_series(0, 1) o, generate_series(1, %d) g", c.table, c.rows))
		harness.MustExec(t, conn, fmt.Sprintf("MOVE %s WHERE owner < 2 TO PARTITION 1", c.moved))
		poll.Until(t, "no copy is left", func() bool { return number("SELECT count(*) FROM ssmr.moves WHERE finished IS NULL") == 0 })
		move, ended := fmt.Sprintf("MOVE %s WHERE owner < 2 TO PARTITION 2", c.moved), make(chan error, 1)
		lock := func() {
			harness.MustExec(t, holder, "BEGIN ISOLATION LEVEL READ COMMITTED")
			harness.MustExec(t, holder, fmt.Sprintf("UPDATE %s SET n = n + 1 WHERE owner = 0 AND id = 1", c.table))
		}
		if c.table == "large" { // take the lock during the copy phase
			go func() { _, err := mover.Exec(ctx, move); ended <- err }()
			poll.Until(t, "the copy has begun", func() bool {
				return len(ended) > 0 || number("SELECT count(*) FROM ssmr.moves WHERE state = 'copying'") > 0
			})
			lock()
		} else {
			lock()
			harness.MustExec(t, mover, "SET lock_timeout = '50ms'")
			if _, err := mover.Exec(ctx, move); harness.SQLState(err) != "55P03" {
				t.Fatalf("with lock_timeout: %v", err)
			}
			harness.MustExec(t, mover, "RESET lock_timeout")
			go func() { _, err := mover.Exec(ctx, move); ended <- err }()
		}
		poll.Until(t, "the unlocked rows have moved", func() bool { return number("SELECT min(_partition) FROM $table WHERE owner = 1") == 2 })
		place := number("SELECT min(_partition) FROM $table WHERE owner = 0")
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s VALUES (0, 0, 1)", c.table))
		time.Sleep(time.Second)
		if now := number("SELECT _partition FROM $table WHERE owner = 0 AND id = 1"); now != place || c.table != "large" && now != 1 {
			t.Errorf("a locked row moved to partition %d", now)
		}
		harness.MustExec(t, holder, "COMMIT")
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		if n, sum := number("SELECT count(*) FROM $table WHERE id > 0 AND _partition = 2"), number("SELECT sum(n) FROM $table"); n != 2*c.rows || sum != 2 {
			t.Errorf("%d of %d rows have arrived, and %d of 2 writes", n, 2*c.rows, sum)
		}
	}
}

// TestMoveToPolicyReevaluatesAfterLockWait checks that MOVE ... TO POLICY consults the placement policy again after waiting for a
// row lock, because the lock holder may have changed the row.
func TestMoveToPolicyReevaluatesAfterLockWait(t *testing.T) {
	testcluster.Run(t, testMoveToPolicyReevaluatesAfterLockWait)
}

func testMoveToPolicyReevaluatesAfterLockWait(t *testing.T) {
	ctx, cluster := context.Background(), testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	mover, holder, conn := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1]), harness.Connect(t, cluster.Nodes[2])
	for _, c := range []struct{ options, moved string }{{"", "t"}, {", 'placement.group' = 'id'", "GROUP t"}} {
		places := func() (list string) {
			t.Helper()
			if err := conn.QueryRow(ctx, "SELECT string_agg(_partition::text, ' ' ORDER BY id) FROM t").Scan(&list); err != nil {
				t.Fatal(err)
			}
			return list
		}
		harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, region text) WITH (placement = 'list', list.column = 'region', list.map = 'eu:1,us:1'"+c.options+")")
		harness.MustExec(t, conn, "INSERT INTO t VALUES (1, 'eu'), (2, 'eu'), (3, 'eu')")
		harness.MustExec(t, conn, "ALTER TABLE t SET (list.map = 'eu:2,us:1')")
		harness.MustExec(t, holder, "BEGIN ISOLATION LEVEL READ COMMITTED")
		harness.MustExec(t, holder, "UPDATE t SET region = 'us' WHERE id = 1")
		harness.MustExec(t, holder, "SELECT FROM t WHERE id = 2 FOR UPDATE")
		ended := make(chan error, 1)
		go func() { _, err := mover.Exec(ctx, "MOVE "+c.moved+" TO POLICY"); ended <- err }()
		poll.Until(t, "the unlocked rows have moved", func() bool { return places() == "1 1 2" })
		harness.MustExec(t, holder, "COMMIT")
		if err := <-ended; err != nil || places() != "1 2 2" {
			t.Errorf("MOVE %s: %v; the rows are in partitions %s, want 1 2 2", c.moved, err, places())
		}
		harness.MustExec(t, conn, "DROP TABLE t")
	}
}

// whole checks that all rows of each placement group are in one partition.
func whole(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	rows, err := conn.Query(context.Background(), "SELECT owner, min(_partition), max(_partition) FROM placed GROUP BY owner")
	if err != nil {
		t.Fatal(err)
	}
	var owner, minimum, maximum int32
	if _, err := pgx.ForEachRow(rows, []any{&owner, &minimum, &maximum}, func() error {
		if minimum != maximum {
			t.Errorf("placement group %d is in partitions %d and %d", owner, minimum, maximum)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestSingleGroupStatementsUseOnePartition checks that a statement which restricts the group columns to constants contacts only
// that placement group's partition, under any placement policy. A row whose group columns change must join the
// other tables' rows in its new group, and ssmr.groups must reflect this.
func TestSingleGroupStatementsUseOnePartition(t *testing.T) {
	testcluster.Run(t, testSingleGroupStatementsUseOnePartition)
}

func testSingleGroupStatementsUseOnePartition(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash).Nodes[0])
	for _, placement := range []string{"least_loaded", "hash", "column"} {
		group := "'placement.group' = 'room', 'placement.group_name' = 'of_" + placement + "'"
		if placement == "column" { // this policy has its own option for grouping
			group = "'placement.columns' = 'room'"
		}
		message, member := "message_"+placement, "member_"+placement
		harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE %s (room int, id int, body text, PRIMARY KEY (room, id)) WITH (placement = '%s', %s)", message, placement, group))
		harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE %s (room int, name text, PRIMARY KEY (room, name)) WITH (placement = '%s', %s)", member, placement, group))
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT g %% 8, g, 'x' FROM generate_series(1, 80) g", message))
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT g %% 8, g::text FROM generate_series(1, 16) g", member))
		name := "of_" + placement
		if placement == "column" {
			name = message
		}
		for room := range 8 {
			to := room%4 + 1
			harness.MustExec(t, conn, fmt.Sprintf("MOVE GROUP %s WHERE room = %d TO PARTITION %d", name, room, to))
			for _, sql := range []string{
				"SELECT * FROM %s WHERE room = %d ORDER BY id DESC LIMIT 3",
				"UPDATE %s SET body = 'y' WHERE room = %d",
				"DELETE FROM %s WHERE room = %d AND id > 78",
			} {
				if got := partitionsAsked(t, conn, fmt.Sprintf(sql, message, room)); got != fmt.Sprint(to) {
					t.Errorf("%s: %s contacts partitions %s, but the placement group is in %d", placement, sql, got, to)
				}
			}
		}
		harness.MustExec(t, conn, fmt.Sprintf("UPDATE %s SET room = 1 WHERE room = 2 AND id < 40", message))
		var rows, places int
		if err := conn.QueryRow(context.Background(), fmt.Sprintf("SELECT count(*), count(DISTINCT _partition) FROM %s WHERE room = 1", message)).Scan(&rows, &places); err != nil || rows != 15 || places != 1 {
			t.Errorf("%s: group 1 has %d rows in %d partitions, %v", placement, rows, places, err)
		}
		var partition int
		var pinned, since bool
		if err := conn.QueryRow(context.Background(), "SELECT partition, objects >= 15, pinned, since IS NOT NULL FROM ssmr.groups WHERE name = $1 AND key = '1'", name).
			Scan(&partition, new(bool), &pinned, &since); err != nil || partition != 2 || !pinned || !since {
			t.Errorf("%s: ssmr.groups has group 1 in partition %d, pinned %v, since %v, %v", placement, partition, pinned, since, err)
		}
	}
}

// TestRulesHoldForGroups checks that placement groups are neither created in nor moved to a partition that the
// placement rules exclude. A pinned group must stay in place when the placement policy is consulted again.
func TestRulesHoldForGroups(t *testing.T) { testcluster.Run(t, testRulesHoldForGroups) }

func testRulesHoldForGroups(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash).Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE message (room int, id int, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')")
	harness.MustExec(t, conn, "CREATE UNIQUE INDEX ON message ((room * 100 + id))") // some index entries belong to partition 2
	harness.MustExec(t, conn, "ALTER PARTITION 2 SET (accepting = false)")
	harness.MustExec(t, conn, "ALTER PARTITION 3 SET (labels = 'region=eu')")
	harness.MustExec(t, conn, "INSERT INTO message SELECT g % 20, g FROM generate_series(0, 59) g")
	where := func(want string) {
		t.Helper()
		var got string
		if err := conn.QueryRow(context.Background(), "SELECT string_agg(DISTINCT _partition::text, ',') FROM message WHERE room >= 20 OR _partition = 2").Scan(&got); err != nil || got != want {
			t.Errorf("groups are in %q, not %q, %v", got, want, err)
		}
	}
	if _, err := conn.Exec(context.Background(), "MOVE GROUP message WHERE room = 1 TO PARTITION 2"); harness.SQLState(err) != "55000" {
		t.Errorf("moving a placement group to an excluded partition: %v", err)
	}
	harness.MustExec(t, conn, "ALTER TABLE message SET (require = 'region=eu')")
	harness.MustExec(t, conn, "INSERT INTO message SELECT g % 20 + 20, g FROM generate_series(0, 59) g")
	where("3")
	harness.MustExec(t, conn, "ALTER TABLE message RESET (require)")
	harness.MustExec(t, conn, "MOVE GROUP message WHERE room >= 20 TO PARTITION 1 PIN")
	harness.MustExec(t, conn, "MOVE GROUP message TO POLICY")
	where("1")

	// One table's require option applies to all tables that share its placement groups.
	harness.MustExec(t, conn, "CREATE TABLE member (room int PRIMARY KEY) WITH (placement = 'least_loaded', 'placement.group' = 'room', 'placement.group_name' = 'message')")
	harness.MustExec(t, conn, "SET statement_timeout = '1min'")
	for i, table := range []string{"message", "member"} {
		harness.MustExec(t, conn, "DELETE FROM message WHERE room >= 20")
		harness.MustExec(t, conn, "ALTER TABLE "+table+" SET (require = 'region=eu')")
		if i == 0 {
			harness.MustExec(t, conn, "INSERT INTO member SELECT generate_series(100, 119)")
		}
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO message SELECT g + %d, 0 FROM generate_series(100, 119) g", 100*i))
		where("3")
		if _, err := conn.Exec(context.Background(), "MOVE GROUP message WHERE room = 100 TO PARTITION 4"); harness.SQLState(err) != "55000" {
			t.Errorf("moving a placement group to a partition that table %s excludes: %v", table, err)
		}
		harness.MustExec(t, conn, "ALTER TABLE "+table+" RESET (require)")
	}
}

// partitionsAsked returns the IDs of the partitions that a statement contacts, according to EXPLAIN ANALYZE.
func partitionsAsked(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	rows, err := conn.Query(context.Background(), "EXPLAIN ANALYZE "+sql)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		if asked, found := strings.CutPrefix(line, "Partition IDs: "); found {
			return asked
		}
	}
	return ""
}

// TestGroupsViewAndFullPartitions checks that ssmr.groups reports the rows and bytes of each placement group, and that no
// new group is placed in a full partition.
func TestGroupsViewAndFullPartitions(t *testing.T) {
	testcluster.Run(t, testGroupsViewAndFullPartitions)
}

func testGroupsViewAndFullPartitions(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash).Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE message (room int, id int, body text, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')")
	harness.MustExec(t, conn, "INSERT INTO message SELECT g % 4, g, repeat('x', 100 * (g % 4 + 1)) FROM generate_series(0, 39) g")
	var same int // each partition holds one group, so their counts must match
	poll.Until(t, "placement groups report the expected rows and bytes", func() bool {
		err := conn.QueryRow(context.Background(), "SELECT count(*) FROM ssmr.groups JOIN ssmr.partitions USING (partition, objects, bytes) WHERE objects = 10").Scan(&same)
		return err == nil && same == 4
	})
	harness.MustExec(t, conn, "ALTER PARTITION 1 SET (capacity = '1kB')")
	next := 100
	poll.Until(t, "no new placement group is placed in a full partition", func() bool { // sizes are reported periodically
		harness.MustExec(t, conn, "INSERT INTO message SELECT $1::int + g, 1, 'y' FROM generate_series(0, 39) g", next)
		full := 0
		err := conn.QueryRow(context.Background(), "SELECT count(*) FROM message WHERE room >= $1 AND _partition = 1", next).Scan(&full)
		next += 40
		return err == nil && full == 0
	})
}

// TestUniqueEntriesLiveInGroups checks that the entries of a unique index that includes the group columns are
// stored with their rows and move with them. Entries of a dropped index or of a failed build must not block a move.
func TestUniqueEntriesLiveInGroups(t *testing.T) { testcluster.Run(t, testUniqueEntriesLiveInGroups) }

func testUniqueEntriesLiveInGroups(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	ctx, conn, other := context.Background(), harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	harness.MustExec(t, conn, "CREATE TABLE member (team int, id int, email text, about text, PRIMARY KEY (team, id), UNIQUE (email, team)) WITH (placement = 'least_loaded', 'placement.group' = 'team')")
	const rows = 4500 // enough for a bulk load
	harness.MustExec(t, conn, "INSERT INTO member SELECT 1, g, 'm' || g, repeat('x', 4000) FROM generate_series(1, $1::int) g", rows)
	to := 0
	move := func(objects int) {
		t.Helper()
		to = to%4 + 1
		harness.MustExec(t, other, fmt.Sprintf("MOVE GROUP member WHERE team = 1 TO PARTITION %d", to))
		poll.Until(t, fmt.Sprintf("partition %d has %d objects, and the others none", to, objects), func() (so bool) {
			err := conn.QueryRow(ctx, "SELECT bool_and(objects = CASE partition WHEN $1 THEN $2::int ELSE 0 END) AND NOT EXISTS (SELECT FROM ssmr.check_table('member')) FROM ssmr.partitions", to, objects).Scan(&so)
			return err == nil && so
		})
	}
	move(2 * rows)
	harness.MustExec(t, conn, "TRUNCATE member; INSERT INTO member SELECT 1, g, 'm' || g FROM generate_series(1, 10) g")
	for _, step := range []struct {
		sql     string
		objects int
	}{
		{"BEGIN; CREATE UNIQUE INDEX second ON member (team, upper(email)); ROLLBACK", 20},
		{"BEGIN; SAVEPOINT s; CREATE UNIQUE INDEX second ON member (team, upper(email)); ROLLBACK TO s; CREATE VIEW v AS SELECT 1; COMMIT", 20},
		{"BEGIN; CREATE UNIQUE INDEX second ON member (team, upper(email)); DROP INDEX second; COMMIT", 20},
		{"BEGIN; CREATE UNIQUE INDEX second ON member (team, upper(email)); COMMIT", 30},
		{"DROP INDEX second", 20},
		{"CREATE UNIQUE INDEX CONCURRENTLY second ON member (team, upper(email))", 30},
	} {
		harness.MustExec(t, conn, step.sql)
		move(step.objects)
	}
	for _, sql := range []string{"CREATE UNIQUE INDEX third ON member (team)", "INSERT INTO member VALUES (1, 11, 'm1')"} {
		if _, err := other.Exec(ctx, sql); harness.SQLState(err) != "23505" {
			t.Fatalf("%s: %v", sql, err)
		}
		move(30)
	}
	var asked string
	if err := conn.QueryRow(ctx, "EXPLAIN (ANALYZE, FORMAT JSON) INSERT INTO member VALUES (1, 11, 'm11')").Scan(&asked); err != nil || !strings.Contains(asked, `"one partition"`) || strings.Contains(asked, "Across") {
		t.Errorf("an insert: %s, %v", asked, err)
	}
	// Concurrent inserts of the first rows of a new placement group must also conflict on the index entry.
	for team := 2; team < 30; team++ {
		errs := make(chan error, 2)
		for id, c := range []*pgx.Conn{conn, other} {
			go func() {
				_, err := c.Exec(ctx, fmt.Sprintf("BEGIN ISOLATION LEVEL READ COMMITTED; INSERT INTO member VALUES (%d, %d, 'first') ON CONFLICT (team, email) DO NOTHING; COMMIT", team, id))
				errs <- err
			}()
		}
		if err := errors.Join(<-errs, <-errs); err != nil {
			t.Fatal(err)
		}
	}
	var first int
	if err := conn.QueryRow(ctx, "SELECT count(*) FROM member WHERE email = 'first'").Scan(&first); err != nil || first != 28 {
		t.Errorf("28 groups have %d first rows, %v", first, err)
	}
}

// TestLookupInGroupReadsOneSnapshot checks that a READ COMMITTED lookup in a unique index of a placement group finds its
// row exactly once, while the row changes its key and the placement group moves.
func TestLookupInGroupReadsOneSnapshot(t *testing.T) {
	testcluster.Run(t, testLookupInGroupReadsOneSnapshot)
}

func testLookupInGroupReadsOneSnapshot(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
	reader, writer := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	for _, placement := range []string{"hash", "least_loaded"} {
		harness.MustExec(t, writer, "CREATE TABLE g (tenant int, id int, a int, PRIMARY KEY (tenant, id), UNIQUE (tenant, a)) WITH (placement = '"+placement+"', 'placement.group' = 'tenant')")
		harness.MustExec(t, writer, "INSERT INTO g VALUES (1, 1, 1), (1, 2, 2), (2, 1, 1)")
		ended := make(chan error, 1)
		go func() {
			var err error
			for i := 0; i < 80 && err == nil; i++ {
				sql := "UPDATE g SET id = id + 10 WHERE tenant = 1"
				if i%4 == 0 {
					sql = fmt.Sprintf("MOVE GROUP g WHERE tenant = 1 TO PARTITION %d", i/4%4+1)
				}
				_, err = writer.Exec(t.Context(), sql)
			}
			ended <- err
		}()
		for len(ended) == 0 {
			harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL READ COMMITTED")
			for where, want := range map[string]int{"tenant = 1 AND a = 1": 1, "tenant = 1 AND a IN (1, 2, 3)": 2, "tenant IN (1, 2) AND a = 1": 2, "tenant = 3 AND a = 1": 0} {
				var got int
				if err := reader.QueryRow(t.Context(), "SELECT count(*) FROM g WHERE "+where).Scan(&got); err != nil || got != want {
					t.Errorf("%s, %s: found %d rows, %v", placement, where, got, err)
				}
			}
			harness.MustExec(t, reader, "ROLLBACK")
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		harness.MustExec(t, reader, "BEGIN; UPDATE g SET a = a + 10 WHERE tenant = 1 AND a = 1")
		var a int
		if err := reader.QueryRow(t.Context(), "SELECT a FROM g WHERE tenant = 1 AND a IN (1, 11)").Scan(&a); err != nil || a != 11 {
			t.Errorf("%s: the transaction's own write is %d, %v", placement, a, err)
		}
		harness.MustExec(t, reader, "DROP TABLE g; COMMIT")
	}
}
