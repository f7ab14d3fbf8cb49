package execution

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const listLimits = "SELECT key, coalesce(size_limit, 0), coalesce(rate_limit, 0) FROM ssmr.groups WHERE objects > 0 ORDER BY key"

func TestLimitStatements(t *testing.T) { testcluster.Run(t, testLimitStatements) }

func testLimitStatements(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(accountTables + "; CREATE ROLE clerk; GRANT ALL ON account, invoice, line TO clerk")
	s.exec("CREATE SCHEMA acme AUTHORIZATION clerk; ALTER SCHEMA acme SET (placement = 'hash'); CREATE TABLE acme.item AS SELECT 1 AS id")
	for sql, want := range map[string]string{
		"LIMIT GROUP nothing SET (rate_limit = 100)":                  "42704",
		"LIMIT GROUP accounts WHERE id = 99 SET (rate_limit = 100)":   "42704",
		"LIMIT GROUP accounts WHERE name = '' SET (rate_limit = 100)": "42P10",
		"LIMIT GROUP accounts SET (rate_limit = 1)":                   "22023",
		"LIMIT GROUP accounts SET (rate_limit = -1)":                  "22023",
		"LIMIT GROUP accounts SET (size_limit = 'large')":             "22023",
		"LIMIT GROUP accounts SET (speed = 100)":                      "22023",
		"LIMIT SCHEMA public SET (rate_limit = 100)":                  "42809",
		"LIMIT SCHEMA nothing SET (rate_limit = 100)":                 "3F000",
		"LIMIT 1": "42601",
		"BEGIN; LIMIT GROUP accounts WHERE id = 1 SET (rate_limit = 100)":     "25001",
		"BEGIN; SET LOCAL ROLE clerk; LIMIT SCHEMA acme RESET (size_limit)":   "42501",
		"BEGIN; SET LOCAL ROLE clerk; LIMIT ALL SCHEMAS SET (size_limit = 0)": "42501",
	} {
		s.want(sql, want)
		s.exec("ROLLBACK")
	}
	s.exec("SET ROLE clerk")
	s.want("LIMIT GROUP accounts WHERE id = 1 RESET (rate_limit)", "42501")
	s.exec("RESET ROLE")

	const final = "1 2048 100,2 1048576 500,3 1048576 0,acme 4096 700"
	for _, step := range []struct{ sql, want string }{
		{"BEGIN; LIMIT GROUP accounts SET (rate_limit = 100); ROLLBACK", "1 0 0,2 0 0,3 0 0,acme 0 0"},
		{"LIMIT GROUP accounts SET (size_limit = '1MB', rate_limit = 100)", "1 1048576 100,2 1048576 100,3 1048576 100,acme 0 0"},
		{"LIMIT GROUP accounts WHERE id IN (SELECT account FROM invoice) SET (rate_limit = 500)", "1 1048576 500,2 1048576 500,3 1048576 100,acme 0 0"},
		{"LIMIT GROUP accounts WHERE id = 1 SET (size_limit = 2048)", "1 2048 500,2 1048576 500,3 1048576 100,acme 0 0"},
		{"LIMIT GROUP accounts WHERE id = 1 RESET (rate_limit)", "1 2048 100,2 1048576 500,3 1048576 100,acme 0 0"},
		{"LIMIT GROUP accounts WHERE id = 3 SET (rate_limit = 0)", "1 2048 100,2 1048576 500,3 1048576 0,acme 0 0"},
		{"LIMIT ALL SCHEMAS SET (size_limit = '4kB', rate_limit = 300)", "1 2048 100,2 1048576 500,3 1048576 0,acme 4096 300"},
		{"LIMIT SCHEMA acme SET (rate_limit = 700)", final},
		{"MOVE GROUP accounts WHERE true TO PARTITION 2", final},
		{"ALTER TABLE account ALTER name TYPE varchar(9) USING 'x'", final},
		{"ALTER TABLE line ALTER n TYPE text", final},
		{"ALTER TABLE account RENAME TO customer", final},
	} {
		s.exec(step.sql)
		s.await(listLimits, step.want)
	}
	backup := "'file://" + t.TempDir() + "'"
	s.exec("BACKUP TO " + backup)
	s.node.Kill()
	s.node.Start()
	s.node.WaitReady(time.Minute)
	s = s.another()
	s.want(listLimits, final)

	restored := startNode(t, harness.Hash)
	restored.exec("RESTORE FROM " + backup)
	restored.await(listLimits, final)
	restored.want("INSERT INTO acme.item SELECT generate_series(1, 1000)", "53400")

	tag, err := harness.Connect(t, s.node).Exec(t.Context(), "LIMIT GROUP accounts WHERE id > $1 RESET (size_limit)", 1)
	if tag.String() != "LIMIT 2" {
		t.Errorf("a statement with a parameter returns %q and error %v", tag, err)
	}

	s.exec("DELETE FROM customer WHERE id = 3")
	s.exec("LIMIT GROUP accounts WHERE id = 3 RESET (rate_limit)")
	s.exec("INSERT INTO customer VALUES (3)")
	s.want("SELECT rate_limit FROM ssmr.groups WHERE key = '3'", "100")
}

