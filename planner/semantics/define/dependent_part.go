package define

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// partDependent returns the dependentObject for a part of t. The part is dropped silently with the table or with
// any of the given columns.
func (b *binder) partDependent(t *catalog.Table, id dependentID, name string, columns ...int) dependentObject {
	x := dependentObject{dependentID: id, name: name, parentTable: t, containedIn: []dependentID{{oid: t.OID}}}
	for _, c := range columns {
		x.containedIn = append(x.containedIn, columnID(t, c))
	}
	return x
}

func (b *binder) columnDependent(t *catalog.Table, column int) dependentObject {
	name := t.Columns[column].Name
	x := b.partDependent(t, columnID(t, column), "column "+name+" of table "+b.Names.DisplayTableName(t))
	x.partName = name
	return x
}

func (b *binder) defaultDependent(t *catalog.Table, column int) dependentObject {
	name := "default value for column " + t.Columns[column].Name + " of " + t.Kind() + " " + b.Names.DisplayTableName(t)
	return b.partDependent(t, dependentID{t.OID, defaultPart, column}, name, column)
}

func (b *binder) checkDependent(t *catalog.Table, i int) dependentObject {
	name := t.Checks[i].Name
	x := b.partDependent(t, dependentID{t.OID, checkPart, i}, "constraint "+name+" on table "+b.Names.DisplayTableName(t), expr.StoredColumns(t.Checks[i].Expr)...)
	x.partName = name
	return x
}

func (b *binder) indexDependent(t *catalog.Table, index *catalog.Index) dependentObject {
	name := "index " + strings.TrimSuffix(b.Names.DisplayTableName(t), t.Name) + index.Name
	return b.partDependent(t, dependentID{oid: index.OID}, name, index.Reads...)
}

func (b *binder) foreignKeyDependent(r catalog.ReferencingKey) dependentObject {
	x := b.partDependent(r.Table, dependentID{oid: r.Key.OID}, "constraint "+r.Key.LastName()+" on table "+b.Names.DisplayTableName(r.Table), r.Key.Columns...)
	x.foreignKey = &r
	if r.Key.Dropped() {
		x.from = r.Key.Parent
	}
	return x
}

func (b *binder) policyDependent(t *catalog.Table, i int) dependentObject {
	name := t.Security.Policies[i].Name
	x := b.partDependent(t, dependentID{t.OID, policyPart, i}, "policy "+name+" on table "+b.Names.DisplayTableName(t))
	x.partName = name
	return x
}

// partsReading returns the generated columns, row security policies and triggers of t that read a column.
func (b *binder) partsReading(t *catalog.Table, column int) (list []dependentObject) {
	for i := range t.Columns {
		if g := t.Columns[i].Generated; g != nil && !t.Columns[i].IndexValue && slices.Contains(expr.StoredColumns(g.Expr), column) {
			list = append(list, b.columnDependent(t, i))
		}
	}
	for i := range t.Security.Policies {
		if policyReads(t, i, column) {
			list = append(list, b.policyDependent(t, i))
		}
	}
	for _, g := range triggersUsing(t, column) {
		list = append(list, b.triggerDependent(t, g))
	}
	return list
}

func policyReads(t *catalog.Table, policy, column int) bool {
	reads := func(c *catalog.StoredExpr) bool {
		return c != nil && (c.Reads(t.OID, column) || c.Names == nil && slices.Contains(expr.StoredColumns(c.Expr), column))
	}
	return reads(t.Security.Policies[policy].Using) || reads(t.Security.Policies[policy].Check)
}

// definitionUsage collects the objects that use each type or sequence.
type definitionUsage struct {
	*binder
	usersByOID map[object.OID][]dependentObject
}

// usersOf returns the objects that use a definition or the row type of a table, or that name a table as a regclass. It
// considers only the current database, because another database may have the same extension installed.
func (b *binder) usersOf(id object.OID) ([]dependentObject, error) {
	snap, u := b.Config.Catalog, definitionUsage{b, make(map[object.OID][]dependentObject)}
	definitions, tables := snap.DefinitionsUsing(id), snap.TablesUsing(id)
	if d := snap.Definitions.Get(id); snap.TableByOID(id) == nil && (d == nil || d.Class == catalog.ExtensionClass) {
		definitions, tables = nil, nil // the catalog does not index the uses of extensions and their types
		for _, schema := range snap.Schemas.Sorted() {
			definitions, tables = append(definitions, snap.DefinitionsIn(schema.ID)...), append(tables, snap.TablesIn(schema.ID)...)
		}
	}
	for _, d := range snap.ExtensionTypes() {
		u.add([]objectUse{{oid: snap.Extension(d.Extension()).OID}}, func() dependentObject { return b.definitionDependent(d) })
	}
	for _, d := range definitions {
		if d.Domain != nil && snap.SchemaByID(d.Schema) != nil {
			u.addDomain(d)
		}
		if d.Composite != nil && snap.SchemaByID(d.Schema) != nil {
			u.addComposite(d)
		}
		u.addDependencies(d)
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
	}
	for _, t := range tables {
		if snap.SchemaByID(t.Schema) != nil {
			u.addTable(t)
		}
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
	}
	return u.usersByOID[id], nil
}

