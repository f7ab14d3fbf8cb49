//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const (
	bookingTable  = "CREATE TABLE booking (id int PRIMARY KEY, room int, nights int4range)"
	addExclusion  = "ALTER TABLE booking ADD CONSTRAINT apart EXCLUDE USING gist (room WITH =, nights WITH &&)"
	countOverlaps = "SELECT count(*) FROM booking a JOIN booking b ON a.id < b.id AND a.room + 0 = b.room AND NOT isempty(a.nights * b.nights)"
)

func requireNoOverlap(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	var n int
	if err := conn.QueryRow(t.Context(), countOverlaps).Scan(&n); err != nil || n > 0 {
		t.Fatalf("%d pairs of bookings overlap (%v)", n, err)
	}
}

// A transaction loses its guard while its node is cut off, and another one books the same nights.
func TestLostGuardAdmitsNoOverlap(t *testing.T) {
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		t.Run(level, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := invoiceCluster(t)
				node, leader := nodeWithoutReplica(t, c), c.Leader(1)
				holder, other := harness.Connect(t, node), harness.Connect(t, leader)
				harness.MustExec(t, other, bookingTable+";"+addExclusion)
				harness.MustExec(t, holder, "BEGIN ISOLATION LEVEL "+level+"; INSERT INTO booking VALUES (1, 1, '[1,5)')")

				c.Network.Split(node.Name)
				time.Sleep(15 * time.Second)
				harness.MustExec(t, other, "INSERT INTO booking VALUES (2, 1, '[3,9)')")
				c.Network.Heal(false)
				time.Sleep(10 * time.Second)
				if _, err := holder.Exec(t.Context(), "COMMIT"); err == nil {
					t.Error("the transaction committed without its guard")
				}
				requireNoOverlap(t, other)
			})
		})
	}
}

func TestGuardSurvivesItsLeader(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := invoiceCluster(t)
		node := nodeWithoutReplica(t, c)
		holder, other := harness.Connect(t, node), harness.Connect(t, node)
		harness.MustExec(t, other, bookingTable+";"+addExclusion+"; SET lock_timeout = '1s'")
		harness.MustExec(t, holder, "BEGIN; INSERT INTO booking VALUES (1, 1, '[1,5)')")
		c.Leader(1).Kill()
		time.Sleep(10 * time.Second)
		const overlap = "INSERT INTO booking VALUES (2, 1, '[3,9)')"
		requireState(t, other, overlap, pgerror.LockNotAvailable)
		harness.MustExec(t, holder, "COMMIT")
		requireState(t, other, overlap, pgerror.ExclusionViolation)
	})
}

// A write that has begun before the constraint either makes its validation fail, or does not commit.
func TestExclusionAddedUnderWrites(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
		admin, writer := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[1])
		c.Network.SetClientRoundTrip(busyRoundTrip)
		outcomes := map[bool]int{}
		for round := range 24 {
			harness.MustExec(t, admin, "DROP TABLE IF EXISTS booking;"+bookingTable+
				"; INSERT INTO booking SELECT g, g % 3, int4range(g, g + 1) FROM generate_series(1, 300) g")
			c.Nodes[round%3].SetDisk("slow 2ms")
			var errWrite error
			var writing sync.WaitGroup
			writing.Go(func() {
				time.Sleep(time.Duration(round/2*round/2) * time.Millisecond)
				_, errWrite = writer.Exec(t.Context(), "INSERT INTO booking VALUES (0, 1, '[100,101)')")
			})
			time.Sleep(10 * time.Millisecond)
			_, errAdd := admin.Exec(t.Context(), []string{addExclusion, "BEGIN; " + addExclusion + "; COMMIT"}[round%2])
			harness.MustExec(t, admin, "ROLLBACK")
			writing.Wait()
			if errAdd == nil && errWrite == nil {
				t.Fatalf("round %d: the constraint and the overlapping row were both added", round)
			}
			outcomes[errAdd == nil]++
		}
		if len(outcomes) < 2 {
			t.Errorf("there was no race: %v", outcomes)
		}
	})
}

func bookingChange(r *rand.Rand) string {
	id, room, first := r.IntN(40), r.IntN(3), r.IntN(30)
	values := fmt.Sprintf("(%d, %d, '[%d,%d)')", id, room, first, first+1+r.IntN(9))
	changes := []string{
		"INSERT INTO booking VALUES " + values,
		"INSERT INTO booking VALUES " + values + " ON CONFLICT DO NOTHING",
		"INSERT INTO booking VALUES " + values + " ON CONFLICT (id) DO UPDATE SET nights = excluded.nights",
		fmt.Sprintf("UPDATE booking SET room = %d WHERE id = %d", room, id),
		fmt.Sprintf("UPDATE booking SET id = %d WHERE id = %d", r.IntN(40), id),
		fmt.Sprintf("DELETE FROM booking WHERE room = %d AND nights @> %d", room, first),
		fmt.Sprintf("MOVE booking WHERE id = %d TO PARTITION %d", id, 1+r.IntN(4)),
	}
	at := r.IntN(len(changes))
	if at == len(changes)-1 || r.IntN(4) == 0 {
		return changes[at]
	}
	return "BEGIN ISOLATION LEVEL " + []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}[r.IntN(3)] + "; " + changes[at] + "; SELECT pg_sleep(0.01); COMMIT"
}

// TestExclusionHoldsUnderRaces books few rooms at all isolation levels, while rows move and each node is killed in turn.
func TestExclusionHoldsUnderRaces(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
		harness.MustExec(t, harness.Connect(t, c.Nodes[0]), bookingTable+";"+addExclusion)
		c.Network.SetClientRoundTrip(busyRoundTrip)
		running, stop := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		var succeeded, violations atomic.Int64
		seed := testrand.New(t).Uint64()
		for n := range 6 {
			r := rand.New(rand.NewPCG(seed, uint64(n)))
			clients.Go(func() {
				for running.Err() == nil {
					conn, err := c.Nodes[n%3].Connect(running)
					if err != nil {
						time.Sleep(100 * time.Millisecond)
						continue
					}
					for running.Err() == nil && !conn.IsClosed() {
						var overlaps int
						if conn.QueryRow(running, countOverlaps).Scan(&overlaps) == nil && overlaps > 0 {
							t.Errorf("%d pairs of bookings overlap", overlaps)
							stop()
						}
						switch _, err := conn.Exec(running, bookingChange(r)); {
						case err == nil:
							succeeded.Add(1)
						case harness.SQLState(err) == pgerror.ExclusionViolation:
							violations.Add(1)
						case harness.SQLState(err) == pgerror.InternalError:
							t.Error(err)
						}
						_, _ = conn.Exec(running, "ROLLBACK")
					}
					_ = conn.Close(t.Context())
				}
			})
		}
		for _, node := range c.Nodes {
			time.Sleep(3 * time.Second)
			node.Kill()
			time.Sleep(3 * time.Second)
			node.Start()
		}
		time.Sleep(3 * time.Second)
		stop()
		clients.Wait()
		if t.Logf("%d changes succeeded, and %d violated the constraint", succeeded.Load(), violations.Load()); violations.Load() == 0 {
			t.Error("there was no race")
		}
		requireNoOverlap(t, harness.Connect(t, c.Nodes[0]))
	})
}
