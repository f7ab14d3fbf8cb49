package portals

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// scrollBuffer stores the rows that a SCROLL cursor has read, so that the cursor can move backward.
type scrollBuffer struct {
	p    *Portal
	rows [][]datum.Datum
	// position is the 1-based number of the current row. 0 means before the first row, and len(rows)+1 means after
	// the last row.
	position int64
}

// load reads rows until the buffer holds n rows. It reports false if the result has fewer.
func (c *scrollBuffer) load(ctx context.Context, n int64) (bool, error) {
	for int64(len(c.rows)) < n && !c.p.Done {
		row, ok, err := c.p.Run.Next(ctx)
		if err == nil && ok {
			err = c.p.Held.Add(ctx, operator.RowBytes(row))
		}
		if err != nil || !ok {
			c.p.Done = true
			c.p.Run.Close()
			return false, err
		}
		c.rows = append(c.rows, operator.Clone(row))
	}
	return int64(len(c.rows)) >= n, nil
}

// seek moves to row n and returns it. If there is no such row, the cursor ends up before the first row or after the
// last.
func (c *scrollBuffer) seek(ctx context.Context, n int64) ([][]datum.Datum, error) {
	if n <= 0 {
		c.position = 0
		return nil, nil
	}
	ok, err := c.load(ctx, n)
	if err != nil {
		return nil, err
	}
	if !ok {
		c.position = int64(len(c.rows)) + 1
		return nil, nil
	}
	c.position = n
	return c.rows[n-1 : n : n], nil
}

// fetch moves the cursor as the FETCH specifies and returns the fetched rows.
func (c *scrollBuffer) fetch(ctx context.Context, f *ast.Fetch) ([][]datum.Datum, error) {
	n := f.Count
	switch {
	case f.All:
		n = math.MaxInt64
	case f.Direction == ast.Absolute && n < 0:
		if _, err := c.load(ctx, math.MaxInt64); err != nil {
			return nil, err
		}
		return c.seek(ctx, int64(len(c.rows))+1+max(n, -math.MaxInt32))
	case f.Direction == ast.Absolute:
		return c.seek(ctx, n)
	case n == 0 || f.Direction == ast.Relative:
		if to := c.position + n; n != 0 || c.onRow() {
			return c.seek(ctx, to)
		}
		return nil, nil
	}
	if f.Direction == ast.Backward {
		n = -n
	}
	if n < 0 {
		return c.fetchBackward(-n), nil
	}
	return c.fetchForward(ctx, n)
}

func (c *scrollBuffer) onRow() bool { return 0 < c.position && c.position <= int64(len(c.rows)) }

// fetchForward returns up to n rows after the current row.
func (c *scrollBuffer) fetchForward(ctx context.Context, n int64) ([][]datum.Datum, error) {
	from := min(c.position, int64(len(c.rows)))
	want := from + n
	if want < 0 {
		want = math.MaxInt64
	}
	ok, err := c.load(ctx, want)
	if err != nil {
		return nil, err
	}
	if !ok {
		c.position = int64(len(c.rows)) + 1
		return slices.Clip(c.rows[from:]), nil
	}
	c.position = want
	return c.rows[from:want:want], nil
}

// fetchBackward returns up to n rows before the current row, in reverse order.
func (c *scrollBuffer) fetchBackward(n int64) [][]datum.Datum {
	to := max(0, c.position-1-n) // index of the earliest row to return
	list := slices.Clone(c.rows[to:max(0, c.position-1)])
	slices.Reverse(list)
	c.position--
	if c.position < n {
		c.position = 0
	} else {
		c.position = to + 1
	}
	return list
}
