package replication

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/transport"
)

// keyLeaderNote is a key of Space.Meta. Its value is the argument of the last SetLeaderNote.
var keyLeaderNote = []byte("note")

// SetLeaderNote replicates a small, non-empty record for later leaders, which replaces the previous one. It fails unless this
// replica leads in the given term. The cluster must have format.LockReclaim. The errors are those of Machine.Propose.
func (g *RaftGroup) SetLeaderNote(ctx context.Context, term uint64, note []byte) error {
	_, err := g.propose(ctx, AddressedCommand{Command: append(appendU64(nil, term), note...)}, entryLeaderNote)
	return err
}

// LeaderNote returns the last note that this replica has applied, or nil. The child of a split starts without one.
func (g *RaftGroup) LeaderNote() ([]byte, error) {
	g.stateSwap.RLock()
	defer g.stateSwap.RUnlock()
	note, _, err := g.space.Meta(keyLeaderNote)
	return note, err
}

func (a *applier) applyLeaderNote(l *raft.Log) ([]any, error) {
	const headerBytes = 1 + 8
	if len(l.Data) <= headerBytes {
		return nil, fmt.Errorf("%w: empty note", errEntry)
	}
	if binary.BigEndian.Uint64(l.Data[1:]) != l.Term { // another leader may have left a note while this one was queued
		return []any{notExecuted{&transport.NotLeader{}}}, nil
	}
	a.batch.SetMeta(keyLeaderNote, l.Data[headerBytes:])
	return []any{nil}, nil
}
