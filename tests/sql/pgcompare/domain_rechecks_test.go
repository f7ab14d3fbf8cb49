//go:build integration

package pgcompare

import (
	"strings"
	"testing"
)

const recheckSchema = `
CREATE SCHEMA s;
CREATE FUNCTION valid(v text) RETURNS bool LANGUAGE plpgsql AS $$
	BEGIN RAISE NOTICE 'role %', current_user; RETURN coalesce(v <> 'bad', false); END $$;
CREATE DOMAIN d AS varchar(5) CHECK (valid(VALUE)) CHECK (VALUE <> '');
CREATE DOMAIN lax AS varchar(5) CHECK (valid(VALUE) IS NOT NULL);
CREATE TYPE pair AS (n d, m int);
CREATE TYPE lax_row AS (n lax);
CREATE TABLE src (id int PRIMARY KEY, n d, list d[], p pair, bad lax, nothing lax, empty lax_row);
INSERT INTO src VALUES (2, 'ok', '{ok}', ROW('ok', 1), 'bad', NULL, ROW(NULL));
CREATE TABLE dst (id int PRIMARY KEY, n d, list d[], p pair);
INSERT INTO dst SELECT 1, n, list, p FROM src;
CREATE TABLE derived (v text, g d GENERATED ALWAYS AS (v) STORED, other int);
INSERT INTO derived VALUES ('ok');
CREATE TABLE lax_dst (n lax);
CREATE VIEW plain AS SELECT id, n FROM src;
CREATE VIEW extended AS SELECT b.n FROM src a LEFT JOIN src b ON false;
CREATE FUNCTION take(d) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE FUNCTION give() RETURNS d LANGUAGE sql AS 'SELECT n FROM src';
CREATE FUNCTION pass(v d) RETURNS d LANGUAGE plpgsql AS 'BEGIN RETURN coalesce(v, v); END';
CREATE FUNCTION forward(v d) RETURNS int LANGUAGE sql AS 'SELECT take(v) + take($1)';
CREATE FUNCTION strip(v varchar) RETURNS varchar LANGUAGE sql AS 'SELECT v';
CREATE FUNCTION each_value() RETURNS TABLE (n d) LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT src.n FROM src; END';
CREATE FUNCTION each_row() RETURNS TABLE (id int, n d) LANGUAGE sql STABLE AS 'SELECT id, n FROM src';
CREATE FUNCTION each_pair() RETURNS SETOF pair LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT n, id FROM src; END';
CREATE FUNCTION bad_rows() RETURNS TABLE (id int, n d) LANGUAGE sql STABLE AS 'SELECT id, bad FROM src';
CREATE PROCEDURE keep(INOUT v d) LANGUAGE plpgsql AS 'BEGIN END';
CREATE OPERATOR !! (RIGHTARG = d, FUNCTION = pass);
CREATE FUNCTION same(v anyelement) RETURNS anyelement LANGUAGE plpgsql AS 'BEGIN RETURN v; END';
CREATE FUNCTION head(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT $1[1]';
CREATE FUNCTION either(anycompatible, anycompatible) RETURNS anycompatible LANGUAGE sql AS 'SELECT coalesce($1, $2)';
CREATE FUNCTION twins(OUT a anyelement, v anyelement, OUT b anyarray) LANGUAGE sql AS 'SELECT v, ARRAY[v]';
CREATE FUNCTION each_of(anyarray) RETURNS SETOF anyelement LANGUAGE sql STABLE AS 'SELECT unnest($1)';
CREATE FUNCTION take_any(v anyelement) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN take(v); END';
CREATE FUNCTION take_field(r record) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN take(r.f1); END';
CREATE FUNCTION records() RETURNS SETOF record LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT id, n FROM src; END';
CREATE FUNCTION bad_records() RETURNS SETOF record LANGUAGE sql STABLE AS 'SELECT id, bad FROM src';
CREATE FUNCTION forge(anyelement, anyelement) RETURNS anyelement LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN 'bad'; END $$;
CREATE FUNCTION forge_sql(anyelement) RETURNS anyelement LANGUAGE sql AS $$ SELECT 'bad'::varchar $$;
CREATE FUNCTION forge_output(INOUT v anyelement) LANGUAGE plpgsql AS $$ BEGIN v := 'bad'; END $$;
CREATE FUNCTION later(d, d) RETURNS d LANGUAGE sql AS 'SELECT $2';
CREATE AGGREGATE last_of(d) (SFUNC = later, STYPE = d, FINALFUNC = pass);
CREATE AGGREGATE first_of(anycompatible) (SFUNC = either, STYPE = anycompatible);
CREATE AGGREGATE all_of(anycompatible) (SFUNC = array_append, STYPE = anycompatiblearray, INITCOND = '{}');
CREATE AGGREGATE bad_first(anycompatible) (SFUNC = either, STYPE = anycompatible, INITCOND = 'bad');
CREATE AGGREGATE forged(anyelement) (SFUNC = forge, STYPE = anyelement);
CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := 'bad'; RETURN NEW; END $$`

