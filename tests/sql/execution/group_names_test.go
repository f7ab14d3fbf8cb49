package execution

import (
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const inShops = "(placement = 'hash', 'placement.group' = 'shop', 'placement.group_name' = 'shops')"

// wantOneGroup checks that the given number of tables use the name shops, and that they share their placement groups.
func (s session) wantOneGroup(tables int) {
	s.Helper()
	var ids []object.TableID
	for t := range testcluster.Server(s.node).Catalog().GroupedTables.Values() {
		if t.Placement.Group.Name == "shops" {
			ids = append(ids, t.Placement.Group.ID)
		}
	}
	if len(ids) != tables || ids[0] != ids[len(ids)-1] {
		s.Errorf("the tables with the name shops have the placement groups %v, want %d equal ones", ids, tables)
	}
}

func TestTransactionsRaceForGroupName(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		s := startNode(t, harness.Hash)
		const create = "BEGIN; CREATE TABLE a (shop int PRIMARY KEY) WITH " + inShops + "; INSERT INTO a VALUES (1)"
		s.exec(create)
		s.another().exec("CREATE TABLE b (shop int PRIMARY KEY) WITH " + inShops)
		if code, _ := s.query("COMMIT"); code == "40001" {
			s.exec(create + "; COMMIT")
		}
		s.wantOneGroup(2)
	})
}

func TestRewriteRacesForGroupName(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 1, harness.Hash)
		s := session{T: t, node: c.Nodes[0]}.another()
		s.exec("CREATE TABLE item (id int PRIMARY KEY, shop int NOT NULL); INSERT INTO item SELECT g, g % 7 FROM generate_series(1, 2400) g")
		j := s.startPausedJob("ALTER TABLE item SET " + inShops)
		s.awaitPause(j)
		pause := c.PauseAt("before PublishCatalog")
		j.holder.exec("COMMIT")
		pause.Wait()
		s.exec("CREATE TABLE b (shop int PRIMARY KEY) WITH " + inShops)
		pause.Resume()
		if err := <-j.result; err != nil && harness.SQLState(err) == "40001" {
			s.exec("ALTER TABLE item SET " + inShops)
		} else if err != nil {
			t.Fatal(err)
		}
		s.wantOneGroup(2)
	})
}
