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

// Config is what a statement is bound against.
type Config struct {
	Catalog *catalog.Snapshot
	// Policies check placements; needed for CREATE TABLE, ALTER TABLE and statements about
	// policies.
	Policies Policies
	// Params are the types that the client declared for its parameters; the zero
	// Type and datum.Unknown are inferred, and there may be more or fewer.
	Params []datum.Type
	// NoParams refuses parameters: those of a simple query have no values.
	NoParams bool
	// Format holds the settings that literals are read with; nil means UTC and
	// PostgreSQL's defaults.
	Format *datum.Format
	// Session evaluates the DEFAULT now() and its like of a column that is added,
	// for the objects that are there; nil refuses such a column with 0A000.
	Session *expr.Session
	// Notice tells the client what to think of while a plan is made, and not again where this is kept; nil: nobody is told.
	Notice func(plan.Notice)
	// Reserve asks for the memory that its value takes, as expr.Env has it.
	Reserve func(bytes int64) error
	// Grow asks for memory that planning takes beyond what the statement's text tells; nil: there is no bound.
	Grow func(bytes int64) error
	// Turns are what it waits for where it takes long to compute, as expr.Env has them.
	Turns *turns.Turns
	// Database is the name that a three-part name may begin with; empty allows any.
	Database string
	// FirstDatabase is the name of the one that nobody has made, for sessions of the others.
	FirstDatabase string
	// Path are the schemas that names without one are looked up in, in this order, and Target is
	// where what is made without one goes; 0: nowhere. No Path means public alone.
	Path   []object.OID
	Target object.OID
	// Temporary is the name of the schema that pg_temp stands for; it need not exist.
	Temporary string
	// Cursor says that the query is one of DECLARE.
	Cursor bool
	// User is who executes, SessionUser whose session it is, and Role the number of the role that the
	// statement acts as: what it makes is that role's.
	User, SessionUser string
	Role              object.RoleID
	// NoRowSecurity refuses a statement that row level security would hide rows from.
	NoRowSecurity bool
	// Rows is about how many rows a table has, if that is known; nil: of none. Joins are planned by it.
	Rows func(*catalog.Table) (rows int64, known bool)
	// Statistics, Peek and Disabled are those of optimize.Planner.
	Statistics func(*catalog.Table) *statistics.Table
	Peek       func(*expr.Param) (datum.Datum, bool)
	Disabled   optimize.Disabled
	// Sampled is that of a plan.Plan with joins.
	Sampled uint64
	// Parse reads a statement: conditions of policies that have subqueries are kept as text.
	Parse func(ctx context.Context, text string) (ast.Statement, error)
	// Setting reads a SET that is kept for sessions to come: the parameter's name, and its value
	// if it has one.
	Setting func(*ast.Set) (name, value string, err error)
}

// Policies knows the placement policies.
type Policies interface {
	// Placement checks a policy's name and options for a table whose columns and
	// key are complete, and returns the placement: with Static and Columns where
	// homes follow from the key. An error says what is wrong and what is allowed. It may
	// wait for a program.
	Placement(ctx context.Context, t *catalog.Table, policy string, options map[string]string) (catalog.Placement, error)
	// Builtin reports whether a policy is built in: its name is taken.
	Builtin(policy string) bool
	// Fallback checks that a policy can place a table's objects where the table's own
	// does not: it is built in, and static for the table, whose Placement is complete.
	Fallback(t *catalog.Table, policy string) error
}

// Statement binds one statement, but for schema changes: these are bound by package define. It waits, within
// ctx, only for Config.Parse, and ends soon after ctx.
func Statement(ctx context.Context, stmt ast.Statement, c Config) (*plan.Plan, error) {
	b := New(ctx, c)
	return b.Finish(b.Statement(ctx, stmt))
}

// Finish completes a plan when everything is bound; err is that of binding it.
func (b *Binder) Finish(p *plan.Plan, err error) (*plan.Plan, error) {
	if err == nil {
		err = b.finish(p)
	}
	if err != nil {
		return nil, b.Config.Catalog.NameTypes(err)
	}
	for i := range p.Columns {
		if t := &p.Columns[i].Type; t.Is(datum.Record) || t.Is(datum.RecordArray) { // see rowTypes
			t.Mod = -1
		}
	}
	return p, nil
}

// Deferred reports whether a statement is bound when it is executed and not
// before: it has neither parameters nor a result that binding would describe.
func Deferred(stmt ast.Statement) bool {
	switch s := stmt.(type) {
	case *ast.Select, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Move, *ast.ShowPlacementHistory:
		return false
	case *ast.Explain:
		return Deferred(s.Statement)
	}
	return true
}

// New begins to bind a statement: names are looked up, and expressions bound, for the plan that Finish
// completes.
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

// Env is for what is evaluated while the statement is bound, with the statement's deadline and memory.
func (b *Binder) Env() *expr.Env {
	c := &b.Config
	return &expr.Env{Format: c.Format, Session: c.Session, Interrupt: b.Context, Reserve: c.Reserve, Turns: c.Turns}
}

// literalMeter ends the reading of a long literal with its statement.
type literalMeter struct{ binder *Binder }

