package bind

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// Bound expressions do not carry a collation. The binder derives one for each expression by PostgreSQL's rules. If a
// sort or an inequality has a collation that does not order by bytes, it compares sort keys (see package collatefn).
// Equality does not depend on the collation.

// The SQLSTATEs of collation errors.
const (
	collationMismatch      = "42P21"
	indeterminateCollation = "42P22"
)

// CollationRef identifies a predefined collation by its name, or another one by its OID. The zero value is the default
// collation of the database.
type CollationRef struct {
	Name string
	OID  object.OID
}

// In returns the definition of the collation.
func (c CollationRef) In(snap *catalog.Snapshot) catalog.Collation {
	if d := snap.Definitions[c.OID]; d != nil && d.Collation != nil {
		return *d.Collation
	}
	if c.Name == "" {
		return snap.DefaultCollation()
	}
	predefined, _ := catalog.PredefinedCollation(c.Name)
	return predefined
}

func (c CollationRef) name(snap *catalog.Snapshot) string {
	if d := snap.Definitions[c.OID]; d != nil {
		return d.Name
	}
	return cmp.Or(c.Name, "default")
}

// Collation looks up a collation.
func (r *Resolver) Collation(n ast.TableName) (CollationRef, error) {
	snap, path := r.config.Catalog, r.SearchPath()
	if n.Schema == "" || n.Schema == "pg_catalog" {
		switch n.Name {
		case "default":
			return CollationRef{}, nil
		case "C", "POSIX", "ucs_basic":
			return CollationRef{Name: n.Name}, nil
		}
		if _, ok := catalog.PredefinedCollation(n.Name); ok {
			if err := snap.Cluster.Require(9, "collation %q", n.Name); err != nil {
				return CollationRef{}, At(err, n)
			}
			return CollationRef{Name: n.Name}, nil
		}
	}
	if n.Schema != "" {
		schema := r.LookupSchema(n.Schema)
		if schema == nil {
			return CollationRef{}, At(UndefinedSchemaError(n.Schema), n)
		}
		path = []object.OID{schema.ID}
	}
	for _, schema := range path {
		name := catalog.QualifiedName{Schema: schema, Name: n.Name, Space: catalog.CollationNames}
		if d := snap.Definition(name); d != nil {
			r.dependOnDefinition(d)
			r.stored.noteName(n, catalog.NameReference{Collation: d.OID})
			return CollationRef{OID: d.OID}, nil
		}
		r.searchPathMisses = append(r.searchPathMisses, name)
	}
	return CollationRef{}, pgerror.New(pgerror.UndefinedObject, "collation %q for encoding \"UTF8\" does not exist", QualifiedName(n)).At(n.Position())
}

func isCollatable(t datum.Type) bool {
	if elem, ok := t.Elem(); ok {
		t = elem
	}
	return t.IsString() || t == datum.Unknown || t.Is(datum.CIText) || t.Is(datum.NodeTree)
}

// CheckCollatable fails unless values of type t can have a collation.
func CheckCollatable(t datum.Type) error {
	if !isCollatable(t) {
		return pgerror.New(pgerror.DatatypeMismatch, "collations are not supported by type %s", t.WithMod(-1))
	}
	return nil
}

// derivation is the collation of an expression. It is immutable, and nil stands for the implicit default collation.
type derivation struct {
	collation CollationRef
	explicit  bool // it comes from a COLLATE clause
	// conflict is a second collation of the same strength. It makes an explicit derivation an error, and an implicit
	// one indeterminate.
	conflict *CollationRef
}

// columnCollation returns the derivation of a reference to c.
func columnCollation(c *catalog.Column) *derivation {
	if c.Collation == "" && c.UserCollation == 0 {
		return nil
	}
	return &derivation{collation: CollationRef{c.Collation, c.UserCollation}}
}

// systemCollation returns the derivation of the columns of system relations.
func systemCollation() *derivation { return &derivation{collation: CollationRef{Name: "C"}} }

// asColumn returns the derivation of a reference to a subquery's column that has the derivation d.
func (d *derivation) asColumn() *derivation {
	switch {
	case d == nil || !d.explicit:
		return d
	case d.collation == CollationRef{}:
		return nil
	}
	return &derivation{collation: d.collation}
}

// collationBinder derives collations while ExprBinder.Expr descends a syntax tree.
type collationBinder struct {
	config *Config
	// inputs combines the derivations of the operands that the current expression has bound so far. An expression that
	// does not take its collation from its operands overwrites it.
	inputs *derivation
	// last is the derivation of the expression that was bound last.
	last *derivation
}

// combine returns the derivation of an expression with two operands. Collations that order by bytes do not conflict
// with each other.
func (c *collationBinder) combine(a, b *derivation) *derivation {
	switch {
	case a == nil || b == nil:
		return cmp.Or(a, b)
	case a.explicit != b.explicit:
		if a.explicit {
			return a
		}
		return b
	case a.conflict != nil || a.collation == b.collation && b.conflict == nil:
		return a
	case b.conflict != nil:
		return b
	case a.collation.In(c.config.Catalog).Tag == "" && b.collation.In(c.config.Catalog).Tag == "":
		return a
	}
	return &derivation{collation: a.collation, explicit: a.explicit, conflict: &b.collation}
}

