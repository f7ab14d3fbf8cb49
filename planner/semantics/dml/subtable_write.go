package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// routeInsert completes an INSERT into a divided table. It ignores other tables.
func (b *dmlBinder) routeInsert(n *plan.Insert) (err error) {
	if n.Table.Division == nil {
		return nil
	}
	if n.Tree, err = b.queries.TreeOf(n.Table); err != nil {
		return err
	}
	n.Tenants = make(plan.SubtableTenants)
	if err := b.noteDestinations(n.Tree, n.Tenants); err != nil || n.Updates == nil {
		return err
	}
	for _, t := range n.Tree.Tables() {
		b.noteSubtableWrite(n.Table, t, catalog.UpdateEvent, n.Updates.Assign)
	}
	return nil
}

// noteDestinations records that the statement may insert rows into any table of a tree. It adds their conditions to tenants.
func (b *dmlBinder) noteDestinations(tree *subtable.Node, tenants plan.SubtableTenants) error {
	for _, t := range tree.Tables() {
		b.budget.CountMemory(bind.TreeBytes)
		b.names.Watched = append(b.names.Watched, t)
		b.noteWrite(t, catalog.InsertEvent, nil)
		if _, err := b.useRowRoutines(t); err != nil {
			return err
		}
		if err := b.security.AddSubtableTenant(tenants, t); err != nil {
			return err
		}
	}
	return nil
}

// noteSubtableWrite is noteWrite for an update or delete in a subtable. set refers to the columns of the named table.
func (b *dmlBinder) noteSubtableWrite(named, t *catalog.Table, event catalog.TriggerEvents, set []command.Assignment) {
	columns, set := subtable.Columns(named, t), slices.Clone(set)
	for i := range set {
		set[i].Column = columns[set[i].Column]
	}
	b.noteDependentRoutines(t)
	b.noteWrite(t, event, set)
}

// reachSubtables adapts an UPDATE or DELETE to a target that has an expansion. It appends the old wide row to the output of q.
func (m *modifyBinder) reachSubtables(q *logical.Select, out *plan.ModifyRows, set []command.Assignment) {
	b, x, start := m.binder, m.target.expansion, len(q.Output)
	rows := &plan.SubtableRows{TableOID: start + x.TableOID(), Tables: make(map[object.OID]plan.StoredIn), Tenants: make(plan.SubtableTenants)}
	for at := len(out.Table.Columns); at < start; at++ {
		if c, ok := q.Output[at].Expr.(*expr.Column); ok && c.Index == x.Named.Base+x.TableOID() {
			rows.ReturnedOID = at
		}
	}
	for i, typ := range x.Types {
		name := x.Rows.Query.Output[i].Name
		q.Output = append(q.Output, logical.Column{Expr: expr.NewColumn(x.Named.Base+i, typ, name), Name: name})
	}
	for _, s := range set {
		rows.Set = append(rows.Set, s.Column)
	}
	out.Subtables = rows

	x.Finish = func(stored []plan.StoredIn) error {
		mayMove := x.Tree.AnyKey(func(key expr.Expr) bool {
			read := map[int]bool{}
			expr.Columns(key, read)
			return slices.ContainsFunc(rows.Set, func(c int) bool { return read[c] })
		})
		for _, in := range stored {
			t, positions := in.Table, slices.Clone(in.Positions)
			for i := range positions {
				if positions[i] >= 0 {
					positions[i] += start
				}
			}
			rows.Tables[t.OID] = plan.StoredIn{Table: t, Positions: positions}
			b.noteSubtableWrite(out.Table, t, plan.TriggerEventOf(m.kind), set)
			if m.kind == command.Update {
				if _, err := b.useRowRoutines(t); err != nil {
					return err
				}
				if err := b.security.AddSubtableTenant(rows.Tenants, t); err != nil {
					return err
				}
				mayMove = mayMove || out.Table.Division != nil && t.HasRowTriggers(catalog.BeforeTrigger, catalog.UpdateEvent)
			}
		}
		if !mayMove {
			return nil
		}
		for _, in := range stored {
			b.noteWrite(in.Table, catalog.DeleteEvent, nil)
		}
		rows.Tree = x.Tree
		return b.noteDestinations(x.Tree, rows.Tenants)
	}
}

// checkMergeTarget rejects a MERGE if the key of its target does not identify a row among all subtables.
func (b *dmlBinder) checkMergeTarget(t *catalog.Table, ref *ast.Table) error {
	if !b.queries.ReachesSubtables(t, ref) {
		return nil
	}
	tree, err := b.queries.TreeOf(t)
	if err != nil || t.Division != nil && tree.SharesKey() {
		return err
	}
	return pgerror.NotSupported("MERGE into table %q, whose partitions or children have no common primary key", t.Name).
		WithHint("Add a primary key to the partitioned table, or use INSERT ... ON CONFLICT.").At(ref.Position())
}

// errOnSubtables returns the error for a statement that can be applied only to one table at a time.
func errOnSubtables(statement string, t *catalog.Table) error {
	return pgerror.NotSupported("%s on table %q, which has partitions or children", statement, t.Name).WithHint("Name the table that holds the rows.")
}
