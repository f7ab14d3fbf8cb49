package dialect

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// do parses DO [LANGUAGE plpgsql] 'block'.
func (p *parser) do() (ast.Statement, error) {
	d := &ast.Do{Pos: at(p.advance())}
	var body *lexer.Token
	for p.tok().Kind != lexer.KindEnd {
		switch t := p.tok(); {
		case p.acceptWord("language"):
			name := p.tok()
			if _, err := p.colID(); err != nil && name.Kind != lexer.KindString {
				return nil, err
			} else if err != nil {
				p.i++
			}
			if strings.ToLower(name.Text) != "plpgsql" {
				return nil, p.unsupported(at(name), "DO in language %s", name.Text)
			}
		case t.Kind == lexer.KindString && body == nil:
			body = t
			p.i++
		default:
			return nil, p.syntaxError()
		}
	}
	if body == nil {
		return nil, p.syntaxError()
	}
	block, err := parsePLpgSQL(p.canceler.ctx, body.Text)
	if err != nil {
		if e := pgerror.As(err); e != nil {
			e.Position = 0 // it is relative to the block, not the statement
		}
		return nil, err
	}
	d.Body = *block
	return d, nil
}

// plpgsqlParser parses the subset of PL/pgSQL that DO supports. It uses the SQL lexer, because the tokens are
// almost the same.
type plpgsqlParser struct {
	src   string
	toks  []lexer.Token
	i     int
	depth int
}

func parsePLpgSQL(ctx context.Context, text string) (*ast.Block, error) {
	toks, err := lexer.ScanBlock(ctx, text)
	if err != nil {
		return nil, err
	}
	r := &plpgsqlParser{src: text, toks: toks}
	if err := r.rejectUnsupported("declare"); err != nil {
		return nil, err
	}
	if !r.accept("begin") {
		return nil, r.syntaxError()
	}
	b, err := r.block()
	if err == nil && r.tok().Kind != lexer.KindEnd {
		err = r.syntaxError()
	}
	return b, err
}

func (r *plpgsqlParser) tok() *lexer.Token { return &r.toks[r.i] }

func (r *plpgsqlParser) text(t *lexer.Token) string { return r.src[t.Start:t.End] }

// at reports whether the next token is the given word, ignoring case.
func (r *plpgsqlParser) at(word string) bool {
	t := r.tok()
	return (t.Kind == lexer.KindIdent || t.Kind == lexer.KindKeyword) && strings.EqualFold(r.text(t), word)
}

func (r *plpgsqlParser) accept(word string) bool {
	if !r.at(word) {
		return false
	}
	r.i++
	return true
}

func (r *plpgsqlParser) syntaxError() error {
	t := r.tok()
	if t.Kind == lexer.KindEnd {
		return pgerror.New(pgerror.SyntaxError, "syntax error at end of input")
	}
	return pgerror.New(pgerror.SyntaxError, "syntax error at or near \"%s\"", r.text(t))
}

// rejectUnsupported returns a "not supported" error if the next token is one of words.
func (r *plpgsqlParser) rejectUnsupported(words ...string) error {
	for _, w := range words {
		if r.at(w) {
			return pgerror.NotSupported("%s in DO", strings.ToUpper(w))
		}
	}
	return nil
}

func (r *plpgsqlParser) semicolon() error {
	if !r.tok().IsSymbol(";") {
		return r.syntaxError()
	}
	r.i++
	return nil
}

// block parses a block from after its BEGIN through its END.
func (r *plpgsqlParser) block() (*ast.Block, error) {
	if r.depth++; r.depth > lexer.MaxDepth {
		return nil, lexer.TooDeepError(int(r.tok().Char))
	}
	defer func() { r.depth-- }()
	b := &ast.Block{}
	var err error
	if b.Steps, err = r.steps("exception", "end"); err != nil {
		return nil, err
	}
	if r.accept("exception") {
		for r.accept("when") {
			h, err := r.handler()
			if err != nil {
				return nil, err
			}
			b.Handlers = append(b.Handlers, h)
		}
	}
	if !r.accept("end") {
		return nil, r.syntaxError()
	}
	if r.tok().Kind != lexer.KindEnd {
		err = r.semicolon()
	}
	return b, err
}

// steps parses statements up to, but not including, one of the words in ends.
func (r *plpgsqlParser) steps(ends ...string) (list []ast.BlockStep, err error) {
	for {
		if slices.ContainsFunc(ends, r.at) {
			return list, nil
		}
		if r.accept("null") {
			if err := r.semicolon(); err != nil {
				return nil, err
			}
			continue
		}
		step, err := r.step()
		if err != nil {
			return nil, err
		}
		list = append(list, step)
	}
}

