package bind

import (
	"github.com/ssmr/ssmr/planner/ast"
)

// maxParameterizedInList is the length of the longest IN list whose literals may become parameters. A list of
// constants supports fast lookup, whereas a list of parameters is scanned linearly.
const maxListed = 64

// VisitParameterizableLiterals calls visit for each literal that can be replaced by a parameter without changing
// the statement's plan, result or errors. These are the literals that are compared with a column, used in
// arithmetic with a column, or assigned to a column. visit may store another expression in slot. Only SELECT,
// INSERT, UPDATE and DELETE have such literals.
//
// It skips literals whose values matter at bind time (LIMIT, ORDER BY, patterns, typed literals), constant
// expressions that PostgreSQL evaluates before execution (1 / 0), and literals in the select list or RETURNING.
func Literals(stmt ast.Statement, visit func(slot *ast.Expr, l *ast.Literal)) {
	v := literalVisitor(visit)
	switch s := stmt.(type) {
	case *ast.Select:
		v.within(s.Where)
	case *ast.Insert:
		if s.Source != nil {
			v.source(s.Source)
		}
		if c := s.OnConflict; c != nil {
			v.assignments(c.Set)
			v.within(c.UpdateWhere)
		}
	case *ast.Update:
		v.assignments(s.Set)
		v.within(s.Where)
	case *ast.Delete:
		v.within(s.Where)
	}
}

type literalVisitor func(slot *ast.Expr, l *ast.Literal)

// visitLiteral visits *slot if it is a numeric literal. It visits a string literal only if strings is true, which
// means that the context determines its type.
func (v literalVisitor) one(slot *ast.Expr, strings bool) {
	l, ok := (*slot).(*ast.Literal)
	if !ok {
		return
	}
	switch l.Kind {
	case ast.Integer, ast.Numeric:
		v(slot, l)
	case ast.String:
		if strings {
			v(slot, l)
		}
	}
}

// visitColumnValue visits a value that is assigned to a column.
func (v literalVisitor) whole(slot *ast.Expr) {
	v.one(slot, true)
	v.within(*slot)
}

func (v literalVisitor) assignments(list []ast.Assignment) {
	for i := range list {
		v.whole(&list[i].Value)
	}
}

// source visits the VALUES list or query of an INSERT.
func (v literalVisitor) source(s *ast.Select) {
	v.within(s.Where)
	if plainValues(s) {
		for _, row := range s.Values {
			for i := range row {
				v.whole(&row[i])
			}
		}
	}
}

// visitOperands visits the literals in e whose other operand references a column.
func (v literalVisitor) within(e ast.Expr) {
	switch e := e.(type) {
	case *ast.And:
		for _, a := range e.Args {
			v.within(a)
		}
	case *ast.Or:
		for _, a := range e.Args {
			v.within(a)
		}
	case *ast.Not:
		v.within(e.X)
	case *ast.Binary:
		compares, known := literalOperators[e.Op.Name]
		if !known || e.Op.Schema != "" {
			return
		}
		v.within(e.L)
		v.within(e.R)
		if ofColumns(e.L) {
			v.one(&e.R, compares)
		}
		if ofColumns(e.R) {
			v.one(&e.L, compares)
		}
	case *ast.Between:
		if ofColumns(e.X) {
			v.one(&e.Lo, true)
			v.one(&e.Hi, true)
		}
	case *ast.In:
		if ofColumns(e.X) && len(e.List) <= maxListed {
			for i := range e.List {
				v.one(&e.List[i], true)
			}
		}
	}
}

// literalOperators lists the operators whose literal operands are visited. The value is true for comparisons, which
// parse a string as the type of the other operand.
var literalOperators = map[string]bool{
	"=": true, "<>": true, "<": true, "<=": true, ">": true, ">=": true,
	"+": false, "-": false, "*": false, "/": false, "%": false,
}

// referencesColumns reports whether e references a column and so cannot be evaluated without a row.
func ofColumns(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return !e.Star
	case *ast.Binary:
		return ofColumns(e.L) || ofColumns(e.R)
	case *ast.Unary:
		return ofColumns(e.X)
	case *ast.Cast:
		return ofColumns(e.X)
	}
	return false
}
