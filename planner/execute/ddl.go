package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// ddlExecutor executes the statements that change the catalog.
type ddlExecutor struct {
	e            *Execution
	startCatalog *catalog.Snapshot // the node's catalog when the statement began
}

func (dx *ddlExecutor) execute(ctx context.Context, root plan.Root) error {
	switch r := root.(type) {
	case *plan.CreateTable:
		return dx.createTable(ctx, r)
	case *plan.Drop:
		if err := dx.e.rejectPendingEvents("DROP TABLE", dx.tablesOf(r.Spec.Tables)); err != nil {
			return err
		}
		return dx.drop(ctx, r)
	case *plan.ChangeSchema:
		return dx.changeSchema(ctx, r)
	case *plan.ChangePrivileges:
		return dx.changeEntries(ctx, r)
	case *plan.Truncate:
		return dx.truncate(ctx, r)
	case *plan.AlterTable:
		if dx.e.plan.Tag == "ALTER TABLE" {
			if err := dx.e.rejectPendingEvents("ALTER TABLE", dx.tablesOf([]catalog.TableRef{r.Spec.Base})); err != nil {
				return err
			}
		}
		return dx.alterTable(ctx, r)
	case *plan.ChangeDefinitions:
		if r.CreatesDatabase() {
			return dx.createDatabase(ctx, r)
		}
		return dx.changeDefinitions(ctx, r)
	case *plan.ChangePlacementPolicy:
		return dx.changePolicy(ctx, r)
	case *plan.ChangePlacementGroup:
		return dx.changePlacementGroup(ctx, r)
	case *plan.ChangePartition:
		return dx.changePartition(ctx, r)
	case *plan.ChangeRoles:
		return dx.changeRoles(ctx, r)
	case *plan.Grant:
		return dx.grant(ctx, r)
	}
	return internalError("cannot execute %T", root)
}

// ChangesSchema reports whether a statement changes the schema, privileges or roles, in a way that can
// be part of a transaction.
func ChangesSchema(root plan.Root) bool {
	switch root.(type) {
	case *plan.CreateTable, *plan.Drop, *plan.ChangeSchema, *plan.ChangePrivileges, *plan.Truncate, *plan.AlterTable, *plan.ChangeDefinitions, *plan.ChangeRoles, *plan.Grant:
		return true
	}
	return false
}

// isMultiStepDDL reports whether a schema change must run in a transaction. There are three reasons why it may have
// to.
//
// First, it consists of more than one catalog change.
//
// Second, it must verify all existing rows. The transaction keeps the change invisible until the rows pass, and lets
// the client cancel it without effect. This reason does not apply if the change also builds an index or foreign key,
// because the build would be too large for one transaction.
//
// Third, it may have to wait for a name that another transaction holds, while it holds tables itself. That can
// deadlock, and deadlocks are detected only between transactions.
func isMultiStepDDL(root plan.Root) bool {
	switch r := root.(type) {
	case *plan.CreateTable:
		return !r.Exists && slices.ContainsFunc(r.Spec.Table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Parent != 0 })
	case *plan.Drop:
		return len(r.Altered)+len(r.Reduced)+len(r.Referencing)+len(r.Settings) > 0
	case *plan.ChangeDefinitions:
		return r.TypeRewrite != nil || r.CreatesDatabase() || len(r.Altered)+len(r.Settings) > 0
	case *plan.AlterTable:
		return r.Atomic || !r.Drop.IsEmpty() || len(r.Altered)+len(r.Followers) > 0 || r.PlanRewrite != nil || !r.NoOp && (len(r.Definitions.Set) > 0 || r.Spec.NeedsValidation() && !needsBuild(r.Spec.Table))
	}
	return false
}

// schema returns the object that executes the statement's DDL. Inside a transaction this is the transaction's
// CatalogTxn, and otherwise it is Dependencies.Schema.
func (dx *ddlExecutor) schema() TransactionalDDL {
	e := dx.e
	if e.tx == nil {
		return e.x.deps.Schema
	}
	if e.tx.schema.catalogTxn == nil {
		role := catalog.BootstrapRole
		if e.tx.opts.Actor != nil {
			role = e.tx.opts.Actor().ID
		}
		e.tx.schema.catalogTxn = e.x.deps.BeginCatalogTxn(e.tx.locks.ownerID(), role)
	}
	return e.tx.schema.catalogTxn
}

// finish must be called with the result of each schema change. It updates the transaction's state and
// returns the statement's error.
func (dx *ddlExecutor) finish(ctx context.Context, err error) error {
	if dx.e.tx == nil {
		return schemaError(ctx, err)
	}
	t := dx.e.tx
	t.readWriteSet.AdoptDescriptors(t.schema.catalogTxn.Own)
	switch failed := t.schema.catalogTxn.Failed(); {
	case err == nil:
		return t.chargeMemory(ctx)
	case failed != nil:
		return t.fail(failed)
	case ctx.Err() != nil: // the change was never visible to other sessions
		return context.Cause(ctx)
	case routing.NotExecuted(err):
		return routing.ErrReplan
	}
	return err
}

