package define

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
)

// definitionsIn are the sequences and types of a schema, ascending by number.
func (b *binder) definitionsIn(schema object.OID) (list []*catalog.Definition) {
	for d := range maps.Values(b.Config.Catalog.Definitions) {
		if d.Schema == schema {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b *catalog.Definition) int { return cmp.Compare(a.OID, b.OID) })
	return list
}

// describedDefinition is a definition as messages have it: "sequence s", with its schema where the search
// path leads elsewhere.
func (b *binder) describedDefinition(d *catalog.Definition) string {
	name := d.FullName()
	if name.Space == catalog.ExtensionNames {
		return d.Class.String() + " " + expr.QuoteIdent(d.Name)
	}
	for _, schema := range b.Path() {
		name.Schema = schema
		if found := b.Config.Catalog.Definition(name); found != nil || name.Space == catalog.Relations && b.Find(name) != (bind.Target{}) {
			if found != nil && found.OID == d.OID {
				return d.Class.String() + " " + expr.QuoteIdent(d.Name)
			}
			break
		}
	}
	if schema := b.SchemaName(d.Schema); schema != "" {
		return d.Class.String() + " " + expr.QuoteIdent(schema) + "." + expr.QuoteIdent(d.Name)
	}
	return d.Class.String() + " " + expr.QuoteIdent(d.Name)
}

// definition adds a definition to what is dropped.
func (d *drop) definition(x *catalog.Definition) {
	if !slices.Contains(d.spec.Definitions, x.Ref()) {
		d.spec.Definitions = append(d.spec.Definitions, x.Ref())
		d.roots = append(d.roots, d.describedDefinition(x))
	}
}

// definitionsThatGo are those that are named, those of the schemas that are, and the domains made of any of them. It lists those that are
// not named.
func (d *drop) definitionsThatGo() (goes map[object.OID]bool, list []dependent) {
	snap, goes := d.Config.Catalog, make(map[object.OID]bool)
	for _, ref := range d.spec.Definitions {
		goes[ref.OID] = true
	}
	for _, schema := range slices.Backward(d.spec.Schemas) {
		for _, x := range d.definitionsIn(schema.ID) {
			if !goes[x.OID] {
				goes[x.OID] = true
				list = append(list, dependent{definition: x, name: d.describedDefinition(x), on: "schema " + d.SchemaName(schema.ID)})
			}
		}
	}
	if len(goes) == 0 {
		return goes, list
	}
	if d := snap.Type(datum.CIText); d != nil && goes[snap.Extension(d.Name).OID] { // the type goes with its extension
		goes[d.OID] = true
	}
	for _, id := range slices.Sorted(maps.Keys(snap.Definitions)) {
		for _, x := range catalog.ChainOf(id, snap.Definitions) {
			if of := snap.Type(x.Domain.Below()); of != nil && goes[of.OID] && !goes[x.OID] && snap.SchemaByID(x.Schema) != nil {
				goes[x.OID] = true
				list = append(list, dependent{definition: x, name: d.describedDefinition(x), on: d.describedDefinition(of)})
			}
		}
	}
	return goes, list
}

// definitionDependents goes on from definitionsThatGo with what depends on these. gone are all tables that are dropped; their sequences go
// with them, and are not listed.
func (d *drop) definitionDependents(goes map[object.OID]bool, list []dependent, gone []catalog.TableRef) []dependent {
	snap, owned := d.Config.Catalog, make(map[object.OID]bool)
	for _, ref := range gone {
		for _, x := range snap.Sequences(snap.Tables[ref.ID]) {
			goes[x.OID], owned[x.OID] = true, true
		}
	}
	list = slices.DeleteFunc(list, func(x dependent) bool { return owned[x.definition.OID] })
	if len(goes) == 0 {
		return list
	}
	for _, id := range slices.Sorted(maps.Keys(snap.Definitions)) {
		if x := snap.Definitions[id]; x.Domain != nil && !goes[id] && snap.SchemaByID(x.Schema) != nil {
			if needed := d.neededBy(goes, storedInDomain(x.Domain)); needed != nil {
				list = append(list, dependent{ofDomain: true, name: "an expression of " + d.describedDefinition(x), on: d.describedDefinition(needed)})
			}
		}
	}
	tables := slices.SortedFunc(maps.Values(snap.Tables), func(a, b *catalog.Table) int { return cmp.Compare(a.OID, b.OID) })
	for _, t := range tables {
		if slices.ContainsFunc(gone, func(ref catalog.TableRef) bool { return ref.ID == t.ID }) {
			continue
		}
		if snap.SchemaByID(t.Schema) == nil { // another database's, which may have the extension, too
			continue
		}
		list = append(list, d.partsNeeding(t, goes)...)
	}
	return list
}

