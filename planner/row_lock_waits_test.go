package planner

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

const (
	lockWaitSchema = `CREATE TABLE tenant (id int PRIMARY KEY) WITH ('placement.group' = 'id');
		CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int DEFAULT 0, tenant int NOT NULL DEFAULT 1 REFERENCES tenant) WITH (%s);
		CREATE TABLE child (id int REFERENCES t, code int REFERENCES t (code));
		CREATE TABLE plain (id int PRIMARY KEY, n int DEFAULT 0);
		CREATE TABLE ranked (id int PRIMARY KEY, rank int UNIQUE DEFERRABLE);
		CREATE FUNCTION next_n() RETURNS int LANGUAGE sql AS 'SELECT max(n) + 1 FROM t';
		INSERT INTO tenant VALUES (1), (2); INSERT INTO ranked VALUES (1, 1), (2, 2)`
	lockWaitRows = `DELETE FROM child; DELETE FROM t; DELETE FROM plain;
		INSERT INTO t SELECT g, 10 * g, 0, 1 + g % 2 FROM generate_series(1, 6) g; INSERT INTO plain SELECT id FROM t`
)

// lockWaitScripts have the waits and results of PostgreSQL. A and B are READ COMMITTED transactions, and C runs single
// statements. A line ends with "waits", or with "->" and the ids or the SQLSTATE that it returns. A line without a statement
// collects the result of a waiting one. "@id" marks the ids. A script is run for each of its variants, which replace "$".
var lockWaitScripts = []struct{ name, variants, steps string }{
	{"an upsert does not conflict with foreign key checks", `
		(id) DO UPDATE SET n = 1
		(code) DO UPDATE SET n = 1
		(id) DO UPDATE SET n = (SELECT max(id) FROM plain WHERE id > t.n)`, `
		A INSERT INTO child VALUES (1, 10)
		B INSERT INTO t VALUES (1, 10) ON CONFLICT $
		C INSERT INTO child VALUES (1, 10)
		A INSERT INTO t VALUES (1, 10) ON CONFLICT $ waits
		B COMMIT
		A`},
	{"an upsert as a single command does not conflict with KEY SHARE", ``, `
		A SELECT FROM plain FOR KEY SHARE
		C INSERT INTO plain VALUES (1), (2), (3) ON CONFLICT (id) DO UPDATE SET n = 1`},
	{"an insert neither locks an existing row nor waits for its lockers", `
		t VALUES (1, 10)
		t VALUES (1, 70, 0, 2)
		t VALUES (7, 10)
		t VALUES (2, 20), (1, 10)
		plain VALUES (1)
		plain VALUES (2), (1)`, `
		A INSERT INTO $ ON CONFLICT DO NOTHING
		B SELECT FROM t, plain FOR UPDATE NOWAIT
		A INSERT INTO $ ON CONFLICT DO NOTHING
		C INSERT INTO $ ON CONFLICT DO NOTHING
		C INSERT INTO $ -> 23505
		A INSERT INTO $ -> 23505`},
	{"a skipped or updated row does not lock its parent", `
		DO NOTHING
		(code) DO UPDATE SET n = 1`, `
		A SELECT FROM tenant FOR UPDATE
		B INSERT INTO t VALUES (1, 10) ON CONFLICT $`},
	{"ON CONFLICT waits for a writer without blocking it", `
		DO NOTHING
		(id) DO NOTHING
		(code) DO NOTHING
		(id) DO UPDATE SET n = 1
		(code) DO UPDATE SET n = 1`, `
		A SELECT FROM t WHERE id = 1 FOR UPDATE
		A UPDATE t SET n = 2 WHERE code = 10
		B INSERT INTO t VALUES (1, 10, 7) ON CONFLICT $ waits
		A DELETE FROM t WHERE code = 10
		A COMMIT
		B
		B SELECT @id FROM t WHERE n = 7 -> 1`},
	{"a lookup does not lock the index entry", `
		SELECT @id FROM t WHERE code = 10 FOR UPDATE
		UPDATE t SET n = 1 WHERE code = 10 RETURNING @id
		DELETE FROM t WHERE code = 10 AND random() < 2 RETURNING @id`, `
		A SELECT FROM t WHERE code = 10 FOR UPDATE
		B $ waits
		A UPDATE t SET id = 8 WHERE id = 1
		A COMMIT
		B -> 8`},
	{"an absent or uncommitted row is not locked", `
		SELECT @id FROM t WHERE code = 70 FOR UPDATE
		SELECT @id FROM t WHERE id = 7 FOR UPDATE
		SELECT @id FROM t WHERE id = 7 FOR SHARE NOWAIT
		UPDATE t SET n = 1 WHERE code = 70 RETURNING @id
		DELETE FROM t WHERE id = 7 AND random() < 2 RETURNING @id`, `
		A $
		B INSERT INTO t VALUES (7, 70)
		A $
		A INSERT INTO t VALUES (7, 70) waits
		B COMMIT
		A -> 23505`},
	{"a change of a key waits for a foreign key check without holding the row", `
		UPDATE t SET code = 11 WHERE id = 1
		UPDATE t SET code = 11 FROM (VALUES (1)) v (k) WHERE id = k
		INSERT INTO t VALUES (1, 10) ON CONFLICT (code) DO UPDATE SET code = 11`, `
		A INSERT INTO child VALUES (1, 10)
		B $ RETURNING @id waits
		A UPDATE t SET n = 1 WHERE id = 1
		A ROLLBACK
		B -> 1`},
	{"FOR UPDATE and DELETE wait for a foreign key check without holding the row", `
		SELECT @id FROM t WHERE id = 1 FOR UPDATE
		SELECT @id FROM t WHERE id + 0 = 1 FOR UPDATE
		DELETE FROM t WHERE id = 1 RETURNING @id
		DELETE FROM t WHERE id + 0 = 1 RETURNING @id`, `
		A INSERT INTO child VALUES (1, 10)
		B $ waits
		A UPDATE t SET n = 1 WHERE id = 1
		A DELETE FROM child; COMMIT
		B -> 1`},
	{"a single statement does not wait for an uncommitted row", `
		UPDATE t SET n = 1
		DELETE FROM t
		DELETE FROM plain`, `
		A INSERT INTO t VALUES (7, 70); INSERT INTO plain VALUES (7)
		C $ WHERE id = 7 RETURNING @id
		A COMMIT
		C $ WHERE id = 7 RETURNING @id -> 7`},
	{"a deleted key can be inserted again while a single statement waits for it", ``, `
		A DELETE FROM t WHERE id = 2
		C INSERT INTO t VALUES (2, 70, 0, 2) waits
		A INSERT INTO t VALUES (2, 80, 0, 2)
		A COMMIT
		C -> 23505`},
	{"a duplicate waits for the writer of the existing row", ``, `
		A UPDATE t SET n = 1 WHERE id = 1
		B INSERT INTO t VALUES (7, 10) waits
		A DELETE FROM t WHERE id = 1
		A COMMIT
		B`},
	{"a single statement waits only for the rows that match", ``, `
		A UPDATE plain SET n = 1 WHERE id = 1
		C UPDATE plain SET n = n + 1 WHERE id + 0 = 2 RETURNING @id -> 2
		C DELETE FROM plain WHERE id + 0 < 4 AND n = 0 RETURNING @id waits
		A COMMIT
		C -> 3`},
	{"rows are locked in order", `
		UPDATE t SET n = 1 WHERE id IN (SELECT id FROM t WHERE id IN (1, 2, 3, 4, 5) ORDER BY id FOR UPDATE)
		WITH l AS (SELECT id FROM t WHERE id IN (1, 2, 3, 4, 5) ORDER BY id FOR UPDATE) UPDATE t SET n = 1 FROM l WHERE l.id = t.id
		SELECT FROM t WHERE id IN (SELECT unnest(ARRAY[5, 3, 1, 4, 2])) ORDER BY id FOR UPDATE
		SELECT FROM t WHERE code IN (50, 30, 10, 40, 20) ORDER BY id FOR UPDATE
		SELECT FROM t LEFT JOIN plain p ON p.n = t.n ORDER BY t.code FOR UPDATE OF t
		SELECT count(*) FROM (SELECT FROM t ORDER BY code FOR UPDATE) s
		INSERT INTO t VALUES (2, 20), (1, 10), (3, 30), (5, 50), (4, 40) ON CONFLICT (id) DO UPDATE SET n = 1
		INSERT INTO t SELECT 10 + g, 10 * g FROM generate_series(1, 6) g ON CONFLICT (code) DO UPDATE SET n = 1
		INSERT INTO child (id) VALUES (2), (1), (3), (5), (4)
		INSERT INTO child (code) VALUES (20), (10), (30), (50), (40)`, `
		A SELECT FROM t WHERE id = 3 FOR UPDATE
		B $ waits
		A SELECT @id FROM t ORDER BY id FOR UPDATE SKIP LOCKED -> 3 4 5 6
		A UPDATE t SET n = 2 WHERE id >= 3
		A COMMIT
		B`},
	{"a join locks one result row after another", ``, `
		A SELECT FROM plain WHERE id = 3 FOR UPDATE
		B SELECT FROM t JOIN plain USING (id) ORDER BY id DESC FOR UPDATE waits
		A SELECT @id FROM t ORDER BY id FOR UPDATE SKIP LOCKED -> 1 2
		A COMMIT
		B`},
	{"a list of keys is locked only up to the limit", `
		id IN (1, 2, 3, 4)
		code IN (10, 20, 30, 40)`, `
		A SELECT @id FROM t WHERE $ ORDER BY id DESC LIMIT 1 FOR UPDATE -> 4
		B SELECT @id FROM t WHERE $ ORDER BY code DESC LIMIT 2 FOR UPDATE SKIP LOCKED -> 3 2
		C SELECT @id FROM t WHERE $ FOR UPDATE SKIP LOCKED -> 1`},
	{"new keys are locked in the order of VALUES", `
		RETURNING @id
		ON CONFLICT DO NOTHING RETURNING @id
		ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING @id
		ON CONFLICT (code) DO UPDATE SET n = 1 RETURNING @id`, `
		A INSERT INTO t VALUES (20, 90)
		B INSERT INTO t VALUES (10, 100), (9, 90), (8, 80), (7, 70) $ waits
		A INSERT INTO t VALUES (8, 80), (7, 70)
		A ROLLBACK
		B -> 10 9 8 7`},
	{"a wait does not make a deferrable constraint fail", ``, `
		A SELECT FROM ranked WHERE id = 2 FOR UPDATE
		C INSERT INTO ranked VALUES (1, 2), (2, 1) ON CONFLICT (id) DO UPDATE SET rank = excluded.rank waits
		A COMMIT
		C
		A BEGIN; SELECT FROM ranked WHERE id = 2 FOR UPDATE
		B INSERT INTO ranked VALUES (1, 5), (2, 5) ON CONFLICT (id) DO UPDATE SET rank = excluded.rank waits
		A COMMIT
		B -> 23505`},
	{"a changed row has another ctid", `
		DELETE FROM t WHERE ctid IN (SELECT ctid FROM t WHERE n = 0 ORDER BY id LIMIT 2)
		DELETE FROM t WHERE ctid = ANY (ARRAY(SELECT ctid FROM t WHERE n = 0 ORDER BY id LIMIT 2))
		UPDATE t SET n = 2 FROM (SELECT ctid FROM t WHERE n = 0 ORDER BY id LIMIT 2) s WHERE t.ctid = s.ctid`, `
		A UPDATE t SET n = 1 WHERE id = 1
		A SELECT FROM t WHERE id = 2 FOR UPDATE
		B $ RETURNING @id waits
		A COMMIT
		B -> 2`},
	{"a ctid in a variable does not find a row that changes during the wait", ``, `
		A UPDATE t SET n = 1 WHERE id = 1
		B DO 'DECLARE list tid[] := ARRAY(SELECT ctid FROM t WHERE id <= 2); BEGIN DELETE FROM t WHERE ctid = ANY (list); END' waits
		A COMMIT
		B
		B SELECT @id FROM t WHERE id <= 2 -> 1`},
	{"a function sees the rows of a write that has waited", `
		FROM plain WHERE plain.id = t.id AND t.id <= 3
		WHERE id <= 3 AND next_n() > 0`, `
		A UPDATE t SET code = 0 WHERE id = 2
		B UPDATE t SET n = next_n() $ waits
		A COMMIT
		B
		B SELECT '<' || n || '>' FROM t WHERE id <= 3 ORDER BY n -> 1 2 3
		B SELECT @id FROM t WHERE code = 0 -> 2`},
}

