package reads

import (
	"errors"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// ErrUnpinned is returned by methods of a Pinned that was closed. What was to be
// read from it has to be started over.
var ErrUnpinned = errors.New("state: the pinned state was let go")

// Pinned is the state of the partition at one moment, for any number of reads. Its
// methods may be called from many goroutines. It keeps old data from being freed:
// its owner closes it soon. Reads that have begun keep it until they are closed.
type Pinned struct {
	m      *Partition
	snap   *storage.Snapshot
	schema *schema.Schema
	index  uint64
	idle   bool            // it has no transactions or moves to list
	known  *Underway       // what it has of these; nil: the store is asked
	hidden *objects.Hidden // of the partition, before the snapshot

	mu     sync.Mutex // guards what follows
	users  int        // queries under way, and the owner until Close
	closed bool

	listed       sync.Once // guards what follows
	transactions []command.PinnedTransaction
	staged       map[object.TransactionID]bool // those that have staged something
	partial      []object.TransactionID        // committed, and not all of it is carried out
	outgoing     []command.PinnedMove
	err          error
}

// Pin pins the state as it is now. The service calls it while replication shows
// nothing newer and under the leader's lease, so that the moment is known.
func (m *Partition) Pin() (*Pinned, error) {
	space := m.Reading.Load()
	if space == nil {
		return nil, storage.ErrClosed
	}
	turn := m.turn.Load()
	p := &Pinned{m: m, users: 1, index: m.shown.Load(), hidden: m.hidden.Load(), known: m.underway.shown.Load()}
	added, idle := m.underway.added.Load(), m.underway.none.Load()
	var err error
	if p.snap, err = space.Snapshot(); err != nil {
		return nil, err
	}
	p.idle = idle && m.underway.added.Load() == added
	if turn%2 != 0 || m.turn.Load() != turn {
		p.known = nil
	}
	p.schema = m.Published.Load()
	return p, nil
}

// Index is that of a log entry that the state contains, with all before it. It may
// contain a few more.
func (p *Pinned) Index() uint64 { return p.index }

// Transactions returns those that the state knows: prepared, or committed and not
// forgotten. It need not be called under the lease. The caller must not change them.
func (p *Pinned) Transactions() ([]command.PinnedTransaction, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	defer p.release()
	p.list()
	return p.transactions, p.err
}

// Outgoing returns the moves whose objects have left and that are not settled,
// ascending. It need not be called under the lease. The caller must not change them.
func (p *Pinned) Outgoing() ([]command.PinnedMove, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	defer p.release()
	p.list()
	return p.outgoing, p.err
}

// Arrived tells for each move whether its objects have come, in the pinned state.
func (p *Pinned) Arrived(moves []object.LocationVersion) ([]bool, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	defer p.release()
	src := stored.In(p.snap)
	floor, err := src.Floor()
	if err != nil {
		return nil, err
	}
	arrived := make([]bool, len(moves))
	for i, move := range moves {
		if arrived[i] = move < floor; arrived[i] {
			continue // all moves below the floor are over, and what was noted of them is gone
		}
		if arrived[i], err = src.Arrived(move, ""); err != nil {
			return nil, err
		}
	}
	return arrived, nil
}

// Begin makes a read of the pinned state ready: Pin of the query does nothing.
// View.Include and View.Outgoing say what counts beside what is stored, View.Pin
// does not matter. Nothing in it waits: a refusal as Awaited says that an object
// had not arrived at the pinned moment, so that its value is in another partition's
// Outgoing, or comes with a later moment.
func (p *Pinned) Begin(r *command.Read) (*Query, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	q := spareQueries.Get().(*Query)
	q.moment, q.read = p.moment(), r
	q.t, q.refusal = p.schema.Planned(r.Table, r.Schema)
	return q, nil
}

// moment is the pinned state for a call, which keeps it until unpin.
func (p *Pinned) moment() moment { return moment{m: p.m, schema: p.schema, snap: p.snap, pinned: p} }

// Close lets the state go when the last read of it is closed. Calling it again is
// harmless.
func (p *Pinned) Close() {
	p.mu.Lock()
	closed := p.closed
	p.closed = true
	p.mu.Unlock()
	if !closed {
		p.release()
	}
}

// use keeps the state until release.
func (p *Pinned) use() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrUnpinned
	}
	p.users++
	return nil
}

func (p *Pinned) release() {
	p.mu.Lock()
	p.users--
	last := p.users == 0
	p.mu.Unlock()
	if last {
		_ = p.snap.Close()
	}
}

// visibleState is what a View means in the pinned state.
func (p *Pinned) visibleState(v *command.View) (stored.Visible, error) {
	if p.list(); p.err != nil {
		return stored.Visible{}, p.err
	}
	include := p.partial
	for _, t := range v.Include {
		if p.staged[t] {
			include = append(include[:len(include):len(include)], t)
		}
	}
	hidden, err := p.m.hiddenIn(p.snap, p.hidden)
	return stored.NewVisible(p.snap, hidden, include, v.Outgoing), err
}

// list reads what the state knows of transactions and moves.
func (p *Pinned) list() {
	p.listed.Do(func() {
		if p.idle {
			return
		}
		if p.err = p.listMoves(); p.err == nil {
			p.err = p.listTransactions()
		}
	})
}

func (p *Pinned) listMoves() error {
	if p.known != nil && !p.known.Moves {
		return nil
	}
	return stored.ReadOutgoing(p.snap, func(move object.LocationVersion, to object.PartitionID) error {
		if to != 0 {
			p.outgoing = append(p.outgoing, command.PinnedMove{Move: move, To: to})
		}
		return nil
	})
}

func (p *Pinned) listTransactions() error {
	if p.known == nil || p.known.Unlisted {
		return stored.ReadTransactions(p.snap, func(t *stored.Transaction) error {
			p.note(NewTransaction(t))
			return nil
		})
	}
	byID := func(a, b Transaction) int { return stored.CompareTransactions(a.ID, b.ID) }
	for _, t := range slices.SortedFunc(slices.Values(p.known.Transactions), byID) {
		p.note(t)
	}
	return nil
}

func (p *Pinned) note(t Transaction) {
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
