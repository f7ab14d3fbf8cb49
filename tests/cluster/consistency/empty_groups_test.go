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

// TestEmptyGroupsAreRemoved checks that empty placement groups are removed from the directory. That cleanup runs
// once a minute.
func TestEmptyGroupsAreRemoved(t *testing.T) { testcluster.Run(t, testEmptyGroupsAreRemoved) }

func testEmptyGroupsAreRemoved(t *testing.T) {
	conn := harness.Connect(t, testcluster.Start(t, 1, harness.Hash).Nodes[0])
	harness.MustExec(t, conn, "CREATE TABLE message (room int, id int, PRIMARY KEY (room, id)) WITH (placement = 'least_loaded', 'placement.group' = 'room')")
	harness.MustExec(t, conn, "INSERT INTO message SELECT g % 4, g FROM generate_series(0, 39) g")
	harness.MustExec(t, conn, "DELETE FROM message WHERE room = 2")
	poll.Within(t, 5*time.Minute, "the empty placement group is removed", func() error {
		if history := placementHistory(t, conn, 2); len(history) > 0 {
			return fmt.Errorf("its history is %v", history)
		}
		return nil
	})
	if len(placementHistory(t, conn, 1)) == 0 {
		t.Error("a nonempty placement group was removed")
	}
}

// placementHistory returns the placement history of a room's placement group.
func placementHistory(t *testing.T, conn *pgx.Conn, room int) [][]any {
	t.Helper()
	rows, err := conn.Query(context.Background(), fmt.Sprintf("SHOW PLACEMENT HISTORY FOR message WHERE room = %d", room))
	if err != nil {
		t.Fatal(err)
	}
	places, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) ([]any, error) { return row.Values() })
	if err != nil {
		t.Fatal(err)
	}
	return places
}
