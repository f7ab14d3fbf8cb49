package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/backup/s3"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// Destination is a directory, or a prefix in a bucket, that holds backups. It is safe for
// concurrent use, and several processes may use the same one.
type Destination struct {
	// CrashPoints is nil except in tests.
	CrashPoints crashpoint.Hook

	url   URL
	store store
}

// Open returns the destination at u. It reads the key file, but does not access the destination yet. The caller must call Close.
func Open(u URL) (*Destination, error) {
	plain, err := openStore(u)
	if err != nil {
		return nil, err
	}
	d := &Destination{url: u, store: plain}
	if u.keyFile != "" {
		if d.store, err = withEncryption(plain, u.keyFile); err != nil {
			plain.Close()
			return nil, err
		}
	}
	return d, nil
}

func openStore(u URL) (store, error) {
	switch {
	case u.IsZero():
		return nil, errors.New("no backup URL was given")
	case u.IsLocal():
		return piecedStore{store: localStore(u.path), pieceSize: s3.DefaultMaxFileSize, unlimited: true}, nil
	}
	full, err := u.withDefaults(os.Getenv)
	if err != nil {
		return nil, err
	}
	c := full.credentials()
	bucket, err := s3.New(s3.Config{
		Endpoint: full.endpoint, Region: full.region, Bucket: u.bucket, Prefix: u.path, KeyID: c.keyID, Secret: c.secret, SessionToken: c.token,
		CABundle: os.Getenv("AWS_CA_BUNDLE"),
	})
	if err != nil {
		return nil, fmt.Errorf("could not open %s: %w", u, err)
	}
	return piecedStore{store: bucket, pieceSize: bucket.MaxFileSize()}, nil
}

// Close closes the destination's idle network connections.
func (d *Destination) Close() { d.store.Close() }

// Summary describes a backup in a listing.
type Summary struct {
	ID      string
	Started time.Time
	// Err is nil if the backup has a valid manifest. Otherwise it wraps ErrIncomplete, ErrDamaged,
	// ErrKey, ErrVersion or ErrColdStorage, and the remaining fields are zero.
	Err error
	Source
	Finished         time.Time
	Size, StoredSize int64
	Base             Base
}

// Summary returns the backup's entry in a listing.
func (m *Manifest) Summary() Summary {
	return Summary{ID: m.ID, Started: m.Started, Source: m.Source, Finished: m.Finished, Size: m.Files.Size(), StoredSize: m.Files.StoredSize(), Base: m.Base()}
}

// List returns all backups, oldest first. It reads their manifests, but not their files.
func (d *Destination) List(ctx context.Context) ([]Summary, error) {
	ids, err := d.ids(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]Summary, len(ids))
	for i, id := range ids {
		switch m, err := d.manifest(ctx, id); {
		case err == nil:
			list[i] = m.Summary()
		case errors.Is(err, ErrIncomplete), errors.Is(err, ErrDamaged), errors.Is(err, ErrKey), errors.Is(err, ErrVersion), errors.Is(err, ErrColdStorage):
			started, _ := parseID(id)
			list[i] = Summary{ID: id, Started: started, Err: err}
		default:
			return nil, err
		}
	}
	return list, nil
}

