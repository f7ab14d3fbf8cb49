package execute_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// triggerFixture plays the session for statements with triggers. It implements trigger functions in Go, and logs their
// calls. All columns are integers.
type triggerFixture struct {
	*fixture
	tx        *txn.Transaction
	functions map[string]triggerFunction
	log       []string
}

// triggerFunction may change the fields of NEW. It returns false to skip the row.
type triggerFunction func(ev *routine.TriggerEvent, newRow []datum.Datum) (bool, error)

// forEachIsolation runs a test in a transaction of each isolation level.
func forEachIsolation(t *testing.T, test func(f *triggerFixture)) {
	for name, readCommitted := range map[string]bool{"read committed": true, "serializable": false} {
		bubble.Run(t, name, func(t *testing.T) {
			f := &triggerFixture{fixture: newFixture(t), functions: map[string]triggerFunction{}}
			f.s.Routines, f.s.Roles, f.s.Isolation = f, singleRole{}, isolationOf(readCommitted)
			f.define("note", "", func(*routine.TriggerEvent, []datum.Datum) (bool, error) { return true, nil })
			f.run("CREATE TABLE r (id int PRIMARY KEY, a int, b int)")
			test(f)
		})
	}
}

// define creates a trigger function. names is the part of its text that tells the executor which tables it uses.
func (f *triggerFixture) define(name, names string, fn triggerFunction) {
	f.run(fmt.Sprintf("CREATE FUNCTION %s() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN %s; END'", name, names))
	f.functions[name] = fn
}

func rowText(row []datum.Datum) string {
	cells := make([]string, len(row))
	for i, v := range row {
		if cells[i] = "-"; !v.IsNull() {
			cells[i] = fmt.Sprint(v.Int())
		}
	}
	return strings.Join(cells, ",")
}

func (f *triggerFixture) Call(ctx context.Context, c *routine.Call) (datum.Datum, error) {
	defer f.tx.Reads.EnterRoutine(true)()
	ev := c.Trigger
	line := ev.Name + " " + ev.Operation
	for _, row := range []datum.Datum{ev.Old, ev.New} {
		if _, fields := row.Record(); fields != nil {
			line += " (" + rowText(fields) + ")"
		}
	}
	for _, table := range ev.Transitions {
		rows, _ := table.Open()
		for row, ok, _ := rows.Next(ctx); ok; row, ok, _ = rows.Next(ctx) {
			line += " " + table.Name + "=" + rowText(row)
		}
	}
	f.log = append(f.log, line)
	_, fields := ev.New.Record()
	fields = slices.Clone(fields)
	switch keep, err := f.functions[c.Routine.Routine.Name](ev, fields); {
	case !keep || err != nil:
		return datum.Null, err
	case fields == nil:
		return ev.Old, nil
	}
	return datum.NewRecord(ev.RowType, fields)
}

func (f *triggerFixture) CallSet(context.Context, *routine.Call) (routine.Rows, error) {
	panic("a trigger function returns no set")
}

func (f *triggerFixture) plan(sql string) *plan.Plan {
	f.t.Helper()
	tree, err := dialect.Parse(context.Background(), sql)
	if err != nil {
		f.t.Fatal(err)
	}
	p, err := define.Statement(context.Background(), tree, bind.Config{Environment: resolve.Environment{Catalog: f.w.UnfencedCatalog()}, PlacementPolicies: f.w, DefaultPlacement: f.w.DefaultPlacement, Parse: dialect.Parse})
	if err != nil {
		f.t.Fatalf("%s: %v", sql, err)
	}
	return p
}

// query runs a statement in the current transaction, and returns its rows followed by its command tag.
func (f *triggerFixture) query(sql string) (out []string, err error) {
	f.t.Helper()
	ctx := context.Background()
	e, err := f.x.Start(ctx, f.plan(sql), nil, &f.s, f.tx)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	for {
		row, ok, err := e.Next(ctx)
		if !ok {
			return append(out, e.Tag(int64(len(out)))), err
		}
		if out = append(out, rowText(row)); strings.HasPrefix(sql, "MERGE") { // a session only counts these rows
			out[len(out)-1] = "merged"
		}
	}
}

