// Package session defines the interface between the wire protocol and SQL execution. Package pgwire calls a Session
// on behalf of a client, and package planner implements it. Neither imports the other.
package session

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Backend opens sessions.
type Backend interface {
	// Open starts a session for a client that has completed startup. An error is sent to the client and closes the
	// connection.
	Open(ctx context.Context, s Startup) (Session, error)
}

// Startup describes a newly connected client.
type Startup struct {
	User, Database string
	// Authenticated is true if the client proved that it is User, by password or certificate. A client admitted by
	// a trust rule could have claimed any name.
	Authenticated bool
	// Options holds the run-time parameters of the startup packet, including those in its "options" string, by
	// lower-case name.
	Options map[string]string
	Remote  string // the client's address, for display
	Local   string // the server address that the client connected to
	// TLS is the connection's TLS version and Cipher is its cipher suite. Both are empty if the connection is not
	// encrypted.
	TLS, Cipher string
	PID         uint32 // the backend process ID that is sent to the client
	// Reserved is true if the connection uses a slot that is reserved for superusers, because all regular slots are
	// taken.
	Reserved bool
	// Replication is true for a logical replication connection, which accepts replication commands in addition to SQL.
	Replication bool
	// Untracked leaves the session's statements out of statement statistics and metrics. It is set for the sessions
	// that display them.
	Untracked bool
	Client    Client
	// Wake prompts the connection to call Listener.Notifications as soon as the client is idle. It does not block
	// and may be called from any goroutine.
	Wake func()
	// Memory is the account that the session charges its memory to; nil means unlimited. The session must release
	// everything before Close returns.
	Memory *memory.Account
}

// Client lets a session send the client messages other than results. Its methods may be called only from within a
// Session method, on the same goroutine.
type Client interface {
	Notice(n Notice)
	// ParameterStatus reports a new value of a run-time parameter to the client.
	ParameterStatus(name, value string)
}

// Meter extends datum.WorkMeter with a context. The work meter in the result of Session.Format may implement it, but
// need not.
type Meter interface {
	datum.WorkMeter
	// Context returns a context that is done when writing the statement's rows should stop. It returns nil before
	// the first row.
	Context() context.Context
}

// Copier is a Client that supports COPY FROM STDIN and COPY TO STDOUT.
type Copier interface {
	// CopyIn starts COPY FROM STDIN by asking the client for data with the given number of columns.
	CopyIn(columns int, binary bool) error
	// ReadCopy waits for the next chunk of data, which is valid until the next call. It returns io.EOF after the
	// last chunk.
	ReadCopy(ctx context.Context) ([]byte, error)
	// CopyOut starts COPY TO STDOUT, WriteCopy sends one chunk, and CopyDone ends the data. WriteCopy calls append
	// to add the chunk to its buffer; minBytes is a lower bound on the chunk's size. It blocks while the client is
	// slow. If ctx is done, the chunk may be incomplete and is not sent.
	CopyOut(columns int, binary bool) error
	WriteCopy(ctx context.Context, minBytes int64, append func([]byte) []byte) error
	CopyDone() error
}

// Streamer is a Copier that also supports the copy-both mode of the replication protocol.
type Streamer interface {
	Copier
	// CopyBoth enters the mode and calls send, which may call WriteCopy and Flush from one goroutine at a time. Meanwhile, another
	// goroutine passes each of the client's messages to receive, which must not retain it.
	//
	// The context of send ends if ctx ends, if the client ends the mode or disconnects, if receive fails, or if the server is
	// drained. Blocked writes then fail. CopyBoth returns nil if the client has ended the mode.
	CopyBoth(ctx context.Context, receive func(message []byte) error, send func(ctx context.Context) error) error
	// Flush sends the buffered chunks.
	Flush() error
}

// Listener is a Session that supports LISTEN and NOTIFY.
type Listener interface {
	// Notifications calls the callback for every notification that has arrived since the previous call.
	Notifications(each func(notify.Notification))
}

// Notice is a message that is not an error.
type Notice struct {
	Severity string // WARNING, NOTICE, INFO, LOG, DEBUG
	pgerror.Error
}

// StatementText is one statement of a query string.
type StatementText struct {
	SQL string
	// Offset is the number of characters that precede SQL in the query string. Error positions are relative to the
	// start of the whole string.
	Offset int
}

