//go:build integration

package isolation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// removeNoWait removes the clauses with which a result depends on the locks of other transactions.
var removeNoWait = strings.NewReplacer(" NOWAIT", "", " SKIP LOCKED", "")

// serializable returns a scenario in which each session runs one serializable transaction. Most of them first read, so that
// write skew and phantoms are likely.
func (g *generator) serializable() (steps []step) {
	g.serial = 10
	sessions := 2 + g.IntN(maxSessions-1)
	var rest [maxSessions][]string
	var order []int
	for s := range sessions {
		g.key = 1 + g.IntN(3)
		read := g.pick("SELECT 1", "SELECT id, n FROM parent WHERE $where", "SELECT count(*), sum(n) FROM parent", contents)
		steps = append(steps, step{s, "BEGIN ISOLATION LEVEL SERIALIZABLE; " + g.expand(read, 1+g.IntN(3))})
		rest[s], order = []string{g.statement(autocommit), g.statement(autocommit), "COMMIT"}, append(order, s, s, s)
	}
	g.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for _, s := range order {
		steps, rest[s] = append(steps, step{s, removeNoWait.Replace(rest[s][0])}), rest[s][1:]
	}
	return steps
}

// checkSerializable requires that ssmr's committed transactions have the results of a serial run on PostgreSQL. Each error must
// be a conflict or a violated constraint, and a serialization failure needs another transaction that has committed.
func checkSerializable(t *testing.T, g *generator, count int, ours, theirs *player) {
	failures := 0
	for range count {
		tr := ours.playToEnd(g.serializable())
		var committed []int
		for _, e := range tr {
			if e.outcome == "COMMIT" {
				committed = append(committed, e.session)
			}
		}
		for _, e := range tr {
			switch code, failed := strings.CutPrefix(e.outcome, "ERROR "); {
			case code == "40001" && len(committed) > 0:
				failures++
			case failed && !slices.Contains([]string{"40P01", "23503", "23505", "25P02"}, code):
				t.Errorf("unexpected error %s:\n%s", code, tr)
			}
		}
		if rows := ours.observe(contents); !theirs.findsSerialOrder(tr, nil, committed, rows) {
			t.Fatalf("no serial order gives ssmr's results:\n%scommitted rows: %s", tr, rows)
		}
	}
	t.Logf("%d serializable scenarios, %d serialization failures", count, failures)
}

// playToEnd is like record, but accepts any waits and deadlocks. Each step has one event, with its final outcome.
func (p *player) playToEnd(steps []step) (tr transcript) {
	p.observe(reset)
	var latest [maxSessions]int // index of each session's last event
	for deadline := time.Now().Add(poll.Timeout); len(steps) > 0 || p.pending != [maxSessions]chan string{}; {
		if time.Now().After(deadline) {
			p.t.Fatalf("the scenario does not end:\n%s", tr)
		}
		if i := slices.IndexFunc(steps, func(s step) bool { return p.pending[s.session] == nil }); i >= 0 {
			s := steps[i]
			latest[s.session], tr, steps = len(tr), append(tr, event{step: s}), slices.Delete(steps, i, i+1)
			p.send(s)
		}
		for s, at := range latest {
			if p.pending[s] != nil {
				tr[at].outcome = p.outcome(s, 0)
			}
		}
	}
	return tr
}

// findsSerialOrder reports whether the sessions in first, followed by those in rest in some order, reproduce their outcomes in
// want and leave the given rows.
func (p *player) findsSerialOrder(want transcript, first, rest []int, rows string) bool {
	for i, s := range rest {
		if p.findsSerialOrder(want, append(slices.Clip(first), s), slices.Delete(slices.Clone(rest), i, i+1), rows) {
			return true
		}
	}
	if len(rest) > 0 {
		return false
	}
	p.observe(reset)
	defer p.rollBack()
	for _, s := range first {
		for _, e := range want {
			if e.session != s {
				continue
			}
			if got, _ := query(p.t.Context(), p.sessions[s], e.sql); got != e.outcome {
				return false
			}
		}
	}
	return p.observe(contents) == rows
}
