package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestExplainKnowsThatTablesSharePartition(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (id int PRIMARY KEY, n int); CREATE VIEW v AS TABLE b;
			CREATE TABLE spread (id int PRIMARY KEY, n int) WITH (placement = 'hash')`)
		for sql, want := range map[string]string{
			"SELECT * FROM a JOIN b USING (n)":                 "one partition",
			"SELECT * FROM a WHERE n = (SELECT max(n) FROM v)": "one partition",
			"INSERT INTO a TABLE b":                            "one partition",
			"SELECT * FROM a JOIN spread USING (n)":            "consistent read across partitions",
		} {
			if plan := s.exec("EXPLAIN " + sql); !strings.Contains(plan, "Atomicity: "+want) {
				t.Errorf("%s has the plan %s, want the atomicity %q", sql, plan, want)
			}
		}
	})
}
