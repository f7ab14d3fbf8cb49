package rebalance

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/builtin/colocate"
	"github.com/ssmr/ssmr/plugins/placement"
)

// The IDs of the fake cluster's tables, and of the placement groups of people and teams.
const (
	people, teams, plain, replicated    = 10, 11, 12, 13
	peopleGroups, teamGroups, copyGroup = 20, 21, 22
)

// fakeCluster implements all dependencies of a Loop. It has four partitions in four Raft groups.
type fakeCluster struct {
	mu       sync.Mutex // held by all methods, and by tests through do
	snap     *catalog.Snapshot
	inactive bool
	defaults placement.Budget
	policy   func(region string, b *placement.Balance) ([]placement.Move, error)
	where    map[object.ID]object.PartitionID
	busy     []status.PlacementGroup
	samples  []workload.Sample
	stuck    map[object.ID]catalog.MoveResult // the results for groups that do not arrive
	requests []catalog.MoveRequest
	movedAt  []time.Time
	fakeTenants
}

func testTable(id, groups object.TableID) *catalog.Table {
	t := &catalog.Table{
		ID: id, OID: object.OID(id), Columns: []catalog.Column{{Name: "owner", Type: datum.Text}, {Name: "n", Type: datum.Text}}, PrimaryKey: []int{0, 1},
		Placement: catalog.Placement{Policy: "hash", Static: true, Replicated: id == replicated},
	}
	if groups != 0 {
		t.Placement.Group = catalog.PlacementGroup{ID: groups, Name: fmt.Sprint("groups", groups), Columns: 1}
	}
	return t
}

func idOf(table object.TableID, key ...any) object.ID {
	var encoded []byte
	for _, v := range key {
		encoded, _ = datum.AppendKey(encoded, datum.NewText(fmt.Sprint(v)), datum.Text)
	}
	return object.NewID(table, encoded)
}

// start runs a Loop until the test ends. The given number of people are busy, and are dealt out to the partitions.
func start(t *testing.T, groups int) (*fakeCluster, *Loop) {
	c := &fakeCluster{where: make(map[object.ID]object.PartitionID), stuck: make(map[object.ID]catalog.MoveResult)}
	c.alter(func(*catalog.Table) {})
	for i := range groups {
		id := idOf(peopleGroups, fmt.Sprintf("%04d", i))
		c.where[id], c.busy = object.PartitionID(1+i%4), append(c.busy, status.PlacementGroup{ID: id, CommandsPerSecond: 1})
	}
	loop := New(Dependencies{Oracle: c, Policies: c, Monitor: c, Tenants: c, GiveNode: c.giveNode, Samples: c, Logger: c.logger(), Active: func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return !c.inactive
	}})
	go loop.Run(t.Context())
	return c, loop
}

// do calls f under the lock, and then lets time pass.
func (c *fakeCluster) do(f func(), then time.Duration) {
	c.mu.Lock()
	f()
	c.mu.Unlock()
	time.Sleep(then)
	synctest.Wait()
}

// alter replaces the catalog with one in which the table of people has been changed.
func (c *fakeCluster) alter(change func(*catalog.Table)) {
	tables := map[object.TableID]*catalog.Table{
		people: testTable(people, peopleGroups), teams: testTable(teams, teamGroups), plain: testTable(plain, 0), replicated: testTable(replicated, copyGroup),
	}
	tables[people].Placement.Policy = "moving"
	change(tables[people])
	c.snap = new(catalog.Snapshot)
	c.snap.SetTables(tables)
	c.snap.DeriveGroups(new(catalog.Snapshot))
}

func (c *fakeCluster) Catalog() *catalog.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.snap
}

func (c *fakeCluster) Move(_ context.Context, r catalog.MoveRequest) (results []catalog.MoveResult, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, r)
	for _, id := range r.IDs {
		if result, stuck := c.stuck[id]; stuck {
			results = append(results, result)
			continue
		}
		c.where[id], c.movedAt, results = r.To, append(c.movedAt, time.Now()), append(results, catalog.Moved)
	}
	return results, nil
}

