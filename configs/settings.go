package configs

import (
	"strconv"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
)

// setting defines one configuration setting.
type setting struct {
	name         string // the dotted YAML path, for example "log.format"
	defaultValue string // in command-line syntax
	help         string
	binding
}

// section is a set of related settings that share a heading in the help and the reference.
type section struct {
	title    string
	settings []setting
}

const maxPartitions = 1024

// httpListen behaves differently if it is set to its default than if it is not set, as do partitions and labels.
const httpListen = "http-listen"

// renamed maps former names of settings to their current names.
var renamed = map[string]string{"groups": "raft-groups"}

// sections defines all settings, in the order in which they are printed.
var sections = []section{
	{"Node", []setting{
		{"node", "n1", "name of this node",
			nameValue(func(c *Config) *string { return (*string)(&c.Node) })},
		{"data-dir", "./ssmr-data", "directory that stores this node's data",
			bind("path", "a path", func(c *Config) *string { return &c.DataDir }, setText, strconv.Quote)},
		{"listen", "127.0.0.1:5433", "address on which to accept PostgreSQL clients",
			bind("host:port", "host:port, where port 0 selects a free port", func(c *Config) *string { return &c.Listen }, setAddress, unquoted)},
		{httpListen, "127.0.0.1:8433", "address on which to serve metrics, health probes and the console; disabled if empty; if this is not set and the default port is taken, the node runs without them",
			optionalAddressValue(func(c *Config) *string { return &c.HTTPListen })},
		{"debug-listen", "", "address on which to serve Go profiles (net/http/pprof); profiling uses extra memory and is disabled if this is empty",
			optionalAddressValue(func(c *Config) *string { return &c.DebugListen })},
		{"database", "postgres", "name of the initial database",
			bind("name", "a name", func(c *Config) *string { return &c.Database }, setDatabase, strconv.Quote)},
		{"isolation", "read committed", "default transaction isolation level",
			caseInsensitive(choiceValue(func(c *Config) *string { return &c.Isolation }, "read committed", "repeatable read", "serializable", "read uncommitted"))},
		{"default-placement", "auto", "placement policy of new tables; auto keeps the tables of a database in one partition, and hash spreads their rows over all partitions",
			caseInsensitive(choiceValue(func(c *Config) *string { return &c.DefaultPlacement }, "auto", "hash"))},
	}},
	{"Cluster", []setting{
		{"partitions", "4", "number of partitions of a new cluster; if this is not set, more than four nodes get more, so that each has a share; an existing cluster rejects a value that contradicts it",
			intValue(func(c *Config) *int { return &c.Partitions }, 1, maxPartitions)},
		{"raft-groups", "0", "number of Raft groups of a new cluster, at most one per partition; 0, the default, selects one for up to three nodes, and otherwise one per node; an existing cluster rejects a value that contradicts it",
			intValue(func(c *Config) *int { return &c.RaftGroups }, 0, maxPartitions)},
		{"join", "", "cluster addresses of one or more nodes of a running cluster, which this node joins if it is not a member yet; if all are loopback addresses, nodes n2 to n8 get their own default ports and data directories",
			binding{typeName: "list", allowed: "a list of host:port, or host:port,host:port", set: setJoin, format: formatJoin}},
		{"labels", "", "location of this node, as in region=eu,zone=a; if this is not set, the node keeps the labels that it had",
			binding{typeName: "map", allowed: "a map {name: value}, or name=value,name=value; names and values have up to 63 letters, digits, '-', '_' and '.'", set: setLabels, format: formatLabels}},
		{"cluster.name", "ssmr", "name of the cluster; nodes with a different cluster name are rejected",
			nameValue(func(c *Config) *string { return &c.Cluster.Name })},
		{"cluster.nodes", "", "names and cluster addresses of the nodes that create the cluster together, as in n1=host:port,n2=host:port; empty for a node that starts alone or joins",
			binding{typeName: "list", allowed: "a list of {name: ..., address: host:port}, or n1=host:port,n2=host:port", set: setNodes, format: formatNodes}},
		{"cluster.listen", "", "address on which to accept other nodes; if empty, this node's address in cluster.nodes or cluster.advertise is used, and without those no node can join",
			optionalAddressValue(func(c *Config) *string { return &c.Cluster.Listen })},
		{"cluster.advertise", "", "address at which the other nodes reach this node; if empty, this node's address in cluster.nodes or cluster.listen is used",
			optionalAddressValue(func(c *Config) *string { return &c.Cluster.Advertise })},
		{"cluster.leadership", "follow", "whether Raft leadership moves to the node that sends the most commands; with stay, it moves only to spread the leaders and to drain a node",
			choiceValue(func(c *Config) *string { return &c.Cluster.Leadership }, "follow", "stay")},
	}},
	{"Security", []setting{
		{"tls.dir", "", "directory that contains ca.crt, NODE.crt and NODE.key, as created by ssmr-server cert",
			optionalPathValue(func(c *Config) *string { return &c.TLS.Dir })},
		{"tls.ca", "", "PEM file of the certificate authorities that sign node and client certificates; overrides ca.crt in tls.dir",
			optionalPathValue(func(c *Config) *string { return &c.TLS.CA })},
		{"tls.certificate", "", "PEM file of this node's certificate; overrides NODE.crt in tls.dir",
			optionalPathValue(func(c *Config) *string { return &c.TLS.Certificate })},
		{"tls.key", "", "PEM file of this node's private key; overrides NODE.key in tls.dir",
			optionalPathValue(func(c *Config) *string { return &c.TLS.Key })},
		{"access", LocalTrustRule + "; " + passwordRule, "client authentication rules in the format of PostgreSQL's pg_hba.conf; the first matching rule applies",
			binding{typeName: "rules", set: setAccess, format: formatAccess,
				allowed: "a list of rules, or rules separated by semicolons; a rule is host|hostssl|hostnossl DATABASE USER ADDRESS trust|reject|scram-sha-256|cert"}},
		{"password-file", "", "file with the password that the superuser postgres gets if it has none; if this is set, the default of access has no trust rule",
			optionalPathValue(func(c *Config) *string { return &c.PasswordFile })},
		{"insecure", "false", "start even if other machines could connect without authentication, and let the console accept passwords without TLS",
			bind("bool", "true or false", func(c *Config) *bool { return &c.Insecure }, setBool, strconv.FormatBool)},
	}},
	{"Logging", []setting{
		{"log.format", "text", "format of the server log",
			choiceValue(func(c *Config) *string { return &c.Log.Format }, "text", "json")},
		{"log.level", "info", "minimum severity of logged messages",
			choiceValue(func(c *Config) *string { return &c.Log.Level }, "debug", "info", "warn", "error")},
		{"log.min-duration-statement", "off", "log each statement that takes at least this long, with what it waited for; the default of log_min_duration_statement",
			bind("duration", "off, or a duration from 0s to 24h", func(c *Config) *time.Duration { return &c.Log.MinDurationStatement }, setThreshold, formatThreshold)},
		{"audit", "off", "destination of the audit log (off, log or a file), which records logins, failed logins, schema changes and role changes",
			bind("string", "off, log (the server log), or the path of a file", func(c *Config) *string { return &c.Audit }, setAudit, strconv.Quote)},
	}},
	{"Limits", []setting{
		{"limits.memory", "50%", "memory limit of the process, including caches, as a size or a percentage; caches shrink if the limit is low, and sessions share the rest",
			bind("size", "a size from 256MiB to 64TiB, or 5% to 90% of the memory of the machine or cgroup", func(c *Config) *Memory { return &c.Limits.Memory }, setMemory, formatMemory)},
		{"limits.connections", "1000", "maximum number of concurrent client connections",
			intValue(func(c *Config) *int { return &c.Limits.Connections }, 1, 100_000)},
		{"limits.message", "64MiB", "maximum size of a protocol message from a client",
			sizeValue(func(c *Config) *int64 { return &c.Limits.MessageBytes }, 64<<10, 1<<30)},
		{"limits.sort-memory", "64MiB", "memory that one sort, aggregation or join may use before it spills to disk",
			sizeValue(func(c *Config) *int64 { return &c.Limits.SortBytes }, 1<<20, 64<<30)},
		{"limits.temporary-files", "16GiB", "disk space for the temporary files of sorts, aggregations, joins and large transactions; one session may use at most half",
			sizeValue(func(c *Config) *int64 { return &c.Limits.TemporaryBytes }, 1<<20, 1<<50)},
		{"limits.transaction", "512MiB", "memory for the read set and the writes of one transaction; larger writes use temporary files",
			sizeValue(func(c *Config) *int64 { return &c.Limits.TransactionBytes }, 1<<20, 64<<30)},
		{"limits.reference-rows", "200000", "rows that a table with placement = 'replicated' may have",
			intValue(func(c *Config) *int { return &c.Limits.ReferenceRows }, 1, 10_000_000)},
		{"limits.reference-size", "128MiB", "total size of the rows of a table with placement = 'replicated'",
			sizeValue(func(c *Config) *int64 { return &c.Limits.ReferenceBytes }, 1<<10, 64<<30)},
		{"limits.transfer-rate", "64MiB", "bytes per second that this node sends to new replicas, when replicas move or nodes are repaired",
			sizeValue(func(c *Config) *int64 { return &c.Limits.TransferBytes }, 1<<20, 64<<30)},
		{"limits.location-cache", "64MiB", "size of this node's cache of object locations",
			sizeValue(func(c *Config) *int64 { return &c.Limits.LocationCacheBytes }, 1<<20, 64<<30)},
		{"limits.catalog", "auto", "memory that each node may need for the definitions of all tables and other objects; auto is half of limits.memory; the value of the oracle's leader applies",
			autoSizeValue(func(c *Config) *int64 { return &c.Limits.CatalogBytes }, 1<<20, 1<<40)},
		{"limits.snapshot-age", "4h", "how long a transaction or cursor may use its snapshot; an open snapshot keeps old data on disk",
			durationValue(func(c *Config) *time.Duration { return &c.Limits.SnapshotAge }, time.Second, 720*time.Hour)},
		{"limits.change-log", "8GiB", "size of the changes that the cluster retains for replication slots and the archive, but at most a quarter of the free space of the fullest node; the value of the oracle's leader applies",
			sizeValue(func(c *Config) *int64 { return &c.Limits.ChangeLogBytes }, 1<<20, 1<<50)},
		{"limits.change-log-age", "72h", "how far a replication slot or the archive may fall behind before it is invalidated; the value of the oracle's leader applies",
			durationValue(func(c *Config) *time.Duration { return &c.Limits.ChangeLogAge }, 5*time.Minute, 8760*time.Hour)},
	}},
	{"Storage", []setting{
		{"storage.cache", "auto", "size of the block cache; auto is a sixteenth of limits.memory, but at least 128MiB; in addition, the object cache gets half this size, and the column cache gets a quarter of it plus an eighth of limits.memory above 1GiB",
			autoSizeValue(func(c *Config) *int64 { return &c.Storage.CacheBytes }, 8<<20, 1<<40)},
		{"storage.memtable", "auto", "size of each memtable, which buffers writes until they are flushed to a table file; a node has several memtables; auto is 32MiB, 64MiB from a limits.memory of 16GiB, and 128MiB from 32GiB; never more than 1/64 of the disk",
			autoSizeValue(func(c *Config) *int64 { return &c.Storage.MemtableBytes }, 1<<20, 1<<30)},
		{"storage.reserve", "auto", "free disk space below which writes to the node's replicas are rejected; auto is 1% of the disk, but at least 512MiB, or a quarter of a disk below 2GiB",
			autoSizeValue(func(c *Config) *int64 { return &c.Storage.ReserveBytes }, 1<<20, 1<<50)},
		{"storage.compare-interval", "10m", "pause between background comparisons of the replicas' checksums; extended if a comparison takes more than a tenth of it",
			durationValue(func(c *Config) *time.Duration { return &c.Storage.CompareInterval }, 100*time.Millisecond, 8760*time.Hour)},
		{"storage.purge-interval", "24h", "time between purges of deleted and moved rows from the node's files, if nodes have regions; a purge may rewrite all of the node's data",
			durationValue(func(c *Config) *time.Duration { return &c.Storage.PurgeInterval }, time.Second, 8760*time.Hour)},
	}},
	{"Backup", []setting{
		{"backup.url", "", "destination of scheduled backups; if empty, this node takes none",
			bind("url", "file:///PATH or s3://BUCKET/PREFIX, or empty", func(c *Config) *backup.URL { return &c.Backup.URL }, setBackupURL, formatBackupURL)},
		{"backup.schedule", "@daily", "when to back up the cluster to backup.url",
			bind("cron", "a cron expression in UTC such as \"30 2 * * *\", or @hourly, @daily, @weekly or @every DURATION", func(c *Config) *Schedule { return &c.Backup.Schedule },
				setSchedule, func(s Schedule) string { return strconv.Quote(s.text) })},
		{"backup.retention", "forever", "how long this cluster's backups are kept in backup.url; the newest one is always kept",
			bind("duration", "a duration such as 36h or 14d, or forever", func(c *Config) *time.Duration { return &c.Backup.Retention }, setRetention, formatRetention)},
		{"backup.archive", "false", "archive all changes to backup.url, so that any instant since the first backup can be restored",
			bind("bool", "true or false", func(c *Config) *bool { return &c.Backup.Archive }, setBool, strconv.FormatBool)},
	}},
	{"Timing", []setting{
		{"timing.heartbeat", "700ms", "how long a follower waits without hearing from the leader before it starts an election",
			durationValue(func(c *Config) *time.Duration { return &c.Timing.Heartbeat }, 50*time.Millisecond, time.Minute)},
		{"timing.leader-wait", "10s", "how long a statement waits for a Raft leader before it fails; raised to at least five times timing.heartbeat",
			durationValue(func(c *Config) *time.Duration { return &c.Timing.LeaderWait }, time.Second, time.Hour)},
		{"timing.drain", "10s", "how long open transactions may continue after SIGTERM or at the end of a decommission",
			durationValue(func(c *Config) *time.Duration { return &c.Timing.Drain }, 0, time.Hour)},
	}},
	{"Plugins", []setting{
		{"plugins.dir", "", "directory that contains the placement plugins; if empty, the directory \"plugins\" next to the data directory is used",
			optionalPathValue(func(c *Config) *string { return &c.Plugins.Dir })},
		{"plugins.start", "boot", "whether plugins start with the server or on first use",
			binding{typeName: "string", allowed: "boot or use", choices: []string{"boot", "use"}, set: setPluginsStart, format: formatPluginsStart}},
		{"plugins.env", "", "names of the environment variables that the server passes on to plugins",
			binding{typeName: "list", allowed: "a list of names, or NAME,NAME", set: setEnvNames,
				format: func(c *Config) string { return jsonText(c.Plugins.Env) }}},
		{"plugins.call-timeout", "50ms", "timeout of one call to a plugin; after a timeout, the table's fallback policy places the objects",
			durationValue(func(c *Config) *time.Duration { return &c.Plugins.CallTimeout }, time.Millisecond, time.Minute)},
		{"plugins.start-timeout", "10s", "timeout for starting a plugin",
			durationValue(func(c *Config) *time.Duration { return &c.Plugins.StartTimeout }, 100*time.Millisecond, 5*time.Minute)},
		{"plugins.health-interval", "1s", "interval between health checks of a plugin",
			durationValue(func(c *Config) *time.Duration { return &c.Plugins.HealthInterval }, 10*time.Millisecond, time.Minute)},
		{"plugins.log-lines", "50", "maximum number of lines that a plugin may log per second; further lines are counted and dropped",
			intValue(func(c *Config) *int { return &c.Plugins.LogLines }, 1, 10_000)},
		{"plugins.sha256", "", "expected SHA-256 checksums of plugins, by file name; a plugin with a different checksum is not started",
			binding{typeName: "map", allowed: "a map {file: SHA-256 in hexadecimal}", set: setChecksums,
				format: func(c *Config) string { return jsonText(c.Plugins.SHA256) }}},
		{"plugins.options", "", "options for plugins, by policy name; options given in CREATE PLACEMENT POLICY take precedence",
			binding{typeName: "map", allowed: "a map {policy: {option: value}}", set: setPolicyOptions,
				format: func(c *Config) string { return jsonText(c.Plugins.Options) }}},
	}},
	{"Tracing", []setting{
		{"trace.file", "", "file in which to record the objects that commands access, for ssmr-server plugin simulate; the trace contains column values; disabled if empty",
			optionalPathValue(func(c *Config) *string { return &c.Trace.File })},
		{"trace.size", "100MB", "maximum size of the trace; the newest records are kept in two files, the older of which has the suffix .1",
			sizeValue(func(c *Config) *int64 { return &c.Trace.SizeBytes }, 1_000_000, 1<<40)},
	}},
}

// settings lists the settings of all sections.
var settings = func() (all []setting) {
	for _, s := range sections {
		all = append(all, s.settings...)
	}
	return all
}()
