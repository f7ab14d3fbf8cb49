package planner

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// fixedClock makes times reproducible.
type fixedClock struct{}

func (fixedClock) Now() time.Time { return time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC) }

// newBackend returns a backend on an in-memory cluster, with a fixed clock and reproducible random values.
func newBackend(t testing.TB, w *memcluster.Cluster, cfg Config) *Backend {
	t.Helper()
	deps := w.Dependencies()
	deps.Clock = fixedClock{}
	var seed atomic.Uint64
	x, err := execute.New(execute.Config{Rand: func() uint64 { return seed.Add(1000003) }}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	cfg.Database = cmp.Or(cfg.Database, "test")
	cfg.DefaultPlacement = w.DefaultPlacement
	b, err := New(cfg, Dependencies{Executor: x, Catalog: w, Policies: w, Clock: fixedClock{}})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// atLevel returns a configuration whose sessions have the given default isolation level.
func atLevel(level string) Config {
	return Config{Settings: map[string]string{"default_transaction_isolation": level}}
}

// serializable is the configuration for tests of read sets, conflicts and replays.
var serializable = atLevel("serializable")

// atEachLevel runs a test at both isolation levels that behave differently.
func atEachLevel(t *testing.T, test func(*testing.T, Config)) {
	for _, level := range []string{"read committed", "serializable"} {
		bubble.Run(t, level, func(t *testing.T) { test(t, atLevel(level)) })
	}
}

// recorder is a client that records everything the session sends to it as text.
type recorder struct {
	out    strings.Builder
	format func() *datum.Format
	cols   []session.Column
	sorted bool
	rows   []string
}

func (r *recorder) Notice(n session.Notice) {
	fmt.Fprintf(&r.out, "%s %s: %s\n", n.Severity, n.Code, n.Message)
}

func (r *recorder) ParameterStatus(name, value string) {
	fmt.Fprintf(&r.out, "PARAMETER %s=%s\n", name, value)
}

func (r *recorder) Columns(cols []session.Column) error {
	r.cols = cols
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name + ":" + c.Type.Name()
	}
	fmt.Fprintln(&r.out, strings.Join(names, " | "))
	return nil
}

func (r *recorder) Row(values []datum.Datum) error {
	cells := make([]string, len(values))
	for i, v := range values {
		if v.IsNull() {
			cells[i] = "NULL"
			continue
		}
		cells[i] = string(datum.AppendText(nil, v, r.cols[i].Type, r.format()))
	}
	r.rows = append(r.rows, strings.Join(cells, " | "))
	return nil
}

func (r *recorder) flush() {
	if r.sorted {
		slices.Sort(r.rows)
	}
	for _, row := range r.rows {
		fmt.Fprintln(&r.out, row)
	}
	r.rows = nil
}

func (r *recorder) completed(done session.Completion) {
	r.flush()
	switch {
	case done.Suspended:
		fmt.Fprintln(&r.out, "suspended")
	case done.Tag == "":
		fmt.Fprintln(&r.out, "empty")
	default:
		fmt.Fprintln(&r.out, done.Tag)
	}
}

func (r *recorder) failed(err error) {
	r.flush()
	e := pgerror.As(err)
	if e == nil {
		fmt.Fprintf(&r.out, "INTERNAL %v\n", err)
		return
	}
	fmt.Fprintf(&r.out, "ERROR %s: %s", e.Code, e.Message)
	if e.Position > 0 {
		fmt.Fprintf(&r.out, " at %d", e.Position)
	}
	fmt.Fprintln(&r.out)
	for _, f := range []struct{ name, text string }{{"DETAIL", e.Detail}, {"HINT", e.Hint}, {"ROUTINE", e.Routine}} {
		if f.text != "" {
			fmt.Fprintf(&r.out, "%s: %s\n", f.name, strings.ReplaceAll(f.text, "\n", "\n  "))
		}
	}
}

// client is a test session together with its recorded output.
type client struct {
	r *recorder
	s session.Session

	beforeQuery func(s *Session, text string) // if not nil, called before each statement of a simple query
}

func connect(t testing.TB, b *Backend, options map[string]string) *client {
	t.Helper()
	return connectAs(t, b, "postgres", options)
}

func connectAs(t testing.TB, b *Backend, user string, options map[string]string) *client {
	t.Helper()
	r := &recorder{}
	s, err := b.Open(context.Background(), session.Startup{User: user, Database: b.cfg.Database, Options: options, PID: 7, Client: r})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	r.format = s.Format
	return &client{r: r, s: s}
}

// take returns the output recorded since the previous call, and clears it.
func (c *client) take() string {
	out := c.r.out.String()
	c.r.out.Reset()
	return out
}

// query runs a simple query with the same session calls as the wire protocol layer.
func (c *client) query(ctx context.Context, text string) error {
	texts, err := c.s.Split(ctx, text)
	if err == nil && len(texts) == 0 {
		c.r.completed(session.Completion{})
	}
	for i := 0; err == nil && i < len(texts); i++ {
		if c.beforeQuery != nil {
			c.beforeQuery(c.s.(*Session), texts[i].SQL)
		}
		var done session.Completion
		if done, err = c.s.Query(ctx, texts[i], i, len(texts), c.r); err == nil {
			c.r.completed(done)
		}
	}
	return c.end(ctx, err)
}

// end finishes a query: it records err, if any, and calls Sync.
func (c *client) end(ctx context.Context, err error) error {
	if err != nil {
		c.r.failed(err)
	}
	if syncErr := c.s.Sync(ctx, err != nil); syncErr != nil {
		c.r.failed(syncErr)
	}
	return err
}

// extended runs a script of extended protocol messages, one per line: "parse name types: text", "bind portal name:
// values", "execute portal [rows]", "describe portal|statement name", "close ..." and "sync". Like a server, it
// skips to the next sync after an error.
func (c *client) extended(ctx context.Context, script string) {
	skip := false
	for _, line := range strings.Split(script, "\n") {
		head, rest, _ := strings.Cut(line, ":")
		words := strings.Fields(head)
		arg := func(i int) string {
			if i < len(words) && words[i] != "-" {
				return words[i]
			}
			return ""
		}
		if arg(0) == "sync" {
			if err := c.s.Sync(ctx, skip); err != nil {
				c.r.failed(err)
			}
			skip = false
			fmt.Fprintf(&c.r.out, "ready %c\n", c.s.Status())
			continue
		}
		if skip {
			continue
		}
		if err := c.message(ctx, words, arg, strings.TrimSpace(rest)); err != nil {
			c.r.failed(err)
			skip = true
		}
	}
}

func (c *client) message(ctx context.Context, words []string, arg func(int) string, rest string) error {
	switch arg(0) {
	case "parse":
		var oids []uint32
		for _, w := range words[min(2, len(words)):] {
			n, _ := strconv.Atoi(w)
			oids = append(oids, uint32(n))
		}
		if err := c.s.Parse(ctx, arg(1), rest, oids); err != nil {
			return err
		}
		fmt.Fprintln(&c.r.out, "parsed")
	case "bind":
		st, err := c.s.Statement(arg(2))
		if err != nil {
			return err
		}
		var params []datum.Datum
		for i, text := range strings.Fields(rest) {
			typ := datum.Text
			if i < len(st.Params) {
				typ = st.Params[i]
			}
			v, err := datum.ParseText(text, typ, c.s.Format())
			if err != nil {
				return err
			}
			params = append(params, v)
		}
		if err := c.s.Bind(ctx, arg(1), arg(2), params, nil); err != nil {
			return err
		}
		fmt.Fprintln(&c.r.out, "bound")
	case "describe":
		return c.describe(arg(1), arg(2))
	case "execute":
		p, err := c.s.Portal(arg(1))
		if err != nil {
			return err
		}
		c.r.cols = p.Columns
		n, _ := strconv.Atoi(arg(2))
		done, err := c.s.Execute(ctx, arg(1), int64(n), arg(3) == "last", c.r)
		if err != nil {
			return err
		}
		c.r.completed(done)
	case "close":
		if arg(1) == "portal" {
			c.s.ClosePortal(arg(2))
		} else {
			c.s.CloseStatement(arg(2))
		}
		fmt.Fprintln(&c.r.out, "closed")
	}
	return nil
}

func (c *client) describe(what, name string) error {
	if what == "portal" {
		p, err := c.s.Portal(name)
		if err != nil {
			return err
		}
		return c.described(p.Columns)
	}
	st, err := c.s.Statement(name)
	if err != nil {
		return err
	}
	for _, p := range st.Params {
		fmt.Fprintf(&c.r.out, "$%s ", p.Name())
	}
	return c.described(st.Columns)
}

func (c *client) described(cols []session.Column) error {
	if cols == nil {
		fmt.Fprintln(&c.r.out, "no data")
		return nil
	}
	return c.r.Columns(cols)
}

// scriptPlacement matches the first line of a script whose output depends on the default placement.
var scriptPlacement = regexp.MustCompile(`^# placement: (auto|hash)`)

// TestScripts runs the SQL scripts in testdata/scripts with each default placement. Each script runs twice, on a fresh
// cluster. In the second run, simple queries use plans shared by statement fingerprint, and must produce the same output.
func TestScripts(t *testing.T) {
	shared := make(map[string]int)
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		script, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for placement, start := range memcluster.Placements {
			if only := scriptPlacement.FindSubmatch(script); only != nil && string(only[1]) != placement {
				continue
			}
			bubble.Run(t, placement, func(t *testing.T) {
				runScript(t, start(t, 4), path, nil)
				runScript(t, start(t, 4), path, func(s *Session, text string) {
					if buildSharedPlan(t.Context(), s, text) {
						shared[placement]++
					}
				})
			})
		}
	})
	if n := max(shared[catalog.AutoPolicy], shared[catalog.HashPolicy]); !t.Failed() && n < 150 {
		t.Errorf("%d simple queries used a shared plan, want at least 150", n)
	}
}

