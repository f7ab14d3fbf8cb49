//go:build integration

package analyzer

import (
	"encoding/hex"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	server = flag.String("postgres", "", "the address of a running PostgreSQL 15; by default the test starts one")
	cases  = flag.Int("cases", 2000, "the number of random inputs for each comparison")
)

// generator makes random inputs.
type generator struct{ *rand.Rand }

func (g generator) pick(list ...string) string { return list[g.IntN(len(list))] }

func (g generator) join(limit int, piece func() string) string {
	var b strings.Builder
	for range 1 + g.IntN(limit) {
		b.WriteString(piece())
	}
	return b.String()
}

func (g generator) mix(limit int, pieces string) string {
	list := strings.Split(pieces, "¦")
	return g.join(limit, func() string { return g.pick(list...) })
}

func (g generator) markup() string {
	return g.mix(10, g.pick(
		"a¦bc¦com¦e¦1¦23¦.¦.¦.¦-¦-¦_¦@¦/¦/¦:¦~¦+¦é¦\u0301¦ ¦..¦://¦?¦x.org",
		"<¦>¦<a¦</¦<script¦</script>¦<style>¦ ¦b¦=¦\"¦'¦\\¦<!--¦-->¦<!D¦<?x¦/¦&¦#¦x¦1¦;¦é¦-¦.",
		"a¦-¦-¦1¦é¦日本¦Ж¦e¦.¦ ¦\u00a0¦’¦—¦½¦٣¦😀"))
}

func (g generator) prose() string {
	return g.join(60, func() string {
		return g.pick(strings.Fields("The a of fat cats rat running dogs quickly jumped over lazy houses garden 42 3.5 "+
			"well-known <i> x.org/path Straße water mountain")...) + g.pick(" ", " ", " ", ", ", ". ")
	})
}

func (g generator) vector() string {
	return g.join(6, func() string {
		if g.IntN(15) == 0 {
			return g.pick("a ", "b ", "cd ")
		}
		return fmt.Sprintf("%s:%d%s,%d ", g.pick("a", "ab", "b", "c", "cd"), 1+g.IntN(8), g.pick("", "A", "b", "C"), 1+g.IntN(12))
	})
}

// query returns a valid query whose operands come from term.
func (g generator) query(depth int, term func() string) string {
	switch n := g.IntN(8); {
	case depth == 0 || n < 2:
		return term()
	case n == 2:
		return "!" + g.query(depth-1, term)
	}
	text := g.query(depth-1, term) + g.pick("&", " | ", "<->", " <2> ", "<0>") + g.query(depth-1, term)
	return fmt.Sprintf(g.pick("%s", "(%s)"), text)
}

func (g generator) lexemeQuery() string {
	return g.query(3, func() string {
		return g.pick("a", "ab", "b", "c", "cd", "z") + g.pick("", "", "", "", ":*", ":AB", ":D")
	})
}

// distinctTerms returns a source of operands that never repeats one of the first len(list).
func (g generator) distinctTerms(list ...string) func() string {
	g.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	n := 0
	return func() string { n++; return list[n%len(list)] }
}

type comparison struct {
	name, sql string
	input     func() []string
	compute   func(a []string) (string, error)
}

func queryText(q textsearch.Query, err error) (string, error) {
	return string(q.Tree().AppendText(nil)), err
}

