package execution

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startBilling returns a session with 60 organizations, the first of which has half of the 6,000 events. The events are a minute
// apart, and the last one is from now.
func startBilling(t *testing.T, args ...string) session {
	s := startNode(t, args...)
	s.exec(`CREATE EXTENSION btree_gin; CREATE EXTENSION pg_trgm;
		CREATE TABLE org (id int PRIMARY KEY, slug text UNIQUE);
		CREATE TABLE customer (id int PRIMARY KEY, org int NOT NULL, name text);
		CREATE TABLE event (id int PRIMARY KEY, org int NOT NULL, customer int NOT NULL, code text, at timestamptz, open boolean);
		CREATE INDEX ON customer (org); CREATE INDEX ON customer (name);
		CREATE INDEX ON event USING gin (org, code gin_trgm_ops);
		CREATE INDEX ON event (org, at); CREATE INDEX ON event (customer); CREATE INDEX ON event (at); CREATE INDEX ON event (org, code)`)
	s.exec(`INSERT INTO org SELECT g, 'org' || g FROM generate_series(1, 60) g;
		INSERT INTO customer SELECT g, CASE WHEN g % 2 = 0 THEN 1 ELSE 2 + g % 59 END, 'name' || g FROM generate_series(0, 599) g;
		INSERT INTO event SELECT g, c.org, c.id, 'code' || g, now() - (6000 - g) * interval '1 minute', g % 1000 = 0
			FROM generate_series(1, 6000) g JOIN customer c ON c.id = CASE WHEN g % 4 = 0 THEN 0 ELSE g % 600 END`)
	s.awaitIndexBuilds()
	s.exec("ANALYZE")
	return s
}

// billingQuery is a query with its result, and the most rows that it may read in one partition.
type billingQuery struct {
	name, sql, want string
	rows            int
}

var billingQueries = []billingQuery{
	{"range that ends at the current time",
		"SELECT count(*) FROM customer c JOIN event e ON e.customer = c.id WHERE c.org = 1 AND e.at > now() - interval '10 minutes' AND e.id < 5995", "2", 400},
	{"range below the resolution of the sample",
		"SELECT count(name) FROM event e JOIN customer c ON c.id = e.customer WHERE e.id BETWEEN 1001 AND 1002", "2", 10},
	{"constant on both sides of a join",
		"SELECT e.id FROM event e JOIN org o ON o.id = e.org WHERE o.id = 1 ORDER BY e.at DESC LIMIT 2", "6000,5998", 100},
	{"first row of a join with many matches",
		"SELECT EXISTS (SELECT FROM customer c JOIN event e ON e.customer = c.id WHERE c.name IN ('name0', 'name1'))", "t", 10},
	{"EXISTS on two columns with a common key",
		"SELECT count(*) FROM customer c WHERE name = 'name0' AND EXISTS (SELECT FROM event e WHERE e.customer = c.id AND e.org = c.org)", "1", 10},
	{"EXISTS for each organization",
		"SELECT count(*) FROM org o WHERE EXISTS (SELECT FROM event e WHERE e.org = o.id)", "60", 200},
	{"join by the organization, and an index",
		"SELECT e.id FROM event e JOIN org o ON o.id = e.org WHERE slug = 'org1' AND code = 'code8'", "8", 10},
	{"ordinary index next to an inverted one",
		"SELECT max(id) FROM (SELECT * FROM event WHERE org = 1 ORDER BY at LIMIT 200) e", "400", 250},
	{"keys from a UNION with a subquery",
		`SELECT count(*) FROM event WHERE org = 1 AND id IN (SELECT id FROM event WHERE id = 8
			UNION SELECT id FROM event WHERE org = 1 AND customer IN (SELECT id FROM customer WHERE name = 'name2'))`, "11", 50},
	{"frequent values in key order",
		"SELECT id FROM event WHERE customer IN (0, 1) ORDER BY id LIMIT 2", "1,4", 100},
	{"range within an organization that a join fixes",
		"SELECT count(*) FROM event e JOIN org o ON o.id = e.org WHERE o.id = 1 AND code BETWEEN 'code5990' AND 'code5999'", "5", 20},
	{"range within organizations that a join finds",
		"SELECT count(*) FROM event e JOIN org o ON o.id = e.org WHERE slug = 'org1' AND at > now() - interval '290 minutes 30 seconds' AND e.id < 5800", "45", 200},
	{"range that repeats a constant",
		`SELECT e.id FROM event e WHERE org = 1 AND org IN (SELECT id FROM org WHERE id BETWEEN 1 AND 3) AND NOT open
			ORDER BY at DESC LIMIT 1`, "5998", 200},
	{"anti-join that is written as an outer join",
		`SELECT count(*) FROM customer c LEFT JOIN event e ON e.customer = c.id WHERE c.name IN ('name0', 'name4') AND e.id IS NULL`, "1", 10},
	{"semi-join before an outer join",
		`SELECT count(e.id) FROM customer c LEFT JOIN event e ON e.customer = c.id
			WHERE c.id < 2 AND c.org IN (SELECT id FROM org WHERE slug = 'org3')`, "10", 50},
	{"queue with a filter outside the index",
		"SELECT id FROM event WHERE id % 101 = 0 ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED", "101", 450},
}

func TestEstimatesLeadToCheapPlans(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const partitions = 2
		s := startBilling(t, "--partitions", fmt.Sprint(partitions))
		check := func(layout string, partitions int) {
			for _, q := range billingQueries {
				sql := fmt.Sprintf("/* %s, %s */ %s", q.name, layout, q.sql)
				s.want(sql, q.want)
				s.wantAtMost(sql, "Rows Scanned", q.rows*partitions)
			}
		}
		check("unplaced", 1)
		s.exec(`ALTER TABLE org SET ('placement.group' = 'id', 'placement.group_name' = 'org')`)
		s.exec(`ALTER TABLE event SET ('placement.group' = 'org', 'placement.group_name' = 'org')`)
		s.awaitIndexBuilds()
		s.exec("ANALYZE")
		check("placed", partitions)
	})
}

