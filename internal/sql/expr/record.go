package expr

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowExpr is ROW(...), or the whole row of a relation.
type RowExpr struct {
	Fields []Expr
	Row    *datum.RowType
	// Typ is a composite type or record. The binder may use the modifier of record to identify the row type.
	Typ datum.Type
	// Convert, if not nil, replaces the cast to a composite type. The binder sets it while it binds a statement, so
	// that untyped fields take the types of the attributes and evaluation needs no catalog.
	Convert func(to datum.Type, ctx CoercionContext) (Expr, error)
	ext     treeExtent
}

// Field is (Row).name, which selects a field of a row.
type Field struct {
	Row   Expr
	Index int
	Name  string // for display only
	Typ   datum.Type
	ext   treeExtent
}

// NewRow builds a row constructor. The types of all fields must already be known.
func NewRow(names []string, fields []Expr, t datum.Type) (Expr, error) {
	d, err := extentOver(fields...)
	if err != nil {
		return nil, err
	}
	row := &datum.RowType{Names: names, Types: make([]datum.Type, len(fields))}
	for i, x := range fields {
		row.Types[i] = x.Type()
	}
	return &RowExpr{Fields: fields, Row: row, Typ: t, ext: d}, nil
}

// IsWholeRow reports whether x is the anonymous row that the name of a table stands for in an expression of that table. Its fields
// are columns under their own names.
func IsWholeRow(x Expr) bool {
	row, ok := x.(*RowExpr)
	return ok && !row.Typ.IsComposite() && len(row.Fields) > 0 && slices.EqualFunc(row.Fields, row.Row.Names, func(field Expr, name string) bool {
		c, ok := field.(*Column)
		return ok && c.Name == name
	})
}

// WithWholeRowsOf prepares an expression of a table for printing. As ROW(...), a whole row would lose the names of its fields.
func WithWholeRowsOf(table string, x Expr) (Expr, error) {
	return Rewrite(x, func(x Expr) (Expr, error) {
		if !IsWholeRow(x) {
			return x, nil
		}
		return NewVerbatim(0, x.Type(), QuoteIdent(table)+".*", VerbatimColumn), nil
	})
}

// NewField builds a selection of a field of a row. If row is a row constructor, it returns the field's expression
// directly.
func NewField(row Expr, index int, name string, t datum.Type) (Expr, error) {
	if r, ok := row.(*RowExpr); ok && index < len(r.Fields) && r.Fields[index].Type() == t {
		return r.Fields[index], nil
	}
	d, err := extentOver(row)
	if err != nil {
		return nil, err
	}
	return &Field{Row: row, Index: index, Name: name, Typ: t, ext: d}, nil
}

// Type returns a composite type or record.
func (e *RowExpr) Type() datum.Type { return e.Typ }

// Type returns the field's type.
func (e *Field) Type() datum.Type { return e.Typ }

// Eval builds the row.
func (e *RowExpr) Eval(env *Env) (datum.Datum, error) {
	fields, err := env.AppendValues(make([]datum.Datum, 0, len(e.Fields)), e.Fields)
	if err != nil {
		return datum.Datum{}, err
	}
	if err := env.Spend(sqlfn.CallWork + 16*int64(len(fields))); err != nil {
		return datum.Datum{}, err
	}
	if err := env.ReserveValue(UnreservedBytes(e.Fields, fields)); err != nil {
		return datum.Datum{}, err
	}
	return datum.NewRecord(e.Row, fields)
}

// Eval returns the field's value, or NULL if the row is NULL.
func (e *Field) Eval(env *Env) (datum.Datum, error) {
	v, err := e.Row.Eval(env)
	if err != nil || v.IsNull() {
		return datum.Datum{}, err
	}
	t, fields := v.Record()
	if e.Index >= len(fields) && e.isOfCompositeColumn() { // the attribute was added after the value was stored
		return datum.Null, nil
	}
	if e.Index >= len(fields) || t.Types[e.Index].OID != e.Typ.OID {
		return datum.Datum{}, pgerror.New(pgerror.DatatypeMismatch, "field %d of the row does not have type %s", e.Index+1, e.Typ).
			WithHint("The row's type may have been altered while the statement was running.")
	}
	return fields[e.Index], nil
}

func (e *Field) isOfCompositeColumn() bool {
	c, ok := e.Row.(*Column)
	return ok && c.Typ.IsComposite() && !c.Typ.IsTableRow()
}

// ReadsWholeValue reports whether x uses a column other than by selecting its fields.
func ReadsWholeValue(x Expr, column int) (found bool) {
	Walk(x, func(x Expr) bool {
		switch x := x.(type) {
		case *Field:
			return !x.isOfCompositeColumn()
		case *Column:
			found = found || x.Index == column
		}
		return true
	})
	return found
}

// WithCurrentFields makes x apply datum.ExtendRecord to each column for whose type fieldsOf does not return nil.
func WithCurrentFields(stop Interrupter, x Expr, fieldsOf func(datum.Type) *datum.RowType) (Expr, error) {
	return rewrite(stop, x, hasEnums, func(x Expr) (Expr, error) {
		c, ok := x.(*Column)
		if !ok {
			return x, nil
		}
		row := fieldsOf(c.Typ)
		if row == nil {
			return x, nil
		}
		template, err := datum.NewRecord(row, make([]datum.Datum, len(row.Types)))
		if err != nil {
			return nil, err
		}
		return NewFunction("current_fields", c, NewConst(template, c.Typ))
	})
}

// allNull implements IS [NOT] NULL for rows. It reports whether every field is NULL. If the parameter not is true,
// it reports whether every field is non-NULL instead.
func allNull(row datum.Datum, not bool) bool {
	_, fields := row.Record()
	for i := range fields {
		if fields[i].IsNull() == not {
			return false
		}
	}
	return true
}

func (e *RowExpr) children() []Expr { return e.Fields }

func (e *Field) children() []Expr { return []Expr{e.Row} }

func (e *RowExpr) extent() treeExtent { return e.ext }

func (e *Field) extent() treeExtent { return e.ext }

func (e *RowExpr) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return NewRow(e.Row.Names, c, e.Typ)
}

func (e *Field) withChildren(_ Interrupter, c []Expr) (Expr, error) {
	return NewField(c[0], e.Index, e.Name, e.Typ)
}

func (e *RowExpr) appendHead(dst []byte) []byte {
	return wire.AppendStrings(appendType(append(dst, tagRow), e.Typ), e.Row.Names)
}

func (e *Field) appendHead(dst []byte) []byte {
	return wire.AppendBytes(binary.AppendUvarint(appendType(append(dst, tagField), e.Typ), uint64(e.Index)), e.Name)
}

func (e *RowExpr) format(p *printer) {
	p.put("ROW(")
	p.list(e.Fields, ", ")
	p.put(")")
	if e.Typ.IsComposite() {
		p.put("::", p.sqlType(e.Typ))
	}
}

func (e *Field) format(p *printer) {
	p.put("(")
	p.expr(e.Row)
	p.put(").", QuoteIdent(e.Name))
}
