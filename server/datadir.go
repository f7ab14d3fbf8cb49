package server

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/membership"
)

const (
	identityFile = "ssmr.json"
	// identityCopyFile has the same content as identityFile, and is read if that is damaged or missing.
	identityCopyFile = "ssmr.json.copy"
	// unfinishedSuffix marks a new version of a file until it is renamed.
	unfinishedSuffix = ".new"
	lockFile         = "ssmr.lock"
	attemptsFile     = "attempts"
	stateDir         = "state"
	logDir           = "log"
	statisticsDir    = "statistics"
)

// nodeIdentity is the content of the identity file. It records which node and cluster own a data directory.
type nodeIdentity struct {
	// Format is the lowest format version that a binary must support to use the data directory; see package upgrade.
	Format  int           `json:"format"`
	Cluster string        `json:"cluster"`
	Node    object.NodeID `json:"node"`
	// Incarnation counts the node's starts on this data directory. It keeps command IDs unique across restarts.
	Incarnation uint64 `json:"incarnation"`
	// DataDirID is a random ID that is assigned when the data directory is created.
	DataDirID string `json:"folder"`
	// Formed is true once the data directory is a member of a cluster, after which the node no longer waits for its
	// peers at startup. Until then, Join is set if it has asked to join a cluster.
	Formed bool      `json:"formed"`
	Join   joinState `json:"join,omitempty"`
	// Founders identifies the cluster. It maps each founding node to its first data directory ID, and never changes.
	Founders map[object.NodeID]string `json:"founders,omitempty"`
	// Founding holds the settings that the cluster was founded with, and Accepted those of this node's last start.
	Founding membership.Settings `json:"founding"`
	Accepted membership.Settings `json:"accepted"`
	// Record is the newest cluster record that the node has seen.
	Record catalog.Cluster `json:"record"`
	// Fault is set if the stores must not be used.
	Fault *dataFault `json:"fault,omitempty"`
	// Recoveries lists a random ID for each time that the cluster was rebuilt with Recover, oldest first.
	Recoveries []string `json:"recoveries,omitempty"`
	// Superseded is true if the cluster was recovered without this data directory.
	Superseded bool `json:"superseded,omitempty"`
	// Installing is set while the stores of a recovery are being moved into place. It names the subdirectory that
	// receives the old stores.
	Installing string `json:"installing,omitempty"`
	// Checksum is the CRC-32 of the compact JSON encoding of the identity without this field.
	Checksum uint32 `json:"checksum,omitempty"`
}

