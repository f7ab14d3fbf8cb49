package systemfn

import (
	"math"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func sessionName(get func(s *sqlfn.Session) string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
		return sqlfn.CheckedText(get(s))
	})
}

// roleName is like sessionName, but fails if the role has been dropped. Any placeholder for its name could match the
// rows of a row security policy.
func roleName(get func(s *sqlfn.Session) string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
		name := get(s)
		if name == "" {
			return datum.Null, pgerror.New(pgerror.UndefinedObject, "the role of this session has been dropped")
		}
		return sqlfn.CheckedText(name)
	})
}

func userOf(s *sqlfn.Session) string { return s.User }

func sessionUser(s *sqlfn.Session) string { return s.SessionUser }

func databaseOf(s *sqlfn.Session) string { return s.Database }

func versionOf(s *sqlfn.Session) string { return s.Version }

func currentSchema(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	if len(s.Schemas) == 0 {
		return datum.Datum{}, nil
	}
	return sqlfn.CheckedText(s.Schemas[0])
}

func currentSchemas(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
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

func backendPID(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(s.PID)), nil
}

func currentSetting(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.Setting != nil {
		if v, ok := s.Setting(a[0].Text()); ok {
			return sqlfn.CheckedText(v)
		}
	}
	if len(a) > 1 && a[1].Bool() {
		return datum.Datum{}, nil
	}
	return datum.Datum{}, pgerror.New(pgerror.UndefinedObject, "unrecognized configuration parameter \"%s\"", a[0].Text())
}

func setConfig(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if a[0].IsNull() {
		return datum.Datum{}, pgerror.New(pgerror.NullValueNotAllowed, "SET requires parameter name")
	}
	if s.SetSetting == nil {
		return datum.Datum{}, pgerror.NotSupported("set_config here")
	}
	v, err := s.SetSetting(a[0].Text(), a[1], !a[2].IsNull() && a[2].Bool())
	if err != nil {
		return datum.Datum{}, err
	}
	return sqlfn.CheckedText(v)
}

func sequence(function string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
		if s.Sequence == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		name := ""
		if len(a) > 0 {
			var err error
			if name, err = sequenceName(env, s, a[0]); err != nil {
				return datum.Datum{}, err
			}
		}
		n, err := s.Sequence(function, name)
		if err != nil {
			return datum.Datum{}, err
		}
		return datum.NewInt(n), nil
	})
}

// sequenceName returns the name of a sequence that is given as text or as a regclass. As in PostgreSQL, only a lookup
// by name requires USAGE on the schema.
func sequenceName(env *sqlfn.Env, s *sqlfn.Session, a datum.Datum) (string, error) {
	switch {
	case a.Kind() == datum.KindInt:
		return sqlfn.ShortText(env, a, datum.RegClass), nil
	case s.CheckSchemaUsage == nil:
		return a.Text(), nil
	}
	return a.Text(), s.CheckSchemaUsage(a.Text())
}

func setSequence(env *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.SetSequence == nil {
		return datum.Datum{}, pgerror.NotSupported("function setval here")
	}
	name, err := sequenceName(env, s, a[0])
	if err != nil {
		return datum.Datum{}, err
	}
	n, err := s.SetSequence(name, a[1].Int(), len(a) < 3 || a[2].Bool())
	if err != nil {
		return datum.Datum{}, err
	}
	return datum.NewInt(n), nil
}

func serialSequence(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.SerialSequence == nil {
		return datum.Datum{}, pgerror.NotSupported("function pg_get_serial_sequence here")
	}
	name, err := s.SerialSequence(a[0].Text(), a[1].Text())
	if err != nil || name == "" {
		return datum.Datum{}, err
	}
	return sqlfn.CheckedText(name)
}

func sleep(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.Sleep == nil {
		return datum.Datum{}, pgerror.NotSupported("pg_sleep here")
	}
	return datum.NewText(""), s.Sleep(a[0].Float())
}

func exportSnapshot(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	if s.ExportSnapshot == nil {
		return datum.Datum{}, pgerror.NotSupported("pg_export_snapshot here")
	}
	id, err := s.ExportSnapshot()
	return datum.NewText(id), err
}

