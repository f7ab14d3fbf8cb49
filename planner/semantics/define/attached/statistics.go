package attached

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/drop"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// PostgreSQL's limits for statistics objects.
const (
	maxStatisticsColumns = 8
	maxStatisticsTarget  = 10000
)

// CreateStatistics binds CREATE STATISTICS.
func CreateStatistics(b *core.Binder, s *ast.CreateStatistics) (*plan.Plan, error) {
	t, err := statisticsTable(b, s.Table)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	schema, err := b.CreationSchema(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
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
func statisticsTable(b *core.Binder, name ast.TableName) (*catalog.Table, error) {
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

// ExistingStatistics looks up a statistics object.
func ExistingStatistics(b *core.Binder, n ast.TableName) (*catalog.Definition, error) {
	path := b.Names.SearchPath()
	if n.Schema != "" {
		schema := b.Names.LookupSchema(n.Schema)
		if schema == nil {
			return nil, resolve.UndefinedSchemaError(n.Schema)
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		if d := b.Config.Catalog.Definition(catalog.QualifiedName{Schema: schema, Name: n.Name, Space: catalog.StatisticsNames}); d != nil {
			return d, nil
		}
	}
	return nil, pgerror.New(pgerror.UndefinedObject, "statistics object %q does not exist", resolve.QualifiedName(n))
}

// IsMissingObject reports whether IF EXISTS turns the error of a lookup into a notice.
func IsMissingObject(err error) bool {
	return pgerror.HasCode(err, pgerror.UndefinedObject) || pgerror.HasCode(err, pgerror.InvalidSchemaName)
}

// AlterStatistics binds ALTER STATISTICS.
func AlterStatistics(b *core.Binder, s *ast.AlterStatistics) (*plan.Plan, error) {
	out := &plan.ChangeDefinitions{}
	p := &plan.Plan{Tag: "ALTER STATISTICS", Root: out}
	old, err := ExistingStatistics(b, s.Name)
	if s.IfExists && IsMissingObject(err) {
		out.Notices = []plan.Notice{core.SkipNotice("statistics object %q does not exist", resolve.QualifiedName(s.Name))}
		return p, nil
	} else if err != nil {
		return nil, err
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	next := *old
	switch {
	case s.Owner != nil:
		p.Root, err = b.ChangeOwnerInSchema(old.Schema, old.OID, old.Class, *s.Owner)
		return p, err
	case s.Target != nil:
		next.Statistics = new(*old.Statistics)
		out.Notices, err = setStatisticsTarget(next.Statistics, *s.Target)
	case s.Rename != nil:
		next.Name = s.Rename.Name
		err = checkNewStatisticsName(b, &next)
	default:
		var schema *catalog.Schema
		if schema, err = b.SetSchemaTarget("statistics object", old.FullName(), s.Schema.Name); err == nil && schema.ID != old.Schema {
			next.Schema = schema.ID
			err = checkNewStatisticsName(b, &next)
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
func checkNewStatisticsName(b *core.Binder, d *catalog.Definition) error {
	b.Privileges.RequireSchema(d.Schema, privilege.Create)
	if b.Config.Catalog.Definition(d.FullName()) == nil {
		return nil
	}
	return b.Privileges.ErrorOr(pgerror.New(pgerror.DuplicateObject, "statistics object %q already exists in schema %q", d.Name, b.Names.SchemaName(d.Schema)))
}

// DropStatistics binds DROP STATISTICS.
func DropStatistics(b *core.Binder, s *ast.DropStatistics) (*plan.Plan, error) {
	d := drop.Builder{Binder: b}
	for _, n := range s.Names {
		x, err := ExistingStatistics(b, n)
		if s.IfExists && IsMissingObject(err) {
			d.Notices = append(d.Notices, core.SkipNotice("statistics object %q does not exist", resolve.QualifiedName(n)))
			continue
		}
		if err = cmp.Or(err, b.Budget.Interrupted()); err != nil {
			return nil, err
		}
		b.Privileges.Require(catalog.RequiredPrivilege{OID: x.OID, Class: x.Class, Owner: true, OwningSchema: x.Schema})
		d.AddDefinition(x)
	}
	return d.Plan("DROP STATISTICS", s.Cascade)
}
