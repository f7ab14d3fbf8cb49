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
	"github.com/ssmr/ssmr/internal/turns"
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
	Policies Policies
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
	Grow func(bytes int64) error
	// TimeSlices makes long computations share the CPU with other statements. See expr.Env.Turns.
	Turns *turns.Turns
	// Database is the database name that a three-part name must start with. If it is empty, any name is accepted.
	Database string
	// InitialDatabase is the name of the database that the cluster started with. Sessions connected to other
	// databases need it to recognize that name.
	FirstDatabase string
	// SearchPath lists the schemas in which unqualified names are looked up, in order; nil means pg_catalog and
	// public. CreationSchema is the schema for new objects with unqualified names, or 0 if there is none.
	Path   []object.OID
	Target object.OID
	// TempSchema is the name of the schema that pg_temp refers to. The schema need not exist yet.
	Temporary string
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
	Disabled   optimize.Disabled
	// StatisticsVersion identifies the statistics in use. It is recorded in plans that contain joins.
	Sampled uint64
	// Parse parses SQL text stored in the catalog: view queries, and row security policy conditions that contain
	// subqueries.
	Parse func(ctx context.Context, text string) (ast.Statement, error)
	// ParseSetting validates a SET clause that is stored as a default for future sessions. It returns the
	// parameter's name and its value, if there is one.
	Setting func(*ast.Set) (name, value string, err error)
}

