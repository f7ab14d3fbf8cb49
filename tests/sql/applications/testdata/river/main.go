// Command river-driver exercises the River job queue for tests/sql/applications. It is a module of its own, so that River is not a
// dependency of ssmr.
//
//	river-driver migrate|work|manage URL...
//
// Each URL is a node of the same database. The steps must run in this order. The program prints nothing but River's warnings,
// and panics if a check fails.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivertype"
)

// ctx has no deadline, because the test kills the program after a timeout.
var ctx = context.Background()

func main() {
	var nodes cluster
	for _, url := range os.Args[2:] {
		config := must(pgxpool.ParseConfig(url))
		config.ConnConfig.Tracer = failOnError{}
		nodes = append(nodes, must(pgxpool.NewWithConfig(ctx, config)))
	}
	steps := map[string][]func(cluster){
		"migrate": {migrate},
		"work":    {insert, workOnce, wakeUp, cancelRunning, pause, elect},
		"manage":  {insertUnique, retry, maintain, list},
	}
	for _, step := range steps[os.Args[1]] {
		step(nodes)
		nodes.exec("DELETE FROM river_job")
	}
}

// failOnError panics if the server rejects a statement. River's background services would only log the error and try again.
type failOnError struct{}

func (failOnError) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (failOnError) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	var rejected *pgconn.PgError
	if errors.As(data.Err, &rejected) && ctx.Err() == nil {
		panic(rejected)
	}
}

// cluster has a connection pool for each node.
type cluster []*pgxpool.Pool

type client = river.Client[pgx.Tx]

func (c cluster) node(i int) *pgxpool.Pool { return c[i%len(c)] }

func (c cluster) exec(sql string, args ...any) { must(c[0].Exec(ctx, sql, args...)) }

// value returns the only value of a query as text.
func (c cluster) value(sql string, args ...any) string {
	var text string
	check(c[0].QueryRow(ctx, "SELECT coalesce(("+sql+")::text, '')", args...).Scan(&text))
	return text
}

// await polls until a query returns the wanted value.
func (c cluster) await(want, sql string, args ...any) {
	for polls := 1; c.value(sql, args...) != want; polls++ {
		if polls%500 == 0 {
			fmt.Printf("%s %v is %q, waiting for %q\n", sql, args, c.value(sql, args...), want)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (c cluster) awaitState(id int64, state rivertype.JobState) {
	c.await(string(state), "SELECT state FROM river_job WHERE id = $1", id)
}

// inserter returns a client that works no jobs.
func (c cluster) inserter(node int) *client {
	return must(river.NewClient(riverpgxv5.New(c.node(node)), &river.Config{}))
}

// start starts a client that works the jobs of the default queue.
func (c cluster) start(node int, config river.Config, work func(context.Context, *river.Job[task]) error) *client {
	config.ID = fmt.Sprint("client", node)
	config.Queues = map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 5}}
	config.FetchCooldown = 5 * time.Millisecond
	config.TestOnly = true // maintenance starts without a random delay
	if config.FetchPollInterval == 0 {
		config.FetchPollInterval = 50 * time.Millisecond
	}
	config.Workers = river.NewWorkers()
	river.AddWorker(config.Workers, river.WorkFunc(work))
	started := must(river.NewClient(riverpgxv5.New(c.node(node)), &config))
	check(started.Start(ctx))
	return started
}

func stop(clients ...*client) {
	for _, c := range clients {
		check(c.Stop(ctx))
	}
}

// task is the only kind of job.
type task struct {
	N int `json:"n"`
}

func (task) Kind() string { return "task" }

func succeed(context.Context, *river.Job[task]) error { return nil }

// tasks returns the tasks numbered from first to last.
func tasks(first, last int, opts *river.InsertOpts) []river.InsertManyParams {
	var params []river.InsertManyParams
	for n := first; n <= last; n++ {
		params = append(params, river.InsertManyParams{Args: task{n}, InsertOpts: opts})
	}
	return params
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func equal[T any](got, want T) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}
