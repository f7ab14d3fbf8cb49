package storage

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Ingestion fills a key range of one space with ascending keys (see Batch.Ingest). The keys are written directly to
// table files. They bypass Pebble's write-ahead log and memtables, and need no compaction afterwards. The zero value
// is ready to use. Only the goroutine that writes to the space may use it.
//
// Readers see ingested keys like any others, but crash recovery is weaker. Normally a crash preserves all commits up
// to some point and nothing after it. With an Ingestion, keys that were ingested after that point may survive too.
// The first commit that used the Ingestion is guaranteed to survive if any ingested key does.
//
// From that first commit on, the caller must not make an ordinary write to a key that it will ingest later.
type Ingestion struct {
	last  []byte // the greatest key so far
	begun bool   // the first commit has reached Pebble
}

// Ingest is like SetParts, for the next key of an ingestion. A key that is out of order is written normally.
func (b *Batch) Ingest(in *Ingestion, key, value, tail []byte) {
	if b.closed() {
		return
	}
	b.buf = b.prefix.key(b.buf[:0], kindUser, b.part, key)
	ascends := bytes.Compare(b.buf, in.last) > 0
	if ascends {
		in.last = append(in.last[:0], b.buf...)
	}
	if !in.begun && !slices.Contains(b.newIngestions, in) {
		b.newIngestions = append(b.newIngestions, in)
	}
	if !ascends || !in.begun || !b.isBuffered() || len(tail) >= LargeValue || b.content.shouldPauseIngest(len(key)+len(value)+len(tail)) {
		b.SetParts(key, value, tail)
		return
	}
	at := slices.IndexFunc(b.runs, func(r *sortedRun) bool { return r.ingestion == in })
	if at < 0 {
		at, b.runs = len(b.runs), append(b.runs, newSortedRun(in))
	}
	b.runs[at].add(b.buf, value, tail)
}

// mergeRunsIntoChanges converts ingested keys to ordinary changes, for operations that need all writes in one
// place. An ordinary write of the same key is newer, and takes precedence.
func (b *batchState) mergeRunsIntoChanges() {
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

// sortedRun holds the ascending keys and values that one batch has added to an Ingestion.
type sortedRun struct {
	ingestion *Ingestion
	bytes     []byte // repeated: key length (4), value length (4), key, value
	last      int    // offset of the last record
}

var sortedRunPool = sync.Pool{New: func() any { return new(sortedRun) }}

func newSortedRun(of *Ingestion) *sortedRun {
	r := sortedRunPool.Get().(*sortedRun)
	r.ingestion = of
	return r
}

func (r *sortedRun) free() {
	if cap(r.bytes) <= maxReusedBytes {
		*r = sortedRun{bytes: r.bytes[:0]}
		sortedRunPool.Put(r)
	}
}

func (r *sortedRun) add(key, value, tail []byte) {
	r.last = len(r.bytes)
	b := binary.LittleEndian.AppendUint32(r.bytes, uint32(len(key)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(value)+len(tail)))
	r.bytes = append(append(append(b, key...), value...), tail...)
}

// at decodes the record at offset, and also returns the offset of the next record.
func (r *sortedRun) at(offset int) (key, value []byte, next int) {
	keyEnd := offset + 8 + int(binary.LittleEndian.Uint32(r.bytes[offset:]))
	next = keyEnd + int(binary.LittleEndian.Uint32(r.bytes[offset+4:]))
	return r.bytes[offset+8 : keyEnd], r.bytes[keyEnd:next], next
}

func (r *sortedRun) all() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for offset := 0; offset < len(r.bytes); {
			key, value, next := r.at(offset)
			if offset = next; !yield(key, value) {
				return
			}
		}
	}
}

// bounds returns the first and last keys.
func (r *sortedRun) bounds() (first, last []byte) {
	first, _, _ = r.at(0)
	last, _, _ = r.at(r.last)
	return first, last
}

func (r *sortedRun) mayHave(key []byte) bool {
	first, last := r.bounds()
	return bytes.Compare(first, key) <= 0 && bytes.Compare(key, last) <= 0
}

// pendingIngestion holds the committed keys of one Ingestion that have not yet reached Pebble.
type pendingIngestion struct {
	ingestion *Ingestion
	keyRange               // guarded by bufferedContent.mu
	runs      []*sortedRun // not yet written to file; guarded by bufferedContent.mu
	file      *tableFile   // nil until needed; guarded by bufferedContent.drainMu
}

