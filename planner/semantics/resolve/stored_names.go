package resolve

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// StoredNames pins the meaning of the names in a view query, a row security condition or a standard body. When the
// object is defined, recording is true, and names are looked up in the catalog and recorded. When the stored text is
// bound later, names resolve to the recorded tables.
type StoredNames struct {
	Recording bool
	// WithinRecording is true if this text belongs to an existing view or policy, and is being bound because a new
	// definition reads it while the new definition's names are recorded. The new definition does not depend on the
	// columns that this text reads, so those columns must not be recorded as its dependencies.
	WithinRecording bool
	Tables          []catalog.ReferencedTable // see catalog.StoredExpr.Names
	uses            []catalog.NameReference   // the names in the stored text; nil while recording
	OnField         func(NamedField)          // if not nil, it is called for each field that the text selects
	Unconverted     bool                      // the text is from before format.BoundDefinitions
	InRoutine       bool                      // the text is a statement of a standard body
}

// NewRecordingNames returns a StoredNames that records the names in a new view t, or in a new row security
// condition on table t.
func NewRecordingNames(t *catalog.Table) *StoredNames {
	return &StoredNames{Recording: true, Tables: []catalog.ReferencedTable{NewNamedTable(t.Name, t)}}
}

// NewNamedTable returns a reference to t under the given name, and to its columns under their current names.
func NewNamedTable(name string, t *catalog.Table) catalog.ReferencedTable {
	n := catalog.ReferencedTable{Name: name, Table: t.OID, Columns: make([]string, len(t.Columns))}
	for i := range t.Columns {
		n.Columns[i] = t.Columns[i].Name
	}
	return n
}

func (n *StoredNames) lookup(r *Resolver, name ast.TableName) (Relation, error) {
	at := slices.IndexFunc(n.Tables[1:], func(t catalog.ReferencedTable) bool { return t.Name == name.String() })
	if at >= 0 {
		return Relation{Table: r.Env.Catalog.TableByOID(n.Tables[1+at].Table)}, nil
	}
	if !n.Recording && name.Schema == "" {
		return r.systemRelation(name)
	}
	found, err := r.search(name)
	switch {
	case err != nil || found.Table == nil:
		return found, err
	case !n.Recording:
		return Relation{}, undefinedTableError(name)
	}
	n.Tables = append(n.Tables, NewNamedTable(name.String(), found.Table))
	return found, nil
}

// systemRelation resolves an unqualified name in a stored query if the name is not one of the query's recorded
// tables. Sequences are always qualified in stored queries, so the name must be a system relation. Other objects in
// the search path are ignored. Otherwise the role that runs the query could create an object with that name and
// change the query's meaning.
func (r *Resolver) systemRelation(name ast.TableName) (Relation, error) {
	for _, schema := range slices.Concat([]object.OID{catalog.CatalogSchema}, r.SearchPath(), []object.OID{catalog.InformationSchema, catalog.ServerSchema}) {
		if t := r.Find(catalog.QualifiedName{Schema: schema, Name: name.Name}); t.Virtual != nil && t.Sequence == nil {
			return t, nil
		}
	}
	return Relation{}, undefinedTableError(name)
}

