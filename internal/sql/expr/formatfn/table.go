package formatfn

import "github.com/ssmr/ssmr/internal/sql/expr/sqlfn"

// Functions returns the definitions of to_char, to_number, to_date and to_timestamp.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(1772, "to_char", "numeric,text", "text", "s", numberToChar),
		sqlfn.Define(1773, "to_char", "int4,text", "text", "s", numberToChar),
		sqlfn.Define(1774, "to_char", "int8,text", "text", "s", numberToChar),
		sqlfn.Define(1775, "to_char", "float4,text", "text", "s", numberToChar),
		sqlfn.Define(1776, "to_char", "float8,text", "text", "s", numberToChar),
		sqlfn.Define(1777, "to_number", "text,text", "numeric", "s", toNumber),
		sqlfn.Define(1768, "to_char", "interval,text", "text", "s", dateToChar),
		sqlfn.Define(1770, "to_char", "timestamptz,text", "text", "s", dateToChar),
		sqlfn.Define(2049, "to_char", "timestamp,text", "text", "s", dateToChar),
		sqlfn.Define(1780, "to_date", "text,text", "date", "s", toDate),
		sqlfn.Define(1778, "to_timestamp", "text,text", "timestamptz", "s", toTimestamp),
	}
}
