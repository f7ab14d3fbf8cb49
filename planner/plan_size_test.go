package planner

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	budget "github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// smallSession opens a session that can use about 8 MiB of memory. The returned run function executes a simple
// query, including the final Sync.
func smallSession(t *testing.T) (run func(sql string) error, account *budget.Account) {
	t.Helper()
	ctx, r := context.Background(), &recorder{}
	account = budget.New(budget.Config{Bytes: 16 << 20, Timeout: time.Millisecond}).Open()
	s, err := newBackend(t, memcluster.New(t, 1), Config{}).Open(ctx, session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	r.format = s.Format
	c := &client{r: r, s: s}
	return func(sql string) error {
		defer c.take()
		err := c.query(ctx, sql)
		_ = s.Sync(ctx, err != nil)
		return err
	}, account
}

// numbered joins n copies of text. In copy i, "#" is replaced by i and "@" by i+1.
func numbered(n int, text, separator string) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strings.NewReplacer("#", fmt.Sprint(i), "@", fmt.Sprint(i+1)).Replace(text)
	}
	return strings.Join(list, separator)
}

// TestPlanExpansionMemoryAccounting checks that short statements that expand into large plans, through views, domains or
// defaults, are charged to the session's memory account, and that the memory is released.
func TestPlanExpansionMemoryAccounting(t *testing.T) {
	run, account := smallSession(t)
	long := func(of string) string { return "greatest(" + numbered(500, of, ",") + ")" }
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, n int, v text)",
		"CREATE TABLE wide (" + numbered(500, "c# int", ",") + ")",
		"CREATE VIEW long AS SELECT " + long("n") + " AS x FROM t",
		"CREATE DOMAIN checked AS int CHECK (" + long("VALUE") + " > 0)",
		"CREATE TABLE defaults (a int, b float8 DEFAULT " + long("random()") + ")",
		"CREATE TABLE generated (n int, m int, g int GENERATED ALWAYS AS (" + long("n") + ") STORED)",
		"CREATE VIEW v0 AS SELECT id, n FROM t",
		numbered(30, "CREATE VIEW v@ AS SELECT id, n + n AS n FROM v#", ";"),
	} {
		if err := run(sql); err != nil {
			t.Fatalf("%.60s: %v", sql, err)
		}
	}
	for name, sql := range map[string]string{
		"columns":           "SELECT 1 FROM " + numbered(200, "wide w#", ","),
		"whole rows":        "SELECT 1 FROM wide WHERE " + numbered(200, "wide IS NULL", " OR "),
		"records":           "SELECT 1 FROM ROWS FROM (" + numbered(200, "json_populate_record(NULL::wide, '{}')", ",") + ")",
		"named joins":       "SELECT 1 FROM " + strings.Repeat("(", 20) + "wide" + numbered(20, " CROSS JOIN wide w#) j#", ""),
		"views":             "SELECT 1 FROM " + numbered(200, "long l#", ","),
		"written views":     "UPDATE v30 SET id = 1 WHERE n = 1",
		"domains":           "SELECT " + numbered(200, "n::checked", ",") + " FROM t",
		"defaults":          "INSERT INTO defaults (a) VALUES " + numbered(500, "(#)", ","),
		"generated":         "UPDATE generated SET n = " + long("m"),
		"writes":            "WITH " + numbered(200, "d# AS (DELETE FROM wide)", ",") + " SELECT 1",
		"planned again":     "WITH c AS NOT MATERIALIZED (SELECT " + long("n") + " FROM t ORDER BY 1 LIMIT 1) SELECT 1 FROM " + numbered(400, "c c#", ","),
		"constants":         "SELECT 1 FROM (SELECT v || '" + strings.Repeat("x", 100_000) + "' AS x FROM t) s WHERE " + long("x") + " = ''",
		"row's subqueries":  "SELECT concat(" + numbered(20, "length((SELECT repeat('x', 2000000 + g + #)))", ",") + ") FROM generate_series(1, 1) g",
		"nested subqueries": "SELECT " + numbered(20, "(SELECT left(repeat('x', 2000000 + g + #), length(", "") + "'x'" + strings.Repeat(")))", 20) + " FROM generate_series(1, 1) g",
		"parameters":        "WITH c0 AS (SELECT 1 AS n), " + numbered(20, "c@ AS MATERIALIZED (SELECT "+strings.Repeat("generate_series(1, ", 30)+"n"+strings.Repeat(")", 30)+" AS n FROM c#)", ",") + " SELECT n FROM c20",
		"grouping":          "SELECT " + numbered(100, "GROUPING(n)", ",") + " FROM t GROUP BY CUBE (" + numbered(12, "n", ",") + ") LIMIT 0",
		"indented plan":     "EXPLAIN (FORMAT JSON) SELECT * FROM " + strings.Repeat("(SELECT * FROM ", 200) + "t" + numbered(100, " ORDER BY n LIMIT 999 - #) s ORDER BY n DESC LIMIT 999 - #) s", ""),
		"keys of sorts":     "EXPLAIN SELECT * FROM " + strings.Repeat("(SELECT * FROM ", 100) + "(SELECT v || '" + strings.Repeat("x", 60_000) + "' AS v FROM t) s" + numbered(50, " ORDER BY v LIMIT 999 - #) s ORDER BY v DESC LIMIT 999 - #) s", ""),
		"subquery value":    "SELECT " + numbered(20, "length((SELECT repeat('x', 2000000 + #)))", ","),
	} {
		if err := run(sql); sqlState(err) != pgerror.OutOfMemory {
			t.Errorf("%s: %v, want 53200", name, err)
		}
		if held := account.Held(); held != 0 {
			t.Errorf("%s: %d bytes are held", name, held)
		}
	}
	// A filter must not be pushed down through computed columns if that would double its size at each level.
	if err := run("SELECT n FROM v30 WHERE n = 1"); err != nil {
		t.Error(err)
	}
}

