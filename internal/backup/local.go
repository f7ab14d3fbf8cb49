package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// localStore is a store in the file system, under the directory that it names. Backups contain
// password hashes, so only the owner may read them.
type localStore string

func (s localStore) path(elements ...string) string {
	return filepath.Join(string(s), filepath.Join(elements...))
}

func (s localStore) Dirs(context.Context) ([]string, error) {
	entries, err := os.ReadDir(s.path())
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, ignoreNotExist(err)
}

func (s localStore) Files(_ context.Context, dir string) ([]fs.FileInfo, error) {
	entries, err := os.ReadDir(s.path(dir))
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			files = append(files, info)
		} else if ignoreNotExist(err) != nil {
			return nil, err
		}
	}
	return files, ignoreNotExist(err)
}

func (s localStore) Create(ctx context.Context, dir, name string) (io.WriteCloser, error) {
	if err := makeDir(s.path(dir)); err != nil {
		return nil, err
	}
	path := s.path(dir, name)
	f, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	return &localFile{ctx: ctx, temporary: f, path: path}, nil
}

// Open opens only regular files. A symbolic link could lead out of the backup, and a pipe could block forever.
func (s localStore) Open(_ context.Context, dir, name string) (io.ReadCloser, error) {
	path := s.path(dir, name)
	if info, err := os.Lstat(path); err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	return os.Open(path)
}

func (s localStore) Remove(_ context.Context, dir, name string) error {
	if err := os.Remove(s.path(dir, name)); err != nil {
		return ignoreNotExist(err)
	}
	return syncDir(s.path(dir))
}

func (s localStore) RemoveDir(_ context.Context, dir string) error { return os.RemoveAll(s.path(dir)) }

func (localStore) KeepsRemovedFiles() bool { return false }

func (localStore) Close() {}

// localFile is written under a temporary name, and renamed when it is closed.
type localFile struct {
	ctx       context.Context
	temporary *os.File
	path      string
}

func (f *localFile) Write(p []byte) (int, error) { return f.temporary.Write(p) }

func (f *localFile) Close() error {
	err := f.ctx.Err()
	if err == nil {
		err = f.temporary.Sync()
	}
	if err = errors.Join(err, f.temporary.Close()); err != nil {
		os.Remove(f.temporary.Name())
		return err
	}
	if err := os.Rename(f.temporary.Name(), f.path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(f.path))
}

// makeDir is like os.MkdirAll, but makes the new directories durable.
func makeDir(path string) error {
	parent := filepath.Dir(path)
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrNotExist) && parent != path {
		if err = makeDir(parent); err == nil {
			err = os.Mkdir(path, 0o700)
		}
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return syncDir(parent)
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
