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

// ErrUnpinned is returned by the methods of a closed PinnedState. The caller must restart its read.
var ErrUnpinned = errors.New("state: pinned state was released")

// PinnedState is a snapshot of a partition that any number of reads can share. It is safe for concurrent use. It
// prevents old data from being freed, so its owner should close it promptly. Reads that have already started keep
// it alive until they are closed.
type Pinned struct {
	m      *Partition
	snap   *storage.Snapshot
	schema *schema.Schema
	index  uint64
	idle   bool            // the state has no open transactions or moves
	known  *Underway       // open transactions and moves; nil if they must be read from snap
	hidden *objects.Hidden // the partition's hidden spans before the snapshot was taken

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

// Pin pins the current state. The caller must hold the leader's lease and keep replication from publishing newer
// entries, so that the snapshot's instant is known.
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

// Index returns a log index up to which the state contains all entries. It may also contain a few later ones.
func (p *Pinned) Index() uint64 { return p.index }

// Transactions returns the transactions that are prepared, or committed but not forgotten, in the pinned state. It
// does not need the lease. The caller must not modify the result.
func (p *Pinned) Transactions() ([]command.PinnedTransaction, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	defer p.release()
	p.list()
	return p.transactions, p.err
}

// Outgoing returns, in ascending order, the moves whose objects have left and that are not cleaned up yet. It does
// not need the lease. The caller must not modify the result.
func (p *Pinned) Outgoing() ([]command.PinnedMove, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	defer p.release()
	p.list()
	return p.outgoing, p.err
}

// Arrived reports for each move whether its objects have arrived in the pinned state.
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
			continue // moves below the floor are complete, and their records are deleted
		}
		if arrived[i], err = src.Arrived(move, ""); err != nil {
			return nil, err
		}
	}
	return arrived, nil
}

// Begin creates a query on the pinned state; the query's Pin method does nothing. View.Include and View.Outgoing
// select the transactions and moves whose data is visible in addition to the stored objects. View.Pin is ignored.
//
// The query never waits. A rejection with command.Awaited means that an object had not arrived when the state was
// pinned. Its value is then in another partition's outgoing moves, or in a later snapshot.
func (p *Pinned) Begin(r *command.Read) (*Query, error) {
	if err := p.use(); err != nil {
		return nil, err
	}
	q := spareQueries.Get().(*Query)
	q.moment, q.read = p.moment(), r
	q.t, q.refusal = p.schema.Planned(r.Table, r.Schema)
	return q, nil
}

// newReadView returns a read view of the pinned state. The view holds the caller's reference until unpin.
func (p *Pinned) moment() moment { return moment{m: p.m, schema: p.schema, snap: p.snap, pinned: p} }

// Close releases the state once its last read is closed. It may be called more than once.
func (p *Pinned) Close() {
	p.mu.Lock()
	closed := p.closed
	p.closed = true
	p.mu.Unlock()
	if !closed {
		p.release()
	}
}

// retain adds a reference to the state. The caller must call release.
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

// visibleState returns the objects that are visible in the pinned state under the request's options v.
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

// loadInFlight loads the state's open transactions and moves on first use.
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