func (c *fakeCluster) Rebalances(t *catalog.Table) (placement.Budget, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.defaults, t.Placement.Policy == "moving"
}

func (c *fakeCluster) Rebalance(_ context.Context, _ *catalog.Table, region string, b *placement.Balance) ([]placement.Move, string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range uint32(4) {
		b.Partitions = append(b.Partitions, placement.Partition{ID: p + 1, RaftGroup: p})
	}
	moves, err := c.policy(region, b)
	return moves, "v1", err
}

func (c *fakeCluster) BusyGroups(context.Context) ([]status.PlacementGroup, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.busy, nil
}

func (c *fakeCluster) LocateGroups(_ context.Context, groups []status.PlacementGroup) ([]status.PlacementGroup, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range groups {
		groups[i].Placed.To = c.where[groups[i].ID]
	}
	return groups, nil
}

func (c *fakeCluster) MeasureGroups(_ context.Context, groups []status.PlacementGroup) {
	for i := range groups {
		groups[i].Size = &status.Size{Objects: 1, Bytes: 1000}
	}
}

func (c *fakeCluster) GroupWork(context.Context) (map[object.ID]status.Work, error) {
	return map[object.ID]status.Work{idOf(peopleGroups, "idle"): {RowsRead: 5, RowsWritten: 6, Time: time.Second}}, nil
}

func (c *fakeCluster) Samples(_ context.Context, q workload.Query) ([]workload.Sample, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	first, _ := slices.BinarySearchFunc(c.samples, q.Since, func(s workload.Sample, t time.Time) int { return s.At.Compare(t) })
	return c.samples[first:], nil
}

func (c *fakeCluster) record(accesses ...workload.Access) {
	c.samples = append(c.samples, workload.Sample{At: time.Now(), Weight: 2, Accesses: accesses})
}

func access(table object.TableID, p object.PartitionID, key ...any) workload.Access {
	return workload.Access{Table: object.OID(table), ID: []byte(idOf(table, key...)), Partition: p}
}

// rotate is a policy that moves every group that is not in cooldown to the next partition.
func rotate(_ string, b *placement.Balance) (moves []placement.Move, _ error) {
	for i, g := range b.Groups {
		if !g.InCooldown {
			moves = append(moves, placement.Move{Group: i, Partition: g.Partition%4 + 1, Reason: "reason " + g.Key[0]})
		}
	}
	return moves, nil
}

func TestPolicyReceivesSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t, 1)
		var got *placement.Balance
		c.do(func() {
			c.policy = func(_ string, b *placement.Balance) ([]placement.Move, error) { got = b; return nil, nil }
			c.busy[0].Regions = map[string]float64{"eu": 1}
			c.where[idOf(peopleGroups, "idle")] = 3
		}, interval-fetchDelay/2) // two fetches return the following samples
		c.do(func() {
			c.record(access(people, 3, "idle", 1), access(people, 1, "0000"), access(people, 3, "idle", 2), access(replicated, 3, "3", 1))
			c.record(access(people, 1, "0000", 1), access(teams, 2, "red", 1), access(plain, 4, "a", 1), access(plain, 4, "b", 1))
			c.record(access(people, 1, "0000", 1), workload.Access{Table: plain, Search: true})
			c.record(access(teams, 2, "red", 1))
		}, 3*interval)
		groups := []placement.Group{
			{Key: []string{"0000"}, Partition: 1, Objects: 1, Bytes: 1000, CommandsPerSecond: 1, Regions: map[string]float64{"eu": 1}},
			{Key: []string{"idle"}, Partition: 3, Objects: 1, Bytes: 1000, RowsRead: 5, RowsWritten: 6, ExecutionTime: time.Second},
		}
		samples := []placement.Sample{{Groups: []int{1, 0}, Weight: 2}, {Groups: []int{0}, OtherPartitions: []uint32{2, 4}, Weight: 2}}
		if !reflect.DeepEqual(got.Groups, groups) || !reflect.DeepEqual(got.Samples, samples) {
			t.Errorf("got %+v", got)
		}
		if c.do(func() {}, maxSampleAge+interval); len(got.Samples) > 0 || len(got.Groups) != 1 {
			t.Errorf("old samples remain: %+v", got)
		}
	})
}

