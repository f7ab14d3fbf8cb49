package planner

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CREATE TABLE AS, CREATE MATERIALIZED VIEW and REFRESH are compound statements. They run two substatements in one
// transaction: the first creates or truncates the relation, and the second inserts the rows of the query.

// CREATE SCHEMA with schema elements is also a compound statement.

// isCompound reports whether a statement is executed as several substatements.
func isCompound(tree ast.Statement) bool {
	switch st := tree.(type) {
	case *ast.CreateTableAs, *ast.RefreshView:
		return true
	case *ast.CreateSchema:
		return len(st.Elements) > 0
	}
	return false
}

// runCompound executes a compound statement. Completed substatements are not undone, so after a conflict the statement
// is restarted only if it owns its transaction.
func (r *statementRun) runCompound(ctx context.Context, substatements func(context.Context) error) error {
	s := r.s
	r.chooseTransaction(true)
	s.tx.Ensure()
	if err := s.tx.Replay.GuardSideEffect(); err != nil {
		return err
	}
	return txnblock.AsConflict(substatements(ctx))
}

// runSubstatements executes the substatements of a statement for which isCompound is true.
func (r *statementRun) runSubstatements(ctx context.Context) error {
	into := &ast.Insert{Fills: true}
	tag, filled, owner := "", true, r.s.identity.Role()
	switch st := r.st.Tree.(type) {
	case *ast.CreateSchema:
		return r.makeSchema(ctx, st)
	case *ast.CreateTableAs:
		if st.Execute != nil {
			copied := *st
			var err error
			if copied.Query, r.types, r.params, err = r.preparedQuery(ctx, st.Execute); err != nil {
				return err
			}
			st = &copied
		}
		made, err := r.runSubstatement(ctx, st)
		if err != nil {
			return err
		}
		create, _ := made.plan.Root.(*plan.CreateTable)
		if tag, filled = made.plan.Tag, !st.Empty && create != nil && !create.Exists; st.Kind == ast.PlainTable {
			into.Source = st.Query
			if st.Execute != nil && create != nil && !create.Exists {
				tag = "SELECT 0" // even WITH NO DATA, because PostgreSQL starts executing the query
			}
		}
		if into.Table.Name = st.Name; filled { // qualify the name, or the search path might find another table
			into.Table.Name.Schema = r.s.catalog.Current().SchemaName(create.Spec.Table.Schema)
		}
	case *ast.RefreshView:
		made, err := r.runSubstatement(ctx, st)
		if err != nil {
			return err
		}
		if st.Concurrently {
			r.result, r.columns = &portals.StaticResult{CommandTag: made.plan.Tag}, nil
			return r.refreshInPlace(ctx, made.plan.Tables[0])
		}
		emptied, err := r.runSubstatement(ctx, &ast.Truncate{Tables: []ast.Table{{Name: st.Name}}, Refresh: true})
		if err != nil {
			return err
		}
		view := emptied.plan.Tables[0]
		into.Table.Name = ast.TableName{Schema: r.s.catalog.Current().SchemaName(view.Schema), Name: view.Name}
		tag, filled, owner = made.plan.Tag, !st.Empty, r.s.catalog.Current().Entry(view.OID, catalog.TableClass).Owner
	}
	if filled {
		in, err := r.insertRows(ctx, into, owner)
		if err != nil {
			return err
		}
		if _, create := r.st.Tree.(*ast.CreateTableAs); create {
			tag = "SELECT " + in.tag[strings.LastIndexByte(in.tag, ' ')+1:]
		}
	}
	r.result, r.columns = &portals.StaticResult{CommandTag: tag}, nil
	return nil
}

