package deparse

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
)

// canonicalText collects the tables and the references of a text that is being stored.
type canonicalText struct {
	snap   *catalog.Snapshot
	tables []catalog.ReferencedTable
	uses   []catalog.NameReference // in the order in which they were formatted
	// bound is false until the cluster's upgrade is finalized. The text then has only the kinds of references that the previous
	// release knows.
	bound bool
}

// newCanonicalText starts with the tables of m, each once and under its current names. Those that the text names get their
// name from tableName.
func newCanonicalText(m *bind.Bindings, owner catalog.StoredText) *canonicalText {
	c := &canonicalText{snap: m.Catalog, bound: m.Catalog.Cluster.Has(format.BoundDefinitions)}
	own := catalog.ReferencedTable{}
	switch {
	case owner.IsCondition():
		own = resolve.NewNamedTable(owner.Table.Name, owner.Table)
		own.Used = m.Tables()[0].Used
	case owner.Routine != nil:
		own.Name = owner.Routine.Name
	default:
		own.Name = owner.Table.Name
	}
	c.tables = []catalog.ReferencedTable{own}
	for _, was := range m.Tables()[1:] {
		at := c.indexOf(was.Table)
		if t := m.Catalog.TableByOID(was.Table); at == 0 && t != nil {
			at, c.tables = len(c.tables), append(c.tables, resolve.NewNamedTable("", t))
		}
		if now := &c.tables[at]; at > 0 {
			now.Used = slices.Compact(slices.Sorted(slices.Values(slices.Concat(now.Used, was.Used))))
			now.GroupedByKey = now.GroupedByKey || was.GroupedByKey
			now.Written = now.Written || was.Written
		}
	}
	return c
}

// indexOf returns the index of a table in c.tables, or 0 if it is not among those that the text reads or writes.
func (c *canonicalText) indexOf(table object.OID) int {
	return 1 + slices.IndexFunc(c.tables[1:], func(t catalog.ReferencedTable) bool { return t.Table == table })
}

// tableName returns a reference to t. Its text is qualified, so that no WITH query can hide it.
func (c *canonicalText) tableName(t *catalog.Table) catalog.NameReference {
	at, schema := c.indexOf(t.OID), c.snap.SchemaName(t.Schema)
	isOther := func(n catalog.ReferencedTable) bool { return n.Table != t.OID && n.Name == schema+"."+t.Name }
	for n := 1; slices.ContainsFunc(c.tables[1:], isOther); n++ { // as for "a.b".c and a."b.c"
		schema = strconv.Itoa(n)
	}
	c.tables[at].Name = schema + "." + t.Name
	return catalog.NameReference{Name: at, Text: expr.QuoteIdent(schema) + "." + expr.QuoteIdent(t.Name)}
}

// marker encloses the number of a reference while the text is being built. SQL cannot contain it.
const marker = "\x00"

// add returns a placeholder for u.
func (c *canonicalText) add(u catalog.NameReference) string {
	u.Text = u.InQuery(c.snap, c.tables)
	c.uses = append(c.uses, u)
	return marker + strconv.Itoa(len(c.uses)-1) + marker
}

// finish splits a text at its placeholders.
func (c *canonicalText) finish(text string) *catalog.View {
	v := &catalog.View{Names: c.tables, Bound: c.bound}
	for i, part := range strings.Split(strings.TrimSpace(text), marker) {
		if i%2 == 0 {
			v.Text = append(v.Text, part)
			continue
		}
		n, _ := strconv.Atoi(part) // add has written it
		v.Uses = append(v.Uses, c.uses[n])
	}
	return v
}
