package dialect

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// localeOption returns the member of l that an option of CREATE COLLATION or CREATE DATABASE sets, or nil.
func localeOption(l *ast.Locale, name string) **string {
	switch name {
	case "provider", "locale_provider":
		return &l.Provider
	case "locale":
		return &l.Locale
	case "lc_collate":
		return &l.Collate
	case "lc_ctype":
		return &l.CType
	case "icu_locale":
		return &l.ICULocale
	}
	return nil
}

// createCollation parses CREATE COLLATION.
func (p *parser) createCollation() (ast.Statement, error) {
	c := &ast.CreateCollation{Pos: p.pos()}
	p.i += 2
	var err error
	if c.IfNotExists, err = p.ifNotExists(); err != nil {
		return nil, err
	}
	if c.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	if p.acceptWord("from") {
		return c, readInto(&c.From, p.qualifiedName)
	}
	if err := p.expectSymbol("("); err != nil {
		return nil, err
	}
	for more := true; more; more = p.acceptSymbol(",") {
		if err := p.collationOption(c); err != nil {
			return nil, err
		}
	}
	return c, p.expectSymbol(")")
}

// collationOption parses name = value. VERSION has no effect.
func (p *parser) collationOption(c *ast.CreateCollation) error {
	name, err := p.label()
	if err != nil {
		return err
	}
	if !slices.Contains([]string{"provider", "locale", "lc_collate", "lc_ctype", "deterministic", "version"}, name.Name) {
		return p.errorf(name.Pos, "collation attribute \"%s\" not recognized", name.Name)
	}
	if err := p.expectSymbol("="); err != nil {
		return err
	}
	t := p.advance()
	if t.Kind == lexer.KindEnd || t.IsPunctuation() {
		return p.syntaxErrorAt(t)
	}
	value := strings.Trim(p.src[t.Start:t.End], `'"`)
	if option := localeOption(&c.Locale, name.Name); option != nil {
		*option = &value
	}
	if name.Name == "deterministic" && !slices.Contains([]string{"true", "on", "1"}, strings.ToLower(value)) {
		return p.unsupported(name.Pos, "a nondeterministic collation")
	}
	return nil
}

// alterCollation parses ALTER COLLATION.
func (p *parser) alterCollation() (ast.Statement, error) {
	a := &ast.AlterCollation{Pos: p.pos()}
	p.i += 2
	var err error
	if a.Name, err = p.qualifiedName(); err != nil {
		return nil, err
	}
	switch {
	case p.acceptWords("rename", "to"):
		err = readInto(&a.Rename, p.colID)
	case p.acceptWords("set", "schema"):
		err = readInto(&a.Schema, p.colID)
	case p.acceptWords("owner", "to"):
		err = readInto(&a.Owner, p.roleName)
	default:
		err = p.expectWord("refresh", "version")
	}
	return a, err
}

// dropCollation parses DROP COLLATION.
func (p *parser) dropCollation() (ast.Statement, error) {
	d := &ast.DropCollation{Pos: p.pos()}
	p.i += 2
	var err error
	d.IfExists, d.Names, d.Cascade, err = parseDropList(p, p.qualifiedName)
	return d, err
}
