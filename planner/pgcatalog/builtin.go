package pgcatalog

import (
	"cmp"
	"embed"
	"fmt"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/datum"
)

// builtinFiles are the rows that every database has, one file for each relation: a line of columns, and
// a line for each row, as COPY writes them. Columns that are left out are as in most rows.
//
//go:embed builtin/*.tsv
var builtinFiles embed.FS

// builtin is such a file.
type builtin struct {
	rows  [][]datum.Datum
	byOID map[uint32][]datum.Datum
}

var readBuiltins sync.Map // from names of relations to *builtin

// builtins returns the rows of a relation's file, which is read when it is first wanted.
func builtins(relation string) *builtin {
	if b, ok := readBuiltins.Load(relation); ok {
		return b.(*builtin)
	}
	b, _ := readBuiltins.LoadOrStore(relation, readBuiltin(relation))
	return b.(*builtin)
}

func readBuiltin(name string) *builtin {
	text, err := builtinFiles.ReadFile("builtin/" + name + ".tsv")
	r := cmp.Or(relations().byName["pg_catalog."+name], relations().byName["information_schema."+name])
	if err != nil || r == nil {
		panic(fmt.Sprintf("pgcatalog: the rows of %s: %v", name, err))
	}
	lines := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	columns := strings.Split(lines[0], "\t")
	b := &builtin{byOID: make(map[uint32][]datum.Datum, len(lines))}
	for _, line := range lines[1:] {
		row := append([]datum.Datum(nil), r.zero...)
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
	}
	return b
}

// passBuiltin passes the rows of the relation's file. It reports false when no more are wanted.
func (r *rows) passBuiltin() bool {
	b := builtins(r.relation.Name)
	if oid, ok := r.wanted("oid"); ok {
		return b.byOID[oid] == nil || r.passRow(b.byOID[oid])
	}
	for _, row := range b.rows {
		if !r.passRow(row) {
			return false
		}
	}
	return true
}

func (r *rows) passRow(row []datum.Datum) bool {
	copy(r.row, row)
	return r.pass()
}

func onlyBuiltin(r *rows) { r.passBuiltin() }

// typeRow is a type as pg_type has it.
type typeRow []datum.Datum

// typeOf finds the row of a type; nil if there is none.
func typeOf(oid uint32) typeRow { return builtins("pg_type").byOID[oid] }

func (t typeRow) get(column string) datum.Datum {
	if t == nil {
		return datum.Null
	}
	return t[relations().byName["pg_catalog.pg_type"].index[column]]
}
