package depend

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
)

// Part returns the Object for a part of t. The part is dropped silently with the table or with
// any of the given columns.
func Part(b *core.Binder, t *catalog.Table, id ID, name string, columns ...int) Object {
	x := Object{ID: id, Name: name, ParentTable: t, containedIn: []ID{{OID: t.OID}}}
	for _, c := range columns {
		x.containedIn = append(x.containedIn, columnID(t, c))
	}
	return x
}

// Column returns the node for a column of t.
func Column(b *core.Binder, t *catalog.Table, column int) Object {
	name := t.Columns[column].Name
	x := Part(b, t, columnID(t, column), "column "+name+" of table "+b.Names.DisplayTableName(t))
	x.PartName = name
	return x
}

// Default returns the node for the default of a column.
func Default(b *core.Binder, t *catalog.Table, column int) Object {
	name := "default value for column " + t.Columns[column].Name + " of " + t.Kind() + " " + b.Names.DisplayTableName(t)
	return Part(b, t, ID{t.OID, DefaultPart, column}, name, column)
}

func checkDependent(b *core.Binder, t *catalog.Table, i int) Object {
	name := t.Checks[i].Name
	x := Part(b, t, ID{t.OID, CheckPart, i}, "constraint "+name+" on table "+b.Names.DisplayTableName(t), expr.StoredColumns(t.Checks[i].Expr)...)
	x.PartName = name
	return x
}

func indexDependent(b *core.Binder, t *catalog.Table, index *catalog.Index) Object {
	name := "index " + strings.TrimSuffix(b.Names.DisplayTableName(t), t.Name) + index.Name
	return Part(b, t, ID{OID: index.OID}, name, index.Reads...)
}

// ForeignKey returns the node for a foreign key.
func ForeignKey(b *core.Binder, r catalog.ReferencingKey) Object {
	x := Part(b, r.Table, ID{OID: r.Key.OID}, "constraint "+r.Key.LastName()+" on table "+b.Names.DisplayTableName(r.Table), r.Key.Columns...)
	x.ForeignKey = &r
	if r.Key.Dropped() {
		x.From = r.Key.Parent
	}
	return x
}

// Policy returns the node for row security policy i of t.
func Policy(b *core.Binder, t *catalog.Table, i int) Object {
	name := t.Security.Policies[i].Name
	x := Part(b, t, ID{t.OID, PolicyPart, i}, "policy "+name+" on table "+b.Names.DisplayTableName(t))
	x.PartName = name
	return x
}

// partsReading returns the generated columns, row security policies and triggers of t that read a column.
func partsReading(b *core.Binder, t *catalog.Table, column int) (list []Object) {
	for i := range t.Columns {
		if g := t.Columns[i].Generated; g != nil && !t.Columns[i].IndexValue && slices.Contains(expr.StoredColumns(g.Expr), column) {
			list = append(list, Column(b, t, i))
		}
	}
	for i := range t.Security.Policies {
		if policyReads(t, i, column) {
			list = append(list, Policy(b, t, i))
		}
	}
	for _, g := range TriggersUsing(t, column) {
		list = append(list, Trigger(b, t, g))
	}
	return list
}

func policyReads(t *catalog.Table, policy, column int) bool {
	reads := func(c *catalog.StoredExpr) bool {
		return c != nil && (c.Reads(t.OID, column) || c.Names == nil && slices.Contains(expr.StoredColumns(c.Expr), column))
	}
	return reads(t.Security.Policies[policy].Using) || reads(t.Security.Policies[policy].Check)
}

// Trigger returns the node for a trigger of t.
func Trigger(b *core.Binder, t *catalog.Table, g *catalog.Trigger) Object {
	name := g.Name
	x := Part(b, t, ID{t.OID, TriggerPart, g.Number}, "trigger "+name+" on "+t.Kind()+" "+b.Names.DisplayTableName(t))
	x.From = g.From
	x.PartName = name
	return x
}

// TriggersUsing returns the triggers of t that name a column in UPDATE OF or WHEN.
func TriggersUsing(t *catalog.Table, column int) (list []*catalog.Trigger) {
	isColumn := func(slot int) bool { c, _ := catalog.TriggerColumn(slot); return c == column }
	for i := range t.Triggers {
		if g := &t.Triggers[i]; slices.Contains(g.Columns, column) || g.When != nil && slices.ContainsFunc(expr.StoredColumns(g.When.Expr), isColumn) {
			list = append(list, g)
		}
	}
	return list
}
