//go:build cluster

package placement

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var rewriteFollowScript = flag.Bool("rewrite-follow", false, "rewrite the results in testdata/follow.txt")

// transcript executes SQL and returns its rows as text. If it fails, the last line has the error.
func transcript(conn *pgx.Conn, sql string) string {
	var out strings.Builder
	results, err := conn.PgConn().Exec(context.Background(), sql).ReadAll()
	for _, r := range results {
		for _, row := range r.Rows {
			for i, v := range row {
				if i > 0 {
					out.WriteByte('|')
				}
				out.Write(v)
			}
			out.WriteByte('\n')
		}
		if r.Err == nil && (r.CommandTag.Update() || r.CommandTag.Delete() || r.CommandTag.Insert()) {
			fmt.Fprintln(&out, r.CommandTag)
		}
	}
	if failed := (*pgconn.PgError)(nil); errors.As(err, &failed) {
		out.WriteString(describeMessage(failed))
	} else if err != nil {
		fmt.Fprintln(&out, "ERROR", err)
	}
	return out.String()
}

func describeMessage(m *pgconn.PgError) string {
	text := fmt.Sprintf("%s %s: %s\n", m.Severity, m.Code, m.Message)
	if m.Detail != "" {
		text += "DETAIL: " + m.Detail + "\n"
	}
	if m.Hint != "" {
		text += "HINT: " + m.Hint + "\n"
	}
	return text
}

// checkTables fails the test if ssmr.check_table finds a problem in a table of the current schema.
func checkTables(t *testing.T, conn *pgx.Conn, after string) {
	t.Helper()
	for table := range strings.Lines(transcript(conn, "SELECT tablename FROM pg_tables WHERE schemaname = current_schema()")) {
		if problems := transcript(conn, fmt.Sprintf("SELECT * FROM ssmr.check_table('%s')", strings.TrimSpace(table))); problems != "" {
			t.Errorf("table %s after %s:\n%s", table, after, problems)
		}
	}
}

// TestFollowScript runs testdata/follow.txt. Each statement is a line that starts with "> ", and is followed by its
// notices and its result. The tables are checked at each empty line.
func TestFollowScript(t *testing.T) { testcluster.Run(t, testFollowScript) }

func testFollowScript(t *testing.T) {
	const file = "testdata/follow.txt"
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4").Nodes[0], func(c *pgx.ConnConfig) {
		c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
			n.Message, _, _ = strings.Cut(n.Message, " as of 20") // the time of a restored state varies
			got.WriteString(describeMessage((*pgconn.PgError)(n)))
		}
	})
	backups, last := "file://"+t.TempDir(), ""
	for line := range strings.Lines(string(want)) {
		switch sql, isStatement := strings.CutPrefix(line, "> "); {
		case isStatement:
			got.WriteString(line)
			result := transcript(conn, strings.ReplaceAll(sql, "$BACKUPS", backups))
			if !strings.HasPrefix(sql, "BACKUP") && !strings.HasPrefix(sql, "RESTORE") || strings.HasPrefix(result, "ERROR") {
				got.WriteString(result)
			}
			last = sql
		case strings.HasPrefix(line, `\c `):
			got.WriteString(line)
			config := conn.Config()
			config.Database = strings.TrimSpace(line[3:])
			if conn, err = pgx.ConnectConfig(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			defer conn.Close(context.Background())
		case line == "\n":
			checkTables(t, conn, last)
			got.WriteString(line)
		case strings.HasPrefix(line, "# "):
			got.WriteString(line)
		}
	}
	if *rewriteFollowScript {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	wanted := strings.SplitAfter(string(want), "\n")
	for i, line := range strings.SplitAfter(got.String(), "\n") {
		if i >= len(wanted) || line != wanted[i] {
			t.Fatalf("%s:%d: got %q", file, i+1, line)
		}
	}
}

func TestCopyOfFollowingTable(t *testing.T) { testcluster.Run(t, testCopyOfFollowingTable) }

func testCopyOfFollowingTable(t *testing.T) {
	_, conn := startFollowingTables(t)
	if err := harness.CopyFrom(t.Context(), conn.PgConn(), strings.NewReader("5,3,7\n"), "COPY note FROM STDIN (FORMAT csv)"); err != nil {
		t.Fatal(err)
	}
	if got := transcript(conn, "SELECT _partition FROM note WHERE id = 5"); got != "3\n" {
		t.Errorf("the row is in partition %s", got)
	}
	var out strings.Builder
	if _, err := conn.PgConn().CopyTo(t.Context(), &out, "COPY note TO STDOUT (FORMAT csv, HEADER)"); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.HasPrefix(got, "id,task,n\n") || !strings.Contains(got, "\n5,3,7\n") {
		t.Errorf("COPY TO wrote:\n%s", got)
	}
}

// TestRewriteOfLargeFollowingTables rewrites several levels in one transaction, although no table fits into its memory.
func TestRewriteOfLargeFollowingTables(t *testing.T) {
	testcluster.Run(t, testRewriteOfLargeFollowingTables)
}

func testRewriteOfLargeFollowingTables(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash, "--raft-groups", "4", "--limits-transaction", "2MiB").Nodes[0])
	harness.MustExec(t, conn, `CREATE TABLE tenant (id int PRIMARY KEY, zone text NOT NULL);
		CREATE TABLE project (id int PRIMARY KEY, tenant int NOT NULL);
		CREATE TABLE task (id int PRIMARY KEY, project int NOT NULL)`)
	for _, sql := range []string{
		"INSERT INTO tenant SELECT g, g % 50 FROM generate_series(0, 7999) g",
		"INSERT INTO project SELECT g, g * 7 % 8000 FROM generate_series(0, 7999) g",
		"INSERT INTO task SELECT g, g * 11 % 8000 FROM generate_series(0, 7999) g",
		"ALTER TABLE project ADD FOREIGN KEY (tenant) REFERENCES tenant",
		"ALTER TABLE task ADD FOREIGN KEY (project) REFERENCES project",
		`ALTER TABLE tenant SET ('placement.group' = 'id');
			ALTER TABLE project SET ('placement.follow' = 'project_tenant_fkey');
			ALTER TABLE task SET ('placement.follow' = 'task_project_fkey')`,
		"ALTER TABLE tenant SET ('placement.group' = 'zone')",
	} {
		harness.MustExec(t, conn, sql)
	}
	checkTables(t, conn, "the rewrites")
	const together = "SELECT count(*) FROM task k JOIN project p ON p.id = k.project JOIN tenant t ON t.id = p.tenant AND t._partition = k._partition"
	if got := transcript(conn, together); got != "8000\n" {
		t.Errorf("tasks in the partitions of their tenants: %s", got)
	}
}

// TestPlacementHistoryOfFollowingTable checks that a row has the history of the placement group that it is in now.
func TestPlacementHistoryOfFollowingTable(t *testing.T) {
	testcluster.Run(t, testPlacementHistoryOfFollowingTable)
}

func testPlacementHistoryOfFollowingTable(t *testing.T) {
	_, conn := startFollowingTables(t)
	harness.MustExec(t, conn, "UPDATE project SET tenant = 3 WHERE id = 1")
	want := transcript(conn, "SHOW PLACEMENT HISTORY FOR tenant WHERE id = 3")
	if got := transcript(conn, "SHOW PLACEMENT HISTORY FOR task WHERE id = 1"); got != want || !strings.Contains(got, "|3|") {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}
