package planner

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// interfere runs a statement in another session just before the first of the given steps that follows skip others.
func interfere(t *testing.T, w *memcluster.Cluster, other *client, at string, skip int, statement string) (happened *bool) {
	happened = new(bool)
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == at && !*happened {
			if skip--; skip < 0 {
				*happened = true
				other.do(t, statement)
			}
		}
		return nil
	})
	return happened
}

// TestRoutineTakesEffectOnce makes the commit of a routine's writes fail with a conflict. The client must see one
// execution: one notice, one write, and no handler.
func TestRoutineTakesEffectOnce(t *testing.T) {
	const body = `DECLARE seen int; BEGIN
		RAISE NOTICE 'counting';
		SELECT n INTO seen FROM t WHERE id = 1 AND _revision > 0;
		UPDATE t SET n = n + 1 WHERE id = 2;
		PERFORM set_config('my.runs', current_setting('my.runs') || 'x', false) WHERE current_setting('my.count') = 'on';
	EXCEPTION WHEN OTHERS THEN RAISE NOTICE 'caught'; END`
	for _, c := range []struct{ name, query, want, runs string }{
		{"function", "SELECT f()", "NOTICE 00000: counting\nf:int4\n1\nSELECT 1\n", "x"},
		{"procedure", "CALL p()", "NOTICE 00000: counting\nCALL\n", "x"},
		{"block", "DO $$" + body + "$$", "NOTICE 00000: counting\nDO\n", "x"},
		{"function in a transaction", "BEGIN; SELECT f(); COMMIT", "BEGIN\nNOTICE 00000: counting\nf:int4\n1\nSELECT 1\nCOMMIT\n", ""},
		{"block in a transaction", "BEGIN; DO $$" + body + "$$; COMMIT", "BEGIN\nNOTICE 00000: counting\nDO\nCOMMIT\n", ""},
		{"procedure in a transaction", "BEGIN; CALL p(); COMMIT", "BEGIN\nNOTICE 00000: counting\nCALL\nCOMMIT\n", ""},
	} {
		bubble.Run(t, c.name, func(t *testing.T) {
			w := memcluster.NewDistributed(t, 3)
			options := map[string]string{"my.runs": "", "my.count": txnblock.OnOff(c.runs != "")} // set_config rules out a replay
			main, other := connect(t, newBackend(t, w, serializable), options), connect(t, newBackend(t, w, serializable), nil)
			other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
			other.do(t, "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS $$BEGIN "+body+"; RETURN 1; END$$; CREATE PROCEDURE p() LANGUAGE plpgsql AS $$"+body+"$$")
			happened := interfere(t, w, other, "transact", 0, "UPDATE t SET n = n + 10 WHERE id = 1")
			_ = main.query(t.Context(), c.query)
			if got := main.take(); got != c.want || !*happened {
				t.Errorf("conflict: %v, output:\n%s", *happened, got)
			}
			_ = main.query(t.Context(), "SELECT sum(n), current_setting('my.runs') FROM t")
			if got := main.take(); !strings.Contains(got, "\n11 | "+c.runs+"\n") {
				t.Errorf("afterwards: %s", got)
			}
		})
	}
}

// onNotice is a client that calls a function for each notice.
type onNotice struct {
	recorder
	call func()
}

func (c *onNotice) Notice(session.Notice) { c.call() }

func connectOnNotice(t *testing.T, b *Backend, call func()) *client {
	r := &onNotice{call: call}
	s, err := b.Open(t.Context(), session.Startup{User: "postgres", Database: "test", PID: 8, Client: r})
	if err != nil {
		t.Fatal(err)
	}
	r.format = s.Format
	return &client{r: &r.recorder, s: s}
}

// TestRoutineSnapshots lets another session commit between two reads of a function under READ COMMITTED.
func TestRoutineSnapshots(t *testing.T) { bubble.Test(t, testRoutineSnapshots) }

