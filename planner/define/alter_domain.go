package define

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
)

// domainAlterer applies an ALTER DOMAIN action. Columns hold a copy of the domain's constraints, and plans embed
// its default, so the tables that use the domain change with it.
type domainAlterer struct {
	*binder
	old, next *catalog.Definition
	// addedCheck is the new constraint that existing values must satisfy, or nil.
	added *catalog.Check
	// addedNotValid is true if addedCheck is declared NOT VALID.
	trusted bool
	notices []plan.Notice
}

// alterDomain binds the forms of ALTER DOMAIN that change constraints or the default.
func (b *binder) alterDomain(s *ast.AlterDomain) (*plan.Plan, error) {
	old, err := b.changedType(s.Name)
	if err != nil {
		return nil, err
	}
	if old.Domain == nil {
		return nil, pgerror.New(pgerror.WrongObjectType, "%s is not a domain", old.Name)
	}
	b.NeedOwner(old.OID, old.Class)
	next, domain := *old, *old.Domain
	domain.Checks, next.Domain = slices.Clone(domain.Checks), &domain
	a := &domainAlterer{binder: b, old: old, next: &next}
	if err := a.action(s.Action); err != nil {
		return nil, err
	}
	if size := domainSize(&domain); size > maxDefinition {
		return nil, pgerror.New(pgerror.ProgramLimitExceeded, "definition of domain %q is too large (%d bytes, maximum %d)", old.Name, size, maxDefinition)
	}
	root := &plan.ChangeDefinitions{Notices: a.notices}
	if len(a.notices) == 0 {
		root.Change.Set = []catalog.Definition{next}
		if root.Altered, err = a.tables(); err != nil {
			return nil, err
		}
	}
	return &plan.Plan{Tag: "ALTER DOMAIN", Root: root}, nil
}

func (a *domainAlterer) action(action ast.AlterAction) error {
	d := a.next.Domain
	switch x := action.(type) {
	case *ast.AlterColumn:
		return a.column(x)
	case *ast.AddConstraint:
		if x.Constraint.Kind != ast.CheckConstraint { // domainConstraints reports the error
			return a.domainConstraints(a.next, []ast.Constraint{x.Constraint})
		}
		added, err := a.domainCheck(a.next, &x.Constraint, d.Checks)
		if err != nil {
			return err
		}
		a.trusted, added.NotValid = x.Constraint.NotValid, x.Constraint.NotValid
		d.Checks, a.added = append(d.Checks, added), &added
	case *ast.DropConstraint:
		i := a.find(x.Name)
		if i < 0 && x.IfExists {
			a.notices = append(a.notices, skipping("constraint %q of domain %q does not exist", x.Name.Name, a.old.Name))
			return nil
		}
		if i < 0 {
			return a.missing(x.Name)
		}
		d.Checks = slices.Delete(d.Checks, i, i+1)
	case *ast.ValidateConstraint: // the values were already checked when the constraint was added
		i := a.find(x.Name)
		if i < 0 {
			return a.missing(x.Name)
		}
		d.Checks[i].NotValid = false
	case *ast.RenameConstraint:
		i := a.find(x.From)
		if i < 0 {
			return pgerror.New(pgerror.UndefinedObject, "constraint %q for domain %s does not exist", x.From.Name, a.old.Name)
		}
		if a.find(x.To) >= 0 {
			return pgerror.New(pgerror.DuplicateObject, "constraint %q for domain %s already exists", x.To.Name, a.old.Name)
		}
		d.Checks[i].Name = x.To.Name
	}
	return nil
}

