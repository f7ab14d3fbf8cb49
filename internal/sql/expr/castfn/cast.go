package castfn

import (
	"math"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/bitfn"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/netfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Casts holds the implementations of the casts in package expr's castTable. The key is "from to".
var Casts = map[string]sqlfn.MeteredFn1{
	"bool int4": boolInt, "bool text": boolText, "bool varchar": boolText, "bool bpchar": boolText,
	"int4 bool": intBool, "int4 oid": signedToOID, "oid int4": oidToSigned,
	"int2 int4": identityCast, "int2 int8": identityCast, "int4 int8": identityCast, "int2 oid": identityCast, "oid int8": identityCast,
	"int4 int2": narrow2, "int8 int2": narrow2, "int8 int4": narrow4, "int8 oid": toOID,
	"int2 float4": intReal, "int4 float4": intReal, "int8 float4": intReal,
	"int2 float8": intFloat, "int4 float8": intFloat, "int8 float8": intFloat,
	"int2 numeric": intNumeric, "int4 numeric": intNumeric, "int8 numeric": intNumeric,
	"float4 float8": identityCast, "float8 float4": castReal,
	"float4 int2": floatInt("smallint"), "float4 int4": floatInt("integer"), "float4 int8": floatInt("bigint"),
	"float8 int2": floatInt("smallint"), "float8 int4": floatInt("integer"), "float8 int8": floatInt("bigint"),
	"float4 numeric": floatNumeric(true), "float8 numeric": floatNumeric(false),
	"numeric int2": mathfn.NumericInt("smallint"), "numeric int4": mathfn.NumericInt("integer"), "numeric int8": mathfn.NumericInt("bigint"),
	"numeric float4": numericReal, "numeric float8": numericDouble,
	"bpchar text": charText, "bpchar varchar": charText, "text bpchar": textChar, "varchar bpchar": textChar, "bpchar name": toName, "text name": toName, "varchar name": toName,
	"name text": identityCast, "name varchar": identityCast, "name bpchar": textChar,
	"date timestamp": timefn.DateToTimestamp, "date timestamptz": timefn.DateToTimestampTZ,
	"timestamp date": timefn.TimestampToDate, "timestamp time": timefn.TimestampToTime, "timestamp timestamptz": timefn.TimestampToTZ,
	"timestamptz date": timefn.TZToDate, "timestamptz time": timefn.TZToTime, "timestamptz timestamp": timefn.TZToTimestamp,
	"time interval": timefn.TimeToInterval, "interval time": timefn.IntervalToTime,
	"char text": identityCast, "char varchar": identityCast, "char bpchar": textChar, "text char": toQuotedChar, "varchar char": toQuotedChar,
	"bpchar char": toQuotedChar, "char int4": quotedCharInt, "int4 char": intQuotedChar,
	"jsonb bool": jsonbTo("boolean"), "jsonb numeric": jsonbTo("numeric"), "jsonb int2": jsonbTo("smallint"),
	"jsonb int4": jsonbTo("integer"), "jsonb int8": jsonbTo("bigint"), "jsonb float4": jsonbTo("real"),
	"jsonb float8": jsonbTo("double precision"),
	"inet text":    netfn.NetworkText, "inet varchar": netfn.NetworkText, "inet bpchar": netfn.NetworkText, "inet cidr": netfn.ToCIDR,
	"timetz time": timefn.TimeTZToTime, "time timetz": timefn.TimeToTimeTZ, "timestamptz timetz": timefn.TZToTimeTZ,
	"bit int4": bitfn.ToInt(32), "bit int8": bitfn.ToInt(64), "int4 bit": identityCast, "int8 bit": identityCast,
	"citext text": charText, "citext varchar": charText, "citext bpchar": textChar,
	"text citext": textfn.ToCIText, "varchar citext": textfn.ToCIText, "bpchar citext": textfn.ToCIText, "bool citext": chainCasts(boolText, textfn.ToCIText), "inet citext": chainCasts(netfn.NetworkText, textfn.ToCIText),
	"cidr text": netfn.NetworkText, "cidr varchar": netfn.NetworkText, "cidr bpchar": netfn.NetworkText,
}

// chainCasts returns a cast that applies two casts in sequence.
func chainCasts(first, then sqlfn.MeteredFn1) sqlfn.MeteredFn1 {
	return func(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		v, err := first(env, v)
		if err != nil {
			return v, err
		}
		return then(env, v)
	}
}

func identityCast(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return v, nil }

func charText(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return datum.NewText(v.Text()), nil }

func textChar(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return datum.NewChar(v.Text()), nil }

func boolInt(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if v.Bool() {
		return datum.NewInt(1), nil
	}
	return datum.NewInt(0), nil
}

func boolText(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if v.Bool() {
		return datum.NewText("true"), nil
	}
	return datum.NewText("false"), nil
}

func intBool(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewBool(v.Int() != 0), nil
}

func narrow2(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return mathfn.Int2(v.Int()) }

func narrow4(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return mathfn.Int4(v.Int()) }

func signedToOID(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(uint32(v.Int()))), nil
}

