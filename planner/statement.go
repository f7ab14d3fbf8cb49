package planner

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
)

// statement is a parsed statement. After it has been prepared, only its plan and its normalized form change.
type statement struct {
	name string
	text string
	tree ast.Statement // nil for an empty statement, or if a cached plan made parsing unnecessary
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
	cursor      bool                     // true for the query of a DECLARE
	normal      plan.NormalizedStatement // cached result of normalized

	// fingerprinted holds the statement's fingerprint if the statement has literals. literals holds their values if
	// the statement uses the fingerprint's shared plan.
	fingerprinted *fingerprintedStatement
	literals      []datum.Datum
	// peek returns a parameter's value in the statement from which a shared plan is built. The plan is optimized
	// for those values.
	peek func(*expr.Param) (datum.Datum, bool)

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
	ctx, end := s.beginCall(ctx)
	defer end()
	err := s.parse(ctx, name, query, paramTypes)
	if err != nil {
		err = s.clientError(ctx, err)
		s.abortOnError()
	}
	return err
}

func (s *Session) parse(ctx context.Context, name, query string, oids []uint32) error {
	if name == "" {
		s.dropStatement("") // even if the new statement turns out to be invalid
	} else if s.statements[name] != nil {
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
	if err := s.planningMemory.Set(ctx, lexer.EstimateMemory(ctx, query)); err != nil {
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
		if err := s.rejectIfAborted(ctx, st); err != nil {
			return shiftErrorPosition(err, st.offset)
		}
		if err := s.analyze(ctx, st); err != nil {
			return shiftErrorPosition(err, st.offset)
		}
	default:
		return pgerror.New(pgerror.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	s.planningMemory.Release() // storeStatement reserves the statement's memory from here on
	s.planGrowthMemory.Release()
	return s.storeStatement(ctx, st, st.text)
}

// analyze parses and plans a statement, or finds its cached plan, and determines its parameter types and result
// columns.
func (s *Session) analyze(ctx context.Context, st *statement) error {
	// Use the same snapshot for the lookup and for st.snap. A plan that is marked valid for a newer snapshot than
	// it was checked against would be restarted endlessly.
	snap := s.catalog()
	st.settings = s.derived.plan
	if p := s.cachedPlan(st, snap); p != nil {
		s.tx.queried = true // name resolution counts as a query
		st.setDescription(p)
		st.plan, st.snap = p, snap
		return nil
	}
	if s.useSharedPlan(st, snap) {
		s.tx.queried = true
		return nil
	}
	began := s.backend.deps.Clock.Now()
	tree, err := st.tree, error(nil)
	if tree == nil {
		if tree, err = dialect.Parse(ctx, st.text); err != nil {
			return err
		}
	}
	s.learnFingerprint(st, tree)
	err = s.analyzeTree(ctx, st, tree)
	st.planningTime = s.backend.deps.Clock.Now().Sub(began)
	if err == nil {
		s.cacheSharedPlan(ctx, st)
	}
	return err
}

func (s *Session) analyzeTree(ctx context.Context, st *statement, tree ast.Statement) error {
	st.tree = tree
	if tree == nil {
		return nil
	}
	st.settings = s.derived.plan
	if st.deferred = bind.BindsAtExecution(tree); st.deferred {
		if u, ok := tree.(*ast.Unsupported); ok && !(s.tx.failed && allowedWhenAborted(tree)) {
			return pgerror.NotSupported("%s", u.What).At(u.Position())
		}
		if _, query := tree.(*ast.DeclareCursor); query {
			s.tx.queried = true
		}
		st.description.Params = []datum.Type{}
		st.description.Columns = s.utilityColumns(tree)
		return nil
	}
	s.tx.queried = true // name resolution counts as a query
	p, err := s.bind(ctx, st)
	if err != nil {
		return err
	}
	st.setDescription(p)
	st.plan = p
	return nil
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

// rejectIfAborted fails if the transaction is aborted, unless the statement is allowed in an aborted transaction.
func (s *Session) rejectIfAborted(ctx context.Context, st *statement) (err error) {
	if !s.tx.failed {
		return nil
	}
	if st.tree == nil {
		if st.tree, err = dialect.Parse(ctx, st.text); err != nil {
			return err
		}
	}
	if st.tree != nil && !allowedWhenAborted(st.tree) {
		return errAborted
	}
	return nil
}

// storeStatement registers a prepared statement. It fails if the session has too many statements or lacks the
// memory for the statement and its source text.
func (s *Session) storeStatement(ctx context.Context, st *statement, source string) error {
	cfg := &s.backend.cfg
	if len(s.statements) >= cfg.Statements {
		return pgerror.New(pgerror.ConfigurationLimitExceeded, "too many prepared statements").
			WithDetail("A session can have at most %d prepared statements.", cfg.Statements).
			WithHint("Close or DEALLOCATE the statements that are no longer needed.")
	}
	if err := s.retainStatement(ctx, st, source); err != nil {
		return err
	}
	st.fingerprinted = nil // not needed after planning, and not covered by the memory estimate
	s.statements[st.name] = st
	return nil
}

// dropStatement removes a prepared statement and reports whether it existed.
func (s *Session) dropStatement(name string) bool {
	st := s.statements[name]
	if st == nil {
		return false
	}
	delete(s.statements, name)
	s.releaseStatement(st)
	return true
}

// source returns the full text that the client sent for the statement, including any PREPARE or DECLARE.
func (st *statement) source() string {
	if st.fullText != "" {
		return st.fullText
	}
	return st.text
}

// retainStatement reserves memory for a statement that was parsed from source, and adds the first reference to it.
func (s *Session) retainStatement(ctx context.Context, st *statement, source string) error {
	st.preparedAt = s.functions.StatementTime
	if st.memoryBytes = lexer.EstimateMemory(ctx, source); ctx.Err() != nil { // cancellation may have left the estimate incomplete
		return context.Cause(ctx)
	}
	if st.fromSQL {
		st.fullText = strings.Clone(source)
	}
	st.planBytes = st.plan.ExtraBytes()
	st.memoryBytes += st.planBytes + int64(len(st.name)+typeBytes*(len(st.declared)+len(st.description.Params)))
	for i := range st.literals {
		st.memoryBytes += st.literals[i].MemoryBytes()
	}
	err := s.preparedMemory.Add(ctx, st.memoryBytes)
	if err == nil {
		st.refCount++
	}
	return err
}

// typeBytes is the size of a datum.Type.
const typeBytes = 8

// adjustPlanMemory updates the memory reservation of a prepared statement for a new plan. The plan may be larger,
// for example if a view has changed.
func (s *Session) adjustPlanMemory(ctx context.Context, st *statement, p *plan.Plan) error {
	more := p.ExtraBytes() - st.planBytes
	if more == 0 || s.statements[st.name] != st { // st may be a copy, which has no reservation
		return nil
	}
	err := s.preparedMemory.Add(ctx, more)
	if err == nil {
		st.memoryBytes, st.planBytes = st.memoryBytes+more, st.planBytes+more
	}
	return err
}

// releaseStatement drops a reference to a statement, and releases its memory if that was the last reference.
func (s *Session) releaseStatement(st *statement) {
	if st.refCount--; st.refCount == 0 {
		_ = s.preparedMemory.Add(context.Background(), -st.memoryBytes) // releasing memory cannot fail
	}
}

func errStatementExists(name string) error {
	return pgerror.New(pgerror.DuplicatePreparedStatement, "prepared statement \"%s\" already exists", name)
}

func errNoStatement(name string) error {
	if name == "" {
		return pgerror.New(pgerror.InvalidSQLStatementName, "unnamed prepared statement does not exist")
	}
	return pgerror.New(pgerror.InvalidSQLStatementName, "prepared statement \"%s\" does not exist", name)
}

// Statement describes a prepared statement.
func (s *Session) Statement(name string) (*session.Statement, error) {
	st := s.statements[name]
	if st == nil {
		return nil, s.clientError(context.Background(), errNoStatement(name))
	}
	if s.tx.failed && st.description.Columns != nil {
		return nil, errAborted
	}
	if s.tx.block == noBlock { // parameters such as 'now' are parsed before the transaction begins
		s.derived.format.Now = datum.Micros(s.backend.deps.Clock.Now())
	}
	return &st.description, nil
}

// CloseStatement removes a prepared statement, if it exists.
func (s *Session) CloseStatement(name string) { s.dropStatement(name) }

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
