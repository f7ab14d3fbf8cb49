package bind

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// VariableType resolves the declared type of a routine's variable.
func (r *Resolver) VariableType(n ast.VariableType) (routine.Type, error) {
	if n.Of != nil {
		return r.copiedType(n)
	}
	t, domain, err := r.TypeOrDomain(n.Name)
	if err != nil && len(n.Name.Bounds) == 0 {
		if found, err := r.Lookup(ast.TableName{Schema: n.Name.Schema, Name: n.Name.Name}); err == nil && found.Virtual != nil {
			return virtualRowType(found.Virtual), nil
		}
	}
	declared := r.declaredType(t, domain)
	if err == nil && n.Collation != nil {
		var ref resolve.CollationRef
		ref, err = r.Collation(*n.Collation)
		declared.Collation = &expr.Collation{Name: ref.Name, OID: uint32(ref.OID)}
	}
	return declared, err
}

// copiedType resolves relation%ROWTYPE or relation.column%TYPE. The relation may also be a composite type.
func (r *Resolver) copiedType(n ast.VariableType) (routine.Type, error) {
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
	var row routine.Type
	switch found, err := r.Lookup(name); {
	case err != nil:
		d := r.NamedType(ast.TypeName{Schema: name.Schema, Name: name.Name})
		if d == nil || d.Composite == nil {
			return row, err
		}
		row = r.declaredType(datum.Type{OID: uint32(d.OID), Mod: -1}, nil)
	case found.Table != nil:
		row = r.declaredType(found.Table.RowType(), nil)
	default:
		row = virtualRowType(found.Virtual)
	}
	if n.Row {
		return row, nil
	}
	column := n.Of[len(parts)]
	i := -1
	if row.Fields != nil {
		i = slices.Index(row.Fields.Names, column)
	}
	if i < 0 {
		return routine.Type{}, pgerror.New(pgerror.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column, name.Name)
	}
	if fields, ok := r.Config.Catalog.Fields(row.Type); ok {
		declared := r.declaredType(fields[i].Type, fields[i].Domain)
		if d := ColumnCollation(&fields[i]); d != nil {
			declared.Collation = new(d.ofArguments())
		}
		return declared, nil
	}
	return r.declaredType(row.Fields.Types[i], nil), nil
}

func (r *Resolver) declaredType(t datum.Type, domain *catalog.ColumnDomain) routine.Type {
	ref := catalog.TypeRef{Type: t}
	if domain != nil {
		ref.Domain, ref.DomainArray = domain.OID, domain.Array
	}
	if c := r.Config.Catalog.Composite(t); c != nil {
		return routine.Type{TypeRef: ref, Fields: &c.RowType}
	}
	return routine.Type{TypeRef: ref}
}

// virtualRowType returns the row type of a system relation. It is a record, because such a relation has no named type.
func virtualRowType(t *plan.VirtualTable) routine.Type {
	row := &datum.RowType{}
	for _, c := range t.Columns {
		if !c.Hidden {
			row.Names, row.Types = append(row.Names, c.Name), append(row.Types, c.Type)
		}
	}
	return routine.Type{TypeRef: catalog.TypeRef{Type: datum.Record}, Fields: row}
}

// domainOf returns the domain if t is a domain or an array of one, and nil otherwise.
func (c *Config) domainOf(t datum.Type) (d *catalog.Definition, array bool) {
	if !t.IsUserDefined() {
		return nil, false
	}
	if d = c.Catalog.Type(t); d == nil || d.Domain == nil {
		return nil, false
	}
	_, array = t.Elem()
	return d, array
}

// paramTypes returns the initial parameter types from the client's declarations. A domain is replaced by its base
// type.
func (c *Config) paramTypes() *expr.ParamTypes {
	types := slices.Clone(c.Params)
	for i, t := range c.Params {
		d, array := c.domainOf(t)
		if d == nil {
			continue
		}
		if types[i] = d.Domain.Base; array {
			types[i], _ = d.Domain.Base.Array()
		}
	}
	return expr.NewParamTypes(types)
}
