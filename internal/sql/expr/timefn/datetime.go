package timefn

import (
	"math"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Units of time, in microseconds.
const (
	MicroSecond = 1_000_000
	MicroMinute = 60 * MicroSecond
	MicroHour   = 60 * MicroMinute
	MicroDay    = 24 * MicroHour
)

// The ranges of dates and timestamps, and the Julian day of 2000-01-01.
const (
	MinDate        = -2451545
	endDate        = 2145031949 // first day after the valid range
	minTimestamp   = -211813488000000000
	EndTimestamp   = 9223371331200000000
	JulianDay2000  = 2451545
	UnixEpoch      = 946684800 // seconds from 1970 to 2000
	DaysPerMonth   = 30
	secondsPerDay  = 86400
	maxIntervalSec = math.MaxInt64 / MicroSecond
)

// TimestampRange returns the error for a timestamp that is out of range.
func TimestampRange() error {
	return pgerror.New(pgerror.DatetimeFieldOverflow, "timestamp out of range")
}

func dateRange() error { return pgerror.New(pgerror.DatetimeFieldOverflow, "date out of range") }

func intervalRange() error {
	return pgerror.New(pgerror.DatetimeFieldOverflow, "interval out of range")
}

// Zone returns the session's time zone.
func Zone(env *sqlfn.Env) *time.Location {
	if env == nil || env.Format == nil || env.Format.Location == nil {
		return time.UTC
	}
	return env.Format.Location
}

func infiniteDate(days int64) bool {
	return days == datum.DateInfinity || days == datum.DateMinusInfinity
}

// Infinite reports whether a timestamp is infinity or -infinity.
func Infinite(ts int64) bool {
	return ts == datum.TimestampInfinity || ts == datum.TimestampMinusInfinity
}

// dateMicros returns the timestamp of midnight at the start of a date.
func dateMicros(days int64) (int64, error) {
	switch {
	case days == datum.DateInfinity:
		return datum.TimestampInfinity, nil
	case days == datum.DateMinusInfinity:
		return datum.TimestampMinusInfinity, nil
	case days >= EndTimestamp/MicroDay:
		return 0, pgerror.New(pgerror.DatetimeFieldOverflow, "date out of range for timestamp")
	}
	return days * MicroDay, nil
}

// microsDate returns the date of a timestamp.
func microsDate(ts int64) int64 {
	switch ts {
	case datum.TimestampInfinity:
		return datum.DateInfinity
	case datum.TimestampMinusInfinity:
		return datum.DateMinusInfinity
	}
	return FloorDiv64(ts, MicroDay)
}

// FloorDiv64 returns a / b, rounded toward negative infinity.
func FloorDiv64(a, b int64) int64 {
	q := a / b
	if a%b != 0 && (a < 0) != (b < 0) {
		q--
	}
	return q
}

// FloorMod64 returns the remainder of the division FloorDiv64(a, b). A nonzero result has the sign of b.
func FloorMod64(a, b int64) int64 { return a - FloorDiv64(a, b)*b }

// ToUTC converts a timestamp from the session's time zone to UTC. Like ToLocal, it leaves infinite values
// unchanged.
func ToUTC(env *sqlfn.Env, local int64) (int64, error) {
	if Infinite(local) {
		return local, nil
	}
	return CheckTimestamp(datum.UTCMicros(local, Zone(env)))
}

// ToLocal converts a UTC timestamp to the local time of the session's time zone.
func ToLocal(env *sqlfn.Env, utc int64) int64 {
	if Infinite(utc) {
		return utc
	}
	return datum.LocalMicros(utc, Zone(env))
}

// CheckTimestamp returns ts, or fails if it is out of range.
func CheckTimestamp(ts int64) (int64, error) {
	if ts < minTimestamp || ts >= EndTimestamp {
		return 0, TimestampRange()
	}
	return ts, nil
}

func timestampOf(ts int64, err error) (datum.Datum, error) {
	if err != nil {
		return datum.Datum{}, err
	}
	return datum.NewTimestamp(ts), nil
}

// TimestampTZOf returns ts as a timestamptz value. If err is not nil, it returns err instead.
func TimestampTZOf(ts int64, err error) (datum.Datum, error) {
	if err != nil {
		return datum.Datum{}, err
	}
	return datum.NewTimestampTZ(ts), nil
}

// DateOf converts a number of days since 2000-01-01 to a date. It fails if the date is out of range.
func DateOf(days int64) (datum.Datum, error) {
	if days < MinDate || days >= endDate {
		return datum.Datum{}, dateRange()
	}
	return datum.NewDate(days), nil
}

// Casts.

// DateToTimestamp casts a date to timestamp.
func DateToTimestamp(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return timestampOf(dateMicros(v.Int()))
}

// DateToTimestampTZ casts a date to timestamptz.
func DateToTimestampTZ(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	ts, err := dateMicros(v.Int())
	if err != nil {
		return datum.Datum{}, err
	}
	return TimestampTZOf(ToUTC(env, ts))
}

// TimestampToDate casts a timestamp to date.
func TimestampToDate(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewDate(microsDate(v.Int())), nil
}

// TimestampToTime casts a timestamp to time.
func TimestampToTime(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if Infinite(v.Int()) {
		return datum.Datum{}, nil
	}
	return datum.NewTime(FloorMod64(v.Int(), MicroDay)), nil
}

// TimestampToTZ casts a timestamp to timestamptz.
func TimestampToTZ(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return TimestampTZOf(ToUTC(env, v.Int()))
}

// TZToDate casts a timestamptz to date.
func TZToDate(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewDate(microsDate(ToLocal(env, v.Int()))), nil
}

// TZToTime casts a timestamptz to time.
func TZToTime(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return TimestampToTime(env, datum.NewTimestamp(ToLocal(env, v.Int())))
}

// TZToTimestamp casts a timestamptz to timestamp.
func TZToTimestamp(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewTimestamp(ToLocal(env, v.Int())), nil
}

// TimeToInterval casts a time to interval.
func TimeToInterval(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewInterval(datum.IntervalValue{Micros: v.Int()}), nil
}

// IntervalToTime casts an interval to time.
func IntervalToTime(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	return datum.NewTime(FloorMod64(v.Interval().Micros, MicroDay)), nil
}

// castFn adapts a cast so that it can be called as a SQL function.
func castFn(f sqlfn.MeteredFn1) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) { return f(env, a[0]) }
}

