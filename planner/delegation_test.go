package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

const delegationSchema = `
CREATE TABLE author (id serial PRIMARY KEY, name text UNIQUE, books int DEFAULT 0);
CREATE TABLE book (id serial PRIMARY KEY, author int REFERENCES author ON DELETE CASCADE);
CREATE TABLE review (id int PRIMARY KEY, book int REFERENCES book DEFERRABLE INITIALLY DEFERRED);
INSERT INTO author (name) VALUES ('a'), ('b');
CREATE ROLE reader; GRANT SELECT ON author TO reader;
ALTER TABLE author ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON author USING (name = current_setting('app.name'))`

// newDelegatingBackend returns a node that has delegationSchema and can delegate statements to itself.
func newDelegatingBackend(t *testing.T, cfg Config) *Backend {
	w := memcluster.New(t, 4)
	b := newBackend(t, w, cfg)
	t.Cleanup(w.Delegations().Serve(b.RunDelegated))
	connect(t, b, nil).do(t, delegationSchema)
	return b
}

func connectDelegating(t *testing.T, b *Backend) *client {
	return connect(t, b, map[string]string{"ssmr.delegation": "always"})
}

func delegatedCount(b *Backend) (n int64) {
	for _, c := range b.deps.Executor.Counters() {
		if c.Name == "statements_delegated" {
			n = c.Value
		}
	}
	return n
}

func TestDelegationChangesNoResult(t *testing.T) {
	const script = `+INSERT INTO book (author) VALUES (1), (2) RETURNING id
		SELECT currval('book_id_seq'), lastval()
		+INSERT INTO book (author) VALUES (9)
		+INSERT INTO author (name) VALUES ('a')
		+INSERT INTO author (name) VALUES ('a') ON CONFLICT (name) DO UPDATE SET books = 1 RETURNING *
		INSERT INTO book (author) VALUES (length(set_config('app.name', 'a', false))) RETURNING id
		INSERT INTO book (author) SELECT 1 RETURNING id
		SELECT nextval('book_id_seq') FROM author
		SELECT count(*) FROM author, pg_class WHERE relname = 'book'
		SELECT current_setting('transaction_isolation') FROM author
		SELECT repeat(name, 600000) FROM author
		SET ROLE reader
		+SELECT name, current_user, session_user, now() FROM author
		SET app.name = 'b'
		+SELECT name FROM author
		SELECT * FROM book
		RESET ROLE
		SET session_replication_role = replica
		INSERT INTO book (author) VALUES (9)
		RESET session_replication_role
		BEGIN
		+INSERT INTO review VALUES (1, 50)
		SAVEPOINT s
		+DELETE FROM author WHERE name = 'a'
		+SELECT * FROM book ORDER BY id
		+UPDATE author SET books = 1 / books
		ROLLBACK TO s
		+INSERT INTO book VALUES (50, 1)
		+SELECT r.id, name FROM review r JOIN book b ON b.id = r.book JOIN author a ON a.id = b.author FOR UPDATE
		+COMMIT
		BEGIN
		+INSERT INTO review VALUES (2, 51)
		+COMMIT
		BEGIN
		SET CONSTRAINTS ALL IMMEDIATE
		+INSERT INTO review VALUES (2, 51)
		ROLLBACK
		BEGIN
		+INSERT INTO book SELECT g, 2 FROM generate_series(100, 499) g
		DELETE FROM book WHERE id > 100
		COMMIT
		+SELECT * FROM book LEFT JOIN review ON review.book = book.id ORDER BY 1`
	compareDelegated(t, script)
}

