package execution

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestUniqueKeysHashByLocalID uses unique indexes that lack the followed key, but include a generated key or a colocated one.
func TestUniqueKeysHashByLocalID(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash)
		s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
			CREATE TABLE person (id bigserial PRIMARY KEY, org int REFERENCES org, kind int DEFAULT 0, UNIQUE (kind, id))
				WITH ('placement.follow' = 'person_org_fkey');
			CREATE TABLE file (id uuid DEFAULT gen_random_uuid(), org int NOT NULL, version int DEFAULT 0, UNIQUE (id, version), PRIMARY KEY (id))
				WITH ('placement.group' = 'org', 'placement.group_name' = 'org');
			CREATE TABLE desk (org int REFERENCES org, person bigint REFERENCES person, day int, UNIQUE (day, person))
				WITH ('placement.follow' = 'desk_org_fkey');
			CREATE TABLE room (host bigint REFERENCES person, org int REFERENCES org, name text, UNIQUE (org, name))
				WITH ('placement.follow' = 'room_host_fkey');
			INSERT INTO org SELECT generate_series(1, 6)`)
		s.exec("ALTER SEQUENCE person_id_seq SET (local_to_group = true)")
		s.wantLocal("INSERT INTO person (org) VALUES (#)")
		s.wantLocal("INSERT INTO file (org) VALUES (#); UPDATE file SET version = 1 WHERE org = #")
		s.exec("CREATE UNIQUE INDEX ON person (id, (kind + 1))")
		for _, id := range strings.Split(s.exec("SELECT id || ' ' || org FROM person"), ",") {
			person, org, _ := strings.Cut(id, " ")
			s.wantLocal("INSERT INTO desk VALUES (" + org + ", " + person + ", #); INSERT INTO room VALUES (" + person + ", " + org + ", 'r#')")
			s.wantLocal("UPDATE person SET kind = # WHERE id = " + person)
		}

		// Uniqueness depends neither on the colocation of the key, nor on the location of the rows.
		for _, sql := range []string{
			"SELECT",
			"INSERT INTO desk SELECT 1, id, 100 FROM person WHERE org = 2",
			"MOVE GROUP org WHERE id < 4 TO PARTITION 2",
			"UPDATE person SET org = 5 WHERE org = 3",
		} {
			s.exec(sql)
			s.want("INSERT INTO desk SELECT 6, person, day FROM desk WHERE org = 3 LIMIT 1", "23505")
			s.want("INSERT INTO desk SELECT 6, person, day FROM desk ON CONFLICT DO NOTHING RETURNING day", "")
			s.exec("INSERT INTO desk VALUES (1, NULL, 1), (2, NULL, 1); DELETE FROM desk WHERE person IS NULL")
			s.checkTables()
		}
		s.addPartitions(7)
		s.exec("CREATE DATABASE copy TEMPLATE postgres")
		for _, s := range []session{s, s.in("copy")} {
			s.want("INSERT INTO desk SELECT 6, person, day FROM desk ON CONFLICT DO NOTHING RETURNING day", "")
			s.checkTables()
		}
	})
}
