package plan

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
)

// Window computes the window functions that share one window definition. Its input must be sorted by the Partition
// columns and then by Order. Each output row is an input row followed by the functions' values.
type Window struct {
	Input     Stage
	Partition []int
	Order     []command.SortKey
	Functions []WindowFunction
}

// WindowFunction is either an aggregate over each row's frame or a call of a built-in window function.
type WindowFunction struct {
	Aggregate *expr.Aggregate
	Call      *expr.WindowCall
	Frame     Frame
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
