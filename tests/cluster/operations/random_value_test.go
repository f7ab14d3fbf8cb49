//go:build cluster

package operations

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/extension/ltree"
	"github.com/ssmr/ssmr/internal/sql/extension/vector"
)

// oddValues maps type OIDs to edge-case expressions that are likely to expose bugs. # is replaced by a random size.
// Quoted literals are cast to the type, and other entries are used as SQL expressions.
var oddValues = map[uint32][]string{
	datum.Bool.OID:    {"true", "false"},
	datum.Int2.OID:    {"'0'", "'1'", "'-1'", "'7'", "'32767'", "'-32768'"},
	datum.Int4.OID:    {"0", "1", "'-1'", "3", "#", "#", "'2147483647'", "'-2147483648'"},
	datum.Int8.OID:    {"'0'", "'1'", "'-1'", "#", "'9223372036854775807'", "'-9223372036854775808'"},
	datum.OID.OID:     {"'0'", "'23'", "'4294967295'"},
	datum.Float4.OID:  {"'0'", "'-0'", "'1.5'", "'3.4e38'", "'-1e-45'", "'NaN'", "'Infinity'", "'-Infinity'"},
	datum.Float8.OID:  {"'0'", "'-0'", "'0.1'", "#", "'1.7e308'", "'5e-324'", "'NaN'", "'Infinity'", "'-Infinity'"},
	datum.Numeric.OID: {"'0'", "'1'", "'-2.5'", "#", "'1e-16383'", "'1e131071'", "'NaN'", "'Infinity'", "'-Infinity'", "repeat('7', #)", "'0.' || repeat('3', #)", "'1.' || repeat('0', #) || '1'"},
	datum.Text.OID: {"''", "'a'", "'é'", "' '", `'\'`, "'%'", "'_'", "'g'", "'12'", "'UTF8'", "'hex'", "'base64'", "'escape'", "'year'", "'epoch'", "'UTC'",
		"'Europe/Berlin'", "'infinity'", "'2020-02-29'", "'YYYY-MM-DD HH24:MI:SS.US TZ'", "'Day, DDth Month IYYY'", "'FM999,999.99S'", "'9.9EEEE'", "'RN'",
		"'{a,b,NULL}'", `'{"a": [1, {"b": null}]}'`, "'$.**.a ? (@ > 1)'", "'(a|b|ab)*c'", "'^(a+)+$'", "'(a{1,90}){1,90}b'", "'[[:alpha:]]+'", `'(.*)(.*)\1'`,
		`'%s %1$I %L %-9s'`, "'%' || # || 's'", "repeat('a', #)", "repeat('é', #)", "repeat('ab ', #)", "repeat('%a_', #)", `repeat('\', #)`, "repeat('''', #)",
		"repeat('(', #)", "repeat('a|', #)", "repeat('(a', #) || repeat(')*', #)", "repeat('{', #)", "repeat('[', #) || repeat(']', #)", "repeat('1,', #)",
		"repeat('%s', #)", "repeat('HH24TZMonth', #)", "repeat('9', #)", "'%' || repeat('a', #) || '_b%'", "'{' || repeat('\"a\",', #) || 'a}'"},
	datum.QuotedChar.OID: {"''", "'r'", "'é'"}, datum.XID.OID: {"'0'", "'4294967295'"}, datum.CID.OID: {"'0'"},
	datum.RegClass.OID: {"'0'", "'1259'", "'pg_class'", "'nope'"}, datum.OIDVector.OID: {"''", "'1 2 4294967295'"},
	datum.NodeTree.OID: {"NULL"}, datum.ACLItem.OID: {"NULL"},
	datum.Name.OID:          {"''", "'name'", "'UTF8'", "repeat('n', #)"},
	datum.Bytea.OID:         {`''`, `'\x00ff'`, `decode(repeat('ff', #), 'hex')`, `convert_to(repeat('a\', #), 'UTF8')`},
	datum.UUID.OID:          {"'00000000-0000-0000-0000-000000000000'", "'ffffffff-ffff-ffff-ffff-ffffffffffff'"},
	datum.TID.OID:           {"'(0,1)'", "'(x)'", "'(x0161ff0001)'"},
	hstore.Type.OID:         {"''", "'a=>NULL, b=>1'", "'a=>' || repeat('x', #)", "repeat('a=>1,', #)"},
	ltree.Type.OID:          {"''", "'a.b_c'", "repeat('a.', #) || 'b'"},
	ltree.PatternType.OID:   {"'*'", "'!a|B@*%{,3}.*'", "repeat('*.a.', #) || 'c'"},
	ltree.TextQueryType.OID: {"'a & !b%'", "repeat('!', #) || 'a'"},
	vector.Type.OID:         {"'[0]'", "'[3e38,-1e-45]'", "'[' || repeat('1,', #) || '1]'"},
	vector.HalfType.OID:     {"'[0]'", "'[65504,-6e-8]'", "'[' || repeat('1,', #) || '1]'"},
	datum.Point.OID:         {"'(0,0)'", "'(1.7e308,-5e-324)'", "'(NaN,Infinity)'"},
	datum.Inet.OID:          {"'1.2.3.4/8'", "'::'", "'255.255.255.255'"},
	datum.Bit.OID:           {"B'1'", "repeat('10', 50000)::varbit::bit(100000)"}, datum.TimeTZ.OID: {"'00:00+15:59'", "'24:00-15:59'"},
	datum.CIDR.OID: {"'1.2.0.0/16'", "'::/0'", "'255.255.255.255/32'"}, datum.MACAddr.OID: {"'00:00:00:00:00:00'"},
	datum.Date.OID: {"'2000-02-29'", "'4713-01-01 BC'", "'5874897-12-31'", "'infinity'", "'-infinity'"},
	datum.Time.OID: {"'00:00'", "'24:00'", "'23:59:59.999999'"},
	datum.Timestamp.OID: {"'2000-02-29 12:30:45.5'", "'4713-11-24 BC'", "'294276-12-31 23:59:59.999999'", "'infinity'", "'-infinity'",
		"'1900-01-01'"},
	datum.Interval.OID: {"'0'", "'1 mon'", "'-1 us'", "'178000000 years'", "'-178000000 years'", "'2147483647 days'", "'1 year 2 mons -3 days 04:05:06.7'"},
	datum.JSONB.OID: {"'null'", "'1'", "'1e1000'", `'"a"'`, "'{}'", "'[]'", `'{"a": {"b": [1, 2, {"c": null}]}}'`, "repeat('[', #) || repeat(']', #)",
		`'[' || repeat('"a", ', #) || '1]'`, `'["' || repeat('a', #) || '"]'`, `'[' || repeat('{"a": [1]}, ', #) || '1]'`, `'{"a": "' || repeat('\u00e9', #) || '"}'`,
		`repeat('{"a":', 500) || repeat('9', #) || repeat('}', 500)`},
	datum.Record.OID:   {"ROW()", "ROW(1, NULL)", "ROW('\"', ROW(ARRAY[ROW(1, 'a')]))", "ROW(repeat('\"', #))"},
	datum.JSONPath.OID: {"'$'", "'$.**'", "'$.** ? (@.** == 1)'", "'strict $[*].type()'", `'$.** ? (@ like_regex "(a|aa)*b")'`, "'$.**.keyvalue()'"},
	datum.TSVector.OID: {"''", "'a'", "'a:1A b:2,16383D é:3'", "repeat('a:1 ', #)", "repeat('a', #)", "'a:' || repeat('1,', #) || '2'",
		"to_tsvector('english', repeat('cats ate rats ', #))"},
	datum.TSQuery.OID: {"''", "'a'", "'!a'", "'a:*AB <-> (b | !é)'", "'a <16384> b'", "repeat('a & ', #) || 'b'", "repeat('a <-> ', #) || 'a'",
		"repeat('!(', #) || 'a' || repeat(')', #)"},
	datum.RegConfig.OID: {"'simple'", "'english'", "'russian'", "'0'", "'nope'"},
}

