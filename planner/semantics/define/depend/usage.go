package depend

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// DefinitionUsage collects the objects that use each type or sequence.
type DefinitionUsage struct {
	*core.Binder
	UsersByOID map[object.OID][]Object
}

// UsersOf returns the objects that use a definition or the row type of a table, or that name a table as a regclass. It
// considers only the current database, because another database may have the same extension installed.
func UsersOf(b *core.Binder, id object.OID) ([]Object, error) {
	snap, u := b.Config.Catalog, DefinitionUsage{b, make(map[object.OID][]Object)}
	definitions, tables := snap.DefinitionsUsing(id), snap.TablesUsing(id)
	if d := snap.Definitions.Get(id); snap.TableByOID(id) == nil && (d == nil || d.Class == catalog.ExtensionClass) {
		definitions, tables = nil, nil // the catalog does not index the uses of extensions and their types
		for _, schema := range snap.Schemas.Sorted() {
			definitions, tables = append(definitions, snap.DefinitionsIn(schema.ID)...), append(tables, snap.TablesIn(schema.ID)...)
		}
	}
	for _, d := range snap.ExtensionTypes() {
		u.Add([]Use{{OID: snap.Extension(d.Extension()).OID}}, func() Object { return Definition(b, d) })
	}
	for _, d := range definitions {
		if d.Domain != nil && snap.SchemaByID(d.Schema) != nil {
			u.AddDomain(d)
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
	return u.UsersByOID[id], nil
}

// addDependencies records the objects that a routine or an operator uses.
func (u DefinitionUsage) addDependencies(d *catalog.Definition) {
	if d.Routine == nil && d.Operator == nil || u.Config.Catalog.SchemaByID(d.Schema) == nil {
		return
	}
	var uses []Use
	if d.Routine != nil { // tells the uses of array types apart
		uses = UsedByRoutine(u.Binder, d.Routine)
	}
	for _, id := range d.Dependencies() {
		if !slices.ContainsFunc(uses, func(known Use) bool { return known.OID == id }) {
			uses = append(uses, Use{OID: id})
		}
	}
	u.Add(uses, func() Object { return Definition(u.Binder, d) })
}

// AddDomain records the objects that the base type, the default and the constraints of a domain use.
func (u DefinitionUsage) AddDomain(d *catalog.Definition) {
	u.Add(TypeUses(u.Binder, d.Domain.UnderlyingType()), func() Object { return Definition(u.Binder, d) })
	stored := core.DefaultExprs(d.Domain.Default)
	for _, c := range d.Domain.Checks {
		stored = append(stored, c.Expr)
	}
	u.Add(UsedByExprs(u.Binder, stored...), func() Object {
		return Object{ID: ID{OID: d.OID, Kind: CheckPart}, Name: "an expression of " + DescribeDefinition(u.Binder, d), InDomain: true, containedIn: []ID{{OID: d.OID}}}
	})
}

// addComposite records the types that the attributes of d use.
func (u DefinitionUsage) addComposite(d *catalog.Definition) {
	for i, a := range d.Composite.Attributes {
		if a.Dropped {
			continue
		}
		u.Add(append(TypeUses(u.Binder, a.DeclaredType()), Use{OID: a.UserCollation}), func() Object {
			return Object{ID: ID{d.OID, ColumnPart, -i}, IsAttribute: true, containedIn: []ID{{OID: d.OID}},
				Name: "column " + a.Name + " of composite " + DescribeDefinition(u.Binder, d)}
		})
	}
}

func (u DefinitionUsage) addTable(t *catalog.Table) {
	view := func() Object { return Table(u.Binder, t) }
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped || c.GroupCopy || c.IndexValue {
			continue
		}
		typ, column := c.Type, func() Object { return Column(u.Binder, t, i) }
		if c.Domain != nil {
			typ = c.Domain.Type()
		}
		if t.View != nil {
			column = view
		}
		u.Add(append(TypeUses(u.Binder, typ), UsedByExprs(u.Binder, core.DefaultExprs(c.Generated)...)...), column)
		u.Add([]Use{{OID: c.UserCollation}}, column)
		u.Add(UsedByDefault(u.Binder, c), func() Object { return Default(u.Binder, t, i) })
	}
	if t.View != nil {
		u.Add(UsesOf(u.Binder, t.View.References()), view)
	}
	for i := range t.DeclaredChecks() {
		u.Add(UsedByExprs(u.Binder, t.Checks[i].Expr), func() Object { return checkDependent(u.Binder, t, i) })
	}
	for i := range t.Indexes {
		if t.Indexes[i].IsCompanion() {
			continue
		}
		uses := UsedByExprs(u.Binder, core.IndexExprs(&t.Indexes[i])...)
		for _, k := range t.Indexes[i].Keys {
			uses = append(uses, Use{OID: k.UserCollation})
			// A key of an extension's type depends on the extension through its column.
			if x := u.Config.Catalog.Extension(bundled.OfClass(k.Operators)); x != nil && k.Type.Extension() != x.Name {
				uses = append(uses, Use{OID: x.OID})
			}
		}
		u.Add(uses, func() Object { return indexDependent(u.Binder, t, &t.Indexes[i]) })
	}
	for i := range t.Security.Policies {
		u.Add(UsedByPolicy(u.Binder, &t.Security.Policies[i]), func() Object { return Policy(u.Binder, t, i) })
	}
	for i := range t.Triggers {
		u.Add(UsedByTrigger(u.Binder, t, &t.Triggers[i]), func() Object { return Trigger(u.Binder, t, &t.Triggers[i]) })
	}
}

// UsedByPolicy returns the sequences and types that a row security policy uses, and the tables that it names as a
// regclass.
func UsedByPolicy(b *core.Binder, p *catalog.RowSecurityPolicy) []Use {
	return UsesOf(b, slices.Concat(p.Using.References(), p.Check.References()))
}

// DependencyOIDs returns the distinct OIDs in uses that belong to a table or definition of the current database.
// The filter is needed because a regclass value can be any number.
func DependencyOIDs(b *core.Binder, uses []Use) (list []object.OID) {
	snap := b.Config.Catalog
	for _, u := range uses {
		t, d := snap.TableByOID(u.OID), snap.Definitions.Get(u.OID)
		if (t != nil && snap.SchemaByID(t.Schema) != nil || d != nil && snap.SchemaByID(d.Schema) != nil) && !slices.Contains(list, u.OID) {
			list = append(list, u.OID)
		}
	}
	return list
}

// UsesOf returns the objects behind references, without duplicates.
func UsesOf(b *core.Binder, references []catalog.Reference) (list []Use) {
	for _, r := range references {
		uses := []Use{{OID: r.OID}}
		if r.OID == 0 {
			uses = TypeUses(b, r.Type)
		}
		if len(uses) > 0 && !slices.Contains(list, uses[0]) {
			list = append(list, uses[0])
		}
	}
	return list
}

// Use is a reference to a sequence, a table (as a regclass), a type, or the array type of a type.
type Use struct {
	OID   object.OID // 0 if it refers to nothing
	array bool
}

// Add records one object as a user of every object in the uses list. The callback builds the Object for
// that user. It is called only when needed, because the list is usually empty.
func (u DefinitionUsage) Add(uses []Use, user func() Object) {
	for _, of := range uses {
		if of.OID != 0 {
			x := user()
			x.viaArrayType = of.array
			u.UsersByOID[of.OID] = append(u.UsersByOID[of.OID], x)
		}
	}
}

// TypeUses returns a reference to t if it is a user-defined or extension type, a reference to the table if t is its
// row type, and nil otherwise.
func TypeUses(b *core.Binder, t datum.Type) []Use {
	if table := b.Config.Catalog.TableOfRow(t); table != nil {
		return []Use{{OID: table.OID}}
	}
	if d := b.Config.Catalog.Type(t); d != nil {
		return []Use{{d.OID, t.IsArray()}}
	}
	return nil
}

// UsedByDefault returns the sequences and types that a column's default uses.
func UsedByDefault(b *core.Binder, c *catalog.Column) []Use {
	if c.Serial {
		return []Use{{OID: c.Sequence}}
	}
	return UsedByExprs(b, core.DefaultExprs(c.Default)...)
}

// UsedByExprs returns the types, routines, sequences and tables that the encoded expressions use, without duplicates.
func UsedByExprs(b *core.Binder, stored ...[]byte) []Use {
	return UsesOf(b, catalog.ReferencesOf(stored...))
}

// UsedByTrigger returns the function of a trigger on t or its extension, the FROM table, and the objects that the
// condition uses.
func UsedByTrigger(b *core.Binder, t *catalog.Table, g *catalog.Trigger) []Use {
	uses := append(UsedByExprs(b, core.ConditionExprs(g.When)...), Use{OID: g.Function})
	if extension := b.Config.Catalog.Extension(string(g.Builtin)); extension != nil {
		uses = append(uses, Use{OID: extension.OID})
	}
	if g.From != t.OID {
		uses = append(uses, Use{OID: g.From})
	}
	return uses
}

// UsedByRoutine returns the objects that the signature and the defaults of a routine use, and the support functions
// and the state type of an aggregate.
func UsedByRoutine(b *core.Binder, r *catalog.Routine) []Use {
	uses := TypeUses(b, r.Returns.Declared())
	for _, a := range r.Args {
		uses = slices.Concat(uses, TypeUses(b, a.Type.Declared()), UsedByExprs(b, a.DefaultExpr))
	}
	if a := r.Aggregate; a != nil {
		uses = append(uses, TypeUses(b, a.State.Declared())...)
		uses = append(uses, Use{OID: a.Transition.OID}, Use{OID: a.Final.OID}, Use{OID: a.Combine.OID})
	}
	return uses
}
