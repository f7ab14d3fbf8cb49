package timefn

import (
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// canonicalUnit returns the canonical name of an EXTRACT or date_trunc unit, or "" if name is not a unit.
func canonicalUnit(name string) string {
	name = sqlfn.FoldName(name)
	for _, u := range [...][]string{
		{"century", "c", "cent", "centuries"}, {"day", "d", "days"}, {"decade", "dec", "decades", "decs"},
		{"hour", "h", "hours", "hr", "hrs"}, {"julian", "j", "jd"},
		{"microseconds", "microsecond", "us", "usec", "usecs", "usecond", "useconds"},
		{"millennium", "mil", "mils", "millennia"},
		{"milliseconds", "millisecond", "ms", "msec", "msecs", "msecond", "mseconds"},
		{"minute", "m", "min", "mins", "minutes"}, {"month", "mon", "mons", "months"}, {"quarter", "qtr"},
		{"second", "s", "sec", "secs", "seconds"}, {"timezone"}, {"timezone_hour", "timezone_h"},
		{"timezone_minute", "timezone_m"}, {"week", "w", "weeks"}, {"year", "y", "years", "yr", "yrs"},
		{"dow"}, {"doy"}, {"epoch"}, {"isodow"}, {"isoyear"},
	} {
		if slices.Contains(u, name) {
			return u[0]
		}
	}
	return ""
}

func badUnit(name string, t datum.Type) error {
	if canonicalUnit(name) == "" {
		return pgerror.New(pgerror.InvalidParameterValue, "unit \"%s\" not recognized for type %s", sqlfn.FoldName(name), t)
	}
	return pgerror.New(pgerror.FeatureNotSupported, "unit \"%s\" not supported for type %s", sqlfn.FoldName(name), t)
}

// badTruncUnit is like badUnit, but for date_trunc. It reports units that are not durations, such as dow, as
// unrecognized.
func badTruncUnit(name string, t datum.Type) error {
	switch canonicalUnit(name) {
	case "dow", "doy", "epoch", "isodow", "isoyear", "julian":
		return pgerror.New(pgerror.InvalidParameterValue, "unit \"%s\" not recognized for type %s", sqlfn.FoldName(name), t)
	}
	return badUnit(name, t)
}

// extractedField is the result of EXTRACT or date_part. Its value is n / 10^scale.
type extractedField struct {
	n     int64
	scale int
	value datum.Datum // used instead of n if it is not NULL
	null  bool
}

func integerField(n int64) extractedField { return extractedField{n: n} }

// numeric returns the field as a numeric, for EXTRACT.
func (p extractedField) numeric() (datum.Datum, error) {
	switch {
	case p.null:
		return datum.Datum{}, nil
	case !p.value.IsNull():
		return p.value, nil
	}
	return datum.NewNumeric(apd.New(p.n, int32(-p.scale))), nil
}

// float returns the field as a float, for date_part.
func (p extractedField) float() (datum.Datum, error) {
	switch {
	case p.null:
		return datum.Datum{}, nil
	case !p.value.IsNull():
		return datum.NewFloat(mathfn.NumericFloat(p.value.Numeric())), nil
	}
	return datum.NewFloat(float64(p.n) / math.Pow10(p.scale)), nil
}

// extract implements EXTRACT, or date_part if asFloat is true, for all date and time types.
func extract(asFloat bool) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		p, err := partOf(env, a[0].Text(), a[1])
		switch {
		case err != nil:
			return datum.Datum{}, err
		case asFloat:
			return p.float()
		}
		return p.numeric()
	}
}

func partOf(env *sqlfn.Env, name string, v datum.Datum) (extractedField, error) {
	u := canonicalUnit(name)
	switch v.Kind() {
	case datum.KindDate:
		if strings.Contains(" hour minute second milliseconds microseconds timezone timezone_hour timezone_minute ", " "+u+" ") {
			return extractedField{}, badUnit(name, datum.Date)
		}
		ts := clampDate(v.Int())
		if p, ok := infinitePart(u, ts); ok {
			return p, nil
		}
		if u == "epoch" {
			return integerField(v.Int()*secondsPerDay + UnixEpoch), nil
		}
		if u == "julian" {
			return integerField(v.Int() + JulianDay2000), nil
		}
		return localPart(name, u, ts, datum.Date)
	case datum.KindTime:
		return timePart(name, u, v.Int())
	case datum.KindBytes:
		return timeTZPart(name, u, v)
	case datum.KindInterval:
		return intervalPart(name, u, v.Interval())
	case datum.KindTimestampTZ:
		return zonedPart(env, name, u, v.Int())
	}
	if p, ok := infinitePart(u, v.Int()); ok {
		return p, nil
	}
	return localPart(name, u, v.Int(), datum.Timestamp)
}

