package bind

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/plans/optimize"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/plans/validate"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Config holds the catalog, session state and callbacks that a statement is bound against.
type Config struct {
	resolve.Environment
	// CreationSchema is the schema for new objects with unqualified names, or 0 if there is none.
	CreationSchema object.OID
	// User is the current user and SessionUser is the session user.
	User, SessionUser string
	// PlacementPolicies validates table placements. It is required for CREATE TABLE, ALTER TABLE and
	// CREATE/ALTER/DROP PLACEMENT POLICY.
	PlacementPolicies PlacementPolicies
	// DefaultPlacement is the placement policy of a new table that names none: catalog.AutoPolicy, which is the default,
	// or catalog.HashPolicy.
	DefaultPlacement string
	// SchemaPlacement is the value of catalog.SchemaPlacementSetting.
	SchemaPlacement string
	// Params holds the parameter types that the client declared. Entries that are the zero Type or datum.Unknown
	// are inferred. The list may be longer or shorter than the statement needs.
	Params []datum.Type
	// Routine is set if the statement is part of a routine. The routine's variables then replace Params.
	Routine *RoutineScope
	// NoParams rejects parameter references. It is set for the simple query protocol, which cannot supply values.
	NoParams bool
	// Format holds the settings used to parse literals. If it is nil, UTC and PostgreSQL's defaults apply.
	Format *datum.Format
	// Session evaluates session-dependent defaults, such as now(), for the existing rows when a column is added. If
	// it is nil, adding such a column fails with SQLSTATE 0A000.
	Session *sqlfn.Session
	// Reserve reserves memory for values that are computed during binding. See expr.Env.Reserve.
	Reserve func(bytes int64) error
	// ReservePlanMemory reserves planning memory beyond the estimate based on the statement text. If it is nil,
	// there is no limit.
	ReservePlanMemory func(bytes int64) error
	// TimeSlices makes long computations share the CPU with other statements. See expr.Env.TimeSlices.
	TimeSlices *timeslice.Scheduler
	// InitialDatabase is the name of the database that the cluster started with. DDL needs it to recognize
	// references to that database when the session is connected to another one.
	InitialDatabase string
	// Cursor is true if the query belongs to a DECLARE CURSOR statement.
	Cursor bool
	// NoRowSecurity makes the statement fail if row-level security would filter its rows (row_security = off).
	NoRowSecurity bool
	// Tenant says whether the statement sees and writes only the rows of one tenant.
	Tenant plan.TenantScope
	// Replica is true under session_replication_role = replica, which changes the triggers that fire.
	Replica bool
	// ForwardReferences lets the option placement.follow name a foreign key that does not exist yet. It is set by
	// check_function_bodies = off, which pg_dump uses.
	ForwardReferences bool
	// Rows returns a table's estimated row count, which is used for join planning. If Rows is nil, no counts are
	// known.
	Rows func(*catalog.Table) (rows int64, known bool)
	// Statistics, Peek, Values and Rules are passed on to core.Planner.
	Statistics func(*catalog.Table) *statistics.Table
	Peek       func(*expr.Param) (datum.Datum, bool)
	Values     []datum.Datum
	Rules      rule.Set
	// StatisticsVersion identifies the statistics in use. It is recorded in the plans that depend on them.
	StatisticsVersion uint64
	// Parse parses SQL text stored in the catalog: view queries, and row security policy conditions that contain
	// subqueries.
	Parse func(ctx context.Context, text string) (ast.Statement, error)
	// CheckRoutine validates the body of a new routine against the given catalog. It is nil if check_function_bodies
	// is off.
	CheckRoutine func(ctx context.Context, snap *catalog.Snapshot, d *catalog.Definition) error
	// ParseSetting validates a SET clause that is stored as a default for future sessions. It returns the
	// parameter's name and its value, if there is one.
	ParseSetting func(*ast.Set) (name, value string, err error)
}

