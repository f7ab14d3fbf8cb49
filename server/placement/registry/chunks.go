package registry

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Policies receive column values as text, which can be far larger than the stored values; for example,
// character(1000000) is padded with spaces. Rows are therefore converted in chunks, and the memory is reserved
// first.
const (
	// maxObjectTextBytes limits the size of the text that is sent to a policy for one object.
	maxObjectTextBytes = 64 << 20
	// valueOverheadBytes is the memory that a value needs in addition to its text.
	valueOverheadBytes = 24
	// textCopies is the number of bytes of memory to reserve per byte of text. It covers the text itself and the
	// growing message buffer.
	textCopies = 3
	// backgroundEncodeBytes is the text size at which converting the rows starts to take milliseconds. Conversions
	// of at least this size run on a separate goroutine, so that the statement can still be cancelled.
	backgroundEncodeBytes = 256 << 10
)

// estimateTextBytes estimates the memory needed to send the given columns of row i to a policy. nil means all
// columns.
func estimateTextBytes(r *routing.PlacementRequest, i int, columns []int) (bytes int) {
	add := func(c int) {
		if row := r.Rows[i]; c < len(row) && !row[c].IsNull() {
			bytes += sqlfn.TextSize(row[c], r.Table.Columns[c].Type)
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
	return bytes + valueOverheadBytes*len(r.Table.Columns)
}

// callInChunks splits the request into chunks of about maxCallBytes and runs callPolicy on each. It stops at the
// first error and returns the placements obtained so far.
func (c *placementRun) callInChunks(ctx context.Context, replace bool) (all []placement.Placement, err error) {
	whole := c.request
	if len(whole.Rows) == 1 {
		defer c.releaseMemory(ctx)
		return c.callPolicy(ctx, replace)
	}
	defer func() { c.request = whole }()
	for len(all) < len(whole.Rows) && err == nil {
		first, end := len(all), len(all)
		for bytes := 0; end < len(whole.Rows); end++ {
			if bytes += estimateTextBytes(whole, end, nil); bytes > maxCallBytes && end > first {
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
		answers, err = c.callPolicy(ctx, replace)
		c.releaseMemory(ctx)
		if all = append(all, answers...); err == nil {
			err = ctx.Err()
		}
	}
	return all, err
}

// encodeObjects checks the size limit, reserves memory and then calls describeObjects. If the check or the
// reservation fails, it also stores the error in c.fatalErr.
func (c *placementRun) encodeObjects(ctx context.Context, columns, at []int) ([]placement.Object, error) {
	r, bytes := c.request, len(c.request.Hint)
	for i := range r.Rows {
		bytes += estimateTextBytes(r, i, columns)
	}
	if bytes > maxObjectTextBytes {
		c.fatalErr = pgerror.New(pgerror.ProgramLimitExceeded, "row is too large for placement policy %q: its text form is %d bytes, and the limit is %d",
			r.Table.Placement.Policy, bytes, maxObjectTextBytes)
	} else if c.fatalErr = r.Memory.Add(ctx, textCopies*int64(bytes)); c.fatalErr == nil {
		c.reservedBytes += textCopies * int64(bytes)
	}
	switch {
	case c.fatalErr != nil:
		return nil, c.fatalErr
	case bytes < backgroundEncodeBytes:
		return describeObjects(r, columns, at), nil
	}
	own := *r
	return timeslice.RunDetached(ctx, func() ([]placement.Object, error) { return describeObjects(&own, columns, at), nil })
}

// releaseMemory releases the memory that encodeObjects reserved.
func (c *placementRun) releaseMemory(ctx context.Context) {
	_ = c.request.Memory.Add(ctx, -c.reservedBytes) // releasing memory cannot fail
	c.reservedBytes = 0
}