// buildSharedPlan caches the plan for a statement's fingerprint, as if the statement had run before with other literals.
// It reports whether the statement can use that plan.
func buildSharedPlan(ctx context.Context, s *Session, text string) bool {
	pl := &s.planner
	tree, err := dialect.Parse(ctx, text)
	if err != nil || tree == nil || !ast.ClassOf(tree).BindsEarly {
		return false
	}
	st := &prepared.Statement{Text: text, Snap: pl.Names.Snapshot(), Plan: &plan.Plan{Cacheable: true}}
	st.Settings = pl.PlanSettings()
	pl.SharedPlan(st, st.Snap) // takes the fingerprint
	pl.LearnFingerprint(st, tree)
	for range 2 {
		pl.CacheSharedPlan(ctx, st)
	}
	return pl.UseSharedPlan(st, st.Snap)
}

// sharedPlanCount counts the cached plans that are keyed by statement fingerprint.
func sharedPlanCount(c *plancache.Cache) (n int) {
	for key, p := range c.Entries() {
		if strings.IndexByte(key.Text, 0) >= 0 && p != nil {
			n++
		}
	}
	return n
}

// These parts of the output vary, because they come from the oracle's clock and from the indexes of log entries.
var (
	placementTime   = regexp.MustCompile(`(?m)^\d{4}-\S+ \S+\+00( \| (NULL|\d+) \| \d+ \| )`)
	locationVersion = regexp.MustCompile(`location version \d+`)
)

