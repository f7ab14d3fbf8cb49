package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startShop opens a session in the database shop, which has one object of each kind that a three-part name can refer to.
func startShop(t *testing.T) (initial, shop session) {
	initial = startNode(t)
	initial.exec("CREATE DATABASE shop")
	shop = initial.in("shop")
	shop.exec(`CREATE TYPE shop.public.size AS ENUM ('s', 'l');
		CREATE FUNCTION shop.public.twice(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2 * n';
		CREATE PROCEDURE shop.public.idle() LANGUAGE sql AS 'SELECT 1';
		CREATE TABLE item (id int DEFAULT shop.public.twice(1) CHECK (shop.public.twice(id) > 0), size shop.public.size);
		INSERT INTO item VALUES (1, 'l')`)
	return initial, shop
}

func TestNamesWithDatabase(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		_, s := startShop(t)
		for _, c := range []struct{ before, after, want string }{
			{"SELECT ", `."public"."twice"(2)`, "4"},
			{"SELECT * FROM ", ".public.twice(2)", "4"},
			{"SELECT ", ".pg_catalog.count(*) FROM item", "1"},
			{"SELECT ", ".pg_catalog.generate_series(1, 2)", "1,2"},
			{"SELECT 'l'::", ".public.size", "l"},
			{"SELECT '{1}'::", ".pg_catalog.int4[]", "{1}"},
			{"SELECT ", ".public.size 's'", "s"},
			{"SELECT ", ".pg_catalog.varchar(1) 'ab'", "a"},
			{"CALL ", ".public.idle()", ""},
		} {
			s.want(c.before+"shop"+c.after, c.want)
			s.want(c.before+"other"+c.after, "0A000")
		}
		s.want("SELECT a.shop.public.twice(1)", "42601")
		s.want("SELECT 1::a.shop.pg_catalog.int4", "42601")
	})
}

// A definition that named its database would fail in a copy of the database, and in a dump that is restored under another name.
func TestDefinitionsOmitDatabase(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		initial, s := startShop(t)
		const query = `SELECT"shop".public.item.id, shop.public.twice(shop . public.item.id), shop.pg_catalog.abs(-3),
			's'::shop.public.size AS small, 4::shop.pg_catalog.int8, shop.public.item.size FROM shop.public.item`
		s.exec("CREATE VIEW listed AS " + query)
		s.exec("CREATE VIEW starred AS SELECT shop.public.item.* FROM item, shop.pg_catalog.generate_series(1, 1)")
		s.exec("CREATE FUNCTION counted() RETURNS bigint BEGIN ATOMIC SELECT count(*) FROM (" + query + ") q; END")
		s.exec("CREATE POLICY p ON item USING (EXISTS (SELECT shop.public.listed.id FROM listed))")
		s.exec("CREATE INDEX ON item (shop.public.twice(id)) WHERE size = 'l'::shop.public.size")
		initial.exec("CREATE DATABASE copied TEMPLATE shop")

		s = initial.in("copied")
		s.want("TABLE listed", "1 2 3 s 4 l")
		s.want("TABLE starred", "1 l")
		s.want("SELECT counted()", "1")
		s.want("INSERT INTO item DEFAULT VALUES RETURNING id", "2")
		s.want(`SELECT d FROM (
			SELECT definition FROM pg_views WHERE schemaname = 'public'
			UNION ALL SELECT pg_get_functiondef('counted'::regproc)
			UNION ALL SELECT qual FROM pg_policies
			UNION ALL SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'
			UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
			UNION ALL SELECT pg_get_constraintdef(oid) FROM pg_constraint) q (d) WHERE d LIKE '%shop%'`, "")
	})
}