// copiesOfDomainValues must not call the function of a domain.
var copiesOfDomainValues = []string{
	"CREATE TABLE copy AS SELECT * FROM src",
	"CREATE MATERIALIZED VIEW copy AS SELECT * FROM src; REFRESH MATERIALIZED VIEW copy",
	"INSERT INTO dst SELECT id, n, list, p FROM src",
	"INSERT INTO lax_dst SELECT nothing FROM src",
	"INSERT INTO dst SELECT * FROM plain",
	"INSERT INTO dst SELECT DISTINCT id, n::d FROM (SELECT * FROM src ORDER BY n LIMIT 1) q",
	"INSERT INTO dst SELECT max(id), n FROM src GROUP BY n",
	"INSERT INTO dst SELECT 2, n FROM src UNION SELECT 3, n FROM src",
	"INSERT INTO dst SELECT 2, b.n FROM src a LEFT JOIN src b USING (id)",
	"INSERT INTO dst SELECT 2, n FROM src a FULL JOIN src b USING (n)",
	"WITH q AS (SELECT id, n FROM src) INSERT INTO dst TABLE q",
	"INSERT INTO dst SELECT 1, n FROM src ON CONFLICT (id) DO UPDATE SET n = excluded.n",
	"MERGE INTO dst USING src ON dst.id = src.id WHEN NOT MATCHED THEN INSERT VALUES (src.id, src.n)",
	"MERGE INTO dst USING src ON true WHEN MATCHED THEN UPDATE SET n = src.n",
	"UPDATE dst SET id = 3",
	"UPDATE dst SET n = n, p.m = 2",
	"UPDATE dst SET n = src.n, list = src.list FROM src",
	"SELECT n::d, list::d[], take(n), ROW(n, 1)::pair FROM src",
	`SELECT jsonb_populate_record(p, '{"m": 2}'), json_populate_record(empty, '{"m": 2}') FROM src`,
	"INSERT INTO dst SELECT 2, n FROM extended",
	"INSERT INTO dst SELECT 2, a.n::d FROM src a RIGHT JOIN src b ON false",
	"INSERT INTO dst SELECT coalesce(a.id, 3), a.n FROM src a FULL JOIN dst b USING (id)",
	"INSERT INTO dst SELECT 2 + grouping(n), n FROM src GROUP BY ROLLUP (n)",
	"UPDATE dst SET n = e.n FROM extended e",
	"INSERT INTO dst VALUES (2, give()), (3, (SELECT n FROM src))",
	"INSERT INTO dst SELECT * FROM (VALUES (2, give()), (3, give())) v",
	"INSERT INTO dst (n, id) SELECT (p).* FROM src ON CONFLICT DO NOTHING",
	"INSERT INTO dst (id, n, list[1]) SELECT id, n, n FROM src",
	"INSERT INTO dst SELECT * FROM each_row()",
	"UPDATE dst SET (id, n) = (SELECT id, n FROM src), list[2] = n, p.n = n",
	"UPDATE dst SET (id, n) = (SELECT id, n FROM src LIMIT 1)",
	"UPDATE plain SET n = n",
	"SELECT take_any(n), take_field(ROW(n)), take_field((ROW(ROW(n), 1)).f1) FROM src",
	"ALTER TABLE dst ADD g d GENERATED ALWAYS AS (coalesce(n, list[1])) STORED; INSERT INTO dst SELECT id, n FROM src; UPDATE dst SET n = n",
	"UPDATE derived SET other = 1",
	"ALTER TABLE dst ALTER list TYPE d USING n, ALTER n TYPE d USING coalesce(n, (p).n)",
	"ALTER TABLE dst ALTER id TYPE d USING n",
	"DO 'DECLARE r record; BEGIN SELECT ROW(n) AS nested INTO r FROM src; PERFORM take_field(r.nested); END'",
	"WITH RECURSIVE q AS (SELECT id, n FROM src UNION SELECT 3, n FROM q) INSERT INTO dst TABLE q",
	"WITH q AS (DELETE FROM src RETURNING id, n) INSERT INTO dst TABLE q",
	"WITH q AS (UPDATE src SET id = 3 RETURNING *) INSERT INTO dst SELECT id, n FROM q",
	"WITH q AS (INSERT INTO dst SELECT id, n FROM src RETURNING n) SELECT take(n) FROM q",
	"CREATE TABLE copy AS SELECT id, give() AS n, list[1:1] FROM src; INSERT INTO dst TABLE copy",
	"CREATE TABLE copy AS TABLE extended; INSERT INTO dst SELECT 2, n FROM copy",
	"SELECT forward(n), ARRAY[n]::d[], (SELECT take(n)) FROM src",
	"ALTER TABLE dst ADD r int DEFAULT 2 REFERENCES src ON DELETE SET NULL; DELETE FROM src",
	"DO 'DECLARE r record; BEGIN FOR r IN SELECT * FROM src LOOP r.n := r.n; INSERT INTO dst VALUES (r.id, r.n); END LOOP; END'",
	"DO 'DECLARE r src; BEGIN SELECT * INTO r FROM src; INSERT INTO dst VALUES (r.id, r.n, r.list); END'",
	"DO 'DECLARE v d := give(); c CURSOR FOR SELECT n FROM src; BEGIN OPEN c; FETCH c INTO v; CALL keep(v); END'",
	"DO 'DECLARE v d := give(); a d[] := ARRAY[v]; BEGIN a[2] := v; a := a || v; FOREACH v IN ARRAY a LOOP END LOOP; END'",
	"DO $$ BEGIN EXECUTE 'INSERT INTO dst VALUES (2, $1)' USING give(); END $$",
	withTrigger(beforeRow, "NEW.id := NEW.id + 10") + "INSERT INTO dst SELECT id, n, list FROM src; UPDATE dst SET n = n",
	withTrigger(beforeRow, "NEW.n := OLD.n; PERFORM take(NEW.n)") + "UPDATE dst SET id = 3",
	withTrigger(insteadOfRow, "INSERT INTO dst VALUES (NEW.id, NEW.n)") + "INSERT INTO plain SELECT 5, n FROM src; UPDATE plain SET id = 6",
	withTrigger("AFTER DELETE ON src REFERENCING OLD TABLE gone", "INSERT INTO dst SELECT id, n FROM gone") + "DELETE FROM src",
}

