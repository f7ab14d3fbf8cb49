package planner

import (
	"fmt"
	"strings"
	"testing"
)

// TestStaleValues alters a type while a routine holds one of its values, and then stores the value.
func TestStaleValues(t *testing.T) {
	const (
		composite = "CREATE TYPE item AS (a text, b int)"
		table     = "CREATE TABLE item (a text, b int)"
		enum      = "CREATE TYPE item AS ENUM ('old')"
	)
	// Each holder keeps the value x, runs the change, and produces the value again.
	holders := []struct{ name, variables, before, after, value string }{
		{"variable", "", "", "", "x"},
		{"copy", "y item;", "", "y := x;", "y"},
		{"array", "xs item[] := ARRAY[x];", "", "", "xs[1]"},
		{"record", "r record;", "SELECT x AS f INTO r;", "", "r.f"},
		{"cursor", "c refcursor; r record;", "OPEN c FOR SELECT x AS f;", "FETCH c INTO r;", "r.f"},
	}
	for _, c := range []struct{ create, value, change, want, code string }{
		{composite, "(abc,1)", "ALTER TYPE item ALTER ATTRIBUTE a TYPE numeric", "", "42804"},
		{composite, "(abc,1)", "ALTER TYPE item ADD ATTRIBUTE c int", `{"a":"abc","b":1,"c":null}`, ""},
		{composite, "(abc,1)", "ALTER TYPE item DROP ATTRIBUTE a", `{"b":1}`, ""},
		{composite, "(abc,1)", "ALTER TYPE item RENAME ATTRIBUTE a TO c", `{"c":"abc","b":1}`, ""},
		{composite, "(abc,1)", "ALTER TYPE item DROP ATTRIBUTE b, ADD ATTRIBUTE c int", "", "42804"},
		{"CREATE TYPE item AS (a varchar(5))", "(abc)", "ALTER TYPE item ALTER ATTRIBUTE a TYPE varchar(2)", "", "22001"},
		{table, "(abc,1)", "ALTER TABLE item ALTER a TYPE int USING 0", "", "42804"},
		{table, "(abc,1)", "ALTER TABLE item DROP a", `{"b":1}`, ""},
		{enum, "old", "ALTER TYPE item RENAME VALUE 'old' TO 'new'", `"new"`, ""},
		{"CREATE TYPE e AS ENUM ('old'); CREATE TYPE item AS (a e)", "(old)", "ALTER TYPE e RENAME VALUE 'old' TO 'new'", `{"a":"new"}`, ""},
		{"CREATE DOMAIN item AS int", "1", "ALTER DOMAIN item ADD CHECK (VALUE > 1)", "", "23514"},
	} {
		for _, h := range holders {
			s := newRunAsSession(t)
			s.must(strings.Split(c.create, ";")...)
			err := s.try(fmt.Sprintf(`DO $$ DECLARE x item := '%s'; got text; %s BEGIN %s %s; %s
				CREATE TABLE stored (v item); INSERT INTO stored VALUES (%s);
				SELECT to_json(v) INTO got FROM stored; ASSERT got = '%s', got; END $$`, c.value, h.variables, h.before, c.change, h.after, h.value, c.want))
			if (err != nil || c.code != "") && sqlState(err) != c.code {
				t.Errorf("%s, held by a %s: %v, want SQLSTATE %q", c.change, h.name, err, c.code)
			}
		}
	}
}

// TestTypeAlteredByCalledFunction checks the values of a statement whose function alters their type.
func TestTypeAlteredByCalledFunction(t *testing.T) {
	const undone = "BEGIN ALTER TYPE item ALTER ATTRIBUTE a TYPE text; x := ROW('abc'); RAISE 'undo'; EXCEPTION WHEN raise_exception THEN END;"
	for _, c := range []struct{ returns, body, sql, code string }{
		{"item[]", undone + "RETURN ARRAY[x];", "SELECT f()", "42804"},
		{"SETOF item", "x := ROW(1); RETURN NEXT x; ALTER TYPE item ALTER ATTRIBUTE a TYPE text;", "SELECT f()", "42804"},
		{"item", "x := ROW(1); ALTER TYPE item ALTER ATTRIBUTE a TYPE text; RETURN x;", "SELECT f()", "42804"},
		{"int", "ALTER TYPE item DROP ATTRIBUTE a; RETURN 1;", "CREATE TABLE stored AS SELECT ROW(1)::item, f()", "55006"},
		{"int", "ALTER TYPE item ADD ATTRIBUTE b int; RETURN 1;", "CREATE TABLE stored AS SELECT ARRAY[ROW(1)::item], f()", "0A000"},
	} {
		s := newRunAsSession(t)
		s.must("CREATE TYPE item AS (a int)", "CREATE FUNCTION f() RETURNS "+c.returns+" LANGUAGE plpgsql AS $$ DECLARE x item; BEGIN "+c.body+" END $$")
		if err := s.try(c.sql); sqlState(err) != c.code {
			t.Errorf("%s: %v, want SQLSTATE %s", c.body, err, c.code)
		}
	}
}

// TestAttributeAddedByCalledFunction checks that the values which the calling statement stores gain the attribute.
func TestAttributeAddedByCalledFunction(t *testing.T) {
	newRunAsSession(t).must("CREATE TYPE item AS (a int)",
		"CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN ALTER TYPE item ADD ATTRIBUTE b int; RETURN 1; END'",
		"CREATE TABLE stored AS SELECT ROW(1)::item AS v, f()",
		"DO $$ BEGIN ASSERT (SELECT v::text FROM stored) = '(1,)'; END $$")
}

// TestStaleValueInQueuedEvent checks that a deferred trigger stores its row's values with their current type.
func TestStaleValueInQueuedEvent(t *testing.T) {
	newRunAsSession(t).must("CREATE TYPE item AS (a text, b int)", "CREATE TABLE source (v item)", "CREATE TABLE stored (v item)",
		"CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO stored VALUES (NEW.v); RETURN NULL; END'",
		"CREATE CONSTRAINT TRIGGER keep AFTER INSERT ON source INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION keep()",
		"INSERT INTO source VALUES ('(abc,1)')", "ALTER TYPE item DROP ATTRIBUTE a", "COMMIT",
		"DO $$ BEGIN ASSERT (SELECT (v).b FROM stored) = 1; END $$")
}

// TestStaleValueInTransitionTable alters a type while the rows that a cascade has deleted hold its values.
func TestStaleValueInTransitionTable(t *testing.T) {
	newRunAsSession(t).must("CREATE TYPE item AS (a text, b int)", "CREATE TABLE parent (id int PRIMARY KEY)",
		"CREATE TABLE child (p int REFERENCES parent ON DELETE CASCADE, v item)",
		`CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			ALTER TYPE item DROP ATTRIBUTE a; ASSERT (SELECT (v).b FROM gone) = 1; RETURN NULL; END $$`,
		"CREATE TRIGGER f AFTER DELETE ON child REFERENCING OLD TABLE AS gone EXECUTE FUNCTION f()",
		"INSERT INTO parent VALUES (1)", "INSERT INTO child VALUES (1, '(abc,1)')", "DELETE FROM parent")
}
