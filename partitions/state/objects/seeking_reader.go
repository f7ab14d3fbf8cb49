package objects

import (
	"bytes"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/storage"
)

// SeekingReader looks up the objects of a span with one iterator. For many ascending ids that is several times faster than
// independent lookups.
type SeekingReader struct {
	storage.Reader
	it           *storage.Iterator
	lower, upper []byte
	missed       bool // a key was absent; such a seek can pass any number of tombstones, so it is not risked again
}

// NewSeekingReader wraps r, which must be a snapshot. The caller must close the result.
func NewSeekingReader(r storage.Reader, span command.Span) (_ *SeekingReader, err error) {
	s := &SeekingReader{Reader: r, lower: AppendKey(nil, span.Start), upper: AppendKey(nil, span.End)}
	s.it, err = r.NewIterator(s.lower, s.upper)
	return s, err
}

// Get implements storage.Reader.
func (s *SeekingReader) Get(dst, key []byte) (value []byte, found bool, err error) {
	if s.missed || bytes.Compare(key, s.lower) < 0 || bytes.Compare(key, s.upper) >= 0 {
		return s.Reader.Get(dst, key)
	}
	if s.missed = !s.it.SeekGE(key) || !bytes.Equal(s.it.Key(), key); !s.missed {
		dst = append(dst, s.it.Value()...)
	}
	return dst, !s.missed, s.it.Err()
}

// Close releases the iterator. Get has already reported its errors.
func (s *SeekingReader) Close() { _ = s.it.Close() }