func TestDelegatedRoutinesChangeNoResult(t *testing.T) {
	compareDelegated(t, `CREATE FUNCTION run(sql text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE sql; END'
		CREATE FUNCTION value(sql text, OUT v text) LANGUAGE plpgsql AS 'BEGIN EXECUTE sql INTO v; END'
		CREATE FUNCTION try(sql text) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN value(sql); EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END'
		CREATE FUNCTION titles() RETURNS SETOF int STABLE LANGUAGE plpgsql AS 'DECLARE b int; BEGIN FOR b IN SELECT id FROM book ORDER BY 1 LOOP RETURN NEXT b; END LOOP; END'
		CREATE FUNCTION count_book() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE author SET books = books + 1 WHERE id = NEW.author; RETURN NULL; END'
		CREATE TRIGGER counted AFTER INSERT ON book FOR EACH ROW EXECUTE FUNCTION count_book()
		+INSERT INTO book (author) VALUES (1), (2) RETURNING id
		SELECT currval('book_id_seq'), lastval()
		+SELECT value('INSERT INTO book (author) VALUES (1) RETURNING id'), value('SELECT lastval()'), nextval('author_id_seq')
		SELECT currval('book_id_seq'), lastval()
		SELECT value('SELECT lastval()')
		SELECT try('SELECT currval(''book_id_seq'')')
		+SELECT * FROM titles()
		+SELECT try('INSERT INTO book VALUES (50, 9) RETURNING id'), try('INSERT INTO book VALUES (50, 2) RETURNING id')
		+SELECT run('INSERT INTO book VALUES (51, 1)'), run('INSERT INTO book VALUES (51, 1)')
		SELECT try('SELECT set_config(''app.name'', ''a'', false)')
		SELECT try('SELECT count(*) FROM pg_class WHERE relname = ''book''')
		SELECT run('DO ''BEGIN RAISE NOTICE ''''hello''''; END''')
		SELECT run('CREATE TABLE shelf (id int PRIMARY KEY)')
		CREATE FUNCTION fail(code text) RETURNS void LANGUAGE plpgsql AS 'BEGIN RAISE ''no'' USING ERRCODE = code, HINT = ''why''; END'
		CREATE FUNCTION warn() RETURNS void LANGUAGE plpgsql AS 'BEGIN INSERT INTO shelf VALUES (1); RAISE WARNING ''once''; END'
		+SELECT fail('P0001')
		SELECT fail('40001')
		SELECT warn()
		CREATE FUNCTION owner_sees() RETURNS text SECURITY DEFINER SET app.name = 'x' LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT concat(count(*), current_user, current_setting(''app.name'')) FROM author); END'
		SET ROLE reader
		+SELECT owner_sees(), value('SELECT count(*) || current_user FROM author')
		SELECT try('SELECT count(*) FROM book')
		RESET ROLE
		CREATE FUNCTION open_books() RETURNS refcursor LANGUAGE plpgsql AS 'DECLARE c refcursor := ''c''; BEGIN OPEN c FOR SELECT id FROM book ORDER BY 1; RETURN c; END'
		BEGIN
		+INSERT INTO book VALUES (60, 1)
		+SELECT * FROM titles()
		SAVEPOINT s
		+SELECT run('DELETE FROM author WHERE id = 2'), try('UPDATE author SET books = 1 / 0 RETURNING 1')
		+SELECT run('UPDATE author SET books = 1 / 0')
		ROLLBACK TO s
		SELECT txid_current_if_assigned() IS NULL
		SELECT open_books()
		INSERT INTO book VALUES (61, 1)
		FETCH ALL c
		COMMIT
		BEGIN
		+SELECT run('INSERT INTO review VALUES (1, 99)')
		+COMMIT
		CREATE CONSTRAINT TRIGGER late AFTER INSERT ON book INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION count_book()
		+INSERT INTO book VALUES (70, 2)
		BEGIN
		INSERT INTO book VALUES (71, 2)
		COMMIT
		BEGIN READ ONLY
		SELECT run('DELETE FROM book')
		ROLLBACK
		+SELECT name, books, count(*) FROM author JOIN book ON author = author.id GROUP BY 1, 2 ORDER BY 1`)
}