// valuesWithDomain are expressions over src that have the domain d.
var valuesWithDomain = []string{
	"CASE WHEN id = 2 THEN n ELSE (p).n END",
	"coalesce(n, give())",
	"greatest(n, list[1])",
	`least(n COLLATE "C", n)`,
	"pass(n)",
	"!! n",
	"each_value()",
	"(each_row()).n",
	"(SELECT n FROM src WHERE false)",
	"(SELECT n)",
	"(SELECT v FROM each_value() v)",
	"(SELECT v.n FROM each_pair() v)",
	"(SELECT v FROM unnest(list) v)",
	"(SELECT v.n FROM unnest(ARRAY[p]) v)",
	"(SELECT (r).n FROM (SELECT q AS r FROM (SELECT n) q) w)",
	"(ROW(n, 1)).f1",
	"same(n)",
	"(same(list))[1]",
	"head(list)",
	"either(n, n)",
	"(twins(n)).a",
	"(twins(n)).b[1]",
	"(SELECT v FROM each_of(list) v)",
	"(SELECT v FROM records() r (i int, v d))",
	"last_of(n)",
	"last_of(n) OVER ()",
	"first_of(n)",
	"(all_of(n))[1]",
	"(list[1:1])[5]",
	"(ARRAY[n, n])[1]",
	"(ARRAY(SELECT n))[1]",
	"(list || n)[1]",
	"(array_prepend(n, list))[1]",
	"unnest(list)",
	"(array_agg(n))[1]",
	"(max(list))[1]",
	"mode() WITHIN GROUP (ORDER BY n)",
	"lag(n) OVER ()",
	"lead(n, 1, n) OVER ()",
}

