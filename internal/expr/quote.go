package expr

import (
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/ssmr/ssmr/internal/datum"
)

// QuoteIdent returns s as an identifier, quoted if necessary.
func QuoteIdent(s string) string {
	safe := s != "" && (s[0] >= 'a' && s[0] <= 'z' || s[0] == '_') && !reserved(s)
	for i := 0; safe && i < len(s); i++ {
		c := s[i]
		safe = c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_'
	}
	if safe {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}

// CutIdent parses the identifier at the start of text, folding it to lower case unless it is quoted. An unquoted
// identifier ends at white space or at a character of separator. rest is the remaining text with surrounding white
// space removed.
func CutIdent(text, separator string) (name, rest string, ok bool) {
	quoted, isQuoted := strings.CutPrefix(text, `"`)
	if !isQuoted {
		n := strings.IndexAny(text, separator+" \t\r\n\f\v")
		if n < 0 {
			n = len(text)
		}
		return strings.ToLower(text[:n]), strings.TrimSpace(text[n:]), n > 0
	}
	for end := 0; ; end += 2 {
		n := strings.IndexByte(quoted[end:], '"')
		if n < 0 {
			return "", "", false
		}
		if end += n; !strings.HasPrefix(quoted[end:], `""`) {
			return strings.ReplaceAll(quoted[:end], `""`, `"`), strings.TrimSpace(quoted[end+1:]), true
		}
	}
}

// QuoteLiteral quotes a text as a string literal.
func QuoteLiteral(s string) string {
	q := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(q, `\`, `\\`)
	}
	return q
}

func quoteIdent(env *Env, a datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.quotedIdent(a.Text())
	return w.text()
}

func quoteLiteral(env *Env, a datum.Datum) (datum.Datum, error) {
	w := textWriter{env: env}
	w.quotedLiteral(a.Text())
	return w.text()
}

// quotedIdent writes QuoteIdent(s), in pieces if s is long.
func (w *textWriter) quotedIdent(s string) {
	if len(s) <= pieceBytes {
		w.write(QuoteIdent(s))
		return
	}
	w.byte('"')
	w.escaped(s, func(piece string) string { return strings.ReplaceAll(piece, `"`, `""`) })
	w.byte('"')
}

// quotedLiteral writes QuoteLiteral(s), in pieces if s is long.
func (w *textWriter) quotedLiteral(s string) {
	if len(s) <= pieceBytes {
		w.write(QuoteLiteral(s))
		return
	}
	backslash := w.env.find(s, `\`) >= 0
	if backslash {
		w.byte('E')
	}
	w.byte('\'')
	w.escaped(s, func(piece string) string {
		piece = strings.ReplaceAll(piece, "'", "''")
		return strings.ReplaceAll(piece, `\`, `\\`)
	})
	w.byte('\'')
}

func quoteLiteralAny(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	s, err := castText(env, c, a, 0)
	if err != nil {
		return datum.Datum{}, err
	}
	return quoteLiteral(env, datum.NewText(s))
}

func quoteNullable(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return text("NULL")
	}
	return quoteLiteralAny(env, c, a)
}

// reserved reports whether s is a PostgreSQL keyword that quote_ident quotes. This includes all keywords that
// cannot be unquoted column names.
func reserved(s string) bool {
	_, found := slices.BinarySearch(reservedWords(), s)
	return found
}

var reservedWords = sync.OnceValue(func() []string {
	const words = " all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case cast char character check coalesce collate collation column concurrently constraint create cross current_catalog current_date current_role current_schema current_time current_timestamp current_user dec decimal default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full grant greatest group grouping having ilike in initially inner inout int integer intersect interval into is isnull join lateral leading least left like limit localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric offset on only or order out outer overlaps overlay placing position precision primary real references returning right row select session_user setof similar smallint some substring symmetric table tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic verbose when where window with xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable "
	return slices.Sorted(strings.FieldsSeq(words))
})

// cutBytes truncates s to at most n bytes at a character boundary. s must be longer than n.
func cutBytes(s string, n int) string {
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}