// alterDefaultOrNotNull handles SET or DROP of the domain's DEFAULT or NOT NULL.
func (a *domainAlterer) column(x *ast.AlterColumn) (err error) {
	d := a.next.Domain
	switch x.Change {
	case ast.SetDefault:
		d.Default, err = a.columnDefault(&catalog.Column{Name: a.next.Name, Type: d.Base}, x.Expr, x.Text)
	case ast.DropDefault:
		d.Default = nil
	case ast.SetNotNull:
		if !d.NotNull() {
			a.added = &catalog.Check{}
			d.Checks = slices.Insert(d.Checks, 0, *a.added)
		}
	case ast.DropNotNull:
		if d.NotNull() {
			d.Checks = d.Checks[1:]
		}
	}
	return err
}

// findCheck returns the index of the named check constraint, or -1 if there is none.
func (a *domainAlterer) find(name ast.Ident) int {
	return slices.IndexFunc(a.next.Domain.Checks, func(c catalog.Check) bool { return c.Name != "" && c.Name == name.Name })
}

func (a *domainAlterer) missing(name ast.Ident) error {
	return pgerror.New(pgerror.UndefinedObject, "constraint %q of domain %q does not exist", name.Name, a.old.Name)
}

// tableChanges returns the changes to the tables that use the domain or a domain derived from it.
func (a *domainAlterer) tables() (changes []plan.AlteredTable, err error) {
	old, now := a.old.Domain, a.next.Domain
	same := catalog.SameConditions(old.Checks, now.Checks)
	checks := make(map[object.OID][]catalog.Check) // new constraints of the domain and its derived domains
	definitions := maps.Clone(a.Config.Catalog.Definitions)
	definitions[a.old.OID] = a.next
	for id := range definitions {
		if chain := catalog.ChainOf(id, definitions); chain.Has(a.old.OID) {
			checks[id] = chain.Checks()
		}
	}
	for _, t := range a.Config.Catalog.Tables {
		if err := a.Interrupted(); err != nil {
			return nil, err
		}
		var next *catalog.Table
		if !same && castsTo(storedIn(t), checks) {
			next = clone(t)
			if err := recast(next, checks); err != nil {
				return nil, err
			}
		}
		var columns []int
		for i := range t.Columns {
			c := &t.Columns[i]
			if c.Dropped || c.Domain == nil {
				continue
			}
			conditions, changes := checks[c.Domain.OID]
			if !changes {
				continue
			}
			if next == nil {
				next = clone(t)
			}
			c = &next.Columns[i]
			c.Domain = &catalog.ColumnDomain{OID: c.Domain.OID, Checks: conditions, Array: c.Domain.Array}
			if t.IsView() { // a view stores no rows
				continue
			}
			if c.Domain.Array && a.added != nil {
				return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot alter type \"%s\" because column \"%s.%s\" uses it", a.old.Name, t.Name, c.Name)
			}
			if a.added != nil {
				columns = append(columns, i)
			}
		}
		if next == nil {
			continue
		}
		if err := a.checkSize(next); err != nil {
			return nil, err
		}
		violations := make([]command.Violation, len(columns)) // bounded by the size limit of the table definition
		for n, i := range columns {
			if violations[n], err = a.violation(t, i); err != nil {
				return nil, err
			}
		}
		a.Use(t)
		changes = append(changes, plan.AlteredTable{Change: catalog.Change{Base: refOf(t), Table: next}, Violations: violations})
	}
	slices.SortFunc(changes, func(a, b plan.AlteredTable) int { return cmp.Compare(a.Base.ID, b.Base.ID) })
	return changes, nil
}