// addDependencies records the objects that a routine or an operator uses.
func (u definitionUsage) addDependencies(d *catalog.Definition) {
	if d.Routine == nil && d.Operator == nil || u.Config.Catalog.SchemaByID(d.Schema) == nil {
		return
	}
	var uses []objectUse
	if d.Routine != nil { // tells the uses of array types apart
		uses = u.usedByRoutine(d.Routine)
	}
	for _, id := range d.Dependencies() {
		if !slices.ContainsFunc(uses, func(known objectUse) bool { return known.oid == id }) {
			uses = append(uses, objectUse{oid: id})
		}
	}
	u.add(uses, func() dependentObject { return u.definitionDependent(d) })
}

func (u definitionUsage) addDomain(d *catalog.Definition) {
	u.add(u.typeUses(d.Domain.UnderlyingType()), func() dependentObject { return u.definitionDependent(d) })
	stored := defaultExprs(d.Domain.Default)
	for _, c := range d.Domain.Checks {
		stored = append(stored, c.Expr)
	}
	u.add(u.usedByExprs(stored...), func() dependentObject {
		return dependentObject{dependentID: dependentID{oid: d.OID, kind: checkPart}, name: "an expression of " + u.describeDefinition(d), inDomain: true, containedIn: []dependentID{{oid: d.OID}}}
	})
}

func (u definitionUsage) addTable(t *catalog.Table) {
	view := func() dependentObject { return u.tableDependent(t) }
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped || c.GroupCopy || c.IndexValue {
			continue
		}
		typ, column := c.Type, func() dependentObject { return u.columnDependent(t, i) }
		if c.Domain != nil {
			typ = c.Domain.Type()
		}
		if t.View != nil {
			column = view
		}
		u.add(append(u.typeUses(typ), u.usedByExprs(defaultExprs(c.Generated)...)...), column)
		u.add([]objectUse{{oid: c.UserCollation}}, column)
		u.add(u.usedByDefault(c), func() dependentObject { return u.defaultDependent(t, i) })
	}
	if t.View != nil {
		u.add(u.usesOf(t.View.References()), view)
	}
	for i := range t.DeclaredChecks() {
		u.add(u.usedByExprs(t.Checks[i].Expr), func() dependentObject { return u.checkDependent(t, i) })
	}
	for i := range t.Indexes {
		if t.Indexes[i].IsCompanion() {
			continue
		}
		uses := u.usedByExprs(indexExprs(&t.Indexes[i])...)
		for _, k := range t.Indexes[i].Keys {
			uses = append(uses, objectUse{oid: k.UserCollation})
			// A key of an extension's type depends on the extension through its column.
			if x := u.Config.Catalog.Extension(bundled.OfClass(k.Operators)); x != nil && k.Type.Extension() != x.Name {
				uses = append(uses, objectUse{oid: x.OID})
			}
		}
		u.add(uses, func() dependentObject { return u.indexDependent(t, &t.Indexes[i]) })
	}
	for i := range t.Security.Policies {
		u.add(u.usedByPolicy(&t.Security.Policies[i]), func() dependentObject { return u.policyDependent(t, i) })
	}
	for i := range t.Triggers {
		u.add(u.usedByTrigger(t, &t.Triggers[i]), func() dependentObject { return u.triggerDependent(t, &t.Triggers[i]) })
	}
}

// usedByPolicy returns the sequences and types that a row security policy uses, and the tables that it names as a
// regclass.
func (b *binder) usedByPolicy(p *catalog.RowSecurityPolicy) []objectUse {
	return b.usesOf(slices.Concat(p.Using.References(), p.Check.References()))
}

// dependencyOIDs returns the distinct OIDs in uses that belong to a table or definition of the current database.
// The filter is needed because a regclass value can be any number.
func (b *binder) dependencyOIDs(uses []objectUse) (list []object.OID) {
	snap := b.Config.Catalog
	for _, u := range uses {
		t, d := snap.TableByOID(u.oid), snap.Definitions.Get(u.oid)
		if (t != nil && snap.SchemaByID(t.Schema) != nil || d != nil && snap.SchemaByID(d.Schema) != nil) && !slices.Contains(list, u.oid) {
			list = append(list, u.oid)
		}
	}
	return list
}

