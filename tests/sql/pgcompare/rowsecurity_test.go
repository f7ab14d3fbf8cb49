//go:build integration

package pgcompare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// documents creates the roles and tables on which the row security policies are tested.
var documents = []string{
	"CREATE ROLE author", "CREATE ROLE editor", "CREATE ROLE press", "CREATE ROLE printer IN ROLE press", "CREATE ROLE silent NOINHERIT IN ROLE press",
	"CREATE ROLE auditor BYPASSRLS", "CREATE ROLE publisher", "CREATE ROLE heir IN ROLE publisher", "CREATE ROLE boss SUPERUSER",
	"GRANT CREATE ON SCHEMA public TO publisher",
	"SET ROLE publisher",
	"CREATE TABLE d (id int PRIMARY KEY, owner text, level int, body text CHECK (body <> 'x'))",
	"GRANT ALL ON d TO author, editor, press, auditor",
	"ALTER TABLE d ENABLE ROW LEVEL SECURITY",
	"CREATE TABLE member (who text, level int, PRIMARY KEY (who, level))",
	"INSERT INTO member VALUES ('author', 1), ('author', 4), ('editor', 2), ('editor', 5), ('publisher', 0), ('publisher', 3), ('auditor', 2)",
	"GRANT SELECT ON member TO author, editor, auditor",
	"RESET ROLE",
}

const fill = "INSERT INTO d VALUES (1, 'author', 1, 'a'), (2, 'editor', 2, 'b'), (3, 'press', 3, 'c'), (4, NULL, 4, 'd'), (5, 'author', 5, 'e'), (6, 'publisher', 0, 'f')"

var readers = []string{"author", "editor", "printer", "silent", "auditor", "publisher", "heir", "boss"}

// policySets are sets of row security policies. Each set is tested alone, after the previous set has been dropped.
var policySets = [][]string{
	{},
	{"CREATE POLICY own ON d USING (owner = current_user)"},
	{"CREATE POLICY own ON d USING (owner = current_user)", "ALTER TABLE d FORCE ROW LEVEL SECURITY"},
	{"CREATE POLICY r ON d FOR SELECT USING (level < 4)", "CREATE POLICY w ON d FOR INSERT WITH CHECK (level < 3)",
		"CREATE POLICY u ON d FOR UPDATE USING (level < 3) WITH CHECK (level < 5)", "CREATE POLICY x ON d FOR DELETE USING (level = 1)"},
	{"CREATE POLICY r ON d FOR SELECT USING (level > 2)", "CREATE POLICY u ON d FOR UPDATE USING (level < 4)", "CREATE POLICY w ON d FOR INSERT WITH CHECK (true)"},
	{"CREATE POLICY everything ON d USING (true)", "CREATE POLICY low ON d AS RESTRICTIVE USING (level < 4)",
		"CREATE POLICY named ON d AS RESTRICTIVE FOR UPDATE TO author USING (owner IS NOT NULL) WITH CHECK (owner = 'author')"},
	{"CREATE POLICY low ON d AS RESTRICTIVE USING (level < 4)"},
	{"CREATE POLICY p ON d TO press USING (level IN (2, 3))", "CREATE POLICY a ON d TO author, editor USING (level = 1) WITH CHECK (level = 2)"},
	{"CREATE POLICY keys ON d USING (id = 2 OR id > 4)", "CREATE POLICY odd ON d AS RESTRICTIVE USING (id % 2 = 0)"},
	{"CREATE POLICY i ON d FOR INSERT WITH CHECK (owner = current_user)", "CREATE POLICY s ON d FOR SELECT USING (id < 3)"},
	{"CREATE POLICY c ON d WITH CHECK (true)"},
	{"CREATE POLICY n ON d USING (NULL)"},
	{"CREATE POLICY own ON d USING (owner = current_user)", "ALTER TABLE d DISABLE ROW LEVEL SECURITY"},
	{"CREATE POLICY m ON d USING (level IN (SELECT level FROM member WHERE who = current_user))"},
	{"CREATE POLICY m ON d USING (EXISTS (SELECT FROM member m WHERE m.level = d.level AND m.who = current_user)) WITH CHECK (level < (SELECT max(level) FROM member))",
		"CREATE POLICY mine ON member USING (who = current_user)", "ALTER TABLE member ENABLE ROW LEVEL SECURITY"},
	{"CREATE POLICY m ON d USING (owner IS NULL OR id NOT IN (SELECT m.level FROM public.member m WHERE m.who <> current_user))", "ALTER TABLE d FORCE ROW LEVEL SECURITY"},
	{"CREATE POLICY m ON d TO author USING (level = 1 OR NOT EXISTS (SELECT 1 FROM member WHERE member.level = id))", "CREATE POLICY low ON d AS RESTRICTIVE FOR DELETE USING (level < ALL (SELECT level + 3 FROM member))"},
	{"CREATE POLICY r ON d FOR SELECT USING (EXISTS (SELECT FROM member m WHERE m.level >= d.level AND m.who = current_user))",
		"CREATE POLICY w ON d FOR INSERT WITH CHECK (EXISTS (SELECT FROM member m WHERE m.level > d.level AND m.who = d.owner))",
		"CREATE POLICY u ON d FOR UPDATE USING ((SELECT count(*) FROM member m WHERE m.level < d.level) < 5) WITH CHECK (body IS NOT NULL)",
		"CREATE POLICY x ON d FOR DELETE USING (true)", "CREATE POLICY named ON d AS RESTRICTIVE FOR DELETE USING (pg_has_role(owner, 'member'))"},
	{"CREATE POLICY m ON d USING (id IN (SELECT id FROM d))"},
	{"CREATE POLICY m ON d USING (level IN (SELECT level FROM member))", "CREATE POLICY back ON member USING (level IN (SELECT level FROM d))", "ALTER TABLE member ENABLE ROW LEVEL SECURITY"},
}