// Backup opens the backup with the given ID. If id is empty, it opens the latest complete backup.
func (d *Destination) Backup(ctx context.Context, id string) (*Reader, error) {
	if id == "" {
		return d.Latest(ctx, nil)
	}
	ids, err := d.ids(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(ids, id) {
		return nil, fmt.Errorf("backup %.40q was %w in %s", id, ErrNotFound, d.url)
	}
	m, err := d.manifest(ctx, id)
	if err != nil {
		return nil, err
	}
	return newReader(d.store, m)
}

// Latest opens the newest complete backup that match accepts. A nil match accepts any backup.
//
// Latest skips incomplete backups. It fails at a manifest that it cannot read, because falling back
// to an older backup would lose data silently.
func (d *Destination) Latest(ctx context.Context, match func(*Manifest) bool) (*Reader, error) {
	ids, err := d.ids(ctx)
	if err != nil {
		return nil, err
	}
	wanted := "complete"
	var skipped string   // the newest incomplete backup
	var incomplete error // its error
	for _, id := range slices.Backward(ids) {
		switch m, err := d.manifest(ctx, id); {
		case errors.Is(err, ErrIncomplete):
			skipped = cmp.Or(skipped, id)
			incomplete = cmp.Or(incomplete, err)
		case err != nil:
			return nil, err
		case match == nil || match(m):
			r, err := newReader(d.store, m)
			if err == nil {
				r.Skipped = skipped
			}
			return r, err
		default:
			wanted = "matching"
		}
	}
	if incomplete != nil {
		return nil, fmt.Errorf("a %s backup was %w in %s; %v", wanted, ErrNotFound, d.url, incomplete)
	}
	return nil, fmt.Errorf("a %s backup was %w in %s", wanted, ErrNotFound, d.url)
}

// ids returns the sorted IDs of all backups. It ignores anything else in the destination.
func (d *Destination) ids(ctx context.Context) ([]string, error) {
	dirs, err := d.store.Dirs(ctx)
	if err != nil {
		return nil, fmt.Errorf("could not list the backups in %s: %w", d.url, err)
	}
	ids := slices.DeleteFunc(dirs, func(dir string) bool {
		_, ok := parseID(dir)
		return !ok
	})
	if _, isBackup := parseID(path.Base(d.url.path)); isBackup && len(ids) == 0 {
		return nil, fmt.Errorf("backups were %w in %s, which is the directory of one backup; remove the backup's ID from the URL", ErrNotFound, d.url)
	}
	slices.Sort(ids)
	return ids, nil
}

func (d *Destination) manifest(ctx context.Context, id string) (*Manifest, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	var data []byte
	f, err := d.store.Open(ctx, id, manifestName)
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, maxManifestSize+1))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, d.errNoManifest(ctx, id)
	} else if err != nil {
		return nil, storageError("read", id, manifestName, err)
	}
	if bytes.HasPrefix(data, []byte(ageMagic)) {
		return nil, fmt.Errorf("could not read backup %s: %w: it is encrypted, so the URL needs the parameter %s", id, ErrKey, paramKeyFile)
	}
	return decodeManifest(id, data)
}

// errNoManifest tells a backup that has lost its manifest from one that was never finished.
func (d *Destination) errNoManifest(ctx context.Context, id string) error {
	files, err := d.store.Files(ctx, id)
	if err != nil {
		return fmt.Errorf("could not list the files of backup %s: %w", id, err)
	}
	has := func(name string) bool {
		return slices.ContainsFunc(files, func(f fs.FileInfo) bool { return f.Name() == name })
	}
	if has(finishedName) && !has(manifestName) { // the backup may have finished just now
		return damagedError(id, manifestName, "it is missing")
	}
	state := ErrIncomplete
	if slices.ContainsFunc(files, func(f fs.FileInfo) bool { return f.Name() == markerName && f.Size() == 0 }) {
		state = ErrMaybeComplete
	}
	return fmt.Errorf("backup %s is %w: file %q is missing", id, state, manifestName)
}

// remove deletes a backup. It undoes the last steps of Commit first, so that an interruption leaves an incomplete
// backup rather than a damaged one.
func (d *Destination) remove(ctx context.Context, id string) error {
	err := d.store.Remove(ctx, id, finishedName)
	if err == nil {
		err = d.store.Remove(ctx, id, manifestName)
	}
	if err == nil {
		err = d.store.RemoveDir(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("could not remove backup %s from %s: %w", id, d.url, err)
	}
	return nil
}

// checkSizes checks that the files of m exist and have the right sizes, without reading them.
func checkSizes(ctx context.Context, s store, m *Manifest) error {
	stored, err := s.Files(ctx, m.ID)
	if err != nil {
		return fmt.Errorf("could not list the files of backup %s: %w", m.ID, err)
	}
	sizes := make(map[string]int64, len(stored))
	for _, info := range stored {
		sizes[info.Name()] = info.Size()
	}
	for _, f := range m.Files {
		name := f.Name + fileSuffix
		if size, ok := sizes[name]; !ok {
			return damagedError(m.ID, name, "it is missing")
		} else if size != f.StoredSize {
			return damagedError(m.ID, name, "it has %d bytes instead of %d", size, f.StoredSize)
		}
	}
	return nil
}
