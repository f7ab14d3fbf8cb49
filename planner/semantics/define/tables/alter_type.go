package tables

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// setType handles ALTER COLUMN ... TYPE. If the stored values are already valid values of the new type (a longer
// varchar, a wider integer), the rows are left alone. Otherwise the table is rewritten.
func (a *Alterer) setType(x *ast.AlterColumn, i int) error {
	to, domain, err := a.Binder.UsableType(x.Type)
	if err != nil {
		return err
	}
	c := &a.Table.Columns[i]
	if i >= len(a.Base.Columns) {
		return pgerror.NotSupported("ALTER COLUMN ... TYPE on a column added by the same statement").At(x.Position())
	}
	if c.Type != a.Base.Columns[i].Type || slices.ContainsFunc(a.rewriteValues, func(v dml.ColumnRewrite) bool { return v.Column == i }) {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of column %q twice", c.Name)
	}
	if err := a.checkNotUsedByTrigger(i); err != nil {
		return err
	}
	if err := a.checkNotUsedByRoutine(i); err != nil {
		return err
	}
	if err := a.checkNotUsedByPolicy(i); err != nil {
		return err
	}
	if from, err := a.generatedFrom(i); err != nil {
		return err
	} else if len(from) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used by a generated column").
			WithDetail("Column %q is used by generated column %q.", c.Name, a.Table.Columns[from[0]].Name)
	}
	if c.Generated != nil && x.Expr != nil {
		return pgerror.New("42611", "cannot specify USING when altering type of generated column").WithDetail("Column %q is a generated column.", c.Name)
	}
	was := *c
	if err := a.Binder.SetCollation(c, x.Collation, to); err != nil {
		return err
	}
	recollated := c.Collation != was.Collation || c.UserCollation != was.UserCollation
	if readers, err := dependentViews(a.Binder, a.Base, i); err != nil {
		return err
	} else if len(readers) > 0 && (recollated || c.Type != to || !sameDomain(c.Domain, domain)) {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used by a view or rule").
			WithDetail("rule _RETURN on %s depends on column \"%s\"", readers[0].Name, c.Name)
	}
	value, err := a.conversionExpr(x, i, to)
	if err != nil {
		return err
	}
	hasDomain := x.Expr == nil && sameDomain(c.Domain, domain) || a.Binder.Exprs.IsChecked(value, domain)
	if value, err = expr.Fold(value); err != nil {
		return err
	}
	keepsValues := (x.Expr == nil || a.isColumnOrCast(x.Expr, c.Name, to)) && (c.Type == to || isTextWidening(c.Type, to) || isNumericWidening(c.Type, to))
	a.resetCompanions(func(x *catalog.Index) bool {
		return slices.Contains(x.Reads, i) && (recollated || !keepsValues || x.Expressions() != nil)
	})
	if (recollated || c.UsesCType != was.UsesCType) && a.isReadByExpression(i) { // a rewrite evaluates the expressions again
		keepsValues = false
	}
	if domain != nil && len(domain.Checks) > 0 && !sameDomain(c.Domain, domain) { // the rewrite checks the domain's constraints
		keepsValues = false
	}
	if !keepsValues {
		if err := a.prepareColumnRewrite(i, to, x.Expr == nil && (c.Type == to || c.Type.IsInteger() && to.IsInteger())); err != nil {
			return err
		}
		a.rewriteValues = append(a.rewriteValues, dml.ColumnRewrite{Column: i, Value: value, HasDomain: hasDomain})
	}
	if err := retypeDefault(a.Binder, c, to); err != nil {
		return err
	}
	if err := CheckColumnType(a.Binder, a.Table, to); err != nil {
		return err
	}
	a.retyped = append(a.retyped, typeChange{column: i, noRewrite: keepsValues, baseTypeChanged: !c.Type.Is(to)})
	c.Type, c.Domain, a.Changed = to, a.Binder.Config.Catalog.StoredDomain(domain), true
	a.recheckPlacement = a.recheckPlacement || len(a.Table.Placement.Options) > 0 // the options may hold values of the old type
	if c.Identity {
		return a.alterIdentitySequence(x, c, &ast.SequenceOptions{Type: &x.Type})
	}
	return nil
}

