package storage

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Ingestion fills a range of one space with ascending keys (Batch.Ingest). They go straight into table files: past Pebble's
// log and memtables, and with nothing to compact afterwards. The zero value is ready. It belongs to the goroutine that
// writes to the space.
//
// Readers see no difference. A crash does: beside a prefix of what was committed it may leave ingested keys of later
// commits, but only with the first commit that has used the Ingestion, and all before. From that commit on the user writes no
// key in another way that it ingests later.
type Ingestion struct {
	last  []byte // the greatest key so far
	begun bool   // the first commit is in Pebble
}

// Ingest is SetParts of the next key of an ingestion. A key that is out of order is written in the usual way.
func (b *Batch) Ingest(in *Ingestion, key, value, tail []byte) {
	if b.closed() {
		return
	}
	b.buf = b.content.key(b.buf[:0], kindUser, b.part, key)
	ascends := bytes.Compare(b.buf, in.last) > 0
	if ascends {
		in.last = append(in.last[:0], b.buf...)
	}
	if !in.begun && !slices.Contains(b.begins, in) {
		b.begins = append(b.begins, in)
	}
	if !ascends || !in.begun || !b.gathered() || len(tail) >= LargeValue || b.content.yields(len(key)+len(value)+len(tail)) {
		b.SetParts(key, value, tail)
		return
	}
	at := slices.IndexFunc(b.runs, func(r *run) bool { return r.of == in })
	if at < 0 {
		at, b.runs = len(b.runs), append(b.runs, newRun(in))
	}
	b.runs[at].add(b.buf, value, tail)
}

// dissolveRuns makes ingested keys changes like the others, for what needs all writes in one place. Other writes of them are later.
func (b *writes) dissolveRuns() {
	for _, r := range b.runs {
		for key, value := range r.all() {
			if hash := hashOf(key); b.changes.find(hash, key) == nil {
				b.changes.set(hash, key, value, nil, false)
			}
		}
		r.free()
	}
	b.runs = nil
}

// run is ascending keys with their values: what one batch has for an Ingestion.
type run struct {
	of    *Ingestion
	bytes []byte // for each key its length (4), that of its value (4), and both
	last  int    // where the last one begins
}

var runs = sync.Pool{New: func() any { return new(run) }}

func newRun(of *Ingestion) *run {
	r := runs.Get().(*run)
	r.of = of
	return r
}

func (r *run) free() {
	if cap(r.bytes) <= keptBytes {
		*r = run{bytes: r.bytes[:0]}
		runs.Put(r)
	}
}

func (r *run) add(key, value, tail []byte) {
	r.last = len(r.bytes)
	b := binary.LittleEndian.AppendUint32(r.bytes, uint32(len(key)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(value)+len(tail)))
	r.bytes = append(append(append(b, key...), value...), tail...)
}

// at returns the key that begins at an offset, its value, and where the next one begins.
func (r *run) at(offset int) (key, value []byte, next int) {
	keyEnd := offset + 8 + int(binary.LittleEndian.Uint32(r.bytes[offset:]))
	next = keyEnd + int(binary.LittleEndian.Uint32(r.bytes[offset+4:]))
	return r.bytes[offset+8 : keyEnd], r.bytes[keyEnd:next], next
}

func (r *run) all() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for offset := 0; offset < len(r.bytes); {
			key, value, next := r.at(offset)
			if offset = next; !yield(key, value) {
				return
			}
		}
	}
}

// bounds are the first key and the last.
func (r *run) bounds() (first, last []byte) {
	first, _, _ = r.at(0)
	last, _, _ = r.at(r.last)
	return first, last
}

func (r *run) mayHave(key []byte) bool {
	first, last := r.bounds()
	return bytes.Compare(first, key) <= 0 && bytes.Compare(key, last) <= 0
}

