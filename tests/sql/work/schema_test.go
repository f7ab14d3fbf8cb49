//go:build integration

package work

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed testdata/schema.sql
var schema string

// table describes a table of the schema to the generator. Its primary key is the column id.
type table struct {
	name     string
	keys     []column // searched by equality
	ranges   []column // searched by range, and used as sort keys
	flags    []string // boolean columns that are NOT NULL
	nullable []string
	parents  []string // each is referenced by a column with its name and the suffix _id
}

// column is a column or an indexed expression, in which "@" stands for the table's alias.
type column struct{ expr, typ string }

func (c column) of(alias string) string { return strings.ReplaceAll(c.expr, "@", alias) }

var (
	id       = column{"@.id", "bigint"}
	tenantID = column{"@.tenant_id", "bigint"}
	state    = column{"@.state", "varchar"}
	states   = []string{"failed", "queued", "open", "closed"}
)

var tables = []*table{
	{name: "tenant", keys: []column{id, {"@.slug", "text"}}, ranges: []column{id}, flags: []string{"active"}},
	{name: "label", keys: []column{id, {"@.name", "text"}}, ranges: []column{id}},
	{
		name: "member", keys: []column{id, {"@.email", "varchar"}, {"lower(@.email)", "text"}, {"@.token", "uuid"}},
		ranges: []column{id}, flags: []string{"admin"}, parents: []string{"tenant"},
	},
	{name: "project", keys: []column{id, {"@.name", "text"}}, ranges: []column{id}, flags: []string{"archived"}, parents: []string{"tenant"}},
	{
		name: "task", keys: []column{id, {"@.project_id", "bigint"}, {"@.member_id", "bigint"}, state, {"@.priority", "int"}},
		ranges: []column{id, {"@.created", "timestamptz"}, {"@.due", "date"}}, flags: []string{"done"},
		nullable: []string{"member_id", "due", "notified"}, parents: []string{"tenant", "project", "member"},
	},
	{
		name: "comment", keys: []column{id, {"@.task_id", "bigint"}, {"@.label_id", "int"}},
		ranges: []column{id, {"@.created", "timestamp"}}, flags: []string{"flagged"}, parents: []string{"task", "label"},
	},
}

// example holds the values of one row of each table, by qualified column. The rows reference each other, so that conditions
// which are taken from one example have a result.
type example map[string]string

// examples returns several hundred examples. Large tenants have more of them.
func (db database) examples() (list []example) {
	var columns []string
	for _, t := range tables {
		for _, c := range slices.Concat(t.keys, t.ranges) {
			columns = append(columns, c.of(t.name))
		}
	}
	for _, row := range db.exec("SELECT " + strings.Join(columns, ", ") + ` FROM comment JOIN label ON label.id = label_id
		JOIN task ON task.id = task_id JOIN project ON project.id = project_id JOIN member ON member.id = member_id
		JOIN tenant ON tenant.id = task.tenant_id WHERE due IS NOT NULL AND comment.id % 41 = 0 ORDER BY comment.id`) {
		e := make(example)
		for i, value := range row {
			e[columns[i]] = string(value)
		}
		list = append(list, e)
	}
	return list
}