// partsNeeding lists the columns, defaults, conditions, indexes and policies of a table that need a definition which goes. What reads such a
// column goes with that, and is not listed.
func (d *drop) partsNeeding(t *catalog.Table, goes map[object.OID]bool) (list []dependent) {
	snap, shown, gone := d.Config.Catalog, d.Shown(t), make(map[int]bool)
	add := func(name string, needed *catalog.Definition, remove func(*alterer) error) {
		if needed != nil {
			list = append(list, dependent{partOf: t, remove: remove, name: name, on: d.describedDefinition(needed)})
		}
	}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped {
			continue
		}
		name, needed := "column "+c.Name+" of table "+shown, snap.Type(c.Type)
		switch {
		case needed != nil && goes[needed.OID]:
		case c.Domain != nil && goes[c.Domain.OID]:
			needed = snap.Definitions[c.Domain.OID]
		default:
			needed = d.neededBy(goes, storedDefault(c.Generated))
		}
		if gone[i] = needed != nil; gone[i] {
			add(name, needed, func(a *alterer) error {
				return a.dropColumn(&ast.DropColumn{Name: ast.Ident{Name: c.Name}, Cascade: true, IfExists: true})
			})
			continue
		}
		if needed = d.neededBy(goes, storedDefault(c.Default)); c.Serial && goes[c.Sequence] {
			needed = snap.Definitions[c.Sequence]
		}
		add("default value for "+name, needed, func(a *alterer) error {
			c := &a.table.Columns[i]
			c.Default, c.Serial, c.Sequence, a.changed = nil, false, 0, true
			return nil
		})
	}
	if t.View != nil {
		return list
	}
	isGone := func(column int) bool { return gone[column] }
	for _, c := range t.Checks {
		stored := [][]byte{c.Expr}
		if !findNode(stored, func(x expr.Expr) bool { c, is := x.(*expr.Column); return is && gone[c.Index] }) {
			add("constraint "+c.Name+" on table "+shown, d.neededBy(goes, stored), func(a *alterer) error {
				a.table.Checks, a.changed = slices.DeleteFunc(a.table.Checks, func(o catalog.Check) bool { return o.Name == c.Name }), true
				return nil
			})
		}
	}
	for _, x := range t.Indexes {
		if name := "index " + strings.TrimSuffix(shown, t.Name) + x.Name; !slices.ContainsFunc(x.Reads, isGone) {
			add(name, d.neededBy(goes, storedInIndex(&x)), func(a *alterer) error {
				if i := slices.IndexFunc(a.table.Indexes, func(o catalog.Index) bool { return o.OID == x.OID }); i >= 0 {
					return a.removeIndex(i, true, name)
				}
				return nil
			})
		}
	}
	for _, p := range t.Security.Policies {
		add("policy "+p.Name+" on table "+shown, d.neededBy(goes, storedConditions(p.Using, p.Check)), func(a *alterer) error {
			named := func(o catalog.RowPolicy) bool { return o.Name == p.Name }
			a.table.Security.Policies, a.changed = slices.DeleteFunc(a.table.Security.Policies, named), true
			return nil
		})
	}
	return list
}

// neededBy is a type that goes, of which one of some encoded expressions has values; nil: there is none.
func (d *drop) neededBy(goes map[object.OID]bool, stored [][]byte) (needed *catalog.Definition) {
	if !findNode(stored, func(x expr.Expr) bool {
		t := x.Type()
		if domain, is := x.(*expr.Domain); is {
			t = datum.Type{OID: domain.OID, Mod: -1}
		}
		needed = d.Config.Catalog.Type(t)
		return needed != nil && goes[needed.OID]
	}) {
		return nil
	}
	return needed
}

// storedInDomain are the encoded expressions of a domain.
func storedInDomain(d *catalog.Domain) [][]byte {
	stored := storedDefault(d.Default)
	for _, c := range d.Checks {
		stored = append(stored, c.Expr)
	}
	return stored
}

// alterTables takes their parts from the tables that stay.
func (d *drop) alterTables(list []dependent) (changes []*plan.AlterTable, err error) {
	var alterers []*alterer
	for _, x := range list {
		if x.partOf == nil {
			continue
		}
		at := slices.IndexFunc(alterers, func(a *alterer) bool { return a.base.OID == x.partOf.OID })
		if at < 0 {
			d.Use(x.partOf)
			at, alterers = len(alterers), append(alterers, newAlterer(d.binder, x.partOf))
		}
		if err := x.remove(alterers[at]); err != nil {
			return nil, err
		}
	}
	early := map[object.TableID]bool{} // views go before the columns that they read
	for _, a := range alterers {
		if err := a.finish(d.Context); err != nil {
			return nil, err
		}
		if len(a.plan.Altered) > 0 { // they may be among the others
			return nil, pgerror.NotSupported("dropping what a column is made of that a foreign key refers to, with CASCADE")
		}
		views := slices.DeleteFunc(a.plan.Drop.Tables, func(v catalog.TableRef) bool { return early[v.ID] })
		for _, v := range views {
			early[v.ID] = true
		}
		a.plan.Drop.Tables, a.plan.Notices = views, nil
		changes = append(changes, a.plan)
	}
	d.spec.Tables = slices.DeleteFunc(d.spec.Tables, func(t catalog.TableRef) bool { return early[t.ID] })
	return changes, nil
}
