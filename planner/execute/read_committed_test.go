package execute_test

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestReadCommitted checks that each statement sees the latest committed state plus the transaction's own writes,
// and that concurrent changes to rows that were read cause no failure.
func TestReadCommitted(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		b.want(tx, "SELECT n FROM a WHERE id = 1", "100")
		b.want(tx, "SELECT sum(n) FROM a", "600")
		b.want(tx, "SELECT n FROM a WHERE id = 50", "")
		b.must(nil, "UPDATE a SET n = 7 WHERE id IN (1, 2)")
		b.must(nil, "INSERT INTO a VALUES (50, 1)")
		b.want(tx, "SELECT n FROM a WHERE id = 1", "7")
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id IN (1, 3)")
		b.must(nil, "DELETE FROM a WHERE id = 6")
		b.want(tx, "SELECT id, n FROM a ORDER BY id", "1,8 2,7 3,101 4,100 5,100 50,1")
		b.want(tx, "SELECT n FROM a WHERE id IN (2, 1) ORDER BY id", "8 7")
		b.must(tx, "UPDATE a SET n = n * 2 WHERE n > 100")
		b.must(nil, "UPDATE a SET n = 0 WHERE id = 4")
		b.commit(tx)
		b.want(nil, "SELECT id, n FROM a ORDER BY id", "1,8 2,7 3,202 4,0 5,100 50,1")
	})
}

// TestReadCommittedAfterSavepoint checks that a row is read again after ROLLBACK TO SAVEPOINT has undone a write to
// it.
func TestReadCommittedAfterSavepoint(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		tx := b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
		if err := tx.Savepoint("s"); err != nil {
			t.Fatal(err)
		}
		b.must(tx, "UPDATE a SET n = 1 WHERE id = 2")
		if err := tx.RollbackTo("s"); err != nil {
			t.Fatal(err)
		}
		b.must(tx, "UPDATE a SET n = n + 1 WHERE id = 2")
		b.commit(tx)
		b.want(nil, "SELECT n FROM a WHERE id = 2", "101")
	})
}

// TestReadCommittedAnomalies runs the standard isolation anomalies (Adya's G0, G1 and so on, and P4). It checks
// which ones READ COMMITTED prevents, and that the others finish without an error.
//
// Each script line has a transaction number, a statement and, after "->", the expected result. A statement marked
// "waits" blocks on a lock, and its result is collected at a later line that has only the transaction number. Every
// account starts with a balance of 100.
func TestReadCommittedAnomalies(t *testing.T) {
	for name, script := range map[string]string{
		"G0, dirty writes, never": `
			1 UPDATE a SET n = 11 WHERE id = 1
			2 UPDATE a SET n = 12 WHERE id = 1 waits
			1 UPDATE a SET n = 21 WHERE id = 2
			1 COMMIT
			2
			0 SELECT n FROM a WHERE id < 3 ORDER BY id -> 11 21
			2 UPDATE a SET n = 22 WHERE id = 2
			2 COMMIT
			0 SELECT n FROM a WHERE id < 3 ORDER BY id -> 12 22`,
		"G1a, aborted reads, never": `
			1 UPDATE a SET n = 11 WHERE id = 1
			2 SELECT n FROM a WHERE id = 1 -> 100
			1 ROLLBACK
			2 SELECT n FROM a WHERE id = 1 -> 100
			2 COMMIT`,
		"G1b, intermediate reads, never": `
			1 UPDATE a SET n = 11 WHERE id = 1
			2 SELECT n FROM a WHERE id = 1 -> 100
			1 UPDATE a SET n = 12 WHERE id = 1
			1 COMMIT
			2 SELECT n FROM a WHERE id = 1 -> 12
			2 COMMIT`,
		"G1c, circular flow of information, never": `
			1 UPDATE a SET n = 11 WHERE id = 1
			2 UPDATE a SET n = 22 WHERE id = 2
			1 SELECT n FROM a WHERE id = 2 -> 100
			2 SELECT n FROM a WHERE id = 1 -> 100
			1 COMMIT
			2 COMMIT`,
		"a statement that sees two states, never": `
			1 UPDATE a SET n = n - 40 WHERE id = 1
			1 UPDATE a SET n = n + 40 WHERE id = 6
			2 SELECT sum(n) FROM a -> 600
			1 COMMIT
			2 SELECT sum(n) FROM a -> 600
			2 COMMIT`,
		"an update based on an old row version, never": `
			1 UPDATE a SET n = n + 1 WHERE id = 1
			2 UPDATE a SET n = n + 1 WHERE id = 1 AND n > 0 waits
			1 COMMIT
			2
			2 COMMIT
			0 SELECT n FROM a WHERE id = 1 -> 102`,
		"G-single, read skew, allowed": `
			1 SELECT n FROM a WHERE id = 1 -> 100
			2 UPDATE a SET n = 1 WHERE id < 3
			2 COMMIT
			1 SELECT n FROM a WHERE id = 2 -> 1
			1 UPDATE a SET n = 5 WHERE id = 3
			1 COMMIT`,
		"phantoms, allowed": `
			1 SELECT count(*) FROM a -> 6
			2 INSERT INTO a VALUES (50, 1)
			2 COMMIT
			1 SELECT count(*) FROM a -> 7
			1 UPDATE a SET n = 5 WHERE id = 3
			1 COMMIT`,
		"P4, a lost update, allowed": `
			1 SELECT n FROM a WHERE id = 1 -> 100
			2 SELECT n FROM a WHERE id = 1 -> 100
			1 UPDATE a SET n = 101 WHERE id = 1
			2 UPDATE a SET n = 110 WHERE id = 1 waits
			1 COMMIT
			2
			2 COMMIT
			0 SELECT n FROM a WHERE id = 1 -> 110`,
		"G2-item, write skew, allowed": `
			1 SELECT n FROM a WHERE id < 3 ORDER BY id -> 100 100
			2 SELECT n FROM a WHERE id < 3 ORDER BY id -> 100 100
			1 UPDATE a SET n = 0 WHERE id = 1
			2 UPDATE a SET n = 0 WHERE id = 2
			1 COMMIT
			2 COMMIT`,
	} {
		t.Run(name, func(t *testing.T) {
			both(t, func(t *testing.T, b *bank) {
				open := make(map[string]*txn.Transaction)
				waiting := make(map[string]chan error)
				for line := range strings.Lines(strings.TrimSpace(script)) {
					who, sql, _ := strings.Cut(strings.TrimSpace(line), " ")
					tx := open[who]
					if tx == nil && who != "0" {
						tx = b.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
						open[who] = tx
					}
					sql, want, _ := strings.Cut(sql, " -> ")
					sql, waits := strings.CutSuffix(sql, " waits")
					switch {
					case sql == "":
						if err := <-waiting[who]; err != nil {
							t.Fatalf("%s: %v", line, err)
						}
					case sql == "COMMIT":
						b.commit(tx)
					case sql == "ROLLBACK":
						tx.Rollback()
					case waits:
						done := make(chan error, 1)
						waiting[who] = done
						go func() { _, _, err := b.in(tx, sql); done <- err }()
						poll.Until(t, "the statement waits for a lock", b.w.HasWaiter)
					case want != "":
						b.want(tx, sql, want)
					default:
						b.must(tx, sql)
					}
				}
			})
		})
	}
}

func isolationOf(readCommitted bool) txn.Isolation {
	if readCommitted {
		return txn.ReadCommitted
	}
	return txn.Serializable
}
