package tables

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Limits on a table definition.
const (
	MaxColumns    = 1600
	maxKeyColumns = 32
	maxName       = 63 // bytes
)

// RelationCreationSchema returns the schema in which to create a table, view or sequence, which may be temporary.
func RelationCreationSchema(b *core.Binder, name ast.TableName, kept ast.Persistence, at int) (object.OID, error) {
	if kept == ast.Temporary { // unlogged tables are stored like permanent ones
		if name.Schema != "" && name.Schema != "pg_temp" && name.Schema != b.Config.TempSchema {
			return 0, pgerror.New(pgerror.InvalidTableDefinition, "cannot create temporary relation in non-temporary schema").At(at)
		}
		name.Schema = "pg_temp"
		b.Privileges.Require(catalog.RequiredPrivilege{OID: b.Config.Catalog.DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Temporary})
	}
	return b.CreationSchema(name)
}

// Create binds CREATE TABLE.
func Create(ctx context.Context, b *core.Binder, s *ast.CreateTable) (*plan.Plan, error) {
	schema, err := RelationCreationSchema(b, s.Name, s.Persistence, s.Position())
	if err != nil {
		return nil, err
	}
	p := &plan.Plan{Tag: "CREATE TABLE"}
	b.Privileges.RequireSchema(schema, privilege.Create)
	if RelationExists(b, catalog.QualifiedName{Schema: schema, Name: s.Name.Name}) {
		if !s.IfNotExists {
			return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
		}
		p.Root = &plan.CreateTable{Spec: catalog.TableSpec{Table: &catalog.Table{Name: s.Name.Name}, IfNotExists: true}, Exists: true}
		return p, nil
	}
	if other := b.Config.Catalog.TypeNamed(schema, s.Name.Name); other != nil && other.Composite != nil {
		return nil, pgerror.New(pgerror.DuplicateTable, "relation %q already exists", s.Name.Name)
	}
	d := &Builder{Binder: b, Table: &catalog.Table{Schema: schema, Name: s.Name.Name}}
	d.Table.Unlogged = s.Persistence == ast.Unlogged
	parent, err := d.parentOfNewTable(s)
	if err == nil && parent != nil {
		err = d.inheritColumns(parent)
	}
	if err != nil {
		return nil, err
	}
	at := 0
	for i := range s.Likes {
		if err := d.defineColumns(s.Columns[at:s.Likes[i].Before]); err != nil {
			return nil, err
		}
		if err := d.applyLike(&s.Likes[i]); err != nil {
			return nil, err
		}
		at = s.Likes[i].Before
	}
	if s.Bound != nil {
		err = d.constrainPartitionColumns(s.Columns)
		err = cmp.Or(err, d.likeIndexes(&ast.LikeTable{}, parent, columnMap(parent, d.Table)))
	} else {
		err = d.defineColumns(s.Columns[at:])
	}
	if err != nil {
		return nil, err
	}
	if err := d.defineConstraints(s.Constraints); err != nil {
		return nil, err
	}
	if err := d.CompleteStorageKey(); err != nil {
		return nil, err
	}
	options, err := SetTenantOption(b, d.Table, s.Options)
	if err != nil {
		return nil, err
	}
	if err := CheckSchemaGroupOptions(b, d.Table, options); err != nil {
		return nil, err
	}
	if _, follows, _ := followOption(options); follows {
		if err := checkFollowingOptions(d.Table, options); err != nil {
			return nil, err
		}
	}
	model := d.placementModel(parent, options)
	o := d.inheritedPlacement(model)
	if err := o.Set(options); err != nil {
		return nil, err
	}
	if err := d.prefixKeyWithGroup(o.options); err != nil {
		return nil, err
	}
	if err := d.addPendingChecks(); err != nil {
		return nil, err
	}
	if err := cmp.Or(d.divide(s.PartitionBy), d.addPendingKeys()); err != nil {
		return nil, err
	}
	if parent != nil {
		if err := d.inheritAtCreation(parent); err != nil {
			return nil, err
		}
	}
	if err := Place(ctx, b, d.Table, &o); err != nil {
		return nil, err
	}
	if err := cmp.Or(d.followAtCreation(options), d.followLike(model)); err != nil {
		return nil, err
	}
	if model != nil && model != parent { // if the server undoes the placement of the model, it must include this table
		d.Table.Spread = model.Spread
	}
	for i := range d.Table.Indexes { // copied by LIKE
		if err := d.chooseIndexStorage(&d.Table.Indexes[i]); err != nil {
			return nil, err
		}
	}
	if err := d.addCompanions(nil); err != nil {
		return nil, err
	}
	d.chooseCaseFolding(nil)
	d.placeIndexEntries(nil)
	create := &plan.CreateTable{Spec: catalog.TableSpec{Table: d.Table, IfNotExists: s.IfNotExists, Owner: b.Config.Role, Comments: d.comments}, Notices: d.notices}
	if create.Parent, err = d.finishSubtable(ctx, parent); err != nil {
		return nil, err
	}
	p.Root = create
	return p, CheckTableSize(b.Config.Catalog, d.Table)
}
