package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Bound expressions do not carry a collation. The binder derives one for each expression by PostgreSQL's rules. If a
// sort or an inequality has a collation that does not order by bytes, it compares sort keys (see package collatefn).
// Equality does not depend on the collation.

// The SQLSTATEs of collation errors.
const (
	collationMismatch      = "42P21"
	indeterminateCollation = "42P22"
)

// CheckCollatable fails unless values of type t can have a collation.
func CheckCollatable(t datum.Type) error {
	if !t.IsCollatable() {
		return pgerror.New(pgerror.DatatypeMismatch, "collations are not supported by type %s", t.WithMod(-1))
	}
	return nil
}

// derivation is the collation of an expression. It is immutable, and nil stands for the implicit default collation.
type derivation struct {
	collation resolve.CollationRef
	explicit  bool // it comes from a COLLATE clause
	// conflict is a second collation of the same strength. It makes an explicit derivation an error, and an implicit
	// one indeterminate.
	conflict *resolve.CollationRef
	// unicode keeps Unicode's character classes although the collation may be "C". See catalog.Column.UsesCType.
	unicode bool
	// fields is set only for an anonymous row, which has no collation itself. It holds the derivation of each field.
	fields []*derivation
}

// ColumnCollation returns the derivation of a reference to c.
func ColumnCollation(c *catalog.Column) *derivation {
	switch {
	case c.Collation != "" || c.UserCollation != 0:
		return &derivation{collation: resolve.CollationRef{Name: c.Collation, OID: c.UserCollation}, unicode: !c.UsesCType}
	case c.Type.Is(datum.Name):
		return systemCollation()
	}
	return nil
}

// systemCollation returns the derivation of the columns of system relations.
func systemCollation() *derivation {
	return &derivation{collation: resolve.CollationRef{Name: "C"}, unicode: true}
}

// rowCollation returns the derivation of an anonymous row.
func rowCollation(fields []*derivation) *derivation {
	if cmp.Or(fields...) == nil {
		return nil
	}
	return &derivation{fields: fields}
}

// ofArguments returns the collation that a routine receives from arguments with the derivation d.
func (d *derivation) ofArguments() expr.Collation {
	switch {
	case d == nil || d.conflict != nil || d.fields != nil:
		return expr.Collation{}
	case d.unicode:
		return expr.Collation{Name: "C.utf8"}
	}
	return expr.Collation{Name: d.collation.Name, OID: uint32(d.collation.OID)}
}

// implicitCollation returns the derivation of a variable with the collation c.
func implicitCollation(c expr.Collation) *derivation {
	if c == (expr.Collation{}) {
		return nil
	}
	return &derivation{collation: resolve.CollationRef{Name: c.Name, OID: object.OID(c.OID)}}
}

// ResultRow returns the domains and collations of a statement's result columns.
func ResultRow(items []OutputColumn) (row checked.Row) {
	for i := range items {
		row.Set(i, items[i].collation.addTo(items[i].Known, maxCollatedNesting))
	}
	return row
}

// maxCollatedNesting is the number of levels of anonymous rows in a result column whose fields keep their collations. The number
// of fields can grow exponentially.
const maxCollatedNesting = 2

// addTo returns known with the collation d, and with those of the fields on the given number of levels.
func (d *derivation) addTo(known checked.Domain, levels int) checked.Domain {
	known.Collation = d.ofArguments()
	if d == nil || d.fields == nil || levels == 0 {
		return known
	}
	var fields checked.Row
	for i := range max(len(d.fields), len(known.Fields)) {
		fields.Set(i, DerivationAt(d.fields, i).addTo(known.Fields.At(i), levels-1))
	}
	known.Fields = fields.Record().Fields
	return known
}

// derivationsOf returns the derivations of the columns of a result of ResultRow.
func derivationsOf(row checked.Row) (list []*derivation) {
	for _, column := range row {
		list = append(list, cmp.Or(implicitCollation(column.Collation), rowCollation(derivationsOf(column.Fields))))
	}
	return list
}

