package types

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// CreateDomain binds CREATE DOMAIN.
func CreateDomain(b *core.Binder, s *ast.CreateDomain) (*plan.Plan, error) {
	schema, err := b.CreationSchema(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	d := catalog.Definition{Class: catalog.TypeClass, Schema: schema, Name: s.Name.Name}
	if err := CheckNewTypeName(b, &d); err != nil {
		return nil, err
	}
	b.Privileges.RequireSchema(schema, privilege.Create)
	base, below, err := b.UsableType(s.Type)
	if err != nil {
		return nil, err
	}
	d.Domain = &catalog.Domain{Base: base}
	if below != nil {
		if below.Array {
			return nil, pgerror.NotSupported("a domain over an array of a domain").At(s.Type.Position())
		}
		if len(catalog.ChainOf(below.OID, b.Config.Catalog.Definitions)) == catalog.MaxDomainDepth {
			return nil, pgerror.New(pgerror.ProgramLimitExceeded, "domains can be nested at most %d levels deep", catalog.MaxDomainDepth)
		}
		d.Domain.Parent, d.Domain.Default = below.OID, b.Config.Catalog.Definitions.Get(below.OID).Domain.Default
	}
	if err := domainConstraints(b, &d, s.Constraints); err != nil {
		return nil, err
	}
	if size := d.Domain.Size(); size > tables.MaxDefinitionBytes {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "definition of domain %q is too large (%d bytes, maximum %d)", d.Name, size, tables.MaxDefinitionBytes)
	}
	out := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}, Owner: b.Config.Role}}
	return &plan.Plan{Tag: "CREATE DOMAIN", Root: out}, nil
}

func domainConstraints(b *core.Binder, d *catalog.Definition, list []ast.Constraint) error {
	null, notNull, valued := false, false, false
	var checks []catalog.CheckConstraint
	for i := range list {
		c := &list[i]
		switch c.Kind {
		case ast.NullConstraint:
			null = true
		case ast.NotNullConstraint:
			notNull = true
		case ast.DefaultConstraint:
			if valued {
				return pgerror.New(pgerror.SyntaxError, "multiple default expressions")
			}
			valued = true
			value := catalog.Column{Name: d.Name, Type: d.Domain.Base}
			var err error
			if d.Domain.Default, err = tables.ColumnDefault(b, &value, c.Expr, c.Text); err != nil {
				return err
			}
		case ast.CheckConstraint:
			check, err := domainCheck(b, d, c, checks)
			if err != nil {
				return err
			}
			if checks = append(checks, check); catalog.ChecksSize(checks) > tables.MaxDefinitionBytes {
				d.Domain.Checks = checks // the caller rejects the oversized definition
				return nil
			}
		case ast.UniqueConstraint:
			return pgerror.New(pgerror.SyntaxError, "unique constraints not possible for domains")
		case ast.PrimaryKeyConstraint:
			return pgerror.New(pgerror.SyntaxError, "primary key constraints not possible for domains")
		case ast.ForeignKeyConstraint:
			return pgerror.New(pgerror.SyntaxError, "foreign key constraints not possible for domains")
		default:
			return pgerror.NotSupported("this kind of domain constraint").At(c.Position())
		}
	}
	if null && notNull {
		return pgerror.New(pgerror.SyntaxError, "conflicting NULL/NOT NULL constraints")
	}
	if notNull {
		checks = append([]catalog.CheckConstraint{{}}, checks...)
	}
	d.Domain.Checks = checks
	return nil
}

// domainCheck binds a check constraint of a domain, in which the keyword VALUE refers to the value being checked.
func domainCheck(b *core.Binder, d *catalog.Definition, c *ast.Constraint, others []catalog.CheckConstraint) (catalog.CheckConstraint, error) {
	value := &catalog.Table{Columns: []catalog.Column{{Name: "value", Type: d.Domain.Base}}}
	p := &bind.ClauseContext{Name: "check constraints", NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in check constraint"), Scope: bind.RowScope(value),
		NoParams: pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a check constraint")}
	check := catalog.CheckConstraint{Name: c.Name, Text: strings.TrimSpace(c.Text)}
	x, err := b.Exprs.Condition(c.Expr, "CHECK", p)
	if err != nil {
		return check, err
	}
	if x, err = tables.Fold(b, x); err != nil {
		return check, err
	}
	if err := tables.CheckDeterministic(x); err != nil {
		return check, resolve.At(err, c.Expr)
	}
	if x, err = expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		switch e := e.(type) {
		case *expr.Column:
			return expr.NewColumn(0, e.Typ, expr.DomainValue), nil
		case *expr.Domain:
			return nil, pgerror.NotSupported("using a domain in a domain constraint").At(c.Position())
		}
		return e, nil
	}); err != nil {
		return check, err
	}
	taken := func(name string) bool {
		for _, o := range others {
			if o.Name == name {
				return true
			}
		}
		return false
	}
	if check.Name != "" && taken(check.Name) {
		return check, pgerror.New(pgerror.DuplicateObject, "constraint %q for domain %q already exists", check.Name, d.Name)
	}
	if check.Name == "" {
		check.Name = tables.MakeObjectName(d.Name, "", "check")
		for n := 1; taken(check.Name); n++ {
			check.Name = tables.MakeObjectName(d.Name, "", "check"+strconv.Itoa(n))
		}
	}
	check.Expr, err = bind.EncodeStoredExpr(x)
	return check, resolve.At(err, c.Expr)
}
