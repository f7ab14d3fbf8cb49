package planner

import (
	"context"
	"fmt"
	"runtime/metrics"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// watched is a context that records the maximum work done between two calls of Err. Work is measured as the number
// of heap allocations.
type watched struct {
	context.Context
	sample        [1]metrics.Sample
	last, maximum uint64
}

func (c *watched) Err() error {
	c.sample[0].Name = "/gc/heap/allocs:objects"
	metrics.Read(c.sample[:])
	now := c.sample[0].Value.Uint64()
	if c.last > 0 {
		c.maximum = max(c.maximum, now-c.last)
	}
	c.last = now
	return c.Context.Err()
}

func sessionWithTable(t *testing.T) *client {
	t.Helper()
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	t.Cleanup(c.s.Close)
	if err := c.query(t.Context(), "CREATE TABLE t (id int PRIMARY KEY, n int, v text, j jsonb)"); err != nil {
		t.Fatal(err)
	}
	return c
}

// The planner must check for cancellation many times while it processes a long list.
func TestLongListsAreCancelable(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation in one session")
	}
	const items = 40_000
	c := sessionWithTable(t)
	for name, sql := range map[string]string{
		"literals":   "SELECT 1 FROM t WHERE v IN (" + numbered(items, "'#'", ",") + ")",
		"rows":       "SELECT (1, 2) IN (" + numbered(items, "(#, #)", ",") + ")",
		"values":     "VALUES (1), " + numbered(items, "('#')", ","),
		"array":      "SELECT '{" + numbered(items, "#.5e30", ",") + "}'::numeric[] IS NULL",
		"elements":   "SELECT ARRAY[" + numbered(items, "'#'", ",") + "]::int[] IS NULL",
		"coalesce":   "SELECT coalesce(n, " + numbered(items, "'#'", ",") + ") FROM t",
		"columns":    "SELECT 1 FROM t, t u WHERE t.n = u.n AND greatest(" + numbered(items, "u.n", ",") + ") > 0",
		"case":       "SELECT CASE n " + numbered(items, "WHEN # THEN 1", " ") + " END FROM t",
		"bounds":     "SELECT 1 FROM t WHERE (" + numbered(items/32, "id = #", " OR ") + ") AND " + numbered(20, "id > #", " AND "),
		"join":       "SELECT 1 FROM t, t u WHERE " + numbered(items/4, "t.n + # = u.n", " AND "),
		"types":      "PREPARE p (" + numbered(items, "numeric(9, 1)", ",") + ") AS SELECT 1",
		"statements": numbered(items, "SET my.own = #", ";"),
	} {
		ctx := &watched{Context: t.Context()}
		_ = ctx.Err()
		var err error
		if name == "statements" || name == "types" {
			err = c.query(ctx, sql)
		} else {
			err = c.s.Parse(ctx, "", sql, nil)
		}
		if _ = ctx.Err(); err != nil || ctx.maximum > items/2 {
			t.Errorf("%s: %d objects were allocated between two cancellation checks; error: %v", name, ctx.maximum, err)
		}
	}
}