func TestSizeLimit(t *testing.T) { testcluster.Run(t, testSizeLimit) }

func testSizeLimit(t *testing.T) {
	c := testcluster.Start(t, 3, harness.Hash)
	s := session{T: t, node: c.Nodes[0]}.another()
	s.exec(accountTables + `; UPDATE invoice SET note = repeat('x', 1000); CREATE INDEX ON invoice (account);
		CREATE FUNCTION echo(t text) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN t; END'`)
	s.exec("LIMIT GROUP accounts WHERE id = 1 SET (size_limit = '5kB')") // it has the even invoices, with 10 kB
	s.exec("MOVE GROUP accounts WHERE id = 1 TO PARTITION 3")
	rejections := 0
	for _, node := range c.Nodes {
		s := session{T: t, node: node}.another()
		s.await("SELECT size_limit FROM ssmr.groups WHERE key = '1'", "5120")
		for _, delegation := range []string{"off", "always"} {
			s.exec("SET ssmr.delegation = " + delegation)
			for _, sql := range []string{
				"INSERT INTO invoice VALUES (100, 1)",
				"INSERT INTO line VALUES (3, 100, 0), (1, 100, 0)",
				"INSERT INTO line VALUES (1, 100, 0) ON CONFLICT DO NOTHING",
				"INSERT INTO invoice VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET note = invoice.note || 'y'",
				"UPDATE account SET name = 'longer' WHERE id = 1",
				"UPDATE invoice SET note = note || 'y' WHERE id = 2",
				"UPDATE invoice SET note = note || 'y' WHERE account = 1",
				"UPDATE invoice SET note = echo(note || 'y') WHERE id = 2",
				"MERGE INTO line USING (SELECT 1 AS a) s ON account = a AND id = 100 WHEN NOT MATCHED THEN INSERT VALUES (1, 100, 0)",
			} {
				s.want(sql, "53400")
				s.want("BEGIN; "+sql, "53400")
				s.exec("ROLLBACK")
				rejections += 2
			}
			for _, sql := range []string{
				"UPDATE invoice SET note = substr(note, 2) WHERE id = 2",
				"UPDATE invoice SET note = echo(substr(note, 2)) WHERE account = 1",
				"INSERT INTO line VALUES (1, 2, 0) ON CONFLICT (account, id) DO UPDATE SET n = 1",
				"INSERT INTO line VALUES (1, 2, 0) ON CONFLICT DO NOTHING",
				"UPDATE invoice SET note = note || 'y' WHERE id = 1",
				"BEGIN; UPDATE line SET id = -id WHERE account = 1; DELETE FROM account WHERE id = 1; ROLLBACK",
			} {
				s.exec(sql)
			}
		}
	}
	s.want("SELECT sum(value) FROM ssmr.counters WHERE name = 'group_limit_rejections'", fmt.Sprint(rejections))

	s.want("SET ssmr.tenant = '1'; SET ssmr.tenant_group = 'accounts'; UPDATE invoice SET note = note || 'y'", "53400")
	s.exec("RESET ALL")
	if err := harness.CopyFrom(t.Context(), s.conn, strings.NewReader("1\t100\t0\n"), "COPY line FROM STDIN"); harness.SQLState(err) != "53400" {
		t.Errorf("COPY returns %v, want 53400", err)
	}

	s.exec("CREATE TABLE memo (id int PRIMARY KEY, account int REFERENCES account); INSERT INTO memo VALUES (1, 1)")
	s.exec("ALTER TABLE memo SET ('placement.follow' = 'memo_account_fkey')")
	s.exec("ALTER TABLE invoice ALTER note TYPE varchar USING note || 'longer'")
	s.exec("ALTER TABLE invoice ADD COLUMN chance float8 DEFAULT random()")
	s.exec("MOVE GROUP accounts WHERE id = 1 TO PARTITION 1")
	time.Sleep(time.Minute)
	s.want("INSERT INTO line VALUES (1, 100, 0)", "53400")
	s.exec("DELETE FROM invoice WHERE account = 1")
	s.exec("INSERT INTO line VALUES (1, 100, 0)")
	s.want("INSERT INTO line SELECT 1, g, 0 FROM generate_series(101, 100000) g", "53400")
	s.exec("LIMIT GROUP accounts WHERE id = 1 SET (size_limit = '2MB')")
	s.want("INSERT INTO line SELECT 1, g, 0 FROM generate_series(101, 300000) g", "53400") // no single batch is too large
	s.want("SELECT objects FROM ssmr.groups WHERE key = '1'", "13")
}