func (f *triggerFixture) begin() {
	f.tx = f.x.Begin(txn.Options{Isolation: f.s.Isolation})
}

// check runs a statement in a transaction of its own. It compares the calls of trigger functions, followed by the rows and
// the command tag or by the SQLSTATE.
func (f *triggerFixture) check(sql string, want ...string) {
	f.t.Helper()
	f.begin()
	defer func() { f.tx.Rollback(); f.tx = nil }()
	f.log = nil
	out, err := f.query(sql)
	if err == nil {
		err = f.tx.Commit(context.Background())
	}
	if err != nil {
		out = []string{code(err)}
	}
	if got := append(f.log, out...); !slices.Equal(got, want) {
		f.t.Errorf("%s (error: %v)\n got %q\nwant %q", sql, err, got, want)
	}
}

func (f *triggerFixture) ddl(statements ...string) {
	f.t.Helper()
	for _, sql := range statements {
		if _, err := f.query(sql); err != nil {
			f.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// noteAll creates a trigger of each timing and level, named after its table and their initials.
func (f *triggerFixture) noteAll(table string) {
	for _, kind := range [][3]string{{"bs", "BEFORE", "STATEMENT"}, {"br", "BEFORE", "ROW"}, {"ar", "AFTER", "ROW"}, {"as", "AFTER", "STATEMENT"}} {
		f.ddl(fmt.Sprintf("CREATE TRIGGER %s_%s %s INSERT OR UPDATE OR DELETE ON %[1]s FOR EACH %[4]s EXECUTE FUNCTION note()", table, kind[0], kind[1], kind[2]))
	}
}

func TestTriggerOrder(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.noteAll("r")
		f.check("INSERT INTO r VALUES (2, 0, 0), (1, 0, 0)",
			"r_bs INSERT", "r_br INSERT (2,0,0)", "r_br INSERT (1,0,0)", "r_ar INSERT (2,0,0)", "r_ar INSERT (1,0,0)", "r_as INSERT", "INSERT 0 2")
		f.check("UPDATE r SET a = 5 WHERE id = 1", "r_bs UPDATE", "r_br UPDATE (1,0,0) (1,5,0)", "r_ar UPDATE (1,0,0) (1,5,0)", "r_as UPDATE", "UPDATE 1")
		f.check("UPDATE r SET a = 5 WHERE id = 9", "r_bs UPDATE", "r_as UPDATE", "UPDATE 0")
		f.check("INSERT INTO r VALUES (3, 0, 0), (2, 0, 0) ON CONFLICT (id) DO UPDATE SET b = 7 RETURNING id",
			"r_bs INSERT", "r_bs UPDATE", "r_br INSERT (3,0,0)", "r_br INSERT (2,0,0)", "r_br UPDATE (2,0,0) (2,0,7)",
			"r_ar INSERT (3,0,0)", "r_ar UPDATE (2,0,0) (2,0,7)", "r_as UPDATE", "r_as INSERT", "3", "2", "INSERT 0 2")
		f.check("INSERT INTO r VALUES (3, 1, 1), (4, 0, 0) ON CONFLICT DO NOTHING",
			"r_bs INSERT", "r_br INSERT (3,1,1)", "r_br INSERT (4,0,0)", "r_ar INSERT (4,0,0)", "r_as INSERT", "INSERT 0 1")
		f.check("MERGE INTO r USING (VALUES (4), (5)) v(n) ON id = n WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (n, 0, 0)",
			"r_bs INSERT", "r_bs DELETE", "r_br DELETE (4,0,0)", "r_br INSERT (5,0,0)", "r_ar DELETE (4,0,0)", "r_ar INSERT (5,0,0)", "r_as DELETE", "r_as INSERT", "merged", "merged", "MERGE 2")
		f.check("WITH gone AS (DELETE FROM r WHERE id = 5 RETURNING id) DELETE FROM r WHERE id IN (SELECT id - 2 FROM gone)",
			"r_bs DELETE", "r_br DELETE (5,0,0)", "r_br DELETE (3,0,0)", "r_ar DELETE (5,0,0)", "r_ar DELETE (3,0,0)", "r_as DELETE", "DELETE 1")

		f.ddl("ALTER TABLE r ADD COLUMN n serial", "ALTER TABLE r DROP COLUMN n", "ALTER TABLE r DROP CONSTRAINT r_pkey")
		if len(f.log) != 6 {
			f.t.Errorf("a table rewrite fired triggers: %q", f.log[6:])
		}
		f.ddl("CREATE TRIGGER x BEFORE TRUNCATE ON r EXECUTE FUNCTION note()", "CREATE TRIGGER y AFTER TRUNCATE ON r EXECUTE FUNCTION note()")
		f.check("TRUNCATE r", "x TRUNCATE", "y TRUNCATE", "TRUNCATE TABLE")
	})
}

func TestTriggerConditions(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.run("INSERT INTO r VALUES (1, 0, 0), (2, 1, 0)")
		f.ddl("CREATE TRIGGER changed AFTER UPDATE ON r FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION note()",
			"CREATE TRIGGER large AFTER UPDATE ON r FOR EACH ROW WHEN (NEW.a > OLD.a + 5) EXECUTE FUNCTION note()",
			"CREATE TRIGGER of_b AFTER UPDATE OF b, id ON r EXECUTE FUNCTION note()",
			"CREATE TRIGGER tables AFTER DELETE ON r REFERENCING OLD TABLE o EXECUTE FUNCTION note()")
		f.check("UPDATE r SET a = 1", "changed UPDATE (1,0,0) (1,1,0)", "UPDATE 2")
		f.check("UPDATE r SET id = id", "of_b UPDATE", "UPDATE 2")
		f.check("UPDATE r SET a = 9 WHERE id = 2", "changed UPDATE (2,1,0) (2,9,0)", "large UPDATE (2,1,0) (2,9,0)", "UPDATE 1")
		f.ddl("ALTER TABLE r ADD COLUMN c int", "ALTER TABLE r DROP COLUMN b CASCADE")
		f.check("UPDATE r SET c = 3, id = 1 WHERE id = 1", "changed UPDATE (1,1,-) (1,1,3)", "UPDATE 1")

		f.ddl("ALTER TABLE r DISABLE TRIGGER changed", "ALTER TABLE r ENABLE REPLICA TRIGGER large")
		f.check("UPDATE r SET a = 20 WHERE id = 1", "UPDATE 1")
		f.s.NoTriggers = true
		f.check("UPDATE r SET a = 30 WHERE id = 1", "large UPDATE (1,20,3) (1,30,3)", "UPDATE 1")
		f.s.NoTriggers = false
		f.check("DELETE FROM r", "tables DELETE o=1,30,3 o=2,9,-", "DELETE 2")
	})
}