// isReadByExpression reports whether a check constraint, or an expression or predicate of an index, reads a column.
func (a *Alterer) isReadByExpression(column int) bool {
	var stored [][]byte
	for _, c := range a.Table.Checks {
		stored = append(stored, c.Expr)
	}
	for i := range a.Table.Indexes {
		stored = append(stored, core.IndexExprs(&a.Table.Indexes[i])...)
	}
	return core.AnyExprNode(stored, func(x expr.Expr) bool {
		c, ok := x.(*expr.Column)
		return ok && c.Index == column
	})
}

// typeChange records a column whose type the statement has changed.
type typeChange struct {
	column          int
	noRewrite       bool // the stored rows need no rewrite
	baseTypeChanged bool // the type differs by more than its modifier
}

// propagateTypeChanges adapts check constraints, indexes and foreign keys to the new column types. It runs after
// all type changes, because one expression may read several of the columns.
func (a *Alterer) propagateTypeChanges() error {
	a.Table.DropUnusedIndexStorage() // of the companions that setType has dropped
	for _, r := range a.retyped {
		if err := a.rebindExpressions(r.column); err != nil {
			return err
		}
	}
	for _, r := range a.retyped {
		if r.noRewrite && r.baseTypeChanged && a.Table.Columns[r.column].Type.IsInteger() {
			if err := a.revalidateAfterWidening(r.column); err != nil {
				return err
			}
		}
		if err := a.retypeIndexKeys(r.column, r.noRewrite); err != nil {
			return err
		}
		if err := a.checkForeignKeyTypes(r); err != nil {
			return err
		}
	}
	for _, r := range a.retyped {
		if err := a.refreshIndexStorage(r.column); err != nil {
			return err
		}
	}
	a.retyped = nil
	return nil
}

// revalidateAfterWidening schedules a recheck of the check constraints, and a rebuild of the global expression
// indexes, that read a widened integer column. The rows are not rewritten, but the same number can produce a
// different result as a wider integer (to_hex(-1), 1 << 31).
func (a *Alterer) revalidateAfterWidening(column int) error {
	for _, c := range a.Table.Checks {
		reads, err := readsColumn(c.Expr, column)
		if err != nil {
			return err
		}
		a.newChecks[c.Name] = a.newChecks[c.Name] || reads
	}
	for n := range a.Table.Indexes {
		x := &a.Table.Indexes[n]
		for _, c := range x.Expressions() {
			if reads, err := readsColumn(c.Expr, column); err != nil {
				return err
			} else if reads && x.NeedsEntryTable() {
				x.Entries, x.Building = 0, true
			}
		}
	}
	return nil
}

// sameDomain reports whether a and b are the same domain or are both nil.
func sameDomain(a, b *catalog.ColumnDomain) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Type() == b.Type()
}