// Spend implements datum.Meter.
func (m literalMeter) Spend(int64) error { return m.binder.Interrupted() }

// constant asks for the memory of a literal that may take much more than its text.
func (b *Binder) constant(bytes int64) error {
	b.constants += bytes
	if b.Config.Reserve == nil {
		return nil
	}
	return b.Config.Reserve(bytes)
}

// Binder is the state of binding one statement.
type Binder struct {
	Context        context.Context // of the call of Statement
	nodes          int             // expressions that were bound
	views          int             // that were
	members        int             // of grouping sets, see countSet
	folder         expr.Folder
	Config         Config
	params         *expr.ParamTypes
	rowTypes       rowTypes
	format         datum.Format // of literals
	constants      int64        // see constant
	depth, deepest int          // of expressions; see nest
	grown, granted int64        // see grow
	literals       *expr.Literals
	tables         []*catalog.Table
	definitions    []catalog.DefinitionRef
	needs          []catalog.Need
	// securedTables are those of tables that have row level security.
	securedTables []*catalog.Table
	// rowsHidden holds the tables in which row security hides rows from the statement.
	rowsHidden map[object.OID]bool
	// ownerSecured says that row level security was asked for the owner of a view, who may change.
	ownerSecured bool
	// naming is set while a condition of a policy is bound, conditions are those that were, and
	// expanding the tables whose conditions are being bound now.
	naming      *naming
	conditions  map[boundCondition]expr.Expr
	expanding   []*catalog.Table
	relabelling *relabelling // nil as a rule
	// filled is the table that CREATE TABLE AS has made. Its query does not find it: the name may mean another one there.
	filled *catalog.Table
	// owner is the view whose owner reads what is bound now, and readers the views of tables; 0: none.
	owner    object.OID
	readers  map[*logical.Table]object.OID
	schemas  []catalog.SchemaRef // that names say
	Passed   []catalog.Name      // see plan.Plan.Passed
	hidden   []plan.Hidden
	hiddenAt expr.Index
	// where are the positions of columns, for errors that are found late.
	where map[*expr.Column]int
	// viewLocks is the privilege that FOR UPDATE needs on each view in FROM.
	viewLocks map[*logical.Subquery]catalog.Need
	// changes says that WITH has statements that change data: a query finds the rows of all then.
	changes bool
	// checking says that the view which is written through, or one above it, has CHECK OPTION.
	checking  bool
	merging   bool       // the statement is MERGE
	mergeJoin *mergeJoin // its source, if that is a join without a name
	with      *withScope // the queries of WITH that names can mean here; nil: none
	steps     int        // references to what differs in each step of a recursive query
	// bindsAgain is set within bindAgain, copiesOfWith counts its calls, and boundAgain the expressions that it has bound.
	copiesOfWith int
	bindsAgain   bool
	boundAgain   int
	// unrecursive is the part of a query that is being bound, where a recursive one cannot refer to itself; "": none.
	unrecursive string
	queries     []planned
	meanings    *Meanings // nil: nobody wants them
	// optimizer plans the queries when all types are known. Its programs are those of the
	// plan, which are encoded last.
	optimizer optimize.Planner
	// Drops says that the statement drops the tables that it names: they may be what another session has left.
	Drops bool
}

// planned is a query and the place of the stage that answers it.
type planned struct {
	query *logical.Select
	stage *plan.Stage
}

// plan has the stages of a query made when the statement is bound.
func (b *Binder) plan(stage *plan.Stage, q *logical.Select) {
	b.queries = append(b.queries, planned{q, stage})
}

// program has a program encoded when the statement is planned.
func (b *Binder) program(p *plan.Program) {
	b.optimizer.Programs = append(b.optimizer.Programs, p)
}

// Statement binds a statement that does not change the schema.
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

// finish completes a plan when everything is bound.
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
	if len(b.optimizer.Programs) > 0 && b.Context.Err() != nil { // the optimizer may have given up looking for a better plan
		return context.Cause(b.Context)
	}
	if err := b.fold(queried); err != nil {
		return err
	}
	p.ConstantBytes = b.constants + b.folder.Made
	// Those of queries within others come behind these, and what they need is computed before.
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
	p.Hidden, p.GrownBytes = b.hidden, b.grown/2 // the rest is garbage
	if b.optimizer.Joins {
		p.Sampled = b.Config.Sampled
	}
	if p.Secured = b.securedTables; len(p.Secured) > 0 {
		p.Security = b.Config.Catalog.Actor(b.Config.Role).SecurityKey(p.Secured)
	}
	p.Cacheable = p.Cacheable && !b.literals.ReadNow() && !b.ownerSecured
	if e, ok := p.Root.(*plan.Explain); ok {
		e.Plan.Params, e.Plan.Hidden, e.Plan.Estimates = p.Params, p.Hidden, b.optimizer.Estimates
		p.Subqueries, p.Shared = e.Plan.Subqueries, e.Plan.Shared // hidden parameters may be of them
	}
	return nil
}

// At puts a position on an error that has none.
func At(err error, n ast.Node) error {
	if e := pgerror.As(err); e != nil && n != nil {
		e.At(n.Position())
	}
	return err
}
