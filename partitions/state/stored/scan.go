package stored

import (
	"github.com/ssmr/ssmr/internal/storage"
)

// Scan calls the callback for every key under prefix, with the prefix removed. The key and value are valid only
// during the callback.
func Scan(r storage.Reader, prefix byte, each func(key, value []byte) error) error {
	return ScanRange(r, []byte{prefix}, []byte{prefix + 1}, func(key, value []byte) error { return each(key[1:], value) })
}

// ScanRange calls the callback for every key in a range.
func ScanRange(r storage.Reader, lower, upper []byte, each func(key, value []byte) error) (err error) {
	it, err := r.NewIterator(lower, upper)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = closeErr
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		if err := each(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}
