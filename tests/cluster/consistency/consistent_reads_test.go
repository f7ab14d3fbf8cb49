//go:build cluster

package consistency

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var probing = flag.Duration("probing", 8*time.Second, "how long transactions read with all access methods while a writer runs")

// TestTransactionSeesConsistentState checks that all rows and errors that a serializable read-write transaction receives
// are consistent with a single state that existed while it ran. There is only one writer, so the sequence of states
// is known. Rows move concurrently.
func TestTransactionSeesConsistentState(t *testing.T) {
	testcluster.Run(t, testTransactionSeesConsistentState)
}

func testTransactionSeesConsistentState(t *testing.T) {
	s := testrand.Seed(t)
	w := &witness{t: t, cluster: testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4"), states: []model{{}}}
	harness.MustExec(t, harness.Connect(t, w.cluster.Nodes[0]), modelSchema())

	var running sync.WaitGroup
	w.ctx, w.stop = context.WithTimeout(context.Background(), *probing)
	defer w.stop()
	clients := append(slices.Repeat([]client{w.read}, 12), w.write, w.move)
	for i, c := range clients {
		running.Go(func() { w.run(c, w.cluster.Nodes[i%3], rand.New(rand.NewPCG(s, uint64(i)))) })
	}
	running.Wait()
	harness.RequireCrossing(t, harness.Connect(t, w.cluster.Nodes[0]))
	t.Logf("%d states, %d moves, %d results checked", w.committed.Load(), w.moves.Load(), w.checked.Load())
}

// witness records the sequence of database states that the writer has produced.
type witness struct {
	t       *testing.T
	cluster *testcluster.Cluster
	ctx     context.Context
	stop    context.CancelFunc

	mu     sync.Mutex // guards states
	states []model    // indexed by step; the last state may be uncommitted

	committed, moves, checked atomic.Int64
}

// client runs one transaction.
type client func(*pgconn.PgConn, *rand.Rand)

// run calls c repeatedly until the test ends, reconnecting when necessary.
func (w *witness) run(c client, node *harness.Node, rnd *rand.Rand) {
	for w.ctx.Err() == nil {
		conn, err := node.Connect(w.ctx)
		if err != nil {
			pause(rnd, 100*time.Millisecond)
			continue
		}
		for w.ctx.Err() == nil && !conn.IsClosed() {
			c(conn.PgConn(), rnd)
		}
		_ = conn.Close(w.ctx)
	}
}

func pause(rnd *rand.Rand, maximum time.Duration) {
	time.Sleep(time.Duration(rnd.Int64N(int64(maximum))))
}

// since returns the state at the given step and all later states.
func (w *witness) since(step int64) []model {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.states[step:]
}

// key picks a random row. All clients use the same table for 16 steps at a time.
func (w *witness) key(rnd *rand.Rand) modelKey {
	return modelKey{int(w.committed.Load()) / 16 % len(modelTables), rnd.IntN(modelGroups), rnd.IntN(modelGroupRows)}
}

// write generates the next state, or tries to commit the pending one. If an earlier attempt has already committed
// it, the first statement fails with a division by zero.
func (w *witness) write(conn *pgconn.PgConn, rnd *rand.Rand) {
	states := w.since(w.committed.Load())
	if len(states) == 1 {
		w.mu.Lock()
		w.states = append(w.states, states[0].next(rnd, w.key))
		w.mu.Unlock()
		return
	}
	next := &states[1]
	_, err := w.query(conn, fmt.Sprintf("SELECT 1 / (%d - n) FROM step WHERE id = 1; %s", next.step, next.sql))
	if err == nil || harness.SQLState(err) == "22012" {
		w.committed.Add(1)
	}
	pause(rnd, 40*time.Millisecond)
}

func (w *witness) move(conn *pgconn.PgConn, rnd *rand.Rand) {
	sql := "MOVE {t} WHERE {key}"
	k := w.key(rnd)
	if modelTables[k.table].grouped {
		sql = "MOVE GROUP {t}_groups WHERE g = {g}"
	}
	if _, err := w.query(conn, fmt.Sprintf("%s TO PARTITION %d", k.fill(sql), 1+rnd.IntN(4))); err == nil {
		w.moves.Add(1)
	}
	pause(rnd, 200*time.Millisecond)
}

// read runs a transaction of several probes. After each probe it checks that one state is consistent with all
// results so far.
func (w *witness) read(conn *pgconn.PgConn, rnd *rand.Rand) {
	began := w.committed.Load()
	r := &prober{witness: w, conn: conn, rnd: rnd, locks: rnd.IntN(6) == 0}
	_, err := w.query(conn, "BEGIN ISOLATION LEVEL SERIALIZABLE")
	for n := 0; n < 8 && err == nil; n++ {
		if err = r.probe(); err != nil {
			break
		}
		w.checked.Add(1)
		if states := w.since(began); !slices.ContainsFunc(states, r.fits) {
			w.t.Errorf("no state from step %d on matches all results (# marks a match):\n%s", began, r.report(states))
			w.stop()
		}
		if !r.locks && rnd.IntN(3) == 0 {
			pause(rnd, 200*time.Millisecond)
		}
	}
	if _, err := w.query(conn, "ROLLBACK"); err != nil {
		_ = conn.Close(w.ctx)
	}
}

// query executes sql and returns its rows. Serialization failures and lost connections do not fail the test.
func (w *witness) query(conn *pgconn.PgConn, sql string) (rows []string, err error) {
	results, err := conn.Exec(w.ctx, sql).ReadAll()
	for _, result := range results {
		for _, row := range result.Rows {
			rows = append(rows, rowText(row))
		}
	}
	if state := harness.SQLState(err); state != "" && slices.Contains([]string{"0A", "42", "XX"}, state[:2]) {
		w.t.Errorf("%s: %v", sql, err)
		w.stop()
	}
	return rows, err
}

// rowText joins the values of a row, with padding removed.
func rowText(row [][]byte) string {
	values := make([]string, len(row))
	for i, v := range row {
		values[i] = strings.TrimSpace(string(v))
	}
	return strings.Join(values, " ")
}

// Each table has at most modelGroups groups of modelGroupRows rows.
const modelGroups, modelGroupRows = 3, 2

// modelTables differ in their placement, in the scope of the index on column a, and in the ON DELETE action of
// their child table.
var modelTables = [...]struct {
	placement       string
	grouped         bool
	index, onDelete string
}{
	{"hash", false, "local", "RESTRICT"},
	{"least_loaded", false, "global", "CASCADE"},
	{"hash", true, "global", "RESTRICT"},
	{"least_loaded", true, "local", "CASCADE"},
}

func modelSchema() string {
	sql := `CREATE TABLE step (id int PRIMARY KEY, n int); INSERT INTO step VALUES (1, 0);
		CREATE TABLE emptied (id serial PRIMARY KEY, n int); INSERT INTO emptied (n) VALUES (0);
		CREATE MATERIALIZED VIEW refreshed AS SELECT n FROM step;`
	for i, t := range modelTables {
		with := fmt.Sprintf("placement = '%s'", t.placement)
		if t.grouped {
			with += ", 'placement.group' = 'g', 'placement.group_name' = '{t}_groups'"
		}
		sql += modelKey{table: i}.fill(fmt.Sprintf(`
			CREATE TABLE {t} (g int, i int, a int, b int, u int UNIQUE, PRIMARY KEY (g, i)) WITH (%s);
			CREATE INDEX ON {t} (a) WITH (scope = '%s');
			CREATE TABLE {t}_child (id int PRIMARY KEY, g int, i int, FOREIGN KEY (g, i) REFERENCES {t} ON DELETE %s);`, with, t.index, t.onDelete))
	}
	return sql
}

type modelKey struct{ table, g, i int }

// id returns the primary key of the row's child. It is also the value of the row's column u while a is 1.
func (k modelKey) id() int { return 10*k.g + k.i }

// fill substitutes the key for the placeholders in sql.
func (k modelKey) fill(sql string) string {
	return strings.NewReplacer("{t}", fmt.Sprint("t", k.table), "{g}", fmt.Sprint(k.g), "{i}", fmt.Sprint(k.i), "{id}", fmt.Sprint(k.id()),
		"{key}", fmt.Sprintf("g = %d AND i = %d", k.g, k.i)).Replace(sql)
}

// modelRow is the expected content of a row. Column a alternates between 1 and 2, and column b never repeats a
// value. While a is 2, the row has a child row and a different value in column u.
type modelRow struct {
	modelKey
	a, b int
}

// model is one expected state of the database.
type model struct {
	step               int
	emptied, refreshed int // steps of the last TRUNCATE and the last REFRESH
	rows               map[modelKey]modelRow
	sql                string // statements that produce this state from the previous one
}

// next returns the following state. It changes a few rows, and occasionally truncates or refreshes a whole
// relation.
func (m model) next(rnd *rand.Rand, key func(*rand.Rand) modelKey) model {
	rows := make(map[modelKey]modelRow)
	maps.Copy(rows, m.rows)
	m.step, m.rows = m.step+1, rows
	m.sql = fmt.Sprintf("UPDATE step SET n = %d WHERE id = 1;", m.step)
	switch rnd.IntN(30) {
	case 0:
		m.emptied = m.step
		m.sql += fmt.Sprintf("TRUNCATE emptied RESTART IDENTITY; INSERT INTO emptied (n) VALUES (%d);", m.step)
	case 1:
		m.refreshed = m.step
		m.sql += "REFRESH MATERIALIZED VIEW refreshed;"
	}
	for range 1 + rnd.IntN(3) {
		k := key(rnd)
		m.sql += k.fill(m.change(k, rnd))
	}
	return m
}

// change changes a row in the model and returns the equivalent SQL statements.
func (m model) change(k modelKey, rnd *rand.Rand) string {
	row, exists := m.rows[k]
	switch choice := rnd.IntN(5); {
	case !exists:
		m.rows[k] = modelRow{k, 1, m.step}
		return fmt.Sprintf("INSERT INTO {t} VALUES ({g}, {i}, 1, %d, {id});", m.step)
	case choice == 0:
		delete(m.rows, k)
		return "DELETE FROM {t}_child WHERE id = {id}; DELETE FROM {t} WHERE {key};"
	case choice < 3:
		m.rows[k] = modelRow{k, row.a, m.step}
		return fmt.Sprintf("UPDATE {t} SET b = %d WHERE {key};", m.step)
	case row.a == 1:
		m.rows[k] = modelRow{k, 2, row.b}
		return "UPDATE {t} SET a = 2, u = 100 + {id} WHERE {key}; INSERT INTO {t}_child VALUES ({id}, {g}, {i});"
	}
	m.rows[k] = modelRow{k, 1, row.b}
	return "UPDATE {t} SET a = 1, u = {id} WHERE {key}; DELETE FROM {t}_child WHERE id = {id};"
}