// TestRowLockWaits checks that the placement of a table does not change which statements wait for each other.
func TestRowLockWaits(t *testing.T) {
	for _, placement := range []string{
		"placement = 'auto'", "placement = 'hash'", "placement = 'chosen'", "placement = 'replicated'",
		"'placement.group' = 'tenant'", "'placement.follow' = 't_tenant_fkey'",
	} {
		bubble.Run(t, placement, func(t *testing.T) {
			start := memcluster.NewDistributed
			if placement == "placement = 'auto'" {
				start = memcluster.New
			}
			world := start(t, 3)
			backend := newBackend(t, world, atLevel("READ COMMITTED"))
			connect(t, backend, nil).do(t, fmt.Sprintf(lockWaitSchema, placement))
			for _, s := range lockWaitScripts {
				for variant := range strings.SplitSeq(strings.TrimSpace(s.variants), "\n") {
					steps := strings.ReplaceAll(s.steps, "$", strings.TrimSpace(variant))
					playLockWaits(t, world, backend, s.name, steps)
				}
			}
		})
	}
}

func playLockWaits(t *testing.T, world *memcluster.Cluster, backend *Backend, script, steps string) {
	clients := map[string]*client{"A": connect(t, backend, nil), "B": connect(t, backend, nil), "C": connect(t, backend, nil)}
	clients["C"].do(t, lockWaitRows)
	for name, c := range clients {
		if c.do(t, "SET lock_timeout = '20s'"); name != "C" { // the timeout ends an unexpected wait
			c.do(t, "BEGIN")
			defer c.do(t, "ROLLBACK")
		}
	}
	waiting := make(chan string, 1)
	for line := range strings.SplitSeq(strings.TrimSpace(steps), "\n") {
		step, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		step, waits := strings.CutSuffix(step, " waits")
		name, sql, _ := strings.Cut(step, " ")
		run := func() string {
			err := clients[name].query(t.Context(), strings.ReplaceAll(sql, "@id", "'<' || id || '>'"))
			ids := strings.Join(marked.FindAllString(clients[name].take(), -1), " ")
			if err != nil {
				return string(pgerror.From(err).Code)
			}
			return strings.NewReplacer("<", "", ">", "").Replace(ids)
		}
		var got string
		switch {
		case waits:
			go func() { waiting <- run() }()
			if poll.Until(t, "the statement waits or ends", func() bool { return world.HasWaiter() || len(waiting) > 0 }); len(waiting) > 0 {
				got = "no wait"
			}
		case sql == "":
			got = <-waiting
		default:
			got = run()
		}
		if got != want {
			t.Errorf("%s: %s: got %q in%s", script, strings.TrimSpace(line), cmp.Or(got, "no rows"), steps)
		}
	}
}

// TestSearchingWriteIgnoresOtherLocksAfterConflict checks that a new match does not make a write outside a transaction wait for
// the rows that it does not need.
func TestSearchingWriteIgnoresOtherLocksAfterConflict(t *testing.T) {
	bubble.Test(t, testSearchingWriteIgnoresOtherLocksAfterConflict)
}

func testSearchingWriteIgnoresOtherLocksAfterConflict(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	holder, writer, inserter := j.started(), j.connect(), j.connect()
	holder.do(t, "UPDATE job SET n = 1 WHERE id = 1")
	var inserting atomic.Bool
	commits := 0
	j.world.SetHook(func(step string, _ object.PartitionID) error {
		if step == "transact" && inserting.CompareAndSwap(false, true) {
			if commits++; commits <= 3 {
				inserter.do(t, fmt.Sprintf("INSERT INTO job VALUES (%d, 0, 0)", 10+commits))
			}
			inserting.Store(false)
		}
		return nil
	})
	writer.do(t, "SET lock_timeout = '5s'")
	writer.do(t, "UPDATE job SET n = n + 1 WHERE queue = 0")
	j.world.SetHook(nil)
	j.want(writer, "SELECT '<' || sum(n) || '>' FROM job", "<6>")
}