func init() {
	for _, r := range datum.RangeTypes {
		bounds := oddValues[r.Subtype.OID]
		if r.Subtype == datum.TimestampTZ {
			bounds = oddValues[datum.Timestamp.OID]
		}
		ranges := []string{"'empty'", "'(,)'"}
		for _, b := range bounds {
			ranges = append(ranges, "'[' || "+b+" || ',)'", "'(,' || "+b+" || ']'")
		}
		oddValues[r.Range.OID] = ranges
		oddValues[r.Multirange.OID] = []string{"'{}'", "'{' || repeat('(,),', #) || 'empty}'", "'{' || " + ranges[2] + " || '}'"}
	}
	for like, types := range map[uint32][]datum.Type{
		datum.Text.OID: {datum.CIText, datum.Varchar, datum.Char, datum.Unknown}, datum.Timestamp.OID: {datum.TimestampTZ}, datum.JSONB.OID: {datum.JSON},
	} {
		for _, t := range types {
			oddValues[t.OID] = oddValues[like]
		}
	}
}

// generator generates random statements. The same seed always produces the same statements.
type generator struct {
	*rand.Rand
	calls    []expr.Signature // all functions, operators and aggregates
	byResult map[uint32][]expr.Signature
	elements []datum.Type // candidates for polymorphic types
	next     []int        // indexes into calls that remain in this round

	tables  []relation // this client's tables
	scope   []relation // relations whose columns expressions may use
	with    []relation // common table expressions in scope
	queries int        // number of subqueries that the statement may still add
	names   int        // counter for unique relation names
	largest int        // sizes are at most 2^largest
	params  bool       // whether values may be parameters
	args    [][]byte
}

