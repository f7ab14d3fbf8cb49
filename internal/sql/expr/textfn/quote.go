package textfn

import (
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

func quoteIdent(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writeQuotedIdent(&w, a.Text())
	return w.Text()
}

func quoteLiteral(env *sqlfn.Env, a datum.Datum) (datum.Datum, error) {
	w := sqlfn.TextBuilder{Env: env}
	writeQuotedLiteral(&w, a.Text())
	return w.Text()
}

// writeQuotedIdent writes s as an identifier, quoted if necessary. It writes a long s in pieces.
func writeQuotedIdent(w *sqlfn.TextBuilder, s string) {
	if len(s) <= sqlfn.PieceBytes {
		if !IsPlainIdent(s) {
			s = sqlquote.Ident(s)
		}
		w.Write(s)
		return
	}
	w.Byte('"')
	w.Escaped(s, func(piece string) string { return sqlquote.Escape(piece, `"`) })
	w.Byte('"')
}

// writeQuotedLiteral writes s as a literal, in pieces if s is long. As in PostgreSQL, it uses the escape string syntax if s
// has a backslash.
func writeQuotedLiteral(w *sqlfn.TextBuilder, s string) {
	if len(s) <= sqlfn.PieceBytes && !strings.Contains(s, `\`) {
		w.Write(sqlquote.Literal(s))
		return
	}
	backslash := w.Env.Find(s, `\`) >= 0
	if backslash {
		w.Byte('E')
	}
	w.Byte('\'')
	w.Escaped(s, func(piece string) string {
		return strings.ReplaceAll(sqlquote.Escape(piece, "'"), `\`, `\\`)
	})
	w.Byte('\'')
}

func quoteLiteralAny(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, err := castText(env, c, a, 0)
	if err != nil {
		return datum.Datum{}, err
	}
	return quoteLiteral(env, datum.NewText(s))
}

func quoteNullable(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return sqlfn.CheckedText("NULL")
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

// IsPlainIdent reports whether s can be written as an identifier without quotes.
func IsPlainIdent(s string) bool {
	safe := s != "" && (s[0] >= 'a' && s[0] <= 'z' || s[0] == '_') && !reserved(s)
	for i := 0; safe && i < len(s); i++ {
		c := s[i]
		safe = c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '_'
	}
	return safe
}
