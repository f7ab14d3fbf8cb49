package planner

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/stopwatch"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// untimed pauses the stopwatch during partition calls, which BenchmarkCancellationLatency in partitions/state measures.
type untimed struct {
	txn.Partitions
	w *stopwatch.Watch
}

func (p untimed) Read(ctx context.Context, id object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	defer p.w.Pause()()
	return p.Partitions.Read(ctx, id, r)
}

func (p untimed) Write(ctx context.Context, id object.PartitionID, w *command.Write) (*command.Result, error) {
	defer p.w.Pause()()
	return p.Partitions.Write(ctx, id, w)
}

func (p untimed) Evaluate(ctx context.Context, id object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	defer p.w.Pause()()
	return p.Partitions.Evaluate(ctx, id, e)
}

func (p untimed) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	defer p.w.Pause()()
	return p.Partitions.Transact(ctx, t)
}

func (p untimed) Snapshot(ctx context.Context, parts []object.PartitionID, tables ...object.TableID) (routing.Snapshot, error) {
	s, err := p.Partitions.Snapshot(ctx, parts, tables...)
	return untimedSnapshot{s, p.w}, err
}

type untimedSnapshot struct {
	routing.Snapshot
	w *stopwatch.Watch
}

func (s untimedSnapshot) Read(ctx context.Context, id object.PartitionID, r *command.Read) (*command.ReadChunk, error) {
	defer s.w.Pause()()
	return s.Snapshot.Read(ctx, id, r)
}

func (s untimedSnapshot) Evaluate(ctx context.Context, id object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	defer s.w.Pause()()
	return s.Snapshot.Evaluate(ctx, id, e)
}

func (p untimed) Validate(ctx context.Context, id object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	defer p.w.Pause()()
	return p.Partitions.Validate(ctx, id, v)
}

// encoder is a row sink that encodes rows as the wire protocol does.
type encoder struct {
	columns []session.Column
	format  func() *datum.Format
	f       *datum.Format
	stop    timeslice.Stopper
}

func (e *encoder) Columns(c []session.Column) error { e.columns, e.f = c, e.format(); return nil }

func (e *encoder) Row(values []datum.Datum) error {
	for i, v := range values {
		buf, _ := timeslice.Grow(e.stop, []byte{}, int(v.MinOutputBytes()))
		text := datum.AppendTextMetered(buf, &v, e.columns[i].Type, e.f, e.f.Meter)
		if err := datum.ChargeBytes(e.f.Meter, len(text)); err != nil {
			return err
		}
	}
	return nil
}

// largeStatement is a simple query, or a statement with one text parameter. In sql and param, «n|item|separator»
// expands to a list of n items, in which "#" is the item's index.
type largeStatement struct{ name, sql, param string }

func expand(text string) string {
	before, rest, found := strings.Cut(text, "«")
	if !found {
		return text
	}
	list, after, _ := strings.Cut(rest, "»")
	parts, n := strings.SplitN(list, "|", 3), 0
	_, _ = fmt.Sscan(parts[0], &n)
	items := make([]string, n)
	for i := range items {
		if items[i] = parts[1]; strings.Contains(parts[1], "#") {
			items[i] = strings.ReplaceAll(parts[1], "#", fmt.Sprint(i))
		}
	}
	return before + strings.Join(items, parts[2]) + expand(after)
}

// run executes the statement in a new database.
func (l largeStatement) run(b *testing.B, w *stopwatch.Watch) error {
	world := memcluster.NewDistributed(b, 4)
	defer world.Close()
	deps := world.Dependencies()
	deps.Partitions = untimed{world, w}
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		b.Fatal(err)
	}
	disk, err := spill.Open(spill.Config{Dir: b.TempDir(), Bytes: 1 << 30})
	if err != nil {
		b.Fatal(err)
	}
	backend, err := New(Config{Disk: disk, DefaultPlacement: world.DefaultPlacement}, Dependencies{Executor: x, Catalog: world, Policies: world})
	if err != nil {
		b.Fatal(err)
	}
	c := connect(b, backend, nil)
	defer c.s.Close()
	if err := c.query(b.Context(), "CREATE TABLE t (id int PRIMARY KEY, n int, v text, j jsonb, a int[]); CREATE TABLE k (v text PRIMARY KEY); INSERT INTO t VALUES (-1, 1)"); err != nil {
		b.Fatal(err)
	}
	defer w.Start()()
	err = l.send(w, c.s)
	_ = c.s.Sync(w, err != nil)
	return err
}

