package execute_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// stepped injects an event into the code under test. It calls act before step k and later before step k+6, where a
// step is a call of the cluster's hook. If locks are held at step k, it increments k, because the event might block
// forever. reached records whether act was called.
type stepped struct {
	b       *bank
	mu      sync.Mutex // guards the fields below; hooks run on several goroutines
	k, n    int
	acting  bool
	act     func()
	later   func()
	reached bool
}

func (s *stepped) start() {
	s.b.w.SetHook(func(string, object.PartitionID) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.acting {
			return nil
		}
		n := s.n
		s.n++
		if n != s.k && n != s.k+6 {
			return nil
		}
		s.acting = true
		s.mu.Unlock()
		postponed := false
		switch {
		case n == s.k && s.b.w.Locks() > 0:
			postponed = true
		case n == s.k:
			s.reached = true
			s.act()
		default:
			s.finish()
		}
		s.mu.Lock()
		if s.acting = false; postponed {
			s.k++
		}
		return nil
	})
}

func (s *stepped) finish() {
	if s.later != nil && s.reached {
		s.later()
		s.later = nil
	}
}

func (s *stepped) stop() {
	s.finish()
	s.b.w.SetHook(nil)
}

func (b *bank) away(n int64) object.PartitionID {
	if at := b.w.Where(b.id(n)); len(at) > 0 {
		return at[0]%3 + 1
	}
	return 1
}

func (b *bank) move(n int64) {
	b.w.Depart(b.id(n), b.away(n))
	b.w.Arrive(b.id(n))
}

// event is a concurrent action that is injected between two steps of a statement.
type event struct {
	name  string
	act   func(b *bank)
	later func(b *bank)
	// fails is true if the event may make a transaction fail with 40001. moves is true if it may do so only to a
	// transaction that has read key ranges.
	fails, moves bool
}

var events = []event{
	{name: "nothing", act: func(*bank) {}},
	{name: "move", moves: true, act: func(b *bank) { b.move(1) }},
	{name: "slow move", moves: true, act: func(b *bank) { b.w.Depart(b.id(1), b.away(1)) }, later: func(b *bank) { b.w.Arrive(b.id(1)) }},
	{name: "two moves", moves: true, act: func(b *bank) { b.move(1); b.move(2); b.move(1) }, later: func(b *bank) { b.move(2) }},
	{name: "cache entry is evicted", act: func(b *bank) { b.w.SetCached(b.id(1), object.Location{}) }},
	{name: "cache is stale", moves: true, act: func(b *bank) {
		b.move(1)
		old := b.w.Directory(b.id(1))
		b.move(1)
		b.w.SetCached(b.id(1), old)
	}},
	{name: "transfer", act: func(b *bank) { b.transfer(2, 3) }, fails: true},
	{name: "transfer and move", act: func(b *bank) { b.transfer(2, 3); b.move(2) }, fails: true},
	{name: "schema change", act: func(b *bank) { b.changeTable("a") }, fails: true},
	{name: "descriptor missing", act: func(b *bank) {
		for p := range 3 {
			b.w.ForgetDescriptor(object.PartitionID(p+1), b.id(1).Table())
		}
	}},
	{name: "given up", act: func(b *bank) { b.releaseLocations(70, 80, 81, 82, 83) }},
	{name: "released twice", act: func(b *bank) { b.releaseLocations(80, 81) }, later: func(b *bank) { b.releaseLocations(80, 81) }},
	{name: "another object", act: func(b *bank) { b.do("INSERT INTO a VALUES (60, 0)"); b.do("DELETE FROM a WHERE id = 60") }},
}

// releaseLocations makes the oracle and the directory cache forget the locations of the given accounts, which must not exist.
func (b *bank) releaseLocations(ids ...int64) {
	for _, n := range ids {
		b.w.Release([]object.ID{b.id(n)})
		b.w.SetCached(b.id(n), object.Location{})
	}
	b.w.Sweep()
}

// do runs an autocommit statement. Unlike must, it is safe to call from any goroutine.
func (b *bank) do(sql string) {
	if _, _, err := b.in(nil, sql); err != nil {
		b.t.Errorf("%s: %v", sql, err)
	}
}

func (b *bank) transfer(from, to int) {
	b.do(fmt.Sprintf("UPDATE a SET n = n + CASE WHEN id = %d THEN -10 ELSE 10 END WHERE id IN (%d, %d)", from, from, to))
}

