package tablelocks

import (
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
)

// queryStripes is the number of mutexes over which runningQueries spreads the sessions.
const queryStripes = 32

// runningQueries has the tables of the queries that run outside a transaction, by the process ID of their session.
type runningQueries [queryStripes]struct {
	mu     sync.Mutex
	tables map[uint32][]*catalog.Table
}

// BeginQuery takes ACCESS SHARE for a session's query outside a transaction, until EndQuery. It does not wait, so the caller
// must then call UseForQuery if HasClaims is true. Only LOCK TABLE waits for these locks.
func (u *Locks) BeginQuery(session uint32, tables []*catalog.Table) {
	s := &u.queries[session%queryStripes]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.tables == nil {
		s.tables = make(map[uint32][]*catalog.Table)
	}
	s.tables[session] = tables
}

// EndQuery releases the locks of BeginQuery, if the session has any. It must also be called before the session waits for any
// lock, because deadlocks are detected only between transactions.
func (u *Locks) EndQuery(session uint32) {
	s := &u.queries[session%queryStripes]
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tables, session)
}

// each calls visit with each lock and its session.
func (q *runningQueries) each(visit func(uint32, Lock)) {
	for i := range q {
		q[i].mu.Lock()
		for session, tables := range q[i].tables {
			for _, t := range tables {
				visit(session, Lock{t.ID, lockmode.AccessShare})
			}
		}
		q[i].mu.Unlock()
	}
}

// queryID returns the ID that stands for a session's query in lists of holders.
func queryID(session uint32) object.TransactionID {
	return object.TransactionID{Node: "query", Sequence: uint64(session)}
}
