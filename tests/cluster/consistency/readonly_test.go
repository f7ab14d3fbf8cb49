//go:build cluster

package consistency

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var (
	reading = flag.Duration("reading", 5*time.Second, "how long a READ ONLY transaction reads while writers run")
	writers = flag.Int("writers", 16, "number of concurrent writers")
)

// TestReadOnlyWithConcurrentWriters checks that a REPEATABLE READ, READ ONLY transaction, such as pg_dump uses, never fails
// because of concurrent writers. Each repeated read must return the snapshot taken at its first statement.
func TestReadOnlyWithConcurrentWriters(t *testing.T) {
	testcluster.Run(t, testReadOnlyWithConcurrentWriters)
}

func testReadOnlyWithConcurrentWriters(t *testing.T) {
	const accounts, each = 300, 100
	cluster := testcluster.Start(t, 3, harness.Hash)
	reader := harness.Connect(t, cluster.Nodes[1])
	harness.MustExec(t, reader, "CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL)")
	harness.MustExec(t, reader, "CREATE TABLE journal (id bigserial PRIMARY KEY, amount int NOT NULL)")
	harness.MustExec(t, reader, fmt.Sprintf("INSERT INTO account SELECT g, %d FROM generate_series(1, %d) g", each, accounts))
	harness.RequireSpread(t, reader, "account")

	cluster.Network.SetClientRoundTrip(busyRoundTrip)
	stop, cancel := context.WithCancel(context.Background())
	defer cancel()
	var running sync.WaitGroup
	var transfers atomic.Int64
	for w := range *writers {
		conn := harness.Connect(t, cluster.Nodes[w%3])
		random := rand.New(rand.NewPCG(1, uint64(w)))
		running.Go(func() {
			for stop.Err() == nil {
				if transfer(harness.StepContext(t), conn, 1+random.IntN(accounts), 1+random.IntN(accounts), random.IntN(50)) == nil {
					transfers.Add(1)
				}
			}
		})
	}

	seen, before := 0, transfers.Load()
	var first, now string
	tx, err := reader.BeginTx(harness.StepContext(t), pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(*reading); time.Now().Before(end) || seen < 2; seen++ {
		if now, err = everything(harness.StepContext(t), tx, accounts*each); err != nil {
			t.Fatal(err)
		}
		if seen == 0 {
			first = now
		} else if now != first {
			t.Fatalf("the transaction has seen\n%s\nand then\n%s", first, now)
		}
	}
	if err := tx.Commit(harness.StepContext(t)); err != nil {
		t.Fatal(err)
	}
	made := transfers.Load() - before
	cancel()
	running.Wait()
	if made == 0 {
		t.Fatal("there were no concurrent writes")
	}
	t.Logf("%d identical reads during %d transfers", seen, made)
}

// transfer moves an amount between two accounts in one transaction.
func transfer(ctx context.Context, conn *pgx.Conn, from, to, amount int) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		for _, change := range []struct{ id, by int }{{min(from, to), -amount}, {max(from, to), amount}} {
			if _, err := tx.Exec(ctx, "UPDATE account SET balance = balance + $1 WHERE id = $2", change.by, change.id); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, "INSERT INTO journal (amount) VALUES ($1)", change.by); err != nil {
				return err
			}
		}
		return nil
	})
}

// everything reads both tables, checks by their sums that they come from one snapshot, and returns the data as
// text.
func everything(ctx context.Context, tx pgx.Tx, total int) (seen string, err error) {
	rows, err := tx.Query(ctx, "SELECT id, balance FROM account ORDER BY id")
	if err != nil {
		return "", err
	}
	sum := 0
	for rows.Next() {
		var id, balance int
		if err := rows.Scan(&id, &balance); err != nil {
			return "", err
		}
		sum += balance
		seen += fmt.Sprintf("%d:%d ", id, balance)
	}
	if err := rows.Err(); err != nil {
		return "", err
	}
	var entries, moved, one int
	if err := tx.QueryRow(ctx, "SELECT count(*), coalesce(sum(amount), 0) FROM journal").Scan(&entries, &moved); err != nil {
		return "", err
	}
	if err := tx.QueryRow(ctx, "SELECT balance FROM account WHERE id = $1", 1).Scan(&one); err != nil {
		return "", err
	}
	if sum != total || moved != 0 {
		return "", fmt.Errorf("the accounts have %d, not %d, and the journal %d", sum, total, moved)
	}
	return fmt.Sprintf("%s, %d entries, one has %d", seen, entries, one), nil
}
