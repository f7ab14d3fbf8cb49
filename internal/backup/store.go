package backup

import (
	"context"
	"io"
	"io/fs"
)

// store is the storage behind a destination: one level of directories, each holding files. The
// methods report a missing file with fs.ErrNotExist, and treat a missing directory as an empty one.
type store interface {
	// Dirs returns the names of the directories.
	Dirs(ctx context.Context) ([]string, error)
	// Files returns the files of a directory.
	Files(ctx context.Context, dir string) ([]fs.FileInfo, error)
	// Create starts a file. It appears atomically and durably when Close succeeds. If ctx is done by
	// then, Close discards the file instead. Close must always be called.
	Create(ctx context.Context, dir, name string) (io.WriteCloser, error)
	Open(ctx context.Context, dir, name string) (io.ReadCloser, error)
	// Remove durably removes a file, if it exists.
	Remove(ctx context.Context, dir, name string) error
	// RemoveDir removes a directory with its files, including unfinished ones.
	RemoveDir(ctx context.Context, dir string) error
	// KeepsRemovedFiles reports whether the storage has kept a hidden copy of a file that this store has removed.
	KeepsRemovedFiles() bool
	Close()
}
