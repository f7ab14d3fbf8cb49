//go:build cluster

package scaleout

import (
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestCollationVersionChange writes to a collated index with a server of another collation version. It then goes back to
// the first server, and forward again.
func TestCollationVersionChange(t *testing.T) {
	t.Run("frozen keys", func(t *testing.T) { testCollationVersionChange(t, "w", true) })
	t.Run("value column", func(t *testing.T) { testCollationVersionChange(t, "btrim(w)", false) })
}

func testCollationVersionChange(t *testing.T, key string, frozen bool) {
	n := harness.Start(t, 1, "--partitions", "2").Nodes[0]
	conn := harness.Connect(t, n)
	restart := func(program string) {
		n.Terminate()
		n.UseBinary(program)
		n.Start()
		n.WaitReady(time.Minute)
		conn = harness.Connect(t, n)
	}
	value := func(sql string) (text string) {
		if err := conn.QueryRow(t.Context(), sql).Scan(&text); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return text
	}
	check := func(want string, wantIndex bool) {
		t.Helper()
		poll.Until(t, "the index is built", func() bool { return value("SELECT count(*)::text FROM ssmr.jobs") == "0" })
		page := strings.ReplaceAll("SELECT w FROM word WHERE @ > 'a' ORDER BY @ LIMIT 3", "@", key)
		got, plan := value("SELECT ARRAY("+page+")::text"), value("EXPLAIN (FORMAT JSON) "+page)
		if got != want || strings.Contains(plan, "word_w_key") != wantIndex {
			t.Errorf("got %s, want %s; want the index: %v; plan: %s", got, want, wantIndex, plan)
		}
		if _, err := conn.Exec(t.Context(), "INSERT INTO word VALUES ('B')"); err == nil || !strings.Contains(err.Error(), "23505") {
			t.Errorf("inserting a duplicate: got %v, want 23505", err)
		}
	}
	harness.MustExec(t, conn, `CREATE TABLE word (w text COLLATE "en-x-icu"); CREATE UNIQUE INDEX word_w_key ON word (`+key+")")
	harness.MustExec(t, conn, "INSERT INTO word VALUES ('B'), ('é'), ('F') UNION ALL SELECT 'z' || generate_series(1, 300)")
	check("{B,é,F}", true)

	restart(harness.BuildNextVersion(t))
	harness.MustExec(t, conn, "INSERT INTO word VALUES ('c'); UPDATE word SET w = 'D' WHERE w = 'z99'")
	check("{B,c,D}", frozen)

	restart(harness.Binary(t))
	check("{B,c,D}", true)

	restart(harness.BuildNextVersion(t))
	harness.MustExec(t, conn, "REINDEX TABLE word")
	check("{B,c,D}", true)
}
