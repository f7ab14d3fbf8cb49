package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// Row level security enters a statement where a table does: visible gives the condition on the rows
// that it finds there, which is evaluated before all that the client has written, and written
// gives the checks of those that it writes. Which policies count follows PostgreSQL
// (rewrite/rowsecurity.c).

// secured returns who executes, if row level security keeps rows of the table from him; nil if not.
func (b *Binder) secured(t *catalog.Table) (*catalog.Actor, error) {
	if !t.Security.Enabled || b.naming != nil && b.naming.noting {
		return nil, nil
	}
	if b.owner != 0 {
		b.ownerSecured = true
	} else if !slices.Contains(b.securedTables, t) {
		b.securedTables = append(b.securedTables, t)
	}
	actor := b.Config.Catalog.Actor(b.role())
	if !actor.Secured(t) {
		return nil, nil
	}
	if b.Config.NoRowSecurity {
		err := pgerror.New(pgerror.InsufficientPrivilege, "query would be affected by row-level security policy for table \"%s\"", t.Name)
		if actor.Owns(b.Config.Catalog.Entry(t.OID, catalog.TableClass)) {
			err.WithHint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.")
		}
		return nil, err
	}
	if b.rowsHidden == nil {
		b.rowsHidden = make(map[object.OID]bool)
	}
	b.rowsHidden[t.OID] = true
	return actor, nil
}

// modifySecurity returns what the policies make of an UPDATE or DELETE: the condition on the rows that
// it finds, and the checks of its program. reads says that it reads columns, and so finds only rows
// that a SELECT would.
func (b *Binder) modifySecurity(m *plan.Modify, reads bool) (expr.Expr, error) {
	commands := []catalog.RowCommand{catalog.DeleteRows}
	if m.Kind == command.Update {
		commands[0] = catalog.UpdateRows
		which := []checking{{command: catalog.UpdateRows}}
		if reads {
			which = append(which, checking{command: catalog.SelectRows, using: true})
		}
		var err error
		if m.Program.Checks, err = b.written(m.Table, which...); err != nil {
			return nil, err
		}
	}
	if reads {
		commands = append(commands, catalog.SelectRows)
	}
	return b.visible(m.Table, commands...)
}

// insertSecurity sets the checks of the rows of an INSERT, and of those that it changes in place of
// them. reads says that it reads columns: what it writes must be visible to it then.
func (b *Binder) insertSecurity(n *plan.Insert, reads bool) (err error) {
	which := []checking{{command: catalog.InsertRows}}
	if reads {
		which = append(which, checking{command: catalog.SelectRows, using: true})
	}
	if n.Security, err = b.written(n.Table, which...); err != nil || n.Conflict != command.ConflictUpdates {
		return err
	}
	n.Program.Checks, err = b.written(n.Table,
		checking{command: catalog.UpdateRows, using: true, existing: true}, checking{command: catalog.SelectRows, using: true, existing: true},
		checking{command: catalog.UpdateRows}, checking{command: catalog.SelectRows, using: true})
	return err
}

// visible is the condition that the policies for some commands put on the rows of a table; nil where
// there is none.
func (b *Binder) visible(t *catalog.Table, commands ...catalog.RowCommand) (expr.Expr, error) {
	actor, err := b.secured(t)
	if actor == nil || err != nil {
		return nil, err
	}
	var all []expr.Expr
	for _, c := range commands {
		permissive, restrictive := actor.RowPolicies(t, c)
		either, err := b.anyOf(t, permissive, usingOf)
		if err != nil {
			return nil, err
		}
		if either != nil {
			for _, p := range restrictive {
				x, err := b.policyCondition(t, p.Using)
				if err != nil {
					return nil, err
				}
				if x != nil {
					all = append(all, x)
				}
			}
		} else {
			either = expr.NewBool(false)
		}
		all = append(all, either)
	}
	return expr.NewAnd(unique(all)...)
}

// unique drops conditions that are there twice: one policy may count for two commands.
func unique(list []expr.Expr) []expr.Expr {
	kept := list[:0]
	for _, x := range list {
		if !slices.ContainsFunc(kept, func(have expr.Expr) bool { return expr.Same(have, x) }) {
			kept = append(kept, x)
		}
	}
	return kept
}

// checking is which policies a row that is written must satisfy.
type checking struct {
	command catalog.RowCommand
	// using takes the conditions on rows that are there, and existing says that the row is one.
	using, existing bool
}

// written are the checks of rows that a statement writes to a table.
func (b *Binder) written(t *catalog.Table, which ...checking) ([]command.RowCheck, error) {
	actor, err := b.secured(t)
	if actor == nil || err != nil {
		return nil, err
	}
	var checks []command.RowCheck
	for _, w := range which {
		condition := checkOf
		if w.using {
			condition = usingOf
		}
		permissive, restrictive := actor.RowPolicies(t, w.command)
		either, err := b.anyOf(t, permissive, condition)
		if err != nil {
			return nil, err
		}
		if either == nil {
			checks = append(checks, command.RowCheck{Existing: w.existing, Cond: expr.NewBool(false)})
			continue
		}
		checks = append(checks, command.RowCheck{Existing: w.existing, Cond: either})
		for _, p := range restrictive {
			x, err := b.policyCondition(t, condition(p))
			if err != nil {
				return nil, err
			}
			if x != nil {
				checks = append(checks, command.RowCheck{Policy: p.Name, Existing: w.existing, Cond: x})
			}
		}
	}
	return checks, nil
}

func usingOf(p *catalog.RowPolicy) *catalog.Condition { return p.Using }

func checkOf(p *catalog.RowPolicy) *catalog.Condition {
	if p.Check != nil {
		return p.Check
	}
	return p.Using
}

// anyOf is the disjunction of the conditions that policies have; nil where none has one.
func (b *Binder) anyOf(t *catalog.Table, policies []*catalog.RowPolicy, condition func(*catalog.RowPolicy) *catalog.Condition) (expr.Expr, error) {
	var all []expr.Expr
	for _, p := range policies {
		x, err := b.policyCondition(t, condition(p))
		if err != nil {
			return nil, err
		}
		if x != nil {
			all = append(all, x)
		}
	}
	if len(all) == 0 {
		return nil, nil
	}
	return expr.NewOr(all...)
}
