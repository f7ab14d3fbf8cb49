package tables

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// maxDividingKeys is the maximum number of columns in PARTITION BY.
const maxDividingKeys = 32

// divide applies the PARTITION BY clause of a new table, which may be nil.
func (d *Builder) divide(by *ast.PartitionBy) error {
	if by == nil {
		return nil
	}
	division := &catalog.Division{Strategy: catalog.DivisionStrategy(strings.ToUpper(by.Strategy))}
	switch {
	case !slices.Contains([]catalog.DivisionStrategy{catalog.ByRange, catalog.ByList, catalog.ByHash}, division.Strategy):
		return pgerror.New(pgerror.InvalidParameterValue, "unrecognized partitioning strategy %q", by.Strategy)
	case division.Strategy == catalog.ByList && len(by.Keys) > 1:
		return pgerror.New(pgerror.InvalidObjectDefinition, "cannot use \"list\" partition strategy with more than one column")
	case len(by.Keys) > maxDividingKeys:
		return pgerror.New(pgerror.TooManyColumns, "cannot partition using more than %d columns", maxDividingKeys)
	}
	for i := range by.Keys {
		k, err := d.dividingKey(&by.Keys[i], division.Strategy)
		if err != nil {
			return err
		}
		division.Keys = append(division.Keys, k)
	}
	d.Table.Division = division
	return nil
}

func (d *Builder) dividingKey(written *ast.IndexKey, strategy catalog.DivisionStrategy) (k catalog.IndexKey, err error) {
	if bind.IsSystemColumn(written.Column) {
		return k, pgerror.New(pgerror.InvalidObjectDefinition, "cannot use system column %q in partition key", written.Column).At(written.Position())
	}
	if written.Column != "" && d.FindColumn(written.Column) < 0 {
		return k, pgerror.New(pgerror.UndefinedColumn, "column %q named in partition key does not exist", written.Column).At(written.Position())
	}
	bound, err := (&Alterer{Builder: *d}).indexKey(written)
	if e := pgerror.As(err); e != nil {
		e.Message = strings.Replace(e.Message, "index expression", "partition key expression", 1)
	}
	if err != nil {
		return k, err
	}
	k = catalog.IndexKey{Column: bound.Column, Value: bound.Value, Type: bound.Type}
	unsupported := func(what, hint string) error {
		return pgerror.NotSupported("%s in a partition key", what).WithHint("%s", hint).At(written.Position())
	}
	columns := keyReads(k)
	database := d.Binder.Config.Catalog.Definitions.Get(d.Binder.Config.Catalog.DatabaseOID())
	isCollated := bound.Collation != "" && !isCodePointOrder(bound.Collation) || bound.UserCollation != 0
	for _, i := range columns {
		c := &d.Table.Columns[i]
		if c.Generated != nil {
			return k, pgerror.New(pgerror.InvalidObjectDefinition, "cannot use generated column in partition key").
				WithDetail("Column %q is a generated column.", c.Name).At(written.Position())
		}
		hasLocale := c.Collation == "" && c.Type.Kind() == datum.KindText && database != nil && database.Collation != nil && database.Collation.Tag != ""
		isCollated = isCollated || c.UserCollation != 0 || strategy == catalog.ByRange && (c.Collation != "" && !isCodePointOrder(c.Collation) || hasLocale)
	}
	switch {
	case len(columns) == 0:
		return k, pgerror.New(pgerror.InvalidObjectDefinition, "cannot use constant expression as partition key")
	case written.Operators != "":
		return k, unsupported("an operator class", "Omit the operator class.")
	case isCollated:
		return k, unsupported("a collation other than \"C\"", "Declare the column with COLLATE \"C\".")
	case k.Value != nil && depend.UsedByExprs(d.Binder, k.Value.Expr) != nil:
		return k, unsupported("an expression with a user-defined function or type", "Store the value in a column, and partition by that column.")
	case strategy == catalog.ByHash:
		_, err := textfn.PartitionHash(nil, []datum.Datum{datum.Null}, func(int) datum.Type { return k.Type })
		return k, err
	case !k.Type.IsComparable():
		return k, checkIndexKeyType(k.Type)
	case k.Type.IsArray() || k.Type.IsComposite() || k.Type.IsOIDAlias():
		return k, unsupported("type "+k.Type.String(), "Partition by an expression of another type.")
	}
	return k, nil
}

func isCodePointOrder(collation string) bool { return collation == "C" || collation == "POSIX" }

// keyReads returns the columns that a part of a dividing key reads.
func keyReads(k catalog.IndexKey) []int {
	if k.Value != nil {
		return expr.StoredColumns(k.Value.Expr)
	}
	return []int{k.Column}
}

// checkNotInDividingKey fails if the dividing key reads a column. verb says what the statement does to the column.
func (a *Alterer) checkNotInDividingKey(column int, verb string) error {
	if d := a.Table.Division; d != nil && slices.ContainsFunc(d.Keys, func(k catalog.IndexKey) bool { return slices.Contains(keyReads(k), column) }) {
		return pgerror.New(pgerror.InvalidTableDefinition, "cannot %s column %q because it is part of the partition key of relation %q",
			verb, a.Table.Columns[column].Name, a.Table.Name)
	}
	return nil
}

