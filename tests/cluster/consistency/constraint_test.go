//go:build cluster

package consistency

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// addresses is the number of distinct email addresses. It is small so that clients collide.
const addresses = 12

// TestConstraintsHoldUnderRaces runs clients on all nodes that write the same unique values and insert children of
// parents that other clients delete. Meanwhile rows move, and a node is killed and restarted. At the end there must
// be no duplicate values and no orphaned children, and the index entries must match the rows.
func TestConstraintsHoldUnderRaces(t *testing.T) { testcluster.Run(t, testConstraintsHoldUnderRaces) }

func testConstraintsHoldUnderRaces(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Minute)
	defer cancel()
	conn := connectTo(ctx, t, cluster, 0)
	for _, sql := range []string{
		`CREATE TABLE person (id int PRIMARY KEY, email text UNIQUE, n int)`,
		`CREATE TABLE letter (id serial PRIMARY KEY, person int REFERENCES person ON DELETE CASCADE, sender text REFERENCES person (email) ON DELETE SET NULL ON UPDATE CASCADE)`,
	} {
		if _, err := conn.Exec(ctx, sql); err != nil {
			t.Fatal(err)
		}
	}
	cluster.Network.SetClientRoundTrip(busyRoundTrip)
	stop := make(chan struct{})
	var done sync.WaitGroup
	var succeeded, duplicates, orphans atomic.Int64
	for c := range 6 {
		done.Go(func() {
			r := rand.New(rand.NewPCG(7, uint64(c)))
			var own *pgx.Conn
			for {
				select {
				case <-stop:
					return
				default:
				}
				if own == nil || own.IsClosed() {
					if own, _ = cluster.Nodes[c%3].Connect(ctx); own == nil {
						time.Sleep(100 * time.Millisecond)
						continue
					}
				}
				brief, end := context.WithTimeout(ctx, 20*time.Second)
				_, err := own.Exec(brief, change(r))
				end()
				var failed *pgconn.PgError
				switch errors.As(err, &failed); {
				case err == nil:
					succeeded.Add(1)
				case failed == nil: // the node is down
				case failed.Code == "23505":
					duplicates.Add(1)
				case failed.Code == "23503":
					orphans.Add(1)
				case failed.Code == "40001" || failed.Code == "XX000":
					t.Errorf("%s %s (%s)", failed.Code, failed.Message, failed.Detail)
				}
			}
		})
	}
	time.Sleep(5 * time.Second)
	cluster.Nodes[2].Kill()
	time.Sleep(4 * time.Second)
	cluster.Nodes[2].Start()
	if _, err := conn.Exec(ctx, `CREATE UNIQUE INDEX person_upper ON person (upper(email))`); err != nil {
		t.Errorf("a concurrent index build: %v", err)
	}
	time.Sleep(4 * time.Second)
	close(stop)
	done.Wait()
	t.Logf("%d succeeded, %d duplicates, %d orphans rejected", succeeded.Load(), duplicates.Load(), orphans.Load())
	if succeeded.Load() == 0 || duplicates.Load() == 0 || orphans.Load() == 0 {
		t.Error("there was no race")
	}
	harness.RequireCrossing(t, conn)
	for what, sql := range map[string]string{
		"duplicates": `SELECT count(*) FROM (SELECT email FROM person GROUP BY email HAVING count(*) > 1) d`,
		"orphans": `SELECT count(*) FROM letter l WHERE person IS NOT NULL AND NOT EXISTS (SELECT 1 FROM person p WHERE p.id = l.person)
			OR sender IS NOT NULL AND NOT EXISTS (SELECT 1 FROM person p WHERE p.email = l.sender)`,
	} {
		var n int
		if err := conn.QueryRow(ctx, sql).Scan(&n); err != nil || n != 0 {
			t.Errorf("%d %s (%v)", n, what, err)
		}
	}
	for i := range addresses {
		email := fmt.Sprintf("a%d", i)
		var rows int64
		if err := conn.QueryRow(ctx, `SELECT count(*) FROM person WHERE email = $1`, email).Scan(&rows); err != nil {
			t.Fatal(err)
		}
		tag, err := conn.Exec(ctx, `INSERT INTO person VALUES ($1, $2) ON CONFLICT DO NOTHING`, 1000+i, email)
		if err != nil || tag.RowsAffected() != 1-rows {
			t.Errorf("%s has %d rows, and can be inserted %d times (%v)", email, rows, tag.RowsAffected(), err)
		}
	}
}