// schemaError converts the error of a schema change. A change that was based on an outdated descriptor gives
// ErrReplan.
func schemaError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case routing.NotExecuted(err):
		return routing.ErrReplan
	case ctx.Err() != nil:
		return routing.ErrUnknownOutcome(ctx, err)
	}
	return err
}

func (dx *ddlExecutor) createTable(ctx context.Context, c *plan.CreateTable) error {
	if c.Exists {
		dx.e.settings.notice(plan.ExistsNotice(c.Spec.Table.Name))
		return nil
	}
	release, err := dx.lockWithParents(ctx, c.Spec.Table, nil)
	if err != nil {
		return err
	}
	_, created, err := dx.schema().CreateTable(ctx, c.Spec)
	release()
	if err = dx.finish(ctx, err); err != nil {
		return err
	}
	if !created {
		dx.e.settings.notice(plan.ExistsNotice(c.Spec.Table.Name))
	}
	return dx.sendNotices(c.Notices)
}

// lockWithParents calls lockTablesExclusive for t, which is nil for a new table. It also locks the parent tables of
// the new foreign keys in the requested descriptor, wanted, because their descriptors change too. It returns
// ErrReplan if a parent table has changed since planning. It also does so if an enum label was renamed, because the
// descriptor may contain the old label.
func (dx *ddlExecutor) lockWithParents(ctx context.Context, wanted, t *catalog.Table) (release func(), err error) {
	e := dx.e
	var parents []*catalog.Table
	for _, p := range e.plan.Tables {
		if slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Parent == p.OID }) && p.OID != wanted.OID {
			parents = append(parents, p)
		}
	}
	if release, err = dx.lockTablesExclusive(ctx, append(slices.Clone(parents), t)); err != nil || len(parents) == 0 && t == nil {
		return release, err
	}
	if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
		release()
		return nil, e.x.router.OracleError(ctx, err)
	}
	changed := func(p *catalog.Table) bool {
		now := e.catalog().Tables.Get(p.ID)
		return (now == nil || now.Version != p.Version) && e.tx.ownedTable(p.ID) == nil
	}
	if slices.ContainsFunc(parents, changed) || e.x.deps.Catalog.Catalog().Relabelled(dx.startCatalog) {
		release()
		return nil, routing.ErrReplan
	}
	return release, nil
}

func (dx *ddlExecutor) tablesOf(refs []catalog.TableRef) []*catalog.Table {
	list := make([]*catalog.Table, len(refs))
	for i := range refs {
		list[i] = dx.e.catalog().Tables.Get(refs[i].ID)
	}
	return list
}

// alter replaces a table's descriptor.
func (dx *ddlExecutor) alter(ctx context.Context, change catalog.TableChange) (*catalog.Table, error) {
	release, err := dx.lockWithParents(ctx, change.Table, dx.e.catalog().Tables.Get(change.Base.ID))
	if err != nil {
		return nil, err
	}
	defer release()
	callCtx := ctx
	if dx.e.tx == nil && (needsBuild(change.Table) || slices.ContainsFunc(change.Table.Indexes, func(x catalog.Index) bool { return x.OID == 0 })) {
		var stop context.CancelFunc // wait for the answer even if canceled, so that the change can be rolled back
		callCtx, stop = interrupt.WithGracePeriod(ctx, answerGrace)
		defer stop()
	}
	t, err := dx.schema().AlterTable(callCtx, change)
	return t, dx.finish(ctx, err)
}