// AsColumn returns the derivation of a reference to a subquery's column that has the derivation d.
func (d *derivation) AsColumn() *derivation {
	switch {
	case d == nil || !d.explicit:
		return d
	case d.collation == resolve.CollationRef{}:
		return nil
	}
	return &derivation{collation: d.collation}
}

// collationBinder derives collations while ExprBinder.Expr descends a syntax tree.
type collationBinder struct {
	config   *Config
	rowTypes *rowTypeRegistry
	// inputs combines the derivations of the operands that the current expression has bound so far. An expression that
	// does not take its collation from its operands overwrites it.
	inputs *derivation
	// last is the derivation of the expression that was bound last.
	last *derivation
	// madeKeys is set once the statement has a sort key.
	madeKeys bool
}

// combine returns the derivation of an expression with two operands. Collations that order by bytes do not conflict
// with each other.
func (c *collationBinder) combine(a, b *derivation) *derivation {
	switch {
	case a == nil || b == nil:
		return cmp.Or(a, b)
	case b.fields != nil:
		return a
	case a.fields != nil:
		return b
	case a.explicit != b.explicit:
		if a.explicit {
			return a
		}
		return b
	case a.conflict != nil || a.collation.Equals(b.collation) && b.conflict == nil:
		return a
	case b.conflict != nil:
		return b
	case a.collation.In(c.config.Catalog).Tag == "" && b.collation.In(c.config.Catalog).Tag == "":
		return a
	}
	return &derivation{collation: a.collation, explicit: a.explicit, conflict: &b.collation}
}

// finish completes the derivation of x, which is the bound form of e, and adds it to outer, the inputs of its parent.
// It returns the expression to use in place of x.
func (c *collationBinder) finish(e ast.Expr, x expr.Expr, outer *derivation) (_ expr.Expr, err error) {
	own := c.inputs
	if own != nil && own.explicit && own.conflict != nil {
		return nil, c.mismatch(own)
	}
	switch e.(type) {
	case *ast.Call, *ast.Binary, *ast.Like, *ast.AnyAll:
		if x, err = c.withCType(own, x); err != nil {
			return nil, err
		}
	}
	if own != nil && (own.fields == nil && !x.Type().IsCollatable() || own.fields != nil && !x.Type().Is(datum.Record)) {
		own = nil
	}
	c.inputs, c.last = c.combine(outer, own), own
	return x, nil
}

// withCType makes a call that classifies characters follow the collation of its arguments.
func (c *collationBinder) withCType(d *derivation, x expr.Expr) (expr.Expr, error) {
	var ref resolve.CollationRef
	if d != nil {
		if d.unicode || d.conflict != nil {
			return x, nil
		}
		ref = d.collation
	}
	return expr.WithCaseRules(x, ref.In(c.config.Catalog).CaseRules())
}

// mismatch returns the error for a derivation with a conflict.
func (c *collationBinder) mismatch(d *derivation) error {
	a, b := d.collation.DisplayName(c.config.Catalog), d.conflict.DisplayName(c.config.Catalog)
	if d.explicit {
		return pgerror.New(collationMismatch, "collation mismatch between explicit collations %q and %q", a, b)
	}
	return pgerror.New(collationMismatch, "collation mismatch between implicit collations %q and %q", a, b).
		WithHint("You can choose the collation by applying the COLLATE clause to one or both expressions.")
}

// locale returns the argument of expr.NewSortKey for operands that are compared under d. It is empty if they are
// compared by their bytes.
func (c *collationBinder) locale(d *derivation, operands ...expr.Expr) (string, error) {
	t := datum.Unknown
	for _, x := range operands {
		if own := x.Type(); own != datum.Unknown && (t == datum.Unknown || !own.IsCollatable() || own.Is(datum.Name)) {
			t = own
		}
	}
	return c.localeOf(d, t)
}

