package systemfn

import (
	"math"
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func alwaysFalse(*sqlfn.Env, sqlfn.Call, []datum.Datum) (datum.Datum, error) {
	return datum.NewBool(false), nil
}

// numericSizePretty implements pg_size_pretty(numeric).
func numericSizePretty(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	n, err := mathfn.NumericInt("bigint")(env, a[0])
	if err != nil {
		return datum.Datum{}, err
	}
	return sizePretty(env, c, []datum.Datum{n})
}

// sizeUnits maps the units that pg_size_bytes accepts to their size in bytes.
var sizeUnits = map[string]int64{
	"": 1, "b": 1, "bytes": 1, "kb": 1 << 10, "mb": 1 << 20, "gb": 1 << 30, "tb": 1 << 40, "pb": 1 << 50,
}

// maxSizeText is the maximum length of the argument of pg_size_bytes, in bytes.
const maxSizeText = 100

func sizeBytes(a datum.Datum) (datum.Datum, error) {
	invalid := func() *pgerror.Error {
		return pgerror.New(pgerror.InvalidParameterValue, "invalid size: \"%s\"", a.Text())
	}
	if len(a.Text()) > maxSizeText {
		return datum.Datum{}, invalid()
	}
	s := strings.TrimSpace(a.Text())
	end := strings.IndexFunc(s, func(c rune) bool { return !strings.ContainsRune("0123456789.+-", c) })
	if end < 0 {
		end = len(s)
	}
	var n apd.Decimal
	if _, _, err := n.SetString(s[:end]); err != nil {
		return datum.Datum{}, invalid()
	}
	unit, ok := sizeUnits[strings.ToLower(strings.TrimSpace(s[end:]))]
	if !ok {
		return datum.Datum{}, invalid().WithDetail("Invalid size unit: \"%s\".", strings.TrimSpace(s[end:])).
			WithHint("Valid units are \"bytes\", \"B\", \"kB\", \"MB\", \"GB\", \"TB\", and \"PB\".")
	}
	var product, whole apd.Decimal
	ctx := apd.BaseContext.WithPrecision(200)
	ctx.Rounding = apd.RoundHalfUp
	if _, err := ctx.Mul(&product, &n, apd.New(unit, 0)); err != nil {
		return datum.Datum{}, invalid()
	}
	if _, err := ctx.RoundToIntegralValue(&whole, &product); err != nil {
		return datum.Datum{}, invalid()
	}
	bytes, err := strconv.ParseInt(whole.Text('f'), 10, 64)
	if err != nil {
		return datum.Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "bigint out of range")
	}
	return datum.NewInt(bytes), nil
}

// pgTypeof implements pg_typeof.
func pgTypeof(_ *sqlfn.Env, c sqlfn.Call, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(c.ArgType(0).OID)), nil
}

func formatType(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, nil
	}
	t, ok := datum.ByOID(uint32(a[0].Int()))
	if !ok || t.IsUserDefined() {
		if a[0].Int() == 0 {
			return sqlfn.CheckedText("-")
		}
		if env.Format != nil && env.Format.Names != nil {
			if name := env.Format.Names.NameOf(datum.RegType, uint32(a[0].Int())); name != "" {
				if !a[1].IsNull() {
					name = t.WithMod(int32(a[1].Int())).AddModifier(name)
				}
				return sqlfn.CheckedText(name)
			}
		}
		return sqlfn.CheckedText("???")
	}
	if !a[1].IsNull() {
		t.Mod = int32(a[1].Int())
	}
	if !a[1].IsNull() && t.Mod < 0 { // "character" would imply a length of 1
		switch t.OID {
		case datum.Char.OID:
			return sqlfn.CheckedText("bpchar")
		case datum.CharArray.OID:
			return sqlfn.CheckedText("bpchar[]")
		}
	}
	return sqlfn.CheckedText(t.String())
}

func sizePretty(_ *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	n := a[0].Int()
	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB"}
	i := 0
	abs := func(n int64) int64 { return int64(math.Abs(float64(n))) }
	if abs(n) >= 10*1024 {
		n >>= 9 // keep one bit for rounding
		for i = 1; i < len(units)-1 && abs(n) >= 20*1024-1; i++ {
			n >>= 10
		}
		n = (n + 1) / 2
		if a[0].Int() < 0 {
			n = (a[0].Int()>>(9+10*(i-1)) - 1) / 2
		}
	}
	return sqlfn.CheckedText(strconv.FormatInt(n, 10) + " " + units[i])
}
