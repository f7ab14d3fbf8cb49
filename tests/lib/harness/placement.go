package harness

import "github.com/jackc/pgx/v5"

// Hash is the server argument that spreads new tables over all partitions. By default, a database stays in one
// partition, so a test of routing, commits, moves, splits or consistency would pass without reaching its subject.
const Hash = "--default-placement=hash"

// RequireSpread fails the test if the cluster has several partitions, but only one of them holds rows of the table.
// It applies the same rule to Raft groups.
func RequireSpread(t Reporter, conn *pgx.Conn, table string) {
	t.Helper()
	all := countPartitions(t, conn, "true")
	used := countPartitions(t, conn, "partition IN (SELECT _partition FROM "+table+")")
	if used.partitions < min(all.partitions, 2) || used.raftGroups < min(all.raftGroups, 2) {
		t.Fatalf("table %s is in %d of %d partitions and %d of %d Raft groups, want several",
			table, used.partitions, all.partitions, used.raftGroups, all.raftGroups)
	}
}

// RequireCrossing fails the test unless a committed transaction has crossed Raft groups, or partitions if the cluster
// has only one Raft group. A node forgets its transactions when it restarts.
func RequireCrossing(t Reporter, conn *pgx.Conn) {
	t.Helper()
	counter := "transactions_one_raft_group"
	if countPartitions(t, conn, "true").raftGroups > 1 {
		counter = "transactions_several_raft_groups"
	}
	var count int64
	err := conn.QueryRow(StepContext(t), "SELECT sum(value) FROM ssmr.counters WHERE name = $1", counter).Scan(&count)
	if err != nil || count == 0 {
		t.Fatalf("counter %s is %d, %v; want a positive value", counter, count, err)
	}
}

type partitionCount struct{ partitions, raftGroups int }

// countPartitions counts the rows of ssmr.partitions that satisfy the condition, and their Raft groups.
func countPartitions(t Reporter, conn *pgx.Conn, condition string) (c partitionCount) {
	t.Helper()
	query := "SELECT count(*), count(DISTINCT raft_group) FROM ssmr.partitions WHERE " + condition
	if err := conn.QueryRow(StepContext(t), query).Scan(&c.partitions, &c.raftGroups); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return c
}
