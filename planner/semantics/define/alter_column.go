package define

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func (a *tableAlterer) addColumn(x *ast.AddColumn) error {
	t := a.table
	if a.findColumn(x.Column.Name) >= 0 {
		if x.IfNotExists {
			a.plan.Notices = append(a.plan.Notices, plan.Notice{Code: pgerror.DuplicateColumn,
				Message: fmt.Sprintf("column %q of relation %q already exists, skipping", x.Column.Name, t.Name)})
			return nil
		}
		return pgerror.New(pgerror.DuplicateColumn, "column %q of relation %q already exists", x.Column.Name, t.Name)
	}
	if len(t.Columns) >= maxColumns {
		return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	if err := a.defineColumn(&x.Column); err != nil {
		return err
	}
	if err := a.fillNewColumn(); err != nil {
		return err
	}
	return a.addPendingUniques()
}

// fillNewColumn gives the existing rows their values of the table's last column.
func (a *tableAlterer) fillNewColumn() error {
	t := a.table
	if err := a.fillExistingRows(&t.Columns[len(t.Columns)-1]); err != nil {
		return err
	}
	a.changed = true
	if err := a.addPendingChecks(); err != nil {
		return err
	}
	if g := t.Columns[len(t.Columns)-1].Generated; g != nil {
		value, err := expr.Decode(g.Expr)
		if err != nil {
			return err
		}
		if value, err = a.overOldRow(value); err != nil {
			return err
		}
		a.rewriteColumn(len(t.Columns)-1, value)
	}
	return nil
}

// fillExistingRows determines the value of a new column in existing rows. It either stores a constant in c.Missing
// or schedules a table rewrite.
func (a *tableAlterer) fillExistingRows(c *catalog.Column) error {
	i, value := len(a.table.Columns)-1, a.binder.Config.Catalog.DefaultOf(c)
	domainCalls := c.Domain != nil && catalog.CheckRoutines(a.binder.Config.Catalog.ResolveDomain(c.Domain).Checks) != nil
	switch {
	case c.Serial:
		if need, ok := plan.SerialPrivilege(c); ok {
			a.binder.Privileges.Require(need)
		}
		a.rewriteColumn(i, nil)
		return nil
	case c.Generated == nil && value == nil && domainCalls: // the rewrite checks whether the domain allows NULL
		a.rewriteColumn(i, expr.NewConst(datum.Null, c.Type))
		return nil
	case c.Generated != nil, value == nil:
		return nil
	}
	x, err := expr.Decode(value.Expr)
	if err != nil {
		return err
	}
	session := a.binder.Config.Session
	calls := expr.HasRoutine(x) || domainCalls // user code cannot run during planning
	if calls || expr.VolatilityOf(x) == expr.Volatile || session == nil && expr.NeedsSession(x) {
		a.rewriteColumn(i, x)
		return nil
	}
	v, err := x.Eval(a.binder.Env())
	if err != nil {
		return err
	}
	if !v.IsNull() {
		c.Missing = datum.AppendDatum(nil, v)
		return a.checkDomain(*c, v)
	}
	return nil
}

// checkDomain returns an error if v violates a constraint of the column's domain.
func (a *tableAlterer) checkDomain(c catalog.Column, v datum.Datum) error {
	c.Domain = a.binder.Config.Catalog.ResolveDomain(c.Domain)
	return c.CheckDomain(a.binder.Env(), v)
}

func (a *tableAlterer) dropColumn(x *ast.DropColumn) error {
	i := a.findColumn(x.Name.Name)
	if i < 0 {
		if x.IfExists {
			a.plan.Notices = append(a.plan.Notices, skipNotice("column %q of relation %q does not exist", x.Name.Name, a.table.Name))
			return nil
		}
		_, err := a.existingColumn(x.Name)
		return err
	}
	return a.removeColumn(i, x.Cascade)
}

// removeColumn drops column i and its dependents. It fails if a dependent requires CASCADE and cascade is false.
func (a *tableAlterer) removeColumn(i int, cascade bool) error {
	what := a.binder.columnDependent(a.table, i).name
	list, err := a.removeColumnAndDependents(i, cascade)
	if err != nil {
		return err
	}
	return a.reportCascade(list, cascade, what)
}

// reportCascade adds a notice that lists the dependents that are dropped along with a part of the table, such as a
// column. It fails instead if there are dependents and cascade is false. The last argument describes that part in
// the error message.
func (a *tableAlterer) reportCascade(list []dependentObject, cascade bool, what string) error {
	if len(list) > 0 && !cascade {
		return a.binder.Privileges.ErrorOr(errHasDependents(what, list))
	}
	a.plan.Notices = append(a.plan.Notices, cascadeNotices(list)...)
	return nil
}

// removeColumnAndDependents drops column i and everything that depends on it, and returns the dependents that
// require CASCADE. If there are any and cascade is false, it stops early and leaves the descriptor partly changed.
func (a *tableAlterer) removeColumnAndDependents(i int, cascade bool) (list []dependentObject, _ error) {
	t, name := a.table, a.binder.columnDependent(a.table, i).name
	if err := a.checkNotInDividingKey(i, "drop"); err != nil {
		return nil, err
	}
	generated, err1 := a.dropGeneratedFrom(i)
	readers, err2 := a.dropColumnDependents(i, cascade)
	defaults, err3 := a.dropSequenceDefaults(i, cascade)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return nil, err
	}
	list = slices.Concat(defaults, generated, readers, a.exclusionsReading(i), a.binder.columnListsWith(t, i))
	for n := range list {
		list[n].dependsOn = cmp.Or(list[n].dependsOn, name)
	}
	list = append(list, a.dropReferencingKeys(func(k *catalog.ForeignKey) bool { return slices.Contains(k.ParentColumns, i) }, name)...)
	if len(list) > 0 && !cascade {
		return list, nil
	}
	if a.isGroupColumn(i) {
		a.changeStorageKey()
	}
	if slices.Contains(t.PrimaryKey, i) {
		if err := a.dropPrimaryKey(cascade); err != nil {
			return nil, err
		}
	}
	t.Checks = slices.DeleteFunc(slices.Clone(t.Checks), func(c catalog.CheckConstraint) bool { return slices.Contains(expr.StoredColumns(c.Expr), i) })
	if err := a.dropKeysOnColumn(i, cascade); err != nil {
		return nil, err
	}
	a.dropStatisticsOn(i)
	old := t.Columns[i]
	t.Columns[i] = catalog.Column{Name: catalog.DroppedColumnName(i), Type: old.Type, Dropped: true, Hidden: old.Hidden, Missing: old.Missing}
	a.changed, a.recheckPlacement = true, true
	return list, nil
}

