//go:build integration

package work

import (
	"fmt"
	"strings"
)

// valueStyle is the way in which a statement spells its values.
type valueStyle int

const (
	literals valueStyle = iota
	castLiterals
	parameters
	castParameters
	valueStyles
)

// value returns a literal or a parameter.
func (g *generator) value(text, typ string) string {
	switch {
	case g.style == castLiterals || g.style == castParameters:
		return g.typedValue(text, typ)
	case g.style == literals && strings.HasSuffix(typ, "int"):
		return text
	}
	return g.untypedValue(text)
}

func (g *generator) typedValue(text, typ string) string {
	if g.spelling.IntN(2) == 0 { // drivers choose the type by the value, not by the column
		typ = strings.NewReplacer("bigint", "int", "varchar", "text").Replace(typ)
	}
	return g.untypedValue(text) + "::" + typ
}

func (g *generator) untypedValue(text string) string {
	if g.style < parameters {
		return "'" + text + "'"
	}
	g.args = append(g.args, []byte(text))
	return fmt.Sprint("$", len(g.args))
}

// spell formats the arguments with one of several equivalent formats, which "|" separates.
func (g *generator) spell(formats string, args ...any) string {
	return fmt.Sprintf(pick(g.spelling, strings.Split(formats, "|")), args...)
}

// exampleValue returns the value of a column in an example.
func (g *generator) exampleValue(e example, r relation, c column) string {
	if c == state { // hardly any example has a rare state
		return pick(g.meaning, states)
	}
	return e[c.of(r.name)]
}

// condition returns a condition on one relation.
func (g *generator) condition(r relation) string {
	switch n := g.meaning.IntN(16); {
	case n < 3:
		return g.list(r, pick(g.meaning, r.keys))
	case n < 5 && r.flags != nil:
		return g.flag(r.alias + "." + pick(g.meaning, r.flags))
	case n == 5 && r.nullable != nil:
		tests := []string{"%s IS NULL|NOT (%s IS NOT NULL)", "%s IS NULL", "%s IS NOT NULL|NOT (%s IS NULL)"}
		return g.spell(pick(g.meaning, tests), r.alias+"."+pick(g.meaning, r.nullable))
	case n == 6 || n == 7:
		return g.between(r, pick(g.meaning, r.ranges))
	case n == 8:
		return fmt.Sprintf("(%s OR %s)", g.condition(r), g.condition(r))
	case n == 9:
		return g.pairs(r)
	}
	c := pick(g.meaning, r.keys)
	return g.equality(r, c, g.exampleValue(g.example, r, c))
}

func (g *generator) equality(r relation, c column, value string) string {
	return g.spell("%s = %s|%s = %s|%[2]s = %[1]s|%s IN (%s)|NOT (%s <> %s)", c.of(r.alias), g.value(value, c.typ))
}

func (g *generator) flag(name string) string {
	want := g.meaning.IntN(2) == 0
	switch {
	case g.spelling.IntN(3) == 0:
		return name + " = " + g.value(fmt.Sprint(want), "boolean")
	case want:
		return g.spell("%s|%s IS TRUE|%s = true|%s <> false", name)
	}
	return g.spell("NOT %s|%s IS FALSE|%s = false|%s <> true", name)
}

// list restricts a column to several values.
func (g *generator) list(r relation, c column) string {
	values := []string{g.exampleValue(g.example, r, c)}
	for range pick(g.meaning, []int{1, 1, 3, 24}) {
		values = append(values, g.exampleValue(pick(g.meaning, g.examples), r, c))
	}
	each := func(spell func(text, typ string) string, separator string) string {
		var list []string
		for _, v := range values {
			list = append(list, spell(v, c.typ))
		}
		return strings.Join(list, separator)
	}
	name, array := c.of(r.alias), "{"+strings.Join(values, ",")+"}"
	switch g.spelling.IntN(7) {
	case 0:
		return fmt.Sprintf("%s = ANY (%s)", name, g.value(array, c.typ+"[]"))
	case 1:
		return fmt.Sprintf("%s = ANY (ARRAY[%s])", name, each(g.typedValue, ", "))
	case 2:
		return fmt.Sprintf("(%s = %s)", name, each(g.value, " OR "+name+" = "))
	case 3:
		return fmt.Sprintf("%s IN (VALUES (%s))", name, each(g.typedValue, "), ("))
	case 4:
		return g.spell("%s IN (SELECT unnest(%s))|%s IN (SELECT * FROM unnest(%s))", name, g.typedValue(array, c.typ+"[]"))
	}
	return fmt.Sprintf("%s IN (%s)", name, each(g.value, ", "))
}

// pairs restricts two columns to two pairs of values.
func (g *generator) pairs(r relation) string {
	order := g.meaning.Perm(len(r.keys))
	a, b := r.keys[order[0]], r.keys[order[1]]
	args := []any{a.of(r.alias), b.of(r.alias)}
	for _, e := range []example{g.example, pick(g.meaning, g.examples)} {
		args = append(args, g.typedValue(g.exampleValue(e, r, a), a.typ), g.typedValue(g.exampleValue(e, r, b), b.typ))
	}
	return g.spell("(%s, %s) IN ((%s, %s), (%s, %s))|(%s, %s) IN (VALUES (%s, %s), (%s, %s))|"+
		"(%[1]s = %[3]s AND %[2]s = %[4]s OR %[1]s = %[5]s AND %[2]s = %[6]s)", args...)
}

// between restricts a column to a range.
func (g *generator) between(r relation, c column) string {
	low := g.typedValue(g.example[c.of(r.name)], c.typ)
	width := fmt.Sprint(pick(g.meaning, []int{1, 5, 30}))
	if strings.HasPrefix(c.typ, "timestamp") {
		width = "interval '" + width + " days'"
	}
	return g.spell("%s BETWEEN %s AND %s|(%s >= %s AND %[1]s <= %[3]s)|NOT (%s < %s OR %[1]s > %[3]s)", c.of(r.alias), low, low+" + "+width)
}

// after selects the rows that follow the example in the order of a column and the primary key. op is "<" or ">".
func (g *generator) after(r relation, c column, op string) string {
	last := g.value(g.example[id.of(r.name)], id.typ)
	if c == id {
		return id.of(r.alias) + " " + op + " " + last
	}
	const formats = "(%s, %s) > (%s, %s)|(%[1]s > %[3]s OR %[1]s = %[3]s AND %[2]s > %[4]s)|%[1]s >= %[3]s AND (%[1]s > %[3]s OR %[2]s > %[4]s)"
	return g.spell(strings.ReplaceAll(formats, ">", op), c.of(r.alias), id.of(r.alias), g.value(g.example[c.of(r.name)], c.typ), last)
}
