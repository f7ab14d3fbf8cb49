package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// routineKindAt returns the kind of routine that the token n positions ahead names, or "".
func (p *parser) routineKindAt(n int) ast.RoutineKind {
	for _, kind := range []ast.RoutineKind{ast.FunctionKind, ast.ProcedureKind, ast.AggregateKind, ast.AnyRoutine} {
		if p.peek(n).IsWord(string(kind)) {
			return kind
		}
	}
	return ""
}

// atCreateRoutine reports whether CREATE [OR REPLACE] FUNCTION, PROCEDURE or AGGREGATE comes next.
func (p *parser) atCreateRoutine() bool {
	return p.routineKindAt(1) != "" || p.atWords("create", "or", "replace") && p.routineKindAt(3) != ""
}

// createRoutine parses CREATE FUNCTION, CREATE PROCEDURE and CREATE AGGREGATE.
func (p *parser) createRoutine() (_ ast.Statement, err error) {
	c := &ast.CreateRoutine{Pos: at(p.advance()), Replace: p.acceptWords("or", "replace")}
	if c.Kind = p.routineKindAt(0); c.Kind == ast.AnyRoutine {
		return nil, p.syntaxError()
	}
	p.i++
	if c.Name, err = p.functionName(); err != nil {
		return nil, err
	}
	if c.Kind == ast.AggregateKind {
		return p.createAggregate(&ast.CreateAggregate{Pos: c.Pos, Replace: c.Replace, Name: c.Name})
	}
	if c.Args, err = p.routineArgs(p.argWithDefault); err != nil {
		return nil, err
	}
	if c.Kind == ast.FunctionKind && !p.atWords("returns", "null") && p.acceptWord("returns") {
		if err := p.routineResult(c); err != nil {
			return nil, err
		}
	}
	for more := true; more; {
		if more, err = p.createRoutineOption(c); err != nil {
			return nil, err
		}
	}
	return c, p.standardBody(c)
}

// functionName parses the possibly qualified name of a routine (gram.y: func_name).
func (p *parser) functionName() (ast.TableName, error) {
	if p.peek(1).IsSymbol(".") {
		return p.qualifiedName()
	}
	if !p.tok().IsFunctionName() {
		if p.tok().IsColID() {
			p.i++
		}
		return ast.TableName{}, p.syntaxError()
	}
	t := p.advance()
	return ast.TableName{Pos: at(t), Name: t.Text}, nil
}

// routineArgs parses a parenthesized list of arguments, which may be empty.
func (p *parser) routineArgs(one func() (ast.RoutineArg, error)) ([]ast.RoutineArg, error) {
	if err := p.expectSymbol("("); err != nil || p.acceptSymbol(")") {
		return nil, err
	}
	args, err := listOf(p, one)
	if err != nil {
		return nil, err
	}
	return args, p.expectSymbol(")")
}

func (p *parser) argMode() string {
	switch {
	case p.acceptWords("in", "out"):
		return "inout"
	case p.atAnyWord("in", "out", "inout", "variadic"):
		return p.advance().Text
	}
	return ""
}

// routineArg parses [mode] [name] type, or name mode type.
func (p *parser) routineArg() (a ast.RoutineArg, err error) {
	a.Pos = p.pos()
	a.Mode = p.argMode()
	start := p.i
	a.Type, err = p.routineType()
	if ended := p.atSymbol(",") || p.atSymbol(")") || p.atSymbol("=") || p.atAnyWord("default", "order"); err == nil && ended || !p.toks[start].IsFunctionName() {
		return a, err
	}
	a.Name, p.i = p.toks[start].Text, start+1
	if a.Mode == "" {
		a.Mode = p.argMode()
	}
	a.Type, err = p.routineType()
	return a, err
}

func (p *parser) argWithDefault() (ast.RoutineArg, error) {
	a, err := p.routineArg()
	if err == nil && (p.acceptWord("default") || p.acceptSymbol("=")) {
		start := p.i
		a.Default, err = p.expr()
		a.DefaultText = p.textSince(start)
	}
	return a, err
}

// routineType parses a type name or table.column%TYPE.
func (p *parser) routineType() (t ast.RoutineType, err error) {
	last := 0
	for p.peek(last + 1).IsSymbol(".") {
		last += 2
	}
	if last == 0 || !p.peek(last+1).IsSymbol("%") || !p.peek(last+2).IsWord("type") {
		t.TypeName, err = p.typeName()
		return t, err
	}
	t.Pos, t.Table = p.pos(), &ast.TableName{Pos: p.pos()}
	if last > 6 {
		return t, p.errorf(t.Pos, "improper %%TYPE reference (too many dotted names)")
	}
	for n := 0; n <= last; n += 2 {
		part, err := p.label()
		if err != nil {
			return t, err
		}
		t.Table.Catalog, t.Table.Schema, t.Table.Name, t.Name = t.Table.Schema, t.Table.Name, t.Name, part.Name
		p.i++ // the dot or the percent sign
	}
	p.i++
	return t, nil
}

