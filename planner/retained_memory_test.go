package planner

import (
	"context"
	"runtime"
	"strconv"
	"strings"
	"testing"

	budget "github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // a second collection empties sync.Pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Memory that an idle session retains is charged to its memory account.
func TestIdleSessionMemoryIsCharged(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation in one session")
	}
	const times, size = 16, 1 << 19
	long := strings.Repeat("x", size)
	fill := strings.NewReplacer("LONG", "repeat(g::text, 1 << 19)", "ROWS", "generate_series(1, 2) g", "PAD", "/*"+long+"*/",
		"CURSOR", "DECLARE c# SCROLL CURSOR FOR SELECT")
	cases := map[string]func(c *client, n string) error{
		"names of statements": func(c *client, n string) error { return c.s.Parse(t.Context(), n+long, "SELECT 1", nil) },
		"names of portals": func(c *client, n string) error {
			_ = c.s.Parse(t.Context(), "", "SELECT 1", nil) // if Parse fails, Bind fails too
			return c.s.Bind(t.Context(), n+long, "", nil, nil)
		},
	}
	for _, sql := range []string{
		"CURSOR LONG FROM ROWS",
		"CURSOR repeat('#', 2 << 20)",
		"CURSOR 1 FROM ROWS, unnest(ARRAY[LONG, 'a'])",
		"CURSOR 1 FROM ROWS, unnest(ARRAY[LONG, 'a'], ARRAY[1])",
		"CURSOR g FROM ROWS WHERE g::text <> repeat(current_user, 100000)",
		"CURSOR " + numbered(9, "repeat(g::text, 60000 + @)", ", ") + " FROM ROWS",
		"CURSOR ARRAY[" + numbered(9, "repeat(g::text, 60000 + @)", ", ") + "] FROM ROWS",
		"CURSOR ROW(" + numbered(9, "repeat(g::text, 60000 + @)", ", ") + ") FROM ROWS",
		"CURSOR count(LONG) FROM ROWS GROUP BY g",
		"CURSOR g FROM ROWS WHERE g = ANY (array_fill(g, ARRAY[10000]))",
		"CURSOR g FROM ROWS WHERE g = ANY (array_fill(g, ARRAY[10000])); MOVE 1 c#",
		"CURSOR g FROM generate_series(1, 9) g WHERE g = ANY (string_to_array(repeat('1,', 20000 + g / 9) || 2, ',')::int[]); MOVE 2 c#",
		"CURSOR 1 FROM ROWS JOIN generate_series(1, 9) h ON " + numbered(9, "repeat(g::text, 60000 + @) = repeat(least(h, 1)::text, 60000 + @)", " AND ") + "; MOVE 2 c#",
		"CURSOR 1 FROM ROWS JOIN generate_series(1, 9) h ON LONG = repeat(least(h, 1)::text, 1 << 19); MOVE 2 c#",
		"CURSOR 1 FROM ROWS, rows from (" + numbered(9, "unnest(ARRAY['', repeat('a', 60000 + @) || g])", ", ") + ")",
		"CURSOR 1 FROM ROWS WHERE " + numbered(9, "repeat(g::text, 60000 + @) NOT IN (SELECT v FROM t UNION SELECT 'a')", " OR random() > 2 AND ") + " OR false",
		"CURSOR " + numbered(9, "length(lag('a', 0, repeat(g::text, 60000 + @)) OVER ()) + length(lag('a', 5, repeat(g::text, 60000 + @)) OVER ())", ", ") + " FROM ROWS",
		"CURSOR " + numbered(9, "count(repeat(g::text, 60000 + @)) OVER ()", ", ") + " FROM ROWS",
		"SELECT FROM t WHERE id = # AND v IN (" + numbered(3000, "v || '@'", ", ") + ")",
		"CURSOR left(LONG, 3) FROM ROWS; MOVE ALL c#",
		"CURSOR substr(LONG, 2, 3) FROM ROWS; MOVE ALL c#",
		"CURSOR btrim(repeat(' ', 1 << 19) || g) FROM ROWS; MOVE ALL c#",
		"CURSOR LONG::varchar(3) FROM ROWS; MOVE ALL c#",
		"CURSOR jsonb_build_object('a', LONG, 'b', 'c') -> 'b' FROM ROWS; MOVE ALL c#",
		"CURSOR (string_to_array('a,' || LONG, ','))[1] FROM ROWS; MOVE ALL c#",
		"CURSOR (string_to_array('a,' || LONG, ','))[1:1] FROM ROWS; MOVE ALL c#",
		"CURSOR v FROM ROWS, string_to_table('a,' || LONG, ',') v WHERE v = 'a'; MOVE ALL c#",
		"PREPARE p# AS SELECT left(repeat('#', 200000), 1)",
		"SELECT FROM t WHERE v = (SELECT left(LONG, 3) FROM generate_series(#, #) g)",
		"CREATE TABLE x# (a int PRIMARY KEY CHECK (a > 0), b text DEFAULT 'x') PAD",
	} {
		cases[sql] = func(c *client, n string) error {
			defer c.take()
			return c.query(t.Context(), strings.ReplaceAll(fill.Replace(sql), "#", n))
		}
	}
	for name, step := range cases {
		account, r := budget.New(budget.Config{Bytes: 1 << 30}).Open(), &recorder{}
		w := memcluster.New(t, 1)
		s, err := newBackend(t, w, Config{}).Open(t.Context(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
		if err != nil {
			t.Fatal(err)
		}
		r.format = s.Format
		c := &client{r: r, s: s}
		c.do(t, "CREATE TABLE t (id int PRIMARY KEY, v text)")
		c.do(t, "BEGIN")
		before := liveBytes()
		for i := range times {
			if err := step(c, strconv.Itoa(i)); err != nil {
				t.Fatalf("%.100s: %v", name, err)
			}
		}
		if kept := liveBytes() - before; kept > account.Held()*5/4+3*size {
			t.Errorf("%.100s: %d bytes are retained, and %d charged", name, kept, account.Held())
		}
		if s.Close(); account.Held() != 0 {
			t.Errorf("%s: %d bytes are held at the end", name, account.Held())
		}
		w.Close()
	}
}

// A cursor stays usable after the context of its DECLARE statement is canceled.
func TestCursorOutlivesItsContext(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	defer c.s.Close()
	ctx, cancel := context.WithCancel(t.Context())
	if err := c.query(ctx, "BEGIN; DECLARE c CURSOR FOR SELECT generate_series('2000-01-01'::timestamp, '2030-01-01', '1 day')"); err != nil {
		t.Fatal(err)
	}
	cancel()
	if got := c.do(t, "MOVE ALL c"); !strings.Contains(got, "MOVE 10959") {
		t.Error(got)
	}
}
