package textfn

import (
	"slices"
	"strings"
	"unicode"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// citextFunctions returns the functions of the citext extension, which are case-insensitive versions of text
// functions.
func citextFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90160, "citext_eq", "citext,citext", "bool", "", sqlfn.OpEq),
		sqlfn.Define(90161, "citext_ne", "citext,citext", "bool", "", sqlfn.OpNe),
		sqlfn.Define(90162, "citext_lt", "citext,citext", "bool", "", sqlfn.OpLt),
		sqlfn.Define(90163, "citext_le", "citext,citext", "bool", "", sqlfn.OpLe),
		sqlfn.Define(90164, "citext_gt", "citext,citext", "bool", "", sqlfn.OpGt),
		sqlfn.Define(90165, "citext_ge", "citext,citext", "bool", "", sqlfn.OpGe),
		sqlfn.Define(90166, "citext_cmp", "citext,citext", "int4", "", citextCompare),
		sqlfn.Define(90167, "texticlike", "citext,citext", "bool", "", like(true, false)),
		sqlfn.Define(90168, "texticnlike", "citext,citext", "bool", "", like(true, true)),
		sqlfn.Define(90169, "texticregexeq", "citext,citext", "bool", "", regexMatch("i", false)),
		sqlfn.Define(90170, "texticregexne", "citext,citext", "bool", "", regexMatch("i", true)),
		sqlfn.Define(90171, "texticlike", "citext,text", "bool", "", like(true, false)),
		sqlfn.Define(90172, "texticnlike", "citext,text", "bool", "", like(true, true)),
		sqlfn.Define(90173, "texticregexeq", "citext,text", "bool", "", regexMatch("i", false)),
		sqlfn.Define(90174, "texticregexne", "citext,text", "bool", "", regexMatch("i", true)),
		sqlfn.Define(90175, "regexp_match", "citext,citext", "_text", "", caseInsensitive(regexpMatch, 2)),
		sqlfn.Define(90176, "regexp_match", "citext,citext,text", "_text", "", caseInsensitive(regexpMatch, 2)),
		sqlfn.Define(90177, "regexp_all", "citext,citext", "_text", "", caseInsensitive(regexpAll, 2)),
		sqlfn.Define(90178, "regexp_all", "citext,citext,text", "_text", "", caseInsensitive(regexpAll, 2)),
		sqlfn.Define(90179, "regexp_replace", "citext,citext,text", "text", "", caseInsensitive(regexpReplace, 3)),
		sqlfn.Define(90180, "regexp_replace", "citext,citext,text,text", "text", "", caseInsensitive(regexpReplace, 3)),
		sqlfn.Define(90181, "regexp_split_to_array", "citext,citext", "_text", "", caseInsensitive(regexpSplit, 2)),
		sqlfn.Define(90182, "regexp_split_to_array", "citext,citext,text", "_text", "", caseInsensitive(regexpSplit, 2)),
		sqlfn.Define(90183, "strpos", "citext,citext", "int4", "", citextPosition),
		sqlfn.Define(90184, "replace", "citext,citext,citext", "text", "", citextReplace),
		sqlfn.Define(90185, "split_part", "citext,citext,int4", "text", "", citextPart),
		sqlfn.Define(90186, "translate", "citext,citext,text", "text", "", citextTranslate),
		sqlfn.Define(90187, "citext_larger", "citext,citext", "citext", "", citextExtreme(1)),
		sqlfn.Define(90188, "citext_smaller", "citext,citext", "citext", "", citextExtreme(-1)),
	}
}

func citextCompare(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(env.Compare(a[0], a[1]))), nil
}

// caseInsensitive wraps a regular expression function so that it ignores case, unless the call passes the flag 'c'
// (case-sensitive). The parameter flags is the index of the SQL function's optional flags argument.
func caseInsensitive(f sqlfn.GeneralFn, flags int) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		s := flagsArg(a, flags)
		if !strings.Contains(s, "c") {
			s += "i"
		}
		return f(env, c, append(slices.Clone(a[:flags]), datum.NewText(s)))
	}
}

// literalRegex returns a regular expression that matches the text v literally.
func literalRegex(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	pattern, err := env.Concat("***=", v.Text())
	return datum.NewText(pattern), err
}

func citextReplace(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	pattern, err := literalRegex(env, a[1])
	if err != nil {
		return datum.Null, err
	}
	return regexpReplace(env, c, []datum.Datum{a[0], pattern, a[2], datum.NewText("gi")})
}

// citextPart implements split_part for citext. Unlike the text version, it returns NULL if the requested part does
// not exist.
func citextPart(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	pattern, err := literalRegex(env, a[1])
	if err != nil {
		return datum.Null, err
	}
	parts, err := regexpSplit(env, c, []datum.Datum{a[0], pattern, datum.NewText("i")})
	if n := a[2].Int(); err == nil && n > 0 && n <= int64(len(parts.Array().Elems)) {
		return parts.Array().Elems[n-1], nil
	}
	return datum.Null, err
}

func citextPosition(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s, err := lower(env, a[0])
	if err != nil {
		return s, err
	}
	sub, err := lower(env, a[1])
	if err != nil {
		return sub, err
	}
	return position(env, s, sub)
}

func citextTranslate(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	s := a[0]
	for _, fold := range []func(rune) rune{unicode.ToLower, unicode.ToUpper} {
		from, err := env.MapText(a[1].Text(), caseWork, func(s string) string { return strings.Map(fold, s) })
		if err == nil {
			s, err = translate(env, s, from, a[2])
		}
		if err != nil {
			return s, err
		}
	}
	return s, nil
}

// ToCIText casts a string to citext.
func ToCIText(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewCIText(v.Text()), nil
}

// citextExtreme returns a function that picks the greater (sign 1) or the smaller (sign -1) of two values. If they
// are equal, it picks the first.
func citextExtreme(sign int) sqlfn.MeteredFn2 {
	return func(env *sqlfn.Env, a, b datum.Datum) (datum.Datum, error) {
		if sign*env.Compare(a, b) < 0 {
			return b, nil
		}
		return a, nil
	}
}
