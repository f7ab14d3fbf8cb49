package planner

import (
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/define"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/plancache"
	"github.com/ssmr/ssmr/planner/statistics"
)

func (s *Session) planKeyOf(st *statement) plancache.Key {
	return plancache.Key{Text: st.text, Params: plancache.ParamsKey(st.declared), Settings: st.settings, Cursor: st.cursor}
}

// cachedPlan returns the node's cached plan for a statement, or nil if there is none that is valid for the catalog
// snapshot.
func (s *Session) cachedPlan(st *statement, snap *catalog.Snapshot) *plan.Plan {
	return s.lookUpPlan(s.planKeyOf(st), snap)
}

// lookUpPlan looks up a plan in the cache. If the plan's tables use row-level security, the plan must have been
// built for a role with the same row security policies as the current role.
func (s *Session) lookUpPlan(key plancache.Key, snap *catalog.Snapshot) *plan.Plan {
	p := s.backend.plans.Get(key, snap)
	if p == nil || s.canReusePlan(p) {
		return p
	}
	key.Security = s.actor().SecurityKey(p.RowSecurityTables)
	if p = s.backend.plans.Get(key, snap); p == nil || !s.canReusePlan(p) {
		return nil
	}
	return p
}

// canReusePlan reports whether planning for this session would produce the same plan. That requires that the same
// row security policies apply and that no newer statistics are available for join planning.
func (s *Session) canReusePlan(p *plan.Plan) bool {
	if p.StatsVersion != 0 && p.StatsVersion != s.backend.deps.Executor.Statistics().Version() {
		return false
	}
	return len(p.RowSecurityTables) == 0 || p.SecurityKey == s.actor().SecurityKey(p.RowSecurityTables) &&
		!(s.derived.noRowSecurity && strings.Contains(p.SecurityKey, catalog.KeySecured))
}

// bind plans a statement against the node's catalog. If it gets an error that a stale catalog could explain, it
// refreshes the catalog from the oracle and tries again.
func (s *Session) bind(ctx context.Context, st *statement) (*plan.Plan, error) {
	if st.tree == nil {
		tree, err := dialect.Parse(ctx, st.text)
		if err != nil {
			return nil, err
		}
		st.tree = tree
	}
	if _, locks := st.tree.(*ast.LockTable); locks && s.tx.block == implicitBlock {
		return nil, errOnlyInTransaction("LOCK TABLE")
	}
	if err := s.prepareTemporary(ctx, st.tree); err != nil {
		return nil, err
	}
	if needsLatestCatalog(st.tree) {
		if err := s.refreshCatalog(ctx); err != nil {
			return nil, err
		}
	}
	for refreshed := false; ; refreshed = true {
		snap := s.catalog()
		st.settings = s.derived.plan
		p, err := s.bindTo(ctx, st, snap)
		if err == nil {
			if err = s.waitForSchemaChange(ctx, p, snap); err != nil {
				return nil, err
			}
			if p != nil && usesFencedTable(p) { // the schema change has finished, so bind again
				continue
			}
			if st.text != "" && !st.deferred && !st.sharesPlan() {
				p.Normalized = st.normalized(ctx)
				s.backend.plans.Put(s.planKeyOf(st), p)
			}
			st.snap = snap
			return p, nil
		}
		if refreshed || !dependsOnCatalog(err) {
			return nil, err
		}
		if err := s.refreshCatalog(ctx); err != nil {
			return nil, err
		}
		if s.currentCatalog() == snap {
			return nil, err
		}
	}
}

// needsLatestCatalog reports whether a statement overwrites an entire catalog object in order to change part of it.
// The statement must be bound against the latest catalog, or it could lose a recent change from another node.
func needsLatestCatalog(tree ast.Statement) bool {
	switch tree.(type) {
	case *ast.CreatePlacementPolicy, *ast.AlterPlacementPolicy, *ast.DropPlacementPolicy, *ast.AlterPartition,
		*ast.CreateRole, *ast.AlterRole, *ast.AlterSettings, *ast.DropRole, *ast.GrantRole, *ast.Grant, *ast.AlterDefaults,
		*ast.CreateDatabase, *ast.AlterDatabase, *ast.DropDatabase, *ast.CreateSchema, *ast.DropSchema, *ast.AlterSchema, *ast.Comment, *ast.AlterType, *ast.AlterDomain, *ast.AlterSequence, *ast.ReassignOwned, *ast.DropOwned:
		return true
	}
	return false
}

