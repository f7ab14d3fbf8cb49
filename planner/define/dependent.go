package define

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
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

// definitionDependents lists the definitions that go with schemas, and what depends on those that go. gone
// are all tables that are dropped.
func (d *drop) definitionDependents(gone []catalog.TableRef) (list []dependent) {
	snap, goes := d.Config.Catalog, make(map[object.OID]bool)
	for _, ref := range d.spec.Definitions {
		goes[ref.OID] = true
	}
	for _, ref := range gone {
		for _, x := range snap.Sequences(snap.Tables[ref.ID]) {
			goes[x.OID] = true
		}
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
		return list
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
	for _, id := range slices.Sorted(maps.Keys(snap.Definitions)) {
		if x := snap.Definitions[id]; x.Domain != nil && !goes[id] && snap.SchemaByID(x.Schema) != nil {
			list = append(list, d.expressionDependents(storedInDomain(x.Domain), goes, d.describedDefinition(x))...)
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
		listed := len(list)
		for i := range t.Columns {
			c, column := &t.Columns[i], catalog.ColumnRef{Table: t.OID, Column: i + 1}
			name, of := "column "+c.Name+" of table "+d.Shown(t), snap.Type(c.Type)
			switch {
			case c.Dropped:
			case of != nil && goes[of.OID]:
				list = append(list, dependent{column: column, name: name, on: d.describedDefinition(of)})
			case c.Domain != nil && goes[c.Domain.OID]:
				list = append(list, dependent{column: column, name: name, on: d.describedDefinition(snap.Definitions[c.Domain.OID])})
			case c.Serial && goes[c.Sequence]:
				list = append(list, dependent{column: column, undefault: true, name: "default value for " + name, on: d.describedDefinition(snap.Definitions[c.Sequence])})
			}
		}
		if len(list) == listed && t.View == nil { // else expressions go with their columns
			list = append(list, d.expressionDependents(storedIn(t), goes, "table "+d.Shown(t))...)
		}
	}
	return list
}

// expressionDependents tells of the expressions of a table or a domain, if one has values of a type that goes.
func (d *drop) expressionDependents(stored [][]byte, goes map[object.OID]bool, of string) []dependent {
	var needed *catalog.Definition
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
	return []dependent{{expression: true, name: "an expression of " + of, on: d.describedDefinition(needed)}}
}

// storedInDomain are the encoded expressions of a domain.
func storedInDomain(d *catalog.Domain) (stored [][]byte) {
	if d.Default != nil {
		stored = append(stored, d.Default.Expr)
	}
	for _, c := range d.Checks {
		stored = append(stored, c.Expr)
	}
	return stored
}

// alterTables takes columns, or their defaults, from the tables that stay.
func (d *drop) alterTables(list []dependent) (changes []catalog.Change, err error) {
	var alterers []*alterer
	for _, x := range list {
		if x.column.Table == 0 {
			continue
		}
		at := slices.IndexFunc(alterers, func(a *alterer) bool { return a.base.OID == x.column.Table })
		if at < 0 {
			t := d.Config.Catalog.TableByOID(x.column.Table)
			d.Use(t)
			at, alterers = len(alterers), append(alterers, newAlterer(d.binder, t))
		}
		a := alterers[at]
		c := &a.table.Columns[x.column.Column-1]
		if x.undefault {
			c.Serial, c.Sequence, a.changed = false, 0, true
		} else if err := a.dropColumn(&ast.DropColumn{Name: ast.Ident{Name: c.Name}, Cascade: true}); err != nil {
			return nil, err
		}
	}
	for _, a := range alterers {
		if err := a.finish(d.Context); err != nil {
			return nil, err
		}
		if len(a.plan.Altered) > 0 { // they may be among the others
			return nil, pgerror.NotSupported("dropping what a column is made of that a foreign key refers to, with CASCADE")
		}
		changes = append(changes, a.plan.Spec)
	}
	return changes, nil
}