func TestBeforeTriggerChangesRow(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.run("CREATE TABLE g (id int PRIMARY KEY, a int, u int UNIQUE REFERENCES t, twice int GENERATED ALWAYS AS (2 * u) STORED)")
		f.define("derive", "", func(_ *routine.TriggerEvent, row []datum.Datum) (bool, error) {
			row[0], row[2] = datum.NewInt(row[1].Int()/1000), datum.NewInt(row[1].Int()%1000)
			return row[1].Int() != 0, nil
		})
		f.ddl("CREATE TRIGGER x BEFORE INSERT OR UPDATE ON g FOR EACH ROW EXECUTE FUNCTION derive()")
		f.check("INSERT INTO g (a) VALUES (1001), (0), (2002) RETURNING *",
			"x INSERT (-,1001,-,-)", "x INSERT (-,0,-,-)", "x INSERT (-,2002,-,-)", "1,1001,1,2", "2,2002,2,4", "INSERT 0 2")
		f.check("UPDATE g SET a = 1002 WHERE id = 1", "x UPDATE (1,1001,1,2) (1,1002,1,-)", "23505")
		f.check("UPDATE g SET a = 1999 WHERE id = 1", "x UPDATE (1,1001,1,2) (1,1999,1,-)", "23503")
		f.check("UPDATE g SET a = 2005 WHERE id = 1", "x UPDATE (1,1001,1,2) (1,2005,1,-)", "23505")
		f.check("UPDATE g SET a = 0 WHERE id = 1", "x UPDATE (1,1001,1,2) (1,0,1,-)", "UPDATE 0")
		f.check("UPDATE g SET a = 1003 WHERE id = 1 RETURNING twice", "x UPDATE (1,1001,1,2) (1,1003,1,-)", "6", "UPDATE 1")
		f.check("UPDATE g SET a = 7004 WHERE id = 2", "x UPDATE (2,2002,2,4) (2,7004,2,-)", "UPDATE 1")
		f.check("SELECT * FROM g ORDER BY id", "1,1003,3,6", "7,7004,4,8", "SELECT 2")
		f.check("SELECT id FROM g WHERE u = 4", "7", "SELECT 1")
	})
}