func (r *plpgsqlParser) step() (s ast.BlockStep, err error) {
	if err := r.rejectUnsupported("declare", "for", "foreach", "while", "loop", "return", "case", "get", "assert", "exit", "continue",
		"open", "fetch", "close", "move", "commit", "rollback"); err != nil {
		return s, err
	}
	switch next := r.toks[min(r.i+1, len(r.toks)-1)]; {
	case r.accept("begin"):
		s.Block, err = r.block()
	case r.accept("if"):
		s.Branches, err = r.branches()
	case r.accept("raise"):
		s.Raise, err = r.raise()
	case r.accept("perform"):
		s.SQL, err = r.textUntil(";")
		s.SQL = "SELECT " + s.SQL
	case r.accept("execute"):
		if r.tok().Kind != lexer.KindString || !r.toks[r.i+1].IsSymbol(";") {
			return s, pgerror.NotSupported("EXECUTE of a non-constant string in DO")
		}
		s.SQL = r.tok().Text
		r.i += 2
	case next.IsSymbol(":=") || next.IsSymbol("=") || next.IsSymbol("."):
		return s, pgerror.NotSupported("an assignment in DO")
	case r.at("select"), r.at("values"), r.at("table"):
		return s, pgerror.New(pgerror.SyntaxError, "query has no destination for result data").
			WithHint("If you want to discard the results of a SELECT, use PERFORM instead.")
	default:
		s.SQL, err = r.textUntil(";")
	}
	return s, err
}

// textUntil consumes tokens through the next occurrence of the terminator end, which is a word or a semicolon. It
// returns the source text before the terminator. Occurrences inside parentheses do not count.
func (r *plpgsqlParser) textUntil(end string) (string, error) {
	first, depth := r.i, 0
	for ; ; r.i++ {
		switch t := r.tok(); {
		case t.Kind == lexer.KindEnd:
			return "", r.syntaxError()
		case t.IsSymbol("("):
			depth++
		case t.IsSymbol(")"):
			depth--
		case depth <= 0 && (t.IsSymbol(end) || end != ";" && r.at(end)):
			if r.i == first {
				return "", r.syntaxError()
			}
			r.i++
			return r.src[r.toks[first].Start:r.toks[r.i-2].End], nil
		case t.IsSymbol(";"):
			return "", r.syntaxError()
		}
	}
}

// branches parses an IF statement from after the IF through its END IF.
func (r *plpgsqlParser) branches() (list []ast.IfBranch, err error) {
	if r.depth++; r.depth > lexer.MaxDepth {
		return nil, lexer.TooDeepError(int(r.tok().Char))
	}
	defer func() { r.depth-- }()
	for more := true; more; more = r.accept("elsif") || r.accept("elseif") {
		var b ast.IfBranch
		if b.Condition, err = r.textUntil("then"); err != nil {
			return nil, err
		}
		b.Condition = "SELECT (" + b.Condition + ")::boolean"
		if b.Steps, err = r.steps("elsif", "elseif", "else", "end"); err != nil {
			return nil, err
		}
		list = append(list, b)
	}
	if r.accept("else") {
		var b ast.IfBranch
		if b.Steps, err = r.steps("end"); err != nil {
			return nil, err
		}
		list = append(list, b)
	}
	if !r.accept("end") || !r.accept("if") {
		return nil, r.syntaxError()
	}
	return list, r.semicolon()
}

// conditionCodes maps PL/pgSQL condition names to SQLSTATEs. It lists only the conditions that DO blocks have been
// seen to use.
var conditionCodes = map[string]string{
	"others": "", "duplicate_object": "42710", "duplicate_table": "42P07", "duplicate_column": "42701", "duplicate_schema": "42P06",
	"duplicate_function": "42723", "duplicate_database": "42P04", "duplicate_alias": "42712", "undefined_object": "42704",
	"undefined_table": "42P01", "undefined_column": "42703", "undefined_function": "42883", "invalid_schema_name": "3F000",
	"unique_violation": "23505", "foreign_key_violation": "23503", "not_null_violation": "23502", "check_violation": "23514",
	"invalid_table_definition": "42P16", "invalid_object_definition": "42P17", "dependent_objects_still_exist": "2BP01",
	"object_in_use": "55006", "insufficient_privilege": "42501", "feature_not_supported": "0A000", "syntax_error": "42601",
	"division_by_zero": "22012", "raise_exception": "P0001", "wrong_object_type": "42809", "invalid_parameter_value": "22023",
	"datatype_mismatch": "42804", "lock_not_available": "55P03", "object_not_in_prerequisite_state": "55000",
}

// handler parses an exception handler, starting after its WHEN.
func (r *plpgsqlParser) handler() (h ast.Handler, err error) {
	for more := true; more; more = r.accept("or") {
		t := r.tok()
		r.i = min(r.i+1, len(r.toks)-1)
		if strings.EqualFold(r.text(t), "sqlstate") && r.tok().Kind == lexer.KindString {
			h.Codes = append(h.Codes, r.tok().Text)
			r.i++
			continue
		}
		code, known := conditionCodes[strings.ToLower(r.text(t))]
		if !known {
			return h, pgerror.New(pgerror.UndefinedObject, "unrecognized exception condition \"%s\"", r.text(t))
		}
		h.Codes = append(h.Codes, code)
	}
	if !r.accept("then") {
		return h, r.syntaxError()
	}
	h.Steps, err = r.steps("when", "end")
	return h, err
}