func testRoutineSnapshots(t *testing.T) {
	for volatility, want := range map[string]string{"VOLATILE": "1", "STABLE": "0"} {
		b := newBackend(t, memcluster.NewDistributed(t, 3), atLevel("read committed"))
		other := connect(t, b, nil)
		other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
		other.do(t, `CREATE FUNCTION growth() RETURNS int LANGUAGE plpgsql `+volatility+` AS $$
			DECLARE before int := (SELECT n FROM t WHERE id = 1);
			BEGIN RAISE NOTICE 'between'; RETURN (SELECT n FROM t WHERE id = 1) - before; END $$`)
		main := connectOnNotice(t, b, func() { other.do(t, "UPDATE t SET n = n + 1") })
		_ = main.query(t.Context(), "SELECT growth()")
		if got := main.take(); got != "growth:int4\n"+want+"\nSELECT 1\n" {
			t.Errorf("%s: %s", volatility, got)
		}
	}
}

// TestHandlerDoesNotCatchConflict changes a row between two reads of a serializable block.
func TestHandlerDoesNotCatchConflict(t *testing.T) { bubble.Test(t, testHandlerDoesNotCatchConflict) }

func testHandlerDoesNotCatchConflict(t *testing.T) {
	b := newBackend(t, memcluster.NewDistributed(t, 3), serializable)
	other := connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
	notices := 0
	main := connectOnNotice(t, b, func() {
		notices++
		other.do(t, "UPDATE t SET n = n + 5")
	})
	_ = main.query(t.Context(), `DO $$ DECLARE a int; BEGIN
		SELECT n INTO a FROM t WHERE id = 1;
		RAISE NOTICE 'between';
		INSERT INTO t SELECT 3, n + a FROM t WHERE id = 2;
	EXCEPTION WHEN OTHERS THEN RAISE NOTICE 'caught'; END $$`)
	_ = main.query(t.Context(), "SELECT n FROM t WHERE id = 3")
	if got := main.take(); notices != 1 || got != "DO\nn:int4\n10\nSELECT 1\n" {
		t.Errorf("%d notices: %s", notices, got)
	}
}

// TestRoutineIsCanceled cancels an endless loop that tries to catch every error.
func TestRoutineIsCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := connectOnNotice(t, newBackend(t, memcluster.New(t, 1), Config{}), cancel)
	err := c.query(ctx, "DO $$ BEGIN RAISE NOTICE 'started'; LOOP BEGIN LOOP END LOOP; EXCEPTION WHEN OTHERS OR query_canceled THEN END; END LOOP; END $$")
	if sqlState(err) != pgerror.QueryCanceled {
		t.Errorf("got %v", err)
	}
	c.do(t, "SELECT 1")
}

// TestRecursionIsLimited checks both limits: many shallow calls, and few calls within deep expressions.
func TestRecursionIsLimited(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	c.do(t, "CREATE SEQUENCE calls")
	for _, nesting := range []int{0, 700} {
		call := strings.Repeat("abs(", nesting) + "f(nextval('calls'))" + strings.Repeat(")", nesting)
		c.do(t, "CREATE OR REPLACE FUNCTION f(n bigint) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN "+call+"; END $$; SELECT setval('calls', 1)")
		if err := c.query(t.Context(), "SELECT f(0)"); sqlState(err) != "54001" {
			t.Errorf("nesting %d: %v", nesting, err)
		}
		c.take()
		_ = c.query(t.Context(), "SELECT currval('calls') > 500")
		if got := c.take(); strings.Contains(got, "\nt\n") != (nesting == 0) {
			t.Errorf("nesting %d: more than 500 calls: %s", nesting, got)
		}
	}
}

// TestDeferredTriggerTakesEffectOnce makes a commit fail after its deferred trigger has fired, so that the transaction is
// replayed.
func TestDeferredTriggerTakesEffectOnce(t *testing.T) {
	bubble.Test(t, testDeferredTriggerTakesEffectOnce)
}

