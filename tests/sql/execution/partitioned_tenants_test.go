package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// createEvents creates two tenants with a row in each subtable. The column owner has the tenant's key, or that of its project.
func (s session) createEvents(referenced, options string) {
	s.exec(`CREATE TABLE org (id int PRIMARY KEY)` + options)
	s.exec(`CREATE TABLE project (id int PRIMARY KEY, org_id int NOT NULL REFERENCES org);
		CREATE TABLE event (id int, month int, owner int NOT NULL CONSTRAINT owned REFERENCES ` + referenced + `, note text, PRIMARY KEY (id, month))
			PARTITION BY LIST (month);
		CREATE TABLE jan PARTITION OF event FOR VALUES IN (1);
		CREATE TABLE later PARTITION OF event FOR VALUES IN (2, 3) PARTITION BY LIST (month);
		CREATE TABLE feb (note text, owner int NOT NULL, month int NOT NULL, id int NOT NULL);
		ALTER TABLE later ATTACH PARTITION feb FOR VALUES IN (2);
		INSERT INTO org VALUES (1), (2); INSERT INTO project VALUES (1, 1), (2, 2);
		INSERT INTO event VALUES (11, 1, 1, ''), (12, 2, 1, ''), (21, 1, 2, ''), (22, 2, 2, '')`)
}

// checkEventsConfined tries all ways to reach the rows of the second tenant.
func (s session) checkEventsConfined() {
	s.Helper()
	const others = "SELECT * FROM event WHERE owner = 2 ORDER BY id"
	before := s.exec(others)
	s.exec("SET ssmr.tenant = 1")
	for _, c := range [][2]string{
		{"SELECT id FROM event ORDER BY id", "11,12"},
		{"SELECT id FROM event ORDER BY id FOR UPDATE", "11,12"},
		{"SELECT id FROM event WHERE month = 2 FOR SHARE", "12"},
		{"SELECT count(*) FROM later", "1"},
		{"UPDATE event SET note = 'x' WHERE id > 11 RETURNING id", "12"},
		{"UPDATE event SET month = 3 - month WHERE id <> 12 RETURNING id, month", "11 2"},
		{"UPDATE event SET owner = 2 WHERE id = 12", "42501"},
		{"UPDATE event SET owner = 2, id = 13 WHERE id = 12", "42501"},
		{"UPDATE event SET owner = 2, month = 1 WHERE id = 12", "42501"},
		{"DELETE FROM event WHERE id <> 11 RETURNING id", "12"},
		{"INSERT INTO event VALUES (13, 2, 1); SELECT count(*) FROM event", "3"},
		{"INSERT INTO event VALUES (23, 1, 2)", "42501"},
		{"INSERT INTO event SELECT 23, 2, id FROM generate_series(2, 2) id ON CONFLICT DO NOTHING", "42501"},
		{"INSERT INTO event VALUES (22, 2, 1) ON CONFLICT (id, month) DO UPDATE SET owner = 1 RETURNING note", "42501"},
		{"INSERT INTO event VALUES (22, 2, 1) ON CONFLICT (id, month) DO UPDATE SET note = 'x' WHERE 1 / (event.owner - 2) = 0", "42501"},
		{"INSERT INTO event VALUES (12, 2, 1) ON CONFLICT (id, month) DO UPDATE SET owner = 2", "42501"},
		{"INSERT INTO event VALUES (12, 2, 1) ON CONFLICT (id, month) DO UPDATE SET note = 'x' RETURNING note", "x"},
		{"MERGE INTO event USING (VALUES (12), (22)) v (id) ON event.id = v.id WHEN MATCHED THEN DELETE; RESET ssmr.tenant; SELECT count(*) FROM event", "3"},
		{"MERGE INTO event USING (VALUES (23)) v (id) ON event.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (23, 1, 2)", "42501"},
		{"TRUNCATE event", "42501"},
	} {
		s.want("BEGIN; "+c[0], c[1])
		s.exec("ROLLBACK")
	}
	err := harness.CopyFrom(s.Context(), s.conn, strings.NewReader("23\t2\t2\tx\n"), "COPY event FROM STDIN")
	if harness.SQLState(err) != "42501" {
		s.Errorf("COPY of another tenant's row returned %v, want 42501", err)
	}
	s.exec("RESET ssmr.tenant")
	s.want(others, before)
}

// checkLaterEventsConfined adds subtables in both ways, and expects them to be placed at once.
func (s session) checkLaterEventsConfined() {
	s.Helper()
	s.exec("CREATE TABLE mar PARTITION OF later FOR VALUES IN (3)")
	s.exec("CREATE TABLE apr (LIKE event); INSERT INTO apr VALUES (14, 4, 1), (24, 4, 2)")
	s.exec("ALTER TABLE event ATTACH PARTITION apr FOR VALUES IN (4)")
	s.exec("INSERT INTO event VALUES (13, 3, 1), (23, 3, 2)")
	s.exec("SET ssmr.tenant = 2")
	s.want("SELECT id FROM event ORDER BY id", "21,22,23,24")
	s.want("SELECT id FROM mar UNION ALL SELECT id FROM apr ORDER BY id", "23,24")
	s.exec("RESET ssmr.tenant")
	s.want("SELECT p.* FROM unnest('{jan,feb,mar,apr}'::text[]) t, ssmr.check_table(t) p", "")
}

