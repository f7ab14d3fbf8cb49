package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
)

// maxPrefetchBytes limits the size of the rows that a prefetchResult buffers.
const maxPrefetchBytes = 64 << 10

// prefetchResult computes the first rows of a query before it returns any of them. It is used if the select list
// needs further reads for each row, for example for a subquery. In a transaction, each of those reads may detect a
// conflict, and a statement can be restarted only if it has not returned a row yet.
type prefetchResult struct {
	portals.Result
	begun, ended bool
	rows         [][]datum.Datum
}

// Next returns the next row.
func (p *prefetchResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if !p.begun {
		p.begun = true
		for size := int64(0); size < maxPrefetchBytes && !p.ended; {
			row, ok, err := p.Result.Next(ctx)
			if err != nil {
				return nil, false, err
			}
			if p.ended = !ok; ok {
				p.rows = append(p.rows, slices.Clone(row))
			}
			for i := range row {
				size += 32 + row[i].MinOutputBytes()
			}
		}
	}
	if len(p.rows) > 0 {
		row := p.rows[0]
		p.rows = p.rows[1:]
		return row, true, nil
	}
	if p.ended {
		return nil, false, nil
	}
	return p.Result.Next(ctx)
}

// projectsAfterLimit reports whether a query computes output columns after applying its LIMIT.
func projectsAfterLimit(p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	if !ok {
		return false
	}
	project, ok := q.Stage.(*plan.Project)
	if !ok {
		return false
	}
	_, ok = project.Input.(*plan.Limit)
	return ok
}
