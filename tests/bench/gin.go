package main

import (
	"fmt"
	"time"
)

// ginRows is the number of rows among which a lookup finds one.
const ginRows = 100_000

var ginTable = []string{
	"CREATE EXTENSION IF NOT EXISTS pg_trgm",
	"CREATE TABLE bench_gin (id int PRIMARY KEY, doc jsonb, tags text[], name text, body text)",
	fmt.Sprintf(`INSERT INTO bench_gin SELECT g, jsonb_build_object('n', g, 'kind', g %% 10), ARRAY['t' || g, 'common'], md5(g::text),
		'The quick fox jumps over word' || g FROM generate_series(1, %d) g`, ginRows),
	"CREATE INDEX ON bench_gin USING gin (doc)",
	"CREATE INDEX ON bench_gin USING gin (tags)",
	"CREATE INDEX ON bench_gin USING gin (name gin_trgm_ops)",
	"CREATE INDEX ON bench_gin USING gin (to_tsvector('english', body))",
	"CREATE INDEX ON bench_gin (((doc ->> 'n')::int))",
	"ANALYZE bench_gin",
}

// ginLookups lists conditions that select the row whose number replaces the verb.
var ginLookups = []struct{ name, condition string }{
	{"jsonb", `doc @> '{"n": %d}'`},
	{"array", `tags @> '{common,t%d}'`},
	{"trigram", `name LIKE '%%' || substr(md5('%d'), 9, 12) || '%%'`},
	{"tsvector", `to_tsvector('english', body) @@ to_tsquery('english', 'fox & word%d')`},
	{"cast", `(doc ->> 'n')::int = %d`},
}

// runGIN compares the latency of selective lookups on a single ssmr node and a single PostgreSQL server. The first round
// is a warm-up.
func runGIN(r *reporter, o options) {
	const lookups = 500
	run := startSinglePair(r, o, ginTable)
	fmt.Printf("# lookups of one row in %d, one server each, median latency; the target for the ratio is at most 3\n", ginRows)
	fmt.Printf("%-9s %12s %12s %8s\n", "", "postgres ms", "ssmr ms", "ratio")
	for _, lookup := range ginLookups {
		var took [2][]time.Duration
		for round := range o.rounds + 1 {
			for i := range took {
				for n := range lookups {
					t := run(i, "SELECT id FROM bench_gin WHERE "+fmt.Sprintf(lookup.condition, 1+(round*lookups+n)*7919%ginRows))
					if round > 0 {
						took[i] = append(took[i], t)
					}
				}
			}
		}
		theirs, ours := ms(median(took[0])), ms(median(took[1]))
		fmt.Printf("%-9s %12.3f %12.3f %8.2f\n", lookup.name, theirs, ours, ours/theirs)
	}
}