// relation is a table or another FROM item.
type relation struct {
	name    string // if empty, column references are unqualified
	columns []field
}

// field is a column of a relation.
type field struct {
	name string
	typ  datum.Type
}

func newGenerator(seed, stream uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, stream)), calls: expr.Signatures(), byResult: map[uint32][]expr.Signature{}, largest: largestSize}
	g.calls = slices.DeleteFunc(slices.Clone(g.calls), func(s expr.Signature) bool { // a superuser could legitimately kill the honest client
		return s.Name == "pg_terminate_backend" || s.Name == "pg_cancel_backend"
	})
	for oid := range oddValues {
		if oid != datum.Unknown.OID {
			g.elements = append(g.elements, datum.Type{OID: oid, Mod: -1})
		}
	}
	slices.SortFunc(g.elements, func(a, b datum.Type) int { return int(a.OID) - int(b.OID) })
	for _, s := range g.calls {
		if s.Kind != expr.AggregateSignature {
			g.byResult[s.Result.OID] = append(g.byResult[s.Result.OID], s)
		}
	}
	return g
}

// over calls write with the relations in more added to the scope.
func (g *generator) over(more []relation, write func() string) string {
	scope := g.scope
	defer func() { g.scope = scope }()
	g.scope = append(slices.Clone(scope), more...)
	return write()
}

// alone calls write with only the given columns in scope, and with subqueries and parameters disabled. Expressions
// in table definitions have these restrictions.
func (g *generator) alone(columns []field, write func() string) string {
	scope, queries, params := g.scope, g.queries, g.params
	defer func() { g.scope, g.queries, g.params = scope, queries, params }()
	g.scope, g.queries, g.params = []relation{{"", columns}}, 0, false
	return write()
}

// column returns a reference to a column of type t that is in scope, or "" if there is none.
func (g *generator) column(t datum.Type) string {
	if len(g.scope) == 0 || t == datum.Unknown || t == datum.Void {
		return ""
	}
	first := g.IntN(len(g.scope))
	for i := range g.scope {
		if c := g.columnOf(g.scope[(first+i)%len(g.scope)], t); c != "" {
			return c
		}
	}
	return ""
}

func (g *generator) columnOf(r relation, t datum.Type) string {
	var found []string
	for _, c := range r.columns {
		if c.typ.OID == t.OID {
			found = append(found, c.name)
		}
	}
	switch {
	case len(found) == 0:
		return ""
	case r.name == "":
		return pick(g, found)
	}
	return r.name + "." + pick(g, found)
}

func pick[T any](g *generator, list []T) T { return list[g.IntN(len(list))] }

// chance returns true with probability 1/n.
func (g *generator) chance(n int) bool { return g.IntN(n) == 0 }

// largestSize is the value of generator.largest for statements with few rows. It allows sizes in the tens of
// millions.
const largestSize = 25

// size returns a random size, biased toward small values.
func (g *generator) size() int { return 1 + g.IntN(1<<(1+g.IntN(g.largest))) }

