package bind

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/timeslice"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// Config holds the catalog, session state and callbacks that a statement is bound against.
type Config struct {
	Catalog *catalog.Snapshot
	// PlacementPolicies validates table placements. It is required for CREATE TABLE, ALTER TABLE and
	// CREATE/ALTER/DROP PLACEMENT POLICY.
	PlacementPolicies PlacementPolicies
	// Params holds the parameter types that the client declared. Entries that are the zero Type or datum.Unknown
	// are inferred. The list may be longer or shorter than the statement needs.
	Params []datum.Type
	// NoParams rejects parameter references. It is set for the simple query protocol, which cannot supply values.
	NoParams bool
	// Format holds the settings used to parse literals. If it is nil, UTC and PostgreSQL's defaults apply.
	Format *datum.Format
	// Session evaluates session-dependent defaults, such as now(), for the existing rows when a column is added. If
	// it is nil, adding such a column fails with SQLSTATE 0A000.
	Session *expr.Session
	// Notice sends a notice to the client during planning. Notices are not repeated when a cached plan is reused.
	// If Notice is nil, they are discarded.
	Notice func(plan.Notice)
	// Reserve reserves memory for values that are computed during binding. See expr.Env.Reserve.
	Reserve func(bytes int64) error
	// ReservePlanMemory reserves planning memory beyond the estimate based on the statement text. If it is nil,
	// there is no limit.
	ReservePlanMemory func(bytes int64) error
	// TimeSlices makes long computations share the CPU with other statements. See expr.Env.TimeSlices.
	TimeSlices *timeslice.Scheduler
	// Database is the database name that a three-part name must start with. If it is empty, any name is accepted.
	Database string
	// InitialDatabase is the name of the database that the cluster started with. Sessions connected to other
	// databases need it to recognize that name.
	InitialDatabase string
	// SearchPath lists the schemas in which unqualified names are looked up, in order; nil means pg_catalog and
	// public. CreationSchema is the schema for new objects with unqualified names, or 0 if there is none.
	SearchPath     []object.OID
	CreationSchema object.OID
	// TempSchema is the name of the schema that pg_temp refers to. The schema need not exist yet.
	TempSchema string
	// Cursor is true if the query belongs to a DECLARE CURSOR statement.
	Cursor bool
	// User is the current user and SessionUser is the session user. Role is the ID of the role that the statement
	// runs as, which owns any objects that the statement creates.
	User, SessionUser string
	Role              object.RoleID
	// NoRowSecurity makes the statement fail if row-level security would filter its rows (row_security = off).
	NoRowSecurity bool
	// Rows returns a table's estimated row count, which is used for join planning. If Rows is nil, no counts are
	// known.
	Rows func(*catalog.Table) (rows int64, known bool)
	// Statistics, Peek and Disabled are passed on to optimize.Planner.
	Statistics func(*catalog.Table) *statistics.Table
	Peek       func(*expr.Param) (datum.Datum, bool)
	Disabled   optimize.DisabledJoins
	// StatisticsVersion identifies the statistics in use. It is recorded in plans that contain joins.
	StatisticsVersion uint64
	// Parse parses SQL text stored in the catalog: view queries, and row security policy conditions that contain
	// subqueries.
	Parse func(ctx context.Context, text string) (ast.Statement, error)
	// ParseSetting validates a SET clause that is stored as a default for future sessions. It returns the
	// parameter's name and its value, if there is one.
	ParseSetting func(*ast.Set) (name, value string, err error)
}

// PlacementPolicies validates the use of placement policies in DDL.
type PlacementPolicies interface {
	// Placement validates a placement policy's name and options for t, whose columns and primary key must be
	// complete, and returns the resulting placement. Static and Columns are set in the result if a row's partition
	// follows from its key. An error explains what is wrong and which values are allowed. Placement may block on a
	// call to a plugin.
	Placement(ctx context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error)
	// Builtin reports whether policy is the name of a built-in placement policy. Such names are reserved.
	Builtin(policy string) bool
	// Fallback checks that policy can place t's rows when t's own placement policy does not. A fallback must be
	// built in and static for t. t.Placement must be complete.
	Fallback(t *catalog.Table, policy string) error
}