func testDeferredTriggerTakesEffectOnce(t *testing.T) {
	w := memcluster.NewDistributed(t, 3)
	main, other := connect(t, newBackend(t, w, serializable), nil), connect(t, newBackend(t, w, serializable), nil)
	other.do(t, `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0); CREATE TABLE events (id int PRIMARY KEY);
		CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			RAISE NOTICE 'firing';
			PERFORM n FROM t WHERE id = 1 AND _revision > 0;
			UPDATE t SET n = n + 1 WHERE id = 2;
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER later AFTER INSERT ON events INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f()`)
	main.do(t, "BEGIN; INSERT INTO events VALUES (1)")
	happened := interfere(t, w, other, "transact", 0, "UPDATE t SET n = n + 10 WHERE id = 1")
	_ = main.query(t.Context(), "COMMIT; SELECT sum(n) FROM t")
	if got := main.take(); got != "NOTICE 00000: firing\nCOMMIT\nsum:int8\n11\nSELECT 1\n" || !*happened {
		t.Errorf("conflict: %v, output:\n%s", *happened, got)
	}
}

// TestRoutineReportsLastingSettings checks that the client does not hear of a function's SET clause.
func TestRoutineReportsLastingSettings(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	_ = c.query(t.Context(), `CREATE PROCEDURE p() LANGUAGE sql SET datestyle = german AS $$ SET application_name = 'a'; SET application_name = 'b' $$; CALL p()`)
	if got := c.take(); got != "CREATE PROCEDURE\nPARAMETER application_name=b\nCALL\n" {
		t.Error(got)
	}
}

// TestRoutineMemoryIsLimited runs loops that would use unlimited memory.
func TestRoutineMemoryIsLimited(t *testing.T) {
	account := memory.New(memory.Config{Bytes: 16 << 20, Timeout: time.Millisecond}).Open()
	r := &recorder{}
	s, err := newBackend(t, memcluster.New(t, 1), Config{}).
		Open(t.Context(), session.Startup{User: "postgres", Database: "test", Client: r, Memory: account})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	r.format = s.Format
	c := &client{r: r, s: s}
	c.do(t, `CREATE TABLE t (id serial PRIMARY KEY, v text);
		CREATE FUNCTION nest(v text, n int) RETURNS int LANGUAGE plpgsql AS $$
			DECLARE copy text := v || 'x'; BEGIN RETURN CASE WHEN n > 0 THEN nest(copy, n - 1) END; END $$;
		CREATE FUNCTION nest_sql(v text, n int) RETURNS int LANGUAGE sql AS $$ SELECT CASE WHEN n > 0 THEN nest_sql(v || 'x', n - 1) END $$`)
	for _, body := range []string{
		"FOR i IN 1..10 LOOP v := v || v; END LOOP",
		"FOR i IN 1..1000 LOOP a[i] := v || i; END LOOP",
		"FOR i IN 1..1000 LOOP INSERT INTO t (v) VALUES (v); END LOOP",
		"FOR i IN 1..1000 LOOP PERFORM set_config('my.p' || i, left(v, 60000), true); END LOOP",
		"PERFORM nest(v, 500)",
		"PERFORM nest_sql(v, 500)",
	} {
		err := c.query(t.Context(), "DO $$ DECLARE v text := repeat('x', 200000); a text[]; BEGIN "+body+"; END $$")
		if sqlState(err) != pgerror.OutOfMemory {
			t.Errorf("%s: %v", body, err)
		}
		if c.do(t, "DISCARD PLANS"); account.Held() > 1<<20 {
			t.Errorf("%s: %d bytes are still held", body, account.Held())
		}
	}
}

// TestRoutinesAreCounted checks the metrics, and that the statistics of a statement include the work of its routines.
func TestRoutinesAreCounted(t *testing.T) {
	b := newBackend(t, memcluster.New(t, 1), Config{})
	c := connect(t, b, nil)
	c.do(t, `CREATE TABLE t (id int PRIMARY KEY);
		CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
		CREATE TRIGGER keep BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION keep();
		CREATE PROCEDURE fill() LANGUAGE sql AS $$ INSERT INTO t VALUES (1), (2); SELECT count(*) FROM t $$`)
	c.do(t, "CALL fill()")
	if calls := b.workload.Totals().Calls; calls != 1 { // triggers have their own counter
		t.Errorf("%d calls", calls)
	}
	if got := c.s.(*Session).contacted; got.partitions != 1 || got.rounds < 2 {
		t.Errorf("%+v", got)
	}
}