// scanLines reads 500 rows of a tenant.
func scanLines(account int) string {
	return fmt.Sprint("SELECT sum(n) FROM line WHERE account = ", account)
}

const manyLines = accountTables + "; INSERT INTO line SELECT a, g, 0 FROM generate_series(1, 2) a, generate_series(21, 510) g"

func TestRateLimitSpansNodes(t *testing.T) { testcluster.Run(t, testRateLimitSpansNodes) }

func testRateLimitSpansNodes(t *testing.T) {
	const rate, seconds = 1000, 30
	c := testcluster.Start(t, 6, harness.Hash)
	s := session{T: t, node: c.Nodes[0]}.another()
	s.exec(manyLines)
	s.exec(fmt.Sprintf("LIMIT GROUP accounts WHERE id = 1 SET (rate_limit = %d)", rate))
	for _, nodes := range [][]*harness.Node{c.Nodes, c.Nodes[:1]} {
		time.Sleep(time.Minute)
		var rows atomic.Int64
		var clients sync.WaitGroup
		began := time.Now()
		for i := range 12 {
			client := session{T: t, node: nodes[i%len(nodes)]}.another()
			client.exec("SET ssmr.delegation = " + []string{"off", "always"}[i/6])
			clients.Go(func() {
				for time.Since(began) < seconds*time.Second {
					client.want(scanLines(1), "0")
					rows.Add(500)
					time.Sleep(50 * time.Millisecond) // a scan takes no virtual time
				}
			})
		}
		time.Sleep(seconds * time.Second / 2)
		if took := s.timeOf(scanLines(2)); took > 100*time.Millisecond {
			t.Errorf("a neighbour has waited for %s", took)
		}
		clients.Wait()
		if got := float64(rows.Load()) / time.Since(began).Seconds(); got < 0.9*rate || got > 1.25*rate {
			t.Errorf("clients at %d nodes have read %.0f rows per second, want about %d", len(nodes), got, rate)
		}
	}
	s.want("SELECT key, total_delay_time > 10 * total_exec_time FROM ssmr.groups WHERE total_delay_time > 0", "1 t")
	s.want("SELECT count(*) FROM ssmr.counters WHERE name = 'group_limit_delays' AND value > 0", "6")
}

func (s session) timeOf(sql string) time.Duration {
	s.Helper()
	began := time.Now()
	s.exec(sql)
	return time.Since(began)
}

func TestRateLimitDelays(t *testing.T) { testcluster.Run(t, testRateLimitDelays) }

