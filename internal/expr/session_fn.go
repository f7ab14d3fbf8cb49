package expr

import (
	"math"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// withSession adapts a function that requires Env.Session. The result fails if there is no session.
func withSession(f func(env *Env, s *Session, a []datum.Datum) (datum.Datum, error)) generalFn {
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		if env.Session == nil {
			return datum.Datum{}, pgerror.New(pgerror.InternalError, "function %s needs a session", c.Fn.Name)
		}
		return f(env, env.Session, a)
	}
}

func sessionName(get func(s *Session) string) generalFn {
	return withSession(func(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
		return text(get(s))
	})
}

func userOf(s *Session) string { return s.User }

func sessionUser(s *Session) string {
	if s.SessionUser != "" {
		return s.SessionUser
	}
	return s.User
}

func databaseOf(s *Session) string { return s.Database }

func versionOf(s *Session) string { return s.Version }

func now(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	return roundToPrecision(datum.NewTimestampTZ(s.TransactionTime), datum.TimestampTZ, a)
}

func statementTime(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewTimestampTZ(s.StatementTime), nil
}

func clockTime(s *Session) int64 {
	if s.Clock == nil {
		return s.StatementTime
	}
	return s.Clock()
}

func clockTimestamp(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewTimestampTZ(clockTime(s)), nil
}

func timeOfDay(env *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	micros := clockTime(s)
	t := time.UnixMicro(unixEpoch*microSecond + micros).In(zone(env))
	return text(t.Format("Mon Jan 02 15:04:05.000000 2006 MST"))
}

func currentDate(env *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	return tzToDate(env, datum.NewTimestampTZ(s.TransactionTime))
}

func localTime(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	v, err := tzToTime(env, datum.NewTimestampTZ(s.TransactionTime))
	if err != nil {
		return v, err
	}
	return roundToPrecision(v, datum.Time, a)
}

func localTimestamp(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	return roundToPrecision(datum.NewTimestamp(toLocal(env, s.TransactionTime)), datum.Timestamp, a)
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
	return applyMod(v, t.WithMod(int32(min(p, 6))), true)
}

func currentSchema(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	if len(s.Schemas) == 0 {
		return datum.Datum{}, nil
	}
	return text(s.Schemas[0])
}

func currentSchemas(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	names := slices.Clone(s.Schemas)
	if a[0].Bool() && !slices.Contains(names, "pg_catalog") {
		names = append([]string{"pg_catalog"}, names...)
	}
	list := make([]datum.Datum, len(names))
	for i, n := range names {
		list[i] = datum.NewText(n)
	}
	return datum.NewArray(datum.Name, list), nil
}

func backendPID(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(s.PID)), nil
}

func currentSetting(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.Setting != nil {
		if v, ok := s.Setting(a[0].Text()); ok {
			return text(v)
		}
	}
	if len(a) > 1 && a[1].Bool() {
		return datum.Datum{}, nil
	}
	return datum.Datum{}, pgerror.New(pgerror.UndefinedObject, "unrecognized configuration parameter \"%s\"", a[0].Text())
}

func setConfig(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "SET requires parameter name")
	}
	if s.SetSetting == nil {
		return datum.Datum{}, pgerror.NotSupported("set_config here")
	}
	v, err := s.SetSetting(a[0].Text(), a[1].Text(), !a[2].IsNull() && a[2].Bool())
	if err != nil {
		return datum.Datum{}, err
	}
	return text(v)
}

func sequence(function string) generalFn {
	return withSession(func(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
		if s.Sequence == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		name := ""
		if len(a) > 0 {
			name = relationName(env, a[0])
		}
		n, err := s.Sequence(function, name)
		if err != nil {
			return datum.Datum{}, err
		}
		return datum.NewInt(n), nil
	})
}

// relationName returns the name of a relation that is given as text or as a regclass.
func relationName(env *Env, a datum.Datum) string {
	if a.Kind() == datum.KindInt {
		return textOf(env, a, datum.RegClass)
	}
	return a.Text()
}

func setSequence(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.SetSequence == nil {
		return datum.Datum{}, pgerror.NotSupported("function setval here")
	}
	n, err := s.SetSequence(relationName(env, a[0]), a[1].Int(), len(a) < 3 || a[2].Bool())
	if err != nil {
		return datum.Datum{}, err
	}
	return datum.NewInt(n), nil
}

func serialSequence(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.SerialSequence == nil {
		return datum.Datum{}, pgerror.NotSupported("function pg_get_serial_sequence here")
	}
	name, err := s.SerialSequence(a[0].Text(), a[1].Text())
	if err != nil || name == "" {
		return datum.Datum{}, err
	}
	return text(name)
}

func sleep(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.Sleep == nil {
		return datum.Datum{}, pgerror.NotSupported("pg_sleep here")
	}
	return datum.NewText(""), s.Sleep(a[0].Float())
}

func exportSnapshot(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	if s.ExportSnapshot == nil {
		return datum.Datum{}, pgerror.NotSupported("pg_export_snapshot here")
	}
	id, err := s.ExportSnapshot()
	return datum.NewText(id), err
}

func notInRecovery(*Env, *Session, []datum.Datum) (datum.Datum, error) {
	return datum.NewBool(false), nil
}

