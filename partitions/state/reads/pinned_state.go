package reads

import (
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// ErrUnpinned is returned by the methods of a closed PinnedState. The caller must restart its read.
var ErrUnpinned = errors.New("state: pinned state was released")

// PinnedState is a snapshot of a partition that any number of reads can share. It is safe for concurrent use. It
// prevents old data from being freed, so its owner should close it promptly. Reads that have already started keep
// it alive until they are closed.
type PinnedState struct {
	m        *Partition
	snap     *storage.Snapshot
	schema   *schema.Schema
	index    uint64
	asOf     objects.Instant      // see objects.Store.AsOf
	idle     bool                 // the state has no open transactions or moves
	inFlight *InFlightSet         // open transactions and moves; nil if they must be read from snap
	hidden   *objects.HiddenSpans // the partition's hidden spans before the snapshot was taken

	mu     sync.Mutex // guards users and closed
	users  int        // running queries, plus one for the owner until Close
	closed bool

	listed       sync.Once // guards the fields below
	transactions []command.PinnedTransaction
	staged       map[object.TransactionID]bool // transactions that have staged changes
	partial      []object.TransactionID        // committed transactions that are only partly applied
	outgoing     []command.PinnedMove
	err          error
}

// Pin pins the current state. The caller must hold the leader's lease. It must also keep replication from publishing
// newer log entries during the call, so that it knows which instant the snapshot represents.
func (m *Partition) Pin() (*PinnedState, error) {
	pinned, err := PinTogether([]*Partition{m})
	if err != nil {
		return nil, err
	}
	return pinned[0], nil
}

// Layout returns the newest partition to which this one has given hash slots in the pinned state, or 0.
func (p *PinnedState) Layout() object.PartitionID { return p.schema.Slots.Layout }

// Index returns a log index up to which the state contains all entries. It may also contain a few later ones.
func (p *PinnedState) Index() uint64 { return p.index }

// Transactions returns the transactions that are prepared, or committed but not forgotten, in the pinned state. It
// does not need the lease. The caller must not modify the result.
func (p *PinnedState) Transactions() ([]command.PinnedTransaction, error) {
	if err := p.retain(); err != nil {
		return nil, err
	}
	defer p.release()
	p.loadInFlight()
	return p.transactions, p.err
}

// Outgoing returns, in ascending order, the moves whose objects have left and that are not cleaned up yet. It does
// not need the lease. The caller must not modify the result.
func (p *PinnedState) Outgoing() ([]command.PinnedMove, error) {
	if err := p.retain(); err != nil {
		return nil, err
	}
	defer p.release()
	p.loadInFlight()
	return p.outgoing, p.err
}

// Arrived reports for each move whether its objects have arrived in the pinned state.
func (p *PinnedState) Arrived(moves []object.LocationVersion) ([]bool, error) {
	if err := p.retain(); err != nil {
		return nil, err
	}
	defer p.release()
	src := stored.NewLookup(p.snap)
	floor, err := src.Floor()
	if err != nil {
		return nil, err
	}
	arrived := make([]bool, len(moves))
	for i, move := range moves {
		if arrived[i] = move < floor; arrived[i] {
			continue // moves below the floor are complete, and their records are deleted
		}
		if arrived[i], err = src.Arrived(move, ""); err != nil {
			return nil, err
		}
	}
	return arrived, nil
}

// TablesOf returns the tables whose reads depend on the visibility of the given transactions and outgoing moves. The
// result also has the IDs of the sets of placement groups that they change.
func (p *PinnedState) TablesOf(transactions []object.TransactionID, moves []object.LocationVersion) (tables []object.TableID, err error) {
	if err := p.retain(); err != nil {
		return nil, err
	}
	defer p.release()
	hidden, err := p.m.hiddenIn(p.snap, p.hidden)
	if err != nil {
		return nil, err
	}
	for _, h := range hidden {
		if slices.Contains(transactions, h.BulkLoadTxn) || slices.Contains(moves, h.DepartedBy) {
			tables = append(tables, h.Start.Table())
		}
	}
	state := stored.NewVisibleState(p.snap, nil, transactions, moves)
	for _, layer := range slices.Concat(state.Over, state.Under) {
		if tables, err = stored.AppendTablesUnder(tables, p.snap, layer.Prefix); err != nil {
			return nil, err
		}
	}
	slices.Sort(tables)
	return slices.Compact(tables), nil
}

// Begin creates a query on the pinned state; the query's Pin method does nothing. StateView.Include and StateView.Outgoing
// select the transactions and moves whose data is visible in addition to the stored objects. StateView.Pin is ignored.
//
// The query never waits. A rejection with command.NotArrived means that an object had not arrived when the state was
// pinned. Its value is then in another partition's outgoing moves, or in a later snapshot.
func (p *PinnedState) Begin(r *command.Read) (*Query, error) {
	t, rejection, err := p.tableFor(r)
	if err != nil {
		return nil, err
	}
	if err := p.retain(); err != nil {
		return nil, err
	}
	q := queryPool.Get().(*Query)
	q.readView, q.read = p.newReadView(), r
	q.t, q.rejection = t, rejection
	return q, nil
}

// tableFor returns the descriptor with which a read decodes its rows.
func (p *PinnedState) tableFor(r *command.Read) (*schema.Table, *command.Rejection, error) {
	t, rejection := p.schema.TableAtVersion(r.Table, r.Schema, catalog.ReadAccess)
	if hasOtherVersion := rejection != nil && rejection.Schema != 0; !hasOtherVersion || len(r.Descriptor) == 0 {
		return t, rejection, nil
	}
	desc, err := command.DecodeTable(r.Descriptor)
	if err != nil {
		return nil, nil, err
	}
	if t, err = schema.NewTable(desc); err != nil {
		return nil, nil, err
	}
	t.Partition = p.schema.Partition
	return t, nil, nil
}

// newReadView returns a read view of the pinned state. The caller must first call p.retain. The view takes over that
// reference and releases it in readView.unpin.
func (p *PinnedState) newReadView() readView {
	return readView{m: p.m, schema: p.schema, snap: p.snap, pinned: p}
}

// Close releases the state once its last read is closed. It may be called more than once.
func (p *PinnedState) Close() {
	p.mu.Lock()
	closed := p.closed
	p.closed = true
	p.mu.Unlock()
	if !closed {
		p.release()
	}
}

// retain adds a reference to the state. The caller must call release.
func (p *PinnedState) retain() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrUnpinned
	}
	p.users++
	return nil
}

