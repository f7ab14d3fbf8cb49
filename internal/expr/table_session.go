package expr

// sessionFunctions returns the functions that depend on the session, with their OIDs, types and properties from
// PostgreSQL 15's pg_proc.
func sessionFunctions() []functionDef {
	return append(advisoryFunctions(), []functionDef{
		{90010, "current_catalog", "", "name", "sh", sessionName(databaseOf)},
		{861, "current_database", "", "name", "sh", sessionName(databaseOf)},
		{90001, "current_date", "", "date", "sh", withSession(currentDate)},
		{90009, "current_role", "", "name", "sh", sessionName(userOf)},
		{1402, "current_schema", "", "name", "sh", withSession(currentSchema)},
		{1403, "current_schemas", "bool", "_name", "sh", withSession(currentSchemas)},
		{2077, "current_setting", "text", "text", "sh", withSession(currentSetting)},
		{3294, "current_setting", "text,bool", "text", "sh", withSession(currentSetting)},
		{90002, "current_timestamp", "", "timestamptz", "sh", withSession(now)},
		{90003, "current_timestamp", "int4", "timestamptz", "sh", withSession(now)},
		{745, "current_user", "", "name", "sh", sessionName(userOf)},
		{90204, "cursor_key", "text,text,int8,int8,anyelement", "anyelement", "snh", withSession(cursorKey)},
		{90011, "currval", "regclass", "int8", "vh", sequence("currval")},
		{1575, "currval", "text", "int8", "vh", sequence("currval")},
		{710, "getpgusername", "", "name", "sh", sessionName(userOf)},
		{2559, "lastval", "", "int8", "vh", sequence("lastval")},
		{90004, "localtime", "", "time", "sh", withSession(localTime)},
		{90005, "localtime", "int4", "time", "sh", withSession(localTime)},
		{90006, "localtimestamp", "", "timestamp", "sh", withSession(localTimestamp)},
		{90007, "localtimestamp", "int4", "timestamp", "sh", withSession(localTimestamp)},
		{90012, "nextval", "regclass", "int8", "vh", sequence("nextval")},
		{1574, "nextval", "text", "int8", "vh", sequence("nextval")},
		{2026, "pg_backend_pid", "", "int4", "sh", withSession(backendPID)},
		{3809, "pg_export_snapshot", "", "text", "vh", withSession(exportSnapshot)},
		{3073, "pg_is_wal_replay_paused", "", "bool", "vh", withSession(notInRecovery)},
		{3810, "pg_is_in_recovery", "", "bool", "vh", withSession(notInRecovery)},
		{1665, "pg_get_serial_sequence", "text,text", "text", "sh", withSession(serialSequence)},
		{2171, "pg_cancel_backend", "int4", "bool", "vh", signal(false)},
		{2096, "pg_terminate_backend", "int4,int8", "bool", "vh", signal(true)},
		{90040, "pg_terminate_backend", "int4", "bool", "vh", signal(true)},
		{3296, "pg_notification_queue_usage", "", "float8", "vh", withSession(notificationQueueUsage)},
		{90039, "pg_listening_channels.all", "", "_text", "vh", withSession(listeningChannels)},
		{90041, "ssmr.check_table", "regclass", "_text", "vh", withSession(checkTable)},
		{3036, "pg_notify", "text,text", "void", "vnh", withSession(notify)},
		{2626, "pg_sleep", "float8", "void", "vh", withSession(sleep)},
		{746, "session_user", "", "name", "sh", sessionName(sessionUser)},
		{2078, "set_config", "text,text,bool", "text", "vnh", withSession(setConfig)},
		{90008, "user", "", "name", "sh", sessionName(userOf)},
		{90013, "setval", "regclass,int8", "int8", "vh", withSession(setSequence)},
		{90014, "setval", "regclass,int8,bool", "int8", "vh", withSession(setSequence)},
		{1576, "setval", "text,int8", "int8", "vh", withSession(setSequence)},
		{1765, "setval", "text,int8,bool", "int8", "vh", withSession(setSequence)},
		{89, "version", "", "text", "sh", sessionName(versionOf)},
	}...)
}

func advisoryFunctions() []functionDef {
	list := []functionDef{{2892, "pg_advisory_unlock_all", "", "void", "vh", advisoryLock("pg_advisory_unlock_all")}}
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
			functionDef{f.one, f.name, "int8", f.result, "vh", advisoryLock(f.name)}, functionDef{f.two, f.name, "int4,int4", f.result, "vh", advisoryLock(f.name)},
			functionDef{f.oneS, shared, "int8", f.result, "vh", advisoryLock(shared)}, functionDef{f.twoS, shared, "int4,int4", f.result, "vh", advisoryLock(shared)})
	}
	return list
}

// TakesSequence reports whether the first argument of a function names a sequence.
func TakesSequence(function string) bool {
	return function == "nextval" || function == "currval" || function == "setval"
}
