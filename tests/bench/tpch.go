package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/tpch"
)

// queryTimeout limits one execution of a query. runTPCH multiplies it by the scale factor, and leaves a query that exceeds it
// out of the mean.
const queryTimeout = 100 * time.Second

// runTPCH compares the queries of package tpch on a single ssmr node and a single PostgreSQL server. The tables are analyzed
// on both. The first execution of each query is a warm-up, and the fastest of the remaining executions is reported.
func runTPCH(r *reporter, o options) {
	o.nodes = 1
	data := tpch.Data{Scale: o.scale, Seed: 1}
	systems := []system{
		startPostgres(r, o),
		startCluster(r, o, ""),
	}
	conns := make([]*pgconn.PgConn, len(systems))
	for i, s := range systems {
		begun := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		var err error
		if conns[i], err = pgconn.Connect(ctx, s.dsn()); err == nil {
			err = tpch.Load(ctx, conns[i], data)
		}
		if err != nil {
			r.Fatalf("loading %s: %v", s.name, err)
		}
		defer conns[i].Close(context.Background())
		r.Logf("%s loaded in %.1fs", s.name, time.Since(begun).Seconds())
	}
	fmt.Printf("# Reporting queries modeled on TPC-H, at scale %g, one server each, best of %d\n", o.scale, o.rounds)
	fmt.Printf("%-6s %12s %12s %8s\n", "query", "postgres ms", "ssmr ms", "ratio")
	var ratios []float64
	for i, sql := range data.Queries() {
		if o.query > 0 && o.query != i+1 {
			continue
		}
		var best [2]time.Duration
		var failed error
		for round := range o.rounds + 1 {
			for at, conn := range conns {
				took, err := timeQuery(conn, sql, time.Duration(max(o.scale, 0.1)*float64(queryTimeout)))
				if err != nil && failed == nil {
					failed = fmt.Errorf("%s: %w", systems[at].name, err)
				}
				if round == 1 || round > 1 && took < best[at] {
					best[at] = took
				}
			}
			if failed != nil {
				break
			}
		}
		if failed != nil {
			fmt.Printf("%-6d %v\n", i+1, failed)
			continue
		}
		ratio := float64(best[1]) / float64(best[0])
		fmt.Printf("%-6d %12.1f %12.1f %8.2f\n", i+1, ms(best[0]), ms(best[1]), ratio)
		ratios = append(ratios, ratio)
	}
	fmt.Printf("%-6s %12s %12s %8.2f  geometric mean of ssmr's time relative to PostgreSQL's, over %d queries\n", "all", "", "", geometricMean(ratios), len(ratios))
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// timeQuery runs a query and returns the time until its last row arrived.
func timeQuery(conn *pgconn.PgConn, sql string, timeout time.Duration) (time.Duration, error) {
	// Use statement_timeout, because an expired context would close the connection.
	limit := fmt.Sprintf("SET statement_timeout = %d", timeout.Milliseconds())
	if _, err := conn.Exec(context.Background(), limit).ReadAll(); err != nil {
		return 0, err
	}
	begun := time.Now()
	_, err := conn.Exec(context.Background(), sql).ReadAll()
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
		err = fmt.Errorf("%s (%s) after %.1fs", pg.Message, pg.Code, time.Since(begun).Seconds())
	}
	return time.Since(begun), err
}
