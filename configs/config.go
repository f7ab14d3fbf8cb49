package configs

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/security/auth"
)

// Config is the complete, validated configuration of a node.
type Config struct {
	Node    object.NodeID
	DataDir string
	Listen  string // host:port for PostgreSQL clients
	// Partitions and RaftGroups describe a new cluster. If RaftGroups is 0, the cluster gets the minimum number of
	// Raft groups for its number of nodes.
	Partitions int
	RaftGroups int
	// PartitionsIsDefault is true if the operator did not choose Partitions, which then cannot contradict the cluster.
	PartitionsIsDefault bool
	// Join lists cluster addresses of nodes of the cluster that this node joins, if it is not a member yet.
	Join []string
	// Labels describe the node's location. They are nil if the operator did not set them.
	Labels map[string]string
	// HTTPListen is the address of the metrics, the probes and the console. If it is empty, they are disabled.
	HTTPListen string
	// HTTPListenIsDefault is true if the operator did not choose HTTPListen. The node then starts even if it cannot
	// bind the address.
	HTTPListenIsDefault bool
	// DebugListen is the address of the pprof server. If it is empty, profiling is disabled.
	DebugListen string
	// Database is the name of the initial database.
	Database string
	// Isolation is the default transaction isolation level, in lower case.
	Isolation string
	// DefaultPlacement is the placement policy of a new table that names none: "auto" or "hash".
	DefaultPlacement string

	Cluster Cluster
	TLS     TLS
	// Access holds the client authentication rules.
	Access auth.Rules
	// AccessIsDefault is true if the operator did not choose Access.
	AccessIsDefault bool
	// PasswordFile is the path of the file with the bootstrap role's first password, or empty.
	PasswordFile string
	// Insecure lets the node start even if other machines could connect without authentication. It also lets the
	// console accept passwords without TLS.
	Insecure bool
	Log      Log
	// Audit is the destination of the audit log: "off", "log" for the server log, or a file path.
	Audit   string
	Limits  Limits
	Storage Storage
	Backup  Backup
	Timing  Timing
	Plugins Plugins
	Trace   Trace
}

// Cluster describes the cluster that the node belongs to.
type Cluster struct {
	Name string
	// Nodes lists the nodes that create the cluster together, including this one. It is empty for a node that starts
	// alone or joins.
	Nodes []Node
	// Listen is the address on which this node accepts other nodes. It defaults to Config.ClusterAddress.
	Listen string
	// Advertise is the address at which the other nodes reach this node. Use Config.ClusterAddress to apply the default.
	Advertise string
	// Leadership is "follow" if Raft leadership moves to the node that sends the most commands,
	// and "stay" if it does not.
	Leadership string
}

// ClusterAddress returns the address at which the other nodes reach this node. It is empty if the node has no cluster
// port.
func (c *Config) ClusterAddress() string {
	for _, n := range c.Cluster.Nodes {
		if n.Name == c.Node {
			return n.Address
		}
	}
	return cmp.Or(c.Cluster.Advertise, c.Cluster.Listen)
}

// Node is a cluster member and the address at which the other nodes reach it.
type Node struct {
	Name    object.NodeID
	Address string // host:port
}

// TLS holds the paths of the node's certificate files. All fields are empty if TLS is disabled.
// Use Config.TLSFiles to get the effective paths.
type TLS struct {
	Dir                  string
	CA, Certificate, Key string
}

// TLSFiles returns the paths of the CA certificates, the node's certificate and its private key.
// Paths that are not set explicitly default to files in TLS.Dir. ok is false if TLS is disabled.
func (c *Config) TLSFiles() (ca, certificate, key string, ok bool) {
	ca, certificate, key = c.TLS.CA, c.TLS.Certificate, c.TLS.Key
	if c.TLS.Dir != "" {
		inDir := func(path *string, name string) {
			if *path == "" {
				*path = filepath.Join(c.TLS.Dir, name)
			}
		}
		inDir(&ca, "ca.crt")
		inDir(&certificate, string(c.Node)+".crt")
		inDir(&key, string(c.Node)+".key")
	}
	return ca, certificate, key, certificate != ""
}

// Log configures the server log.
type Log struct {
	Format string // text or json
	Level  string // debug, info, warn or error
	// MinDurationStatement is the default of log_min_duration_statement. It is negative if the log is off.
	MinDurationStatement time.Duration
}