func runScript(t *testing.T, w *memcluster.Cluster, path string, beforeQuery func(*Session, string)) {
	w.ChunkBytes = 8
	w.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) {
		out := make([]object.PartitionID, len(r.Rows))
		for i, row := range r.Rows {
			out[i] = object.PartitionID(row[0].Int()%4 + 1)
		}
		return out, nil
	}
	b := newBackend(t, w, Config{Version: "test"})
	clients := make(map[string]*client)
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		name, user := "main", "postgres"
		d.MaybeScanArgs(t, "session", &name)
		d.MaybeScanArgs(t, "user", &user) // only used when the session is opened
		if d.Cmd == "refused" {           // the connection attempt must be rejected
			_, err := b.Open(context.Background(), session.Startup{User: user, Database: "test"})
			return fmt.Sprintln(err)
		}
		c := clients[name]
		if c == nil {
			c = connectAs(t, b, user, nil)
			c.beforeQuery = beforeQuery
			clients[name] = c
		}
		c.r.sorted = d.HasArg("sort")
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		switch d.Cmd {
		case "sql":
			_ = c.query(ctx, d.Input)
		case "ext":
			c.extended(ctx, d.Input)
		case "world":
			return world(t, w, d.Input)
		default:
			d.Fatalf(t, "unknown command %q", d.Cmd)
		}
		return locationVersion.ReplaceAllString(placementTime.ReplaceAllString(c.take(), "<time>$1"), "location version <n>")
	})
	for _, c := range clients {
		c.s.Close()
	}
	if w.Cursors()+w.Snapshots()+w.Locks() != 0 {
		t.Errorf("%d cursors, %d snapshots and %d locks are left", w.Cursors(), w.Snapshots(), w.Locks())
	}
}

// world runs commands that inspect or modify the cluster: "where table key", "move table key to", "depart
// table key to", "arrive table key", "stale table key partition version", "forget partition table", "lag on|off"
// and "sweep".
func world(t *testing.T, w *memcluster.Cluster, script string) string {
	var out strings.Builder
	for _, line := range strings.Split(script, "\n") {
		f := strings.Fields(line)
		num := func(i int) int {
			n, err := strconv.Atoi(f[i])
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		id := func() object.ID {
			table := w.Catalog().Relation("public", f[1])
			k, err := datum.AppendKey(nil, datum.NewInt(int64(num(2))), table.Columns[table.PrimaryKey[0]].Type)
			if err != nil {
				t.Fatal(err)
			}
			return object.NewID(table.ID, k)
		}
		switch f[0] {
		case "where":
			fmt.Fprintf(&out, "%s %s: partitions %v, directory %v\n", f[1], f[2], w.Where(id()), w.Directory(id()).Partition)
		case "move":
			w.Depart(id(), object.PartitionID(num(3)))
			w.Arrive(id())
		case "depart":
			w.Depart(id(), object.PartitionID(num(3)))
		case "arrive":
			w.Arrive(id())
		case "stale":
			w.SetCached(id(), object.Location{Partition: object.PartitionID(num(3)), Version: object.LocationVersion(num(4))})
		case "forget":
			w.ForgetDescriptor(object.PartitionID(num(1)), w.Catalog().Relation("public", f[2]).ID)
		case "lag":
			w.SetCatalogLag(f[1] == "on")
		case "sweep":
			fmt.Fprintf(&out, "%d released\n", w.Sweep())
		default:
			t.Fatalf("unknown command %q", line)
		}
	}
	return out.String()
}
