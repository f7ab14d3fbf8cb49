package terms

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/hstore"
	"github.com/ssmr/ssmr/internal/sql/extension/ltree"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

func jsonb(t testing.TB, s string) datum.Datum {
	normal, err := datum.NormalizeJSON(s)
	if err != nil {
		t.Fatal(s, err)
	}
	return datum.NewJSONB(normal)
}

func parse(t testing.TB, s string, typ datum.Type) datum.Datum {
	v, err := datum.ParseText(s, typ, nil)
	if err != nil {
		t.Fatal(s, err)
	}
	return v
}

// TestFrozenTerms records the stored terms. Existing indexes and logs depend on them.
func TestFrozenTerms(t *testing.T) {
	for _, c := range []struct {
		class Class
		value datum.Datum
		want  string
	}{
		{Scalar, datum.NewInt(7), "[01018f0001]"},
		{Scalar, datum.NewText(strings.Repeat("x", 200)), "[010101...787878787878787878787878787878787878788f04a324757a43ac0001]"},
		{Array, datum.NewArray(datum.Text, []datum.Datum{datum.NewText("b"), datum.Null, datum.NewText("a"), datum.NewText("b")}), "[0101016100ff010001 0101016200ff010001]"},
		{Array, datum.NewArray(datum.Text, nil), "[01010001]"},
		{JSONB, jsonb(t, `{"a": [1.50, "x"]}`), "[01016b2261220001 0101702e44df5e468c03980001 0101709b412d5df35895f60001]"},
		{JSONBPaths, jsonb(t, `{"a": [1.5, "x"]}`), "[0101702e44df5e468c03980001 0101709b412d5df35895f60001]"},
		{TextSearch, parse(t, "fat:1A cat", datum.TSVector), "[01016361740001 01016661740001]"},
		{ClassOf("gin", "", hstore.Type), parse(t, "a=>b", hstore.Type), "[0101610001 01016100ff620001]"},
		{ClassOf("gist", "", ltree.Type), parse(t, "a.b", ltree.Type), "[01012e610001 01012e620001 01013c61010001 01013c610162010001 01013d610162010001]"},
		{Trigram, datum.NewText("Aé-☃"), "[01010001 01012020610001 01012020e298830001 01012061c3a90001 010120e29883200001 010161c3a9200001]"},
	} {
		var s Set
		if !s.Add(1, c.class, c.value) {
			t.Fatalf("class %d: unknown", c.class)
		}
		if got := strings.ReplaceAll(fmt.Sprintf("%x", s.Sorted()), strings.Repeat("78", 100), "..."); got != c.want {
			t.Errorf("class %d: got %s, want %s", c.class, got, c.want)
		}
	}
}

func TestLimits(t *testing.T) {
	numbers := func(n int) datum.Datum {
		elems := make([]datum.Datum, n)
		for i := range elems {
			elems[i] = datum.NewInt(int64(i))
		}
		return datum.NewArray(datum.Int4, elems)
	}
	for _, c := range []struct {
		what  string
		class Class
		value datum.Datum
		known bool
	}{
		{"the most terms", Array, numbers(4096), true},
		{"too many terms", Array, numbers(4097), false},
		{"the longest text", Trigram, datum.NewText(strings.Repeat("a", 64<<10)), true},
		{"a longer text", Trigram, datum.NewText(strings.Repeat("a", 64<<10+1)), false},
		{"a large document", JSONB, jsonb(t, strconv.Quote(strings.Repeat("a", 256<<10))), false},
		{"citext in ASCII", Scalar, datum.NewCIText("Ab"), true},
		{"other citext", Scalar, datum.NewCIText("Äb"), false},
		{"a value of the former type", JSONB, datum.NewInt(1), false},
	} {
		if got := new(Set).Add(0, c.class, c.value); got != c.known {
			t.Errorf("%s: known = %v", c.what, got)
		}
	}
}

// TestFrozenCharactersAgreeWithUnicode checks the assumptions under which queries, which use the current Unicode tables,
// find the trigrams that were extracted without them.
func TestFrozenCharactersAgreeWithUnicode(t *testing.T) {
	for r := rune(1); r <= unicode.MaxRune; r++ {
		lower := unicode.ToLower(r)
		inWord := unicode.IsLetter(lower) || unicode.IsDigit(lower)
		if isLetter(r) && !inWord || isSeparator(r) && inWord || isSeparator(r) != isSeparator(lower) {
			t.Fatalf("%U is misclassified", r)
		}
		if !slices.Contains(spellings(normalize(lower)), normalize(r)) || !slices.Contains(spellings(normalize(r)), normalize(lower)) {
			t.Fatalf("%U and its lower case are not spellings of each other", r)
		}
	}
}

func satisfies(terms []string, clauses []command.TermClause) bool {
	for _, c := range clauses {
		found := 0
		for _, want := range c.Terms {
			if slices.ContainsFunc(terms, func(term string) bool { return term == want.Key || want.Prefix && strings.HasPrefix(term, want.Key) }) {
				if found++; want.Sufficient {
					found = c.Min
				}
			}
		}
		if found < c.Min {
			return false
		}
	}
	return true
}

// generator makes random values from so few parts that they often match.
type generator struct {
	*rand.Rand
	t *testing.T
}

