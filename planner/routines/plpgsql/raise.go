package plpgsql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// maxFieldBytes limits the message and each other field of a RAISE. Errors and notices are copied without being charged
// to a memory account.
const maxFieldBytes = 1 << 20

// raiseRoutine is the Routine field of an error from RAISE, as in PostgreSQL. It tells the session that the error is not
// a conflict, even if it has the SQLSTATE of one.
const raiseRoutine = "exec_stmt_raise"

// raise is RAISE with arguments.
type raise struct {
	severity  string
	condition string // the name or SQLSTATE as written
	code      string
	// pieces holds the text before, between and after the placeholders of the format. It is nil if there is no format.
	pieces  []string
	args    []*sqlText
	options []raiseOption
}

type raiseOption struct {
	name  string
	value *sqlText
}

func (p *parser) raise() operation {
	if p.at(";") {
		return reraise{}
	}
	r := &raise{severity: "ERROR"}
	if !p.accept("exception") && p.at("debug", "log", "info", "notice", "warning") {
		r.severity = strings.ToUpper(p.advance().Text)
	}
	switch {
	case p.tok().Kind == lexer.KindString:
		r.pieces = splitFormat(p.advance().Text)
		if p.accept(",") {
			r.args = p.expressions(";", "using")
		}
		if !p.at(";", "using") {
			p.syntaxError()
		} else if len(r.args) < len(r.pieces)-1 {
			p.reject(pgerror.SyntaxError, "too few parameters specified for RAISE")
		} else if len(r.args) >= len(r.pieces) {
			p.reject(pgerror.SyntaxError, "too many parameters specified for RAISE")
		}
	case p.accept("sqlstate"):
		r.code = p.sqlState()
		r.condition = r.code
	case !p.at("using"):
		r.condition = p.name()
		if codes := p.condition(r.condition); codes != nil {
			r.code = codes[0]
		}
	}
	for more := p.accept("using"); more; more = p.accept(",") {
		if !p.at("errcode", "message", "detail", "hint", "column", "constraint", "datatype", "table", "schema") {
			p.errorNear("unrecognized RAISE statement option")
		}
		name := p.advance().Text
		if !p.accept("=", ":=") {
			p.errorNear(`syntax error, expected "="`)
		}
		r.options = append(r.options, raiseOption{name, p.expression(";", ",")})
	}
	return r
}

// splitFormat splits a format at each %, and replaces %% with %.
func splitFormat(format string) (pieces []string) {
	var piece []byte
	for i := 0; i < len(format); i++ {
		switch {
		case format[i] != '%':
			piece = append(piece, format[i])
		case strings.HasPrefix(format[i:], "%%"):
			piece = append(piece, '%')
			i++
		default:
			pieces, piece = append(pieces, string(piece)), piece[:0]
		}
	}
	return append(pieces, string(piece))
}

func (p *parser) sqlState() string {
	if p.tok().Kind != lexer.KindString {
		p.syntaxError()
	} else if !isSQLState(p.tok().Text) {
		p.errorNear("invalid SQLSTATE code")
	}
	return p.advance().Text
}

func (p *parser) condition(name string) []string {
	codes, err := conditionCodes(name)
	if err != nil {
		p.fail(err)
	}
	return codes
}

func (r *raise) execute(f *frame) (*jump, error) {
	e := pgerror.Error{Code: r.code, Routine: raiseRoutine}
	var err error
	if e.Message, err = r.format(f); err != nil {
		return nil, err
	}
	fields := map[string]*string{
		"errcode": &e.Code, "message": &e.Message, "detail": &e.Detail, "hint": &e.Hint, "column": &e.Column,
		"constraint": &e.Constraint, "datatype": &e.DataType, "table": &e.Table, "schema": &e.Schema,
	}
	given := map[string]bool{"errcode": r.code != "", "message": r.pieces != nil}
	condition := r.condition
	for _, o := range r.options {
		text, ok, err := f.evaluateText(o.value)
		switch {
		case err != nil:
			return nil, err
		case !ok:
			return nil, pgerror.New(pgerror.NullValueNotAllowed, "RAISE statement option cannot be null")
		case given[o.name]:
			return nil, pgerror.New(pgerror.SyntaxError, "RAISE option already specified: %s", strings.ToUpper(o.name))
		case o.name == "errcode":
			if condition = text; !isSQLState(text) {
				codes, err := conditionCodes(text)
				if err != nil {
					return nil, err
				}
				text = codes[0]
			}
		}
		given[o.name], *fields[o.name] = true, truncated(text)
	}
	if e.Code == "" || e.Code == pgerror.SuccessfulCompletion {
		e.Code = cmp.Or(map[string]string{"ERROR": raiseException, "WARNING": pgerror.Warning}[r.severity], pgerror.SuccessfulCompletion)
	}
	if !given["message"] {
		e.Message = cmp.Or(condition, e.Code)
	}
	if r.severity == "ERROR" {
		return nil, &e
	}
	e.Where = f.withCallers(f.contextLine())
	f.host.Notice(r.severity, e)
	return nil, nil
}

