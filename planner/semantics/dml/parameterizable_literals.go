package dml

import "github.com/ssmr/ssmr/planner/syntax/ast"

// maxParameterizedInList is the length of the longest IN list whose literals may become parameters. A list of
// constants supports fast lookup, whereas a list of parameters is scanned linearly.
const maxParameterizedInList = 64

// VisitParameterizableLiterals calls visit for each literal that can be replaced by a parameter without changing
// the statement's plan, result or errors. These are the literals that are compared with a column, used in
// arithmetic with a column, or assigned to a column. visit may store another expression in slot. Only SELECT,
// INSERT, UPDATE and DELETE have such literals.
//
// It skips literals whose values matter at bind time (LIMIT, ORDER BY, patterns, typed literals), constant
// expressions that PostgreSQL evaluates before execution (1 / 0), and literals in the select list or RETURNING.
func VisitParameterizableLiterals(stmt ast.Statement, visit func(slot *ast.Expr, l *ast.Literal)) {
	v := literalVisitor(visit)
	switch s := stmt.(type) {
	case *ast.Select:
		v.visitOperands(s.Where)
	case *ast.Insert:
		if s.Source != nil {
			v.source(s.Source)
		}
		if c := s.OnConflict; c != nil {
			v.assignments(c.Set)
			v.visitOperands(c.UpdateWhere)
		}
	case *ast.Update:
		v.assignments(s.Set)
		v.visitOperands(s.Where)
	case *ast.Delete:
		v.visitOperands(s.Where)
	}
}

type literalVisitor func(slot *ast.Expr, l *ast.Literal)

// visitLiteral visits *slot if it is a numeric literal, or if it is a string literal and the strings argument is
// true. Callers pass true if the context determines the type of a string literal.
func (v literalVisitor) visitLiteral(slot *ast.Expr, strings bool) {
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
func (v literalVisitor) visitColumnValue(slot *ast.Expr) {
	v.visitLiteral(slot, true)
	v.visitOperands(*slot)
}

func (v literalVisitor) assignments(list []ast.Assignment) {
	for i := range list {
		v.visitColumnValue(&list[i].Value)
	}
}

// source visits the VALUES list or query of an INSERT.
func (v literalVisitor) source(s *ast.Select) {
	v.visitOperands(s.Where)
	if plainValues(s) {
		for _, row := range s.Values {
			for i := range row {
				v.visitColumnValue(&row[i])
			}
		}
	}
}

// visitOperands visits the literals in e whose other operand references a column.
func (v literalVisitor) visitOperands(e ast.Expr) {
	switch e := e.(type) {
	case *ast.And:
		for _, a := range e.Args {
			v.visitOperands(a)
		}
	case *ast.Or:
		for _, a := range e.Args {
			v.visitOperands(a)
		}
	case *ast.Not:
		v.visitOperands(e.X)
	case *ast.Binary:
		compares, known := literalOperators[e.Op.Name]
		if !known || e.Op.Schema != "" {
			return
		}
		v.visitOperands(e.L)
		v.visitOperands(e.R)
		if referencesColumns(e.L) {
			v.visitLiteral(&e.R, compares)
		}
		if referencesColumns(e.R) {
			v.visitLiteral(&e.L, compares)
		}
	case *ast.Between:
		if referencesColumns(e.X) {
			v.visitLiteral(&e.Lo, true)
			v.visitLiteral(&e.Hi, true)
		}
	case *ast.In:
		if referencesColumns(e.X) && len(e.List) <= maxParameterizedInList {
			for i := range e.List {
				v.visitLiteral(&e.List[i], true)
			}
		}
	}
}

// literalOperators lists the operators whose literal operands can become parameters. An operator maps to true if
// this includes string literals. That holds for comparisons, because they parse a string as the type of the other
// operand.
var literalOperators = map[string]bool{
	"=": true, "<>": true, "<": true, "<=": true, ">": true, ">=": true,
	"+": false, "-": false, "*": false, "/": false, "%": false,
}

// referencesColumns reports whether e references a column and so cannot be evaluated without a row.
func referencesColumns(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.ColumnRef:
		return !e.Star
	case *ast.Binary:
		return referencesColumns(e.L) || referencesColumns(e.R)
	case *ast.Unary:
		return referencesColumns(e.X)
	case *ast.Cast:
		return referencesColumns(e.X)
	}
	return false
}