// sweep calls run and then check for every combination of an event and a step at which the event is injected.
func sweep(t *testing.T, run func(b *bank) error, check func(t *testing.T, b *bank, e event, k int, err error)) {
	for i, placement := range placements {
		for j, e := range events {
			if effort.Pick(j%len(placements) != i, false) { // in a quick run, each event gets one placement
				continue
			}
			bubble.Run(t, placement+"/"+e.name, func(t *testing.T) {
				b := newBank(t, placement)
				for k := 0; ; k++ {
					b.reset()
					s := &stepped{b: b, k: k, act: func() { e.act(b) }}
					if e.later != nil {
						s.later = func() { e.later(b) }
					}
					s.start()
					err := run(b)
					s.stop()
					if k = s.k; !s.reached {
						return
					}
					check(t, b, e, k, err)
					for n := range int64(accounts) {
						if at := b.w.Where(b.id(n + 1)); len(at) > 1 {
							t.Errorf("account %d is in %v", n+1, at)
						}
					}
					b.clean()
					if t.Failed() {
						t.Fatalf("at step %d", k)
					}
				}
			})
		}
	}
}

func sum(t *testing.T, b *bank) {
	t.Helper()
	if got := b.must(nil, "SELECT sum(n) FROM a"); got != "600" {
		t.Errorf("the sum is %s", got)
	}
}

// TestReadRaces injects events into multi-partition reads. Each read must see one consistent state.
func TestReadRaces(t *testing.T) {
	for _, sql := range []string{
		"SELECT sum(n) FROM a",
		"SELECT sum(n) FROM a WHERE id IN (1, 2, 3, 4, 5, 6)",
		"SELECT sum(n) FROM a WHERE id IN (1, 2, 3, 4, 5, 6, 60)",
	} {
		var got string
		sweep(t, func(b *bank) error { got = b.must(nil, sql); return nil }, func(t *testing.T, b *bank, e event, k int, _ error) {
			if got != "600" {
				t.Errorf("%s: %s", sql, got)
			}
		})
	}
}

// TestWriteRaces injects events into multi-partition writes. Each write must be atomic, and must not return an
// error that an internal retry could have avoided.
func TestWriteRaces(t *testing.T) {
	for _, sql := range []string{
		"UPDATE a SET n = n + CASE WHEN id < 3 THEN 5 ELSE -5 END WHERE id IN (1, 2, 3, 4)",
		"UPDATE a SET n = n + CASE WHEN id < 3 THEN 5 ELSE -5 END WHERE id < 5",
		"INSERT INTO a VALUES (1, 1), (2, 1), (3, 1), (4, 1) ON CONFLICT (id) DO UPDATE SET n = a.n + CASE WHEN a.id < 3 THEN 5 ELSE -5 END",
		"INSERT INTO a VALUES (70, 5), (71, -5), (72, 5), (73, -5)",
		"UPDATE a SET n = n + CASE WHEN id < 3 THEN 5 ELSE -5 END WHERE id IN (1, 2, 3, 4, 90)",
	} {
		sweep(t, func(b *bank) error {
			_, tag, err := b.in(nil, sql)
			if err == nil && !strings.HasSuffix(tag, " 4") {
				err = errors.New(tag)
			}
			return err
		}, func(t *testing.T, b *bank, e event, k int, err error) {
			if err != nil {
				t.Errorf("%s: %v", sql, err)
			}
			sum(t, b)
		})
	}
}

// TestDeleteRaces injects events into a DELETE, which must still remove all matching rows.
func TestDeleteRaces(t *testing.T) {
	for _, sql := range []string{"DELETE FROM a WHERE id IN (1, 4, 5, 6)", "DELETE FROM a WHERE id = 1 OR id > 3"} {
		sweep(t, func(b *bank) error { _, _, err := b.in(nil, sql); return err }, func(t *testing.T, b *bank, e event, k int, err error) {
			if got := b.must(nil, "SELECT count(*), sum(n) FROM a"); err != nil || got != "2,200" {
				t.Errorf("%s: %s, %v", sql, got, err)
			}
		})
	}
}

