package resolve

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// TypeName resolves the name of a built-in or user-defined type. For a domain it returns the base type.
func (r *Resolver) TypeName(n ast.TypeName) (datum.Type, error) {
	t, _, err := r.TypeOrDomain(n)
	return t, err
}

// informationSchemaTypes maps the domains of information_schema to their base types. Queries only ever expose the
// base types.
var informationSchemaTypes = map[string]datum.Type{
	"cardinal_number": datum.Int4, "character_data": datum.Varchar, "sql_identifier": datum.Name,
	"time_stamp": datum.TimestampTZ, "yes_or_no": datum.Varchar,
}

// TypeOrDomain is like TypeName, but also returns the domain if n names a domain or an array of one. Otherwise the
// domain is nil.
func (r *Resolver) TypeOrDomain(n ast.TypeName) (datum.Type, *catalog.ColumnDomain, error) {
	if err := r.CheckQualifier(n, n.Catalog, n.Schema, n.Name); err != nil {
		return datum.Type{}, nil, err
	}
	if t, ok := informationSchemaTypes[n.Name]; ok && n.Schema == "information_schema" {
		if len(n.Bounds) > 0 {
			t, _ = t.Array()
		}
		return t, nil, nil
	}
	own := n.Schema != "" && n.Schema != "pg_catalog"
	if !own {
		t, err := BuiltinType(n)
		r.warnReducedPrecision(n, t)
		if err == nil {
			err = At(r.CheckTypeVersion(t), n)
		}
		if e := pgerror.As(err); e == nil || e.Code != pgerror.UndefinedObject || n.Schema != "" {
			return t, nil, err
		}
	}
	d, array := r.NamedType(n), len(n.Bounds) > 0
	if elem, ok := strings.CutPrefix(n.Name, "_"); ok && d == nil && !array { // pg_type names an array type _element
		d, array = r.NamedType(ast.TypeName{Schema: n.Schema, Name: elem}), true
	}
	if d == nil {
		if _, err := r.search(ast.TableName{Schema: n.Schema, Name: n.Name}); err == nil {
			return datum.Type{}, nil, pgerror.NotSupported("the row of system relation or sequence %q as a type", n.Name).At(n.Position())
		}
		name := n.Name
		if own {
			name = n.Schema + "." + name
		}
		if len(n.Bounds) > 0 {
			name += "[]"
		}
		return datum.Type{}, nil, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", name).At(n.Position())
	}
	t := datum.Type{OID: uint32(d.OID), Mod: -1}
	if len(n.Mods) > 0 {
		if d.Extension() == "" {
			return datum.Type{}, nil, pgerror.New(pgerror.SyntaxError, "type modifier is not allowed for type %q", d.Name).At(n.Position())
		}
		var err error
		if t, err = datum.ByName(d.Name, n.Mods); err != nil {
			return t, nil, At(err, n)
		}
	}
	r.DependOnType(t)
	if d.Domain != nil {
		domain := r.UseDomain(d, array)
		if !domain.Array {
			return d.Domain.Base, domain, nil
		}
		t, ok := d.Domain.Base.Array()
		if !ok {
			return t, nil, pgerror.NotSupported("an array of a domain over arrays").At(n.Position())
		}
		return t, domain, nil
	}
	if array {
		t, _ = t.Array()
	}
	return t, nil, nil
}

// BuiltinType resolves the name of a built-in PostgreSQL type.
func BuiltinType(n ast.TypeName) (datum.Type, error) {
	name := n.Name
	if err := expr.UnsupportedTypeError(name); err != nil {
		return datum.Type{}, err.At(n.Position())
	}
	if len(n.Bounds) > 0 {
		name += "[]"
	}
	t, err := datum.ByName(name, n.Mods)
	if t.IsUserDefined() { // an extension's type must be looked up in its schema
		err = pgerror.New(pgerror.UndefinedObject, "type %q does not exist", n.Name)
	}
	if err != nil {
		if len(n.Bounds) > 0 && pgerror.As(err).Code == pgerror.UndefinedObject {
			err = pgerror.New(pgerror.UndefinedObject, "type %q does not exist", n.Name+"[]")
		}
		return t, At(err, n)
	}
	if n.Fields != "" {
		mask, ok := intervalFields(n.Fields)
		if !ok {
			return t, pgerror.New(pgerror.SyntaxError, "invalid interval fields %q", n.Fields).At(n.Position())
		}
		precision := int32(0xffff)
		if len(n.Mods) > 0 {
			precision = min(n.Mods[0], 6)
		}
		t.Mod = mask<<16 | precision
	}
	return t, nil
}

