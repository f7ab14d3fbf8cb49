package planner

import (
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/define"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
	"github.com/ssmr/ssmr/planner/statistics"
)

// statementPlanner finds or builds the plans of a session's statements. The plans are cached in the Backend.
type statementPlanner struct {
	backend    *Backend
	conn       *connection
	frame      *statementFrame
	tx         *transaction
	catalog    *catalogView
	identity   *identity
	names      *nameResolver
	settings   *sessionSettings
	statements *statementSet
	portals    *portalSet
	temporary  *temporaryObjects
	functions  *sqlfn.Session

	checkRoutine func(context.Context, *catalog.Snapshot, *catalog.Definition) error // see bind.Config.CheckRoutine

	input datum.Format // storage for the result of inputFormat
}

// planSettings returns the settings that a plan depends on. The search path is the one that nameResolver.snapshot
// computed last.
func (pl *statementPlanner) planSettings() plancache.Settings {
	key := pl.settings.derived.plan
	key.Path = pl.names.path.key
	return key
}

// analyze parses and plans a statement, or finds its cached plan, and determines its parameter types and result
// columns.
func (pl *statementPlanner) analyze(ctx context.Context, st *statement) error {
	// Use the same snapshot for the cache lookup and for st.snap. If st.snap were newer than the snapshot that the
	// plan was checked against, an outdated plan could pass as valid and the statement would restart endlessly.
	snap := pl.names.snapshot()
	st.settings = pl.planSettings()
	if p := pl.cachedPlan(st, snap); p != nil {
		pl.tx.queried = true // name resolution counts as a query
		st.setDescription(p)
		st.plan, st.snap = p, snap
		return nil
	}
	if pl.useSharedPlan(st, snap) {
		pl.tx.queried = true
		return nil
	}
	began := pl.backend.deps.Clock.Now()
	tree, err := st.tree, error(nil)
	if tree == nil {
		if tree, err = dialect.Parse(ctx, st.text); err != nil {
			return err
		}
	}
	pl.learnFingerprint(st, tree)
	err = pl.analyzeTree(ctx, st, tree)
	st.planningTime = pl.backend.deps.Clock.Now().Sub(began)
	if err == nil {
		pl.cacheSharedPlan(ctx, st)
	}
	return err
}

func (pl *statementPlanner) analyzeTree(ctx context.Context, st *statement, tree ast.Statement) error {
	st.tree = tree
	if tree == nil {
		return nil
	}
	st.settings = pl.planSettings()
	class := ast.ClassOf(tree)
	if st.deferred = !class.BindsEarly; st.deferred {
		if u, ok := tree.(*ast.Unsupported); ok && !(pl.tx.aborted() && class.EndsAbort) {
			return pgerror.NotSupported("%s", u.What).At(u.Position())
		}
		if _, query := tree.(*ast.DeclareCursor); query {
			pl.tx.queried = true
		}
		st.description.Params = []datum.Type{}
		st.description.Columns = pl.utilityColumns(tree)
		return nil
	}
	pl.tx.queried = true // name resolution counts as a query
	p, err := pl.bind(ctx, st)
	if err != nil {
		return err
	}
	st.setDescription(p)
	st.plan = p
	return nil
}

func (pl *statementPlanner) planKeyOf(st *statement) plancache.Key {
	return plancache.Key{Text: st.text, Params: plancache.ParamsKey(st.declared), Settings: st.settings, Cursor: st.cursor}
}

// cachedPlan returns the node's cached plan for a statement, or nil if there is none that is valid for the catalog
// snapshot.
func (pl *statementPlanner) cachedPlan(st *statement, snap *catalog.Snapshot) *plan.Plan {
	if st.scope != nil { // the same text means something else outside the routine
		return nil
	}
	return pl.lookUpPlan(pl.planKeyOf(st), snap)
}

// lookUpPlan looks up a plan in the cache. If the plan's tables use row-level security, the plan must have been
// built for a role with the same row security policies as the current role.
func (pl *statementPlanner) lookUpPlan(key plancache.Key, snap *catalog.Snapshot) *plan.Plan {
	p := pl.backend.plans.Get(key, snap)
	if p == nil || pl.canReusePlan(p) {
		return p
	}
	key.Security = pl.identity.actor().SecurityKey(p.RowSecurityTables)
	if p = pl.backend.plans.Get(key, snap); p == nil || !pl.canReusePlan(p) {
		return nil
	}
	return p
}