func testRateLimitDelays(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(manyLines + `; CREATE FUNCTION recount() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN FOR i IN 1..9 LOOP PERFORM sum(n) FROM line WHERE account = 1; END LOOP; RETURN NULL; END';
		CREATE CONSTRAINT TRIGGER recount AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION recount()`)
	s.exec("LIMIT GROUP accounts SET (rate_limit = 100)")
	other := s.another()
	wantDelay := func(sql string, seconds int) {
		t.Helper()
		if got := s.timeOf(sql).Round(time.Second); got != time.Duration(seconds)*time.Second {
			t.Errorf("%s has taken %s, want %d s", sql, got, seconds)
		}
	}
	for _, sql := range []string{
		"SELECT * FROM account WHERE id = 1", "SELECT * FROM invoice WHERE id = 2", "UPDATE line SET n = 0 WHERE account = 1 AND id = 2",
		"INSERT INTO invoice VALUES (100, 1)", "DELETE FROM invoice WHERE id = 100",
	} {
		time.Sleep(time.Minute)
		wantDelay(scanLines(1), 0)
		wantDelay(sql, 4)
	}

	for _, delegation := range []string{"off", "always"} { // a delegate's program must not admit the query and then decline
		time.Sleep(time.Minute)
		s.exec("SET ssmr.delegation = " + delegation)
		wantDelay(scanLines(1), 0)
		wantDelay("SELECT count(n) FROM line WHERE account = 1 AND id < 5", 4)
		s.exec("RESET ALL")
	}
	time.Sleep(time.Minute)

	// A delayed statement holds no lock, and can be canceled.
	const update = "UPDATE line SET n = 0 WHERE account = 1 AND id = 2"
	for _, delegation := range []string{"off", "always"} {
		s.exec(scanLines(1))
		s.exec("SET statement_timeout = '2s'; SET ssmr.delegation = " + delegation)
		var delayed sync.WaitGroup
		delayed.Go(func() { s.want(update, "57014") })
		time.Sleep(time.Second)
		other.want("SELECT count(*) FROM ssmr.locks WHERE key IS NOT NULL", "0")
		delayed.Wait()
		s.exec("RESET ALL")
	}

	// A transaction that holds locks gets more credit, and its commit never waits.
	time.Sleep(time.Minute)
	s.exec("BEGIN; UPDATE account SET name = '' WHERE id = 1")
	wantDelay(scanLines(1)+";"+scanLines(1)+";"+scanLines(1), 0)
	wantDelay(scanLines(1), 5)
	wantDelay("COMMIT", 0)

	// A higher limit frees the statements that are waiting.
	var delayed sync.WaitGroup
	delayed.Go(func() { wantDelay(scanLines(1), 3) })
	time.Sleep(2500 * time.Millisecond)
	other.exec("LIMIT GROUP accounts RESET (rate_limit)")
	delayed.Wait()
}

func TestRateLimitDelaysMessages(t *testing.T) { testcluster.Run(t, testRateLimitDelaysMessages) }

func testRateLimitDelaysMessages(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(accountTables + "; CREATE SCHEMA acme; ALTER SCHEMA acme SET (placement = 'hash'); CREATE TABLE acme.item AS SELECT 1 AS id")
	s.exec("LIMIT GROUP accounts WHERE id = 1 SET (rate_limit = 10)")
	s.exec("LIMIT SCHEMA acme SET (rate_limit = 10)")
	for _, c := range []struct {
		kind, tenant string
		limited      bool
	}{
		{"accounts", "1", true}, {"accounts", "2", false}, {"accounts", "", false}, {"accounts", "no key", false},
		{"schema", "acme", true}, {"schema", "public", false}, {"", "1", false},
	} {
		s.exec(fmt.Sprintf("SET ssmr.tenant_group = '%s'; SET ssmr.tenant = '%s'", c.kind, c.tenant))
		for _, transactional := range []bool{true, false} {
			time.Sleep(time.Minute)
			took := s.timeOf(fmt.Sprintf("SELECT pg_logical_emit_message(%t, 'p', 'm') FROM generate_series(1, 50)", transactional))
			if delayed := took > 3*time.Second; delayed != c.limited {
				t.Errorf("50 messages of tenant %q of kind %q have taken %s, want a delay: %t", c.tenant, c.kind, took, c.limited)
			}
		}
	}
	s.want("SELECT rows_written FROM ssmr.groups WHERE key = 'acme'", "101") // the table's row and the messages
}