func TestBeforeTriggerSeesEarlierRows(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.define("number", "SELECT count(b) FROM r", func(_ *routine.TriggerEvent, row []datum.Datum) (bool, error) {
			out, err := f.query("SELECT id FROM r WHERE b IS NOT NULL")
			row[2] = datum.NewInt(int64(len(out)))
			return true, err
		})
		f.run("INSERT INTO r VALUES (1, 0, NULL), (2, 0, NULL)")
		f.ddl("CREATE TRIGGER x BEFORE INSERT OR UPDATE ON r FOR EACH ROW EXECUTE FUNCTION number()")
		f.begin()
		for _, step := range [][2]string{
			{"UPDATE r SET a = 1", "UPDATE 2"},
			{"SELECT b FROM r ORDER BY b", "1 2 SELECT 2"},
			{"INSERT INTO r VALUES (3), (4) RETURNING b", "3 4 INSERT 0 2"},
			{"INSERT INTO r SELECT id + 10 FROM r RETURNING b", "5 6 7 8 INSERT 0 4"},
		} {
			if out, err := f.query(step[0]); strings.Join(out, " ") != step[1] {
				f.t.Errorf("%s: got %q, %v, want %s", step[0], out, err, step[1])
			}
		}
		f.tx.Rollback()
		f.tx = nil
		f.check("INSERT INTO r VALUES (5), (5) ON CONFLICT (id) DO UPDATE SET a = 1", "x INSERT (5,-,-)", "x INSERT (5,-,-)", "21000")

		f.define("meddle", "DELETE FROM r", func(*routine.TriggerEvent, []datum.Datum) (bool, error) {
			_, err := f.query("DELETE FROM r")
			return true, err
		})
		f.ddl("CREATE OR REPLACE TRIGGER x BEFORE UPDATE ON r FOR EACH ROW EXECUTE FUNCTION meddle()")
		f.check("UPDATE r SET a = 2 WHERE id = 1", "x UPDATE (1,0,-) (1,2,-)", "27000")
		f.ddl("CREATE OR REPLACE TRIGGER x BEFORE UPDATE ON r EXECUTE FUNCTION meddle()")
		f.check("UPDATE r SET a = 2 WHERE id = 1", "x UPDATE", "27000")
	})
}

