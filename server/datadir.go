package server

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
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

// identity says whom a data folder belongs to. It is written once.
type identity struct {
	Format  int           `json:"format"`
	Cluster string        `json:"cluster"`
	Node    object.NodeID `json:"node"`
	// Incarnation counts the starts of the node on this folder, so that command
	// ids of different starts differ.
	Incarnation uint64 `json:"incarnation"`
	// Folder is drawn when the folder is made: it tells this folder from any other.
	Folder string `json:"folder"`
	// Formed says that the cluster has been formed, of the nodes and folders in
	// Founders: the node does not wait for its peers any more.
	Formed   bool                     `json:"formed"`
	Founders map[object.NodeID]string `json:"founders,omitempty"`
	// Members are those that have taken the places of founders since, or of each other, as far as
	// this node has heard.
	Members map[object.NodeID]replication.MemberID `json:"members,omitempty"`
	// Fault is set if the stores must not be used.
	Fault *dataFault `json:"fault,omitempty"`
	// Checksum is the CRC-32 of the compact JSON encoding of the identity without this field.
	Checksum uint32 `json:"checksum,omitempty"`
}

// encode returns the content of the identity file.
func (id identity) encode() ([]byte, error) {
	var err error
	if id.Checksum, err = id.computeChecksum(); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(id, "", "  ")
	return append(text, '\n'), err
}

func (id identity) computeChecksum() (uint32, error) {
	id.Checksum = 0
	text, err := json.Marshal(id)
	return crc32.ChecksumIEEE(text), err
}

// readIdentityFile reads and verifies one of the two copies of the identity.
func (d *dataDir) readIdentityFile(name string) (id identity, err error) {
	text, err := os.ReadFile(filepath.Join(d.path, name))
	if err != nil {
		return id, fmt.Errorf("data directory: %w", err)
	}
	if version := format.PeekVersion(text, "format"); version != 0 && version != format.Version {
		return id, fmt.Errorf("%w. Use the ssmr-server that wrote the directory; to change versions, run pg_dump against it and load the dump into a new data directory",
			&format.VersionError{Subject: "data directory " + d.path, Version: version})
	}
	if err := format.Unmarshal(text, &id); err != nil {
		return id, fmt.Errorf("data directory %s: %s is damaged: %w", d.path, name, err)
	}
	if sum, err := id.computeChecksum(); err != nil || sum != id.Checksum {
		return id, fmt.Errorf("data directory %s: %s is damaged: its checksum is wrong", d.path, name)
	}
	return id, nil
}

// member returns which member of the cluster a node is.
func (id *identity) member(node object.NodeID) replication.MemberID {
	if m := id.Members[node]; m != "" {
		return m
	}
	return replication.MemberID(node)
}

// folder returns the name of the data folder that a node is known by.
func (id *identity) folder(node object.NodeID) string {
	if m := id.Members[node]; m != "" {
		return m.Folder()
	}
	return id.Founders[node]
}

// learn takes note of members, and reports whether one was news.
func (id *identity) learn(members map[object.NodeID]replication.MemberID) (news bool) {
	for node, m := range members {
		if m.Node() != node || m.Generation() <= id.member(node).Generation() {
			continue
		}
		if id.Members == nil {
			id.Members = make(map[object.NodeID]replication.MemberID)
		}
		id.Members[node], news = m, true
	}
	return news
}

// dataDir is an opened data folder, locked against other processes.
type dataDir struct {
	path     string
	lock     *os.File
	identity identity
	// identityDamage is why the identity was read from its second copy; nil if it was not.
	identityDamage error
}

// openDataDir opens or makes the folder, and counts one more start.
func openDataDir(cfg *configs.Config) (*dataDir, error) {
	path, err := filepath.Abs(cfg.DataDir)
	if err != nil {
		return nil, fmt.Errorf("data folder %s: %w", cfg.DataDir, err)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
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
	d.identity.Incarnation++
	if err := d.writeIdentity(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data folder: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s is in use by another ssmr-server; stop that server first", path)
		}
		return nil, fmt.Errorf("data folder %s: lock: %w", path, err)
	}
	return f, nil
}

// readIdentity reads whose folder it is, and refuses one that is not this node's.
func (d *dataDir) readIdentity(cfg *configs.Config) error {
	own := identity{Format: format.Version, Cluster: cfg.Cluster.Name, Node: cfg.Node}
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
	case got.Cluster != own.Cluster:
		return fmt.Errorf("data folder %s belongs to cluster %q, this server is of cluster %q", d.path, got.Cluster, own.Cluster)
	case got.Node != own.Node:
		return fmt.Errorf("data folder %s belongs to node %q, this server is node %q", d.path, got.Node, own.Node)
	case got.Formed && got.folder(own.Node) != got.Folder:
		return errReplaced(d.path, own.Node)
	}
	d.identity = got
	return nil
}

// folderError says that the cluster knows this node by another data folder.
type folderError struct{ text string }

func (e *folderError) Error() string { return e.text }

func isFolderError(err error) bool { return errors.As(err, new(*folderError)) }

// errReplaced says that another folder has taken the place of this one, for good: what the cluster has
// acknowledged since is not in it.
func errReplaced(path string, node object.NodeID) error {
	return &folderError{fmt.Sprintf("data directory %s has been replaced by another one, in a repair or replacement of node %q, and cannot be used again; "+
		"start the node with its newest data directory, or start it with an empty directory and run \"ssmr-server replace %s\"", path, node, node)}
}

// claim takes an empty folder for this node; a folder that holds other
// things is left alone.
func (d *dataDir) claim(own identity) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	for _, e := range entries {
		if e.Name() != lockFile && e.Name() != identityFile+unfinishedSuffix { // a crash during the first start can leave both
			return fmt.Errorf("data directory %s is not empty (it contains %q), but has no %s; it is not an ssmr data directory, or that file and its copy were deleted",
				d.path, e.Name(), identityFile)
		}
	}
	own.Folder = rand.Text()
	d.identity = own
	return nil
}

// writeIdentity replaces both copies of the identity file. A crash leaves the old or the new content in each.
func (d *dataDir) writeIdentity() error {
	text, err := d.identity.encode()
	if err != nil {
		return err
	}
	for _, name := range []string{identityFile, identityCopyFile} {
		name = filepath.Join(d.path, name)
		if err := writeSynced(name+unfinishedSuffix, text); err != nil {
			return fmt.Errorf("data folder: %w", err)
		}
		if err := os.Rename(name+unfinishedSuffix, name); err != nil {
			return fmt.Errorf("data folder: %w", err)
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

// maxSocketFolder bounds the path of a folder for sockets, whose own paths have room for
// about a hundred bytes.
const maxSocketFolder = 64

// socketFolder is a folder for the sockets of policies: in the data folder, or, where the
// path of that is long, among temporary files.
func (d *dataDir) socketFolder() string {
	if path := filepath.Join(d.path, "sockets"); len(path) <= maxSocketFolder {
		return path
	}
	return filepath.Join(os.TempDir(), "ssmr-"+d.identity.Folder)
}

func (d *dataDir) close() error { return d.lock.Close() }
