package spill

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Config configures a Store. Dir and Bytes are required.
type Config struct {
	// Dir is a directory for the exclusive use of the store. Open deletes its contents.
	Dir string
	// Bytes limits the total size of all sessions' temporary files.
	Bytes int64
	// CheckSpace, if not nil, is called before a file grows. Its error fails the write. See NewWriteFile for holdsWrites.
	CheckSpace func(holdsWrites bool) error
}

// Store manages the temporary files of a node. It is safe for concurrent use.
type Store struct {
	cfg     Config
	used    quota.Pool
	written atomic.Int64
	cipher  *blockCipher
}

// Open returns a Store. It first deletes any files that an earlier process left in cfg.Dir.
func Open(cfg Config) (*Store, error) {
	if err := os.RemoveAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("could not remove old temporary files: %w", err)
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("could not create directory for temporary files: %w", err)
	}
	cipher, err := newBlockCipher()
	if err != nil {
		return nil, fmt.Errorf("could not create the key for temporary files: %w", err)
	}
	return &Store{cfg: cfg, cipher: cipher}, nil
}

// Used returns the total size of all temporary files in bytes.
func (s *Store) Used() int64 { return s.used.Total() }

// Written returns the number of bytes that have been written to temporary files since Open.
func (s *Store) Written() int64 { return s.written.Load() }

// Account tracks the disk usage of one session. It is safe for concurrent use.
type Account struct {
	store   *Store
	used    atomic.Int64
	owner   atomic.Uint32 // a quota.Owner
	limit   atomic.Int64  // negative for none
	limited atomic.Int64  // the part of used that counts against limit
}

// Account returns a new, empty account. It returns nil if s is nil, which means that spilling is disabled.
func (s *Store) Account() *Account {
	if s == nil {
		return nil
	}
	a := &Account{store: s}
	a.limit.Store(-1)
	return a
}

// SetOwner charges the account's future files to a role. a may be nil.
func (a *Account) SetOwner(owner quota.Owner) {
	if a != nil {
		a.owner.Store(uint32(owner))
	}
}

// SetLimit sets the session's temp_file_limit in bytes. A negative value means no limit. a may be nil.
func (a *Account) SetLimit(bytes int64) {
	if a != nil {
		a.limit.Store(bytes)
	}
}

// take charges one more block to the session and its role, before the block is written.
func (s *TempFile) take() (err error) {
	a, capacity := s.account, s.account.store.cfg.Bytes
	used := a.used.Add(BufferBytes)
	limited := a.limited.Add(s.limitedBytes(1))
	defer func() {
		if err != nil {
			a.used.Add(-BufferBytes)
			a.limited.Add(-s.limitedBytes(1))
		}
	}()
	if limit := a.limit.Load(); !s.holdsWrites && limit >= 0 && limited > limit {
		return pgerror.New(pgerror.ConfigurationLimitExceeded, "temporary file size exceeds temp_file_limit (%dkB)", limit>>10)
	}
	if used > capacity/2 {
		return errTooLarge("The session has %d MB on disk; one session can have at most half of limits.temporary-files.", used-BufferBytes)
	}
	switch allowed, ok := a.store.used.Take(quota.Limit{Capacity: capacity, ReserveDivisor: 4}, s.owner, BufferBytes); {
	case ok:
		return nil
	case s.owner == quota.Exempt:
		return errTooLarge("Sessions have %d MB on disk together, which is the maximum that limits.temporary-files allows.", capacity)
	default:
		return errTooLarge("The role can have %d MB on disk, which is three quarters of the space that other roles do not use.", allowed)
	}
}

// limitedBytes returns how much a number of the file's blocks count against temp_file_limit.
func (s *TempFile) limitedBytes(blocks int64) int64 {
	if s.holdsWrites {
		return 0
	}
	return blocks * BufferBytes
}

func errTooLarge(detail string, bytes int64) error {
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "temporary files would be too large").
		WithDetail(detail, bytes>>20).
		WithHint("Reduce the amount of data that the statement processes, or raise limits.temporary-files in the server's configuration.")
}

