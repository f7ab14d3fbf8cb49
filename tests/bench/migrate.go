package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// runMigrate migrates pgbench's database while its clients write at full speed. It measures the lag independently of
// the command, as the time until a row that it writes to the source is visible in the target.
//
// The source and its clients get half of the processors, and the target and the command get the others. Otherwise the
// source's many processes would take most of the CPU time, which a source on its own machine cannot do.
func runMigrate(r *reporter, o options) {
	ctx := context.Background()
	half := runtime.NumCPU() / 2
	useProcessors(r, 0, half)
	source := system{name: "postgres", host: harness.StartLogicalPostgres(r).Address, user: "postgres", database: "postgres"}
	useProcessors(r, half, half)
	target := startCluster(r, o, "")
	app := source
	app.user = "app"
	connect := func(s system) *pgx.Conn {
		conn, err := pgx.Connect(ctx, s.dsn())
		if err != nil {
			r.Fatal(err)
		}
		r.Cleanup(func() { _ = conn.Close(ctx) })
		return conn
	}
	from, to := connect(source), connect(target)
	harness.MustExec(r, from, "CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app; CREATE TABLE probe (n int PRIMARY KEY)")
	if err := loadTPCB(app, o.pgbenchScale); err != nil {
		r.Fatal(err)
	}
	harness.MustExec(r, from, "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
	useProcessors(r, 0, half)
	writers := exec.Command("pgbench", "-n", "-M", o.protocol, "-c", strconv.Itoa(o.clients[0]), "-j", "2", "-T", "86400", app.dsn())
	if err := writers.Start(); err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { _, _ = writers.Process.Kill(), writers.Wait() })

	useProcessors(r, half, half)
	migration, began := harness.Migration{T: r, Source: source.dsn(), Target: target.dsn()}, time.Now()
	run := migration.Start("run")
	await := func(what string, done func() bool) {
		for !done() {
			select {
			case <-run.Exited():
				r.Fatalf("migrate run ended before %s:\n%s", what, run.Log(40))
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	await("the end of the copy", func() bool { return strings.Contains(run.Log(100), "following the source's changes") })
	copied := time.Since(began)
	count := func(conn *pgx.Conn, table string) (n int) {
		poll.NoError(r, "counting "+table, func() error { return conn.QueryRow(ctx, "SELECT count(*) FROM "+table).Scan(&n) })
		return n
	}
	probes := 0
	lag := func() time.Duration {
		probes++
		harness.MustExec(r, from, "INSERT INTO probe VALUES ($1)", probes)
		written := time.Now()
		await("it caught up", func() bool { return count(to, "probe") == probes })
		return time.Since(written)
	}
	// The backlog is gone when the lag is short, or stops shrinking.
	for previous, current := time.Hour, lag(); current > time.Second && current < previous; {
		previous, current = current, lag()
	}
	caughtUp := time.Since(began)

	var lags []time.Duration
	before, started := count(from, "pgbench_history"), time.Now()
	for time.Since(started) < o.time {
		lags = append(lags, lag())
		time.Sleep(230 * time.Millisecond) // not a multiple of the interval between batches
	}
	rate := float64(count(from, "pgbench_history")-before) / time.Since(started).Seconds()
	last, memory := lags[len(lags)-1], run.PeakMemory()
	slices.Sort(lags)

	output := migration.Run(0, "cutover", "--yes")
	times := regexp.MustCompile(`(?s)took ([0-9.]+)s.*stopped for ([0-9.]+)s`).FindStringSubmatch(output)
	if times == nil {
		r.Fatalf("could not find the times in the output of the cutover:\n%s", output)
	}
	if err := checkTPCB(target); err != nil {
		r.Fatal(err)
	}
	checksums, _ := strconv.ParseFloat(times[1], 64)
	pause, _ := strconv.ParseFloat(times[2], 64)
	fmt.Printf("# migration of pgbench's scale %d to %d nodes, with %d clients; processors for each side: %d\n",
		o.pgbenchScale, o.nodes, o.clients[0], half)
	fmt.Printf("copy and indexes: %.1f s; caught up after %.1f s\n", copied.Seconds(), caughtUp.Seconds())
	fmt.Printf("source: %.0f transactions per second for %s\n", rate, o.time)
	fmt.Printf("lag: median %.0f ms, max %.0f ms, last %.0f ms (target: does not grow)\n", ms(lags[len(lags)/2]), ms(lags[len(lags)-1]), ms(last))
	fmt.Printf("peak memory of migrate run: %d MiB (target: 256)\n", memory>>20)
	fmt.Printf("writers stopped: %.1f s (target: 5) plus %.1f s for the checksums\n", pause-checksums, checksums)
}

// useProcessors restricts this process, and those that it starts afterwards, to a range of processors.
func useProcessors(r *reporter, first, count int) {
	list := fmt.Sprintf("%d-%d", first, first+count-1)
	if out, err := exec.Command("taskset", "--all-tasks", "--pid", "--cpu-list", list, strconv.Itoa(os.Getpid())).CombinedOutput(); err != nil {
		r.Fatalf("could not restrict the benchmark to processors %s: %v\n%s", list, err, out)
	}
}
