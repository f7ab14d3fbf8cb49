package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// The positions of the result columns of SHOW PLACEMENT ADVICE.
const (
	AdviceStatement = iota
	AdviceKind
	AdviceDetail
	AdviceCurrentShare
	AdvicePredictedShare
	AdviceSkew
	AdviceRewriteBytes
	AdviceCrossingShare
	AdviceCurrentSkew
	AdviceCurrentRoundTrips
	AdvicePredictedRoundTrips
	AdviceTable
	AdvicePlacement
	AdviceParent
	adviceWidth
)

// AdviceColumns returns the result columns of SHOW PLACEMENT ADVICE.
func AdviceColumns(st *ast.ShowPlacementAdvice) []session.Column {
	columns := []session.Column{
		AdviceStatement:           {Name: "statement", Type: datum.Text},
		AdviceKind:                {Name: "kind", Type: datum.Text},
		AdviceDetail:              {Name: "detail", Type: datum.Text},
		AdviceCurrentShare:        {Name: "current_share", Type: datum.Float8},
		AdvicePredictedShare:      {Name: "predicted_share", Type: datum.Float8},
		AdviceSkew:                {Name: "skew", Type: datum.Float8},
		AdviceRewriteBytes:        {Name: "rewrite_bytes", Type: datum.Int8},
		AdviceCrossingShare:       {Name: "crossing_share", Type: datum.Float8},
		AdviceCurrentSkew:         {Name: "current_skew", Type: datum.Float8},
		AdviceCurrentRoundTrips:   {Name: "current_round_trips", Type: datum.Float8},
		AdvicePredictedRoundTrips: {Name: "predicted_round_trips", Type: datum.Float8},
		AdviceTable:               {Name: "table_name", Type: datum.Text},
		AdvicePlacement:           {Name: "placement", Type: datum.Text},
		AdviceParent:              {Name: "parent", Type: datum.Text},
	}
	if st.StatementsOnly {
		return columns[:1]
	}
	return columns
}

// ShowPlacementAdvice executes SHOW PLACEMENT ADVICE.
func (s *Statements) ShowPlacementAdvice(ctx context.Context, st *ast.ShowPlacementAdvice) (portals.Result, error) {
	advice, err := s.placementAdvice(ctx, st.Tenant)
	if err != nil {
		return nil, err
	}
	result := &portals.StaticResult{CommandTag: "SHOW", Rows: adviceRows(advice, s.Catalog.Current())}
	if st.StatementsOnly {
		result.Rows = result.Rows[1 : 1+len(advice.Changes)]
		result.Width = 1
	}
	return result, nil
}

// ApplyAdviceTag is the command tag of APPLY PLACEMENT ADVICE.
const ApplyAdviceTag = "APPLY PLACEMENT ADVICE"

// ApplyPlacementAdvice executes APPLY PLACEMENT ADVICE.
func (s *Statements) ApplyPlacementAdvice(ctx context.Context, st *ast.ApplyPlacementAdvice, runRewrite func(context.Context, rewrite.Task) error) error {
	p := &plan.Plan{Tag: ApplyAdviceTag}
	if s.Tx.Modes.ReadOnly {
		return txnblock.ErrReadOnly(p, nil)
	}
	if err := s.Tx.RejectInBlock(p.Tag); err != nil {
		return err
	}
	if err := s.CommitEarly(ctx); err != nil {
		return err
	}
	advice, err := s.placementAdvice(ctx, st.Tenant)
	if err != nil {
		return err
	}
	notice := plan.Notice{Code: pgerror.SuccessfulCompletion, Message: "there is no advice to apply", Detail: advice.Summary}
	if len(advice.Changes) == 0 && len(advice.Notes) > 0 {
		notice.Hint = "SHOW PLACEMENT ADVICE has notes, which may name statements to run by hand."
	}
	if len(advice.Changes) > 0 {
		statements := advice.Statements()
		if err := runRewrite(ctx, rewrite.Task{Command: p.Tag, Statements: statements}); err != nil {
			return err
		}
		notice.Message = "applied the placement advice"
		notice.Detail = strings.Join(statements, "\n")
	}
	s.Settings.Derived.Execution.Notify(notice)
	return nil
}

// placementAdvice runs the advisor on the committed state of the session's database. The name of the tenant table may be nil.
func (s *Statements) placementAdvice(ctx context.Context, tenantName *ast.TableName) (*advisor.Advice, error) {
	if s.Tx.Txn != nil && s.Tx.Txn.ChangesSchema() {
		return nil, pgerror.New(pgerror.ActiveSQLTransaction, "SHOW PLACEMENT ADVICE cannot run in a transaction that has changed the schema")
	}
	snap := s.Catalog.Current()
	tenant, err := s.tenantTable(snap, tenantName)
	if err != nil {
		return nil, err
	}
	return s.RunAdvisor(ctx, advisor.Advise, advisor.Input{Catalog: snap, Actor: s.Identity.Actor(), Tenant: tenant})
}

