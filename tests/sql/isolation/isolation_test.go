//go:build integration

package isolation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	scenarios   = flag.Int("scenarios", 80, "number of scenarios for each deployment and placement")
	maxReports  = flag.Int("reports", 5, "number of differences that end the test of a deployment and placement")
	releaseTime = flag.Duration("release-time", 5*time.Second, "time after which ssmr must have released the locks of a transaction that has ended")
)

// deployment is a way to start ssmr. On a cluster, each session connects to another node.
type deployment struct {
	name  string
	nodes int
	flags []string
}

var deployments = []deployment{
	{"single", 1, []string{harness.Hash}},
	{"cluster", 6, []string{harness.Hash, "--partitions", "16", "--raft-groups", "6"}},
}

// start returns the connection strings of the nodes.
func (d deployment) start(t *testing.T) (dsns []string) {
	for _, n := range harness.Start(t, d.nodes, d.flags...).Nodes {
		dsns = append(dsns, n.DSN())
	}
	return dsns
}

func startPostgres(t *testing.T) (dsn string) {
	return "postgres://postgres@" + harness.StartPostgres(t, 1) + "/postgres?sslmode=disable"
}

func TestInterleavingsMatchPostgres(t *testing.T) {
	seed := testrand.Seed(t)
	postgres := startPostgres(t) + "&deadlock_timeout=100ms&synchronous_commit=off"
	for i, d := range deployments {
		t.Run(d.name, func(t *testing.T) {
			dsns := d.start(t)
			for j, p := range placements {
				t.Run(p.name, func(t *testing.T) {
					ours, theirs := newPlayer(t, dsns...), newPlayer(t, postgres)
					ours.observe(fmt.Sprintf(schema, p.tenant, p.parent, p.children))
					theirs.observe(fmt.Sprintf(schema, "", "", ""))
					newGenerator := func() *generator { return &generator{Rand: rand.New(rand.NewPCG(seed, uint64(i*len(placements)+j)))} }
					run := func(name string, test func(*testing.T)) {
						t.Run(name, func(t *testing.T) {
							ours.t, theirs.t = t, t
							test(t)
						})
					}
					run("random", func(t *testing.T) { compare(t, p.name, family{newGenerator().scenario, *scenarios, 1}, ours, theirs) })
					if p.name != "reference" {
						run("unmatched", func(t *testing.T) { compareUnmatched(t, ours, theirs) })
					}
					run("changed_first_row", func(t *testing.T) { compareChangedFirstRow(t, ours, theirs) })
					run("changed_key", func(t *testing.T) { compareChangedKey(t, ours, theirs) })
					run("two_waiters", func(t *testing.T) {
						compare(t, p.name, family{newGenerator().twoWaiters, *scenarios / 8, 2}, ours, theirs)
					})
					run("serializable", func(t *testing.T) { checkSerializable(t, newGenerator(), *scenarios/8, ours, theirs) })
				})
			}
		})
	}
}

// family is a kind of scenario.
type family struct {
	draw    func() []step
	count   int
	waiters int // the number of sessions that may wait at the same time
}

func compare(t *testing.T, placement string, f family, ours, theirs *player) {
	var played, withWaits, known, reports int
	for played < f.count && reports < *maxReports {
		want := theirs.record(f.draw(), f.waiters)
		if want == nil {
			continue
		}
		if played++; want.maxWaiters() == f.waiters {
			withWaits++
		}
		switch at, got := ours.replay(want); {
		case at < 0:
		case difference{placement, want, at, got, theirs}.isKnown():
			known++
		default:
			t.Errorf("PostgreSQL:\n%sssmr's last outcome: %s", want[:at+1], got)
			reports++
		}
	}
	t.Logf("%d scenarios, %d with %d waiting at once, %d with known differences", played, withWaits, f.waiters, known)
	if reports == 0 && withWaits < played/10 {
		t.Error("too few scenarios have a wait")
	}
}

// compareUnmatched runs statements whose condition matches only another session's uncommitted version of a row. They must not wait.
func compareUnmatched(t *testing.T, ours, theirs *player) {
	for _, begin := range []string{autocommit, readCommitted, repeatableRead} {
		for _, key := range []string{"id", "code"} {
			for _, format := range []string{"UPDATE parent SET n = 9 WHERE %s", "DELETE FROM parent WHERE %s", "SELECT id FROM parent WHERE %s FOR UPDATE"} {
				steps := []step{{0, readCommitted}, {0, "UPDATE parent SET n = 7 WHERE id = 1"}, {1, fmt.Sprintf(format, key+" = 1 AND n = 7")}, {0, "COMMIT"}}
				if begin != autocommit {
					steps = append(append([]step{{1, begin}}, steps...), step{1, "COMMIT"})
				}
				compareSteps(t, steps, ours, theirs)
			}
		}
	}
}

// compareChangedFirstRow locks two rows at REPEATABLE READ. The first changes before the statement or while it waits. The statement
// must then fail without waiting for the second.
func compareChangedFirstRow(t *testing.T, ours, theirs *player) {
	for _, from := range []string{"parent p", "parent p JOIN tenant t ON t.id = p.tenant"} {
		for _, change := range []string{"DELETE FROM parent WHERE id = 1", "UPDATE parent SET n = 7 WHERE id = 1"} {
			begin := []step{{0, repeatableRead}, {1, readCommitted}, {1, change}, {2, readCommitted}, {2, "UPDATE parent SET n = 8 WHERE id = 2"}}
			lock, commit := step{0, "SELECT p.id FROM " + from + " ORDER BY p.id FOR UPDATE"}, step{1, "COMMIT"}
			end := []step{{2, "COMMIT"}, {0, "ROLLBACK"}}
			compareSteps(t, slices.Concat(begin, []step{commit, lock}, end), ours, theirs)
			compareSteps(t, slices.Concat(begin, []step{lock, commit}, end), ours, theirs)
		}
	}
}

// compareChangedKey changes the key of a row that another session has referenced. That session can still lock the row while the
// UPDATE waits.
func compareChangedKey(t *testing.T, ours, theirs *player) {
	for _, begin := range []string{autocommit, readCommitted} {
		for _, path := range accessPaths {
			update := "UPDATE parent SET code = 9 WHERE " + strings.ReplaceAll(path, "$key", "1")
			steps := []step{
				{0, readCommitted}, {0, "INSERT INTO child VALUES (9, 1)"}, {1, update},
				{0, "SELECT id FROM parent WHERE id = 1 FOR SHARE NOWAIT"}, {0, "COMMIT"},
			}
			if begin != autocommit {
				steps = append(append([]step{{1, begin}}, steps...), step{1, "COMMIT"})
			}
			compareSteps(t, steps, ours, theirs)
		}
	}
}

// compareSteps plays one scenario, and accepts no difference.
func compareSteps(t *testing.T, steps []step, ours, theirs *player) {
	t.Helper()
	want := theirs.record(steps, 1)
	if want == nil {
		t.Fatalf("PostgreSQL did not complete %v", steps)
	}
	if at, got := ours.replay(want); at >= 0 {
		t.Errorf("PostgreSQL:\n%sssmr's last outcome: %s", want[:at+1], got)
	}
}