// exclusionsReading returns the exclusion constraints that use a column only in an expression or in their WHERE clause. As in
// PostgreSQL, dropping these requires CASCADE, whereas a constraint is dropped silently with a column that it lists.
func (a *tableAlterer) exclusionsReading(column int) (list []dependentObject) {
	for i := range a.table.Indexes {
		x := &a.table.Indexes[i]
		isKey := slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == column })
		if x.IsExclusion() && slices.Contains(x.Reads, column) && !isKey && !slices.Contains(x.Include, column) {
			name := "constraint " + x.Name + " on table " + a.binder.Names.DisplayTableName(a.table)
			list = append(list, a.binder.partDependent(a.table, dependentID{oid: x.OID}, name))
		}
	}
	return list
}

// dropColumnDependents drops the views and row security policies that depend directly or indirectly on a column,
// including the policies of other tables. It returns the dropped objects, except for any that were already dropped
// with another column.
func (a *tableAlterer) dropColumnDependents(column int, cascade bool) ([]dependentObject, error) {
	if column >= len(a.base.Columns) { // added by this statement
		return nil, nil
	}
	all, err := a.binder.dependentsOf(a.binder.columnDependent(a.base, column))
	if err != nil {
		return nil, err
	}
	return a.dropViewsAndPolicies(all, cascade)
}