// Resolver extends the lookup of names in the catalog with those that depend on expressions or on a routine's variables.
type Resolver struct {
	resolve.Resolver
	Config   *Config
	Recorded map[*resolve.StoredNames]*Bindings // see Binder.Record
}

// Changes binds the statements that change rows, which WITH can contain. Package dml implements it.
type Changes interface {
	// Change binds an INSERT, UPDATE or DELETE.
	Change(ast.Statement) (*plan.Plan, error)
	// Finish adds to p what it needs for all of its changes together.
	Finish(p *plan.Plan)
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
	// Fallback checks that the named policy is valid as t's fallback, which places rows when t's own placement
	// policy fails. A fallback must be a built-in policy that places t's rows statically. t.Placement must be
	// complete.
	Fallback(t *catalog.Table, policy string) error
}

// Finish optimizes and completes p after the whole statement is bound. err is the error from binding, if any.
func (b *Binder) Finish(p *plan.Plan, err error) (*plan.Plan, error) {
	if err == nil {
		err = b.Complete(p)
	}
	if err == nil && rule.TestBuild() {
		err = validate.Plan(b.Context, p)
	}
	b.Exprs.RowTypes.release()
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

// Binder binds one statement. Its fields are specialized binders and helpers, each with its own state. Binder wires
// them together and dispatches the statement to them. Some of them are exported for use by package define.
type Binder struct {
	Context context.Context // the context passed to New or Statement
	Config  Config

	Budget     resolve.Budget
	Privileges resolve.Privileges
	Names      Resolver
	Exprs      ExprBinder

	Columns    ColumnBinder
	Subqueries SubqueryBinder
	Queries    QueryBinder
	CTEs       CTEBinder
	Views      ViewBinder
	Security   RowSecurityBinder
	Builder    optimize.Builder
}

// New returns a Binder for one statement. Use it to resolve names and bind expressions, then call Finish to
// complete the plan. Binders share no state, so a statement may be bound while another one is being bound or
// executed.
func New(ctx context.Context, c Config) *Binder {
	b := &Binder{Context: ctx, Config: c}
	config, budget, privileges, names, exprs := &b.Config, &b.Budget, &b.Privileges, &b.Names, &b.Exprs
	columns, subqueries, queries, ctes, views := &b.Columns, &b.Subqueries, &b.Queries, &b.CTEs, &b.Views
	security, builder, optimizer, folder := &b.Security, &b.Builder, &b.Builder.Planner, &b.Builder.Folder

	*budget = resolve.NewBudget(ctx, c.Reserve, c.ReservePlanMemory)
	*privileges = resolve.NewPrivileges(&config.Environment)
	*names = Resolver{Resolver: resolve.NewResolver(&config.Environment, budget, privileges), Config: config}
	*exprs = ExprBinder{Ctx: ctx, Config: config, Budget: budget, Names: names, Columns: columns, Subqueries: subqueries,
		ctes: ctes, optimizer: optimizer, params: c.paramTypes(), RowTypes: rowTypeRegistry{names: names},
		collations: collationBinder{config: config, rowTypes: &exprs.RowTypes}}
	*columns = ColumnBinder{ctx: ctx, budget: budget, names: names, privileges: privileges, optimizer: optimizer,
		Positions: make(map[*expr.Column]int)}
	*subqueries = SubqueryBinder{ctx: ctx, Exprs: exprs, queries: queries, Optimizer: optimizer}
	*queries = QueryBinder{ctx: ctx, config: config, budget: budget, names: names, privileges: privileges, exprs: exprs,
		columns: columns, ctes: ctes, views: views, security: security, optimizer: optimizer}
	*ctes = CTEBinder{budget: budget, names: names, queries: queries, optimizer: optimizer}
	*views = ViewBinder{ctx: ctx, config: config, budget: budget, names: names, privileges: privileges, exprs: exprs,
		queries: queries, ctes: ctes, security: security}
	*security = RowSecurityBinder{config: config, budget: budget, names: names, privileges: privileges, exprs: exprs,
		views: views, folder: folder}
	*builder = optimize.Builder{Context: ctx, Budget: budget, Folder: expr.ConstantFolder{Interrupt: ctx}}
	*optimizer = core.Planner{Folder: folder, Rows: c.Rows, Statistics: security.statistics, Peek: c.Peek, Values: c.Values,
		Rules: c.Rules, Grow: budget.ReserveNodes, UsesFollowedKeys: true}

	if c.Session != nil {
		optimizer.Now = c.Session.Clock
	}
	if c.Format != nil {
		exprs.format = *c.Format
	}
	if c.Catalog != nil && c.Catalog.HasRenamedValues() {
		exprs.format.Labels = c.Catalog
	}
	exprs.format.Meter, exprs.format.Reserve = budget, budget.ReserveConstant
	config.Format, exprs.Literals = &exprs.format, expr.NewLiteralParser(&exprs.format)
	return b
}

// Env returns the environment for evaluating expressions during binding. It applies the statement's deadline and
// memory limit.
func (b *Binder) Env() *expr.Env {
	c := &b.Config
	return &expr.Env{Env: sqlfn.Env{Format: c.Format, Session: c.Session, Interrupt: b.Context, Reserve: c.Reserve, TimeSlices: c.TimeSlices}}
}

// Complete fixes the parameter types, builds the plan's stages and records its dependencies.
func (b *Binder) Complete(p *plan.Plan) error {
	params := b.Exprs.params
	if p.Variables = b.Exprs.variables; p.Variables != nil {
		params = b.Exprs.paramsOfVariables()
	}
	if err := params.Finish(); err != nil {
		return err
	}
	if err := b.Queries.expandSubtables(p); err != nil {
		return err
	}
	if err := b.Queries.checkPopulated(); err != nil {
		return err
	}
	b.Builder.Catalog, b.Builder.ComparesSortKeys = b.Config.Catalog, b.Exprs.collations.madeKeys
	if err := b.Builder.Build(p, len(params.Types())); err != nil {
		return err
	}
	p.ConstantBytes += b.Budget.ConstantBytes
	p.ExpansionBytes = b.Budget.ExtraBytes / 2 // about half is garbage once planning ends
	for i := range p.Columns {
		c := &p.Columns[i]
		c.Attribute = uint16(b.Config.Catalog.AttributeNumber(object.OID(c.Table), int(c.Position)))
	}
	p.Params, p.ParamContextTypes, p.ParamInputTypes = params.Types(), params.TypesWithModifiers(), params.Inputs()
	if e, ok := p.Root.(*plan.Explain); ok {
		e.Plan.Params = p.Params
	}
	if b.Builder.Planner.UsesStatistics {
		p.StatsVersion = b.Config.StatisticsVersion
	}
	p.Assumptions = b.Builder.Planner.Assumptions
	p.NeedsValues = b.Builder.Planner.NeedsValues
	b.Names.AddDependencies(p)
	b.Security.addDependencies(p)
	p.FixesTenantFor = b.Exprs.SettingCalls.guardedTable(p.Tables)
	if b.CTEs.Changes != nil {
		b.CTEs.Changes.Finish(p)
	}
	p.RequiredPrivileges, p.CallsVolatile = b.Privileges.Required, b.Exprs.CallsVolatile
	p.ReadsXmin = b.Columns.system.readsXmin
	p.ExecutedPlan().ReadsXmin = p.ReadsXmin
	switch executed := p.ExecutedPlan(); executed.Root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows, *plan.Truncate:
		executed.Routines |= b.Exprs.Routines
		p.Routines = executed.Routines
	}
	p.Cacheable = p.Cacheable && !b.Exprs.Literals.DependsOnTimeOrCatalog() && !b.Builder.Planner.SuitsOnlyPeekedValues &&
		(b.Exprs.Inliner == nil || !b.Exprs.Inliner.uncacheable)
	return nil
}