// TestTransactionRaces injects events into transactions. Each transaction must either commit, or fail with 40001
// because of a real conflict and leave no effects. In the scripts, "->" introduces a statement's expected result,
// which includes the transaction's own writes.
func TestTransactionRaces(t *testing.T) {
	for i, script := range []string{
		"SELECT n FROM a WHERE id = 1; SELECT n FROM a WHERE id = 2; UPDATE a SET n = n - 7 WHERE id = 1; UPDATE a SET n = n + 7 WHERE id = 2",
		"SELECT sum(n) FROM a -> 600; UPDATE a SET n = n + CASE WHEN id < 3 THEN 7 ELSE -7 END WHERE id IN (1, 2, 3, 4); SELECT sum(n) FROM a -> 600",
		"UPDATE a SET n = n + CASE WHEN id < 3 THEN 7 ELSE -7 END WHERE id < 5; SELECT sum(n) FROM a WHERE id IN (1, 2, 3, 4, 5, 6) -> 600",
		"SELECT n FROM a WHERE id IN (1, 2); DELETE FROM a WHERE id = 1; INSERT INTO a VALUES (1, 93), (80, 7); SELECT n FROM a WHERE id = 80 -> 7",
		"SELECT n FROM a WHERE id = 81 -> ; INSERT INTO a VALUES (80, 7) ON CONFLICT (id) DO UPDATE SET n = a.n + 1; SELECT n FROM a WHERE id = 80 -> 7; UPDATE a SET n = 93 WHERE id = 1",
		"SELECT n FROM a WHERE id = 81 -> ; INSERT INTO a VALUES (80, 7), (82, -7); SELECT sum(n) FROM a WHERE id IN (80, 81, 82) -> 0; SELECT count(*) FROM a WHERE id > 79 -> 2; SELECT n FROM a WHERE id = 81 -> ",
		"SELECT n FROM a WHERE id = 81; INSERT INTO a SELECT id + 80, n - 100 FROM a WHERE id < 4; SELECT sum(n) FROM a -> 600",
		"SELECT n FROM a WHERE id = 1 FOR UPDATE; UPDATE a SET n = n - 7 WHERE id = 1; UPDATE a SET n = n + 7 WHERE id = 2",
		"SELECT n FROM a WHERE id < 3 FOR UPDATE; UPDATE a SET n = n + CASE WHEN id = 1 THEN 7 ELSE -7 END WHERE id < 3",
	} {
		if testing.Short() && i%4 != 0 {
			continue
		}
		sweep(t, func(b *bank) error {
			tx := b.x.Begin(txn.Options{})
			defer tx.Rollback()
			for _, step := range strings.Split(script, "; ") {
				sql, want, reported := strings.Cut(step, " -> ")
				if got, _, err := b.in(tx, sql); err != nil {
					return err
				} else if reported && strings.Join(got, " ") != want {
					return fmt.Errorf("%s: %v", sql, got)
				}
			}
			return tx.Commit(context.Background())
		}, func(t *testing.T, b *bank, e event, k int, err error) {
			sum(t, b)
			changed := strings.Contains(b.must(nil, "SELECT id, n FROM a WHERE id > 79 OR n % 10 <> 0"), ",")
			ranges := strings.Contains(script, "FROM a ->") || strings.Contains(script, "<") || strings.Contains(script, "id > ")
			inserts := strings.Contains(script, "id + 80")
			switch {
			case err == nil:
				if !changed && !inserts {
					t.Errorf("%s: the transaction committed, but its writes are missing", script)
				}
			case code(err) != pgerror.SerializationFailure || !e.fails && !(e.moves && ranges):
				t.Errorf("%s: %v", script, err)
			case changed:
				t.Errorf("%s: the transaction failed with %v, but its writes are visible", script, err)
			}
		})
	}
}

// TestUnknownOutcome checks the errors returned when the response to a COMMIT or to an autocommit statement is
// lost.
func TestUnknownOutcome(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		lost := errors.New("the connection broke")
		for _, c := range []struct {
			step string
			err  error
			want string
		}{
			{"transacted", lost, pgerror.StatementCompletionUnknown},
			{"transact", pgerror.New(pgerror.SerializationFailure, "no leader"), pgerror.SerializationFailure},
		} {
			hook := func(step string, _ object.PartitionID) error {
				if step == c.step {
					return c.err
				}
				return nil
			}
			tx := b.x.Begin(txn.Options{})
			b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
			b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 2")
			b.w.SetHook(hook)
			b.commitFails(tx, c.want)
			b.fails(nil, "UPDATE a SET n = n + 1 WHERE id IN (3, 4, 5)", c.want)
			b.w.SetHook(nil)
		}
		b.want(nil, "SELECT sum(n) FROM a", "605") // no write was applied twice
	})
}

