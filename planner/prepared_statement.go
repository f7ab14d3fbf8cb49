package planner

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
)

// statement is a parsed statement. After it has been prepared, only its plan and its normalized form change.
type statement struct {
	name   string
	text   string
	partOf string        // for a substatement, which has no text, the text of the compound statement
	tree   ast.Statement // nil for an empty statement, or if a cached plan made parsing unnecessary
	// offset is the position of text within the client's query string. It is added to error positions.
	offset      int
	declared    []datum.Type // parameter types; replaced by the inferred types after planning
	settings    plancache.Settings
	deferred    bool // the statement is not bound until it is executed
	simple      bool // from a simple query; the columns are described only once the first row is ready
	description session.Statement
	fromSQL     bool                     // created by the SQL statement PREPARE or DECLARE
	fullText    string                   // the PREPARE or DECLARE that contains text; empty if there is none
	preparedAt  int64                    // creation time, for pg_prepared_statements
	cursor      bool                     // true for the query of a cursor
	normal      plan.NormalizedStatement // cached result of normalized
	// scope is set while a routine's statement is planned or executed.
	scope *bind.RoutineScope

	// fingerprinted holds the statement's fingerprint, if the statement contains literals. If the statement uses the
	// fingerprint's shared plan, the literals field holds the values of that plan's parameters.
	fingerprinted *fingerprintedStatement
	literals      []datum.Datum
	// peek is set only on the temporary statement from which a shared plan or a variant is built. It returns the current
	// value of a parameter, so that the plan can be optimized for that value. For a variant, values holds them all.
	peek   func(*expr.Param) (datum.Datum, bool)
	values []datum.Datum

	plan *plan.Plan
	snap *catalog.Snapshot // the catalog snapshot for which plan is known to be valid
	// planningTime is how long planning took. It is 0 if the plan came from the cache.
	planningTime time.Duration
	memoryBytes  int64 // memory reserved while the statement's name or a portal references it
	planBytes    int64 // the part of memoryBytes that the plan needs in addition to the text
	refCount     int
}

// Parse prepares a statement.
func (s *Session) Parse(ctx context.Context, name, query string, paramTypes []uint32) error {
	ctx, timer, end := s.beginStatement(ctx)
	defer end()
	err := s.parse(ctx, name, query, paramTypes)
	if err != nil {
		err = s.clientError(ctx, err)
		timer.failed(query, err)
		s.abortOnError()
	} else {
		timer.logStep("parse", query)
	}
	return err
}

func (s *Session) parse(ctx context.Context, name, query string, oids []uint32) error {
	if name == "" {
		s.statements.drop("") // even if the new statement turns out to be invalid
	} else if s.statements.get(name) != nil {
		return errStatementExists(name)
	}
	types := make([]datum.Type, len(oids))
	for i, oid := range oids {
		if oid == 0 {
			continue
		}
		t, ok := datum.ByOID(oid)
		if !ok {
			return pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", oid)
		}
		types[i] = t
	}
	if err := s.frame.planningMemory.Set(ctx, lexer.EstimateMemory(ctx, query)); err != nil {
		return err
	}
	texts, err := lexer.Split(ctx, query)
	if err != nil {
		return err
	}
	st := &statement{name: name, declared: types}
	switch len(texts) {
	case 0:
		for i := range types {
			if types[i].OID == 0 {
				types[i] = datum.Text
			}
		}
		st.description.Params = types
	case 1:
		st.text, st.offset = texts[0].SQL, texts[0].Offset
		if err := s.tx.rejectIfAborted(ctx, st); err != nil {
			return shiftErrorPosition(err, st.offset)
		}
		if err := s.planner.analyze(ctx, st); err != nil {
			return shiftErrorPosition(err, st.offset)
		}
		if err := s.planner.describeCursorParameters(ctx, st); err != nil {
			return shiftErrorPosition(err, st.offset)
		}
	default:
		return pgerror.New(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	s.frame.planningMemory.Release() // statementSet.store reserves the statement's memory from here on
	s.frame.planGrowthMemory.Release()
	return s.statements.store(ctx, st, st.text)
}

// subject returns the subject of an analyzed statement.
func (st *statement) subject() ast.Subject {
	if st.tree == nil && st.plan != nil {
		return st.plan.Subject
	}
	return ast.ClassOf(st.tree).Subject
}

// setDescription copies the parameter types and result columns from a plan to the statement.
func (st *statement) setDescription(p *plan.Plan) {
	st.description = session.Statement{Params: p.ParamInputTypes, Columns: p.Columns}
	if !slices.ContainsFunc(st.declared, datum.Type.IsUserDefined) {
		st.declared = p.Params
		return
	}
	declared := slices.Clone(p.Params)
	for i, t := range st.declared[:min(len(st.declared), len(declared))] {
		if t.IsUserDefined() { // the plan has only the base type of a domain
			declared[i] = t
		}
	}
	st.declared = declared
}

// isDeclared reports whether the statement is the query of a DECLARE, whose rows are computed as they are fetched.
func (st *statement) isDeclared() bool { return st.cursor && st.scope == nil }

// source returns the full text that the client sent for the statement, including any PREPARE or DECLARE.
func (st *statement) source() string {
	if st.fullText != "" {
		return st.fullText
	}
	return st.text
}

// Statement describes a prepared statement.
func (s *Session) Statement(name string) (*session.Statement, error) {
	st := s.statements.get(name)
	if st == nil {
		return nil, s.clientError(context.Background(), errNoStatement(name))
	}
	s.planner.refreshColumns(st)
	if s.tx.aborted() && st.description.Columns != nil {
		return nil, errAborted
	}
	if s.tx.state == noBlock { // parameters such as 'now' are parsed before the transaction begins
		s.settings.derived.format.Now = datum.Micros(s.backend.deps.Clock.Now())
	}
	return &st.description, nil
}

// CloseStatement removes a prepared statement, if it exists.
func (s *Session) CloseStatement(name string) { s.statements.drop(name) }

// sameResult reports whether two results have the same column names and types.
func sameResult(a, b []session.Column) bool {
	return (a == nil) == (b == nil) && slices.EqualFunc(a, b, func(x, y session.Column) bool {
		return x.Name == y.Name && x.Type == y.Type
	})
}

// shiftErrorPosition adds offset, the number of characters before the statement, to an error's position.
func shiftErrorPosition(err error, offset int) error {
	e := pgerror.As(err)
	if e == nil || e.Position == 0 || offset == 0 {
		return err
	}
	copied := *e
	copied.Position += offset
	return &copied
}
