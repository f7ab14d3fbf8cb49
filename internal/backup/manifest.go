package backup

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/internal/format"
)

// Version identifies the layout of a backup, its manifest and its blocks. It is independent of
// format.Version, because backups outlive servers. The caller versions the data in the files.
const Version = 1

const (
	// MaxFiles is the maximum number of files in a backup.
	MaxFiles = 100_000
	// MaxContents is the maximum size of Manifest.Contents in bytes. Larger data belongs in a file.
	MaxContents = 8 << 20

	maxManifestSize = 32 << 20
	maxFileSize     = 1 << 45 // MaxFiles such sizes add up without overflow

	manifestName = "manifest.json"
	markerName   = "started"
	finishedName = "finished"
	fileSuffix   = ".zst"
	idTimeLayout = "20060102-150405.000"
)

var (
	idPattern      = regexp.MustCompile(`^[0-9]{8}-[0-9]{6}\.[0-9]{3}-[0-9a-f]{6}$`)
	namePattern    = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,99}$`)
	sha256Pattern  = regexp.MustCompile(`^[0-9a-f]{64}$`)
	versionPattern = regexp.MustCompile(`^\{"version":([0-9]{1,9}),`)
)

// Source says what a backup is a copy of.
type Source struct {
	// Cluster is the ID of the cluster. Prune deletes only the backups of one cluster.
	Cluster string `json:"cluster"`
	// Database is the name of the only database in the backup, or "" for the whole cluster.
	Database string `json:"database"`
	// Group describes the only placement group in the backup, or is "" if the backup has whole databases.
	Group string `json:"group,omitempty"`
}

// Manifest describes a complete backup.
type Manifest struct {
	ID string `json:"id"`
	Source
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
	// Files is sorted by name.
	Files Files `json:"files"`
	// Contents is the JSON value that was passed to Writer.Commit, without insignificant white space.
	Contents json.RawMessage `json:"contents"`
}

// File describes one file of a backup.
type File struct {
	Name       string `json:"name"`
	Size       int64  `json:"size"`        // before compression
	StoredSize int64  `json:"stored_size"` // after compression
	SHA256     string `json:"sha256"`      // of the stored bytes, in hexadecimal
}

// Files lists the files of a backup.
type Files []File

// Size returns the total size of the files before compression.
func (files Files) Size() (total int64) {
	for _, f := range files {
		total += f.Size
	}
	return total
}

// StoredSize returns the total size of the files after compression.
func (files Files) StoredSize() (total int64) {
	for _, f := range files {
		total += f.StoredSize
	}
	return total
}

// UnmarshalJSON validates the list. It limits the length before decoding, so that a long list of
// empty objects cannot exhaust memory.
func (files *Files) UnmarshalJSON(data []byte) error {
	const commasPerFile = 4
	if bytes.Count(data, []byte(",")) > commasPerFile*MaxFiles {
		return fmt.Errorf("it lists more than %d files", MaxFiles)
	}
	if err := format.Unmarshal(data, (*[]File)(files)); err != nil {
		return err
	}
	previous := ""
	for _, f := range *files {
		switch {
		case !namePattern.MatchString(f.Name):
			return fmt.Errorf("invalid file name %.100q", f.Name)
		case f.Name <= previous:
			return fmt.Errorf("file %q is repeated or out of order", f.Name)
		case min(f.Size, f.StoredSize) < 0 || max(f.Size, f.StoredSize) > maxFileSize || !sha256Pattern.MatchString(f.SHA256):
			return fmt.Errorf("file %q has an invalid size or checksum", f.Name)
		}
		previous = f.Name
	}
	return nil
}

// envelope is the stored form of a manifest. In all versions, it must begin with the version key.
type envelope struct {
	Version int             `json:"version"`
	SHA256  string          `json:"sha256"` // of the bytes of Backup
	Backup  json.RawMessage `json:"backup"`
}

func encodeManifest(m *Manifest) ([]byte, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return seal(body), nil
}

// seal puts the JSON text of a Manifest into an envelope.
func seal(body []byte) []byte {
	return fmt.Appendf(nil, `{"version":%d,"sha256":"%x","backup":%s}`+"\n", Version, sha256.Sum256(body), body)
}

// decodeManifest decodes and validates the manifest that is stored under id.
func decodeManifest(id string, data []byte) (*Manifest, error) {
	damaged := func(reason string, args ...any) error { return damagedError(id, manifestName, reason, args...) }
	if len(data) > maxManifestSize {
		return nil, damaged("it is larger than %d bytes", maxManifestSize)
	}
	if match := versionPattern.FindSubmatch(data); match != nil {
		if version, _ := strconv.Atoi(string(match[1])); version > Version {
			return nil, fmt.Errorf("file %q of backup %s has %w %d; this program reads version %d", manifestName, id, ErrVersion, version, Version)
		}
	}
	var e envelope
	if err := format.Unmarshal(data, &e); err != nil {
		return nil, damaged("%.200v", err)
	}
	if e.Version != Version {
		return nil, damaged("invalid version %d", e.Version)
	}
	if sum := sha256.Sum256(e.Backup); hex.EncodeToString(sum[:]) != e.SHA256 {
		return nil, damaged("checksum mismatch")
	}
	var m Manifest
	switch err := format.Unmarshal(e.Backup, &m); {
	case err != nil:
		return nil, damaged("%.200v", err)
	case m.ID != id:
		return nil, damaged("it belongs to backup %.40q", m.ID)
	case len(m.Contents) > MaxContents || len(m.Cluster) > maxSourceName || len(m.Database) > maxSourceName:
		return nil, damaged("a field is too long")
	}
	return &m, nil
}

const maxSourceName = 256

func newID(started time.Time) string {
	var suffix [3]byte
	rand.Read(suffix[:])
	return fmt.Sprintf("%s-%x", started.UTC().Format(idTimeLayout), suffix)
}

// parseID returns the start time that is part of a backup's ID. ok is false if id is not an ID.
func parseID(id string) (started time.Time, ok bool) {
	if !idPattern.MatchString(id) {
		return time.Time{}, false
	}
	started, err := time.Parse(idTimeLayout, id[:len(idTimeLayout)])
	return started, err == nil
}
