package tables

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// addExclusion adds an exclusion constraint.
func (d *Builder) addExclusion(con *ast.Constraint) error {
	t, s := d.Table, con.Exclusion
	x := catalog.Index{Name: con.Name, Method: cmp.Or(s.Method, "btree"), Constraint: true, Deferrable: con.Deferrable, Deferred: con.Deferred}
	switch x.Method {
	case "btree", "gist":
	case "hash", "spgist":
		if len(s.Keys) > 1 {
			return pgerror.New(pgerror.FeatureNotSupported, "access method %q does not support multicolumn indexes", x.Method)
		}
	case "gin", "brin":
		return pgerror.New(pgerror.FeatureNotSupported, "access method %q does not support exclusion constraints", x.Method)
	default:
		return pgerror.New(pgerror.UndefinedObject, "access method %q does not exist", x.Method)
	}
	names, err := d.bindIndexParts(&x, s)
	if err != nil {
		return err
	}
	if err := checkExclusion(&x); err != nil {
		return err
	}
	switch {
	case x.Name == "":
		x.Name = d.chooseIndexName(d.indexNameParts(names, x.Include), "excl")
	case HasConstraint(t, x.Name):
		return pgerror.New(pgerror.DuplicateObject, "constraint %q for relation %q already exists", x.Name, t.Name)
	case d.relationExists(x.Name):
		return pgerror.New(pgerror.DuplicateTable, "relation %q already exists", x.Name)
	}
	if err := d.addIndex(x); err != nil || t.ID == 0 { // CREATE TABLE chooses the storage once it has all columns
		return err
	}
	return d.chooseIndexStorage(&t.Indexes[len(t.Indexes)-1])
}

// checkExclusion checks the operators and expressions of x, if it backs an exclusion constraint. Partitions evaluate them in
// the search for conflicting rows.
func checkExclusion(x *catalog.Index) error {
	if !x.IsExclusion() {
		return nil
	}
	for _, stored := range x.Expressions() {
		e, err := expr.Decode(stored.Expr)
		if err != nil {
			return err
		}
		if expr.HasRoutine(e) || cannotBeStored(e) {
			return pgerror.NotSupported("the expression %s in an exclusion constraint", stored.Text).
				WithDetail("It calls a user-defined function, depends on a setting or has a pseudo-type.").
				WithHint("Store the value in a generated column, and use that column in the constraint.")
		}
	}
	for i := range x.Keys {
		if err := checkExclusionKey(x.Method, &x.Keys[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkExclusionKey accepts the commutative operators that PostgreSQL and btree_gist have in their operator classes.
func checkExclusionKey(method string, k *catalog.IndexKey) error {
	t, spatial := k.Type, method == "gist" || method == "spgist"
	if spatial && (t.IsArray() || t.Is(datum.JSONB) || t.IsComposite() || t.IsCIText()) {
		return noDefaultClassError(t, method)
	}
	if !spatial || !t.Is(datum.Point) {
		if err := checkIndexKeyType(t); err != nil {
			return err
		}
	}
	fn, err := expr.ResolveOperator(k.Excludes, t, t)
	if err != nil {
		return err
	}
	name := k.Excludes + "(" + typeInSignature(fn.Args[0]) + "," + typeInSignature(fn.Args[1]) + ")"
	isRange, isNetwork := t.Kind() == datum.KindRange, t.Is(datum.Inet) || t.Is(datum.CIDR)
	var member bool
	switch k.Excludes {
	case "=":
		member = true
	case "<>":
		member = spatial && !isRange && !t.Is(datum.Point)
	case "&&":
		member = spatial && (isRange || isNetwork)
	case "-|-", "~=":
		member = spatial
	default:
		return pgerror.New(pgerror.WrongObjectType, "operator %s is not commutative", name).
			WithDetail("Only commutative operators can be used in exclusion constraints.")
	}
	if !member {
		return pgerror.New(pgerror.WrongObjectType, "operator %s is not a member of an operator family of access method %q", name, method).
			WithDetail("The exclusion operator must be related to the index operator class for the constraint.")
	}
	return nil
}

func typeInSignature(t datum.Type) string { return cmp.Or(catalog.PseudoTypeName(t), t.String()) }
