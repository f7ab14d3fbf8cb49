package transform

import (
	"sort"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
)

// ColumnOwners maps column ids to the relations that they belong to.
type ColumnOwners struct {
	bases []logical.ColumnID // first column id of each relation, ascending
	leaf  []*Leaf
}

// Add records that the columns from base up to the next base belong to l.
func (n *ColumnOwners) Add(base logical.ColumnID, l *Leaf) {
	i := sort.SearchInts(n.bases, base+1)
	n.bases = append(n.bases, 0)
	n.leaf = append(n.leaf, nil)
	copy(n.bases[i+1:], n.bases[i:])
	copy(n.leaf[i+1:], n.leaf[i:])
	n.bases[i], n.leaf[i] = base, l
}

// LeafOf returns the relation that a column belongs to, or nil if the column is not from this query.
func (n *ColumnOwners) LeafOf(c logical.ColumnID) *Leaf {
	i := sort.SearchInts(n.bases, c+1) - 1
	if i < 0 {
		return nil
	}
	return n.leaf[i]
}

// Condition returns x with the relations that it uses, and the next rank.
func (j *Joins) Condition(x expr.Expr) normalize.Condition {
	j.conditionCount++
	c := normalize.Condition{Expr: x, Rank: j.conditionCount}
	_ = expr.WalkInterruptible(j.Planner.Folder.Interrupt, x, func(e expr.Expr) bool { // if cancelled, the next planning step fails
		if col, ok := e.(*expr.Column); ok {
			if l := j.LeafOf(col.Index); l != nil {
				c.Relations.Add(l.Number)
			}
		}
		return expr.HasColumns(e)
	})
	return c
}
