package depend

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// Object is a node of the dependency graph: an object that is being dropped, or one that depends on such
// an object.
type Object struct {
	ID
	Name      string // description used in messages
	DependsOn string // description of the object that it depends on

	// Exactly one of these fields is set. ParentTable is set for a part of a table: a column, default, constraint,
	// index or row security policy.
	Schema      *catalog.Schema
	Table       *catalog.Table
	Definition  *catalog.Definition
	ParentTable *catalog.Table
	// InDomain is true for a constraint or default of a domain. CASCADE cannot drop such a dependent, so the
	// statement fails.
	InDomain bool
	// IsAttribute is true for an attribute of a composite type, which CASCADE cannot drop either.
	IsAttribute bool

	PartName   string                  // the name of a part within ParentTable, unless the part has an OID
	ForeignKey *catalog.ReferencingKey // set if the part is a foreign key
	// containedIn lists the objects that this one is a part of, such as its table. If one of them is dropped, this
	// object is dropped with it and is not mentioned in messages.
	containedIn []ID
	// From is the FROM table of a constraint trigger, the parent of a dropped key or of a partition, or the table of a statistics object.
	// Dropping it removes the object without CASCADE or a message.
	From object.OID
	// viaArrayType is true if the dependency is on the array type of a type. PostgreSQL lists such dependents
	// first.
	viaArrayType bool
}

// AltersTable reports whether dropping x is a change of its table. That is not so for a foreign key that is not followed,
// which the oracle removes together with the referenced table. The table of a followed key must be rewritten without
// its placement groups.
func (x Object) AltersTable() bool {
	return x.ParentTable != nil && (x.ForeignKey == nil || x.ForeignKey.Followed())
}

// ID identifies a Object. IDs sort roughly in creation order.
type ID struct {
	OID object.OID
	// An object without its own OID uses the OID of its table or domain, plus a kind and a position among the parts
	// of that kind.
	Kind     partKind
	Position int
}

// partKind classifies the parts of a table. The values are in the order in which CREATE TABLE creates the parts.
type partKind uint8

const (
	WholeObject partKind = iota
	ColumnPart
	DefaultPart
	CheckPart
	PolicyPart
	TriggerPart
)

// columnID returns the dependentID of a column. The position is negated because PostgreSQL lists the last column
// first.
func columnID(t *catalog.Table, column int) ID {
	return ID{t.OID, ColumnPart, -column}
}

// Compare orders the direct dependents of one object for messages.
func Compare(a, b Object) int {
	if a.viaArrayType != b.viaArrayType {
		if a.viaArrayType {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(datum.CatalogNumber(uint32(a.OID)), datum.CatalogNumber(uint32(b.OID))), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Position, b.Position))
}

// Table returns the node for a table or view.
func Table(b *core.Binder, t *catalog.Table) Object {
	x := Object{ID: ID{OID: t.OID}, Name: t.Kind() + " " + b.Names.DisplayTableName(t), Table: t}
	if t.HasBound() {
		x.From = t.Subtable.Parent
	}
	return x
}

// Definition returns the node for a type, sequence, routine or other definition.
func Definition(b *core.Binder, d *catalog.Definition) Object {
	x := Object{ID: ID{OID: d.OID}, Name: DescribeDefinition(b, d), Definition: d}
	if d.Sequence != nil {
		x.containedIn = []ID{{OID: d.Sequence.Owner.Table}}
	}
	if d.Statistics != nil {
		x.From = d.Statistics.Table
	}
	if d.Extension() != "" {
		x.containedIn = []ID{{OID: b.Config.Catalog.Extension(d.Extension()).OID}}
	}
	return x
}

// DescribeDefinition returns a description for messages, such as "sequence s". The name is schema-qualified if the
// search path would not find d.
func DescribeDefinition(b *core.Binder, d *catalog.Definition) string {
	if d.Routine != nil || d.Operator != nil {
		return d.Class.String() + " " + b.CatalogNames().SignatureOf(d)
	}
	name := d.FullName()
	if name.Space == catalog.ExtensionNames || name.Space == catalog.PublicationNames {
		return d.Class.String() + " " + expr.QuoteIdent(d.Name)
	}
	for _, schema := range b.Names.SearchPath() {
		name.Schema = schema
		if found := b.Config.Catalog.Definition(name); found != nil || name.Space == catalog.RelationNames && b.Names.Find(name) != (resolve.Relation{}) {
			if found != nil && found.OID == d.OID {
				return d.Class.String() + " " + expr.QuoteIdent(d.Name)
			}
			break
		}
	}
	if schema := b.Names.SchemaName(d.Schema); schema != "" {
		return d.Class.String() + " " + expr.QuoteIdent(schema) + "." + expr.QuoteIdent(d.Name)
	}
	return d.Class.String() + " " + expr.QuoteIdent(d.Name)
}

