package ddl

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

func (dx *executor) alterTable(ctx context.Context, a *plan.AlterTable) error {
	defer dx.UseCodeRole(stmt.AsTableOwner)()
	if dx.Tx != nil {
		if err := dx.Tx.Deferred.CheckBeforeRewrite(ctx, a.Recheck); err != nil {
			return err
		}
		if err := dx.checkReplacedKey(ctx, a); err != nil {
			return err
		}
	}
	if a.DetachesConcurrently {
		release, err := dx.lockForDetach(ctx, a)
		if err != nil {
			return err
		}
		defer release()
	}
	if err := dx.remove(ctx, a.Drop); err != nil {
		return err
	}
	if err := dx.alterAll(ctx, a.Altered); err != nil {
		return err
	}
	if t := dx.Catalog().Tables.Get(a.Spec.Base.ID); a.NoOp && len(a.Validate) > 0 {
		if t == nil { // the table was dropped or truncated after planning
			return routing.ErrReplan
		}
		if err := dx.buildConstraints(ctx, a, t); err != nil {
			return err
		}
	} else if !a.NoOp {
		if err := dx.replaceDescriptor(ctx, a, t); err != nil {
			return err
		}
		dx.noteRewrittenKeys(a)
	}
	if err := dx.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: a.Definitions, Notices: a.Notices}); err != nil {
		return err
	}
	for _, f := range a.Following {
		if err := dx.alterFollowingTable(ctx, *f); err != nil {
			return err
		}
	}
	return nil
}

// checkReplacedKey runs the deferred checks of a followed key that the statement drops, if the table keeps following. They
// move rows to their parents, which nothing would do later.
func (dx *executor) checkReplacedKey(ctx context.Context, a *plan.AlterTable) error {
	old, next := dx.Catalog().Tables.Get(a.Spec.Base.ID), a.Spec.Table
	if old == nil || !old.Follows() || a.NoOp {
		return nil
	}
	if next.FollowsDroppedKey() || !a.Spec.Rekeyed && next.Placement.Follow != old.Placement.Follow {
		return dx.Tx.Deferred.Check(ctx, true, old.Placement.Follow)
	}
	return nil
}

// replaceDescriptor executes the part of a change that concerns the table itself. old is nil if the plan is out of date.
func (dx *executor) replaceDescriptor(ctx context.Context, a *plan.AlterTable, old *catalog.Table) error {
	if dx.Tx != nil && old != nil {
		defer dx.Tx.Schema.Altering(old)()
	}
	if a.PlanRewrite != nil || addsBuild(a.Spec.Table) { // the wait for the table's lock is part of the job
		dx.reportJob(pgcatalog.JobProgress{Command: dx.Plan.Tag, ID: a.Spec.Base.Name, Phase: "changing the schema"})
		defer dx.reportJob(pgcatalog.JobProgress{})
	}
	if dx.isConcurrent() {
		if old == nil || old.Version != a.Spec.Base.Version {
			return routing.ErrReplan
		}
		return dx.alterConcurrently(ctx, a, old)
	}
	if done, err := dx.alterEmptyTable(ctx, a); done || err != nil {
		return err
	}
	change := changeDuringRewrite(a)
	change.Table = editIndexes(change.Table, func(x *catalog.Index) {
		if x.Entries == 0 { // this statement rebuilds the index, and thereby overtakes a concurrent change
			x.Phase = ""
		}
	})
	return dx.alterAndComplete(ctx, a, change, dx.lockModeOf(a))
}

// alterAndComplete replaces a table's descriptor, and then brings the existing rows and the indexes up to date.
func (dx *executor) alterAndComplete(ctx context.Context, a *plan.AlterTable, change catalog.TableChange, mode lockmode.Mode) error {
	t, err := dx.alter(ctx, change, mode)
	if err != nil {
		return err
	}
	before := 0
	if dx.Tx != nil {
		before = dx.Tx.Schema.Mark() - 1
	}
	if err := dx.completeTable(ctx, a, t); err != nil {
		if dx.Tx != nil {
			dx.Tx.Schema.Undo(before)
		}
		return err
	}
	if now := dx.Catalog().TableByOID(t.OID); now != nil && t.BuildsInProgress() != nil { // the value columns are filled now
		t = now
	}
	return dx.buildLocalIndexes(ctx, a.Spec.Table, t)
}

// alterFollowingTable executes the change that follows from one of the parent table. The parent's change may have given the
// following table a new version, by dropping one of its foreign keys or by referencing it. a already has the former effect.
func (dx *executor) alterFollowingTable(ctx context.Context, a plan.AlterTable) error {
	if now := dx.Tx.OwnedTable(a.Spec.Base.ID); now != nil && !a.NoOp {
		t := *a.Spec.Table
		t.Referrers = now.Referrers
		a.Spec.Table, a.Spec.Base.Version = &t, now.Version
	}
	return dx.alterTable(ctx, &a)
}

// waivesChecks reports whether a table rewrite may write rows that violate a NOT VALID check constraint.
func waivesChecks(a *plan.AlterTable) bool {
	return a.PlanRewrite != nil && slices.ContainsFunc(a.Spec.Table.Checks, func(c catalog.CheckConstraint) bool { return c.NotValid })
}