// Limits restricts the resources that the node and its clients may use.
type Limits struct {
	// Memory is the memory limit of the whole process.
	Memory       Memory
	Connections  int
	MessageBytes int64
	// SortBytes is the memory that one sort, aggregation or join may use before it spills to disk.
	SortBytes int64
	// TemporaryBytes limits the total size of the temporary files of all statements.
	TemporaryBytes int64
	// TransferBytes limits the bytes per second that the node sends to new replicas.
	TransferBytes int64
	// TransactionBytes limits the memory that a transaction uses on the node that its client
	// is connected to. It also applies to implicit transactions.
	TransactionBytes int64
	// ReferenceRows limits the rows of a table with placement = 'replicated'.
	ReferenceRows int
	// ReferenceBytes limits the total size of those rows.
	ReferenceBytes int64
	// LocationCacheBytes is the size of the node's cache of object locations.
	LocationCacheBytes int64
	// CatalogBytes is the memory budget of the catalog while this node leads the oracle. 0 means half of Memory.
	CatalogBytes int64
	// SnapshotAge is how long a transaction or cursor may use its snapshot.
	SnapshotAge time.Duration
	// ChangeLogBytes and ChangeLogAge limit the changes that the cluster retains while this node leads the oracle.
	ChangeLogBytes int64
	ChangeLogAge   time.Duration
}

// Memory is an amount of memory, given in bytes or as a percentage of the available memory.
type Memory struct {
	Bytes   int64
	Percent int // used if Bytes is 0
}

// Resolve returns the amount in bytes, given the memory that is available to the process.
// If available is 0, meaning unknown, 8 GiB is assumed.
func (m Memory) Resolve(available int64) int64 {
	if m.Bytes > 0 {
		return m.Bytes
	}
	if available <= 0 {
		available = 8 << 30
	}
	return available / 100 * int64(m.Percent)
}

// Storage configures the node's storage engine.
type Storage struct {
	// CacheBytes and MemtableBytes are 0 if the server derives them from the memory limit.
	CacheBytes    int64
	MemtableBytes int64
	// ReserveBytes is the free space below which the disk counts as full, or 0 if the server derives it from the disk's size.
	ReserveBytes int64
	// CompareInterval is the pause between background comparisons of the replicas' checksums.
	CompareInterval time.Duration
	// PurgeInterval is the time between two purges of deleted data, in a cluster whose nodes have regions.
	PurgeInterval time.Duration
}

// Timing holds the node's timeouts.
type Timing struct {
	// Heartbeat is how long a follower waits without hearing from the leader before it starts
	// an election.
	Heartbeat time.Duration
	// LeaderWait is how long a statement waits for a partition or the oracle to get a leader.
	// An election takes two to three times Heartbeat.
	LeaderWait time.Duration
	// Drain is how long open transactions may continue after SIGTERM or at the end of a decommission.
	Drain time.Duration
}

// Trace configures the workload trace that "ssmr-server plugin simulate" replays.
type Trace struct {
	File      string // empty if tracing is disabled
	SizeBytes int64  // maximum total size of the trace files
}

// Plugins configures placement plugins, which are placement policies that run as separate processes.
type Plugins struct {
	// Dir is the directory of the plugin executables. Use Config.PluginsDir to apply the default.
	Dir string
	// StartOnUse delays the start of a plugin until it is first called.
	StartOnUse bool
	// Env lists the names of the environment variables that the server passes on to plugins.
	Env            []string
	CallTimeout    time.Duration
	StartTimeout   time.Duration
	HealthInterval time.Duration // interval between health checks
	LogLines       int           // maximum number of lines logged per plugin and second
	// SHA256 maps the file names of plugins to their expected checksums, in lower-case hexadecimal.
	SHA256 map[string]string
	// Options maps policy names to options for the plugin. Options given in CREATE PLACEMENT
	// POLICY take precedence.
	Options map[string]map[string]string
}

// PluginsDir returns the directory of the plugin executables. It defaults to "plugins" next to
// the data directory.
func (c *Config) PluginsDir() string {
	if c.Plugins.Dir != "" {
		return c.Plugins.Dir
	}
	return filepath.Join(filepath.Dir(filepath.Clean(c.DataDir)), "plugins")
}
