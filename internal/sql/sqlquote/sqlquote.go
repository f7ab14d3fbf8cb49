// Package sqlquote quotes names and strings for SQL text. All SQL that ssmr prints or builds is quoted here, because a
// superuser may run that SQL while another role has chosen the names and strings in it.
package sqlquote

import "strings"

// Ident returns name as a quoted identifier. expr.QuoteIdent omits the quotes if they are unnecessary.
func Ident(name string) string { return `"` + Escape(name, `"`) + `"` }

// Literal returns text as a string literal. It relies on standard_conforming_strings, which ssmr cannot turn off and
// which its dumps turn on.
func Literal(text string) string { return "'" + Escape(text, "'") + "'" }

// Escape doubles each quote in text. It is for callers that write a long identifier or literal in pieces.
func Escape(text, quote string) string { return strings.ReplaceAll(text, quote, quote+quote) }

// DollarQuoted returns text verbatim between dollar quotes. It lengthens tag, which must be a word, until text cannot
// end the literal.
func DollarQuoted(text, tag string) string {
	for strings.Contains(text, "$"+tag) {
		tag += "x"
	}
	return "$" + tag + "$" + text + "$" + tag + "$"
}
