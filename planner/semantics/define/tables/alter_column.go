package tables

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
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

func (a *Alterer) addColumn(x *ast.AddColumn) error {
	t := a.Table
	if a.FindColumn(x.Column.Name) >= 0 {
		if x.IfNotExists {
			a.Plan.Notices = append(a.Plan.Notices, plan.Notice{Code: pgerror.DuplicateColumn,
				Message: fmt.Sprintf("column %q of relation %q already exists, skipping", x.Column.Name, t.Name)})
			return nil
		}
		return pgerror.New(pgerror.DuplicateColumn, "column %q of relation %q already exists", x.Column.Name, t.Name)
	}
	if len(t.Columns) >= MaxColumns {
		return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", MaxColumns)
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
func (a *Alterer) fillNewColumn() error {
	t := a.Table
	if err := a.fillExistingRows(&t.Columns[len(t.Columns)-1]); err != nil {
		return err
	}
	a.Changed = true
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
		a.RewriteColumn(len(t.Columns)-1, value)
	}
	return nil
}

// fillExistingRows determines the value of a new column in existing rows. It either stores a constant in c.Missing
// or schedules a table rewrite.
func (a *Alterer) fillExistingRows(c *catalog.Column) error {
	i, value := len(a.Table.Columns)-1, a.Binder.Config.Catalog.DefaultOf(c)
	domainCalls := c.Domain != nil && catalog.CheckRoutines(a.Binder.Config.Catalog.ResolveDomain(c.Domain).Checks) != nil
	switch {
	case c.Serial:
		if need, ok := plan.SerialPrivilege(c); ok {
			a.Binder.Privileges.Require(need)
		}
		a.RewriteColumn(i, nil)
		return nil
	case c.Generated == nil && value == nil && domainCalls: // the rewrite checks whether the domain allows NULL
		a.RewriteColumn(i, expr.NewConst(datum.Null, c.Type))
		return nil
	case c.Generated != nil, value == nil:
		return nil
	}
	x, err := expr.Decode(value.Expr)
	if err != nil {
		return err
	}
	session := a.Binder.Config.Session
	calls := expr.HasRoutine(x) || domainCalls // user code cannot run during planning
	if calls || expr.VolatilityOf(x) == expr.Volatile || session == nil && expr.NeedsSession(x) {
		a.RewriteColumn(i, x)
		return nil
	}
	v, err := x.Eval(a.Binder.Env())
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
func (a *Alterer) checkDomain(c catalog.Column, v datum.Datum) error {
	c.Domain = a.Binder.Config.Catalog.ResolveDomain(c.Domain)
	return c.CheckDomain(a.Binder.Env(), v)
}

func (a *Alterer) dropColumn(x *ast.DropColumn) error {
	i := a.FindColumn(x.Name.Name)
	if i < 0 {
		if x.IfExists {
			a.Plan.Notices = append(a.Plan.Notices, core.SkipNotice("column %q of relation %q does not exist", x.Name.Name, a.Table.Name))
			return nil
		}
		_, err := a.existingColumn(x.Name)
		return err
	}
	return a.removeColumn(i, x.Cascade)
}

// removeColumn drops column i and its dependents. It fails if a dependent requires CASCADE and cascade is false.
func (a *Alterer) removeColumn(i int, cascade bool) error {
	what := depend.Column(a.Binder, a.Table, i).Name
	list, err := a.removeColumnAndDependents(i, cascade)
	if err != nil {
		return err
	}
	return a.reportCascade(list, cascade, what)
}

// reportCascade adds a notice that lists the dependents that are dropped along with a part of the table, such as a
// column. It fails instead if there are dependents and cascade is false. The last argument describes that part in
// the error message.
func (a *Alterer) reportCascade(list []depend.Object, cascade bool, what string) error {
	if len(list) > 0 && !cascade {
		return a.Binder.Privileges.ErrorOr(depend.ErrHasDependents(what, list))
	}
	a.Plan.Notices = append(a.Plan.Notices, depend.CascadeNotices(list)...)
	return nil
}

// removeColumnAndDependents drops column i and everything that depends on it, and returns the dependents that
// require CASCADE. If there are any and cascade is false, it stops early and leaves the descriptor partly changed.
func (a *Alterer) removeColumnAndDependents(i int, cascade bool) (list []depend.Object, _ error) {
	t, name := a.Table, depend.Column(a.Binder, a.Table, i).Name
	if err := a.checkNotInDividingKey(i, "drop"); err != nil {
		return nil, err
	}
	generated, err1 := a.dropGeneratedFrom(i)
	readers, err2 := a.dropColumnDependents(i, cascade)
	defaults, err3 := a.dropSequenceDefaults(i, cascade)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return nil, err
	}
	list = slices.Concat(defaults, generated, readers, a.exclusionsReading(i), columnListsWith(a.Binder, t, i))
	for n := range list {
		list[n].DependsOn = cmp.Or(list[n].DependsOn, name)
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
	a.Changed, a.recheckPlacement = true, true
	return list, nil
}

// exclusionsReading returns the exclusion constraints that use a column only in an expression or in their WHERE clause. As in
// PostgreSQL, dropping these requires CASCADE, whereas a constraint is dropped silently with a column that it lists.
func (a *Alterer) exclusionsReading(column int) (list []depend.Object) {
	for i := range a.Table.Indexes {
		x := &a.Table.Indexes[i]
		isKey := slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == column })
		if x.IsExclusion() && slices.Contains(x.Reads, column) && !isKey && !slices.Contains(x.Include, column) {
			name := "constraint " + x.Name + " on table " + a.Binder.Names.DisplayTableName(a.Table)
			list = append(list, depend.Part(a.Binder, a.Table, depend.ID{OID: x.OID}, name))
		}
	}
	return list
}

