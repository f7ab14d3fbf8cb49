package expr

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// timeTZFunctions returns the functions of time with time zone, with their OIDs, types and properties from
// PostgreSQL 15's pg_proc.
func timeTZFunctions() []functionDef {
	return []functionDef{
		{90015, "current_time", "", "timetz", "sh", withSession(currentTime)},
		{1273, "date_part", "text,timetz", "float8", "", extract(true)},
		{1297, "datetimetz_pl", "date,timetz", "timestamptz", "", fn2(dateAddTimeTZ)},
		{6201, "extract", "text,timetz", "numeric", "", extract(false)},
		{2547, "interval_pl_timetz", "interval,timetz", "timetz", "", swap(timeTZAdd)},
		{1271, "overlaps", "timetz,timetz,timetz,timetz", "bool", "in", generalFn(overlaps)},
		{2046, "time", "timetz", "time", "", castFn(timeTZToTime)},
		{1359, "timestamptz", "date,timetz", "timestamptz", "", fn2(dateAddTimeTZ)},
		{1388, "timetz", "timestamptz", "timetz", "s", castFn(tzToTimeTZ)},
		{2047, "timetz", "time", "timetz", "s", castFn(timeToTimeTZ)},
		{1358, "timetz_cmp", "timetz,timetz", "int4", "", fn2(enumCompare)},
		{1352, "timetz_eq", "timetz,timetz", "bool", "", opEq},
		{1356, "timetz_ge", "timetz,timetz", "bool", "", opGe},
		{1357, "timetz_gt", "timetz,timetz", "bool", "", opGt},
		{1379, "timetz_larger", "timetz,timetz", "timetz", "", fn2(enumLarger)},
		{1355, "timetz_le", "timetz,timetz", "bool", "", opLe},
		{1354, "timetz_lt", "timetz,timetz", "bool", "", opLt},
		{1750, "timetz_mi_interval", "timetz,interval", "timetz", "", fn2(timeTZSub)},
		{1353, "timetz_ne", "timetz,timetz", "bool", "", opNe},
		{1749, "timetz_pl_interval", "timetz,interval", "timetz", "", fn2(timeTZAdd)},
		{1380, "timetz_smaller", "timetz,timetz", "timetz", "", fn2(enumSmaller)},
		{1298, "timetzdate_pl", "timetz,date", "timestamptz", "", swap(dateAddTimeTZ)},
		{2037, "timezone", "text,timetz", "timetz", "sh", withSession(timeTZAtZone)},
		{2038, "timezone", "interval,timetz", "timetz", "sh", withSession(timeTZAtZone)},
	}
}

func currentTime(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	return tzToTimeTZ(env, datum.NewTimestampTZ(s.TransactionTime))
}

func timeTZToTime(_ *Env, v datum.Datum) (datum.Datum, error) {
	micros, _ := v.TimeTZ()
	return datum.NewTime(micros), nil
}

// timeToTimeTZ converts a time to a timetz, using the offset that the session's time zone has at that time today.
func timeToTimeTZ(env *Env, v datum.Datum) (datum.Datum, error) {
	now := int64(0)
	if env.Session != nil {
		now = env.Session.TransactionTime
	}
	offset, ok := datum.Zone{Location: zone(env)}.OffsetToday(v.Int(), now)
	if !ok {
		return datum.Null, pgerror.NotSupported("a cast of type time to time with time zone here")
	}
	return datum.NewTimeTZ(v.Int(), offset), nil
}

func tzToTimeTZ(env *Env, v datum.Datum) (datum.Datum, error) {
	if infinite(v.Int()) {
		return datum.Null, nil
	}
	local := toLocal(env, v.Int())
	return datum.NewTimeTZ(floorMod64(local, microDay), int((local-v.Int())/microSecond)), nil
}

func timeTZAdd(a, b datum.Datum) (datum.Datum, error) {
	micros, offset := a.TimeTZ()
	return datum.NewTimeTZ(floorMod64(micros+b.Interval().Micros%microDay, microDay), offset), nil
}

func timeTZSub(a, b datum.Datum) (datum.Datum, error) {
	micros, offset := a.TimeTZ()
	return datum.NewTimeTZ(floorMod64(micros-b.Interval().Micros%microDay, microDay), offset), nil
}

func dateAddTimeTZ(a, b datum.Datum) (datum.Datum, error) {
	if infiniteDate(a.Int()) {
		return timestampTZOf(dateMicros(a.Int()))
	}
	ts, err := dateMicros(a.Int())
	if err != nil {
		return datum.Null, err
	}
	micros, offset := b.TimeTZ()
	return timestampTZOf(checkTimestamp(ts + micros - int64(offset)*microSecond))
}

// timeTZAtZone implements AT TIME ZONE for a timetz, using the target zone's current offset.
func timeTZAtZone(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	z, err := zoneArg(a[0])
	if err != nil {
		return datum.Null, err
	}
	to := int((z.Local(s.TransactionTime) - s.TransactionTime) / microSecond)
	micros, offset := a[1].TimeTZ()
	return datum.NewTimeTZ(floorMod64(micros+int64(to-offset)*microSecond, microDay), to), nil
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
		return extractedField{n: micros - int64(offset)*microSecond, scale: 6}, nil
	}
	p, err := timePart(name, u, micros)
	if err != nil {
		return p, badUnit(name, datum.TimeTZ)
	}
	return p, nil
}
