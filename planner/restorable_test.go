package planner

import "testing"

// TestUnrestorableColumnNames checks that a column cannot get a name with which its table's dump would fail.
func TestUnrestorableColumnNames(t *testing.T) {
	s := newRunAsSession(t)
	s.must("CREATE TABLE t (id int PRIMARY KEY, n int) WITH ('placement.group' = 'id')", "SAVEPOINT start")
	for sql, want := range map[string]string{
		`ALTER TABLE t RENAME id TO "a,b"`:         "42P16",
		`ALTER TABLE t RENAME id TO " a"`:          "42P16",
		`ALTER TABLE t RENAME n TO "domain.VALUE"`: "42939",
		`CREATE TABLE u ("domain.VALUE" int)`:      "42939",
	} {
		if err := s.try(sql); string(sqlState(err)) != want {
			t.Errorf("%s: %v, want %s", sql, err, want)
		}
		s.must("ROLLBACK TO start")
	}
	s.must(`ALTER TABLE t RENAME id TO "a b"`, `ALTER TABLE t RENAME n TO "a,b"`)
}

// TestDependenciesOfConstants checks the rows of pg_depend that make pg_dump create an object before the constraints that name it.
func TestDependenciesOfConstants(t *testing.T) {
	newRunAsSession(t).must("CREATE FUNCTION f() RETURNS int RETURN 1", "CREATE TABLE named ()",
		"CREATE DOMAIN d AS regproc CHECK (coalesce(VALUE, 'f'::regproc) > 0)",
		"CREATE TABLE t (p regproc CHECK (coalesce(p, 'f'::regproc) > 0), c regclass CHECK (coalesce(c, 'named'::regclass) > 0))",
		`DO $$BEGIN ASSERT 3 = (SELECT count(*) FROM pg_depend
			WHERE classid = 'pg_constraint'::regclass AND refobjid IN ('f'::regproc::oid, 'named'::regclass::oid)); END$$`)
}