// subject returns the next function or operator to test. It returns each of them once before it repeats any.
func (g *generator) subject() expr.Signature {
	if len(g.next) == 0 {
		g.next = g.Perm(len(g.calls))
	}
	s := g.calls[g.next[0]]
	g.next = g.next[1:]
	return s.With(g.element())
}

// element returns a random type that has an array type.
func (g *generator) element() datum.Type {
	for {
		t := pick(g, g.elements)
		if _, ok := t.Array(); ok {
			return t
		}
	}
}

// value returns a random expression of type t.
func (g *generator) value(t datum.Type, depth int) string {
	if depth <= 0 || g.chance(3) {
		return g.leaf(t)
	}
	switch g.IntN(13) {
	case 0:
		return "CASE WHEN " + g.condition(depth-1) + " THEN " + g.value(t, depth-1) + " ELSE " + g.value(t, depth-1) + " END"
	case 1:
		return pick(g, []string{"coalesce", "nullif", "greatest", "least"}) + "(" + g.value(t, depth-1) + ", " + g.value(t, depth-1) + ")"
	case 2:
		return g.cast(g.value(pick(g, g.elements), depth-1), t)
	case 3:
		if t == datum.Bool {
			return g.condition(depth)
		}
	case 4:
		if g.subquery() {
			return "(" + g.query([]datum.Type{t}, depth-1) + " LIMIT 1)"
		}
	}
	if calls := g.byResult[t.OID]; len(calls) > 0 {
		return g.call(pick(g, calls).With(g.element()), depth-1)
	}
	return g.leaf(t)
}

// leaf returns a column reference, parameter or constant of type t.
func (g *generator) leaf(t datum.Type) string {
	if g.chance(3) {
		if c := g.column(t); c != "" {
			return c
		}
	}
	switch {
	case g.chance(30):
		return g.cast("NULL", t)
	case g.params && len(oddValues[t.OID]) > 0 && g.chance(4):
		g.args = append(g.args, []byte(g.plain(t)))
		return g.cast(fmt.Sprintf("$%d", len(g.args)), t)
	}
	if elem, ok := t.Elem(); ok {
		return g.array(elem, t)
	}
	odd := oddValues[t.OID]
	if len(odd) == 0 {
		return g.cast("NULL", t)
	}
	return g.cast("("+g.sized(pick(g, odd))+")", t)
}

func (g *generator) sized(odd string) string {
	for size := fmt.Sprint(g.size()); strings.Contains(odd, "#"); {
		odd = strings.Replace(odd, "#", size, 1)
	}
	return odd
}

