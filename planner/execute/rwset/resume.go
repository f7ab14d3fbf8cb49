package rwset

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// repeatedRead remembers how far the latest execution of a read with a limit got in each partition. If the transaction
// deletes or updates the first rows of a query repeatedly, each execution continues from there.
type repeatedRead struct {
	query string // see queryKey
	in    map[object.PartitionID]readProgress
	bytes int64
}

// readProgress is a partition's latest response to a repeatedRead.
type readProgress struct {
	resume command.ResumePoint
	// writeSeq is ReadWriteSet.writeSeq at that time. The resume point relies on the writes up to it.
	writeSeq uint64
	// matches are the stored objects that matched. The transaction is likely to write them next.
	matches []object.ID
	bytes   int64
}

const (
	// maxRepeatedReads limits the reads that are remembered for a table. The least recently used one is dropped.
	maxRepeatedReads = 8
	// maxRepeatedReadBytes limits the size of a remembered query, and that of the matches of one partition.
	maxRepeatedReadBytes = 64 << 10
)

// queryKey encodes everything that a resume point depends on. It returns "" if the read cannot have one or is too large.
func queryKey(read *command.Read) string {
	same := command.Read{Spans: read.Spans, Reverse: read.Reverse, Lookup: read.Lookup, PushdownExpr: read.PushdownExpr, Context: read.Context}
	size := int64(len(read.PushdownExpr))
	for _, p := range read.Context.Params {
		size += p.MemoryBytes()
	}
	if len(read.Spans) > 1 || read.Lookup != nil && len(read.Lookup.Spans) != 1 || size > maxRepeatedReadBytes {
		return ""
	}
	same.Context.Seed = 0 // the filter is not volatile
	return string(command.AppendRead(nil, nil, &same))
}

// repeatedReadOf returns the record of a read, which is new if the read is. It returns nil if the read has no queryKey.
func (f *ReadWriteSet) repeatedReadOf(w *writtenTable, read *command.Read) *repeatedRead {
	query := queryKey(read)
	if query == "" {
		return nil
	}
	r := &repeatedRead{query: query, bytes: objectBytes + int64(len(query))}
	at := slices.IndexFunc(w.repeated, func(o *repeatedRead) bool { return o.query == query })
	if at >= 0 {
		r = w.repeated[at]
	} else if f.indexBytes += r.bytes; len(w.repeated) == maxRepeatedReads {
		at, f.indexBytes = 0, f.indexBytes-w.repeated[0].bytes
	}
	if at >= 0 {
		w.repeated = slices.Delete(w.repeated, at, at+1)
	}
	w.repeated = append(w.repeated, r)
	return r
}

// recordProgress records a partition's response to r.
func (f *ReadWriteSet) recordProgress(r *repeatedRead, p object.PartitionID, response *command.MatchList) {
	now := readProgress{resume: response.Resume, writeSeq: f.writeSeq, bytes: objectBytes + int64(len(response.Resume.Key))}
	for _, id := range response.Objects {
		if now.bytes < maxRepeatedReadBytes {
			now.matches, now.bytes = append(now.matches, id), now.bytes+int64(len(id))+16
		}
	}
	grown := now.bytes - r.in[p].bytes
	r.bytes, f.indexBytes = r.bytes+grown, f.indexBytes+grown
	set(&r.in, p, now)
}

// resumePoint returns the resume point of a partition, unless reads do not currently see all writes that it relies on.
func (f *ReadWriteSet) resumePoint(progress *readProgress) command.ResumePoint {
	if s := &f.stmtSnapshot; s.visible && s.images != nil && s.images.since < progress.writeSeq {
		return command.ResumePoint{}
	}
	return progress.resume
}

// forgetResumePoints drops the resume points that may rely on the latest write of o, which is being rolled back.
func (f *ReadWriteSet) forgetResumePoints(o *TrackedObject) {
	for _, r := range f.written[o.ID.Table()].repeated {
		for p, progress := range r.in {
			if progress.writeSeq >= o.writeSeq {
				progress.resume = command.ResumePoint{}
				r.in[p] = progress
			}
		}
	}
}
