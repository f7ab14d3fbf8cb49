package commit

import (
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// A part that does not fit in one log entry is staged in chunks of this size. Chunks cost more per row, and share a log entry
// with the chunks of other partitions.
const (
	chunkBytes   = 512 << 10
	chunkTargets = 1024
)

// participantState is the coordinator's record of one participant: its part of the transaction, the progress of
// sending it, and its vote.
type participantState struct {
	partition      object.PartitionID
	part           *command.TransactionPart
	grant          command.LockGrant
	index          int            // index in Transaction.Parts
	chunks         []prepareChunk // chunks that remain to be sent
	sent           int            // number of chunks that got a yes vote
	mergedVote     *command.Vote
	returningBytes int // total size of the RETURNING rows so far
	vote           *command.Vote
	err            error
	stagingFailure *chunksResult // set by stageParts
	askedToVote    time.Time     // when the last chunk was sent; zero before
	loadedSpan     command.Span  // the span of the latest batch of a bulk load
	reserved       bool          // the participant has reserved a range of the bulk load
}

// prepareChunk is the piece of a participant's part that one Prepare carries. For each Write in the chunk, writes
// holds the index of the original Write, and offset holds the index of the chunk's first target in that Write. Both
// are nil if the part was not split.
type prepareChunk struct {
	part   command.TransactionPart
	writes []int
	offset []int
}

// splitIntoChunks splits a part into chunks for staging. Chunks are small because those of several partitions share
// a log entry. A Write over spans gets its own chunk unless it is the only Write, because it may need continuation
// commands before the next Write runs.
func splitIntoChunks(part *command.TransactionPart) []prepareChunk {
	if rpc.WithinLimits([]command.ParticipantPart{{Part: *part}}, chunkBytes, maxChunkTargets()) {
		return []prepareChunk{{part: *part}}
	}
	s := chunkSplitter{}
	s.current.part.Tables = part.Tables
	for i := range part.Ranges {
		s.reserve(len(part.Ranges[i].PushdownExpr) + rpc.SpanBytes(part.Ranges[i].Spans))
		s.current.part.Ranges = append(s.current.part.Ranges, part.Ranges[i])
	}
	for i := range part.Effects {
		e := &part.Effects[i]
		s.reserve(len(e.ID) + len(e.Row) + 32)
		s.current.part.Effects = append(s.current.part.Effects, *e)
		s.targets++
		if e.Kind != command.EffectNone && e.Revision != 0 { // overwriting an existing object costs more
			s.targets += chunkTargets/rpc.MaxStagedChanges - 1
		}
	}
	for i, w := range part.Writes {
		s.write(i, w)
	}
	s.end()
	return s.chunks
}

// maxObjectLocks is the number of objects above which a part locks whole tables while it commits, to bound the memory of
// the replicas.
const maxObjectLocks = 1 << 17

func needsTableLocks(part *command.TransactionPart) bool {
	objects := len(part.Effects)
	for _, w := range part.Writes {
		objects += len(w.Targets)
	}
	return objects > inject.Shrink(inject.CommitChunks, maxObjectLocks, 64)
}

func maxChunkTargets() int { return inject.Shrink(inject.CommitChunks, chunkTargets, 12) }

type chunkSplitter struct {
	chunks         []prepareChunk
	current        prepareChunk
	bytes, targets int
}

// reserve accounts for more bytes. It first starts a new chunk if they do not fit in the current one.
func (s *chunkSplitter) reserve(bytes int) {
	if s.bytes > 0 && s.bytes+bytes > chunkBytes || s.targets >= maxChunkTargets() || len(s.current.part.Writes) >= rpc.MaxCommandWrites {
		s.end()
	}
	s.bytes += bytes
}

func (s *chunkSplitter) end() {
	tables := s.current.part.Tables
	s.chunks = append(s.chunks, s.current)
	s.current = prepareChunk{}
	s.current.part.Tables = tables // later effects need the table versions as well
	s.bytes, s.targets = 0, 0
}

// write adds a Write, splitting its targets over several chunks if necessary.
func (s *chunkSplitter) write(index int, w *command.Write) {
	if len(w.Targets) == 0 {
		if s.bytes > 0 || len(s.current.part.Writes) > 0 {
			s.end()
		}
		s.add(index, 0, w)
		s.end()
		return
	}
	head := len(w.PushdownExpr) + 64
	s.reserve(head)
	for from := 0; from < len(w.Targets); {
		to, bytes := from, 0
		for to < len(w.Targets) && s.targets < maxChunkTargets() {
			t := &w.Targets[to]
			size := len(t.ID) + len(t.Row) + 16
			if to > from && s.bytes+bytes+size > chunkBytes {
				break
			}
			bytes += size
			s.targets++
			to++
		}
		if to > from {
			some := *w
			some.Targets = w.Targets[from:to:to]
			some.Context.Reseed(uint64(from))
			s.add(index, from, &some)
			s.bytes += bytes
		}
		from = to
		if from < len(w.Targets) {
			s.end()
			s.bytes = head
		}
	}
}

func (s *chunkSplitter) add(index, offset int, w *command.Write) {
	s.current.part.Writes = append(s.current.part.Writes, w)
	s.current.writes = append(s.current.writes, index)
	s.current.offset = append(s.current.offset, offset)
}

// recordYes records the yes vote for the first remaining chunk. It reports whether there is more to send: further
// chunks, or the rest of a Write over spans.
func (s *participantState) recordYes(v *command.Vote) (more bool) {
	now := s.chunks[0]
	s.chunks = s.chunks[1:]
	s.sent++
	rest := continuationChunk(&now, v)
	if s.mergedVote == nil && len(s.chunks) == 0 && rest == nil {
		s.mergedVote = v // a single chunk needs no merging
		return false
	}
	if s.mergedVote == nil {
		s.mergedVote = &command.Vote{Results: make([]*command.Result, len(s.part.Writes))}
		for i := range s.mergedVote.Results {
			s.mergedVote.Results[i] = new(command.Result)
		}
	}
	s.mergedVote.Timestamp = v.Timestamp
	for i, result := range v.Results {
		s.merge(&now, i, result)
	}
	if rest != nil {
		s.chunks = slices.Insert(s.chunks, 0, *rest)
	}
	return len(s.chunks) > 0
}

// merge adds the result of a chunk's i-th Write to the result of the original Write.
func (s *participantState) merge(c *prepareChunk, i int, result *command.Result) {
	index, offset := i, 0
	if c.writes != nil {
		index, offset = c.writes[i], c.offset[i]
	}
	whole := s.mergedVote.Results[index]
	whole.Affected += result.Affected
	whole.Filtered += result.Filtered
	whole.Rows = append(whole.Rows, result.Rows...)
	for _, row := range result.Rows {
		s.returningBytes += len(row)
	}
	for _, at := range result.Absent {
		whole.Absent = append(whole.Absent, at+offset)
	}
}

// continuationChunk returns the chunk that continues an unfinished Write over spans, or nil if the Write is done.
// Such a Write is the only one in its chunk.
func continuationChunk(c *prepareChunk, v *command.Vote) *prepareChunk {
	for i, result := range v.Results {
		if len(result.Rest) == 0 {
			continue
		}
		w := *c.part.Writes[i]
		w.Spans = result.Rest
		w.Context.Reseed(0)
		index := i
		if c.writes != nil {
			index = c.writes[i]
		}
		return &prepareChunk{part: command.TransactionPart{Writes: []*command.Write{&w}}, writes: []int{index}, offset: []int{0}}
	}
	return nil
}