// compareDelegated runs a script with and without delegation. A line starts with + if the delegate must execute it.
func compareDelegated(t *testing.T, script string) {
	atEachLevel(t, func(t *testing.T, cfg Config) {
		b := newDelegatingBackend(t, cfg)
		delegating, plain := connectDelegating(t, b), connect(t, newDelegatingBackend(t, cfg), nil)
		for line := range strings.Lines(script) {
			sql, wantDelegated := strings.CutPrefix(strings.TrimSpace(line), "+")
			before := delegatedCount(b)
			delegating.query(t.Context(), sql)
			plain.query(t.Context(), sql)
			if got, want := delegating.take(), plain.take(); got != want {
				t.Errorf("%s returned\n%.500s\nwant\n%.500s", sql, got, want)
			}
			if delegated := delegatedCount(b) > before; delegated != wantDelegated {
				t.Errorf("%s: delegated is %t; want %t", sql, delegated, wantDelegated)
			}
		}
	})
}

func TestFirstRowsDoNotWaitForTheDelegate(t *testing.T) {
	const endless = "SELECT a FROM author, generate_series(1, 10000) a, generate_series(1, 10000) b, generate_series(1, 10000) c WHERE id + a + b + c = 4"
	// The test runs in real time, because a timer must fire while the delegate computes.
	for _, level := range []string{"read committed", "serializable"} {
		c := connectDelegating(t, newDelegatingBackend(t, atLevel(level)))
		c.do(t, "SET statement_timeout = '1min'; BEGIN")
		c.extended(t.Context(), "parse -: "+endless+"\nbind - -\nexecute - 1\nsync")
		if got := c.take(); !strings.HasSuffix(got, "ready T\n") {
			t.Errorf("fetching one row returned\n%s", got)
		}
		c.do(t, "INSERT INTO book (author) VALUES (1); COMMIT")
	}
}

func TestDelegatedLocksBelongToTheSession(t *testing.T) {
	b := newDelegatingBackend(t, Config{})
	holder, other := connectDelegating(t, b), connectDelegating(t, b)
	for _, sql := range []string{"SELECT FROM author WHERE name = 'a' FOR UPDATE NOWAIT", "LOCK author IN EXCLUSIVE MODE NOWAIT"} {
		holder.do(t, "BEGIN; SAVEPOINT s; INSERT INTO book (author) VALUES (1)")
		if e := pgerror.As(other.query(t.Context(), "BEGIN; "+sql)); e == nil || e.Code != pgerror.LockNotAvailable {
			t.Errorf("%s returned %v; want 55P03", sql, e)
		}
		holder.do(t, "ROLLBACK TO s")
		other.do(t, "ROLLBACK; BEGIN; "+sql+"; ROLLBACK")
		holder.do(t, "ROLLBACK")
	}
}

func TestDelegatedReadsPreventWriteSkew(t *testing.T) {
	b := newDelegatingBackend(t, serializable)
	first, second := connectDelegating(t, b), connectDelegating(t, b)
	for _, read := range []string{"SELECT sum(books) FROM author", "SELECT books FROM author WHERE name = 'b'"} {
		first.do(t, "BEGIN; "+read+"; UPDATE author SET books = books + 1 WHERE name = 'a'")
		second.do(t, "BEGIN; SELECT * FROM author; UPDATE author SET books = books + 1 WHERE name = 'b'; COMMIT")
		if e := pgerror.As(first.query(t.Context(), "COMMIT")); e == nil || e.Code != pgerror.SerializationFailure {
			t.Errorf("COMMIT after %s returned %v; want 40001", read, e)
		}
	}
}

// A delegate does not know the revision that a transaction has chosen, so it must not commit that transaction.
func TestReturnedXminSurvivesDeferredChecks(t *testing.T) {
	atEachLevel(t, func(t *testing.T, cfg Config) {
		w := memcluster.New(t, 1)
		b := newBackend(t, w, cfg)
		t.Cleanup(w.Delegations().Serve(b.RunDelegated))
		c := connectDelegating(t, b)
		c.do(t, delegationSchema)
		c.do(t, "INSERT INTO book VALUES (50, 1)")
		c.do(t, "BEGIN")
		returned := c.value(t, "INSERT INTO review VALUES (1, 50) RETURNING xmin")
		c.do(t, "COMMIT")
		if stored := c.value(t, "SELECT xmin FROM review"); stored != returned {
			t.Errorf("xmin is %s after the commit, but INSERT returned %s", stored, returned)
		}
	})
}