// changeDuringRewrite returns the table change to install while the table is being rewritten. The expressions of NOT
// VALID check constraints are replaced by the constant true, and completeTable restores them. If there is no
// rewrite, the change is returned as it is.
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
func (dx *executor) completeTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	if done, err := dx.completeEmptyReplacement(ctx, a, t); done || err != nil {
		return err
	}
	if a.PlanRewrite != nil {
		if err := dx.rewriteTable(ctx, a, t); err != nil {
			return err
		}
	}
	if dx.Tx != nil {
		list, err := command.Violations(t, &a.Spec)
		if err != nil {
			return err
		}
		if a.Spec.Rekeyed { // reinserted rows were checked on insertion, but see plan.SkipUnaffectedRoutines
			list = slices.DeleteFunc(list, func(v command.ViolationQuery) bool { return !expr.HasRoutine(v.Filter) })
		}
		if err := dx.rejectViolatingRows(ctx, t, list); err != nil {
			return err
		}
	}
	if err := dx.buildConstraints(ctx, a, t); err != nil {
		return err
	}
	if waivesChecks(a) {
		now := dx.Catalog().TableByOID(t.OID)
		next := *now
		next.Checks = a.Spec.Table.Checks
		if _, err := dx.alter(ctx, descriptorChange(now, &next), lockmode.AccessExclusive); err != nil {
			return err
		}
	}
	if len(a.Recheck) == 0 {
		return nil
	}
	return dx.recheck(ctx, dx.Catalog().TableByOID(t.OID), a.Recheck)
}

// rejectViolatingRows fails if any row, including the transaction's own writes, violates a new table descriptor.
func (dx *executor) rejectViolatingRows(ctx context.Context, t *catalog.Table, list []command.ViolationQuery) error {
	if len(list) == 0 {
		return nil
	}
	if err := dx.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{t}); err != nil {
		return err
	}
	for _, v := range list {
		switch violated, err := dx.scanner.HasRow(ctx, t, v.Filter); {
		case err != nil:
			return err
		case violated:
			return v.Err
		}
	}
	return nil
}

// validateDomain is rejectViolatingRows for the constraints of an altered domain. They run as the current role, because
// the owner of t has not chosen them.
func (dx *executor) validateDomain(ctx context.Context, t *catalog.Table, list []command.ViolationQuery) error {
	for _, v := range list {
		if err := stmt.CheckExecute(dx.Actor(), expr.Routines(v.Filter)...); err != nil {
			return err
		}
	}
	defer dx.UseCodeRole(stmt.AsCurrentRole)()
	return dx.rejectViolatingRows(ctx, t, list)
}

// recheck validates all rows against the given foreign keys from or to t. The transaction must hold t exclusively.
func (dx *executor) recheck(ctx context.Context, t *catalog.Table, keys []object.OID) error {
	for _, r := range dx.Catalog().KeysFromAndTo(t) {
		if r.Key.NotValid || !slices.Contains(keys, r.Key.OID) {
			continue
		}
		if err := dx.Tx.Tables().UseRelatedTable(ctx, r.Table, lockmode.RowShare); err != nil {
			return err
		}
		if err := dx.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{t, r.Table}); err != nil {
			return err
		}
		if err := dx.buildRows(ctx, &constraint.Set{Table: r.Table, Keys: []*catalog.ForeignKey{r.Key}}, nil, &buildProgress{}); err != nil {
			return err
		}
	}
	return nil
}

// rewriteTable computes new values of some columns for all rows. Indexes and foreign keys are not maintained here,
// because they are built afterwards.
func (dx *executor) rewriteTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	p, err := a.PlanRewrite(ctx, t, dx.Tx.OwnedTable(a.Spec.Base.ID))
	if err != nil {
		return err
	}
	if insert, ok := p.Root.(*plan.Insert); ok {
		insert.KeepsOrphans = !a.ValidatesFollowedKey && t.AllowsOrphans()
	}
	spec := dx.StepSpec(dx.Tx, stmt.AsCurrentRoleAndTableOwner)
	spec.Plan, spec.Purpose = p, stmt.TableRewrite
	sub := dx.svc.deps.DML.Open(ctx, spec)
	defer sub.Close()
	sub.WroteBatch = dx.startRewriteProgress(ctx, a.Spec.Base)
	if err := dx.Tx.BeginStatement(ctx, p, dx.Settings.LockTimeout); err != nil {
		return err
	}
	err = sub.Execute(ctx, sub.RunRoot)
	switch failure := pgerror.As(err); { // report these as ALTER TABLE errors, not as INSERT errors
	case constraint.IsUniqueViolation(err):
		return errDuplicated(failure)
	case failure != nil && failure.Code == pgerror.NotNullViolation && failure.Column != "":
		return command.ContainsNulls(t, failure.Column)
	case failure != nil && failure.Code == pgerror.CheckViolation && failure.Table != "":
		return command.CheckViolated(t, failure.Constraint)
	}
	return err
}
