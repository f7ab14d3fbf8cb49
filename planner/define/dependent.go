package define

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/bind"
)

// dependent is something that is dropped, or that depends on what is.
type dependent struct {
	dependentID
	name string // as messages have it
	on   string // the name of what it depends on

	// One of these is set. partOf is the table that has it: a column, a default, a constraint, an index or a policy.
	schema     *catalog.Schema
	table      *catalog.Table
	definition *catalog.Definition
	partOf     *catalog.Table
	// ofDomain says that it is a condition or the default of a domain: these are not dropped with a type.
	ofDomain bool

	// remove takes a part from its table; nil where it goes with what it depends on.
	remove func(*alterer) error
	// within are what it is an unmentioned part of: where one of these goes, it is not listed.
	within []dependentID
	// byArray says that it needs the arrays of a type. PostgreSQL lists these first.
	byArray bool
}

// dependentID tells dependents apart, and orders them about as they were made.
type dependentID struct {
	oid object.OID
	// What has no number in the catalog has that of its table or domain, and a kind, and a place among those of its kind.
	kind  partKind
	place int
}

// partKind is a kind of parts of tables, in the order in which CREATE TABLE makes them.
type partKind uint8

const (
	whole partKind = iota
	columnPart
	defaultPart
	checkPart
	policyPart
)

// columnID is that of a column. PostgreSQL lists the last one first.
func columnID(t *catalog.Table, column int) dependentID {
	return dependentID{t.OID, columnPart, -column}
}

// listedOrder compares what depends on the same thing.
func listedOrder(a, b dependent) int {
	if a.byArray != b.byArray {
		if a.byArray {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(datum.CatalogNumber(uint32(a.oid)), datum.CatalogNumber(uint32(b.oid))), cmp.Compare(a.kind, b.kind), cmp.Compare(a.place, b.place))
}

func (b *binder) tableDependent(t *catalog.Table) dependent {
	return dependent{dependentID: dependentID{oid: t.OID}, name: t.Kind() + " " + b.Shown(t), table: t}
}

func (b *binder) definitionDependent(d *catalog.Definition) dependent {
	x := dependent{dependentID: dependentID{oid: d.OID}, name: b.describedDefinition(d), definition: d}
	if d.Sequence != nil {
		x.within = []dependentID{{oid: d.Sequence.Owner.Table}}
	}
	if ofExtension(d) {
		x.within = []dependentID{{oid: b.Config.Catalog.Extension(d.Name).OID}}
	}
	return x
}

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

// dependencyWalk finds what depends on something, directly or not.
type dependencyWalk struct {
	*binder
	seen  map[dependentID]bool
	found []dependent // each behind all that depends on it
	// users are what needs types and sequences, or names tables, by the numbers of these; nil until usersOf is asked.
	users map[object.OID][]dependent
}

// dependentsOf lists what depends on some things and is none of them, in PostgreSQL's order.
func (b *binder) dependentsOf(roots ...dependent) ([]dependent, error) {
	w, named := &dependencyWalk{binder: b, seen: make(map[dependentID]bool)}, make(map[dependentID]bool)
	for _, x := range roots {
		named[x.dependentID] = true
		if err := w.visit(x); err != nil {
			return nil, err
		}
	}
	slices.Reverse(w.found)
	goes := func(id dependentID) bool { return w.seen[id] }
	return slices.DeleteFunc(w.found, func(x dependent) bool { return named[x.dependentID] || slices.ContainsFunc(x.within, goes) }), nil
}

func (w *dependencyWalk) visit(x dependent) error {
	if w.seen[x.dependentID] {
		return nil
	}
	w.seen[x.dependentID] = true
	next, err := w.direct(x)
	if err = cmp.Or(err, w.Interrupted()); err != nil {
		return err
	}
	slices.SortFunc(next, listedOrder)
	for _, y := range slices.Backward(next) {
		if y.on = x.name; y.byArray {
			y.on += "[]"
		}
		if err := w.visit(y); err != nil {
			return err
		}
	}
	w.found = append(w.found, x)
	return nil
}

// direct is what depends on something with nothing in between.
func (w *dependencyWalk) direct(x dependent) (list []dependent, err error) {
	snap := w.Config.Catalog
	switch {
	case x.schema != nil:
		for name, t := range snap.Names {
			if name.Schema == x.oid {
				list = append(list, w.tableDependent(t))
			}
		}
		for _, d := range w.definitionsIn(x.oid) {
			list = append(list, w.definitionDependent(d))
		}
	case x.table != nil:
		list, err = w.usersOf(x.oid)
		list = append(w.readers(x.table, -1), list...)
		for _, d := range snap.Sequences(x.table) {
			list = append(list, w.definitionDependent(d))
		}
	case x.definition != nil:
		list, err = w.usersOf(x.oid)
	case x.kind == columnPart:
		list = append(w.readers(x.partOf, -x.place), w.partsReading(x.partOf, -x.place)...)
	}
	return list, err
}

// usersOf is what needs a type or a sequence, or names a table as regclass.
func (w *dependencyWalk) usersOf(id object.OID) (_ []dependent, err error) {
	if w.users == nil {
		w.users, err = w.usersOfDefinitions()
	}
	return w.users[id], err
}

// readers are the views, foreign keys and policies with subqueries that need a column of a table, or any where it is negative.
func (b *binder) readers(t *catalog.Table, column int) (list []dependent) {
	for _, v := range b.Config.Catalog.ViewsOf(t.OID) {
		if v.View.Reads(t.OID, column) {
			list = append(list, b.tableDependent(v))
		}
	}
	for _, r := range b.Config.Catalog.Referrers(t) {
		if column < 0 || slices.Contains(r.Key.To, column) {
			list = append(list, b.referrerDependent(r))
		}
	}
	for _, of := range b.Config.Catalog.Tables {
		for i, p := range of.Security.Policies {
			if p.Using.Reads(t.OID, column) || p.Check.Reads(t.OID, column) {
				list = append(list, b.policyDependent(of, i))
			}
		}
	}
	return list
}
