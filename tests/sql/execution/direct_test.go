package execution

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// forEachShopLayout runs a test for each placement. create makes the tables in a session's database.
func forEachShopLayout(t *testing.T, test func(s session, create func(session))) {
	for _, layout := range []struct {
		name, shop, product string
		args                []string
	}{
		{name: "auto"},
		{name: "hash", args: []string{harness.Hash}},
		{"placement groups", "WITH ('placement.group' = 'id')", "WITH ('placement.follow' = 'of_shop')", []string{harness.Hash}},
	} {
		create := func(s session) {
			s.exec(`CREATE TABLE shop (id int PRIMARY KEY, name text) ` + layout.shop + `;
				CREATE TABLE product (id int PRIMARY KEY, shop int NOT NULL CONSTRAINT of_shop REFERENCES shop, code text UNIQUE,
					stock int CHECK (stock >= 0)) ` + layout.product + `;
				CREATE FUNCTION sell(p int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE old int; BEGIN
					SELECT stock INTO old FROM product WHERE id = p FOR UPDATE;
					UPDATE product SET stock = old - 1 WHERE id = p;
					RETURN old; END $$`)
			s.exec(`INSERT INTO shop SELECT g, 'shop' || g FROM generate_series(1, 8) g;
				INSERT INTO product SELECT g, g, 'c' || g, g FROM generate_series(1, 8) g`)
			s.exec("ALTER TABLE product ADD color text DEFAULT 'red'")
			s.exec("SELECT FROM product WHERE code = 'c2'") // teaches the row hint
		}
		t.Run(layout.name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { test(startNode(t, layout.args...), create) })
		})
	}
}

func (s session) directRequests() int {
	n, _ := strconv.Atoi(s.exec("SELECT value FROM ssmr.counters WHERE name = 'direct_requests'"))
	return n
}

func TestStatementsOnOneKeyRunDirectly(t *testing.T) {
	forEachShopLayout(t, func(s session, create func(session)) {
		create(s)
		observer := s.another()
		for _, c := range []struct {
			sql, want   string
			minRequests int
		}{
			{"SELECT * FROM product WHERE id = 2", "2 2 c2 2 red", 1},
			{"SELECT upper(code) FROM product WHERE code = 'c2' ORDER BY id LIMIT 1", "C2", 1},
			{"SELECT stock FROM product WHERE code = 'c2' FOR UPDATE", "2", 2},
			{"SELECT name FROM shop WHERE id = 2 AND name = 'other'", "", 1},
			{"UPDATE product SET stock = 9 WHERE id = 2 RETURNING stock", "9", 1},
			{"INSERT INTO product VALUES (20, 2, 'c20', 0) RETURNING color", "red", 3},
			{"DELETE FROM product WHERE id = 2 RETURNING code", "c2", 2},
			{"SELECT sell(3)", "3", 2},
		} {
			for _, setting := range []string{"delegation = off", "delegation = always", "direct_execution = off"} {
				s.exec("BEGIN; SET LOCAL ssmr." + setting)
				before := observer.directRequests()
				s.want(c.sql, c.want)
				got := observer.directRequests() - before
				if off := setting == "direct_execution = off"; off && got > 0 || !off && got < c.minRequests {
					s.Errorf("%s with %s made %d direct requests; want at least %d, or none if they are off", c.sql, setting, got, c.minRequests)
				}
				s.exec("ROLLBACK")
			}
		}
	})
}

