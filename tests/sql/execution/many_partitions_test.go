package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestManyPartitions runs the statements that involve every partition on more partitions than a commit has rounds, and than
// a scan has full chunks.
func TestManyPartitions(t *testing.T) { testcluster.Run(t, testManyPartitions) }

func testManyPartitions(t *testing.T) {
	partitions := "256"
	if testing.Short() {
		partitions = "40"
	}
	s := startNode(t, harness.Hash, "--partitions", partitions, "--raft-groups", "6")
	for _, sql := range []string{
		"CREATE TABLE tenant (id bigint PRIMARY KEY) WITH ('placement.group' = 'id')",
		"CREATE TABLE task (id bigint PRIMARY KEY, tenant bigint NOT NULL REFERENCES tenant, body text) WITH (placement = 'hash')",
		"INSERT INTO tenant SELECT generate_series(0, 39)",
		"INSERT INTO task SELECT g, g % 40, repeat('x', 500) FROM generate_series(1, 2000) g",
		"ALTER TABLE task SET ('placement.follow' = 'task_tenant_fkey')",
		"MOVE GROUP tenant WHERE id < 3 TO PARTITION 40",
	} {
		s.exec(sql)
	}
	s.want("SELECT count(*) FROM task JOIN tenant t ON t.id = tenant AND t._partition = task._partition", "2000")
	s.want("SELECT id, length(body) FROM (SELECT * FROM task ORDER BY id OFFSET 1999) last", "2000 500")
	s.want("SELECT * FROM ssmr.check_table('task')", "")
}
