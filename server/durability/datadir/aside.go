package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Name prefixes of the subdirectories that SetAside creates. An automatic repair uses RepairedPrefix and deletes the
// subdirectory of the previous repair. Files that an operator has given up with accept-data-loss go under
// SavedPrefix and are never deleted, because they may be the only copy of some writes.
const (
	RepairedPrefix = "damaged-"
	SavedPrefix    = "saved-"
)

// AsideDirName returns the name of a subdirectory for SetAside. It ends with the first characters of a random id.
func AsideDirName(prefix string, at time.Time, id string) string {
	return fmt.Sprintf("%s%s-%.4s", prefix, at.Format("20060102-150405"), id)
}

// SetAside moves the named files of the data directory into the subdirectory dir, and returns the subdirectory's
// path. If dir starts with RepairedPrefix, the subdirectories of earlier repairs are deleted. The call is safe to
// repeat after a crash.
func (d *Dir) SetAside(dir string, names ...string) (string, error) {
	into := filepath.Join(d.Path, dir)
	if strings.HasPrefix(dir, RepairedPrefix) {
		repairs, _ := fs.Glob(os.DirFS(d.Path), RepairedPrefix+"*")
		for _, name := range slices.DeleteFunc(repairs, func(name string) bool { return name == dir }) {
			if err := os.RemoveAll(filepath.Join(d.Path, name)); err != nil {
				return "", err
			}
		}
	}
	if err := os.MkdirAll(into, 0o700); err != nil {
		return "", err
	}
	// Copy the identity file too, so that the subdirectory is a complete data directory.
	text, err := os.ReadFile(filepath.Join(d.Path, IdentityFile))
	if err == nil {
		err = writeSynced(filepath.Join(into, IdentityFile), text)
	}
	for _, name := range names {
		if moveErr := os.Rename(filepath.Join(d.Path, name), filepath.Join(into, name)); !errors.Is(moveErr, fs.ErrNotExist) {
			err = errors.Join(err, moveErr)
		}
	}
	return into, errors.Join(err, SyncDir(into), SyncDir(d.Path))
}

// InstallRecovery replaces the stores with those of a committed recovery. It is safe to repeat after a crash. If no
// recovery is committed, it deletes the files of an interrupted one.
func (d *Dir) InstallRecovery() error {
	if d.Identity().Installing == "" {
		return os.RemoveAll(filepath.Join(d.Path, RecoveryDir))
	}
	work, saved := filepath.Join(d.Path, RecoveryDir), filepath.Join(d.Path, d.Identity().Installing)
	move := func(from, to, name string) error {
		if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return errors.Join(SyncDir(to), SyncDir(from))
	}
	if err := errors.Join(os.MkdirAll(saved, 0o700), move(d.Path, saved, AttemptsFile)); err != nil {
		return err
	}
	for _, name := range []string{StateDir, LogDir} {
		_, err := os.Stat(filepath.Join(work, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue // already installed
		}
		if err == nil {
			err = move(d.Path, saved, name)
		}
		if err == nil {
			err = move(work, d.Path, name)
		}
		if err != nil {
			return err
		}
	}
	if err := os.RemoveAll(work); err != nil {
		return err
	}
	return d.Update(func(id *Identity) { id.Installing = "" })
}