// dropKeyDependents drops the views and routines that depend on the constraint called name, and their own dependents. Without
// cascade it fails if there are any. index is nil for the primary key.
func (a *tableAlterer) dropKeyDependents(name string, index *catalog.Index, cascade bool) error {
	what := "constraint " + name + " on table " + a.binder.Names.DisplayTableName(a.base)
	var views []dependentObject
	for _, v := range a.binder.Config.Catalog.ViewsOf(a.base.OID) {
		if index == nil && v.View.NeedsKey(a.base.OID) {
			x := a.binder.tableDependent(v)
			x.dependsOn = what
			views = append(views, x)
		}
	}
	for _, d := range a.binder.Config.Catalog.RoutinesUsing(a.base.OID, -1) {
		if body := d.Routine.Body; index == nil && body.NeedsKey(a.base.OID) || index != nil && body.NeedsArbiter(index.OID) {
			x := a.binder.definitionDependent(d)
			x.dependsOn = what
			views = append(views, x)
		}
	}
	more, err := a.binder.dependentsOf(views...)
	if err != nil {
		return err
	}
	if views, err = a.dropViewsAndPolicies(append(views, more...), cascade); err != nil {
		return err
	}
	return a.reportCascade(views, cascade, what)
}

// dropViewsAndPolicies drops the views, routines, row security policies and triggers in all, and returns those that
// were not already dropped. It cannot drop the other objects that call one of the routines, so it fails if cascade asks
// for that.
func (a *tableAlterer) dropViewsAndPolicies(all []dependentObject, cascade bool) ([]dependentObject, error) {
	var views, policies []dependentObject
	for _, x := range all {
		switch {
		case x.table != nil && !slices.Contains(a.plan.Drop.Tables, tableRefOf(x.table)):
			a.binder.Names.DependOnTable(x.table)
			a.plan.Drop.Tables, views = append(a.plan.Drop.Tables, tableRefOf(x.table)), append(views, x)
		case x.definition != nil && !slices.Contains(a.plan.Drop.Definitions, x.definition.Ref()):
			a.plan.Drop.Definitions, views = append(a.plan.Drop.Definitions, x.definition.Ref()), append(views, x)
		case x.kind == policyPart && removePolicy(a.mutableTable(x.parentTable), x.parentTable.Security.Policies[x.position].Name):
			policies = append(policies, x)
		case x.kind == triggerPart && a.dropTriggerDependent(x):
			policies = append(policies, x)
		case x.table != nil || x.definition != nil || x.kind == policyPart || x.kind == triggerPart: // already dropped
		case slices.ContainsFunc(all, func(y dependentObject) bool { return y.definition != nil && y.name == x.dependsOn }):
			if policies = append(policies, x); cascade {
				return nil, a.binder.Privileges.ErrorOr(pgerror.NotSupported("ALTER TABLE ... CASCADE to %s while %s uses it", x.dependsOn, x.name).
					WithHint("Drop %s first.", x.dependsOn))
			}
		}
	}
	return append(views, policies...), nil
}

