package stored

import (
	"errors"

	"github.com/ssmr/ssmr/internal/object"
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

// AppendTablesUnder appends the tables of the keys that consist of prefix and an object id. It seeks once per table.
func AppendTablesUnder(tables []object.TableID, r storage.Reader, prefix []byte) ([]object.TableID, error) {
	it, err := r.NewIterator(prefix, KeyEnd(prefix))
	if err != nil {
		return nil, err
	}
	end := len(prefix) + 4
	for ok := it.First(); ok; ok = it.SeekGE(KeyEnd(it.Key()[:end])) {
		if len(it.Key()) < end {
			return nil, errors.Join(Corrupt("object key"), it.Close())
		}
		tables = append(tables, object.ID(it.Key()[len(prefix):end]).Table())
	}
	return tables, errors.Join(it.Err(), it.Close())
}
