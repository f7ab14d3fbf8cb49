package execute_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// tenants is a fixture with eight tenants. Tenant n has the projects 10n+1 to 10n+3, whose column n is 0.
type tenants struct {
	*fixture
	other *fixture // another node, whose writes make this node's hints stale
	// options is nil for statements outside a transaction.
	options *txn.Options
}

// withoutHintLoads keeps background loads from disturbing the tests that count the requests of statements.
func withoutHintLoads(cfg *execute.Config, _ *execute.Dependencies) { cfg.HintLoadBytes = -1 }

// withTenants runs a test outside a transaction and at both isolation levels.
func withTenants(t *testing.T, test func(t *testing.T, f *tenants)) {
	for level, options := range map[string]*txn.Options{"autocommit": nil, "read committed": {Isolation: txn.ReadCommitted}, "serializable": {}} {
		bubble.Run(t, level, func(t *testing.T) {
			f := &tenants{fixture: newFixture(t, withoutHintLoads), options: options}
			x, err := execute.New(execute.Config{HintLoadBytes: -1}, f.w.Dependencies())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(x.Close)
			f.other = &fixture{t: t, w: f.w, x: x, s: f.s}
			with := " WITH ('placement.group' = 'tenant', 'placement.group_name' = 'tenants')"
			f.run("CREATE TABLE project (id int PRIMARY KEY, tenant int NOT NULL, n int NOT NULL DEFAULT 0)" + with)
			f.run("CREATE TABLE note (tenant int, id int, project int REFERENCES project, PRIMARY KEY (tenant, id))" + with)
			f.run("INSERT INTO project SELECT 10 * t + p, t FROM generate_series(1, 8) t, generate_series(1, 3) p")
			test(t, f)
			f.clean()
		})
	}
}

func (f *tenants) begin() *txn.Transaction {
	if f.options == nil {
		return nil
	}
	return f.x.Begin(*f.options)
}

// do runs statements at the fixture's isolation level. It returns the rows of the last one, and the partitions that
// were read, locked or written, once for each request.
func (f *tenants) do(statements ...string) (rows string, requests []object.PartitionID) {
	f.t.Helper()
	var mu sync.Mutex
	f.w.SetHook(func(step string, p object.PartitionID) error {
		mu.Lock()
		defer mu.Unlock()
		if step == "read" || step == "evaluate" || step == "write" {
			requests = append(requests, p)
		}
		return nil
	})
	defer f.w.SetHook(nil)
	tx := f.begin()
	for _, sql := range statements {
		rows = f.must(tx, sql)
	}
	if tx != nil {
		f.commit(tx)
	}
	return rows, requests
}

// local checks a statement's result, and that it uses one partition.
func (f *tenants) local(sql, want string) {
	f.t.Helper()
	rows, requests := f.do(sql)
	if rows != want || len(slices.Compact(slices.Clone(requests))) != 1 {
		f.t.Errorf("%s: %q from partitions %v, want %q from one", sql, rows, requests, want)
	}
}

func (f *tenants) counter(name string) int64 {
	for _, c := range f.x.Counters() {
		if c.Name == name {
			return c.Value
		}
	}
	f.t.Fatalf("there is no counter %s", name)
	return 0
}

func TestLookupByIDIsOneRequest(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		for _, c := range [][2]string{
			{"SELECT tenant FROM project WHERE id = 21", "2"},
			{"SELECT tenant FROM project WHERE id = 21 AND n = 5", ""},
			{"SELECT count(*) FROM project WHERE id = 21", "1"},
			{"SELECT tenant FROM project WHERE id = 31 FOR UPDATE", "3"},
			{"UPDATE project SET n = n + 1 WHERE id = 41 RETURNING n", "1"},
			{"UPDATE project SET n = 9 WHERE id = 41 AND n = 5 RETURNING n", ""},
			{"DELETE FROM project WHERE id = 41 AND n = 5 RETURNING n", ""},
			{"SELECT tenant FROM project WHERE id = 31 AND n = 5 FOR UPDATE", ""},
		} {
			if rows, requests := f.do(c[0]); rows != c[1] || len(requests) != 1 {
				t.Errorf("%s: %q from partitions %v, want %q from one request", c[0], rows, requests, c[1])
			}
		}
		if hits := f.counter("group_hint_hits"); hits != 8 {
			t.Errorf("%d hits, want 8", hits)
		}
	})
}