// finish completes the derivation of the bound expression x, and adds it to outer, the inputs of its parent.
func (c *collationBinder) finish(x expr.Expr, outer *derivation) error {
	own := c.inputs
	if own != nil && own.explicit && own.conflict != nil {
		return c.mismatch(own)
	}
	if own != nil && !isCollatable(x.Type()) {
		own = nil
	}
	c.inputs, c.last = c.combine(outer, own), own
	return nil
}

// mismatch returns the error for a derivation with a conflict.
func (c *collationBinder) mismatch(d *derivation) error {
	a, b := d.collation.name(c.config.Catalog), d.conflict.name(c.config.Catalog)
	if d.explicit {
		return pgerror.New(collationMismatch, "collation mismatch between explicit collations %q and %q", a, b)
	}
	return pgerror.New(collationMismatch, "collation mismatch between implicit collations %q and %q", a, b).
		WithHint("You can choose the collation by applying the COLLATE clause to one or both expressions.")
}

// locale returns the locale in which the operands are compared under d. It is empty if they are compared by their bytes,
// as are all types other than strings. Without a COLLATE clause, that includes the type name.
func (c *collationBinder) locale(d *derivation, operands ...expr.Expr) (string, error) {
	if d == nil && c.config.Catalog.Database == 0 {
		return "", nil
	}
	if slices.ContainsFunc(operands, func(x expr.Expr) bool {
		t := x.Type()
		return !t.IsString() && t != datum.Unknown || t.Is(datum.Name) && d == nil
	}) {
		return "", nil
	}
	switch {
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

// sortKeys replaces operands that are compared under d with their sort keys, if they are not compared by their bytes.
func (c *collationBinder) sortKeys(d *derivation, operands []expr.Expr) (replaced bool, err error) {
	locale, err := c.locale(d, operands...)
	if locale == "" {
		return false, err
	}
	has := func(t datum.Type) bool {
		return slices.ContainsFunc(operands, func(x expr.Expr) bool { return x.Type().Is(t) })
	}
	padded := has(datum.Char) && !has(datum.Text) // trailing spaces are then ignored in all operands
	for i, x := range operands {
		if padded {
			x, err = expr.Coerce(x, datum.Char, expr.Implicit)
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

// sortKey returns the expression that orders x under d, which may be x itself.
func (c *collationBinder) sortKey(d *derivation, x expr.Expr) (expr.Expr, error) {
	if d != nil && d.conflict != nil && x.Type().IsString() {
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
	stored := b.names.stored != nil && !b.names.stored.recording // earlier versions accepted any type
	if err := CheckCollatable(x.Type()); err != nil && !stored {
		return nil, At(err, e)
	}
	ref, err := b.names.Collation(e.Name)
	if err != nil {
		return nil, err
	}
	snap, own := b.config.Catalog, b.collations.inputs
	b.collations.inputs = &derivation{collation: ref, explicit: true}
	// Keep the clause in an expression that is printed as a definition, unless every collation in it orders by bytes.
	matters := own != nil || b.bindings != nil || ref.In(snap).Tag != "" || snap.DefaultCollation().Tag != ""
	if !matters || p.NoSubqueries == nil && b.bindings == nil || snap.Cluster.Version < 9 {
		return x, nil
	}
	if x, err = expr.ResolveUnknown(x); err == nil {
		x, err = expr.NewCollateClause(x, ref.name(snap), uint32(ref.OID))
	}
	return x, At(err, e)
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
		if _, err := c.sortKeys(c.combine(derivationAt(ofLeft, i), derivationAt(ofRight, i)), pair); err != nil {
			return err
		}
		left[i], right[i] = pair[0], pair[1]
	}
	return nil
}

func derivationAt(list []*derivation, i int) *derivation {
	if i < len(list) {
		return list[i]
	}
	return nil
}

// minMax binds GREATEST and LEAST.
func (b *ExprBinder) minMax(e *ast.MinMax, args []expr.Expr) (expr.Expr, error) {
	x, err := expr.NewMinMax(b.ctx, !e.Least, slices.Clone(args)...)
	if err != nil {
		return nil, err
	}
	if replaced, err := b.collations.sortKeys(b.collations.inputs, args); err != nil || !replaced {
		return x, err
	}
	key, err := expr.NewMinMax(b.ctx, !e.Least, args...)
	if err != nil {
		return nil, err
	}
	return expr.SortKeyValue(key, x.Type())
}

// collateAggregate makes min and max compare sort keys if necessary, by changing args. It returns the function that
// converts the value of the aggregate back to a string, which does nothing in all other cases.
func (c *collationBinder) collateAggregate(e *ast.Call, args []expr.Expr) (func(expr.Expr) (expr.Expr, error), error) {
	if e.Name != "min" && e.Name != "max" || len(args) != 1 {
		return sameExpr, nil
	}
	t := args[0].Type()
	if replaced, err := c.sortKeys(c.inputs, args); err != nil || !replaced {
		return sameExpr, At(err, e)
	}
	return keyToValue(t), nil
}

func sameExpr(x expr.Expr) (expr.Expr, error) { return x, nil }

// keyToValue returns a function that converts an aggregate of the sort keys of type t back to a string.
func keyToValue(t datum.Type) func(expr.Expr) (expr.Expr, error) {
	if !t.Is(datum.Char) {
		t = datum.Text
	}
	return func(key expr.Expr) (expr.Expr, error) {
		if !key.Type().Is(datum.Text) {
			return nil, pgerror.NotSupported("this ordered-set aggregate with a collation other than \"C\"")
		}
		return expr.SortKeyValue(key, t)
	}
}
