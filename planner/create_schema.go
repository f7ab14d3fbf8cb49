package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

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
	before := settingsUndo{}
	defer s.restoreSettings(&before)
	path, _ := s.settingValue("search_path")
	s.overrideSetting(before, "search_path", expr.QuoteIdent(schema.Schema.Name)+", "+path)
	return s.runAs(schema.Owner, securityDefiner, func() error {
		for _, element := range create.Elements {
			if err := qualifyElement(schema.Schema.Name, element); err != nil {
				return err
			}
			if _, err := r.runSubstatement(ctx, element); err != nil {
				return err
			}
		}
		r.result, r.columns = &staticResult{tag: made.tag}, nil
		return nil
	})
}

// overrideSetting temporarily changes a parameter. It saves the old value in before, which the caller passes to
// restoreSettings.
func (s *Session) overrideSetting(before settingsUndo, key, value string) {
	before[key] = s.captureSetting(key)
	s.changeSetting(settings.ByKey(key), key, func() { s.locals[key] = value })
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
	default:
		return nil
	}
	if name.Schema != "" && name.Schema != schema {
		return pgerror.New(pgerror.InvalidSchemaDefinition, "CREATE specifies a schema (%s) different from the one being created (%s)", name.Schema, schema)
	}
	name.Schema = schema
	return nil
}