// localeOf is like locale for one value of type t. Without a COLLATE clause, the type name is compared by its bytes.
func (c *collationBinder) localeOf(d *derivation, t datum.Type) (string, error) {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	switch {
	case t.Kind() == datum.KindRecord:
		return c.rowLocales(d, t)
	case t.Is(datum.JSONB) && c.config.Catalog.Cluster.Has(format.CollatedJSON): // its strings always have the default collation
		return c.config.Catalog.DefaultCollation().Tag, nil
	case !t.IsCollatable() || t.Is(datum.NodeTree) || t.Is(datum.Name) && d == nil:
		return "", nil
	case d == nil:
		return c.config.Catalog.DefaultCollation().Tag, nil
	case d.conflict == nil:
		return d.collation.In(c.config.Catalog).Tag, nil
	case d.explicit:
		return "", c.mismatch(d)
	}
	return "", pgerror.New(indeterminateCollation, "could not determine which collation to use for string comparison").
		WithHint("Use the COLLATE clause to set the collation explicitly.")
}

// rowLocales returns the locales of the fields of a row. The strings in a nested row have the default collation.
func (c *collationBinder) rowLocales(d *derivation, t datum.Type) (string, error) {
	ofDatabase, row := c.config.Catalog.DefaultCollation().Tag, c.rowTypes.Fields(t)
	if row == nil {
		return ofDatabase, nil
	}
	fields, locales := c.fieldCollations(d, t), make([]string, len(row.Types))
	for i, field := range row.Types {
		var err error
		if holdsRows(field) {
			locales[i] = ofDatabase
		} else if locales[i], err = c.localeOf(DerivationAt(fields, i), field); err != nil {
			return "", err
		}
	}
	if cmp.Or(locales...) == "" {
		return "", nil
	}
	return strings.Join(locales, ","), nil
}

// fieldCollations returns the derivations of the fields of a row that has the type t and the derivation d. The list may
// be shorter than the row.
func (c *collationBinder) fieldCollations(d *derivation, t datum.Type) (list []*derivation) {
	columns, named := c.config.Catalog.Fields(t)
	if !named && d != nil {
		return d.fields
	}
	for i := range columns {
		list = append(list, ColumnCollation(&columns[i]))
	}
	return list
}

// fieldCollation returns the derivation of the named field of a row that has the type t and the derivation d.
func (b *ExprBinder) fieldCollation(t datum.Type, d *derivation, name string) *derivation {
	if row := b.RowTypes.Fields(t); row != nil && slices.Contains(row.Names, name) {
		return DerivationAt(b.collations.fieldCollations(d, t), slices.Index(row.Names, name)).AsColumn()
	}
	return nil
}