func TestTenantsOfAdvisedSubtables(t *testing.T) {
	for _, referenced := range []string{"org", "project"} { // the subtables are grouped by a column, or follow their key
		t.Run(referenced, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				s := startNode(t)
				s.createEvents(referenced, "")
				s.exec("APPLY PLACEMENT ADVICE FOR org")
				s.checkEventsConfined()
				s.checkLaterEventsConfined()

				s.exec("CREATE TABLE may PARTITION OF event FOR VALUES IN (5) WITH (placement = 'hash'); SET ssmr.tenant = 1")
				s.want("SELECT * FROM event", "55000")
				s.want("SELECT * FROM may", "55000")
				s.want("INSERT INTO event VALUES (25, 5, 2)", "55000")
			})
		})
	}
}

func TestSubtablesFollowKeyOfParent(t *testing.T) { testcluster.Run(t, testSubtablesFollowKeyOfParent) }

func testSubtablesFollowKeyOfParent(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.createEvents("project", " WITH ('placement.group' = 'id')")
	s.want("ALTER TABLE event SET ('placement.follow' = 'owned')", "42P16")
	s.exec("ALTER TABLE project SET ('placement.follow' = 'project_org_id_fkey')")
	s.exec("INSERT INTO event SELECT n, 1, 2 FROM generate_series(100, 5000) n") // enough for an online rewrite
	s.exec("ALTER TABLE event SET ('placement.follow' = 'owned')")
	s.exec("DELETE FROM event WHERE id >= 100")
	s.checkEventsConfined()
	s.checkLaterEventsConfined()

	// A migration or a dump adds the key later.
	s.exec("ALTER TABLE event DROP CONSTRAINT owned")
	s.exec("CREATE TABLE may PARTITION OF event FOR VALUES IN (5)")
	s.exec("CREATE TABLE jun PARTITION OF event FOR VALUES IN (6)")
	s.exec("INSERT INTO event VALUES (15, 5, 1), (26, 6, 2)")
	s.exec("ALTER TABLE event ADD CONSTRAINT owned FOREIGN KEY (owner) REFERENCES project")
	s.want("SELECT name FROM ssmr.tables WHERE options ? 'awaited_key'", "")
	for _, to := range []string{"1", "2"} {
		s.exec("MOVE GROUP org WHERE id = 1 TO PARTITION " + to)
		s.want("SELECT _partition, count(*) FROM event WHERE owner = 1 GROUP BY 1", to+" 5")
	}
	s.exec("ALTER TABLE event RESET ('placement.follow')")
	s.want("SELECT name FROM ssmr.tables WHERE options ? 'placement.follow'", "project")
}

func TestTenantsOfInheritingTables(t *testing.T) { testcluster.Run(t, testTenantsOfInheritingTables) }

func testTenantsOfInheritingTables(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id'); INSERT INTO org VALUES (1), (2);
		CREATE TABLE base (owner int CONSTRAINT owned REFERENCES org) WITH ('placement.follow' = 'owned');
		CREATE TABLE child () INHERITS (base); INSERT INTO base VALUES (1), (2); INSERT INTO child VALUES (1), (2)`)
	s.exec("SET ssmr.tenant = 1")
	s.want("SELECT * FROM base", "55000")
	s.want("SELECT * FROM child", "55000")
	s.exec("ALTER TABLE child ADD CONSTRAINT owned FOREIGN KEY (owner) REFERENCES org, SET ('placement.follow' = 'owned')")
	s.want("SELECT * FROM base", "1,1")
	s.want("UPDATE base SET owner = 2", "42501")
	s.exec("DELETE FROM base; RESET ssmr.tenant")
	s.want("SELECT * FROM base", "2,2")
}

// TestLimitsApplyToRoutedRows inserts through a parent that has no placement groups itself.
func TestLimitsApplyToRoutedRows(t *testing.T) { testcluster.Run(t, testLimitsApplyToRoutedRows) }

func testLimitsApplyToRoutedRows(t *testing.T) {
	s := startNode(t)
	s.createEvents("project", "")
	s.exec("APPLY PLACEMENT ADVICE FOR org")
	s.exec("INSERT INTO event VALUES (13, 1, 1), (14, 2, 1)")
	s.want("SELECT rows_written FROM ssmr.groups WHERE key = '1'", "2")

	s.exec("LIMIT GROUP org WHERE id = 1 SET (size_limit = '2kB')")
	s.await("SELECT size_limit FROM ssmr.groups WHERE key = '1'", "2048")
	const large = "(15, 2, 1, repeat('x', 3000))"
	s.want("INSERT INTO event VALUES "+large, "53400")
	s.want("WITH added AS (INSERT INTO event VALUES "+large+") SELECT", "53400")
	s.want("MERGE INTO event USING (SELECT) one ON month = 9 WHEN NOT MATCHED THEN INSERT VALUES "+large, "53400")
	err := harness.CopyFrom(t.Context(), s.conn, strings.NewReader("15\t2\t1\t"+strings.Repeat("x", 3000)), "COPY event FROM STDIN")
	if err == nil || !strings.Contains(err.Error(), "53400") {
		t.Errorf("COPY beyond the size limit returned %v, want 53400", err)
	}
	s.exec("INSERT INTO event VALUES (25, 2, 2, repeat('x', 3000))")
}