func TestLookupsStayInThePlacementGroup(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		for tenant := 1; tenant <= 8; tenant++ {
			ids := fmt.Sprintf("(%d1, %[1]d2, %[1]d3)", tenant)
			f.local("SELECT count(*) FROM project WHERE id IN "+ids, "3")
			f.local("SELECT n FROM project WHERE id IN "+ids+" ORDER BY id DESC FOR UPDATE", "0 0 0")
			f.local("UPDATE project SET n = 1 WHERE id IN "+ids+" RETURNING n", "1 1 1")
			f.local(fmt.Sprintf("INSERT INTO note VALUES (%d, 1, %[1]d2)", tenant), "")
			f.local(fmt.Sprintf("SELECT a.n + b.n FROM project a JOIN project b ON b.id = a.id + 1 WHERE a.id = %d1", tenant), "2")
		}
		if misses := f.counter("group_hint_misses"); misses != 0 {
			t.Errorf("%d keys were looked up in the index", misses)
		}
	})
}

// TestHintsAreLearned checks that a node without hints reads the index once, and then tries the transaction's current
// placement group for other keys.
func TestHintsAreLearned(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		f.fixture = f.other
		f.do("SELECT n FROM project WHERE id = 21", "UPDATE project SET n = 1 WHERE id = 22")
		f.do("SELECT n FROM project WHERE id = 21", "SELECT n FROM project WHERE id = 22")
		want := int64(1)
		if f.options == nil {
			want = 2
		}
		if misses := f.counter("group_hint_misses"); misses != want {
			t.Errorf("%d keys were looked up in the index, want %d", misses, want)
		}
		if rows, _ := f.do("SELECT n FROM project WHERE id = 21", "SELECT tenant FROM project WHERE id = 51"); rows != "5" {
			t.Errorf("a row outside the current placement group: %q", rows)
		}
	})
}

// TestHintsOfSmallTableAreLoaded checks that one miss gives a node the hints of a whole table, unless it is too large.
func TestHintsOfSmallTableAreLoaded(t *testing.T) {
	for limit, wantMisses := range map[int64]int64{1 << 20: 1, 1000: 8} {
		withTenants(t, func(t *testing.T, f *tenants) {
			x, err := execute.New(execute.Config{HintLoadBytes: limit}, f.w.Dependencies())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(x.Close)
			f.fixture = &fixture{t: t, w: f.w, x: x, s: f.s}
			for tenant := 1; tenant <= 8; tenant++ {
				tx := f.begin()
				if f.want(tx, fmt.Sprintf("SELECT tenant FROM project WHERE id = %d1", tenant), fmt.Sprint(tenant)); tx != nil {
					f.commit(tx)
				}
				f.x.AwaitBackground()
			}
			if misses := f.counter("group_hint_misses"); misses != wantMisses {
				t.Errorf("with a limit of %d bytes, %d keys were looked up in the index, want %d", limit, misses, wantMisses)
			}
		})
	}
}

