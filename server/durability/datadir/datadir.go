package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/server/durability/diskspace"
)

// Names in a data directory.
const (
	IdentityFile = "ssmr.json"
	// IdentityCopyFile has the same content as IdentityFile, and is read if that is damaged or missing.
	IdentityCopyFile = "ssmr.json.copy"
	// unfinishedSuffix marks a new version of a file until it is renamed.
	unfinishedSuffix = ".new"
	LockFile         = "ssmr.lock"
	AttemptsFile     = "attempts"
	StateDir         = "state"
	LogDir           = "log"
	StatisticsDir    = "statistics"
	TemporaryDir     = "temporary"
	BallastFile      = "ballast"
	// RecoveryDir holds the stores that a recovery prepares.
	RecoveryDir = "recovery"
	// passwordMarkFile is empty. It exists if the node has ever started with a password file. It is not part of the
	// identity, so that an older release can still open the directory.
	passwordMarkFile = "password-required"
)

// readIdentityFile reads and verifies one of the two copies of the identity.
func (d *Dir) readIdentityFile(name string) (id Identity, err error) {
	text, err := os.ReadFile(d.File(name))
	if err != nil {
		return id, fmt.Errorf("data directory: %w", err)
	}
	if version := format.PeekVersion(text, "format"); version != 0 && !format.Supported().Contains(version) {
		return id, errDataDirVersion(d.Path, version)
	}
	if err := format.Unmarshal(text, &id); err != nil {
		return id, fmt.Errorf("data directory %s: %s is damaged: %w", d.Path, name, err)
	}
	if sum, err := id.ComputeChecksum(); err != nil || sum != id.Checksum {
		return id, fmt.Errorf("data directory %s: %s is damaged: its checksum is wrong", d.Path, name)
	}
	// An interrupted finalization leaves the directory with a later version than its cluster.
	if version := id.Record.Version; 0 < version && version < format.MinVersion {
		return id, errDataDirVersion(d.Path, version)
	}
	return id, nil
}

// Dir is an open data directory, locked against other processes.
type Dir struct {
	Path        string
	lock        *os.File
	crashPoints crashpoint.Hook
	// IdentityDamage is the error that forced the identity to be read from IdentityCopyFile. It is nil if
	// IdentityFile was intact.
	IdentityDamage error
	Ballast        *diskspace.Ballast // nil in the directory of another node

	mu sleeplock.Mutex // guards id, and serializes writes of the identity file
	id Identity
}

// Identity returns the node's current identity. The caller must not modify its maps or its fault.
func (d *Dir) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.id
}

// Update applies a change to the identity and writes the result to disk. The callback must replace the maps
// and the Fault instead of modifying them in place, because they are shared with values that Dir.Identity has
// already returned.
func (d *Dir) Update(change func(*Identity)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.id)
	return d.writeIdentity()
}

// Assume replaces the identity in memory only. The next Update writes it to disk.
func (d *Dir) Assume(id Identity) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.id = id
}

// Open opens or creates the data directory, and increments the incarnation. crashPoints is nil except in tests.
func Open(cfg *configs.Config, crashPoints crashpoint.Hook) (*Dir, error) {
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
	d := &Dir{Path: path, lock: lock, crashPoints: crashPoints, Ballast: diskspace.OpenBallast(filepath.Join(path, BallastFile))}
	if err := d.readIdentity(cfg); err != nil {
		d.Close()
		return nil, err
	}
	if err := d.Update(func(id *Identity) { id.Incarnation++ }); err != nil {
		d.Close()
		return nil, err
	}
	if err := d.InstallRecovery(); err != nil {
		d.Close()
		return nil, fmt.Errorf("could not complete an interrupted recovery: %w", err)
	}
	return d, nil
}

// Exists reports whether a node has used the directory at path.
func Exists(path string) bool {
	entries, _ := filepath.Glob(filepath.Join(path, IdentityFile+"*"))
	return len(entries) > 0
}

// RequirePassword durably records that the node has started with a password file.
func (d *Dir) RequirePassword() error {
	if RequiresPassword(d.Path) {
		return nil
	}
	if err := writeSynced(d.File(passwordMarkFile), nil); err != nil {
		return err
	}
	return SyncDir(d.Path)
}

