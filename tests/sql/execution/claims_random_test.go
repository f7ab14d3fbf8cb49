package execution

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// The same random statements run on tables with and without placement groups.
func TestClaimsAgreeWithUnplacedTables(t *testing.T) {
	const schema = `CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE member (id int PRIMARY KEY, org int CONSTRAINT m REFERENCES org, code int UNIQUE, n int) WITH ('placement.follow' = 'm');
		CREATE UNIQUE INDEX partial ON member ((n + 1)) WHERE code > 3;
		CREATE TABLE task (id int PRIMARY KEY, m int CONSTRAINT k REFERENCES member ON DELETE CASCADE ON UPDATE CASCADE DEFERRABLE, UNIQUE (m, id)) WITH ('placement.follow' = 'k');
		CREATE TABLE by_code (m int REFERENCES member (code) DEFERRABLE);
		CREATE FUNCTION put(a int, b int, c int) RETURNS text LANGUAGE plpgsql AS $$BEGIN
			INSERT INTO member VALUES (a, b, c); INSERT INTO member VALUES (c, b, a); RETURN (SELECT id FROM member WHERE code = c);
			EXCEPTION WHEN unique_violation THEN RETURN 'taken'; END$$;
		INSERT INTO org SELECT generate_series(1, 4)`
	statements := []string{
		"INSERT INTO member VALUES (#, @, #, #)", "INSERT INTO member VALUES (#, @, #, #)", "INSERT INTO member VALUES (#, @, #, #), (#, @, #, #)",
		"INSERT INTO member VALUES (#, @, #, #), (#, @, #, #) ON CONFLICT DO NOTHING RETURNING id",
		"INSERT INTO member VALUES (#, @, #, #), (#, @, #, #) ON CONFLICT (code) DO UPDATE SET n = excluded.n RETURNING id",
		"INSERT INTO member VALUES (#, @, #, #) ON CONFLICT (id) DO UPDATE SET org = excluded.org, code = excluded.code RETURNING id",
		"DELETE FROM member WHERE id = # RETURNING code", "DELETE FROM member WHERE code = # RETURNING id", "DELETE FROM member WHERE org = @",
		"DELETE FROM member WHERE code IN (#, #, #)", "DELETE FROM by_code", "DELETE FROM task WHERE id = #",
		"UPDATE member SET code = # WHERE id = #", "UPDATE member SET org = @ WHERE code = #", "UPDATE member SET id = # WHERE code = #",
		"UPDATE member SET n = # WHERE code = # RETURNING id",
		"WITH d AS (DELETE FROM member WHERE code = # RETURNING *) INSERT INTO member SELECT id, @, #, n FROM d RETURNING id",
		"WITH d AS (DELETE FROM member WHERE id = # RETURNING *) INSERT INTO member SELECT #, @, code, n FROM d RETURNING id",
		"WITH i AS (INSERT INTO member VALUES (#, @, #) RETURNING *) INSERT INTO member SELECT #, @, code FROM i",
		"WITH i AS (INSERT INTO member VALUES (#, @, #) RETURNING *) INSERT INTO member SELECT #, @, code FROM i ON CONFLICT DO NOTHING",
		"WITH i AS (INSERT INTO member VALUES (#, @, #) RETURNING *) SELECT m.id FROM i JOIN member m ON m.code = i.code",
		"WITH i AS (INSERT INTO member VALUES (#, @, #) RETURNING *) INSERT INTO by_code SELECT code FROM i",
		"MERGE INTO member m USING (VALUES (#, #)) v (id, code) ON m.code = v.code WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (v.id, @, v.code)",
		"SELECT put(#, @, #)", "INSERT INTO task VALUES (#, #)", "INSERT INTO task VALUES (#, #) ON CONFLICT DO NOTHING", "INSERT INTO by_code VALUES (#)",
		"SELECT * FROM member WHERE id = #", "SELECT * FROM member WHERE code = #", "SELECT count(*) FROM member WHERE code = #",
		"SELECT * FROM member WHERE code = # FOR UPDATE", "SELECT id FROM member WHERE n + 1 = # AND code > 3",
		"SELECT id FROM member WHERE code = # OR id = # ORDER BY 1", "SELECT id FROM task WHERE m = # ORDER BY 1",
		"SELECT v, m.id FROM (VALUES (#), (#), (#)) x (v) LEFT JOIN member m ON m.code = v ORDER BY 1",
		"SELECT v, (SELECT id FROM member WHERE code = v), EXISTS (SELECT FROM member WHERE id = v) FROM generate_series(1, 8) v",
		"SELECT m.id, k.id FROM member m LEFT JOIN task k ON k.m = m.id WHERE m.code = # ORDER BY 2",
	}
	const triggers = `CREATE TABLE seen (id int, found bigint);
		CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN
			INSERT INTO seen SELECT coalesce(NEW.id, OLD.id), count(*) FROM member WHERE code = coalesce(NEW.code, OLD.code);
			RETURN coalesce(NEW, OLD); END$$;
		CREATE TRIGGER a AFTER INSERT OR DELETE ON member FOR EACH ROW EXECUTE FUNCTION look();
		CREATE TRIGGER b BEFORE INSERT OR DELETE ON member FOR EACH ROW EXECUTE FUNCTION look();
		CREATE FUNCTION owner_of(int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT id FROM member WHERE code = $1); END';
		ALTER TABLE member ADD UNIQUE (n) DEFERRABLE`
	withTriggers := append(slices.Clone(statements), "SELECT count(*), sum(id * found) FROM seen", "SELECT count(*), sum(id * found) FROM seen",
		"INSERT INTO member VALUES (#, @, #) RETURNING owner_of(code)", "UPDATE member SET n = 9 - n",
		"CLOSE ALL; INSERT INTO member VALUES (#, @, #); DECLARE c CURSOR FOR SELECT id FROM member WHERE code IN (#, #, #) ORDER BY 1;"+
			"DELETE FROM member WHERE code = #; FETCH ALL c")
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				nodes := startNodes(t, 1+2*int(seed%2), harness.Hash, "--raft-groups", "4")
				s, plain := nodes[0], nodes[0].another()
				s.exec(schema)
				plain.exec("CREATE SCHEMA plain; SET search_path = plain;" + placementClause.ReplaceAllString(schema, ""))
				statements := statements
				if seed >= 4 {
					statements = withTriggers
					s.exec(triggers)
					plain.exec(triggers)
				}
				if seed%4 >= 2 || seed == 5 {
					s.exec("SET ssmr.delegation = always")
				}
				random := rand.New(rand.NewPCG(seed, uint64(testrand.Seed(t))))
				var history []string
				both := func(sql string) (failed bool) {
					for strings.ContainsAny(sql, "#@") {
						sql = strings.Replace(sql, "#", strconv.Itoa(1+random.IntN(8)), 1)
						sql = strings.Replace(sql, "@", strconv.Itoa(1+random.IntN(4)), 1)
					}
					got, gotErr := s.query(sql)
					want, err := plain.query(sql)
					history = append(history, sql+" => "+want)
					if got != want && (gotErr == nil || err == nil || got[:2] > "23" && got[:2] != want[:2]) {
						t.Fatalf("got %q (%v) at the end of\n%s", got, gotErr, strings.Join(history[max(0, len(history)-12):], "\n"))
					}
					return err != nil
				}
				pick := func(list ...string) string { return list[random.IntN(len(list))] }
				for round := range effort.Pick(60, 400) {
					if random.IntN(2) == 0 {
						both(pick(statements...))
						continue
					}
					both("BEGIN ISOLATION LEVEL " + pick("READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE") + pick("", "; SET CONSTRAINTS ALL DEFERRED"))
					for range 6 {
						if both("SAVEPOINT s; "+pick(statements...)) || random.IntN(8) == 0 {
							both("ROLLBACK TO s")
						}
					}
					both(pick("COMMIT", "COMMIT", "ROLLBACK"))
					both("SELECT * FROM member ORDER BY id")
					if round%4 == 0 {
						s.checkTables()
						both("VACUUM member, task")
					}
				}
			})
		})
	}
}
