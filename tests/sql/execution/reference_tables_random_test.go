package execution

import (
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var referenceSteps = flag.Int("reference-steps", 100, "transactions of TestReferenceTableMatchesOrdinaryTable")

// In these statements, # stands for a small random number, and PLACEMENT for the schema's placement option.
const referenceSchema = `
	CREATE TABLE kind (id int PRIMARY KEY, code int UNIQUE, v int, parent int REFERENCES kind ON DELETE SET NULL ON UPDATE CASCADE) WITH (PLACEMENT);
	CREATE INDEX ON kind (v);
	CREATE TABLE label (kind int REFERENCES kind ON DELETE CASCADE ON UPDATE CASCADE, n int) WITH (PLACEMENT);
	CREATE TABLE item (tenant int, id int, kind int REFERENCES kind ON DELETE CASCADE ON UPDATE CASCADE,
		code int REFERENCES kind (code) DEFERRABLE INITIALLY DEFERRED, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant');
	CREATE TEMP TABLE scratch (id int PRIMARY KEY) WITH (PLACEMENT);
	CREATE VIEW odd AS SELECT id, code FROM kind WHERE id % 2 = 1`

var referenceStatements = []string{
	"INSERT INTO kind (id, code, v) VALUES (#, #, #)",
	"INSERT INTO kind (id, code, v) SELECT i, i, # FROM generate_series(#, 12) i ON CONFLICT DO NOTHING",
	"INSERT INTO kind (id, code, v) VALUES (#, #, #) ON CONFLICT (id) DO UPDATE SET v = excluded.v RETURNING id, v",
	"INSERT INTO kind (id, code, v) VALUES (#, #, #) ON CONFLICT (code) DO UPDATE SET id = excluded.id",
	"UPDATE kind SET v = v + 1 WHERE id = #",
	"UPDATE kind SET v = # WHERE v > #",
	"UPDATE kind SET parent = # WHERE code = #",
	"UPDATE kind SET id = # WHERE id = #",
	"UPDATE odd SET code = # WHERE id = #",
	"UPDATE kind k SET v = o.id FROM kind o WHERE o.id = k.parent",
	"DELETE FROM kind WHERE id = #",
	"DELETE FROM kind WHERE code = # RETURNING id",
	"DELETE FROM kind WHERE v = # AND id NOT IN (SELECT kind FROM label WHERE kind > 0)",
	"MERGE INTO kind k USING (VALUES (#), (12)) s (id) ON k.id = s.id WHEN MATCHED AND v > # THEN DELETE WHEN MATCHED THEN UPDATE SET v = # WHEN NOT MATCHED THEN INSERT (id, v) VALUES (s.id, #)",
	"WITH w AS (UPDATE kind SET v = # WHERE id = # RETURNING id) SELECT sum(v), (SELECT count(*) FROM w) FROM kind",
	"WITH w AS (INSERT INTO kind (id) VALUES (#) RETURNING id) INSERT INTO item SELECT #, #, id FROM w",
	"WITH w AS (INSERT INTO scratch VALUES (#)) SELECT count(*) FROM scratch",
	"INSERT INTO label VALUES (#, #)",
	"INSERT INTO label SELECT id, # FROM kind WHERE id < #",
	"DELETE FROM label WHERE n = #",
	"DELETE FROM scratch WHERE id < #",
	"INSERT INTO item VALUES (#, #, #, NULL)",
	"INSERT INTO item SELECT #, id, id, nullif(code, #) FROM kind WHERE id = # ON CONFLICT DO NOTHING",
	"UPDATE item SET kind = k.id, code = NULL FROM kind k WHERE k.code = # AND tenant < #",
	"DELETE FROM item USING kind k WHERE k.id = item.kind AND k.v < #",

	"SELECT id, code, v, parent FROM kind ORDER BY id",
	"SELECT id FROM kind WHERE code IN (#, #) OR id = # ORDER BY id DESC",
	"SELECT id FROM kind WHERE v = # ORDER BY id FOR UPDATE",
	"SELECT min(v), max(id), count(*), (SELECT count(DISTINCT _revision) >= 0 FROM label) FROM kind",
	"SELECT k.id, (SELECT count(*) FROM label WHERE kind = k.id) FROM kind k WHERE code > # ORDER BY id",
	"SELECT k.id, l.n FROM kind k FULL JOIN label l ON l.kind = k.id ORDER BY 1, 2",
	"SELECT k.id, l.n FROM kind k JOIN label l ON l.kind = k.id WHERE k.code = # ORDER BY 1, 2",
	"SELECT i.id, k.v FROM item i LEFT JOIN kind k ON k.code = i.code WHERE tenant = # ORDER BY 1",
	"SELECT i.tenant, i.id, k.v FROM item i JOIN kind k ON k.id = i.kind ORDER BY 1, 2 FOR UPDATE OF i",
	"SELECT count(*) FROM item i JOIN kind k ON k.id = i.kind JOIN label l ON l.kind = k.id",
	"SELECT count(*) FROM odd JOIN scratch USING (id)",
	"WITH RECURSIVE up AS (SELECT id, parent FROM kind WHERE id = # UNION SELECT k.id, k.parent FROM kind k JOIN up ON k.id = up.parent) SELECT id FROM up ORDER BY id",
}

var referenceSchemaChanges = []string{
	"ALTER TABLE kind ADD IF NOT EXISTS extra int DEFAULT #",
	"ALTER TABLE kind ADD IF NOT EXISTS extra serial",
	"ALTER TABLE kind DROP IF EXISTS extra",
	"ALTER TABLE kind ALTER v TYPE int USING v + #",
	"ALTER TABLE kind RESET (placement)",
	"ALTER TABLE kind SET (PLACEMENT)",
	"ALTER TABLE kind SET (PLACEMENT)",
	"ALTER TABLE label ADD PRIMARY KEY (kind, n)",
	"ALTER TABLE label DROP CONSTRAINT label_pkey",
	"CREATE INDEX IF NOT EXISTS kind_index ON kind (v) WITH (scope = 'global')",
	"CREATE UNIQUE INDEX IF NOT EXISTS kind_index ON kind (v, id)",
	"DROP INDEX IF EXISTS kind_index",
	"TRUNCATE label",
	"TRUNCATE kind CASCADE",
	"LOCK TABLE kind",
	"DROP TABLE scratch; CREATE TEMP TABLE scratch WITH (PLACEMENT) AS SELECT id FROM kind",
}

// TestReferenceTableMatchesOrdinaryTable runs the same random statements in two schemas that differ only in their placement.
func TestReferenceTableMatchesOrdinaryTable(t *testing.T) {
	testcluster.Run(t, testReferenceTableMatchesOrdinaryTable)
}

func testReferenceTableMatchesOrdinaryTable(t *testing.T) {
	replicated := startReferenceTest(t)
	ordinary := replicated.another()
	replicated.exec("CREATE SCHEMA replicated; SET search_path = replicated")
	ordinary.exec("CREATE SCHEMA ordinary; SET search_path = ordinary")
	rng, number := testrand.New(t), regexp.MustCompile("#")
	var history []string
	run := func(choices ...string) (result string, ok bool) {
		sql := number.ReplaceAllStringFunc(choices[rng.IntN(len(choices))], func(string) string { return fmt.Sprint(rng.IntN(12)) })
		history = append(history, sql)
		want, wantErr := ordinary.query(strings.ReplaceAll(sql, "PLACEMENT", "placement = 'hash'"))
		got, err := replicated.query(strings.ReplaceAll(sql, "PLACEMENT", "placement = 'replicated'"))
		if got != want || err != nil && !strings.HasPrefix(got, "23") && !strings.HasPrefix(got, "42") && got != "25P01" {
			t.Fatalf("got %q (%v), want %q (%v), after:\n%s", got, err, want, wantErr, strings.Join(history[max(len(history)-20, 0):], "\n"))
		}
		return got, err == nil
	}
	statement := func() (ok bool) {
		if rng.IntN(12) == 0 {
			_, ok = run(referenceSchemaChanges...)
		} else {
			_, ok = run(referenceStatements...)
		}
		return ok
	}
	if code, ok := run(referenceSchema); !ok {
		t.Fatalf("creating the tables: %s", code)
	}
	for range *referenceSteps {
		if rng.IntN(2) == 0 {
			statement()
			continue
		}
		run("BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE")
		for range 1 + rng.IntN(5) {
			if run("SAVEPOINT s"); !statement() || rng.IntN(8) == 0 {
				run("ROLLBACK TO s")
			}
		}
		run("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")
		run("SELECT * FROM ssmr.check_table('kind') UNION ALL SELECT * FROM ssmr.check_table('label')")
	}
}
