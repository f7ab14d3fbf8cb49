package drop

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Sequence binds DROP SEQUENCE.
func Sequence(b *core.Binder, s *ast.DropSequence) (*plan.Plan, error) {
	d := Builder{Binder: b}
	for _, n := range s.Names {
		if err := b.Budget.Interrupted(); err != nil {
			return nil, err
		}
		t, err := b.Names.LookupForDDL(n)
		switch {
		case err != nil && s.IfExists && tables.IsMissingRelation(err):
			d.Notices = append(d.Notices, core.SkipNotice("sequence %q does not exist", n.Name))
			continue
		case err != nil && tables.IsMissingRelation(err):
			return nil, pgerror.New(pgerror.UndefinedTable, "sequence %q does not exist", n.Name)
		case err != nil:
			return nil, err
		case t.Sequence == nil:
			return nil, pgerror.New(pgerror.WrongObjectType, "%q is not a sequence", n.Name).WithHint("Use DROP TABLE to remove a table.")
		}
		seq := t.Sequence
		b.Privileges.Require(catalog.RequiredPrivilege{OID: seq.OID, Class: catalog.SequenceClass, Owner: true, OwningSchema: seq.Schema})
		if of := b.Config.Catalog.TableByOID(seq.Sequence.Owner.Table); seq.Sequence.Identity && of != nil {
			column := "column " + of.Columns[seq.Sequence.Owner.Column-1].Name + " of table " + b.Names.DisplayTableName(of)
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop sequence %s because %s requires it", seq.Name, column).
				WithHint("You can drop %s instead.", column)
		}
		d.AddDefinition(seq)
	}
	return d.Plan("DROP SEQUENCE", s.Cascade)
}
