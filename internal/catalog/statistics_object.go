package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// StatisticsObject is an object of CREATE STATISTICS. It is only listed and dumped. The optimizer evaluates conditions
// on a sample of whole rows, which shows the correlation of any columns.
type StatisticsObject struct {
	Table object.OID `json:"table"`
	// Columns holds ascending indexes into Table.Columns.
	Columns []int `json:"columns"`
	// Kinds has the letters of StatisticsKinds that the statement chose, in the same order.
	Kinds string `json:"kinds"`
	// Target is the value of SET STATISTICS, or nil for the default.
	Target *int32 `json:"target,omitempty"`
}

// StatisticsKind is a kind of extended statistics.
type StatisticsKind struct {
	Name   string // as in CREATE STATISTICS
	Letter rune   // as in pg_statistic_ext.stxkind
}

// StatisticsKinds returns all kinds of extended statistics on columns.
func StatisticsKinds() []StatisticsKind {
	return []StatisticsKind{{"ndistinct", 'd'}, {"dependencies", 'f'}, {"mcv", 'm'}}
}

// ExistsIn reports whether t, which may be nil, has all columns of the statistics object.
func (x *StatisticsObject) ExistsIn(t *Table) bool {
	return t != nil && !slices.ContainsFunc(x.Columns, func(c int) bool { return c < 0 || c >= len(t.Columns) || t.Columns[c].Dropped })
}

// StatisticsOn returns the statistics objects that include a column of a table. A negative column matches any.
func (s *Snapshot) StatisticsOn(table object.OID, column int) []*Definition {
	return slices.DeleteFunc(s.DefinitionsUsing(table), func(d *Definition) bool {
		return d.Statistics == nil || column >= 0 && !slices.Contains(d.Statistics.Columns, column)
	})
}