// canReusePlan reports whether planning for this session would produce the same plan. That requires that the same
// row security policies apply and that no newer statistics are available for join planning.
func (pl *statementPlanner) canReusePlan(p *plan.Plan) bool {
	if p.StatsVersion != 0 && p.StatsVersion != pl.backend.deps.Executor.Statistics().Version() {
		return false
	}
	return len(p.RowSecurityTables) == 0 || p.SecurityKey == pl.identity.actor().SecurityKey(p.RowSecurityTables) &&
		!(pl.settings.derived.noRowSecurity && strings.Contains(p.SecurityKey, catalog.KeySecured))
}

// bind plans a statement against the node's catalog. If that fails and the oracle has a newer catalog, it tries once
// more. If a schema change is in progress, it waits and binds again, within the same limits as a restart.
func (pl *statementPlanner) bind(ctx context.Context, st *statement) (*plan.Plan, error) {
	if st.tree == nil {
		tree, err := dialect.Parse(ctx, st.text)
		if err != nil {
			return nil, err
		}
		st.tree = tree
	}
	if _, locks := st.tree.(*ast.LockTable); locks && pl.tx.state != noBlock && pl.tx.outsideBlock() {
		return nil, errOnlyInTransaction("LOCK TABLE")
	}
	if err := pl.temporary.prepare(ctx, ast.ClassOf(st.tree)); err != nil {
		return nil, err
	}
	var firstWait time.Time
	for attempt := 0; ; attempt++ {
		snap := pl.names.snapshot()
		st.settings = pl.planSettings()
		p, err := pl.bindTo(ctx, st, snap)
		if err == nil {
			if p.FencedTable() != nil {
				if now := pl.backend.deps.Clock.Now(); firstWait.IsZero() {
					firstWait = now
				} else if attempt > maxRestarts && now.Sub(firstWait) > restartTime {
					return nil, errRepeatedSchemaChanges()
				}
				if err := pl.waitForSchemaChange(ctx, p, snap); err != nil {
					return nil, err
				}
				continue
			}
			if st.text != "" && !st.deferred && !st.sharesPlan() {
				p.Normalized = st.normalized(ctx)
				pl.backend.plans.Put(pl.planKeyOf(st), p)
			}
			st.snap = snap
			return p, nil
		}
		if attempt > 0 || ctx.Err() != nil {
			return nil, err
		}
		if !dependsOnCatalog(err) { // a stale catalog is unlikely to be the cause, so an outage must not hide the error
			pl.backend.deps.Catalog.TryRefresh(ctx)
		} else if err := pl.catalog.refresh(ctx); err != nil {
			return nil, err
		}
		if pl.catalog.current() == snap {
			return nil, err
		}
	}
}

func (pl *statementPlanner) bindTo(ctx context.Context, st *statement, snap *catalog.Snapshot) (*plan.Plan, error) {
	for _, t := range st.declared {
		if t.IsUserDefined() && !t.IsCIText() && snap.Type(t) == nil {
			return nil, pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", t.OID)
		}
	}
	pl.frame.planGrowthMemory.Release()
	p, err := define.Statement(ctx, st.tree, pl.bindConfig(ctx, st, snap))
	if err == nil {
		p.Subject = ast.ClassOf(st.tree).Subject
	}
	return p, err
}

// bindConfig returns the configuration that binds a statement with the session's role, search path and settings.
func (pl *statementPlanner) bindConfig(ctx context.Context, st *statement, snap *catalog.Snapshot) bind.Config {
	b, derived := pl.backend, &pl.settings.derived
	checkRoutine := pl.checkRoutine
	if derived.noBodyChecks {
		checkRoutine = nil
	}
	return bind.Config{
		Routine: st.scope, CheckRoutine: checkRoutine,
		Catalog: snap, PlacementPolicies: b.deps.Policies, Params: st.declared, Peek: st.peek, Values: st.values, Cursor: st.cursor,
		DefaultPlacement: b.cfg.DefaultPlacement, SchemaPlacement: derived.schemaPlacement,
		Database: pl.conn.Database, InitialDatabase: b.firstDatabase(),
		User: pl.identity.acting.name, SessionUser: pl.identity.owner.name, Role: pl.identity.role(),
		SearchPath: pl.names.path.schemas, CreationSchema: pl.names.path.target, TempSchema: pl.names.tempSchema,
		Format: derived.format, Disabled: derived.plan.Disabled, Replica: derived.plan.Replica, NoRowSecurity: derived.noRowSecurity, ForwardReferences: derived.noBodyChecks,
		Parse: dialect.Parse, ParseSetting: pl.settings.parseStored, Session: pl.functions,
		Notice: derived.execution.Notice, Reserve: pl.frame.reserve, TimeSlices: b.cfg.TimeSlices,
		ReservePlanMemory: func(bytes int64) error { return pl.frame.planGrowthMemory.Add(ctx, bytes) },
		Rows:              func(t *catalog.Table) (int64, bool) { return b.tableRows(ctx, t) },
		Statistics:        func(t *catalog.Table) *statistics.Table { return b.statistics(ctx, t) },
		StatisticsVersion: b.deps.Executor.Statistics().Version(),
	}
}

