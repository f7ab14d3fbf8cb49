package formatfn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Applications set lc_time and lc_monetary without using them, so a locale is rejected only by the patterns that depend on it.

// dateTemplateOf parses a date template. It fails if the template asks for names in another language than English.
func dateTemplateOf(env *sqlfn.Env, c sqlfn.Call, source string) (*dateTemplate, error) {
	t, err := templateOf(c, source, parseDateTemplate)
	if err == nil && t.hasTranslatedNames && env.Format != nil && env.Format.ForeignNames {
		return nil, pgerror.NotSupported("the template prefix TM with an lc_time other than English")
	}
	return t, err
}

// numberTemplateOf parses a number template, and returns the symbol for its pattern L.
func numberTemplateOf(env *sqlfn.Env, c sqlfn.Call, source string) (t *numberTemplate, currency byte, err error) {
	t, err = templateOf(c, source, parseNumberTemplate)
	switch {
	case err != nil || env.Format == nil || env.Format.Currency == datum.NoCurrency:
		return t, ' ', err
	case env.Format.Currency == datum.OtherCurrency && slices.ContainsFunc(t.items, func(it numberItem) bool { return it.field == "L" }):
		return nil, 0, pgerror.NotSupported("the template pattern L with a currency symbol other than $").
			WithHint("Write the symbol in the template.")
	}
	return t, '$', nil
}
