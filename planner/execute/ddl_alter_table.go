package execute

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

func (dx *ddlExecutor) alterTable(ctx context.Context, a *plan.AlterTable) error {
	e := dx.e
	if old := e.catalog().Tables.Get(a.Spec.Base.ID); old != nil {
		defer e.callAsOwner(old.OID, cmp.Or(a.Spec.Table, old))()
	}
	if e.tx != nil {
		if err := e.tx.deferred.checkBeforeRewrite(ctx, a.Recheck); err != nil {
			return err
		}
	}
	if err := dx.remove(ctx, a.Drop); err != nil {
		return err
	}
	if err := dx.alterAll(ctx, a.Altered); err != nil {
		return err
	}
	if t := e.catalog().Tables.Get(a.Spec.Base.ID); a.NoOp && len(a.Validate) > 0 {
		if t == nil { // the table was dropped or truncated after planning
			return routing.ErrReplan
		}
		if err := dx.buildConstraints(ctx, a, t); err != nil {
			return err
		}
	} else if !a.NoOp {
		done, err := dx.alterEmptyTable(ctx, a)
		if err == nil && !done {
			err = dx.alterAndComplete(ctx, a)
		}
		if err != nil {
			return err
		}
	}
	if err := dx.changeDefinitions(ctx, &plan.ChangeDefinitions{Change: a.Definitions, Notices: a.Notices}); err != nil {
		return err
	}
	for _, f := range a.Followers {
		if err := dx.alterFollower(ctx, *f); err != nil {
			return err
		}
	}
	return nil
}

// alterAndComplete replaces a table's descriptor, and then brings the existing rows and the indexes up to date.
func (dx *ddlExecutor) alterAndComplete(ctx context.Context, a *plan.AlterTable) error {
	e := dx.e
	t, err := dx.alter(ctx, changeDuringRewrite(a))
	if err != nil {
		return err
	}
	before := 0
	if e.tx != nil {
		before = e.tx.schema.catalogTxn.Mark() - 1
	}
	if err := dx.completeTable(ctx, a, t); err != nil {
		if e.tx != nil {
			e.tx.schema.undo(before)
		}
		return err
	}
	if now := e.catalog().TableByOID(t.OID); now != nil && t.BuildsInProgress() != nil { // the value columns are filled now
		t = now
	}
	return dx.buildLocalIndexes(ctx, a.Spec.Table, t)
}

// alterFollower executes the change that follows from one of the parent table. The parent's change may have given the
// follower a new version, by dropping one of its foreign keys or by referencing it. a already has the former effect.
func (dx *ddlExecutor) alterFollower(ctx context.Context, a plan.AlterTable) error {
	if now := dx.e.tx.ownedTable(a.Spec.Base.ID); now != nil && !a.NoOp {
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
func (dx *ddlExecutor) completeTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	if done, err := dx.completeEmptyReplacement(ctx, a, t); done || err != nil {
		return err
	}
	if a.PlanRewrite != nil {
		if err := dx.rewriteTable(ctx, a, t); err != nil {
			return err
		}
	}
	if dx.e.tx != nil && !a.Spec.Rekeyed { // reinserted rows were checked on insertion
		list, err := command.Violations(t, &a.Spec)
		if err != nil {
			return err
		}
		if err := dx.rejectViolatingRows(ctx, t, list); err != nil {
			return err
		}
	}
	if err := dx.buildConstraints(ctx, a, t); err != nil {
		return err
	}
	if waivesChecks(a) {
		now := dx.e.catalog().TableByOID(t.OID)
		next := *now
		next.Checks = a.Spec.Table.Checks
		if _, err := dx.alter(ctx, descriptorChange(now, &next)); err != nil {
			return err
		}
	}
	if len(a.Recheck) == 0 {
		return nil
	}
	return dx.recheck(ctx, dx.e.catalog().TableByOID(t.OID), a.Recheck)
}

// rejectViolatingRows fails if any row, including the transaction's own writes, violates a new table descriptor.
func (dx *ddlExecutor) rejectViolatingRows(ctx context.Context, t *catalog.Table, list []command.ViolationQuery) error {
	if len(list) == 0 {
		return nil
	}
	if err := dx.e.tx.schema.installDescriptors(ctx, []*catalog.Table{t}); err != nil {
		return err
	}
	for _, v := range list {
		found, err := dx.openViolatingRows(t, v.Filter)
		if err != nil {
			return err
		}
		_, violated, err := found.Next(ctx)
		found.Close()
		switch {
		case err != nil:
			return err
		case violated:
			return v.Err
		}
	}
	return nil
}

// openViolatingRows returns a stream that is empty unless a row of t matches the filter.
func (dx *ddlExecutor) openViolatingRows(t *catalog.Table, filter expr.Expr) (operator.Rows, error) {
	scan := &plan.Scan{Table: t, Access: &plan.Access{Table: t, All: true}}
	if expr.HasRoutine(filter) {
		scan.Program.Project, scan.Columns = allColumns(t), len(t.Columns)
		scan.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr)
		return dx.e.run.Open(&plan.Filter{Input: scan, Cond: filter})
	}
	scan.Program.Filter, scan.Limit = filter, &plan.Limit{Count: expr.NewConst(datum.NewInt(1), datum.Int8)}
	scan.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	return dx.e.scanner.openScan(scan)
}