func notInRecovery(*sqlfn.Env, *sqlfn.Session, []datum.Datum) (datum.Datum, error) {
	return datum.NewBool(false), nil
}

// notify implements pg_notify. It treats NULL arguments as empty strings.
func notify(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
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
func listeningChannels(_ *sqlfn.Env, s *sqlfn.Session, _ []datum.Datum) (datum.Datum, error) {
	var list []datum.Datum
	if s.Channels != nil {
		for _, name := range s.Channels() {
			list = append(list, datum.NewText(name))
		}
	}
	return datum.NewArray(datum.Text, list), nil
}

// checkTable returns the rows of ssmr.check_table as an array.
func checkTable(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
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

// leader implements ssmr.leader. It has no arguments, or a table followed by the values of a key.
func leader(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
	if env.Session == nil || env.Session.Leader == nil {
		return datum.Datum{}, pgerror.NotSupported("ssmr.leader here")
	}
	var table uint32
	var key []string
	if len(a) > 0 {
		table, key = uint32(a[0].Int()), make([]string, len(a)-1)
	}
	for i := range key {
		var err error
		if key[i], err = env.TextOf(a[i+1], c.ArgType(i+1)); err != nil {
			return datum.Datum{}, err
		}
	}
	node, err := env.Session.Leader(table, key, env.Format)
	if err != nil || node == "" {
		return datum.Datum{}, err
	}
	return datum.NewText(node), nil
}

// signal implements pg_cancel_backend, or pg_terminate_backend if end is true. The optional second argument of the
// latter is the time in milliseconds to wait for the session to end.
func signal(end bool) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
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
		exists, err := s.Signal(int32(a[0].Int()), end, wait)
		return datum.NewBool(exists), err
	})
}

// notificationQueueUsage implements pg_notification_queue_usage. It always returns 0, because ssmr has no queue
// that all sessions share.
func notificationQueueUsage(*sqlfn.Env, *sqlfn.Session, []datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(0), nil
}

// advisoryLock implements pg_advisory_lock and the other advisory lock functions.
func advisoryLock(function string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
		if s.AdvisoryLock == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.AdvisoryLock(function, a)
	})
}

func encodingName(*sqlfn.Env, sqlfn.Call, []datum.Datum) (datum.Datum, error) {
	return sqlfn.CheckedText("UTF8")
}

// cursorKey returns one primary key column of the row on which a cursor is positioned.
func cursorKey(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
	if s.CursorKey == nil {
		return datum.Datum{}, pgerror.NotSupported("WHERE CURRENT OF here")
	}
	return s.CursorKey(a[0].Text(), a[1].Text(), uint32(a[2].Int()), int(a[3].Int()))
}

// privileges implements has_table_privilege, pg_has_role and the other privilege inquiry functions.
func privileges(function string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
		if s.Privilege == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.Privilege(function, a)
	})
}

// aclPart implements one column of aclexplode. Each aclitem produces one row per privilege letter, so aclPart
// reserves memory in proportion to the length of the items.
func aclPart(function string) sqlfn.GeneralFn {
	call := CatalogFunction(function)
	return func(env *sqlfn.Env, c sqlfn.Call, a []datum.Datum) (datum.Datum, error) {
		letters := int64(0)
		for i, x := range a[0].Array().Elems {
			if err := env.InterruptedAt(i); err != nil {
				return datum.Datum{}, err
			}
			if !x.IsNull() {
				letters += min(int64(len(x.Text())), 32)
			}
		}
		if err := env.ReserveValue(letters * datum.SlotBytes); err != nil {
			return datum.Datum{}, err
		}
		if err := env.Spend(letters * sqlfn.ElementWork); err != nil {
			return datum.Datum{}, err
		}
		return call(env, c, a)
	}
}

// CatalogFunction implements a catalog information function by calling Session.Catalog.
func CatalogFunction(function string) sqlfn.GeneralFn {
	return sqlfn.WithSession(func(_ *sqlfn.Env, s *sqlfn.Session, a []datum.Datum) (datum.Datum, error) {
		if s.Catalog == nil {
			return datum.Datum{}, pgerror.NotSupported("function %s here", function)
		}
		return s.Catalog(function, a)
	})
}