// routineResult parses the clause after RETURNS.
func (p *parser) routineResult(c *ast.CreateRoutine) error {
	if !p.acceptWord("table") {
		c.ReturnsSet = p.acceptWord("setof")
		return readInto(&c.Returns, p.routineType)
	}
	if slices.ContainsFunc(c.Args, func(a ast.RoutineArg) bool { return a.Mode == "out" || a.Mode == "inout" }) {
		return pgerror.New(pgerror.SyntaxError, "OUT and INOUT arguments aren't allowed in TABLE functions")
	}
	columns, err := p.routineArgs(func() (a ast.RoutineArg, err error) {
		if !p.tok().IsFunctionName() {
			return a, p.syntaxError()
		}
		t := p.advance()
		a = ast.RoutineArg{Pos: at(t), Mode: "table", Name: t.Text}
		a.Type, err = p.routineType()
		return a, err
	})
	if err == nil && len(columns) == 0 {
		return p.syntaxErrorAt(&p.toks[p.i-1])
	}
	c.Args, c.ReturnsSet = append(c.Args, columns...), true
	return err
}

func (p *parser) errRedundantOption(position ast.Pos) error {
	return p.errorf(position, "conflicting or redundant options")
}

// createRoutineOption parses one attribute of CREATE FUNCTION, and reports whether there was one.
func (p *parser) createRoutineOption(c *ast.CreateRoutine) (found bool, err error) {
	position := p.pos()
	switch {
	case p.acceptWord("as"):
		if c.Source != nil {
			return false, p.errRedundantOption(position)
		}
		if c.Source, err = listOf(p, p.stringLiteral); err != nil {
			return false, err
		}
	case p.acceptWord("language"):
		if c.Language != "" {
			return false, p.errRedundantOption(position)
		}
		if t := p.tok(); t.Kind != lexer.KindString && (!t.IsLabel() || t.IsReserved()) {
			return false, p.syntaxError()
		}
		c.Language = p.advance().Text
	case p.atAnyWord("transform", "window"):
		return false, p.unsupported(position, "CREATE FUNCTION ... %s", upper(p.tok().Text))
	default:
		return p.routineOption(&c.Options)
	}
	return true, nil
}

// routineOption parses one attribute that ALTER FUNCTION accepts too, and reports whether there was one.
func (p *parser) routineOption(o *ast.RoutineOptions) (found bool, err error) {
	position, repeated, functionOnly := p.pos(), false, true
	flag := func(to **bool, value bool) { repeated, *to = *to != nil, &value }
	switch {
	case p.atAnyWord("immutable", "stable", "volatile"):
		repeated, o.Volatility = o.Volatility != "", p.advance().Text
	case p.acceptWord("strict"), p.acceptWords("returns", "null", "on", "null", "input"):
		flag(&o.Strict, true)
	case p.acceptWords("called", "on", "null", "input"):
		flag(&o.Strict, false)
	case p.acceptWord("leakproof"):
		flag(&o.Leakproof, true)
	case p.acceptWords("not", "leakproof"):
		flag(&o.Leakproof, false)
	case p.acceptWord("security"), p.acceptWords("external", "security"):
		if !p.atAnyWord("definer", "invoker") {
			return false, p.syntaxError()
		}
		flag(&o.SecurityDefiner, p.advance().Text == "definer")
		functionOnly = false
	case p.acceptWord("cost"):
		repeated = o.Cost != nil
		err = readInto(&o.Cost, p.estimate)
	case p.acceptWord("rows"):
		repeated = o.Rows != nil
		err = readInto(&o.Rows, p.estimate)
	case p.acceptWord("parallel"):
		var level ast.Ident
		level, err = p.colID()
		repeated, o.Parallel = o.Parallel != "", level.Name
	case p.atAnyWord("set", "reset"):
		var s ast.RoutineSetting
		s, err = p.routineSetting()
		o.Settings, functionOnly = append(o.Settings, s), false
	case p.atWord("support"):
		return false, p.unsupported(position, "a planner support function")
	default:
		return false, nil
	}
	if err == nil && repeated {
		err = p.errRedundantOption(position)
	}
	if functionOnly && o.FunctionOnly == 0 {
		o.FunctionOnly = position
	}
	return true, err
}

// estimate parses the number after COST or ROWS.
func (p *parser) estimate() (float64, error) {
	sign := ""
	if p.atSymbol("-") || p.atSymbol("+") {
		sign = p.advance().Text
	}
	n, err := strconv.ParseFloat(sign+p.tok().Text, 32)
	if kind := p.tok().Kind; err != nil || kind != lexer.KindInteger && kind != lexer.KindNumeric {
		return 0, p.syntaxError()
	}
	p.i++
	return n, nil
}

