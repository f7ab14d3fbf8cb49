package dialect

import (
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// typeName parses the name of a type with modifiers and array bounds.
func (p *parser) typeName() (ast.TypeName, error) {
	if p.atWord("setof") {
		return ast.TypeName{}, p.unsupported(p.pos(), "SETOF")
	}
	t, err := p.simpleType(false)
	if err != nil {
		return t, err
	}
	if p.acceptWord("array") {
		bound := int32(-1)
		if p.acceptSymbol("[") {
			if bound, err = p.integer(); err != nil {
				return t, err
			}
			if err := p.expectSymbol("]"); err != nil {
				return t, err
			}
		}
		t.Bounds = []int32{bound}
		return t, nil
	}
	for p.acceptSymbol("[") {
		bound := int32(-1)
		if !p.atSymbol("]") {
			if bound, err = p.integer(); err != nil {
				return t, err
			}
		}
		if err := p.expectSymbol("]"); err != nil {
			return t, err
		}
		t.Bounds = append(t.Bounds, bound)
	}
	return t, nil
}

// plainTypes maps the single-keyword type names that take no modifiers to their internal names.
var plainTypes = map[string]string{
	"int": "int4", "integer": "int4", "smallint": "int2", "bigint": "int8",
	"real": "float4", "boolean": "bool",
}

// isTypeWord reports whether the keyword w starts a type name that has special syntax in PostgreSQL's grammar.
func isTypeWord(w string) bool {
	switch w {
	case "int", "integer", "smallint", "bigint", "real", "boolean", "float", "double", "decimal", "dec",
		"numeric", "bit", "character", "char", "varchar", "national", "nchar", "timestamp", "time", "interval":
		return true
	}
	return false
}

// simpleType parses a type name without array bounds. The argument is true if the type belongs to a typed literal
// (type 'string'). In that case, bit and char have no default length.
func (p *parser) simpleType(constant bool) (ast.TypeName, error) {
	t := p.tok()
	if t.Kind != lexer.KindKeyword || !isTypeWord(t.Text) || t.Text == "double" && !p.peek(1).IsWord("precision") {
		return p.genericType()
	}
	out := ast.TypeName{Pos: at(t), Name: plainTypes[t.Text]}
	p.i++
	if out.Name != "" {
		return out, nil
	}
	var err error
	switch t.Text {
	case "float":
		err = p.floatType(&out)
	case "double":
		out.Name = "float8"
		err = p.expectWord("precision")
	case "decimal", "dec", "numeric":
		out.Name = "numeric"
		out.Mods, err = p.typeMods()
	case "bit":
		out.Name = "bit"
		err = p.lengthType(&out, "varbit", constant)
	case "varchar":
		out.Name = "varchar"
		err = p.length(&out)
	case "national":
		if !p.acceptWord("character") && !p.acceptWord("char") {
			return out, p.syntaxError()
		}
		out.Name = "bpchar"
		err = p.lengthType(&out, "varchar", constant)
	case "character", "char", "nchar":
		out.Name = "bpchar"
		err = p.lengthType(&out, "varchar", constant)
	case "timestamp", "time":
		err = p.timeType(&out, t.Text)
	case "interval":
		out.Name = "interval"
		if p.atSymbol("(") {
			err = p.length(&out)
		} else if !constant {
			err = p.intervalFields(&out)
		}
	}
	return out, err
}

// genericType parses a type name that has no special syntax.
func (p *parser) genericType() (ast.TypeName, error) {
	t := p.tok()
	if !t.IsFunctionName() {
		return ast.TypeName{}, p.syntaxError()
	}
	p.i++
	out := ast.TypeName{Pos: at(t), Name: t.Text}
	for n := 1; p.atSymbol("."); n++ {
		p.i++
		part, err := p.label()
		if err != nil {
			return out, err
		}
		if n == 3 {
			return out, p.tooManyNames(out.Pos, out.Catalog, out.Schema, out.Name, part.Name)
		}
		out.Catalog, out.Schema, out.Name = out.Schema, out.Name, part.Name
	}
	if p.atSymbol("%") && p.peek(1).IsWord("type") {
		return out, p.unsupported(out.Pos, "%%TYPE")
	}
	var err error
	out.Mods, err = p.typeMods()
	return out, err
}

// typeMods parses an optional list of integers in parentheses.
func (p *parser) typeMods() ([]int32, error) {
	if !p.acceptSymbol("(") {
		return nil, nil
	}
	var mods []int32
	for {
		negative := p.acceptSymbol("-")
		n, err := p.integer()
		if err != nil {
			return nil, err
		}
		if negative {
			n = -n
		}
		mods = append(mods, n)
		if !p.acceptSymbol(",") {
			return mods, p.expectSymbol(")")
		}
	}
}

// length parses an optional (n).
func (p *parser) length(out *ast.TypeName) error {
	if !p.acceptSymbol("(") {
		return nil
	}
	n, err := p.integer()
	if err != nil {
		return err
	}
	out.Mods = []int32{n}
	return p.expectSymbol(")")
}

// lengthType parses the [VARYING] [(n)] after bit or char. If both parts are absent, the length defaults to 1,
// except in a typed literal, which the constant argument indicates.
func (p *parser) lengthType(out *ast.TypeName, varying string, constant bool) error {
	fixed := !p.acceptWord("varying")
	if !fixed {
		out.Name = varying
	}
	if err := p.length(out); err != nil {
		return err
	}
	if fixed && !constant && out.Mods == nil {
		out.Mods = []int32{1}
	}
	return nil
}

// floatType parses float(n).
func (p *parser) floatType(out *ast.TypeName) error {
	position := p.peek(1)
	out.Name = "float8"
	if err := p.length(out); err != nil || out.Mods == nil {
		return err
	}
	n := out.Mods[0]
	out.Mods = nil
	switch {
	case n < 1:
		return invalidParameter(at(position), "precision for type float must be at least 1 bit")
	case n <= 24:
		out.Name = "float4"
	case n > 53:
		return invalidParameter(at(position), "precision for type float must be less than 54 bits")
	}
	return nil
}

// timeType parses the optional precision and time zone clause of a timestamp or time type.
func (p *parser) timeType(out *ast.TypeName, name string) error {
	out.Name = name
	if err := p.length(out); err != nil {
		return err
	}
	if p.acceptWords("with", "time", "zone") {
		out.Name += "tz"
		return nil
	}
	p.acceptWords("without", "time", "zone")
	return nil
}

// intervalFields parses the optional fields of an interval type, such as YEAR TO MONTH.
func (p *parser) intervalFields(out *ast.TypeName) error {
	if !p.atAnyWord("year", "month", "day", "hour", "minute", "second") {
		return nil
	}
	first := p.advance().Text
	out.Fields = first
	last := first
	if p.atWord("to") {
		ends := map[string][]string{
			"year": {"month"}, "day": {"hour", "minute", "second"},
			"hour": {"minute", "second"}, "minute": {"second"},
		}[first]
		p.i++
		if !p.atAnyWord(ends...) {
			return p.syntaxError()
		}
		last = p.advance().Text
		out.Fields += " to " + last
	}
	if last == "second" {
		return p.length(out)
	}
	return nil
}