// warnReducedPrecision notifies the client if the requested precision of a time type exceeds the maximum and is
// reduced.
func (r *Resolver) warnReducedPrecision(n ast.TypeName, t datum.Type) {
	const limit = 6
	if len(n.Mods) == 0 || r.Env.Notice == nil {
		return
	}
	precision := n.Mods[len(n.Mods)-1]
	if precision <= limit || precision == datum.IntervalFullPrecision {
		return
	}
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	name, zone := "", ""
	switch t.OID {
	case datum.Interval.OID:
		name = "INTERVAL"
	case datum.Time.OID, datum.TimeTZ.OID:
		name = "TIME"
	case datum.Timestamp.OID, datum.TimestampTZ.OID:
		name = "TIMESTAMP"
	default:
		return
	}
	if t.OID == datum.TimeTZ.OID || t.OID == datum.TimestampTZ.OID {
		zone = " WITH TIME ZONE"
	}
	r.Env.Notice(plan.Notice{
		Code:    pgerror.InvalidParameterValue,
		Message: fmt.Sprintf("%s(%d)%s precision reduced to maximum allowed, %d", name, precision, zone, limit),
	})
}

// intervalFields converts an interval field list such as "day to second" to the bit mask that PostgreSQL stores in
// the type modifier.
func intervalFields(fields string) (int32, bool) {
	bits := []struct {
		name string
		bit  int
	}{{"year", 2}, {"month", 1}, {"day", 3}, {"hour", 10}, {"minute", 11}, {"second", 12}}
	from, to, found := strings.Cut(fields, " to ")
	if !found {
		to = from
	}
	mask, within := int32(0), false
	for _, f := range bits {
		if f.name == from {
			within = true
		}
		if within {
			mask |= 1 << f.bit
		}
		if f.name == to {
			return mask, within
		}
	}
	return 0, false
}

// NamedType looks up a user-defined type or the row type of a table. It returns nil if there is none with that name.
func (r *Resolver) NamedType(n ast.TypeName) *catalog.Definition {
	snap := r.Env.Catalog
	if n.Schema != "" {
		schema := r.LookupSchema(n.Schema)
		if schema == nil {
			return nil
		}
		return snap.TypeNamed(schema.ID, n.Name)
	}
	var passed []catalog.QualifiedName
	for _, schema := range r.SearchPath() {
		if d := snap.TypeNamed(schema, n.Name); d != nil {
			r.SearchPathMisses = append(r.SearchPathMisses, passed...)
			return d
		}
		passed = append(passed, catalog.QualifiedName{Schema: schema, Name: n.Name, Space: catalog.TypeNames}, catalog.QualifiedName{Schema: schema, Name: n.Name})
	}
	return nil
}

// DependOnType records that the plan depends on a user-defined type, or on the table whose row type t is. Other types
// never change.
func (r *Resolver) DependOnType(t datum.Type) {
	snap := r.Env.Catalog
	if table := snap.TableOfRow(t); table != nil {
		r.DependOnTable(table)
	} else if d := snap.Definitions.Get(catalog.UserTypeOID(t)); d != nil && !slices.Contains(r.Definitions, d.Ref()) {
		r.DependOnDefinition(d)
	}
}

// UseDomain makes the plan depend on a domain and on the domains that it is based on. It returns their combined
// constraints.
func (r *Resolver) UseDomain(d *catalog.Definition, array bool) *catalog.ColumnDomain {
	return &catalog.ColumnDomain{OID: d.OID, Checks: r.dependOnDomain(d.OID).Checks(), Array: array}
}

// ColumnDomain is like UseDomain for the domain of a column. It returns nil if there is none.
func (r *Resolver) ColumnDomain(c *catalog.Column) *catalog.ColumnDomain {
	if c.Domain != nil {
		r.dependOnDomain(c.Domain.OID)
	}
	return r.Env.Catalog.ResolveDomain(c.Domain)
}

// DependOnDomains makes the plan depend on the domains of a table's columns. Their constraints and defaults can change while the
// table keeps its version.
func (r *Resolver) DependOnDomains(t *catalog.Table) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Domain != nil && !c.Dropped {
			r.dependOnDomain(c.Domain.OID)
		}
	}
}

func (r *Resolver) dependOnDomain(id object.OID) catalog.DomainChain {
	chain := catalog.ChainOf(id, r.Env.Catalog.Definitions)
	for _, d := range chain {
		if !slices.Contains(r.Definitions, d.Ref()) {
			r.DependOnDefinition(d)
		}
	}
	return chain
}