// Walk finds the direct and indirect dependents of objects by depth-first search.
type Walk struct {
	*core.Binder
	seen  map[ID]bool
	found []Object // in post-order: each object follows its dependents
}

// Dependents returns the objects that depend on roots, excluding the roots themselves, in the order in which
// PostgreSQL lists them.
func Dependents(b *core.Binder, roots ...Object) ([]Object, error) {
	w, named := &Walk{Binder: b, seen: make(map[ID]bool)}, make(map[ID]bool)
	for _, x := range roots {
		named[x.ID] = true
		if err := w.visit(x); err != nil {
			return nil, err
		}
	}
	slices.Reverse(w.found)
	isDropped := func(id ID) bool { return w.seen[id] }
	return slices.DeleteFunc(w.found, func(x Object) bool {
		return named[x.ID] || slices.ContainsFunc(x.containedIn, isDropped)
	}), nil
}

func (w *Walk) visit(x Object) error {
	if w.seen[x.ID] {
		return nil
	}
	w.seen[x.ID] = true
	next, err := w.directDependents(x)
	if err = cmp.Or(err, w.Budget.Interrupted()); err != nil {
		return err
	}
	slices.SortFunc(next, Compare)
	for _, y := range slices.Backward(next) {
		if y.DependsOn = x.Name; y.viaArrayType {
			y.DependsOn += "[]"
		}
		if err := w.visit(y); err != nil {
			return err
		}
	}
	w.found = append(w.found, x)
	return nil
}

func (w *Walk) directDependents(x Object) (list []Object, err error) {
	snap := w.Config.Catalog
	switch {
	case x.Schema != nil:
		for _, t := range snap.TablesIn(x.OID) {
			list = append(list, Table(w.Binder, t))
		}
		for _, d := range w.Config.Catalog.DefinitionsIn(x.OID) {
			list = append(list, Definition(w.Binder, d))
		}
	case x.Table != nil:
		list, err = UsersOf(w.Binder, x.OID)
		list = append(referencingObjects(w.Binder, x.Table, -1), list...)
		for _, t := range snap.Subtables(x.Table) {
			list = append(list, Table(w.Binder, t))
		}
		for _, d := range slices.Concat(snap.Sequences(x.Table), snap.StatisticsOn(x.OID, -1)) {
			list = append(list, Definition(w.Binder, d))
		}
	case x.Definition != nil && x.Definition.Publication == nil:
		list, err = UsersOf(w.Binder, x.OID)
	case x.Kind == ColumnPart && !x.IsAttribute:
		list = append(referencingObjects(w.Binder, x.ParentTable, -x.Position), partsReading(w.Binder, x.ParentTable, -x.Position)...)
		for _, d := range snap.RoutinesUsing(x.OID, -x.Position) {
			list = append(list, Definition(w.Binder, d))
		}
	}
	return list, err
}

// referencingObjects returns the views, foreign keys and row security policies with subqueries that use a column of
// t. A negative column matches any column.
func referencingObjects(b *core.Binder, t *catalog.Table, column int) (list []Object) {
	for _, v := range b.Config.Catalog.ViewsOf(t.OID) {
		if v.View.Reads(t.OID, column) {
			list = append(list, Table(b, v))
		}
	}
	for _, r := range b.Config.Catalog.ReferencingKeys(t) {
		if column < 0 || slices.Contains(r.Key.ParentColumns, column) {
			list = append(list, ForeignKey(b, r))
		}
	}
	for _, of := range b.Config.Catalog.TablesUsing(t.OID) {
		for i, p := range of.Security.Policies {
			if p.Using.Reads(t.OID, column) || p.Check.Reads(t.OID, column) {
				list = append(list, Policy(b, of, i))
			}
		}
	}
	return list
}