// checkNotUsedByPolicy fails if a row security policy reads the column, which prevents changing its type.
func (a *Alterer) checkNotUsedByPolicy(column int) error {
	reject := func(p *catalog.RowSecurityPolicy, of *catalog.Table) error {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used in a policy definition").
			WithDetail("policy %s on table %s depends on column %q", p.Name, a.Binder.Names.DisplayTableName(of), a.Table.Columns[column].Name)
	}
	for _, of := range a.tablesUsing(a.Base.OID) {
		if p := a.currentTable(of).Security.DependentPolicy(a.Base.OID, column); p != nil {
			return reject(p, of)
		}
	}
	return a.EachPolicyCondition(func(p *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error {
		reads := (*c).Reads(a.Base.OID, column)
		if (*c).Names == nil {
			var err error
			if reads, err = readsColumn((*c).Expr, column); err != nil {
				return err
			}
		}
		if !reads {
			return nil
		}
		return reject(p, a.Base)
	})
}

// readsColumn reports whether an encoded expression reads a column.
func readsColumn(encoded []byte, column int) (bool, error) {
	x, err := expr.Decode(encoded)
	if err != nil {
		return false, err
	}
	used := map[int]bool{}
	expr.Columns(x, used)
	return used[column], nil
}

// conversionExpr returns the expression that computes the new value of column i from the old row.
func (a *Alterer) conversionExpr(x *ast.AlterColumn, i int, to datum.Type) (value expr.Expr, err error) {
	b, old := a.Binder, &a.Base.Columns[i]
	failure := pgerror.New(pgerror.DatatypeMismatch, "column %q cannot be cast automatically to type %s", old.Name, to.WithMod(-1)).
		WithHint("You might need to specify \"USING %s::%s\".", expr.QuoteIdent(old.Name), to)
	value = expr.NewColumn(i, old.Type, old.Name)
	if x.Expr != nil {
		failure = pgerror.New(pgerror.DatatypeMismatch, "result of USING clause for column %q cannot be cast automatically to type %s", old.Name, to.WithMod(-1)).
			WithHint("You might need to add an explicit cast.")
		value, err = b.Exprs.Expr(x.Expr, &bind.ClauseContext{Name: "transform expressions", Scope: bind.RowScopeWithDomains(a.Base),
			NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in transform expression"),
			NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a transform expression")})
		if err != nil {
			return nil, err
		}
	}
	if !expr.CanCoerce(value.Type(), to, expr.Assignment) {
		return nil, failure
	}
	if value, err = expr.Coerce(value, to, expr.Assignment); err != nil {
		return nil, resolve.At(err, x)
	}
	return value, nil
}

// prepareColumnRewrite prepares for rewriting the values of column i. The caller sets the equal argument if the new
// values equal the old ones. If they may differ, prepareColumnRewrite schedules a recheck of the foreign keys that
// use the column. If the column is part of the storage key, it schedules a reinsert of all rows in either case.
func (a *Alterer) prepareColumnRewrite(i int, to datum.Type, equal bool) error {
	recheck := func(k *catalog.ForeignKey, columns []int) {
		if !equal && slices.Contains(columns, i) && !slices.Contains(a.Plan.Recheck, k.OID) {
			a.Plan.Recheck = append(a.Plan.Recheck, k.OID)
		}
	}
	for n := range a.Table.ForeignKeys {
		recheck(&a.Table.ForeignKeys[n], a.Table.ForeignKeys[n].Columns)
	}
	for _, r := range a.Binder.Config.Catalog.ReferencingKeys(a.Base) {
		recheck(r.Key, r.Key.ParentColumns)
		if r.Key.NotValid && slices.Contains(a.Plan.Recheck, r.Key.OID) { // not rechecked now, so force a concurrent validation to restart
			a.mutableTable(r.Table)
		}
	}
	if !slices.Contains(a.Table.PrimaryKey, i) {
		return nil
	}
	if a.changeStorageKey(); !slices.Contains(a.Table.PrimaryKey, i) { // it was only a column of the placement groups
		return nil
	}
	return checkStorageKeyType(to)
}

// retypeDefault converts a column's default or generation expression to the new type.
func retypeDefault(b *core.Binder, c *catalog.Column, to datum.Type) error {
	d, what := &c.Default, "default"
	if c.Generated != nil {
		d, what = &c.Generated, "generation expression"
	}
	switch {
	case c.Identity && !to.IsInteger():
		return pgerror.New(pgerror.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
	case c.Serial && !to.IsInteger(): // only integer columns can be serial; use a nextval default instead
		next, err := expr.NewFunction("nextval", expr.NewConst(datum.NewInt(int64(c.Sequence)), datum.RegClass))
		if err != nil {
			return err
		}
		c.Serial, c.Sequence, c.Default = false, 0, &catalog.DefaultExpr{Expr: expr.Append(nil, next)}
	case *d == nil:
		return nil
	}
	x, err := expr.Decode((*d).Expr)
	if err != nil {
		return err
	}
	if _, constant := x.(*expr.Const); constant {
		if _, notNumber := strconv.ParseFloat((*d).Text, 64); notNumber == nil { // the constant was rounded for the old type
			if x, err = bindExprText(b, (*d).Text, &bind.ClauseContext{Name: "DEFAULT expressions"}); err != nil {
				return err
			}
		}
	}
	x = withoutImplicitCasts(x)
	if !expr.CanCoerce(x.Type(), to, expr.Assignment) {
		return pgerror.New(pgerror.DatatypeMismatch, "%s for column %q cannot be cast automatically to type %s", what, c.Name, to.WithMod(-1))
	}
	if x, err = CoerceDefault(b, x, to); err != nil {
		return err
	}
	if c.Generated != nil {
		if err := checkGeneratedVolatility(b, x); err != nil {
			return err
		}
	}
	*d = &catalog.DefaultExpr{Text: (*d).Text, Expr: expr.Append(nil, x)}
	return nil
}

// retypeIndexKeys updates the key types of the indexes that read column i. A global index is rebuilt if its key
// values change.
func (a *Alterer) retypeIndexKeys(i int, keepsValues bool) error {
	t := a.Table
	for n := range t.Indexes {
		x := &t.Indexes[n]
		if !slices.Contains(x.Reads, i) {
			continue
		}
		x.Keys, a.refolded = slices.Clone(x.Keys), append(a.refolded, x.OID)
		rebuild := !keepsValues
		for k := range x.Keys {
			key := &x.Keys[k]
			if key.Column == i {
				key.Type = t.Columns[i].Type
			} else if key.Value != nil {
				value, err := expr.Decode(key.Value.Expr)
				if err != nil {
					return err
				}
				rebuild, key.Type = rebuild || !key.Type.Is(value.Type()), value.Type()
			}
			if err := checkIndexKeyType(key.Type); err != nil && x.Global() {
				return err
			}
		}
		if err := checkExclusion(x); err != nil {
			return err
		}
		if rebuild && x.NeedsEntryTable() {
			x.Entries, x.Building = 0, true
		}
	}
	return nil
}

// checkForeignKeyTypes checks that foreign keys from and to other tables accept the column's new type. If the base
// type changes and the rows are rewritten, the other tables get a new descriptor version. That forces a concurrent
// type change at the other end of the foreign key to restart.
func (a *Alterer) checkForeignKeyTypes(of typeChange) error {
	t, i := a.Table, of.column
	fits := func(k *catalog.ForeignKey, other *catalog.Table, parent, child *catalog.Column) error {
		if of.baseTypeChanged && !of.noRewrite {
			a.mutableTable(other)
		}
		err := checkReferenceTypes(k.Name, parent, child)
		if err != nil && k.Dropped() { // this makes its table await the key
			a.Plan.Recheck = append(a.Plan.Recheck, k.OID)
			return nil
		}
		return err
	}
	for _, k := range t.ForeignKeys {
		if at := slices.Index(k.Columns, i); at >= 0 && k.Parent != t.OID {
			parent := a.Binder.Config.Catalog.TableByOID(k.Parent)
			if err := fits(&k, parent, &parent.Columns[k.ParentColumns[at]], &t.Columns[i]); err != nil {
				return err
			}
		}
	}
	for _, r := range a.Binder.Config.Catalog.ReferencingKeys(a.Base) {
		if at := slices.Index(r.Key.ParentColumns, i); at >= 0 && r.Table.OID != t.OID && a.foreignKeyRemains(r) {
			if err := fits(r.Key, r.Table, &t.Columns[i], &r.Table.Columns[r.Key.Columns[at]]); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSelfReferenceTypes checks the column types of self-referencing foreign keys whose columns were retyped. It
// runs after all actions, because one statement may change both ends.
func (a *Alterer) checkSelfReferenceTypes() error {
	t := a.Table
	retyped := func(c int) bool { return c < len(a.Base.Columns) && !a.Base.Columns[c].Type.Is(t.Columns[c].Type) }
	for _, k := range t.ForeignKeys {
		for at, c := range k.Columns {
			if k.Parent == t.OID && (retyped(c) || retyped(k.ParentColumns[at])) {
				if err := checkReferenceTypes(k.Name, &t.Columns[k.ParentColumns[at]], &t.Columns[c]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// rebindExpressions binds the check constraints and index expressions that read column i again, so that they use
// the operators of its new type.
func (a *Alterer) rebindExpressions(i int) error {
	t := a.Table
	for k := range t.Checks {
		if err := a.rebindExpr(&t.Checks[k].Expr, i, true); err != nil {
			return err
		}
	}
	return a.eachIndexExpr(func(c **catalog.StoredExpr) error {
		if *c == nil {
			return nil
		}
		next := **c
		x, err := expr.Decode(next.Expr)
		if _, sortKey := expr.OfIndexKey(x); err == nil && !sortKey { // setType keeps only the sort keys that do not change
			err = a.rebindExpr(&next.Expr, i, x.Type().Is(datum.Bool))
		}
		*c = &next
		return err
	})
}

// qualifiedNames prints the user-defined objects of an expression with their schemas, so that the text does not depend
// on the search path.
type qualifiedNames struct {
	datum.CatalogNames // nil, because printing resolves no names
	snap               *catalog.Snapshot
}

// RenamedValues implements datum.CatalogNames.
func (n qualifiedNames) RenamedValues(t datum.Type) []datum.Datum { return n.snap.RenamedValues(t) }

// NameOf implements datum.CatalogNames for types and collations. Other objects are printed as OIDs.
func (n qualifiedNames) NameOf(alias datum.Type, oid uint32) string {
	switch t := (datum.Type{OID: oid, Mod: -1}); {
	case alias.Is(datum.RegCollation):
		return n.of(n.snap.Definitions.Get(object.OID(oid)))
	case !alias.Is(datum.RegType) || n.snap.Type(t) == nil:
		return ""
	case t.IsArray():
		return n.of(n.snap.Type(t)) + "[]"
	default:
		return n.of(n.snap.Type(t))
	}
}

// RoutineName implements expr.RoutineNames.
func (n qualifiedNames) RoutineName(oid uint32) string {
	return n.of(n.snap.Definitions.Get(object.OID(oid)))
}

func (n qualifiedNames) of(d *catalog.Definition) string {
	if d == nil {
		return ""
	}
	return expr.QuoteIdent(n.snap.SchemaName(d.Schema)) + "." + expr.QuoteIdent(d.SQLName())
}

// rebindExpr binds an encoded expression again if it reads the column.
func (a *Alterer) rebindExpr(encoded *[]byte, column int, condition bool) error {
	if reads, err := readsColumn(*encoded, column); err != nil || !reads {
		return err
	}
	x, err := expr.Decode(*encoded)
	if err != nil {
		return err
	}
	b := a.Binder
	// The binder derives the sort keys again.
	if x, err = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) { return expr.WithoutSortKey(x), nil }); err != nil {
		return err
	}
	if x, err = expr.WithWholeRowsOf(a.Table.Name, x); err != nil {
		return err
	}
	defer b.Names.RequireQualifiedOverloads()()
	stmt, err := b.Config.Parse(b.Context, "SELECT ("+expr.FormatWithNames(x, qualifiedNames{snap: b.Config.Catalog})+"\n)")
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	written := stmt.(*ast.Select).Items[0].Expr
	p := &bind.ClauseContext{Name: "constraints", Scope: bind.RowScope(a.Table), NoSubqueries: pgerror.NotSupported("a subquery in a constraint")}
	if condition {
		x, err = b.Exprs.Condition(written, "CHECK", p)
	} else if x, err = b.Exprs.Expr(written, p); err == nil {
		x, err = expr.ResolveUnknown(x)
	}
	if err == nil {
		x, err = Fold(a.Binder, x)
	}
	if err == nil {
		err = CheckDeterministic(x)
	}
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	*encoded = expr.Append(nil, x)
	return nil
}

// bindExprText parses and binds the text of an expression.
func bindExprText(b *core.Binder, text string, in *bind.ClauseContext) (expr.Expr, error) {
	stmt, err := b.Config.Parse(b.Context, "SELECT ("+text+"\n)")
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	x, err := b.Exprs.Expr(stmt.(*ast.Select).Items[0].Expr, in)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	return Fold(b, x)
}

// isColumnOrCast reports whether x is the named column, or a cast of that column to the type to.
func (a *Alterer) isColumnOrCast(x ast.Expr, column string, to datum.Type) bool {
	if cast, ok := x.(*ast.Cast); ok {
		if t, err := a.Binder.Names.TypeName(cast.Type); err != nil || t != to {
			return false
		}
		x = cast.X
	}
	ref, ok := x.(*ast.ColumnRef)
	return ok && !ref.Star && len(ref.Parts) == 1 && ref.Parts[0] == column
}

// isTextWidening reports whether both types are text types and every value of from is a value of to.
func isTextWidening(from, to datum.Type) bool {
	text := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }
	if !text(from) || !text(to) {
		return false
	}
	limit, bounded := to.MaxLen()
	had, was := from.MaxLen()
	return !bounded || was && had <= limit
}

// isNumericWidening reports whether every number of type from is a number of type to and is displayed the same way.
func isNumericWidening(from, to datum.Type) bool {
	if from.IsInteger() && to.IsInteger() {
		return from.Len() <= to.Len()
	}
	if !from.Is(datum.Numeric) || !to.Is(datum.Numeric) {
		return false
	}
	limit, scale, bounded := to.PrecisionScale()
	had, digits, was := from.PrecisionScale()
	return !bounded || was && had <= limit && digits == scale
}

// checkNotUsedByRoutine fails if a standard body uses the column, which prevents changing its type.
func (a *Alterer) checkNotUsedByRoutine(column int) error {
	if list := a.Binder.Config.Catalog.RoutinesUsing(a.Base.OID, column); len(list) > 0 {
		return pgerror.New(pgerror.FeatureNotSupported, "cannot alter type of a column used by a function or procedure").
			WithDetail("%s depends on column %q", depend.DescribeDefinition(a.Binder, list[0]), a.Table.Columns[column].Name)
	}
	return nil
}

// extendComposites schedules a rewrite of each column of an extended composite type that begins to need the current fields.
func (a *Alterer) extendComposites() error {
	if a.Table.IsView() || a.Table.Division != nil {
		return nil
	}
	for i, old := range a.Base.Columns {
		c := &a.Table.Columns[i]
		if c.Dropped || c.Type != old.Type || a.Binder.Config.Catalog.ExtendedFields(c.Type) == nil {
			continue
		}
		rewritten := slices.ContainsFunc(a.rewriteValues, func(v dml.ColumnRewrite) bool { return v.Column == i })
		if rewritten || a.Base.NeedsCurrentFields(i) || !a.Table.NeedsCurrentFields(i) {
			continue
		}
		if a.Plan.Concurrently {
			return pgerror.NotSupported("CREATE INDEX CONCURRENTLY on whole values of a composite type that has been altered").
				WithHint("Omit CONCURRENTLY, or index the fields of column %q.", c.Name)
		}
		a.RewriteColumn(i, expr.NewColumn(i, c.Type, c.Name)) // reading the column extends it
	}
	return nil
}

// NeedsCurrentFields reports whether catalog.Table.NeedsCurrentFields is true for a column of the given composite type.
func NeedsCurrentFields(t *catalog.Table, typ object.OID) bool {
	for i, c := range t.Columns {
		if !c.Dropped && c.Type.OID == uint32(typ) && t.NeedsCurrentFields(i) {
			return true
		}
	}
	return false
}
