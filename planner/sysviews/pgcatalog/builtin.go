package pgcatalog

import (
	"cmp"
	"embed"
	"fmt"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// builtinFiles holds the rows that are the same in every database, with one file for each relation. A file has a
// header line of column names and then one line for each row, in COPY text format. Omitted columns get their
// default values (see defaultValue). The facts are PostgreSQL's (see THIRD_PARTY_NOTICES), but descriptions must be
// our own, unless a client compares them: pg_dump does that for the schema public.
//
// The files named pg_*, except for pg_description.tsv, hold facts from the system catalogs of PostgreSQL 15, which
// clients rely on: OIDs, names and flags. Do not edit them. TestBuiltinRows selects every type, and the operators
// and casts of those that package datum defines, and "go generate" runs it to rewrite them. The other files describe ssmr and are written by
// hand.
//
//go:generate go test -tags integration -run TestBuiltinRows . -rewrite
//go:embed builtin/*.tsv
var builtinFiles embed.FS

// builtinRows is the parsed content of one file in builtinFiles.
type builtinRows struct {
	rows   [][]datum.Datum
	byOID  map[uint32][]datum.Datum
	byName map[string][][]datum.Datum // by the second column, if it is a name
}

var builtinCache sync.Map // maps relation names to *builtinRows

// builtins returns the built-in rows of a relation. It parses the relation's file on first use.
func builtins(relation string) *builtinRows {
	if b, ok := builtinCache.Load(relation); ok {
		return b.(*builtinRows)
	}
	b, _ := builtinCache.LoadOrStore(relation, readBuiltin(relation))
	return b.(*builtinRows)
}

func readBuiltin(name string) *builtinRows {
	text, err := builtinFiles.ReadFile("builtin/" + name + ".tsv")
	r := cmp.Or(relations().byName["pg_catalog."+name], relations().byName["information_schema."+name])
	if err != nil || r == nil {
		panic(fmt.Sprintf("pgcatalog: the rows of %s: %v", name, err))
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	columns := strings.Split(lines[0], "\t")
	b := &builtinRows{byOID: make(map[uint32][]datum.Datum, len(lines)), byName: make(map[string][][]datum.Datum)}
	for _, line := range lines[1:] {
		row := append([]datum.Datum(nil), r.defaultRow...)
		for i, value := range strings.Split(line, "\t") {
			if value == `\N` {
				continue
			}
			at := r.index[columns[i]]
			if row[at], err = datum.ParseText(value, r.Columns[at].Type, nil); err != nil {
				panic(fmt.Sprintf("pgcatalog: %s of %s: %v", columns[i], name, err))
			}
		}
		b.rows = append(b.rows, row)
		if row[0].Kind() == datum.KindInt {
			b.byOID[uint32(row[0].Int())] = row
		}
		if r.Columns[1].Type.Is(datum.Name) {
			b.byName[row[1].Text()] = append(b.byName[row[1].Text()], row)
		}
	}
	return b
}

// emitBuiltin emits the built-in rows of the relation. It returns false if the consumer wants no more rows.
func (r *rowEmitter) emitBuiltin() bool {
	b := builtins(r.relation.Name)
	if oid, ok := r.filterValue("oid"); ok {
		return b.byOID[oid] == nil || r.emitRow(b.byOID[oid])
	}
	rows := b.rows
	if second := r.relation.Columns[1]; second.Type.Is(datum.Name) {
		if name, ok := r.filter(second.Name); ok {
			rows = b.byName[name.Text()]
		}
	}
	for _, row := range rows {
		if !r.emitRow(row) {
			return false
		}
	}
	return true
}

func (r *rowEmitter) emitRow(row []datum.Datum) bool {
	copy(r.row, row)
	return r.emit()
}

func onlyBuiltin(r *rowEmitter) { r.emitBuiltin() }

// typeRow is a row of pg_type.
type typeRow []datum.Datum

// builtinTypeRow returns the pg_type row of a built-in type, or nil if there is none.
func builtinTypeRow(oid uint32) typeRow { return builtins("pg_type").byOID[oid] }

func (t typeRow) get(column string) datum.Datum {
	if t == nil {
		return datum.Null
	}
	return t[relations().byName["pg_catalog.pg_type"].index[column]]
}