// TestSlidingWindowMaxIsChargedOnce checks that a large maximum is charged only once, although many partial states of a
// sliding window frame share it.
func TestSlidingWindowMaxIsChargedOnce(t *testing.T) {
	run, _ := smallSession(t)
	if err := run(`SELECT length(max(CASE g WHEN 500 THEN repeat('x', 50000) END)
		OVER (ORDER BY g ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING EXCLUDE CURRENT ROW)) FROM generate_series(1, 500) g`); err != nil {
		t.Error(err)
	}
}

// TestPreparedPlanMemoryAccounting checks that a prepared statement is charged for its plan, including after it is
// replanned for a view that has grown.
func TestPreparedPlanMemoryAccounting(t *testing.T) {
	run, account := smallSession(t)
	held := func(sql string) int64 {
		if err := run(sql); err != nil {
			t.Fatalf("%.60s: %v", sql, err)
		}
		return account.Held()
	}
	held("CREATE TABLE t (n int); CREATE VIEW v AS SELECT n FROM t")
	before := held("PREPARE p AS SELECT n FROM v")
	held("CREATE OR REPLACE VIEW v AS SELECT greatest(" + numbered(5000, "n", ",") + ") AS n FROM t")
	if after := held("EXECUTE p"); after < before+5000*64 {
		t.Errorf("%d bytes are held, %d before", after, before)
	}
	if after := held("DEALLOCATE p"); after != 0 {
		t.Errorf("%d bytes are held at the end", after)
	}
}

// allocated returns the number of bytes allocated while f runs.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// sessionAfter opens a session with smallSession and executes the given setup statements.
func sessionAfter(t *testing.T, statements ...string) (run func(sql string) error) {
	t.Helper()
	run, _ = smallSession(t)
	for _, sql := range statements {
		if err := run(sql); err != nil {
			t.Fatalf("%.60s: %v", sql, err)
		}
	}
	return run
}

// TestOrsArePlannedInLinearTime checks that index selection is not quadratic in the number of OR clauses in a
// condition.
func TestOrsArePlannedInLinearTime(t *testing.T) {
	for _, index := range []string{"INDEX", "UNIQUE INDEX"} {
		run := sessionAfter(t, "CREATE TABLE t (id int PRIMARY KEY, a int, b int)", "CREATE "+index+" ON t (a)")
		planned := func(ors int) uint64 {
			return allocated(func() {
				if err := run("SELECT 1 FROM t WHERE " + numbered(ors, "(a = # OR b = #)", " AND ")); err != nil {
					t.Fatal(err)
				}
			})
		}
		if few, many := planned(250), planned(1000); many > 7*few {
			t.Errorf("%s: %d bytes are allocated for 250 ORs, and %d for 1000", index, few, many)
		}
	}
}

// TestOversizedDomainConstraintIsRejectedEarly checks that a domain constraint that would make a table descriptor too large
// is rejected before it is copied for each column.
func TestOversizedDomainConstraintIsRejectedEarly(t *testing.T) {
	const columns, nodes = 500, 3000
	run := sessionAfter(t, "CREATE DOMAIN d AS int", "CREATE TABLE wide ("+numbered(columns, "c# d", ",")+")")
	var err error
	bytes := allocated(func() { err = run("ALTER DOMAIN d ADD CHECK (greatest(" + numbered(nodes, "VALUE", ",") + ") > 0)") })
	if sqlState(err) != pgerror.ProgramLimitExceeded || bytes > columns*nodes*16 {
		t.Errorf("%v after %d bytes, want 54000", err, bytes)
	}
}

// TestDomainChecksHonorStatementLimits checks that ALTER TABLE evaluates a domain constraint on a default value
// under the statement's timeout and memory limit. Both constraints would report a violation if they ran to
// completion.
func TestDomainChecksHonorStatementLimits(t *testing.T) {
	run := sessionAfter(t, "CREATE TABLE t (id int PRIMARY KEY)",
		"CREATE DOMAIN large AS text CHECK (length(repeat(VALUE, 30000000)) < 0)",
		"CREATE DOMAIN slow AS text CHECK (greatest("+numbered(1000, "md5(VALUE) = '#'", ",")+"))")
	if err := run("ALTER TABLE t ADD COLUMN v large DEFAULT 'a'"); sqlState(err) != pgerror.OutOfMemory {
		t.Errorf("large: %v, want 53200", err)
	}
	if err := run("SET statement_timeout = 50; ALTER TABLE t ADD COLUMN v slow DEFAULT repeat('a', 900000)"); sqlState(err) != pgerror.QueryCanceled {
		t.Errorf("slow: %v, want 57014", err)
	}
}

// TestChainedCTEsAreEstimatedOnce plans a chain of CTEs that each reference the previous one twice. Cost
// estimation must visit each CTE once, not follow the exponentially many paths.
func TestChainedCTEsAreEstimatedOnce(t *testing.T) {
	run := sessionAfter(t, "CREATE TABLE t (n int)")
	for _, operation := range []string{"UNION ALL", "INTERSECT"} {
		chain := numbered(60, "w@ AS (SELECT n FROM w# "+operation+" SELECT n FROM w#)", ",")
		if err := run("WITH w0 AS (SELECT n FROM t), " + chain + " SELECT * FROM w60 WHERE n = 1"); err != nil {
			t.Errorf("%s: %v", operation, err)
		}
	}
}