// Comparisons between different date and time types.

func compareInts(op sqlfn.Opcode, a, b int64) datum.Datum {
	return datum.NewBool(sqlfn.CompareInt(op, a, b))
}

// compareDateTimestamp returns a function that compares a date with a timestamp. If swap is true, the timestamp is
// the first argument.
func compareDateTimestamp(op sqlfn.Opcode, swap bool) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		if swap {
			return compareInts(op, a.Int(), clampDate(b.Int())), nil
		}
		return compareInts(op, clampDate(a.Int()), b.Int()), nil
	}
}

// clampDate converts a date to a timestamp. A date beyond the timestamp range becomes a value that is greater than
// every finite timestamp.
func clampDate(days int64) int64 {
	ts, err := dateMicros(days)
	if err != nil {
		return datum.TimestampInfinity - 1
	}
	return ts
}

// compareWithTimestampTZ returns a function that compares a date or timestamp with a timestamptz.
func compareWithTimestampTZ(op sqlfn.Opcode) sqlfn.GeneralFn {
	return func(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		var v [2]int64
		for i, d := range a {
			switch d.Kind() {
			case datum.KindTimestampTZ:
				v[i] = d.Int()
				continue
			case datum.KindDate:
				v[i] = clampDate(d.Int())
			default:
				v[i] = d.Int()
			}
			if !Infinite(v[i]) && v[i] < EndTimestamp {
				v[i] = datum.UTCMicros(v[i], Zone(env))
			}
		}
		return compareInts(op, v[0], v[1]), nil
	}
}