// TestStaleHints runs each statement with a hint that another node has just invalidated.
func TestStaleHints(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		statements := []struct{ sql, moved, deleted string }{
			{"SELECT tenant FROM project WHERE id = 21", "7", ""},
			{"SELECT count(*) FROM project WHERE id = 21", "1", "0"},
			{"SELECT tenant FROM project WHERE id IN (21, 22) ORDER BY id", "7 2", "2"},
			{"SELECT tenant FROM project WHERE id = 21 FOR UPDATE", "7", ""},
			{"SELECT tenant FROM project WHERE id = 21 FOR UPDATE SKIP LOCKED", "7", ""},
			{"SELECT tenant FROM project WHERE id IN (21, 22) ORDER BY id LIMIT 1 FOR UPDATE", "7", "2"},
			{"SELECT count(*) FROM (SELECT 1 FROM project WHERE id IN (21, 22) FOR SHARE) s", "2", "1"},
			{"SELECT b.tenant FROM project a JOIN project b ON b.id = a.id - 1 WHERE a.id = 22", "7", ""},
			{"SELECT (SELECT tenant FROM project WHERE id = 21) FROM project WHERE id = 22", "7", "NULL"},
			{"UPDATE project SET n = n + 1 WHERE id = 21 RETURNING n", "1", ""},
			{"UPDATE project SET n = n + 1 WHERE id IN (21, 22) RETURNING n", "1 1", "1"},
			{"UPDATE project SET tenant = tenant + 1 WHERE id = 21 RETURNING tenant", "8", ""},
			{"UPDATE project SET n = (SELECT tenant FROM project WHERE id = 22) WHERE id = 21 RETURNING n", "2", ""},
			{"UPDATE project a SET n = b.tenant FROM project b WHERE a.id = 22 AND b.id = 21 RETURNING a.n", "7", ""},
			{"DELETE FROM project WHERE id = 21 RETURNING tenant", "7", ""},
		}
		for _, s := range statements {
			for change, want := range map[string]string{"UPDATE project SET tenant = 7 WHERE id = 21": s.moved, "DELETE FROM project WHERE id = 21": s.deleted} {
				f.must(nil, "DELETE FROM project WHERE id IN (21, 22)")
				f.must(nil, "INSERT INTO project VALUES (21, 2), (22, 2)")
				f.other.must(nil, change)
				if rows, _ := f.do(s.sql); rows != want {
					t.Errorf("after %s: %s: %q, want %q", change, s.sql, rows, want)
				}
			}
		}
		f.checked("project")
	})
}

func TestForeignKeyCheckWithStaleHint(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		f.other.must(nil, "UPDATE project SET tenant = 7 WHERE id = 21")
		f.other.must(nil, "DELETE FROM project WHERE id = 22")
		f.do("INSERT INTO note VALUES (2, 1, 21)")
		tx := f.begin()
		if f.fails(tx, "INSERT INTO note VALUES (2, 2, 22)", "23503"); tx != nil {
			tx.Rollback()
		}
	})
}

// TestParentRowLockBlocksWriters checks that a foreign key check, which does not lock the parent's index entry, still
// excludes every statement that removes the parent's key.
func TestParentRowLockBlocksWriters(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		if f.options == nil {
			return
		}
		tx := f.begin()
		f.must(tx, "INSERT INTO note VALUES (2, 1, 21)")
		f.other.s.LockTimeout = 20 * time.Millisecond
		for _, sql := range []string{
			"DELETE FROM project WHERE id = 21",
			"DELETE FROM project WHERE tenant = 2",
			"UPDATE project SET id = 29 WHERE id = 21",
			"UPDATE project SET tenant = 7 WHERE id = 21",
			"INSERT INTO project VALUES (21, 2) ON CONFLICT (id) DO UPDATE SET id = 29",
		} {
			f.other.fails(nil, sql, "55P03")
		}
		f.commit(tx)
	})
}

// TestUnchangedGroupDoesNotBlockForeignKeyChecks runs the UPDATE with which an ORM saves all columns of a parent.
func TestUnchangedGroupDoesNotBlockForeignKeyChecks(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		tx := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		f.must(tx, "INSERT INTO note VALUES (2, 1, 21)")
		f.s.LockTimeout = 10 * time.Second // a wait would never end
		f.do("UPDATE project SET tenant = 2, n = 1 WHERE id = 21")
		f.commit(tx)
	})
}

// TestSkipLockedDoesNotWaitForIndexEntry skips a row that another transaction has deleted, with and without a hint.
func TestSkipLockedDoesNotWaitForIndexEntry(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		tx := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		f.must(tx, "DELETE FROM project WHERE id = 21")
		for _, f.fixture = range []*fixture{f.fixture, f.other} {
			f.s.LockTimeout = 10 * time.Second // a wait would never end
			if rows, _ := f.do("SELECT 1 FROM project WHERE id = 31", "SELECT id FROM project WHERE id IN (21, 22) FOR UPDATE SKIP LOCKED"); rows != "22" {
				t.Errorf("got %q", rows)
			}
		}
		tx.Rollback()
	})
}

