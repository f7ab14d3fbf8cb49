package storage

import (
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// SalvageResult describes the result of Salvage.
type SalvageResult struct {
	// Damage lists the damage that was found. If it is empty, the copy is complete.
	Damage []error
	// Gaps is true if keys may be missing from the copy. If it is false, the copy is the store as it was at
	// some time, and lacks at most the newest writes.
	Gaps bool
}

// Salvage copies the keys that can be read from a damaged store into a new store. It does not modify the data in the
// damaged store, which must not be open. If nothing can be read, the new store is empty.
//
// A write-ahead log is replayed up to its first invalid record, and later logs are ignored. Key ranges in damaged table
// blocks are skipped.
func Salvage(damagedDir, newDir string, opts Options) (result SalvageResult, err error) {
	if opts, err = opts.withDefaults(); err != nil {
		return result, err
	}
	opts.MustExist = false
	into, err := Open(newDir, opts)
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, into.Close()) }()

	opts.MustExist = true
	if err := opts.FS.MkdirAll(damagedDir, 0o755); err != nil {
		return result, err
	}
	view := &salvageFS{FS: opts.FS}
	checked, damage := inspect(view, damagedDir, opts)
	if damage != nil && !errors.Is(damage, ErrCorrupt) {
		return result, damage
	} else if damage != nil {
		result.Damage = append(result.Damage, damage)
	}
	if checked == nil {
		result.Gaps = true
		return result, nil
	}
	view.walBytes = checked.intact
	db, err := pebble.Open(damagedDir, &pebble.Options{
		FS: view, ReadOnly: true, DisableConsistencyCheck: true, Logger: pebbleLogger{into},
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}, BackgroundError: func(error) {}},
	})
	if err != nil {
		return result, fmt.Errorf("storage: open %s: %w", damagedDir, translateError(err))
	}
	defer db.Close()
	return result, copyReadable(db, into, &result)
}

// salvageBatchBytes is the size at which Salvage commits a batch.
const salvageBatchBytes = 4 << 20

// copyReadable copies all keys of db that can be read, and adds the damage that it skips to the result.
func copyReadable(db *pebble.DB, into *Store, result *SalvageResult) error {
	for from := []byte{0}; from != nil; {
		last, err := copyFrom(db, into, from)
		if !errors.Is(err, ErrCorrupt) {
			return err
		}
		result.Damage, result.Gaps = append(result.Damage, err), true
		from = seekPastDamage(db, last)
	}
	return nil
}

// copyFrom copies keys, starting at from, until the end or the first error. It returns the last key that it copied, or from.
func copyFrom(db *pebble.DB, into *Store, from []byte) (last []byte, err error) {
	it, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}
	defer it.Close()
	last = slices.Clone(from)
	for valid := it.SeekGE(from); valid; {
		b := into.db.NewBatch()
		for ; valid && b.Len() < salvageBatchBytes; valid = it.Next() {
			if value, err := it.ValueAndErr(); err == nil { // after an error, Next returns false
				last = append(last[:0], it.Key()...)
				_ = b.Set(last, value, nil) // it fails only for indexed batches
			}
		}
		if err := errors.Join(into.commit(b, Sync), b.Close()); err != nil {
			return nil, err
		}
	}
	return last, translateError(it.Error())
}

// seekPastDamage returns the smallest key after the given one at which a seek succeeds, or nil if there is none. The
// keys in the damaged block are unknown, so it treats keys as numbers and finds the end of the block by exponential
// and then binary search.
func seekPastDamage(db *pebble.DB, after []byte) []byte {
	width := min(len(after), 1024) + 32
	key := make([]byte, width)
	copy(key, after)
	failing := new(big.Int).SetBytes(key)
	greatest := new(big.Int).SetBytes(slices.Repeat([]byte{0xff}, width))
	readable := func(n *big.Int) bool {
		it, err := db.NewIter(nil) // an iterator that has failed also fails its next seek
		if err == nil {
			it.SeekGE(n.FillBytes(key))
			err = it.Close()
		}
		return err == nil
	}
	good := new(big.Int)
	for step := big.NewInt(1); ; step.Lsh(step, 8) {
		if good.Add(failing, step).Cmp(greatest) > 0 {
			good.Set(greatest)
		}
		if readable(good) {
			break
		} else if good.Cmp(greatest) == 0 {
			return nil
		}
		failing.Set(good)
	}
	for middle := new(big.Int); ; {
		if middle.Rsh(middle.Add(failing, good), 1).Cmp(failing) == 0 {
			return good.FillBytes(key)
		} else if readable(middle) {
			good.Set(middle)
		} else {
			failing.Set(middle)
		}
	}
}

// salvageFS shows Pebble a damaged store without the parts that would stop it from opening the store.
type salvageFS struct {
	vfs.FS
	// walBytes limits how much of each write-ahead log is read. It is nil while the store is inspected.
	walBytes map[string]int64
}

// List hides Pebble's OPTIONS files. If the marker file for the manifest or for the format version is missing, it
// adds a name for that file to the listing.
func (s *salvageFS) List(dir string) ([]string, error) {
	names, err := s.FS.List(dir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, optionsPrefix) })
	slices.Sort(names)
	var newestManifest string
	for _, name := range names {
		if strings.HasPrefix(name, manifestPrefix) {
			newestManifest = name
		}
	}
	for marker, value := range map[string]string{manifestMarker: newestManifest, formatMarker: formatMajor.String()} {
		prefix := "marker." + marker + "."
		if value != "" && !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			names = append(names, prefix+"000001."+value)
		}
	}
	return names, nil
}

// Open opens a file, and cuts a write-ahead log off where its valid records end.
func (s *salvageFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := openChecked(s.FS, name, opts...)
	if err != nil || s.walBytes == nil || !isWALFile(name) {
		return f, err
	}
	return &truncatedWALFile{File: f, reader: io.LimitReader(f, s.walBytes[s.PathBase(name)])}, nil
}

// truncatedWALFile is a write-ahead log whose reads stop after its last valid record.
type truncatedWALFile struct {
	vfs.File
	reader io.Reader
}

// Read reads up to the limit.
func (f *truncatedWALFile) Read(p []byte) (int, error) { return f.reader.Read(p) }