func TestMovesAreBatchedWithinTheBudget(t *testing.T) {
	for name, budget := range map[string]catalog.MoveBudget{"default": {}, "moves": {Moves: 20}, "bytes": {Bytes: 20_000}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, loop := start(t, 200)
				c.do(func() {
					c.policy, c.defaults = rotate, placement.Budget{MovesPerSecond: 40, Cooldown: time.Minute}
					c.alter(func(t *catalog.Table) { t.Rules.Budget = budget })
				}, time.Minute)
				seconds := 10
				if name == "default" {
					seconds = 5
				}
				if len(c.movedAt) != 200 || len(c.requests) != 4*seconds || c.movedAt[199].Sub(c.movedAt[0]) != time.Duration(seconds-1)*time.Second {
					t.Fatalf("%d moves in %d requests, at %v", len(c.movedAt), len(c.requests), c.movedAt)
				}
				if r := c.requests[0]; r.Origin.Policy != "moving" || r.Origin.Version != "v1" || r.Origin.User != "" || r.Reasons[1] != "reason 0007" || r.Bytes[0] != 1000 {
					t.Errorf("first request: %+v", r)
				}
				if got := loop.Counters()[2]; got.Name != "rebalance_moves" || got.Value != 200 {
					t.Errorf("counter %+v", got)
				}
				if c.do(func() {}, 50*time.Second); len(c.movedAt) != 400 {
					t.Errorf("%d moves after the cooldown", len(c.movedAt))
				}
			})
		})
	}
}

func TestPlanIsAbandoned(t *testing.T) {
	for name, event := range map[string]func(*fakeCluster){
		"new leader": func(c *fakeCluster) { c.inactive = true },
		"new policy": func(c *fakeCluster) { c.alter(func(t *catalog.Table) { t.Placement.Policy = "hash" }) },
		"new options": func(c *fakeCluster) {
			c.policy = func(string, *placement.Balance) ([]placement.Move, error) { return nil, nil }
			c.alter(func(t *catalog.Table) { t.Placement.Options = map[string]string{"moving.speed": "0"} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, loop := start(t, 100)
				c.do(func() { c.policy, c.defaults.MovesPerSecond = rotate, 10 }, interval+1500*time.Millisecond)
				if s := loop.Statuses(); len(s) != 1 || s[0].Groups != 100 || s[0].Requested != 100 || s[0].Moved != 20 {
					t.Errorf("during the round: %+v", s)
				}
				if c.do(func() { event(c) }, time.Minute); len(c.movedAt) != 20 || (len(loop.Statuses()) > 0) != (name == "new options") {
					t.Errorf("%d moves, statuses %+v", len(c.movedAt), loop.Statuses())
				}
			})
		})
	}
}

func TestLockedGroupIsRetriedAndDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, loop := start(t, 2)
		c.do(func() { c.policy, c.stuck[c.busy[0].ID] = rotate, catalog.Locked }, interval+time.Second)
		if dropped := loop.Counters()[3]; len(c.requests) != 1+maxAttempts || len(c.movedAt) != 1 || dropped.Value != 1 {
			t.Errorf("%d requests, %d moves, %+v", len(c.requests), len(c.movedAt), dropped)
		}
	})
}

// The directory shows neither a move that is in flight nor one that has failed, but the policy must plan with both.
func TestUnfinishedMovesStartTheCooldown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := start(t, 3)
		var got []placement.Group
		c.do(func() {
			c.defaults.Cooldown = time.Minute
			c.policy = func(region string, b *placement.Balance) ([]placement.Move, error) {
				got = b.Groups
				return rotate(region, b)
			}
			for i, result := range []catalog.MoveResult{catalog.Locked, catalog.MoveInProgress, catalog.Deferred} {
				c.stuck[c.busy[i].ID] = result
			}
		}, 2*interval+time.Second)
		if got[0].Partition != 1 || !got[0].InCooldown || got[1].Partition != 3 || !got[1].InCooldown || got[2].InCooldown {
			t.Errorf("got %+v", got)
		}
	})
}

