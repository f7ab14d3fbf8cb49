package bind

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// A composite value has a named composite type, whose fields are in the catalog, or type record. During binding, the
// type modifier of record is an index into rowTypeRegistry, which holds the field names and types. Fields can therefore
// be selected from a composite value of any origin.

// rowTypeRegistry holds the row types that occur in a statement.
type rowTypeRegistry struct {
	names *Resolver
	list  []*datum.RowType
	known map[string]int // index into list, keyed by field names and types
	// constructors holds the rows whose Convert callback is set.
	constructors []*expr.RowExpr
}

// register returns the record type whose modifier identifies the given fields.
func (r *rowTypeRegistry) register(names []string, fields []expr.Expr) datum.Type {
	t := &datum.RowType{Names: names, Types: resolve.TypesOf(fields)}
	var key []byte
	for i, name := range names {
		key = append(binary.AppendUvarint(key, uint64(len(name))), name...)
		key = binary.AppendVarint(binary.AppendUvarint(key, uint64(t.Types[i].OID)), int64(t.Types[i].Mod))
	}
	n, ok := r.known[string(key)]
	if !ok {
		if r.known == nil {
			r.known = map[string]int{}
		}
		n = len(r.list)
		r.list, r.known[string(key)] = append(r.list, t), n
	}
	return datum.Record.WithMod(int32(n))
}

// release detaches the statement's row constructors from the binder, which a cached plan must not retain.
func (r *rowTypeRegistry) release() {
	for _, row := range r.constructors {
		row.Convert = nil
	}
	r.constructors = nil
}

// Fields returns the fields of a composite or record type, or nil if they are unknown.
func (r *rowTypeRegistry) Fields(t datum.Type) *datum.RowType {
	if c := r.names.Config.Catalog.Composite(t); c != nil {
		r.names.DependOnType(t)
		return &c.RowType
	}
	if !t.Is(datum.Record) || t.Mod < 0 || int(t.Mod) >= len(r.list) {
		return nil
	}
	return r.list[t.Mod]
}

// preserveRowType returns the result type of an aggregate or window function. If the function returns one of its
// composite arguments, or an array of them, the result keeps the argument's type modifier so that its fields stay
// known.
func preserveRowType(result datum.Type, args []expr.Expr) datum.Type {
	isRows := func(t datum.Type) bool { return t.Is(datum.Record) || t.Is(datum.RecordArray) }
	if !isRows(result) || len(args) == 0 || !isRows(args[0].Type()) {
		return result
	}
	mod := args[0].Type().Mod
	if slices.ContainsFunc(args, func(x expr.Expr) bool { return isRows(x.Type()) && x.Type().Mod != mod }) {
		return result
	}
	return result.WithMod(mod)
}

// newRow builds a composite value with the given field names.
func (b *ExprBinder) newRow(names []string, fields []expr.Expr, n ast.Node) (expr.Expr, error) {
	untyped := slices.Clone(fields)
	for i := range fields {
		var err error
		if fields[i], err = expr.ResolveUnknown(fields[i]); err != nil {
			return nil, resolve.At(err, n)
		}
	}
	x, err := expr.NewRow(names, fields, b.RowTypes.register(names, fields))
	if row, ok := x.(*expr.RowExpr); ok {
		row.Convert = func(to datum.Type, ctx expr.CoercionContext) (expr.Expr, error) {
			return b.convertRow(untyped, fields, to, ctx)
		}
		b.RowTypes.constructors = append(b.RowTypes.constructors, row)
		var domains checked.Row
		for i, field := range fields {
			domains.Set(i, b.Columns.Domains.Of(field))
		}
		b.Columns.NoteDomain(row, domains.Record())
	}
	return x, resolve.At(err, n)
}

// row binds ROW(...). As in PostgreSQL, the fields are named f1, f2 and so on.
func (b *ExprBinder) row(e *ast.Row, p *ClauseContext) (expr.Expr, error) {
	var fields []expr.Expr
	var collations []*derivation
	if err := b.eachField(e.Args, p, func(x expr.Expr, _ ast.Expr, d *derivation) {
		fields, collations = append(fields, x), append(collations, d)
	}); err != nil {
		return nil, err
	}
	b.collations.inputs = rowCollation(collations)
	if len(fields) > MaxResultColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "ROW expressions can have at most %d entries", MaxResultColumns).At(e.Position())
	}
	names := make([]string, len(fields))
	for i := range names {
		names[i] = "f" + strconv.Itoa(i+1)
	}
	return b.newRow(names, fields, e)
}

// FieldList binds an expression list, expanding t.* and (x).* into their fields. The second result holds the syntax
// node that each value came from.
func (b *ExprBinder) FieldList(list []ast.Expr, p *ClauseContext) (values []expr.Expr, at []ast.Expr, err error) {
	err = b.eachField(list, p, func(x expr.Expr, e ast.Expr, _ *derivation) { values, at = append(values, x), append(at, e) })
	return values, at, err
}

