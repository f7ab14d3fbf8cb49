package planning

import (
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/plans/rule"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/sessionobj"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// Node holds the caches, services and configuration that all planners of a node share.
type Node struct {
	Plans      *plancache.Cache
	Sizes      *TableSizes
	Executor   *execute.Executor
	Policies   bind.PlacementPolicies
	Clock      execute.Clock
	TimeSlices *timeslice.Scheduler

	DefaultPlacement string // see bind.Config
	InitialDatabase  string // see bind.Config
}

// Planner finds or builds the plans of a session's statements.
type Planner struct {
	Node
	Conn       *sessionenv.Connection
	Frame      *sessionenv.Frame
	Tx         *txnblock.Block
	Catalog    *sessionenv.Catalog
	Identity   *sessionenv.Identity
	Names      *sessionenv.Names
	Settings   *sessionenv.Settings
	Statements *prepared.Set
	Temporary  *sessionobj.Temporary
	Functions  *sqlfn.Session

	CheckRoutine   func(context.Context, *catalog.Snapshot, *catalog.Definition) error // see bind.Config.CheckRoutine
	UtilityColumns func(ast.Statement) []session.Column                                // describes a statement that has no plan

	input datum.Format // storage for the result of inputFormat
}

// PlanSettings returns the settings that a plan depends on. The search path is the one that sessionenv.Names.Snapshot
// computed last.
func (pl *Planner) PlanSettings() plancache.Settings {
	key := pl.Settings.Derived.Plan
	key.Path = pl.Names.Path.Key
	return key
}

// Analyze parses and plans a statement, or finds its cached plan, and determines its parameter types and result
// columns.
func (pl *Planner) Analyze(ctx context.Context, st *prepared.Statement) error {
	// Use the same snapshot for the cache lookup and for st.snap. If st.snap were newer than the snapshot that the
	// plan was checked against, an outdated plan could pass as valid and the statement would restart endlessly.
	snap := pl.Names.Snapshot()
	st.Settings = pl.PlanSettings()
	if p := pl.cachedPlan(st, snap); p != nil {
		pl.Tx.Queried = true // name resolution counts as a query
		st.SetDescription(p)
		st.Plan, st.Snap = p, snap
		return nil
	}
	if pl.UseSharedPlan(st, snap) {
		pl.Tx.Queried = true
		return nil
	}
	began := pl.Clock.Now()
	tree, err := st.Tree, error(nil)
	if tree == nil {
		if tree, err = dialect.Parse(ctx, st.Text); err != nil {
			return err
		}
	}
	pl.LearnFingerprint(st, tree)
	err = pl.AnalyzeTree(ctx, st, tree)
	st.PlanningTime = pl.Clock.Now().Sub(began)
	if err == nil {
		pl.CacheSharedPlan(ctx, st)
	}
	return err
}

// AnalyzeTree is like Analyze for a parsed statement. It does not look for a cached plan.
func (pl *Planner) AnalyzeTree(ctx context.Context, st *prepared.Statement, tree ast.Statement) error {
	st.Tree = tree
	if tree == nil {
		return nil
	}
	st.Settings = pl.PlanSettings()
	class := ast.ClassOf(tree)
	st.Deferred = !class.BindsEarly
	if st.Deferred {
		if u, ok := tree.(*ast.Unsupported); ok && !(pl.Tx.Aborted() && class.EndsAbort) {
			return pgerror.NotSupported("%s", u.What).At(u.Position())
		}
		if _, query := tree.(*ast.DeclareCursor); query {
			pl.Tx.Queried = true
		}
		st.Description.Params = []datum.Type{}
		st.Description.Columns = pl.UtilityColumns(tree)
		return nil
	}
	pl.Tx.Queried = true // name resolution counts as a query
	p, err := pl.bind(ctx, st)
	if err != nil {
		return err
	}
	st.SetDescription(p)
	st.Plan = p
	return nil
}

func (pl *Planner) planKeyOf(st *prepared.Statement) plancache.Key {
	return plancache.Key{Text: st.Text, Params: plancache.ParamsKey(st.Declared), Settings: st.Settings, Cursor: st.Cursor}
}

// cachedPlan returns the node's cached plan for a statement, or nil if there is none that is valid for the catalog
// snapshot.
func (pl *Planner) cachedPlan(st *prepared.Statement, snap *catalog.Snapshot) *plan.Plan {
	if st.Scope != nil { // the same text means something else outside the routine
		return nil
	}
	return pl.lookUpPlan(pl.planKeyOf(st), snap)
}

// lookUpPlan looks up a plan in the cache. If the plan's tables use row-level security, the plan must have been
// built for a role with the same row security policies as the current role.
func (pl *Planner) lookUpPlan(key plancache.Key, snap *catalog.Snapshot) *plan.Plan {
	p := pl.Plans.Get(key, snap)
	if p == nil || pl.canReusePlan(p) {
		return p
	}
	key.Security = pl.Identity.Actor().SecurityKey(p.RowSecurityTables)
	p = pl.Plans.Get(key, snap)
	if p == nil || !pl.canReusePlan(p) {
		return nil
	}
	return p
}

// canReusePlan reports whether planning for this session would produce the same plan. That requires that the same
// row security policies apply and that its tables have no newer statistics.
func (pl *Planner) canReusePlan(p *plan.Plan) bool {
	if !pl.Settings.Derived.Plan.Rules.Apply(rule.CachePlan) {
		return false
	}
	if p.StatsVersion != 0 && pl.Executor.Statistics().ChangedSince(p.StatsVersion, p.Tables...) {
		return false
	}
	return len(p.RowSecurityTables) == 0 || p.SecurityKey == pl.Identity.Actor().SecurityKey(p.RowSecurityTables) &&
		!(pl.Settings.Derived.NoRowSecurity && strings.Contains(p.SecurityKey, catalog.KeySecured))
}

// bind plans a statement against the node's catalog. If that fails and the oracle has a newer catalog, it tries once
// more. If a schema change is in progress, it waits as for a lock, and binds again.
func (pl *Planner) bind(ctx context.Context, st *prepared.Statement) (*plan.Plan, error) {
	if st.Tree == nil {
		tree, err := dialect.Parse(ctx, st.Text)
		if err != nil {
			return nil, err
		}
		st.Tree = tree
	}
	if _, locks := st.Tree.(*ast.LockTable); locks && pl.Tx.State != txnblock.NoBlock && pl.Tx.OutsideBlock() {
		return nil, txnblock.ErrOnlyInTransaction("LOCK TABLE")
	}
	if err := pl.Temporary.Prepare(ctx, ast.ClassOf(st.Tree)); err != nil {
		return nil, err
	}
	for attempt := 0; ; attempt++ {
		snap := pl.Names.Snapshot()
		st.Settings = pl.PlanSettings()
		p, err := pl.BindTo(ctx, st, snap)
		if err == nil {
			if p.FencedTable() != nil {
				if err := pl.waitForSchemaChange(ctx, p, snap); err != nil {
					return nil, err
				}
				continue
			}
			if st.Text != "" && !st.Deferred && !st.SharesPlan() {
				p.Normalized = st.Normalized(ctx)
				pl.Plans.Put(pl.planKeyOf(st), p)
			}
			st.Snap = snap
			return p, nil
		}
		if attempt > 0 || ctx.Err() != nil {
			return nil, err
		}
		if !sessionenv.DependsOnCatalog(err) { // a stale catalog is unlikely to be the cause, so an outage must not hide the error
			pl.Catalog.Node.TryRefresh(ctx)
		} else if err := pl.Catalog.Refresh(ctx); err != nil {
			return nil, err
		}
		if pl.Catalog.Current() == snap {
			return nil, err
		}
	}
}

// BindTo plans a parsed statement against snap. It neither uses the plan cache nor retries.
func (pl *Planner) BindTo(ctx context.Context, st *prepared.Statement, snap *catalog.Snapshot) (*plan.Plan, error) {
	for _, t := range st.Declared {
		if t.IsUserDefined() && t.Extension() == "" && snap.Type(t) == nil {
			return nil, pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", t.OID)
		}
	}
	pl.Frame.PlanGrowthMemory.Release()
	p, err := define.Statement(ctx, st.Tree, pl.BindConfig(ctx, st, snap))
	if err == nil {
		p.Subject = ast.ClassOf(st.Tree).Subject
	}
	return p, err
}

// BindConfig returns the configuration that binds a statement with the session's role, search path and settings.
func (pl *Planner) BindConfig(ctx context.Context, st *prepared.Statement, snap *catalog.Snapshot) bind.Config {
	derived := &pl.Settings.Derived
	checkRoutine := pl.CheckRoutine
	if derived.NoBodyChecks {
		checkRoutine = nil
	}
	return bind.Config{
		Environment: resolve.Environment{
			Catalog: snap, Database: pl.Conn.Database, SearchPath: pl.Names.Path.Schemas, TempSchema: pl.Names.TempSchema,
			Role: pl.Identity.Role(), Notice: derived.Execution.Notice,
		},
		Routine: st.Scope, CheckRoutine: checkRoutine,
		PlacementPolicies: pl.Policies, Params: st.Declared, Peek: st.Peek, Values: st.Values, Cursor: st.Cursor,
		DefaultPlacement: pl.DefaultPlacement, SchemaPlacement: derived.SchemaPlacement,
		InitialDatabase: pl.InitialDatabase,
		User:            pl.Identity.CurrentUser(), SessionUser: pl.Identity.SessionUser(),
		CreationSchema: pl.Names.Path.Target,
		Format:         derived.Format, Rules: derived.Plan.Rules, Replica: derived.Plan.Replica, NoRowSecurity: derived.NoRowSecurity, ForwardReferences: derived.NoBodyChecks,
		Tenant: derived.Plan.Tenant, Parse: dialect.Parse, ParseSetting: pl.Settings.ParseStored, Session: pl.Functions,
		Reserve: pl.Frame.Reserve, TimeSlices: pl.TimeSlices,
		ReservePlanMemory: func(bytes int64) error { return pl.Frame.PlanGrowthMemory.Add(ctx, bytes) },
		Rows:              func(t *catalog.Table) (int64, bool) { return pl.Sizes.Rows(ctx, t) },
		Statistics:        func(t *catalog.Table) *statistics.Table { return pl.Sizes.statistics(ctx, t) },
		StatisticsVersion: pl.Executor.Statistics().Version(),
	}
}

// waitForSchemaChange waits while a table of the plan is fenced by a schema change, because no statement may start
// with a fenced descriptor. This is a wait for a lock: it ends with the schema change, a deadlock, lock_timeout or
// the end of ctx.
func (pl *Planner) waitForSchemaChange(ctx context.Context, p *plan.Plan, snap *catalog.Snapshot) error {
	defer waits.Begin(ctx, waits.TableLock).End()
	ctx, stop := pl.Settings.WithLockTimeout(ctx)
	defer stop()
	if err := pl.Executor.Transactions().Locks.AwaitFenceHolder(ctx, pl.Tx.Txn.Tables(), p); err != nil {
		return err
	}
	var delay backoff.Exponential
	for n := 1; ; n++ {
		if err := pl.Catalog.Refresh(ctx); err != nil {
			return err
		}
		if n%8 == 0 { // check for deadlock after 0.1 s, then about once per second
			if err := pl.Tx.Txn.Tables().Await(ctx, p.FencedTable().Holder); err != nil {
				return err
			}
		}
		if now := pl.Catalog.Current(); now != snap && !plancache.IsValid(p, now) {
			return nil
		}
		if err := interrupt.Sleep(ctx, delay.Next(time.Millisecond, txnblock.MaxRetryDelay)); err != nil {
			return err
		}
	}
}

// PlanFor returns a currently valid plan for a prepared statement, and replans the statement if necessary.
func (pl *Planner) PlanFor(ctx context.Context, st *prepared.Statement) (*plan.Plan, error) {
	snap := pl.Names.Snapshot()
	if st.Plan != nil && st.Plan.Cacheable && st.Settings == pl.PlanSettings() && pl.canReusePlan(st.Plan) {
		if st.Snap == snap {
			return st.Plan, nil
		}
		if plancache.IsValid(st.Plan, snap) {
			st.Snap = snap
			return st.Plan, nil
		}
	}
	st.Settings = pl.PlanSettings()
	st.Literals = nil
	p := pl.cachedPlan(st, snap)
	if p == nil {
		var err error
		if p, err = pl.bind(ctx, st); err != nil {
			return nil, prepared.ShiftErrorPosition(err, st.Offset)
		}
	} else {
		st.Snap = snap
	}
	if !st.Deferred && !st.Simple && !prepared.SameResult(st.Description.Columns, p.Columns) {
		return nil, prepared.ErrResultChanged()
	}
	if err := pl.Statements.AdjustPlanMemory(ctx, st, p); err != nil {
		return nil, err
	}
	st.Plan = p
	return p, nil
}

// Preparse parses a statement unless a plan for it is cached. It does not plan the statement, because the preceding
// statements may affect the plan.
func (pl *Planner) Preparse(ctx context.Context, st *prepared.Statement) (err error) {
	snap := pl.Names.Snapshot()
	st.Settings = pl.PlanSettings()
	if pl.cachedPlan(st, snap) == nil && pl.SharedPlan(st, snap) == nil {
		st.Tree, err = dialect.Parse(ctx, st.Text)
	}
	return err
}

// RejectParams returns the error for a parameter in a simple query, which cannot supply parameter values.
func (pl *Planner) RejectParams(ctx context.Context, st *prepared.Statement) error {
	tree, err := dialect.Parse(ctx, st.Text)
	if err != nil {
		return err
	}
	config := pl.BindConfig(ctx, &prepared.Statement{}, pl.Names.Snapshot())
	config.NoParams, config.Notice = true, nil // the first binding has sent the notices
	if _, err = define.Statement(ctx, tree, config); err != nil {
		return err
	}
	return pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", len(st.Description.Params))
}

// DescribeCursorParameters gives a DECLARE the parameters of its query. It ignores other statements.
func (pl *Planner) DescribeCursorParameters(ctx context.Context, st *prepared.Statement) error {
	d, ok := st.Tree.(*ast.DeclareCursor)
	if !ok {
		return nil
	}
	query := &prepared.Statement{Text: d.Text, Declared: st.Declared, Cursor: true}
	err := pl.AnalyzeTree(ctx, query, d.Query)
	st.Declared = query.Declared
	st.Description.Params = query.Description.Params
	return err
}