// sortKeys replaces operands that are compared under d with their sort keys, if they are not compared by their bytes.
func (c *collationBinder) sortKeys(d *derivation, operands []expr.Expr) (replaced bool, err error) {
	locale, err := c.locale(d, operands...)
	if locale == "" {
		return false, err
	}
	c.madeKeys = true
	t := comparedType(operands)
	for i, x := range operands {
		if own := x.Type(); !own.Is(t) && (own == datum.Unknown || t.IsString()) {
			x, err = expr.Coerce(x, t, expr.Implicit)
		}
		if err == nil {
			operands[i], err = expr.NewSortKey(x, locale)
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}

// comparedType returns the type as which strings, arrays or rows are compared.
func comparedType(operands []expr.Expr) datum.Type {
	t, hasString, hasText, padded := datum.Text, false, false, false
	for _, x := range operands {
		own := x.Type()
		if own != datum.Unknown && !own.IsString() {
			t = own.WithMod(-1)
		}
		hasString, hasText, padded = hasString || own.IsString(), hasText || own.Is(datum.Text), padded || own.Is(datum.Char)
	}
	switch {
	case !hasString || !t.Is(datum.Text) && !t.Is(datum.CIText):
		return t
	case padded && !hasText: // trailing spaces are ignored in all operands
		return datum.Char
	}
	return datum.Text
}

// sortKey returns the expression that orders x under d, which may be x itself.
func (c *collationBinder) sortKey(d *derivation, x expr.Expr) (expr.Expr, error) {
	if d != nil && d.conflict != nil && x.Type().IsCollatable() {
		return nil, c.mismatch(d)
	}
	key := []expr.Expr{x}
	_, err := c.sortKeys(d, key)
	return key[0], err
}

// isInequality reports whether the result of an operator depends on the collation.
func isInequality(op string) bool { return op == "<" || op == "<=" || op == ">" || op == ">=" }

// collate binds x COLLATE name.
func (b *ExprBinder) collate(e *ast.Collate, p *ClauseContext) (expr.Expr, error) {
	x, err := b.Expr(e.X, p)
	if err != nil {
		return nil, err
	}
	stored := b.Names.Stored != nil && !b.Names.Stored.Recording // earlier versions accepted any type
	if err := CheckCollatable(x.Type()); err != nil && !stored {
		return nil, resolve.At(err, e)
	}
	ref, err := b.Names.Collation(e.Name)
	if err != nil {
		return nil, err
	}
	snap := b.Config.Catalog
	b.collations.inputs = &derivation{collation: ref, explicit: true}
	if p.NoSubqueries == nil && !b.Names.Bindings().isRebinding() { // only a printed definition needs the clause
		return x, nil
	}
	if x, err = expr.ResolveUnknown(x); err == nil {
		x, err = expr.NewCollateClause(x, cmp.Or(ref.Name, ref.DisplayName(snap)), uint32(ref.OID))
	}
	return x, resolve.At(err, e)
}

// separateExpr binds an expression that does not contribute to the collation of the enclosing one, and returns its
// derivation.
func (b *ExprBinder) separateExpr(e ast.Expr, p *ClauseContext) (expr.Expr, *derivation, error) {
	outer := b.collations.inputs
	x, err := b.Expr(e, p)
	b.collations.inputs = outer
	return x, b.collations.last, err
}

// separateList calls separateExpr for each element of list.
func (b *ExprBinder) separateList(list []ast.Expr, p *ClauseContext) (values []expr.Expr, collations []*derivation, err error) {
	values, collations = make([]expr.Expr, len(list)), make([]*derivation, len(list))
	for i, e := range list {
		if values[i], collations[i], err = b.separateExpr(e, p); err != nil {
			return nil, nil, err
		}
	}
	return values, collations, nil
}

// pairwiseKeys applies sortKeys to each pair of fields that a row comparison with the operator op compares. The lists of
// derivations may be shorter than the rows.
func (c *collationBinder) pairwiseKeys(op string, left, right []expr.Expr, ofLeft, ofRight []*derivation) error {
	for i := 0; isInequality(op) && i < min(len(left), len(right)); i++ {
		pair := []expr.Expr{left[i], right[i]}
		if _, err := c.sortKeys(c.combine(DerivationAt(ofLeft, i), DerivationAt(ofRight, i)), pair); err != nil {
			return err
		}
		left[i], right[i] = pair[0], pair[1]
	}
	return nil
}

// DerivationAt returns element i of list, or nil if the list is shorter.
func DerivationAt(list []*derivation, i int) *derivation {
	if i < len(list) {
		return list[i]
	}
	return nil
}

// minMax binds GREATEST and LEAST.
func (b *ExprBinder) minMax(e *ast.MinMax, args []expr.Expr) (expr.Expr, error) {
	x, err := expr.NewMinMax(b.Ctx, !e.Least, slices.Clone(args)...)
	if err != nil {
		return nil, err
	}
	if replaced, err := b.collations.sortKeys(b.collations.inputs, args); err != nil || !replaced {
		return x, err
	}
	if holdsRows(x.Type()) {
		return nil, pgerror.NotSupported("GREATEST or LEAST of rows under a collation other than \"C\"")
	}
	key, err := expr.NewMinMax(b.Ctx, !e.Least, args...)
	if err != nil {
		return nil, err
	}
	return expr.SortKeyValue(key, x.Type())
}

// holdsRows reports whether t is a row or an array of rows, whose sort keys cannot be converted back.
func holdsRows(t datum.Type) bool {
	elem, _ := t.Elem()
	return t.Kind() == datum.KindRecord || elem.Kind() == datum.KindRecord
}

// collateAggregate makes min and max compare sort keys if necessary, by changing args. It returns the function that
// converts the value of the aggregate back, which does nothing in all other cases.
func (c *collationBinder) collateAggregate(e *ast.Call, args []expr.Expr) (func(expr.Expr) (expr.Expr, error), error) {
	if e.Name != "min" && e.Name != "max" || len(args) != 1 || holdsRows(args[0].Type()) {
		return sameExpr, nil
	}
	t := args[0].Type()
	if replaced, err := c.sortKeys(c.inputs, args); err != nil || !replaced {
		return sameExpr, resolve.At(err, e)
	}
	return keyToValue(t), nil
}

func sameExpr(x expr.Expr) (expr.Expr, error) { return x, nil }

// keyToValue returns a function that converts an aggregate of the sort keys of type t back to that type, or to an array
// of it.
func keyToValue(t datum.Type) func(expr.Expr) (expr.Expr, error) {
	return func(key expr.Expr) (expr.Expr, error) {
		switch {
		case holdsRows(key.Type()):
			return nil, pgerror.NotSupported("an ordered-set aggregate of rows under a collation other than \"C\"")
		case t.Is(datum.Char) && key.Type().IsString():
			return expr.SortKeyValue(key, t)
		}
		return expr.SortKeyValue(key, key.Type())
	}
}

// isHypothetical reports whether e compares its direct arguments with the rows of WITHIN GROUP.
func isHypothetical(e *ast.Call) bool {
	return e.WithinGroup && len(e.Args) == len(e.OrderBy) && slices.Contains([]string{"rank", "dense_rank", "percent_rank", "cume_dist"}, e.Name)
}

// arrayKeys is like sortKeys for the operands of x op ANY (array).
func (c *collationBinder) arrayKeys(operands []expr.Expr) error {
	elem, isArray := operands[1].Type().Elem()
	pair := []expr.Expr{operands[0], expr.NewNull()}
	if isArray {
		pair[1] = expr.NewConst(datum.Null, elem)
	} else if operands[1].Type() != datum.Unknown {
		return nil
	}
	locale, err := c.locale(c.inputs, pair...)
	if locale == "" || operands[0].Type().IsArray() {
		return err
	}
	t := comparedType(pair)
	if array, ok := t.Array(); ok && (!isArray || t.IsString()) {
		operands[1], err = expr.Coerce(operands[1], array, expr.Implicit)
	}
	if err == nil && t.Is(datum.Char) { // the key of a string is a text
		operands[1], err = expr.Coerce(operands[1], datum.TextArray, expr.Implicit)
	}
	if err == nil {
		operands[1], err = expr.NewSortKey(operands[1], locale)
	}
	if err == nil {
		_, err = c.sortKeys(c.inputs, pair)
	}
	operands[0] = pair[0]
	return err
}

// QueryColumn is an output column of the query that defines a view or a table.
type QueryColumn struct {
	session.Column
	Collation *derivation
	Domain    checked.Domain
}

// SetCollation gives c the collation of the query's column.
func (q *QueryColumn) SetCollation(c *catalog.Column) error {
	d := q.Collation
	c.Collation, c.UserCollation, c.UsesCType = "", 0, false
	switch {
	case d == nil || !q.Type.IsCollatable() || q.Type.Is(datum.Name) && d.unicode:
	case d.conflict != nil:
		return pgerror.New(indeterminateCollation, "no collation was derived for column %q with collatable type %s", q.Name, q.Type.WithMod(-1)).
			WithHint("Use the COLLATE clause to set the collation explicitly.")
	default:
		c.Collation, c.UserCollation, c.UsesCType = d.collation.Name, d.collation.OID, !d.unicode
	}
	return nil
}
