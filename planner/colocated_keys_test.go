package planner

import (
	"strconv"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

func TestColocatedKeysKeepStatementsInOnePartition(t *testing.T) {
	bubble.Test(t, testColocatedKeysKeepStatementsInOnePartition)
}

func testColocatedKeysKeepStatementsInOnePartition(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	const grouped = " WITH ('placement.group' = 'org', 'placement.group_name' = 'orgs')"
	for _, sql := range []string{
		"CREATE TABLE org (org int PRIMARY KEY)" + grouped,
		"CREATE TABLE person (id int PRIMARY KEY, org int NOT NULL REFERENCES org) WITH ('placement.follow' = 'person_org_fkey')",
		`CREATE TABLE item (id int PRIMARY KEY, org int NOT NULL REFERENCES org, owner int REFERENCES person INITIALLY DEFERRED, n int)
			WITH ('placement.follow' = 'item_org_fkey')`,
		"CREATE TABLE event (id int PRIMARY KEY, org int REFERENCES org, item int REFERENCES item) WITH ('placement.follow' = 'event_item_fkey')",
		"CREATE TABLE tag (org int, id int, PRIMARY KEY (org, id))" + grouped,
		"CREATE TABLE memo (org int, id int, item int REFERENCES item, PRIMARY KEY (org, id))" + grouped,
		`CREATE TABLE label (item int REFERENCES item, org int, a int, b int, FOREIGN KEY (org, a) REFERENCES tag ON DELETE SET NULL (a) ON UPDATE CASCADE,
			FOREIGN KEY (org, b) REFERENCES tag INITIALLY DEFERRED) WITH ('placement.follow' = 'label_item_fkey')`,
		"CREATE INDEX ON item (owner)",
		"INSERT INTO org SELECT generate_series(1, 4)",
		"INSERT INTO person SELECT org, org FROM org",
		"INSERT INTO item SELECT org, org, org FROM org",
		"INSERT INTO event SELECT org, org, org FROM org",
		"INSERT INTO memo SELECT org, org, org FROM org",
	} {
		d.run(sql)
	}
	for _, level := range []string{"read committed", "serializable"} {
		d.run("SET default_transaction_isolation = '" + level + "'")
		for _, sql := range []string{
			"SELECT FROM item WHERE owner = #",
			"SELECT FROM event WHERE org = #",
			"SELECT FROM memo WHERE item = #",
			"SELECT FROM item WHERE owner = # ORDER BY n LIMIT 5",
			"SELECT p.org, i.n FROM person p JOIN item i ON i.owner = p.id WHERE p.id = #",
			"SELECT p.org, i.n FROM person p JOIN item i ON i.owner = p.id WHERE p.org = #",
			"SELECT p.org, i.n FROM item i LEFT JOIN person p ON i.owner = p.id WHERE i.org = #",
			"UPDATE item SET n = 1 WHERE owner = #",
			"BEGIN; UPDATE item SET owner = NULL WHERE owner = #; UPDATE item SET owner = # WHERE id = #; SELECT FROM item WHERE owner = #; COMMIT",
			"BEGIN; UPDATE item SET n = 2 WHERE owner = #; UPDATE item SET n = 3 WHERE owner = #; COMMIT",
			"BEGIN; INSERT INTO tag VALUES (#, 1); INSERT INTO label VALUES (#, #, 1); COMMIT",
			"UPDATE tag SET id = 2 WHERE org = # AND id = 1",
			"BEGIN; DELETE FROM tag WHERE org = # AND id = 2; COMMIT",
		} {
			d.sampler.Reset()
			for org := 1; org <= 4; org++ {
				d.run(strings.ReplaceAll(sql, "#", strconv.Itoa(org)))
			}
			if got := d.rows("SELECT single_partition FROM ssmr.locality")[0][0]; got != "1" {
				t.Errorf("%s, at %s: the share of single-partition transactions is %s, want 1", sql, level, got)
			}
		}
	}
}