// usesOf returns the objects behind references, without duplicates.
func (b *binder) usesOf(references []catalog.Reference) (list []objectUse) {
	for _, r := range references {
		uses := []objectUse{{oid: r.OID}}
		if r.OID == 0 {
			uses = b.typeUses(r.Type)
		}
		if len(uses) > 0 && !slices.Contains(list, uses[0]) {
			list = append(list, uses[0])
		}
	}
	return list
}

// objectUse is a reference to a sequence, a table (as a regclass), a type, or the array type of a type.
type objectUse struct {
	oid   object.OID // 0 if it refers to nothing
	array bool
}

// add records one object as a user of every object in the uses list. The callback builds the dependentObject for
// that user. It is called only when needed, because the list is usually empty.
func (u definitionUsage) add(uses []objectUse, user func() dependentObject) {
	for _, of := range uses {
		if of.oid != 0 {
			x := user()
			x.viaArrayType = of.array
			u.usersByOID[of.oid] = append(u.usersByOID[of.oid], x)
		}
	}
}

// typeUses returns a reference to t if it is a user-defined or extension type, a reference to the table if t is its
// row type, and nil otherwise.
func (b *binder) typeUses(t datum.Type) []objectUse {
	if table := b.Config.Catalog.TableOfRow(t); table != nil {
		return []objectUse{{oid: table.OID}}
	}
	if d := b.Config.Catalog.Type(t); d != nil {
		return []objectUse{{d.OID, t.IsArray()}}
	}
	return nil
}

// usedByDefault returns the sequences and types that a column's default uses.
func (b *binder) usedByDefault(c *catalog.Column) []objectUse {
	if c.Serial {
		return []objectUse{{oid: c.Sequence}}
	}
	return b.usedByExprs(defaultExprs(c.Default)...)
}

// usedByExprs returns the types, routines, sequences and tables that the encoded expressions use, without duplicates.
func (b *binder) usedByExprs(stored ...[]byte) []objectUse {
	return b.usesOf(catalog.ReferencesOf(stored...))
}

// removePart removes the part of the table that x describes, if it still exists.
func (a *tableAlterer) removePart(x dependentObject) error {
	switch x.kind {
	case columnPart:
		return a.dropColumn(&ast.DropColumn{Name: ast.Ident{Name: x.partName}, Cascade: true, IfExists: true})
	case defaultPart:
		c := &a.table.Columns[x.position]
		c.Default, c.Serial, c.Sequence = nil, false, 0
		a.changed = true
	case checkPart:
		a.table.Checks = slices.DeleteFunc(a.table.Checks, func(c catalog.CheckConstraint) bool { return c.Name == x.partName })
		a.changed = true
	case policyPart:
		a.changed = removePolicy(a.table, x.partName) || a.changed
	case triggerPart:
		a.removeTrigger(x.partName)
	case wholeObject:
		if x.foreignKey != nil {
			a.removeForeignKey(x.oid)
		} else if i := slices.IndexFunc(a.table.Indexes, func(o catalog.Index) bool { return o.OID == x.oid }); i >= 0 {
			return a.removeIndex(i, true, x.name)
		}
	}
	return nil
}

// alterTables returns the changes that remove the dependent parts in list from tables that are not dropped.
func (d *dropBuilder) alterTables(list []dependentObject) (changes []*plan.AlterTable, err error) {
	var alterers []*tableAlterer
	for _, x := range list {
		if !x.altersTable() {
			continue
		}
		at := slices.IndexFunc(alterers, func(a *tableAlterer) bool { return a.base.OID == x.parentTable.OID })
		if at < 0 {
			d.Names.DependOnTable(x.parentTable)
			at, alterers = len(alterers), append(alterers, newTableAlterer(d.binder, x.parentTable))
		}
		if err := alterers[at].removePart(x); err != nil {
			return nil, err
		}
	}
	d.dropping = make(map[object.TableID]bool)
	for _, t := range d.spec.Tables {
		d.dropping[t.ID] = true
	}
	early := map[object.TableID]bool{} // views dropped ahead of the columns that they read
	for _, a := range alterers {
		a.plan.Notices = nil // the DROP lists its dependents itself
		if err := a.finish(d.Context); err != nil {
			return nil, err
		}
		if len(a.plan.Altered) > 0 || slices.ContainsFunc(alterers, func(o *tableAlterer) bool { return altersFollowingTable(a.plan, o.base.ID) }) { // could conflict with the changes to the other tables
			return nil, pgerror.NotSupported("cascading a drop to a column that another table depends on")
		}
		views := slices.DeleteFunc(a.plan.Drop.Tables, func(v catalog.TableRef) bool { return early[v.ID] })
		for _, v := range views {
			early[v.ID] = true
		}
		a.plan.Drop.Tables = views
		changes = append(changes, a.plan)
	}
	d.spec.Tables = slices.DeleteFunc(d.spec.Tables, func(t catalog.TableRef) bool { return early[t.ID] })
	return changes, nil
}
