package settings

// serverSettings are PostgreSQL server parameters that tools read. Their values describe ssmr, and sessions cannot
// change them. The node overrides those that depend on its configuration.
var serverSettings = []Setting{
	{Name: "archive_mode", kind: enumSetting, Boot: "off", options: []string{"always", "on", "off"}, Description: "Shows that no log is archived."},
	{Name: "autovacuum", kind: boolSetting, Boot: "off", Description: "Shows that deleted rows need no vacuum: the store compacts itself."},
	{Name: "data_checksums", kind: boolSetting, Boot: "on", Description: "Shows that blocks on disk have checksums."},
	{Name: "data_directory_mode", Boot: "0700", Description: "Shows the permissions of the data directory."},
	{Name: "fsync", kind: boolSetting, Boot: "on", Description: "Shows that the log is forced to disk."},
	{Name: "hot_standby", kind: boolSetting, Boot: "off", Description: "Shows that no node is a standby: each takes writes."},
	{Name: "listen_addresses", Description: "Shows the address at which the node listens for clients."},
	{Name: "log_destination", Boot: "stderr", Description: "Shows where the node writes its log."},
	{Name: "logging_collector", kind: boolSetting, Boot: "off", Description: "Shows that the node keeps no files of its log."},
	{Name: "max_replication_slots", kind: intSetting, Boot: "256", max: maxInt, Description: "Shows how many consumers the change log can have."},
	{Name: "max_wal_senders", kind: intSetting, Boot: "256", max: maxInt, Description: "Shows how many replication streams can run, each from its own slot."},
	{Name: "port", kind: intSetting, Boot: "5432", max: 65535, Description: "Shows the TCP port at which the node listens for clients."},
	{Name: "shared_buffers", kind: intSetting, Boot: "131072", unit: "kB", max: maxInt, Description: "Shows the node's memory for blocks read from disk (storage.cache)."},
	{Name: "superuser_reserved_connections", kind: intSetting, Boot: "0", max: maxInt, Description: "Shows how many connections beyond max_connections are kept for superusers."},
	{Name: "timezone_abbreviations", Boot: "Default", Description: "Shows which abbreviations of time zones are known."},
	{Name: "track_commit_timestamp", kind: boolSetting, Boot: "off", Description: "Shows that the times of commits are not kept."},
}
