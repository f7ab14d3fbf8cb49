package estimate

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

const (
	// DefaultRelationRows is the assumed row count of a relation about which nothing is known.
	DefaultRelationRows = 1000
	// DefaultArrayRows is the assumed number of elements of an array. If there are many more, a lookup join switches to
	// a full scan.
	DefaultArrayRows = 100
	// defaultTimeSeriesRows is the assumed length of a generate_series over timestamps. It is low for the same reason.
	defaultTimeSeriesRows = 10
	// MinTableRows is the minimum assumed row count of a table without statistics. It is high because a cached plan
	// may still be in use after the table has grown.
	MinTableRows = 10_000
	// MinReportedRows is the corresponding minimum if the table is joined with a large one. See reportedShare.
	MinReportedRows = 10
	// LookUpCost is the cost of fetching one row by its key, in scanned rows.
	LookUpCost = 48
	// IndexLookUpCost is the cost of one lookup by index or by key prefix across all partitions, in scanned rows.
	IndexLookUpCost = 64
	// cachedRows is roughly the number of rows that fit in the block cache. Lookups in a larger table are costed
	// higher, because each lookup makes every partition read a block, whereas a scan reads in-memory columns.
	cachedRows = 1 << 20
)

// TableRows estimates the number of rows in a table.
func TableRows(p *core.Planner, t *catalog.Table) float64 {
	rows, known := ReportedRows(p, t)
	if !known {
		return MinTableRows
	}
	if s := Statistics(p, t); s != nil { // queries are replanned when the statistics change
		return max(float64(rows), 1)
	}
	return max(float64(rows), MinTableRows)
}

// PrefixLookUpCost returns the cost, in scanned rows, of finding the rows with one key prefix.
func PrefixLookUpCost(p *core.Planner, t *logical.Table) float64 {
	if t.Lock == nil && t.Table.Placement.Group.Columns == 0 && TableRows(p, t.Table) > cachedRows {
		return 4 * IndexLookUpCost
	}
	return IndexLookUpCost
}

// IndexKeyLookUpCost returns the cost of finding the rows with one key of the index x, which may be nil. The declared primary key
// of a table with placement groups costs the same as any other primary key.
func IndexKeyLookUpCost(t *catalog.Table, x *catalog.Index) float64 {
	if plan.UsesGroupHints(t, x) {
		return LookUpCost
	}
	return IndexLookUpCost
}

// FullScanCost returns the cost of reading a whole table, in scanned rows.
func FullScanCost(p *core.Planner, t *logical.Table) float64 {
	rows := TableRows(p, t.Table)
	if t.Lock != nil {
		return LockedReadCost(rows)
	}
	return rows
}

// LockedReadCost returns the cost of reading rows from a table that the query locks. The unit is the cost of
// scanning one row of an unlocked table. The cost is high because other transactions are likely to write the table
// too. Their writes can conflict with any row that the query read, even one that the join discards.
func LockedReadCost(rows float64) float64 { return (rows/2 + min(rows, 1000)) * LookUpCost }

// Statistics returns the statistics of a table, or nil if there are none.
func Statistics(p *core.Planner, t *catalog.Table) *statistics.Table {
	if p.Statistics == nil || hidesStatistics(p, t) {
		return nil
	}
	return p.Statistics(t)
}

// RecordEstimate records a stage's estimated row count for EXPLAIN.
func RecordEstimate(p *core.Planner, s plan.Stage, rows float64) {
	if p.Estimates != nil && s != nil {
		p.Estimates[s] = rows
	}
}

// MatchingRows estimates the rows of t that pass conds and its row security policies.
func MatchingRows(p *core.Planner, t *logical.Table, s *statistics.Table, conds []normalize.Condition) float64 {
	return TableRows(p, t.Table) * SampleSelectivity(p, t, s, WithSecurityConditions(p, t, conds))
}

// WithSecurityConditions returns conds, followed by the terms of the row security condition of t.
func WithSecurityConditions(p *core.Planner, t *logical.Table, conds []normalize.Condition) []normalize.Condition {
	if t.RowSecurityFilter == nil {
		return conds
	}
	filter, err := expr.MapColumns(t.RowSecurityFilter, func(position int) int { return t.Base + position })
	if err != nil {
		return conds
	}
	terms, _ := normalize.FoldedConjuncts(p, filter) // an error recurs when the table is planned
	conds = slices.Clip(conds)
	for _, x := range terms {
		conds = append(conds, normalize.Condition{Expr: x})
	}
	return conds
}

// EstimateScanRows estimates the rows that a scan returns, without using statistics.
func EstimateScanRows(p *core.Planner, s *plan.Scan) float64 {
	rows := s.Access.EstimateRows(TableRows(p, s.Table))
	if s.Program.Filter != nil {
		rows *= plan.Selectivity(s.Program.Filter)
	}
	return rows
}

// DefaultSelectivity returns the fraction of rows that are assumed to satisfy conds, if there are no statistics.
func DefaultSelectivity(conds []normalize.Condition) float64 {
	selectivity := 1.0
	for _, c := range conds {
		selectivity *= plan.Selectivity(c.Expr)
	}
	return selectivity
}

