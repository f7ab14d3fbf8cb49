package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// backgroundTask is a stream of moves or DDL statements that runs concurrently with the workloads.
type backgroundTask struct {
	name string
	help string
	// statement returns the next statement, or "" if there is nothing to do.
	statement func(*backgroundState) string
	// minPause and maxPause bound the random pause between two statements.
	minPause, maxPause time.Duration
	// If maxCancelDelay is not 0, the client cancels some statements after a random time of up to maxCancelDelay.
	maxCancelDelay time.Duration
}

// backgroundTasks lists all available background tasks.
var backgroundTasks = []backgroundTask{
	{"moves", "MOVE of random rows to random partitions", moveSome, time.Millisecond, 50 * time.Millisecond, 200 * time.Millisecond},
	{"policies", "ALTER TABLE, SCHEMA or PLACEMENT GROUP ... SET (placement = ...), MOVE ... TO POLICY UNPIN", changePolicy, 300 * time.Millisecond, 2 * time.Second, 0},
	{"indexes", "CREATE INDEX, CREATE UNIQUE INDEX, DROP INDEX", changeIndexes, 300 * time.Millisecond, 2 * time.Second, 0},
	{"schema", "ALTER TABLE ... ADD COLUMN, DROP COLUMN", changeSchema, 300 * time.Millisecond, 2 * time.Second, 0},
	{"cancels", "CANCEL JOB of index builds and rewrites", cancelJob, 50 * time.Millisecond, 400 * time.Millisecond, time.Second},
}

// backgroundState holds the state from which a background task generates its statements.
type backgroundState struct {
	client *client
	rnd    *rand.Rand
	tables []table
	// alterable omits the tables whose rows stay locked for a long time.
	alterable []table
	auto      bool // the run has tables with the policy auto
	number    int
	// columns lists, for each table, the columns that may have been added.
	columns     map[string][]string
	lastAltered string   // the table whose placement policy was changed last
	indexes     []string // indexes that may have been created
}

func newBackgroundState(rnd *rand.Rand, tables []table) *backgroundState {
	alterable := slices.DeleteFunc(slices.Clone(tables), func(t table) bool { return t.longLocks })
	if len(alterable) == 0 { // the workload invoices runs alone, and its locks last only for seconds
		alterable = tables
	}
	return &backgroundState{rnd: rnd, tables: tables, alterable: alterable, columns: make(map[string][]string)}
}

func moveSome(s *backgroundState) string {
	t := randomMovableTable(s.rnd, s.tables)
	if s.auto && !t.grouped && !t.longLocks && s.rnd.IntN(4) == 0 { // an auto table then has one partition again
		return fmt.Sprintf("MOVE %s TO POLICY UNPIN", t.moveTarget())
	}
	return t.move(s.rnd)
}

func changePolicy(s *backgroundState) string {
	if s.lastAltered != "" && s.rnd.IntN(2) == 0 {
		name := s.lastAltered
		s.lastAltered = ""
		return fmt.Sprintf("MOVE %s TO POLICY UNPIN", name)
	}
	t := randomMovableTable(s.rnd, s.alterable)
	if t.schema != "" {
		s.lastAltered = t.moveTarget()
		return fmt.Sprintf("ALTER SCHEMA %s SET (placement = %s)", t.schema, pick(s.rnd, "'hash'", "'least_loaded'"))
	}
	if t.grouped && !t.rebalanced && s.rnd.IntN(2) == 0 {
		return fmt.Sprintf("ALTER PLACEMENT %s SET (placement = %s)", t.moveTarget(), []string{"'hash'", "'least_loaded'"}[s.rnd.IntN(2)])
	}
	if t.grouped {
		return fmt.Sprintf("MOVE %s TO POLICY UNPIN", t.moveTarget())
	}
	s.lastAltered = t.name
	policies := []string{"'hash'", "'least_loaded'", "'range', 'range.column' = 'id', 'range.bounds' = '5, 10, 20'"}
	if t.partitions.Load() < partitions {
		policies = policies[:2] // each range needs a partition
	}
	if s.auto {
		policies = append(policies, "'auto'", "'auto'")
	}
	return fmt.Sprintf("ALTER TABLE %s SET (placement = %s)", s.lastAltered, policies[s.rnd.IntN(len(policies))])
}

