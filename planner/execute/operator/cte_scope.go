package operator

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// withScopeRows implements plan.WithScope. Several instances of one stage may be open at once, so each keeps its own stored
// queries, and lends them to the Runtime while its input runs.
type withScopeRows struct {
	run   *Runtime
	plan  *plan.WithScope
	input Rows
	own   []*materializedCTE // parallel to plan.Shared; nil until a query is first read
}

func (r *Runtime) openWithScope(s *plan.WithScope) (Rows, error) {
	if r.shared == nil {
		r.shared = make([]*materializedCTE, len(r.Plan.Shared))
	}
	rows := &withScopeRows{run: r, plan: s, own: make([]*materializedCTE, len(s.Shared))}
	rows.swap()
	input, err := r.Open(s.Input)
	rows.swap()
	if err != nil {
		rows.discard()
		return nil, err
	}
	rows.input = input
	return rows, nil
}

// swap exchanges the instance's stored queries with those in the Runtime. A second call undoes it.
func (r *withScopeRows) swap() {
	for i, number := range r.plan.Shared {
		r.own[i], r.run.shared[number] = r.run.shared[number], r.own[i]
	}
}

// Next implements Rows.
func (r *withScopeRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	r.swap()
	defer r.swap()
	return r.input.Next(ctx)
}

// Close implements Rows.
func (r *withScopeRows) Close() {
	r.input.Close()
	r.discard()
}

func (r *withScopeRows) discard() {
	for _, stored := range r.own {
		if stored != nil {
			stored.end()
			stored.rows.clear()
		}
	}
	clear(r.own)
}
