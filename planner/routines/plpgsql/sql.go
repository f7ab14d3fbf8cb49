package plpgsql

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// sqlStatement is a static SQL statement or EXECUTE, with an optional INTO clause.
type sqlStatement struct {
	query query
	into  *into
	// counting is set if query stops after its first row. It is the same query, but reads a second row for the check too_many_rows.
	counting *query
}

// staticStatement parses an SQL statement and replaces its INTO clause with spaces.
func (p *parser) staticStatement() *sqlStatement {
	s, start := &sqlStatement{}, p.i
	definesRoutine := p.at("create") && (p.is(1, "function", "procedure") || p.is(3, "function", "procedure") && p.is(1, "or"))
	var intoStart, intoEnd int32
	for depth := 0; depth > 0 || !p.at(";"); {
		switch {
		case p.atEnd():
			p.errorNear("unexpected end of function definition")
			return s
		case p.at("into") && !p.is(-1, "insert", "merge", "as", ".") && !definesRoutine:
			if s.into != nil {
				p.errorNear("INTO specified more than once")
			}
			intoStart = p.tok().Start
			s.into, intoEnd = p.into(), p.tok().Start
			continue
		case p.at("("), definesRoutine && p.at("begin", "case"):
			depth++
		case p.at(")"), definesRoutine && p.at("end"):
			depth--
		}
		p.advance()
	}
	text := p.textSince(start)
	if base := p.toks[start].Start; s.into != nil {
		after := text[min(int(intoEnd-base), len(text)):]
		text = strings.TrimSpace(text[:intoStart-base] + strings.Repeat(" ", int(intoEnd-intoStart)) + after)
	}
	s.query.text = p.addStatement(text, start)
	if s.into != nil {
		s.query.text.MaxRows = 2 // a second row is an error, except in a SELECT without STRICT
		if !s.into.strict && p.toks[start].IsWord("select") {
			counting := *s.query.text
			s.counting = &query{text: &counting}
			s.query.text.MaxRows = 1
		}
	}
	return s
}

func (p *parser) into() *into {
	p.expect("into")
	strict := p.accept("strict")
	return &into{strict: strict, targets: p.targets()}
}

// dynamicStatement parses the rest of EXECUTE. INTO and USING may come in either order.
func (p *parser) dynamicStatement() *sqlStatement {
	s := &sqlStatement{query: query{dynamic: true, text: p.expression(";", "into", "using")}}
	for {
		switch {
		case s.into == nil && p.at("into"):
			s.into = p.into()
		case s.query.using == nil && p.accept("using"):
			s.query.using = p.expressions(";", "into", "using")
		default:
			return s
		}
	}
}

// query parses a static query, or EXECUTE with an optional USING clause.
func (p *parser) query(terminator string) query {
	if !p.accept("execute") {
		return query{text: p.sqlStatement(terminator)}
	}
	q := query{dynamic: true, text: p.expression(terminator, "using")}
	if p.accept("using") {
		q.using = p.expressions(terminator)
	}
	return q
}

func (s *sqlStatement) execute(f *frame) (*jump, error) {
	q, oneRow := &s.query, (*extraCheck)(nil)
	if s.into != nil && !q.dynamic {
		if oneRow = enabledCheck(f.host, "too_many_rows"); oneRow != nil && s.counting != nil {
			q = s.counting
		}
	}
	r, err := f.open(q)
	if err != nil {
		return nil, err
	}
	defer closeResult(r)
	return nil, s.useResult(f, r, oneRow)
}

// useResult sets the targets, FOUND and the row count. oneRow is the check too_many_rows, or nil.
func (s *sqlStatement) useResult(f *frame, r *routine.Result, oneRow *extraCheck) error {
	modifies := slices.Contains([]string{"INSERT", "UPDATE", "DELETE", "MERGE"}, r.Tag)
	if f.rowCount = r.RowCount; !s.query.dynamic && (modifies || r.Columns != nil && r.Tag == "SELECT") {
		f.setFound(r.RowCount > 0)
	}
	switch {
	case s.into == nil && r.Columns != nil && !s.query.dynamic:
		e := pgerror.New(pgerror.SyntaxError, "query has no destination for result data")
		if r.Tag == "SELECT" {
			e.Hint = "If you want to discard the results of a SELECT, use PERFORM instead."
		}
		return e
	case s.into == nil:
		return nil
	case r.Columns == nil:
		return pgerror.New(pgerror.SyntaxError, "INTO used with a command that cannot return data")
	case r.RowCount > 1 && s.query.dynamic && s.into.strict:
		return pgerror.New(tooManyRows, "query returned more than one row")
	case r.RowCount > 1 && !s.query.dynamic && (s.into.strict || modifies):
		return errSeveralRows()
	case r.RowCount > 1 && oneRow != nil:
		if err := oneRow.report(errSeveralRows()); err != nil {
			return err
		}
		f.rowCount = 1
	case !s.query.dynamic:
		f.rowCount = min(f.rowCount, 1)
	}
	row, ok, err := r.Next(f.ctx)
	if err != nil {
		return err
	}
	if !ok && s.into.strict {
		return pgerror.New(noDataFound, "query returned no rows")
	}
	return f.assignRow(s.into.targets, r, row)
}

