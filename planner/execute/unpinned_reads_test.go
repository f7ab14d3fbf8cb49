package execute_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// separateRaftGroups is a catalog that gives each partition its own Raft group.
type separateRaftGroups struct{ *memcluster.Cluster }

func (c separateRaftGroups) Catalog() *catalog.Snapshot {
	snap := *c.Cluster.Catalog()
	snap.Partitions = slices.Clone(snap.Partitions)
	for i := range snap.Partitions {
		snap.Partitions[i].RaftGroup = object.RaftGroupID(i + 1)
	}
	return &snap
}

// Each query returns 1 in every state. It takes a snapshot only if its rows change after its first read.
func TestFewKeysNeedNoSnapshot(t *testing.T) { bubble.Test(t, testFewKeysNeedNoSnapshot) }

func testFewKeysNeedNoSnapshot(t *testing.T) {
	for _, query := range []string{
		"SELECT count(*) FROM u WHERE code = 1",
		"SELECT x.n + y.n FROM u x, u y WHERE x.id = 1 AND y.id = 2",
		"SELECT 1 / ((SELECT n FROM u WHERE id = 1) + (SELECT n FROM u WHERE id = 2) = 1)::int",
		"SELECT sum(n) FROM u WHERE id IN (1, 2)",
	} {
		f := newFixture(t, func(_ *execute.Config, deps *execute.Dependencies) {
			deps.Catalog = separateRaftGroups{deps.Catalog.(*memcluster.Cluster)}
		})
		f.run("CREATE TABLE u (id int PRIMARY KEY, code int UNIQUE, n int)")
		f.run("INSERT INTO u VALUES (1, 1, 1), (2, 2, 0)")
		for wantSnapshots, change := range []string{"UPDATE t SET a = 1 WHERE id < 20", "UPDATE u SET code = 3 - code, n = 1 - n"} {
			var once sync.Once
			snapshots := 0
			f.w.SetHook(func(step string, _ object.PartitionID) error {
				if step == "answered" {
					once.Do(func() {
						f.w.SetHook(nil)
						f.must(nil, change)
						f.w.SetHook(func(step string, _ object.PartitionID) error {
							if step == "snapshot" {
								snapshots++
							}
							return nil
						})
					})
				}
				return nil
			})
			tx := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
			if got := f.must(tx, query); got != "1" || snapshots != wantSnapshots {
				t.Errorf("%s during %s: got %s with %d snapshots, want 1 with %d", query, change, got, snapshots, wantSnapshots)
			}
			tx.Rollback()
		}
	}
}
