package rpc

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// IsValidWrite reports whether the replicas can decode w.
func IsValidWrite(w *command.Write) bool {
	return w.Kind >= command.Create && w.Kind <= command.Delete && w.Conflict <= command.ConflictUpdates
}

// IsValidPart reports whether the replicas can decode part.
func IsValidPart(part *command.TransactionPart) bool {
	for i := range part.Effects {
		if part.Effects[i].Kind > command.EffectDelete {
			return false
		}
	}
	for _, w := range part.Writes {
		if !IsValidWrite(w) {
			return false
		}
	}
	return true
}

// IsLockDependent reports whether a part may commit only while its transaction holds its row locks.
func IsLockDependent(s command.ParticipantPart) bool { return s.Grant != (command.LockGrant{}) }

// EffectIDs returns the IDs of the objects that the effects name.
func EffectIDs(effects []command.Effect) []object.ID {
	ids := make([]object.ID, len(effects))
	for i := range effects {
		ids[i] = effects[i].ID
	}
	return ids
}

// AddWriteLocks adds to q the row locks that w needs.
func AddWriteLocks(q *rowlocks.Request, w *command.Write) {
	for i := range w.Targets {
		q.IDs = append(q.IDs, w.Targets[i].ID)
	}
	q.Spans = append(q.Spans, w.Spans...)
	q.Mode = q.Mode.Stronger(w.Kind.WriteLock())
}

// AddPrepareLocks adds to q the row locks that b needs.
func AddPrepareLocks(q *rowlocks.Request, b *command.Prepare) {
	q.Owner, q.Writes = b.Owner, true
	if len(b.Bulk.Spans) > 0 {
		if len(b.Part.Effects) == 0 && !b.Bulk.Sparse { // only the first and last command; the state machine's locks cover the rest
			q.Spans = append(q.Spans, b.Bulk.Spans...)
		}
		return
	}
	for i := range b.Part.Effects {
		if e := &b.Part.Effects[i]; e.Kind != command.EffectNone {
			q.IDs = append(q.IDs, e.ID)
		}
	}
	for _, w := range b.Part.Writes {
		AddWriteLocks(q, w)
	}
}