// infinitePart returns the field u of an infinite timestamp. Fields that increase monotonically are infinite, and
// the others are NULL. It returns false if ts is finite or the unit is unknown.
func infinitePart(u string, ts int64) (extractedField, bool) {
	if !Infinite(ts) || u == "" {
		return extractedField{}, false
	}
	switch u {
	case "year", "decade", "century", "millennium", "julian", "isoyear", "epoch":
		return extractedField{value: mathfn.NumericInf(ts < 0)}, true
	}
	return extractedField{null: true}, true
}

func zonedPart(env *sqlfn.Env, name, u string, utc int64) (extractedField, error) {
	if p, ok := infinitePart(u, utc); ok {
		return p, nil
	}
	local := ToLocal(env, utc)
	offset := (local - utc) / MicroSecond
	switch u {
	case "timezone":
		return integerField(offset), nil
	case "timezone_hour":
		return integerField(offset / 3600), nil
	case "timezone_minute":
		return integerField(offset % 3600 / 60), nil
	case "epoch":
		return epochPart(utc), nil
	}
	return localPart(name, u, local, datum.TimestampTZ)
}

func epochPart(ts int64) extractedField {
	n := new(big.Int).Add(big.NewInt(ts), big.NewInt(UnixEpoch*MicroSecond))
	if n.IsInt64() {
		return extractedField{n: n.Int64(), scale: 6}
	}
	v, _ := mathfn.ScaledInt{Coef: n, Scale: 6}.Datum()
	return extractedField{value: v}
}

func localPart(name, u string, ts int64, t datum.Type) (extractedField, error) {
	days, micros := FloorDiv64(ts, MicroDay), FloorMod64(ts, MicroDay)
	year, month, day := datum.DateOf(days)
	switch u {
	case "hour", "minute", "second", "milliseconds", "microseconds":
		return clockPart(u, micros), nil
	case "day":
		return integerField(int64(day)), nil
	case "month":
		return integerField(int64(month)), nil
	case "quarter":
		return integerField(int64(month-1)/3 + 1), nil
	case "year":
		return integerField(shownYear(int64(year))), nil
	case "decade":
		if year >= 0 {
			return integerField(int64(year / 10)), nil
		}
		return integerField(-int64((8 - (year - 1)) / 10)), nil
	case "century":
		return integerField(Era(int64(year), 100)), nil
	case "millennium":
		return integerField(Era(int64(year), 1000)), nil
	case "dow":
		return integerField(Weekday(days)), nil
	case "isodow":
		return integerField((Weekday(days)+6)%7 + 1), nil
	case "doy":
		return integerField(days - datum.DaysOf(year, 1, 1) + 1), nil
	case "week", "isoyear":
		y, w := ISOWeek(days)
		if u == "week" {
			return integerField(w), nil
		}
		return integerField(shownYear(y)), nil
	case "epoch":
		return epochPart(ts), nil
	case "julian":
		return julianPart(days, micros)
	}
	return extractedField{}, badUnit(name, t)
}

// shownYear converts an astronomical year to the numbering without a year 0, in which 1 BC is -1.
func shownYear(y int64) int64 {
	if y > 0 {
		return y
	}
	return y - 1
}

// Era returns the century (span 100) or millennium (span 1000) of year y. The first one starts with year 1.
func Era(y, span int64) int64 {
	if y > 0 {
		return (y + span - 1) / span
	}
	return -((span - 1 - (y - 1)) / span)
}

// Weekday returns the day of the week, with 0 for Sunday.
func Weekday(days int64) int64 { return FloorMod64(days+6, 7) }

// ISOWeek returns the ISO 8601 year and week of a date.
func ISOWeek(days int64) (year, week int64) {
	thursday := days - (Weekday(days)+6)%7 + 3
	y, _, _ := datum.DateOf(thursday)
	return int64(y), (thursday-datum.DaysOf(y, 1, 1))/7 + 1
}

func julianPart(days, micros int64) (extractedField, error) {
	d, err := mathfn.NumericDiv(datum.NewNumeric(apd.New(micros, 0)), datum.NewNumeric(apd.New(MicroDay, 0)))
	if err != nil {
		return extractedField{}, err
	}
	v, err := mathfn.NumericAdd(datum.NewNumeric(apd.New(days+JulianDay2000, 0)), d)
	return extractedField{value: v}, err
}

func clockPart(u string, micros int64) extractedField {
	switch u {
	case "hour":
		return integerField(micros / MicroHour)
	case "minute":
		return integerField(micros / MicroMinute % 60)
	case "second":
		return extractedField{n: micros % MicroMinute, scale: 6}
	case "milliseconds":
		return extractedField{n: micros % MicroMinute, scale: 3}
	}
	return integerField(micros % MicroMinute)
}

func timePart(name, u string, micros int64) (extractedField, error) {
	switch u {
	case "hour", "minute", "second", "milliseconds", "microseconds":
		return clockPart(u, micros), nil
	case "epoch":
		return extractedField{n: micros, scale: 6}, nil
	}
	return extractedField{}, badUnit(name, datum.Time)
}

