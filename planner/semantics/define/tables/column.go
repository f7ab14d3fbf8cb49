package tables

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Builder builds a table descriptor from column and constraint definitions.
type Builder struct {
	Binder             *core.Binder
	Table              *catalog.Table
	pendingChecks      []pendingCheck
	pendingUniques     []pendingKey // UNIQUE, EXCLUDE and index-backed primary keys, bound once all columns are known
	pendingForeignKeys []pendingKey // bound once the table's own keys are known
	pendingGenerated   []pendingGeneratedColumn
	HasPrimaryKey      bool
	newChecks          map[string]bool   // names of the check constraints to validate against existing rows
	comments           []catalog.Comment // comments copied by LIKE
	inherited          int               // the number of columns that a new table has from its parent
	notices            []plan.Notice     // of a new table
}

// pendingCheck is a check constraint that is bound once all columns are known.
type pendingCheck struct{ ast.Constraint }

func (d *Builder) defineColumns(list []ast.ColumnDef) error {
	if len(d.Table.Columns)+len(list) > MaxColumns {
		return pgerror.New(pgerror.TooManyColumns, "tables can have at most %d columns", MaxColumns)
	}
	for i := range list {
		if err := cmp.Or(d.defineColumn(&list[i]), d.Binder.Budget.Interrupted()); err != nil {
			return err
		}
	}
	return nil
}

// defineColumn adds a column and its column constraints.
func (d *Builder) defineColumn(def *ast.ColumnDef) error {
	t := d.Table
	inherited := d.inheritedColumn(def.Name)
	if err := CheckNewColumnName(t, def.Name); err != nil && inherited < 0 {
		return err
	}
	c := catalog.Column{Name: def.Name}
	if err := d.columnType(&c, def); err != nil {
		return err
	}
	err := d.Binder.SetCollation(&c, def.Collation, c.Type)
	if err != nil {
		return err
	}
	if c.Serial {
		if c.NewSequence, err = d.serialSequence(&c, nil); err != nil {
			return err
		}
	}
	if inherited >= 0 {
		return cmp.Or(d.mergeColumn(inherited, c), d.constrainInherited(inherited, def))
	}
	t.Columns = append(t.Columns, c)
	return d.columnConstraints(len(t.Columns)-1, def)
}

// CheckNewColumnName fails if t has a column of that name, or if the name is reserved.
func CheckNewColumnName(t *catalog.Table, name string) error {
	if bind.IsSystemColumn(name) {
		return pgerror.New(pgerror.DuplicateColumn, "column name %q conflicts with a system column name", name)
	}
	if name == expr.DomainValue { // a dump would print it as VALUE
		return pgerror.New(pgerror.ReservedName, "column name %q is reserved", name)
	}
	for _, c := range t.Columns {
		if c.HasName(name) {
			return pgerror.New(pgerror.DuplicateColumn, "column %q specified more than once", name)
		}
	}
	return nil
}

// columnType resolves a column's type. A serial type is an integer type with a sequence.
func (d *Builder) columnType(c *catalog.Column, def *ast.ColumnDef) error {
	serial := map[string]datum.Type{
		"serial": datum.Int4, "serial4": datum.Int4, "bigserial": datum.Int8, "serial8": datum.Int8,
		"smallserial": datum.Int2, "serial2": datum.Int2,
	}
	n := def.Type
	if t, ok := serial[n.Name]; ok && n.Schema == "" {
		if len(n.Bounds) > 0 {
			return pgerror.NotSupported("an array of type serial").At(n.Position())
		}
		c.Type, c.Serial, c.NotNull = t, true, true
		return nil
	}
	t, domain, err := d.Binder.UsableType(n)
	if err != nil {
		return err
	}
	c.Domain = d.Binder.Config.Catalog.StoredDomain(domain)
	if t.IsPseudo() {
		return pgerror.New(pgerror.InvalidTableDefinition, "column %q has pseudo-type %s", c.Name, t)
	}
	c.Type = t
	return resolve.At(CheckColumnType(d.Binder, d.Table, t), n)
}

func (d *Builder) columnConstraints(i int, def *ast.ColumnDef) error {
	c := &d.Table.Columns[i]
	null, notNull, valued := false, false, c.Serial
	for k := range def.Constraints {
		con := &def.Constraints[k]
		if err := checkConstraintSupported(con); err != nil {
			return err
		}
		switch con.Kind {
		case ast.NotNullConstraint:
			notNull, c.NotNull = true, true
		case ast.NullConstraint:
			null = true
		case ast.DefaultConstraint, ast.IdentityConstraint, ast.GeneratedConstraint:
			if valued {
				what := "multiple default values specified"
				if con.Kind == ast.GeneratedConstraint {
					what = "both default and generation expression specified"
				}
				if con.Kind == ast.IdentityConstraint || c.Identity {
					what = "both default and identity specified"
				}
				err := pgerror.New(pgerror.SyntaxError, "%s for column %q of table %q", what, c.Name, d.Table.Name)
				if c.Serial && !c.Identity {
					return err // PostgreSQL reports no position if the default comes from a serial type
				}
				return err.At(con.Position())
			}
			valued = true
			if err := d.setValueSource(c, con); err != nil {
				return err
			}
		case ast.CheckConstraint:
			d.pendingChecks = append(d.pendingChecks, pendingCheck{*con})
		case ast.PrimaryKeyConstraint:
			if err := d.setPrimaryKey(con, []int{i}); err != nil {
				return err
			}
		case ast.UniqueConstraint:
			d.pendingUniques = append(d.pendingUniques, pendingKey{con, []int{i}})
		case ast.ForeignKeyConstraint:
			d.pendingForeignKeys = append(d.pendingForeignKeys, pendingKey{con, []int{i}})
		}
		if null && (notNull || c.Identity) {
			return conflictingNull(d.Table, c, con)
		}
	}
	if null && c.Serial {
		return conflictingNull(d.Table, c, def)
	}
	return nil
}