// An insert with local_to_group does not tie its placement group to the partition of the new index entry.
func TestGeneratedKeysAreNoTargets(t *testing.T) {
	const index, sequence = 30, 31
	for _, test := range []struct {
		local   bool
		kind    workload.Kind
		entryAt object.PartitionID
		targets int
	}{{true, workload.Create, 1, 1}, {true, workload.Create, 2, 2}, {true, workload.Delete, 1, 2}, {false, workload.Create, 1, 2}} {
		c := new(fakeCluster)
		c.alter(func(t *catalog.Table) {
			t.Columns[1].Serial, t.Columns[1].Sequence = true, sequence
			t.Indexes = []catalog.Index{{OID: index, Primary: true, Unique: true, Entries: index, Keys: []catalog.IndexKey{{Column: 1}}}}
		})
		c.snap.PutDefinition(&catalog.Definition{OID: sequence, Sequence: &catalog.Sequence{LocalToGroup: test.local}})
		row, entry := access(people, 1, "ann", 7), access(index, test.entryAt, 7)
		row.Kind, entry.Kind, entry.Table, entry.Index = test.kind, test.kind, people, index
		if got := targetsOf(c.snap, &workload.Sample{Accesses: []workload.Access{entry, row}}); len(got) != test.targets {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}

func TestStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, loop := start(t, 2)
		expect := func(want string, change func()) {
			t.Helper()
			if c.do(change, interval+time.Second); loop.Statuses()[0].Status != want {
				t.Errorf("got %q, want %q", loop.Statuses()[0].Status, want)
			}
		}
		expect("Region 0000: 1 in 0000. Region 0001: 1 in 0001.", func() {
			c.alter(func(t *catalog.Table) { t.Rules.RegionKey = 1 })
			c.policy = func(region string, b *placement.Balance) ([]placement.Move, error) {
				b.Status = fmt.Sprintf("%d in %s.", len(b.Groups), region)
				return nil, nil
			}
		})
		expect("The round failed: broken.", func() {
			c.policy = func(string, *placement.Balance) ([]placement.Move, error) { return nil, errors.New("broken") }
		})
		expect("No moves: the placement groups are not in use.", func() { c.busy = nil })
	})
}

// TestColocate runs the built-in policy with its default budget while the workload shifts.
func TestColocate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups, community = 400, 20
		c, loop := start(t, groups)
		c.do(func() {
			c.defaults = colocate.New().DefaultBudget()
			c.policy = func(_ string, b *placement.Balance) ([]placement.Move, error) {
				return colocate.New().Rebalance(context.Background(), b)
			}
		}, 0)
		rnd := rand.New(rand.NewPCG(1, 2))
		// run returns the fraction of single-partition transactions, and the number of moves.
		run := func(seconds int, pick func() (int, int)) (single float64, moves int) {
			before := len(c.movedAt)
			for range seconds {
				c.do(func() {
					for range 20 {
						a, b := pick()
						p, q := c.where[c.busy[a].ID], c.where[c.busy[b].ID]
						if c.record(access(people, p, fmt.Sprintf("%04d", a), 1), access(people, q, fmt.Sprintf("%04d", b), 1)); p == q {
							single += 1 / float64(20*seconds)
						}
					}
				}, time.Second)
			}
			return single, len(c.movedAt) - before
		}
		if _, moves := run(120, func() (int, int) { return rnd.IntN(groups), rnd.IntN(groups) }); moves > 0 {
			t.Errorf("%d moves under a random workload", moves)
		}
		for shift := range 2 {
			members := rnd.Perm(groups)
			pick := func() (int, int) {
				first := rnd.IntN(groups/community) * community
				return members[first+rnd.IntN(community)], members[first+rnd.IntN(community)]
			}
			_, adapting := run(400, pick)
			single, moves := run(120, pick)
			t.Logf("workload %d: %d moves", shift, adapting)
			if status := loop.Statuses()[0].Status; single < 0.9 || moves > 0 || adapting > 3*groups || !strings.HasPrefix(status, "No moves") {
				t.Errorf("workload %d: %.2f single-partition, %d and then %d moves, status %q", shift, single, adapting, moves, status)
			}
		}
	})
}