func (s *Session) bindTo(ctx context.Context, st *statement, snap *catalog.Snapshot) (*plan.Plan, error) {
	for _, t := range st.declared {
		if t.IsUserDefined() && !t.IsCIText() && snap.Type(t) == nil {
			return nil, pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", t.OID)
		}
	}
	s.planGrowthMemory.Release()
	return define.Statement(ctx, st.tree, bind.Config{
		Catalog: snap, PlacementPolicies: s.backend.deps.Policies, Params: st.declared,
		Format: s.derived.format, Database: s.startup.Database, User: s.derived.acting.name, SessionUser: s.derived.owner.name, Role: s.role(),
		Parse: dialect.Parse, Session: &s.functions, InitialDatabase: s.backend.firstDatabase(),
		Rows:              func(t *catalog.Table) (int64, bool) { return s.backend.tableRows(ctx, t) },
		Statistics:        func(t *catalog.Table) *statistics.Table { return s.backend.statistics(ctx, t) },
		StatisticsVersion: s.backend.deps.Executor.Statistics().Version(), Peek: st.peek, Disabled: s.derived.plan.Disabled,
		NoRowSecurity: s.derived.noRowSecurity, ParseSetting: s.parseStoredSetting, Reserve: s.reserve, TimeSlices: s.backend.cfg.Turns, SearchPath: s.derived.path.schemas, CreationSchema: s.derived.path.target,
		ReservePlanMemory: func(bytes int64) error { return s.planGrowthMemory.Add(ctx, bytes) },
		Cursor:            st.cursor, TempSchema: s.temporary.schema, Notice: s.derived.settings.Notice,
	})
}

// dependsOnCatalog reports whether an error may be gone with a newer catalog.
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

// usesFencedTable reports whether a schema change is in progress on any table of the plan.
func usesFencedTable(p *plan.Plan) bool {
	for _, t := range p.Tables {
		if t.Fenced {
			return true
		}
	}
	return false
}

// exclusiveHolder returns the transaction that holds a table of the plan exclusively, or the zero ID if there is
// none.
func exclusiveHolder(p *plan.Plan) (id object.TransactionID) {
	for _, t := range p.Tables {
		if id = t.Holder; !id.IsZero() {
			break
		}
	}
	return id
}

// waitForSchemaChange waits while a table of the plan is fenced by a schema change, because no statement may start
// with a fenced descriptor. lock_timeout applies to the wait.
func (s *Session) waitForSchemaChange(ctx context.Context, p *plan.Plan, snap *catalog.Snapshot) error {
	if !usesFencedTable(p) {
		return nil
	}
	if most := s.derived.settings.LockTimeout; most > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, most, execute.ErrLockTimeout)
		defer stop()
	}
	for n, pause := 1, time.Millisecond; ; n, pause = n+1, min(2*pause, 100*time.Millisecond) {
		if err := s.refreshCatalog(ctx); err != nil {
			return err
		}
		if n%8 == 0 { // check for deadlock after 0.1 s, then about once per second
			if err := s.tx.txn.Await(ctx, exclusiveHolder(p)); err != nil {
				return err
			}
		}
		if now := s.currentCatalog(); now != snap && !plancache.IsValid(p, now) {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// refreshCatalog updates the node's catalog from the oracle, so that a statement can be replanned.
func (s *Session) refreshCatalog(ctx context.Context) error {
	err := s.backend.deps.Catalog.Refresh(ctx)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case pgerror.As(err) != nil:
		return err
	}
	s.logger().Warn("could not fetch the catalog from the oracle", "error", err)
	return pgerror.New(pgerror.SerializationFailure, "could not reach the oracle").
		WithDetail("The statement did not take effect.").WithHint("Try again.")
}

// planFor returns a currently valid plan for a prepared statement, and replans the statement if necessary.
func (s *Session) planFor(ctx context.Context, st *statement) (*plan.Plan, error) {
	snap := s.catalog()
	if st.plan != nil && st.plan.Cacheable && st.settings == s.derived.plan && s.canReusePlan(st.plan) {
		if st.snap == snap {
			return st.plan, nil
		}
		if plancache.IsValid(st.plan, snap) {
			st.snap = snap
			return st.plan, nil
		}
	}
	st.settings, st.literals = s.derived.plan, nil
	p := s.cachedPlan(st, snap)
	if p == nil {
		var err error
		if p, err = s.bind(ctx, st); err != nil {
			return nil, shiftErrorPosition(err, st.offset)
		}
	} else {
		st.snap = snap
	}
	if !st.deferred && !st.simple && !sameResult(st.description.Columns, p.Columns) {
		return nil, errResultChanged()
	}
	if err := s.adjustPlanMemory(ctx, st, p); err != nil {
		return nil, err
	}
	st.plan = p
	return p, nil
}
