package lexer

import (
	"slices"
	"testing"
)

var reprintCases = []struct{ text, want string }{
	{"SELECT a, -- it's\n\t/* ; */ b/**/FROM t -- x", "SELECT a,\n\tb FROM t"},
	{"E'a'\n'b\\'; --'", `'ab''; --'`},
	{`$x$'\$x$ || U&'!0027' UESCAPE '!' || U&"\0022"`, `'''\' || '''' || """"`},
	{"B'1' -- '\n'0', N'x'", `B'10', nchar 'x'`},
	{`e/**/'\', u&$$\$$, "day"'1', -/**/-1`, `e '\', u& '\', "day" '1', - -1`},
	{"$$a$$\n'b'", `'a' 'b'`},
	{`a[1:2], a[:USER], a[1:"PORT"], a[1:'PORT']::int`, `a[1:2], a[: USER], a[1: "PORT"], a[1: 'PORT']::int`},
	{`1 end, BEGIN, 2 AS case, CASE WHEN t.case THEN t.end END`, `1 "end", "begin", 2 AS "case", CASE WHEN t."case" THEN t."end" END`},
	{`1 case, (SELECT 1 end)`, `1 "case", (SELECT 1 end)`},
	{`1; DROP TABLE t`, `'1; DROP TABLE t'`},
	{`true) WITH CHECK (true`, `'true) WITH CHECK (true'`},
	{`1 \! id`, `'1 \! id'`},
	{`'open`, `'''open'`},
}

func TestReprint(t *testing.T) {
	for _, c := range reprintCases {
		if got := Reprint(c.text); got != c.want {
			t.Errorf("Reprint(%q) = %q, want %q", c.text, got, c.want)
		}
	}
}

// FuzzReprint checks that printing keeps the tokens of a text.
func FuzzReprint(f *testing.F) {
	for _, c := range reprintCases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if checkText(t.Context(), text) != nil {
			return
		}
		want, err := Tokens(t.Context(), text)
		if err != nil || !selfContained(want) {
			want = []Token{{Kind: KindString, Text: text}}
		}
		got, err := Tokens(t.Context(), Reprint(text))
		same := func(a, b Token) bool { return a.Text == b.Text && (a.Kind == b.Kind || a.IsLabel() && b.IsLabel()) }
		if err != nil || !slices.EqualFunc(got, want, same) {
			t.Errorf("Reprint(%q) has the tokens %v (error %v), want %v", text, got, err, want)
		}
	})
}
