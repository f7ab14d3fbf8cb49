//go:build integration

package isolation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// waiting is the outcome of a step that another session blocks.
const waiting = "waits"

// event is the outcome of a step. A step that waits has another event after each step of the other sessions.
type event struct {
	step
	resumed bool // the step was sent by an earlier event
	outcome string
}

// transcript is the course of a scenario.
type transcript []event

func (tr transcript) String() string {
	var b strings.Builder
	for _, e := range tr {
		if e.resumed {
			e.sql = "..."
		}
		fmt.Fprintf(&b, "%c: %s -- %s\n", 'A'+e.session, e.sql, e.outcome)
	}
	return b.String()
}

// maxWaiters returns the largest number of sessions that wait at the same time.
func (tr transcript) maxWaiters() (n int) {
	waits := make(map[int]bool)
	for _, e := range tr {
		if delete(waits, e.session); e.outcome == waiting {
			waits[e.session] = true
		}
		n = max(n, len(waits))
	}
	return n
}

// player runs steps on the sessions of one system.
type player struct {
	t        *testing.T
	observer *pgconn.PgConn
	sessions [maxSessions]*pgconn.PgConn
	pending  [maxSessions]chan string // receives the outcome of a step in flight; nil if the session is idle
}

// newPlayer connects its sessions to the given servers in turn.
func newPlayer(t *testing.T, dsns ...string) *player {
	dial := func(i int) *pgconn.PgConn {
		conn, err := pgconn.Connect(t.Context(), dsns[i%len(dsns)])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Conn().Close() })
		return conn
	}
	p := &player{t: t, observer: dial(maxSessions)}
	for i := range p.sessions {
		p.sessions[i] = dial(i)
	}
	return p
}

// query returns the tag and the rows of the last statement, or the SQLSTATE. Rows without ORDER BY are sorted.
func query(ctx context.Context, conn *pgconn.PgConn, sql string) (string, error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return "ERROR " + harness.SQLState(err), err
	}
	last := results[len(results)-1]
	words := []string{last.CommandTag.String()}
	for _, row := range last.Rows {
		words = append(words, fmt.Sprintf("%s", row))
	}
	if !strings.Contains(sql, "ORDER BY") {
		slices.Sort(words[1:])
	}
	return strings.Join(words, " "), nil
}

func (p *player) observe(sql string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), poll.Timeout)
	defer cancel()
	got, err := query(ctx, p.observer, sql)
	if err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
	return got
}

func (p *player) send(s step) {
	done := make(chan string, 1)
	p.pending[s.session] = done
	go func() {
		got, _ := query(p.t.Context(), p.sessions[s.session], s.sql)
		done <- got
	}()
}

// outcome waits until a session's step has ended, or is found blocked after at least the given time.
func (p *player) outcome(session int, atLeast time.Duration) string {
	blocked := fmt.Sprintf("SELECT WHERE pg_isolation_test_session_is_blocked(%d, '{%d,%d,%d}')",
		p.sessions[session].PID(), p.sessions[0].PID(), p.sessions[1].PID(), p.sessions[2].PID())
	for pause := max(atLeast, 2*time.Millisecond); pause <= 4**releaseTime; pause *= 2 {
		select {
		case got := <-p.pending[session]:
			p.pending[session] = nil
			return got
		case <-time.After(pause):
		}
		if p.observe(blocked) != "SELECT 0" {
			return waiting
		}
	}
	return "neither ends nor is reported as blocked"
}

func (p *player) hasIdleTransaction() bool {
	for i, conn := range p.sessions {
		if p.pending[i] == nil && conn.TxStatus() == 'T' {
			return true
		}
	}
	return false
}

// record plays a scenario, in which a waiting session postpones its later steps. The last event reads the committed rows.
// The result is nil if more than maxWaiters sessions wait at the same time.
func (p *player) record(steps []step, maxWaiters int) (tr transcript) {
	p.observe(reset)
	defer p.rollBack()
	var waiters []step
	for steps = slices.Clone(steps); len(steps) > 0; {
		i := slices.IndexFunc(steps, func(s step) bool { return p.pending[s.session] == nil })
		s := steps[i]
		steps = slices.Delete(steps, i, i+1)
		p.send(s)
		got := p.outcome(s.session, 0)
		tr = append(tr, event{s, false, got})
		if got == waiting {
			if waiters = append(waiters, s); len(waiters) > maxWaiters {
				return nil
			}
			continue
		}
		for _, w := range waiters {
			var atLeast time.Duration
			if !p.hasIdleTransaction() { // only a running statement can block it
				atLeast = *releaseTime
			}
			tr = append(tr, event{w, true, p.outcome(w.session, atLeast)})
		}
		waiters = slices.DeleteFunc(waiters, func(w step) bool { return p.pending[w.session] == nil })
	}
	if slices.ContainsFunc(tr, func(e event) bool { return e.outcome == "ERROR 40P01" }) {
		return nil
	}
	return append(tr, event{step{0, contents}, false, p.observe(contents)})
}

// replay repeats a transcript until an outcome differs. It returns the index of that event, and the other outcome.
// The index is -1 if all outcomes agree.
func (p *player) replay(want transcript) (at int, got string) {
	p.observe(reset)
	defer p.rollBack()
	for i, e := range want {
		if !e.resumed {
			p.send(e.step)
		}
		atLeast := *releaseTime
		if e.outcome == waiting {
			atLeast = 0
		}
		if got := p.outcome(e.session, atLeast); got != e.outcome {
			return i, got
		}
	}
	return -1, ""
}

// rollBack ends the steps and transactions of all sessions. It relies on the server to break a deadlock.
func (p *player) rollBack() {
	poll.Until(p.t, "all transactions have ended", func() bool {
		idle := true
		for i, conn := range p.sessions {
			if len(p.pending[i]) > 0 {
				<-p.pending[i]
				p.pending[i] = nil
			}
			if p.pending[i] == nil && conn.TxStatus() != 'I' {
				p.send(step{i, "ROLLBACK"})
			}
			idle = idle && p.pending[i] == nil
		}
		return idle
	})
}
