package types

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// domainAlterer applies an ALTER DOMAIN action. A table changes with the domain only if its values must be validated, or if
// it has a copy of the constraints. See catalog.ColumnDomain.
type domainAlterer struct {
	*core.Binder
	old, next *catalog.Definition
	// validated is the constraint that existing values must satisfy, or nil.
	validated *catalog.CheckConstraint
	notices   []plan.Notice
}

// AlterDomain binds the forms of ALTER DOMAIN that change constraints or the default.
func AlterDomain(b *core.Binder, s *ast.AlterDomain) (*plan.Plan, error) {
	old, err := existingType(b, s.Name)
	if err != nil {
		return nil, err
	}
	if old.Domain == nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is not a domain", old.Name)
	}
	b.Privileges.RequireOwnership(old.OID, old.Class)
	next, domain := *old, *old.Domain
	domain.Checks, next.Domain = slices.Clone(domain.Checks), &domain
	a := &domainAlterer{Binder: b, old: old, next: &next}
	if err := a.applyAction(s.Action); err != nil {
		return nil, err
	}
	if a.validated != nil && b.Config.Catalog.Cluster.Has(format.DomainReferences) {
		domain.Validations++
	}
	if size := domain.Size(); size > tables.MaxDefinitionBytes {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "definition of domain %q is too large (%d bytes, maximum %d)", old.Name, size, tables.MaxDefinitionBytes)
	}
	root := &plan.ChangeDefinitions{Notices: a.notices}
	if len(a.notices) == 0 {
		root.Change.Set = []catalog.Definition{next}
		if root.Altered, err = a.tableChanges(); err != nil {
			return nil, err
		}
	}
	return &plan.Plan{Tag: "ALTER DOMAIN", Root: root}, nil
}

func (a *domainAlterer) applyAction(action ast.AlterAction) error {
	d := a.next.Domain
	switch x := action.(type) {
	case *ast.AlterColumn:
		return a.alterDefaultOrNotNull(x)
	case *ast.AddConstraint:
		if x.Constraint.Kind != ast.CheckConstraint { // domainConstraints reports the error
			return domainConstraints(a.Binder, a.next, []ast.Constraint{x.Constraint})
		}
		added, err := domainCheck(a.Binder, a.next, &x.Constraint, d.Checks)
		if err != nil {
			return err
		}
		added.NotValid = x.Constraint.NotValid
		added.Untested = added.NotValid
		d.Checks = append(d.Checks, added)
		if !added.Untested {
			a.validated = &added
		}
	case *ast.DropConstraint:
		i := a.findCheck(x.Name)
		if i < 0 && x.IfExists {
			a.notices = append(a.notices, core.SkipNotice("constraint %q of domain %q does not exist", x.Name.Name, a.old.Name))
			return nil
		}
		if i < 0 {
			return a.errNoConstraint(x.Name)
		}
		d.Checks = slices.Delete(d.Checks, i, i+1)
	case *ast.ValidateConstraint:
		i := a.findCheck(x.Name)
		if i < 0 {
			return a.errNoConstraint(x.Name)
		}
		c := &d.Checks[i]
		if c.Untested {
			a.validated = c
		}
		c.NotValid, c.Untested = false, false
	case *ast.RenameConstraint:
		i := a.findCheck(x.From)
		if i < 0 {
			return pgerror.New(pgerror.UndefinedObject, "constraint %q for domain %s does not exist", x.From.Name, a.old.Name)
		}
		if a.findCheck(x.To) >= 0 {
			return pgerror.New(pgerror.DuplicateObject, "constraint %q for domain %s already exists", x.To.Name, a.old.Name)
		}
		d.Checks[i].Name = x.To.Name
	}
	return nil
}

// alterDefaultOrNotNull handles SET or DROP of the domain's DEFAULT or NOT NULL.
func (a *domainAlterer) alterDefaultOrNotNull(x *ast.AlterColumn) (err error) {
	d := a.next.Domain
	switch x.Change {
	case ast.SetDefault:
		d.Default, err = tables.ColumnDefault(a.Binder, &catalog.Column{Name: a.next.Name, Type: d.Base}, x.Expr, x.Text)
	case ast.DropDefault:
		d.Default = nil
	case ast.SetNotNull:
		if !d.NotNull() {
			a.validated = &catalog.CheckConstraint{}
			d.Checks = slices.Insert(d.Checks, 0, *a.validated)
		}
	case ast.DropNotNull:
		if d.NotNull() {
			d.Checks = d.Checks[1:]
		}
	}
	return err
}

// findCheck returns the index of the named check constraint, or -1 if there is none.
func (a *domainAlterer) findCheck(name ast.Ident) int {
	return slices.IndexFunc(a.next.Domain.Checks, func(c catalog.CheckConstraint) bool { return c.Name != "" && c.Name == name.Name })
}

func (a *domainAlterer) errNoConstraint(name ast.Ident) error {
	return pgerror.New(pgerror.UndefinedObject, "constraint %q of domain %q does not exist", name.Name, a.old.Name)
}