// valuesWithoutDomain are valid values of d that have its base type.
var valuesWithoutDomain = []string{
	"n::varchar",
	"n::varchar(5)",
	"n::varchar(1)",
	"(SELECT n::varchar)",
	"n || ''",
	"strip(n)",
	"same(n::varchar)",
	"either(n, bad)",
	"first_of(n::varchar)",
	"CASE WHEN id = 2 THEN n END",
	"coalesce(n, NULL)",
	"coalesce(n, bad)",
	"nullif(n, 'x')",
	"max(n)",
	"(ARRAY[n, bad])[1]",
	"(list || bad)[1]",
	"(list::varchar[])[1]",
	"lead(bad, 1, n) OVER ()",
	"(SELECT n UNION ALL SELECT bad LIMIT 1)",
}

// conversionsOf returns statements that convert each value to d in several ways.
func conversionsOf(values []string) (statements []string) {
	for _, v := range values {
		statements = append(statements,
			"INSERT INTO dst SELECT 2, "+v+" FROM src",
			"SELECT take("+v+") FROM src",
			"SELECT ("+v+")::d FROM src",
			"DO $$ DECLARE target d := give(); BEGIN SELECT "+v+" INTO target FROM src; UPDATE dst SET n = target; END $$")
	}
	return statements
}

const (
	beforeRow    = "BEFORE INSERT OR UPDATE ON dst FOR EACH ROW"
	insteadOfRow = "INSTEAD OF INSERT OR UPDATE ON plain FOR EACH ROW"
)

func withTrigger(event, body string) string {
	return "CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + body + "; RETURN NEW; END $$;" +
		"CREATE TRIGGER g " + event + " EXECUTE FUNCTION fire();"
}

const spoilRows = "CREATE TRIGGER g BEFORE INSERT OR UPDATE ON dst FOR EACH ROW EXECUTE FUNCTION spoil();"

// violationsOfDomains resemble copies, but produce a value that the domain rejects.
var violationsOfDomains = []string{
	"INSERT INTO dst SELECT id, bad FROM src",
	"INSERT INTO dst SELECT id FROM src",
	"INSERT INTO dst SELECT id, nullif(n, 'ok') FROM src",
	"INSERT INTO dst (id, n, list[1]) SELECT id, n, bad FROM src",
	"INSERT INTO dst SELECT 2, n FROM src UNION ALL SELECT 3, bad FROM src",
	"INSERT INTO dst SELECT coalesce(a.id, 3), n FROM src a FULL JOIN (SELECT bad AS n FROM src) b USING (n)",
	"INSERT INTO dst SELECT 1, n FROM src ON CONFLICT (id) DO UPDATE SET n = 'bad'",
	"INSERT INTO dst VALUES (1, 'bad') ON CONFLICT (id) DO UPDATE SET n = excluded.n",
	"DO $$ #variable_conflict use_variable\nDECLARE n varchar(5) := 'bad'; BEGIN INSERT INTO dst SELECT id, n FROM src; END $$",
	spoilRows + "INSERT INTO dst SELECT id, n FROM src",
	spoilRows + "UPDATE dst SET id = 3",
	"ALTER TABLE dst ADD g d GENERATED ALWAYS AS (CASE id WHEN 1 THEN 'ok' END) STORED; UPDATE dst SET id = 3",
	"ALTER TABLE src ALTER bad TYPE d",
	"ALTER TABLE src ADD added d",
	"UPDATE dst SET n = bad FROM src",
	"UPDATE dst SET list[2] = 'bad'",
	"UPDATE dst SET p.n = 'bad', p.m = 2",
	"UPDATE plain SET n = 'bad'",
	"SELECT bad::d FROM src",
	`SELECT jsonb_populate_record(p, '{"n": "bad"}') FROM src`,
	`SELECT jsonb_populate_record(p, '{"n": null}') FROM src`,
	`SELECT jsonb_populate_record(CASE WHEN id = 0 THEN p END, '{"m": 1}') FROM src`,
	"SELECT * FROM bad_rows()",
	"SELECT * FROM bad_records() r (i int, v d)",
	"SELECT forge(n, n) FROM src",
	"SELECT forge_sql(n) FROM src",
	"SELECT forge_output(n) FROM src",
	"SELECT take(bad_first(n)) FROM src",
	"SELECT forged(n::varchar(5)), forged(n) FROM src",
	"SELECT max(forge(n::varchar(5), n::varchar(5))), max(forge(n, n)) FROM src",
	"SELECT take_any(n), take_any(bad) FROM src",
	"ALTER TABLE dst ADD g d GENERATED ALWAYS AS (forge(n, n)) STORED",
	"ALTER TABLE dst ALTER n TYPE d USING forge(n, n)",
	"UPDATE derived SET v = 'bad'",
	"DO 'DECLARE v d := give(); BEGIN SELECT n INTO v FROM src WHERE false; END'",
	"INSERT INTO dst VALUES (2, give()), (3, 'bad')",
	"CREATE FUNCTION lag(d) RETURNS varchar LANGUAGE sql RETURN 'bad'; SELECT take(lag(n)) FROM src",
	"DO $$ DECLARE r record; BEGIN SELECT n INTO r FROM src; r.n := 'bad'; END $$",
	"DO $$ DECLARE r src; BEGIN SELECT * INTO r FROM src; r.list[1] := 'bad'; END $$",
	"DO $$ DECLARE a d[] := array_fill(give(), '{20}'); BEGIN a[1] := 'bad'; END $$",
	withTrigger(beforeRow, "NEW.n := give()") + "INSERT INTO dst VALUES (2, 'bad')",
	withTrigger(beforeRow, "NEW.n := give()") + "UPDATE dst SET n = 'bad'",
	withTrigger(beforeRow, "SELECT 5, bad INTO NEW.id, NEW.n FROM src") + "UPDATE dst SET id = 3",
	withTrigger(beforeRow, "NULL") + "SET LOCAL session_replication_role = replica; INSERT INTO dst VALUES (2, 'bad')",
	withTrigger(beforeRow, "NULL") + "SET LOCAL session_replication_role = replica; UPDATE dst SET n = 'bad'",
	withTrigger(beforeRow, "NULL") + "INSERT INTO dst VALUES (1, 'ok') ON CONFLICT (id) DO UPDATE SET n = 'bad'",
	withTrigger(insteadOfRow, "NULL") + "INSERT INTO plain VALUES (3, 'bad')",
	withTrigger(insteadOfRow, "NULL") + "UPDATE plain SET n = 'bad'",
}

