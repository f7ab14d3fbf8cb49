package prepared

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Statement is a parsed statement. After it has been prepared, only its plan and its normalized form change.
type Statement struct {
	Name   string
	Text   string
	PartOf string        // for a substatement, which has no text, the text of the compound statement
	Tree   ast.Statement // nil for an empty statement, or if a cached plan made parsing unnecessary
	// Offset is the position of text within the client's query string. It is added to error positions.
	Offset      int
	Declared    []datum.Type // parameter types; replaced by the inferred types after planning
	Settings    plancache.Settings
	Deferred    bool // the statement is not bound until it is executed
	Simple      bool // from a simple query; the columns are described only once the first row is ready
	Description session.Statement
	FromSQL     bool                     // created by the SQL statement PREPARE or DECLARE
	FullText    string                   // the PREPARE or DECLARE that contains text; empty if there is none
	preparedAt  int64                    // creation time, for pg_prepared_statements
	Cursor      bool                     // true for the query of a cursor
	normal      plan.NormalizedStatement // cached result of Normalized
	// Scope is set while a routine's statement is planned or executed.
	Scope *bind.RoutineScope

	// Fingerprinted holds the statement's fingerprint, if the statement contains literals. If the statement uses the
	// fingerprint's shared plan, the Literals field holds the values of that plan's parameters.
	Fingerprinted *Fingerprinted
	Literals      []datum.Datum
	// Peek is set only on the temporary statement from which a shared plan or a variant is built. It returns the current
	// value of a parameter, so that the plan can be optimized for that value. For a variant, Values holds them all.
	Peek   func(*expr.Param) (datum.Datum, bool)
	Values []datum.Datum

	Plan *plan.Plan
	Snap *catalog.Snapshot // the catalog snapshot for which plan is known to be valid
	// PlanningTime is how long planning took. It is 0 if the plan came from the cache.
	PlanningTime time.Duration
	memoryBytes  int64 // memory reserved while the statement's name or a portal references it
	planBytes    int64 // the part of memoryBytes that the plan needs in addition to the text
	RefCount     int
}

// Subject returns the subject of an analyzed statement.
func (st *Statement) Subject() ast.Subject {
	if st.Tree == nil && st.Plan != nil {
		return st.Plan.Subject
	}
	return ast.ClassOf(st.Tree).Subject
}

// SetDescription copies the parameter types and result columns from a plan to the statement.
func (st *Statement) SetDescription(p *plan.Plan) {
	st.Description = session.Statement{Params: p.ParamInputTypes, Columns: p.Columns}
	if !slices.ContainsFunc(st.Declared, datum.Type.IsUserDefined) {
		st.Declared = p.Params
		return
	}
	declared := slices.Clone(p.Params)
	for i, t := range st.Declared[:min(len(st.Declared), len(declared))] {
		if t.IsUserDefined() { // the plan has only the base type of a domain
			declared[i] = t
		}
	}
	st.Declared = declared
}

// IsDeclared reports whether the statement is the query of a DECLARE, whose rows are computed as they are fetched.
func (st *Statement) IsDeclared() bool { return st.Cursor && st.Scope == nil }

// Source returns the full text that the client sent for the statement, including any PREPARE or DECLARE.
func (st *Statement) Source() string {
	if st.FullText != "" {
		return st.FullText
	}
	return st.Text
}

// SameResult reports whether two results have the same column names and types.
func SameResult(a, b []session.Column) bool {
	return (a == nil) == (b == nil) && slices.EqualFunc(a, b, func(x, y session.Column) bool {
		return x.Name == y.Name && x.Type == y.Type
	})
}

// ShiftErrorPosition adds offset, the number of characters before the statement, to an error's position.
func ShiftErrorPosition(err error, offset int) error {
	e := pgerror.As(err)
	if e == nil || e.Position == 0 || offset == 0 {
		return err
	}
	copied := *e
	copied.Position += offset
	return &copied
}

// Normalized returns the normalized form under which the statement appears in statement statistics. It is computed
// at most once, and is taken from the plan if that was cached.
func (st *Statement) Normalized(ctx context.Context) plan.NormalizedStatement {
	if st.normal.ID == 0 && st.Plan != nil {
		st.normal = st.Plan.Normalized
	}
	if st.normal.ID == 0 {
		st.normal.Text, st.normal.ID = lexer.Normalize(ctx, st.Text, usage.MaxText)
	}
	return st.normal
}

// SharesPlan reports whether parameters can replace some of the statement's literals, so that it can use the shared
// plan of its fingerprint. If so, caching a plan for its exact text is not worthwhile.
func (st *Statement) SharesPlan() bool {
	return st.Fingerprinted != nil && len(st.Fingerprinted.Parameters) > 0
}

// VariableValues returns the parameters of a routine's statement.
func (st *Statement) VariableValues(p *plan.Plan) ([]datum.Datum, error) {
	values, ok := st.Scope.Values(make([]datum.Datum, 0, len(p.Variables)), p)
	if !ok {
		return nil, pgerror.New(pgerror.InternalError, "the types of the variables do not match the plan")
	}
	return values, nil
}

// ErrResultChanged returns the error for a statement whose columns differ from those that the client knows.
func ErrResultChanged() error {
	e := pgerror.New(pgerror.FeatureNotSupported, "cached plan must not change result type")
	e.Routine = "RevalidateCachedQuery"
	return e
}
