//go:build integration

package pgcompare

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// memberSetup creates the relations that policyConditions read. The role kim belongs to the organizations 1 and 3.
var memberSetup = []string{
	"CREATE ROLE org1", "CREATE ROLE org2", "CREATE ROLE org3", "CREATE ROLE kim IN ROLE org1, org3",
	"CREATE TABLE member (org int, who text, since int, PRIMARY KEY (org, who))",
	"INSERT INTO member VALUES (1, 'kim', 2), (2, 'lee', 0), (3, 'kim', 0), (3, 'lee', 0)",
	"CREATE TABLE org (id int PRIMARY KEY, open bool)", "INSERT INTO org VALUES (1, true), (2, false), (3, true)",
	"CREATE TABLE own_org (id int PRIMARY KEY)", "INSERT INTO own_org SELECT id FROM org", "ALTER TABLE own_org ENABLE ROW LEVEL SECURITY",
	"CREATE POLICY p ON own_org USING (EXISTS (SELECT FROM member m WHERE m.org = own_org.id AND m.who = current_user))",
	"CREATE TABLE source (org int, id int, PRIMARY KEY (org, id))", "INSERT INTO source VALUES (1, 3), (2, 4), (3, 5), (3, 20)",
	"CREATE FUNCTION is_member(int) RETURNS bool STABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 IN (SELECT org FROM member WHERE who = current_user); END'",
	"CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := NEW.n + 100; RETURN NEW; END'",
}

// policyConditions are conditions on doc that partitions cannot evaluate. All hide the rows of organization 2 from kim.
var policyConditions = []string{
	"EXISTS (SELECT FROM member m WHERE m.org = doc.org AND m.who = current_user)",
	"EXISTS (SELECT FROM member m WHERE m.org = doc.org AND m.since < doc.id AND m.who = current_user)",
	"EXISTS (SELECT FROM org o JOIN member m ON m.org = o.id WHERE o.id = doc.org AND (m.who = current_user OR doc.n = -1))",
	"EXISTS (SELECT FROM org o WHERE o.id = doc.org AND EXISTS (SELECT FROM member m WHERE m.org = doc.org AND m.who = current_user))",
	"EXISTS (SELECT FROM own_org o WHERE o.id = doc.org) AND id <> 2",
	"EXISTS (SELECT FROM generate_series(org, org + 1) g WHERE g IN (1, 4))",
	"NOT EXISTS (SELECT FROM org o WHERE o.id = doc.org AND NOT o.open)",
	"org IN (SELECT org FROM member WHERE who = current_user)",
	"org NOT IN (SELECT id FROM org WHERE NOT open)",
	"(org, current_user::text) IN (SELECT org, who FROM member)",
	"current_user::text IN (SELECT who FROM member m WHERE m.org = doc.org)",
	"id > ALL (SELECT since + 100 FROM member m WHERE m.org = doc.org AND m.org = 2)",
	"(SELECT open FROM org o WHERE o.id = doc.org)",
	"(SELECT count(*) FROM member m WHERE m.org = doc.org AND m.who = current_user) > 0",
	"(SELECT min(who) FROM member m WHERE m.org = doc.org) = current_user",
	"current_user = ANY (ARRAY(SELECT who FROM member m WHERE m.org = doc.org))",
	"org = 1 OR EXISTS (SELECT FROM member m WHERE m.org = doc.org AND m.who = current_user AND m.since = 0)",
	"CASE WHEN org = 2 THEN false WHEN org < 9 THEN (SELECT open FROM org o WHERE o.id = doc.org) ELSE (SELECT open FROM org) END",
	"pg_has_role(current_user, 'org' || org, 'member')",
	"is_member(org)",
}

const docColumns = "(org int, id int, n int CHECK (n <> 13), secret text, PRIMARY KEY (org, id))"

// securedTables are the kinds of table doc. The statements name the relation d, which is a view or doc's new name.
var securedTables = map[string][]string{
	"plain":  {"CREATE TABLE doc " + docColumns},
	"placed": {"CREATE TABLE doc " + docColumns + " /*ssmr WITH (placement = 'least_loaded', 'placement.group' = 'org') ssmr*/"},
	"partitioned": {"CREATE TABLE doc " + docColumns + " PARTITION BY RANGE (id)", "CREATE TABLE low PARTITION OF doc FOR VALUES FROM (0) TO (4)",
		"CREATE TABLE high (gone int, LIKE doc INCLUDING CONSTRAINTS)", "ALTER TABLE high DROP gone", "ALTER TABLE doc ATTACH PARTITION high DEFAULT"},
	"triggered": {"CREATE TABLE doc " + docColumns, "CREATE TRIGGER t BEFORE INSERT OR UPDATE ON doc FOR EACH ROW EXECUTE FUNCTION touch()"},
}

// fillDocs stores a secret that is not a number in the hidden rows.
const fillDocs = "INSERT INTO doc SELECT i % 3 + 1, i, i, CASE WHEN i % 3 = 1 THEN 'hidden' ELSE i::text END FROM generate_series(0, 8) i"

