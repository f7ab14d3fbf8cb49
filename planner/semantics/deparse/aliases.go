package deparse

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// naming holds the names that the text gives to relations and columns. No relation hides another, so a qualified column has the
// same meaning wherever it stands.
type naming struct {
	aliases        map[*bind.FromItem]string
	aliasesInScope []string // those of the current query and the enclosing ones
	columnNames    map[*bind.FromColumn]string
	// columnAliases has the column alias list of each FROM item, and needed has the number of its elements that are necessary.
	columnAliases map[*bind.FromItem][]string
	needed        map[*bind.FromItem]int
	withQueries   map[string]bool // the names of the WITH queries so far
	routine       string          // the name that qualifies the arguments of a standard body
	references    int             // the number of column references so far
}

func newNaming() naming {
	return naming{
		aliases: map[*bind.FromItem]string{}, columnNames: map[*bind.FromColumn]string{},
		columnAliases: map[*bind.FromItem][]string{}, needed: map[*bind.FromItem]int{}, withQueries: map[string]bool{},
	}
}

// uniqueName returns wanted, with a number if that name is taken.
func uniqueName(wanted string, taken func(string) bool) string {
	name := wanted
	for n := 1; taken(name); n++ {
		suffix := "_" + strconv.Itoa(n)
		if limit := sqlfn.MaxName - len(suffix); len(wanted) > limit {
			wanted = sqlfn.CutBytes(wanted, limit)
		}
		name = wanted + suffix
	}
	return name
}

// setAlias gives item an alias that is unique in the current scope.
func (n *naming) setAlias(item *bind.FromItem, wanted string) {
	name := uniqueName(wanted, func(name string) bool { return slices.Contains(n.aliasesInScope, name) })
	n.aliases[item], n.aliasesInScope = name, append(n.aliasesInScope, name)
}

// nameFromList names the items of a FROM list and their columns.
func (w *writer) nameFromList(list []ast.TableExpr) {
	for _, e := range list {
		using := map[string]bool{}
		w.nameItems(e, using)
		w.nameColumns(e, using)
	}
}

// unnamedJoin qualifies the columns that a join computes, as FULL JOIN does. The pretty form omits it, as PostgreSQL's does.
const unnamedJoin = "unnamed_join"

// nameItems gives aliases to a FROM item and to the items in it. It adds the names of the merged columns to using.
func (w *writer) nameItems(e ast.TableExpr, using map[string]bool) {
	switch e := e.(type) {
	case *ast.Table:
		w.setAlias(w.m.Item(e), cmp.Or(w.tableAlias(e), w.ownName(e)))
	case *ast.DerivedTable:
		w.setAlias(w.m.Item(e), cmp.Or(e.Alias, "unnamed_subquery"))
	case *ast.TableFunc:
		w.setAlias(w.m.Item(e), cmp.Or(w.m.Item(e).Name, "unnamed_function"))
	case *ast.Join:
		w.nameItems(e.Left, using)
		w.nameItems(e.Right, using)
		if merged := w.m.Merged(e); merged != nil {
			for _, c := range merged.Columns {
				using[c.Name] = true
			}
			isComputed := func(c *bind.FromColumn) bool { return c.Referenced && c.Source == nil }
			isNamed := e.UsingAlias != "" && !strings.HasPrefix(e.UsingAlias, unnamedJoin)
			if isNamed || !w.pretty && slices.ContainsFunc(merged.Columns, isComputed) {
				w.setAlias(merged, cmp.Or(e.UsingAlias, unnamedJoin))
			}
		}
		if e.Alias != "" {
			w.setAlias(w.m.Item(e), e.Alias)
		}
	}
}

// tableAlias returns the alias of e. It omits one that uniqueName has derived from a former name of the relation.
func (w *writer) tableAlias(e *ast.Table) string {
	number, isDerived := strings.CutPrefix(e.Alias, e.Name.Name+"_")
	if _, err := strconv.Atoi(number); err == nil && isDerived && w.ownName(e) != e.Name.Name {
		return ""
	}
	return e.Alias
}

// ownName returns the current name of the relation that e names, without its schema.
func (w *writer) ownName(e *ast.Table) string {
	switch r := w.m.Item(e).Relation; {
	case r.Table != nil:
		return r.Table.Name
	case r.Virtual != nil:
		return r.Virtual.Name
	}
	return e.Name.Name
}

// exposedColumn is a column that a FROM item has now.
type exposedColumn struct {
	*bind.FromColumn        // a column of the item itself, or of an item in it
	name             string // without the item's column aliases
}

