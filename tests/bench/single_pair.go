package main

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// startSinglePair starts one PostgreSQL server (system 0) and one ssmr node (system 1), and executes setup on both. It
// returns a function that times a query on one of them.
func startSinglePair(r *reporter, o options, setup []string) func(system int, sql string) time.Duration {
	o.nodes = 1
	var runs []func(string) time.Duration
	for _, s := range []system{startPostgres(r, o), startCluster(r, o, o.against)} {
		run := connectTimed(r, s, queryTimeout)
		for _, sql := range setup {
			run(sql)
		}
		runs = append(runs, run)
	}
	return func(i int, sql string) time.Duration { return runs[i](sql) }
}

// connectTimed opens a connection, and returns a function that times a query on it.
func connectTimed(r *reporter, s system, timeout time.Duration) func(sql string) time.Duration {
	conn, err := pgconn.Connect(context.Background(), s.dsn())
	if err != nil {
		r.Fatalf("%s: %v", s.name, err)
	}
	r.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(sql string) time.Duration {
		took, err := timeQuery(conn, sql, timeout)
		if err != nil {
			r.Fatalf("%s: %s: %v", s.name, sql, err)
		}
		return took
	}
}
