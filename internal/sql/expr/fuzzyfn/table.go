// Package fuzzyfn implements the functions of the PostgreSQL extension fuzzystrmatch: edit distances and phonetic codes.
// As in PostgreSQL, the phonetic codes know only the letters of ASCII.
package fuzzyfn

import "github.com/ssmr/ssmr/internal/sql/expr/sqlfn"

// maxLength limits the characters of an argument of levenshtein, and the bytes of an argument or result of metaphone.
const maxLength = 255

// Functions returns the functions of the extension. They have no fixed OIDs in PostgreSQL.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90920, "levenshtein", "text,text", "int4", "", levenshtein),
		sqlfn.Define(90921, "levenshtein", "text,text,int4,int4,int4", "int4", "", levenshtein),
		sqlfn.Define(90922, "levenshtein_less_equal", "text,text,int4", "int4", "", levenshteinLessEqual),
		sqlfn.Define(90923, "levenshtein_less_equal", "text,text,int4,int4,int4,int4", "int4", "", levenshteinLessEqual),
		sqlfn.Define(90924, "soundex", "text", "text", "", soundex),
		sqlfn.Define(90925, "text_soundex", "text", "text", "", soundex),
		sqlfn.Define(90926, "difference", "text,text", "int4", "", difference),
		sqlfn.Define(90927, "metaphone", "text,int4", "text", "", metaphone),
		sqlfn.Define(90928, "dmetaphone", "text", "text", "", doubleMetaphone(false)),
		sqlfn.Define(90929, "dmetaphone_alt", "text", "text", "", doubleMetaphone(true)),
	}
}