// TestWriteDuringChangeOfGroup moves a row to another placement group just before a READ COMMITTED statement locks it.
func TestWriteDuringChangeOfGroup(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		if f.options == nil || f.options.Isolation == txn.Serializable {
			return
		}
		for _, sql := range []string{
			"UPDATE project SET n = 1 WHERE id = 21 RETURNING id",
			"UPDATE project SET n = (SELECT count(*) FROM project) WHERE id = 21 RETURNING id",
			"UPDATE project SET n = 1 WHERE id IN (SELECT id - 1 FROM project WHERE id = 22) RETURNING id",
			"UPDATE project a SET n = b.n FROM project b WHERE a.id = 21 AND b.id = 22 RETURNING a.id",
			"SELECT id FROM project WHERE id = 21 AND EXISTS (SELECT FROM project) FOR UPDATE",
		} {
			var moved atomic.Bool
			f.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "lock" && !moved.Swap(true) {
					f.other.must(nil, "UPDATE project SET tenant = tenant % 8 + 1 WHERE id = 21")
				}
				return nil
			})
			tx := f.begin()
			f.want(tx, sql, "21")
			f.w.SetHook(nil)
			f.commit(tx)
		}
	})
}

// TestLargeResultIsStreamed checks that an attempt does not compute a large result before the first row.
func TestLargeResultIsStreamed(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		if f.options != nil {
			return
		}
		f.s.WorkMem = 256 << 10
		e, err := f.start(t.Context(), "SELECT generate_series(1, 1000000000), (SELECT n FROM project WHERE id = 22) FROM project WHERE id = 21")
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		if row, ok, err := e.Next(t.Context()); !ok || row[0].Int() != 1 {
			t.Errorf("first row: %v, %v", row, err)
		}
	})
}

// TestLookupSeesOwnWritesAndRollbacks checks hints that the transaction itself makes stale.
func TestLookupSeesOwnWritesAndRollbacks(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		if f.options == nil {
			return
		}
		tx := f.begin()
		f.must(tx, "UPDATE project SET tenant = 7 WHERE id = 21")
		f.want(tx, "SELECT tenant FROM project WHERE id = 21", "7")
		f.want(nil, "SELECT tenant FROM project WHERE id = 21", "2") // restores the old hint
		f.want(tx, "UPDATE project SET n = 1 WHERE id = 21 RETURNING tenant", "7")
		tx.Rollback()
		f.want(nil, "SELECT tenant, n FROM project WHERE id = 21", "2,0")
	})
}

func TestLookupInSnapshotIgnoresNewerHint(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		tx := f.x.Begin(txn.Options{ReadOnly: true})
		f.want(tx, "SELECT count(*) FROM project", "24")
		f.must(nil, "UPDATE project SET tenant = 7 WHERE id = 21")
		f.must(nil, "INSERT INTO project VALUES (99, 1)")
		f.want(tx, "SELECT tenant FROM project WHERE id IN (21, 99)", "2")
		f.commit(tx)
	})
}

// TestLookupDuringChangeOfGroup moves a row to another placement group before each read of a statement in turn. The
// row exists at all times, so the statement must find it once.
func TestLookupDuringChangeOfGroup(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		for _, sql := range []string{"SELECT count(*) FROM project WHERE id = 21", "SELECT count(*) - 1 FROM project WHERE id IN (21, 22)"} {
			for nth := int64(1); nth <= 4; nth++ {
				const change = "UPDATE project SET tenant = tenant % 8 + 1 WHERE id = 21"
				f.other.must(nil, change)
				f.other.beforeRead(nth, change)
				tx := f.begin()
				rows, _, err := f.in(tx, sql)
				if f.w.SetHook(nil); tx != nil {
					tx.Rollback()
				}
				if mayConflict := tx != nil && f.options.Isolation == txn.Serializable; strings.Join(rows, " ") != "1" && (!mayConflict || code(err) != "40001") {
					t.Errorf("%s, with a change before read %d: %q, %v", sql, nth, rows, err)
				}
			}
		}
	})
}

func TestHintsAfterRegrouping(t *testing.T) {
	withTenants(t, func(t *testing.T, f *tenants) {
		f.do("UPDATE project SET n = 4 WHERE id = 21")
		f.other.must(nil, "ALTER TABLE project SET ('placement.group' = 'n', 'placement.group_name' = 'counts')")
		if rows, _ := f.do("SELECT tenant, n FROM project WHERE id = 21"); rows != "2,4" {
			t.Errorf("after regrouping: %q", rows)
		}
	})
}
