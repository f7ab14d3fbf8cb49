package bind

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// textSearchColumns has the output columns of the set-returning functions of text search. The internal function
// "function.column" returns each column as an array.
var textSearchColumns = map[string][]string{
	"unnest":        {"lexeme", "positions", "weights"},
	"ts_debug":      {"alias", "description", "token", "dictionaries", "dictionary", "lexemes"},
	"ts_token_type": {"tokid", "alias", "description"},
}

// seriesColumnNames is like outputColumnNames, for a call that is bound to the given series.
func seriesColumnNames(e ast.Node, series []*plan.Series) []string {
	if call, ok := e.(*ast.Call); ok && len(series) > len(call.Args) && textSearchColumns[call.Name] != nil {
		return textSearchColumns[call.Name]
	}
	return outputColumnNames(e)
}

// isTextSearchSeries reports whether a call is one of textSearchColumns.
func isTextSearchSeries(call *ast.Call, args []expr.Expr) bool {
	if call.Name == "unnest" {
		return len(args) == 1 && args[0].Type().Is(datum.TSVector)
	}
	return textSearchColumns[call.Name] != nil
}

// textSearchSeries binds a call for which isTextSearchSeries is true.
func (b *ExprBinder) textSearchSeries(call *ast.Call, args []expr.Expr) (list []*plan.Series, err error) {
	all := args
	if call.Name == "ts_debug" && len(args) == 1 {
		config, err := expr.NewFunction("get_current_ts_config")
		if err != nil {
			return nil, resolve.At(err, call)
		}
		all = []expr.Expr{config, args[0]}
	}
	for _, column := range textSearchColumns[call.Name] {
		array, err := expr.NewFunction(call.Name+"."+column, all...)
		if pgerror.HasCode(err, pgerror.UndefinedFunction) {
			return nil, undefinedFunctionError(call.Name, call, args)
		}
		if err != nil {
			return nil, resolve.WithErrorPosition(err, call, call.Args)
		}
		s, err := unnestSeries(call, array)
		if err != nil {
			return nil, err
		}
		switch column {
		case "positions", "weights", "dictionaries", "lexemes": // each element is an array itself
			s.Type = array.Type()
		}
		list = append(list, s)
	}
	return list, nil
}
