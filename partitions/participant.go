package partitions

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// Size limits for commands. oneEntryBytes and oneEntryTargets limit a transaction that executes in one log entry,
// summed over all partitions, so that it is applied within tens of milliseconds. A larger part is staged in chunks.
// Chunks cost more per row, and share a log entry with the chunks of other partitions.
const (
	oneEntryBytes   = 2 << 20
	oneEntryTargets = 4096

	chunkBytes   = 512 << 10
	chunkTargets = 1024
	chunkWrites  = 512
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
	if withinLimits([]command.ParticipantPart{{Part: *part}}, chunkBytes, maxChunkTargets()) {
		return []prepareChunk{{part: *part}}
	}
	s := chunkSplitter{}
	s.current.part.Tables = part.Tables
	for i := range part.Ranges {
		s.reserve(len(part.Ranges[i].PushdownExpr) + spanBytes(part.Ranges[i].Spans))
		s.current.part.Ranges = append(s.current.part.Ranges, part.Ranges[i])
	}
	for i := range part.Effects {
		e := &part.Effects[i]
		s.reserve(len(e.ID) + len(e.Row) + 32)
		s.current.part.Effects = append(s.current.part.Effects, *e)
		if s.targets++; e.Kind != command.EffectNone && e.Revision != 0 { // overwriting an existing object costs more
			s.targets += chunkTargets/maxStagedChanges - 1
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
	if s.bytes > 0 && s.bytes+bytes > chunkBytes || s.targets >= maxChunkTargets() || len(s.current.part.Writes) >= chunkWrites {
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
		if from = to; from < len(w.Targets) {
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

// fitsOneEntry reports whether parts can be executed in one log entry. A Write over spans qualifies only if it is
// the only Write of the only part.
func fitsOneEntry(parts []command.ParticipantPart) bool {
	return withinLimits(parts, oneEntryBytes, inject.Shrink(inject.CommitChunks, oneEntryTargets, 16))
}

func withinLimits(parts []command.ParticipantPart, maxBytes, maxTargets int) bool {
	bytes, targets, writes, spans := 0, 0, 0, false
	for i := range parts {
		part := &parts[i].Part
		targets += len(part.Effects)
		for j := range part.Ranges {
			bytes += len(part.Ranges[j].PushdownExpr) + spanBytes(part.Ranges[j].Spans)
		}
		for j := range part.Effects {
			bytes += len(part.Effects[j].ID) + len(part.Effects[j].Row) + 32
		}
		for _, w := range part.Writes {
			bytes += len(w.PushdownExpr) + spanBytes(w.Spans) + 64
			targets += len(w.Targets)
			for j := range w.Targets {
				bytes += len(w.Targets[j].ID) + len(w.Targets[j].Row) + 16
			}
			spans = spans || len(w.Targets) == 0
		}
		writes += len(part.Writes)
	}
	return bytes <= maxBytes && targets <= maxTargets && writes <= chunkWrites && (!spans || writes == 1 && len(parts) == 1)
}

func spanBytes(spans []command.Span) int {
	n := 0
	for _, s := range spans {
		n += len(s.Start) + len(s.End) + 8
	}
	return n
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

// returningTooLargeVote returns the vote for a statement whose RETURNING rows exceed maxReturningBytes.
func returningTooLargeVote() *command.Vote {
	return &command.Vote{Err: pgerror.New(pgerror.ProgramLimitExceeded, "RETURNING produces more than %d bytes", maxReturningBytes)}
}