// maxIngestedFiles limits the number of ingestion files that one Raft group writes at a time.
const maxIngestedFiles = 32

// ingestedFileBytes returns the minimum amount of data that justifies a table file, and the size at which the file
// is full.
func (o *Options) ingestedFileBytes() (minBytes, maxBytes int) {
	return o.writeBufferBytes() / maxIngestedFiles, o.MemTableBytes / 2
}

// addRuns adds a batch's sorted runs to the write buffer, which then owns them. The caller holds mu.
func (c *bufferedContent) addRuns(runs []*sortedRun) {
	for _, r := range runs {
		first, last := r.bounds()
		at := slices.IndexFunc(c.recent.ingested, func(t *pendingIngestion) bool { return t.ingestion == r.ingestion })
		if at < 0 {
			at, c.recent.ingested = len(c.recent.ingested), append(c.recent.ingested, &pendingIngestion{ingestion: r.ingestion, keyRange: keyRange{from: bytes.Clone(first)}})
		}
		t := c.recent.ingested[at]
		t.to, t.runs = append(append(t.to[:0], last...), 0), append(t.runs, r)
		c.recent.runBytes += len(r.bytes)
	}
}

// writeRuns appends the buffered runs to their table files, and reports whether that freed enough memory. If it did
// not, the caller must drain the whole buffer.
func (c *bufferedContent) writeRuns(s *Store) (hasCapacity bool, err error) {
	minBytes, maxBytes := s.opts.ingestedFileBytes()
	c.mu.Lock()
	list := slices.Clone(c.recent.ingested)
	if c.dropped || len(list) > maxIngestedFiles || c.recent.changes.size() >= s.opts.writeBufferBytes() {
		c.mu.Unlock()
		return false, nil
	}
	taken := make([][]*sortedRun, len(list))
	for i, t := range list {
		if size := bytesOf(t.runs); size >= minBytes || t.file != nil {
			taken[i], t.runs = t.runs, nil
			c.recent.runBytes -= size
		}
	}
	hasCapacity = c.recent.size() < s.opts.writeBufferBytes()/2
	c.mu.Unlock()
	for i, t := range list {
		if err := t.write(s, taken[i]); err != nil {
			return false, err
		}
		hasCapacity = hasCapacity && (t.file == nil || t.file.bytes < maxBytes)
	}
	return hasCapacity, nil
}

func bytesOf(runs []*sortedRun) (n int) {
	for _, r := range runs {
		n += len(r.bytes)
	}
	return n
}

// write adds runs to the file, and frees them.
func (t *pendingIngestion) write(s *Store, runs []*sortedRun) (err error) {
	if t.file == nil && len(runs) > 0 {
		if t.file, err = s.newTableFile(); err != nil {
			return err
		}
	}
	return consumeRuns(runs, t.file.add)
}

// consumeRuns calls set for each key in runs, and frees the runs.
func consumeRuns(runs []*sortedRun, set func(key, value []byte) error) error {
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

// finishIngested completes the open table files and ingests them into Pebble. The keys of ingestions that have no
// file are added to b.
func (s *Store) finishIngested(list []*pendingIngestion, b *pebble.Batch) (err error) {
	var files []*tableFile
	for _, t := range list {
		if t.file == nil {
			err = consumeRuns(t.runs, func(key, value []byte) error { return b.Set(key, value, nil) })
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
	if err := s.syncLog(); err != nil { // ingested files are durable at once, so each Ingestion's first commit must be
		return err
	}
	return s.ingest(files...)
}

// ingestPauseLength returns the length of an ingestion pause in bytes. During a pause, ingested keys are written
// like ordinary keys. A pause starts when a reader has to wait for an ingestion's table files to be finished, which
// is slow because it requires disk syncs. Each further reader restarts the pause, and a new Ingestion ends it.
func (o *Options) ingestPauseLength() int64 { return int64(o.MemTableBytes) }

// shouldPauseIngest reports whether ingestion is paused, so that the next keys must be written like ordinary keys
// (see ingestPauseLength). It deducts their size, given in bytes, from the remaining length of the pause.
func (c *bufferedContent) shouldPauseIngest(bytes int) bool {
	return c.ingestPauseBytes.Load() > 0 && c.ingestPauseBytes.Add(-int64(bytes)) > 0
}
