package main

import (
	"fmt"
	"time"
)

// runCascade compares the time to delete many parent rows and commit, on a single ssmr node and a single PostgreSQL server.
func runCascade(r *reporter, o options) {
	const parents = 10_000
	run := startSinglePair(r, o, nil)
	fmt.Printf("# DELETE of %d parents with ON DELETE CASCADE, one server each, median time; the target for the ratio is at most 3\n", parents)
	fmt.Printf("%-14s %12s %12s %8s\n", "children each", "postgres ms", "ssmr ms", "ratio")
	for _, children := range []int{0, 1, 5} {
		var took [2][]time.Duration
		for range o.rounds {
			for i := range took {
				run(i, `DROP TABLE IF EXISTS parent, child; CREATE TABLE parent (id int PRIMARY KEY);
					CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE); CREATE INDEX ON child (parent)`)
				run(i, fmt.Sprintf("INSERT INTO parent SELECT generate_series(1, %d)", parents))
				run(i, fmt.Sprintf("INSERT INTO child SELECT g, 1 + g %% %d FROM generate_series(1, %d) g", parents, children*parents))
				run(i, "ANALYZE parent, child")
				took[i] = append(took[i], run(i, "DELETE FROM parent"))
			}
		}
		theirs, ours := ms(median(took[0])), ms(median(took[1]))
		fmt.Printf("%-14d %12.1f %12.1f %8.2f\n", children, theirs, ours, ours/theirs)
	}

	const chain = 2000
	var took [2][]time.Duration
	for range o.rounds {
		for i := range took {
			run(i, `DROP TABLE IF EXISTS revision;
				CREATE TABLE revision (id int PRIMARY KEY, previous int REFERENCES revision ON DELETE CASCADE); CREATE INDEX ON revision (previous)`)
			run(i, fmt.Sprintf("INSERT INTO revision SELECT g, nullif(g - 1, 0) FROM generate_series(1, %d) g", chain))
			took[i] = append(took[i], run(i, "DELETE FROM revision WHERE id = 1"))
		}
	}
	theirs, ours := ms(median(took[0])), ms(median(took[1]))
	fmt.Printf("# a chain of %d rows, each the child of the one before it; the target for the ratio is at most 10\n", chain)
	fmt.Printf("%-14d %12.1f %12.1f %8.2f\n", 1, theirs, ours, ours/theirs)
}
