package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// runLargeUpdate compares the time to update all rows of a table inside a transaction block, on a single PostgreSQL server and a
// single ssmr node with 1 GiB of memory. Another client reads random rows meanwhile.
func runLargeUpdate(r *reporter, o options) {
	o.nodes = 1
	fmt.Printf("# BEGIN; UPDATE of %d rows with an index and a foreign key; COMMIT. One server each.\n", o.updatedRows)
	fmt.Println("# \"install s\" is the wait of a schema change afterwards, until the rows are installed. The targets are a ratio of at most 2, and reads under 100 ms.")
	fmt.Printf("%-10s %9s %9s %9s %9s %7s %12s %12s\n", "", "update s", "commit s", "install s", "total s", "ratio", "read p99 ms", "read max ms")
	var baseline time.Duration
	for _, s := range []system{startPostgres(r, o), startCluster(r, o, o.against, "--limits-memory", "1GiB")} {
		run := connectTimed(r, s, time.Hour)
		run("CREATE TABLE owner (id int PRIMARY KEY); INSERT INTO owner SELECT generate_series(0, 999)")
		run("CREATE TABLE item (id int PRIMARY KEY, owner int, price int)")
		run(fmt.Sprintf("INSERT INTO item SELECT g, g %% 1000, g FROM generate_series(1, %d) g", o.updatedRows))
		run("CREATE INDEX ON item (price)")
		run("ALTER TABLE item ADD FOREIGN KEY (owner) REFERENCES owner")
		stop := readRandomItems(r, s, o.updatedRows)
		update := run("BEGIN; UPDATE item SET price = price + 1, owner = (owner + 1) % 1000")
		commit := run("COMMIT")
		install := run("ALTER TABLE item ADD note text")
		reads, total := stop(), update+commit+install
		baseline = cmp.Or(baseline, total)
		fmt.Printf("%-10s %9.1f %9.1f %9.1f %9.1f %7.2f %12.1f %12.1f\n", s.name, update.Seconds(), commit.Seconds(), install.Seconds(),
			total.Seconds(), total.Seconds()/baseline.Seconds(), ms(reads[len(reads)*99/100]), ms(reads[len(reads)-1]))
		run("DROP TABLE item") // so that autovacuum does not slow the next system
	}
}

// readRandomItems reads a row every 20 ms until stop is called, which returns the sorted latencies.
func readRandomItems(r *reporter, s system, rows int) (stop func() []time.Duration) {
	run := connectTimed(r, s, time.Hour)
	var latencies []time.Duration
	var stopped atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		for len(latencies) == 0 || !stopped.Load() {
			latencies = append(latencies, run(fmt.Sprint("SELECT price FROM item WHERE id = ", 1+rand.IntN(rows))))
			time.Sleep(20 * time.Millisecond)
		}
	})
	return func() []time.Duration {
		stopped.Store(true)
		reading.Wait()
		slices.Sort(latencies)
		return latencies
	}
}
