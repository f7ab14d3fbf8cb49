package command

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// JoinKind is the type of a join. The values are sent between nodes, so only append new ones.
type JoinKind uint8

// The join types. A right join is represented as a left join with its inputs swapped.
const (
	// InnerJoin returns each pair of matching rows.
	InnerJoin JoinKind = iota + 1
	// LeftJoin also returns unmatched left rows, with NULLs on the right.
	LeftJoin
	// FullJoin also returns unmatched rows of both sides, padded with NULLs. Partitions do not support it.
	FullJoin
	// SemiJoin returns each left row that has a match, once and without the right columns.
	SemiJoin
	// AntiJoin returns each left row that has no match, without the right columns.
	AntiJoin
)

// String returns the join type as EXPLAIN shows it.
func (k JoinKind) String() string {
	return [...]string{"", "Inner", "Left", "Full", "Semi", "Anti"}[k%6]
}

// LeftOnly reports whether the join returns only the columns of its left input.
func (k JoinKind) LeftOnly() bool { return k == SemiJoin || k == AntiJoin }

// Join is a join that is pushed down to a partition. It joins each row with the rows of another table in the same
// placement group (catalog.PlacementGroup). The sender guarantees that rows in other groups cannot match.
//
// Rows match if Left[i] = Right[i] for all i and Cond is true. NULL does not equal anything. In the combined row,
// the joined table's columns start at index Base, after those of all preceding tables.
//
// Table may also be the copy table of a reference table (object.TableID.Copies). Each row is then joined with all rows
// of the partition's own copy, and the first table need not have placement groups.
type Join struct {
	Kind   JoinKind
	Table  object.TableID
	Schema object.SchemaVersion
	Base   int
	// Filter selects rows of the joined table. If it is nil, all rows qualify.
	Filter expr.Expr
	// Left and Right are the equijoin keys. Left refers to the row before this join, and Right to the joined
	// table's columns. The types of each pair must encode equal values as equal keys (see datum.AppendKey).
	Left, Right []expr.Expr
	// Keys is the number of leading expressions in Right that are primary key columns of the joined table, in key
	// order, starting with the first column after the placement group columns. If Keys is not 0, the partition can
	// look up the matching rows by key.
	Keys int
	Cond expr.Expr // condition on the combined row; nil means true
	// Where filters the output of the join. If it is nil, all rows are kept.
	Where expr.Expr
}