// Column describes a column of a result.
type Column struct {
	Name string
	Type datum.Type
	// Table (an OID) and Attribute (as in pg_attribute) identify the source column to the client. Both are 0 for computed values.
	Table     uint32
	Attribute uint16
	// Position is the index into the columns of the table's descriptor plus one, so it also counts hidden columns. Attribute
	// is derived from it when the plan is finished.
	Position uint16
	// Binary makes a simple query send the values in binary format. It is set for a BINARY cursor.
	Binary bool
}

// Statement describes a prepared statement.
type Statement struct {
	Params []datum.Type
	// Columns is nil for a statement that returns no rows (NoData). Otherwise it is non-nil, but may be empty.
	Columns []Column
}

// Portal describes a bound statement.
type Portal struct {
	Columns []Column // as in Statement
	Formats []int16  // result format codes from Bind: none, one for all columns, or one per column
}

// Completion describes how a call of Execute or Query ended.
type Completion struct {
	// Tag is the command tag ("INSERT 0 1"). Empty means an empty query.
	Tag string
	// Suspended is true if execution stopped at the row limit. Tag is then empty.
	Suspended bool
}

// RowSink receives the rows of a result as they are produced. Row blocks while the client is slow. An error from
// the sink aborts the statement, which returns that error.
type RowSink interface {
	// Columns is called once before the first row of a statement that returns rows, even if the result is empty.
	// Execute does not call it.
	Columns(cols []Column) error
	// Row receives one row. The caller may reuse the slice after Row returns.
	Row(values []datum.Datum) error
}

// TransactionStatus is the transaction status indicator of ReadyForQuery.
type TransactionStatus byte

// The transaction statuses: not in a transaction block, in one, and in a failed one.
const (
	Idle   TransactionStatus = 'I'
	Active TransactionStatus = 'T'
	Failed TransactionStatus = 'E'
)

// Session holds one client's state: settings, prepared statements, portals and the transaction. It is not safe for
// concurrent use. Cancelling ctx aborts the running statement with SQLSTATE 57014. SQL's PREPARE and DECLARE share
// their namespaces with Parse and Bind.
//
// An error that the client should see must wrap a *pgerror.Error.
type Session interface {
	// Parameters returns the values to report in ParameterStatus messages after startup.
	Parameters() map[string]string
	// Split splits a simple query into statements, and returns none for an empty query. It also closes the unnamed
	// statement and portal.
	Split(ctx context.Context, query string) ([]StatementText, error)
	// Query executes statement number index (starting at 0) of a simple query with count statements. The statements
	// form one implicit transaction, which is committed by the time the last one returns successfully.
	Query(ctx context.Context, text StatementText, index, count int, sink RowSink) (Completion, error)

	// Parse prepares a statement. paramTypes holds type OIDs; zero and missing types are inferred. A query with
	// several statements fails with SQLSTATE 42601, and one with none prepares an empty statement.
	Parse(ctx context.Context, name, query string, paramTypes []uint32) error
	// Statement describes a prepared statement. It fails with SQLSTATE 26000 if the statement does not exist.
	Statement(name string) (*Statement, error)
	// Bind creates a portal from a prepared statement and its parameter values.
	Bind(ctx context.Context, portal, statement string, params []datum.Datum, formats []int16) error
	// Portal describes a portal. It fails with SQLSTATE 34000 if the portal does not exist.
	Portal(name string) (*Portal, error)
	// Execute runs or resumes a portal and returns at most maxRows rows; 0 means no limit. All statements executed
	// before the next Sync form one implicit transaction. last is true if that Sync is known to follow with no
	// further statement in between.
	Execute(ctx context.Context, portal string, maxRows int64, last bool, sink RowSink) (Completion, error)
	// CloseStatement and ClosePortal drop the named statement or portal. An unknown name is ignored.
	CloseStatement(name string)
	ClosePortal(name string)

	// Sync ends the implicit transaction of the statements since the previous Sync, and closes its portals. It
	// returns an error if the commit fails. failed is true if any message since the previous Sync caused an error;
	// the transaction, implicit or explicit, then fails. Sync is also called after each simple query.
	Sync(ctx context.Context, failed bool) error
	Status() TransactionStatus
	// IdleLimit returns how long the client may stay idle after ReadyForQuery, or 0 for no limit. It also returns
	// the error to send if that time expires.
	IdleLimit() (time.Duration, *pgerror.Error)
	// Format returns the session's current settings for converting values to and from text. Its Meter, if set, can
	// interrupt the conversion of large values. The result is valid until the next call.
	Format() *datum.Format
	// Close ends the session and rolls back any open transaction. It is idempotent, but must not be called while
	// another method is running.
	Close()
}
