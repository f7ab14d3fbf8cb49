package drop

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
)

// Builder collects the objects that a statement drops. It finds their dependents in the same way for every kind
// of object. For example, a table is a dependent of its schema.
type Builder struct {
	*core.Binder
	Spec    catalog.DropRequest
	roots   []depend.Object // the objects that the statement names
	Notices []plan.Notice
}

// AddTable adds a table or view to the objects to drop.
func (d *Builder) AddTable(t *catalog.Table) {
	if !slices.ContainsFunc(d.Spec.Tables, func(r catalog.TableRef) bool { return r.ID == t.ID }) {
		d.Spec.Tables = append(d.Spec.Tables, core.TableRefOf(t))
		d.roots = append(d.roots, depend.Table(d.Binder, t))
	}
}

// AddSchema adds a schema to the objects to drop.
func (d *Builder) AddSchema(s *catalog.Schema) {
	if !slices.ContainsFunc(d.Spec.Schemas, func(r catalog.SchemaRef) bool { return r.ID == s.ID }) {
		d.Spec.Schemas = append(d.Spec.Schemas, catalog.SchemaRef{ID: s.ID, Version: s.Version})
		d.roots = append(d.roots, depend.Object{ID: depend.ID{OID: s.ID}, Name: "schema " + s.Name, Schema: s})
	}
}

// AddDefinition adds a definition to the objects to drop.
func (d *Builder) AddDefinition(x *catalog.Definition) {
	if !slices.Contains(d.Spec.Definitions, x.Ref()) {
		d.Spec.Definitions = append(d.Spec.Definitions, x.Ref())
		d.roots = append(d.roots, depend.Definition(d.Binder, x))
	}
}

// Plan returns the plan that drops the objects. If they have dependents, it drops those too with cascade, and fails without.
func (d *Builder) Plan(tag string, cascade bool) (*plan.Plan, error) {
	list, err := depend.Dependents(d.Binder, d.roots...)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(d.roots, list)
	reported := slices.DeleteFunc(slices.Clone(list), func(x depend.Object) bool {
		return x.From != 0 && slices.ContainsFunc(all, func(o depend.Object) bool { return o.ID == depend.ID{OID: x.From} })
	})
	if len(reported) > 0 && !cascade {
		err := depend.ErrHasDependents(d.roots[0].Name, reported)
		if len(d.roots) > 1 {
			err.Message = "cannot drop desired object(s) because other objects depend on them"
		}
		return nil, d.Privileges.ErrorOr(err)
	}
	var referencing []catalog.TableRef
	for _, x := range list {
		if x.InDomain {
			return nil, d.Privileges.ErrorOr(depend.ErrUsedByDomain(x))
		}
		if x.IsAttribute {
			return nil, d.Privileges.ErrorOr(pgerror.NotSupported("dropping %s with CASCADE while %s uses it", x.DependsOn, x.Name).
				WithHint("Drop the attribute or its type first."))
		}
		if x.Table != nil {
			d.Spec.Tables = append(d.Spec.Tables, core.TableRefOf(x.Table))
			d.Names.DependOnTable(x.Table)
		}
		if x.ParentTable != nil && !x.AltersTable() {
			referencing = core.AddRef(referencing, x.ParentTable)
			d.Names.DependOnTable(x.ParentTable)
		}
		if x.Definition != nil {
			d.Spec.Definitions = append(d.Spec.Definitions, x.Definition.Ref())
		}
	}
	altered, err := d.alterTables(list)
	if err != nil {
		return nil, err
	}
	parents, err := d.releaseSubtables(all, cascade)
	altered = append(altered, parents...)
	return &plan.Plan{Tag: tag, Root: &plan.Drop{Spec: d.Spec, Reduced: altered, Referencing: referencing, Notices: append(d.Notices, depend.CascadeNotices(reported)...)}}, err
}

// SkipMissing adds the notice of DROP IF EXISTS and returns true if err says that a routine or an operator does not
// exist, or that a schema or a type in its name does not.
func (d *Builder) SkipMissing(err error, what string) bool {
	switch e := pgerror.As(err); {
	case e == nil:
		return false
	case e.Code == pgerror.UndefinedFunction:
		d.Notices = append(d.Notices, core.SkipNotice("%s does not exist", what))
	case e.Code == pgerror.UndefinedObject, e.Code == pgerror.InvalidSchemaName:
		d.Notices = append(d.Notices, core.SkipNotice("%s", e.Message))
	default:
		return false
	}
	return true
}

// alterTables returns the changes that remove the dependent parts in list from tables that are not dropped.
func (d *Builder) alterTables(list []depend.Object) (changes []*plan.AlterTable, err error) {
	var alterers []*tables.Alterer
	for _, x := range list {
		if !x.AltersTable() {
			continue
		}
		at := slices.IndexFunc(alterers, func(a *tables.Alterer) bool { return a.Base.OID == x.ParentTable.OID })
		if at < 0 {
			d.Names.DependOnTable(x.ParentTable)
			at, alterers = len(alterers), append(alterers, tables.NewAlterer(d.Binder, x.ParentTable))
		}
		if err := alterers[at].RemovePart(x); err != nil {
			return nil, err
		}
	}
	d.Dropping = make(map[object.TableID]bool)
	for _, t := range d.Spec.Tables {
		d.Dropping[t.ID] = true
	}
	early := map[object.TableID]bool{} // views dropped ahead of the columns that they read
	for _, a := range alterers {
		a.Plan.Notices = nil // the DROP lists its dependents itself
		if err := a.Finish(d.Context); err != nil {
			return nil, err
		}
		if len(a.Plan.Altered) > 0 || slices.ContainsFunc(alterers, func(o *tables.Alterer) bool { return tables.AltersFollowingTable(a.Plan, o.Base.ID) }) { // could conflict with the changes to the other tables
			return nil, pgerror.NotSupported("cascading a drop to a column that another table depends on")
		}
		views := slices.DeleteFunc(a.Plan.Drop.Tables, func(v catalog.TableRef) bool { return early[v.ID] })
		for _, v := range views {
			early[v.ID] = true
		}
		a.Plan.Drop.Tables = views
		changes = append(changes, a.Plan)
	}
	d.Spec.Tables = slices.DeleteFunc(d.Spec.Tables, func(t catalog.TableRef) bool { return early[t.ID] })
	return changes, nil
}
