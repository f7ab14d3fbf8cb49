//go:build cluster

package consistency

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// A schema change makes the snapshot unreadable. The transaction must not continue with a newer one.
func TestSnapshotDoesNotMove(t *testing.T) { testcluster.Run(t, testSnapshotDoesNotMove) }

func testSnapshotDoesNotMove(t *testing.T) {
	c := testcluster.Start(t, 3)
	reader, writer := harness.Connect(t, c.Nodes[0]), harness.Connect(t, c.Nodes[1])
	harness.MustExec(t, writer, "CREATE TABLE other (id int)")
	for _, begin := range []string{
		"REPEATABLE READ; SELECT clock_timestamp()", "REPEATABLE READ READ ONLY; TABLE other",
		"REPEATABLE READ; INSERT INTO other VALUES (1)", "SERIALIZABLE READ ONLY; TABLE other",
	} {
		harness.MustExec(t, writer, "DROP TABLE IF EXISTS event; CREATE TABLE event (id int)")
		harness.MustExec(t, reader, "BEGIN ISOLATION LEVEL "+begin)
		harness.MustExec(t, writer, "INSERT INTO event VALUES (1)")
		harness.MustExec(t, writer, "ALTER TABLE event ADD note text")
		var rows int
		err := reader.QueryRow(t.Context(), "SELECT count(*) FROM event").Scan(&rows)
		if rows != 0 || err != nil && harness.SQLState(err) != pgerror.SerializationFailure {
			t.Errorf("after %s: found %d rows (%v), want none or 40001", begin, rows, err)
		}
		harness.MustExec(t, reader, "ROLLBACK")
	}
}