func (p *PinnedState) release() {
	p.mu.Lock()
	p.users--
	last := p.users == 0
	p.mu.Unlock()
	if last {
		_ = p.snap.Close()
	}
}

// visibleState returns the objects that are visible in the pinned state under the request's options v.
func (p *PinnedState) visibleState(v *command.StateView) (stored.VisibleState, error) {
	if p.loadInFlight(); p.err != nil {
		return stored.VisibleState{}, p.err
	}
	include := p.partial
	for _, t := range v.Include {
		if p.staged[t] {
			include = append(include[:len(include):len(include)], t)
		}
	}
	hidden, err := p.m.hiddenIn(p.snap, p.hidden)
	return stored.NewVisibleState(p.snap, hidden, include, v.Outgoing), err
}

// loadInFlight loads the state's open transactions and moves on first use.
func (p *PinnedState) loadInFlight() {
	p.listed.Do(func() {
		if p.idle {
			return
		}
		if p.err = p.listMoves(); p.err == nil {
			p.err = p.listTransactions()
		}
	})
}

func (p *PinnedState) listMoves() error {
	if p.inFlight != nil && !p.inFlight.Moves {
		return nil
	}
	return stored.ReadOutgoing(p.snap, func(move object.LocationVersion, to object.PartitionID) error {
		if to != 0 {
			p.outgoing = append(p.outgoing, command.PinnedMove{Move: move, To: to})
		}
		return nil
	})
}

func (p *PinnedState) listTransactions() error {
	if p.inFlight == nil || p.inFlight.Unlisted {
		return stored.ReadTransactions(p.snap, func(t *stored.Transaction) error {
			p.note(NewInFlightTransaction(t))
			return nil
		})
	}
	byID := func(a, b InFlightTransaction) int { return stored.CompareTransactions(a.ID, b.ID) }
	for _, t := range slices.SortedFunc(slices.Values(p.inFlight.Transactions), byID) {
		p.note(t)
	}
	return nil
}

func (p *PinnedState) note(t InFlightTransaction) {
	if t.State == command.TransactionPrepared || t.State == command.TransactionCommitted {
		p.transactions = append(p.transactions, t.PinnedTransaction)
	}
	if t.staged {
		if p.staged == nil {
			p.staged = make(map[object.TransactionID]bool)
		}
		p.staged[t.ID] = true
	}
	if t.partial {
		p.partial = append(p.partial, t.ID)
	}
}

// Describe returns the pending transactions and the outgoing moves in the state. The result has no Pin.
func (p *PinnedState) Describe() (pinned *command.PinnedSnapshot, err error) {
	pinned = &command.PinnedSnapshot{Index: p.Index(), Layout: p.Layout()}
	if pinned.Transactions, err = p.Transactions(); err == nil {
		pinned.Outgoing, err = p.Outgoing()
	}
	return pinned, err
}
