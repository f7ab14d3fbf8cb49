package planner

import (
	"context"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/advisor"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/status"
)

// The positions of the result columns of SHOW PLACEMENT ADVICE.
const (
	adviceStatement = iota
	adviceKind
	adviceDetail
	adviceCurrentShare
	advicePredictedShare
	adviceSkew
	adviceRewriteBytes
	adviceCrossingShare
	adviceWidth
)

func adviceColumns(st *ast.ShowPlacementAdvice) []session.Column {
	columns := []session.Column{
		adviceStatement:      {Name: "statement", Type: datum.Text},
		adviceKind:           {Name: "kind", Type: datum.Text},
		adviceDetail:         {Name: "detail", Type: datum.Text},
		adviceCurrentShare:   {Name: "current_share", Type: datum.Float8},
		advicePredictedShare: {Name: "predicted_share", Type: datum.Float8},
		adviceSkew:           {Name: "skew", Type: datum.Float8},
		adviceRewriteBytes:   {Name: "rewrite_bytes", Type: datum.Int8},
		adviceCrossingShare:  {Name: "crossing_share", Type: datum.Float8},
	}
	if st.StatementsOnly {
		return columns[:1]
	}
	return columns
}

// showPlacementAdvice executes SHOW PLACEMENT ADVICE.
func (r *statementRun) showPlacementAdvice(ctx context.Context, st *ast.ShowPlacementAdvice) error {
	advice, err := r.s.placementAdvice(ctx)
	if err != nil {
		return err
	}
	result := &staticResult{tag: "SHOW", rows: adviceRows(advice)}
	if st.StatementsOnly {
		result.rows, result.width = result.rows[1:1+len(advice.Changes)], 1
	}
	r.result, r.columns = result, adviceColumns(st)
	return nil
}

// placementAdvice runs the advisor on the committed state of the session's database.
func (s *Session) placementAdvice(ctx context.Context) (*advisor.Advice, error) {
	if s.tx.txn != nil && s.tx.txn.ChangesSchema() {
		return nil, pgerror.New(pgerror.ActiveSQLTransaction, "SHOW PLACEMENT ADVICE cannot run in a transaction that has changed the schema")
	}
	if err := s.catalog.current().Cluster.Require(format.Rebalancing, "SHOW PLACEMENT ADVICE"); err != nil { // older nodes have no samples
		return nil, err
	}
	executor, settings := s.backend.deps.Executor, s.settings.derived.execution
	held := memory.Reservation{Account: s.conn.Memory}
	defer held.Release()
	reserve := func(bytes int64) error { return held.Add(ctx, bytes) }
	samples, err := executor.Scans().RecentSamples(ctx, catalog.DatabaseOrInitial(s.catalog.database), reserve)
	if err != nil {
		return nil, err
	}
	sizes, err := s.backend.requireTableSizes(ctx)
	if err != nil {
		return nil, err
	}
	return advisor.Advise(ctx, advisor.Input{
		Catalog: s.catalog.current(), Actor: s.identity.actor(), Sizes: sizes, ReferenceRows: executor.ReferenceRows(), Samples: samples, Reserve: reserve,
		LookUp: func(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int) ([][]datum.Datum, error) {
			return executor.Scans().LookUpRows(ctx, t, key, values, columns, settings)
		},
	})
}

// sizeAttempts is how often requireTableSizes asks the partitions. An attempt waits for up to a second, so this covers
// the election of a leader.
const sizeAttempts = 5

// requireTableSizes returns the sizes of all tables, or an error. Without them, every table would seem small enough to
// replicate.
func (b *Backend) requireTableSizes(ctx context.Context) (map[object.TableID]status.Size, error) {
	for range sizeAttempts {
		before := b.deps.Catalog.Catalog()
		sizes, err := b.deps.Executor.TableSizes(ctx)
		omitted := func(id object.TableID) bool {
			_, known := sizes[id]
			return !known && b.deps.Catalog.Catalog().Tables.Get(id) != nil
		}
		if err != nil || !slices.ContainsFunc(slices.Collect(before.Tables.Keys()), omitted) {
			return sizes, err
		}
		if err := pauseBeforeRetry(ctx, maxRetryDelay); err != nil {
			return nil, err
		}
	}
	return nil, pgerror.New(pgerror.CannotConnectNow, "could not determine the sizes of the tables").
		WithDetail("A partition did not respond.").WithHint("Check ssmr.partitions, and try again.")
}

// adviceRows returns the summary, followed by the changes, the prerequisites, the crossings and the notes.
func adviceRows(advice *advisor.Advice) (rows [][]datum.Datum) {
	add := func(kind, detail string) []datum.Datum {
		row := make([]datum.Datum, adviceWidth)
		row[adviceKind], row[adviceDetail] = datum.NewText(kind), datum.NewText(detail)
		rows = append(rows, row)
		return row
	}
	rounded := func(x float64) datum.Datum { return datum.NewFloat(math.Round(x*1000) / 1000) }
	summary, bytes := add("summary", advice.Summary), int64(0)
	if p := advice.Prediction; p != nil {
		summary[adviceCurrentShare], summary[advicePredictedShare], summary[adviceSkew] = rounded(p.CurrentShare), rounded(p.PredictedShare), rounded(p.Skew)
	}
	for _, c := range advice.Changes {
		row := add("change", c.Reason)
		row[adviceStatement], row[adviceRewriteBytes] = datum.NewText(c.Statement), datum.NewInt(c.RewriteBytes)
		bytes += c.RewriteBytes
	}
	summary[adviceRewriteBytes] = datum.NewInt(bytes)
	for _, statement := range advice.Prerequisites {
		add("prerequisite", statement)
	}
	for _, c := range advice.Crossings {
		add("crossing", c.Reason)[adviceCrossingShare] = rounded(c.Share)
	}
	for _, note := range advice.Notes {
		add("note", note)
	}
	return rows
}
