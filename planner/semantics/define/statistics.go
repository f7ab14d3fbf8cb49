package define

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// PostgreSQL's limits for statistics objects.
const (
	maxStatisticsColumns = 8
	maxStatisticsTarget  = 10000
)

// createStatistics binds CREATE STATISTICS.
func (b *binder) createStatistics(s *ast.CreateStatistics) (*plan.Plan, error) {
	if err := b.Config.Catalog.Cluster.Require(format.StatisticsObjects, "CREATE STATISTICS"); err != nil {
		return nil, err
	}
	t, err := b.statisticsTable(s.Table)
	if err != nil {
		return nil, bind.WithoutPosition(err)
	}
	schema, err := b.creationSchema(s.Name)
	if err != nil {
		return nil, bind.WithoutPosition(err)
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	d := catalog.Definition{Class: catalog.StatisticsClass, Schema: schema, Name: s.Name.Name, Statistics: &catalog.StatisticsObject{Table: t.OID}}
	out := &plan.ChangeDefinitions{}
	p := &plan.Plan{Tag: "CREATE STATISTICS", Root: out}
	if b.Config.Catalog.Definition(d.FullName()) != nil {
		err := pgerror.New(pgerror.DuplicateObject, "statistics object %q already exists", d.Name)
		if !s.IfNotExists {
			return nil, b.Privileges.ErrorOr(err)
		}
		out.Notices = []plan.Notice{{Code: err.Code, Message: err.Message + ", skipping"}}
		return p, nil
	}
	if d.Statistics.Columns, err = statisticsColumns(t, s.Columns); err != nil {
		return nil, b.Privileges.ErrorOr(err)
	}
	if d.Statistics.Kinds, err = statisticsKinds(s.Kinds); err != nil {
		return nil, err
	}
	out.Change = catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}
	return p, nil
}

// statisticsTable looks up the table of a new statistics object, and requires its ownership.
func (b *binder) statisticsTable(name ast.TableName) (*catalog.Table, error) {
	t, err := b.Names.LookupAlterable(name)
	switch {
	case err != nil:
		return nil, err
	case t.IsView():
		return nil, pgerror.New(pgerror.WrongObjectType, "cannot define statistics for relation %q", t.Name).
			WithDetail("This operation is not supported for views.")
	case b.Config.Catalog.Temporary(t):
		return nil, pgerror.NotSupported("CREATE STATISTICS on a temporary table")
	}
	b.Privileges.RequireOwnership(t.OID, catalog.TableClass)
	b.Names.DependOnTable(t)
	return t, nil
}

func statisticsColumns(t *catalog.Table, names []ast.Ident) (list []int, err error) {
	if len(names) > maxStatisticsColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "cannot have more than %d columns in statistics", maxStatisticsColumns)
	}
	for _, name := range names {
		i := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return !c.Dropped && !c.Hidden && c.Name == name.Name })
		if i < 0 {
			return nil, pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", name.Name)
		}
		if typ := t.Columns[i].Type; !typ.IsComparable() {
			return nil, pgerror.New(pgerror.FeatureNotSupported,
				"column %q cannot be used in statistics because its type %s has no default btree operator class", name.Name, typ)
		}
		list = append(list, i)
	}
	slices.Sort(list)
	switch {
	case len(list) < 2:
		return nil, pgerror.New(pgerror.InvalidObjectDefinition, "extended statistics require at least 2 columns")
	case len(slices.Compact(slices.Clone(list))) < len(list):
		return nil, pgerror.New(pgerror.DuplicateColumn, "duplicate column name in statistics definition")
	}
	return list, nil
}

// statisticsKinds returns catalog.StatisticsObject.Kinds. No names means all kinds.
func statisticsKinds(names []ast.Ident) (letters string, err error) {
	kinds := catalog.StatisticsKinds()
	for _, name := range names {
		if !slices.ContainsFunc(kinds, func(k catalog.StatisticsKind) bool { return k.Name == name.Name }) {
			return "", pgerror.New(pgerror.SyntaxError, "unrecognized statistics kind %q", name.Name)
		}
	}
	for _, k := range kinds {
		if len(names) == 0 || slices.ContainsFunc(names, func(name ast.Ident) bool { return name.Name == k.Name }) {
			letters += string(k.Letter)
		}
	}
	return letters, nil
}

