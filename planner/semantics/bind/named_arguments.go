package bind

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// functionParamNames holds the space-separated parameter names of the PostgreSQL functions that accept named
// arguments.
var functionParamNames = map[string]string{
	"jsonb_insert":           "jsonb_in path replacement insert_after",
	"jsonb_path_exists":      "target path vars silent",
	"jsonb_path_match":       "target path vars silent",
	"jsonb_path_query":       "target path vars silent",
	"jsonb_path_query_array": "target path vars silent",
	"jsonb_path_query_first": "target path vars silent",
	"jsonb_set":              "jsonb_in path replacement create_if_missing",
	"jsonb_set_lax":          "jsonb_in path replacement create_if_missing null_value_treatment",
	"make_date":              "year month day",
	"make_interval":          "years months weeks days hours mins secs",
	"make_time":              "hour min sec",
	"make_timestamp":         "year month mday hour min sec",
	"make_timestamptz":       "year month mday hour min sec timezone",
	"parse_ident":            "str strict",

	"pg_stat_statements_reset": "userid dbid queryid",
}

// toPositionalArgs converts a call with named arguments to one with positional arguments. If the call omits a
// parameter but supplies a later one, the omitted parameter gets its default, and it is an error if there is none.
// Defaults exist only for make_interval, pg_stat_statements_reset and the vars parameter of the jsonpath functions.
func toPositionalArgs(e *ast.Call) (*ast.Call, error) {
	if e.ArgNames == nil {
		return e, nil
	}
	names := strings.Fields(functionParamNames[e.Name])
	out := *e
	out.ArgNames, out.Args = nil, make([]ast.Expr, 0, len(names))
	last := ""
	for i, name := range e.ArgNames {
		at := i
		switch {
		case name != "":
			at, last = slices.Index(names, name), name
		case last != "":
			return nil, pgerror.New(pgerror.SyntaxError, "positional argument cannot follow named argument").At(e.Args[i].Position())
		}
		switch {
		case slices.Contains(e.ArgNames[:i], name) && name != "":
			return nil, pgerror.New(pgerror.SyntaxError, "argument name \"%s\" used more than once", name).At(e.Args[i].Position())
		case at < 0, at < len(out.Args) && out.Args[at] != nil:
			return nil, pgerror.New(pgerror.UndefinedFunction, "function %s with an argument named \"%s\" does not exist", e.Name, name).At(e.Position())
		}
		if at >= len(out.Args) {
			out.Args = append(out.Args, make([]ast.Expr, at+1-len(out.Args))...)
		}
		out.Args[at] = e.Args[i]
	}
	for i, x := range out.Args {
		if x != nil {
			continue
		}
		switch {
		case e.Name == "make_interval", e.Name == "pg_stat_statements_reset":
			out.Args[i] = &ast.Literal{Pos: e.Pos, Kind: ast.Integer, Text: "0"}
		case names[i] == "vars":
			out.Args[i] = &ast.Literal{Pos: e.Pos, Kind: ast.String, Text: "{}"}
		default:
			return nil, pgerror.New(pgerror.UndefinedFunction, "function %s without an argument for \"%s\" does not exist", e.Name, names[i]).At(e.Position())
		}
	}
	return &out, nil
}