// encode returns the content of the identity file.
func (id nodeIdentity) encode() ([]byte, error) {
	var err error
	if id.Checksum, err = id.computeChecksum(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(id, "", "  ")
	return append(text, '\n'), err
}

func (id nodeIdentity) computeChecksum() (uint32, error) {
	id.Checksum = 0
	text, err := json.Marshal(id)
	return crc32.ChecksumIEEE(text), err
}

// readIdentityFile reads and verifies one of the two copies of the identity.
func (d *dataDir) readIdentityFile(name string) (id nodeIdentity, err error) {
	text, err := os.ReadFile(filepath.Join(d.path, name))
	if err != nil {
		return id, fmt.Errorf("data directory: %w", err)
	}
	if version := format.PeekVersion(text, "format"); version != 0 && !format.Supported().Contains(version) {
		return id, errDataDirVersion(d.path, version)
	}
	if err := format.Unmarshal(text, &id); err != nil {
		return id, fmt.Errorf("data directory %s: %s is damaged: %w", d.path, name, err)
	}
	if sum, err := id.computeChecksum(); err != nil || sum != id.Checksum {
		return id, fmt.Errorf("data directory %s: %s is damaged: its checksum is wrong", d.path, name)
	}
	return id, nil
}

// memberNames returns the members of the cluster in ascending order.
func (id nodeIdentity) memberNames() []object.NodeID { return id.Record.Members() }

// raiseIncarnation moves the incarnation above those of the node's earlier generations. Partitions remember the last
// incarnation, and reject commands that carry a lower one.
func (id *nodeIdentity) raiseIncarnation() {
	if generation := id.Record.Node(id.Node).Generation; generation > 1 && id.Incarnation>>32 < generation {
		id.Incarnation = generation<<32 + 1
	}
}

// clusterID returns a secret that is unique to the cluster. It is a hash of the founders' data directory IDs, which are
// random.
func (id nodeIdentity) clusterID() []byte {
	sum := sha256.New()
	for _, node := range slices.Sorted(maps.Keys(id.Founders)) {
		fmt.Fprintf(sum, "%s=%s;", node, id.Founders[node])
	}
	return sum.Sum(nil)
}

// epoch returns the transport's epoch, which identifies the cluster and its latest recovery. It is empty if the node is
// not a member.
func (id nodeIdentity) epoch() string {
	if !id.Formed {
		return ""
	}
	sum := sha256.Sum256(fmt.Append(id.clusterID(), id.Recoveries))
	return hex.EncodeToString(sum[:8])
}

// checkMembership returns an error unless a record lists the data directory with the given identity and path.
func checkMembership(record *catalog.Cluster, id nodeIdentity, path string) error {
	switch n := record.Node(id.Node); {
	case n == nil:
		return errForgotten(path, id.Node)
	case n.State == catalog.NodeRemoved:
		return errRemoved(path, id.Node)
	case n.DataDirID != id.DataDirID:
		return errReplaced(path, id.Node)
	}
	return nil
}

// dataDir is an open data directory, locked against other processes.
type dataDir struct {
	path string
	lock *os.File
	// identityDamage is the error that forced the identity to be read from identityCopyFile. It is nil if
	// identityFile was intact.
	identityDamage error

	mu sync.Mutex // guards id, and serializes writes of the identity file
	id nodeIdentity
}

// identity returns the node's current identity. The caller must not modify its maps or its fault.
func (d *dataDir) identity() nodeIdentity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

// updateIdentity applies a change to the identity and writes the result to disk. The callback must replace the maps
// and the Fault instead of modifying them in place, because they are shared with values that dataDir.identity has
// already returned.
func (d *dataDir) updateIdentity(change func(*nodeIdentity)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.id)
	return d.writeIdentity()
}

// assumeIdentity replaces the identity in memory only. The next updateIdentity writes it to disk.
func (d *dataDir) assumeIdentity(id nodeIdentity) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.id = id
}

// openDataDir opens or creates the data directory, and increments the incarnation.
func openDataDir(cfg *configs.Config) (*dataDir, error) {
	path, err := filepath.Abs(cfg.DataDir)
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, err := lockDir(path)
	if err != nil {
		return nil, err
	}
	d := &dataDir{path: path, lock: lock}
	if err := d.readIdentity(cfg); err != nil {
		d.close()
		return nil, err
	}
	if err := d.updateIdentity(func(id *nodeIdentity) { id.Incarnation++ }); err != nil {
		d.close()
		return nil, err
	}
	if err := d.installRecovery(); err != nil {
		d.close()
		return nil, fmt.Errorf("could not complete an interrupted recovery: %w", err)
	}
	return d, nil
}

// openExistingDataDir is like openDataDir, but does not create a data directory.
func openExistingDataDir(cfg *configs.Config) (*dataDir, error) {
	if entries, _ := filepath.Glob(filepath.Join(cfg.DataDir, identityFile+"*")); len(entries) == 0 {
		return nil, fmt.Errorf("%s is not the data directory of a node, because it has no %s; give the node's --config or --data-dir", cfg.DataDir, identityFile)
	}
	return openDataDir(cfg)
}

func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s is in use by another ssmr-server; stop that server first", path)
		}
		return nil, fmt.Errorf("could not lock data directory %s: %w", path, err)
	}
	return f, nil
}

// readIdentity loads the identity, and rejects a data directory that belongs to another node or cluster.
func (d *dataDir) readIdentity(cfg *configs.Config) error {
	own := nodeIdentity{Format: format.MinVersion, Cluster: cfg.Cluster.Name, Node: cfg.Node}
	got, err := d.readIdentityFile(identityFile)
	if err != nil && !errors.As(err, new(*format.VersionError)) {
		var copyErr error
		if got, copyErr = d.readIdentityFile(identityCopyFile); copyErr == nil {
			d.identityDamage, err = err, nil
		} else if errors.Is(err, fs.ErrNotExist) && errors.Is(copyErr, fs.ErrNotExist) {
			return d.claim(own)
		}
	}
	switch {
	case err != nil:
		return err
	case got.Join == joinRejected:
		got.Cluster, got.Node = own.Cluster, own.Node
	case got.Cluster != own.Cluster:
		return fmt.Errorf("data directory %s belongs to cluster %q, but this server is configured for cluster %q", d.path, got.Cluster, own.Cluster)
	case got.Node != own.Node:
		return fmt.Errorf("data directory %s belongs to node %q, but this server is node %q", d.path, got.Node, own.Node)
	case got.Formed:
		if err := checkMembership(&got.Record, got, d.path); err != nil {
			return err
		}
	}
	d.id = got
	return nil
}

