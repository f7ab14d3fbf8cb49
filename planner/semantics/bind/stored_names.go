package bind

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// storedNames pins the meaning of the names in a view query, a row security condition or a standard body. When the
// object is defined, recording is true, and names are looked up in the catalog and recorded. When the stored text is
// bound later, names resolve to the recorded tables.
type storedNames struct {
	recording bool
	// withinRecording is true if this text belongs to an existing view or policy, and is being bound because a new
	// definition reads it while the new definition's names are recorded. The new definition does not depend on the
	// columns that this text reads, so those columns must not be recorded as its dependencies.
	withinRecording bool
	tables          []catalog.ReferencedTable // see catalog.StoredExpr.Names
	uses            []catalog.NameReference   // the names in the stored text; nil while recording
	bindings        *Bindings                 // nil unless the text is bound in order to print it
	onField         func(namedField)          // if not nil, it is called for each field that the text selects
	unconverted     bool                      // the text is from before format.BoundDefinitions
	inRoutine       bool                      // the text is a statement of a standard body
}

// newRecordingNames returns a storedNames that records the names in a new view t, or in a new row security
// condition on table t.
func newRecordingNames(t *catalog.Table) *storedNames {
	return &storedNames{recording: true, tables: []catalog.ReferencedTable{NewNamedTable(t.Name, t)}}
}

// NewNamedTable returns a reference to t under the given name, and to its columns under their current names.
func NewNamedTable(name string, t *catalog.Table) catalog.ReferencedTable {
	n := catalog.ReferencedTable{Name: name, Table: t.OID, Columns: make([]string, len(t.Columns))}
	for i := range t.Columns {
		n.Columns[i] = t.Columns[i].Name
	}
	return n
}

func (n *storedNames) lookup(r *Resolver, name ast.TableName) (ResolvedRelation, error) {
	at := slices.IndexFunc(n.tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == name.String() })
	if at >= 0 {
		return ResolvedRelation{Table: r.config.Catalog.TableByOID(n.tables[1+at].Table)}, nil
	}
	if !n.recording && name.Schema == "" {
		return r.systemRelation(name)
	}
	found, err := r.search(name)
	switch {
	case err != nil || found.Table == nil:
		return found, err
	case !n.recording:
		return ResolvedRelation{}, undefinedTableError(name)
	}
	n.tables = append(n.tables, NewNamedTable(name.String(), found.Table))
	return found, nil
}

// systemRelation resolves an unqualified name in a stored query if the name is not one of the query's recorded
// tables. Sequences are always qualified in stored queries, so the name must be a system relation. Other objects in
// the search path are ignored. Otherwise the role that runs the query could create an object with that name and
// change the query's meaning.
func (r *Resolver) systemRelation(name ast.TableName) (ResolvedRelation, error) {
	for _, schema := range slices.Concat([]object.OID{catalog.CatalogSchema}, r.SearchPath(), []object.OID{catalog.InformationSchema, catalog.ServerSchema}) {
		if t := r.Find(catalog.QualifiedName{Schema: schema, Name: name.Name}); t.Virtual != nil && t.Sequence == nil {
			return t, nil
		}
	}
	return ResolvedRelation{}, undefinedTableError(name)
}

// columnDrift says how a column of a table has changed since a text was stored.
type columnDrift uint8

const (
	noDrift      columnDrift = iota
	addedSince               // the column is hidden from the text
	droppedSince             // the column only keeps the positions that column aliases rely on
)