func intervalPart(name, u string, v datum.IntervalValue) (extractedField, error) {
	years, months := int64(v.Months/12), int64(v.Months%12)
	switch u {
	case "hour", "minute", "second", "milliseconds", "microseconds":
		return clockPart(u, v.Micros), nil
	case "day":
		return integerField(int64(v.Days)), nil
	case "month":
		return integerField(months), nil
	case "quarter":
		return integerField(months/3 + 1), nil
	case "year":
		return integerField(years), nil
	case "decade":
		return integerField(years / 10), nil
	case "century":
		return integerField(years / 100), nil
	case "millennium":
		return integerField(years / 1000), nil
	case "epoch":
		secs := (1461*years + 120*months + 4*int64(v.Days)) * (secondsPerDay / 4)
		n := new(big.Int).Mul(big.NewInt(secs), big.NewInt(MicroSecond))
		d, err := mathfn.ScaledInt{Coef: n.Add(n, big.NewInt(v.Micros)), Scale: 6}.Datum()
		return extractedField{value: d}, err
	}
	return extractedField{}, badUnit(name, datum.Interval)
}

// truncTimestamp implements date_trunc(field, timestamp).
func truncTimestamp(a, b datum.Datum) (datum.Datum, error) {
	ts, err := truncLocal(a.Text(), b.Int(), datum.Timestamp)
	return timestampOf(ts, err)
}

func truncTimestampTZ(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if Infinite(a[1].Int()) {
		return a[1], nil
	}
	loc := Zone(env)
	if len(a) == 3 {
		z, err := datum.FindZone(a[2].Text())
		if err != nil {
			return datum.Datum{}, err
		}
		loc = z.Location
	}
	return TimestampTZOf(truncZoned(a[0].Text(), a[1].Int(), loc))
}

func truncZoned(field string, utc int64, loc *time.Location) (int64, error) {
	local := datum.LocalMicros(utc, loc)
	t, err := truncLocal(field, local, datum.TimestampTZ)
	if err != nil {
		return 0, err
	}
	switch canonicalUnit(field) {
	case "hour", "minute", "second", "milliseconds", "microseconds":
		return t - (local - utc), nil // keep the original UTC offset
	}
	return CheckTimestamp(datum.UTCMicros(t, loc))
}

func truncLocal(field string, ts int64, t datum.Type) (int64, error) {
	if Infinite(ts) {
		return ts, nil
	}
	u := canonicalUnit(field)
	step := int64(0)
	switch u {
	case "microseconds":
		step = 1
	case "milliseconds":
		step = 1000
	case "second":
		step = MicroSecond
	case "minute":
		step = MicroMinute
	case "hour":
		step = MicroHour
	case "day":
		step = MicroDay
	case "week", "month", "quarter", "year", "decade", "century", "millennium":
	default:
		return 0, badTruncUnit(field, t)
	}
	if step > 0 {
		return ts - FloorMod64(ts, step), nil
	}
	days := FloorDiv64(ts, MicroDay)
	if u == "week" {
		return CheckTimestamp((days - (Weekday(days)+6)%7) * MicroDay)
	}
	y, m, _ := datum.DateOf(days)
	y, m = truncCalendar(u, y, m)
	return CheckTimestamp(datum.DaysOf(y, m, 1) * MicroDay)
}

func truncCalendar(u string, y, m int) (int, int) {
	switch u {
	case "month":
		return y, m
	case "quarter":
		return y, (m-1)/3*3 + 1
	case "decade":
		if y > 0 {
			return y / 10 * 10, 1
		}
		return -((8 - (y - 1)) / 10) * 10, 1
	case "century":
		return eraStart(y, 100), 1
	case "millennium":
		return eraStart(y, 1000), 1
	}
	return y, 1
}

func eraStart(y, span int) int {
	if y > 0 {
		return (y+span-1)/span*span - (span - 1)
	}
	return -((span-1-(y-1))/span)*span + 1
}

func truncInterval(a, b datum.Datum) (datum.Datum, error) {
	v := b.Interval()
	u := canonicalUnit(a.Text())
	switch u {
	case "microseconds":
	case "milliseconds":
		v.Micros -= v.Micros % 1000
	case "second":
		v.Micros -= v.Micros % MicroSecond
	case "minute":
		v.Micros -= v.Micros % MicroMinute
	case "hour":
		v.Micros -= v.Micros % MicroHour
	case "day":
		v.Micros = 0
	case "month", "quarter", "year", "decade", "century", "millennium":
		step := map[string]int32{"month": 1, "quarter": 3, "year": 12, "decade": 120, "century": 1200, "millennium": 12000}[u]
		v = datum.IntervalValue{Months: v.Months - v.Months%step}
	case "week":
		return datum.Datum{}, pgerror.New(pgerror.FeatureNotSupported, "unit \"%s\" not supported for type %s", u, datum.Interval).
			WithDetail("Months usually have fractional weeks.")
	default:
		return datum.Datum{}, badTruncUnit(a.Text(), datum.Interval)
	}
	return datum.NewInterval(v), nil
}
