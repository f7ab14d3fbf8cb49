package execute_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// withSpillingQueues runs a test in which the queues of statements keep almost nothing in memory.
func withSpillingQueues(t *testing.T, test func(f *triggerFixture, disk *spill.Store)) {
	forEachIsolation(t, func(f *triggerFixture) {
		disk, err := spill.Open(spill.Config{Dir: f.t.TempDir(), Bytes: 1 << 30})
		if err != nil {
			f.t.Fatal(err)
		}
		f.s.WorkMem, f.s.Disk = 300, disk.Account()
		if test(f, disk); disk.Used() != 0 {
			f.t.Errorf("%d bytes are left on disk", disk.Used())
		}
	})
}

// checkBatches runs a statement once for each given value of its placeholder, as the batches of one statement. want is the
// SQLSTATE, or empty.
func (f *triggerFixture) checkBatches(want, sql string, values ...int) {
	f.t.Helper()
	var plans []*plan.Plan
	for _, v := range values {
		plans = append(plans, f.plan(fmt.Sprintf(sql, v)))
	}
	f.begin()
	defer func() { f.tx.Rollback(); f.tx = nil }()
	err := f.x.WriteAsBatches(f.t.Context(), &f.s, f.tx, plans)
	if code(err) != want || want == "" && err != nil {
		f.t.Errorf("%s: got %v, want %q", sql, err, want)
	} else if err == nil {
		f.must(f.tx.Commit(f.t.Context()))
	}
}

func (f *triggerFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func TestForeignKeysAcrossBatches(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, _ *spill.Store) {
		f.ddl("CREATE TABLE tree (id int PRIMARY KEY, up int REFERENCES tree ON DELETE CASCADE)",
			"CREATE TABLE leaf (id int PRIMARY KEY, tree int REFERENCES tree)")
		const insert = "INSERT INTO tree SELECT id, nullif(id / 2, 0) FROM t WHERE id / 70 = %d"
		f.checkBatches("23503", insert, 2, 0)
		f.checkBatches("", insert, 2, 1, 0)
		f.ddl("INSERT INTO leaf VALUES (1, 200)")
		f.checkBatches("23503", "DELETE FROM tree WHERE id = %d", 2, 3)
		f.ddl("DELETE FROM leaf")
		f.checkBatches("", "DELETE FROM tree WHERE id = %d", 2, 3)
		f.check("SELECT id FROM tree", "1", "SELECT 1")
	})
}

func TestUniqueKeysAcrossBatches(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, _ *spill.Store) {
		const shift = "UPDATE k SET u = u + 1 WHERE id / 70 = %d"
		for _, timing := range []string{"DEFERRABLE", ""} {
			f.ddl("DROP TABLE IF EXISTS k", "CREATE TABLE k (id int PRIMARY KEY, u int UNIQUE "+timing+")", "INSERT INTO k SELECT id, id FROM t")
			f.checkBatches("23505", shift, 0, 1)
			f.checkBatches("", shift, 0, 1, 2)
			f.check("SELECT id FROM k WHERE u IN (1, 2, 70, 201) ORDER BY id", "1", "69", "200", "SELECT 3")
		}
		// A cascade must not merge the children of two parents.
		f.ddl("CREATE TABLE c (id int PRIMARY KEY, u int REFERENCES k (u) ON UPDATE CASCADE)", "INSERT INTO c SELECT * FROM k")
		f.checkBatches("23505", shift, 0, 1, 2)
		f.checkBatches("", shift, 2, 1, 0)
		f.check("SELECT count(*) FROM c WHERE u = id + 2", "200", "SELECT 1")
	})
}

func TestUnchangedKeysAreNotQueued(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, disk *spill.Store) {
		f.ddl("CREATE TABLE p (k text PRIMARY KEY)", "INSERT INTO p VALUES (repeat('x', 500))",
			"CREATE TABLE c (id int PRIMARY KEY, k text REFERENCES p)", "INSERT INTO c SELECT id, repeat('x', 500) FROM t")
		inserted := disk.Written()
		if f.check("UPDATE c SET k = repeat('x', 500)", "UPDATE 200"); inserted == 0 || disk.Written() != inserted {
			f.t.Errorf("the insert spilled %d bytes, and the update %d", inserted, disk.Written()-inserted)
		}
	})
}