// PlacementPolicies validates the use of placement policies in DDL.
type Policies interface {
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
		return nil, b.Config.Catalog.NameTypes(err)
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
func Deferred(stmt ast.Statement) bool {
	switch s := stmt.(type) {
	case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Move, *ast.ShowPlacementHistory:
		return false
	case *ast.Explain:
		return Deferred(s.Statement)
	}
	return true
}

// New returns a Binder for one statement. Use it to resolve names and bind expressions, then call Finish to
// complete the plan.
func New(ctx context.Context, c Config) *Binder {
	b := &Binder{Config: c, params: c.paramTypes(), where: make(map[*expr.Column]int)}
	if c.Format != nil {
		b.format = *c.Format
	}
	b.format.Meter, b.format.Reserve, b.Config.Format = literalMeter{b}, b.constant, &b.format
	b.literals = expr.NewLiterals(&b.format)
	b.Context, b.folder.Interrupt, b.optimizer.Folder = ctx, ctx, &b.folder
	b.optimizer.Rows, b.optimizer.Statistics, b.optimizer.Peek, b.optimizer.Disabled = c.Rows, b.statistics, c.Peek, c.Disabled
	b.optimizer.Grow = b.growByNodes
	return b
}

// Env returns the environment for evaluating expressions during binding. It applies the statement's deadline and
// memory limit.
func (b *Binder) Env() *expr.Env {
	c := &b.Config
	return &expr.Env{Format: c.Format, Session: c.Session, Interrupt: b.Context, Reserve: c.Reserve, Turns: c.Turns}
}

// literalMeter interrupts the parsing of a long literal when the statement is canceled.
type literalMeter struct{ binder *Binder }

// Spend implements datum.Meter.
func (m literalMeter) Spend(int64) error { return m.binder.Interrupted() }

// reserveConstant reserves memory for a literal whose value may be much larger than its text.
func (b *Binder) constant(bytes int64) error {
	b.constants += bytes
	if b.Config.Reserve == nil {
		return nil
	}
	return b.Config.Reserve(bytes)
}

// Binder holds the state for binding one statement.
type Binder struct {
	Context        context.Context // the context passed to New or Statement
	nodes          int             // number of expressions bound so far
	views          int             // number of views expanded so far
	members        int             // total size of all grouping sets; see countSet
	folder         expr.Folder
	Config         Config
	params         *expr.ParamTypes
	rowTypes       rowTypes
	format         datum.Format // settings used to parse literals
	constants      int64        // memory reserved by reserveConstant
	depth, deepest int          // current and deepest expression nesting; see checkNesting
	grown, granted int64        // planning memory counted and reserved; see countMemory
	literals       *expr.Literals
	tables         []*catalog.Table
	definitions    []catalog.DefinitionRef
	needs          []catalog.Need
	// securedTables lists the statement's tables that have row-level security enabled.
	securedTables []*catalog.Table
	// rowsHidden holds the tables in which row-level security hides rows from the statement.
	rowsHidden map[object.OID]bool
	// rowSecurityByOwner is true if row-level security was evaluated for a view's owner. The owner can change, so
	// the plan must not be cached.
	ownerSecured bool
	// storedNames is set while a view query or a row security condition is being bound. policyConditions caches the
	// row security conditions bound so far. expanding is the stack of views and tables whose stored text is
	// currently being bound.
	naming      *naming
	conditions  map[boundCondition]expr.Expr
	expanding   []*catalog.Table
	relabelling *relabelling // nil unless an enum label is being renamed
	// fillTarget is the table that CREATE TABLE AS has just created. It is hidden from the statement's query, in
	// which the same name may refer to another table.
	filled *catalog.Table
	// ownerView is the view whose owner's privileges apply to the text being bound, or 0 if the current role's
	// apply. tableOwnerViews records that view for each table that is read through one.
	owner    object.OID
	readers  map[*logical.Table]object.OID
	schemas  []catalog.SchemaRef // schemas named in qualified names
	Passed   []catalog.Name      // names not found earlier in the search path; see plan.Plan.Passed
	hidden   []plan.Hidden
	hiddenAt expr.Index
	// columnPositions maps column references to their positions in the statement text, for errors that are detected
	// later.
	where map[*expr.Column]int
	// viewLocks holds, for each view in FROM, the privilege that FOR UPDATE requires on it.
	viewLocks map[*logical.Subquery]catalog.Need
	// hasModifyingCTE is true if WITH contains data-modifying statements. In that case every UPDATE and DELETE
	// finds its rows with a query.
	changes bool
	// hasCheckOption is true if the view being written through, or a view above it, has a CHECK OPTION.
	checking  bool
	merging   bool       // the statement is a MERGE
	mergeJoin *mergeJoin // the MERGE source, if it is a join without an alias
	with      *withScope // the WITH queries in scope, or nil
	steps     int        // counts references to rows that vary between recursive iterations
	// cteRebinds counts the calls of rebindCTE, and rebindingCTE is true during such a call. reboundExprs counts
	// the expressions that those calls have bound.
	copiesOfWith int
	bindsAgain   bool
	boundAgain   int
	// recursionBarredBy names the construct being bound if it may not contain a recursive self-reference, for
	// example "an outer join". Otherwise it is empty.
	unrecursive string
	queries     []planned
	meanings    *Meanings // nil unless the caller asked for QueryBindings
	// optimizer plans the queries once all types are known. It also collects the plan's pushed-down expressions,
	// which are encoded last.
	optimizer optimize.Planner
	// IsDrop is true if the statement drops the tables that it names. It may then name temporary tables that
	// another session left behind.
	Drops bool
}

// pendingQuery is a bound query that awaits optimization, with the location at which to store its plan stage.
type planned struct {
	query *logical.Select
	stage *plan.Stage
}

// deferPlanning queues q for optimization after the whole statement is bound. The result is stored in *stage.
func (b *Binder) plan(stage *plan.Stage, q *logical.Select) {
	b.queries = append(b.queries, planned{q, stage})
}

// registerPushdown queues a pushed-down expression to be encoded after the statement is planned.
func (b *Binder) program(p *plan.Program) {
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
	if Deferred(s.Statement) {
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
	inner.Tables, inner.Hidden = b.tables, b.hidden
	root.Plan = inner
	return &plan.Plan{
		Tag:       "EXPLAIN",
		Columns:   ExplainColumns(s),
		Reads:     !s.Analyze || inner.Reads,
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
	for _, q := range b.queries {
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
	queried.NoteEntries()
	p.LocksRows, p.ReadsEntries = p.Executed().LocksRows, p.Executed().ReadsEntries
	if len(b.optimizer.Programs) > 0 && b.Context.Err() != nil { // cancellation may have cut the optimizer's search short
		return context.Cause(b.Context)
	}
	if err := b.fold(queried); err != nil {
		return err
	}
	p.ConstantBytes = b.constants + b.folder.Made
	// Iterate backward: the pushed-down expressions of subqueries follow those of their outer queries, but their
	// hidden parameters must be computed first.
	for _, prog := range slices.Backward(b.optimizer.Programs) {
		if err := b.hide(prog); err != nil {
			return err
		}
	}
	b.hidden = append(b.hidden, b.optimizer.Number(queried, len(b.params.Types())+len(b.hidden))...)
	for _, prog := range b.optimizer.Programs {
		if err := b.encode(prog); err != nil {
			return err
		}
	}
	p.Params, p.Places, p.Inputs = b.params.Types(), b.params.Places(), b.params.Inputs()
	p.Tables, p.Needs, p.Schemas, p.Passed, p.Definitions = b.tables, b.needs, b.schemas, b.Passed, b.definitions
	p.Hidden, p.GrownBytes = b.hidden, b.grown/2 // about half is garbage once planning ends
	if b.optimizer.Joins {
		p.Sampled = b.Config.Sampled
	}
	if p.Secured = b.securedTables; len(p.Secured) > 0 {
		p.Security = b.Config.Catalog.Actor(b.Config.Role).SecurityKey(p.Secured)
	}
	p.Cacheable = p.Cacheable && !b.literals.ReadNow() && !b.ownerSecured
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