// ownViolationsOfDomains are like violationsOfDomains, but PostgreSQL rejects them for their types.
var ownViolationsOfDomains = []string{
	"DO $$ DECLARE r record; BEGIN SELECT ROW(n) AS nested INTO r FROM src; r.nested := ROW('bad'::varchar); PERFORM take_field(r.nested); END $$",
	"WITH RECURSIVE q AS (SELECT id, ROW(n) AS r FROM src UNION ALL SELECT 3, ROW(bad) FROM q, src WHERE q.id = 2) SELECT take_field(r) FROM q",
	withTrigger(beforeRow, "RETURN ROW(1, 'bad'::varchar(5), NEW.list, NEW.p)") + "UPDATE dst SET id = 3",
	"DO 'DECLARE r record; BEGIN SELECT n INTO r FROM src; FOR i IN 1..2 LOOP PERFORM take(r.n); SELECT bad AS n INTO r FROM src; END LOOP; END'",
	"DO $$ DECLARE r record := (SELECT p FROM src); BEGIN FOR i IN 1..2 LOOP PERFORM take(r.n); r := ROW('bad')::lax_row; END LOOP; END $$",
	"WITH RECURSIVE q AS (SELECT id, n FROM src UNION SELECT 3, bad FROM q, src) INSERT INTO dst TABLE q",
}

// TestDomainsAreCheckedOnce checks that copying a value runs no function of its domain, and that all other values are
// checked.
func TestDomainsAreCheckedOnce(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		ours := newSpiedSession(t, s.ours(), strings.Clone)
		theirs := newSpiedSession(t, s.theirs(), strings.Clone)
		for name, session := range map[string]*spiedSession{"ssmr": ours, "PostgreSQL": theirs} {
			session.must(t, "SET ROLE author;"+recheckSchema+"; RESET ROLE")
			expect := func(statements []string, want string) {
				for _, sql := range statements {
					if got, err := session.observe(t, codeOperation{sql: "RESET ROLE;" + sql}, ""); got != want {
						t.Errorf("%s: %s: got the roles or SQLSTATE %q (%v), want %q", name, sql, got, err, want)
					}
				}
			}
			expect(copiesOfDomainValues, "")
			expect(conversionsOf(valuesWithDomain), "")
			superuser, _ := session.observe(t, codeOperation{sql: "RESET ROLE; SELECT valid('ok')"}, "")
			expect(conversionsOf(valuesWithoutDomain), superuser)
			expect(violationsOfDomains, "23514")
			if session == ours {
				expect(ownViolationsOfDomains, "23514")
			}
		}
	})
}
