package dialect

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
)

// createDatabase parses CREATE DATABASE.
func (p *parser) createDatabase() (ast.Statement, error) {
	c := &ast.CreateDatabase{Pos: p.pos()}
	p.i += 2
	var err error
	if c.Name, err = p.colID(); err != nil {
		return nil, err
	}
	p.acceptWord("with")
	for p.tok().Kind != lexer.KindEnd {
		if p.acceptWord("owner") {
			p.acceptSymbol("=")
			owner, err := p.roleName()
			if err != nil {
				return nil, err
			}
			c.Owner = &owner
			continue
		}
		template, option := p.atWord("template"), localeOption(&c.Locale, strings.ToLower(p.src[p.tok().Start:p.tok().End]))
		if err := p.databaseOption("CREATE"); err != nil {
			return nil, err
		}
		last := p.toks[p.i-1]
		value := strings.Trim(p.src[last.Start:last.End], `'"`)
		if template {
			c.Empty = strings.EqualFold(value, "template0")
		}
		if option != nil && !last.IsWord("default") {
			*option = &value
		}
	}
	return c, nil
}

// databaseOptions lists the accepted values for each option of CREATE DATABASE. A nil list accepts any value.
var databaseOptions = map[string][]string{
	"template": {"template0", "template1", "default"}, "encoding": {"utf8", "utf-8", "unicode", "6", "default"},
	"locale": nil, "lc_collate": nil, "lc_ctype": nil, "locale_provider": nil, "icu_locale": nil, "collation_version": nil, "strategy": nil,
	"tablespace": {"pg_default", "default"}, "connection limit": {"-1"}, "allow_connections": {"true", "default"}, "is_template": {"false", "default"},
}

// atAlterableOption reports whether the next token starts a database option that is also valid in ALTER DATABASE.
func (p *parser) atAlterableOption() bool {
	t := p.tok()
	name := strings.ToLower(p.src[t.Start:t.End])
	return name == "connection" || name == "allow_connections" || name == "is_template"
}

// databaseOption parses one database option. It accepts only the values that databaseOptions allows.
func (p *parser) databaseOption(verb string) error {
	t := p.advance()
	name := strings.ToLower(p.src[t.Start:t.End])
	if name == "connection" && p.acceptWord("limit") {
		name += " limit"
	}
	values, known := databaseOptions[name]
	if !known {
		return p.syntaxErrorAt(t)
	}
	p.acceptSymbol("=")
	start := p.tok()
	p.acceptSymbol("-")
	end := p.advance()
	if end.Kind == lexer.KindEnd {
		return p.syntaxErrorAt(end)
	}
	value := strings.ToLower(strings.Trim(p.src[start.Start:end.End], `'"`))
	if slices.Contains(values, value) {
		return nil
	}
	if values == nil {
		return nil
	}
	return p.unsupported(at(t), "%s DATABASE with %s %s", verb, name, value)
}

// dropDatabase parses DROP DATABASE.
func (p *parser) dropDatabase() (ast.Statement, error) {
	d := &ast.DropDatabase{Pos: p.pos()}
	p.i += 2
	d.IfExists = p.ifExists()
	var err error
	if d.Name, err = p.colID(); err != nil {
		return nil, err
	}
	if with := p.acceptWord("with"); with || p.atSymbol("(") {
		for more := p.acceptSymbol("("); more; more = p.acceptSymbol(",") {
			if err := p.expectWord("force"); err != nil {
				return nil, err
			}
			d.Force = true
		}
		if !d.Force || !p.acceptSymbol(")") {
			return nil, p.syntaxError()
		}
	}
	return d, nil
}
