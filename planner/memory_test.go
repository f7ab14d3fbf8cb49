package planner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	budget "github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestSettingMemoryAccounting sets configuration parameters until the session's memory limit is reached.
func TestSettingMemoryAccounting(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	account := budget.New(budget.Config{Bytes: 16 << 20, Timeout: time.Millisecond}).Open()
	r := &recorder{}
	s, err := b.Open(context.Background(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r.format = s.Format
	c := &client{r: r, s: s}
	set := func(i int) error {
		defer c.take()
		return c.query(context.Background(), fmt.Sprintf("SELECT length(set_config('a.b%d', repeat('x', 60000), false))", i))
	}
	n := 0
	for err == nil && n < 1000 {
		err = set(n)
		_ = s.Sync(context.Background(), err != nil)
		n++
	}
	if sqlState(err) != pgerror.OutOfMemory || n < 50 {
		t.Errorf("parameter %d: %v, want 53200", n, err)
	}
	if err := c.query(context.Background(), "RESET ALL"); err != nil {
		t.Fatal(err)
	}
	c.take()
	if held := account.Held(); held > 1<<20 {
		t.Errorf("%d bytes are held after RESET ALL", held)
	}
	if err := set(0); err != nil {
		t.Errorf("after RESET ALL: %v", err)
	}
}

// TestMemoryIsReleased checks that a session holds no memory once it has nothing open, whether its statements
// succeeded or failed.
func TestMemoryIsReleased(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	b := newBackend(t, w, Config{})
	all := budget.New(budget.Config{Bytes: 64 << 20, Timeout: time.Millisecond})
	account := all.Open()
	r := &recorder{}
	s, err := b.Open(context.Background(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	r.format = s.Format
	c := &client{r: r, s: s}
	rejected := 0
	for _, step := range []struct {
		sql  string
		held bool // something stays open after the statement
	}{
		{"CREATE TABLE t (id int PRIMARY KEY, a text, n int)", false},
		{"INSERT INTO t SELECT g, repeat('x', 100), g % 7 FROM generate_series(1, 2000) g RETURNING id, a", false},
		{"INSERT INTO t VALUES (1, 'y', 1)", false},
		{"INSERT INTO t VALUES (1, 'y', 1) ON CONFLICT (id) DO UPDATE SET a = excluded.a RETURNING *", false},
		{"SELECT * FROM t ORDER BY a, id", false},
		{"SELECT DISTINCT a, id FROM t", false},
		{"SELECT n, count(*), string_agg(a, '') FROM t GROUP BY n", false},
		{"SELECT count(DISTINCT id) FROM t", false},
		{"SELECT * FROM t LIMIT 1", false},
		{"SELECT * FROM t WHERE id IN (1, 2, 3, 5000)", false},
		{"SELECT 1 / (n - 3) FROM t ORDER BY id", false},
		{"SELECT 1; SELECT 1 / 0; SELECT 2", false},
		{"SELECT nothing FROM t", false},
		{"SELECT (", false},
		{"UPDATE t SET a = a || 'z' WHERE n = 3 RETURNING *", false},
		{"DELETE FROM t WHERE n = 4 RETURNING a", false},
		{"SELECT '" + strings.Repeat("x", 5<<20) + "'", false},
		{"SELECT '" + strings.Repeat("x", 20<<20) + "'", false},                                       // rejected as too large
		{"INSERT INTO t SELECT g, repeat('x', 1000), g FROM generate_series(10001, 100000) g", false}, // rejected as too large
		{"SELECT " + strings.TrimSuffix(strings.Repeat("repeat(chr(65), 4000000),", 20), ","), false}, // rejected as too large
		{"BEGIN; SELECT * FROM t; UPDATE t SET n = n + 1", true},
		{"SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; SELECT count(*) FROM t", true},
		{"COMMIT", false},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM t; UPDATE t SET n = n + 1", true},
		{"SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; SELECT count(*) FROM t", true},
		{"COMMIT", false},
		{"BEGIN; UPDATE t SET n = n + 1; SELECT 1 / 0", false},
		{"ROLLBACK", false},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE; DECLARE c CURSOR FOR SELECT * FROM t; FETCH 3 FROM c", true},
		{"CLOSE c", true},
		{"DECLARE c CURSOR FOR SELECT 1 /*" + strings.Repeat("x", 1<<20) + "*/", true},
		{"ROLLBACK", false},
		{"BEGIN; SELECT id FROM t WHERE n = 2 ORDER BY a FOR UPDATE", true},
		{"ROLLBACK", false},
		{"PREPARE p (int) AS SELECT * FROM t WHERE id = $1", true},
		{"EXECUTE p (1)", true},
		{"DEALLOCATE p", false},
		{"EXPLAIN ANALYZE SELECT * FROM t ORDER BY a", false},
	} {
		err := c.query(context.Background(), step.sql)
		if sqlState(err) == pgerror.OutOfMemory {
			rejected++
		}
		_ = s.Sync(context.Background(), err != nil)
		if held := account.Held(); held < 0 || held > 0 != step.held {
			t.Errorf("%.80s: %d bytes are held, something is open: %v", step.sql, held, step.held)
		}
		c.take()
	}
	if rejected < 3 {
		t.Errorf("%d statements were rejected, want at least the 3 that are too large", rejected)
	}
	// Garbage is not charged: each row's values are released before the next row is computed.
	if err := c.query(context.Background(), "SELECT max(length(repeat(g::text, 1000000))) FROM generate_series(1, 200) g"); err != nil {
		t.Error(err)
	}
	_ = s.Sync(context.Background(), false)
	t.Run("portals", func(t *testing.T) {
		ctx := context.Background()
		if err := s.Parse(ctx, "", "SELECT a FROM t WHERE a > $1 ORDER BY a", nil); err != nil {
			t.Fatal(err)
		}
		if err := s.Bind(ctx, "", "", []datum.Datum{datum.NewText(strings.Repeat("a", 1<<20))}, nil); err != nil {
			t.Fatal(err)
		}
		if account.Held() < 1<<20 {
			t.Errorf("%d bytes are held for a value of a megabyte", account.Held())
		}
		gone := errors.New("the client has left")
		if _, err := s.Execute(ctx, "", 0, true, disconnectingSink{gone}); !errors.Is(err, gone) {
			t.Errorf("got %v", err)
		}
		_ = s.Sync(ctx, true)
		s.CloseStatement("")
		if held := account.Held(); held != 0 {
			t.Errorf("%d bytes are held", held)
		}
	})
	t.Run("literals that are larger than their text", func(t *testing.T) {
		ctx := context.Background()
		for i, text := range []string{
			"SELECT " + strings.Repeat("'1e131000'::numeric, ", 30) + "a FROM t",
			"SELECT " + strings.Repeat("1e131000, ", 30) + "a FROM t",
			"SELECT a FROM t WHERE a = repeat('x', 400000)",
		} {
			if err := s.Parse(ctx, "large", text, nil); err != nil {
				t.Fatal(err)
			}
			if account.Held() < 400_000 {
				t.Errorf("statement %d: %d bytes are held", i, account.Held())
			}
			s.CloseStatement("large")
			_ = s.Sync(ctx, false)
		}
		err := s.Parse(ctx, "large", "SELECT "+strings.Repeat("'1e131000'::numeric, ", 700)+"a FROM t", nil)
		if sqlState(err) != pgerror.OutOfMemory {
			t.Errorf("got %v", err)
		}
		_ = s.Sync(ctx, true)
	})
	t.Run("portals of closed statements", func(t *testing.T) {
		ctx := context.Background()
		if err := s.Parse(ctx, "s", "SELECT a FROM t /*"+strings.Repeat("x", 1<<20)+"*/", nil); err != nil {
			t.Fatal(err)
		}
		if err := s.Bind(ctx, "p", "s", nil, nil); err != nil {
			t.Fatal(err)
		}
		s.CloseStatement("s")
		if account.Held() < 1<<20 {
			t.Errorf("%d bytes are held for a text of a megabyte", account.Held())
		}
		_ = s.Sync(ctx, false)
		if held := account.Held(); held != 0 {
			t.Errorf("%d bytes are held", held)
		}
	})
	t.Run("cancelled", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := c.query(ctx, "SELECT count(DISTINCT g) FROM generate_series(1, 100000000) g"); sqlState(err) != pgerror.QueryCanceled && sqlState(err) != pgerror.OutOfMemory {
			t.Errorf("got %v", err)
		}
		_ = s.Sync(context.Background(), true)
		if held := account.Held(); held != 0 {
			t.Errorf("%d bytes are held", held)
		}
	})
	if err := c.query(context.Background(), "BEGIN; DECLARE c CURSOR FOR SELECT * FROM t; UPDATE t SET n = 1; PREPARE q AS SELECT 1"); err != nil {
		t.Fatal(err)
	}
	s.Close()
	account.Close()
	if account.Held() != 0 || all.Taken() != 0 {
		t.Errorf("a closed session holds %d bytes, and %d of the budget", account.Held(), all.Taken())
	}
}

// disconnectingSink is a row sink that simulates a client that disconnects at the first row.
type disconnectingSink struct{ err error }

func (l disconnectingSink) Columns([]session.Column) error { return nil }
func (l disconnectingSink) Row([]datum.Datum) error        { return l.err }

// TestIntermediateValuesAreCharged checks that small intermediate values are charged while the remaining operands are evaluated,
// and are released afterwards.
func TestIntermediateValuesAreCharged(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation in one session")
	}
	account, r := budget.New(budget.Config{Bytes: 16 << 20, Timeout: time.Millisecond}).Open(), &recorder{}
	s, err := newBackend(t, memcluster.New(t, 1), Config{}).Open(t.Context(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r.format = s.Format
	c := &client{r: r, s: s}
	// The last operand divides by zero, so the error shows whether memory ran out before it was evaluated.
	const many, last = 140, "(1 / (g - 1))::text"
	values := strings.NewReplacer("V ", "repeat(g::text, 60000) ", "V,", "repeat(g::text, 60000),", "V]", "repeat(g::text, 60000)]", "LONG", "repeat(g::text, 100000)", "ROWS", "generate_series(1, 500) g")
	state := func(sql string) string {
		defer c.take()
		err := c.query(t.Context(), values.Replace(sql))
		_ = s.Sync(t.Context(), err != nil)
		if account.Held() != 0 {
			t.Errorf("%.60s: %d bytes are held", sql, account.Held())
		}
		if err == nil {
			return ""
		}
		return sqlState(err)
	}
	var wide []string
	for _, form := range []string{"*", "ARRAY[*]", "ROW(*)"} {
		wide = append(wide, strings.Replace(form, "*", strings.Repeat("V, ", many)+last, 1))
	}
	for _, form := range []string{"V || (*)", "concat(V, *)", "replace(V, 'a', *)", "nullif(V, *)", "greatest(V, *)", "(V IN ('a', *))::text",
		"(V = ANY (ARRAY[*]))::text", "CASE V WHEN * THEN 'a' END", "(V IS DISTINCT FROM (*))::text", "(V BETWEEN '' AND (*))::text",
		"((V, 1) < (*, 2))::text", "((V, 1) IN ((*, 2), ('a', 3)))::text", "(ARRAY[V])[length(*)]", "(true AND V LIKE (*) AND g > 0)::text"} {
		before, behind, _ := strings.Cut(form, "*")
		wide = append(wide, strings.Repeat(before, many)+last+strings.Repeat(behind, many))
	}
	for _, x := range wide {
		if got := state("SELECT " + x + " FROM ROWS"); got != pgerror.OutOfMemory {
			t.Errorf("%.60s: %q, want 53200", x, got)
		}
	}
	for _, sql := range []string{
		"SELECT count(*) FROM generate_series(1, 1) h JOIN ROWS ON length(concat(V, V, h)) < h",
		"SELECT count(*) FROM generate_series(1, 1) h LEFT JOIN ROWS ON length(LONG) < h",
		"SELECT count(*) FROM generate_series(1, 1) h JOIN ROWS ON length(LONG) = h",
		"SELECT count(*) FROM generate_series(1, 1000) h JOIN ROWS ON length(LONG) = h",
		"SELECT sum(length(LONG)) OVER () FROM ROWS",
		"SELECT lag(g, length(LONG)) OVER () FROM ROWS ORDER BY 1",
		"SELECT h = 0 OR h IN (SELECT length(LONG) FROM ROWS) FROM generate_series(1, 2) h",
		"SELECT count(*) FROM ROWS WHERE g = ANY (array_fill(g, ARRAY[5000]))",
	} {
		if got := state(sql); got != "" {
			t.Errorf("%s: %s", sql, got)
		}
	}
}