// recheck validates all rows against the given foreign keys from or to t. The transaction must hold t exclusively.
func (dx *ddlExecutor) recheck(ctx context.Context, t *catalog.Table, keys []object.OID) error {
	list := slices.DeleteFunc(dx.e.catalog().ReferencingKeys(t), func(r catalog.ReferencingKey) bool { return r.Table.OID == t.OID })
	for i := range t.ForeignKeys {
		list = append(list, catalog.ReferencingKey{Table: t, Key: &t.ForeignKeys[i]})
	}
	for _, r := range list {
		if r.Key.NotValid || !slices.Contains(keys, r.Key.OID) {
			continue
		}
		if err := dx.e.tx.useRelatedTable(ctx, r.Table); err != nil {
			return err
		}
		if err := dx.e.tx.schema.installDescriptors(ctx, []*catalog.Table{t, r.Table}); err != nil {
			return err
		}
		if err := dx.buildRows(ctx, &multiRowConstraints{table: r.Table, keys: []*catalog.ForeignKey{r.Key}}, nil, &buildProgress{}); err != nil {
			return err
		}
	}
	return nil
}

// rewriteTable computes new values of some columns for all rows. Indexes and foreign keys are not maintained here,
// because they are built afterwards.
func (dx *ddlExecutor) rewriteTable(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	e := dx.e
	p, err := a.PlanRewrite(ctx, t, e.tx.ownedTable(a.Spec.Base.ID))
	if err != nil {
		return err
	}
	sub := e.x.execution(ctx, p, e.settings, e.tx)
	sub.stats, sub.constraints.inTableRewrite, sub.scanner.readsOriginals = e.stats, true, true
	defer sub.Close()
	if err := e.tx.enter(ctx, p, e.settings); err != nil {
		return err
	}
	if err := e.tx.schema.installDescriptors(ctx, p.Tables); err != nil {
		return err
	}
	sub.prepare()
	err = sub.begin(ctx)
	switch failure := pgerror.As(err); { // report these as ALTER TABLE errors, not as INSERT errors
	case isUniqueViolation(err):
		return errDuplicated(failure)
	case failure != nil && failure.Code == pgerror.NotNullViolation && failure.Column != "":
		return command.ContainsNulls(t, failure.Column)
	case failure != nil && failure.Code == pgerror.CheckViolation && failure.Table != "":
		return command.CheckViolated(t, failure.Constraint)
	}
	return err
}
