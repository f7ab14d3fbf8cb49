package planner

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// holdCursors has cursors WITH HOLD outlive the transaction that is about to be committed: what they have not read
// yet is read now.
func (s *Session) holdCursors(ctx context.Context) error {
	for _, p := range s.portals {
		if !p.hold || p.ofSession {
			continue
		}
		var err error
		if p.scroll != nil {
			_, err = p.scroll.load(ctx, math.MaxInt64)
		} else if !p.done {
			err = p.finish(ctx)
		}
		if err != nil {
			return err
		}
		p.ofSession, p.level = true, -1
	}
	return nil
}

// finish reads all rows of a portal. They are given out later.
func (p *portal) finish(ctx context.Context) error {
	r := &p.run
	rest := &kept{tag: "SELECT"}
	take := func(row []datum.Datum) error {
		rest.rows = append(rest.rows, operator.Clone(row))
		return p.held.Add(ctx, operator.RowBytes(row))
	}
	if r.peeked && r.more {
		if err := take(r.row); err != nil {
			return err
		}
	}
	for more := !r.peeked || r.more; more; {
		row, ok, err := r.pull(ctx)
		if more = ok; err == nil && ok {
			err = take(row)
		}
		if err != nil {
			return err
		}
	}
	r.stop()
	r.result, r.peeked, r.joined = rest, false, false
	return nil
}

// outrunWrites is called before a statement that changes something. Portals show the rows that their transaction saw when they
// began, but some have not begun all their reads with their first row: where the statement may change what these find, the
// rest of its rows is read now.
func (s *Session) outrunWrites(ctx context.Context, writes *plan.Plan) error {
	for _, p := range s.portals {
		r := &p.run
		if p == s.active || p.done || !r.given || r.result == nil || r.plan == nil || !r.plan.ReadsLate() {
			continue
		}
		if _, read := r.result.(*gathered); read || !slices.ContainsFunc(r.plan.Tables, writes.MayChange) {
			continue
		}
		if r.row = operator.Clone(r.row); r.at != nil { // they are the stream's
			r.at = operator.Clone(r.at)
		}
		rows, err := r.execution.Gather(ctx, unclosed{r.result})
		if err != nil {
			p.run.close()
			p.done, p.scroll, r.at = true, nil, nil
			return s.clientError(ctx, err) // not for the statement to start over
		}
		r.result = &gathered{result: r.result, rows: rows}
	}
	return nil
}

// gathered is a result whose rows were read ahead.
type gathered struct {
	result
	rows operator.Rows
}

// Next gives out the next row.
func (g *gathered) Next(ctx context.Context) ([]datum.Datum, bool, error) { return g.rows.Next(ctx) }

// Close drops the rows, and ends the execution.
func (g *gathered) Close() {
	g.rows.Close()
	g.result.Close()
}

// unclosed is a result that stays open behind its rows.
type unclosed struct{ result }

// Close does nothing.
func (unclosed) Close() {}