// Statement binds and plans one statement other than DDL, which package define handles. It blocks only in
// Config.Parse, and returns soon after ctx is canceled.
func Statement(ctx context.Context, stmt ast.Statement, c Config) (*plan.Plan, error) {
	b := New(ctx, c)
	return b.Finish(b.Statement(ctx, stmt))
}

// Finish optimizes and completes p after the whole statement is bound. err is the error from binding, if any.
func (b *Binder) Finish(p *plan.Plan, err error) (*plan.Plan, error) {
	if err == nil {
		err = b.finish(p)
	}
	if err != nil {
		return nil, b.Config.Catalog.ResolveTypeNames(err)
	}
	for i := range p.Columns {
		if t := &p.Columns[i].Type; t.Is(datum.Record) || t.Is(datum.RecordArray) { // see rowTypeRegistry
			t.Mod = -1
		}
	}
	return p, nil
}

// BindsAtExecution reports whether stmt is bound when it is executed rather than when it is prepared. Such a
// statement has no parameters or result columns for binding to describe.
func BindsAtExecution(stmt ast.Statement) bool {
	switch s := stmt.(type) {
	case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Move, *ast.ShowPlacementHistory:
		return false
	case *ast.Explain:
		return BindsAtExecution(s.Statement)
	}
	return true
}

// New returns a Binder for one statement. Use it to resolve names and bind expressions, then call Finish to
// complete the plan.
func New(ctx context.Context, c Config) *Binder {
	b := &Binder{Config: c, params: c.paramTypes(), columnPositions: make(map[*expr.Column]int)}
	if c.Format != nil {
		b.format = *c.Format
	}
	b.format.Meter, b.format.Reserve, b.Config.Format = literalMeter{b}, b.reserveConstant, &b.format
	b.literals = expr.NewLiteralParser(&b.format)
	b.Context, b.folder.Interrupt, b.optimizer.Folder = ctx, ctx, &b.folder
	b.optimizer.Rows, b.optimizer.Statistics, b.optimizer.Peek, b.optimizer.Disabled = c.Rows, b.statistics, c.Peek, c.Disabled
	b.optimizer.Grow = b.reserveNodes
	return b
}

// Env returns the environment for evaluating expressions during binding. It applies the statement's deadline and
// memory limit.
func (b *Binder) Env() *expr.Env {
	c := &b.Config
	return &expr.Env{Format: c.Format, Session: c.Session, Interrupt: b.Context, Reserve: c.Reserve, TimeSlices: c.TimeSlices}
}

// literalMeter interrupts the parsing of a long literal when the statement is canceled.
type literalMeter struct{ binder *Binder }

// Spend implements datum.WorkMeter.
func (m literalMeter) Spend(int64) error { return m.binder.Interrupted() }

// reserveConstant reserves memory for a literal whose value may be much larger than its text.
func (b *Binder) reserveConstant(bytes int64) error {
	b.constantBytes += bytes
	if b.Config.Reserve == nil {
		return nil
	}
	return b.Config.Reserve(bytes)
}