// notify implements pg_notify. It treats NULL arguments as empty strings.
func notify(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.Notify == nil {
		return datum.Datum{}, pgerror.NotSupported("function pg_notify here")
	}
	var texts [2]string
	for i := range texts {
		if !a[i].IsNull() {
			texts[i] = a[i].Text()
		}
	}
	return datum.NewText(""), s.Notify(texts[0], texts[1])
}

// listeningChannels returns the rows of pg_listening_channels as an array.
func listeningChannels(_ *Env, s *Session, _ []datum.Datum) (datum.Datum, error) {
	var list []datum.Datum
	if s.Channels != nil {
		for _, name := range s.Channels() {
			list = append(list, datum.NewText(name))
		}
	}
	return datum.NewArray(datum.Text, list), nil
}

// checkTable returns the rows of ssmr.check_table as an array.
func checkTable(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.CheckTable == nil {
		return datum.Datum{}, pgerror.NotSupported("ssmr.check_table here")
	}
	lines, err := s.CheckTable(uint32(a[0].Int()))
	list := make([]datum.Datum, len(lines))
	for i, line := range lines {
		list[i] = datum.NewText(line)
	}
	return datum.NewArray(datum.Text, list), err
}

// signal implements pg_cancel_backend, or pg_terminate_backend if end is true. The optional second argument of the
// latter is the time in milliseconds to wait for the session to end.
func signal(end bool) generalFn {
	return withSession(func(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
		if s.Signal == nil {
			return datum.Datum{}, pgerror.NotSupported("signals to sessions here")
		}
		wait := time.Duration(0)
		if len(a) > 1 {
			if a[1].Int() < 0 {
				return datum.Datum{}, pgerror.New(pgerror.NumericValueOutOfRange, "\"timeout\" must not be negative")
			}
			wait = time.Duration(min(a[1].Int(), math.MaxInt32)) * time.Millisecond
		}
		there, err := s.Signal(int32(a[0].Int()), end, wait)
		return datum.NewBool(there), err
	})
}

// notificationQueueUsage implements pg_notification_queue_usage. It always returns 0, because ssmr has no queue
// that all sessions share.
func notificationQueueUsage(*Env, *Session, []datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(0), nil
}

// advisoryLock implements pg_advisory_lock and the other advisory lock functions.
func advisoryLock(function string) generalFn {
	return withSession(func(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
		if s.AdvisoryLock == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.AdvisoryLock(function, a)
	})
}

func encodingName(*Env, *Call, []datum.Datum) (datum.Datum, error) { return text("UTF8") }

// oncePerStatement reports whether a volatile session function may be evaluated just once per statement.
func oncePerStatement(id uint32) bool {
	switch id {
	case 2649, 274, 1575, 90011, 2559: // clock_timestamp, timeofday, currval, lastval
		return true
	}
	return false
}

// ageToday implements age(t), the interval from t to midnight at the start of today.
func ageToday(env *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	today := microsDate(toLocal(env, s.TransactionTime)) * microDay
	if a[0].Kind() == datum.KindTimestampTZ {
		return ageOf(today, toLocal(env, a[0].Int()))
	}
	return ageOf(today, a[0].Int())
}

// cursorKey returns one primary key column of the row on which a cursor is positioned.
func cursorKey(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
	if s.CursorKey == nil {
		return datum.Datum{}, pgerror.NotSupported("WHERE CURRENT OF here")
	}
	return s.CursorKey(a[0].Text(), a[1].Text(), uint32(a[2].Int()), int(a[3].Int()))
}

// completeCall rewrites a call that implicitly depends on the session into its explicit form: age(t) becomes
// age(current_date, t).
func completeCall(fn *Overload, args []Expr) (*Overload, []Expr, error) {
	full, t := uint32(0), datum.Timestamp
	switch fn.ID {
	case 1386:
		full, t = 1199, datum.TimestampTZ
	case 2059:
		full = 2058
	default:
		return fn, args, nil
	}
	today, err := NewFunction("current_date")
	if err != nil {
		return nil, nil, err
	}
	if today, err = Coerce(today, t, Explicit); err != nil {
		return nil, nil, err
	}
	return builtins().byID[full], []Expr{today, args[0]}, nil
}

// privileges implements has_table_privilege, pg_has_role and the other privilege inquiry functions.
func privileges(function string) generalFn {
	return withSession(func(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
		if s.Privilege == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.Privilege(function, a)
	})
}

// aclPart implements one column of aclexplode. Each aclitem produces one row per privilege letter, so aclPart
// reserves memory in proportion to the length of the items.
func aclPart(function string) generalFn {
	tell := catalogFunction(function)
	return func(env *Env, c *Call, a []datum.Datum) (datum.Datum, error) {
		letters := int64(0)
		for i, x := range a[0].Array().Elems {
			if err := env.interruptedAt(i); err != nil {
				return datum.Datum{}, err
			}
			if !x.IsNull() {
				letters += min(int64(len(x.Text())), 32)
			}
		}
		if err := env.reserve(letters * datum.SlotBytes); err != nil {
			return datum.Datum{}, err
		}
		if err := env.Spend(letters * elementWork); err != nil {
			return datum.Datum{}, err
		}
		return tell(env, c, a)
	}
}

// catalogFunction implements a catalog information function by calling Session.Catalog.
func catalogFunction(function string) generalFn {
	return withSession(func(_ *Env, s *Session, a []datum.Datum) (datum.Datum, error) {
		if s.Catalog == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.Catalog(function, a)
	})
}