// TempFile is the temporary file of one statement. It is not safe for concurrent use.
type TempFile struct {
	// Interrupt, if not nil, is called before each block is read or written, and its error aborts the operation. It
	// is checked per block because one record can span thousands of blocks.
	Interrupt func() error

	account     *Account
	owner       quota.Owner
	holdsWrites bool                // see NewWriteFile
	held        *memory.Reservation // the reservation that buffers are charged to
	file        *os.File            // nil until the first write
	blocks      int64               // size of the file in blocks
	free        []int64             // blocks that belong to no run
	nonces      []uint64            // for each block of the file
}

// NewTempFile returns an empty TempFile, or nil if the Account is nil. The memory of the file's buffers is charged
// to the given reservation, which may be nil.
func (a *Account) NewTempFile(held *memory.Reservation) *TempFile {
	if a == nil {
		return nil
	}
	return &TempFile{account: a, owner: quota.Owner(a.owner.Load()), held: held}
}

// NewWriteFile is like NewTempFile, for uncommitted writes and their pending checks. They do not count against temp_file_limit,
// because PostgreSQL needs no temporary file for them.
func (a *Account) NewWriteFile(held *memory.Reservation) *TempFile {
	file := a.NewTempFile(held)
	if file != nil {
		file.holdsWrites = true
	}
	return file
}

// asyncCloseBlocks is the minimum size, in blocks, of a file that Close closes in the background. The kernel needs
// one or two milliseconds to free that many blocks.
const asyncCloseBlocks = 256

// Close deletes the file with all its runs. It is idempotent, and s may be nil.
func (s *TempFile) Close() {
	if s == nil || s.file == nil {
		return
	}
	if s.blocks < asyncCloseBlocks {
		_ = s.file.Close() // the contents are no longer needed
	} else {
		go s.file.Close()
	}
	s.account.used.Add(-s.blocks * BufferBytes)
	s.account.limited.Add(-s.limitedBytes(s.blocks))
	s.account.store.used.Release(s.owner, s.blocks*BufferBytes)
	s.file, s.blocks, s.free, s.nonces = nil, 0, nil, nil
}

// Err returns the result of Interrupt, or nil if Interrupt is not set.
func (s *TempFile) Err() error {
	if s.Interrupt == nil {
		return nil
	}
	return s.Interrupt()
}

// write writes a block to a free position in the file and returns its block number.
func (s *TempFile) write(block []byte) (int64, error) {
	if err := s.Err(); err != nil {
		return 0, err
	}
	if s.file == nil {
		if err := s.open(); err != nil {
			return 0, err
		}
	}
	if len(s.free) == 0 {
		if check := s.account.store.cfg.CheckSpace; check != nil {
			if err := check(s.holdsWrites); err != nil {
				return 0, err
			}
		}
		if err := s.take(); err != nil {
			return 0, err
		}
		s.free, s.nonces = append(s.free, s.blocks), append(s.nonces, 0)
		s.blocks++
	}
	at := s.free[len(s.free)-1]
	buf := cipherBuffers.Get().(*[BufferBytes]byte)
	defer cipherBuffers.Put(buf)
	s.nonces[at] = s.account.store.cipher.encrypt(buf[:], block)
	if _, err := s.file.WriteAt(buf[:len(block)], at*BufferBytes); err != nil {
		return 0, fileError("write", err)
	}
	s.free = s.free[:len(s.free)-1]
	s.account.store.written.Add(int64(len(block)))
	return at, nil
}

// read fills block from the start of the block with the given number.
func (s *TempFile) read(block []byte, at int64) error {
	if _, err := s.file.ReadAt(block, at*BufferBytes); err != nil {
		return fileError("read", err)
	}
	s.account.store.cipher.decrypt(block, s.nonces[at])
	return nil
}

func (s *TempFile) open() error {
	file, err := os.CreateTemp(s.account.store.cfg.Dir, "run-")
	if err != nil {
		return fileError("create", err)
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close()
		return fileError("unlink", err)
	}
	s.file = file
	return nil
}

func fileError(what string, err error) error {
	code, reason := pgerror.IOError, err
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		code, reason = pgerror.DiskFull, syscall.ENOSPC
	}
	if path := (*os.PathError)(nil); errors.As(reason, &path) {
		reason = path.Err // do not expose server paths to the client
	}
	return pgerror.New(code, "could not %s temporary file: %v", what, reason)
}
