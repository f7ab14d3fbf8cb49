package execute_test

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestOnlyUsedColumnsConflict changes rows that a transaction has read by primary key. The transaction must fail only if a
// column that it used has changed, or if the row was inserted or deleted.
func TestOnlyUsedColumnsConflict(t *testing.T) {
	const write = "UPDATE a SET n = n + 1 WHERE id = 6"
	for _, test := range []struct {
		read, change, again string
		fails               bool
	}{
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "", false},
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET name = 'x' WHERE id = 1", "", true},
		{"SELECT 1 FROM a WHERE id = 1", "UPDATE a SET n = 0, name = 'x' WHERE id = 1", "", false},
		{"SELECT 1 FROM a WHERE id = 1", "DELETE FROM a WHERE id = 1", "", true},
		{"SELECT 1 FROM a WHERE id = 90", "INSERT INTO a VALUES (90, 1)", "", true},
		{"SELECT name FROM a WHERE id = 1 AND n > 5", "UPDATE a SET n = 0 WHERE id = 1", "", true},
		{"SELECT * FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "", true},
		{"SELECT _revision FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "", true},
		{"SELECT name FROM a WHERE id IN (1, 2)", "UPDATE a SET n = 0 WHERE id IN (1, 2)", "", false},
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET name = 'x' WHERE id = 1; UPDATE a SET name = 'one' WHERE id = 1", "", false},
		// The transaction accesses the row again after the change. A second read adds its columns to the read set,
		// and a write depends on the whole row.
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "SELECT name FROM a WHERE id = 1", false},
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "SELECT n FROM a WHERE id = 1", false},
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET n = 0 WHERE id = 1", "UPDATE a SET n = n + 1 WHERE id = 1", false},
		{"SELECT name FROM a WHERE id = 1", "UPDATE a SET name = 'x' WHERE id = 1", "UPDATE a SET n = n + 1 WHERE id = 1", true},
	} {
		both(t, func(t *testing.T, b *bank) {
			b.must(nil, "ALTER TABLE a ADD COLUMN name text DEFAULT 'one'")
			tx := b.x.Begin(txn.Options{})
			defer tx.Rollback()
			b.must(tx, test.read)
			for sql := range strings.SplitSeq(test.change, "; ") {
				b.must(nil, sql)
			}
			if test.again != "" {
				if _, _, err := b.in(tx, test.again); (err != nil) != test.fails {
					t.Fatalf("%s | %s | %s: %v", test.read, test.change, test.again, err)
				}
			}
			if !test.fails {
				b.must(tx, write)
				b.commit(tx)
				return
			}
			if _, _, err := b.in(tx, write); err == nil {
				b.commitFails(tx, pgerror.SerializationFailure)
			}
		})
	}
}
