package planner

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/pgcatalog"
)

// ClusterSessions provides access to the sessions of all nodes.
type ClusterSessions interface {
	// Activity returns the current activity of every session. Nodes that do not respond are omitted.
	Activity(ctx context.Context) ([]pgcatalog.Activity, error)
	// Signal cancels the current statement of a session, or terminates the session if end is true. It reports
	// whether the session exists.
	Signal(ctx context.Context, pid uint32, end bool) (there bool, err error)
}

// activityRegistry tracks the activity of this node's sessions, by process ID.
type activityRegistry struct {
	mu       sync.Mutex // guards the fields below
	sessions map[uint32]*sessionActivity
}

// sessionActivity is the state of a session that other sessions can see in pg_stat_activity.
type sessionActivity struct {
	mu   sync.Mutex // guards info
	info pgcatalog.Activity
}

// openPIDs returns the process IDs of the open sessions.
func (a *activityRegistry) openPIDs() map[uint32]bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	open := make(map[uint32]bool, len(a.sessions))
	for pid := range a.sessions {
		open[pid] = true
	}
	return open
}

// register adds a new, idle session to the registry.
func (a *activityRegistry) register(s *Session) {
	began := datum.Micros(s.backend.deps.Clock.Now())
	s.activity = &sessionActivity{info: pgcatalog.Activity{
		PID: int32(s.startup.PID), User: s.startup.User, Database: s.startup.Database, DatabaseOID: s.database,
		Client: s.startup.Remote, TLS: s.startup.TLS, Cipher: s.startup.Cipher, Began: began, State: "idle", Changed: began,
	}}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sessions == nil {
		a.sessions = make(map[uint32]*sessionActivity)
	}
	a.sessions[s.startup.PID] = s.activity
}

func (a *activityRegistry) unregister(s *Session) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sessions[s.startup.PID] == s.activity {
		delete(a.sessions, s.startup.PID)
	}
}

// Activity returns the current activity of this node's sessions, with passwords redacted from the queries.
func (b *Backend) Activity() []pgcatalog.Activity {
	b.activities.mu.Lock()
	defer b.activities.mu.Unlock()
	list := make([]pgcatalog.Activity, 0, len(b.activities.sessions))
	for _, a := range b.activities.sessions {
		a.mu.Lock()
		about := a.info
		a.mu.Unlock()
		if about.Query = strings.ToValidUTF8(about.Query, ""); strings.Contains(strings.ToLower(about.Query), "password") {
			about.Query = lexer.Redact(about.Query, "password")
		}
		list = append(list, about)
	}
	return list
}

// maxReportedQueryBytes is the length at which queries are truncated in pg_stat_activity.
const maxReportedQueryBytes = 1024

// reportActive records in pg_stat_activity that the session has started to execute a query.
func (s *Session) reportActive(query string) {
	if len(query) > maxReportedQueryBytes {
		query = strings.Clone(query[:maxReportedQueryBytes])
	}
	a, now := s.activity, s.functions.StatementTime
	a.mu.Lock()
	defer a.mu.Unlock()
	a.info.Query, a.info.QueryBegan = query, now
	if a.info.State != "active" {
		a.info.State, a.info.Changed = "active", now
	}
	a.info.InTransaction = s.functions.TransactionTime
}

// reportTransaction publishes the session's transaction ID, so that the transaction's locks can be attributed to
// the session.
func (s *Session) reportTransaction(transaction object.TransactionID) {
	s.activity.mu.Lock()
	defer s.activity.mu.Unlock()
	s.activity.info.Transaction = transaction
}

// reportBuildProgress publishes the index or constraint that the session is building. b is nil if no build is
// running.
func (s *Session) reportBuildProgress(b *pgcatalog.BuildProgress) {
	s.activity.mu.Lock()
	defer s.activity.mu.Unlock()
	s.activity.info.Building = b
}

// reportCopyProgress publishes the progress of the session's COPY. The zero value means that the COPY has ended.
func (s *Session) reportCopyProgress(c pgcatalog.CopyProgress) {
	s.activity.mu.Lock()
	defer s.activity.mu.Unlock()
	s.activity.info.Copying = c
}

// reportIdle records in pg_stat_activity that the session is waiting for its client.
func (s *Session) reportIdle() {
	s.contention = cachedContention{}
	state := "idle"
	switch s.Status() {
	case session.Active:
		state = "idle in transaction"
	case session.Failed:
		state = "idle in transaction (aborted)"
	}
	a := s.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	a.info.State, a.info.Changed = state, datum.Micros(s.backend.deps.Clock.Now())
	if state == "idle" {
		a.info.InTransaction = 0
	}
}