// Binder holds the state for binding one statement.
type Binder struct {
	Context                   context.Context // the context passed to New or Statement
	exprCount                 int             // number of expressions bound so far
	viewCount                 int             // number of views expanded so far
	groupingSetMembers        int             // total size of all grouping sets; see countSet
	folder                    expr.ConstantFolder
	Config                    Config
	params                    *expr.ParamTypes
	rowTypes                  rowTypeRegistry
	format                    datum.Format // settings used to parse literals
	constantBytes             int64        // memory reserved by reserveConstant
	depth, maxDepth           int          // current and deepest expression nesting; see checkNesting
	extraBytes, reservedBytes int64        // planning memory counted and reserved; see countMemory
	literals                  *expr.LiteralParser
	tables                    []*catalog.Table
	definitions               []catalog.DefinitionRef
	requirements              []catalog.RequiredPrivilege
	// securedTables lists the statement's tables that have row-level security enabled.
	securedTables []*catalog.Table
	// rowsHidden holds the tables in which row-level security hides rows from the statement.
	rowsHidden map[object.OID]bool
	// rowSecurityByOwner is true if row-level security was evaluated for a view's owner. The owner can change, so
	// the plan must not be cached.
	rowSecurityByOwner bool
	// storedNames is set while a view query or a row security condition is being bound. policyConditions caches the
	// row security conditions bound so far. expanding is the stack of views and tables whose stored text is
	// currently being bound.
	storedNames      *storedNames
	policyConditions map[policyConditionKey]expr.Expr
	expanding        []*catalog.Table
	relabeler        *enumRelabeler // nil unless an enum label is being renamed
	// fillTarget is the table that CREATE TABLE AS has just created. It is hidden from the statement's query, in
	// which the same name may refer to another table.
	fillTarget *catalog.Table
	// ownerView is the view whose owner's privileges apply to the text being bound, or 0 if the current role's
	// apply. tableOwnerViews records that view for each table that is read through one.
	ownerView        object.OID
	tableOwnerViews  map[*logical.Table]object.OID
	schemas          []catalog.SchemaRef     // schemas named in qualified names
	SearchPathMisses []catalog.QualifiedName // names not found earlier in the search path; see plan.Plan.ShadowingNames
	hiddenParams     []plan.HiddenParam
	hiddenParamIndex expr.PositionMap
	// columnPositions maps column references to their positions in the statement text, for errors that are detected
	// later.
	columnPositions map[*expr.Column]int
	// viewLocks holds, for each view in FROM, the privilege that FOR UPDATE requires on it.
	viewLocks map[*logical.Subquery]catalog.RequiredPrivilege
	// hasModifyingCTE is true if WITH contains data-modifying statements. In that case every UPDATE and DELETE
	// finds its rows with a query.
	hasModifyingCTE bool
	// hasCheckOption is true if the view being written through, or a view above it, has a CHECK OPTION.
	hasCheckOption bool
	isMerge        bool             // the statement is a MERGE
	mergeJoin      *mergeSourceJoin // the MERGE source, if it is a join without an alias
	with           *withScope       // the WITH queries in scope, or nil
	recursiveRefs  int              // counts references to rows that vary between recursive iterations
	// cteRebinds counts the calls of rebindCTE, and rebindingCTE is true during such a call. reboundExprs counts
	// the expressions that those calls have bound.
	cteRebinds   int
	rebindingCTE bool
	reboundExprs int
	// recursionBarredBy names the construct being bound if it may not contain a recursive self-reference, for
	// example "an outer join". Otherwise it is empty.
	recursionBarredBy string
	pendingQueries    []pendingQuery
	bindings          *QueryBindings // nil unless the caller asked for QueryBindings
	// optimizer plans the queries once all types are known. It also collects the plan's pushed-down expressions,
	// which are encoded last.
	optimizer optimize.Planner
	// IsDrop is true if the statement drops the tables that it names. It may then name temporary tables that
	// another session left behind.
	IsDrop bool
}

// pendingQuery is a bound query that awaits optimization, with the location at which to store its plan stage.
type pendingQuery struct {
	query *logical.Select
	stage *plan.Stage
}

// deferPlanning queues q for optimization after the whole statement is bound. The result is stored in *stage.
func (b *Binder) deferPlanning(stage *plan.Stage, q *logical.Select) {
	b.pendingQueries = append(b.pendingQueries, pendingQuery{q, stage})
}

// registerPushdown queues a pushed-down expression to be encoded after the statement is planned.
func (b *Binder) registerPushdown(p *plan.PushdownExpr) {
	b.optimizer.Programs = append(b.optimizer.Programs, p)
}

// Statement binds a statement other than DDL. The caller must pass the result to Finish.
func (b *Binder) Statement(ctx context.Context, stmt ast.Statement) (*plan.Plan, error) {
	switch s := stmt.(type) {
	case *ast.Select:
		return b.selectStatement(s)
	case *ast.Insert:
		return b.insert(s)
	case *ast.Update:
		return b.update(s)
	case *ast.Delete:
		return b.delete(s)
	case *ast.Merge:
		return b.merge(s)
	case *ast.Move:
		return b.move(s)
	case *ast.Copy:
		return b.copy(ctx, s)
	case *ast.Explain:
		return b.explain(ctx, s)
	case *ast.LockTable:
		return b.lockTable(s)
	case *ast.ShowPlacementHistory:
		return b.placementHistory(s)
	case *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.RollbackTo:
		return &plan.Plan{Cacheable: true, Root: &plan.Utility{Statement: stmt}}, nil
	case *ast.Unsupported:
		return nil, pgerror.NotSupported("%s", s.What)
	case nil:
		return nil, errors.New("bind: no statement")
	}
	return &plan.Plan{Root: &plan.Utility{Statement: stmt}}, nil
}

