package expr

import (
	"strconv"
	"strings"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

func alwaysFalse(*Env, *Call, []datum.Datum) (datum.Datum, error) { return datum.NewBool(false), nil }

// numericSizePretty implements pg_size_pretty(numeric).
func numericSizePretty(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
	n, err := numericInt("bigint")(env, a[0])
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