func (r *raise) format(f *frame) (string, error) {
	var b strings.Builder
	for i, piece := range r.pieces {
		b.WriteString(piece)
		if i == len(r.args) {
			break
		}
		text, ok, err := f.evaluateText(r.args[i])
		if err != nil {
			return "", err
		}
		if !ok {
			text = "<NULL>"
		}
		if b.Len() <= maxFieldBytes {
			b.WriteString(truncated(text))
		}
	}
	return truncated(b.String()), nil
}

func truncated(text string) string {
	if len(text) <= maxFieldBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxFieldBytes], "") + "..."
}

// reraise is RAISE without arguments.
type reraise struct{}

func (reraise) execute(f *frame) (*jump, error) {
	if f.handling == nil {
		return nil, pgerror.New(noActiveHandler, "RAISE without parameters cannot be used outside an exception handler")
	}
	f.annotated = true // the error keeps the line at which it first occurred
	return nil, f.handling
}

// assert is ASSERT.
type assert struct{ condition, message *sqlText }

func (p *parser) assert() *assert {
	a := &assert{condition: p.expression(";", ",")}
	if p.accept(",") {
		a.message = p.expression(";")
	}
	return a
}

func (a *assert) execute(f *frame) (*jump, error) {
	if holds, err := f.isTrue(a.condition); holds || err != nil {
		return nil, err
	}
	e := pgerror.New(assertFailure, "assertion failed")
	if a.message != nil {
		text, ok, err := f.evaluateText(a.message)
		if err != nil {
			return nil, err
		}
		if ok {
			e.Message = truncated(text)
		}
	}
	return nil, e
}

// getDiagnostics is GET [CURRENT | STACKED] DIAGNOSTICS.
type getDiagnostics struct {
	stacked bool
	targets []target
	items   []string
}

var currentItems = []string{"row_count", "pg_context"}

// stackedItems returns the items of GET STACKED DIAGNOSTICS for an error.
func stackedItems(e *pgerror.Error) map[string]string {
	return map[string]string{
		"returned_sqlstate": e.Code, "message_text": e.Message, "pg_exception_detail": e.Detail, "pg_exception_hint": e.Hint,
		"pg_exception_context": e.Where, "column_name": e.Column, "constraint_name": e.Constraint,
		"pg_datatype_name": e.DataType, "table_name": e.Table, "schema_name": e.Schema,
	}
}

func (p *parser) getDiagnostics() (string, operation) {
	g := &getDiagnostics{stacked: !p.accept("current") && p.accept("stacked")}
	p.expect("diagnostics")
	known := stackedItems(&pgerror.Error{})
	for more := true; more; more = p.accept(",") {
		g.targets = append(g.targets, p.target())
		p.expectOneOf("=", ":=")
		item := p.tok().Text
		switch _, stacked := known[item]; {
		case !p.at(item) || !stacked && !slices.Contains(currentItems, item):
			p.errorNear("unrecognized GET DIAGNOSTICS item")
		case stacked && !g.stacked:
			p.reject(pgerror.SyntaxError, "diagnostics item %s is not allowed in GET CURRENT DIAGNOSTICS", strings.ToUpper(item))
		case g.stacked && item == "row_count":
			p.reject(pgerror.SyntaxError, "diagnostics item ROW_COUNT is not allowed in GET STACKED DIAGNOSTICS")
		}
		g.items = append(g.items, p.advance().Text)
	}
	if g.stacked {
		return "GET STACKED DIAGNOSTICS", g
	}
	return "GET DIAGNOSTICS", g
}

func (g *getDiagnostics) execute(f *frame) (*jump, error) {
	var items map[string]string
	if g.stacked {
		if f.handling == nil {
			return nil, pgerror.New(noActiveHandler, "GET STACKED DIAGNOSTICS cannot be used outside an exception handler")
		}
		items = stackedItems(f.handling)
	}
	for i, item := range g.items {
		v := textValue(items[item])
		switch item {
		case "row_count":
			v = routine.ValueOf(datum.NewInt(f.rowCount), datum.Int8)
		case "pg_context":
			v = textValue(f.withCallers(f.contextLine()))
		case "pg_exception_context":
			v = textValue(f.withCallers(items[item]))
		}
		if err := f.assign(g.targets[i], v); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
