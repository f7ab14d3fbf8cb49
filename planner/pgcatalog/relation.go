package pgcatalog

import (
	"context"
	_ "embed" // for relations.txt
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// relationsText has two lines for each relation: its name, number and kind, and its columns as
// name:type, with the type's modifier in parentheses and ! where it is never NULL.
//
//go:embed relations.txt
var relationsText string

// relation is a table or view of the system.
type relation struct {
	plan.VirtualTable
	oid     uint32
	kind    byte // as in pg_class.relkind
	notNull []bool
	index   map[string]int // of the columns, by their names
	rows    func(*rows)    // computes them; nil: there are none
	// zero is a row of which nothing was said.
	zero []datum.Datum
}

// functionKind is the kind of a function without arguments that returns rows: it is no class.
const functionKind = 'f'

// known are the relations, by schema and name, and in the order of their numbers.
type known struct {
	byName map[string]*relation
	all    []*relation
}

var readRelations struct {
	sync.Once
	known
}

// relations are read from their text when they are first wanted.
func relations() *known {
	k := &readRelations.known
	readRelations.Do(func() {
		k.byName = make(map[string]*relation)
		lines := strings.Split(strings.TrimSpace(relationsText), "\n")
		contents := contents()
		for i := 0; i+1 < len(lines); i += 2 {
			head := strings.Fields(lines[i])
			if compute, ok := contents[head[0]]; ok {
				k.add(newRelation(head, strings.Fields(lines[i+1]), compute))
			}
		}
		for _, name := range plan.VirtualTables() {
			k.add(serverRelation(plan.LookupVirtual(name)))
		}
		slices.SortFunc(k.all, func(a, b *relation) int { return int(a.oid) - int(b.oid) })
	})
	return k
}

func (k *known) add(r *relation) {
	k.byName[r.Schema+"."+r.Name] = r
	if r.kind != functionKind {
		k.all = append(k.all, r)
	}
}

// secretRelations are the relations that only superusers may read, with their kinds. The binder enforces this, because
// within a view the privileges are those of the view's owner.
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

func newRelation(head, columns []string, compute func(*rows)) *relation {
	r := &relation{kind: head[2][0], index: make(map[string]int), rows: compute}
	r.Kind = plan.CatalogRelation
	r.Schema, r.Name, _ = strings.Cut(head[0], ".")
	r.oid, r.Secret = number(head[1]), secretRelations[head[0]]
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
		r.zero = append(r.zero, zeroOf(t, notNull))
	}
	if r.kind == tableKind {
		r.hide("tableoid", datum.OID, integer(r.oid))
		r.hide("xmin", datum.XID, integer(frozenTransaction))
	}
	return r
}

// frozenTransaction is the number of what was there from the beginning.
const frozenTransaction = 2

// hide adds a column that SELECT * does not show, which has one value.
func (r *relation) hide(name string, t datum.Type, v datum.Datum) {
	r.index[name] = len(r.Columns)
	r.Columns = append(r.Columns, plan.VirtualColumn{Name: name, Type: t, Hidden: true})
	r.notNull, r.zero = append(r.notNull, true), append(r.zero, v)
}

// serverRelation is a relation of schema ssmr, of which pg_class tells too.
func serverRelation(t *plan.VirtualTable) *relation {
	return &relation{VirtualTable: *t, oid: firstServerOID + uint32(t.Kind), kind: 'v', notNull: make([]bool, len(t.Columns))}
}

// firstServerOID is below the numbers of the relations of schema ssmr.
const firstServerOID = 13900

// zeroOf is the value of a column that nothing is said of.
func zeroOf(t datum.Type, notNull bool) datum.Datum {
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

// Lookup finds a relation of pg_catalog or information_schema; nil if there is none that ssmr has.
func Lookup(schema, name string) *plan.VirtualTable {
	if r := relations().byName[schema+"."+name]; r != nil && r.Kind == plan.CatalogRelation {
		return &r.VirtualTable
	}
	return nil
}

// rows computes the rows of a relation. A function that does sets the columns of a row, and passes it;
// columns that it does not set are as they are in most rows: NULL, or 0, false or empty where they
// cannot be.
type rows struct {
	*Source
	ctx      context.Context // ends what takes long before the first row; a cursor outlives it
	relation *relation
	equal    map[string]datum.Datum // see wanted
	row      []datum.Datum
	yield    func([]datum.Datum) bool
	ended    bool
	err      error // ends the rows
}

// Rows computes the rows of a relation that Lookup has found. equal has, for some of its columns, the one
// value that rows are wanted of: others may be left out. A row is valid until the next one is made.
// ctx counts until the first row.
func (s *Source) Rows(ctx context.Context, t *plan.VirtualTable, equal map[string]datum.Datum) iter.Seq2[[]datum.Datum, error] {
	r := relations().byName[t.Schema+"."+t.Name]
	return func(yield func([]datum.Datum, error) bool) {
		if r == nil || r.rows == nil {
			return
		}
		w := &rows{Source: s, ctx: ctx, relation: r, equal: equal, row: slices.Clone(r.zero)}
		w.yield = func(row []datum.Datum) bool { return yield(row, nil) }
		r.rows(w)
		if w.err != nil && !w.ended {
			yield(nil, w.err)
		}
	}
}

// set gives a column of the row its value.
func (r *rows) set(column string, v datum.Datum) {
	if i, ok := r.relation.index[column]; ok {
		r.row[i] = v
		return
	}
	panic("pgcatalog: " + r.relation.Name + " has no column " + column)
}

// pass gives the row out and begins the next one. It reports false when no more are wanted.
func (r *rows) pass() bool {
	if !r.ended {
		r.ended = !r.yield(r.row)
		copy(r.row, r.relation.zero)
	}
	return !r.ended
}

// wanted is the number that a column has in all rows that are wanted; false if any does.
func (r *rows) wanted(column string) (uint32, bool) {
	v, ok := r.equal[column]
	return uint32(v.Int()), ok && v.Kind() == datum.KindInt
}

// wantedOID is wanted; 0 if any number does.
func (r *rows) wantedOID(column string) uint32 {
	n, _ := r.wanted(column)
	return n
}

func text[S ~string](s S) datum.Datum { return datum.NewText(string(s)) }

// textOrNull is NULL for an empty text.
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
