package bind

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// withErrorPosition attaches a position to an error from binding n. A data exception (SQLSTATE class 22) points at
// the first string literal in args, which is assumed to have failed to parse. Other errors point at n.
func withErrorPosition(err error, n ast.Node, args []ast.Expr) error {
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	if len(e.Code) == 5 && e.Code[:2] == "22" {
		if isTypmodError(e) {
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

// typesOf returns the types of the given expressions.
func typesOf(list []expr.Expr) []datum.Type {
	out := make([]datum.Type, len(list))
	for i, x := range list {
		out[i] = x.Type()
	}
	return out
}

// withMismatchPosition attaches a position to the error "... types a and b cannot be matched". The position is that
// of the first argument of type b.
func withMismatchPosition(err error, types []datum.Type, args []ast.Expr) error {
	e := pgerror.As(err)
	if e == nil || e.Code != pgerror.DatatypeMismatch || !strings.HasSuffix(e.Message, " cannot be matched") {
		return err
	}
	for i, t := range types {
		if i < len(args) && strings.HasSuffix(e.Message, " and "+t.WithMod(-1).String()+" cannot be matched") {
			return e.At(startPosition(args[i]))
		}
	}
	return err
}

// startPosition returns the position of an expression's first token. PostgreSQL's errors about a whole expression
// point there.
func startPosition(n ast.Node) int {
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
	if l := startPosition(left); l > 0 && l < at {
		return l
	}
	return at
}

// isTypmodError reports whether e is about a literal that does not fit its type modifier. PostgreSQL detects this
// at execution time and reports no position.
func isTypmodError(e *pgerror.Error) bool {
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

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