// RunAdvisor adds the measurements of the session's database to the input, and passes it to advise.
func (s *Statements) RunAdvisor(ctx context.Context, advise func(context.Context, advisor.Input) (*advisor.Advice, error), in advisor.Input) (*advisor.Advice, error) {
	executor, settings := s.Executor, s.Settings.Derived.Execution
	held := memory.Reservation{Account: s.Conn.Memory}
	defer held.Release()
	reserve := func(bytes int64) error { return held.Add(ctx, bytes) }
	samples, err := executor.Scans().RecentSamples(ctx, catalog.DatabaseOrInitial(s.Catalog.Database), reserve)
	if err != nil {
		return nil, err
	}
	sizes, err := s.requireTableSizes(ctx)
	if err != nil {
		return nil, err
	}
	in.Sizes = sizes
	in.ReferenceRows = executor.ReferenceRows()
	in.Samples = samples
	in.Reserve = reserve
	in.LookUp = func(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int) ([][]datum.Datum, error) {
		return executor.Scans().LookUpRows(ctx, t, key, values, columns, settings)
	}
	return advise(ctx, in)
}

// tenantTable resolves the name in SHOW PLACEMENT ADVICE FOR. It returns nil if the name is nil.
func (s *Statements) tenantTable(snap *catalog.Snapshot, n *ast.TableName) (t *catalog.Table, err error) {
	if n == nil {
		return nil, nil
	}
	if n.Catalog != "" {
		return nil, pgerror.NotSupported("a database name in SHOW PLACEMENT ADVICE FOR").At(n.Position())
	}
	text, found := expr.QuoteIdent(n.Name), false
	if n.Schema != "" {
		text = expr.QuoteIdent(n.Schema) + "." + text
	}
	err = s.Names.ResolveRelation(text, func(name catalog.QualifiedName) bool {
		t = snap.TablesByName.Get(name)
		found = t != nil || snap.Definition(name) != nil || sessionenv.SystemTable(snap, name)
		return found
	})
	if found && t == nil {
		err = pgerror.New(pgerror.WrongObjectType, "%q is not a user table", n.Name).At(n.Position())
	}
	return t, err
}

// sizeAttempts is how often requireTableSizes asks the partitions. An attempt waits for up to a second, so this covers
// the election of a leader.
const sizeAttempts = 5

// requireTableSizes returns the sizes of all tables, or an error. Without them, every table would seem small enough to
// replicate.
func (s *Statements) requireTableSizes(ctx context.Context) (map[object.TableID]status.Size, error) {
	for range sizeAttempts {
		before := s.Catalog.Node.Catalog()
		sizes, err := s.Executor.TableSizes(ctx)
		omitted := func(id object.TableID) bool {
			_, known := sizes[id]
			return !known && s.Catalog.Node.Catalog().Tables.Get(id) != nil
		}
		if err != nil || !slices.ContainsFunc(slices.Collect(before.Tables.Keys()), omitted) {
			return sizes, err
		}
		if err := txnblock.PauseBeforeRetry(ctx, txnblock.MaxRetryDelay); err != nil {
			return nil, err
		}
	}
	return nil, pgerror.New(pgerror.CannotConnectNow, "could not determine the sizes of the tables").
		WithDetail("A partition did not respond.").WithHint("Check ssmr.partitions, and try again.")
}

// adviceRows returns the summary, followed by the changes, the figures of reads and writes, the prerequisites,
// the crossings and the notes.
func adviceRows(advice *advisor.Advice, snap *catalog.Snapshot) (rows [][]datum.Datum) {
	add := func(kind, detail string) []datum.Datum {
		row := make([]datum.Datum, adviceWidth)
		row[AdviceKind] = datum.NewText(kind)
		row[AdviceDetail] = datum.NewText(detail)
		rows = append(rows, row)
		return row
	}
	compare := func(row []datum.Datum, current, predicted workload.Totals) {
		row[AdviceCurrentShare] = status.Ratio(current.Share())
		row[AdvicePredictedShare] = status.Ratio(predicted.Share())
		row[AdviceCurrentRoundTrips] = status.Ratio(current.MeanRoundTrips())
		row[AdvicePredictedRoundTrips] = status.Ratio(predicted.MeanRoundTrips())
	}
	name := func(t *catalog.Table) datum.Datum {
		if t == nil {
			return datum.Null
		}
		return datum.NewText(expr.QuoteIdent(snap.SchemaName(t.Schema)) + "." + expr.QuoteIdent(t.Name))
	}
	summary, bytes := add("summary", advice.Summary), int64(0)
	for _, c := range advice.Changes {
		row := add("change", c.Reason)
		row[AdviceStatement] = datum.NewText(c.Statement)
		row[AdviceRewriteBytes] = datum.NewInt(c.RewriteBytes)
		row[AdviceTable] = name(c.Table)
		row[AdvicePlacement] = datum.NewText(string(c.Kind))
		row[AdviceParent] = name(c.Parent)
		bytes += c.RewriteBytes
	}
	summary[AdviceRewriteBytes] = datum.NewInt(bytes)
	if p := advice.Prediction; p != nil {
		compare(summary, p.Current.All, p.Predicted.All)
		summary[AdviceCurrentSkew] = status.Ratio(p.Current.Skew)
		summary[AdviceSkew] = status.Ratio(p.Predicted.Skew)
		compare(add("reads", "Transactions that write nothing."), p.Current.Reads, p.Predicted.Reads)
		compare(add("writes", "Transactions that insert, update or delete."), p.Current.Writes, p.Predicted.Writes)
	}
	for _, statement := range advice.Prerequisites {
		add("prerequisite", statement)
	}
	for _, c := range advice.Crossings {
		if c.WriteShare > 0 {
			c.Reason += fmt.Sprintf(" This concerns %.1f%% of the writes.", 100*c.WriteShare)
		}
		add("crossing", c.Reason)[AdviceCrossingShare] = status.Ratio(c.Share)
	}
	for _, note := range advice.Notes {
		add("note", note)
	}
	return rows
}
