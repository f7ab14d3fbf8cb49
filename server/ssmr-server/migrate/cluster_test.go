//go:build integration

package migrate

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

type silentObserver struct{}

func (silentObserver) Log(string)                            {}
func (silentObserver) Progress(string, int64, int64, string) {}
func (silentObserver) Lag(time.Duration, int64)              {}
func (silentObserver) Confirm(context.Context, string) error { return nil }

// TestStepsOnCluster runs single steps between two databases of a cluster. Package tests/sql/migration runs the commands.
func TestStepsOnCluster(t *testing.T) {
	nodes, ctx := harness.Start(t, 3).Nodes, t.Context()
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(Describe(err))
		}
	}
	url := func(user string, n *harness.Node, database string) string {
		return fmt.Sprintf("postgres://%s@%s/%s?sslmode=disable", user, n.SQL, database)
	}
	admin := harness.Connect(t, nodes[0])
	for _, sql := range []string{"CREATE USER app", "CREATE DATABASE old", "CREATE DATABASE new OWNER app"} {
		harness.MustExec(t, admin, sql)
	}
	m, err := New(Config{Source: url("postgres", nodes[0], "old"), Target: url("postgres", nodes[0], "new")}, silentObserver{})
	must(t, err)
	defer m.Close()
	must(t, m.connect(ctx))
	const schema = "CREATE TABLE public.item (id serial PRIMARY KEY); GRANT ALL ON public.item, public.item_id_seq TO app;"
	must(t, m.source.write(ctx, schema))
	must(t, m.target.run(ctx, schema+stateSchema))

	t.Run("a table is split into several COPY statements", func(t *testing.T) {
		for _, c := range []struct{ rows, code string }{{"generate_series(-1000, -1)", ""}, {"generate_series(-2000, -1)", "23505"}} {
			w := &copyWriter{ctx: ctx, conn: m.target.PgConn(), sql: "COPY public.item FROM STDIN", limit: 700, report: func(int64) {}}
			_, err := m.source.PgConn().CopyTo(ctx, w, "COPY (SELECT "+c.rows+") TO STDOUT")
			if err = w.finish(err); sqlState(err) != c.code || err != nil && c.code == "" {
				t.Fatalf("copying %s returned %v, want SQLSTATE %q", c.rows, err, c.code)
			}
			if rows, err := queryValue[int](ctx, m.target, "SELECT count(*) FROM public.item WHERE id >= -1000"); rows != 1000 {
				t.Errorf("the table has %d of the first 1000 rows: %v", rows, err)
			}
		}
		must(t, m.connect(ctx))
	})

	t.Run("a fail-back stops the writers of every node", func(t *testing.T) {
		var sessions []*pgx.Conn
		var highest int
		for _, n := range nodes {
			conn, err := pgx.Connect(ctx, url("app", n, "new"))
			must(t, err)
			defer conn.Close(ctx)
			var id int
			must(t, conn.QueryRow(ctx, "INSERT INTO item DEFAULT VALUES RETURNING id").Scan(&id))
			harness.MustExec(t, conn, "BEGIN; INSERT INTO item DEFAULT VALUES")
			sessions, highest = append(sessions, conn), max(highest, id)
		}
		write := func(user string, n *harness.Node) error {
			conn, err := pgx.Connect(ctx, url(user, n, "new"))
			if err == nil {
				defer conn.Close(ctx)
				_, err = conn.Exec(ctx, "INSERT INTO item DEFAULT VALUES")
			}
			return err
		}
		must(t, m.stopWriters(ctx, m.target, "reopen_target", &m.state.reopenTarget))
		for i, n := range nodes {
			if _, err := sessions[i].Exec(ctx, "COMMIT"); err == nil {
				t.Errorf("a transaction on %s committed", n.Name)
			}
			for user, code := range map[string]string{"app": "42501", "postgres": "25006"} {
				if err := write(user, n); sqlState(err) != code {
					t.Errorf("a write by %s on %s returned %v, want %s", user, n.Name, err, code)
				}
			}
		}
		_, err := copySequences(ctx, m.target, m.source)
		must(t, err)
		if err := m.source.run(ctx, "DELETE FROM public.item"); sqlState(err) != "25006" {
			t.Errorf("an undeclared write to the source returned %v, want 25006", err)
		}
		must(t, m.source.run(ctx, unprotectSource))
		if next, err := queryValue[int](ctx, m.source, "SELECT nextval('public.item_id_seq')"); next <= highest {
			t.Errorf("the copy of the sequence continues at %d, but %d is in use: %v", next, highest, err)
		}
		must(t, m.connect(ctx))
		must(t, m.target.reopen(ctx, m.state.reopenTarget))
		for _, n := range nodes {
			must(t, write("app", n))
		}
	})
}
