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
CREATE TABLE lax_dst (n lax);
CREATE VIEW plain AS SELECT id, n FROM src;
CREATE VIEW extended AS SELECT b.n FROM src a LEFT JOIN src b ON false;
CREATE FUNCTION take(d) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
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
}

// ownViolationsOfDomains are like violationsOfDomains, but PostgreSQL stores the NULLs, and rejects the recursive query
// for its types.
var ownViolationsOfDomains = []string{
	"INSERT INTO dst SELECT 2, n FROM extended",
	"INSERT INTO dst SELECT 2, a.n::d FROM src a RIGHT JOIN src b ON false",
	"INSERT INTO dst SELECT coalesce(a.id, 3), a.n FROM src a FULL JOIN dst b USING (id)",
	"INSERT INTO dst SELECT 2 + grouping(n), n FROM src GROUP BY ROLLUP (n)",
	"INSERT INTO dst SELECT 2, (SELECT n FROM src WHERE false)",
	"UPDATE dst SET n = e.n FROM extended e",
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
			expect(violationsOfDomains, "23514")
			if session == ours {
				expect(ownViolationsOfDomains, "23514")
			}
		}
	})
}