// ReadsLargeTable reports whether r, apart from its WITH queries, reads a table that is known to be large.
func ReadsLargeTable(p *core.Planner, r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		rows, known := ReportedRows(p, r.Table)
		return known && (rows >= MinTableRows || rows >= DefaultRelationRows && Statistics(p, r.Table) != nil)
	case *logical.Join:
		return ReadsLargeTable(p, r.Left) || ReadsLargeTable(p, r.Right)
	case *logical.Subquery:
		return ReadsLargeTable(p, r.Query.From)
	case *logical.Windows:
		return ReadsLargeTable(p, r.Query.From)
	case *logical.SetOperation:
		return ReadsLargeTable(p, r.Left.From) || ReadsLargeTable(p, r.Right.From)
	}
	return false
}

// ComputedRows estimates the number of rows of a VALUES list or of functions in FROM.
func ComputedRows(p *core.Planner, s plan.Stage) (rows float64) {
	switch s := s.(type) {
	case *plan.VirtualScan:
		return cmp.Or(s.Table.Rows, DefaultRelationRows)
	case *plan.Values:
		return float64(len(s.Rows))
	case *plan.Series:
		if s.Kind == plan.Unnest {
			if c, ok := s.Args[0].(*expr.Const); ok && c.Value.Kind() == datum.KindArray {
				return float64(len(c.Value.Array().Elems))
			}
			return DefaultArrayRows
		}
		if s.Kind == plan.GenerateSeries && s.Type.IsDateTime() {
			return defaultTimeSeriesRows
		}
		if rows, known := seriesRows(p, s); known {
			return rows
		}
	case *plan.RowsFrom:
		for _, series := range s.Series {
			if series.Kind != plan.EachRow {
				rows = max(rows, ComputedRows(p, series))
			}
		}
		return rows
	}
	return DefaultRelationRows
}

// seriesRows returns the number of rows of a generate_series over integers, if its arguments are known.
func seriesRows(p *core.Planner, s *plan.Series) (rows float64, known bool) {
	if s.Kind != plan.GenerateSeries || !s.Type.IsInteger() {
		return 0, false
	}
	args := [3]float64{2: 1}
	for i, x := range s.Args {
		x, known, err := BindToSample(p, &statistics.Table{}, 0, x)
		if err != nil || !known || expr.HasRoutine(x) {
			return 0, false
		}
		env := SampleEnv(p)
		v, err := x.Eval(env)
		if err != nil || v.IsNull() {
			return 0, false
		}
		args[i] = float64(v.Int())
	}
	return max(math.Floor((args[1]-args[0])/args[2])+1, 1), args[2] != 0
}

// CoversUniqueKey reports whether columns include the whole primary key or all keys of a unique index.
func CoversUniqueKey(t *catalog.Table, columns []int) bool {
	has := func(c int) bool { return slices.Contains(columns, c) }
	all := func(list []int) bool {
		return len(list) > 0 && !slices.ContainsFunc(list, func(c int) bool { return !has(c) })
	}
	if all(t.PrimaryKey) {
		return true
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || x.Where != nil {
			continue
		}
		keys := make([]int, len(x.Keys))
		for i, k := range x.Keys {
			keys[i] = k.Column
		}
		if all(keys) {
			return true
		}
	}
	return false
}

// Hashable reports whether equal values of l and r have equal hashes after coercion to a common type.
func Hashable(l, r expr.Expr) bool {
	if l.Type().OID == r.Type().OID {
		return true
	}
	number := func(t datum.Type) bool { return t.IsInteger() || t.Is(datum.Numeric) || t.IsFloat() }
	text := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }
	return number(l.Type()) && number(r.Type()) || text(l.Type()) && text(r.Type())
}

// HashKeyType returns the type to which l and r must be converted to be hashed for an equality, or false if there is none.
// Unlike with hashable, the conversion may map different values of one side to the same value, as when local times
// become instants around a change of the clocks.
func HashKeyType(l, r expr.Expr) (datum.Type, bool) {
	a, b := l.Type(), r.Type()
	switch {
	case !a.Is(b) && normalize.KeepsOrder(a, datum.Text) && normalize.KeepsOrder(b, datum.Text) && (a.Is(datum.Name) || b.Is(datum.Name)):
		return datum.Text, true
	case plan.MixedTimeTypes(a, b) && (a.Is(datum.TimestampTZ) || b.Is(datum.TimestampTZ)):
		return datum.TimestampTZ, true
	case plan.MixedTimeTypes(a, b):
		return datum.Timestamp, true
	}
	t, err := expr.CommonType(normalize.TypesOf(l, r), "=")
	return t.WithMod(-1), err == nil && Hashable(l, r)
}

// LimitRows estimates the number of rows that a limit consumes, including its offset.
func LimitRows(p *core.Planner, l *plan.Limit) float64 {
	rows := 0.0
	for _, x := range []expr.Expr{l.Count, l.Offset} {
		if x == nil {
			continue
		}
		normalize.AssumeMagnitude(p, x)
		x, known, err := BindToSample(p, &statistics.Table{}, 0, x)
		if err != nil || !known {
			return defaultLimitRows
		}
		env := SampleEnv(p)
		v, err := x.Eval(env)
		if err != nil || v.IsNull() {
			return defaultLimitRows
		}
		rows += float64(v.Int())
	}
	return max(rows, 1)
}

// GoalRows estimates the value of a row goal.
func GoalRows(p *core.Planner, g *plan.RowGoal) float64 { return g.Scale(LimitRows(p, g.Limit)) }

// TypicalPartitions is the assumed number of partitions. Each one has to search for the first rows.
const TypicalPartitions = 4

// defaultLimitRows is the assumed row count of a LIMIT whose value is unknown at planning time.
const defaultLimitRows = 100
