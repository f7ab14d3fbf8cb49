package execution

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestGeneratedUUIDsStayInOnePartition(t *testing.T) {
	testcluster.Run(t, testGeneratedUUIDsStayInOnePartition)
}

func testGeneratedUUIDsStayInOnePartition(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE item (id int PRIMARY KEY, org int CONSTRAINT i REFERENCES org) WITH ('placement.follow' = 'i');
		CREATE TABLE note (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), token uuid UNIQUE DEFAULT uuid_generate_v1(),
			item int CONSTRAINT n REFERENCES item, n int, copy text GENERATED ALWAYS AS (id::text) STORED, UNIQUE (item, n))
			WITH ('placement.follow' = 'n');
		CREATE TABLE event (id uuid PRIMARY KEY DEFAULT uuid_generate_v7(), org int NOT NULL, n int) WITH ('placement.group' = 'org');
		INSERT INTO org SELECT generate_series(1, 6);
		INSERT INTO item SELECT id, id FROM org`)
	s.wantLocal("INSERT INTO note (item) VALUES (#)")
	s.wantLocal("INSERT INTO note (item, n) VALUES (#, 1), (#, 1), (#, 2) ON CONFLICT DO NOTHING")
	s.wantLocal("INSERT INTO note (item, n) VALUES (#, 1), (#, 3) ON CONFLICT (item, n) DO UPDATE SET n = 4")
	s.wantLocal("DELETE FROM note WHERE item = # AND n = 2")
	s.want("SELECT count(*) FROM note WHERE copy = id::text", "18")
	s.wantLocal("INSERT INTO event (org, n) SELECT #, #0 + generate_series(0, 9)")
	s.want("SELECT array_agg(n ORDER BY id) = array_agg(n ORDER BY n) FROM event", "t")

	id := s.exec("INSERT INTO note (item) VALUES (1) RETURNING id")
	s.want("INSERT INTO note (id, item) VALUES (DEFAULT, 2), ('"+id+"', 2)", "23505")
	s.checkTables()
}

func TestDelegatedKeysStayUnique(t *testing.T) { testcluster.Run(t, testDelegatedKeysStayUnique) }

func testDelegatedKeysStayUnique(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	other, observer := s.another(), s.another()
	s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE note (id uuid PRIMARY KEY, org int CONSTRAINT n REFERENCES org INITIALLY DEFERRED, n serial UNIQUE)
			WITH ('placement.follow' = 'n');
		INSERT INTO org SELECT generate_series(0, 3)`)
	s.exec("SET ssmr.delegation = always")
	other.exec("SET ssmr.delegation = always")
	for key := range 8 {
		insert := func(org int) string {
			return fmt.Sprintf("INSERT INTO note VALUES ('%032d', %d) RETURNING 'new'", key, org)
		}
		s.want(insert(9), "23503")
		s.exec("BEGIN")
		s.exec(insert(0))
		s.want("SAVEPOINT s; "+insert(1), "23505")
		s.exec("ROLLBACK TO s")
		result := other.inBackground(insert(key/2), observer)
		end, want := "COMMIT", "23505"
		if key%2 == 1 {
			end, want = "ROLLBACK", "new"
		}
		s.exec(end)
		if got := <-result; got != want {
			t.Errorf("key %d after %s: got %q, want %q", key, end, got, want)
		}
		s.want(insert(2), "23505")
		s.exec("BEGIN; DELETE FROM note; " + insert(3) + "; COMMIT")
	}
	s.checkTables()
}
