package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// collation describes the default collation of a database.
type collation struct {
	Provider, Locale, Rules string
	// Sample is a fixed list of strings in the database's order. A locale's name does not determine its order: on some operating
	// systems, all locales of libc sort by bytes.
	Sample       string
	SortsAsBytes bool
}

// collationQuery returns a collation. The columns of pg_database depend on PostgreSQL's version.
const collationQuery = `SELECT CASE d ->> 'datlocprovider' WHEN 'i' THEN 'icu' ELSE 'libc' END,
	coalesce(d ->> 'daticulocale', d ->> 'datlocale', d ->> 'datcollate'), coalesce(d ->> 'daticurules', ''), own, own = bytes
FROM (SELECT to_jsonb(p) FROM pg_database p WHERE datname = current_database()) db (d), (
	SELECT string_agg(s, '|' ORDER BY s), string_agg(s, '|' ORDER BY s COLLATE "C")
	FROM unnest(string_to_array('a,A,b,B,ab,aB,Ab,a b,a c,a-b,a-c,a_b,a.b,_a,_z,1,10,9,a1,a 2', ',')) s
) sample (own, bytes)`

func (d *database) collation(ctx context.Context) (collation, error) {
	list, err := queryStructs[collation](ctx, d, collationQuery)
	if err != nil {
		return collation{}, fmt.Errorf("could not read the collation of %s: %w", d.label, err)
	}
	return list[0], nil
}

// String returns the same text for all spellings of a collation.
func (c collation) String() string {
	switch {
	case c.SortsAsBytes:
		return "C"
	case c.Rules != "":
		return fmt.Sprintf("%s (%s, with the rules %q)", c.Locale, c.Provider, c.Rules)
	case c.Provider == "icu":
		return strings.ReplaceAll(c.Locale, "_", "-") + " (icu)"
	}
	return language(c.Locale) + " (libc)"
}

// options returns the options of CREATE DATABASE that select the collation in ssmr.
func (c collation) options() string {
	switch {
	case c.SortsAsBytes:
		return "LC_COLLATE 'C'"
	case c.Provider == "icu":
		return "LOCALE_PROVIDER icu ICU_LOCALE " + sqlquote.Literal(c.Locale)
	}
	return "LOCALE " + sqlquote.Literal(language(c.Locale)+".UTF-8")
}

// checkCollation reports a target that would sort text differently.
func (m *Migration) checkCollation(ctx context.Context) ([]finding, error) {
	source, err := m.source.collation(ctx)
	if err != nil {
		return nil, err
	}
	target, err := m.target.collation(ctx)
	if err != nil {
		return nil, err
	}
	const subject = "COLLATION of the database"
	f := finding{Subject: subject}
	switch {
	case source.String() != target.String():
		f.Problem = fmt.Sprintf("the target's is %s, but the source's is %s, so ORDER BY and ranges would give other results", target, source)
		f.Advice = fmt.Sprintf("Create the target with \"CREATE DATABASE %s TEMPLATE template0 %s\", or accept its order with %s.",
			m.target.name, source.options(), skipFlag(subject))
	case source.Sample != target.Sample:
		f.Problem = fmt.Sprintf("the source's library sorts %s differently from ssmr, so ORDER BY and ranges would give other results", source)
		f.Advice = fmt.Sprintf("Accept ssmr's order with %s.", skipFlag(subject))
	default:
		return nil, nil
	}
	return []finding{f}, nil
}

// caseRulesQuery names the rules of the database's letters. ICU ignores LC_CTYPE, and the built-in provider of PostgreSQL 17 has a
// locale of its own.
const caseRulesQuery = `SELECT CASE
	WHEN CASE d ->> 'datlocprovider' WHEN 'i' THEN '' WHEN 'b' THEN d ->> 'datlocale' ELSE d ->> 'datctype' END IN ('C', 'POSIX')
		THEN 'ASCII'
	WHEN upper('i') <> 'I' THEN 'Turkish'
	ELSE 'Unicode' END
FROM (SELECT to_jsonb(p) FROM pg_database p WHERE datname = current_database()) db (d)`

// checkCaseRules reports a target whose letters are not those of the source.
func (m *Migration) checkCaseRules(ctx context.Context) ([]finding, error) {
	source, err := queryValue[string](ctx, m.source, caseRulesQuery)
	if err != nil {
		return nil, err
	}
	target, err := queryValue[string](ctx, m.target, caseRulesQuery)
	if source == target || err != nil {
		return nil, err
	}
	const subject = "LC_CTYPE of the database"
	locale := map[string]string{"ASCII": "C", "Turkish": "tr_TR.UTF-8", "Unicode": "C.UTF-8"}[source]
	return []finding{{Subject: subject,
		Problem: fmt.Sprintf("the source has the letters of %s and the target those of %s, so upper, lower, initcap, ILIKE and regular expressions "+
			"would give other results", source, target),
		Advice: fmt.Sprintf("Create the target with \"LC_CTYPE '%s'\", or accept its letters with %s.", locale, skipFlag(subject))}}, nil
}

// language reduces the names of a locale to one form.
func language(locale string) string {
	name, _, _ := strings.Cut(locale, ".")
	return strings.NewReplacer("-", "_", "POSIX", "C").Replace(name)
}
