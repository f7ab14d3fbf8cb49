package planner

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/execute/operator"
)

// scrollBuffer stores the rows that a SCROLL cursor has read, so that the cursor can move backward.
type scroll struct {
	p    *portal
	rows [][]datum.Datum
	// position is the 1-based number of the current row. 0 means before the first row, and len(rows)+1 means after
	// the last row.
	at int64
}

// load reads rows until the buffer holds n rows. It reports false if the result has fewer.
func (c *scroll) load(ctx context.Context, n int64) (bool, error) {
	for int64(len(c.rows)) < n && !c.p.done {
		row, ok, err := c.p.run.next(ctx)
		if err == nil && ok {
			err = c.p.held.Add(ctx, operator.RowBytes(row))
		}
		if err != nil || !ok {
			c.p.done = true
			c.p.run.close()
			return false, err
		}
		c.rows = append(c.rows, operator.Clone(row))
	}
	return int64(len(c.rows)) >= n, nil
}

// seek moves to row n and returns it. If there is no such row, the cursor ends up before the first row or after the
// last.
func (c *scroll) to(ctx context.Context, n int64) ([][]datum.Datum, error) {
	if n <= 0 {
		c.at = 0
		return nil, nil
	}
	ok, err := c.load(ctx, n)
	if err != nil {
		return nil, err
	}
	if !ok {
		c.at = int64(len(c.rows)) + 1
		return nil, nil
	}
	c.at = n
	return c.rows[n-1 : n : n], nil
}

// fetch moves the cursor as the FETCH specifies and returns the fetched rows.
func (c *scroll) fetch(ctx context.Context, f *ast.Fetch) ([][]datum.Datum, error) {
	n := f.Count
	switch {
	case f.All:
		n = math.MaxInt64
	case f.Direction == ast.Absolute && n < 0:
		if _, err := c.load(ctx, math.MaxInt64); err != nil {
			return nil, err
		}
		return c.to(ctx, int64(len(c.rows))+1+max(n, -math.MaxInt32))
	case f.Direction == ast.Absolute:
		return c.to(ctx, n)
	case n == 0 || f.Direction == ast.Relative:
		if to := c.at + n; n != 0 || c.onRow() {
			return c.to(ctx, to)
		}
		return nil, nil
	}
	if f.Direction == ast.Backward {
		n = -n
	}
	if n < 0 {
		return c.back(-n), nil
	}
	return c.forth(ctx, n)
}

func (c *scroll) onRow() bool { return 0 < c.at && c.at <= int64(len(c.rows)) }

// fetchForward returns up to n rows after the current row.
func (c *scroll) forth(ctx context.Context, n int64) ([][]datum.Datum, error) {
	from := min(c.at, int64(len(c.rows)))
	want := from + n
	if want < 0 {
		want = math.MaxInt64
	}
	ok, err := c.load(ctx, want)
	if err != nil {
		return nil, err
	}
	if !ok {
		c.at = int64(len(c.rows)) + 1
		return slices.Clip(c.rows[from:]), nil
	}
	c.at = want
	return c.rows[from:want:want], nil
}

// fetchBackward returns up to n rows before the current row, in reverse order.
func (c *scroll) back(n int64) [][]datum.Datum {
	to := max(0, c.at-1-n) // index of the earliest row to return
	list := slices.Clone(c.rows[to:max(0, c.at-1)])
	slices.Reverse(list)
	if c.at--; c.at < n {
		c.at = 0
	} else {
		c.at = to + 1
	}
	return list
}