// uses are statements to which different row security policies apply.
var uses = []string{
	"SELECT * FROM d ORDER BY id", "SELECT count(*), max(level) FROM d", "SELECT id FROM d WHERE id = 1", "SELECT id FROM d WHERE id IN (1, 2, 5) ORDER BY id",
	"SELECT 1 FROM d", "SELECT min(id), max(id) FROM d", "SELECT DISTINCT level FROM d ORDER BY level LIMIT 2", "SELECT id FROM d ORDER BY id DESC LIMIT 1",
	"SELECT id FROM d ORDER BY id FOR UPDATE", "SELECT id FROM d WHERE id = 1 FOR SHARE", "SELECT id FROM d WHERE 12 / (level - 4) > 0 ORDER BY id",
	"SELECT id FROM d WHERE id > 3 AND 12 / (id - 4) > 0 ORDER BY id",
	"SELECT a.id, b.id FROM d a JOIN d b ON b.level = a.id ORDER BY 1, 2", "SELECT a.id, b.id FROM d a LEFT JOIN d b ON b.id = a.level ORDER BY 1, 2",
	"SELECT id FROM d WHERE id IN (SELECT level FROM d) ORDER BY id", "SELECT id, (SELECT count(*) FROM d i WHERE i.level < d.level) FROM d ORDER BY id",
	"SELECT a.id FROM d a JOIN d b ON b.id = a.id WHERE 12 / (b.level - 4) > 0 ORDER BY 1", "WITH x AS (SELECT id FROM d) SELECT id FROM x UNION SELECT level FROM d ORDER BY 1",
	"INSERT INTO d VALUES (7, 'author', 1)", "INSERT INTO d VALUES (7, 'editor', 2)", "INSERT INTO d VALUES (7, 'press', 4) RETURNING id", "INSERT INTO d VALUES (7)",
	"INSERT INTO d VALUES (1, 'author', 1)", "INSERT INTO d VALUES (7, current_user, 1) RETURNING 1", "INSERT INTO d VALUES (NULL, 'x', 9)",
	"INSERT INTO d VALUES (7, 'author', 1, 'x')",
	"INSERT INTO d SELECT id + 10, owner, level FROM d WHERE id < 4",
	"INSERT INTO d VALUES (1, 'author', 1) ON CONFLICT DO NOTHING", "INSERT INTO d VALUES (4, 'author', 2) ON CONFLICT (id) DO NOTHING",
	"INSERT INTO d VALUES (1, 'author', 1, 'new') ON CONFLICT (id) DO UPDATE SET body = excluded.body",
	"INSERT INTO d VALUES (4, 'author', 1, 'new') ON CONFLICT (id) DO UPDATE SET body = excluded.body RETURNING *",
	"INSERT INTO d VALUES (1, 'author', 1, 'new') ON CONFLICT (id) DO UPDATE SET level = 4",
	"INSERT INTO d VALUES (4, 'author', 1, 'new') ON CONFLICT (id) DO UPDATE SET body = 'n' WHERE d.level = 9",
	"INSERT INTO d VALUES (8, 'author', 1, 'new') ON CONFLICT (id) DO UPDATE SET body = 'n'",
	"UPDATE d SET body = 'z'", "UPDATE d SET body = 'z' WHERE id = 1", "UPDATE d SET body = 'z' WHERE id = 4 RETURNING id", "UPDATE d SET level = level + 1 WHERE id < 3",
	"UPDATE d SET level = 4", "UPDATE d SET level = 1", "UPDATE d SET owner = 'editor' WHERE id = 1", "UPDATE d SET owner = 'author' RETURNING 1", "UPDATE d SET level = NULL WHERE id = 2",
	"UPDATE d SET body = 'x' WHERE id = 2",
	"MERGE INTO d USING (VALUES (1), (2), (7)) s(id) ON d.id = s.id WHEN MATCHED THEN UPDATE SET body = 'm' WHEN NOT MATCHED AND s.id = 7 THEN INSERT VALUES (7, 'author', 1)",
	"MERGE INTO d USING (VALUES (1)) s(id) ON d.id = s.id WHEN MATCHED THEN UPDATE SET level = 4",
	"MERGE INTO d USING (VALUES (3)) s(id) ON d.id = s.id WHEN MATCHED THEN UPDATE SET level = 1",
	"MERGE INTO d USING (VALUES (1), (3)) s(id) ON d.id = s.id WHEN MATCHED THEN DELETE",
	"MERGE INTO d USING (VALUES (1), (3)) s(id) ON d.id = s.id WHEN MATCHED AND d.level = 1 THEN DELETE WHEN MATCHED THEN DO NOTHING",
	"MERGE INTO d USING (VALUES (4)) s(id) ON d.id = s.id WHEN NOT MATCHED THEN INSERT VALUES (4, 'author', 2)",
	"DELETE FROM d WHERE id = (SELECT min(id) FROM d)",
	"DELETE FROM d", "DELETE FROM d WHERE id = 1", "DELETE FROM d WHERE level < 3", "DELETE FROM d WHERE id = 3 RETURNING 1",
}