// reportApplicationName publishes the session's application_name in pg_stat_activity.
func (s *Session) reportApplicationName() {
	if s.activity != nil {
		s.activity.mu.Lock()
		defer s.activity.mu.Unlock()
		s.activity.info.Application, _ = s.settingValue("application_name")
	}
}

// listActivity returns the contents of pg_stat_activity.
func (s *Session) listActivity() ([]pgcatalog.Activity, error) { return s.backend.allActivity(s.ctx) }

// allActivity returns the activity of the sessions on all nodes.
func (b *Backend) allActivity(ctx context.Context) ([]pgcatalog.Activity, error) {
	if b.deps.Peers == nil {
		return b.Activity(), nil
	}
	return b.deps.Peers.Activity(ctx)
}

// listLocks returns the advisory locks for pg_locks.
func (s *Session) listLocks() ([]advisory.LockInfo, error) {
	if s.backend.deps.Locks == nil {
		return nil, nil
	}
	return s.backend.deps.Locks.List(s.ctx)
}

// cachedContention caches the cluster's table and row locks for the duration of one statement.
type cachedContention struct {
	statementTime int64 // start time of the statement
	pgcatalog.LockState
}

// listContention returns the table and row locks for pg_locks. It queries the cluster only once per statement.
func (s *Session) listContention() (pgcatalog.LockState, error) {
	if s.contention.PIDs != nil && s.contention.statementTime == s.functions.StatementTime {
		return s.contention.LockState, nil
	}
	c, err := s.backend.deps.Executor.Contention(s.ctx)
	if err != nil {
		return c, err
	}
	sessions, err := s.listActivity()
	if err != nil {
		return c, err
	}
	c.PIDs = make(map[object.TransactionID]int32)
	for _, a := range sessions {
		if !a.Transaction.IsZero() {
			c.PIDs[a.Transaction] = a.PID
		}
	}
	s.contention = cachedContention{s.functions.StatementTime, c}
	return c, nil
}

// signal implements pg_cancel_backend and, if end is true, pg_terminate_backend.
func (s *Session) signal(pid int32, end bool, wait time.Duration) (bool, error) {
	if s.backend.deps.Peers == nil {
		return false, pgerror.NotSupported("signals to sessions here")
	}
	if err := s.guardSideEffect(); err != nil {
		return false, err
	}
	if s.effects != nil && s.effects.signalled[sentSignal{pid, end}] {
		return s.awaitEnd(pid, wait)
	}
	list, err := s.listActivity()
	if err != nil {
		return false, err
	}
	for i := range list {
		if list[i].PID != pid {
			continue
		}
		if err := s.checkSignalPrivilege(&list[i], end); err != nil {
			return false, err
		}
		there, err := s.backend.deps.Peers.Signal(s.ctx, uint32(pid), end)
		if there && err == nil {
			s.effects.signal(sentSignal{pid, end})
			return s.awaitEnd(pid, wait)
		}
		if there || err != nil {
			return there, err
		}
	}
	s.sendNotice("WARNING", *pgerror.New(pgerror.Warning, "PID %d is not a PostgreSQL backend process", pid))
	return false, nil
}

// awaitEnd waits up to wait for a session to exit. If wait is not positive, it reports success immediately.
func (s *Session) awaitEnd(pid int32, wait time.Duration) (gone bool, err error) {
	if wait <= 0 {
		return true, nil
	}
	const look = 20 * time.Millisecond
	for left := wait; left > 0; left -= look {
		list, err := s.listActivity()
		if err != nil || !slices.ContainsFunc(list, func(a pgcatalog.Activity) bool { return a.PID == pid }) {
			return err == nil, err
		}
		if err := s.sleep(look.Seconds()); err != nil {
			return false, err
		}
	}
	s.sendNotice("WARNING", *pgerror.New(pgerror.Warning, "backend with PID %d did not terminate within %d milliseconds", pid, wait.Milliseconds()))
	return false, nil
}

// checkSignalPrivilege fails if the current role may not signal the target session. Only superusers may signal a
// superuser's session. Other sessions require membership in their role or in pg_signal_backend.
func (s *Session) checkSignalPrivilege(to *pgcatalog.Activity, end bool) error {
	actor, role := s.actor(), s.currentCatalog().Role(to.User)
	if actor.Superuser {
		return nil
	}
	does, what := "cancel", "query"
	done := "whose query is being canceled"
	if end {
		does, what, done = "terminate", "process", "whose process is being terminated"
	}
	switch {
	case role == nil || role.Superuser:
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a superuser to %s superuser %s", does, what)
	case !actor.HasPrivilegesOf(role.ID) && !actor.HasPrivilegesOf(catalog.SignalBackend):
		return pgerror.New(pgerror.InsufficientPrivilege, "must be a member of the role %s or member of pg_signal_backend", done)
	}
	return nil
}
