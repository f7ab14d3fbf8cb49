package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startLookupTest returns a session with a table of 20,000 tickets. Tenant 1 has half of them, and each other tenant has ten.
func startLookupTest(t *testing.T, args ...string) session {
	s := startNode(t, args...)
	s.exec(`CREATE TABLE ticket (id int PRIMARY KEY, tenant int, state text, created int, owner int, title text, body text);
		CREATE INDEX ON ticket (tenant); CREATE INDEX ON ticket (state); CREATE INDEX ON ticket (created, owner); CREATE INDEX ON ticket (owner);
		CREATE TABLE watcher (ticket int, person int, PRIMARY KEY (person, ticket))`)
	s.exec(`INSERT INTO ticket SELECT g, CASE WHEN g % 2 = 0 THEN 1 ELSE 2 + g / 20 END, CASE WHEN g % 500 = 0 THEN 'late' ELSE 'done' END,
		g * 7919 % 20000, g % 1000, 't' || g, md5(g::text) FROM generate_series(1, 20000) g`)
	s.exec("INSERT INTO watcher SELECT g * 3, g % 1000 FROM generate_series(1, 5000) g")
	s.exec("ANALYZE")
	return s
}

func TestLookupsReadFewRows(t *testing.T) { testcluster.Run(t, testLookupsReadFewRows) }

func testLookupsReadFewRows(t *testing.T) {
	s := startLookupTest(t)
	for _, c := range []struct {
		sql, want string
		maxRows   int
	}{
		// A subquery in an OR.
		{"SELECT count(title) FROM ticket WHERE owner = 7 OR id IN (SELECT ticket FROM watcher WHERE person = 8)", "25", 100},
		{"SELECT count(title) FROM ticket t WHERE owner = 7 OR EXISTS (SELECT FROM watcher w WHERE w.ticket = t.id AND person = 8)", "25", 100},
		// A range whose matches come early in key order, and one whose matches are few.
		{"SELECT id FROM ticket WHERE created BETWEEN 0 AND 2000 ORDER BY id LIMIT 2", "28,33", 300},
		{"SELECT id FROM ticket WHERE created BETWEEN 0 AND 1 ORDER BY id DESC LIMIT 1", "20000", 10},
		// A condition on the index column that follows a range.
		{"SELECT count(title) FROM ticket WHERE created < 2000 AND owner % 500 = 0", "4", 100},
	} {
		s.want(c.sql, c.want)
		s.wantScanned("BEGIN", c.sql, c.maxRows)
	}
}

func TestSubqueryInOrFailsOnlyIfNeeded(t *testing.T) {
	testcluster.Run(t, testSubqueryInOrFailsOnlyIfNeeded)
}

func testSubqueryInOrFailsOnlyIfNeeded(t *testing.T) {
	s := startLookupTest(t)
	const count = "SELECT count(*) FROM ticket WHERE (owner = 7 OR id IN (SELECT ticket / (person - 8) FROM watcher WHERE person = 8))"
	s.want(count+" AND id = 7", "1")
	s.want(count, "22012")
}

func TestRepeatedKeysCauseNoFullScan(t *testing.T) {
	testcluster.Run(t, testRepeatedKeysCauseNoFullScan)
}

func testRepeatedKeysCauseNoFullScan(t *testing.T) {
	s := startLookupTest(t)
	const sql = "SELECT count(title) FROM unnest(ARRAY(SELECT generate_series(1, 9000))) g JOIN ticket ON id = 1 + g % 5"
	s.want(sql, "9000")
	s.wantScanned("BEGIN", sql, 200)
}

func TestRowSecurityChoosesIndexByTenant(t *testing.T) {
	testcluster.Run(t, testRowSecurityChoosesIndexByTenant)
}

// One cached plan must suit the large tenant and a small one.
func testRowSecurityChoosesIndexByTenant(t *testing.T) {
	s := startLookupTest(t)
	s.exec(`CREATE ROLE app; GRANT SELECT ON ticket TO app; ALTER TABLE ticket ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON ticket USING (tenant = current_setting('app.tenant')::int); SET ROLE app`)
	for _, c := range []struct{ tenant, state, want string }{{"1", "late", "40"}, {"5", "late", "0"}, {"5", "done", "10"}} {
		sql := "SELECT count(title) FROM ticket WHERE state = '" + c.state + "'"
		s.exec("SET app.tenant = " + c.tenant)
		s.want(sql, c.want)
		s.wantScanned("BEGIN", sql, 100)
	}
	// The subquery reads the tickets of many owners at once, and so must not search by one of them.
	s.exec("SET app.tenant = 1")
	s.want("SELECT sum(cardinality(ARRAY(SELECT title FROM ticket WHERE owner = g))) FROM generate_series(0, 999) g", "10000")
}

func TestDeepOffsetFetchesOnlyItsPage(t *testing.T) {
	testcluster.Run(t, testDeepOffsetFetchesOnlyItsPage)
}

func testDeepOffsetFetchesOnlyItsPage(t *testing.T) {
	s := startLookupTest(t, harness.Hash)
	const page = "SELECT created, title, length(body) FROM ticket ORDER BY created LIMIT 2 OFFSET 7919"
	s.want(page, "7919 t1 32,7920 t17680 32")
	if plan := s.exec("EXPLAIN " + page); !strings.Contains(plan, "Index Only Scan using ticket_created_owner_idx") {
		t.Errorf("the rows of the offset are fetched:\n%s", plan)
	}
}

func TestDeepOffsetFindsRowsWithoutParents(t *testing.T) {
	testcluster.Run(t, testDeepOffsetFindsRowsWithoutParents)
}

func testDeepOffsetFindsRowsWithoutParents(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id', 'placement.group_name' = 'orgs');
		CREATE TABLE note (id int PRIMARY KEY, org int REFERENCES org, a int, b int, c int) WITH ('placement.follow' = 'note_org_fkey')`)
	s.exec("INSERT INTO org VALUES (1); INSERT INTO note SELECT g, nullif(g % 2, 0), g, g, g FROM generate_series(1, 700) g")
	s.want("SELECT a, b, c FROM note ORDER BY id LIMIT 2 OFFSET 600", "601 601 601,602 602 602")
}