// routineSetting parses a SET or RESET clause of a routine.
func (p *parser) routineSetting() (ast.RoutineSetting, error) {
	start, position := p.i, p.pos()
	if p.acceptWord("set") {
		if name, err := p.settingName(); err == nil && p.acceptWords("from", "current") {
			return ast.RoutineSetting{Set: ast.Set{Pos: position, Name: name}, FromCurrent: true}, nil
		}
	}
	p.i = start
	stmt, err := p.setting()
	if err != nil {
		return ast.RoutineSetting{}, err
	}
	switch s := stmt.(type) {
	case *ast.Reset:
		return ast.RoutineSetting{Set: ast.Set{Pos: position, Name: s.Name}}, nil
	case *ast.Set:
		if s.Scope != ast.LocalScope {
			return ast.RoutineSetting{Set: *s}, nil
		}
	}
	return ast.RoutineSetting{}, p.syntaxErrorAt(&p.toks[start+2])
}

// standardBody parses RETURN expression or BEGIN ATOMIC ... END, if either comes next.
func (p *parser) standardBody(c *ast.CreateRoutine) (err error) {
	switch start := p.i; {
	case p.acceptWord("return"):
		_, err = p.expr()
		c.Body = &ast.StandardBody{Statements: []string{p.textSince(start)}}
	case p.acceptWords("begin", "atomic"):
		c.Body = &ast.StandardBody{Atomic: true}
		for err == nil && !p.acceptWord("end") {
			if start = p.i; p.acceptSymbol(";") {
				continue
			}
			if err = p.atomicStatement(); err == nil {
				c.Body.Statements = append(c.Body.Statements, p.textSince(start))
				err = p.expectSymbol(";")
			}
		}
	}
	return err
}

// atomicStatement checks the syntax of a statement between BEGIN ATOMIC and END.
func (p *parser) atomicStatement() (err error) {
	switch t := p.tok(); {
	case p.acceptWord("return"):
		_, err = p.expr()
	case p.atQueryStatement():
		end := p.i
		for p.toks[end].Kind != lexer.KindEnd && !p.toks[end].IsSymbol(";") {
			end++
		}
		semicolon := p.toks[end]
		p.toks[end].Kind, p.toks[end].Text = lexer.KindEnd, "" // a query extends to the end of the tokens
		_, err = p.queryStatement()
		p.toks[end] = semicolon
	case t.Kind == lexer.KindKeyword:
		return pgerror.New(pgerror.FeatureNotSupported, "%s is not yet supported in unquoted SQL function body", strings.ToUpper(t.Text))
	}
	return err
}

// routineName parses the name of an existing routine, with its optional argument types.
func (p *parser) routineName(kind ast.RoutineKind) (n ast.RoutineName, err error) {
	if kind != ast.AggregateKind && p.tok().IsColID() && !p.peek(1).IsSymbol("(") {
		n.Name, err = p.qualifiedName()
	} else {
		n.Name, err = p.functionName()
	}
	switch {
	case err != nil:
	case kind == ast.AggregateKind:
		n.HasArgs = true
		n.Args, err = p.aggregateArgs()
	case p.atSymbol("("):
		n.HasArgs = true
		n.Args, err = p.routineArgs(p.routineArg)
	}
	return n, err
}

// dropRoutine parses DROP FUNCTION, PROCEDURE, AGGREGATE and ROUTINE.
func (p *parser) dropRoutine() (_ ast.Statement, err error) {
	d := &ast.DropRoutine{Pos: p.pos(), Kind: p.routineKindAt(1)}
	p.i += 2
	d.IfExists, d.Routines, d.Cascade, err = parseDropList(p, func() (ast.RoutineName, error) { return p.routineName(d.Kind) })
	return d, err
}

// alterObject parses RENAME TO, SET SCHEMA or OWNER TO, and reports whether there was one of them.
func (p *parser) alterObject(a *ast.AlterObject) (found bool, err error) {
	switch {
	case p.acceptWords("rename", "to"):
		return true, readInto(&a.Rename, p.colID)
	case p.acceptWords("set", "schema"):
		return true, readInto(&a.Schema, p.colID)
	case p.acceptWords("owner", "to"):
		return true, readInto(&a.Owner, p.roleName)
	}
	return false, nil
}

// alterRoutine parses ALTER FUNCTION, PROCEDURE, AGGREGATE and ROUTINE.
func (p *parser) alterRoutine() (_ ast.Statement, err error) {
	a := &ast.AlterRoutine{Pos: p.pos(), Kind: p.routineKindAt(1)}
	p.i += 2
	if a.Routine, err = p.routineName(a.Kind); err != nil {
		return nil, err
	}
	if found, err := p.alterObject(&a.AlterObject); found {
		return a, err
	}
	if p.atWord("depends") || p.atWords("no", "depends") {
		return nil, p.unsupported(p.pos(), "DEPENDS ON EXTENSION")
	}
	start := p.i
	for more := a.Kind != ast.AggregateKind; more; {
		if more, err = p.routineOption(&a.Options); err != nil {
			return nil, err
		}
	}
	if p.i == start {
		return nil, p.syntaxError()
	}
	p.acceptWord("restrict")
	return a, nil
}
