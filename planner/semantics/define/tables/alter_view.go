package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// alterTarget looks up the relation of an ALTER TABLE or ALTER VIEW, and checks that its kind supports every
// action.
func alterTarget(b *core.Binder, s *ast.AlterTable) (*catalog.Table, error) {
	t, err := b.Names.LookupAlterable(s.Table.Name)
	if err != nil {
		return nil, err
	}
	if s.Kind != ast.PlainTable && t.Kind() != s.Kind.String() {
		return nil, core.ErrWrongKind(s.Kind, t.Name)
	}
	if t.View == nil {
		return t, nil
	}
	for _, action := range s.Actions {
		if x, ok := action.(*ast.AlterColumn); ok && t.IsView() && (x.Change == ast.SetDefault || x.Change == ast.DropDefault) {
			continue
		}
		if !t.IsView() && tunesStorage(action) {
			continue
		}
		switch action.(type) {
		case *ast.RenameTable, *ast.RenameColumn, *ast.SetSchema, *ast.SetOwner, *ast.SetOptions:
		default:
			return nil, pgerror.New(pgerror.WrongObjectType, "this ALTER action cannot be performed on relation \"%s\"", t.Name).
				WithDetail("This operation is not supported for %ss.", t.Kind())
		}
	}
	return t, nil
}

// tunesStorage reports whether an action is CLUSTER ON, or sets a column's storage or statistics. A materialized view
// accepts these actions, and ignores them as a table does.
func tunesStorage(action ast.AlterAction) bool {
	switch x := action.(type) {
	case *ast.AlterColumn:
		return x.Change == ast.SetColumnStorage
	case *ast.SetStorage:
		return x.Index.Name != ""
	}
	return false
}

// ViewOptions parses the WITH (...) list and the CHECK OPTION of CREATE VIEW into v.
func ViewOptions(v *catalog.View, list []ast.Option, check string) error {
	if err := core.EachOption(list, func(o *core.OptionItem) (err error) {
		switch o.Name {
		case "security_barrier":
			v.Barrier, err = o.Bool()
		case "security_invoker":
			v.Invoker, err = o.Bool()
		case "check_option":
			if check != "" {
				return pgerror.New(pgerror.InvalidParameterValue, "parameter \"check_option\" specified more than once")
			}
			if check = o.Text; check != "local" && check != "cascaded" {
				return pgerror.New(pgerror.InvalidParameterValue, "invalid value for enum option \"check_option\": %s", o.Text).
					WithDetail("Valid values are \"local\" and \"cascaded\".")
			}
		default:
			return o.ErrUnknown()
		}
		return err
	}); err != nil {
		return resolve.WithoutPosition(err)
	}
	v.Check = map[string]catalog.CheckOption{"local": catalog.LocalCheck, "cascaded": catalog.CascadedCheck}[check]
	return nil
}

// setViewOptions handles ALTER VIEW ... SET (...) and RESET (...).
func (a *Alterer) setViewOptions(x *ast.SetOptions) error {
	v := *a.Table.View
	given := catalog.View{}
	list := slices.Clone(x.Options)
	for i := range list {
		if o := &list[i]; x.Reset && o.Name == "check_option" {
			o.Value = &ast.Literal{Pos: o.Pos, Kind: ast.String, Text: "local"}
		}
	}
	if err := ViewOptions(&given, list, ""); err != nil {
		return err
	}
	for _, o := range list {
		switch o.Name {
		case "security_barrier":
			v.Barrier = given.Barrier && !x.Reset
		case "security_invoker":
			v.Invoker = given.Invoker && !x.Reset
		case "check_option":
			if v.Check = given.Check; x.Reset {
				v.Check = catalog.NoCheck
			}
		}
	}
	a.Table.View, a.Changed = &v, true
	return SetWritable(a.Binder, a.Table)
}

// dependentViews returns the views that depend directly or indirectly on a column, in the order in which they would
// be dropped.
func dependentViews(b *core.Binder, t *catalog.Table, column int) ([]depend.Object, error) {
	list, err := depend.Dependents(b, depend.Column(b, t, column))
	return slices.DeleteFunc(list, func(x depend.Object) bool { return x.Table == nil }), err
}

// WithQuery returns a copy of v with a result of deparse.Store as its query.
func WithQuery(v, stored *catalog.View) *catalog.View {
	next := *v
	next.Text, next.Uses, next.Names, next.Bound = stored.Text, stored.Uses, stored.Names, stored.Bound
	next.Zone, next.DateOrder, next.IntervalStyle = "", 0, 0
	return &next
}

// SetWritable determines whether a view is automatically updatable. It fails if the view has a CHECK OPTION but is
// not updatable.
func SetWritable(b *core.Binder, t *catalog.Table) error {
	var err error
	if t.View.Writable, err = b.UpdatableViewColumns(t); t.View.Writable != nil || t.View.Check == catalog.NoCheck {
		return nil
	}
	if pgerror.HasCode(err, pgerror.FeatureNotSupported) {
		return err
	}
	return pgerror.New(pgerror.FeatureNotSupported, "WITH CHECK OPTION is supported only on automatically updatable views")
}