// violation returns a filter that finds rows whose column i violates the added constraint, with the error to report
// for them.
func (a *domainAlterer) violation(t *catalog.Table, i int) (v command.Violation, err error) {
	c := &t.Columns[i]
	column := expr.NewColumn(i, c.Type, c.Name)
	if a.added.Name == "" {
		v.Err = command.ConstraintError(pgerror.NotNullViolation, t, "", "column \"%s\" of table \"%s\" contains null values", c.Name, t.Name)
		v.Filter, err = expr.NewIsNull(column, false)
		return v, err
	}
	v.Err = command.ConstraintError(pgerror.CheckViolation, t, "", "column \"%s\" of table \"%s\" contains values that violate the new constraint", c.Name, t.Name)
	if a.trusted { // an UPDATE checks every column of the row, even unchanged ones
		v.Err = pgerror.NotSupported("adding a NOT VALID domain constraint that existing values in column \"%s\" of table \"%s\" violate", c.Name, t.Name)
	}
	holds, err := expr.Decode(a.added.Expr)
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
func castsTo(stored [][]byte, domains map[object.OID][]catalog.Check) bool {
	return findNode(stored, func(x expr.Expr) (found bool) {
		if d, is := x.(*expr.Domain); is {
			_, found = domains[castDomain(d).OID]
		}
		return found
	})
}

// castDomain returns the target domain of a cast, without its constraints.
func castDomain(d *expr.Domain) *catalog.ColumnDomain {
	t := datum.Type{OID: d.OID, Mod: -1}
	return &catalog.ColumnDomain{OID: catalog.TypeNumber(t), Array: t.IsArray()}
}

// updateDomainCasts installs the new constraints of the domains in the casts within t's defaults and check
// constraints. It fails if another expression of t casts to one of the domains.
func recast(t *catalog.Table, domains map[object.OID][]catalog.Check) (err error) {
	rest := *t
	rest.Columns, rest.Checks = slices.Clone(t.Columns), nil
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Default != nil && err == nil {
			value := *c.Default
			c.Default, rest.Columns[i].Default = &value, nil
			value.Needs = nil // a dropped constraint may have been the source of some dependencies
			value.Expr, err = recastIn(value.Expr, domains)
		}
	}
	for i := 0; i < len(t.Checks) && err == nil; i++ {
		t.Checks[i].Expr, err = recastIn(t.Checks[i].Expr, domains)
	}
	if err == nil && castsTo(storedIn(&rest), domains) {
		return pgerror.NotSupported("altering a domain that an expression of table \"%s\" casts to", t.Name)
	}
	return err
}

func recastIn(encoded []byte, domains map[object.OID][]catalog.Check) ([]byte, error) {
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
		if size += checksSize(to.Checks); size > maxDefinition {
			return nil, errLargeExpr()
		}
		return to.Cast(cast.Arg)
	})
	if err != nil {
		return nil, err
	}
	return bind.Stored(x)
}

// tableExprs returns the encoded expressions in a table's definition.
func storedIn(t *catalog.Table) (stored [][]byte) {
	for i := range t.Columns {
		stored = append(append(stored, storedDefault(t.Columns[i].Default)...), storedDefault(t.Columns[i].Generated)...)
	}
	for i := range t.Checks {
		stored = append(stored, t.Checks[i].Expr)
	}
	for i := range t.Indexes {
		stored = append(stored, storedInIndex(&t.Indexes[i])...)
	}
	for _, p := range t.Security.Policies {
		stored = append(stored, storedConditions(p.Using, p.Check)...)
	}
	return stored
}

func storedDefault(d *catalog.Default) [][]byte {
	if d == nil {
		return nil
	}
	return [][]byte{d.Expr}
}

func storedConditions(list ...*catalog.Condition) (stored [][]byte) {
	for _, c := range list {
		if c != nil {
			stored = append(stored, c.Expr)
		}
	}
	return stored
}

func storedInIndex(x *catalog.Index) [][]byte {
	stored := storedConditions(x.Where)
	for _, k := range x.Keys {
		stored = append(stored, storedConditions(k.Value)...)
	}
	return stored
}

// anyExprNode reports whether wanted returns true for any node of the encoded expressions. It stops at the first
// match.
func findNode(stored [][]byte, wanted func(expr.Expr) bool) bool {
	return slices.ContainsFunc(stored, func(encoded []byte) bool {
		found := false
		if x, err := expr.Decode(encoded); err == nil {
			expr.Walk(x, func(x expr.Expr) bool {
				found = found || wanted(x)
				return !found
			})
		}
		return found
	})
}