// change returns a random statement that may violate a constraint.
func change(r *rand.Rand) string {
	id, email := r.IntN(20), fmt.Sprintf("a%d", r.IntN(addresses))
	switch r.IntN(8) {
	case 0, 1:
		return fmt.Sprintf(`INSERT INTO person VALUES (%d, '%s')`, id, email)
	case 2:
		return fmt.Sprintf(`INSERT INTO person VALUES (%d, '%s') ON CONFLICT (email) DO UPDATE SET n = 1`, id, email)
	case 3:
		return fmt.Sprintf(`UPDATE person SET email = '%s' WHERE id = %d`, email, id)
	case 4:
		return fmt.Sprintf(`DELETE FROM person WHERE id = %d`, id)
	case 5:
		return fmt.Sprintf(`MOVE person WHERE id = %d TO PARTITION %d`, id, 1+r.IntN(4))
	case 6:
		return fmt.Sprintf(`INSERT INTO letter (person) VALUES (%d)`, id)
	}
	return fmt.Sprintf(`INSERT INTO letter (sender) VALUES ('%s')`, email)
}

// TestHotParent checks that transactions on all nodes can insert children of one parent row while that row is
// updated. One goroutine drives them all, so any lock wait would hang the test. A DELETE of the parent row must
// wait.
func TestHotParent(t *testing.T) { testcluster.Run(t, testHotParent) }

func testHotParent(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	must := func(conn *pgx.Conn, sql string) {
		t.Helper()
		if _, err := conn.Exec(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	owner := connectTo(ctx, t, cluster, 0)
	must(owner, `CREATE TABLE shop (id int PRIMARY KEY, visits int)`)
	must(owner, `CREATE TABLE sale (id int PRIMARY KEY, shop int REFERENCES shop)`)
	must(owner, `INSERT INTO shop VALUES (1, 0)`)
	var buyers []*pgx.Conn
	for i := range 6 {
		buyers = append(buyers, connectTo(ctx, t, cluster, i%3))
		must(buyers[i], "BEGIN ISOLATION LEVEL "+[]string{"SERIALIZABLE", "READ COMMITTED"}[i%2])
		must(buyers[i], fmt.Sprintf(`INSERT INTO sale VALUES (%d, 1)`, i))
		must(owner, `UPDATE shop SET visits = visits + 1 WHERE id = 1`)
	}
	must(owner, `SET lock_timeout = 200`)
	var failed *pgconn.PgError
	if _, err := owner.Exec(ctx, `DELETE FROM shop WHERE id = 1`); !errors.As(err, &failed) || failed.Code != "55P03" {
		t.Errorf("the DELETE of the parent did not wait: %v", err)
	}
	for _, conn := range slices.Backward(buyers) {
		must(conn, "COMMIT")
	}
	var sales int
	if err := owner.QueryRow(ctx, `SELECT count(*) FROM sale JOIN shop ON shop.id = shop WHERE visits = 6`).Scan(&sales); err != nil || sales != len(buyers) {
		t.Errorf("%d sales of %d: %v", sales, len(buyers), err)
	}
}

func connectTo(ctx context.Context, t *testing.T, cluster *testcluster.Cluster, node int) *pgx.Conn {
	t.Helper()
	conn, err := cluster.Nodes[node].Connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}
