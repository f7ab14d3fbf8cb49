package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
)

// term is a property by which Objects finds tables or definitions.
type term struct {
	kind termKind
	oid  object.OID
	name string
}

type termKind uint32

const (
	inSchema          termKind = iota // oid is the schema
	uses                              // oid is a table or a definition that the descriptor refers to
	isNamed                           // name is that of a table, routine or operator
	hasIndex                          // oid and name are the qualified name of an index
	hasConstraint                     // oid and name are the qualified name of a check, a foreign key or a trigger
	hasEntryTable                     // oid is the ID of the entry table of a global index
	inPlacementGroups                 // oid is a PlacementGroup.ID
	isSubtableOf                      // oid is Subtable.Parent
	hasGroupName                      // oid and name are the schema and the PlacementGroup.Name
	isExtension                       // name is that of an extension
	copiesChecks                      // oid is a domain whose constraints the descriptor has copied
	hasUnboundText                    // see View.Bound
	derivesFromLabels                 // see Snapshot.DerivesFromLabels
)

func compareTerms(a, b term) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.oid, b.oid), strings.Compare(a.name, b.name))
}

// termIndex is an inverted index from terms to the IDs of catalog objects.
type termIndex[ID comparable] struct {
	ids   persistent.Map[term, persistent.Map[ID, struct{}]]
	terms persistent.Map[ID, []term] // sorted, without duplicates
}

// set replaces the terms of an object. It takes ownership of the slice.
func (x *termIndex[ID]) set(id ID, terms []term) {
	slices.SortFunc(terms, compareTerms)
	old, terms := x.terms.Get(id), slices.Compact(terms)
	if slices.Equal(old, terms) {
		return
	}
	for _, t := range old {
		if _, kept := slices.BinarySearchFunc(terms, t, compareTerms); kept {
			continue
		}
		ids := x.ids.Get(t)
		if ids.Delete(id); ids.Len() == 0 {
			x.ids.Delete(t)
		} else {
			x.ids.Set(t, ids)
		}
	}
	for _, t := range terms {
		if _, had := slices.BinarySearchFunc(old, t, compareTerms); !had {
			ids := x.ids.Get(t)
			ids.Set(id, struct{}{})
			x.ids.Set(t, ids)
		}
	}
	if len(terms) == 0 {
		x.terms.Delete(id)
	} else {
		x.terms.Set(id, slices.Clone(terms)) // without the spare capacity
	}
}

func (t *Table) terms() []term {
	l := termList{{kind: inSchema, oid: t.Schema}, {kind: isNamed, name: t.Name}}
	named := func(kind termKind, name string) { l = append(l, term{kind, t.Schema, name}) }
	if !t.HiddenKey() && t.KeyName != "" {
		named(hasIndex, t.KeyName)
	}
	if t.Grouped() {
		l = append(l, term{kind: inPlacementGroups, oid: object.OID(t.Placement.Group.ID)})
	}
	if name := t.Placement.Group.Name; t.Grouped() && name != "" {
		named(hasGroupName, name)
	}
	if t.Subtable != nil {
		l = append(l, term{kind: isSubtableOf, oid: t.Subtable.Parent})
	}
	l.addOIDs(t.Dependencies()...)
	l.addColumns(t.Columns)
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Domain != nil && !c.Domain.IsReference() && !c.Dropped {
			l = append(l, term{kind: copiesChecks, oid: c.Domain.OID})
		}
	}
	l.addView(t.View)
	for i := range t.Checks {
		named(hasConstraint, t.Checks[i].Name)
		l.addExpr(t.Checks[i].Expr)
	}
	for _, k := range t.DeclaredForeignKeys() {
		named(hasConstraint, k.Name)
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		named(hasIndex, x.Name)
		if x.Entries != 0 {
			l = append(l, term{kind: hasEntryTable, oid: object.OID(x.Entries)})
		}
		l.addCondition(x.Where)
		for _, k := range x.Keys {
			l.addCondition(k.Value)
		}
	}
	for i := range t.Security.Policies {
		l.addCondition(t.Security.Policies[i].Using)
		l.addCondition(t.Security.Policies[i].Check)
	}
	for i := range t.Triggers {
		g := &t.Triggers[i]
		named(hasConstraint, g.Name)
		l.addOIDs(g.Function, g.From)
		l.addCondition(g.When)
	}
	if t.derivesFromLabels() {
		l = append(l, term{kind: derivesFromLabels})
	}
	l.addTexts(t.Texts())
	if t.Shadow {
		return slices.DeleteFunc(l, func(x term) bool { return x.kind == uses })
	}
	return l
}

