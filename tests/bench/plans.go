package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/sql/plans"
)

// runPlans compares the latency of the statements of package plans on a single ssmr node and a single PostgreSQL server.
// Each statement runs twice as a warm-up, and then once per round.
func runPlans(r *reporter, o options) {
	const warmUps = 2
	o.nodes = 1
	ctx := context.Background()
	systems := []system{startPostgres(r, o), startCluster(r, o, o.against)}
	conns := make([]*pgconn.PgConn, len(systems))
	for i, s := range systems {
		begun := time.Now()
		var err error
		if conns[i], err = pgconn.Connect(ctx, s.dsn()); err == nil {
			err = plans.Load(ctx, conns[i], rows)
		}
		if err == nil && s.name == "postgres" { // autovacuum would do this soon, and index-only scans depend on it
			_, err = conns[i].Exec(ctx, "VACUUM").ReadAll()
		}
		if err != nil {
			r.Fatalf("loading %s: %v", s.name, err)
		}
		defer conns[i].Close(ctx)
		r.Logf("%s loaded in %.1fs", s.name, time.Since(begun).Seconds())
	}
	fmt.Printf("# tables of %d to %d rows, one server each, median of %d executions\n", rows, 3*rows, o.rounds)
	fmt.Println("# the ratio is ssmr's time relative to PostgreSQL's; the floored ratio counts a time under 1 ms as 1 ms")
	fmt.Printf("%-32s %12s %12s %8s %8s\n", "statement", "postgres ms", "ssmr ms", "ratio", "floored")
	var ratios, floored []float64
	for _, s := range plans.Statements() {
		if !slices.ContainsFunc(strings.Split(o.variants, ","), func(part string) bool { return strings.Contains(s.Name, part) }) {
			continue
		}
		var took [2][]time.Duration
		for range warmUps + o.rounds {
			for i, conn := range conns {
				t, err := timeStatement(ctx, conn, s, took[i] == nil)
				if err != nil {
					r.Fatalf("%s: %s: %v", systems[i].name, s.Name, err)
				}
				took[i] = append(took[i], t)
			}
		}
		theirs, ours := ms(median(took[0][warmUps:])), ms(median(took[1][warmUps:]))
		ratios, floored = append(ratios, ours/theirs), append(floored, max(ours, 1)/max(theirs, 1))
		fmt.Printf("%-32s %12.3f %12.3f %8.2f %8.2f\n", s.Name, theirs, ours, ratios[len(ratios)-1], floored[len(floored)-1])
	}
	if len(ratios) == 0 {
		r.Fatalf("no statement's name contains %q", o.variants)
	}
	fmt.Printf("%-58s %8.2f %8.2f\n", fmt.Sprintf("geometric mean of %d statements", len(ratios)), geometricMean(ratios), geometricMean(floored))
	fmt.Printf("%-58s %8.2f %8.2f\n", "maximum", slices.Max(ratios), slices.Max(floored))
}

// timeStatement executes s in a transaction that it rolls back, and returns the time that s took. If first is true, it
// also prepares s.
func timeStatement(ctx context.Context, conn *pgconn.PgConn, s plans.Statement, first bool) (took time.Duration, err error) {
	if first && s.Args != nil {
		if _, err := conn.Prepare(ctx, s.Name, s.SQL, nil); err != nil {
			return 0, err
		}
	}
	if _, err := conn.Exec(ctx, "BEGIN").ReadAll(); err != nil {
		return 0, err
	}
	begun := time.Now()
	if s.Args != nil {
		err = conn.ExecPrepared(ctx, s.Name, s.Args, nil, nil).Read().Err
	} else {
		_, err = conn.Exec(ctx, s.SQL).ReadAll()
	}
	took = time.Since(begun)
	if err == nil {
		_, err = conn.Exec(ctx, "ROLLBACK").ReadAll()
	}
	return took, err
}

// medianDuration sorts list and returns its median.
// median returns the upper median of a list that is not empty.
func median[T cmp.Ordered](list []T) T {
	return slices.Sorted(slices.Values(list))[len(list)/2]
}

func geometricMean(list []float64) float64 {
	sum := 0.0
	for _, x := range list {
		sum += math.Log(x)
	}
	return math.Exp(sum / float64(max(len(list), 1)))
}