func TestDirectReadLocksOnlyItsResult(t *testing.T) {
	forEachShopLayout(t, func(s session, create func(session)) {
		create(s)
		other := s.another()
		for condition, want := range map[string]string{
			"id = 2": "55P03", "code = 'c2'": "55P03", "id = 2 AND stock = 0": "2", "code = 'c2' AND stock = 0": "2", "id = 2 LIMIT 0": "2",
		} {
			s.exec("BEGIN; SELECT * FROM product WHERE " + condition + " FOR UPDATE")
			other.exec("BEGIN")
			other.want("SELECT id FROM product WHERE id = 2 FOR UPDATE NOWAIT -- after "+condition, want)
			other.exec("ROLLBACK")
			s.exec("ROLLBACK")
		}

		s.exec("BEGIN; UPDATE product SET stock = 7 WHERE id = 2")
		other.want("SELECT stock FROM product WHERE id = 2", "2")
		sold := other.inBackground("SELECT sell(2)", s.another())
		s.exec("COMMIT")
		if got := <-sold; got != "7" {
			s.Errorf("after its wait, the function saw a stock of %s, want 7", got)
		}
	})
}

func TestDirectReadObeysRowSecurity(t *testing.T) {
	forEachShopLayout(t, func(s session, create func(session)) {
		create(s)
		s.exec(`CREATE ROLE clerk; GRANT SELECT (id, code, stock) ON product TO clerk;
			ALTER TABLE product ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON product USING (shop = current_setting('app.shop')::int)`)
		s.exec("SET ROLE clerk; SET app.shop = 1")
		s.want("SELECT code FROM product WHERE id = 1", "c1")
		s.want("SELECT code FROM product WHERE id = 2", "")
		s.want("SELECT id FROM product WHERE code = 'c2' AND 1 / (stock - 2) = 0", "")
		s.want("SELECT color FROM product WHERE id = 1", "42501")
	})
}

// TestDirectExecutionMatchesGeneralPath sends random statements to two databases, one of which uses only the general path.
func TestDirectExecutionMatchesGeneralPath(t *testing.T) {
	forEachShopLayout(t, func(direct session, create func(session)) {
		direct.exec("CREATE DATABASE general")
		general := direct.in("general")
		general.exec("SET ssmr.direct_execution = off")
		create(direct)
		create(general)
		run := func(sql string) error {
			want, err := general.query(sql)
			direct.want(sql, want)
			return err
		}
		random := testrand.New(direct.T)
		for round := 0; round < 100 && !direct.Failed(); round++ {
			_, _ = direct.query(fmt.Sprintf("MOVE shop WHERE id = %d TO PARTITION %d", 1+random.IntN(8), 1+random.IntN(4))) // fails with auto
			_ = run(randomShopStatement(random))
			_ = run("BEGIN; SAVEPOINT s")
			for range 8 {
				if run(randomShopStatement(random)) != nil || random.IntN(8) == 0 {
					_ = run("ROLLBACK TO s")
				}
			}
			_ = run("COMMIT")
			_ = run("SELECT * FROM product ORDER BY id")
		}
	})
}

func randomShopStatement(random *rand.Rand) string {
	return randomStatementOf(random, []string{
		"SELECT * FROM shop WHERE id = #",
		"SELECT * FROM product WHERE id = #",
		"SELECT * FROM product WHERE code = 'c#' LIMIT 1",
		"SELECT 10 / stock FROM product WHERE code = 'c#' AND stock < # FOR UPDATE",
		"SELECT DISTINCT code FROM product WHERE id = # OFFSET # / 8",
		"SELECT sell(#)",
		"INSERT INTO product VALUES (#, #, 'c#', #) RETURNING *",
		"INSERT INTO product VALUES (#, #, 'c#', 1) ON CONFLICT (code) DO UPDATE SET stock = product.stock + 1 RETURNING *",
		"INSERT INTO shop VALUES (#) ON CONFLICT DO NOTHING RETURNING id",
		"UPDATE product SET code = 'c#' WHERE id = # RETURNING *",
		"UPDATE product SET shop = # WHERE code = 'c#' RETURNING *",
		"UPDATE product SET id = # WHERE id = # RETURNING *",
		"DELETE FROM product WHERE id = # AND stock < # RETURNING *",
		"DELETE FROM shop WHERE id = # RETURNING *",
	})
}
