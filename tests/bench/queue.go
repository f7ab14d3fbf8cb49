package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// queueJobs is the number of jobs that the queue workload takes from each queue, and importRows is the size of its import.
const queueJobs, importRows = 100_000, 20_000

// runQueue compares one ssmr node with one PostgreSQL server on work whose cost may grow with the work before it. One
// client takes jobs from a queue, and then imports rows in one transaction. Each line shows the first and the last rate.
func runQueue(r *reporter, o options) {
	o.nodes = 1
	systems := []system{startPostgres(r, o), startCluster(r, o, o.against)}
	fill := fmt.Sprintf(`DROP TABLE IF EXISTS job; CREATE TABLE job (id int PRIMARY KEY, due int, done boolean DEFAULT false);
		INSERT INTO job SELECT g, g FROM generate_series(1, %d) g;`, queueJobs)
	fmt.Printf("%-24s %-10s %14s %14s\n", "", "", "first, per s", "last, per s")
	for _, w := range []struct {
		name, setup, step, end string
		steps                  int
	}{
		{"delete by primary key", fill, "DELETE FROM job WHERE id = (SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)", "", queueJobs},
		{
			"leave a partial index", fill + "CREATE INDEX ON job (due) WHERE NOT done",
			"UPDATE job SET done = true WHERE id = (SELECT id FROM job WHERE NOT done ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED)", "", queueJobs,
		},
		{
			"import", "BEGIN; CREATE TABLE imported (id serial PRIMARY KEY, label text); CREATE INDEX ON imported (label); COMMIT; BEGIN",
			"INSERT INTO imported (label) SELECT 'l%[1]d' WHERE NOT EXISTS (SELECT FROM imported WHERE label = 'l%[1]d')", "COMMIT", importRows,
		},
	} {
		for _, s := range systems {
			err := withConnection(s, func(ctx context.Context, conn *pgx.Conn) error {
				exec := func(sql string) error {
					_, err := conn.PgConn().Exec(ctx, sql).ReadAll()
					return err
				}
				if err := exec(w.setup); err != nil {
					return err
				}
				rates, err := measureRates(w.steps, func(n int) error {
					if w.end != "" {
						return exec(fmt.Sprintf(w.step, n))
					}
					return exec(w.step)
				})
				if err != nil {
					return err
				}
				fmt.Printf("%-24s %-10s %14.0f %14.0f\n", w.name, s.name, rates[0], rates[len(rates)-1])
				return exec(w.end)
			})
			if err != nil {
				r.Fatalf("%s: %s: %v", s.name, w.name, err)
			}
		}
	}
}

// measureRates calls step the given number of times, and returns the calls per second for each thousand calls.
func measureRates(steps int, step func(n int) error) (rates []float64, err error) {
	const interval = 1000
	began := time.Now()
	for n := 1; n <= steps && err == nil; n++ {
		if err = step(n); n%interval == 0 {
			rates, began = append(rates, interval/time.Since(began).Seconds()), time.Now()
		}
	}
	return rates, err
}
