package demo

import (
	"context"
	_ "embed"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

//go:embed tracker.sql
var trackerSchema string

const (
	trackerRole        = "tracker" // created by tracker.sql
	trackerCompanies   = 200
	projectsPerCompany = 3
	// maxTasks is the number of tasks that a project keeps. It bounds the data of a demo that runs for days.
	maxTasks = 50
)

// tracker is an application that never retries, and that checks its results. It is safe for concurrent use.
type tracker struct {
	requests, failures atomic.Int64
	acknowledged       sync.Map // for each project ID, the number of a recently committed task
}

func loadTracker(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, trackerSchema); err != nil {
		return err
	}
	var batch pgx.Batch
	batch.Queue("INSERT INTO company (name) SELECT 'Company ' || i FROM generate_series(1, $1::int) i", trackerCompanies)
	batch.Queue("INSERT INTO project (company_id) SELECT id FROM company, generate_series(1, $1::int)", projectsPerCompany)
	return conn.SendBatch(ctx, &batch).Close()
}

// runClient sends a request to n for each tick that it receives, until ctx ends. It prints the first of consecutive errors.
func (t *tracker) runClient(ctx context.Context, n *node, ticks <-chan time.Time, events *log.Logger) {
	s := session{node: n, user: trackerRole}
	defer s.close(ctx)
	for failing := false; ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		conn, err := s.connection(ctx)
		if err == nil {
			err = t.sendRequest(ctx, conn)
		}
		t.requests.Add(1)
		if err != nil && ctx.Err() == nil {
			t.failures.Add(1)
			if !failing {
				events.Printf("%s  a request to %s failed: %v", clock(), n.name, err)
			}
		}
		failing = err != nil
	}
}

// sendRequest lists the tasks of a project of a random company. One request in four also adds a task.
func (t *tracker) sendRequest(ctx context.Context, conn *pgx.Conn) error {
	var project, last int64
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		company := 1 + rand.IntN(trackerCompanies)
		if err := expectRows(ctx, tx, 1, "SELECT name FROM company WHERE id = $1", company); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "SELECT id FROM project WHERE company_id = $1 ORDER BY last_task LIMIT 1", company).Scan(&project); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, "SELECT last_task FROM project WHERE id = $1 FOR UPDATE", project).Scan(&last); err != nil {
			return err
		}
		if number, ok := t.acknowledged.Load(project); ok && number.(int64) > last {
			return fmt.Errorf("task %d of project %d is missing", number, project)
		}
		if err := expectRows(ctx, tx, min(last, maxTasks), "SELECT id FROM task WHERE project_id = $1", project); err != nil || rand.IntN(4) > 0 {
			return err
		}
		last++
		return addTask(ctx, tx, project, last)
	})
	if err == nil {
		t.acknowledged.Store(project, last)
	}
	return err
}

// addTask also deletes the oldest task if the project has too many.
func addTask(ctx context.Context, tx pgx.Tx, project, number int64) error {
	if err := expectRows(ctx, tx, 1, "INSERT INTO task (project_id, number) VALUES ($1, $2)", project, number); err != nil {
		return err
	}
	if err := expectRows(ctx, tx, 1, "UPDATE project SET last_task = last_task + 1 WHERE id = $1", project); err != nil || number <= maxTasks {
		return err
	}
	return expectRows(ctx, tx, 1, "DELETE FROM task WHERE project_id = $1 AND number = $2", project, number-maxTasks)
}

// expectRows fails unless a statement returns or changes the given number of rows.
func expectRows(ctx context.Context, tx pgx.Tx, want int64, sql string, args ...any) error {
	tag, err := tx.Exec(ctx, sql, args...)
	if err == nil && tag.RowsAffected() != want {
		return fmt.Errorf("%s with %v found %d rows instead of %d", sql, args, tag.RowsAffected(), want)
	}
	return err
}
