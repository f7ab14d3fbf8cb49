package pgcatalog

import (
	"cmp"
	_ "embed" // for relations.txt
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// relationsText has two lines for each relation. The first has its name, OID and kind. The second lists its columns
// as name:type, followed by the type modifier in parentheses, if any, and by ! if the column is NOT NULL.
//
//go:embed relations.txt
var relationsText string

// systemRelation is a system table or view.
type systemRelation struct {
	plan.VirtualTable
	oid      uint32
	kind     byte // as in pg_class.relkind
	notNull  []bool
	index    map[string]int    // column indexes by name
	generate func(*rowEmitter) // computes the rows; nil if the relation is always empty
	// defaultRow holds the value that each column has unless it is set explicitly.
	defaultRow []datum.Datum
	paths      map[int]*accessPath // by column index
	class      classRow
}

// functionKind is the kind of a set-returning function without arguments. Such a function does not appear in
// pg_class.
const functionKind = 'f'

// relationSet holds the system relations, with several indexes.
type relationSet struct {
	byName  map[string]*systemRelation // by qualified name
	byTable map[*plan.VirtualTable]*systemRelation
	// The remaining fields omit the functions.
	all         []*systemRelation // in OID order
	byOID       map[uint32]*systemRelation
	byClassName map[catalog.QualifiedName]*systemRelation
}

var readRelations struct {
	sync.Once
	relationSet
}

// relations returns the system relations. It parses relationsText on first use.
func relations() *relationSet {
	k := &readRelations.relationSet
	readRelations.Do(func() {
		k.byName, k.byTable = make(map[string]*systemRelation), make(map[*plan.VirtualTable]*systemRelation)
		k.byOID, k.byClassName = make(map[uint32]*systemRelation), make(map[catalog.QualifiedName]*systemRelation)
		lines := strings.Split(strings.TrimSpace(relationsText), "\n")
		contents, access := rowGenerators(), accessPaths()
		for i := 0; i+1 < len(lines); i += 2 {
			head := strings.Fields(lines[i])
			if compute, ok := contents[head[0]]; ok {
				r := newRelation(head, strings.Fields(lines[i+1]), compute)
				r.setAccess(access[r.Name])
				k.add(r)
			}
		}
		for _, name := range plan.VirtualTables() {
			k.add(serverRelation(plan.LookupVirtual(name)))
		}
		slices.SortFunc(k.all, func(a, b *systemRelation) int { return int(a.oid) - int(b.oid) })
	})
	return k
}

func (k *relationSet) add(r *systemRelation) {
	k.byName[r.Schema+"."+r.Name], k.byTable[&r.VirtualTable] = r, r
	if r.kind == functionKind {
		return
	}
	schema := systemSchemaOID(r.Schema)
	r.class = classRow{oid: r.oid, schema: schema, name: r.Name, kind: r.kind, system: r}
	k.all, k.byOID[r.oid], k.byClassName[catalog.QualifiedName{Schema: schema, Name: r.Name}] = append(k.all, r), r, r
}

// setAccess records the access paths of r, and publishes them and the estimates to the optimizer.
func (r *systemRelation) setAccess(a relationAccess) {
	if r.Rows, r.ListsColumns = cmp.Or(a.rows, defaultRelationRows), listsColumns(r.Name); r.generate == nil {
		r.Rows = 1
	}
	r.paths = make(map[int]*accessPath, len(a.paths))
	for _, p := range a.paths {
		i, ok := r.index[p.column]
		if !ok {
			panic("pgcatalog: " + r.Name + " has no column " + p.column)
		}
		r.paths[i], r.Columns[i].Matches, r.Columns[i].Narrow = &p, p.matches, !p.schemas
	}
}

// secretRelations maps each relation that only superusers may read to its kind. The check is left to the binder,
// because a relation that is read through a view must be checked against the view's owner instead of the session's
// role.
var secretRelations = map[string]string{
	"pg_catalog.pg_authid":                    "table",
	"pg_catalog.pg_config":                    "view",
	"pg_catalog.pg_file_settings":             "view",
	"pg_catalog.pg_hba_file_rules":            "view",
	"pg_catalog.pg_largeobject":               "table",
	"pg_catalog.pg_replication_origin_status": "view",
	"pg_catalog.pg_shadow":                    "view",
	"pg_catalog.pg_shmem_allocations":         "view",
	"pg_catalog.pg_statistic":                 "table",
	"pg_catalog.pg_statistic_ext_data":        "table",
	"pg_catalog.pg_user_mapping":              "table",
}

func newRelation(head, columns []string, compute func(*rowEmitter)) *systemRelation {
	r := &systemRelation{kind: head[2][0], index: make(map[string]int), generate: compute}
	r.Kind = plan.CatalogRelation
	r.Schema, r.Name, _ = strings.Cut(head[0], ".")
	r.oid, r.SuperuserOnlyKind = number(head[1]), secretRelations[head[0]]
	for i, c := range columns {
		name, typ, _ := strings.Cut(c, ":")
		typ, notNull := strings.CutSuffix(typ, "!")
		typ, mod, hasMod := strings.Cut(strings.TrimSuffix(typ, ")"), "(")
		t := datum.Type{OID: number(typ), Mod: -1}
		if hasMod {
			t.Mod = int32(number(mod))
		}
		r.Columns = append(r.Columns, plan.VirtualColumn{Name: name, Type: t})
		r.notNull = append(r.notNull, notNull)
		r.index[name] = i
		r.defaultRow = append(r.defaultRow, defaultValue(t, notNull))
	}
	if r.kind == tableKind {
		r.addHiddenColumn("tableoid", datum.OID, integer(r.oid))
		r.addHiddenColumn("xmin", datum.XID, integer(frozenTransaction))
	}
	return r
}

// frozenTransaction is PostgreSQL's frozen transaction ID, which marks a row as having always existed.
const frozenTransaction = 2

// addHiddenColumn adds a column with the constant value v that SELECT * does not show.
func (r *systemRelation) addHiddenColumn(name string, t datum.Type, v datum.Datum) {
	r.index[name] = len(r.Columns)
	r.Columns = append(r.Columns, plan.VirtualColumn{Name: name, Type: t, Hidden: true})
	r.notNull, r.defaultRow = append(r.notNull, true), append(r.defaultRow, v)
}

// serverRelation describes a relation of schema ssmr, so that pg_class also lists it.
func serverRelation(t *plan.VirtualTable) *systemRelation {
	return &systemRelation{VirtualTable: *t, oid: firstServerOID + uint32(t.Kind), kind: 'v', notNull: make([]bool, len(t.Columns))}
}

// firstServerOID is the base of the OIDs of the relations in schema ssmr.
const firstServerOID = 13900

// defaultValue returns the value of a column that is not set explicitly: NULL if the column is nullable, and
// otherwise the zero value of its type.
func defaultValue(t datum.Type, notNull bool) datum.Datum {
	if !notNull {
		return datum.Null
	}
	switch t.Kind() {
	case datum.KindBool:
		return datum.NewBool(false)
	case datum.KindInt:
		return datum.NewInt(0)
	case datum.KindFloat:
		return datum.NewFloat(0)
	case datum.KindNumeric:
		zero, _ := datum.ParseText("0", t, nil)
		return zero
	case datum.KindArray:
		elem, _ := t.Elem()
		return datum.NewArray(elem, nil)
	}
	return datum.NewText("")
}

func number(s string) uint32 {
	n, _ := strconv.ParseUint(s, 10, 32)
	return uint32(n)
}

// Lookup returns a relation of pg_catalog or information_schema, or nil if ssmr does not have it.
func Lookup(schema, name string) *plan.VirtualTable {
	if r := relations().byName[schema+"."+name]; r != nil && r.Kind == plan.CatalogRelation {
		return &r.VirtualTable
	}
	return nil
}

func text[S ~string](s S) datum.Datum { return datum.NewText(string(s)) }

// textOrNull returns s as text, or NULL if s is empty.
func textOrNull[S ~string](s S) datum.Datum {
	if s == "" {
		return datum.Null
	}
	return text(s)
}

func integer[I ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint16 | ~uint32 | ~uint64](n I) datum.Datum {
	return datum.NewInt(int64(n))
}

var yes, no = datum.NewBool(true), datum.NewBool(false)

func systemSchemaOID(name string) object.OID {
	list := catalog.SystemSchemas()
	return list[slices.IndexFunc(list, func(s catalog.Schema) bool { return s.Name == name })].ID
}
