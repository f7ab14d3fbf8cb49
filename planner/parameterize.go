package planner

import (
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
)

// Statements without parameters have their values inline, so each has a different text, and parsing and binding
// account for half the cost of a point read. To avoid that cost, statements that differ only in their literals
// (they have the same fingerprint) share a plan.
//
// The first statement with a fingerprint is planned normally, which reveals the literals that parameters can
// replace (bind.VisitParameterizableLiterals). The second is additionally planned with those parameters, and that plan is cached. For
// later statements, only the literals are parsed.
//
// Invariant: sharing a plan never changes the meaning of a statement. Statements with the same fingerprint are
// identical byte for byte, except for the literals. A parameter has the type that its literal would have had. If a
// literal is not valid for that type, the statement is planned separately so that it reports the usual error.

// fingerprintedStatement is a statement split into its fingerprint and its literals.
type fingerprintedStatement struct {
	fingerprint lexer.Fingerprint
	parameters  []plancache.LiteralParam // nil until the fingerprint has been analyzed
}

// position returns the position of the parameter's literal in the statement, including its sign.
func (f *fingerprintedStatement) position(p plancache.LiteralParam) int {
	l := &f.fingerprint.Literals[p.Literal]
	if p.Negative {
		return l.Minus
	}
	return l.Position
}

// text returns the text of the parameter's literal, in the same form as ast.Literal.
func (f *fingerprintedStatement) text(p plancache.LiteralParam) string {
	text := f.fingerprint.Literals[p.Literal].Text
	if p.Negative {
		return "-" + text
	}
	return text
}

// declaredType returns the type of the parameter. It returns datum.Unknown for a string, whose type is inferred
// from context.
func (f *fingerprintedStatement) declaredType(p plancache.LiteralParam) datum.Type {
	switch l := &f.fingerprint.Literals[p.Literal]; l.Kind {
	case ast.Integer:
		if l.Int8 {
			return datum.Int8
		}
		return datum.Int4
	case ast.Numeric:
		return datum.Numeric
	}
	return datum.Unknown
}

// findParameters uses the statement's syntax tree to determine which literals can become parameters.
func (f *fingerprintedStatement) findParameters(tree ast.Statement) {
	literals := f.fingerprint.Literals
	at := make(map[int]plancache.LiteralParam, len(literals)) // keyed by position in the text
	for i := range literals {
		l := &literals[i]
		at[l.Position] = plancache.LiteralParam{Literal: i}
		// A literal can absorb its minus sign only if that does not change its type. For example, 2147483648 is an
		// int8, but -2147483648 is an int4.
		if l.Minus > 0 && l.Kind != ast.String && !l.Int8 {
			at[l.Minus] = plancache.LiteralParam{Literal: i, Negative: true}
		}
	}
	found := make([]*plancache.LiteralParam, len(literals))
	bind.VisitParameterizableLiterals(tree, func(_ *ast.Expr, l *ast.Literal) {
		if p, ok := at[l.Position()]; ok && f.text(p) == l.Text {
			found[p.Literal] = &p
		}
	})
	f.parameters = []plancache.LiteralParam{}
	for _, p := range found {
		if p != nil {
			f.parameters = append(f.parameters, *p)
		}
	}
}

// key returns the cache key of the shared plan. Its text is the fingerprint, with the literals that are not
// parameters filled back in.
func (f *fingerprintedStatement) key(settings plancache.Settings) plancache.Key {
	if len(f.parameters) == len(f.fingerprint.Literals) {
		return plancache.Key{Text: f.fingerprint.Text, Settings: settings}
	}
	next := 0
	text := f.fingerprint.WithLiterals(func(literal int) bool {
		if next < len(f.parameters) && f.parameters[next].Literal == literal {
			next++
			return false
		}
		return true
	})
	return plancache.Key{Text: text, Settings: settings}
}

// values parses the literals as the types that the shared plan expects. It reports false if a literal is not valid
// for its type.
func (f *fingerprintedStatement) values(places []datum.Type, format *datum.Format) ([]datum.Datum, bool) {
	out := make([]datum.Datum, len(f.parameters))
	for i, p := range f.parameters {
		var err error
		if f.fingerprint.Literals[p.Literal].Kind == ast.Integer {
			var n int64
			n, err = strconv.ParseInt(f.text(p), 10, 64)
			out[i] = datum.NewInt(n)
		} else {
			out[i], err = expr.ReadLiteral(f.text(p), places[i], format)
		}
		if err != nil {
			return nil, false
		}
	}
	return out, true
}

// parseTemplate parses the statement and replaces its literals with parameters in the syntax tree.
func (f *fingerprintedStatement) parseTemplate(ctx context.Context, text string) (*statement, error) {
	tree, err := dialect.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	st := &statement{tree: tree}
	at := make(map[int]int, len(f.parameters)) // parameter numbers by position in the text
	for i, p := range f.parameters {
		at[f.position(p)] = i + 1
		st.declared = append(st.declared, f.declaredType(p))
	}
	bind.VisitParameterizableLiterals(tree, func(slot *ast.Expr, l *ast.Literal) {
		if n := at[l.Position()]; n > 0 {
			*slot = &ast.Param{Pos: l.Pos, Number: n}
		}
	})
	return st, nil
}