// TestTriggersKeepRowsBatched checks that a trigger that uses no table costs no round trips for each row.
func TestTriggersKeepRowsBatched(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.ddl("CREATE TRIGGER x BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note()")
		f.begin()
		defer f.tx.Rollback()
		e, err := f.x.Start(context.Background(), f.plan("UPDATE t SET a = 1"), nil, &f.s, f.tx)
		if err != nil {
			f.t.Fatal(err)
		}
		defer e.Close()
		if _, rounds := e.PartitionsAndRounds(); len(f.log) != 200 || rounds > 10 {
			f.t.Errorf("%d calls in %d rounds", len(f.log), rounds)
		}
	})
}

func TestCascadesFireTriggers(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.run("CREATE TABLE m (id int PRIMARY KEY, r int REFERENCES r ON DELETE CASCADE)")
		f.run("CREATE TABLE c (id int PRIMARY KEY, m int REFERENCES m ON DELETE CASCADE ON UPDATE CASCADE)")
		f.run("INSERT INTO r VALUES (1), (2), (3)")
		f.run("INSERT INTO m VALUES (1, 1), (2, 1), (3, 3)")
		f.run("INSERT INTO c VALUES (10, 1), (20, 2), (30, 3)")
		early := f.plan("DELETE FROM r")
		f.ddl("CREATE TRIGGER a BEFORE DELETE ON c EXECUTE FUNCTION note()",
			"CREATE TRIGGER z AFTER DELETE ON c REFERENCING OLD TABLE o EXECUTE FUNCTION note()",
			"CREATE TRIGGER u AFTER UPDATE OF m ON c FOR EACH ROW EXECUTE FUNCTION note()")
		if plancache.IsValid(early, f.w.Catalog()) {
			f.t.Error("a plan that predates the triggers of its cascade is still valid")
		}
		f.check("UPDATE m SET id = 4 WHERE id = 3", "u UPDATE (30,3) (30,4)", "UPDATE 1")
		f.log = nil
		f.begin()
		if _, err := f.query("DELETE FROM r WHERE id = 1"); err != nil || len(f.log) != 2 || strings.Count(f.log[1], "o=") != 2 {
			f.t.Errorf("got %q, %v; want each statement trigger once, with both rows", f.log, err)
		}
		f.tx.Rollback()
		f.tx = nil

		f.define("skip", "", func(*routine.TriggerEvent, []datum.Datum) (bool, error) { return false, nil })
		f.ddl("DROP TRIGGER z ON c", "CREATE OR REPLACE TRIGGER a BEFORE DELETE ON c FOR EACH ROW EXECUTE FUNCTION skip()")
		f.check("DELETE FROM r WHERE id = 3", "a DELETE (30,4)", "23503")
		f.ddl("CREATE OR REPLACE TRIGGER a BEFORE DELETE OR UPDATE ON c FOR EACH ROW EXECUTE FUNCTION note()")
		f.check("UPDATE m SET id = 3 WHERE id = 4", "a UPDATE (30,4) (30,3)", "u UPDATE (30,4) (30,3)", "UPDATE 1")
		f.check("DELETE FROM r WHERE id = 3", "a DELETE (30,3)", "DELETE 1")
		f.check("SELECT count(*) FROM c", "2", "SELECT 1")
	})
}

