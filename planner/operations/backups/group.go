package backups

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// GroupRequest names one placement group of a database.
type GroupRequest struct {
	Schema string
	Name   string // empty if the schema is the placement group
	// Columns has the names of the group's columns, in any order. Values has the text of each column's value.
	Columns, Values []string
}

// kind describes the placement groups that the request chooses from.
func (req *GroupRequest) kind() string {
	if req.Name == "" {
		return "schema " + expr.QuoteIdent(req.Schema)
	}
	return "placement group " + expr.QuoteIdent(req.Schema) + "." + expr.QuoteIdent(req.Name)
}

// label describes the placement group whose columns have the given values.
func (req *GroupRequest) label(values []string) string {
	if req.Name == "" {
		return req.kind()
	}
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = sqlquote.Literal(v)
	}
	return req.kind() + " (" + strings.Join(quoted, ", ") + ")"
}

// group is one placement group in the image of a database.
type group struct {
	img *image
	id  object.ID
	// label is the same in all images, and is the value of backup.Source.Group.
	label string
	// tables omits materialized views. It starts with the table whose row the placement policy should see.
	tables []*catalog.Table
}

// span returns the key range of the group's rows in one of its tables.
func (g *group) span(t *catalog.Table) command.Span { return command.GroupSpan(t.ID, g.id) }

// has reports whether t is one of the group's tables.
func (g *group) has(t *catalog.Table) bool {
	return t.View == nil && t.Placement.Group.ID == g.id.Table()
}

// group finds a placement group in the image of one database. The error is 42704 only if no table has such groups.
func (img *image) group(req *GroupRequest, f *datum.Format) (*group, error) {
	g := &group{img: img, tables: img.groupTables(req)}
	if len(g.tables) == 0 && req.Name == "" {
		return nil, pgerror.New(pgerror.UndefinedObject, "%s is not a placement group with tables", req.kind())
	} else if len(g.tables) == 0 {
		return nil, pgerror.New(pgerror.UndefinedObject, "%s does not exist", req.kind())
	}
	var keyed *catalog.Table
	for _, t := range g.tables {
		if t.Follows() || !slices.Equal(slices.Sorted(slices.Values(groupColumns(t))), slices.Sorted(slices.Values(req.Columns))) {
			continue
		}
		id, label, err := req.keyIn(t, f)
		switch {
		case err != nil:
			return nil, err
		case keyed == nil:
			keyed, g.id, g.label = t, id, label
		case id != g.id: // tables share placement groups by the positions of their columns
			return nil, pgerror.New(pgerror.AmbiguousColumn, "WHERE clause does not name one %s", req.kind()).
				WithDetail("Tables %s and %s have these columns in different orders.", img.tableName(keyed), img.tableName(t)).
				WithHint("Rename the columns of one table, or back up and restore the whole database.")
		}
	}
	if keyed == nil {
		return nil, pgerror.New(pgerror.InvalidColumnReference, "WHERE clause does not name one %s", req.kind()).
			WithHint("Compare exactly these columns with constants: %s.", strings.Join(groupColumns(g.tables[0]), ", "))
	}
	return g, nil
}

// keyIn returns the ID and the label of the requested placement group, for a table that has the request's columns.
func (req *GroupRequest) keyIn(t *catalog.Table, f *datum.Format) (_ object.ID, label string, _ error) {
	var key []datum.Datum
	var texts []string
	for i, name := range groupColumns(t) {
		typ := t.Columns[t.PrimaryKey[i]].Type.WithMod(-1)
		value, err := datum.ParseText(req.Values[slices.Index(req.Columns, name)], typ, f)
		if err != nil {
			return "", "", err
		}
		key = append(key, value)
		texts = append(texts, string(datum.AppendText(nil, f.WithLabels(value, typ), typ, nil)))
	}
	id, err := plan.PlacementGroupID(t, key)
	return id, req.label(texts), err
}

// groupTables returns the value of group.tables.
func (img *image) groupTables(req *GroupRequest) []*catalog.Table {
	at := slices.IndexFunc(img.Schemas, func(s catalog.Schema) bool { return s.Name == req.Schema })
	if at < 0 {
		return nil
	}
	schema := img.Schemas[at].ID
	if req.Name == "" {
		return slices.DeleteFunc(slices.Clone(img.Tables), func(t *catalog.Table) bool { return t.View != nil || t.Schema != schema || !t.InSchemaGroup() })
	}
	var objects catalog.Objects
	for _, t := range img.Tables {
		if t.View == nil && t.Grouped() {
			objects.PutTable(t)
		}
	}
	tables := objects.TablesByGroupName(schema, req.Name, 0)
	if tenant := catalog.TenantTable(tables); tenant != nil && !tenant.LacksColumnOf(&tenant.Placement) {
		tables = slices.Insert(slices.DeleteFunc(tables, func(t *catalog.Table) bool { return t == tenant }), 0, tenant)
	}
	return tables
}

func groupColumns(t *catalog.Table) []string {
	return columnNames(t, t.PrimaryKey[:t.Placement.Group.Columns])
}

func columnNames(t *catalog.Table, columns []int) (names []string) {
	for _, c := range columns {
		names = append(names, t.Columns[c].Name)
	}
	return names
}

// table returns the table with the given OID, or nil if there is none.
func (img *image) table(id object.OID) *catalog.Table {
	if at := slices.IndexFunc(img.Tables, func(t *catalog.Table) bool { return t.OID == id }); at >= 0 {
		return img.Tables[at]
	}
	return nil
}

// tableName returns the qualified name of one of the image's tables.
func (img *image) tableName(t *catalog.Table) string {
	schema := img.Schemas[slices.IndexFunc(img.Schemas, func(s catalog.Schema) bool { return s.ID == t.Schema })]
	return expr.QuoteIdent(schema.Name) + "." + expr.QuoteIdent(t.Name)
}

// errNoRows returns the error for a placement group that has no rows in the place that where describes.
func (g *group) errNoRows(where string) error {
	return pgerror.New(pgerror.UndefinedObject, "%s has no rows %s", g.label, where)
}
