//go:build cluster

package restore

import (
	"fmt"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const (
	partitionCount = "SELECT count(*) FROM ssmr.partitions WHERE partition > 0"
	// layout has a row for each partition that has a leader.
	layout = "SELECT partition, slots, labels, capacity, accepting FROM ssmr.partitions WHERE partition > 0 AND objects IS NOT NULL ORDER BY 1"
)

func TestRestoreAddsPartitions(t *testing.T) { testcluster.Run(t, testRestoreAddsPartitions) }

func testRestoreAddsPartitions(t *testing.T) {
	source, url := connect(t, startSource(t), "postgres"), "file://"+t.TempDir()
	query(t, source, "ALTER PARTITION 4 SET (labels = 'tier=gold')")
	query(t, source, "BACKUP TO '%s'", url)
	wantLayout, wantPlacements := query(t, source, layout), query(t, source, placements)

	for _, test := range []struct {
		name          string
		nodes, groups int
		restoredGroup string // the number of partitions in each Raft group
	}{
		{"one node", 1, 1, "[4]"},
		{"three nodes", 3, 2, "[2]\n[2]"},
		{"four nodes", 4, 2, "[2]\n[2]"}, // no node holds all partitions
	} {
		t.Log(test.name)
		groups := fmt.Sprint(test.groups)
		nodes := testcluster.Start(t, test.nodes, harness.Hash, "--partitions", groups, "--raft-groups", groups).Nodes
		last, down := nodes[len(nodes)-1], len(nodes) > 1
		if down { // it learns of the partitions from the log
			last.Kill()
		}
		query(t, connect(t, nodes[0], "postgres"), "RESTORE FROM '%s'", url)
		if down {
			last.Start()
			last.WaitReady(time.Minute)
		}
		check := func() {
			t.Helper()
			for _, n := range nodes {
				conn := connect(t, n, "postgres")
				waitFor(t, conn, layout, wantLayout)
				expect(t, conn, placements, wantPlacements)
				expect(t, conn, "SELECT count(*) FROM ssmr.partitions WHERE partition > 0 GROUP BY raft_group", test.restoredGroup)
			}
			waitFor(t, connect(t, last, "postgres"),
				"SELECT count(checksum), count(DISTINCT checksum) FROM ssmr.replicas WHERE partition = 4", fmt.Sprintf("[%d 1]", min(len(nodes), 3)))
		}
		check()
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			n.Start()
		}
		for _, n := range nodes {
			n.WaitReady(time.Minute)
		}
		check()

		conn := connect(t, last, "postgres")
		query(t, conn, "MOVE pinned TO POLICY")
		expect(t, conn, "SELECT DISTINCT _partition FROM pinned WHERE id <= 10", "[3]")
		query(t, conn, "CREATE TABLE hashed AS SELECT generate_series(1, 200) id")
		expect(t, conn, "SELECT count(*), count(DISTINCT _partition) FROM hashed", "[200 4]")
		query(t, conn, "CREATE TABLE gold (id integer PRIMARY KEY) WITH (placement = 'least_loaded', require = 'tier=gold')")
		expect(t, conn, "INSERT INTO gold VALUES (1); SELECT _partition FROM gold", "[4]")
		checkObjects(t, conn)
		for _, n := range nodes {
			n.Kill()
		}
	}
}

// TestAddingPartitionsWithOtherSessions restores into a cluster with one partition that other sessions are using.
func TestAddingPartitionsWithOtherSessions(t *testing.T) {
	testcluster.Run(t, testAddingPartitionsWithOtherSessions)
}

func testAddingPartitionsWithOtherSessions(t *testing.T) {
	source, url := connect(t, testcluster.Start(t, 1, harness.Hash, "--partitions", "4").Nodes[0], "postgres"), "file://"+t.TempDir()
	query(t, source, "CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)")
	query(t, source, "MOVE t WHERE id = 1 TO PARTITION 4")
	query(t, source, "BACKUP TO '%s'", url)
	restoreDatabase := "RESTORE DATABASE postgres AS copy FROM '" + url + "'"

	nodes := testcluster.Start(t, 3, harness.Hash, "--partitions", "1").Nodes
	observer, other, reader := connect(t, nodes[0], "postgres"), connect(t, nodes[1], "postgres"), connect(t, nodes[0], "postgres")

	query(t, other, "CREATE TABLE mine (id integer PRIMARY KEY)")
	query(t, other, "%s", restoreDatabase) // the cluster has a table, so the rows go to the existing partition
	expect(t, connect(t, nodes[1], "copy"), "SELECT count(*), max(_partition) FROM t", "[100 1]")
	expect(t, observer, partitionCount, "[1]")
	query(t, other, "DROP DATABASE copy WITH (FORCE)")
	query(t, other, "DROP TABLE mine")

	query(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot()")
	query(t, other, "BEGIN; CREATE TABLE mine (id integer PRIMARY KEY); INSERT INTO mine SELECT generate_series(1, 100)")
	query(t, observer, "%s", restoreDatabase)
	query(t, other, "COMMIT")
	expect(t, observer, partitionCount, "[4]")
	expect(t, connect(t, nodes[0], "copy"), "SELECT count(*), min(_partition) FILTER (WHERE id = 1) FROM t", "[100 4]")
	expect(t, other, "SELECT count(*), count(DISTINCT _partition) FROM mine", "[100 4]")

	query(t, observer, "CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later SELECT generate_series(1, 100)")
	id := query(t, observer, "SELECT min(id) FROM later WHERE _partition = 4")
	expectError(t, reader, "SELECT * FROM later WHERE id = "+id[1:len(id)-1], "40001") // its snapshot lacks the partition
}

// TestEmptyTableNeedsNoPartition restores tables whose requirement no partition meets, as after a misspelled label.
func TestEmptyTableNeedsNoPartition(t *testing.T) { testcluster.Run(t, testEmptyTableNeedsNoPartition) }

func testEmptyTableNeedsNoPartition(t *testing.T) {
	node, url := testcluster.Start(t, 1, "--labels", "region=eu").Nodes[0], "file://"+t.TempDir()
	conn := connect(t, node, "postgres")
	query(t, conn, "ALTER PARTITION 1 SET (require = 'region=eu')")
	query(t, conn, "CREATE TABLE patient (id integer PRIMARY KEY) WITH (require = 'region=eu'); INSERT INTO patient VALUES (1)")
	query(t, conn, "CREATE TABLE misspelled (id integer PRIMARY KEY, name text UNIQUE) WITH (require = 'region=ue')")
	query(t, conn, "CREATE TABLE gold (id integer PRIMARY KEY) WITH (require = 'tier=gold')")
	query(t, conn, "BACKUP TO '%s'", url)

	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s'", url)
	fresh := connect(t, testcluster.Start(t, 1, "--labels", "region=eu").Nodes[0], "postgres")
	expectError(t, fresh, "RESTORE DATABASE postgres AS copy FROM '"+url+"'", "55000") // the row of patient needs its region
	query(t, fresh, "RESTORE FROM '%s'", url)

	expect(t, connect(t, node, "copy"), "SELECT id, _partition FROM patient", "[1 1]")
	expect(t, fresh, "SELECT id, _partition FROM patient", "[1 1]")
	expectError(t, fresh, "INSERT INTO misspelled VALUES (1)", "55000")
}
