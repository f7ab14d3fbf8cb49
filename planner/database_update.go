package planner

import (
	"context"
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// alterDatabases completes an UPDATE of pg_database, by running ALTER DATABASE for each row of its execution.
func (r *statementRun) alterDatabases(ctx context.Context) error {
	changes, err := r.readDatabaseChanges(ctx)
	if r.stop(); err != nil {
		return err
	}
	params := r.params // they belong to the query, not to the substatements
	defer func() { r.params = params }()
	r.params = nil
	return r.runCompound(ctx, func(ctx context.Context) error {
		for _, change := range changes {
			if _, err := r.runSubstatement(ctx, change); err != nil {
				return err
			}
		}
		r.result = &portals.StaticResult{CommandTag: fmt.Sprint("UPDATE ", len(changes))}
		return nil
	})
}

func (r *statementRun) readDatabaseChanges(ctx context.Context) (changes []*ast.AlterDatabase, _ error) {
	if !r.s.identity.Actor().Superuser {
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for table pg_database")
	}
	for {
		row, ok, err := r.result.Next(ctx)
		if err != nil || !ok {
			return changes, err
		}
		if row[1].IsNull() || row[2].IsNull() {
			return nil, pgerror.New(pgerror.NotNullViolation, "null value in relation \"pg_database\" violates not-null constraint")
		}
		changes = append(changes, &ast.AlterDatabase{
			Name:    ast.Ident{Name: strings.Clone(row[0].Text())},
			Options: &ast.DatabaseOptions{IsTemplate: new(row[1].Bool()), AllowConnections: new(row[2].Bool())},
		})
	}
}
