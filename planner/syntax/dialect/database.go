package dialect

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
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
		if p.acceptWord("template") {
			if c.Template, err = p.templateName(); err != nil {
				return nil, err
			}
			continue
		}
		option := localeOption(&c.Locale, strings.ToLower(p.src[p.tok().Start:p.tok().End]))
		if err := p.databaseOption("CREATE", &c.Options); err != nil {
			return nil, err
		}
		last := p.toks[p.i-1]
		value := strings.Trim(p.src[last.Start:last.End], `'"`)
		if option != nil && !last.IsWord("default") {
			*option = &value
		}
	}
	return c, nil
}

// templateName parses the value of the option TEMPLATE. It returns "" for DEFAULT.
func (p *parser) templateName() (string, error) {
	p.acceptSymbol("=")
	if p.acceptWord("default") {
		return "", nil
	}
	if t := p.tok(); t.Kind == lexer.KindString && t.Text != "" {
		return p.advance().Text, nil
	}
	name, err := p.colID()
	return name.Name, err
}

// databaseOptions lists the accepted values for each option of CREATE DATABASE. A nil list accepts any value.
var databaseOptions = map[string][]string{
	"encoding": {"utf8", "utf-8", "unicode", "6", "default"},
	"locale":   nil, "lc_collate": nil, "lc_ctype": nil, "locale_provider": nil, "icu_locale": nil, "collation_version": nil, "strategy": nil,
	"tablespace": {"pg_default", "default"}, "connection limit": {"-1"}, "allow_connections": nil, "is_template": nil,
}

// atAlterableOption reports whether the next token starts a database option that is also valid in ALTER DATABASE.
func (p *parser) atAlterableOption() bool {
	t := p.tok()
	name := strings.ToLower(p.src[t.Start:t.End])
	return name == "connection" || name == "allow_connections" || name == "is_template"
}

// databaseOption parses one database option. It accepts only the values that databaseOptions allows.
func (p *parser) databaseOption(verb string, into *ast.DatabaseOptions) error {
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
	switch {
	case name == "is_template":
		return setBooleanOption(&into.IsTemplate, name, value, false)
	case name == "allow_connections":
		return setBooleanOption(&into.AllowConnections, name, value, true)
	case values == nil || slices.Contains(values, value):
		return nil
	}
	return p.unsupported(at(t), "%s DATABASE with %s %s", verb, name, value)
}

func setBooleanOption(option **bool, name, text string, byDefault bool) error {
	value, valid := map[string]bool{"true": true, "on": true, "1": true, "false": false, "off": false, "0": false, "default": byDefault}[text]
	switch {
	case *option != nil:
		return pgerror.New(pgerror.SyntaxError, "conflicting or redundant options")
	case !valid:
		return pgerror.New(pgerror.SyntaxError, "%s requires a Boolean value", name)
	}
	*option = &value
	return nil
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