func TestRegroupingInBatches(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, _ *spill.Store) {
		f.ddl("CREATE TABLE p (id int PRIMARY KEY, tenant int NOT NULL) WITH ('placement.group' = 'tenant')",
			"CREATE TABLE c (id int PRIMARY KEY, p int NOT NULL CONSTRAINT k REFERENCES p) WITH ('placement.follow' = 'k')",
			"CREATE TABLE g (id int PRIMARY KEY, c int NOT NULL CONSTRAINT l REFERENCES c) WITH ('placement.follow' = 'l')",
			"INSERT INTO p VALUES (1, 1)", "INSERT INTO c SELECT generate_series(1, 1100), 1", "INSERT INTO g VALUES (1, 1), (2, 1100)")
		f.check("UPDATE p SET tenant = 2", "UPDATE 1")
		for _, c := range f.x.Counters() {
			if c.Name == "rows_regrouped" && c.Value != 1102 {
				f.t.Errorf("%d rows were regrouped, want 1102", c.Value)
			}
		}
	})
}

func TestSpilledTriggerEvents(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, _ *spill.Store) {
		f.ddl("INSERT INTO r VALUES (1, 1), (2, 2)", "CREATE TRIGGER x AFTER UPDATE ON r FOR EACH ROW EXECUTE FUNCTION note()",
			"CREATE TRIGGER y AFTER UPDATE ON r REFERENCING OLD TABLE o NEW TABLE n EXECUTE FUNCTION note()")
		f.checkBatches("", "UPDATE r SET b = 5 WHERE id = %d", 2, 1)
		want := []string{"x UPDATE (2,2,-) (2,2,5)", "x UPDATE (1,1,-) (1,1,5)", "y UPDATE o=2,2,- o=1,1,- n=2,2,5 n=1,1,5"}
		if !slices.Equal(f.log, want) {
			f.t.Errorf("got %q, want %q", f.log, want)
		}
	})
}

func TestSpilledDeferredChecksAndSavepoints(t *testing.T) {
	withSpillingQueues(t, func(f *triggerFixture, disk *spill.Store) {
		f.ddl("CREATE TABLE c (id int PRIMARY KEY, r int UNIQUE INITIALLY DEFERRED REFERENCES r INITIALLY DEFERRED)",
			"CREATE CONSTRAINT TRIGGER x AFTER INSERT ON c INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()")
		f.tx = f.x.Begin(txn.Options{Isolation: f.s.Isolation, Disk: f.s.Disk, MaxBytes: 4 << 20})
		defer f.tx.Rollback()
		checkNow := func(want string, events int) {
			f.t.Helper()
			f.log = nil
			if err := f.tx.SetConstraints(f.t.Context(), nil, false); code(err) != want || len(f.log) != events {
				f.t.Fatalf("got %v after %d events, want %q after %d", err, len(f.log), want, events)
			}
		}
		for first := 1; first < 3000; first += 500 {
			f.ddl(fmt.Sprintf("INSERT INTO c SELECT g, g FROM generate_series(%d, %d) g", first, first+499),
				fmt.Sprintf("INSERT INTO r SELECT g FROM generate_series(%d, %d) g WHERE g <> 1700", first, first+499))
		}
		if disk.Used() == 0 {
			f.t.Error("nothing has spilled")
		}
		f.must(f.tx.Savepoint("s"))
		f.ddl("INSERT INTO r VALUES (1700)", "INSERT INTO c VALUES (-1, 5)")
		checkNow("23505", 3001)
		f.ddl("DELETE FROM c WHERE id = -1")
		checkNow("", 3001)
		checkNow("", 0)
		f.must(f.tx.RollbackTo("s"))
		checkNow("23503", 3000)
		f.ddl("INSERT INTO r VALUES (1700)", "INSERT INTO c VALUES (-2)")
		f.must(f.tx.Commit(f.t.Context()))
		if got := strings.Join(f.log[len(f.log)-2:], " "); got != "x INSERT (3000,3000) x INSERT (-2,-)" {
			f.t.Errorf("the last events are %s", got)
		}
	})
}
