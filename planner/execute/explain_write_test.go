package execute_test

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// TestExplainAnalyzeWriteIsAtomic checks that a write under EXPLAIN ANALYZE leaves no partial effects if it fails midway.
// The statement could otherwise not be restarted safely.
func TestExplainAnalyzeWriteIsAtomic(t *testing.T) {
	for _, sql := range []string{"UPDATE a SET id = 2 WHERE id = 1", "INSERT INTO a VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = 2"} {
		for _, explain := range []string{"", "EXPLAIN ANALYZE "} {
			both(t, func(t *testing.T, b *bank) {
				tx := b.x.Begin(txn.Options{})
				defer tx.Rollback()
				b.fails(tx, explain+sql, pgerror.UniqueViolation)
				if got := b.must(tx, "SELECT n FROM a WHERE id = 1"); got != "100" {
					t.Errorf("%s%s has left %q", explain, sql, got)
				}
			})
		}
	}
}

// TestExplainAnalyzeIgnoresCancelAfterCommit checks that a cancellation does not fail EXPLAIN ANALYZE after its write has
// committed.
func TestExplainAnalyzeIgnoresCancelAfterCommit(t *testing.T) {
	both(t, func(t *testing.T, b *bank) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		e, err := b.start(ctx, "EXPLAIN ANALYZE UPDATE a SET n = 1 WHERE id = 1")
		if err != nil {
			t.Fatal(err)
		}
		defer e.Close()
		cancel()
		if _, _, err := e.Next(ctx); err != nil || !e.TookEffect() {
			t.Errorf("took effect: %t, %v", e.TookEffect(), err)
		}
		b.want(nil, "SELECT n FROM a WHERE id = 1", "1")
	})
}
