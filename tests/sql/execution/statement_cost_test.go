package execution

import (
	"math"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// cost counts the work of the whole process, including the client's allocations.
type cost struct{ commands, logEntries, allocations uint64 }

// costOf returns the cost of a function on a node with one Raft group.
func (s session) costOf(f func()) (c cost) {
	var start, end runtime.MemStats
	before := testcluster.Server(s.node).Partitions()
	runtime.ReadMemStats(&start)
	f()
	runtime.ReadMemStats(&end)
	after := testcluster.Server(s.node).Partitions()
	for i := range after {
		c.commands += after[i].Commands - before[i].Commands
	}
	c.logEntries, c.allocations = after[0].Applied-before[0].Applied, end.Mallocs-start.Mallocs
	return c
}

// TestStatementCosts keeps new features from adding to the cost of basic prepared statements. The limits on
// allocations are about a tenth above the measured numbers, which -v prints. They include sampling for the placement
// advice. The test must not run in parallel with others.
func TestStatementCosts(t *testing.T) { testcluster.Run(t, testStatementCosts) }

func testStatementCosts(t *testing.T) {
	s := startNode(t)
	s.exec(`CREATE TABLE account (id int PRIMARY KEY, email text UNIQUE, balance int NOT NULL);
		CREATE TABLE item (id int PRIMARY KEY, account int REFERENCES account, title text); CREATE INDEX ON item (account);
		CREATE TABLE event (id int PRIMARY KEY, n int);
		CREATE FUNCTION deposit(a int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE old int; BEGIN
			SELECT balance INTO old FROM account WHERE id = a FOR UPDATE;
			UPDATE account SET balance = old + 1 WHERE id = a;
			RETURN old; END $$`)
	s.exec(`INSERT INTO account SELECT g, g, 0 FROM generate_series(1, 500) g;
		INSERT INTO item SELECT g, g % 500 + 1, 'title' FROM generate_series(1, 2000) g`)
	s.exec("ANALYZE")
	for _, c := range []struct {
		script string
		limit  cost
	}{
		{"SELECT $1::int", cost{0, 0, 30}},
		{"SELECT * FROM account WHERE id = $1", cost{1, 0, 63}},
		{"SELECT * FROM account WHERE email = $1", cost{2, 0, 95}},
		{"SELECT * FROM item WHERE account = $1", cost{1, 0, 152}},
		{"SELECT * FROM item WHERE id > $1 ORDER BY id LIMIT 10", cost{1, 0, 107}},
		{"SELECT email, title FROM item i JOIN account a ON a.id = i.account WHERE i.id = $1", cost{2, 0, 129}},
		{"SELECT count(*) FROM account a JOIN item i ON i.account = a.id WHERE a.id BETWEEN $1 AND $1 + 2", cost{2, 0, 228}},
		{"INSERT INTO event VALUES ($1, 0)", cost{1, 1, 112}},
		{"INSERT INTO event VALUES ($1, 0) ON CONFLICT (id) DO UPDATE SET n = event.n + 1", cost{1, 1, 124}},
		{"UPDATE event SET n = n + 1 WHERE id = $1", cost{1, 1, 116}},
		{"DELETE FROM event WHERE id = $1", cost{1, 1, 104}},
		{"INSERT INTO item VALUES ($1 + 2000, $1, 'title') RETURNING id", cost{3, 1, 370}},
		{"BEGIN; UPDATE account SET balance = balance + 1 WHERE id = $1; INSERT INTO event VALUES ($1, 1); COMMIT", cost{3, 1, 302}},
		{"SELECT deposit($1)", cost{3, 1, 300}},
	} {
		got := s.costOfScript(c.script)
		t.Logf("%s: %+v", c.script, got)
		if testing.Short() {
			got.allocations = 0 // the race detector changes them
		}
		if got.commands != c.limit.commands || got.logEntries != c.limit.logEntries || got.allocations > c.limit.allocations {
			t.Errorf("%s costs %+v, want %+v or fewer allocations", c.script, got, c.limit)
		}
	}
}

// costOfScript prepares the statements of a script, and executes them with $1 from 1 to 40. It returns the minimum
// of each count, because background work can only add to an execution.
func (s session) costOfScript(script string) cost {
	statements := strings.Split(script, ";")
	params := make([]int, len(statements))
	s.exec("DEALLOCATE ALL")
	for i, sql := range statements {
		d, err := s.conn.Prepare(s.Context(), strconv.Itoa(i), sql, nil)
		if err != nil {
			s.Fatalf("%s: %v", sql, err)
		}
		params[i] = len(d.ParamOIDs)
	}
	lowest := cost{math.MaxUint64, math.MaxUint64, math.MaxUint64}
	for key := 1; key <= 40; key++ {
		values := [][]byte{[]byte(strconv.Itoa(key))}
		c := s.costOf(func() {
			for i, sql := range statements {
				if _, err := s.conn.ExecPrepared(s.Context(), strconv.Itoa(i), values[:params[i]], nil, nil).Close(); err != nil {
					s.Fatalf("%s: %v", sql, err)
				}
			}
		})
		lowest = cost{min(lowest.commands, c.commands), min(lowest.logEntries, c.logEntries), min(lowest.allocations, c.allocations)}
	}
	return lowest
}
