package define

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/bind"
)

// dependentObject is a node of the dependency graph: an object that is being dropped, or one that depends on such
// an object.
type dependentObject struct {
	dependentID
	name      string // description used in messages
	dependsOn string // description of the object that it depends on

	// Exactly one of these fields is set. parentTable is set for a part of a table: a column, default, constraint,
	// index or row security policy.
	schema      *catalog.Schema
	table       *catalog.Table
	definition  *catalog.Definition
	parentTable *catalog.Table
	// inDomain is true for a constraint or default of a domain. CASCADE cannot drop such a dependent, so the
	// statement fails.
	inDomain bool
	// isAttribute is true for an attribute of a composite type, which CASCADE cannot drop either.
	isAttribute bool

	partName   string                  // the name of a part within parentTable, unless the part has an OID
	foreignKey *catalog.ReferencingKey // set if the part is a foreign key
	// containedIn lists the objects that this one is a part of, such as its table. If one of them is dropped, this
	// object is dropped with it and is not mentioned in messages.
	containedIn []dependentID
	// from is the FROM table of a constraint trigger, the parent of a dropped key or of a partition, or the table of a statistics object.
	// Dropping it removes the object without CASCADE or a message.
	from object.OID
	// viaArrayType is true if the dependency is on the array type of a type. PostgreSQL lists such dependents
	// first.
	viaArrayType bool
}

// altersTable reports whether dropping x is a change of its table. That is not so for a foreign key that is not followed,
// which the oracle removes together with the referenced table. The table of a followed key must be rewritten without
// its placement groups.
func (x dependentObject) altersTable() bool {
	return x.parentTable != nil && (x.foreignKey == nil || x.foreignKey.Followed())
}

// dependentID identifies a dependentObject. IDs sort roughly in creation order.
type dependentID struct {
	oid object.OID
	// An object without its own OID uses the OID of its table or domain, plus a kind and a position among the parts
	// of that kind.
	kind     partKind
	position int
}

// partKind classifies the parts of a table. The values are in the order in which CREATE TABLE creates the parts.
type partKind uint8

const (
	wholeObject partKind = iota
	columnPart
	defaultPart
	checkPart
	policyPart
	triggerPart
)

// columnID returns the dependentID of a column. The position is negated because PostgreSQL lists the last column
// first.
func columnID(t *catalog.Table, column int) dependentID {
	return dependentID{t.OID, columnPart, -column}
}

