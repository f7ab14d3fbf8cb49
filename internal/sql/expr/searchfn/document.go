package searchfn

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/textsearch"
	"github.com/ssmr/ssmr/internal/sql/textsearch/analyzer"
)

// configFn is a function that needs a configuration. args does not include the regconfig.
type configFn func(env *sqlfn.Env, config *analyzer.Config, args []datum.Datum) (datum.Datum, error)

func (f configFn) call(env *sqlfn.Env, oid datum.Datum, args []datum.Datum) (datum.Datum, error) {
	config := analyzer.ConfigByOID(uint32(oid.Int()))
	if config == nil {
		return datum.Null, pgerror.New(pgerror.UndefinedObject, "text search configuration with OID %d does not exist", oid.Int())
	}
	return f(env, config, args)
}

// givenConfig returns the variant of f whose first argument is a regconfig.
func givenConfig(f configFn) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		return f.call(env, a[0], a[1:])
	}
}

// defaultConfig returns the variant of f that uses default_text_search_config.
func defaultConfig(f configFn) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
		oid, err := currentConfig(env, s, nil)
		if err != nil {
			return datum.Null, err
		}
		return f.call(env, oid, a)
	})
}

func currentConfig(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	if s.Setting == nil {
		return datum.Null, pgerror.NotSupported("reading default_text_search_config in this context")
	}
	name, _ := s.Setting("default_text_search_config")
	oid, err := datum.TextSearchOID(datum.RegConfig, name)
	return datum.NewInt(int64(oid)), err
}

func textToVector(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (datum.Datum, error) {
	return result(config.ToVector(env, a[0].Text()))
}

func textToQuery(parse func(*analyzer.Config, textsearch.Budget, string) (textsearch.Query, error)) configFn {
	return func(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (datum.Datum, error) {
		return result(parse(config, env, a[0].Text()))
	}
}

// matchText implements text @@ tsquery and text @@ text.
func matchText(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (datum.Datum, error) {
	v, err := textToVector(env, config, a)
	q := a[1]
	if err == nil && q.Kind() == datum.KindText {
		q, err = result(config.PlainQuery(env, q.Text()))
	}
	if err != nil {
		return datum.Null, err
	}
	return match(env, v, q)
}

// headline implements ts_headline for the arguments (document, query [, options]). The document is text or JSON.
func headline(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (datum.Datum, error) {
	list := ""
	if len(a) > 2 {
		list = a[2].Text()
	}
	options, optionsErr := analyzer.ParseHeadlineOptions(list)
	query, err := queryOf(a[1]).Decode(env)
	if err := cmp.Or(err, optionsErr); err != nil {
		return datum.Null, err
	}
	highlight := func(text string) (string, error) {
		w := sqlfn.TextBuilder{Env: env}
		err := config.Headline(env, text, query, options, w.Write)
		s := w.String()
		return s, cmp.Or(err, w.Err, env.Spend(int64(len(s)+8*queryOf(a[1]).Len())))
	}
	if a[0].Kind() != datum.KindText {
		return mapJSONStrings(env, a[0], highlight)
	}
	s, err := highlight(a[0].Text())
	return datum.NewText(s), err
}

func lexize(env *sqlfn.Env, oid, word datum.Datum) (datum.Datum, error) {
	d := analyzer.DictionaryByOID(uint32(oid.Int()))
	if d == nil {
		return datum.Null, pgerror.New(pgerror.UndefinedObject, "text search dictionary with OID %d does not exist", oid.Int())
	}
	if len(word.Text()) > sqlfn.PieceBytes {
		return datum.Null, pgerror.New(pgerror.ProgramLimitExceeded, "word is too long (%d bytes, max %d bytes)", len(word.Text()), sqlfn.PieceBytes)
	}
	return lexemeArray(env, d, word.Text())
}

func lexemeArray(env *sqlfn.Env, d *analyzer.Dictionary, word string) (datum.Datum, error) {
	lexeme, err := d.Lexize(env, word)
	if lexeme == "" {
		return datum.NewArray(datum.Text, nil), err
	}
	return datum.NewArray(datum.Text, []datum.Datum{datum.NewText(lexeme)}), err
}

// debugColumn returns a function that lists one column of ts_debug. value gets a nil dictionary for a token that is
// not indexed.
func debugColumn(elem datum.Type, value func(*sqlfn.Env, analyzer.Token, *analyzer.Dictionary) (datum.Datum, error)) sqlfn.GeneralFn {
	return givenConfig(func(env *sqlfn.Env, config *analyzer.Config, a []datum.Datum) (datum.Datum, error) {
		list, memory := []datum.Datum(nil), textsearch.Allocations{Budget: env}
		for t := range analyzer.Tokens(env, a[0].Text()) {
			d, err := value(env, t, config.Dictionary(t.Type))
			list = append(list, d)
			if err := cmp.Or(err, memory.Add(int(2*datum.SlotBytes+d.MemoryBytes())), datum.CheckElements(len(list))); err != nil {
				return datum.Null, err
			}
		}
		return datum.NewArray(elem, list), env.Spend(0)
	})
}

func debugText(text func(analyzer.Token) string) sqlfn.GeneralFn {
	return debugColumn(datum.Text, func(_ *sqlfn.Env, t analyzer.Token, _ *analyzer.Dictionary) (datum.Datum, error) {
		return datum.NewText(text(t)), nil
	})
}

func debugDictionary(_ *sqlfn.Env, _ analyzer.Token, d *analyzer.Dictionary) (datum.Datum, error) {
	if d == nil {
		return datum.Null, nil
	}
	return datum.NewInt(int64(d.DictionaryOID)), nil
}

func debugDictionaries(_ *sqlfn.Env, _ analyzer.Token, d *analyzer.Dictionary) (datum.Datum, error) {
	if d == nil {
		return datum.NewArray(datum.RegDictionary, nil), nil
	}
	return datum.NewArray(datum.RegDictionary, []datum.Datum{datum.NewInt(int64(d.DictionaryOID))}), nil
}

func debugLexemes(env *sqlfn.Env, t analyzer.Token, d *analyzer.Dictionary) (datum.Datum, error) {
	if d == nil || len(t.Text) > textsearch.MaxLexemeBytes {
		return datum.Null, nil
	}
	return lexemeArray(env, d, t.Text)
}

// tokenTypeColumn returns a function that lists one column of ts_token_type, for a parser's name or OID.
func tokenTypeColumn(value func(analyzer.TokenType) datum.Datum) sqlfn.GeneralFn {
	return func(_ *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		if name := a[0].Text(); a[0].Int() != analyzer.ParserOID && name != "default" && name != "pg_catalog.default" {
			return datum.Null, pgerror.New(pgerror.UndefinedObject, "text search parser \"%s\" does not exist", sqlfn.ShortText(nil, a[0], c.ArgType(0)))
		}
		var list []datum.Datum
		for t := analyzer.ASCIIWord; t <= analyzer.LastTokenType; t++ {
			list = append(list, value(t))
		}
		elem, _ := c.Type().Elem()
		return datum.NewArray(elem, list), nil
	}
}

func tokenID(t analyzer.TokenType) datum.Datum          { return datum.NewInt(int64(t)) }
func tokenAlias(t analyzer.TokenType) datum.Datum       { return datum.NewText(t.String()) }
func tokenDescription(t analyzer.TokenType) datum.Datum { return datum.NewText(t.Description()) }