// nameColumns names the columns of a FROM item and of the items in it, and returns them in order.
func (w *writer) nameColumns(e ast.TableExpr, using map[string]bool) (columns []exposedColumn) {
	aliased := 0
	switch e := e.(type) {
	case *ast.Table:
		aliased = len(e.Columns)
	case *ast.DerivedTable:
		aliased = len(e.Columns)
	case *ast.TableFunc:
		aliased = len(e.Columns)
	case *ast.Join:
		if columns = w.joinColumns(e, using); e.Alias == "" {
			return columns
		}
		outer := map[*bind.FromColumn]*bind.FromColumn{}
		for _, c := range w.m.Item(e).Columns {
			outer[c.Source] = c
		}
		for i, c := range columns {
			columns[i].FromColumn = cmp.Or(outer[c.FromColumn], &bind.FromColumn{})
		}
		return w.aliasColumns(w.m.Item(e), columns, len(e.Columns) > 0, using)
	}
	for _, c := range w.m.Item(e).Columns {
		columns = append(columns, exposedColumn{c, c.Own})
	}
	return w.aliasColumns(w.m.Item(e), columns, aliased > 0, using)
}

// joinColumns is like nameColumns, but ignores the alias of the join.
func (w *writer) joinColumns(e *ast.Join, using map[string]bool) (columns []exposedColumn) {
	sides := slices.Concat(w.nameColumns(e.Left, using), w.nameColumns(e.Right, using))
	if merged := w.m.Merged(e); merged != nil {
		for _, c := range merged.Columns {
			columns = append(columns, exposedColumn{c, c.Name})
			sides = slices.DeleteFunc(sides, func(side exposedColumn) bool { return side.name == c.Name })
		}
	}
	return append(columns, sides...)
}

// aliasColumns chooses the column aliases of an item, and returns its columns under those names. A column keeps the name that the
// definition used if the item had column aliases, or if a join merges it. Other columns get their current names, unless that
// would make a reference or a join ambiguous.
func (w *writer) aliasColumns(item *bind.FromItem, columns []exposedColumn, hadAliases bool, using map[string]bool) []exposedColumn {
	names, owners := make([]string, len(columns)), map[string]*bind.FromColumn{}
	keepsName := func(c exposedColumn) bool {
		return c.Name != "" && (hadAliases || using[c.Name] || c.name == c.Name || c.name == "")
	}
	for _, kept := range []bool{true, false} { // the kept names have priority
		for i, c := range columns {
			if keepsName(c) != kept {
				continue
			}
			isTaken := func(name string) bool { return owners[name] != nil || using[name] }
			switch first := owners[c.Name]; {
			case !kept:
				names[i] = uniqueName(c.name, isTaken)
			case first != nil && (first.Referenced || c.Referenced): // a * has reached one of two columns with the same name
				names[i] = uniqueName(c.Name, func(name string) bool {
					return isTaken(name) || slices.ContainsFunc(columns, func(c exposedColumn) bool { return c.Name == name })
				})
			default:
				names[i] = c.Name
			}
			owners[names[i]] = cmp.Or(owners[names[i]], c.FromColumn)
		}
	}
	needed := 0
	for i, c := range columns {
		if names[i] != c.name || hadAliases && i == 0 {
			needed = i + 1
		}
		w.columnNames[c.FromColumn], columns[i].name = names[i], names[i]
	}
	w.columnAliases[item], w.needed[item] = names, needed
	return columns
}

// aliasClause formats the alias of a FROM item with its column aliases. If all is true, it lists every column.
func (w *writer) aliasClause(item *bind.FromItem, all bool) string {
	names := w.columnAliases[item]
	if !all && (!w.pretty || w.needed[item] == 0) {
		names = names[:w.needed[item]]
	}
	return " " + expr.QuoteIdent(w.aliases[item]) + when(len(names) > 0, "("+commaList(w, names, expr.QuoteIdent)+")")
}

// column formats a reference to c. It also returns the name that the reference gives to an output column.
func (w *writer) column(c *bind.FromColumn) (text, name string) {
	w.references++
	for c.Item != nil && c.Item.IsMerged && c.Source != nil {
		c = c.Source
	}
	alias := w.aliases[c.Item]
	if c.IsRow() {
		return expr.QuoteIdent(alias) + ".*", ""
	}
	name = cmp.Or(w.columnNames[c], c.Own)
	if alias == "" || c.Item == w.m.Row && w.depth == 0 {
		return expr.QuoteIdent(name), name
	}
	return qualified(alias, name), name
}

// wholeRow formats a reference to the whole row of an item for a place in which t.* would be expanded.
func (w *writer) wholeRow(item *bind.FromItem) string {
	w.references++
	alias := w.aliases[item]
	if w.m.HasColumn(alias) || alias != item.Name { // a column could capture the bare name
		return "COALESCE(" + expr.QuoteIdent(alias) + ".*)"
	}
	return expr.QuoteIdent(alias)
}