func (dx *ddlExecutor) alterAll(ctx context.Context, changes []catalog.TableChange) error {
	for _, change := range changes {
		if _, err := dx.alter(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

// remove drops the objects in spec. referencing lists the tables that lose foreign keys as a result.
func (dx *ddlExecutor) remove(ctx context.Context, spec catalog.DropRequest, referencing ...catalog.TableRef) error {
	if spec.IsEmpty() {
		return nil
	}
	release, err := dx.lockTablesExclusive(ctx, dx.tablesOf(slices.Concat(spec.Tables, referencing)))
	if err != nil {
		return err
	}
	defer release()
	return dx.finish(ctx, dx.schema().Drop(ctx, spec))
}

func (dx *ddlExecutor) drop(ctx context.Context, d *plan.Drop) error {
	if err := dx.alterAll(ctx, d.Altered); err != nil {
		return err
	}
	for _, a := range d.Reduced {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	if err := dx.changeSettings(ctx, d.Settings); err != nil {
		return err
	}
	if err := dx.remove(ctx, d.Spec, d.Referencing...); err != nil {
		return err
	}
	return dx.sendNotices(d.Notices)
}

// sendNotices sends the notices of a completed schema change to the client. It always returns nil.
func (dx *ddlExecutor) sendNotices(notices []plan.Notice) error {
	for _, n := range notices {
		dx.e.settings.notice(n)
	}
	return nil
}

func (dx *ddlExecutor) changeSchema(ctx context.Context, c *plan.ChangeSchema) error {
	if len(c.Notices) == 0 {
		return dx.finish(ctx, dx.schema().ChangeSchema(ctx, c.Change))
	}
	return dx.sendNotices(c.Notices)
}

func (dx *ddlExecutor) changeEntries(ctx context.Context, c *plan.ChangePrivileges) error {
	if len(c.Change.Set) > 0 {
		if err := dx.finish(ctx, dx.schema().ChangeEntries(ctx, c.Change)); err != nil {
			return err
		}
	}
	return dx.sendNotices(c.Notices)
}

func (dx *ddlExecutor) truncate(ctx context.Context, t *plan.Truncate) error {
	release, err := dx.lockTablesExclusive(ctx, dx.tablesOf(t.Spec.Tables))
	if err != nil {
		return err
	}
	defer release()
	truncate := func() error { return dx.finish(ctx, dx.schema().TruncateTables(ctx, t.Spec)) }
	if err := dx.withTruncateTriggers(ctx, dx.tablesOf(t.Spec.Tables), truncate); err != nil {
		return err
	}
	return dx.sendNotices(t.Notices)
}

func (dx *ddlExecutor) changeDefinitions(ctx context.Context, c *plan.ChangeDefinitions) error {
	if c.TypeRewrite != nil {
		if err := dx.rewriteType(ctx, c.Change, c.TypeRewrite); err != nil {
			return err
		}
		return dx.sendNotices(c.Notices)
	}
	for _, change := range c.Altered {
		t, err := dx.alter(ctx, change.TableChange)
		if err != nil {
			return err
		}
		if err := dx.rejectViolatingRows(ctx, t, change.Violations); err != nil {
			return err
		}
	}
	if err := dx.changeSettings(ctx, c.Settings); err != nil {
		return err
	}
	if len(c.Change.Set) > 0 {
		if err := dx.sequencesFit(ctx, c.Change.Set); err != nil {
			return err
		}
		if err := dx.finish(ctx, dx.schema().ChangeDefinitions(ctx, c.Change)); err != nil {
			return err
		}
	}
	return dx.sendNotices(c.Notices)
}

// rewriteType renames an enum value or changes the attributes of a composite type. It changes the type before the tables
// and domains that use it. Once an enum is changed, the catalog transaction fails if another session creates a
// definition that may contain the old label.
func (dx *ddlExecutor) rewriteType(ctx context.Context, change catalog.DefinitionChange, r *plan.TypeRewrite) error {
	schema := dx.schema()
	if dx.e.catalog().Version != r.Catalog {
		return routing.ErrReplan
	}
	if err := dx.e.tx.deferred.checkBeforeRewrite(ctx, r.Keys); err != nil {
		return err
	}
	if err := dx.finish(ctx, schema.ChangeDefinitions(ctx, change)); err != nil {
		return err
	}
	for _, a := range r.Tables {
		if err := dx.alterTable(ctx, a); err != nil {
			return err
		}
	}
	return dx.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: r.Domains})
}

// sequencesFit rejects new sequence limits that exclude the sequence's current position.
func (dx *ddlExecutor) sequencesFit(ctx context.Context, set []catalog.Definition) error {
	for i := range set {
		s, old := set[i].Sequence, dx.e.catalog().Definitions.Get(set[i].OID)
		if s == nil || old == nil || s.State != old.Sequence.State || s.Min <= old.Sequence.Min && s.Max >= old.Sequence.Max {
			continue
		}
		p, err := dx.e.x.SequencePosition(ctx, dx.e.tx, old.OID)
		if err != nil {
			return err
		}
		if err := s.CheckBounds("RESTART", p.Last); err != nil {
			return err
		}
	}
	return nil
}

// changePolicy creates, alters or drops a placement policy. Before the change is sent to the oracle, the policy's
// plugin must start on this node and accept the tables that use it.
func (dx *ddlExecutor) changePolicy(ctx context.Context, c *plan.ChangePlacementPolicy) error {
	if c.Missing {
		dx.e.settings.notice(plan.MissingPolicyNotice(c.Change.Policy.Name))
		return nil
	}
	if !c.Change.Drop {
		if err := dx.e.x.deps.Policies.Check(ctx, c.Change.Policy); err != nil {
			return interrupt.Cause(ctx, err)
		}
	}
	return schemaError(ctx, dx.e.x.deps.Schema.ChangePolicy(ctx, c.Change))
}

func (dx *ddlExecutor) changePlacementGroup(ctx context.Context, c *plan.ChangePlacementGroup) error {
	release, err := dx.lockTablesExclusive(ctx, dx.e.plan.Tables)
	if err != nil {
		return err
	}
	defer release()
	return schemaError(ctx, dx.e.x.deps.Schema.ChangePlacementGroup(ctx, c.Change))
}

func (dx *ddlExecutor) changePartition(ctx context.Context, c *plan.ChangePartition) error {
	return schemaError(ctx, dx.e.x.deps.Schema.ChangePartition(ctx, c.Change))
}