// wrongDataDirError reports that the cluster expects this node to have a different data directory.
type wrongDataDirError struct {
	text  string
	cause error // may be nil
}

func (e *wrongDataDirError) Error() string { return e.text }

func (e *wrongDataDirError) Unwrap() error { return e.cause }

// ErrRemoved means that the node has been decommissioned. Test for it with errors.Is.
var ErrRemoved = errors.New("the node has been removed from the cluster")

func isWrongDataDir(err error) bool { return errors.As(err, new(*wrongDataDirError)) }

// errReplaced returns the error for a data directory that has been permanently replaced. The directory lacks the
// writes that the cluster has acknowledged since then.
func errReplaced(path string, node object.NodeID) error {
	return &wrongDataDirError{text: fmt.Sprintf("data directory %s has been replaced by another one, in a repair or replacement of node %q, and cannot be used again; "+
		"start the node with its newest data directory, or start it with an empty directory and run \"ssmr-server replace %s\"", path, node, node)}
}

// errRemoved returns the error for the data directory of a node that has been decommissioned.
func errRemoved(path string, node object.NodeID) error {
	return &wrongDataDirError{cause: ErrRemoved, text: fmt.Sprintf("node %q has been removed from the cluster, so data directory %s cannot be used again and may be deleted; "+
		"to add the node again, start it with an empty data directory and --join", node, path)}
}

// claim initializes the identity of an empty data directory. It rejects a directory that contains other files.
func (d *dataDir) claim(own nodeIdentity) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	for _, e := range entries {
		if e.Name() != lockFile && e.Name() != identityFile+unfinishedSuffix { // a crash during the first start can leave both
			return fmt.Errorf("data directory %s is not empty (it contains %q), but has no %s; it is not an ssmr data directory, or that file and its copy were deleted",
				d.path, e.Name(), identityFile)
		}
	}
	own.DataDirID = rand.Text()
	d.id = own
	return nil
}

// writeIdentity replaces both copies of the identity file. A crash leaves the old or the new content in each. The
// caller holds mu.
func (d *dataDir) writeIdentity() error {
	text, err := d.id.encode()
	if err != nil {
		return err
	}
	for _, name := range []string{identityFile, identityCopyFile} {
		name = filepath.Join(d.path, name)
		if err := writeSynced(name+unfinishedSuffix, text); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
		if err := os.Rename(name+unfinishedSuffix, name); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
	}
	return syncDir(d.path)
}

func writeSynced(name string, text []byte) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func syncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// maxSocketDirLen limits the length of the socket directory's path, because Unix socket paths are limited to about
// 100 bytes.
const maxSocketDirLen = 64

// socketDir returns the directory for plugin sockets. It is inside the data directory, or in the system's temporary
// directory if that path would be too long.
func (d *dataDir) socketDir() string {
	if path := filepath.Join(d.path, "sockets"); len(path) <= maxSocketDirLen {
		return path
	}
	return filepath.Join(os.TempDir(), "ssmr-"+d.identity().DataDirID)
}

// eraseIfRemoved deletes the stores, which must be closed, if the node has been decommissioned. The node may not have
// had the time to delete its last replicas, and deleted rows remain in the files. The identity stays, so that later
// starts are rejected.
func (d *dataDir) eraseIfRemoved() (err error) {
	id := d.identity()
	if n := id.Record.Node(id.Node); n == nil || n.State != catalog.NodeRemoved || n.DataDirID != id.DataDirID || id.Fault != nil {
		return nil
	}
	for _, name := range []string{stateDir, logDir, attemptsFile, statisticsDir} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.path, name)))
	}
	return err
}

func (d *dataDir) close() error { return d.lock.Close() }