// The planner must not compare each list item with every other, or parse the same literal again for each item.
func TestListsArePlannedInLinearTime(t *testing.T) {
	c := sessionWithTable(t)
	for name, statement := range map[string]func(n int) string{
		"aggregates":  func(n int) string { return "SELECT greatest(" + numbered(n, "count(DISTINCT n + #)", ",") + ") FROM t" },
		"their order": func(n int) string { return "SELECT array_agg(n ORDER BY " + numbered(n, "n + #", ",") + ") FROM t" },
		"order":       func(n int) string { return "SELECT n FROM t ORDER BY " + numbered(n, "n + #", ",") },
		"distinct":    func(n int) string { return "SELECT DISTINCT ON (" + numbered(n, "n + #", ",") + ") n FROM t" },
		"mixed types": func(n int) string {
			return "SELECT '[" + numbered(n, "#", ",") + "]' IN ('a'::text, " + numbered(n, "'#'::jsonb", ",") + ")"
		},
	} {
		planned := func(n int) uint64 {
			return allocated(func() {
				if err := c.s.Parse(t.Context(), "", statement(n), nil); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		if few, many := planned(200), planned(1600); many > 16*few {
			t.Errorf("%s: %d bytes for 200 items, and %d for 1600", name, few, many)
		}
	}
}

func TestListLengthLimits(t *testing.T) {
	c := sessionWithTable(t)
	for sql, code := range map[string]string{
		"SELECT DISTINCT ON (" + numbered(1665, "n", ",") + ") n FROM t":                                    pgerror.TooManyColumns,
		"SELECT array_agg(n ORDER BY " + numbered(1665, "n", ",") + ") FROM t":                              pgerror.TooManyColumns,
		"ALTER TABLE t ADD g int GENERATED ALWAYS AS (greatest(" + numbered(20_000, "n", ",") + ")) STORED": pgerror.ProgramLimitExceeded,
		"SELECT greatest(" + numbered(5001, "sum(n + #)", ",") + ") FROM t":                                 pgerror.ProgramLimitExceeded,
		"SELECT greatest(" + numbered(5001, "sum(n + #) OVER ()", ",") + ") FROM t":                         pgerror.ProgramLimitExceeded,
		"SELECT n FROM t WINDOW " + numbered(1001, "w# AS ()", ","):                                         pgerror.ProgramLimitExceeded,
		"SELECT greatest(" + numbered(1001, "sum(n) OVER (ORDER BY n + #)", ",") + ") FROM t":               pgerror.ProgramLimitExceeded,
	} {
		if err := c.query(t.Context(), sql); sqlState(err) != code {
			t.Errorf("%.40s: %v, want %s", sql, err, code)
		}
	}
}

// A constant that is compared with each element of a list is encoded once per element, so the total size must be
// limited.
func TestRepeatedConstantSizeLimit(t *testing.T) {
	c := sessionWithTable(t)
	sql := "SELECT '[" + numbered(40_000, "1", ",") + "]' IN ('a'::text, " + numbered(2000, "j", ",") + ") FROM t"
	if err := c.s.Parse(t.Context(), "", sql, nil); sqlState(err) != "54001" {
		t.Errorf("got %v", err)
	}
}

// Parameters are decoded between calls of the session, but decoding must still honor statement_timeout.
func TestParameterDecodingHonorsTimeout(t *testing.T) {
	bubble.Test(t, testParameterDecodingHonorsTimeout)
}

func testParameterDecodingHonorsTimeout(t *testing.T) {
	c := sessionWithTable(t)
	if err := c.query(t.Context(), "SET statement_timeout = 1"); err != nil {
		t.Fatal(err)
	}
	meter := c.s.Format().Meter
	_ = meter.Spend(1)
	time.Sleep(2 * time.Millisecond)
	if err := meter.Spend(1); err != sessionenv.ErrTimeout {
		t.Errorf("got %v", err)
	}
}

// cancelling is a row sink that cancels the statement while a row is being encoded.
type cancelling struct {
	s      session.Session
	cancel func()
	format *datum.Format
}

func (c *cancelling) Columns([]session.Column) error { c.format = c.s.Format(); return nil }
func (c *cancelling) Row([]datum.Datum) error        { c.cancel(); return c.format.Meter.Spend(1) }

// A cancellation interrupts the encoding of a row, unless the statement has already taken effect.
func TestRowEncodingIsCancelable(t *testing.T) {
	c := sessionWithTable(t)
	for _, step := range [][2]string{{"INSERT INTO t VALUES (1) RETURNING id", ""}, {"SELECT id FROM t", "57014"}} {
		ctx, cancel := context.WithCancel(t.Context())
		_, err := c.s.Query(ctx, session.StatementText{SQL: step[0]}, 0, 1, &cancelling{s: c.s, cancel: cancel})
		if c.end(t.Context(), err); (err == nil) != (step[1] == "") || err != nil && sqlState(err) != step[1] {
			t.Errorf("%s: %v", step[0], err)
		}
	}
}

// cancelAfterChecks is a context that cancels itself after a given number of calls of Err.
type cancelAfterChecks struct {
	context.Context
	cancel context.CancelFunc
	left   atomic.Int64
}

func (c *cancelAfterChecks) Err() error {
	if c.left.Add(-1) < 0 {
		c.cancel()
	}
	return c.Context.Err()
}

// A statement on large values either returns the correct result or has no effect, whichever cancellation check it
// is canceled at.
func TestCancelAtEveryCheck(t *testing.T) {
	const (
		arrays = "(SELECT g, array_fill(7, '{20000}') || g / 2 a FROM generate_series(1, 3) g OFFSET 0) x"
		filled = "array_fill(1000, '{20000}')"
		reset  = "DELETE FROM w; INSERT INTO w VALUES (1, " + filled + ")"
		state  = "SELECT id, cardinality(a) FROM w ORDER BY id"
	)
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{Disk: disk}), nil)
	defer c.s.Close()
	c.do(t, "CREATE TABLE w (id int PRIMARY KEY, a int[]); SET work_mem = 64")
	for _, sql := range []string{
		"SELECT count(*) FROM (SELECT DISTINCT a FROM " + arrays + ") y",
		"SELECT g FROM " + arrays + " ORDER BY a DESC, g",
		"SELECT (max(a))[20001] FROM " + arrays,
		"WITH y AS MATERIALIZED (SELECT * FROM " + arrays + ") SELECT y.g, z.g FROM y JOIN y z USING (a) ORDER BY 1, 2",
		"INSERT INTO w VALUES (2, " + filled + ") RETURNING a",
		"UPDATE w SET a = a || 1 RETURNING a",
		"WITH d AS (DELETE FROM w RETURNING a) SELECT a FROM d, generate_series(1, 3)",
		"INSERT INTO w SELECT min(g) + 1, a FROM " + arrays + " GROUP BY a",
	} {
		c.do(t, reset)
		before := c.do(t, state)
		answer := c.do(t, sql)
		after := c.do(t, state)
		for looks := int64(0); ; looks += 1 + looks/16 {
			c.do(t, reset)
			ctx := &cancelAfterChecks{}
			ctx.Context, ctx.cancel = context.WithCancel(t.Context())
			ctx.left.Store(looks)
			err := c.query(ctx, sql)
			got, want := c.take(), after
			if err != nil {
				want = before
			}
			if err != nil && !strings.Contains(got, pgerror.QueryCanceled) || err == nil && strings.TrimSpace(got) != strings.TrimSpace(answer) || c.do(t, state) != want {
				t.Fatalf("%s\ncanceled at check %d: %.200s\nthe table: %s", sql, looks, got, c.do(t, state))
			}
			if ctx.left.Load() >= 0 {
				break
			}
		}
	}
}

// outOfMemorySink is a row sink that fails every row with an out-of-memory error.
type outOfMemorySink struct{ session.RowSink }

func (outOfMemorySink) Row([]datum.Datum) error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory")
}

// An error that occurs after a write has committed must be reported as 40003, because any other code implies that
// the write had no effect.
func TestErrorAfterCommitIsUnknownOutcome(t *testing.T) {
	c := sessionWithTable(t)
	for i, want := range []string{pgerror.StatementCompletionUnknown, pgerror.OutOfMemory} {
		texts, _ := c.s.Split(t.Context(), fmt.Sprintf("INSERT INTO t VALUES (%d) RETURNING id", i))
		_, err := c.s.Query(t.Context(), texts[0], 0, 1, outOfMemorySink{c.r})
		if e := pgerror.As(c.end(t.Context(), err)); e == nil || e.Code != want {
			t.Errorf("%v, want %s", err, want)
		}
		c.do(t, "ROLLBACK; BEGIN")
	}
	if got := c.do(t, "SELECT 'rows: ' || count(*) FROM t"); !strings.Contains(got, "rows: 1") {
		t.Error(got)
	}
}
