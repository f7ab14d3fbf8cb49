package dialect

import (
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// setting parses SET, SHOW and RESET.
func (p *parser) setting() (ast.Statement, error) {
	t := p.advance()
	if t.Text == "set" {
		return p.set(t)
	}
	if t.Text == "show" && p.isSoftKeyword(p.tok(), "placement") && p.isSoftKeyword(p.peek(1), "history") {
		p.i += 2
		return p.placementHistory(t)
	}
	if t.Text == "show" && p.isSoftKeyword(p.tok(), "placement") && p.isSoftKeyword(p.peek(1), "advice") {
		p.i += 2
		return p.placementAdvice(t)
	}
	name, ok := p.specialSetting()
	if !ok {
		if p.acceptWord("all") {
			name = "all"
		} else {
			var err error
			if name, err = p.settingName(); err != nil {
				return nil, err
			}
		}
	}
	if t.Text == "show" {
		return &ast.Show{Pos: at(t), Name: name}, nil
	}
	return &ast.Reset{Pos: at(t), Name: name}, nil
}

// specialSetting parses a setting name that SHOW and RESET spell as several keywords, such as TIME ZONE.
func (p *parser) specialSetting() (string, bool) {
	switch {
	case p.acceptWords("time", "zone"):
		return "timezone", true
	case p.acceptWords("transaction", "isolation", "level"):
		return "transaction_isolation", true
	case p.acceptWords("session", "authorization"):
		return "session_authorization", true
	}
	return "", false
}

// settingName parses the name of a setting, which may have dotted prefixes.
func (p *parser) settingName() (string, error) {
	name, err := p.colID()
	if err != nil {
		return "", err
	}
	s := lexer.FoldASCII(name.Name)
	for p.acceptSymbol(".") {
		next, err := p.colID()
		if err != nil {
			return "", err
		}
		s += "." + lexer.FoldASCII(next.Name)
	}
	return s, nil
}

// setConstraints parses SET CONSTRAINTS, starting at CONSTRAINTS.
func (p *parser) setConstraints(pos ast.Pos) (ast.Statement, error) {
	p.i++
	s := &ast.SetConstraints{Pos: pos}
	if !p.acceptWord("all") {
		var err error
		if s.Names, err = p.qualifiedNames(); err != nil {
			return nil, err
		}
	}
	if s.Deferred = p.acceptWord("deferred"); !s.Deferred && !p.acceptWord("immediate") {
		return nil, p.syntaxError()
	}
	return s, nil
}

// set parses a SET statement, starting after the keyword SET.
func (p *parser) set(t *lexer.Token) (ast.Statement, error) {
	s := &ast.Set{Pos: at(t)}
	switch {
	case p.atWord("local") && !p.atSettingName():
		p.i++
		s.Scope = ast.LocalScope
	case p.atWord("session") && !p.atSettingName():
		if p.acceptWords("session", "characteristics", "as", "transaction") {
			modes, err := p.transactionModes(true)
			return &ast.SetTransaction{Pos: at(t), Session: true, Modes: modes}, err
		}
		if !p.atWords("session", "authorization") {
			p.i++
		}
	case p.atWord("constraints") && !p.atSettingName():
		return p.setConstraints(s.Pos)
	}
	if p.atWord("transaction") && !p.atSettingName() {
		return p.setTransaction(t)
	}
	if special, err := p.setSpecial(s); special || err != nil {
		return s, err
	}
	var err error
	if s.Name, err = p.settingName(); err != nil {
		return nil, err
	}
	if p.atWords("from", "current") {
		return nil, p.unsupported(p.pos(), "SET ... FROM CURRENT")
	}
	if !p.acceptSymbol("=") && !p.acceptWord("to") {
		return nil, p.syntaxError()
	}
	if p.acceptWord("default") {
		return s, nil
	}
	for {
		v, err := p.settingValue()
		if err != nil {
			return nil, err
		}
		s.Values = append(s.Values, v)
		if !p.acceptSymbol(",") {
			return s, nil
		}
	}
}

// atSettingName reports whether the current word is used as the name of a setting, that is, whether TO, = or a dot
// follows it.
func (p *parser) atSettingName() bool {
	next := p.peek(1)
	return next.IsWord("to") || next.IsSymbol("=") || next.IsSymbol(".")
}

// settingValue parses a number, a string or a word.
func (p *parser) settingValue() (ast.Expr, error) {
	t := p.tok()
	switch {
	case t.Kind == lexer.KindKeyword && t.IsReserved() && !p.atAnyWord("true", "false", "on"):
		return nil, p.syntaxError()
	case t.Kind == lexer.KindParam:
		return nil, p.syntaxError()
	}
	return p.optionValue()
}

// setSpecial parses a form of SET that has special syntax, such as SET TIME ZONE, and reports whether it found one.
func (p *parser) setSpecial(s *ast.Set) (bool, error) {
	if p.atSettingName() {
		return false, nil
	}
	switch {
	case p.acceptWords("time", "zone"):
		s.Name = "timezone"
		return true, p.timeZoneValue(s)
	case p.acceptWord("names"):
		s.Name = "client_encoding"
		if p.acceptWord("default") || p.tok().Kind == lexer.KindEnd {
			return true, nil
		}
		return true, p.setString(s, false)
	case p.acceptWord("schema"):
		s.Name = "search_path"
		return true, p.setString(s, false)
	case p.acceptWord("role"):
		s.Name = "role"
		return true, p.setString(s, true)
	case p.acceptWords("session", "authorization"):
		s.Name = "session_authorization"
		if p.acceptWord("default") {
			return true, nil
		}
		return true, p.setString(s, true)
	case p.atWord("catalog"):
		return true, pgerror.New(pgerror.FeatureNotSupported, "current database cannot be changed").
			At(int(p.peek(1).Char))
	case p.atWords("xml"):
		return true, p.unsupported(p.pos(), "SET XML OPTION")
	}
	return false, nil
}

// setString parses a string literal as the value of s. If the second argument is true, it also accepts an identifier
// or a non-reserved keyword.
func (p *parser) setString(s *ast.Set, word bool) error {
	t := p.tok()
	if t.Kind != lexer.KindString && !(word && t.IsLabel() && !t.IsReserved()) {
		return p.syntaxError()
	}
	p.i++
	s.Values = []ast.Expr{&ast.Literal{Pos: at(t), Kind: ast.String, Text: t.Text}}
	return nil
}

// timeZoneValue parses the rest of SET TIME ZONE.
func (p *parser) timeZoneValue(s *ast.Set) error {
	if p.acceptWord("default") || p.acceptWord("local") {
		return nil
	}
	if p.atWord("interval") {
		e, ok, err := p.typeConstant()
		if err != nil {
			return err
		}
		if !ok {
			return p.syntaxError()
		}
		if f := e.(*ast.Cast).Type.Fields; f != "" && f != "hour" && f != "hour to minute" {
			return p.errorf(ast.Pos(e.Position()), "time zone interval must be HOUR or HOUR TO MINUTE")
		}
		s.Values = []ast.Expr{e}
		return nil
	}
	if p.tok().Kind == lexer.KindKeyword {
		return p.syntaxError()
	}
	v, err := p.optionValue()
	s.Values = []ast.Expr{v}
	return err
}

// setTransaction parses SET TRANSACTION.
func (p *parser) setTransaction(t *lexer.Token) (ast.Statement, error) {
	p.i++
	s := &ast.SetTransaction{Pos: at(t)}
	var err error
	if p.acceptWord("snapshot") {
		s.Snapshot, err = p.stringLiteral()
		return s, err
	}
	s.Modes, err = p.transactionModes(true)
	return s, err
}
