package planning

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// SharedPlan returns the cached plan for the statement's fingerprint, or nil if there is none.
func (pl *Planner) SharedPlan(st *prepared.Statement, snap *catalog.Snapshot) *plan.Plan {
	if len(st.Declared) > 0 || !pl.Settings.Derived.Plan.Rules.Enabled(rule.SharePlan) {
		return nil
	}
	plans := pl.Plans
	if len(st.Text) > plans.MaxText() {
		return nil
	}
	if st.Fingerprinted == nil {
		fingerprint, ok := lexer.TakeFingerprint(st.Text, plans.MaxLiterals())
		if !ok {
			return nil
		}
		st.Fingerprinted = &prepared.Fingerprinted{Fingerprint: fingerprint}
	}
	f := st.Fingerprinted
	f.Parameters = plans.Parameters(f.Fingerprint.Text)
	if len(f.Parameters) == 0 {
		return nil
	}
	return pl.lookUpPlan(f.Key(st.Settings), snap)
}

// UseSharedPlan assigns the shared plan to a statement. It reports false if there is no shared plan or if the
// literals are not valid values for its parameters.
func (pl *Planner) UseSharedPlan(st *prepared.Statement, snap *catalog.Snapshot) bool {
	p := pl.SharedPlan(st, snap)
	if p == nil {
		return false
	}
	values, ok := st.Fingerprinted.Values(p.ParamContextTypes, pl.inputFormat())
	if ok {
		rule.SharePlan.Record()
		st.Plan = p
		st.Snap = snap
		st.Literals = values
		st.Description = session.Statement{Params: []datum.Type{}, Columns: p.Columns}
	}
	return ok
}

// LearnFingerprint determines and caches which literals can become parameters, unless that is already known for the
// fingerprint.
func (pl *Planner) LearnFingerprint(st *prepared.Statement, tree ast.Statement) {
	if f := st.Fingerprinted; f != nil && f.Parameters == nil {
		f.FindParameters(tree)
		pl.Plans.PutParameters(f.Fingerprint.Text, f.Parameters)
	}
}

// CacheSharedPlan is called after a statement has been planned. When it sees a fingerprint for the second time, it
// builds and caches the shared plan.
func (pl *Planner) CacheSharedPlan(ctx context.Context, st *prepared.Statement) {
	f := st.Fingerprinted
	if f == nil || st.Deferred || !st.Plan.Cacheable {
		return
	}
	if len(f.Parameters) == 0 || pl.filtersLargeTable(ctx, st.Plan) {
		return
	}
	plans, key := pl.Plans, f.Key(st.Settings)
	if plans.MarkFirstSeen(key) {
		return
	}
	if p := pl.planTemplate(ctx, st); p == nil || !plans.Put(key, p) {
		plans.PutParameters(f.Fingerprint.Text, []plancache.LiteralParam{})
	}
}

// LargeTableRows is the row count above which filtering a table takes longer than planning a statement.
const LargeTableRows = 10_000

// filtersLargeTable reports whether a query filters a full scan of a large table. It is better to plan that query
// with its literals, because the optimizer can then fold constants and find common subexpressions.
func (pl *Planner) filtersLargeTable(ctx context.Context, p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	return ok && slices.ContainsFunc(p.Scans(q.Stage), func(scan *plan.Scan) bool {
		if a := scan.Access; !a.All || a.Lookup != nil || a.Entries != nil || scan.Program.Filter == nil || scan.Limit != nil {
			return false
		}
		rows, _ := pl.Sizes.Rows(ctx, scan.Table)
		return rows >= LargeTableRows
	})
}

// planTemplate builds the shared plan for st's fingerprint. It returns nil if that is not possible.
func (pl *Planner) planTemplate(ctx context.Context, st *prepared.Statement) *plan.Plan {
	t, err := st.Fingerprinted.ParseTemplate(ctx, st.Text)
	if err != nil {
		return nil
	}
	t.Peek = func(p *expr.Param) (datum.Datum, bool) {
		if p.Index >= len(st.Fingerprinted.Parameters) {
			return datum.Null, false
		}
		v, err := expr.ReadLiteral(st.Fingerprinted.Text(st.Fingerprinted.Parameters[p.Index]), p.Typ, pl.inputFormat())
		return v, err == nil
	}
	p, err := pl.BindTo(ctx, t, st.Snap)
	if err != nil || p.FencedTable() != nil || len(p.Params) != len(t.Declared) {
		return nil
	}
	p.Normalized = st.Normalized(ctx)
	return p
}

// inputFormat returns the format for parsing literals. It reserves memory for values that are much larger than
// their text.
func (pl *Planner) inputFormat() *datum.Format {
	pl.input = *pl.Settings.Derived.Format
	pl.input.Reserve = pl.Settings.Derived.Execution.Reserve
	return &pl.input
}
