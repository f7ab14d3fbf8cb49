package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"filippo.io/age"

	"github.com/ssmr/ssmr/internal/lib/textfile"
)

// Files are encrypted in the format of age (https://age-encryption.org/v1), so the program age can decrypt them too.
const (
	ageMagic = "age-encryption.org/"
	// ageHeaderSize is the size of the header for one X25519 recipient, with the nonce that follows it.
	ageHeaderSize = 184
	ageChunkSize  = 64 << 10
	ageTagSize    = 16

	maxKeyFileSize = 64 << 10
)

// CreateKeyFile writes a new key to a file that only its owner can read. The file must not exist.
func CreateKeyFile(path string) error {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, key)
	return errors.Join(err, f.Sync(), f.Close())
}

// encryptedStore encrypts the files of another store. It rejects files that are not encrypted, because anybody who can write to the
// destination could have put them there.
type encryptedStore struct {
	store
	keys      []age.Identity
	recipient age.Recipient
}

// withEncryption returns a store that encrypts with the first key in a file, and decrypts with any of them.
func withEncryption(s store, keyFile string) (store, error) {
	if info, err := os.Stat(keyFile); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("key file %q is not a regular file", keyFile)
	}
	f, err := os.Open(keyFile)
	if err != nil {
		return nil, fmt.Errorf("could not read the key file: %w", err)
	}
	defer f.Close()
	// The parser's error is omitted, because it may quote the file.
	if keys, err := age.ParseIdentities(textfile.NewReader(io.LimitReader(f, maxKeyFileSize))); err == nil {
		if first, ok := keys[0].(*age.X25519Identity); ok {
			return encryptedStore{s, keys, first.Recipient()}, nil
		}
	}
	return nil, fmt.Errorf(`key file %q is invalid: each line must be a key that starts with "AGE-SECRET-KEY-1", or a comment`, keyFile)
}

// Files reports the sizes after decryption.
func (s encryptedStore) Files(ctx context.Context, dir string) ([]fs.FileInfo, error) {
	files, err := s.store.Files(ctx, dir)
	for i := range files {
		files[i] = decryptedInfo{files[i]}
	}
	return files, err
}

type decryptedInfo struct{ fs.FileInfo }

func (i decryptedInfo) Size() int64 {
	payload := i.FileInfo.Size() - ageHeaderSize
	chunks := (payload + ageChunkSize + ageTagSize - 1) / (ageChunkSize + ageTagSize)
	return max(payload-chunks*ageTagSize, 0)
}

func (s encryptedStore) Create(ctx context.Context, dir, name string) (io.WriteCloser, error) {
	ctx, discard := context.WithCancel(ctx)
	file, err := s.store.Create(ctx, dir, name)
	if err != nil {
		discard()
		return nil, err
	}
	plain, err := age.Encrypt(file, s.recipient)
	if err != nil {
		discard()
		_ = file.Close()
		return nil, err
	}
	return &encryptingWriter{plain, file, discard}, nil
}

type encryptingWriter struct {
	io.WriteCloser
	file    io.Closer
	discard context.CancelFunc
}

func (w *encryptingWriter) Close() error {
	defer w.discard()
	err := w.WriteCloser.Close()
	if err != nil {
		w.discard()
	}
	return cmp.Or(err, w.file.Close())
}

func (s encryptedStore) Open(ctx context.Context, dir, name string) (io.ReadCloser, error) {
	file, err := s.store.Open(ctx, dir, name)
	if err != nil {
		return nil, err
	}
	r := &decryptingReader{file: watchedFile{ReadCloser: file}}
	in := bufio.NewReader(&r.file)
	magic, _ := in.Peek(len(ageMagic))
	if string(magic) != ageMagic {
		err = fmt.Errorf("%w: the URL has a key, but the file is not encrypted, or its header is damaged", ErrKey)
	} else if r.plain, err = age.Decrypt(in, s.keys...); errors.As(err, new(*age.NoIdentityMatchError)) {
		err = fmt.Errorf("%w: the file was encrypted with another key, or its header is damaged", ErrKey)
	} else if err != nil {
		err = errNotAuthentic
	}
	if err != nil {
		_ = file.Close()
		return nil, cmp.Or(r.file.err, err)
	}
	return r, nil
}

var errNotAuthentic = fmt.Errorf("its encrypted contents are %w", ErrDamaged)

// watchedFile remembers a failure of the storage, which must not be taken for damage.
type watchedFile struct {
	io.ReadCloser
	err error
}

func (f *watchedFile) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		f.err = err
	}
	return n, err
}

// decryptingReader returns only bytes that it has authenticated.
type decryptingReader struct {
	file  watchedFile
	plain io.Reader
}

func (r *decryptingReader) Read(p []byte) (int, error) {
	n, err := r.plain.Read(p)
	if err != nil && err != io.EOF {
		err = cmp.Or(r.file.err, errNotAuthentic)
	}
	return n, err
}

func (r *decryptingReader) Close() error { return r.file.Close() }
