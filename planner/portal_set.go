package planner

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// portalSet owns the portals of a session, which include its cursors.
type portalSet struct {
	backend    *Backend
	conn       *connection
	frame      *statementFrame
	tx         *transaction
	statements *statementSet
	limit      int // maximum number of portals
	account    *memory.Account

	byName  map[string]*portal // the unnamed portal has the key ""
	active  *portal            // the portal that Session.Execute is running
	spare   *portal            // a closed portal, saved for reuse
	created uint64             // source of portal.serial
}

// get returns the named portal, or nil if it does not exist.
func (set *portalSet) get(name string) *portal { return set.byName[name] }

// isRunning reports whether the current statement belongs to the portal, or to one of its routines.
func (set *portalSet) isRunning(p *portal) bool { return p == set.active || p.starting }

// create creates and registers an empty portal. It fails if the session has too many portals.
func (set *portalSet) create(name string) (*portal, error) {
	if len(set.byName) >= set.limit {
		return nil, pgerror.New(pgerror.ConfigurationLimitExceeded, "a session can have at most %d portals", set.limit)
	}
	owner, err := set.takeQuota(name)
	if err != nil {
		return nil, err
	}
	p := set.spare
	if set.spare = nil; p == nil {
		p = &portal{}
	}
	set.created++
	*p = portal{
		name: name, owner: owner, serial: set.created, createdAt: set.frame.statementTime(), savepointDepth: len(set.tx.savepoints),
		description: session.Portal{Formats: p.description.Formats}, held: memory.Reservation{Account: set.account},
	}
	set.byName[name] = p
	return p, nil
}

// freePortals is the number of portals that a session can have whatever its role's quota.
const freePortals = 2

// takeQuota charges a new portal to the session's role if necessary, and returns the owner that it has charged. Each portal may hold
// a snapshot of any partition. Partitions do not know roles, so each node divides an equal part of their limit.
func (set *portalSet) takeQuota(name string) (quota.Owner, error) {
	b, owner := set.backend, set.conn.owner
	if name == "" || len(set.byName) < freePortals || owner == quota.Exempt || b.cfg.Snapshots == 0 {
		return quota.Exempt, nil
	}
	nodes := max(len(b.deps.Catalog.Catalog().Cluster.Members()), 1)
	allowed, ok := b.cursors.Take(quota.Limit{Capacity: int64(b.cfg.Snapshots / nodes), ReserveDivisor: 2}, owner, 1)
	if !ok {
		return quota.Exempt, pgerror.New(pgerror.ConfigurationLimitExceeded, "too many open cursors for role \"%s\"", set.conn.User).
			WithDetail("The role can have %d on this node, in addition to %d in each session.", allowed, freePortals).
			WithHint("Close the cursors that are no longer needed.")
	}
	return owner, nil
}

func (set *portalSet) drop(p *portal) {
	if p.owner != quota.Exempt {
		set.backend.cursors.Release(p.owner, 1)
		p.owner = quota.Exempt
	}
	delete(set.byName, p.name)
	p.run.close()
	if p.run.st != nil {
		set.statements.release(p.run.st)
	}
	p.name, p.description.Columns, p.run, p.scroll = "", nil, statementRun{}, nil
	p.held.Release()
	set.spare = p
}

// closeTransactional closes the portals that end with the transaction. These are all portals except the active one
// and the WITH HOLD cursors of earlier transactions.
func (set *portalSet) closeTransactional() {
	for _, p := range set.byName {
		if p != set.active && !p.detached {
			set.drop(p)
		}
	}
}

// closeAll closes all portals, including WITH HOLD cursors. Only the running portals stay open.
func (set *portalSet) closeAll() {
	for _, p := range set.byName {
		if !set.isRunning(p) {
			set.drop(p)
		}
	}
}

// stop stops the portals that were created at the given savepoint depth or deeper. Afterwards they can only
// be closed.
func (set *portalSet) stop(level int) {
	for _, p := range set.byName {
		if p.savepointDepth >= level && p != set.active && !p.detached {
			p.run.close()
			p.done, p.tag, p.scroll, p.run.currentRow = true, "", nil, nil
		}
	}
}

// closeUnnamed closes the unnamed portal, unless it is active.
func (set *portalSet) closeUnnamed() {
	if p := set.get(""); p != nil && p != set.active {
		set.drop(p)
	}
}

// closeActiveLater closes the active portal, if there is one, when its statement has finished.
func (set *portalSet) closeActiveLater() {
	if set.active != nil {
		set.active.closeAfterExecute = true
	}
}

// rollBackTo closes the portals that were created deeper than the given savepoint depth.
func (set *portalSet) rollBackTo(depth int) {
	for _, p := range set.byName {
		switch {
		case p.savepointDepth <= depth:
		case p == set.active:
			p.closeAfterExecute = true
		default:
			set.drop(p)
		}
	}
}

// promote transfers the portals that were created inside a released savepoint to the enclosing depth.
func (set *portalSet) promote(depth int) {
	for _, p := range set.byName {
		p.savepointDepth = min(p.savepointDepth, depth)
	}
}

// listCursors returns the session's cursors, sorted by name.
func (set *portalSet) listCursors() (list []pgcatalog.Cursor) {
	for _, name := range slices.Sorted(maps.Keys(set.byName)) {
		if p := set.get(name); name != "" && p.run.st != nil {
			list = append(list, pgcatalog.Cursor{Name: name, Text: p.run.st.source(), Holdable: p.hold, Binary: p.binary, Scrollable: p.scroll != nil, Since: p.createdAt})
		}
	}
	return list
}

func errPortalExists(name string) error {
	return pgerror.New(pgerror.DuplicateCursor, "cursor \"%s\" already exists", name)
}

func errNoPortal(name string) error {
	return pgerror.New(pgerror.InvalidCursorName, "portal \"%s\" does not exist", name)
}