// existingStatistics looks up a statistics object.
func (b *binder) existingStatistics(n ast.TableName) (*catalog.Definition, error) {
	path := b.Names.SearchPath()
	if n.Schema != "" {
		schema := b.Names.LookupSchema(n.Schema)
		if schema == nil {
			return nil, bind.UndefinedSchemaError(n.Schema)
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		if d := b.Config.Catalog.Definition(catalog.QualifiedName{Schema: schema, Name: n.Name, Space: catalog.StatisticsNames}); d != nil {
			return d, nil
		}
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "statistics object %q does not exist", bind.QualifiedName(n))
}

// isMissingObject reports whether IF EXISTS turns the error of a lookup into a notice.
func isMissingObject(err error) bool {
	return pgerror.HasCode(err, pgerror.UndefinedObject) || pgerror.HasCode(err, pgerror.InvalidSchemaName)
}

// alterStatistics binds ALTER STATISTICS.
func (b *binder) alterStatistics(s *ast.AlterStatistics) (*plan.Plan, error) {
	out := &plan.ChangeDefinitions{}
	p := &plan.Plan{Tag: "ALTER STATISTICS", Root: out}
	old, err := b.existingStatistics(s.Name)
	if s.IfExists && isMissingObject(err) {
		out.Notices = []plan.Notice{skipNotice("statistics object %q does not exist", bind.QualifiedName(s.Name))}
		return p, nil
	} else if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	next := *old
	switch {
	case s.Owner != nil:
		p.Root, err = b.changeOwnerInSchema(old.Schema, old.OID, old.Class, *s.Owner)
		return p, err
	case s.Target != nil:
		next.Statistics = new(*old.Statistics)
		out.Notices, err = setStatisticsTarget(next.Statistics, *s.Target)
	case s.Rename != nil:
		next.Name = s.Rename.Name
		err = b.checkNewStatisticsName(&next)
	default:
		var schema *catalog.Schema
		if schema, err = b.setSchemaTarget("statistics object", old.FullName(), s.Schema.Name); err == nil && schema.ID != old.Schema {
			next.Schema = schema.ID
			err = b.checkNewStatisticsName(&next)
		}
	}
	out.Change.Set = []catalog.Definition{next}
	return p, err
}

func setStatisticsTarget(x *catalog.StatisticsObject, target int32) ([]plan.Notice, error) {
	switch {
	case target < -1:
		return nil, pgerror.New(pgerror.InvalidParameterValue, "statistics target %d is too low", target)
	case target == -1:
		x.Target = nil
	case target > maxStatisticsTarget:
		x.Target = new(int32(maxStatisticsTarget))
		return []plan.Notice{{Code: pgerror.InvalidParameterValue, Message: fmt.Sprintf("lowering statistics target to %d", maxStatisticsTarget)}}, nil
	default:
		x.Target = &target
	}
	return nil, nil
}

// checkNewStatisticsName checks that a statistics object can be renamed or moved to the name of d.
func (b *binder) checkNewStatisticsName(d *catalog.Definition) error {
	b.Privileges.RequireSchema(d.Schema, privilege.Create)
	if b.Config.Catalog.Definition(d.FullName()) == nil {
		return nil
	}
	return b.Privileges.ErrorOr(pgerror.New(pgerror.DuplicateObject, "statistics object %q already exists in schema %q", d.Name, b.Names.SchemaName(d.Schema)))
}

// dropStatistics binds DROP STATISTICS.
func (b *binder) dropStatistics(s *ast.DropStatistics) (*plan.Plan, error) {
	d := dropBuilder{binder: b}
	for _, n := range s.Names {
		x, err := b.existingStatistics(n)
		if s.IfExists && isMissingObject(err) {
			d.notices = append(d.notices, skipNotice("statistics object %q does not exist", bind.QualifiedName(n)))
			continue
		}
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return nil, err
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: x.OID, Class: x.Class, Owner: true, OwningSchema: x.Schema})
		d.addDefinition(x)
	}
	return d.plan("DROP STATISTICS", s.Cascade)
}

// dropStatisticsOn drops the statistics objects that include a column. They need neither CASCADE nor a message.
func (a *tableAlterer) dropStatisticsOn(column int) {
	for _, d := range a.binder.Config.Catalog.StatisticsOn(a.base.OID, column) {
		if !slices.Contains(a.plan.Drop.Definitions, d.Ref()) {
			a.plan.Drop.Definitions = append(a.plan.Drop.Definitions, d.Ref())
		}
	}
}