// TestRowSecurity compares row security with PostgreSQL for each combination of statement, set of policies and
// role. Most statements run in a transaction block, and some in autocommit mode.
func TestRowSecurity(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, compareRowSecurity)
}

func compareRowSecurity(t *testing.T, s *servers) {
	p := &pair{t: t, ours: dial(t, s.ours()), theirs: dial(t, s.theirs())}
	for _, sql := range append(slices.Clone(documents), fill) {
		p.both("before", sql)
	}
	for i, set := range policySets {
		when := fmt.Sprintf("policies %d", i)
		for _, sql := range set {
			p.both(when, sql)
		}
		for j, role := range readers {
			for k, sql := range uses {
				if (i+j+k)%4 == 0 {
					p.alone(when, role, sql)
					continue
				}
				p.rows("", "BEGIN")
				p.rows("", "SET LOCAL ROLE "+role)
				p.rows(when+", "+role, sql)
				p.rows("", "ROLLBACK")
			}
		}
		for _, sql := range set {
			switch words := strings.Fields(sql); words[0] {
			case "CREATE":
				p.both(when, "DROP POLICY "+words[2]+" ON "+words[4])
			case "ALTER":
				p.both(when, "ALTER TABLE member DISABLE ROW LEVEL SECURITY")
				p.both(when, "ALTER TABLE d NO FORCE ROW LEVEL SECURITY")
				p.both(when, "ALTER TABLE d ENABLE ROW LEVEL SECURITY")
			}
		}
	}
}

// alone executes a statement as role in autocommit mode, and then restores the table's rows.
func (p *pair) alone(when, role, sql string) {
	p.t.Helper()
	p.rows("", "SET ROLE "+role)
	changed := p.rows(when+", "+role+" alone", sql)
	p.rows("", "RESET ROLE")
	if changed {
		p.rows(when+", after "+role+" alone: "+sql, "SELECT * FROM d ORDER BY id")
		p.rows("", "DELETE FROM d")
		p.rows("", fill)
	}
}

// rows executes a statement on both systems and checks that the complete results are equal. Row order is ignored
// unless the statement has ORDER BY. It reports whether the statement may have changed data.
func (p *pair) rows(when, sql string) (changed bool) {
	p.t.Helper()
	var all [2]outcome
	for i, c := range []*pgconn.PgConn{p.ours, p.theirs} {
		o, err := run(c, sql)
		if err != nil {
			p.t.Fatalf("%s: %s: %v", when, sql, err)
		}
		if !strings.Contains(sql, "ORDER BY") {
			slices.Sort(o.Rows)
		}
		all[i] = o
	}
	got, want := all[0], all[1]
	if fmt.Sprint(got) != fmt.Sprint(want) {
		p.t.Errorf("%s: %s\n  ssmr:       %v\n  PostgreSQL: %v", when, sql, got, want)
	}
	return want.Code == "" && !strings.HasPrefix(sql, "SELECT")
}
