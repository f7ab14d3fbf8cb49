//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// TestKeyUpdateKeepsPlacement checks that a row whose primary key is updated keeps its partition, its pin and its
// placement history. An update that is rolled back must leave no pin behind.
func TestKeyUpdateKeepsPlacement(t *testing.T) { testcluster.Run(t, testKeyUpdateKeepsPlacement) }

func testKeyUpdateKeepsPlacement(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "2")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn := connectTo(ctx, t, cluster, 1)
	ask := func(format string, args ...any) string {
		t.Helper()
		sql := fmt.Sprintf(format, args...)
		rows, _ := conn.Query(ctx, sql, pgx.QueryExecModeSimpleProtocol)
		all, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) ([]any, error) { return r.Values() })
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return fmt.Sprint(all)
	}
	history := func(id int) string { return ask("SHOW PLACEMENT HISTORY FOR thing WHERE id = %d", id) }
	ask("CREATE TABLE thing (id int PRIMARY KEY, n int) WITH (placement = 'least_loaded')")
	ask("INSERT INTO thing SELECT g, g FROM generate_series(1, 20) g")
	ask("MOVE thing WHERE id <= 10 TO PARTITION 2")
	ask("MOVE thing WHERE id <= 10 TO PARTITION 3")
	const places = "SELECT n, _partition FROM thing ORDER BY n"
	before, pinned, free := ask(places), history(1), history(20)

	ask("BEGIN")
	ask("UPDATE thing SET id = 50 WHERE id = 1")
	ask("ROLLBACK")
	poll.Equal(t, "the placement history is removed", "[]", func() (string, error) { return history(50), nil })

	ask("UPDATE thing SET id = id + 100")
	ask("UPDATE thing SET id = 201 WHERE id = 101")
	for _, c := range [][2]string{{ask(places), before}, {history(201), pinned}, {history(120), free}} {
		if c[0] != c[1] {
			t.Errorf("got %s\nwant %s", c[0], c[1])
		}
	}
}
