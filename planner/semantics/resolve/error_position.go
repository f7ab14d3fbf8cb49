package resolve

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// WithErrorPosition attaches a position to an error from binding n. A data exception (SQLSTATE class 22) points at
// the first string literal in args, which is assumed to have failed to parse. Other errors point at n.
func WithErrorPosition(err error, n ast.Node, args []ast.Expr) error {
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	if len(e.Code) == 5 && e.Code[:2] == "22" {
		if IsTypmodError(e) {
			return err
		}
		for _, a := range args {
			if l, ok := a.(*ast.Literal); ok && l.Kind == ast.String {
				return e.At(l.Position())
			}
		}
		return err
	}
	return e.At(n.Position())
}

// TypesOf returns the types of the given expressions.
func TypesOf(list []expr.Expr) []datum.Type {
	out := make([]datum.Type, len(list))
	for i, x := range list {
		out[i] = x.Type()
	}
	return out
}

// WithMismatchPosition attaches a position to the error "... types a and b cannot be matched". The position is that
// of the first argument of type b.
func WithMismatchPosition(err error, types []datum.Type, args []ast.Expr) error {
	e := pgerror.As(err)
	if e == nil || e.Code != pgerror.DatatypeMismatch || !strings.HasSuffix(e.Message, " cannot be matched") {
		return err
	}
	for i, t := range types {
		if i < len(args) && strings.HasSuffix(e.Message, " and "+t.WithMod(-1).String()+" cannot be matched") {
			return e.At(StartPosition(args[i]))
		}
	}
	return err
}

// StartPosition returns the position of an expression's first token. PostgreSQL's errors about a whole expression
// point there.
func StartPosition(n ast.Node) int {
	at := n.Position()
	var left ast.Node
	switch e := n.(type) {
	case *ast.Binary:
		left = e.L
	case *ast.And:
		left = e.Args[0]
	case *ast.Or:
		left = e.Args[0]
	case *ast.IsNull:
		left = e.X
	case *ast.IsBool:
		left = e.X
	case *ast.IsDistinct:
		left = e.L
	case *ast.Between:
		left = e.X
	case *ast.Like:
		left = e.X
	case *ast.In:
		left = e.X
	case *ast.AnyAll:
		left = e.X
	case *ast.Cast:
		left = e.X
	case *ast.Collate:
		left = e.X
	case *ast.Subscript:
		left = e.X
	}
	if left == nil {
		return at
	}
	if l := StartPosition(left); l > 0 && l < at {
		return l
	}
	return at
}

// IsTypmodError reports whether e is about a literal that does not fit its type modifier. PostgreSQL detects this
// at execution time and reports no position.
func IsTypmodError(e *pgerror.Error) bool {
	return e.Code == pgerror.StringDataRightTruncation || e.Message == "numeric field overflow"
}

// At attaches n's position to err, unless err already has a position.
func At(err error, n ast.Node) error {
	if e := pgerror.As(err); e != nil && n != nil {
		e.At(n.Position())
	}
	return err
}

// WithoutPosition clears the position of err. PostgreSQL reports no position for errors in DDL.
func WithoutPosition(err error) error {
	if e := pgerror.As(err); e != nil {
		e.Position = 0
	}
	return err
}