// sharesPlan reports whether parameters can replace some of the statement's literals, so that it can use the shared
// plan of its fingerprint. If so, caching a plan for its exact text is not worthwhile.
func (st *statement) sharesPlan() bool {
	return st.fingerprinted != nil && len(st.fingerprinted.parameters) > 0
}

// sharedPlan returns the cached plan for the statement's fingerprint, or nil if there is none.
func (pl *statementPlanner) sharedPlan(st *statement, snap *catalog.Snapshot) *plan.Plan {
	if len(st.declared) > 0 {
		return nil
	}
	plans := pl.backend.plans
	if len(st.text) > plans.MaxText() {
		return nil
	}
	if st.fingerprinted == nil {
		fingerprint, ok := lexer.TakeFingerprint(st.text, plans.MaxLiterals())
		if !ok {
			return nil
		}
		st.fingerprinted = &fingerprintedStatement{fingerprint: fingerprint}
	}
	f := st.fingerprinted
	if f.parameters = plans.Parameters(f.fingerprint.Text); len(f.parameters) == 0 {
		return nil
	}
	return pl.lookUpPlan(f.key(st.settings), snap)
}

// useSharedPlan assigns the shared plan to a statement. It reports false if there is no shared plan or if the
// literals are not valid values for its parameters.
func (pl *statementPlanner) useSharedPlan(st *statement, snap *catalog.Snapshot) bool {
	p := pl.sharedPlan(st, snap)
	if p == nil {
		return false
	}
	values, ok := st.fingerprinted.values(p.ParamContextTypes, pl.inputFormat())
	if ok {
		st.plan, st.snap, st.literals = p, snap, values
		st.description = session.Statement{Params: []datum.Type{}, Columns: p.Columns}
	}
	return ok
}

// learnFingerprint determines and caches which literals can become parameters, unless that is already known for the
// fingerprint.
func (pl *statementPlanner) learnFingerprint(st *statement, tree ast.Statement) {
	if f := st.fingerprinted; f != nil && f.parameters == nil {
		f.findParameters(tree)
		pl.backend.plans.PutParameters(f.fingerprint.Text, f.parameters)
	}
}

// cacheSharedPlan is called after a statement has been planned. When it sees a fingerprint for the second time, it
// builds and caches the shared plan.
func (pl *statementPlanner) cacheSharedPlan(ctx context.Context, st *statement) {
	f := st.fingerprinted
	if f == nil || st.deferred || !st.plan.Cacheable {
		return
	}
	if len(f.parameters) == 0 || pl.filtersLargeTable(ctx, st.plan) {
		return
	}
	plans, key := pl.backend.plans, f.key(st.settings)
	if plans.MarkFirstSeen(key) {
		return
	}
	if p := pl.planTemplate(ctx, st); p == nil || !plans.Put(key, p) {
		plans.PutParameters(f.fingerprint.Text, []plancache.LiteralParam{})
	}
}

// largeTableRows is the row count above which filtering a table takes longer than planning a statement.
const largeTableRows = 10_000

// filtersLargeTable reports whether a query filters a full scan of a large table. It is better to plan that query
// with its literals, because the optimizer can then fold constants and find common subexpressions.
func (pl *statementPlanner) filtersLargeTable(ctx context.Context, p *plan.Plan) bool {
	q, ok := p.Root.(*plan.Query)
	return ok && slices.ContainsFunc(p.Scans(q.Stage), func(scan *plan.Scan) bool {
		if a := scan.Access; !a.All || a.Lookup != nil || a.Entries != nil || scan.Program.Filter == nil || scan.Limit != nil {
			return false
		}
		rows, _ := pl.backend.tableRows(ctx, scan.Table)
		return rows >= largeTableRows
	})
}

// planTemplate builds the shared plan for st's fingerprint. It returns nil if that is not possible.
func (pl *statementPlanner) planTemplate(ctx context.Context, st *statement) *plan.Plan {
	t, err := st.fingerprinted.parseTemplate(ctx, st.text)
	if err != nil {
		return nil
	}
	t.peek = func(p *expr.Param) (datum.Datum, bool) {
		if p.Index >= len(st.fingerprinted.parameters) {
			return datum.Null, false
		}
		v, err := expr.ReadLiteral(st.fingerprinted.text(st.fingerprinted.parameters[p.Index]), p.Typ, pl.inputFormat())
		return v, err == nil
	}
	p, err := pl.bindTo(ctx, t, st.snap)
	if err != nil || p.FencedTable() != nil || len(p.Params) != len(t.declared) {
		return nil
	}
	p.Normalized = st.normalized(ctx)
	return p
}

// inputFormat returns the format for parsing literals. It reserves memory for values that are much larger than
// their text.
func (pl *statementPlanner) inputFormat() *datum.Format {
	pl.input = *pl.settings.derived.format
	pl.input.Reserve = pl.settings.derived.execution.Reserve
	return &pl.input
}
