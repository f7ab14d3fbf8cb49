//go:build cluster

package consistency

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestAbsentRowsAreConsistentWithEarlierReads checks that a transaction which has read a row does not find a second row missing
// when both were deleted together. The second row's placement group has since moved to a partition that never
// stored that row, so the partition has no record of the deletion.
func TestAbsentRowsAreConsistentWithEarlierReads(t *testing.T) {
	testcluster.Run(t, testAbsentRowsAreConsistentWithEarlierReads)
}

func testAbsentRowsAreConsistentWithEarlierReads(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	admin, reader := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	for _, placement := range []string{"hash", "least_loaded"} {
		for _, rest := range []string{"id = 1", "true"} { // the group keeps a row, or becomes empty
			exec := func(format string, args ...any) { harness.MustExec(t, admin, fmt.Sprintf(format, args...)) }
			exec("CREATE TABLE placed (owner int, id int, PRIMARY KEY (owner, id)) WITH (placement = '%s', 'placement.group' = 'owner', 'placement.group_name' = 'owners')", placement)
			exec("INSERT INTO placed SELECT owner, id FROM generate_series(1, 3) owner, generate_series(1, 2) id")
			for owner := 1; owner <= 3; owner++ {
				exec("MOVE GROUP owners WHERE owner = %d TO PARTITION %[1]d", owner)
			}
			harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL SERIALIZABLE")
			for _, where := range []string{"owner = 1 AND id = 1", "owner = 2 AND id = 1", "owner = 1 AND id = 7"} {
				harness.MustExec(t, reader, "SELECT FROM placed WHERE "+where)
			}
			exec("DELETE FROM placed WHERE owner = 2 AND id = 1 OR owner = 3 AND %s", rest)
			exec("INSERT INTO placed VALUES (3, 9)")
			exec("MOVE GROUP owners WHERE owner = 3 TO PARTITION 1")
			_, err := reader.Exec(context.Background(), "SELECT FROM placed WHERE owner = 3 AND id = 1")
			if failure := (*pgconn.PgError)(nil); !errors.As(err, &failure) || failure.Code != "40001" {
				t.Errorf("%s, %s: saw rows from both before and after the write: %v", placement, rest, err)
			}
			harness.MustExec(t, reader, "ROLLBACK")
			exec("DROP TABLE placed")
		}
	}
}

// TestSchemaIsConsistentWithEarlierReads checks that a transaction which has read a row does not see a schema change that committed
// together with an update of that row. The partitions may not report the change, because they may have received the
// new table descriptor before the COMMIT.
func TestSchemaIsConsistentWithEarlierReads(t *testing.T) {
	testcluster.Run(t, testSchemaIsConsistentWithEarlierReads)
}

func testSchemaIsConsistentWithEarlierReads(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	admin, reader := harness.Connect(t, cluster.Nodes[0]), harness.Connect(t, cluster.Nodes[1])
	exec := func(sql string) { harness.MustExec(t, admin, sql) }
	changes := []string{"TRUNCATE other", "ALTER TABLE other ADD COLUMN more int DEFAULT 7"}
	for _, change := range slices.Repeat(changes, 4) { // an unrelated schema change can mask the bug
		exec("CREATE TABLE seen (id int PRIMARY KEY, n int); INSERT INTO seen VALUES (1, 0), (2, 0)")
		exec("CREATE TABLE other (id int PRIMARY KEY, n int); INSERT INTO other VALUES (1, 0)")
		var home int
		if err := admin.QueryRow(harness.StepContext(t), "SELECT _partition FROM other").Scan(&home); err != nil {
			t.Fatal(err)
		}
		exec(fmt.Sprintf("MOVE seen WHERE id = 1 TO PARTITION %d", home%4+1))
		exec(fmt.Sprintf("MOVE seen WHERE id = 2 TO PARTITION %d", home))

		exec("BEGIN; " + change + "; SELECT count(*) FROM other")
		harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL SERIALIZABLE")
		harness.MustExec(t, reader, "SELECT n FROM seen WHERE id = 1")
		harness.MustExec(t, reader, "SELECT n FROM seen WHERE id = 2")
		exec("UPDATE seen SET n = 1 WHERE id = 1; COMMIT")
		_, err := reader.Exec(harness.StepContext(t), "SELECT * FROM other WHERE id = 1")
		if harness.SQLState(err) != "40001" {
			t.Errorf("%s: saw states from both before and after the commit: %v", change, err)
		}
		harness.MustExec(t, reader, "ROLLBACK")
		exec("DROP TABLE seen, other")
	}
}

// TestLockUpgradeRevalidatesRow checks that an upgraded lock is not taken as proof that a row is unchanged. The row
// changes under a weak lock, and the statement that upgrades the lock fails before it rereads the row.
func TestLockUpgradeRevalidatesRow(t *testing.T) { testcluster.Run(t, testLockUpgradeRevalidatesRow) }

func testLockUpgradeRevalidatesRow(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash, "--raft-groups", "1").Nodes[0]
	other, reader := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, other, "CREATE TABLE seen (id int PRIMARY KEY, n int); INSERT INTO seen VALUES (1, 0), (2, 0), (3, 0)")
	for id := 1; id <= 3; id++ {
		harness.MustExec(t, other, fmt.Sprintf("MOVE seen WHERE id = %d TO PARTITION %[1]d", id))
	}
	harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM seen WHERE id = 1 FOR KEY SHARE; SAVEPOINT s")
	harness.MustExec(t, other, "BEGIN; UPDATE seen SET n = 1 WHERE id IN (1, 2); COMMIT")
	harness.MustExec(t, other, "BEGIN; SELECT FROM seen WHERE id = 3 FOR UPDATE")
	_, err := reader.Exec(harness.StepContext(t), "SELECT FROM seen WHERE id IN (1, 3) FOR UPDATE NOWAIT")
	if harness.SQLState(err) != "55P03" {
		t.Fatalf("a row is locked twice: %v", err)
	}
	harness.MustExec(t, reader, "ROLLBACK TO s")
	_, err = reader.Exec(harness.StepContext(t), "UPDATE seen SET n = n WHERE id = 2 RETURNING n")
	if harness.SQLState(err) != "40001" {
		t.Errorf("saw rows from both before and after the write: %v", err)
	}
}

// TestLateReadOnlyIsConsistentWithCursor checks that a transaction which becomes READ ONLY after declaring a cursor does not
// read from a snapshot while the cursor reads a different state.
func TestLateReadOnlyIsConsistentWithCursor(t *testing.T) {
	testcluster.Run(t, testLateReadOnlyIsConsistentWithCursor)
}

func testLateReadOnlyIsConsistentWithCursor(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	other, reader := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, other, "CREATE TABLE seen (id int PRIMARY KEY, n int); INSERT INTO seen VALUES (1, 0), (2, 0)")
	harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL SERIALIZABLE; DECLARE c CURSOR FOR VALUES (7), (7) UNION ALL SELECT n FROM seen WHERE id = 2")
	harness.MustExec(t, reader, "SET TRANSACTION READ ONLY")
	var first, second int
	if err := reader.QueryRow(harness.StepContext(t), "SELECT n FROM seen WHERE id = 1").Scan(&first); err != nil {
		t.Fatal(err)
	}
	harness.MustExec(t, other, "UPDATE seen SET n = 1")
	err := reader.QueryRow(harness.StepContext(t), "FETCH ABSOLUTE 3 FROM c").Scan(&second)
	if harness.SQLState(err) != "40001" && (err != nil || first != second) {
		t.Errorf("saw %d and %d: %v", first, second, err)
	}
}