func (d *Definition) terms() []term {
	l := termList{{kind: inSchema, oid: d.Schema}}
	if name, ok := d.overloadedName(); ok {
		l = append(l, term{kind: isNamed, name: name.Name})
	}
	l.addOIDs(d.Dependencies()...)
	switch {
	case d.Class == ExtensionClass:
		l = append(l, term{kind: isExtension, name: d.Name})
	case d.Sequence != nil:
		l.addOIDs(d.Sequence.Owner.Table)
	case d.Composite != nil:
		l.addColumns(d.Composite.Attributes)
	case d.Domain != nil:
		l.addOIDs(UserTypeOID(d.Domain.UnderlyingType()))
		l.addDefault(d.Domain.Default)
		for i := range d.Domain.Checks {
			l.addExpr(d.Domain.Checks[i].Expr)
		}
	case d.Routine != nil:
		l.addOIDs(UserTypeOID(d.Routine.Returns.Declared()))
		for _, a := range d.Routine.Args {
			l.addOIDs(UserTypeOID(a.Type.Declared()))
			l.addExpr(a.DefaultExpr)
		}
		for _, statement := range d.Routine.Body.Each() {
			l.addView(statement)
		}
		l.addTexts(d.Routine.Texts())
	}
	return l
}

// termList collects the terms of a descriptor. Its methods add the objects that a part of the descriptor uses.
type termList []term

func (l *termList) addOIDs(ids ...object.OID) {
	for _, id := range ids {
		if x := (term{kind: uses, oid: id}); id != 0 && (*l)[len(*l)-1] != x {
			*l = append(*l, x)
		}
	}
}

func (l *termList) addColumns(columns []Column) {
	for i := range columns {
		c := &columns[i]
		if c.Dropped {
			continue
		}
		l.addOIDs(UserTypeOID(c.Type), c.Sequence, c.UserCollation)
		if c.Domain != nil {
			l.addOIDs(c.Domain.OID)
		}
		l.addDefault(c.Default)
		l.addDefault(c.Generated)
	}
}

func (l *termList) addDefault(d *DefaultExpr) {
	if d != nil {
		l.addExpr(d.Expr)
	}
}

func (l *termList) addCondition(c *StoredExpr) {
	if c != nil {
		l.addExpr(c.Expr)
		l.addView(c.Source())
	}
}

func (l *termList) addTexts(texts []StoredText) {
	if slices.ContainsFunc(texts, func(text StoredText) bool { return !text.Bound }) {
		*l = append(*l, term{kind: hasUnboundText})
	}
}

func (l *termList) addView(v *View) {
	if v == nil {
		return
	}
	for i := range v.Names {
		l.addOIDs(v.Names[i].Table)
	}
	l.addReferences(v.References())
}

func (l *termList) addExpr(encoded []byte) { l.addReferences(ReferencesOf(encoded)) }

func (l *termList) addReferences(list []Reference) {
	for _, r := range list {
		l.addOIDs(r.Object())
		if r.Cast {
			*l = append(*l, term{kind: copiesChecks, oid: r.Object()})
		}
		if !r.Implied { // pg_depend looks for the dependents of a row type by its own OID
			l.addOIDs(object.OID(r.Type.OID))
		}
	}
}