func (l largeStatement) send(w *stopwatch.Watch, s session.Session) error {
	sink := &encoder{format: s.Format, stop: w}
	if l.param == "" {
		texts, err := s.Split(w, l.sql)
		for i := 0; err == nil && i < len(texts); i++ {
			_, err = s.Query(w, texts[i], i, len(texts), sink)
		}
		return err
	}
	if err := s.Parse(w, "", l.sql, nil); err != nil {
		return err
	}
	about, _ := s.Statement("")
	format := *s.Format()
	format.Meter = w
	value, err := datum.ParseText(l.param, about.Params[0], &format)
	if _ = w.Err(); err != nil {
		return err
	}
	if err := s.Bind(w, "", "", []datum.Datum{value}, nil); err != nil {
		return err
	}
	_ = sink.Columns(about.Columns)
	_, err = s.Execute(w, "", 0, true, sink)
	return err
}

// BenchmarkCancellationLatency reports the longest interval between two cancellation checks for each large statement.
func BenchmarkCancellationLatency(b *testing.B) {
	for _, l := range largeStatements {
		b.Run(l.name, func(b *testing.B) {
			l.sql, l.param = expand(l.sql), expand(l.param)
			stopwatch.Report(b, func(w *stopwatch.Watch) error { return l.run(b, w) })
		})
	}
}

