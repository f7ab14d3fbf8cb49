package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// makeSchema executes CREATE SCHEMA with elements. They are made by the schema's owner, and find names in
// the new schema first.
func (r *running) makeSchema(ctx context.Context, create *ast.CreateSchema) error {
	s, bare := r.s, *create
	bare.Elements = nil
	made, err := r.part(ctx, &bare)
	if err != nil {
		return err
	}
	schema := made.plan.Root.(*plan.ChangeSchema).Change
	before := undo{}
	defer s.takeBack(&before)
	path, _ := s.value("search_path")
	s.lend(before, "search_path", expr.QuoteIdent(schema.Schema.Name)+", "+path)
	return s.runAs(schema.Owner, securityDefiner, func() error {
		for _, element := range create.Elements {
			if err := within(schema.Schema.Name, element); err != nil {
				return err
			}
			if _, err := r.part(ctx, element); err != nil {
				return err
			}
		}
		r.result, r.columns = &kept{tag: made.tag}, nil
		return nil
	})
}

// lend gives a parameter another value until before is taken back.
func (s *Session) lend(before undo, key, value string) {
	before[key] = s.was(key)
	s.change(settings.Of(key), key, func() { s.locals[key] = value })
}

// within has an element of CREATE SCHEMA be made in that schema.
func within(schema string, element ast.Statement) error {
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
	default:
		return nil
	}
	if name.Schema != "" && name.Schema != schema {
		return pgerror.New(pgerror.InvalidSchemaDefinition, "CREATE specifies a schema (%s) different from the one being created (%s)", name.Schema, schema)
	}
	name.Schema = schema
	return nil
}
