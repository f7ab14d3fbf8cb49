package execution

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A query reads and transfers about as few rows of a partitioned table as of a plain one.
func TestWorkOnSubtables(t *testing.T) { testcluster.Run(t, testWorkOnSubtables) }

func testWorkOnSubtables(t *testing.T) {
	s := startNodes(t, 1)[0]
	s.exec(`CREATE TABLE org (id int PRIMARY KEY); INSERT INTO org VALUES (1), (2), (11);
		CREATE TABLE event (at int PRIMARY KEY, org int) PARTITION BY RANGE (at); CREATE INDEX ON event (org, at)`)
	for i := range 8 {
		s.exec(fmt.Sprintf("CREATE TABLE event%d PARTITION OF event FOR VALUES FROM (%d) TO (%d)", i, i*2000, (i+1)*2000))
	}
	s.exec("INSERT INTO event SELECT i, i % 10 FROM generate_series(0, 15999) i")
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	for _, c := range []struct {
		sql, want, figure string
		limit             int
	}{
		{"SELECT at FROM event ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED", "0", "Rows Scanned", 100},
		{"SELECT at FROM event WHERE org = 3 ORDER BY at DESC LIMIT 1 FOR UPDATE", "15993", "Rows Scanned", 100},
		{"SELECT org FROM event WHERE org = 3 LIMIT 1 FOR UPDATE SKIP LOCKED", "3", "Rows Scanned", 100},
		{"SELECT at FROM event ORDER BY at DESC LIMIT 2", "15999,15998", "Rows Scanned", 2},
		{"SELECT id FROM org WHERE NOT EXISTS (SELECT FROM event WHERE org = id)", "11", "Rows Scanned", 100},
		{"SELECT sum(org) FROM event", "72000", "Rows Sent By Partitions", 9},
		{"SELECT count(*) FROM event GROUP BY org % 2", "8000,8000", "Rows Sent By Partitions", 16},
	} {
		s.want(c.sql, c.want)
		s.wantAtMost(c.sql, c.figure, c.limit)
	}
}

// A cached plan that stops at the first subtable must still notice a newer one.
func TestFirstRowsOfNewSubtable(t *testing.T) { testcluster.Run(t, testFirstRowsOfNewSubtable) }

func testFirstRowsOfNewSubtable(t *testing.T) {
	nodes := startNodes(t, 3)
	nodes[0].exec("CREATE TABLE event (at int PRIMARY KEY) PARTITION BY RANGE (at)")
	for i := range 6 {
		nodes[0].exec(fmt.Sprintf("CREATE TABLE event%d PARTITION OF event FOR VALUES FROM (%[1]d) TO (%d)", i, i+1))
		nodes[0].exec(fmt.Sprintf("INSERT INTO event VALUES (%d)", i))
		for _, s := range nodes[1:] {
			s.want("SELECT at FROM event ORDER BY at DESC LIMIT 1", fmt.Sprint(i))
		}
	}
}

// advisedEvents creates a partitioned table with 12 subtables, and places it by tenant.
func advisedEvents(s session) {
	s.exec(`CREATE TABLE org (id int PRIMARY KEY); INSERT INTO org SELECT generate_series(1, 4);
		CREATE TABLE event (id int, org int NOT NULL REFERENCES org, at int, PRIMARY KEY (id, at)) PARTITION BY RANGE (at)`)
	for i := range 12 {
		s.exec(fmt.Sprintf("CREATE TABLE event%d PARTITION OF event FOR VALUES FROM (%[1]d) TO (%d)", i, i+1))
	}
	s.exec("INSERT INTO event SELECT i, 1 + i % 4, i / 4 FROM generate_series(0, 47) i")
	s.exec("APPLY PLACEMENT ADVICE FOR org")
}

// A query for one tenant runs on the tenant's node, instead of asking it for each subtable.
func TestTenantQueryOnSubtables(t *testing.T) { testcluster.Run(t, testTenantQueryOnSubtables) }

func testTenantQueryOnSubtables(t *testing.T) {
	nodes := startNodes(t, 6)
	advisedEvents(nodes[0])
	for _, s := range nodes {
		for org := 1; org <= 4; org++ {
			sql := fmt.Sprintf("SELECT count(*) FROM event WHERE org = %d", org)
			for range 4 { // a delegation that fails to pay is not repeated
				s.want(sql, "12")
			}
			s.wantAtMost(sql, "Network Round Trips", 5)
		}
	}
}

func TestNewPrimaryKeyAfterAdvice(t *testing.T) { testcluster.Run(t, testNewPrimaryKeyAfterAdvice) }

func testNewPrimaryKeyAfterAdvice(t *testing.T) {
	s := startNodes(t, 3)[0]
	advisedEvents(s)
	s.exec("ALTER TABLE event DROP CONSTRAINT event_pkey, ADD PRIMARY KEY (org, at, id)")
	s.want("SELECT count(*) FROM event e JOIN org o ON o.id = org JOIN event3 s ON s.id = e.id WHERE s._partition = o._partition", "4")
}