func conflictingNull(t *catalog.Table, c *catalog.Column, n ast.Node) error {
	return pgerror.New(pgerror.SyntaxError, "conflicting NULL/NOT NULL declarations for column %q of table %q", c.Name, t.Name).At(n.Position())
}

// checkConstraintSupported rejects unsupported kinds and attributes of constraints.
func checkConstraintSupported(con *ast.Constraint) error {
	what := ""
	switch {
	case con.Deferrable && con.Kind != ast.ForeignKeyConstraint && con.Kind != ast.UniqueConstraint && con.Kind != ast.PrimaryKeyConstraint &&
		con.Kind != ast.ExcludeConstraint:
		what = "a deferrable constraint"
	case con.NotValid && con.Kind != ast.CheckConstraint && con.Kind != ast.ForeignKeyConstraint:
		what = map[ast.ConstraintKind]string{ast.UniqueConstraint: "UNIQUE", ast.PrimaryKeyConstraint: "PRIMARY KEY", ast.ExcludeConstraint: "EXCLUDE"}[con.Kind]
		return pgerror.New(pgerror.FeatureNotSupported, "%s constraints cannot be marked NOT VALID", what).At(con.Position())
	case con.NoInherit && con.Kind != ast.CheckConstraint:
		what = "NO INHERIT"
	default:
		return nil
	}
	return pgerror.NotSupported("%s", what).At(con.Position())
}

// setValueSource applies a column's DEFAULT, identity or generation clause.
func (d *Builder) setValueSource(c *catalog.Column, con *ast.Constraint) error {
	if con.Kind == ast.GeneratedConstraint {
		d.pendingGenerated = append(d.pendingGenerated, pendingGeneratedColumn{slices.IndexFunc(d.Table.Columns, func(o catalog.Column) bool { return o.HasName(c.Name) }), con})
		return nil
	}
	if con.Kind == ast.IdentityConstraint {
		if !c.Type.IsInteger() {
			return pgerror.New(pgerror.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
		}
		c.Serial, c.Identity, c.Always, c.NotNull = true, true, con.Always, true
		var err error
		c.NewSequence, err = d.serialSequence(c, &con.Sequence)
		return err
	}
	if seq := nextvalSequence(d.Binder, con.Expr); seq != nil && c.Type.IsInteger() {
		c.Serial, c.Sequence = true, seq.OID
		return nil
	}
	def, err := ColumnDefault(d.Binder, c, con.Expr, con.Text)
	c.Default = def
	return err
}

// ColumnDefault binds a DEFAULT expression. It returns nil for DEFAULT NULL, which is the same as having no default.
// The exception is a column whose type is a domain, because DEFAULT NULL then overrides the domain's default.
func ColumnDefault(b *core.Binder, c *catalog.Column, e ast.Expr, text string) (*catalog.DefaultExpr, error) {
	p := &bind.ClauseContext{Name: "DEFAULT expressions", KeepsDomains: true, Sequences: &b.NamedSequences,
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in DEFAULT expression"),
		NoColumns:    pgerror.New(pgerror.FeatureNotSupported, "cannot use column reference in DEFAULT expression"),
		NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a DEFAULT expression")}
	x, err := b.Exprs.Expr(e, p)
	if err != nil {
		return nil, err
	}
	x, newSequences, err := ResolveSequenceOIDs(b, x)
	if err != nil {
		return nil, err
	}
	if !expr.CanCoerce(x.Type(), c.Type, expr.Assignment) {
		return nil, pgerror.New(pgerror.DatatypeMismatch, "column %q is of type %s but default expression is of type %s",
			c.Name, c.Type.WithMod(-1), x.Type().WithMod(-1)).WithHint("You will need to rewrite or cast the expression.")
	}
	if x, err = CoerceDefault(b, x, c.Type); err != nil {
		return nil, resolve.At(err, e)
	}
	if k, ok := x.(*expr.Const); ok && k.Value.IsNull() && (c.Domain == nil || c.Domain.Array) {
		return nil, nil
	}
	encoded, err := bind.EncodeStoredExpr(x)
	dependencies := depend.DependencyOIDs(b, depend.UsedByExprs(b, encoded))
	return &catalog.DefaultExpr{Text: strings.TrimSpace(text), Expr: encoded, Dependencies: dependencies, NewSequences: newSequences}, err
}

// CoerceDefault adds the assignment cast from a default expression to the column's type. The cast is folded only if
// the expression is a constant. Other expressions keep their form, so that clients see the default as they wrote it,
// and so that the types that it uses can still be found.
func CoerceDefault(b *core.Binder, value expr.Expr, to datum.Type) (expr.Expr, error) {
	x, err := expr.Coerce(value, to, expr.Assignment)
	if err != nil {
		return nil, err
	}
	if _, constant := value.(*expr.Const); constant {
		return Fold(b, x)
	}
	return x, checkExprSize(x)
}