// TestTriggersOnFollowers checks that a trigger can choose a row's parent, and that regrouping fires nothing.
func TestTriggersOnFollowers(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.ddl("CREATE TABLE p (id int PRIMARY KEY, tenant int NOT NULL) WITH ('placement.group' = 'tenant')",
			"CREATE TABLE c (id int PRIMARY KEY, a int, p int NOT NULL CONSTRAINT k REFERENCES p) WITH ('placement.follow' = 'k')",
			"INSERT INTO p VALUES (1, 100), (2, 200)")
		f.define("adopt", "", func(_ *routine.TriggerEvent, row []datum.Datum) (bool, error) {
			row[2] = row[1]
			return true, nil
		})
		f.ddl("CREATE TRIGGER x BEFORE INSERT OR UPDATE ON c FOR EACH ROW EXECUTE FUNCTION adopt()",
			"CREATE TRIGGER y AFTER INSERT OR UPDATE OR DELETE ON c FOR EACH ROW EXECUTE FUNCTION note()")
		f.check("INSERT INTO c VALUES (7, 1)", "x INSERT (7,1,-)", "y INSERT (7,1,1)", "INSERT 0 1")
		f.check("UPDATE c SET a = 2", "x UPDATE (7,1,1) (7,2,1)", "y UPDATE (7,1,1) (7,2,2)", "UPDATE 1")
		f.check("UPDATE p SET tenant = 300 WHERE id = 2", "UPDATE 1")
		f.check("SELECT c.id, tenant FROM c JOIN p ON p.id = c.p WHERE p.id = 2", "7,300", "SELECT 1")
		for _, c := range f.x.Counters() {
			if c.Name == "rows_regrouped" && c.Value != 2 {
				f.t.Errorf("%d rows were regrouped, want 2", c.Value)
			}
		}
	})
}

func TestDeferredTriggers(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		ctx := context.Background()
		f.ddl("CREATE CONSTRAINT TRIGGER x AFTER INSERT ON r INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()")
		f.begin()
		step := func(err error, want ...string) {
			f.t.Helper()
			if err != nil || !slices.Equal(f.log, want) {
				f.t.Errorf("got %q, %v, want %q", f.log, err, want)
			}
			f.log = nil
		}
		f.ddl("INSERT INTO r VALUES (1)")
		step(f.tx.Savepoint("s"))
		f.ddl("INSERT INTO r VALUES (2)")
		if _, err := f.query("TRUNCATE r"); code(err) != "55006" {
			f.t.Errorf("TRUNCATE with pending events: %v", err)
		}
		step(f.tx.SetConstraints(ctx, nil, false), "x INSERT (1,-,-)", "x INSERT (2,-,-)")
		f.ddl("INSERT INTO r VALUES (3)")
		step(f.tx.RollbackTo("s"), "x INSERT (3,-,-)")
		f.ddl("INSERT INTO r VALUES (4)")
		step(nil)
		step(f.tx.Commit(ctx), "x INSERT (1,-,-)", "x INSERT (4,-,-)")
	})
}

func TestInsteadOfTriggers(t *testing.T) {
	forEachIsolation(t, func(f *triggerFixture) {
		f.define("bump", "", func(ev *routine.TriggerEvent, row []datum.Datum) (bool, error) {
			if row != nil {
				row[0] = datum.NewInt(row[0].Int() + 100)
			}
			return row == nil || row[0].Int() != 100, nil
		})
		f.ddl("CREATE VIEW v AS SELECT a FROM t GROUP BY a", "CREATE OR REPLACE VIEW v AS SELECT a, count(*) AS n FROM t GROUP BY a",
			"CREATE TRIGGER s AFTER UPDATE ON v EXECUTE FUNCTION note()",
			"CREATE TRIGGER x INSTEAD OF INSERT OR UPDATE OR DELETE ON v FOR EACH ROW EXECUTE FUNCTION bump()")
		f.check("INSERT INTO v VALUES (0, 1), (2, 3) RETURNING n, a", "x INSERT (0,1)", "x INSERT (2,3)", "3,102", "INSERT 0 1")
		f.check("UPDATE v SET n = n + 1 WHERE a = 3 RETURNING *", "x UPDATE (3,20) (3,21)", "s UPDATE", "103,21", "UPDATE 1")
		f.check("DELETE FROM v USING t WHERE t.id = 14 AND v.a = t.a RETURNING v.n, t.id", "x DELETE (4,20)", "20,14", "DELETE 1")
		f.check("SELECT count(*) FROM t", "200", "SELECT 1")
	})
}

// singleRole implements stmt.Roles for a role that owns all tables.
type singleRole struct{}

func (singleRole) AsOwner(_ object.OID, _ stmt.OwnerWork, fn func() error) error { return fn() }
func (singleRole) Restricted() bool                                              { return false }
