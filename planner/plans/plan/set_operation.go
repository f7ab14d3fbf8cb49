package plan

import "github.com/ssmr/ssmr/internal/command"

// SetOperator is UNION, INTERSECT or EXCEPT.
type SetOperator uint8

// The set operators.
const (
	Union SetOperator = iota + 1
	Intersect
	Except
)

// String returns the keyword.
func (o SetOperator) String() string {
	return [...]string{"", "Union", "Intersect", "Except"}[o%4]
}

// SetOperation combines the rows of two inputs with the same column types. Unless All is set, it removes
// duplicates, treating NULLs as equal.
type SetOperation struct {
	Op          SetOperator
	All         bool
	Left, Right Stage
	// Order may be set for UNION ALL. Both inputs are then in that order, and are merged.
	Order []command.SortKey
	// Sequential means that all rows of Left precede those of Right in that order. Right is then read only after Left.
	Sequential bool
}

// SharedScan reads the rows of Plan.Shared[Number]. That query runs once, only as far as it is read, and its rows
// are stored for all readers.
type SharedScan struct {
	Number  int
	Columns int
}

// WithScope returns the rows of Input. Each time that it runs, the listed elements of Plan.Shared start again, and their rows are
// discarded when it ends. They are WITH queries that depend on an outer row or a working table.
type WithScope struct {
	Input  Stage
	Shared []int
}

// ModifyingCTE is an INSERT, UPDATE or DELETE in a WITH clause. It produces the RETURNING rows and is always an
// element of Plan.Shared.
type ModifyingCTE struct {
	Root    Root // *Insert, *ModifyRows, or a *Query that computes the RETURNING list of an INSERT
	Columns int
}

// Recursive implements WITH RECURSIVE. It returns the rows of Base and then repeatedly runs Step over the previous
// iteration's rows until an iteration returns none. Unless All is set, it drops rows that it has already returned.
type Recursive struct {
	// Number identifies this query's WorkingTable stages in Step.
	Number     int
	Base, Step Stage
	All        bool
}

// WorkingTable reads the previous iteration's rows within the Step of a Recursive stage.
type WorkingTable struct {
	Number  int
	Columns int
}

// Width implements Stage.
func (s *SetOperation) Width() int { return s.Left.Width() }

// Width implements Stage.
func (s *SharedScan) Width() int { return s.Columns }

// Width implements Stage.
func (s *WithScope) Width() int { return s.Input.Width() }

// Width implements Stage.
func (s *ModifyingCTE) Width() int { return s.Columns }

// Width implements Stage.
func (s *Recursive) Width() int { return s.Base.Width() }

// Width implements Stage.
func (s *WorkingTable) Width() int { return s.Columns }

func (*SetOperation) stage() {}
func (*SharedScan) stage()   {}
func (*WithScope) stage()    {}
func (*ModifyingCTE) stage() {}
func (*Recursive) stage()    {}
func (*WorkingTable) stage() {}