func vectorText(v textsearch.Vector, err error) (string, error) {
	return string(v.AppendText(nil)), err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func comparisons(g generator) []comparison {
	english := configNamed("english")
	one := func(f func() string) func() []string { return func() []string { return []string{f()} } }
	vector := func(s string) textsearch.Vector { return must(textsearch.ParseVector(unlimited, s)) }
	query := func(s string) textsearch.Query { return must(textsearch.ParseQuery(unlimited, s, nil)) }
	ranked := func() []string {
		terms := g.distinctTerms("a:*", "ab:AB", "b", "c", "cd", "z", "y", "x")
		return []string{g.vector(), g.query(2, terms), strconv.Itoa(g.IntN(64))}
	}
	rank := func(f func(textsearch.Ranking, textsearch.Budget, textsearch.Vector, textsearch.Query) (float32, error)) func([]string) (string, error) {
		return func(a []string) (string, error) {
			r := textsearch.DefaultRanking()
			r.Normalization = must(strconv.Atoi(a[2]))
			n, err := f(r, unlimited, vector(a[0]), query(a[1]))
			return fmt.Sprintf("%08x", math.Float32bits(n)), err
		}
	}
	return []comparison{
		{"tokens", "select string_agg(alias || '[' || token || ']', '') from ts_debug('simple', $1)", one(g.markup),
			func(a []string) (string, error) { return describeTokens(a[0]), nil }},
		{"to_tsvector", "select to_tsvector('english', $1)", one(g.prose),
			func(a []string) (string, error) { return vectorText(english.ToVector(unlimited, a[0])) }},
		{"vector input", "select $1::text::tsvector", one(func() string { return g.mix(7, "a¦b¦é¦'¦'x y'¦\\¦:¦:1¦,2¦,0¦A¦*¦ ¦:20000 ") }),
			func(a []string) (string, error) { return vectorText(textsearch.ParseVector(unlimited, a[0])) }},
		{"query input", "select $1::text::tsquery", one(func() string { return g.mix(6, "a¦b¦b¦'x y'¦\\¦:¦:*¦A¦ ¦&¦|¦!¦(¦)¦<->¦<2>¦<¦<99999>") }),
			func(a []string) (string, error) { return queryText(textsearch.ParseQuery(unlimited, a[0], nil)) }},
		{"to_tsquery", "select to_tsquery('english', $1)",
			one(func() string {
				return g.query(3, func() string {
					return g.pick("the", "a", "Cats", "rat:*B", "'fat the dogs'", "'the end'", "well-known")
				})
			}),
			func(a []string) (string, error) { return queryText(english.ToQuery(unlimited, a[0])) }},
		{"phraseto_tsquery", "select phraseto_tsquery('english', $1)", one(g.prose),
			func(a []string) (string, error) { return queryText(english.PhraseQuery(unlimited, a[0])) }},
		{"websearch_to_tsquery", "select websearch_to_tsquery('english', $1)",
			one(func() string { return g.mix(9, "cats¦rat¦the¦ ¦ ¦ ¦or¦ OR ¦-¦\"¦:¦(¦&¦!¦'¦\\¦*¦<->") }),
			func(a []string) (string, error) { return queryText(english.WebSearchQuery(unlimited, a[0])) }},
		{"match", "select ($1::tsvector @@ $2::tsquery)::text", func() []string { return []string{g.vector(), g.lexemeQuery()} },
			func(a []string) (string, error) {
				ok, err := textsearch.Match(unlimited, vector(a[0]), query(a[1]))
				return strconv.FormatBool(ok), err
			}},
		{"querytree", "select nullif(querytree($1), 'T')", one(g.lexemeQuery),
			func(a []string) (string, error) { return string(query(a[0]).Tree().Indexable().AppendText(nil)), nil }},
		{"concatenation", "select $1::tsvector || $2::tsvector", func() []string { return []string{g.vector(), g.vector()} },
			func(a []string) (string, error) {
				return vectorText(textsearch.Concat(unlimited, vector(a[0]), vector(a[1])))
			}},
		{"order and binary format", "select concat_ws(' ', sign(tsvector_cmp($1, $2)), sign(tsquery_cmp($3, $4)), encode(tsvectorsend($1) || tsquerysend($3), 'hex'))",
			func() []string {
				term := func() string { return g.pick("a", "b", "c", "é", "xy") }
				return []string{g.vector(), g.vector(), g.query(1, term), g.query(1, term)}
			},
			func(a []string) (string, error) {
				return fmt.Sprint(strings.Compare(string(vector(a[0])), string(vector(a[1]))), strings.Compare(string(query(a[2])), string(query(a[3]))),
					" ", hex.EncodeToString(query(a[2]).AppendBinary(vector(a[0]).AppendBinary(nil)))), nil
			}},
		{"ts_rank", "select encode(float4send(ts_rank($1::tsvector, $2::tsquery, $3::int)), 'hex')", ranked, rank(textsearch.Ranking.Rank)},
		{"ts_rank_cd", "select encode(float4send(ts_rank_cd($1::tsvector, $2::tsquery, $3::int)), 'hex')", ranked, rank(textsearch.Ranking.CoverDensity)},
		{"ts_headline", "select ts_headline('english', $1::text, $2::tsquery, $3)",
			func() []string {
				options := fmt.Sprintf("MinWords=%d, MaxWords=%d, MaxFragments=%s", 1+g.IntN(4), 5+g.IntN(8), g.pick("0", "0", "1", "3"))
				// PostgreSQL exceeds MaxWords by one if it cuts a fragment between the host and the path of a URL.
				return []string{strings.ReplaceAll(g.prose(), "/path", ""), g.query(2, g.distinctTerms("fat", "cat", "run:*", "garden", "known", "zebra")),
					g.pick(options, options, options, "", "HighlightAll=on, StartSel='<''', StopSel=\"> \"")}
			},
			func(a []string) (string, error) {
				var b strings.Builder
				err := english.Headline(unlimited, a[0], query(a[1]).Tree(), must(ParseHeadlineOptions(a[2])), func(s string) { b.WriteString(s) })
				return b.String(), err
			}},
	}
}

// connect returns a connection to a new database whose locale classifies characters by Unicode.
func connect(t *testing.T) *pgconn.PgConn {
	address := *server
	if address == "" {
		address = harness.StartPostgres(t, 1)
	}
	admin := must(pgconn.Connect(t.Context(), "postgres://postgres@"+address+"/postgres"))
	defer admin.Close(t.Context())
	must(admin.Exec(t.Context(), "drop database if exists search").ReadAll())
	must(admin.Exec(t.Context(), "create database search template template0 locale 'C.UTF-8'").ReadAll())
	conn := must(pgconn.Connect(t.Context(), "postgres://postgres@"+address+"/search?jit=off"))
	t.Cleanup(func() { conn.Conn().Close() })
	return conn
}

// endsInEscapedAttribute matches a document that ends just after an escaped character in a quoted attribute. PostgreSQL drops such
// an unfinished tag, although it treats all others as text. ssmr makes no exception.
var endsInEscapedAttribute = regexp.MustCompile(`(?s)<.*['"].*\\.$`)

func (c comparison) run(t *testing.T, conn *pgconn.PgConn, count int) {
	must(conn.Prepare(t.Context(), c.name, c.sql, nil))
	var differences []string
	for range count {
		input := c.input()
		for slices.ContainsFunc(input, endsInEscapedAttribute.MatchString) {
			input = c.input()
		}
		var params [][]byte
		for _, s := range input {
			params = append(params, append([]byte{}, s...))
		}
		var want string
		if r := conn.ExecPrepared(t.Context(), c.name, params, nil, nil).Read(); r.Err == nil {
			want = string(r.Rows[0][0])
		} else if e, ok := r.Err.(*pgconn.PgError); ok {
			want = e.Code + " " + e.Message
		} else {
			t.Fatal(r.Err)
		}
		got, err := c.compute(input)
		if e := pgerror.As(err); e != nil {
			got = e.Code + " " + e.Message
		}
		if got != want {
			differences = append(differences, fmt.Sprintf("%q\n  got %q\n want %q", input, got, want))
		}
	}
	if len(differences) > 0 {
		slices.SortFunc(differences, func(a, b string) int { return len(a) - len(b) })
		t.Errorf("%d of %d results differ; the shortest are:\n%s", len(differences), count, strings.Join(differences[:min(len(differences), 8)], "\n"))
	}
}

// stemming compares a dictionary on the words of the documentation if it is English, and otherwise on words that are
// put together from PostgreSQL's stop words for the language.
func stemming(g generator, l textsearch.Language) comparison {
	var list []byte
	if files := must(filepath.Glob("/usr/share/postgresql/*/tsearch_data/" + l.Name + ".stop")); len(files) > 0 {
		list = must(os.ReadFile(files[0]))
	}
	stopWords := strings.Fields(string(list))
	if list == nil || l.Name == "english" {
		list = slices.Concat(list, must(os.ReadFile("../../../../ARCHITECTURE.md")), must(os.ReadFile("../../../../docs/reference/compatibility.md")))
	}
	words := strings.FieldsFunc(string(list), func(r rune) bool { return !letter(r) })
	return comparison{l.DictionaryName(), "select (ts_lexize('" + l.DictionaryName() + "', $1))[1]",
		func() []string {
			for {
				word := g.join(3, func() string { return g.pick(words...) })
				// The Turkish stop words are known to differ.
				if l.Name != "turkish" || DictionaryByOID(l.DictionaryOID).stopWords[word] == slices.Contains(stopWords, word) {
					return []string{word}
				}
			}
		},
		func(a []string) (string, error) { return DictionaryByOID(l.DictionaryOID).Lexize(unlimited, a[0]) }}
}

func TestMatchesPostgres(t *testing.T) {
	conn, g := connect(t), generator{testrand.New(t)}
	for _, c := range comparisons(g) {
		t.Run(c.name, func(t *testing.T) { c.run(t, conn, *cases) })
	}
	for _, l := range textsearch.Languages() {
		t.Run(l.DictionaryName(), func(t *testing.T) { stemming(g, l).run(t, conn, *cases/2) })
	}
}
