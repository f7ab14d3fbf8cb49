package search

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// isCatalogLeaf reports whether n is a single system catalog, which computedLookUpJoin handles.
func isCatalogLeaf(n transform.Node) bool {
	l, ok := n.(*transform.Leaf)
	return ok && normalize.CatalogOf(l.Rel) != nil
}

// catalogColumn returns the column of the catalog relation l that x is, with its position as its index. It looks through
// casts that keep the value. It returns nil if x is anything else, or is neither an integer nor a text.
func catalogColumn(l *transform.Leaf, x expr.Expr) *expr.Column {
	for {
		c, ok := x.(*expr.Cast)
		if !ok || !HashAlike(c.Typ, c.Arg.Type()) || c.Typ.Mod >= 0 || c.Typ.Is(datum.Name) {
			break
		}
		x = c.Arg
	}
	c, ok := x.(*expr.Column)
	if !ok || c.Typ.Kind() != datum.KindInt && !isPlainText(c.Typ) {
		return nil
	}
	return c.At(c.Index - l.Rel.(*logical.ComputedRows).Base)
}

// accessPathOf describes the column of the catalog relation l that x is. It returns the zero value if x is no column.
func accessPathOf(l *transform.Leaf, x expr.Expr) plan.VirtualColumn {
	if c := catalogColumn(l, x); c != nil {
		return normalize.CatalogOf(l.Rel).Columns[c.Index]
	}
	return plan.VirtualColumn{}
}

// findCatalogLookUp returns the best lookup through the access paths of the catalog relation l, or nil if there is none.
func (j *joinPlanner) findCatalogLookUp(l *transform.Leaf, conds []normalize.Condition) plan.RowLookup {
	if lookup := j.findRowLookUp(l, conds, func(k plan.RowKey) bool { return accessPathOf(l, k.Key).Narrow }); lookup != nil {
		return lookup
	}
	return j.findRowLookUp(l, conds, func(k plan.RowKey) bool { return accessPathOf(l, k.Key).Matches > 0 })
}

// planCatalogScan creates the stages that read the catalog relation l and apply conds. If the outer row supplies keys for
// which there is no good access path, the relation is materialized.
func (j *joinPlanner) planCatalogScan(p *subplan, l *transform.Leaf, conds []normalize.Condition) error {
	scan := &plan.VirtualScan{Table: normalize.CatalogOf(l.Rel)}
	p.stage = scan
	base := l.Rel.(*logical.ComputedRows).Base
	p.setAllColumns(base, scan.Width(), j)
	scan.Unused = j.unusedColumns(base, scan.Width(), conds)
	lookup := j.findRowLookUp(l, conds, func(k plan.RowKey) bool { return isCorrelatedKey(k) && accessPathOf(l, k.Key).Narrow })
	if lookup == nil {
		known := conds
		unindexed := func(k plan.RowKey) bool { return isCorrelatedKey(k) && accessPathOf(l, k.Key).Matches == 0 }
		if j.findCatalogLookUp(l, conds) == nil || j.findRowLookUp(l, conds, unindexed) != nil {
			if err := j.materialize(p, l, conds); err != nil {
				return err
			}
		}
		if p.stage != scan {
			known, _ = splitCorrelated(conds)
		}
		lookup = j.findCatalogLookUp(l, known)
	}
	if lookup != nil && !j.Planner.Rules.Apply(rule.CatalogLookup) {
		lookup = nil
	}
	for _, keys := range lookup {
		var own []plan.RowKey
		for _, k := range keys {
			if c := catalogColumn(l, k.Key); c != nil {
				k.Key = c
				own = append(own, k)
			}
		}
		scan.Lookup = append(scan.Lookup, own)
	}
	err := p.filter(conds)
	estimate.RecordEstimate(j.Planner, scan, p.rows)
	return err
}

// unusedColumns marks those of width columns, numbered from base, that neither conds nor the rest of the query reads.
func (j *joinPlanner) unusedColumns(base logical.ColumnID, width int, conds []normalize.Condition) []bool {
	tested := map[int]bool{}
	for _, c := range conds {
		expr.Columns(c.Expr, tested)
	}
	unused := make([]bool, width)
	for i := range unused {
		unused[i] = j.needed[base+i] == nil && !tested[base+i]
	}
	return unused
}

// assumedListLength is the assumed number of values in an array of keys, and of names that match a pattern.
const assumedListLength = 3