// checkDivided rejects the parts that a divided table cannot have. It accepts any other table.
func checkDivided(t *catalog.Table) error {
	switch {
	case t.Division == nil:
		return nil
	case t.HasExclusion():
		return pgerror.New(pgerror.FeatureNotSupported, "exclusion constraints are not supported on partitioned tables")
	case slices.ContainsFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.NoInherit }):
		return pgerror.New(pgerror.InvalidTableDefinition, "cannot add NO INHERIT constraint to partitioned table %q", t.Name)
	case slices.ContainsFunc(t.DeclaredForeignKeys(), func(k catalog.ForeignKey) bool { return k.NotValid }):
		return pgerror.New(pgerror.WrongObjectType, "cannot add NOT VALID foreign key on partitioned table %q", t.Name).
			WithDetail("This feature is not yet supported on partitioned tables.")
	}
	for _, x := range subtable.Indexes(t) {
		for _, k := range t.Division.Keys {
			kind := "UNIQUE"
			if x.Primary {
				kind = "PRIMARY KEY"
			}
			switch {
			case !x.Unique:
			case k.Value != nil:
				return pgerror.New(pgerror.FeatureNotSupported, "unsupported %s constraint with partition key definition", kind).
					WithDetail("%s constraints cannot be used when partition keys include expressions.", kind)
			case !slices.ContainsFunc(x.Keys, func(o catalog.IndexKey) bool { return o.Column == k.Column }):
				return pgerror.New(pgerror.FeatureNotSupported, "unique constraint on partitioned table must include all partitioning columns").
					WithDetail("%s constraint on table %q lacks column %q which is part of the partition key.", kind, t.Name, t.Columns[k.Column].Name)
			}
		}
	}
	return nil
}

// newBound binds the bound of the subtable called name, and checks it against those of the other subtables of parent.
func newBound(b *core.Binder, parent *catalog.Table, name string, written *ast.PartitionBound) (bound *catalog.Bound, err error) {
	invalid := func(format string, args ...any) *pgerror.Error {
		return pgerror.New(pgerror.InvalidTableDefinition, format, args...)
	}
	strategy, keys := strings.ToLower(string(parent.Division.Strategy)), parent.Division.Keys
	bound = &catalog.Bound{Default: written.Strategy == "", Modulus: written.Modulus, Remainder: written.Remainder}
	switch {
	case bound.Default && strategy == "hash":
		return nil, invalid("a hash-partitioned table may not have a default partition")
	case bound.Default:
	case written.Strategy != strategy:
		return nil, invalid("invalid bound specification for a %s partition", strategy).At(written.Position())
	case strategy == "hash" && bound.Modulus == 0:
		return nil, invalid("modulus for hash partition must be an integer value greater than zero")
	case strategy == "hash" && bound.Remainder >= bound.Modulus:
		return nil, invalid("remainder for hash partition must be less than modulus")
	case strategy == "range" && len(written.From) != len(keys):
		return nil, invalid("FROM must specify exactly one value per partitioning column")
	case strategy == "range" && len(written.To) != len(keys):
		return nil, invalid("TO must specify exactly one value per partitioning column")
	}
	for _, e := range written.In {
		v, _, err := boundValue(b, parent, keys[0], e)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(bound.In, func(o catalog.BoundValue) bool { return bytes.Equal(o.Const, v.Const) }) {
			bound.In = append(bound.In, v)
		}
	}
	if bound.From, err = endOfRange(b, parent, written.From); err != nil {
		return nil, err
	}
	if bound.To, err = endOfRange(b, parent, written.To); err != nil {
		return nil, err
	}
	return bound, resolve.At(checkNewBound(b, parent, name, bound), written)
}

func endOfRange(b *core.Binder, parent *catalog.Table, written []ast.Expr) (end []catalog.BoundValue, _ error) {
	for i, e := range written {
		var v catalog.BoundValue
		if ref, ok := e.(*ast.ColumnRef); ok && len(ref.Parts) == 1 {
			v.Infinity = map[string]int{"minvalue": -1, "maxvalue": 1}[ref.Parts[0]]
		}
		if i > 0 && end[i-1].Infinity != 0 && end[i-1].Infinity != v.Infinity {
			word := map[int]string{-1: "MINVALUE", 1: "MAXVALUE"}[end[i-1].Infinity]
			return nil, pgerror.New(pgerror.DatatypeMismatch, "every bound following %s must also be %s", word, word).At(e.Position())
		}
		if v.Infinity == 0 {
			var isNull bool
			var err error
			if v, isNull, err = boundValue(b, parent, parent.Division.Keys[i], e); err != nil {
				return nil, err
			}
			if isNull {
				return nil, pgerror.New(pgerror.InvalidObjectDefinition, "cannot specify NULL in range bound")
			}
		}
		end = append(end, v)
	}
	return end, nil
}