func (g generator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g generator) join(limit int, separator string, part func() string) string {
	list := make([]string, g.IntN(limit+1))
	for i := range list {
		list[i] = part()
	}
	return strings.Join(list, separator)
}

func (g generator) word() string { return g.pick("a", "b", "q\"\n:", "é", strings.Repeat("z", 150)) }

func (g generator) json(depth int) string {
	switch n := g.IntN(4); {
	case depth > 0 && n == 0:
		return "[" + g.join(3, ",", func() string { return g.json(depth - 1) }) + "]"
	case depth > 0 && n <= 2:
		return "{" + g.join(2, ",", func() string { return datum.QuoteJSON(g.word()) + ":" + g.json(depth-1) }) + "}"
	}
	return g.pick("1", "1.0", "10", "1e1", "0", "-0.00", "true", "null", `"\u0061"`, `"q\"\u000a:"`, datum.QuoteJSON(g.word()))
}

func (g generator) lexeme() string {
	return g.pick("a", "ab", "b", strings.Repeat("z", 130), strings.Repeat("z", 150))
}

func (g generator) tsquery(depth int) string {
	if depth == 0 || g.IntN(3) == 0 {
		return g.pick("", "", "", "!") + g.lexeme() + g.pick("", "", ":*", ":A")
	}
	return g.pick("", "", "", "!") + "(" + g.tsquery(depth-1) + g.pick(" & ", " | ", " <-> ") + g.tsquery(depth-1) + ")"
}

func (g generator) value(t datum.Type, pattern bool) datum.Datum {
	switch {
	case t.Is(datum.JSONB):
		return jsonb(g.t, g.json(2))
	case t.Is(datum.TSVector):
		return parse(g.t, g.join(3, " ", func() string { return g.lexeme() + g.pick("", ":1", ":2A", ":1,3") }), t)
	case t.Is(datum.TSQuery):
		return parse(g.t, g.tsquery(3), t)
	case t.IsArray():
		elems := make([]datum.Datum, g.IntN(4))
		for i := range elems {
			if g.IntN(6) > 0 {
				elems[i] = datum.NewText(g.word())
			}
		}
		return datum.NewArray(datum.Text, elems)
	}
	s := g.join(3, "", func() string {
		if pattern && g.IntN(4) == 0 {
			return g.pick("%", "_", `\%`, `\k`)
		}
		return g.pick("kik", "Kİ\u212a", "k", "éσs", "ÉΣS", " ", "%", "—", "☃", "ა")
	})
	if pattern {
		s = g.pick("", "%") + s + g.pick("", "%")
	}
	return datum.NewText(s)
}

// TestClausesFindAllMatches compares the clauses of each operator with the operator itself.
func TestClausesFindAllMatches(t *testing.T) {
	g := generator{testrand.New(t), t}
	array, _ := datum.Text.Array()
	for _, c := range []struct {
		class        Class
		key, operand datum.Type
		operators    string
	}{
		{Array, array, array, "@> <@ && ="},
		{JSONB, datum.JSONB, datum.JSONB, "@> ="},
		{JSONBPaths, datum.JSONB, datum.JSONB, "@>"},
		{JSONB, datum.JSONB, datum.Text, "?"},
		{JSONB, datum.JSONB, array, "?| ?&"},
		{Scalar, datum.JSONB, datum.JSONB, "="},
		{Scalar, array, array, "="},
		{TextSearch, datum.TSVector, datum.TSQuery, "@@"},
		{Trigram, datum.Text, datum.Text, "~~ ~~* % %> %>> ="},
	} {
		for name := range strings.FieldsSeq(c.operators) {
			call, err := expr.NewOperator(name, expr.NewColumn(0, c.key, "key"), expr.NewColumn(1, c.operand, "operand"))
			if err != nil {
				t.Fatal(err)
			}
			op := Equal
			if name != "=" {
				op = c.class.Operator(call.(*expr.Call).Fn.Name, false)
			}
			threshold := expr.SimilarityThreshold(call.(*expr.Call).Fn.Name, nil)
			matches, excluded := 0, 0
			for range 5000 {
				row := []datum.Datum{g.value(c.key, false), g.value(c.operand, name[0] == '~')}
				if name == "?" {
					row[1] = datum.NewText(g.word())
				}
				holds, _, err := expr.EvalBool(call, &expr.Env{Row: row})
				var s Set
				if err != nil || !s.Add(3, c.class, row[0]) {
					t.Fatalf("%s: no terms, or %v", name, err)
				}
				switch found := satisfies(s.Sorted(), Clauses(3, c.class, op, row[1], threshold)); {
				case holds && !found:
					t.Fatalf("not found: %s %s %s", datum.AppendText(nil, row[0], c.key, nil), name, datum.AppendText(nil, row[1], c.operand, nil))
				case holds:
					matches++
				case !found:
					excluded++
				}
			}
			if matches < 10 || excluded < 1000 {
				t.Errorf("class %d, %s: %d matches, and %d rows were excluded", c.class, name, matches, excluded)
			}
		}
	}
}

func FuzzJSONTerms(f *testing.F) {
	f.Add(`{"a": [1.0, "\"", {"b": null}]}`)
	f.Add(`]"\`)
	f.Fuzz(func(_ *testing.T, s string) { new(Set).Add(0, JSONB, datum.NewJSONB(s)) })
}