// RequiresPassword reports whether RequirePassword may have been called for the directory at path.
func RequiresPassword(path string) bool {
	_, err := os.Stat(filepath.Join(path, passwordMarkFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// OpenExisting is like Open, but does not create a data directory.
func OpenExisting(cfg *configs.Config) (*Dir, error) {
	if !Exists(cfg.DataDir) {
		return nil, fmt.Errorf("%s is not the data directory of a node, because it has no %s; give the node's --config or --data-dir", cfg.DataDir, IdentityFile)
	}
	return Open(cfg, nil)
}

// OpenSurvivor locks another node's data directory, and verifies that it has the same history as this node's.
func OpenSurvivor(path string, own Identity) (*Dir, error) {
	d := &Dir{Path: path}
	id, err := d.readIdentityFile(IdentityFile)
	if err != nil {
		var copyErr error
		if id, copyErr = d.readIdentityFile(IdentityCopyFile); copyErr != nil {
			return nil, err
		}
	}
	switch {
	case id.DataDirID == own.DataDirID:
		return nil, fmt.Errorf("%s is this node's own data directory or a copy of it; --from takes those of other nodes", path)
	case !maps.Equal(id.Founders, own.Founders):
		return nil, fmt.Errorf("data directory %s belongs to another cluster", path)
	case !slices.Equal(id.Recoveries, own.Recoveries) || id.Installing != "":
		return nil, fmt.Errorf("data directory %s is separated from this node's by an earlier recovery, so their data cannot be combined", path)
	}
	d.id = id
	d.lock, err = lockDir(path)
	return d, err
}

func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, LockFile), os.O_CREATE|os.O_RDWR, 0o600)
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
func (d *Dir) readIdentity(cfg *configs.Config) error {
	own := Identity{Format: format.MinVersion, Cluster: cfg.Cluster.Name, Node: cfg.Node}
	got, err := d.readIdentityFile(IdentityFile)
	if err != nil && !errors.As(err, new(*format.VersionError)) {
		var copyErr error
		if got, copyErr = d.readIdentityFile(IdentityCopyFile); copyErr == nil {
			d.IdentityDamage, err = err, nil
		} else if errors.Is(err, fs.ErrNotExist) && errors.Is(copyErr, fs.ErrNotExist) {
			return d.claim(own)
		}
	}
	switch {
	case err != nil:
		return err
	case got.Join == JoinRejected:
		got.Cluster, got.Node = own.Cluster, own.Node
	case got.Cluster != own.Cluster:
		return fmt.Errorf("data directory %s belongs to cluster %q, but this server is configured for cluster %q", d.Path, got.Cluster, own.Cluster)
	case got.Node != own.Node:
		return fmt.Errorf("data directory %s belongs to node %q, but this server is node %q", d.Path, got.Node, own.Node)
	case got.Formed:
		if err := CheckMembership(&got.Record, got, d.Path); err != nil {
			return err
		}
	}
	d.id = got
	return nil
}

// claim initializes the identity of an empty data directory. It rejects a directory that contains other files.
func (d *Dir) claim(own Identity) error {
	entries, err := os.ReadDir(d.Path)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	for _, e := range entries {
		if e.Name() != LockFile && e.Name() != IdentityFile+unfinishedSuffix { // a crash during the first start can leave both
			return fmt.Errorf("data directory %s is not empty (it contains %q), but has no %s; it is not an ssmr data directory, or that file and its copy were deleted",
				d.Path, e.Name(), IdentityFile)
		}
	}
	own.DataDirID = rand.Text()
	d.id = own
	return nil
}

// writeIdentity replaces both copies of the identity file. A crash leaves the old or the new content in each. The
// caller holds mu.
func (d *Dir) writeIdentity() error {
	text, err := d.id.encode()
	if err != nil {
		return err
	}
	for _, name := range []string{IdentityFile, IdentityCopyFile} {
		name = d.File(name)
		err := writeSynced(name+unfinishedSuffix, text)
		for storage.IsDiskFull(err) && d.Ballast != nil && d.Ballast.Release(len(text)) {
			err = writeSynced(name+unfinishedSuffix, text)
		}
		if err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
		d.crashPoints.BeforeStep(crashpoint.Membership, "ReplaceIdentity")
		if err := os.Rename(name+unfinishedSuffix, name); err != nil {
			return fmt.Errorf("data directory: %w", err)
		}
		d.crashPoints.AfterStep(crashpoint.Membership, "ReplaceIdentity")
	}
	return SyncDir(d.Path)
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

// SyncDir makes the names in a directory durable.
func SyncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// File returns the path of a file or subdirectory.
func (d *Dir) File(name string) string { return filepath.Join(d.Path, name) }

// maxSocketDirLen limits the length of the socket directory's path, because Unix socket paths are limited to about
// 100 bytes.
const maxSocketDirLen = 64

// SocketDir returns the directory for plugin sockets. It is inside the data directory, or in the system's temporary
// directory if that path would be too long.
func (d *Dir) SocketDir() string {
	if path := filepath.Join(d.Path, "sockets"); len(path) <= maxSocketDirLen {
		return path
	}
	return filepath.Join(os.TempDir(), "ssmr-"+d.Identity().DataDirID)
}

// EraseIfRemoved deletes the stores, which must be closed, if the node has been decommissioned. The node may not have
// had the time to delete its last replicas, and deleted rows remain in the files. The identity stays, so that later
// starts are rejected.
func (d *Dir) EraseIfRemoved() (err error) {
	id := d.Identity()
	if n := id.Record.Node(id.Node); n == nil || n.State != catalog.NodeRemoved || n.DataDirID != id.DataDirID || id.Fault != nil {
		return nil
	}
	for _, name := range []string{StateDir, LogDir, AttemptsFile, StatisticsDir, BallastFile} {
		err = errors.Join(err, os.RemoveAll(d.File(name)))
	}
	return err
}

// Close unlocks the data directory.
func (d *Dir) Close() error { return d.lock.Close() }