// boundValue evaluates one value of a bound.
func boundValue(b *core.Binder, parent *catalog.Table, key catalog.IndexKey, e ast.Expr) (_ catalog.BoundValue, isNull bool, _ error) {
	x, err := b.Exprs.Expr(e, &bind.ClauseContext{Name: "partition bound",
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in partition bound"),
		NoColumns:    pgerror.New(pgerror.FeatureNotSupported, "cannot use column reference in partition bound expression"),
		NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a partition bound")})
	switch {
	case err != nil:
		return catalog.BoundValue{}, false, err
	case expr.HasRoutine(x):
		return catalog.BoundValue{}, false, pgerror.NotSupported("a user-defined function in a partition bound").
			WithHint("Compute the value first, for example with EXECUTE and format.").At(e.Position())
	case !expr.CanCoerce(x.Type(), key.Type, expr.Assignment):
		name := ""
		if key.Value != nil {
			name = key.Value.Text
		} else {
			name = parent.Columns[key.Column].Name
		}
		return catalog.BoundValue{}, false, pgerror.New(pgerror.DatatypeMismatch, "specified value cannot be cast to type %s for column %q",
			key.Type.WithMod(-1), name).At(e.Position())
	}
	var v datum.Datum
	if x, err = expr.Coerce(x, key.Type, expr.Assignment); err == nil {
		v, err = x.Eval(b.Env())
	}
	if err != nil {
		return catalog.BoundValue{}, false, resolve.At(err, e)
	}
	encoded, err := bind.EncodeStoredExpr(expr.NewConst(v, key.Type))
	return catalog.BoundValue{Const: encoded}, v.IsNull(), err
}

func checkNewBound(b *core.Binder, parent *catalog.Table, name string, encoded *catalog.Bound) error {
	bound, err := subtable.DecodeBound(encoded)
	if err != nil {
		return err
	}
	if bound.IsEmpty() {
		return pgerror.New(pgerror.InvalidObjectDefinition, "empty range bound specified for partition %q", name)
	}
	var overlap error
	for _, t := range b.Config.Catalog.Subtables(parent) {
		other, err := subtable.DecodeBound(t.Subtable.Bound)
		switch {
		case err != nil:
			return err
		case bound.Modulus > 0 && max(bound.Modulus, other.Modulus)%min(bound.Modulus, other.Modulus) != 0:
			return pgerror.New(pgerror.InvalidObjectDefinition, "every hash partition modulus must be a factor of the next larger modulus").
				WithDetail("Partition %q has modulus %d.", t.Name, other.Modulus)
		case overlap != nil || !bound.Overlaps(other):
		case bound.Default:
			overlap = pgerror.New(pgerror.InvalidObjectDefinition, "partition %q conflicts with existing default partition %q", name, t.Name)
		default:
			overlap = pgerror.New(pgerror.InvalidObjectDefinition, "partition %q would overlap partition %q", name, t.Name)
		}
	}
	return overlap
}

// setBoundCheck gives t the constraint that enforces its bounds, or removes it. snap must show the tables above t and their
// subtables as the statement leaves them.
func setBoundCheck(snap *catalog.Snapshot, t *catalog.Table) (err error) {
	t.Checks = slices.DeleteFunc(slices.Clone(t.Checks), func(c catalog.CheckConstraint) bool { return c.IsBound() })
	var cond expr.Expr = expr.NewBool(false)
	if t.Division == nil {
		if cond, err = subtable.Condition(snap, t); cond == nil || err != nil {
			return err
		}
	}
	encoded, err := bind.EncodeStoredExpr(cond)
	t.Checks = append(t.Checks, catalog.CheckConstraint{Expr: encoded})
	return err
}

// keepBoundCheckLast restores the order of the check constraints after new ones were appended.
func keepBoundCheckLast(t *catalog.Table) {
	if i := slices.IndexFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.IsBound() }); i >= 0 {
		t.Checks = slices.Concat(t.Checks[:i], t.Checks[i+1:], t.Checks[i:i+1])
	}
}

// cloneDivision copies the dividing key and the bound of t, so that their expressions can be changed.
func cloneDivision(t *catalog.Table) {
	if t.Division != nil {
		t.Division = &catalog.Division{Strategy: t.Division.Strategy, Keys: slices.Clone(t.Division.Keys)}
		for i, k := range t.Division.Keys {
			if k.Value != nil {
				t.Division.Keys[i].Value = new(*k.Value)
			}
		}
	}
	if t.HasBound() {
		bound := *t.Subtable.Bound
		bound.In, bound.From, bound.To = slices.Clone(bound.In), slices.Clone(bound.From), slices.Clone(bound.To)
		t.Subtable = &catalog.Subtable{Parent: t.Subtable.Parent, Bound: &bound, Indexes: t.Subtable.Indexes}
	}
}

// RewriteDivision passes each expression of the dividing key and the bound of t to change, with a text that is not kept.
func RewriteDivision(t *catalog.Table, change func(text *string, encoded *[]byte) error) error {
	cloneDivision(t)
	for _, e := range t.DivisionExprs() {
		if err := change(new(string), e); err != nil {
			return err
		}
	}
	return nil
}
