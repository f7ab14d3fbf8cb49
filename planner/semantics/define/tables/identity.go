package tables

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// alterColumnIdentity handles ALTER COLUMN ... ADD GENERATED ... AS IDENTITY, DROP IDENTITY, and changes to the
// column's sequence.
func (a *Alterer) alterColumnIdentity(x *ast.AlterColumn, i int) error {
	t, c := a.Table, &a.Table.Columns[i]
	wrong := func(format string) *pgerror.Error {
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, format, c.Name, t.Name)
	}
	switch {
	case x.Change == ast.AddIdentity && c.Identity:
		return wrong("column %q of relation %q is already an identity column")
	case x.Change == ast.AddIdentity && (c.Default != nil || c.Serial):
		return wrong("column %q of relation %q already has a default value")
	case x.Change == ast.AddIdentity && !c.NotNull:
		return wrong("column %q of relation %q must be declared NOT NULL before identity can be added")
	case x.Change == ast.AddIdentity:
		a.Changed = true
		return a.setValueSource(c, &x.Identity)
	case !c.Identity && x.IfExists:
		a.Plan.Notices = append(a.Plan.Notices, core.SkipNotice("column %q of relation %q is not an identity column", c.Name, t.Name))
		return nil
	case !c.Identity:
		return wrong("column %q of relation %q is not an identity column")
	case x.Change == ast.DropIdentity:
		if list, err := a.ownedSequenceUsers(i); err != nil {
			return err
		} else if len(list) > 0 {
			return a.Binder.Privileges.ErrorOr(depend.ErrHasDependents(list[0].DependsOn, list))
		}
		c.Serial, c.Identity, c.Always, c.Sequence, a.Changed = false, false, false, 0, true
		return nil
	}
	if x.Identity.Kind == ast.IdentityConstraint && c.Always != x.Identity.Always {
		c.Always, a.Changed = x.Identity.Always, true
	}
	if len(x.Identity.Sequence.Values)+len(x.Identity.Sequence.Parameters) == 0 {
		return nil
	}
	return a.alterIdentitySequence(x, c, &x.Identity.Sequence)
}

// alterIdentitySequence applies options to the sequence of an identity column, on top of the statement's earlier
// changes to it.
func (a *Alterer) alterIdentitySequence(x *ast.AlterColumn, c *catalog.Column, o *ast.SequenceOptions) error {
	old := a.Binder.Config.Catalog.SequenceOf(c)
	if old == nil {
		return pgerror.NotSupported("changing the sequence of a column added by the same statement").At(x.Position())
	}
	at := slices.IndexFunc(a.changedSequences, func(d catalog.Definition) bool { return d.OID == old.OID })
	if at < 0 {
		next, changed := *old, *old.Sequence
		next.Sequence = &changed
		at, a.changedSequences = len(a.changedSequences), append(a.changedSequences, next)
	}
	return applySequenceOptions(a.Binder, a.changedSequences[at].Sequence, o, false)
}

// alterSequenceAsTable binds an ALTER TABLE that names a sequence. pg_dump emits such statements.
func alterSequenceAsTable(b *core.Binder, s *ast.AlterTable) (*plan.Plan, error) {
	as := &ast.AlterSequence{Pos: s.Pos, IfExists: s.IfExists, Name: s.Table.Name}
	switch x := s.Actions[0].(type) {
	case *ast.SetOwner:
		as.Owner = &x.Owner
	case *ast.RenameTable:
		as.Rename = &x.To
	case *ast.SetSchema:
		as.Schema = &x.Schema
	case *ast.SetOptions:
		as.Parameters = x
	default:
		return nil, pgerror.New(pgerror.WrongObjectType, "%q is not a table", s.Table.Name.Name)
	}
	p, err := AlterSequence(b, as)
	if err == nil {
		p.Tag = "ALTER TABLE"
	}
	return p, err
}
