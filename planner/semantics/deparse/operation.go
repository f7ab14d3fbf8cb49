package deparse

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// operation formats an expression, and returns its level.
func (w *writer) operation(e ast.Expr) (string, level) {
	tested := func(e ast.Expr) string { return w.operand(e, levelOperator) }
	switch e := e.(type) {
	case *ast.Literal:
		if e.Kind != ast.String && strings.HasPrefix(e.Text, "-") {
			return w.literal(e), levelSign
		}
		return w.literal(e), levelPrimary
	case *ast.Unary:
		name := w.operatorName(e.Op, nil, standIn(w.typeOf(e.X)))
		text := name + " " + w.argument(e.X, w.m.Operators[e.Op], 0, levelPrimary)
		if name == "-" || name == "+" {
			return text, levelSign
		}
		return text, levelTest
	case *ast.Binary:
		return w.binary(e)
	case *ast.And:
		return strings.Join(formatAll(w, e.Args, func(e ast.Expr) string { return w.operand(e, levelNot) }), " AND "), levelAnd
	case *ast.Or:
		return strings.Join(formatAll(w, e.Args, func(e ast.Expr) string { return w.operand(e, levelAnd) }), " OR "), levelOr
	case *ast.Not:
		return "NOT " + w.operand(e.X, levelNot), levelNot
	case *ast.IsNull:
		return tested(e.X) + " IS " + when(e.Not, "NOT ") + "NULL", levelTest
	case *ast.IsBool:
		return tested(e.X) + " IS " + when(e.Not, "NOT ") + [...]string{"TRUE", "FALSE", "UNKNOWN"}[e.What], levelTest
	case *ast.IsDistinct:
		return tested(e.L) + " IS " + when(e.Not, "NOT ") + "DISTINCT FROM " + tested(e.R), levelTest
	case *ast.Between:
		return w.between(e)
	case *ast.Like:
		return w.like(e)
	case *ast.In:
		return w.in(e)
	case *ast.AnyAll:
		return w.anyAll(e), levelTest
	case *ast.Collate:
		return w.operand(e.X, levelPrimary) + " COLLATE " + w.collationName(e.Name), levelTest
	}
	return w.primary(e), levelPrimary
}

// standIn returns an operand of type t, for finding the built-in operator that applies to it.
func standIn(t datum.Type) expr.Expr { return expr.NewConst(datum.Null, t) }

func levelOf(operator string) level {
	switch operator {
	case "<", ">", "=", "<=", ">=", "<>":
		return levelTest
	case "+", "-":
		return levelAdd
	case "*", "/", "%":
		return levelMultiply
	case "^":
		return levelPower
	}
	return levelOperator
}

func (w *writer) binary(e *ast.Binary) (string, level) {
	name, chosen := w.infix(e.Op, e.L, w.typeOf(e.R)), w.m.Operators[e.Op]
	own := levelOf(name)
	left := max(own, levelOperator)
	return w.argument(e.L, chosen, 0, left) + " " + name + " " + w.argument(e.R, chosen, 1, own+1), own
}

// infix formats an operator between left and a value of the given type.
func (w *writer) infix(op ast.Operator, left ast.Expr, right datum.Type) string {
	return w.operatorName(op, standIn(w.typeOf(left)), standIn(right))
}

// needsSchema reports whether the operator behind a keyword belongs to an extension outside the search path. PostgreSQL would then
// choose another operator, or none.
func (w *writer) needsSchema(name string, left ast.Expr, right datum.Type) bool {
	if w.stored != nil {
		return false
	}
	text, _ := expr.OperatorText(name, standIn(w.typeOf(left)), standIn(right), w.names)
	return text != name
}

func comparison(name string, left, right ast.Expr) ast.Expr {
	return &ast.Binary{Op: ast.Operator{Name: name}, L: left, R: right}
}

func negated(not bool, e ast.Expr) ast.Expr {
	if not {
		return &ast.Not{X: e}
	}
	return e
}

func (w *writer) between(e *ast.Between) (string, level) {
	if w.needsSchema(">=", e.X, w.typeOf(e.Lo)) {
		within := func(low, high ast.Expr) ast.Expr {
			return &ast.And{Args: []ast.Expr{comparison(">=", e.X, low), comparison("<=", e.X, high)}}
		}
		test := within(e.Lo, e.Hi)
		if e.Symmetric {
			test = &ast.Or{Args: []ast.Expr{test, within(e.Hi, e.Lo)}}
		}
		return w.operation(negated(e.Not, test))
	}
	return w.operand(e.X, levelOperator) + when(e.Not, " NOT") + " BETWEEN " + when(e.Symmetric, "SYMMETRIC ") +
		w.operand(e.Lo, levelOperator) + " AND " + w.operand(e.Hi, levelOperator), levelTest
}

func (w *writer) like(e *ast.Like) (string, level) {
	name := when(e.Not, "!") + [...]string{"~~", "~~*", "~"}[e.Kind]
	if w.needsSchema(name, e.X, w.typeOf(e.Pattern)) {
		pattern := w.operand(e.Pattern, levelPrimary)
		if e.Escape != nil {
			pattern += ", " + w.exact(e.Escape)
		}
		if e.Kind == ast.SimilarMatch {
			pattern = "similar_to_escape(" + pattern + ")"
		} else if e.Escape != nil {
			pattern = "like_escape(" + pattern + ")"
		}
		return w.operand(e.X, levelOperator) + " " + w.infix(ast.Operator{Name: name}, e.X, w.typeOf(e.Pattern)) + " " + pattern, levelOperator
	}
	text := w.operand(e.X, levelOperator) + when(e.Not, " NOT") + [...]string{" LIKE ", " ILIKE ", " SIMILAR TO "}[e.Kind] + w.operand(e.Pattern, levelOperator)
	if e.Escape != nil {
		text += " ESCAPE " + w.operand(e.Escape, levelOperator)
	}
	return text, levelTest
}

func (w *writer) in(e *ast.In) (string, level) {
	left := func() string { return w.operand(e.X, levelOperator) + when(e.Not, " NOT") + " IN " }
	switch {
	case e.Query != nil && w.needsSchema("=", e.X, w.columnType(e.Query)):
		return w.operation(negated(e.Not, &ast.AnyAll{X: e.X, Op: ast.Operator{Name: "="}, Query: e.Query}))
	case e.Query != nil:
		return left() + w.subquery(e.Query), levelTest
	case w.needsSchema("=", e.X, w.typeOf(e.List[0])):
		anyOf := &ast.Or{}
		for _, value := range e.List {
			anyOf.Args = append(anyOf.Args, comparison("=", e.X, value))
		}
		return w.operation(negated(e.Not, anyOf))
	}
	return left() + "(" + commaList(w, e.List, w.exact) + ")", levelTest
}

// columnType returns the type of a subquery's column, or record if it has several.
func (w *writer) columnType(s *ast.Select) datum.Type {
	if types := w.m.OutputTypes(s); len(types) == 1 {
		return types[0]
	}
	return datum.Record
}

func (w *writer) anyAll(e *ast.AnyAll) string {
	var element datum.Type
	var right string
	if e.Query != nil {
		element, right = w.columnType(e.Query), w.subquery(e.Query)
	} else {
		element, _ = w.typeOf(e.Array).Elem()
		right = "(" + w.exact(e.Array) + ")"
	}
	if element.OID == 0 { // the array is NULL
		element = datum.Unknown
	}
	name := w.infix(e.Op, e.X, element)
	return w.operand(e.X, max(levelOf(name)+1, levelOperator)) + " " + name + when(e.All, " ALL ") + when(!e.All, " ANY ") + right
}