// dropColumnDependents drops the views and row security policies that depend directly or indirectly on a column,
// including the policies of other tables. It returns the dropped objects, except for any that were already dropped
// with another column.
func (a *Alterer) dropColumnDependents(column int, cascade bool) ([]depend.Object, error) {
	if column >= len(a.Base.Columns) { // added by this statement
		return nil, nil
	}
	all, err := depend.Dependents(a.Binder, depend.Column(a.Binder, a.Base, column))
	if err != nil {
		return nil, err
	}
	return a.dropViewsAndPolicies(all, cascade)
}

// dropKeyDependents drops the views and routines that depend on the constraint called name, and their own dependents. Without
// cascade it fails if there are any. index is nil for the primary key.
func (a *Alterer) dropKeyDependents(name string, index *catalog.Index, cascade bool) error {
	what := "constraint " + name + " on table " + a.Binder.Names.DisplayTableName(a.Base)
	var views []depend.Object
	for _, v := range a.Binder.Config.Catalog.ViewsOf(a.Base.OID) {
		if index == nil && v.View.NeedsKey(a.Base.OID) {
			x := depend.Table(a.Binder, v)
			x.DependsOn = what
			views = append(views, x)
		}
	}
	for _, d := range a.Binder.Config.Catalog.RoutinesUsing(a.Base.OID, -1) {
		if body := d.Routine.Body; index == nil && body.NeedsKey(a.Base.OID) || index != nil && body.NeedsArbiter(index.OID) {
			x := depend.Definition(a.Binder, d)
			x.DependsOn = what
			views = append(views, x)
		}
	}
	more, err := depend.Dependents(a.Binder, views...)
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
func (a *Alterer) dropViewsAndPolicies(all []depend.Object, cascade bool) ([]depend.Object, error) {
	var views, policies []depend.Object
	for _, x := range all {
		switch {
		case x.Table != nil && !slices.Contains(a.Plan.Drop.Tables, core.TableRefOf(x.Table)):
			a.Binder.Names.DependOnTable(x.Table)
			a.Plan.Drop.Tables, views = append(a.Plan.Drop.Tables, core.TableRefOf(x.Table)), append(views, x)
		case x.Definition != nil && !slices.Contains(a.Plan.Drop.Definitions, x.Definition.Ref()):
			a.Plan.Drop.Definitions, views = append(a.Plan.Drop.Definitions, x.Definition.Ref()), append(views, x)
		case x.Kind == depend.PolicyPart && removePolicy(a.mutableTable(x.ParentTable), x.ParentTable.Security.Policies[x.Position].Name):
			policies = append(policies, x)
		case x.Kind == depend.TriggerPart && a.dropTriggerDependent(x):
			policies = append(policies, x)
		case x.Table != nil || x.Definition != nil || x.Kind == depend.PolicyPart || x.Kind == depend.TriggerPart: // already dropped
		case slices.ContainsFunc(all, func(y depend.Object) bool { return y.Definition != nil && y.Name == x.DependsOn }):
			if policies = append(policies, x); cascade {
				return nil, a.Binder.Privileges.ErrorOr(pgerror.NotSupported("ALTER TABLE ... CASCADE to %s while %s uses it", x.DependsOn, x.Name).
					WithHint("Drop %s first.", x.DependsOn))
			}
		}
	}
	return append(views, policies...), nil
}

func (a *Alterer) renameColumn(x *ast.RenameColumn) error {
	i := a.FindColumn(x.From.Name)
	if i < 0 {
		return pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", x.From.Name)
	}
	if a.FindColumn(x.To.Name) >= 0 {
		return pgerror.New(pgerror.DuplicateColumn, "column %q of relation %q already exists", x.To.Name, a.Table.Name)
	}
	if err := cmp.Or(CheckNewColumnName(a.Table, x.To.Name), checkGroupColumnName(a.Table, i, x.To.Name)); err != nil {
		return err
	}
	a.renameInPolicyOptions(x.From.Name, x.To.Name)
	a.Table.Columns[i].Name = x.To.Name
	a.Changed, a.recheckPlacement = true, true
	for k := range a.Table.Checks {
		c := &a.Table.Checks[k]
		if err := renameColumnInExpr(&c.Text, &c.Expr, i, x.To.Name); err != nil {
			return err
		}
	}
	for k := range a.Table.Columns {
		if g := a.Table.Columns[k].Generated; g != nil {
			renamed := *g
			if err := renameColumnInExpr(&renamed.Text, &renamed.Expr, i, x.To.Name); err != nil {
				return err
			}
			a.Table.Columns[k].Generated = &renamed
		}
	}
	err := RewriteDivision(a.Table, func(text *string, encoded *[]byte) error { return renameColumnInExpr(text, encoded, i, x.To.Name) })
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
	return a.EachPolicyCondition(func(_ *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error { return rename(c) })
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

func (a *Alterer) alterColumn(x *ast.AlterColumn) error {
	i, err := a.existingColumn(x.Name)
	if err != nil {
		return err
	}
	c := &a.Table.Columns[i]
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
			err := pgerror.New(pgerror.SyntaxError, "column %q of relation %q is a generated column", c.Name, a.Table.Name)
			if x.Change == ast.DropDefault {
				err = err.WithHint("Use ALTER TABLE ... ALTER COLUMN ... DROP EXPRESSION instead.")
			}
			return err
		}
		if c.Identity {
			return pgerror.New(pgerror.SyntaxError, "column %q of relation %q is an identity column", c.Name, a.Table.Name)
		}
		c.Serial, c.Sequence, c.NewSequence, c.Default = false, 0, nil, nil
		if seq := nextvalSequence(a.Binder, x.Expr); seq != nil && c.Type.IsInteger() && a.Table.View == nil {
			c.Serial, c.Sequence = true, seq.OID
		} else if x.Change == ast.SetDefault {
			if c.Default, err = ColumnDefault(a.Binder, c, x.Expr, x.Text); err != nil {
				return err
			}
		}
	case ast.SetNotNull:
		if c.NotNull {
			return nil
		}
		c.NotNull = true
	case ast.DropNotNull:
		switch identity, _ := a.Table.IdentityKey(); {
		case c.Identity:
			return pgerror.New(pgerror.SyntaxError, "column %q of relation %q is an identity column", c.Name, a.Table.Name)
		case slices.Contains(a.Table.PrimaryKey, i) && !a.Table.HiddenKey(), a.inPrimaryKeyIndex(i):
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
	a.Changed = true
	return nil
}
