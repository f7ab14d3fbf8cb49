package main

import (
	"fmt"
	"time"
)

const (
	subtables       = 1000
	rowsPerSubtable = 100
)

func subtableSetup() []string {
	setup := []string{
		"CREATE TABLE bench_plain (id int PRIMARY KEY, n int)",
		"CREATE TABLE bench_divided (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)",
	}
	for i := range subtables {
		setup = append(setup, fmt.Sprintf("CREATE TABLE bench_divided_%d PARTITION OF bench_divided FOR VALUES FROM (%d) TO (%d)",
			i, i*rowsPerSubtable, (i+1)*rowsPerSubtable))
	}
	for _, table := range []string{"bench_plain", "bench_divided"} {
		setup = append(setup, fmt.Sprintf("INSERT INTO %s SELECT g, g FROM generate_series(0, %d) g", table, subtables*rowsPerSubtable-1))
	}
	return setup
}

// runSubtables compares the latency of a query that is pruned to one subtable with that of the same query on a plain table. It
// also times DROP TABLE for subtables of two sizes. The first round is a warm-up.
func runSubtables(r *reporter, o options) {
	run := startSinglePair(r, o, subtableSetup())
	fmt.Printf("# one row in one of %d subtables, one server each, median latency; the target for the ratio is at most 1.3\n", subtables)
	fmt.Printf("%-9s %10s %12s %8s %16s %16s\n", "", "plain ms", "divided ms", "ratio", "drop 100 rows", "drop 500,000")
	for system, name := range []string{"postgres", "ssmr"} {
		var took [2][]time.Duration
		for round := range o.rounds + 1 {
			for n := range 2 * subtables {
				for i, table := range []string{"bench_plain", "bench_divided"} {
					t := run(system, fmt.Sprintf("SELECT n FROM %s WHERE id = %d", table, (n*7919+round)%(subtables*rowsPerSubtable)))
					if round > 0 {
						took[i] = append(took[i], t)
					}
				}
			}
		}
		run(system, "CREATE TABLE bench_large PARTITION OF bench_divided FOR VALUES FROM (MINVALUE) TO (0)")
		run(system, "INSERT INTO bench_large SELECT -g, g FROM generate_series(1, 500000) g")
		run(system, "SELECT count(*) FROM bench_large")
		small, large := run(system, "DROP TABLE bench_divided_0"), run(system, "DROP TABLE bench_large")
		plain, divided := ms(median(took[0])), ms(median(took[1]))
		fmt.Printf("%-9s %10.3f %12.3f %8.2f %13.1f ms %13.1f ms\n", name, plain, divided, divided/plain, ms(small), ms(large))
	}
}
