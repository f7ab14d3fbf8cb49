//go:build integration

package work

import (
	"flag"
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var statements = flag.Int("statements", 1000, "the number of generated statements, counting each spelling")

const spellings = 4

// maxFlaggedPercent bounds the share of flagged statements in each layout. docs/reference/performance.md lists their kinds.
// Lower a bound after fixing one.
var maxFlaggedPercent = map[string]int{"unplaced": 3, "placed": 3}

// measurement is a statement with its result on PostgreSQL, and the rows that were read for it.
type measurement struct {
	statement
	want               string
	postgres, unplaced int
}

// TestGeneratedStatements runs statements that are cheap for PostgreSQL on six nodes, before and after the placement advice. The
// results must be equal, and few statements may read far more rows.
func TestGeneratedStatements(t *testing.T) {
	seed := testrand.Seed(t)
	address := harness.StartPostgres(t, 1, "max_parallel_workers_per_gather = 0", "jit = off", "autovacuum = off")
	postgres := connect(t, fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable", address))
	postgres.load(schema)
	list := measurePostgres(postgres, seed)

	nodes := harness.Start(t, 6).Nodes
	admin, client := connect(t, nodes[seed%6].DSN()), connect(t, nodes[(seed+3)%6].DSN())
	admin.load(schema)
	measureUnplaced(client, list)
	admin.exec("APPLY PLACEMENT ADVICE FOR tenant")
	admin.exec("ANALYZE")
	measurePlaced(client, list)
}

// measurePostgres generates statements until it has enough cheap ones.
func measurePostgres(db database, seed uint64) (list []*measurement) {
	examples := db.examples()
	for number := uint64(0); len(list) < *statements; number++ {
		first := len(list)
		for spelling := range uint64(spellings) {
			s := generate(examples, seed, number, spelling)
			rows, cheap := db.postgresRowsRead(s)
			if !cheap {
				continue
			}
			m := &measurement{statement: s, want: db.result(s), postgres: rows}
			list = append(list, m)
			if m.want != list[first].want {
				db.t.Fatalf("two spellings have different results on PostgreSQL:\n%s\n%s", list[first], s)
			}
		}
	}
	return list
}

func measureUnplaced(db database, list []*measurement) {
	measure(db, "unplaced", list, func(m *measurement, rows int) bool {
		m.unplaced = rows
		return harness.ExceedsPostgres(rows, m.postgres)
	})
}

func measurePlaced(db database, list []*measurement) {
	all := len(db.exec("SELECT 1 FROM ssmr.partitions"))
	measure(db, "placed", list, func(m *measurement, rows int) bool {
		partitions := all
		if m.oneTenant {
			partitions = 1
		}
		return harness.ExceedsPostgres(rows-100*(partitions-1), m.postgres) || harness.ExceedsUnplaced(rows, m.unplaced, partitions)
	})
}

// measure checks the results of the statements on ssmr, and logs those that read too many rows.
func measure(db database, layout string, list []*measurement, tooMany func(m *measurement, rows int) bool) {
	flagged := 0
	for _, m := range list {
		rows := db.rowsRead(m.statement)
		if got := db.result(m.statement); got != m.want {
			db.t.Errorf("%s: %s\n  ssmr:       %.300s\n  PostgreSQL: %.300s", layout, m, got, m.want)
		}
		if tooMany(m, rows) {
			flagged++
			db.t.Logf("%s: %d rows (PostgreSQL %d, unplaced %d): %s", layout, rows, m.postgres, m.unplaced, m)
		}
	}
	db.t.Logf("%s: %d of %d statements were flagged", layout, flagged, len(list))
	if 100*flagged > maxFlaggedPercent[layout]*len(list) {
		db.t.Errorf("%s: more than %d percent of the statements were flagged", layout, maxFlaggedPercent[layout])
	}
}