// lookUpRows estimates the rows that a result of findCatalogLookUp examines.
func lookUpRows(l *transform.Leaf, lookup plan.RowLookup) float64 {
	return keyedRows(normalize.CatalogOf(l.Rel).Rows, lookup, func(k plan.RowKey) float64 { return accessPathOf(l, k.Key).Matches })
}

// keyedRows estimates how many of all rows a lookup examines. matchesOf returns plan.VirtualColumn.Matches for a key.
func keyedRows(all float64, lookup plan.RowLookup, matchesOf func(plan.RowKey) float64) (rows float64) {
	for _, keys := range lookup {
		least := all
		for _, k := range keys {
			values := float64(len(k.Values))
			if k.Array || k.Pattern != plan.NoPattern {
				values = assumedListLength
			}
			if matches := matchesOf(k); matches > 0 {
				least = min(least, matches*values)
			}
		}
		rows += least
	}
	return min(rows, all)
}

// catalogRowsExamined estimates the rows of the catalog relation l that are examined to apply its own conditions.
func (j *joinPlanner) catalogRowsExamined(l *transform.Leaf) float64 {
	rows := normalize.CatalogOf(l.Rel).Rows
	if lookup := j.findCatalogLookUp(l, l.Conds); lookup != nil {
		rows = lookUpRows(l, lookup)
	}
	if j.findRowLookUp(l, l.Conds, isCorrelatedKey) != nil { // at worst, the rows are hashed once
		rows = min(rows, max(normalize.CatalogOf(l.Rel).Rows/estimate.DefaultRelationRows, assumedListLength))
	}
	return rows
}

// catalogRows estimates the rows of the catalog relation l that satisfy its conditions. Those that are not keys mostly
// test flags and kinds, so they are assumed to reject few rows.
func (j *joinPlanner) catalogRows(l *transform.Leaf) float64 {
	rows, others := j.catalogRowsExamined(l), len(l.Conds)
	if rows < normalize.CatalogOf(l.Rel).Rows {
		others--
	}
	return max(rows*math.Pow(0.7, float64(others)), 1)
}

// catalogDistinctValues estimates the distinct combinations of some columns of t, given by position or as -1.
func catalogDistinctValues(t *plan.VirtualTable, columns []int) float64 {
	values := 1.0
	for _, c := range columns {
		if c >= 0 && t.Columns[c].Matches > 0 {
			values *= t.Rows / t.Columns[c].Matches
		} else {
			values *= assumedListLength
		}
	}
	return min(values, t.Rows)
}

// maxRepeatedCatalogRows limits the rows that a parameterized join over system catalogs may read again for each outer row.
const maxRepeatedCatalogRows = 100

// catalogScan returns the cost of a scan of any virtual table.
func (m costModel) catalogScan(s *plan.VirtualScan) stageCost {
	c := stageCost{rows: cmp.Or(s.Table.Rows, estimate.DefaultRelationRows)}
	if s.Lookup != nil {
		c.rows = keyedRows(c.rows, s.Lookup, func(k plan.RowKey) float64 { return s.Table.Columns[k.Key.(*expr.Column).Index].Matches })
	}
	if m.lookUpUsesParams(s.Lookup) {
		c.keyed = computedLookUpCost + c.rows
	} else {
		c.fixed = c.rows
	}
	return c
}

// materialize returns the cost of a stage that hashes its input once. For a system catalog, that part is ignored.
func (m costModel) materialize(s *plan.Materialize) stageCost {
	if _, ok := s.Input.(*plan.VirtualScan); !ok {
		return m.ofInputs(s)
	}
	if m.lookUpUsesParams(s.Lookup) {
		return stageCost{keyed: computedLookUpCost, rows: 1}
	}
	return stageCost{fixed: computedLookUpCost, rows: 1}
}

func (m costModel) lookUpUsesParams(lookup plan.RowLookup) bool {
	return slices.ContainsFunc(slices.Concat(lookup...), func(k plan.RowKey) bool { return slices.ContainsFunc(k.Values, m.usesParams) })
}

// listsColumns reports whether one of some relations has an order that clients rely on. See
// plan.VirtualTable.ListsColumns.
func (j *joinPlanner) listsColumns(relations normalize.RelationSet) bool {
	for i := range relations.Each {
		if t := normalize.CatalogOf(j.Leaves[i].Rel); t != nil && t.ListsColumns {
			return true
		}
	}
	return false
}