// ColumnNames returns the names of t's columns by index when the text was stored. It returns nil if the current names apply.
// n may be nil.
func (n *StoredNames) ColumnNames(t *catalog.Table) []string {
	if n == nil || n.Recording {
		return nil
	}
	at := slices.IndexFunc(n.Tables, func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	if at < 0 { // a statement writes to t through a view
		return nil
	}
	return n.Tables[at].Columns
}

// StoredColumnName returns the name by which the text reaches column i of t. n may be nil.
func (n *StoredNames) StoredColumnName(t *catalog.Table, i int) string {
	switch names := n.ColumnNames(t); {
	case names == nil:
		return t.Columns[i].Name
	case i < len(names):
		return names[i]
	}
	return AddedColumnName(i)
}

// AddedColumnName returns an internal name for column i, which the text does not know.
func AddedColumnName(i int) string { return " added " + strconv.Itoa(i) }

// CurrentColumnName is the inverse of StoredColumnName. It returns any other name as it is. n may be nil.
func (n *StoredNames) CurrentColumnName(t *catalog.Table, name string) string {
	if i := slices.Index(n.ColumnNames(t), name); i >= 0 {
		return t.Columns[i].Name
	}
	return name
}

// NoteColumns records which columns the stored text reads or writes. It derives them from the privileges that binding
// required.
func (n *StoredNames) NoteColumns(needs []catalog.RequiredPrivilege) {
	for i := range n.Tables {
		for _, need := range needs {
			if need.View == 0 && need.Class == catalog.TableClass && need.OID == n.Tables[i].Table && need.Rights&catalog.ColumnPrivileges != 0 {
				used := slices.DeleteFunc(slices.Concat(n.Tables[i].Used, need.Columns), func(c int) bool { return c < 0 }) // system columns cannot change
				slices.Sort(used)
				n.Tables[i].Used = slices.Compact(used)
			}
		}
	}
}

// NotePrimaryKeyDependency records that the query is valid only as long as t keeps its primary key.
func (n *StoredNames) NotePrimaryKeyDependency(t *catalog.Table) {
	for i := 1; n != nil && n.Recording && i < len(n.Tables); i++ {
		n.Tables[i].GroupedByKey = n.Tables[i].GroupedByKey || n.Tables[i].Table == t.OID
	}
}

// NoteTarget records that a statement of a standard body writes to t, which may be nil.
func (n *StoredNames) NoteTarget(t *catalog.Table) {
	for i := 1; n != nil && n.Recording && t != nil && i < len(n.Tables); i++ {
		n.Tables[i].Written = n.Tables[i].Written || n.Tables[i].Table == t.OID
	}
}

// NamesOf returns the names of a stored text, and makes the plan depend on the types of its literals, whose labels can change.
func (r *Resolver) NamesOf(v *catalog.View) *StoredNames {
	for _, u := range v.Uses {
		if u.Value != nil && u.Type != 0 {
			r.DependOnType(datum.Type{OID: uint32(u.Type), Mod: -1})
		}
	}
	return &StoredNames{Tables: v.Names, uses: v.Uses, Unconverted: !v.Bound}
}

// IsForDefinition reports whether the text that is being bound will only be stored or printed. It then needs no row security, no
// subtables and no inlined functions.
func (r *Resolver) IsForDefinition() bool {
	return r.Describing || r.Stored != nil && r.Stored.Recording
}

// Stored text can use the columns of a table without reading the table, through a value of its row type. The table is then
// recorded as a catalog.ReferencedTable without a name.

// NamedField identifies a field of a composite type or of a table's row type.
type NamedField struct {
	Of   datum.Type
	Name string
}

// NoteField records that the text being bound selects a field.
func (r *Resolver) NoteField(f NamedField) {
	n := r.Stored
	if n == nil || !f.Of.IsComposite() {
		return
	}
	if n.OnField != nil {
		n.OnField(f)
	}
	t := r.Env.Catalog.TableOfRow(f.Of)
	if !n.Recording || t == nil || t.IsView() && t.OID == n.Tables[0].Table {
		return
	}
	at := 1 + slices.IndexFunc(n.Tables[1:], func(named catalog.ReferencedTable) bool { return named.Table == t.OID })
	if at == 0 {
		at, n.Tables = len(n.Tables), append(n.Tables, NewNamedTable("", t))
	}
	column := slices.IndexFunc(t.Columns, func(c catalog.Column) bool { return c.HasName(f.Name) })
	if i, known := slices.BinarySearch(n.Tables[at].Used, column); column >= 0 && !known {
		n.Tables[at].Used = slices.Insert(n.Tables[at].Used, i, column)
	}
}

// NoteAllFields records that the text being bound has a literal of type t. Such a literal gives its fields by position.
func (r *Resolver) NoteAllFields(t datum.Type) {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	if row := r.Env.Catalog.Composite(t); row != nil {
		for i, name := range row.Names {
			r.NoteField(NamedField{t, name})
			r.NoteAllFields(row.Types[i])
		}
	}
}
