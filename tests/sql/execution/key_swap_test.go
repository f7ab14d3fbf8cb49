package execution

import (
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestPrimaryKeyIsSwappedOnline(t *testing.T) { testcluster.Run(t, testPrimaryKeyIsSwappedOnline) }

func testPrimaryKeyIsSwappedOnline(t *testing.T) {
	const swap = "ALTER TABLE item DROP CONSTRAINT item_pkey, ADD CONSTRAINT item_pkey PRIMARY KEY USING INDEX next"
	s := startNode(t, harness.Hash, "--partitions", "2")
	create := func(options string) {
		s.exec("DROP TABLE IF EXISTS item, note")
		s.exec("CREATE TABLE item (id int PRIMARY KEY, wide bigint NOT NULL, code int UNIQUE) WITH (" + options + ")")
		s.exec("INSERT INTO item SELECT g, -g, g FROM generate_series(1, 2400) g")
		s.exec("CREATE UNIQUE INDEX next ON item (wide)")
		s.exec("CREATE TABLE note (item bigint REFERENCES item (wide) ON DELETE CASCADE); INSERT INTO note VALUES (-3), (-4)")
	}
	for _, options := range []string{"placement = 'auto'", "placement = 'hash'", "placement = 'least_loaded'", "placement = 'replicated'", "'placement.group' = 'id'"} {
		t.Log(options)
		create(options)
		j := s.startPausedJob(swap)
		s.awaitPause(j)
		s.exec("UPDATE item SET wide = 1 WHERE id = 1; UPDATE item SET wide = -1 WHERE id = 2; DELETE FROM item WHERE id = 3")
		s.want("INSERT INTO item VALUES (1, 2)", "23505")
		j.finish()
		s.want("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'item_pkey'", "PRIMARY KEY (wide)")
		s.want("SELECT id FROM item WHERE wide >= -4 ORDER BY wide", "4,2,1")
		s.want("SELECT count(*) FROM item", "2399")
		s.exec("INSERT INTO item VALUES (1, 2)")
		s.want("INSERT INTO item VALUES (0, 2)", "23505")
		s.want("INSERT INTO note VALUES (-3)", "23503")
		s.exec("DELETE FROM item WHERE code = 4")
		s.want("SELECT count(*) FROM note", "0")
		s.wantConsistent("item")
	}

	create("placement = 'hash'")
	s.exec("ALTER TABLE item ALTER wide DROP NOT NULL; INSERT INTO item VALUES (0, NULL)")
	s.want(swap, "23502")
}