// refreshInPlace replaces the rows of a materialized view by DELETE and INSERT, which do not block readers. Both run
// as the owner, because DELETE evaluates the expressions of unique indexes.
func (r *statementRun) refreshInPlace(ctx context.Context, view *catalog.Table) error {
	snap := r.s.catalog.Current()
	target := ast.Table{Name: ast.TableName{Schema: snap.SchemaName(view.Schema), Name: view.Name}}
	return r.s.tx.Txn.WithSavepoint(func() error {
		return r.s.roles.RunAs(snap.Entry(view.OID, catalog.TableClass).Owner, sessionenv.SecurityRestricted, func() error {
			_, err := r.runSubstatement(ctx, &ast.Delete{Table: target, Refresh: true})
			if err == nil {
				_, err = r.runSubstatement(ctx, &ast.Insert{Table: target, Fills: true})
			}
			return err
		})
	})
}

// insertRows executes the INSERT that populates a relation. The query of a materialized view is its owner's code,
// so it runs as the owner in a security-restricted operation, regardless of which role refreshes the view.
func (r *statementRun) insertRows(ctx context.Context, into *ast.Insert, owner object.RoleID) (in *substatementResult, err error) {
	if into.Source != nil { // CREATE TABLE AS
		return r.runSubstatement(ctx, into)
	}
	err = r.s.roles.RunAs(owner, sessionenv.SecurityRestricted, func() (err error) {
		in, err = r.runSubstatement(ctx, into)
		return err
	})
	return in, err
}

// runSubstatement executes one substatement of a compound statement.
func (r *statementRun) runSubstatement(ctx context.Context, tree ast.Statement) (*substatementResult, error) {
	in := statementRun{s: r.s, st: &prepared.Statement{Tree: tree, PartOf: r.st.Text, Deferred: true, Offset: r.st.Offset, Declared: r.types, Scope: r.st.Scope}, params: r.params, isSubstatement: true}
	defer in.close()
	defer r.effects.Merge(&in.effects)
	if err := in.start(ctx); err != nil {
		return nil, err
	}
	if in.plan == nil {
		return nil, pgerror.New(pgerror.InternalError, "substatement has no plan")
	}
	r.execution = in.execution
	return &substatementResult{in.plan, in.result.Tag(0)}, nil
}

// substatementResult holds the plan and command tag of an executed substatement.
type substatementResult struct {
	plan *plan.Plan
	tag  string
}

// makeSchema executes CREATE SCHEMA with schema elements. The elements are created as the schema's owner, with the
// new schema first in the search path.
func (r *statementRun) makeSchema(ctx context.Context, create *ast.CreateSchema) error {
	s, bare := r.s, *create
	bare.Elements = nil
	made, err := r.runSubstatement(ctx, &bare)
	if err != nil {
		return err
	}
	schema := made.plan.Root.(*plan.ChangeSchema).Change
	path, _ := s.settings.Value("search_path")
	before := s.settings.Override("search_path", expr.QuoteIdent(schema.Schema.Name)+", "+path)
	defer s.settings.Restore(&before)
	return s.roles.RunAs(schema.Owner, sessionenv.SecurityDefiner, func() error {
		for _, element := range create.Elements {
			if err := qualifyElement(schema.Schema.Name, element); err != nil {
				return err
			}
			if _, err := r.runSubstatement(ctx, element); err != nil {
				return err
			}
		}
		r.result, r.columns = &portals.StaticResult{CommandTag: made.tag}, nil
		return nil
	})
}

// qualifyElement qualifies the name in a CREATE SCHEMA element with the new schema. It fails if the element names a
// different schema.
func qualifyElement(schema string, element ast.Statement) error {
	var name *ast.TableName
	switch e := element.(type) {
	case *ast.CreateSequence:
		name = &e.Name
	case *ast.CreateTable:
		name = &e.Name
	case *ast.CreateView:
		name = &e.Name
	case *ast.CreateIndex:
		name = &e.Table
	case *ast.CreateTrigger:
		name = &e.Table
	default:
		return nil
	}
	if name.Schema != "" && name.Schema != schema {
		return pgerror.New(pgerror.InvalidSchemaDefinition, "CREATE specifies a schema (%s) different from the one being created (%s)", name.Schema, schema)
	}
	name.Schema = schema
	return nil
}
