package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/routine"
)

// VariableType resolves the declared type of a routine's variable.
func (r *Resolver) VariableType(n ast.VariableType) (routine.Type, error) {
	if n.Of == nil {
		t, domain, err := r.TypeOrDomain(n.Name)
		return r.declaredType(t, domain), err
	}
	parts := n.Of
	if !n.Row {
		parts = parts[:len(parts)-1]
	}
	if len(parts) == 0 || len(parts) > 2 {
		return routine.Type{}, pgerror.New(pgerror.SyntaxError, "invalid type name \"%s%%TYPE\"", strings.Join(n.Of, "."))
	}
	name := ast.TableName{Name: parts[len(parts)-1]}
	if len(parts) == 2 {
		name.Schema = parts[0]
	}
	found, err := r.Lookup(name)
	if err != nil {
		return routine.Type{}, err
	}
	if n.Row && found.Table != nil {
		return r.declaredType(found.Table.RowType(), nil), nil
	}
	row := &datum.RowType{}
	for _, c := range columnsOf(found) {
		switch {
		case c.Dropped || c.Hidden || c.GroupCopy:
		case n.Row:
			row.Names, row.Types = append(row.Names, c.Name), append(row.Types, c.Type)
		case c.Name == n.Of[len(parts)]:
			return r.declaredType(c.Type, c.Domain), nil
		}
	}
	if !n.Row {
		return routine.Type{}, pgerror.New(pgerror.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", n.Of[len(parts)], name.Name)
	}
	return routine.Type{TypeRef: catalog.TypeRef{Type: datum.Record}, Fields: row}, nil
}

func (r *Resolver) declaredType(t datum.Type, domain *catalog.ColumnDomain) routine.Type {
	ref := catalog.TypeRef{Type: t}
	if domain != nil {
		ref.Domain, ref.DomainArray = domain.OID, domain.Array
	}
	if c := r.config.Catalog.Composite(t); c != nil {
		return routine.Type{TypeRef: ref, Fields: &c.RowType}
	}
	return routine.Type{TypeRef: ref}
}

func columnsOf(r ResolvedRelation) []catalog.Column {
	if r.Table != nil {
		return r.Table.Columns
	}
	var columns []catalog.Column
	for _, c := range r.Virtual.Columns {
		columns = append(columns, catalog.Column{Name: c.Name, Type: c.Type, Hidden: c.Hidden})
	}
	return columns
}
