package operator

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// mergeJoinMatcher implements joinMatcher for a merge join. Both sides arrive in key order, so it buffers only the
// right rows with the current left row's key.
type mergeJoinMatcher struct {
	run    *Runtime
	plan   *plan.Join
	memory Memory

	right   Rows          // nil until opened
	head    []datum.Datum // the next right row
	headKey joinKey
	ended   bool // the right side is exhausted

	key, last joinKey  // current left key, and last left key without NULLs
	peers     rowStore // the right rows whose key equals last
	at        int      // index of the next row in peers
}

func (r *Runtime) openMergeJoin(s *plan.Join) (Rows, error) {
	rule.MergeJoin.Record()
	m := &mergeJoinMatcher{run: r, plan: s, memory: r.Memory("The join")}
	m.peers = r.newRowStore(&m.memory)
	left, err := r.openLeft(s)
	if err != nil {
		return nil, err
	}
	return r.openLoop(left, s.Kind, s.Left, s.Right, s.Cond, m)
}

func (m *mergeJoinMatcher) begin(ctx context.Context, left []datum.Datum) (err error) {
	if whole, err := m.key.eval(m.run, m.plan.LeftKeys, left); !whole {
		m.at = m.peers.count
		return err
	}
	if m.at = 0; m.last.values != nil && compareKeys(m.run.Env, m.key.values, m.last.values) == 0 {
		return nil
	}
	m.key, m.last = m.last, m.key
	m.peers.reuse()
	if m.right == nil {
		if m.right, err = m.run.Open(m.plan.Right); err == nil {
			err = m.advance(ctx)
		}
	}
	for err == nil && !m.ended {
		c := compareKeys(m.run.Env, m.headKey.values, m.last.values)
		if c > 0 {
			break
		}
		if c == 0 {
			if err := m.peers.add(ctx, m.head); err != nil {
				return err
			}
		}
		err = m.advance(ctx)
	}
	return err
}

// advance reads the next right row that has no NULL in its key.
func (m *mergeJoinMatcher) advance(ctx context.Context) error {
	for {
		row, ok, err := m.right.Next(ctx)
		if m.head, m.ended = row, !ok; !ok {
			return err
		}
		if err := m.run.Env.Spend(RowWork); err != nil {
			return err
		}
		if whole, err := m.headKey.eval(m.run, m.plan.RightKeys, row); whole || err != nil {
			return err
		}
	}
}

func compareKeys(env *expr.Env, a, b []datum.Datum) int { return slices.CompareFunc(a, b, env.Compare) }

func (m *mergeJoinMatcher) next(context.Context) ([]datum.Datum, bool, error) {
	if m.at == m.peers.count {
		return nil, false, nil
	}
	row, err := m.peers.at(m.at)
	m.at++
	return row, err == nil, err
}

func (m *mergeJoinMatcher) close() {
	if m.right != nil {
		m.right.Close()
	}
	m.peers.clear()
	m.headKey.release()
	m.key.release()
	m.last.release()
}