// tableChanges returns the changes to the tables that use the domain or a domain derived from it. A validated table gets a new
// version, so that partitions reject the plans that may lack the constraint.
func (a *domainAlterer) tableChanges() (changes []plan.AlteredTable, err error) {
	same := catalog.SameChecks(a.old.Domain.Checks, a.next.Domain.Checks)
	mode := lockmode.AccessExclusive
	if a.validated != nil { // as in PostgreSQL, readers continue
		mode = lockmode.Share
	}
	after := *a.Config.Catalog
	after.PutDefinition(a.next)
	checks := make(map[object.OID][]catalog.CheckConstraint) // new constraints of the domain and its derived domains
	for _, id := range after.DomainFamily(a.old.OID) {
		checks[id] = catalog.ChainOf(id, after.Definitions).Checks()
	}
	for _, t := range after.TablesChangingWith(a.old, a.next) {
		if err := a.Budget.Interrupted(); err != nil {
			return nil, err
		}
		var next *catalog.Table
		if !same && castsToDomain(core.TableExprs(t), checks) {
			next = tables.CloneTable(t)
			if err := updateDomainCasts(next, checks); err != nil {
				return nil, err
			}
		}
		var columns []int
		for i := range t.Columns {
			c := &t.Columns[i]
			if c.Dropped || c.Domain == nil {
				continue
			}
			if _, inFamily := checks[c.Domain.OID]; !inFamily || c.Domain.IsReference() && a.validated == nil {
				continue
			}
			if next == nil {
				next = tables.CloneTable(t)
			}
			c = &next.Columns[i]
			c.Domain = after.StoredDomain(c.Domain)
			if t.IsView() { // a view stores no rows
				continue
			}
			if c.Domain.Array && a.validated != nil {
				return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot alter type \"%s\" because column \"%s.%s\" uses it", a.old.Name, t.Name, c.Name)
			}
			if a.validated != nil {
				columns = append(columns, i)
			}
		}
		if next == nil {
			continue
		}
		if err := tables.CheckTableSize(&after, next); err != nil {
			return nil, err
		}
		violations := make([]command.ViolationQuery, len(columns)) // bounded by the size limit of the table definition
		for n, i := range columns {
			if violations[n], err = a.violation(t, i); err != nil {
				return nil, err
			}
		}
		a.Names.DependOnTable(t)
		changes = append(changes, plan.AlteredTable{TableChange: catalog.TableChange{Base: core.TableRefOf(t), Table: next}, Violations: violations, Mode: mode})
	}
	slices.SortFunc(changes, func(a, b plan.AlteredTable) int { return cmp.Compare(a.Base.ID, b.Base.ID) })
	return changes, nil
}

// violation returns a filter that finds rows whose column i violates a.validated, with the error to report
// for them.
func (a *domainAlterer) violation(t *catalog.Table, i int) (v command.ViolationQuery, err error) {
	c := &t.Columns[i]
	column := expr.NewColumn(i, c.Type, c.Name)
	if a.validated.Name == "" {
		v.Err = command.ConstraintError(pgerror.NotNullViolation, t, "", "column \"%s\" of table \"%s\" contains null values", c.Name, t.Name)
		v.Filter, err = expr.NewIsNull(column, false)
		return v, err
	}
	v.Err = command.ConstraintError(pgerror.CheckViolation, t, "", "column \"%s\" of table \"%s\" contains values that violate the new constraint", c.Name, t.Name)
	holds, err := expr.Decode(a.validated.Expr)
	if err == nil {
		holds, err = expr.MapColumns(holds, func(int) int { return i })
	}
	if err == nil {
		v.Filter, err = expr.NewNot(holds)
	}
	return v, err
}

// castsToDomain reports whether any of the encoded expressions casts to one of the domains. Such a cast holds a
// copy of the domain's constraints.
func castsToDomain(stored [][]byte, domains map[object.OID][]catalog.CheckConstraint) bool {
	return core.AnyExprNode(stored, func(x expr.Expr) (found bool) {
		if d, is := x.(*expr.Domain); is {
			_, found = domains[castDomain(d).OID]
		}
		return found
	})
}

// castDomain returns the target domain of a cast, without its constraints.
func castDomain(d *expr.Domain) *catalog.ColumnDomain {
	t := datum.Type{OID: d.OID, Mod: -1}
	return &catalog.ColumnDomain{OID: catalog.UserTypeOID(t), Array: t.IsArray()}
}

// updateDomainCasts updates each cast to one of the domains with that domain's new constraints. It handles the casts
// in t's defaults and check constraints, and fails if any other expression of t contains such a cast.
func updateDomainCasts(t *catalog.Table, domains map[object.OID][]catalog.CheckConstraint) (err error) {
	rest := *t
	rest.Columns, rest.Checks = slices.Clone(t.Columns), nil
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Default != nil && err == nil {
			value := *c.Default
			c.Default, rest.Columns[i].Default = &value, nil
			value.Dependencies = nil // a dropped constraint may have been the source of some dependencies
			value.Expr, err = updateDomainCastsInExpr(value.Expr, domains)
		}
	}
	for i := 0; i < len(t.Checks) && err == nil; i++ {
		t.Checks[i].Expr, err = updateDomainCastsInExpr(t.Checks[i].Expr, domains)
	}
	if err == nil && castsToDomain(core.TableExprs(&rest), domains) {
		return pgerror.NotSupported("altering a domain that an expression of table \"%s\" casts to", t.Name)
	}
	return err
}

func updateDomainCastsInExpr(encoded []byte, domains map[object.OID][]catalog.CheckConstraint) ([]byte, error) {
	x, err := expr.Decode(encoded)
	if err != nil {
		return nil, err
	}
	size := 0
	x, err = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
		cast, is := x.(*expr.Domain)
		if !is {
			return x, nil
		}
		to := castDomain(cast)
		if to.Checks, is = domains[to.OID]; !is {
			return x, nil
		}
		if size += catalog.ChecksSize(to.Checks); size > tables.MaxDefinitionBytes {
			return nil, tables.ErrLargeExpr()
		}
		return to.Cast(cast.Arg)
	})
	if err != nil {
		return nil, err
	}
	return bind.EncodeStoredExpr(x)
}