func (b *Binder) explain(ctx context.Context, s *ast.Explain) (*plan.Plan, error) {
	if BindsAtExecution(s.Statement) {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "EXPLAIN of this statement is not supported").At(s.Statement.Position())
	}
	root := &plan.Explain{Analyze: s.Analyze, Verbose: s.Verbose}
	if err := explainOptions(root, s.Options); err != nil {
		return nil, err
	}
	b.optimizer.Estimates = make(map[plan.Stage]float64)
	inner, err := b.Statement(ctx, s.Statement)
	if err != nil {
		return nil, err
	}
	inner.Tables, inner.Hidden = b.tables, b.hiddenParams
	root.Plan = inner
	return &plan.Plan{
		Tag:       "EXPLAIN",
		Columns:   ExplainColumns(s),
		ReadOnly:  !s.Analyze || inner.ReadOnly,
		Cacheable: inner.Cacheable,
		Root:      root,
	}, nil
}

// finish optimizes the pending queries, folds constants, encodes pushed-down expressions and records the plan's
// dependencies.
func (b *Binder) finish(p *plan.Plan) error {
	if err := b.params.Finish(); err != nil {
		return err
	}
	for _, q := range b.pendingQueries {
		var err error
		if *q.stage, err = b.optimizer.Query(q.query); err != nil {
			return err
		}
	}
	queried := p
	if e, ok := p.Root.(*plan.Explain); ok {
		queried = e.Plan
	}
	if err := b.optimizer.Finish(queried); err != nil {
		return err
	}
	queried.SetReadsGlobalIndex()
	p.LocksRows, p.ReadsGlobalIndex = p.ExecutedPlan().LocksRows, p.ExecutedPlan().ReadsGlobalIndex
	if len(b.optimizer.Programs) > 0 && b.Context.Err() != nil { // cancellation may have cut the optimizer's search short
		return context.Cause(b.Context)
	}
	if err := b.fold(queried); err != nil {
		return err
	}
	p.ConstantBytes = b.constantBytes + b.folder.AllocatedBytes
	// Iterate backward: the pushed-down expressions of subqueries follow those of their outer queries, but their
	// hidden parameters must be computed first.
	for _, prog := range slices.Backward(b.optimizer.Programs) {
		if err := b.preparePushdown(prog); err != nil {
			return err
		}
	}
	b.hiddenParams = append(b.hiddenParams, b.optimizer.NumberOuterParams(queried, len(b.params.Types())+len(b.hiddenParams))...)
	for _, prog := range b.optimizer.Programs {
		if err := b.encodePushdown(prog); err != nil {
			return err
		}
	}
	p.Params, p.ParamContextTypes, p.ParamInputTypes = b.params.Types(), b.params.TypesWithModifiers(), b.params.Inputs()
	p.Tables, p.RequiredPrivileges, p.Schemas, p.ShadowingNames, p.Definitions = b.tables, b.requirements, b.schemas, b.SearchPathMisses, b.definitions
	p.Hidden, p.ExpansionBytes = b.hiddenParams, b.extraBytes/2 // about half is garbage once planning ends
	if b.optimizer.HasJoins {
		p.StatsVersion = b.Config.StatisticsVersion
	}
	if p.RowSecurityTables = b.securedTables; len(p.RowSecurityTables) > 0 {
		p.SecurityKey = b.Config.Catalog.Actor(b.Config.Role).SecurityKey(p.RowSecurityTables)
	}
	p.Cacheable = p.Cacheable && !b.literals.DependsOnTimeOrCatalog() && !b.rowSecurityByOwner
	if e, ok := p.Root.(*plan.Explain); ok {
		e.Plan.Params, e.Plan.Hidden, e.Plan.Estimates = p.Params, p.Hidden, b.optimizer.Estimates
		p.Subqueries, p.Shared = e.Plan.Subqueries, e.Plan.Shared // hidden parameters may refer to them
	}
	return nil
}

// At attaches n's position to err, unless err already has a position.
func At(err error, n ast.Node) error {
	if e := pgerror.As(err); e != nil && n != nil {
		e.At(n.Position())
	}
	return err
}
