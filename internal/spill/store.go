package spill

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"

	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Config of a Store. Both are required.
type Config struct {
	// Dir is a folder for nothing else: what is in it is removed.
	Dir string
	// Bytes bounds what all sessions have on disk together.
	Bytes int64
}

// Store is what a node has for temporary files. It is safe for use from several goroutines.
type Store struct {
	cfg  Config
	used atomic.Int64
}

// Open makes a store, and removes what another process may have left.
func Open(cfg Config) (*Store, error) {
	if err := os.RemoveAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("cannot remove old temporary files: %w", err)
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot make the folder of temporary files: %w", err)
	}
	return &Store{cfg: cfg}, nil
}

// Used is how many bytes all spaces have on disk.
func (s *Store) Used() int64 { return s.used.Load() }

// Account is what one session has of a store. It is safe for use from several goroutines.
type Account struct {
	store *Store
	used  atomic.Int64
}

// Account opens an account that has nothing. That of a nil Store is nil: there is no disk to use.
func (s *Store) Account() *Account {
	if s == nil {
		return nil
	}
	return &Account{store: s}
}

// take counts bytes before they are written, or gives them back where there are fewer than none.
func (a *Account) take(bytes int64) error {
	own, all := a.used.Add(bytes), a.store.used.Add(bytes)
	if bytes <= 0 || own <= a.store.cfg.Bytes/2 && all <= a.store.cfg.Bytes {
		return nil
	}
	a.used.Add(-bytes)
	a.store.used.Add(-bytes)
	detail := "Sessions have %d MB on disk together, which is all that limits.temporary-files allows."
	if own > a.store.cfg.Bytes/2 {
		detail = "The session has %d MB on disk; one session can have at most half of limits.temporary-files."
		all = own
	}
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "temporary files would be too large").
		WithDetail(detail, (all-bytes)>>20).
		WithHint("Have less done by one statement, or raise limits.temporary-files in the server's configuration.")
}

// Space is what one statement has on disk. It belongs to one goroutine.
type Space struct {
	// Interrupt, if not nil, is asked before each block is written or read: a record may have thousands.
	Interrupt func() error

	account *Account
	held    *memory.Hold // what buffers are counted in
	file    *os.File     // nil until something is written
	blocks  int64        // of the file
	free    []int64      // blocks that no run has
}

// Space begins one that has nothing yet. Buffers are counted in held, which may be nil. The
// space of a nil Account is nil.
func (a *Account) Space(held *memory.Hold) *Space {
	if a == nil {
		return nil
	}
	return &Space{account: a, held: held}
}

// manyBlocks take the kernel a millisecond or two to free: no statement waits for more.
const manyBlocks = 256

// Close removes all runs. It may be called again, and on a nil Space.
func (s *Space) Close() {
	if s == nil || s.file == nil {
		return
	}
	if s.blocks < manyBlocks {
		_ = s.file.Close() // nothing of it is wanted any more
	} else {
		go s.file.Close()
	}
	_ = s.account.take(-s.blocks * BufferBytes)
	s.file, s.blocks, s.free = nil, 0, nil
}

// Err is the error of Interrupt.
func (s *Space) Err() error {
	if s.Interrupt == nil {
		return nil
	}
	return s.Interrupt()
}

// write puts a block somewhere and returns its place.
func (s *Space) write(block []byte) (int64, error) {
	if err := s.Err(); err != nil {
		return 0, err
	}
	if s.file == nil {
		if err := s.open(); err != nil {
			return 0, err
		}
	}
	if len(s.free) == 0 {
		if err := s.account.take(BufferBytes); err != nil {
			return 0, err
		}
		s.free = append(s.free, s.blocks)
		s.blocks++
	}
	at := s.free[len(s.free)-1]
	if _, err := s.file.WriteAt(block, at*BufferBytes); err != nil {
		return 0, failed("write", err)
	}
	s.free = s.free[:len(s.free)-1]
	return at, nil
}

func (s *Space) open() error {
	file, err := os.CreateTemp(s.account.store.cfg.Dir, "run-")
	if err != nil {
		return failed("create", err)
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close()
		return failed("unlink", err)
	}
	s.file = file
	return nil
}

func failed(what string, err error) error {
	code, reason := pgerror.IOError, err
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		code, reason = pgerror.DiskFull, syscall.ENOSPC
	}
	if path := (*os.PathError)(nil); errors.As(reason, &path) {
		reason = path.Err // the client has no use for the server's paths
	}
	return pgerror.New(code, "could not %s temporary file: %v", what, reason)
}
