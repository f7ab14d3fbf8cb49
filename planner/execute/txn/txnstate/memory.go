package txnstate

import (
	"context"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/queue"
)

// Sized is a part of a transaction that knows its approximate memory size.
type Sized interface{ Bytes() int64 }

// Memory accounts for a transaction's memory, and owns its temporary files.
type Memory struct {
	// The parts keep these sizes up to date. Separations have a limit of their own.
	DeferredBytes, RekeyedBytes, SeparationBytes int64

	state             *State
	catalogs          *Catalogs
	locks, keyHistory Sized
	held              memory.Reservation
	disk              *spill.Account
	tempFile          *spill.TempFile // nil until TempFile is called
	queues            *queue.Store    // nil until QueueStore is called
}

// NewMemory returns a Memory that charges the given accounts. If account is nil, only the limit of the read/write set applies.
// If disk is nil, there are no temporary files.
func NewMemory(account *memory.Account, disk *spill.Account, state *State, catalogs *Catalogs, locks, keyHistory Sized) Memory {
	return Memory{state: state, catalogs: catalogs, locks: locks, keyHistory: keyHistory, held: memory.Reservation{Account: account}, disk: disk}
}

// Charge updates the memory charged for the transaction's state. It fails if a limit is exceeded.
func (m *Memory) Charge(ctx context.Context) error {
	if err := m.CheckSize(); err != nil {
		return err
	}
	needed, indexes := m.Bytes()+m.locks.Bytes()+m.SeparationBytes+m.state.Set.SpillMemory(), m.state.Set.IndexBytes()
	err := m.held.Set(ctx, needed+indexes)
	if err != nil && indexes > 0 && ctx.Err() == nil { // the transaction can do without them
		m.state.Set.DisableIndexes()
		err = m.held.Set(ctx, needed)
	}
	return err
}

// TakeOver is like Charge, for new state that has been charged to held so far. It empties held.
func (m *Memory) TakeOver(ctx context.Context, held *memory.Reservation) error {
	m.held.TakeOver(held)
	return m.Charge(ctx)
}

// Reserve adds to the charge, until the next call of Charge or ChargeWith.
func (m *Memory) Reserve(ctx context.Context, bytes int64) error { return m.held.Add(ctx, bytes) }

// ChargeWith sets the charge to the size of the transaction's state and locks, plus extra bytes.
func (m *Memory) ChargeWith(ctx context.Context, extra int64) error {
	return m.held.Set(ctx, m.Bytes()+m.locks.Bytes()+extra)
}

// Bytes returns the approximate memory size of the transaction's state.
func (m *Memory) Bytes() int64 {
	bytes := m.state.Set.Bytes() + m.DeferredBytes + m.RekeyedBytes + m.keyHistory.Bytes()
	if m.catalogs.Changes != nil {
		bytes += m.catalogs.Changes.Bytes()
	}
	return bytes
}

// CheckSize fails if the transaction exceeds its own limit. Unlike Charge, it never waits for memory.
func (m *Memory) CheckSize() error {
	limit := m.state.Set.Max()
	if m.Bytes() <= limit {
		return m.state.CheckIntact()
	}
	err := ErrTooLarge("the transaction", limit)
	switch {
	case m.keyHistory.Bytes() > limit/2:
		err.Detail += " This includes the old keys of rows that change while a cursor is open."
	case m.state.Serializable && !m.state.Autocommit:
		err.Detail += " A serializable transaction must remember what it has read."
	}
	return err
}

// Account returns the account that is charged for the transaction's state.
func (m *Memory) Account() *memory.Account { return m.held.Account }

// TempFile returns a temporary file that lasts until the transaction ends, or nil if CanSpill is false. The caller must
// account for the buffers of its runs and readers.
func (m *Memory) TempFile() *spill.TempFile {
	if m.tempFile == nil {
		m.tempFile = m.disk.NewWriteFile(nil)
	}
	return m.tempFile
}

// CanSpill reports whether the transaction may use temporary files.
func (m *Memory) CanSpill() bool { return m.disk != nil }

// QueueStore returns the store for the transaction's deferred checks and trigger events.
func (m *Memory) QueueStore() *queue.Store {
	if m.queues == nil {
		m.queues = queue.NewStore(m.held.Account, m.disk, m.MaxDeferredBytes())
	}
	return m.queues
}

// MaxDeferredBytes limits the memory of the recent deferred keys, and also that of the transaction's queues.
func (m *Memory) MaxDeferredBytes() int64 {
	return inject.Shrink(inject.WorkMem, min(4<<20, m.state.Set.Max()/16), 2048)
}

// Close releases the memory and the temporary files.
func (m *Memory) Close() {
	m.queues.Close()
	m.queues = nil
	m.tempFile.Close()
	m.DeferredBytes, m.RekeyedBytes, m.SeparationBytes = 0, 0, 0
	m.held.Release()
}
