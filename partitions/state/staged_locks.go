package state

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// The staged effects of a sparse bulk load are its locks. See DESIGN.md, "Bulk loads".

func (t *transaction) isSparse() bool {
	return slices.ContainsFunc(t.held.Ranges, func(s locks.Range) bool { return s.Mode == command.LockSparse })
}

// hasStaged implements locks.Table.HasStaged.
func (x *applyContext) hasStaged(by object.TransactionID, id object.ID) bool {
	t := x.m.transactions.byID[by]
	if !t.uncommitted() {
		return false // installNeeded applies the effect
	}
	_, found, err := t.effect(x.batch, id)
	x.lockErr = cmp.Or(x.lockErr, err)
	return found
}

// installNeeded applies the effects that committed sparse bulk loads still have on the objects of a command, so that the
// command need not wait for their other effects. It must precede the command's own changes.
func (x *applyContext) installNeeded(body command.Body) error {
	if len(x.m.transactions.installing) == 0 {
		return nil
	}
	x.lockSet.SetFrom(body)
	for _, t := range x.m.transactions.installing {
		before := t.Staged
		for _, o := range x.lockSet.Objects {
			if err := x.installEarly(t, o.ID); err != nil {
				return err
			}
		}
		if t.Staged != before {
			x.saveTransaction(t)
		}
	}
	x.begin() // a failure of the command must not undo the effects
	return nil
}

// installEarly applies the effect of a committed transaction on one object, if it has one left.
func (x *applyContext) installEarly(t *transaction, id object.ID) error {
	if !slices.ContainsFunc(t.held.Ranges, func(s locks.Range) bool { return s.Mode == command.LockSparse && s.Has(id) }) {
		return nil
	}
	e, found, err := t.effect(x.batch, id)
	if err != nil || !found {
		return err
	}
	if i, cached := slices.BinarySearchFunc(t.effects, id, byEffectID); cached {
		t.effects = slices.Delete(t.effects, i, i+1)
		x.m.transactions.effectBytes -= len(e.Record.Row)
	}
	x.key = append(stored.AppendStagedPrefix(x.key[:0], t.ID), id...)
	x.batch.Delete(x.key)
	x.countAppliedEffects(t, 1)
	x.commitTime = t.Timestamp
	return x.applyEffect(id, e, new(writeBudget))
}

// BlocksRowLocks reports whether an undecided transaction that is staged in several commands has changes that conflict
// with the given row locks. Such a transaction may hold no row locks itself. If onlySparse is set, only sparse bulk loads
// count. BlocksRowLocks may be called at any time.
func (m *Machine) BlocksRowLocks(l command.RowLocks, onlySparse bool) (bool, error) {
	intents := &m.locks.Intents
	if intents.Count() == 0 {
		return false, nil
	}
	keyShare := l.Mode == command.ForKeyShare // a bulk load has row locks on the objects that it deletes
	counts := func(i locks.Intent) bool {
		return (i.Phase == locks.Staging || i.Phase == locks.Deciding) && (i.Sparse && !keyShare || !i.Sparse && !onlySparse)
	}
	if intents.Overlaps(nil, l.Spans, counts) {
		return true, nil
	}
	var writers []object.TransactionID
	for _, id := range l.IDs {
		writers = writers[:0]
		intents.Overlaps([]command.Target{{ID: id}}, nil, func(i locks.Intent) bool {
			if counts(i) {
				writers = append(writers, i.Transaction)
			}
			return false
		})
		for _, by := range writers {
			if writes, deletes, err := m.stagedChange(by, id); err != nil || deletes || writes && !keyShare {
				return true, err
			}
		}
	}
	return false, nil
}

// stagedChange looks up a transaction's effect on an object in the store. An in-place bulk load counts as writing its
// whole span.
func (m *Machine) stagedChange(by object.TransactionID, id object.ID) (writes, deletes bool, err error) {
	if m.transactions.hidesInPlace(by, id, id) {
		return true, false, nil
	}
	space := m.ReadSpace.Load()
	if space == nil {
		return false, false, storage.ErrClosed
	}
	b, found, err := space.Get(nil, append(stored.AppendStagedPrefix(nil, by), id...))
	if err != nil || !found {
		return false, false, err
	}
	e, err := stored.DecodeEffect(b)
	return true, !e.Present, err
}

// LargeWritersIn returns the transactions that are staged or applied in several commands and have exclusive locks in the spans.
// It omits sparse bulk loads, and may be called at any time.
func (m *Machine) LargeWritersIn(spans []command.Span) (writers []object.TransactionID) {
	if m.locks.Intents.Count() == 0 {
		return nil
	}
	m.locks.Intents.Overlaps(nil, spans, func(i locks.Intent) bool {
		if i.Phase != locks.Prepared && !i.Sparse && !slices.Contains(writers, i.Transaction) {
			writers = append(writers, i.Transaction)
		}
		return false
	})
	return writers
}

// InstallsBulkLoad reports whether a committed sparse bulk load still has a lock in the spans. It may be called at any time.
func (m *Machine) InstallsBulkLoad(spans []command.Span) bool {
	return m.locks.Intents.Overlaps(nil, spans, func(i locks.Intent) bool { return i.Sparse && i.Phase == locks.Installing })
}