// plain returns a random value of type t in the text format of the wire protocol.
func (g *generator) plain(t datum.Type) string {
	if t.OID == datum.Text.OID && g.chance(8) {
		return strings.Repeat("a%é_", g.size()/32)
	}
	if elem, ok := t.Elem(); ok {
		item := `"` + strings.ReplaceAll(strings.ReplaceAll(g.plain(elem), `\`, `\\`), `"`, `\"`) + `",`
		return "{" + strings.Repeat(item, g.size()/(32+8*len(item))) + "NULL}"
	}
	for i := 0; i < 10 && len(oddValues[t.OID]) > 0; i++ {
		if odd := pick(g, oddValues[t.OID]); strings.HasPrefix(odd, "'") && strings.Count(odd, "'") == 2 {
			return strings.Trim(odd, "'")
		}
	}
	return "1"
}

func (g *generator) array(elem, t datum.Type) string {
	switch g.IntN(4) {
	case 0:
		return g.cast(pick(g, []string{"'{}'", "'{NULL}'", "'[5:6]={NULL,NULL}'", "'{{NULL,NULL},{NULL,NULL}}'", "'{{{{{{NULL}}}}}}'"}), t)
	case 1:
		item := `"` + strings.ReplaceAll(strings.ReplaceAll(g.plain(elem), `\`, `\\`), `"`, `\"`) + `",`
		return g.cast(fmt.Sprintf("('{' || repeat('%s', %d) || 'NULL}')", strings.ReplaceAll(item, "'", "''"), g.size()/(1+len(item))), t)
	}
	items := make([]string, 1+g.IntN(3))
	for i := range items {
		items[i] = g.leaf(elem)
	}
	return g.cast("ARRAY["+strings.Join(items, ", ")+"]", t)
}

func (g *generator) cast(x string, t datum.Type) string {
	if t == datum.Unknown || t == datum.Void {
		return x
	}
	return x + "::" + t.String()
}

// call returns a call of s with random arguments of the right types.
func (g *generator) call(s expr.Signature, depth int) string {
	args := make([]string, len(s.Args))
	for i, t := range s.Args {
		if elem, array := t.Elem(); s.Variadic && array && i == len(args)-1 {
			t = elem
		}
		args[i] = g.value(t, depth)
	}
	for s.Variadic && g.chance(2) && len(args) < 90 {
		args = append(args, args[len(args)-1])
	}
	x := written(s, args)
	if place := slices.Index(s.Args, s.Result); place >= 0 && g.chance(20) { // nest the call in itself many times
		for n := g.IntN(1 << g.IntN(11)); n > 0 && len(x) < 1<<20; n-- {
			args[place] = x
			x = written(s, args)
		}
	}
	return x
}

func written(s expr.Signature, args []string) string {
	switch {
	case s.Kind == expr.AggregateSignature && len(args) == 0:
		return s.Name + "(*)"
	case s.Kind != expr.OperatorSignature: // quoted because some names are keywords
		return fmt.Sprintf("pg_catalog.%q(%s)", s.Name, strings.Join(args, ", "))
	case len(args) == 1:
		return "(" + s.Name + " " + args[0] + ")"
	}
	return "(" + args[0] + " " + s.Name + " " + args[1] + ")"
}

// condition returns a boolean expression that uses special SQL syntax, such as IS NULL or BETWEEN.
func (g *generator) condition(depth int) string {
	t := g.element()
	x := g.value(t, depth-1)
	not := pick(g, []string{"", "NOT "})
	if g.chance(4) && g.subquery() {
		return g.inQuery(x, t, not, depth-1)
	}
	switch g.IntN(9) {
	case 0:
		return fmt.Sprintf("(%s IS %sNULL)", x, not)
	case 1:
		return fmt.Sprintf("(%s %sBETWEEN %s AND %s)", x, not, g.value(t, depth-1), g.value(t, depth-1))
	case 2:
		list := strings.Repeat(g.leaf(t)+", ", 1+g.IntN(1<<g.IntN(10)))
		return fmt.Sprintf("(%s %sIN (%s%s))", x, not, list, g.leaf(t))
	case 3:
		return fmt.Sprintf("(%s IS %sDISTINCT FROM %s)", x, not, g.value(t, depth-1))
	case 4, 5:
		form := pick(g, []string{"LIKE", "ILIKE", "SIMILAR TO"})
		return fmt.Sprintf("(%s %s%s %s)", g.value(datum.Text, depth-1), not, form, g.value(datum.Text, depth-1))
	case 6:
		array, _ := t.Array()
		return fmt.Sprintf("(%s %s %s(%s))", x, pick(g, []string{"=", "<>", "<", ">="}), pick(g, []string{"ANY", "ALL"}), g.value(array, depth-1))
	case 7:
		return fmt.Sprintf("(%s %s %s)", g.condition(depth-1), pick(g, []string{"AND", "OR"}), g.condition(depth-1))
	}
	return g.value(datum.Bool, 0)
}

// inQuery returns an EXISTS, ANY, ALL or IN condition with a subquery.
func (g *generator) inQuery(x string, t datum.Type, not string, depth int) string {
	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("(%sEXISTS (%s))", not, g.query([]datum.Type{t}, depth))
	case 1:
		return fmt.Sprintf("(%s %s %s (%s))", x, pick(g, []string{"=", "<>", "<", ">="}), pick(g, []string{"ANY", "ALL"}), g.query([]datum.Type{t}, depth))
	case 2:
		return fmt.Sprintf("((%s, %s) %sIN (%s))", x, g.leaf(datum.Int4), not, g.query([]datum.Type{t, datum.Int4}, depth))
	}
	return fmt.Sprintf("(%s %sIN (%s))", x, not, g.query([]datum.Type{t}, depth))
}

// columnFor returns the name of the wide table's column of type t.
func columnFor(t datum.Type) string {
	if t.OID == datum.TID.OID {
		return "ctuple" // ctid is a system column
	}
	return "c" + t.Name()
}
