package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// EstimateRows estimates how many of a table's rows the access selects.
func (a *Access) EstimateRows(rows float64) float64 {
	if a.All && a.Entries == nil {
		return rows
	}
	found := 0.0
	for _, one := range a.Or {
		found += one.EstimateRows(rows)
	}
	if a.Entries != nil {
		a = a.Entries
	}
	for i := range a.Alternatives {
		found += a.Alternatives[i].rows(rows, len(a.Table.PrimaryKey))
	}
	return min(rows, found)
}

// rows estimates how many rows the condition selects. It assumes that all key columns are equally selective.
func (a *KeyCondition) rows(rows float64, key int) float64 {
	keys := 1.0
	for i := range a.Prefix {
		if a.Prefix[i].Array != nil {
			keys *= 10
		} else {
			keys *= float64(len(a.Prefix[i].Exprs))
		}
	}
	if len(a.Prefix) == key {
		return keys
	}
	for range a.Prefix {
		rows /= 20
	}
	if len(a.Range.Lower)+len(a.Range.Upper) > 0 {
		rows /= 3
	}
	return max(rows*keys, 1)
}

// Selectivity estimates the fraction of rows for which a condition is true.
func Selectivity(x expr.Expr) float64 {
	if _, known := x.(*expr.Const); !known && !expr.HasColumns(x) && expr.VolatilityOf(x) != expr.Volatile {
		return 1 // the condition selects all rows or none, and the plan matters only in the first case
	}
	switch x := x.(type) {
	case *expr.And:
		selectivity := 1.0
		for _, a := range x.Args {
			selectivity *= Selectivity(a)
		}
		return selectivity
	case *expr.Call:
		if x.Op == "=" {
			return 0.05
		}
	case *expr.In:
		if !x.Not {
			return min(0.5, 0.05*float64(len(x.List)))
		}
	case *expr.Const:
		if x.Value.IsNull() || !x.Value.Bool() {
			return 0
		}
	}
	return 0.3
}

// tableRows returns a table's row count, or a default if the count is unknown.
func (f *ExecStats) tableRows(t *catalog.Table) float64 {
	if f != nil {
		if n, ok := f.Sizes[t.ID]; ok {
			return float64(n)
		}
	}
	return 1000
}
