package timefn

import (
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func now(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	return roundToPrecision(datum.NewTimestampTZ(s.TransactionTime), datum.TimestampTZ, a)
}

func statementTime(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewTimestampTZ(s.StatementTime), nil
}

func clockTimestamp(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewTimestampTZ(sqlfn.ClockTime(s)), nil
}

func timeOfDay(env *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	micros := sqlfn.ClockTime(s)
	t := time.UnixMicro(UnixEpoch*MicroSecond + micros).In(Zone(env))
	return sqlfn.CheckedText(t.Format("Mon Jan 02 15:04:05.000000 2006 MST"))
}

func currentDate(env *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	return TZToDate(env, datum.NewTimestampTZ(s.TransactionTime))
}

func localTime(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	v, err := TZToTime(env, datum.NewTimestampTZ(s.TransactionTime))
	if err != nil {
		return v, err
	}
	return roundToPrecision(v, datum.Time, a)
}

func localTimestamp(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	return roundToPrecision(datum.NewTimestamp(ToLocal(env, s.TransactionTime)), datum.Timestamp, a)
}

// roundToPrecision rounds v to the optional precision argument, as in CURRENT_TIMESTAMP(p).
func roundToPrecision(v datum.Datum, t datum.Type, a []datum.Datum) (datum.Datum, error) {
	if len(a) == 0 {
		return v, nil
	}
	p := a[0].Int()
	if p < 0 {
		return v, pgerror.New(pgerror.InvalidParameterValue, "TIME(%d) precision must not be negative", p)
	}
	return sqlfn.ApplyMod(v, t.WithMod(int32(min(p, 6))), true)
}

// ageToday implements age(t), the interval from t to midnight at the start of today.
func ageToday(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	today := microsDate(ToLocal(env, s.TransactionTime)) * MicroDay
	if a[0].Kind() == datum.KindTimestampTZ {
		return ageOf(today, ToLocal(env, a[0].Int()))
	}
	return ageOf(today, a[0].Int())
}