// Row security hides the values of the statistics, but the optimizer still knows that a policy is selective.
func TestEstimatesIncludeRowSecurity(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startBilling(t)
		s.exec(`CREATE ROLE app; GRANT SELECT ON event, customer TO app; ALTER TABLE event ENABLE ROW LEVEL SECURITY;
			CREATE POLICY own ON event USING (org = current_setting('app.org')::int)`)
		s.exec("SET ROLE app; SET app.org = 3")
		const sql = "SELECT count(*) FROM event e WHERE open AND customer IN (SELECT id FROM customer WHERE name LIKE 'name%')"
		s.want(sql, "0")
		s.wantAtMost(sql, "Rows Scanned", 100)

		s.exec("SET app.org = 1") // 30 times larger than the estimate
		for _, page := range []string{
			"SELECT e.id FROM event e JOIN customer c ON c.id = e.customer WHERE e.org = 1 ORDER BY at DESC LIMIT 60",
			"SELECT id FROM event e WHERE NOT EXISTS (SELECT FROM customer c WHERE c.id = e.customer AND name = 'name2') ORDER BY at DESC LIMIT 60",
		} {
			s.wantAtMost(page, "Rows Scanned", 1000)
		}
	})
}

// Each partition is first asked for its share of a limit. Only those that run out of rows are asked again.
func TestFirstRowsOfAllPlacementGroups(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		const partitions = 12
		s := startNode(t, "--partitions", fmt.Sprint(partitions))
		s.exec(`CREATE TABLE post (org int, id int, at int, PRIMARY KEY (org, id)) WITH ('placement.group' = 'org'); CREATE INDEX ON post (at)`)
		s.exec(`CREATE TABLE note (id int PRIMARY KEY, body text); INSERT INTO note SELECT g * 7, 'n' FROM generate_series(1, 20) g`)
		s.exec(`INSERT INTO post SELECT CASE WHEN g % 2 = 0 OR g > 5900 THEN 0 WHEN g % 3 = 0 THEN 1 ELSE g % 101 END, g, g / 3 FROM generate_series(1, 6000) g`)
		s.awaitIndexBuilds()
		s.exec("ANALYZE")
		for _, begin := range []string{"SELECT", "BEGIN", "BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE"} {
			s.exec(begin)
			for _, page := range [][2]int{{10, 0}, {50, 0}, {7, 93}, {300, 0}, {20, 2500}, {100, 5950}} {
				for _, order := range []string{"at, id", "at DESC, id DESC"} {
					clauses := fmt.Sprintf("ORDER BY %s LIMIT %d OFFSET %d", order, page[0], page[1])
					for _, from := range []string{"SELECT id FROM %s ", "SELECT id, body FROM %s LEFT JOIN note USING (id) "} {
						const generated = "(SELECT g AS id, g / 3 AS at FROM generate_series(1, 6000) g) p"
						s.want(fmt.Sprintf(from, "post")+clauses, s.exec(fmt.Sprintf(from, generated)+clauses))
					}
				}
			}
			s.exec("ROLLBACK")
		}
		s.wantAtMost("SELECT id FROM post ORDER BY at DESC LIMIT 100", "Rows Scanned", 100*partitions/3)
		s.wantAtMost("SELECT id FROM post ORDER BY at LIMIT 100", "Rows Scanned", 100*partitions/2)
		s.wantAtMost("SELECT id, body FROM post LEFT JOIN note USING (id) ORDER BY at LIMIT 20 OFFSET 80", "Rows Scanned", 100*partitions/2)
	})
}

// A join on the tenant and the parent's key keeps as many rows as one on the key alone, so a page needs only its own parents.
func TestEstimatesOfJoinOnTenantAndKey(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t)
		s.exec(`CREATE TABLE visit (id int PRIMARY KEY, site int NOT NULL, country text);
			CREATE TABLE hit (id int PRIMARY KEY, site int NOT NULL, visit int NOT NULL, at int);
			CREATE INDEX ON visit (site); CREATE INDEX ON hit (site, at);
			INSERT INTO visit SELECT g, CASE WHEN g % 2 = 0 THEN 1 ELSE 2 + g % 59 END, 'c' || g % 7 FROM generate_series(0, 1999) g;
			INSERT INTO hit SELECT g, v.site, v.id, g FROM generate_series(1, 12000) g JOIN visit v ON v.id = g % 2000`)
		check := func(layout string) {
			s.awaitIndexBuilds()
			s.exec("ANALYZE")
			for _, on := range []string{"v.id = h.visit AND v.site = h.site", "h.site = v.site AND h.visit = v.id"} {
				page := fmt.Sprintf("/* %s */ SELECT h.id, v.country FROM hit h JOIN visit v ON %s WHERE h.site = 1 AND h.at <= 4000 ORDER BY h.at DESC LIMIT 20", layout, on)
				s.want("SELECT count(country), min(id) FROM ("+page+") p", "20 3962")
				s.wantAtMost(page, "Rows Scanned", 100)
			}
		}
		check("unplaced")
		s.exec(`ALTER TABLE visit SET ('placement.group' = 'site', 'placement.group_name' = 'site')`)
		s.exec(`ALTER TABLE hit SET ('placement.group' = 'site', 'placement.group_name' = 'site')`)
		check("placed")
	})
}
