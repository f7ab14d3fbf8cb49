package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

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

func (e *Execution) createTable(ctx context.Context, c *plan.CreateTable) error {
	if c.Exists {
		e.settings.notice(plan.ExistsNotice(c.Spec.Table.Name))
		return nil
	}
	release, err := e.lockWithParents(ctx, c.Spec.Table, nil)
	if err != nil {
		return err
	}
	_, created, err := e.schema().CreateTable(ctx, c.Spec)
	release()
	if err = e.finishSchemaChange(ctx, err); err != nil {
		return err
	}
	if !created {
		e.settings.notice(plan.ExistsNotice(c.Spec.Table.Name))
	}
	return e.sendNotices(c.Notices)
}

// lockWithParents calls lockTablesExclusive for t (nil for a new table) and for the tables that new foreign keys in
// wanted reference, because their descriptors also change. It returns ErrReplan if a referenced table has changed
// since planning, or if an enum label that the descriptor may contain no longer exists.
func (e *Execution) lockWithParents(ctx context.Context, wanted, t *catalog.Table) (release func(), err error) {
	var parents []*catalog.Table
	for _, p := range e.plan.Tables {
		if slices.ContainsFunc(wanted.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == 0 && k.Parent == p.OID }) && p.OID != wanted.OID {
			parents = append(parents, p)
		}
	}
	if release, err = e.lockTablesExclusive(ctx, append(slices.Clone(parents), t)); err != nil || len(parents) == 0 && t == nil {
		return release, err
	}
	if err := e.x.deps.Catalog.Refresh(ctx); err != nil {
		release()
		return nil, e.x.router.OracleError(ctx, err)
	}
	changed := func(p *catalog.Table) bool {
		now := e.catalog().Tables[p.ID]
		return (now == nil || now.Version != p.Version) && e.tx.ownedTable(p.ID) == nil
	}
	if slices.ContainsFunc(parents, changed) || e.x.deps.Catalog.Catalog().Relabelled(e.startCatalog) {
		release()
		return nil, routing.ErrReplan
	}
	return release, nil
}

func (e *Execution) tablesOf(refs []catalog.TableRef) []*catalog.Table {
	list := make([]*catalog.Table, len(refs))
	for i := range refs {
		list[i] = e.catalog().Tables[refs[i].ID]
	}
	return list
}

// alter replaces a table's descriptor.
func (e *Execution) alter(ctx context.Context, change catalog.TableChange) (*catalog.Table, error) {
	release, err := e.lockWithParents(ctx, change.Table, e.catalog().Tables[change.Base.ID])
	if err != nil {
		return nil, err
	}
	defer release()
	asking := ctx
	if e.tx == nil && (needsBuild(change.Table) || slices.ContainsFunc(change.Table.Indexes, func(x catalog.Index) bool { return x.OID == 0 })) {
		var stop context.CancelFunc // wait for the answer even if canceled, so that the change can be rolled back
		asking, stop = interrupt.WithGracePeriod(ctx, answerGrace)
		defer stop()
	}
	t, err := e.schema().AlterTable(asking, change)
	return t, e.finishSchemaChange(ctx, err)
}

