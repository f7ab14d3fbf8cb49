package dialect

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// raise parses the rest of a RAISE statement: [level] ['text'] [USING option = 'text', ...].
func (r *plpgsqlParser) raise() (*ast.Raise, error) {
	x := &ast.Raise{Severity: "ERROR"}
	for _, level := range [...]string{"debug", "log", "info", "notice", "warning", "exception"} {
		if r.accept(level) && level != "exception" {
			x.Severity = strings.ToUpper(level)
		}
	}
	given := map[string]string{}
	if t := r.tok(); t.Kind == lexer.KindString && !strings.Contains(strings.ReplaceAll(t.Text, "%%", ""), "%") {
		given["message"] = strings.ReplaceAll(t.Text, "%%", "%")
		r.i++
	}
	if r.accept("using") {
		if err := r.raiseOptions(given); err != nil {
			return nil, err
		}
	}
	if len(given) == 0 || !r.tok().IsSymbol(";") {
		return nil, errComputedRaise()
	}
	condition, named := given["errcode"]
	switch x.Code = conditionCodes[condition]; {
	case isSQLState(condition):
		x.Code = condition
	case named && x.Code == "":
		return nil, pgerror.New(pgerror.UndefinedObject, "unrecognized exception condition \"%s\"", condition)
	}
	if x.Severity == "ERROR" && (x.Code == "" || x.Code == pgerror.SuccessfulCompletion) {
		x.Code = conditionCodes["raise_exception"]
	}
	x.Code = cmp.Or(x.Code, pgerror.SuccessfulCompletion)
	if _, ok := given["message"]; !ok {
		given["message"] = cmp.Or(condition, x.Code)
	}
	x.Message, x.Detail, x.Hint = given["message"], given["detail"], given["hint"]
	return x, r.semicolon()
}

// raiseOptions parses the options after USING and adds them to the map.
func (r *plpgsqlParser) raiseOptions(given map[string]string) error {
	for {
		name := strings.ToLower(r.text(r.tok()))
		if !r.accept("errcode") && !r.accept("message") && !r.accept("detail") && !r.accept("hint") {
			if err := r.rejectUnsupported("column", "constraint", "datatype", "table", "schema"); err != nil {
				return err
			}
			return r.syntaxError()
		}
		if !r.tok().IsSymbol("=") && !r.tok().IsSymbol(":=") {
			return r.syntaxError()
		}
		if r.i++; r.tok().Kind != lexer.KindString {
			return errComputedRaise()
		}
		if _, twice := given[name]; twice {
			return pgerror.New(pgerror.SyntaxError, "RAISE option already specified: %s", strings.ToUpper(name))
		}
		given[name] = r.tok().Text
		if r.i++; !r.tok().IsSymbol(",") {
			return nil
		}
		r.i++
	}
}

func errComputedRaise() error {
	return pgerror.NotSupported("RAISE with arguments other than string constants in DO")
}

func isSQLState(s string) bool {
	return len(s) == 5 && strings.Trim(s, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == ""
}