func errSeveralRows() *pgerror.Error {
	return pgerror.New(tooManyRows, "query returned more than one row").WithHint("Make sure the query returns a single row, or use LIMIT 1.")
}

// open runs a query. The caller must close the result.
func (f *frame) open(q *query) (*routine.Result, error) {
	if !q.dynamic {
		f.vars.scope = q.text.scope
		return f.executeSQL(&q.text.Statement, &f.vars, q.context(q.text.context))
	}
	text, ok, err := f.evaluateText(q.text)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, pgerror.New(pgerror.NullValueNotAllowed, "query string argument of EXECUTE is null")
	}
	values, held := make(usingValues, len(q.using)), temporary{f: f}
	defer held.release()
	for i, s := range q.using {
		if values[i], err = f.evaluate(s); err == nil {
			err = held.add(values[i].Datum.MemoryBytes())
		}
		if err != nil {
			return nil, err
		}
	}
	return f.executeSQL(&routine.Statement{SQL: text, Dynamic: true, Cursor: q.cursor, Loop: q.iterated && !q.cursor}, values, q.context(quotedContext("SQL statement", text)))
}

// context returns the CONTEXT line for the errors of the query, given the usual one.
func (q *query) context(line string) string {
	if q.iterated {
		return ""
	}
	return line
}

// openRows is like open, for a query that must return rows.
func (f *frame) openRows(q *query) (*routine.Result, error) {
	r, err := f.open(q)
	if err == nil && r.Columns == nil {
		closeResult(r)
		return nil, pgerror.New(pgerror.InvalidCursorDefinition, "cannot open %s query as cursor", r.Tag)
	}
	return r, err
}

func (f *frame) executeStatic(s *sqlText) (*routine.Result, error) {
	f.vars.scope = s.scope
	return f.executeSQL(&s.Statement, &f.vars, s.context)
}

func (f *frame) executeSQL(s *routine.Statement, vars routine.Variables, context string) (*routine.Result, error) {
	f.place.sql = context
	r, err := f.host.Execute(f.ctx, s, vars)
	f.place.sql = ""
	return r, withSQLContext(err, context)
}

func closeResult(r *routine.Result) {
	if r.Rows != nil {
		r.Close()
	}
}

// perform is PERFORM.
type perform struct{ text *sqlText }

func (p *parser) perform() perform {
	start := p.i
	p.skipTo("statement", ";")
	return perform{p.addStatement("SELECT "+p.textSince(start), start)}
}

func (s perform) execute(f *frame) (*jump, error) {
	r, err := f.executeStatic(s.text)
	if err != nil {
		return nil, err
	}
	f.rowCount = r.RowCount
	f.setFound(r.RowCount > 0)
	closeResult(r)
	return nil, nil
}

// callStatement is CALL or DO.
type callStatement struct {
	text *sqlText
	args []*target // in the written order; nil for an argument that is not a variable
}

func (p *parser) call() *callStatement {
	s, start := &callStatement{}, p.i
	p.skipTo("statement", "(", ";")
	for more := p.accept("(") && !p.at(")"); more; more = p.accept(",") {
		if p.is(1, "=>", ":=") {
			p.advance()
			p.advance()
		}
		var t *target
		if p.atName() {
			name := p.dottedName()
			if slot, used, ok := p.lookup(name); ok && p.at(",", ")") {
				t = new(fieldTarget(slot, name[used:]))
			}
		}
		s.args = append(s.args, t)
		p.skipTo("expression", ")", ",")
	}
	p.expect(")")
	s.text = p.addStatement(p.textSince(start), start)
	return s
}

func (s *callStatement) execute(f *frame) (*jump, error) {
	r, err := f.executeStatic(s.text)
	if err != nil {
		return nil, err
	}
	defer closeResult(r)
	if len(r.Outputs) == 0 {
		return nil, nil
	}
	row, _, err := r.Next(f.ctx)
	if err != nil {
		return nil, err
	}
	for i, arg := range r.Outputs {
		if arg < 0 || arg >= len(s.args) || s.args[arg] == nil {
			return nil, pgerror.New(pgerror.SyntaxError,
				"procedure parameter %q is an output parameter but corresponding argument is not writable", r.Columns.Names[i])
		}
		if v := f.prog.variables[s.args[arg].slot]; v.constant {
			return nil, errConstant(v)
		}
		if err := f.assign(*s.args[arg], column(r, row, i)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}
