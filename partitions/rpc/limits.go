package rpc

import (
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// The limits and timeouts in this file concern both the sender and the leader.
const (
	// OneEntryBytes and OneEntryTargets limit a transaction that executes in one log entry, summed over all partitions, so
	// that it is applied within tens of milliseconds.
	OneEntryBytes   = 2 << 20
	OneEntryTargets = 4096
	// MaxCommandWrites limits the Writes in one command.
	MaxCommandWrites = 512
	// MaxStagedChanges limits the existing objects that one command of a larger transaction overwrites.
	MaxStagedChanges = 256
	// MaxReturningBytes limits the RETURNING rows of a statement in one partition.
	MaxReturningBytes = 64 << 20

	// PinTimeout limits how long a snapshot waits for all pins, in addition to the length of its holds.
	PinTimeout = 500 * time.Millisecond
	// DefaultHoldTime is how long a leader may withhold writes for a snapshot, apart from the network's delay.
	DefaultHoldTime = 50 * time.Millisecond
	// ReadReportLifetime is how long a call of ReportReads and its answer count.
	ReadReportLifetime = 2 * time.Second
)

// ForgetCommittedAfter is how long the participants remember a commit whose coordinator is unreachable. A coordinator stops
// trusting the answer "aborted" well before that.
const ForgetCommittedAfter = 3 * time.Minute

// LockHolderTimeout is how long an attempt that already holds locks waits for more. After that it releases its
// locks and restarts.
const LockHolderTimeout = time.Second

// FitsOneEntry reports whether parts can be executed in one log entry. A Write over spans qualifies only if it is
// the only Write of the only part.
func FitsOneEntry(parts []command.ParticipantPart) bool {
	return WithinLimits(parts, OneEntryBytes, inject.Shrink(inject.CommitChunks, OneEntryTargets, 16))
}

// WithinLimits is like FitsOneEntry, for the given limits.
func WithinLimits(parts []command.ParticipantPart, maxBytes, maxTargets int) bool {
	bytes, targets, writes, spans := 0, 0, 0, false
	for i := range parts {
		part := &parts[i].Part
		targets += len(part.Effects)
		for j := range part.Ranges {
			bytes += len(part.Ranges[j].PushdownExpr) + SpanBytes(part.Ranges[j].Spans)
		}
		for j := range part.Effects {
			bytes += len(part.Effects[j].ID) + len(part.Effects[j].Row) + 32
		}
		for _, w := range part.Writes {
			bytes += len(w.PushdownExpr) + SpanBytes(w.Spans) + 64
			targets += len(w.Targets)
			for j := range w.Targets {
				bytes += len(w.Targets[j].ID) + len(w.Targets[j].Row) + 16
			}
			spans = spans || len(w.Targets) == 0
		}
		writes += len(part.Writes)
	}
	return bytes <= maxBytes && targets <= maxTargets && writes <= MaxCommandWrites && (!spans || writes == 1 && len(parts) == 1)
}

// SpanBytes estimates the encoded size of spans.
func SpanBytes(spans []command.Span) int {
	n := 0
	for _, s := range spans {
		n += len(s.Start) + len(s.End) + 8
	}
	return n
}