// TimeBound converts the range bound d to the target type. Both types must be date, timestamp or timestamptz. The
// converted bound may admit more values than d, but never fewer. If lower is true, every value of the target type
// that is >= d is also >= the result. Otherwise every value that is <= d is also <= the result. TimeBound returns
// false if d is near either end of the timestamp range.
func TimeBound(env *sqlfn.Env, d datum.Datum, to datum.Type, lower bool) (datum.Datum, bool) {
	const margin = 10 * MicroDay // more than any zone's offset
	ts := d.Int()
	if d.Kind() == datum.KindDate {
		ts = clampDate(ts)
	}
	switch {
	case ts < minTimestamp+margin || ts > EndTimestamp-margin:
		return datum.Null, false
	case to.Is(datum.TimestampTZ):
		return datum.NewTimestampTZ(datum.UTCMicros(ts, Zone(env))), true
	case d.Kind() == datum.KindTimestampTZ: // local time is not monotonic around clock changes
		before, now, after := ToLocal(env, ts-MicroDay)+MicroDay, ToLocal(env, ts), ToLocal(env, ts+MicroDay)-MicroDay
		if ts = max(before, now, after); lower {
			ts = min(before, now, after)
		}
	}
	if to.Is(datum.Date) {
		return datum.NewDate(microsDate(ts)), true
	}
	return datum.NewTimestamp(ts), true
}

// Arithmetic.

func dateSub(a, b datum.Datum) (datum.Datum, error) {
	if infiniteDate(a.Int()) || infiniteDate(b.Int()) {
		return datum.Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "cannot subtract infinite dates")
	}
	return mathfn.Int4(a.Int() - b.Int())
}

func dateAddDays(a, n datum.Datum) (datum.Datum, error) {
	if infiniteDate(a.Int()) {
		return a, nil
	}
	return DateOf(a.Int() + n.Int())
}

func dateSubDays(a, n datum.Datum) (datum.Datum, error) {
	return dateAddDays(a, datum.NewInt(-n.Int()))
}

func dateAddInterval(a, b datum.Datum) (datum.Datum, error) {
	ts, err := dateMicros(a.Int())
	if err != nil {
		return datum.Datum{}, err
	}
	return timestampOf(addInterval(ts, b.Interval()))
}

func dateSubInterval(a, b datum.Datum) (datum.Datum, error) {
	v, err := intervalNeg(b)
	if err != nil {
		return v, err
	}
	return dateAddInterval(a, v)
}

func dateAddTime(a, b datum.Datum) (datum.Datum, error) {
	ts, err := dateMicros(a.Int())
	if err != nil || Infinite(ts) {
		return timestampOf(ts, err)
	}
	return timestampOf(CheckTimestamp(ts + b.Int()))
}

func timeAddInterval(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewTime(FloorMod64(a.Int()+b.Interval().Micros%MicroDay, MicroDay)), nil
}

func timeSubInterval(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewTime(FloorMod64(a.Int()-b.Interval().Micros%MicroDay, MicroDay)), nil
}

func timeSub(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInterval(datum.IntervalValue{Micros: a.Int() - b.Int()}), nil
}

// timestampSub returns the difference of two timestamps as an interval of days and time.
func timestampSub(a, b datum.Datum) (datum.Datum, error) {
	x, y := a.Int(), b.Int()
	if Infinite(x) || Infinite(y) {
		return datum.Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "cannot subtract infinite timestamps")
	}
	if d := x - y; (d < x) == (y > 0) {
		return justifyHours(datum.NewInterval(datum.IntervalValue{Micros: d}))
	}
	return datum.Datum{}, intervalRange()
}

func timestampAdd(a, b datum.Datum) (datum.Datum, error) {
	return timestampOf(addInterval(a.Int(), b.Interval()))
}

func timestampSubInterval(a, b datum.Datum) (datum.Datum, error) {
	v, err := intervalNeg(b)
	if err != nil {
		return v, err
	}
	return timestampAdd(a, v)
}

// addInterval adds months, then days, then time.
func addInterval(ts int64, v datum.IntervalValue) (int64, error) {
	if Infinite(ts) {
		return ts, nil
	}
	ts, err := addDays(ts, v)
	if err != nil {
		return 0, err
	}
	if sum := ts + v.Micros; (sum > ts) == (v.Micros > 0) {
		return CheckTimestamp(sum)
	}
	return 0, TimestampRange()
}

// addDays adds an interval's months and days.
func addDays(ts int64, v datum.IntervalValue) (int64, error) {
	days, clock := FloorDiv64(ts, MicroDay), FloorMod64(ts, MicroDay)
	if v.Months != 0 {
		y, m, d := datum.DateOf(days)
		n := int64(y)*12 + int64(m-1) + int64(v.Months)
		y, m = int(FloorDiv64(n, 12)), int(FloorMod64(n, 12))+1
		days = datum.DaysOf(y, m, min(d, MonthDays(y, m)))
	}
	days += int64(v.Days)
	if days < MinDate || days >= EndTimestamp/MicroDay {
		return 0, TimestampRange()
	}
	return days*MicroDay + clock, nil
}

