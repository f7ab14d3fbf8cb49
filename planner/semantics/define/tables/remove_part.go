package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// RemovePart removes the part of the table that x describes, if it still exists.
func (a *Alterer) RemovePart(x depend.Object) error {
	switch x.Kind {
	case depend.ColumnPart:
		return a.dropColumn(&ast.DropColumn{Name: ast.Ident{Name: x.PartName}, Cascade: true, IfExists: true})
	case depend.DefaultPart:
		c := &a.Table.Columns[x.Position]
		c.Default, c.Serial, c.Sequence = nil, false, 0
		a.Changed = true
	case depend.CheckPart:
		a.Table.Checks = slices.DeleteFunc(a.Table.Checks, func(c catalog.CheckConstraint) bool { return c.Name == x.PartName })
		a.Changed = true
	case depend.PolicyPart:
		a.Changed = removePolicy(a.Table, x.PartName) || a.Changed
	case depend.TriggerPart:
		a.RemoveTrigger(x.PartName)
	case depend.WholeObject:
		if x.ForeignKey != nil {
			a.removeForeignKey(x.OID)
		} else if i := slices.IndexFunc(a.Table.Indexes, func(o catalog.Index) bool { return o.OID == x.OID }); i >= 0 {
			return a.removeIndex(i, true, x.Name)
		}
	}
	return nil
}

// removePolicy removes the named row security policy from t and reports whether it existed.
func removePolicy(t *catalog.Table, name string) bool {
	before := len(t.Security.Policies)
	t.Security.Policies = slices.DeleteFunc(t.Security.Policies, func(p catalog.RowSecurityPolicy) bool { return p.Name == name })
	return len(t.Security.Policies) < before
}

// dropTriggerDependent drops the trigger that x describes, if it belongs to the altered table and still exists.
func (a *Alterer) dropTriggerDependent(x depend.Object) bool {
	at := slices.IndexFunc(a.Table.Triggers, func(g catalog.Trigger) bool { return g.Number == x.Position })
	return x.OID == a.Base.OID && at >= 0 && a.RemoveTrigger(a.Table.Triggers[at].Name)
}

// dropStatisticsOn drops the statistics objects that include a column. They need neither CASCADE nor a message.
func (a *Alterer) dropStatisticsOn(column int) {
	for _, d := range a.Binder.Config.Catalog.StatisticsOn(a.Base.OID, column) {
		if !slices.Contains(a.Plan.Drop.Definitions, d.Ref()) {
			a.Plan.Drop.Definitions = append(a.Plan.Drop.Definitions, d.Ref())
		}
	}
}

// columnListsWith returns the memberships of t whose column lists have a column. They end by themselves when the column is dropped.
func columnListsWith(b *core.Binder, t *catalog.Table, column int) (list []depend.Object) {
	for _, d := range b.Config.Catalog.Publications() {
		if columns, _ := b.Config.Catalog.Publishes(d.Publication, t); slices.Contains(columns, column) {
			name := "publication of table " + b.Names.DisplayTableName(t) + " in publication " + d.Name
			list = append(list, depend.Object{ID: depend.ID{OID: d.OID}, Name: name})
		}
	}
	return list
}
