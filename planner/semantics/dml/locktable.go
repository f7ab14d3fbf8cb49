package dml

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// lockTable binds LOCK TABLE.
func (b *Binder) lockTable(s *ast.LockTable) (*plan.Plan, error) {
	out := &plan.LockTable{Mode: s.Mode, NoWait: s.NoWait}
	rights := privilege.Update | privilege.Delete | privilege.Truncate
	switch s.Mode {
	case lockmode.AccessShare:
		rights = privilege.Select
	case lockmode.RowExclusive:
		rights |= privilege.Insert
	}
	// The function lock adds t to the plan and, if t is a view, also the tables and views that it reads. Its owner
	// argument is the view whose owner needs the privileges on t, or 0 if the current role needs them.
	seen, locked := make(map[[2]object.OID]bool), make(map[*catalog.Table]bool)
	var lock func(t *catalog.Table, owner object.OID, only bool)
	lock = func(t *catalog.Table, owner object.OID, only bool) {
		if seen[[2]object.OID{t.OID, owner}] {
			return
		}
		seen[[2]object.OID{t.OID, owner}] = true
		b.Privileges.Record(catalog.RequiredPrivilege{OID: t.OID, Class: catalog.TableClass, Rights: rights, Any: true, View: owner})
		tables := []*catalog.Table{t}
		if !only {
			tables = append(tables, b.Config.Catalog.Descendants(t)...)
		}
		for _, t := range tables {
			if !locked[t] {
				locked[t] = true
				b.Names.DependOnTable(t)
				out.Tables = append(out.Tables, t)
			}
		}
		if !t.IsView() {
			return
		}
		if owner = t.OID; t.View.Invoker {
			owner = 0
		}
		for _, n := range t.View.Names[1:] {
			if read := b.Config.Catalog.TableByOID(n.Table); read != nil && n.Name != "" && (read.View == nil || read.IsView()) {
				lock(read, owner, false)
			}
		}
	}
	for _, ref := range s.Tables {
		t, err := b.Names.Lookup(ref.Name)
		switch {
		case err != nil:
			return nil, resolve.WithoutPosition(err)
		case t.Table != nil:
			lock(t.Table, 0, ref.Only)
		case t.Sequence == nil && (s.Mode != lockmode.AccessShare || t.Virtual.SuperuserOnlyKind != ""):
			// A system relation is never locked, but the privilege is required as in PostgreSQL.
			b.Privileges.Require(catalog.RequiredPrivilege{Class: catalog.TableClass, System: cmp.Or(t.Virtual.SuperuserOnlyKind, "table") + " " + t.Virtual.Name})
		}
	}
	return &plan.Plan{Tag: "LOCK TABLE", Root: out, ReadOnly: true}, nil
}