// changeIndexes returns a statement that creates an index on a random table or drops an index. It creates a unique
// index only on a table whose whole primary key is the id column, and includes that column in the index. The index
// therefore never rejects a workload's writes.
func changeIndexes(s *backgroundState) string {
	how := pick(s.rnd, "", "CONCURRENTLY ")
	if len(s.indexes) > 3 || len(s.indexes) > 0 && s.rnd.IntN(3) == 0 {
		name := s.indexes[0]
		s.indexes = s.indexes[1:]
		return "DROP INDEX " + how + "IF EXISTS " + name
	}
	t := pick(s.rnd, s.alterable...)
	s.number++
	name := fmt.Sprintf("made%d", s.number)
	s.indexes = append(s.indexes, name)
	name = how + name
	column := t.indexed
	if column == "" {
		column = "id"
	}
	if s.rnd.IntN(3) == 0 && !t.compositeKey {
		return fmt.Sprintf("CREATE UNIQUE INDEX %s ON %s (id, (id + 1))", name, t.name)
	}
	if s.rnd.IntN(3) == 0 {
		return fmt.Sprintf("CREATE INDEX %s ON %s (%s) WITH (scope = 'global')", name, t.name, column)
	}
	if s.rnd.IntN(3) == 0 { // this needs a value column
		return fmt.Sprintf("CREATE INDEX %s ON %s (md5(%s::text))", name, t.name, column)
	}
	return fmt.Sprintf("CREATE INDEX %s ON %s (%s, id)", name, t.name, column)
}

func changeSchema(s *backgroundState) string {
	name := pick(s.rnd, s.alterable...).columnOwner()
	if added := s.columns[name]; len(added) > 2 || len(added) > 0 && s.rnd.IntN(2) == 0 {
		s.columns[name] = added[1:]
		return fmt.Sprintf("ALTER TABLE %s DROP COLUMN IF EXISTS %s", name, added[0])
	}
	s.number++
	column := fmt.Sprintf("extra%d", s.number)
	s.columns[name] = append(s.columns[name], column)
	return fmt.Sprintf("ALTER TABLE %s ADD COLUMN %s text DEFAULT 'x%d'", name, column, s.number)
}

// cancelJob spares half of the jobs, so that long ones can also finish.
func cancelJob(s *backgroundState) (sql string) {
	s.client.run("choose a job", func(ctx context.Context, o *operation) error {
		return o.conn.QueryRow(ctx, `SELECT coalesce('CANCEL JOB ' || min(id), '') FROM ssmr.jobs
			WHERE id % 2 = 0 AND job IN ('CREATE INDEX', 'ALTER TABLE', 'ALTER SCHEMA')`).Scan(&sql)
	})
	return sql
}

// run executes statements one after another until stop is cancelled.
func (b backgroundTask) run(stop context.Context, c *client, tables []table, auto bool) {
	defer c.close()
	state := newBackgroundState(c.rnd, tables)
	state.auto = auto
	state.client = c
	for stop.Err() == nil {
		if c.ensureConnected(stop) {
			b.runOne(c, state)
		}
		backoff.Sleep(stop, b.minPause+time.Duration(c.rnd.Int64N(int64(b.maxPause-b.minPause))))
	}
}

func (b backgroundTask) runOne(c *client, state *backgroundState) {
	sql := b.statement(state)
	if sql == "" {
		return
	}
	c.run(sql, func(ctx context.Context, o *operation) error {
		if b.maxCancelDelay > 0 && c.rnd.IntN(4) == 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Duration(c.rnd.Int64N(int64(b.maxCancelDelay))))
			defer cancel()
		}
		tag, err := o.conn.Exec(ctx, sql)
		o.note("%s", tag)
		if strings.HasPrefix(sql, "CANCEL JOB") && codeOf(err) == "42704" {
			return abandonedError("the job has ended")
		}
		return tolerateDDLError(err)
	})
}

// tolerateDDLError converts errors that a schema change can legitimately hit, such as a duplicate or missing column,
// into an abandonedError. Such errors occur if an earlier change with an unknown outcome has taken effect or is
// still in progress.
func tolerateDDLError(err error) error {
	pg, ok := err.(*pgconn.PgError)
	if !ok {
		return err
	}
	switch pg.Code {
	case "42701", "42703", "42P07", "0A000":
		return abandonedError(pg.Code)
	}
	return err
}