// TestRoutineMayReleaseItsOwnLock checks that a statement stays restartable if one statement of its routine takes an
// advisory lock and another releases it.
func TestRoutineMayReleaseItsOwnLock(t *testing.T) {
	var outer, takes, releases sessionenv.Effects
	takes.Lock(advisory.Lock{})
	releases.Unlock(advisory.Lock{}, 1)
	outer.Merge(&takes)
	if outer.Merge(&releases); len(outer.Locked)+len(outer.Unlocked) != 0 {
		t.Errorf("after releasing its own lock: %+v", outer)
	}
	if outer.Merge(&releases); len(outer.Unlocked) != 1 {
		t.Errorf("after releasing an earlier lock: %+v", outer)
	}
}

// TestErrorShowsInternalQuery checks that a position refers to the routine's statement, never to the client's.
func TestErrorShowsInternalQuery(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	c.do(t, "CREATE FUNCTION inner_call() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN 1 + nope; END $$")
	for _, test := range []struct {
		sql, query string
		position   int
	}{
		{"DO $$ BEGIN PERFORM inner_call(); END $$", "1 + nope", 5},
		{"DO $$ BEGIN DELETE FROM nope; END $$", "DELETE FROM nope", 13},
		{"DO $$ BEGIN EXECUTE 'SELECT 1; TABLE ' || 'nope'; END $$", "TABLE nope", 7},
		{"DO $$ BEGIN EXECUTE 'SELECT )'; END $$", "SELECT )", 8},
		{"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT nope'", "SELECT nope", 8},
		{"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT )'", "SELECT )", 8},
		{"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS $$SELECT 'a$$", "SELECT 'a", 8},
		{"DO $$ BEGIN PERFORM 1 / 0; END $$", "", 0},
	} {
		err := c.query(t.Context(), test.sql)
		if e := pgerror.As(err); e == nil || e.Position != 0 || e.InternalQuery != test.query || e.InternalPosition != test.position {
			t.Errorf("%s: %#v", test.sql, e)
		}
	}
}

// TestTimestampTriggerIsInlined checks that the usual updated_at trigger leaves an UPDATE a single command.
func TestTimestampTriggerIsInlined(t *testing.T) { bubble.Test(t, testTimestampTriggerIsInlined) }

func testTimestampTriggerIsInlined(t *testing.T) {
	for body, wantInlined := range map[string]bool{
		"NEW.at := now()":                             true,
		"NEW.at = CURRENT_TIMESTAMP":                  true,
		"NEW.at := timezone('utc', now())":            true,
		"NEW.at := clock_timestamp()":                 false, // it must follow the lock wait
		"NEW.at := OLD.at":                            false,
		"IF NEW.n > 0 THEN NEW.at := now(); END IF":   false,
		"NEW.at := now(); NEW.n := 1":                 false,
		"NEW.at := (SELECT max(at) FROM t) + '1 day'": false,
	} {
		w := memcluster.New(t, 1)
		c := connect(t, newBackend(t, w, Config{}), nil)
		c.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int, at timestamptz); INSERT INTO t VALUES (1, 0, NULL)")
		c.do(t, "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN "+body+"; RETURN NEW; END$$")
		c.do(t, "CREATE TRIGGER f BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()")
		inlined := true
		w.SetHook(func(step string, _ object.PartitionID) error {
			inlined = inlined && step != "transact"
			return nil
		})
		if c.do(t, "UPDATE t SET n = n + 1 WHERE id = 1"); inlined != wantInlined {
			t.Errorf("%s: inlined is %t, want %t", body, inlined, wantInlined)
		}
	}
}
