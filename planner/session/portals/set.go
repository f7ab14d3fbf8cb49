package portals

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Set owns the portals of a session, which include its cursors.
type Set struct {
	New        func() *Portal // allocates a portal and its Run
	Catalog    txn.Catalog
	Types      *sessionenv.Catalog // the session's view of the types of stored rows
	Quotas     *quota.Pool         // the cursors of all sessions of the node
	Snapshots  int                 // a partition's limit of open snapshots; 0 means no quota
	Conn       *sessionenv.Connection
	Frame      *sessionenv.Frame
	Tx         *txnblock.Block
	Statements *prepared.Set
	Limit      int // maximum number of portals

	byName         map[string]*Portal // the unnamed portal has the key ""
	Active         *Portal            // the portal that an Execute message is running
	spare          *Portal            // a closed portal, saved for reuse
	created        uint64             // source of Portal.serial
	unnamedCursors int                // the number of cursor names that were generated
}

// Get returns the named portal, or nil if it does not exist.
func (set *Set) Get(name string) *Portal { return set.byName[name] }

// isRunning reports whether the current statement belongs to the portal, or to one of its routines.
func (set *Set) isRunning(p *Portal) bool { return p == set.Active || p.Running }

// HasOthers reports whether a portal is open that the current statement does not belong to.
func (set *Set) HasOthers() bool {
	for _, p := range set.byName {
		if !set.isRunning(p) && (p.Name != "" || !p.Done) {
			return true
		}
	}
	return false
}

// Create creates and registers an empty portal. It fails if the session has too many portals.
func (set *Set) Create(name string) (*Portal, error) {
	if len(set.byName) >= set.Limit {
		return nil, pgerror.New(pgerror.ConfigurationLimitExceeded, "a session can have at most %d portals", set.Limit)
	}
	owner, err := set.takeQuota(name)
	if err != nil {
		return nil, err
	}
	p := set.spare
	set.spare = nil
	if p == nil {
		p = set.New()
	}
	set.created++
	*p = Portal{
		Run: p.Run, Name: name, owner: owner, serial: set.created, createdAt: set.Frame.StatementTime(), savepointDepth: len(set.Tx.Savepoints),
		Description: session.Portal{Formats: p.Description.Formats}, Held: memory.Reservation{Account: set.Conn.Memory},
	}
	if set.byName == nil {
		set.byName = make(map[string]*Portal)
	}
	set.byName[name] = p
	return p, nil
}

// freePortals is the number of portals that a session can have whatever its role's quota.
const freePortals = 2

// takeQuota charges a new portal to the session's role if necessary, and returns the owner that it has charged. Each portal may hold
// a snapshot of any partition. Partitions do not know roles, so each node divides an equal part of their limit.
func (set *Set) takeQuota(name string) (quota.Owner, error) {
	owner := set.Conn.Owner
	if name == "" || len(set.byName) < freePortals || owner == quota.Exempt || set.Snapshots == 0 {
		return quota.Exempt, nil
	}
	nodes := max(len(set.Catalog.Catalog().Cluster.Members()), 1)
	allowed, ok := set.Quotas.Take(quota.Limit{Capacity: int64(set.Snapshots / nodes), ReserveDivisor: 2}, owner, 1)
	if !ok {
		return quota.Exempt, pgerror.New(pgerror.ConfigurationLimitExceeded, "too many open cursors for role \"%s\"", set.Conn.User).
			WithDetail("The role can have %d on this node, in addition to %d in each session.", allowed, freePortals).
			WithHint("Close the cursors that are no longer needed.")
	}
	return owner, nil
}

// Drop closes a portal and may recycle it. Do not use p afterwards.
func (set *Set) Drop(p *Portal) {
	if p.owner != quota.Exempt {
		set.Quotas.Release(p.owner, 1)
		p.owner = quota.Exempt
	}
	delete(set.byName, p.Name)
	p.Run.Reset()
	if p.Statement != nil {
		set.Statements.Release(p.Statement)
	}
	p.Name = ""
	p.Description.Columns = nil
	p.Statement = nil
	p.scroll = nil
	p.Held.Release()
	set.spare = p
}

// CloseTransactional closes the portals that end with the transaction. These are all portals except the active one
// and the WITH HOLD cursors of earlier transactions.
func (set *Set) CloseTransactional() {
	for _, p := range set.byName {
		if p != set.Active && !p.detached {
			set.Drop(p)
		}
	}
}

// CloseAll closes all portals, including WITH HOLD cursors. Only the running portals stay open.
func (set *Set) CloseAll() {
	for _, p := range set.byName {
		if !set.isRunning(p) {
			set.Drop(p)
		}
	}
}

// Stop stops the portals that were created at the given savepoint depth or deeper. Afterwards they can only
// be closed.
func (set *Set) Stop(level int) {
	for _, p := range set.byName {
		if p.savepointDepth >= level && p != set.Active && !p.detached {
			p.Run.Close()
			p.Done = true
			p.CommandTag = ""
			p.scroll = nil
		}
	}
}

// CloseUnnamed closes the unnamed portal, unless it is active.
func (set *Set) CloseUnnamed() {
	if p := set.Get(""); p != nil && p != set.Active {
		set.Drop(p)
	}
}

// CloseActiveLater closes the active portal, if there is one, when its statement has finished.
func (set *Set) CloseActiveLater() {
	if set.Active != nil {
		set.Active.CloseAfterExecute = true
	}
}

// RollBackTo closes the portals that were created deeper than the given savepoint depth.
func (set *Set) RollBackTo(depth int) {
	for _, p := range set.byName {
		switch {
		case p.savepointDepth <= depth:
		case p == set.Active:
			p.CloseAfterExecute = true
		default:
			set.Drop(p)
		}
	}
}

// Promote transfers the portals that were created inside a released savepoint to the enclosing depth.
func (set *Set) Promote(depth int) {
	for _, p := range set.byName {
		p.savepointDepth = min(p.savepointDepth, depth)
	}
}

// ListCursors returns the session's cursors, sorted by name.
func (set *Set) ListCursors() (list []pgcatalog.Cursor) {
	for _, name := range slices.Sorted(maps.Keys(set.byName)) {
		if p := set.Get(name); name != "" && p.Statement != nil {
			list = append(list, pgcatalog.Cursor{Name: name, Text: p.Statement.Source(), Holdable: p.hold, Binary: p.binary, Scrollable: p.scroll != nil, Since: p.createdAt})
		}
	}
	return list
}

// ErrExists returns the error for a portal name that is already in use.
func ErrExists(name string) error {
	return pgerror.New(pgerror.DuplicateCursor, "cursor \"%s\" already exists", name)
}

// ErrNotFound returns the error for an unknown portal name.
func ErrNotFound(name string) error {
	return pgerror.New(pgerror.InvalidCursorName, "portal \"%s\" does not exist", name)
}