// TestFailedStatementHasNoPartialEffect checks that a statement that fails in one partition has no effect in the others.
func TestFailedStatementHasNoPartialEffect(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for sql, want := range map[string]string{
			"UPDATE a SET n = 1 / (id - 4)":                             pgerror.DivisionByZero,
			"UPDATE a SET n = 1 / (id - 4) WHERE id IN (1, 2, 3, 4, 5)": pgerror.DivisionByZero,
			"INSERT INTO a VALUES (90, 1), (91, 1), (92, 1), (4, 1)":    pgerror.UniqueViolation,
		} {
			for _, own := range []bool{true, false} {
				var tx *txn.Transaction
				if !own {
					tx = b.x.Begin(txn.Options{})
				}
				b.fails(tx, sql, want)
				if tx != nil {
					b.want(tx, "SELECT count(*), sum(n) FROM a", "6,600")
					tx.Rollback()
				}
				b.want(nil, "SELECT count(*), sum(n) FROM a", "6,600")
			}
		}
	})
}

// TestLocationsAreReleasedAfterCommit checks that the locations of deleted rows are released after the commit, and not before.
func TestLocationsAreReleasedAfterCommit(t *testing.T) {
	bubble.Test(t, testLocationsAreReleasedAfterCommit)
}

func testLocationsAreReleasedAfterCommit(t *testing.T) {
	b := newBank(t, "chosen")
	tx := b.x.Begin(txn.Options{})
	b.must(tx, "DELETE FROM a WHERE id IN (1, 2)")
	b.must(tx, "INSERT INTO a VALUES (2, 2)")
	b.must(tx, "SELECT n FROM a WHERE id = 70") // COMMIT assigns a temporary location to validate the absence
	if n := b.w.Sweep(); n != 0 {
		t.Errorf("%d ids were released before the commit", n)
	}
	b.commit(tx)
	if n := b.w.Sweep(); n != 2 {
		t.Errorf("%d ids were released, want those of 1 and 70", n)
	}
	b.want(nil, "SELECT id, n FROM a WHERE id IN (1, 2, 70)", "2,2")
}

// TestSchemaChange checks that DDL waits for a transaction that has read the table, and that the transaction can
// continue.
func TestSchemaChange(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		b.run("CREATE TABLE b (id int PRIMARY KEY, n int)")
		for _, change := range []string{"ALTER TABLE a ADD COLUMN x int", "TRUNCATE a"} {
			for _, then := range []string{"SELECT n FROM a WHERE id = 2", "UPDATE a SET n = n + 1 WHERE id IN (1, 2)"} {
				tx := b.x.Begin(txn.Options{})
				b.must(tx, "SELECT n FROM a WHERE id IN (1, 2)")
				b.must(tx, "INSERT INTO b VALUES (1, 1)")
				changed := make(chan error, 1)
				go func() {
					_, _, err := b.in(nil, change)
					changed <- err
				}()
				b.must(tx, then)
				if len(changed) > 0 {
					t.Errorf("%s did not wait", change)
				}
				b.commit(tx)
				if err := <-changed; err != nil {
					t.Errorf("%s: %v", change, err)
				}
				b.must(nil, "DELETE FROM b")
				b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 1) ON CONFLICT DO NOTHING")
				b.run("ALTER TABLE a DROP COLUMN IF EXISTS x")
			}
		}
		// A transaction that has not used the table yet is unaffected.
		tx := b.x.Begin(txn.Options{})
		b.must(tx, "SELECT 1")
		b.must(nil, "ALTER TABLE a ADD COLUMN x int")
		b.must(tx, "UPDATE a SET x = 5 WHERE id = 1")
		b.commit(tx)
		b.want(nil, "SELECT x FROM a WHERE id = 1", "5")
	})
}

// TestSchemaChangeWaits checks that DDL waits for transactions that hold row locks in the table, and that they can
// continue and commit.
func TestSchemaChangeWaits(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		for _, change := range []string{"ALTER TABLE a ADD COLUMN x int", "CREATE INDEX i ON a (n)", "CREATE UNIQUE INDEX u ON a (id, n)", "TRUNCATE a", "DROP TABLE a"} {
			b.must(nil, "INSERT INTO a VALUES (1, 1), (2, 1) ON CONFLICT DO NOTHING")
			tx := b.x.Begin(txn.Options{})
			b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 1")
			changed := make(chan error, 1)
			go func() {
				_, _, err := b.in(nil, change)
				changed <- err
			}()
			b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 2")
			if len(changed) > 0 {
				t.Errorf("%s did not wait", change)
			}
			b.commit(tx)
			if err := <-changed; err != nil {
				t.Errorf("%s: %v", change, err)
			}
			b.run("ALTER TABLE IF EXISTS a DROP COLUMN IF EXISTS x")
			b.run("DROP INDEX IF EXISTS i")
			b.run("DROP INDEX IF EXISTS u")
		}
	})
}
