package main

import (
	"fmt"
	"slices"
	"time"
)

// runTextIndexes prints the CPU time per row of index builds on one ssmr node and on PostgreSQL, or on another version of ssmr.
func runTextIndexes(r *reporter, o options) {
	const rows = 200_000
	o.nodes = 1
	var systems [2]system
	if o.against != "" {
		systems[0] = startCluster(r, o, o.against)
	} else {
		systems[0] = startPostgres(r, o)
	}
	systems[1] = startCluster(r, o, "")
	runs := [2]func(string) time.Duration{connectTimed(r, systems[0], queryTimeout), connectTimed(r, systems[1], queryTimeout)}
	microsPerRow := func(i int, build string) float64 {
		runs[i](`DROP TABLE IF EXISTS word; CREATE TABLE word (id bigint PRIMARY KEY, w text COLLATE "en-US-x-icu", payload text, email text)`)
		runs[i](fmt.Sprintf("INSERT INTO word SELECT g, left(md5(g::text), 20), repeat('x', 60), left(md5(g::text), 20) FROM generate_series(1, %d) g", rows))
		runs[i]("VACUUM ANALYZE word")
		before := settledProcessorTime(systems[i])
		runs[i](build)
		return float64((settledProcessorTime(systems[i]) - before).Microseconds()) / rows
	}
	fmt.Printf("# CPU time per row of an index on %d strings, one server each, %d alternating rounds; a ratio above 1 is better for ssmr\n", rows, o.rounds)
	fmt.Printf("%-22s %14s %12s %7s %12s\n", "index", systems[0].name+" µs", "ssmr µs", "ratio", "ratio range")
	for _, build := range []struct{ name, sql string }{
		{"byte order", `CREATE INDEX ON word (w COLLATE "C")`},
		{"expression", `CREATE INDEX ON word (lower(w) COLLATE "C")`},
		{"lower case", "CREATE INDEX ON word (lower(email))"},
		{"collated", "CREATE INDEX ON word (w)"},
		{"collated, concurrently", "CREATE INDEX CONCURRENTLY ON word (w)"},
	} {
		var theirs, ours float64
		var ratios []float64
		for range o.rounds {
			base, own := microsPerRow(0, build.sql), microsPerRow(1, build.sql)
			theirs += base / float64(o.rounds)
			ours += own / float64(o.rounds)
			ratios = append(ratios, base/own)
		}
		fmt.Printf("%-22s %14.1f %12.1f %7.2f %7.2f-%.2f\n", build.name, theirs, ours, theirs/ours, slices.Min(ratios), slices.Max(ratios))
	}
}