func oidToSigned(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(int32(v.Int()))), nil
}

func toOID(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if v.Int() != int64(uint32(v.Int())) {
		return v, pgerror.New(pgerror.NumericValueOutOfRange, "OID out of range")
	}
	return v, nil
}

func intReal(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(float64(float32(v.Int()))), nil
}

func intFloat(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(float64(v.Int())), nil
}

func intNumeric(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewNumeric(apd.New(v.Int(), 0)), nil
}

func castReal(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return mathfn.ToFloat4(v.Float()) }

func floatInt(name string) sqlfn.MeteredFn1 {
	limit := map[string]float64{"smallint": 1 << 15, "integer": 1 << 31, "bigint": 1 << 63}[name]
	return func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		f := math.RoundToEven(v.Float())
		if !(f >= -limit && f < limit) {
			return datum.Datum{}, mathfn.RangeError(name)
		}
		return datum.NewInt(int64(f)), nil
	}
}

func floatNumeric(single bool) sqlfn.MeteredFn1 {
	return func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		return mathfn.FloatToNumeric(v.Float(), single), nil
	}
}

func numericDouble(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	f := mathfn.NumericFloat(v.Numeric())
	if !mathfn.IsNonFinite(v.Numeric()) && (math.IsInf(f, 0) || f == 0 && mathfn.SignOf(v.Numeric()) != 0) {
		return datum.Datum{}, outOfRangeText(env, v, "double precision")
	}
	return datum.NewFloat(f), nil
}

func numericReal(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	f := float64(float32(mathfn.NumericFloat(v.Numeric())))
	if math.IsInf(f, 0) && !mathfn.IsNonFinite(v.Numeric()) || f == 0 && mathfn.SignOf(v.Numeric()) != 0 && !mathfn.IsNaN(v.Numeric()) {
		return datum.Datum{}, outOfRangeText(env, v, "real")
	}
	return datum.NewFloat(f), nil
}

func outOfRangeText(env *sqlfn.Env, v datum.Datum, typ string) error {
	text, err := env.TextOf(v, datum.Numeric)
	if err != nil {
		return err
	}
	return pgerror.New(pgerror.NumericValueOutOfRange, "%q is out of range for type %s", text, typ)
}

func toName(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	s := v.Text()
	if len(s) > sqlfn.MaxName {
		s = sqlfn.CutBytes(s, sqlfn.MaxName)
	}
	return datum.NewText(s), nil
}

// jsonbTo returns the cast from a jsonb scalar to the named type.
func jsonbTo(name string) sqlfn.MeteredFn1 {
	return func(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
		j := datum.ViewJSON(v)
		want := datum.JSONNumber
		if name == "boolean" {
			want = datum.JSONBool
		}
		if k := j.Kind(); k != want {
			return datum.Datum{}, pgerror.New(pgerror.InvalidParameterValue, "cannot cast jsonb %s to type %s", jsonCastName(k), name)
		}
		if name == "boolean" {
			return datum.NewBool(j.Raw() == "true"), nil
		}
		n, err := datum.ParseText(j.Raw(), datum.Numeric, nil)
		if err != nil {
			return n, err
		}
		switch name {
		case "numeric":
			return n, nil
		case "real":
			return numericReal(env, n)
		case "double precision":
			return numericDouble(env, n)
		}
		return mathfn.NumericInt(name)(env, n)
	}
}

func jsonCastName(k datum.JSONKind) string {
	switch k {
	case datum.JSONNull:
		return "null"
	case datum.JSONString:
		return "string"
	case datum.JSONNumber:
		return "numeric"
	case datum.JSONBool:
		return "boolean"
	case datum.JSONArrayKind:
		return "array"
	}
	return "object"
}

func toQuotedChar(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return env.Parse(v.Text(), datum.QuotedChar)
}

func quotedCharInt(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	b := datum.AppendBinary(nil, v, datum.QuotedChar)
	return datum.NewInt(int64(int8(b[0]))), nil
}

func intQuotedChar(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if n := v.Int(); n < -128 || n > 127 {
		return v, pgerror.New(pgerror.NumericValueOutOfRange, "\"char\" out of range")
	}
	return datum.ParseBinary([]byte{byte(v.Int())}, datum.QuotedChar, nil)
}