var largeStatements = []largeStatement{
	{"in", "SELECT 1 FROM t WHERE n IN («500000|#|,»)", ""},
	{"in-join", "SELECT 1 FROM t JOIN t u ON t.n = u.n WHERE u.v IN («500000|'#'|,»)", ""},
	{"and", "SELECT 1 FROM t WHERE «200000|n <> #| AND »", ""},
	{"or", "SELECT 1 FROM t WHERE EXISTS (SELECT FROM t u WHERE u.n = t.n AND («140000|u.id + t.id = #| OR »))", ""},
	{"case", "SELECT CASE n «200000|WHEN # THEN 1| » END, rank() OVER () FROM t", ""},
	{"array", "SELECT ARRAY[«500000|'#'|,»]::int[]", ""},
	{"insert", "INSERT INTO t VALUES «100000|(#, #, 'v#')|,»", ""},
	{"values", "UPDATE t SET n = b FROM (VALUES «200000|(#, 1)|,») x (k, b) WHERE id = k", ""},
	{"keys", "SELECT 1 FROM t WHERE id = ANY ($1)", "{«500000|#|,»}"},
	{"transaction", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1 FROM t WHERE id IN («300000|#|,»); DELETE FROM t WHERE id IN («300000|#|,»)", ""},
	{"keys-or", "SELECT 1 FROM t WHERE «20000|id = #| OR »", ""},
	{"array-param", "SELECT $1::int[]", "{«1000000|#|,»}"},
	{"array-filter", "SELECT count(*) FROM generate_series(1, 3000) g WHERE g = ANY ($1)", "{«1000000|#|,»}"},
	{"text", "INSERT INTO t (id, v) VALUES (1, $1)", "«1000000|äöüß|»"},
	{"text-64MB", "SELECT length($1::text)", "«8000000|äöüß|»"},
	{"varchar", "SELECT $1::varchar(3999999)", "«1000000|äöüß|»"},
	{"float8", "SELECT $1::float8", "0.«20000|12345678|»"},
	{"regclass", "SELECT $1::regclass", "«80000|a.|»a"},
	{"jsonb-string", "SELECT $1::jsonb ->> 0", `["«1000000|äö\nab|»"]`},
	{"numeric", "SELECT $1::numeric, $1::text", "«13107|1234567890|».«1638|1234567890|»"},
	{"windows", "SELECT greatest(«5000|sum(n + #) OVER ()|,») FROM t", ""},
	{"aggregates", "SELECT greatest(«5000|sum(n + #)|,») FROM t", ""},
	{"names", "TRUNCATE «30000|t|,»", ""},
	{"generated", "CREATE TABLE g (n int, g int GENERATED ALWAYS AS (greatest(«200000|n|,»)) STORED)", ""},
	{"serials", "CREATE TABLE g («1500|c# serial|,»)", ""},
	{"tokens", "SELECT 1 FROM t WHERE n IN («990000|#|,»)", ""},
	{"keys-most", "SELECT 1 FROM t WHERE id = ANY ($1)", "{«1040000|#|,»}"},
	{"array-most", "SELECT cardinality($1::text[])", "{«1398000|a|,»}"},
	{"array-8M", "SELECT cardinality($1::int[])", "{«8000000|1|,»}"},
	{"array-agg", "SELECT array_agg(g::text) FROM generate_series(1, 1000000) g", ""},
	{"literal-64MB", "SELECT '«7900000|äöüß|»'", ""},
	{"array-encoded", "INSERT INTO t (id, a) VALUES (1, $1)", "{«1000000|#|,»}"},
	{"array-decoded", "INSERT INTO t (id, a) VALUES (1, array_fill(1000, '{1000000}')); COMMIT; SELECT a FROM t", ""},
	{"array-sorted", "SET work_mem = 64; SELECT cardinality(a) FROM (SELECT array_fill(g, '{1300000}') a FROM generate_series(1000, 1002) g ORDER BY random()) x", ""},
	{"array-joined", "SET work_mem = '1GB'; WITH x AS MATERIALIZED (SELECT g, array_fill(g::text, '{1000000}') a FROM generate_series(1, 2) g) SELECT cardinality(x.a), cardinality(y.a) FROM x JOIN x y USING (g)", ""},
	{"array-distinct", "SELECT count(*) FROM (SELECT DISTINCT array_fill(g / 2 * 1.5, '{1000000}') FROM generate_series(1, 3) g) x", ""},
	{"array-constant", "SELECT 1 FROM t WHERE n = ANY ('{«1300000|#|,»}')", ""},
	{"array-modified", "UPDATE t SET a = array_fill(g, '{1300000}') FROM generate_series(1000, 1000) g", ""},
	{"text-sorted", "SET work_mem = 64; SELECT length(v) FROM (SELECT repeat(g::text, 30000000) v FROM generate_series(10, 12) g ORDER BY random()) x", ""},
	{"text-distinct", "SET work_mem = '1GB'; SELECT count(*) FROM (SELECT DISTINCT repeat((g / 2)::text, 60000000) FROM generate_series(1, 3) g) x", ""},
	{"text-key", "SELECT FROM k WHERE v = repeat('a', 60000000) OR v > repeat('b', 60000000)", ""},
	{"text-refused", "INSERT INTO t (v) VALUES (repeat('a', 60000000))", ""},
	{"array-refused", "INSERT INTO t (a) VALUES (array_fill(1000, '{1300000}'))", ""},
	{"array-max", "SELECT cardinality(max(array_fill(g / 2 * 1.5, '{1000000}'))) FROM generate_series(1, 3) g", ""},
	{"array-tracked", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM t WHERE n = ANY ((SELECT array_fill(1.5, '{1000000}'))::numeric[])", ""},
	{"numeric-float", "SELECT $1::numeric::float8", "«13000|1234567890|»"},
	{"numeric-sqrt", "SELECT sqrt($1::numeric) > 0", "«13000|1234567890|»"},
	{"reads", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1 FROM t WHERE id IN («400000|#|,»); SELECT 1 FROM t WHERE id IN («9|#|,»); SELECT 1 FROM t", ""},
	{"writes", "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t SELECT g * 7919 % 100003 FROM generate_series(1, 100000) g ON CONFLICT DO NOTHING; SELECT count(*) FROM t", ""},
	{"row-sum", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT «8|v|,» FROM (SELECT repeat('a', 30000000 + n) FROM t OFFSET 0) x (v)", ""},
	{"unlock", "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1 FROM t WHERE id IN («100000|#|,») FOR UPDATE", ""},
}
