package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const vectorDimensions = 768

// runVectors compares the latency of an exact search for ten neighbours among one tenant's vectors, on a single ssmr node and on
// pgvector without a vector index. Another tenant has 10,000 more. The first round is a warm-up.
func runVectors(r *reporter, o options) {
	const batch, searches = 10_000, 5
	o.nodes = 1
	peer := system{name: "pgvector", host: harness.StartPgvector(r), user: "postgres", database: "postgres", protocol: o.protocol}
	if peer.host == "" {
		r.Fatalf("PGVECTOR_BIN names no installation of pgvector; see .ci/install")
	}
	var runs []func(string) time.Duration
	for _, s := range []system{peer, startCluster(r, o, o.against)} {
		run := connectTimed(r, s, 10*queryTimeout)
		run("CREATE EXTENSION vector")
		run(fmt.Sprintf("CREATE TABLE bench_vector (tenant int, id int, v vector(%d), PRIMARY KEY (tenant, id))", vectorDimensions))
		// Adding two of these gives each row its own vector, at little cost.
		run(fmt.Sprintf(`CREATE TABLE bench_basis AS SELECT n, array_agg(sin(n * d))::vector AS v
			FROM generate_series(1, 100) n, generate_series(1, %d) d GROUP BY n`, vectorDimensions))
		for first := -batch; first < o.vectors; first += batch {
			run(fmt.Sprintf(`INSERT INTO bench_vector SELECT %d, %d + 100 * a.n + b.n, a.v + b.v FROM bench_basis a, bench_basis b`,
				min(first, 0), first))
		}
		run("ANALYZE bench_vector")
		runs = append(runs, run)
	}
	fmt.Printf("# 10 nearest of %d vectors with %d dimensions, one server each, median latency; the target for the ratio is at most 2\n",
		o.vectors, vectorDimensions)
	fmt.Printf("%-9s %12s %12s %8s\n", "", "pgvector ms", "ssmr ms", "ratio")
	for _, operator := range []string{"<->", "<=>", "<#>"} {
		var took [2][]time.Duration
		for round := range o.rounds + 1 {
			for i, run := range runs {
				for n := range searches {
					query := fmt.Sprintf("[%s%d]", strings.Repeat("0.25,", vectorDimensions-1), round*searches+n)
					t := run(fmt.Sprintf("SELECT id FROM bench_vector WHERE tenant = 0 ORDER BY v %s '%s' LIMIT 10", operator, query))
					if round > 0 {
						took[i] = append(took[i], t)
					}
				}
			}
		}
		theirs, ours := ms(median(took[0])), ms(median(took[1]))
		fmt.Printf("%-9s %12.1f %12.1f %8.2f\n", operator, theirs, ours, ours/theirs)
	}
}
