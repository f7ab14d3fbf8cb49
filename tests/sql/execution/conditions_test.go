package execution

import (
	"strconv"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// wantRowsScanned checks that a statement examines at most the given number of rows.
func (s session) wantRowsScanned(sql string, limit int) {
	s.Helper()
	plan, scanned := s.exec("EXPLAIN ANALYZE "+sql), 0
	if m := rowsScanned.FindStringSubmatch(plan); m != nil {
		scanned, _ = strconv.Atoi(m[1])
	}
	if scanned > limit {
		s.Errorf("%s: want at most %d rows: %s", sql, limit, plan)
	}
}

func TestPartialIndexServesImpliedConditions(t *testing.T) {
	testcluster.Run(t, testPartialIndexServesImpliedConditions)
}

func testPartialIndexServesImpliedConditions(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE TABLE job (id int PRIMARY KEY, state text, sent bool, due int);
		CREATE INDEX ON job (due) WHERE state IN ('new', 'failed');
		CREATE INDEX ON job (id) WHERE NOT sent;
		INSERT INTO job SELECT g, CASE WHEN g > 997 THEN 'new' ELSE 'done' END, g < 999, nullif(g, 1000) FROM generate_series(1, 1000) g`)
	s.awaitIndexBuilds()
	s.exec(`ANALYZE job;
		PREPARE by_state (text) AS SELECT count(*) FROM job WHERE state = $1;
		PREPARE by_states (text[]) AS SELECT count(*) FROM job WHERE state = ANY ($1);
		PREPARE by_ids (int[]) AS SELECT count(*) FROM job WHERE (id IN (SELECT unnest($1))) IS NOT NULL AND sent = false`)
	for range 2 { // the second round uses cached plans
		for _, c := range [][2]string{
			{"SELECT count(*) FROM job WHERE state = 'new'", "3"},
			{"SELECT count(*) FROM job WHERE sent IS FALSE", "2"},
			{"SELECT count(*) FROM job WHERE NOT sent OR state = 'failed'", "2"},
			{"SELECT id FROM job WHERE sent <> true ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "999"},
			{"EXECUTE by_state ('new')", "3"},
			{"EXECUTE by_states ('{new,failed}')", "3"},
			{"EXECUTE by_ids ('{1}')", "2"},
			{"EXECUTE by_ids (NULL)", "2"},
		} {
			s.want(c[0], c[1])
			s.wantRowsScanned(c[0], 10)
		}
		s.want("EXECUTE by_state ('done')", "997")
		s.want("EXECUTE by_states ('{new,done}')", "1000")
	}
	s.exec("BEGIN; UPDATE job SET state = 'new' WHERE id = 1; UPDATE job SET state = 'done' WHERE id = 998")
	s.want("SELECT sum(id) FROM job WHERE state = 'new'", "2000")
	s.exec("COMMIT")
	s.wantRowsScanned("DELETE FROM job WHERE state = 'new'", 10)
	s.want("SELECT count(*) FROM job", "997")
}

func TestCurrencySymbolFollowsLocale(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec("CREATE TABLE price (amount int PRIMARY KEY, shown text); INSERT INTO price VALUES (5)")
		s.exec("SET lc_monetary = 'en_US.UTF-8'; SET extra_float_digits = -3")
		s.want("UPDATE price SET shown = to_char(amount, 'FML9') RETURNING shown, 1 / 3::float8", "$5 0.333333333333")
		s.want("SELECT to_number(shown, 'L9') FROM price WHERE to_char(amount, 'FML9') = shown", "5")
	})
}
