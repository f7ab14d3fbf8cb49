package rpc

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// SpaceCheck fails with 53100 if a replica of a partition lacks the disk space for a write. grows is false if the write only
// deletes rows. It must be cheap. A nil SpaceCheck admits everything.
//
// The sender of a command checks before its first attempt, so the error proves that the command has had no effect. Work that
// takes many commands checks before each of them. Commands that finish or undo such work are never checked.
type SpaceCheck func(p object.PartitionID, grows bool) error

// Admit calls check unless it is nil.
func (check SpaceCheck) Admit(p object.PartitionID, grows bool) error {
	if check == nil {
		return nil
	}
	return check(p, grows)
}

// AdmitPart checks one participant's writes.
func (check SpaceCheck) AdmitPart(p object.PartitionID, part *command.TransactionPart) error {
	grows := slices.ContainsFunc(part.Writes, func(w *command.Write) bool { return w.Kind != command.Delete })
	writes := len(part.Writes) > 0
	for i := 0; i < len(part.Effects) && !grows; i++ {
		e := &part.Effects[i]
		grows = e.Kind == command.EffectPut && e.ID.Table() != catalog.MessageTableID // a deletion from a published table has such rows
		writes = writes || e.Kind != command.EffectNone
	}
	if !writes {
		return nil
	}
	return check.Admit(p, grows)
}

// AdmitParts checks a transaction's writes.
func (check SpaceCheck) AdmitParts(parts []command.ParticipantPart) error {
	for i := range parts {
		if err := check.AdmitPart(parts[i].Partition, &parts[i].Part); err != nil {
			return err
		}
	}
	return nil
}

// AdmitStep checks a step of background work.
func (check SpaceCheck) AdmitStep(p object.PartitionID, body command.Body) error {
	switch b := body.(type) {
	case *command.BuildIndex:
		return check.Admit(p, true)
	case *command.SplitSlots:
		if b.Step == command.SplitCopy {
			return check.Admit(p, true)
		}
	}
	return nil
}
