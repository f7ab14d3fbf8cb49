package configs

import (
	"path/filepath"
	"time"

	"github.com/ssmr/ssmr/internal/auth"
	"github.com/ssmr/ssmr/internal/object"
)

// Config is a whole, valid configuration.
type Config struct {
	Node       object.NodeID
	DataDir    string
	Listen     string // host:port for clients
	Partitions int    // of a new cluster
	Groups     int    // Raft groups that these share; 0: as few as can be
	// DebugListen is where profiles are served; empty for nowhere.
	DebugListen string
	// Database is the name of the first database; empty: every name that CREATE DATABASE has given to no other.
	Database string
	// Isolation is the isolation level of transactions that ask for none.
	Isolation string

	Cluster Cluster
	TLS     TLS
	// Access says who may enter, and by what proof.
	Access auth.Rules
	// Insecure allows what lets others in without any proof.
	Insecure bool
	Log      Log
	// Audit says where logins, and changes of the schema and of roles, are logged: off, log (with
	// all else), or the path of a file.
	Audit   string
	Limits  Limits
	Storage Storage
	Timing  Timing
	Plugins Plugins
	Trace   Trace
}

// Cluster says which nodes form the cluster.
type Cluster struct {
	Name string
	// Nodes is empty for a database of one node.
	Nodes []Node
	// Listen is where the cluster port is opened; empty for the node's address in
	// Nodes. They differ where the others reach it through something in between.
	Listen string
	// Leadership is follow (it goes to the node that most commands come from) or stay.
	Leadership string
}

// Node is one node of the cluster and the address of its cluster port.
type Node struct {
	Name    object.NodeID
	Address string // host:port
}

// TLS names the files by which this node proves who it is, and trusts others; all are empty
// where there is no TLS.
type TLS struct {
	Dir                  string
	CA, Certificate, Key string
}

// Files are the paths of the authorities, of the node's certificate and of its key; ok is
// false where there is no TLS.
func (c *Config) Files() (ca, certificate, key string, ok bool) {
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

// Log says how the server logs.
type Log struct {
	Format string // text or json
	Level  string // debug, info, warn or error
}

// Limits bounds what clients can ask for.
type Limits struct {
	// Memory is what the whole process may use.
	Memory       Memory
	Connections  int
	MessageBytes int64
	// SortBytes bounds what one statement may hold in memory to sort, group or
	// remove duplicates.
	SortBytes int64
	// TemporaryBytes bounds what statements that need more than that have on disk together.
	TemporaryBytes int64
	// TransactionBytes bounds what a transaction, or one statement outside of one, keeps on
	// its client's node.
	TransactionBytes int64
	// LocationCacheBytes bounds the node's cache of object locations.
	LocationCacheBytes int64
	// SnapshotAge is how long a READ ONLY transaction may read its snapshot.
	SnapshotAge time.Duration
}

// Memory is a number of bytes, or a share of what there is.
type Memory struct {
	Bytes   int64
	Percent int // where Bytes is 0
}

// Of returns the bytes, where a process can have so many; 0: that is not known.
func (m Memory) Of(available int64) int64 {
	if m.Bytes > 0 {
		return m.Bytes
	}
	if available <= 0 {
		available = 8 << 30
	}
	return available / 100 * int64(m.Percent)
}

// Storage sizes the node's stores.
type Storage struct {
	CacheBytes    int64
	MemtableBytes int64
	// CompareInterval is the pause between two background comparisons of the replicas' checksums.
	CompareInterval time.Duration
}

// Timing sets time-outs.
type Timing struct {
	Heartbeat time.Duration // a follower that hears nothing for so long starts an election
	// LeaderWait is how long a statement waits while a partition, or the oracle, is without a
	// leader. Elections take two to three times Heartbeat.
	LeaderWait time.Duration
	Drain      time.Duration // how long running statements may go on after SIGTERM
}

// Trace says where what commands touch is recorded, for ssmr-server plugin simulate.
type Trace struct {
	File string // empty: nowhere
	// SizeBytes bounds what is kept of it.
	SizeBytes int64
}

// Plugins says where placement policies that are programs of their own are found, and
// what they may take.
type Plugins struct {
	// Dir is the folder of their programs; empty for "plugins" beside the data folder.
	Dir string
	// OnUse has a program started when it is asked first, not with the server.
	OnUse bool
	// Env names the variables of the server's environment that they get.
	Env            []string
	CallTimeout    time.Duration // of one call, from question to answer
	StartTimeout   time.Duration
	HealthInterval time.Duration // between two health checks
	LogLines       int           // of one policy that are logged in a second
	// SHA256 holds, by the names of programs, checksums that they must have, in
	// lower-case hexadecimal.
	SHA256 map[string]string
	// Options are, by the names of policies, options of their own; those of CREATE
	// POLICY go before them.
	Options map[string]map[string]string
}

// PluginsDir is the folder of plugins' programs.
func (c *Config) PluginsDir() string {
	if c.Plugins.Dir != "" {
		return c.Plugins.Dir
	}
	return filepath.Join(filepath.Dir(filepath.Clean(c.DataDir)), "plugins")
}
