package bind

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/logical"
)

// Values of rows are of type record, whose modifier numbers the names and types of their fields while a
// statement is bound: wherever such a value comes from, its fields can be selected.

// rowTypes are the types of rows that a statement has.
type rowTypes struct {
	list  []*datum.RowType
	known map[string]int // by their names and types
}

// of is type record with the number of these fields.
func (r *rowTypes) of(names []string, fields []expr.Expr) datum.Type {
	t := &datum.RowType{Names: names, Types: typesOf(fields)}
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

// fields are those of a type; nil where they are not known.
func (r *rowTypes) fields(t datum.Type) *datum.RowType {
	if !t.Is(datum.Record) || t.Mod < 0 || int(t.Mod) >= len(r.list) {
		return nil
	}
	return r.list[t.Mod]
}

// ofRows is the type of what an aggregate or window function returns. Where that is one of the rows that it is given,
// or an array of them, their fields stay known.
func ofRows(result datum.Type, args []expr.Expr) datum.Type {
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

// newRow makes a row of named fields.
func (b *Binder) newRow(names []string, fields []expr.Expr, n ast.Node) (expr.Expr, error) {
	for i := range fields {
		var err error
		if fields[i], err = expr.ResolveUnknown(fields[i]); err != nil {
			return nil, At(err, n)
		}
	}
	x, err := expr.NewRow(names, fields, b.rowTypes.of(names, fields))
	return x, At(err, n)
}

// row binds ROW(...), whose fields have PostgreSQL's names.
func (b *Binder) row(e *ast.Row, p *Clause) (expr.Expr, error) {
	fields, _, err := b.fieldList(e.Args, p)
	if err != nil {
		return nil, err
	}
	if len(fields) > maxResultColumns {
		return nil, pgerror.New(pgerror.TooManyColumns, "ROW expressions can have at most %d entries", maxResultColumns).At(e.Position())
	}
	names := make([]string, len(fields))
	for i := range names {
		names[i] = "f" + strconv.Itoa(i+1)
	}
	return b.newRow(names, fields, e)
}

// fieldList binds a list in which t.* and (x).* stand for their fields. at has who wrote each one.
func (b *Binder) fieldList(list []ast.Expr, p *Clause) (values []expr.Expr, at []ast.Expr, err error) {
	for _, e := range list {
		items, expanded, err := b.expand(e, p)
		if err != nil {
			return nil, nil, err
		}
		if !expanded {
			x, err := b.Expr(e, p)
			if err != nil {
				return nil, nil, err
			}
			values, at = append(values, x), append(at, e)
		}
		for i := range items {
			values, at = append(values, items[i].x), append(at, e)
		}
	}
	return values, at, nil
}

// isStar reports whether expand makes several columns of an expression.
func isStar(e ast.Expr) bool {
	ref, _ := e.(*ast.ColumnRef)
	field, _ := e.(*ast.Field)
	return ref != nil && ref.Star || field != nil && field.Name == ""
}

// expand binds what stands for several columns in a list: *, t.* and (x).*.
func (b *Binder) expand(e ast.Expr, p *Clause) (items []item, expanded bool, err error) {
	switch e := e.(type) {
	case *ast.ColumnRef:
		if e.Star {
			items, err = b.star(e, p.Scope)
			return items, true, err
		}
	case *ast.Field:
		if e.Name != "" {
			break
		}
		if ref, ok := e.X.(*ast.ColumnRef); ok && !ref.Star && b.relationNamed(ref, p) != nil {
			items, err = b.star(&ast.ColumnRef{Pos: ref.Pos, Parts: ref.Parts, Star: true}, p.Scope)
			return items, true, err
		}
		x, err := b.Expr(e.X, p)
		if err != nil {
			return nil, true, err
		}
		row := b.rowTypes.fields(x.Type())
		if row == nil {
			return nil, true, noFields(x.Type()).At(e.Position())
		}
		for i, name := range row.Names {
			b.grow(columnBytes + expr.Size(x)*nodeBytes)
			if err := b.step(); err != nil {
				return nil, true, err
			}
			field, err := expr.NewField(x, i, name, row.Types[i])
			if err != nil {
				return nil, true, At(err, e)
			}
			items = append(items, item{x: field, name: name, at: e})
		}
		return items, true, nil
	}
	return nil, false, nil
}

func noFields(t datum.Type) *pgerror.Error {
	if t.Is(datum.Record) {
		return pgerror.New(pgerror.FeatureNotSupported, "record type has not been registered")
	}
	return pgerror.New(pgerror.WrongObjectType, "type %s is not composite", t.WithMod(-1))
}

// field binds (x).name.
func (b *Binder) field(e *ast.Field, p *Clause) (expr.Expr, error) {
	if ref, ok := e.X.(*ast.ColumnRef); ok && !ref.Star && b.relationNamed(ref, p) != nil {
		return b.columnRef(&ast.ColumnRef{Pos: ref.Pos, Parts: append(slices.Clone(ref.Parts), e.Name)}, p)
	}
	x, err := b.Expr(e.X, p)
	if err != nil {
		return nil, err
	}
	row := b.rowTypes.fields(x.Type())
	switch {
	case e.Name == "":
		return nil, pgerror.New(pgerror.FeatureNotSupported, "row expansion via \"*\" is not supported here").At(e.Position())
	case !x.Type().Is(datum.Record):
		return nil, pgerror.New(pgerror.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type", e.Name, x.Type().WithMod(-1)).At(e.X.Position())
	case row == nil || !slices.Contains(row.Names, e.Name):
		return nil, pgerror.New(pgerror.UndefinedColumn, "could not identify column \"%s\" in record data type", e.Name).At(e.X.Position())
	}
	i := slices.Index(row.Names, e.Name)
	x, err = expr.NewField(x, i, e.Name, row.Types[i])
	return x, At(err, e)
}

// relationNamed is the relation whose row a name means; nil where it is the name of a column, or of nothing.
func (b *Binder) relationNamed(ref *ast.ColumnRef, p *Clause) *relation {
	if p.Scope == nil || len(ref.Parts) != 1 {
		return nil
	}
	if _, _, err := b.findColumn(p.Scope, ref); !noColumn(err) {
		return nil
	}
	r, _, err := b.findRelation(p.Scope, ref.Parts, ref)
	if err != nil || r.scalar {
		return nil
	}
	return r
}

func noColumn(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Code == pgerror.UndefinedColumn
}

// wholeRow binds the name of a relation where it means its row; nil where there is no such relation.
func (b *Binder) wholeRow(ref *ast.ColumnRef, s *Scope) (expr.Expr, error) {
	r, in, err := b.findRelation(s, ref.Parts, ref)
	if err != nil {
		return nil, nil
	}
	if r.scalar {
		return b.lift(b.reference(r.columns[0], ref), in, s)
	}
	if err := b.growBy(len(r.columns) * columnBytes); err != nil {
		return nil, err
	}
	var names []string
	var fields []expr.Expr
	for _, c := range r.columns {
		if !c.hidden {
			names, fields = append(names, c.name), append(fields, b.reference(c, ref))
		}
	}
	x, err := b.newRow(names, fields, ref)
	if err != nil {
		return nil, err
	}
	if len(in.relations) > 1 {
		missing, err := b.missingRow(r, fields, ref)
		if err != nil {
			return nil, At(err, ref)
		}
		if x, err = expr.NewCase(nil, []expr.When{{Cond: missing, Then: expr.NewConst(datum.Null, x.Type())}}, x); err != nil {
			return nil, At(err, ref)
		}
	}
	return b.lift(x, in, s)
}

// missingRow is whether an outer join has found no row.
func (b *Binder) missingRow(r *relation, fields []expr.Expr, n ast.Node) (expr.Expr, error) {
	switch rows := r.rows.(type) {
	case *logical.Table:
		at := slices.IndexFunc(r.columns, func(c scopeColumn) bool { return c.hidden && c.attr == 0 })
		if at >= 0 {
			system := r.columns[at]
			system.derived = true // its value is not revealed, so it needs no privilege
			return expr.NewIsNull(b.reference(system, n), false)
		}
	case *logical.Subquery: // gets a column that is never NULL
		q := rows.Query
		if r.found == nil {
			r.found = expr.NewColumn(rows.Base+len(q.Output), datum.Bool, "found")
			q.Output = append(q.Output, logical.Column{Expr: expr.NewBool(true), Name: "found"})
		}
		return expr.NewIsNull(r.found, false)
	}
	all := make([]expr.Expr, len(fields))
	for i, x := range fields {
		var err error
		if all[i], err = expr.NewIsNull(x, false); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(all...)
}