// ingested is what was committed of one Ingestion, and is not in Pebble yet.
type ingested struct {
	of       *Ingestion
	keyRange            // guarded by content.mu
	runs     []*run     // that are not in file yet; guarded by content.mu
	file     *tableFile // nil: none is begun; guarded by content.moving
}

// maxIngestedFiles bounds the files that are written for one group at a time.
const maxIngestedFiles = 32

// ingestedFileBytes are the sizes from which keys and values are worth a file, and at which that is full.
func (o *Options) ingestedFileBytes() (least, most int) {
	return o.recentBytes() / maxIngestedFiles, o.MemTableBytes / 2
}

// addRuns takes over the runs of a batch. mu is held.
func (c *content) addRuns(runs []*run) {
	for _, r := range runs {
		first, last := r.bounds()
		at := slices.IndexFunc(c.recent.ingested, func(t *ingested) bool { return t.of == r.of })
		if at < 0 {
			at, c.recent.ingested = len(c.recent.ingested), append(c.recent.ingested, &ingested{of: r.of, keyRange: keyRange{from: bytes.Clone(first)}})
		}
		t := c.recent.ingested[at]
		t.to, t.runs = append(append(t.to[:0], last...), 0), append(t.runs, r)
		c.recent.runBytes += len(r.bytes)
	}
}

// writeRuns writes recent runs to their files. It reports whether that has made room: else all is to go to Pebble.
func (c *content) writeRuns(s *Store) (room bool, err error) {
	least, most := s.opts.ingestedFileBytes()
	c.mu.Lock()
	list := slices.Clone(c.recent.ingested)
	if c.dropped || len(list) > maxIngestedFiles || c.recent.changes.size() >= s.opts.recentBytes() {
		c.mu.Unlock()
		return false, nil
	}
	taken := make([][]*run, len(list))
	for i, t := range list {
		if size := bytesOf(t.runs); size >= least || t.file != nil {
			taken[i], t.runs = t.runs, nil
			c.recent.runBytes -= size
		}
	}
	room = c.recent.size() < s.opts.recentBytes()/2
	c.mu.Unlock()
	for i, t := range list {
		if err := t.write(s, taken[i]); err != nil {
			return false, err
		}
		room = room && (t.file == nil || t.file.bytes < most)
	}
	return room, nil
}

func bytesOf(runs []*run) (n int) {
	for _, r := range runs {
		n += len(r.bytes)
	}
	return n
}

// write adds runs to the file, and frees them.
func (t *ingested) write(s *Store, runs []*run) (err error) {
	if t.file == nil && len(runs) > 0 {
		if t.file, err = s.newTableFile(); err != nil {
			return err
		}
	}
	return drain(runs, t.file.add)
}

// drain gives all keys of runs to set, and frees the runs.
func drain(runs []*run, set func(key, value []byte) error) error {
	for _, r := range runs {
		for key, value := range r.all() {
			if err := set(key, value); err != nil {
				return err
			}
		}
		r.free()
	}
	return nil
}

// finishIngested has Pebble ingest the files that are begun. Keys that have no file it adds to a batch.
func (s *Store) finishIngested(list []*ingested, b *pebble.Batch) (err error) {
	var files []*tableFile
	for _, t := range list {
		if t.file == nil {
			err = drain(t.runs, func(key, value []byte) error { return b.Set(key, value, nil) })
		} else {
			err, files = t.write(s, t.runs), append(files, t.file)
		}
		if err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	if err := s.syncLog(); err != nil { // the files are durable at once, so the first commit of each Ingestion has to be
		return err
	}
	return s.ingest(files...)
}

// To finish files takes syncs of the disk. Where a reader had to wait for them, so many bytes go the usual way; again and again
// while readers keep coming.
func (o *Options) yieldedBytes() int64 { return int64(o.MemTableBytes) }

// yields reports whether some bytes of an Ingestion are to go the usual way, and counts them.
func (c *content) yields(bytes int) bool {
	return c.yielding.Load() > 0 && c.yielding.Add(-int64(bytes)) > 0
}
