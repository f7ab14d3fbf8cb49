package activity

import (
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Registry holds the entries of a node's open sessions. The zero value is an empty registry.
type Registry struct {
	mu      sync.Mutex        // guards entries
	entries map[uint32]*Entry // by process ID
}

// Register adds a session that has been idle since info.Began. login is 0 for an internal session.
func (r *Registry) Register(info pgcatalog.Activity, login object.RoleID) *Entry {
	info.State, info.Changed = "idle", info.Began
	e := &Entry{pid: uint32(info.PID), login: login, info: info}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entries == nil {
		r.entries = make(map[uint32]*Entry)
	}
	r.entries[e.pid] = e
	return e
}

// Unregister removes an entry, unless another session has been registered under its process ID since.
func (r *Registry) Unregister(e *Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entries[e.pid] == e {
		delete(r.entries, e.pid)
	}
}

// PIDs returns the process IDs of the open sessions.
func (r *Registry) PIDs() map[uint32]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := make(map[uint32]bool, len(r.entries))
	for pid := range r.entries {
		open[pid] = true
	}
	return open
}

// List returns the current activity of all sessions, with passwords and credentials redacted from the queries.
// The user names decide who may see and signal a session, so they are those that the roles have in snap.
func (r *Registry) List(snap *catalog.Snapshot) []pgcatalog.Activity {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]pgcatalog.Activity, 0, len(r.entries))
	for _, e := range r.entries {
		e.mu.Lock()
		info := e.info
		e.mu.Unlock()
		if e.login != 0 {
			info.User = ""
			if role := snap.RoleByID(e.login); role != nil {
				info.User = role.Name
			}
		}
		wait := e.waits.Current()
		info.WaitType, info.WaitEvent = wait.Type, wait.Event
		if info.Query = strings.ToValidUTF8(info.Query, ""); strings.Contains(strings.ToLower(info.Query), "password") || lexer.MayHoldCredentials(info.Query) {
			info.Query = lexer.Redact(info.Query, "password")
		}
		list = append(list, info)
	}
	return list
}

// Entry is the state of a session that other sessions can see.
type Entry struct {
	pid   uint32
	login object.RoleID
	waits waits.Status
	mu    sync.Mutex // guards info
	info  pgcatalog.Activity
}

// Waits returns the status in which the session's statements record their waits. It returns nil if e is nil.
func (e *Entry) Waits() *waits.Status {
	if e == nil {
		return nil
	}
	return &e.waits
}

// maxQueryBytes is the length at which queries are truncated.
const maxQueryBytes = 1024

// SetActive records that the session has started to execute a query.
func (e *Entry) SetActive(query string, now, transactionStart int64) {
	if len(query) > maxQueryBytes {
		query = strings.Clone(query[:maxQueryBytes])
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Query, e.info.QueryBegan, e.info.InTransaction = query, now, transactionStart
	if e.info.State != "active" {
		e.info.State, e.info.Changed = "active", now
	}
}

// SetIdle records that the session is waiting for its client.
func (e *Entry) SetIdle(status session.TransactionStatus, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Changed = now
	switch status {
	case session.Active:
		e.info.State = "idle in transaction"
	case session.Failed:
		e.info.State = "idle in transaction (aborted)"
	default:
		e.info.State, e.info.InTransaction = "idle", 0
	}
}

// SetTransaction records the session's transaction, so that the transaction's locks can be attributed to the session.
func (e *Entry) SetTransaction(id object.TransactionID) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Transaction = id
}

// SetBuildProgress records the index or constraint that the session is building. b is nil if no build is running.
func (e *Entry) SetBuildProgress(b *pgcatalog.BuildProgress) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Building = b
}

// SetJobProgress records the progress of the session's job. The zero value means that the statement
// has ended.
func (e *Entry) SetJobProgress(p pgcatalog.JobProgress) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Job = p
}

// SetCopyProgress records the progress of the session's COPY. The zero value means that the COPY has ended.
func (e *Entry) SetCopyProgress(c pgcatalog.CopyProgress) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Copying = c
}

// SetStreamProgress records the state of the session's replication stream. The zero value means that the stream has ended.
func (e *Entry) SetStreamProgress(p pgcatalog.StreamProgress) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Stream = p
}

// SetApplication records the session's application_name.
func (e *Entry) SetApplication(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.info.Application = name
}