// eachField is like FieldList, but passes each value to a callback, together with its collation.
func (b *ExprBinder) eachField(list []ast.Expr, p *ClauseContext, add func(expr.Expr, ast.Expr, *derivation)) error {
	for _, e := range list {
		items, expanded, err := b.ExpandStar(e, p)
		if err != nil {
			return err
		}
		if !expanded {
			x, err := b.Expr(e, p)
			if err != nil {
				return err
			}
			add(x, e, b.collations.last)
		}
		for i := range items {
			add(items[i].X, e, items[i].collation)
		}
	}
	return nil
}

// IsStar reports whether e is *, t.* or (x).*.
func IsStar(e ast.Expr) bool {
	ref, _ := e.(*ast.ColumnRef)
	field, _ := e.(*ast.Field)
	return ref != nil && ref.Star || field != nil && field.Name == ""
}

// ExpandStar expands *, t.* or (x).* into its columns. expanded is false if e is any other expression.
func (b *ExprBinder) ExpandStar(e ast.Expr, p *ClauseContext) (items []OutputColumn, expanded bool, err error) {
	if items, expanded, err = b.starColumns(e, p); expanded && err == nil {
		b.Names.Bindings().noteStar(e, items)
	}
	return items, expanded, err
}

func (b *ExprBinder) starColumns(e ast.Expr, p *ClauseContext) (items []OutputColumn, expanded bool, err error) {
	switch e := e.(type) {
	case *ast.ColumnRef:
		if e.Star {
			if items, expanded, err = b.variableFields(e, p.Scope); expanded {
				return items, true, err
			}
			items, err = b.Columns.star(e, p.Scope)
			return items, true, err
		}
	case *ast.Field:
		if e.Name != "" {
			break
		}
		if ref, ok := e.X.(*ast.ColumnRef); ok && !ref.Star && b.Columns.relationNamed(ref, p) != nil {
			items, err = b.Columns.star(&ast.ColumnRef{Pos: ref.Pos, Parts: ref.Parts, Star: true}, p.Scope)
			return items, true, err
		}
		x, err := b.Expr(e.X, p)
		if err != nil {
			return nil, true, err
		}
		row := b.RowTypes.Fields(x.Type())
		if row == nil {
			return nil, true, notCompositeError(x.Type()).At(e.Position())
		}
		collations := b.collations.fieldCollations(b.collations.last, x.Type())
		for i, name := range row.Names {
			b.Budget.CountMemory(resolve.ColumnBytes + expr.Size(x)*resolve.NodeBytes)
			if err := b.Budget.CountNode(); err != nil {
				return nil, true, err
			}
			b.Names.NoteField(resolve.NamedField{Of: x.Type(), Name: name})
			field, err := expr.NewField(x, i, name, row.Types[i])
			if err != nil {
				return nil, true, resolve.At(err, e)
			}
			known := b.Names.FieldDomain(x.Type(), b.Columns.Domains.Of(x), i, name)
			b.Columns.NoteDomain(field, known)
			items = append(items, OutputColumn{X: field, Name: name, at: e, Known: known, collation: DerivationAt(collations, i).AsColumn()})
		}
		return items, true, nil
	}
	return nil, false, nil
}

func notCompositeError(t datum.Type) *pgerror.Error {
	if t.Is(datum.Record) {
		return pgerror.New(pgerror.FeatureNotSupported, "record type has not been registered")
	}
	return pgerror.New(pgerror.WrongObjectType, "type %s is not composite", t.WithMod(-1))
}