func (a *tableAlterer) renameColumn(x *ast.RenameColumn) error {
	i := a.findColumn(x.From.Name)
	if i < 0 {
		return pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", x.From.Name)
	}
	if a.findColumn(x.To.Name) >= 0 {
		return pgerror.New(pgerror.DuplicateColumn, "column %q of relation %q already exists", x.To.Name, a.table.Name)
	}
	if err := cmp.Or(checkNewColumnName(a.table, x.To.Name), checkGroupColumnName(a.table, i, x.To.Name)); err != nil {
		return err
	}
	a.renameInPolicyOptions(x.From.Name, x.To.Name)
	a.table.Columns[i].Name = x.To.Name
	a.changed, a.recheckPlacement = true, true
	for k := range a.table.Checks {
		c := &a.table.Checks[k]
		if err := renameColumnInExpr(&c.Text, &c.Expr, i, x.To.Name); err != nil {
			return err
		}
	}
	for k := range a.table.Columns {
		if g := a.table.Columns[k].Generated; g != nil {
			renamed := *g
			if err := renameColumnInExpr(&renamed.Text, &renamed.Expr, i, x.To.Name); err != nil {
				return err
			}
			a.table.Columns[k].Generated = &renamed
		}
	}
	err := rewriteDivision(a.table, func(text *string, encoded *[]byte) error { return renameColumnInExpr(text, encoded, i, x.To.Name) })
	if err != nil {
		return err
	}
	rename := func(c **catalog.StoredExpr) error {
		if *c == nil || (*c).Names != nil { // a condition with subqueries resolves the old names through Names
			return nil
		}
		renamed := **c
		*c = &renamed
		return renameColumnInExpr(&renamed.Text, &renamed.Expr, i, x.To.Name)
	}
	if err := a.eachIndexExpr(rename); err != nil {
		return err
	}
	return a.eachPolicyCondition(func(_ *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error { return rename(c) })
}

// renameColumnInExpr updates the name of a column in a stored expression and in its display text.
func renameColumnInExpr(text *string, encoded *[]byte, column int, name string) error {
	e, err := expr.Decode(*encoded)
	if err != nil {
		return err
	}
	used := map[int]bool{}
	if expr.Columns(e, used); !used[column] {
		return nil
	}
	e, err = expr.Rewrite(e, func(n expr.Expr) (expr.Expr, error) {
		if col, ok := n.(*expr.Column); ok && col.Index == column {
			return expr.NewColumn(column, col.Typ, name), nil
		}
		return n, nil
	})
	if err == nil {
		*text = expr.Format(e)
		*encoded, err = bind.EncodeStoredExpr(e)
	}
	return err
}

func (a *tableAlterer) alterColumn(x *ast.AlterColumn) error {
	i, err := a.existingColumn(x.Name)
	if err != nil {
		return err
	}
	c := &a.table.Columns[i]
	switch x.Change {
	case ast.AddIdentity, ast.SetIdentity, ast.DropIdentity:
		return a.alterColumnIdentity(x, i)
	case ast.SetColumnStorage:
		return nil
	case ast.SetType:
		return cmp.Or(a.checkNotInDividingKey(i, "alter"), a.setType(x, i))
	case ast.DropExpression:
		return a.dropExpression(x, i)
	case ast.SetDefault, ast.DropDefault:
		if c.Generated != nil {
			err := pgerror.New(pgerror.SyntaxError, "column %q of relation %q is a generated column", c.Name, a.table.Name)
			if x.Change == ast.DropDefault {
				err = err.WithHint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead.")
			}
			return err
		}
		if c.Identity {
			return pgerror.New(pgerror.SyntaxError, "column %q of relation %q is an identity column", c.Name, a.table.Name)
		}
		c.Serial, c.Sequence, c.NewSequence, c.Default = false, 0, nil, nil
		if seq := a.binder.nextvalSequence(x.Expr); seq != nil && c.Type.IsInteger() && a.table.View == nil {
			c.Serial, c.Sequence = true, seq.OID
		} else if x.Change == ast.SetDefault {
			if c.Default, err = a.binder.columnDefault(c, x.Expr, x.Text); err != nil {
				return err
			}
		}
	case ast.SetNotNull:
		if c.NotNull {
			return nil
		}
		c.NotNull = true
	case ast.DropNotNull:
		switch identity, _ := a.table.IdentityKey(); {
		case c.Identity:
			return pgerror.New(pgerror.SyntaxError, "column %q of relation %q is an identity column", c.Name, a.table.Name)
		case slices.Contains(a.table.PrimaryKey, i) && !a.table.HiddenKey(), a.inPrimaryKeyIndex(i):
			return pgerror.New(pgerror.InvalidTableDefinition, "column %q is in a primary key", c.Name)
		case slices.Contains(identity, i):
			return pgerror.New(pgerror.InvalidTableDefinition, "column %q is in index used as replica identity", c.Name)
		case !c.NotNull:
			return nil
		case a.isGroupColumn(i):
			a.changeStorageKey()
		}
		c.NotNull = false
	}
	a.changed = true
	return nil
}
