package portals

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
)

// refreshedResult adapts the rows of a FETCH to their current types. A cursor may have stored them before an enum value was renamed.
type refreshedResult struct {
	Result
	catalog *sessionenv.Catalog
	types   []datum.Type
}

// withCurrentTypes returns a refreshedResult, or rows itself if none of the columns can be stale.
func (set *Set) withCurrentTypes(rows Result, columns []session.Column) Result {
	if !slices.ContainsFunc(columns, func(c session.Column) bool { return sessionenv.CanBeStale(c.Type) }) {
		return rows
	}
	r := &refreshedResult{Result: rows, catalog: set.Types}
	for _, c := range columns {
		r.types = append(r.types, c.Type)
	}
	return r
}

// Next implements Result.
func (r *refreshedResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.Result.Next(ctx)
	if ok {
		row, err = r.catalog.RefreshValues(ctx, row, r.types)
	}
	return row, ok && err == nil, err
}