// field binds (x).name.
func (b *ExprBinder) field(e *ast.Field, p *ClauseContext) (expr.Expr, error) {
	if ref, ok := e.X.(*ast.ColumnRef); ok && !ref.Star && b.Columns.relationNamed(ref, p) != nil {
		return b.equivalent(e, &ast.ColumnRef{Pos: ref.Pos, Parts: append(slices.Clone(ref.Parts), e.Name)}, p)
	}
	x, err := b.Expr(e.X, p)
	if err != nil {
		return nil, err
	}
	if name := b.Names.currentFieldName(x.Type(), e.Name); name != e.Name {
		b.Names.Bindings().noteField(e, name)
		e = new(*e)
		e.Name = name
	}
	row := b.RowTypes.Fields(x.Type())
	switch {
	case e.Name == "":
		return nil, pgerror.New(pgerror.FeatureNotSupported, "row expansion via \"*\" is not supported here").At(e.Position())
	case x.Type().IsComposite() && (row == nil || !slices.Contains(row.Names, e.Name)):
		if call := b.fieldCall(e, x.Type()); call != nil {
			return b.equivalent(e, call, p)
		}
		return nil, pgerror.New(pgerror.UndefinedColumn, "column \"%s\" not found in data type %s", e.Name, x.Type()).At(e.X.Position())
	case x.Type().Kind() != datum.KindRecord:
		return nil, pgerror.New(pgerror.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type", e.Name, x.Type().WithMod(-1)).At(e.X.Position())
	case row == nil || !slices.Contains(row.Names, e.Name):
		return nil, pgerror.New(pgerror.UndefinedColumn, "could not identify column \"%s\" in record data type", e.Name).At(e.X.Position())
	}
	i := slices.Index(row.Names, e.Name)
	b.collations.inputs = b.fieldCollation(x.Type(), b.collations.last, e.Name)
	known := b.Names.FieldDomain(x.Type(), b.Columns.Domains.Of(x), i, e.Name)
	x, err = expr.NewField(x, i, e.Name, row.Types[i])
	b.Columns.NoteDomain(x, known)
	return x, resolve.At(err, e)
}

// attributeCall returns f(t) for the name t.f, if looking up that column has failed with err and there is a user-defined
// function f. It returns nil otherwise.
func (b *ExprBinder) attributeCall(e *ast.ColumnRef, s *Scope, err error) *ast.Call {
	if !isUndefinedColumn(err) || len(e.Parts) < 2 {
		return nil
	}
	last := len(e.Parts) - 1
	row := &ast.ColumnRef{Pos: e.Pos, Parts: e.Parts[:last], Star: true}
	r, _, _ := b.Columns.findRelation(s, row.Parts, row)
	if r == nil {
		return nil
	}
	return b.callWithRow(&ast.Call{Pos: e.Pos, Name: e.Parts[last], Args: []ast.Expr{row}}, r.namedType())
}

// fieldCall is like attributeCall, for (x).f where x has the composite type t. The call binds x again, so x must be a name or a
// parameter. Otherwise the work would double with each level of nesting.
func (b *ExprBinder) fieldCall(e *ast.Field, t datum.Type) *ast.Call {
	switch e.X.(type) {
	case *ast.Param, *ast.ColumnRef:
		return b.callWithRow(&ast.Call{Pos: e.Pos, Name: e.Name, Args: []ast.Expr{e.X}}, t)
	}
	return nil
}

// callWithRow returns call if a user-defined function of its name accepts one row of the given type, and nil otherwise.
func (b *ExprBinder) callWithRow(call *ast.Call, row datum.Type) *ast.Call {
	takesRow := func(m routineMatch) bool {
		t := m.declaredTypes()[0]
		return !m.isAggregate() && (t.Is(datum.Record) || t == row)
	}
	if !slices.ContainsFunc(b.Names.routineMatches(call, false), takesRow) {
		return nil
	}
	return call
}

func isUndefinedColumn(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.UndefinedColumn
}

// wholeRow binds a relation name as a whole-row reference. It returns nil if there is no such relation.
func (b *ExprBinder) wholeRow(ref *ast.ColumnRef, s *Scope) (expr.Expr, error) {
	r, in, err := b.Columns.findRelation(s, ref.Parts, ref)
	if err != nil {
		return nil, nil
	}
	if r.WholeRow != nil {
		return b.Columns.reference(*r.WholeRow, ref), nil
	}
	if r.scalar {
		b.Names.Bindings().noteColumn(ref, r.Columns[0].origin)
		return b.Columns.correlate(b.Columns.reference(r.Columns[0], ref), in, s)
	}
	columns := r.Columns
	if r.currentColumns != nil {
		columns = r.currentColumns
	}
	if err := b.Budget.ReserveMemory(len(columns) * resolve.ColumnBytes); err != nil {
		return nil, err
	}
	var names []string
	var fields []expr.Expr
	var collations []*derivation
	for _, c := range columns {
		if !c.hidden && c.drift != droppedSince {
			c.field = nil // the whole row follows the changes of its type
			names, fields, collations = append(names, c.Name), append(fields, b.Columns.reference(c, ref)), append(collations, c.Collation)
		}
	}
	defer b.Names.Bindings().noteWholeRow(ref, r) // last, because ref is also noted for each column that it reads
	b.collations.inputs = rowCollation(collations)
	x, err := b.relationRow(r, names, fields, ref)
	if err != nil {
		return nil, err
	}
	if len(in.Relations) > 1 {
		known := b.Columns.Domains.Of(x)
		missing, err := b.Columns.isNullExtended(r, fields, ref)
		if err != nil {
			return nil, resolve.At(err, ref)
		}
		if x, err = expr.NewCase(nil, []expr.When{{Cond: missing, Then: expr.NewConst(datum.Null, x.Type())}}, x); err != nil {
			return nil, resolve.At(err, ref)
		}
		b.Columns.NoteDomain(x, known)
	}
	return b.Columns.correlate(x, in, s)
}
