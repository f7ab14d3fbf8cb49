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
	systems := []system{startPostgres(r, o), startCluster(r, o, o.against)}
	conns := make([]*pgconn.PgConn, len(systems))
	run := func(i int, sql string) time.Duration {
		took, err := timeQuery(conns[i], sql, queryTimeout)
		if err != nil {
			r.Fatalf("%s: %s: %v", systems[i].name, sql, err)
		}
		return took
	}
	for i, s := range systems {
		var err error
		if conns[i], err = pgconn.Connect(context.Background(), s.dsn()); err != nil {
			r.Fatalf("%s: %v", s.name, err)
		}
		r.Cleanup(func() { _ = conns[i].Close(context.Background()) })
		for _, sql := range setup {
			run(i, sql)
		}
	}
	return run
}