// compareDependents orders the direct dependents of one object for messages.
func compareDependents(a, b dependentObject) int {
	if a.viaArrayType != b.viaArrayType {
		if a.viaArrayType {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(datum.CatalogNumber(uint32(a.oid)), datum.CatalogNumber(uint32(b.oid))), cmp.Compare(a.kind, b.kind), cmp.Compare(a.position, b.position))
}

func (b *binder) tableDependent(t *catalog.Table) dependentObject {
	x := dependentObject{dependentID: dependentID{oid: t.OID}, name: t.Kind() + " " + b.Names.DisplayTableName(t), table: t}
	if t.HasBound() {
		x.from = t.Subtable.Parent
	}
	return x
}

func (b *binder) definitionDependent(d *catalog.Definition) dependentObject {
	x := dependentObject{dependentID: dependentID{oid: d.OID}, name: b.describeDefinition(d), definition: d}
	if d.Sequence != nil {
		x.containedIn = []dependentID{{oid: d.Sequence.Owner.Table}}
	}
	if d.Statistics != nil {
		x.from = d.Statistics.Table
	}
	if d.Extension() != "" {
		x.containedIn = []dependentID{{oid: b.Config.Catalog.Extension(d.Extension()).OID}}
	}
	return x
}

// describeDefinition returns a description for messages, such as "sequence s". The name is schema-qualified if the
// search path would not find d.
func (b *binder) describeDefinition(d *catalog.Definition) string {
	if d.Routine != nil || d.Operator != nil {
		return d.Class.String() + " " + b.catalogNames().SignatureOf(d)
	}
	name := d.FullName()
	if name.Space == catalog.ExtensionNames || name.Space == catalog.PublicationNames {
		return d.Class.String() + " " + expr.QuoteIdent(d.Name)
	}
	for _, schema := range b.Names.SearchPath() {
		name.Schema = schema
		if found := b.Config.Catalog.Definition(name); found != nil || name.Space == catalog.RelationNames && b.Names.Find(name) != (bind.ResolvedRelation{}) {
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

// dependencyWalk finds the direct and indirect dependents of objects by depth-first search.
type dependencyWalk struct {
	*binder
	seen  map[dependentID]bool
	found []dependentObject // in post-order: each object follows its dependents
}

// dependentsOf returns the objects that depend on roots, excluding the roots themselves, in the order in which
// PostgreSQL lists them.
func (b *binder) dependentsOf(roots ...dependentObject) ([]dependentObject, error) {
	w, named := &dependencyWalk{binder: b, seen: make(map[dependentID]bool)}, make(map[dependentID]bool)
	for _, x := range roots {
		named[x.dependentID] = true
		if err := w.visit(x); err != nil {
			return nil, err
		}
	}
	slices.Reverse(w.found)
	isDropped := func(id dependentID) bool { return w.seen[id] }
	return slices.DeleteFunc(w.found, func(x dependentObject) bool {
		return named[x.dependentID] || slices.ContainsFunc(x.containedIn, isDropped)
	}), nil
}

func (w *dependencyWalk) visit(x dependentObject) error {
	if w.seen[x.dependentID] {
		return nil
	}
	w.seen[x.dependentID] = true
	next, err := w.directDependents(x)
	if err = cmp.Or(err, w.Budget.Interrupted()); err != nil {
		return err
	}
	slices.SortFunc(next, compareDependents)
	for _, y := range slices.Backward(next) {
		if y.dependsOn = x.name; y.viaArrayType {
			y.dependsOn += "[]"
		}
		if err := w.visit(y); err != nil {
			return err
		}
	}
	w.found = append(w.found, x)
	return nil
}

func (w *dependencyWalk) directDependents(x dependentObject) (list []dependentObject, err error) {
	snap := w.Config.Catalog
	switch {
	case x.schema != nil:
		for _, t := range snap.TablesIn(x.oid) {
			list = append(list, w.tableDependent(t))
		}
		for _, d := range w.Config.Catalog.DefinitionsIn(x.oid) {
			list = append(list, w.definitionDependent(d))
		}
	case x.table != nil:
		list, err = w.usersOf(x.oid)
		list = append(w.referencingObjects(x.table, -1), list...)
		for _, t := range snap.Subtables(x.table) {
			list = append(list, w.tableDependent(t))
		}
		for _, d := range slices.Concat(snap.Sequences(x.table), snap.StatisticsOn(x.oid, -1)) {
			list = append(list, w.definitionDependent(d))
		}
	case x.definition != nil && x.definition.Publication == nil:
		list, err = w.usersOf(x.oid)
	case x.kind == columnPart && !x.isAttribute:
		list = append(w.referencingObjects(x.parentTable, -x.position), w.partsReading(x.parentTable, -x.position)...)
		for _, d := range snap.RoutinesUsing(x.oid, -x.position) {
			list = append(list, w.definitionDependent(d))
		}
	}
	return list, err
}

// referencingObjects returns the views, foreign keys and row security policies with subqueries that use a column of
// t. A negative column matches any column.
func (b *binder) referencingObjects(t *catalog.Table, column int) (list []dependentObject) {
	for _, v := range b.Config.Catalog.ViewsOf(t.OID) {
		if v.View.Reads(t.OID, column) {
			list = append(list, b.tableDependent(v))
		}
	}
	for _, r := range b.Config.Catalog.ReferencingKeys(t) {
		if column < 0 || slices.Contains(r.Key.ParentColumns, column) {
			list = append(list, b.foreignKeyDependent(r))
		}
	}
	for _, of := range b.Config.Catalog.TablesUsing(t.OID) {
		for i, p := range of.Security.Policies {
			if p.Using.Reads(t.OID, column) || p.Check.Reads(t.OID, column) {
				list = append(list, b.policyDependent(of, i))
			}
		}
	}
	return list
}
