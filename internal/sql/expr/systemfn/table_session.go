package systemfn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Functions returns the definitions of the session and catalog functions.
func Functions() []sqlfn.Def {
	return slices.Concat(sessionFunctions(), catalogFunctions(), ReplicationFunctions())
}

// sessionFunctions returns the functions that depend on the session, with their OIDs, types and properties from
// PostgreSQL 15's pg_proc.
func sessionFunctions() []sqlfn.Def {
	return append(advisoryFunctions(), []sqlfn.Def{
		sqlfn.Define(90010, "current_catalog", "", "name", "sh", sessionName(databaseOf)),
		sqlfn.Define(861, "current_database", "", "name", "sh", sessionName(databaseOf)),
		sqlfn.Define(90009, "current_role", "", "name", "sh", roleName(userOf)),
		sqlfn.Define(1402, "current_schema", "", "name", "sh", sqlfn.WithSession(currentSchema)),
		sqlfn.Define(1403, "current_schemas", "bool", "_name", "sh", sqlfn.WithSession(currentSchemas)),
		sqlfn.Define(2077, "current_setting", "text", "text", "sh", sqlfn.WithSession(currentSetting)),
		sqlfn.Define(3294, "current_setting", "text,bool", "text", "sh", sqlfn.WithSession(currentSetting)),
		sqlfn.Define(745, "current_user", "", "name", "sh", roleName(userOf)),
		sqlfn.Define(90204, "cursor_key", "text,text,int8,int8,anyelement", "anyelement", "snh", sqlfn.WithSession(cursorKey)),
		sqlfn.Define(90011, "currval", "regclass", "int8", "vh", sequence("currval")),
		sqlfn.Define(1575, "currval", "text", "int8", "vh", sequence("currval")),
		sqlfn.Define(710, "getpgusername", "", "name", "sh", roleName(userOf)),
		sqlfn.Define(2559, "lastval", "", "int8", "vh", sequence("lastval")),
		sqlfn.Define(90012, "nextval", "regclass", "int8", "vh", sequence("nextval")),
		sqlfn.Define(1574, "nextval", "text", "int8", "vh", sequence("nextval")),
		sqlfn.Define(2026, "pg_backend_pid", "", "int4", "sh", sqlfn.WithSession(backendPID)),
		sqlfn.Define(3809, "pg_export_snapshot", "", "text", "vh", sqlfn.WithSession(exportSnapshot)),
		sqlfn.Define(3073, "pg_is_wal_replay_paused", "", "bool", "vh", sqlfn.WithSession(notInRecovery)),
		sqlfn.Define(3810, "pg_is_in_recovery", "", "bool", "vh", sqlfn.WithSession(notInRecovery)),
		sqlfn.Define(1665, "pg_get_serial_sequence", "text,text", "text", "sh", sqlfn.WithSession(serialSequence)),
		sqlfn.Define(2171, "pg_cancel_backend", "int4", "bool", "vh", signal(false)),
		sqlfn.Define(2096, "pg_terminate_backend", "int4,int8", "bool", "vh", signal(true)),
		sqlfn.Define(90040, "pg_terminate_backend", "int4", "bool", "vh", signal(true)),
		sqlfn.Define(3296, "pg_notification_queue_usage", "", "float8", "vh", sqlfn.WithSession(notificationQueueUsage)),
		sqlfn.Define(90039, "pg_listening_channels.all", "", "_text", "vh", sqlfn.WithSession(listeningChannels)),
		sqlfn.Define(90041, "ssmr.check_table", "regclass", "_text", "vh", sqlfn.WithSession(checkTable)),
		sqlfn.Define(90042, "ssmr.leader", "", "text", "vh", leader),
		sqlfn.Define(90043, "ssmr.leader", "regclass,...any", "text", "vh", leader),
		sqlfn.Define(3036, "pg_notify", "text,text", "void", "vnh", sqlfn.WithSession(notify)),
		sqlfn.Define(2626, "pg_sleep", "float8", "void", "vh", sqlfn.WithSession(sleep)),
		sqlfn.Define(746, "session_user", "", "name", "sh", roleName(sessionUser)),
		sqlfn.Define(2078, "set_config", "text,text,bool", "text", "vnh", sqlfn.WithSession(setConfig)),
		sqlfn.Define(90008, "user", "", "name", "sh", roleName(userOf)),
		sqlfn.Define(90013, "setval", "regclass,int8", "int8", "vh", sqlfn.WithSession(setSequence)),
		sqlfn.Define(90014, "setval", "regclass,int8,bool", "int8", "vh", sqlfn.WithSession(setSequence)),
		sqlfn.Define(1576, "setval", "text,int8", "int8", "vh", sqlfn.WithSession(setSequence)),
		sqlfn.Define(1765, "setval", "text,int8,bool", "int8", "vh", sqlfn.WithSession(setSequence)),
		sqlfn.Define(89, "version", "", "text", "sh", sessionName(versionOf)),
	}...)
}

func advisoryFunctions() []sqlfn.Def {
	list := []sqlfn.Def{sqlfn.Define(2892, "pg_advisory_unlock_all", "", "void", "vh", advisoryLock("pg_advisory_unlock_all"))}
	for _, f := range []struct {
		name       string
		result     string
		one, two   uint32 // OIDs of the overloads with one and with two key arguments
		oneS, twoS uint32 // the same for the _shared variant
	}{
		{"pg_advisory_lock", "void", 2880, 2886, 2881, 2887},
		{"pg_try_advisory_lock", "bool", 2882, 2888, 2883, 2889},
		{"pg_advisory_unlock", "bool", 2884, 2890, 2885, 2891},
		{"pg_advisory_xact_lock", "void", 3089, 3093, 3090, 3094},
		{"pg_try_advisory_xact_lock", "bool", 3091, 3095, 3092, 3096},
	} {
		shared := f.name + "_shared"
		list = append(list,
			sqlfn.Define(f.one, f.name, "int8", f.result, "vh", advisoryLock(f.name)), sqlfn.Define(f.two, f.name, "int4,int4", f.result, "vh", advisoryLock(f.name)),
			sqlfn.Define(f.oneS, shared, "int8", f.result, "vh", advisoryLock(shared)), sqlfn.Define(f.twoS, shared, "int4,int4", f.result, "vh", advisoryLock(shared)))
	}
	return list
}
