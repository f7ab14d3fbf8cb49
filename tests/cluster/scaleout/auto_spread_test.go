//go:build cluster

package scaleout

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const spreadTenants = 200

// The application is written for one server, and never retries.
func TestGrowingClusterSpreadsTenants(t *testing.T) {
	t.Parallel()
	a := &allocatorTest{Cluster: harness.Start(t, 1, "--default-placement", "auto"), t: t}
	a.OpenClusterPort()
	n1 := a.Nodes[0]
	a.exec(n1, fmt.Sprintf(`CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app; SET ROLE app;
		CREATE TABLE company (id bigserial PRIMARY KEY, name text);
		CREATE TABLE project (id bigserial PRIMARY KEY, company_id bigint NOT NULL REFERENCES company, tasks int DEFAULT 0);
		CREATE TABLE task (id bigserial PRIMARY KEY, project_id bigint NOT NULL REFERENCES project);
		CREATE TABLE chosen (company_id bigint PRIMARY KEY REFERENCES company) WITH (placement = 'auto');
		CREATE INDEX ON project (company_id);
		CREATE INDEX ON task (project_id);
		INSERT INTO company SELECT generate_series(1, %d);
		INSERT INTO project (company_id) SELECT id FROM company, generate_series(1, 3)`, spreadTenants))
	a.exec(n1, "ALTER CLUSTER SET (split_load = 2, auto_split_delay = 0)")

	var clients sync.WaitGroup
	var stopped atomic.Bool
	var tasks atomic.Int64
	stop := func() { stopped.Store(true); clients.Wait() }
	defer stop()
	startClient := func(n *harness.Node) {
		conn := harness.Connect(t, n)
		clients.Go(func() {
			for ; !stopped.Load(); time.Sleep(50 * time.Millisecond) {
				adds := rand.IntN(4) == 0
				ctx := harness.StepContext(t)
				if err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return visitProject(ctx, tx, adds) }); err != nil {
					t.Errorf("the client of %s: %v", n.Name, err)
					return
				} else if adds {
					tasks.Add(1)
				}
			}
		})
	}
	startClient(n1)
	for range 5 {
		startClient(a.Join())
	}
	a.await(n1, "SELECT string_agg(name, ' ' ORDER BY name) FROM ssmr.tables WHERE options ? 'spread_reason'", "company project task")
	for leaders := 2; leaders <= len(a.Nodes); leaders++ {
		a.await(n1, fmt.Sprint("SELECT count(DISTINCT p.leader) >= ", leaders, " FROM company c JOIN ssmr.partitions p ON p.partition = c._partition"), "true")
	}
	stop()
	a.await(n1, `SELECT count(*) FROM task t JOIN project p ON p.id = t.project_id + 0 JOIN company c ON c.id = p.company_id + 0
		WHERE t._partition = c._partition AND p._partition = c._partition`, fmt.Sprint(tasks.Load()))
}

// visitProject checks the number of tasks in a random project, and optionally adds one.
func visitProject(ctx context.Context, tx pgx.Tx, adds bool) error {
	company := 1 + rand.IntN(spreadTenants)
	if err := expectAffected(ctx, tx.Conn(), 1, "SELECT name FROM company WHERE id = $1", company); err != nil {
		return err
	}
	var project, tasks int64
	if err := tx.QueryRow(ctx, "SELECT id FROM project WHERE company_id = $1 ORDER BY tasks LIMIT 1", company).Scan(&project); err != nil {
		return err
	}
	if err := tx.QueryRow(ctx, "SELECT tasks FROM project WHERE id = $1 FOR UPDATE", project).Scan(&tasks); err != nil {
		return err
	}
	if err := expectAffected(ctx, tx.Conn(), tasks, "SELECT id FROM task WHERE project_id = $1", project); err != nil || !adds {
		return err
	}
	if err := expectAffected(ctx, tx.Conn(), 1, "INSERT INTO task (project_id) VALUES ($1)", project); err != nil {
		return err
	}
	return expectAffected(ctx, tx.Conn(), 1, "UPDATE project SET tasks = tasks + 1 WHERE id = $1", project)
}
