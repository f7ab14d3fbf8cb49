package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// Window computes the window functions that share one window definition. Its input must be sorted by the Partition
// columns and then by Order. Each output row is an input row followed by the functions' values.
type Window struct {
	Input     Stage
	Partition []int
	Order     []command.SortKey
	Functions []WindowFunction
	// While, if not nil, is a condition on the output row. The stage ends before the first row for which it is not true.
	While expr.Expr
}

// Ascends reports whether the value of the i-th function never decreases from one output row to the next.
func (s *Window) Ascends(i int) bool { return len(s.Partition) == 0 && s.Functions[i].ranks() }

// NeedsWholePartitions reports whether a function may need the last row of a partition to compute the first.
func (s *Window) NeedsWholePartitions() bool {
	return slices.ContainsFunc(s.Functions, func(f WindowFunction) bool {
		if offset, sign := f.RowOffset(); sign != 0 {
			return offset != nil && (expr.HasColumns(offset) || expr.HasSubquery(offset) || expr.VolatilityOf(offset) == expr.Volatile)
		}
		if !f.UsesFrame() {
			return !f.ranks()
		}
		end := f.Frame.End.Kind
		return end == UnboundedFollowing || f.Frame.Mode != RowsFrame && (end != CurrentRow || len(s.Order) == 0)
	})
}

// WindowFunction is either an aggregate over each row's frame or a call of a built-in window function.
type WindowFunction struct {
	Aggregate *expr.Aggregate
	Call      *expr.WindowCall
	Frame     Frame
}

func (f *WindowFunction) calls(names ...string) bool {
	return f.Call != nil && slices.Contains(names, f.Call.Fn.Name)
}

func (f *WindowFunction) ranks() bool { return f.calls("row_number", "rank", "dense_rank") }

// UsesFrame reports whether the function's value depends on the rows of its frame.
func (f *WindowFunction) UsesFrame() bool {
	return f.Aggregate != nil || f.calls("first_value", "last_value", "nth_value")
}

// RowOffset returns the offset argument of lag or lead, which is nil for the default of 1. The sign is -1 for lag, 1 for
// lead, and 0 for all other functions.
func (f *WindowFunction) RowOffset() (offset expr.Expr, sign int64) {
	switch {
	case f.calls("lag"):
		sign = -1
	case f.calls("lead"):
		sign = 1
	}
	if sign != 0 && len(f.Call.Args) > 1 {
		offset = f.Call.Args[1]
	}
	return offset, sign
}

// FrameMode is the unit of a frame's offsets: ROWS, RANGE or GROUPS.
type FrameMode uint8

// The frame modes.
const (
	RowsFrame FrameMode = iota + 1
	RangeFrame
	GroupsFrame
)

// BoundKind is the kind of a frame's start or end.
type BoundKind uint8

// The kinds of frame bounds, from earliest to latest.
const (
	UnboundedPreceding BoundKind = iota + 1
	OffsetPreceding
	CurrentRow
	OffsetFollowing
	UnboundedFollowing
)

// FrameBound is one end of a frame.
type FrameBound struct {
	Kind   BoundKind
	Offset expr.Expr // set only for OffsetPreceding and OffsetFollowing; may use parameters
	// Within is set for a RANGE bound with an offset. The expression tests a candidate row, and is true if the
	// candidate does not lie beyond this end of the frame. Its input has three columns: the candidate's ORDER BY
	// value, the current row's ORDER BY value, and the offset.
	Within expr.Expr
}

// FrameExclusion is a frame's EXCLUDE clause.
type FrameExclusion uint8

// The frame exclusions.
const (
	ExcludeNothing FrameExclusion = iota
	ExcludeCurrentRow
	ExcludeGroup
	ExcludeTies
)

// Frame defines the rows of a window partition that a function is computed over.
type Frame struct {
	Mode       FrameMode
	Start, End FrameBound
	Exclude    FrameExclusion
}

// Width implements Stage.
func (s *Window) Width() int { return s.Input.Width() + len(s.Functions) }

func (*Window) stage() {}

// String formats the frame as SQL.
func (f *Frame) String() string {
	s := [...]string{"", "ROWS", "RANGE", "GROUPS"}[f.Mode%4] + " BETWEEN " + f.Start.text() + " AND " + f.End.text()
	return s + [...]string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"}[f.Exclude%4]
}

func (b *FrameBound) text() string {
	switch b.Kind {
	case UnboundedPreceding:
		return "UNBOUNDED PRECEDING"
	case OffsetPreceding:
		return formatExpr(b.Offset) + " PRECEDING"
	case OffsetFollowing:
		return formatExpr(b.Offset) + " FOLLOWING"
	case UnboundedFollowing:
		return "UNBOUNDED FOLLOWING"
	}
	return "CURRENT ROW"
}
