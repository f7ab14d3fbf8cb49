package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// TestExplainWithStatistics checks the execution statistics that EXPLAIN and EXPLAIN ANALYZE print in addition to the plan.
func TestExplainWithStatistics(t *testing.T) {
	table := keyTable()
	scan := &Scan{Table: table, Columns: 1, Access: &Access{Table: table, Alternatives: []KeyCondition{{Prefix: []KeyValues{
		{Exprs: []expr.Expr{expr.NewParam(0, datum.Int4)}, Type: datum.Int4},
		{Exprs: []expr.Expr{expr.NewConst(datum.NewText("k"), datum.Text)}, Type: datum.Text}}}}}}
	scan.Program.Project = []expr.Expr{expr.NewColumn(2, datum.Int8, "x")}
	limit := &Limit{Input: scan, Count: expr.NewConst(datum.NewInt(1), datum.Int8)}
	p := &Explain{Plan: &Plan{Tag: "SELECT", Root: &Query{Stage: limit}}}
	stats := &ExecStats{
		Objects: []ExplainedObject{{ID: object.NewID(7, []byte{1}), Key: "1, k", Location: object.Location{Partition: 3, Version: 17}, From: FromCache}},
		Keys:    1, Cached: 1, Partitions: []object.PartitionID{3}, Rounds: 1,
	}
	check := func(what string, f *ExecStats, want string) {
		t.Helper()
		if got := strings.Join(p.Text(f), "\n"); got != strings.TrimSpace(want) {
			t.Errorf("%s:\n%s\nwant:\n%s", what, got, want)
		}
	}
	check("EXPLAIN", stats, `
Limit  (cost=0.10..0.11 rows=1 width=8)
  ->  Index Scan using t_pkey on t  (cost=0.10..0.11 rows=1 width=8)
        Index Cond: (a = $1 AND b = 'k')
Key Count: 1 (locations: 0 computed, 1 cached, 0 from the oracle)
Key (1, k): partition 3, location version 17 (cached)
Partition IDs: 3
Atomicity: one partition
Round Trips: 1`)
	stats.Analyzed, stats.Rounds, stats.Redirects, stats.Rows, stats.RowsReceived, stats.Scanned = true, 2, 1, 1, 1, 1
	stats.Planning, stats.Locating, stats.Executing = 12*time.Microsecond, 0, 3*time.Millisecond
	stats.Stages = map[Stage]StageStats{limit: {Rows: 1, First: 500 * time.Microsecond, Time: 2 * time.Millisecond}, scan: {Rows: 1, Time: time.Millisecond}}
	p.NoCosts = true
	check("EXPLAIN ANALYZE", stats, `
Limit (actual time=0.500..2.000 rows=1 loops=1)
  ->  Index Scan using t_pkey on t (actual time=0.000..1.000 rows=1 loops=1)
        Index Cond: (a = $1 AND b = 'k')
Key Count: 1 (locations: 0 computed, 1 cached, 0 from the oracle)
Key (1, k): partition 3, location version 17 (cached)
Partition IDs: 3
Atomicity: one partition
Round Trips: 2
Redirects: 1
Retries: 0
Rows Scanned: 1
Rows Sent By Partitions: 1
Location Lookup Time: 0.000 ms
Planning Time: 0.012 ms
Execution Time: 3.000 ms`)
	p.Format, stats.Analyzed = JSONFormat, false
	check("JSON", &ExecStats{Rounds: 1}, `
[
  {
    "Plan": {
      "Node Type": "Limit",
      "Parallel Aware": false,
      "Async Capable": false,
      "Plans": [
        {
          "Node Type": "Index Scan",
          "Parent Relationship": "Outer",
          "Parallel Aware": false,
          "Async Capable": false,
          "Scan Direction": "Forward",
          "Index Name": "t_pkey",
          "Relation Name": "t",
          "Alias": "t",
          "Index Cond": "(a = $1 AND b = 'k')"
        }
      ]
    },
    "Round Trips": 1
  }
]`)
	p.Format = YAMLFormat
	check("YAML", &ExecStats{Rounds: 1}, `
- Plan: 
    Node Type: "Limit"
    Parallel Aware: false
    Async Capable: false
    Plans: 
      - Node Type: "Index Scan"
        Parent Relationship: "Outer"
        Parallel Aware: false
        Async Capable: false
        Scan Direction: "Forward"
        Index Name: "t_pkey"
        Relation Name: "t"
        Alias: "t"
        Index Cond: "(a = $1 AND b = 'k')"
  Round Trips: 1`)
}

