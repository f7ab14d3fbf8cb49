package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// DamageError reports a damaged or missing file. It matches ErrCorrupt.
type DamageError struct {
	Path   string
	Offset int64  // in bytes; negative if the damage has no known position
	Reason string // a clause, such as "the file is missing"
}

// Error names the file and the offset.
func (e *DamageError) Error() string {
	if e.Offset < 0 {
		return fmt.Sprintf("%s is damaged: %s", e.Path, e.Reason)
	}
	return fmt.Sprintf("%s is damaged at offset %d: %s", e.Path, e.Offset, e.Reason)
}

// Is makes the error match ErrCorrupt, and makes Pebble handle it like corruption that it found itself.
func (e *DamageError) Is(target error) bool {
	return target == ErrCorrupt || target == pebble.ErrCorruption
}

const (
	manifestMarker = "manifest"
	formatMarker   = "format-version"
	manifestPrefix = "MANIFEST-"
	optionsPrefix  = "OPTIONS-"
	walSuffix      = ".log"
	tableSuffix    = ".sst"
)

// walNumber returns the file number of a write-ahead log, given its name without the directory.
func walNumber(name string) (number uint64, ok bool) {
	digits, ok := strings.CutSuffix(name, walSuffix)
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, ok && err == nil
}

// inspection is the result of checking a store's manifest and write-ahead logs before Pebble replays them.
type inspection struct {
	files FS
	dir   string
	opts  Options

	recorded map[string]int64 // the sync points that were read
	live     map[string]int64 // the sync points of the files that are still needed
	// intact maps each write-ahead log that can be replayed to the length of its valid records. Logs that follow a
	// damaged or missing log are not included.
	intact map[string]int64
}

// inspect checks a store that is not open. If the error is a *DamageError about a write-ahead log, the
// inspection is returned too.
func inspect(files FS, dir string, opts Options) (*inspection, error) {
	recorded, recordedOK, err := readSyncPoints(files, dir)
	if err != nil {
		return nil, err
	}
	in := &inspection{files: files, dir: dir, opts: opts, recorded: recorded, live: map[string]int64{}, intact: map[string]int64{}}
	names, err := files.List(dir)
	if err != nil {
		return nil, err
	}
	manifest, err := atomicfs.ReadMarker(files, dir, manifestMarker)
	if err != nil {
		return nil, err
	}
	version, err := atomicfs.ReadMarker(files, dir, formatMarker)
	switch {
	case err != nil:
		return nil, err
	case manifest == "" && (opts.MustExist || slices.ContainsFunc(names, isWALFile)):
		return nil, &DamageError{dir, -1, "the store, or the marker file that names its manifest, is missing"}
	case manifest == "":
		return in, nil
	case version == "" && opts.MustExist:
		return nil, &DamageError{dir, -1, "the marker file that names the store's format is missing"}
	case !recordedOK:
		opts.Logger.Warn("sync points are missing or invalid; the store is checked without them", "file", files.PathJoin(dir, syncPointsFile))
	}
	var oldestLive uint64
	if _, err := in.checkFile(manifest, 0, true, func(start []byte) {
		if number, found := parseOldestLiveWAL(start); found {
			oldestLive = number
		}
	}); err != nil {
		return nil, err
	}
	return in, in.checkWALs(slices.AppendSeq(names, maps.Keys(recorded)), oldestLive)
}

// checkWALs checks the write-ahead logs that Pebble will replay, oldest first. These are the logs in names whose
// number is at least oldestLive.
func (in *inspection) checkWALs(names []string, oldestLive uint64) error {
	live := make(map[uint64]string)
	for _, name := range names {
		if number, ok := walNumber(name); ok && number >= oldestLive {
			live[number] = name
		}
	}
	for _, number := range slices.Sorted(maps.Keys(live)) {
		// A power failure may preserve any subset of the unsynced pages, which leaves gaps above the sync point. A log store
		// that has lost its sync points cannot tell such a gap from the loss of an acknowledged entry. A state store need not,
		// because the Raft log still has the content of the discarded records.
		gapIsDamage := in.opts.ForLog && (in.recorded == nil || planted.Is(planted.UnsyncedGap))
		end, err := in.checkFile(live[number], uint32(number), gapIsDamage, nil)
		in.intact[live[number]] = end
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFile checks one record file and returns the length of its valid records. If gapIsDamage is true, an invalid
// record that is followed by a valid one is damage even if nothing shows that it was synced.
func (in *inspection) checkFile(name string, fileNumber uint32, gapIsDamage bool, visit func([]byte)) (int64, error) {
	path := in.files.PathJoin(in.dir, name)
	f, err := in.files.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, &DamageError{path, -1, "the file is missing"}
	} else if err != nil {
		return 0, err
	}
	defer f.Close()
	scan, err := scanRecords(f, fileNumber, visit)
	if err != nil {
		return 0, err
	}
	syncPoint, synced := in.recorded[name]
	switch {
	case scan.validAfter && gapIsDamage, scan.synced > scan.end:
		return scan.end, &DamageError{path, scan.end, "an invalid record is followed by valid records"}
	case scan.end < syncPoint:
		return scan.end, &DamageError{path, scan.end, fmt.Sprintf("the valid records end here, but at least %d bytes were synced", syncPoint)}
	case scan.partial, scan.validAfter, synced && fileNumber != 0 && scan.end == syncPoint && !scan.closed && syncPoint > 0:
		in.opts.Logger.Warn("discarding an incomplete write at the end of a file, as a crash or power failure leaves it", "file", path, "offset", scan.end)
	}
	if synced {
		in.live[name] = syncPoint
	}
	return scan.end, nil
}

// tableProblem matches the errors with which Pebble refuses to open a store whose table file is missing or has the wrong
// size. Pebble does not mark them as corruption.
var tableProblem = regexp.MustCompile(`L\d+: (\d+): (?:object size mismatch \(.*\): (\d+) \(disk\)|file \d+ .* unknown to the objstorage provider)`)

// tableDamage converts an error that matches tableProblem to a *DamageError, and returns any other error unchanged.
func (s *Store) tableDamage(err error) error {
	match := tableProblem.FindStringSubmatch(err.Error())
	if match == nil {
		return err
	}
	path := s.opts.FS.PathJoin(s.dir, match[1]+tableSuffix)
	if size, err := strconv.ParseInt(match[2], 10, 64); err == nil {
		return &DamageError{path, size, "the file ends here, which is not the size that the manifest records"}
	}
	return &DamageError{path, -1, "the file is missing"}
}

// tableFileReader verifies the checksum of each block that is read from a table file.
//
// Pebble verifies it too, but after a mismatch it searches for a flipped bit by computing the checksum up to 327,680
// more times. For a block that holds a large value, this takes many minutes and cannot be cancelled.
type tableFileReader struct {
	vfs.File
	path string
}

// minCheckedRead is the size of the smallest read whose checksum tableFileReader verifies. It is chosen to exclude
// reads of a table file's footer, which is the only part of the file that is not read as a block.
const minCheckedRead = 512

// ReadAt reads a block, which ends with its checksum.
func (f *tableFileReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if n == len(p) && n >= minCheckedRead && pebbleChecksum(p[:n-4]) != binary.LittleEndian.Uint32(p[n-4:]) {
		return n, &DamageError{f.path, offset, fmt.Sprintf("the block of %d bytes has a wrong checksum", n)}
	}
	return n, err
}

// openChecked opens a file for reading, and wraps it in a tableFileReader if it is a table file.
func openChecked(files FS, name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := files.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, tableSuffix) {
		return f, err
	}
	return &tableFileReader{File: f, path: name}, nil
}
