package registry

import (
	"context"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Policies are told values as texts, which can be far longer than the values: a character(1000000) is filled up. So the texts
// are made for some rows at a time, and their memory is taken first.
const (
	// maxToldBytes bounds what a policy is told of one object.
	maxToldBytes = 64 << 20
	// valueBytes is what a value takes beside its text.
	valueBytes = 24
	// toldCopies are made of a text: itself, and its message, which grows.
	toldCopies = 3
	// asideBytes of texts take some milliseconds to make.
	asideBytes = 256 << 10
)

// toldBytes is about what it takes to tell some columns (nil: all) of row i.
func toldBytes(r *execute.PlaceRequest, i int, columns []int) (bytes int) {
	add := func(c int) {
		if row := r.Rows[i]; c < len(row) && !row[c].IsNull() {
			bytes += expr.TextSize(row[c], r.Table.Columns[c].Type)
		}
	}
	if columns == nil {
		for c := range r.Table.Columns {
			add(c)
		}
	}
	for _, c := range columns {
		add(c)
	}
	return bytes + valueBytes*len(r.Table.Columns)
}

// askInPieces is ask, for rows of about callBytes at a time.
func (c *choosing) askInPieces(ctx context.Context, replace bool) (all []placement.Placement, err error) {
	whole := c.request
	if len(whole.Rows) == 1 {
		defer c.release(ctx)
		return c.ask(ctx, replace)
	}
	defer func() { c.request = whole }()
	for len(all) < len(whole.Rows) && err == nil {
		first, end := len(all), len(all)
		for bytes := 0; end < len(whole.Rows); end++ {
			if bytes += toldBytes(whole, end, nil); bytes > callBytes && end > first {
				break
			}
		}
		piece := *whole
		piece.Rows, piece.Homes = whole.Rows[first:end], whole.Homes[first:end]
		if whole.Current != nil {
			piece.Current, piece.Bytes = whole.Current[first:end], whole.Bytes[first:end]
		}
		var answers []placement.Placement
		c.request, c.near = &piece, nil
		answers, err = c.ask(ctx, replace)
		c.release(ctx)
		if all = append(all, answers...); err == nil {
			err = ctx.Err()
		}
	}
	return all, err
}

// describe is describeObjects within the bounds.
func (c *choosing) describe(ctx context.Context, columns, at []int) ([]placement.Object, error) {
	r, bytes := c.request, len(c.request.Hint)
	for i := range r.Rows {
		bytes += toldBytes(r, i, columns)
	}
	if bytes > maxToldBytes {
		c.refused = pgerror.New(pgerror.ProgramLimitExceeded, "a row is too long for placement policy %q: it would be told %d bytes, and can be told %d",
			r.Table.Placement.Policy, bytes, maxToldBytes)
	} else if c.refused = r.Memory.Add(ctx, toldCopies*int64(bytes)); c.refused == nil {
		c.held += toldCopies * int64(bytes)
	}
	switch {
	case c.refused != nil:
		return nil, c.refused
	case bytes < asideBytes:
		return describeObjects(r, columns, at), nil
	}
	own := *r
	return turns.Aside(ctx, func() ([]placement.Object, error) { return describeObjects(&own, columns, at), nil })
}

// release gives back what describe has taken.
func (c *choosing) release(ctx context.Context) {
	_ = c.request.Memory.Add(ctx, -c.held) // what is given back is not refused
	c.held = 0
}
