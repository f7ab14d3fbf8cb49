package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

// queueJobs is the number of jobs that the queue workload takes from each queue, and importRows is the size of its import.
const queueJobs, importRows = 48_000, 20_000

// runQueue compares one ssmr node with one PostgreSQL server on work whose cost may grow with the work before it: taking
// jobs from a queue, and importing rows in one transaction. Each line shows the first and the last rate.
func runQueue(r *reporter, o options) {
	o.nodes = 1
	systems := []system{startPostgres(r, o), startCluster(r, o, o.against)}
	fill := fmt.Sprintf(`DROP TABLE IF EXISTS job; CREATE TABLE job (id int PRIMARY KEY, due int, done boolean DEFAULT false);
		INSERT INTO job SELECT g, g FROM generate_series(1, %d) g;`, queueJobs)
	const (
		deleteJob = "DELETE FROM job WHERE id = (SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)"
		finishJob = "UPDATE job SET done = true WHERE id = (SELECT id FROM job WHERE NOT done ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED)"
		index     = "CREATE INDEX ON job (due) WHERE NOT done"
	)
	fmt.Printf("%-24s %8s %-10s %14s %14s\n", "", "clients", "", "first, per s", "last, per s")
	for _, w := range []queueWorkload{
		{name: "delete by primary key", setup: fill, step: deleteJob, steps: queueJobs, clients: 1},
		{name: "leave a partial index", setup: fill + index, step: finishJob, steps: queueJobs, clients: 1},
		{name: "leave a partial index", setup: fill + index, step: finishJob, steps: queueJobs, clients: 16},
		{
			name: "import", setup: "CREATE TABLE imported (id serial PRIMARY KEY, label text); CREATE INDEX ON imported (label)",
			step:  "INSERT INTO imported (label) SELECT 'l#' WHERE NOT EXISTS (SELECT FROM imported WHERE label = 'l#')",
			steps: importRows, clients: 1, oneTransaction: true,
		},
	} {
		for _, s := range systems {
			timeScript(r, s, w.setup)
			first, last, err := w.measure(s)
			if err != nil {
				r.Fatalf("%s: %s: %v", s.name, w.name, err)
			}
			fmt.Printf("%-24s %8d %-10s %14.0f %14.0f\n", w.name, w.clients, s.name, first, last)
		}
	}
}

// queueWorkload is a statement that clients execute a fixed number of times in total.
type queueWorkload struct {
	name, setup    string
	step           string // # stands for the number of the step
	steps, clients int
	oneTransaction bool
}

// measure returns the steps per second in the first and in the last quarter of the steps.
func (w queueWorkload) measure(s system) (first, last float64, err error) {
	var taken atomic.Int64
	started, errs := make([]time.Time, w.steps), make([]error, w.clients)
	var clients sync.WaitGroup
	for i := range w.clients {
		clients.Go(func() {
			errs[i] = withConnection(s, func(ctx context.Context, conn *pgx.Conn) (err error) {
				exec := func(sql string) {
					if err == nil {
						_, err = conn.PgConn().Exec(ctx, sql).ReadAll()
					}
				}
				if w.oneTransaction {
					exec("BEGIN")
				}
				for n := int(taken.Add(1)) - 1; n < w.steps && err == nil; n = int(taken.Add(1)) - 1 {
					started[n] = time.Now()
					exec(strings.ReplaceAll(w.step, "#", strconv.Itoa(n)))
				}
				if w.oneTransaction {
					exec("COMMIT")
				}
				return err
			})
		})
	}
	clients.Wait()
	quarter := w.steps / 4
	rate := func(from int) float64 { return float64(quarter) / started[from+quarter].Sub(started[from]).Seconds() }
	return rate(0), rate(w.steps - 1 - quarter), errors.Join(errs...)
}
