package plpgsql

import (
	"context"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// maxNesting limits the depth of nested statements in one body.
const maxNesting = 500

// parser reads a body. It keeps its first error and then skips to the end of the text, so productions need not check
// for errors. They may return incomplete nodes in that case.
type parser struct {
	prog     *Program
	src      string
	toks     []lexer.Token
	lines    []int32 // the line of each token
	i        int
	depth    int
	scope    *scope
	conflict routine.NameConflict
	err      error
	errLine  int
}

func newParser(prog *Program) *parser {
	return &parser{prog: prog, scope: (*scope)(nil).nested(prog.name, false)}
}

func (p *parser) parse(ctx context.Context, source string) (*Program, error) {
	var err error
	if p.toks, err = lexer.ScanBlock(ctx, source); err != nil {
		return nil, p.prog.compileError(err, lineOfError(source, err))
	}
	p.src, p.lines = source, make([]int32, len(p.toks))
	line, counted := int32(1), int32(0)
	for i := range p.toks {
		line += int32(strings.Count(source[counted:p.toks[i].Start], "\n"))
		p.lines[i], counted = line, p.toks[i].Start
	}
	p.prog.found = p.declare(&variable{name: "found"})
	p.options()
	p.prog.body = p.block(p.label())
	p.accept(";")
	if !p.atEnd() {
		p.syntaxError()
	}
	if p.err != nil {
		return nil, p.prog.compileError(p.err, p.errLine)
	}
	return p.prog, nil
}

// lineOfError returns the line of an error that has a position in source.
func lineOfError(source string, err error) int {
	line, position := 1, pgerror.From(err).Position
	for _, c := range source {
		if position--; position <= 0 {
			break
		}
		if c == '\n' {
			line++
		}
	}
	return line
}

// nameConflicts lists the values of #variable_conflict, in the order of the routine.NameConflict constants.
var nameConflicts = []string{"error", "use_variable", "use_column"}

// options parses the compiler options at the start of a body.
func (p *parser) options() {
	for p.accept("#") {
		switch {
		case p.accept("variable_conflict"):
			p.conflict = routine.NameConflict(p.expectOneOf(nameConflicts...))
		case p.accept("print_strict_params"):
			if p.expectOneOf("off", "on") == 1 {
				p.fail(pgerror.NotSupported("#print_strict_params"))
			}
		default:
			p.syntaxError()
		}
	}
}

// declare adds a variable to the current scope and returns its slot.
func (p *parser) declare(v *variable) int {
	slot := len(p.prog.variables)
	p.prog.variables = append(p.prog.variables, v)
	p.scope = p.scope.with(v.name, slot)
	return slot
}

func (p *parser) peek(n int) *lexer.Token { return &p.toks[min(p.i+n, len(p.toks)-1)] }
func (p *parser) tok() *lexer.Token       { return p.peek(0) }
func (p *parser) line() int               { return int(p.lines[p.i]) }
func (p *parser) atEnd() bool             { return p.tok().Kind == lexer.KindEnd }

func (p *parser) advance() *lexer.Token {
	t := p.tok()
	p.i = min(p.i+1, len(p.toks)-1)
	return t
}

// is reports whether the token at offset n is one of the given unquoted words or punctuation marks.
func (p *parser) is(n int, texts ...string) bool {
	t := p.peek(n)
	return (t.IsPunctuation() || t.IsLabel() && p.src[t.End-1] != '"') && slices.Contains(texts, t.Text)
}

func (p *parser) at(texts ...string) bool { return p.is(0, texts...) }

func (p *parser) accept(texts ...string) bool {
	if !p.at(texts...) {
		return false
	}
	p.advance()
	return true
}

// expect consumes a sequence of words or punctuation marks.
func (p *parser) expect(sequence ...string) {
	for _, text := range sequence {
		if !p.accept(text) {
			p.syntaxError()
		}
	}
}

// expectOneOf consumes one of the words and returns its index.
func (p *parser) expectOneOf(words ...string) int {
	for i, word := range words {
		if p.accept(word) {
			return i
		}
	}
	p.syntaxError()
	return 0
}

func (p *parser) fail(err error) {
	if p.err == nil {
		p.err, p.errLine = err, p.line()
	}
	p.i = len(p.toks) - 1
}

func (p *parser) reject(code, format string, args ...any) { p.fail(pgerror.New(code, format, args...)) }

func (p *parser) syntaxError() { p.errorNear("syntax error") }

func (p *parser) errorNear(message string) {
	if t := p.tok(); t.Kind != lexer.KindEnd {
		p.reject(pgerror.SyntaxError, "%s at or near %q", message, p.src[t.Start:t.End])
	}
	p.reject(pgerror.SyntaxError, "%s at end of input", message)
}

// reservedWords cannot name variables unless they are quoted.
var reservedWords = strings.Fields(`all begin by case declare else end execute for foreach from if in into loop not null
	or strict then to using when while`)

func (p *parser) atName() bool {
	return p.tok().Kind == lexer.KindParam || p.tok().IsLabel() && !p.at(reservedWords...)
}

// name consumes an identifier, or a parameter such as $1.
func (p *parser) name() string {
	if !p.atName() {
		p.syntaxError()
	}
	t := p.advance()
	if t.Kind == lexer.KindParam {
		return "$" + t.Text
	}
	return t.Text
}

func (p *parser) dottedName() []string {
	parts := []string{p.name()}
	for p.at(".") && p.peek(1).IsLabel() {
		p.advance()
		parts = append(parts, p.advance().Text)
	}
	return parts
}

// lookup resolves a name before types are known. It assumes that any variable may be a row, unless the name also
// matches a label and one of its variables.
func (p *parser) lookup(name []string) (slot, used int, ok bool) {
	if slot, used, ok = p.scope.lookup(name[:min(len(name), 2)], func(int) bool { return false }); ok {
		return slot, used, true
	}
	return p.scope.lookup(name, func(int) bool { return true })
}

// tryVariable consumes the name of a whole variable. It consumes nothing if another token comes next.
func (p *parser) tryVariable() (slot int, ok bool) {
	if !p.atName() {
		return 0, false
	}
	start := p.i
	name := p.dottedName()
	if slot, used, ok := p.lookup(name); ok && used == len(name) {
		return slot, true
	}
	p.i = start
	return 0, false
}

// skipTo advances to the first of the terminators that is outside parentheses. what is "expression" or "statement".
func (p *parser) skipTo(what string, terminators ...string) {
	for depth := 0; depth > 0 || !p.at(terminators...); p.advance() {
		switch {
		case p.at("(", "["):
			depth++
		case p.at(")", "]"):
			if depth--; depth < 0 {
				p.errorNear("mismatched parentheses")
				return
			}
		case depth > 0 && (p.atEnd() || p.at(";")):
			p.errorNear("mismatched parentheses")
			return
		case p.atEnd() || p.at(";"):
			p.reject(pgerror.SyntaxError, "missing %q at end of SQL %s", strings.ToUpper(terminators[0]), what)
			return
		}
	}
}

// textSince returns the source from the token at index start up to the current token.
func (p *parser) textSince(start int) string {
	if p.i <= start {
		return ""
	}
	return p.src[p.toks[start].Start:p.toks[p.i-1].End]
}

// expression reads an expression up to one of the terminators, which it does not consume.
func (p *parser) expression(terminators ...string) *sqlText {
	start := p.i
	p.skipTo("expression", terminators...)
	return p.expressionSince(start)
}

func (p *parser) expressionSince(start int) *sqlText {
	if p.i == start {
		p.errorNear("missing expression")
	}
	s := p.addSQL(p.textSince(start), start)
	s.isExpression, s.context = true, quotedContext("SQL expression", s.SQL)
	// PostgreSQL mentions an expression if it runs as a query, or if it fails while its constants are folded.
	toks := p.toks[start:p.i]
	s.isSimple = slices.ContainsFunc(toks, func(t lexer.Token) bool { return t.IsColID() || t.Kind == lexer.KindParam }) &&
		!slices.ContainsFunc(toks, func(t lexer.Token) bool { return t.IsWord("select") })
	return s
}

// expressions reads a list of expressions that are separated by commas.
func (p *parser) expressions(terminators ...string) (list []*sqlText) {
	terminators = append(slices.Clip(terminators), ",")
	for more := true; more; more = p.accept(",") {
		list = append(list, p.expression(terminators...))
	}
	return list
}

// sqlStatement reads an SQL statement up to one of the terminators, which it does not consume.
func (p *parser) sqlStatement(terminators ...string) *sqlText {
	start := p.i
	if p.skipTo("statement", terminators...); p.i == start {
		p.errorNear("missing SQL statement")
	}
	return p.addStatement(p.textSince(start), start)
}

func (p *parser) addStatement(text string, start int) *sqlText {
	s := p.addSQL(text, start)
	s.context = quotedContext("SQL statement", text)
	return s
}

func (p *parser) addSQL(text string, start int) *sqlText {
	s := &sqlText{Statement: routine.Statement{SQL: text, Conflict: p.conflict}, scope: p.scope, line: int(p.lines[start])}
	p.prog.sql = append(p.prog.sql, s)
	return s
}

// statements parses statements up to one of the terminators, which it does not consume.
func (p *parser) statements(terminators ...string) (list []statement) {
	if p.depth++; p.depth > maxNesting {
		p.fail(errTooDeep().WithHint("PL/pgSQL statements can be nested at most %d levels deep.", maxNesting))
	}
	for !p.atEnd() && !p.at(terminators...) {
		if p.accept("null") {
			p.expect(";")
			continue
		}
		label := p.label()
		s := statement{line: p.line()}
		s.name, s.op = p.operation(label)
		p.expect(";")
		list = append(list, s)
	}
	p.depth--
	return list
}

// operation parses a statement without its semicolon, and returns its name for CONTEXT lines.
func (p *parser) operation(label string) (string, operation) {
	switch {
	case p.at("declare", "begin"):
		return "statement block", p.block(label)
	case p.accept("loop"):
		return "LOOP", p.whileLoop(label, nil)
	case p.accept("while"):
		condition := p.expression("loop")
		p.expect("loop")
		return "WHILE", p.whileLoop(label, condition)
	case p.accept("for"):
		return p.forLoop(label)
	case p.accept("foreach"):
		return "FOREACH over array", p.foreachLoop(label)
	case label != "":
		p.syntaxError()
	case p.atName() && p.is(1, ":=", "=", "[", "."):
		return "assignment", p.assignment()
	case p.accept("if"):
		return "IF", p.ifStatement()
	case p.accept("case"):
		return "CASE", p.caseStatement()
	case p.accept("exit"):
		return "EXIT", p.exit(false)
	case p.accept("continue"):
		return "CONTINUE", p.exit(true)
	case p.accept("return"):
		return p.returnStatement()
	case p.accept("raise"):
		return "RAISE", p.raise()
	case p.accept("assert"):
		return "ASSERT", p.assert()
	case p.accept("get"):
		return p.getDiagnostics()
	case p.accept("perform"):
		return "PERFORM", p.perform()
	case p.accept("execute"):
		return "EXECUTE", p.dynamicStatement()
	case p.at("call"):
		return "CALL", p.call()
	case p.at("do"):
		return "DO", &callStatement{text: p.sqlStatement(";")}
	case p.accept("commit"):
		return "COMMIT", p.transactionEnd(true)
	case p.accept("rollback"):
		return "ROLLBACK", p.transactionEnd(false)
	case p.accept("open"):
		return "OPEN", p.open()
	case p.accept("fetch"):
		return "FETCH", p.fetch(false)
	case p.at("move") && !p.movesRows():
		p.advance()
		return "MOVE", p.fetch(true)
	case p.accept("close"):
		return "CLOSE", closeCursor(p.cursorVariable())
	case p.atName() && !p.at("elsif", "elseif", "exception"):
		return "SQL statement", p.staticStatement()
	}
	p.syntaxError()
	return "", nil
}

// label parses an optional <<label>>.
func (p *parser) label() string {
	if !p.accept("<<") {
		return ""
	}
	name := p.name()
	p.expect(">>")
	return name
}

// endLabel parses the optional label after END or END LOOP.
func (p *parser) endLabel(label string) {
	if !p.atName() {
		return
	}
	switch end := p.name(); {
	case label == "":
		p.reject(pgerror.SyntaxError, "end label %q specified for unlabeled block", end)
	case end != label:
		p.reject(pgerror.SyntaxError, "end label %q differs from block's label %q", end, label)
	}
}