func (e *Execution) alterAll(ctx context.Context, changes []catalog.TableChange) error {
	for _, change := range changes {
		if _, err := e.alter(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

func (e *Execution) remove(ctx context.Context, spec catalog.DropRequest) error {
	if spec.IsEmpty() {
		return nil
	}
	release, err := e.lockTablesExclusive(ctx, e.tablesOf(spec.Tables))
	if err != nil {
		return err
	}
	defer release()
	return e.finishSchemaChange(ctx, e.schema().Drop(ctx, spec))
}

func (e *Execution) drop(ctx context.Context, d *plan.Drop) error {
	if err := e.alterAll(ctx, d.Altered); err != nil {
		return err
	}
	for _, a := range d.Reduced {
		if err := e.alterTable(ctx, a); err != nil {
			return err
		}
	}
	if err := e.changeSettings(ctx, d.Settings); err != nil {
		return err
	}
	if err := e.remove(ctx, d.Spec); err != nil {
		return err
	}
	return e.sendNotices(d.Notices)
}

// sendNotices sends the notices of a completed schema change to the client. It always returns nil.
func (e *Execution) sendNotices(notices []plan.Notice) error {
	for _, n := range notices {
		e.settings.notice(n)
	}
	return nil
}

func (e *Execution) changeSchema(ctx context.Context, c *plan.ChangeSchema) error {
	if len(c.Notices) == 0 {
		return e.finishSchemaChange(ctx, e.schema().ChangeSchema(ctx, c.Change))
	}
	return e.sendNotices(c.Notices)
}

func (e *Execution) changeEntries(ctx context.Context, c *plan.ChangePrivileges) error {
	if len(c.Change.Set) > 0 {
		if err := e.finishSchemaChange(ctx, e.schema().ChangeEntries(ctx, c.Change)); err != nil {
			return err
		}
	}
	return e.sendNotices(c.Notices)
}

func (e *Execution) truncate(ctx context.Context, t *plan.Truncate) error {
	release, err := e.lockTablesExclusive(ctx, e.tablesOf(t.Spec.Tables))
	if err != nil {
		return err
	}
	defer release()
	if err := e.finishSchemaChange(ctx, e.schema().TruncateTables(ctx, t.Spec)); err != nil {
		return err
	}
	return e.sendNotices(t.Notices)
}

func (e *Execution) changeDefinitions(ctx context.Context, c *plan.ChangeDefinitions) error {
	if c.EnumRename != nil {
		return e.relabel(ctx, c.Change, c.EnumRename)
	}
	for _, change := range c.Altered {
		t, err := e.alter(ctx, change.TableChange)
		if err != nil {
			return err
		}
		if err := e.rejectViolatingRows(ctx, t, change.Violations); err != nil {
			return err
		}
	}
	if err := e.changeSettings(ctx, c.Settings); err != nil {
		return err
	}
	if len(c.Change.Set) > 0 {
		if err := e.sequencesFit(ctx, c.Change.Set); err != nil {
			return err
		}
		if err := e.finishSchemaChange(ctx, e.schema().ChangeDefinitions(ctx, c.Change)); err != nil {
			return err
		}
	}
	return e.sendNotices(c.Notices)
}

// relabel renames an enum value. The enum is changed first. From then on, the catalog transaction fails if another
// session creates a definition that may contain the old label.
func (e *Execution) relabel(ctx context.Context, enum catalog.DefinitionChange, r *plan.EnumRename) error {
	draft := e.schema()
	if e.catalog().Version != r.Catalog {
		return routing.ErrReplan
	}
	if err := e.tx.checkBeforeRewrite(ctx, r.Keys); err != nil {
		return err
	}
	if err := e.finishSchemaChange(ctx, draft.ChangeDefinitions(ctx, enum)); err != nil {
		return err
	}
	for _, a := range r.Tables {
		if err := e.alterTable(ctx, a); err != nil {
			return err
		}
	}
	return e.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: r.Domains})
}

func (e *Execution) alterTable(ctx context.Context, a *plan.AlterTable) error {
	if err := e.tx.checkBeforeRewrite(ctx, a.Recheck); err != nil {
		return err
	}
	if err := e.remove(ctx, a.Drop); err != nil {
		return err
	}
	if err := e.alterAll(ctx, a.Altered); err != nil {
		return err
	}
	if t := e.catalog().Tables[a.Spec.Base.ID]; a.NoOp && len(a.Validate) > 0 {
		if t == nil { // the table was dropped or truncated after planning
			return routing.ErrReplan
		}
		if err := e.buildConstraints(ctx, a, t); err != nil {
			return err
		}
	} else if !a.NoOp {
		t, err := e.alter(ctx, changeDuringRewrite(a))
		if err != nil {
			return err
		}
		before := 0
		if e.tx != nil {
			before = e.tx.catalogTxn.Mark() - 1
		}
		if err := e.completeTable(ctx, a, t); err != nil {
			if e.tx != nil {
				e.tx.undoSchema(before)
			}
			return err
		}
		if err := e.buildLocalIndexes(ctx, a.Spec.Table, t); err != nil {
			return err
		}
	}
	return e.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: a.Definitions, Notices: a.Notices})
}