// dependsOnCatalog reports whether the error is typical of a stale catalog.
func dependsOnCatalog(err error) bool {
	e := pgerror.As(err)
	if e == nil {
		return false
	}
	switch e.Code {
	case pgerror.UndefinedTable, pgerror.UndefinedColumn, pgerror.DuplicateTable, pgerror.DuplicateColumn,
		pgerror.InvalidSchemaName, pgerror.DependentObjectsStillExist, pgerror.UndefinedObject, pgerror.DatatypeMismatch, pgerror.UndefinedFunction, pgerror.InvalidColumnReference:
		return true
	}
	return false
}

// waitForSchemaChange waits while a table of the plan is fenced by a schema change, because no statement may start
// with a fenced descriptor. This is a wait for a lock: it ends with the schema change, a deadlock, lock_timeout or
// the end of ctx.
func (pl *statementPlanner) waitForSchemaChange(ctx context.Context, p *plan.Plan, snap *catalog.Snapshot) error {
	defer waits.Begin(ctx, waits.TableLock).End()
	ctx, stop := pl.settings.withLockTimeout(ctx)
	defer stop()
	if err := pl.backend.deps.Executor.Transactions().Locks.AwaitFenceHolder(ctx, pl.tx.txn.Tables(), p); err != nil {
		return err
	}
	var delay backoff.Exponential
	for n := 1; ; n++ {
		if err := pl.catalog.refresh(ctx); err != nil {
			return err
		}
		if n%8 == 0 { // check for deadlock after 0.1 s, then about once per second
			if err := pl.tx.txn.Tables().Await(ctx, p.FencedTable().Holder); err != nil {
				return err
			}
		}
		if now := pl.catalog.current(); now != snap && !plancache.IsValid(p, now) {
			return nil
		}
		if err := interrupt.Sleep(ctx, delay.Next(time.Millisecond, maxRetryDelay)); err != nil {
			return err
		}
	}
}

// planFor returns a currently valid plan for a prepared statement, and replans the statement if necessary.
func (pl *statementPlanner) planFor(ctx context.Context, st *statement) (*plan.Plan, error) {
	snap := pl.names.snapshot()
	if st.plan != nil && st.plan.Cacheable && st.settings == pl.planSettings() && pl.canReusePlan(st.plan) {
		if st.snap == snap {
			return st.plan, nil
		}
		if plancache.IsValid(st.plan, snap) {
			st.snap = snap
			return st.plan, nil
		}
	}
	st.settings, st.literals = pl.planSettings(), nil
	p := pl.cachedPlan(st, snap)
	if p == nil {
		var err error
		if p, err = pl.bind(ctx, st); err != nil {
			return nil, shiftErrorPosition(err, st.offset)
		}
	} else {
		st.snap = snap
	}
	if !st.deferred && !st.simple && !sameResult(st.description.Columns, p.Columns) {
		return nil, errResultChanged()
	}
	if err := pl.statements.adjustPlanMemory(ctx, st, p); err != nil {
		return nil, err
	}
	st.plan = p
	return p, nil
}

// preparse parses a statement unless a plan for it is cached. It does not plan the statement, because the preceding
// statements may affect the plan.
func (pl *statementPlanner) preparse(ctx context.Context, st *statement) (err error) {
	snap := pl.names.snapshot()
	st.settings = pl.planSettings()
	if pl.cachedPlan(st, snap) == nil && pl.sharedPlan(st, snap) == nil {
		st.tree, err = dialect.Parse(ctx, st.text)
	}
	return err
}

// rejectParams returns the error for a parameter in a simple query, which cannot supply parameter values.
func (pl *statementPlanner) rejectParams(ctx context.Context, st *statement) error {
	tree, err := dialect.Parse(ctx, st.text)
	if err != nil {
		return err
	}
	config := pl.bindConfig(ctx, &statement{}, pl.names.snapshot())
	config.NoParams, config.Notice = true, nil // the first binding has sent the notices
	if _, err = define.Statement(ctx, tree, config); err != nil {
		return err
	}
	return pgerror.New(pgerror.UndefinedParameter, "there is no parameter $%d", len(st.description.Params))
}
