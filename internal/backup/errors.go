package backup

import (
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/backup/s3"
)

var (
	// ErrNotFound means that the destination has no such backup, or that the backup has no such file.
	ErrNotFound = errors.New("not found")
	// ErrIncomplete means that a backup was never finished. It has failed or is still running.
	ErrIncomplete = errors.New("incomplete")
	// ErrMaybeComplete is an ErrIncomplete for a backup of release 0.2.0 or earlier, which may instead have lost its manifest.
	ErrMaybeComplete = fmt.Errorf("%w or damaged", ErrIncomplete)
	// ErrDamaged means that a file is missing, or differs from the file that was written.
	ErrDamaged = errors.New("damaged")
	// ErrKey means that the key of the URL, or the lack of one, does not fit a file.
	ErrKey = errors.New("wrong key")
	// ErrVersion means that a manifest has a version that this program cannot read.
	ErrVersion = errors.New("unsupported format version")
	// ErrColdStorage means that a file is in an archive storage class of S3, and cannot be read at present.
	ErrColdStorage = s3.ErrColdStorage
)

// damagedError returns an ErrDamaged for the stored file with the given name.
func damagedError(id, name, reason string, args ...any) error {
	return fmt.Errorf("file %q of %s is %w: %s", name, describeDir(id), ErrDamaged, fmt.Sprintf(reason, args...))
}

// storageError wraps an error that the storage returned for an action on a stored file.
func storageError(action, id, name string, err error) error {
	return fmt.Errorf("could not %s file %q of %s: %w", action, name, describeDir(id), err)
}

// describeDir names the directory of a backup or of an archive's segments.
func describeDir(dir string) string {
	if archiveDirPattern.MatchString(dir) {
		return fmt.Sprintf("directory %q", dir)
	}
	return "backup " + dir
}