// docWrites can name a table or an updatable view.
var docWrites = []string{
	"INSERT INTO d VALUES (1, 10, 0), (3, 11, 0) RETURNING *",
	"INSERT INTO d VALUES (1, 10, 0), (2, 11, 0)",
	"INSERT INTO d SELECT org, id + 10, n FROM d",
	"INSERT INTO d VALUES (1, 3, 0), (2, 4, 0), (3, 11, 0) ON CONFLICT DO NOTHING RETURNING id",
	"INSERT INTO d VALUES (1, 3, 0), (2, 11, 0) ON CONFLICT (org, id) DO NOTHING",
	"INSERT INTO d VALUES (1, 3, 0), (3, 11, 0) ON CONFLICT (org, id) DO UPDATE SET n = d.secret::int + 20 RETURNING *",
	"INSERT INTO d VALUES (1, 3, 0) ON CONFLICT (org, id) DO UPDATE SET org = 2",
	"UPDATE d SET n = secret::int + 20 RETURNING *",
	"UPDATE d SET n = 0 WHERE org = 1 AND id = 3",
	"UPDATE d SET org = 2 WHERE id = 3",
	"UPDATE d SET org = 2, n = 13 WHERE id = 3",
	"UPDATE d SET org = 3, id = 30 WHERE id = 3 RETURNING *",
	"UPDATE d SET n = s.id FROM source s WHERE s.org = d.org AND s.id = d.id RETURNING d.id",
	"DELETE FROM d WHERE secret::int > 4 RETURNING id",
	"WITH gone AS (DELETE FROM d WHERE id < 6 RETURNING *) INSERT INTO d SELECT org, id + 10 FROM gone RETURNING id",
}

// docStatements need a table with row security.
var docStatements = []string{
	"SELECT * FROM d", "SELECT count(*), max(id) FROM d", "SELECT id FROM d WHERE secret::int > 2 ORDER BY org, id LIMIT 2",
	"SELECT id FROM d WHERE org = length(current_user) AND id >= (SELECT max(id) FROM org)",
	"SELECT s.id, d.id FROM source s LEFT JOIN d USING (org, id)",
	"SELECT a.id, b.id FROM d a JOIN d b ON a.org = b.org AND a.secret::int = b.id + 3",
	"SELECT id, (SELECT secret::int FROM d WHERE d.org = s.org AND d.id = s.id), (SELECT max(id) FROM d WHERE d.org = s.org) FROM source s",
	"SELECT id FROM source s WHERE EXISTS (SELECT FROM d WHERE d.org = s.org AND d.id = s.id FOR UPDATE)",
	"SELECT id FROM d WHERE secret::int > 2 ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED",
	"INSERT INTO d VALUES (2, 4, 0) ON CONFLICT (org, id) DO UPDATE SET n = d.secret::int",
	"MERGE INTO d USING source s ON d.org = s.org AND d.id = s.id WHEN MATCHED AND d.secret::int = 3 THEN DELETE " +
		"WHEN MATCHED THEN UPDATE SET n = 0 WHEN NOT MATCHED AND s.org <> 2 THEN INSERT VALUES (s.org, s.id)",
	"MERGE INTO d USING source s ON d.org = s.org AND d.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.org, s.id)",
	"MERGE INTO d USING source s ON d.org = s.org AND d.id = s.id WHEN MATCHED THEN UPDATE SET org = 2",
}

// TestPolicyConditions compares statements with PostgreSQL for each kind of condition and of table. The condition is that of a
// row security policy, and then that of a view with a check option.
func TestPolicyConditions(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, comparePolicyConditions)
}

func comparePolicyConditions(t *testing.T, s *servers) {
	ours, theirs := dial(t, s.ours()), dial(t, s.theirs())
	for _, sql := range memberSetup {
		same(t, ours, theirs, sql)
	}
	for _, kind := range slices.Sorted(maps.Keys(securedTables)) {
		t.Run(kind, func(t *testing.T) {
			p := &pair{t: t, ours: ours, theirs: theirs}
			for _, sql := range slices.Concat(securedTables[kind], []string{fillDocs, "GRANT ALL ON ALL TABLES IN SCHEMA public TO kim"}) {
				same(t, ours, theirs, sql)
			}
			for _, cond := range policyConditions {
				p.both(cond, "CREATE POLICY p ON doc USING ("+cond+")")
				p.both(cond, "ALTER TABLE doc ENABLE ROW LEVEL SECURITY; ALTER TABLE doc RENAME TO d")
				p.asKim(cond, "d", slices.Concat(docStatements, docWrites))
				p.both(cond, "DROP POLICY p ON d; ALTER TABLE d DISABLE ROW LEVEL SECURITY; ALTER TABLE d RENAME TO doc")
				if strings.Contains(cond, "own_org") { // its rows would be those of the view's owner
					continue
				}
				p.both(cond, "CREATE VIEW d WITH (security_barrier) AS SELECT * FROM doc WHERE "+cond+" WITH CHECK OPTION; GRANT ALL ON d TO kim")
				p.asKim("view where "+cond, "doc", docWrites)
				p.both(cond, "DROP VIEW d")
			}
			p.both("after", "DROP TABLE doc")
		})
	}
}

// asKim compares the result of each statement and the rows that it leaves in a table, and then rolls it back.
func (p *pair) asKim(when, table string, statements []string) {
	p.t.Helper()
	for _, sql := range statements {
		p.rows("", "BEGIN; SET LOCAL ROLE kim")
		if p.rows(when, sql) {
			p.rows("", "RESET ROLE")
			p.rows(when+", after "+sql, "SELECT * FROM "+table)
		}
		p.rows("", "ROLLBACK")
	}
}
