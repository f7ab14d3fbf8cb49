package admin

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// moveDatabase executes MOVE DATABASE.
func (s *Statements) moveDatabase(ctx context.Context, st *ast.MoveDatabase) (notices []*pgerror.Error, err error) {
	if err := s.Catalog.Node.Refresh(ctx); err != nil {
		return nil, err
	}
	snap, name := s.Catalog.Node.Catalog(), st.Name.Name
	var database object.OID
	if d := snap.DatabaseNamed(name); d != nil {
		database = d.OID
	} else if name != s.InitialDatabase {
		return nil, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	if st.Node == nil {
		return nil, s.Control.UnpinDatabase(ctx, database)
	}
	if status.CountTables(snap)[database].Spread > 0 {
		notices = append(notices, pgerror.New(pgerror.SuccessfulCompletion, "the spread tables of database \"%s\" have not moved", name).
			WithDetail("Only tables with the placement policy \"auto\" move with their database."))
	}
	return notices, s.Control.MoveDatabase(ctx, database, object.NodeID(st.Node.Name))
}

// beginMoveDatabase is like beginSuperuserStatement, but also admits ssmr_admin. Owning the database does not suffice,
// because the splits of a move cannot be undone and affect all databases.
func (s *Statements) beginMoveDatabase(ctx context.Context, tag string) error {
	if err := s.Tx.RejectInBlock(tag); err != nil {
		return err
	}
	if actor := s.Identity.Actor(); !actor.Superuser && !actor.HasPrivilegesOf(catalog.Admin) {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser or have privileges of ssmr_admin to run %s", tag)
	}
	return s.CommitEarly(ctx)
}