// columnNames returns the names of t's columns by index when the text was stored. It returns nil if the current names apply.
// n may be nil.
func (n *storedNames) columnNames(t *catalog.Table) []string {
	if n == nil || n.recording {
		return nil
	}
	at := slices.IndexFunc(n.tables, func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	if at < 0 { // a statement writes to t through a view
		return nil
	}
	return n.tables[at].Columns
}

// storedColumnName returns the name by which the text reaches column i of t. n may be nil.
func (n *storedNames) storedColumnName(t *catalog.Table, i int) string {
	switch names := n.columnNames(t); {
	case names == nil:
		return t.Columns[i].Name
	case i < len(names):
		return names[i]
	}
	return addedColumnName(i)
}

// addedColumnName returns an internal name for column i, which the text does not know.
func addedColumnName(i int) string { return " added " + strconv.Itoa(i) }

// currentColumnName is the inverse of storedColumnName. It returns any other name as it is. n may be nil.
func (n *storedNames) currentColumnName(t *catalog.Table, name string) string {
	if i := slices.Index(n.columnNames(t), name); i >= 0 {
		return t.Columns[i].Name
	}
	return name
}

// nameColumns gives the columns of r, which is t, the names by which the text refers to them. The whole row also has the columns
// that were added after the text was stored. n may be nil.
func (n *storedNames) nameColumns(r *scopeRelation, t *catalog.Table, ref *ast.Table) error {
	if n != nil && !n.recording {
		r.currentColumns = slices.Clone(r.columns)
	}
	n.restoreNames(r, t, ref.Name)
	if err := r.rename(ref.Columns, "table"); err != nil {
		return err
	}
	if len(ref.Columns) == 0 {
		return nil
	}
	for _, aliased := range r.columns {
		if i := slices.IndexFunc(r.currentColumns, func(c scopeColumn) bool { return c.attr > 0 && c.attr == aliased.attr }); i >= 0 && !aliased.hidden {
			r.currentColumns[i].name = aliased.name
		}
	}
	return nil
}

// restoreNames gives r, which is t, the name and the columns that it had when the text was stored. n may be nil.
func (n *storedNames) restoreNames(r *scopeRelation, t *catalog.Table, name ast.TableName) {
	if n == nil || n.recording {
		return
	}
	if r.originalName == "" {
		r.name = name.Name
		if name.Schema != "" {
			r.schema = name.Schema
		}
	}
	names := n.columnNames(t)
	for i := 0; names != nil && i < len(r.columns); i++ {
		if c := &r.columns[i]; c.attr > 0 {
			c.restoreName(n.storedColumnName(t, int(c.attr)-1), int(c.attr) > len(names))
		}
	}
	for i, was := range names {
		if c := &t.Columns[i]; c.Dropped && !c.Hidden && c.Name != was {
			at := slices.IndexFunc(r.columns, func(c scopeColumn) bool { return c.attr == 0 && c.hidden || int(c.attr) > i })
			if at < 0 {
				at = len(r.columns)
			}
			null := expr.NewConst(datum.Null, datum.Text)
			r.columns = slices.Insert(r.columns, at, scopeColumn{name: was, typ: null.Typ, x: null, drift: droppedSince})
		}
	}
}

// restoreName gives c the name that stored text uses for it. isNew means that c was added after the text was stored.
func (c *scopeColumn) restoreName(name string, isNew bool) {
	c.ownName, c.name = c.name, name
	if isNew && !c.hidden {
		c.hidden, c.drift = true, addedSince
	}
}

// noteColumns records which columns the stored text reads or writes. It derives them from the privileges that binding
// required.
func (n *storedNames) noteColumns(needs []catalog.RequiredPrivilege) {
	for i := range n.tables {
		for _, need := range needs {
			if need.View == 0 && need.Class == catalog.TableClass && need.OID == n.tables[i].Table && need.Rights&catalog.ColumnPrivileges != 0 {
				used := slices.DeleteFunc(slices.Concat(n.tables[i].Used, need.Columns), func(c int) bool { return c < 0 }) // system columns cannot change
				slices.Sort(used)
				n.tables[i].Used = slices.Compact(used)
			}
		}
	}
}

// notePrimaryKeyDependency records that the query is valid only as long as t keeps its primary key.
func (n *storedNames) notePrimaryKeyDependency(t *catalog.Table) {
	for i := 1; n != nil && n.recording && i < len(n.tables); i++ {
		n.tables[i].GroupedByKey = n.tables[i].GroupedByKey || n.tables[i].Table == t.OID
	}
}

// noteTarget records that a statement of a standard body writes to t, which may be nil.
func (n *storedNames) noteTarget(t *catalog.Table) {
	for i := 1; n != nil && n.recording && t != nil && i < len(n.tables); i++ {
		n.tables[i].Written = n.tables[i].Written || n.tables[i].Table == t.OID
	}
}

// namesOf returns the names of a stored text, and makes the plan depend on the types of its literals, whose labels can change.
func (r *Resolver) namesOf(v *catalog.View) *storedNames {
	for _, u := range v.Uses {
		if u.Value != nil && u.Type != 0 {
			r.dependOnType(datum.Type{OID: uint32(u.Type), Mod: -1})
		}
	}
	return &storedNames{tables: v.Names, uses: v.Uses, unconverted: !v.Bound}
}

// isForDefinition reports whether the text that is being bound will only be stored or printed. It then needs no row security, no
// subtables and no inlined functions.
func (r *Resolver) isForDefinition() bool {
	return r.describing || r.stored != nil && r.stored.recording
}