// TestExplainMove checks the output of EXPLAIN MOVE.
func TestExplainMove(t *testing.T) {
	table := keyTable()
	table.Placement.Policy = "list"
	p := &Explain{NoCosts: true, Plan: &Plan{Tag: "MOVE", Root: &Move{Table: table, Access: &Access{Table: table, All: true}}}}
	got := strings.Join(p.Text(&ExecStats{Moves: []PlannedMove{{From: 1, To: 2, Objects: 3, Bytes: 400}}, Partitions: []object.PartitionID{1, 2}, ConcurrentPartitions: 2}), "\n")
	want := `Move on t
  To: the partitions chosen by placement policy list
  Moves: 3 objects, 400 bytes, from partition 1 to 2
  ->  Seq Scan on t
Partition IDs: 1, 2
Atomicity: consistent read, then one move per batch
Round Trips: 0`
	if got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
}

// TestExplainTruncatesLongLists checks that long value lists are truncated.
func TestExplainTruncatesLongLists(t *testing.T) {
	var list []expr.Expr
	for i := range 1000 {
		list = append(list, expr.NewConst(datum.NewInt(int64(i)), datum.Int4))
	}
	p := &Explain{Plan: &Plan{Root: &Query{Stage: &Distinct{Input: &Series{Kind: Unnest, Args: list}, Columns: 1000}}}}
	if s := strings.Join(p.Text(nil), "\n"); len(s) > 800 || !strings.Contains(s, "(980 more)") {
		t.Errorf("%d bytes: %.600s", len(s), s)
	}
}

// TestExplainJoinsAndSubqueries checks the EXPLAIN output for stages with two inputs, and for subqueries and CTEs, which are
// outside the main plan tree.
func TestExplainJoinsAndSubqueries(t *testing.T) {
	column := func(i int, name string) expr.Expr { return expr.NewColumn(i, datum.Int4, name) }
	values := &Values{Rows: [][]expr.Expr{{expr.NewConst(datum.NewInt(1), datum.Int4)}}, Columns: 1}
	exists, err := expr.NewSubquery(0, datum.Bool, column(0, "a"))
	if err != nil {
		t.Fatal(err)
	}
	p := &Explain{NoCosts: true, Plan: &Plan{
		Root: &Query{Stage: &Filter{Cond: exists, Input: &Window{
			Partition: []int{0}, Order: []command.SortKey{{Column: 1}},
			Functions: []WindowFunction{{Call: &expr.WindowCall{Fn: &expr.Overload{Name: "row_number"}},
				Frame: Frame{Mode: RangeFrame, Start: FrameBound{Kind: UnboundedPreceding}, End: FrameBound{Kind: CurrentRow}}}},
			Input: &Join{Kind: LeftJoin, Left: values,
				Right:    &SetOperation{Op: Union, All: true, Left: values, Right: &SharedScan{Columns: 1}},
				LeftKeys: []expr.Expr{column(0, "a")}, RightKeys: []expr.Expr{column(0, "b")}}}}},
		Subqueries: []Subquery{{Kind: ExistsSubquery, Params: []int{0}, Outer: 1, Stage: &Apply{Kind: AntiJoin, Left: values, Right: values,
			Bind: []ParamBinding{{Param: expr.NewParam(1, datum.Int4), Value: column(0, "a")}}}}},
		Shared: []Stage{&Recursive{Base: values, Step: &WorkingTable{Columns: 1}}},
	}}
	want := `WindowAgg
  Window: row_number() over RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW
  Filter: (SubPlan 1)
  ->  Hash Left Join
        Hash Cond: (a = b)
        ->  Result
        ->  Hash
              ->  Append
                    ->  Result
                    ->  CTE Scan on cte 1
  CTE cte 1
    ->  Recursive Union
          ->  Result
          ->  WorkTable Scan
  SubPlan 1
    ->  Nested Loop Anti Join
          ->  Result
          ->  Result`
	if got := strings.Join(p.Text(nil), "\n"); got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
}