// MonthDays returns the number of days in a month.
func MonthDays(year, month int) int {
	switch month {
	case 2:
		if year%4 == 0 && (year%100 != 0 || year%400 == 0) {
			return 29
		}
		return 28
	case 4, 6, 9, 11:
		return 30
	}
	return 31
}

// addZoned adds an interval to a timestamptz. Months and days are added to the local time in loc.
func addZoned(ts int64, v datum.IntervalValue, loc *time.Location) (int64, error) {
	if Infinite(ts) {
		return ts, nil
	}
	if v.Months != 0 || v.Days != 0 {
		local, err := addDays(datum.LocalMicros(ts, loc), v)
		if err != nil {
			return 0, err
		}
		ts = datum.UTCMicros(local, loc)
	}
	return addInterval(ts, datum.IntervalValue{Micros: v.Micros})
}

func timestampTZAdd(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if a[0].Kind() == datum.KindInterval {
		return TimestampTZOf(addZoned(a[1].Int(), a[0].Interval(), Zone(env)))
	}
	return TimestampTZOf(addZoned(a[0].Int(), a[1].Interval(), Zone(env)))
}

func timestampTZSub(env *sqlfn.Env, _ sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	v, err := intervalNeg(a[1])
	if err != nil {
		return v, err
	}
	return TimestampTZOf(addZoned(a[0].Int(), v.Interval(), Zone(env)))
}

// swap returns f with its two arguments exchanged.
func swap(f sqlfn.Fn2) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) { return f(b, a) }
}

func finiteDate(a datum.Datum) (datum.Datum, error) {
	return datum.NewBool(!infiniteDate(a.Int())), nil
}

func finiteTimestamp(a datum.Datum) (datum.Datum, error) {
	return datum.NewBool(!Infinite(a.Int())), nil
}

func finiteInterval(datum.Datum) (datum.Datum, error) { return datum.NewBool(true), nil }

// AT TIME ZONE.

func atZoneTZ(a, b datum.Datum) (datum.Datum, error) {
	if Infinite(b.Int()) {
		return datum.NewTimestamp(b.Int()), nil
	}
	z, err := zoneArg(a)
	if err != nil {
		return datum.Datum{}, err
	}
	return timestampOf(CheckTimestamp(z.Local(b.Int())))
}

func atZone(a, b datum.Datum) (datum.Datum, error) {
	if Infinite(b.Int()) {
		return datum.NewTimestampTZ(b.Int()), nil
	}
	z, err := zoneArg(a)
	if err != nil {
		return datum.Datum{}, err
	}
	return TimestampTZOf(CheckTimestamp(z.UTC(b.Int())))
}

// zoneArg returns the time zone that an argument specifies by name or as an interval offset from UTC.
func zoneArg(a datum.Datum) (datum.Zone, error) {
	if a.Kind() != datum.KindInterval {
		return datum.FindZone(a.Text())
	}
	v := a.Interval()
	if v.Months != 0 || v.Days != 0 {
		return datum.Zone{}, pgerror.New(pgerror.InvalidParameterValue, "interval time zone \"%s\" must not include months or days",
			sqlfn.ShortText(nil, a, datum.Interval))
	}
	return datum.Zone{Location: time.FixedZone("", int(v.Micros/MicroSecond))}, nil
}

// timestampOfEpoch implements to_timestamp(double precision).
func timestampOfEpoch(a datum.Datum) (datum.Datum, error) {
	f := a.Float()
	switch {
	case math.IsNaN(f):
		return datum.Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "timestamp cannot be NaN")
	case math.IsInf(f, 1):
		return datum.NewTimestampTZ(datum.TimestampInfinity), nil
	case math.IsInf(f, -1):
		return datum.NewTimestampTZ(datum.TimestampMinusInfinity), nil
	case f < -210866803200 || f > 9224318016000:
		return datum.Datum{}, pgerror.New(pgerror.DatetimeFieldOverflow, "timestamp out of range: \"%s\"", strconv.FormatFloat(f, 'g', 6, 64))
	}
	return TimestampTZOf(CheckTimestamp(int64(math.RoundToEven((f - UnixEpoch) * MicroSecond))))
}
