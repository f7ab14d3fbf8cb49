package timefn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// timeTZFunctions returns the functions of time with time zone, with their OIDs, types and properties from
// PostgreSQL 15's pg_proc.
func timeTZFunctions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(90015, "current_time", "", "timetz", "sh", sqlfn.WithSession(currentTime)),
		sqlfn.Define(1273, "date_part", "text,timetz", "float8", "", extract(true)),
		sqlfn.Define(1297, "datetimetz_pl", "date,timetz", "timestamptz", "", dateAddTimeTZ),
		sqlfn.Define(6201, "extract", "text,timetz", "numeric", "", extract(false)),
		sqlfn.Define(2547, "interval_pl_timetz", "interval,timetz", "timetz", "", swap(timeTZAdd)),
		sqlfn.Define(1271, "overlaps", "timetz,timetz,timetz,timetz", "bool", "in", overlaps),
		sqlfn.Define(2046, "time", "timetz", "time", "", castFn(TimeTZToTime)),
		sqlfn.Define(1359, "timestamptz", "date,timetz", "timestamptz", "", dateAddTimeTZ),
		sqlfn.Define(1388, "timetz", "timestamptz", "timetz", "s", castFn(TZToTimeTZ)),
		sqlfn.Define(2047, "timetz", "time", "timetz", "s", castFn(TimeToTimeTZ)),
		sqlfn.Define(1358, "timetz_cmp", "timetz,timetz", "int4", "", sqlfn.CompareValues),
		sqlfn.Define(1352, "timetz_eq", "timetz,timetz", "bool", "", sqlfn.OpEq),
		sqlfn.Define(1356, "timetz_ge", "timetz,timetz", "bool", "", sqlfn.OpGe),
		sqlfn.Define(1357, "timetz_gt", "timetz,timetz", "bool", "", sqlfn.OpGt),
		sqlfn.Define(1379, "timetz_larger", "timetz,timetz", "timetz", "", sqlfn.Larger),
		sqlfn.Define(1355, "timetz_le", "timetz,timetz", "bool", "", sqlfn.OpLe),
		sqlfn.Define(1354, "timetz_lt", "timetz,timetz", "bool", "", sqlfn.OpLt),
		sqlfn.Define(1750, "timetz_mi_interval", "timetz,interval", "timetz", "", timeTZSub),
		sqlfn.Define(1353, "timetz_ne", "timetz,timetz", "bool", "", sqlfn.OpNe),
		sqlfn.Define(1749, "timetz_pl_interval", "timetz,interval", "timetz", "", timeTZAdd),
		sqlfn.Define(1380, "timetz_smaller", "timetz,timetz", "timetz", "", sqlfn.Smaller),
		sqlfn.Define(1298, "timetzdate_pl", "timetz,date", "timestamptz", "", swap(dateAddTimeTZ)),
		sqlfn.Define(2037, "timezone", "text,timetz", "timetz", "sh", sqlfn.WithSession(timeTZAtZone)),
		sqlfn.Define(2038, "timezone", "interval,timetz", "timetz", "sh", sqlfn.WithSession(timeTZAtZone)),
	}
}

func currentTime(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	return TZToTimeTZ(env, datum.NewTimestampTZ(s.TransactionTime))
}

// TimeTZToTime casts a timetz to time.
func TimeTZToTime(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	micros, _ := v.TimeTZ()
	return datum.NewTime(micros), nil
}

// TimeToTimeTZ converts a time to a timetz, using the offset that the session's time zone has at that time today.
func TimeToTimeTZ(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	now := int64(0)
	if env.Session != nil {
		now = env.Session.TransactionTime
	}
	offset, ok := datum.Zone{Location: Zone(env)}.OffsetToday(v.Int(), now)
	if !ok {
		return datum.Null, pgerror.NotSupported("a cast of type time to time with time zone here")
	}
	return datum.NewTimeTZ(v.Int(), offset), nil
}

// TZToTimeTZ casts a timestamptz to timetz.
func TZToTimeTZ(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	if Infinite(v.Int()) {
		return datum.Null, nil
	}
	local := ToLocal(env, v.Int())
	return datum.NewTimeTZ(FloorMod64(local, MicroDay), int((local-v.Int())/MicroSecond)), nil
}

func timeTZAdd(a, b datum.Datum) (datum.Datum, error) {
	micros, offset := a.TimeTZ()
	return datum.NewTimeTZ(FloorMod64(micros+b.Interval().Micros%MicroDay, MicroDay), offset), nil
}

func timeTZSub(a, b datum.Datum) (datum.Datum, error) {
	micros, offset := a.TimeTZ()
	return datum.NewTimeTZ(FloorMod64(micros-b.Interval().Micros%MicroDay, MicroDay), offset), nil
}

func dateAddTimeTZ(a, b datum.Datum) (datum.Datum, error) {
	if infiniteDate(a.Int()) {
		return TimestampTZOf(dateMicros(a.Int()))
	}
	ts, err := dateMicros(a.Int())
	if err != nil {
		return datum.Null, err
	}
	micros, offset := b.TimeTZ()
	return TimestampTZOf(CheckTimestamp(ts + micros - int64(offset)*MicroSecond))
}

// timeTZAtZone implements AT TIME ZONE for a timetz, using the target zone's current offset.
func timeTZAtZone(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	z, err := zoneArg(a[0])
	if err != nil {
		return datum.Null, err
	}
	to := int((z.Local(s.TransactionTime) - s.TransactionTime) / MicroSecond)
	micros, offset := a[1].TimeTZ()
	return datum.NewTimeTZ(FloorMod64(micros+int64(to-offset)*MicroSecond, MicroDay), to), nil
}

func timeTZPart(name, u string, v datum.Datum) (extractedField, error) {
	micros, offset := v.TimeTZ()
	switch u {
	case "timezone":
		return integerField(int64(offset)), nil
	case "timezone_hour":
		return integerField(int64(offset / 3600)), nil
	case "timezone_minute":
		return integerField(int64(offset / 60 % 60)), nil
	case "epoch":
		return extractedField{n: micros - int64(offset)*MicroSecond, scale: 6}, nil
	}
	p, err := timePart(name, u, micros)
	if err != nil {
		return p, badUnit(name, datum.TimeTZ)
	}
	return p, nil
}