// waivesChecks reports whether a table rewrite may write rows that violate a NOT VALID check constraint.
func waivesChecks(a *plan.AlterTable) bool {
	return a.PlanRewrite != nil && slices.ContainsFunc(a.Spec.Table.Checks, func(c catalog.CheckConstraint) bool { return c.NotValid })
}

// changeDuringRewrite returns the table change with its NOT VALID check constraints replaced by true, if the table
// is rewritten. completeTable restores them.
func changeDuringRewrite(a *plan.AlterTable) catalog.TableChange {
	change := a.Spec
	if waivesChecks(a) {
		t := *change.Table
		t.Checks, change.Table = slices.Clone(t.Checks), &t
		for i := range t.Checks {
			if t.Checks[i].NotValid {
				t.Checks[i].Expr = expr.Append(nil, expr.NewConst(datum.NewBool(true), datum.Bool))
			}
		}
	}
	return change
}

// completeTable rewrites, validates and indexes a table's rows as its new descriptor requires.
func (e *Execution) completeTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	if a.PlanRewrite != nil {
		if err := e.rewriteTable(ctx, a, t); err != nil {
			return err
		}
	}
	if e.tx != nil && !a.Spec.Rekeyed { // reinserted rows were checked on insertion
		list, err := command.Violations(t, &a.Spec)
		if err != nil {
			return err
		}
		if err := e.rejectViolatingRows(ctx, t, list); err != nil {
			return err
		}
	}
	if err := e.buildConstraints(ctx, a, t); err != nil {
		return err
	}
	if waivesChecks(a) {
		now := e.catalog().TableByOID(t.OID)
		next := *now
		next.Checks = a.Spec.Table.Checks
		if _, err := e.alter(ctx, descriptorChange(now, &next)); err != nil {
			return err
		}
	}
	if len(a.Recheck) == 0 {
		return nil
	}
	return e.recheck(ctx, e.catalog().TableByOID(t.OID), a.Recheck)
}

// recheck validates all rows against the given foreign keys from or to t. The transaction must hold t exclusively.
func (e *Execution) recheck(ctx context.Context, t *catalog.Table, keys []object.OID) error {
	list := slices.DeleteFunc(e.catalog().ReferencingKeys(t), func(r catalog.ReferencingKey) bool { return r.Table.OID == t.OID })
	for i := range t.ForeignKeys {
		list = append(list, catalog.ReferencingKey{Table: t, Key: &t.ForeignKeys[i]})
	}
	for _, r := range list {
		if r.Key.NotValid || !slices.Contains(keys, r.Key.OID) {
			continue
		}
		if err := e.tx.useRelatedTable(ctx, r.Table); err != nil {
			return err
		}
		if err := e.tx.installDescriptors(ctx, []*catalog.Table{t, r.Table}); err != nil {
			return err
		}
		if err := e.buildRows(ctx, &multiRowConstraints{table: r.Table, keys: []*catalog.ForeignKey{r.Key}}, &buildProgress{}); err != nil {
			return err
		}
	}
	return nil
}

// rewriteTable computes new values of some columns for all rows. Indexes and foreign keys are not maintained here,
// because they are built afterwards.
func (e *Execution) rewriteTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	p, err := a.PlanRewrite(ctx, t, e.tx.ownedTable(a.Spec.Base.ID))
	if err != nil {
		return err
	}
	sub := e.x.execution(ctx, p, e.settings, e.tx)
	sub.stats, sub.inTableRewrite = e.stats, true
	defer sub.Close()
	if err := e.tx.enter(ctx, p, e.settings); err != nil {
		return err
	}
	if err := e.tx.installDescriptors(ctx, p.Tables); err != nil {
		return err
	}
	sub.prepare()
	err = sub.begin(ctx)
	switch refusal := pgerror.As(err); { // report these as ALTER TABLE errors, not as INSERT errors
	case isUniqueViolation(err):
		return errDuplicated(refusal)
	case refusal != nil && refusal.Code == pgerror.NotNullViolation && refusal.Column != "":
		return command.ContainsNulls(t, refusal.Column)
	case refusal != nil && refusal.Code == pgerror.CheckViolation && refusal.Table != "":
		return command.CheckViolated(t, refusal.Constraint)
	}
	return err
}
