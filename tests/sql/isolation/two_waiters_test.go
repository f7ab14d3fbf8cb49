//go:build integration

package isolation

import "strings"

var (
	// blockingKinds lock one parent against most statements.
	blockingKinds = []string{
		"SELECT id, n FROM parent WHERE $where FOR UPDATE",
		"UPDATE parent SET n = n + 1 WHERE $where",
		"DELETE FROM parent WHERE $where",
	}
	// commutingKinds give the same results in any order, as long as their parent exists.
	commutingKinds = []string{
		"SELECT id FROM parent WHERE $where FOR $lock",
		"UPDATE parent SET n = n + $new WHERE $where",
		"INSERT INTO parent VALUES ($key, $key) ON CONFLICT ($unique) DO UPDATE SET n = parent.n + $new",
		"MERGE INTO parent USING (VALUES ($key)) v (k) ON $unique = k WHEN MATCHED THEN UPDATE SET n = n + $new",
		"INSERT INTO child VALUES ($new, $key)",
	}
)

// waitingStatement returns a statement that uses only the given parent, and is willing to wait for it.
func (g *generator) waitingStatement(key int) string {
	for {
		if kind := g.pick(statementKinds...); strings.Contains(kind, "$") && removeNoWait.Replace(kind) == kind {
			return g.expand(kind, key)
		}
	}
}

// twoWaiters returns a scenario in which sessions B and C are likely to wait at the same time. Its result does not depend on
// which of them wakes first.
func (g *generator) twoWaiters() []step {
	const a, b, c = 0, 1, 2
	g.serial = 10
	begin := func(s int) step { return step{s, g.pick(readCommitted, readCommitted, repeatableRead)} }
	end := func(s int) step { return step{s, g.pick("COMMIT", "COMMIT", "ROLLBACK")} }
	hold := func(s, key int) step { return step{s, g.expand(g.pick(blockingKinds...), key)} }
	use := func(s, key int) step { return step{s, g.waitingStatement(key)} }
	commute := func(s int) step {
		sql := g.expand(g.pick(commutingKinds...), 1)
		return step{s, g.pick(sql, "BEGIN; "+sql+"; COMMIT")}
	}
	switch g.IntN(4) {
	case 0: // both wait for A, at different rows
		return []step{begin(a), begin(b), begin(c), hold(a, 1), hold(a, 2), use(b, 1), use(c, 2), end(a), end(c), end(b)}
	case 1: // C waits for B, which waits for A
		return []step{begin(a), begin(b), begin(c), hold(a, 1), hold(b, 2), use(b, 1), use(c, 2), end(a), end(b), end(c)}
	case 2: // C queues behind B's request for the table
		lock := step{b, "BEGIN; LOCK TABLE parent IN " + g.pick("EXCLUSIVE", "ACCESS EXCLUSIVE") + " MODE"}
		return []step{begin(a), {c, readCommitted}, hold(a, 1), lock, hold(c, 1), end(a), use(b, 1), end(b), end(c)}
	}
	// Both wait for the same row.
	return []step{begin(a), {a, g.expand(g.pick(blockingKinds[:2]...), 1)}, commute(b), commute(c), end(a)}
}
