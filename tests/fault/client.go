package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	operationTimeout = 10 * time.Second
	connectTimeout   = 3 * time.Second
	// operationsPerConnection is the average number of operations after which a client reconnects to a random node.
	operationsPerConnection = 50
)

// outcome is the result of an operation as known to the client.
type outcome uint8

const (
	done     outcome = iota // the operation was acknowledged
	rejected                // the operation had no effect and never will
	unknown                 // the operation may have taken effect, or may do so later
)

func (o outcome) String() string { return [...]string{"done", "refused", "unknown"}[o] }

// result records the outcome and timing of one operation.
type result struct {
	outcome
	client         int
	call, returned int64 // times on the history's clock
	steps          []string
	err            error
}

// before reports whether r was acknowledged before other began.
func (r *result) before(other *result) bool { return r.outcome == done && r.returned < other.call }

// client runs operations one at a time on a connection to a node.
type client struct {
	id      int
	traffic string
	nodes   []*node
	rnd     *rand.Rand
	log     *history
	tally   *outcomeCounts
	verdict *verdict
	// transactions is true if the server supports BEGIN and COMMIT.
	transactions bool
	timeout      time.Duration // of an operation

	conn *pgx.Conn
	node *node
}

// ensureConnected connects the client to a random node if it has no connection, and occasionally replaces a working
// connection. It returns false if connecting fails.
func (c *client) ensureConnected(ctx context.Context) bool {
	if c.conn != nil && (c.conn.IsClosed() || c.rnd.IntN(operationsPerConnection) == 0) {
		c.close()
	}
	if c.conn != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	n := c.nodes[c.rnd.IntN(len(c.nodes))]
	dsn := n.DSN()
	if c.id%3 == 2 { // both paths must work on the same rows at the same time
		dsn += "&ssmr.direct_execution=off"
	}
	conn, err := n.ConnectDSN(ctx, dsn)
	if err != nil {
		return false
	}
	c.conn, c.node = conn, n
	// Choose the default isolation level at random, because statements outside of explicit transactions must keep
	// the same invariants under READ COMMITTED and SERIALIZABLE.
	level := []string{"read committed", "serializable"}[c.rnd.IntN(2)]
	if _, err := conn.Exec(ctx, "SET default_transaction_isolation = '"+level+"'"); err != nil {
		c.close()
		return false
	}
	return true
}

func (c *client) close() {
	if c.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.conn.Close(ctx)
	c.conn = nil
}

// operation is a client operation in progress. It collects notes for the history.
type operation struct {
	conn            *pgx.Conn
	steps           []string
	usedTransaction bool // the operation began an explicit transaction
	// readCommitted is true if the operation's explicit transaction ran at READ COMMITTED.
	readCommitted bool
}

// note adds a line to the operation's record in the history.
func (o *operation) note(format string, args ...any) {
	o.steps = append(o.steps, fmt.Sprintf(format, args...))
}

// run runs f as one operation and writes it to the history, together with the notes that f adds. The error that f
// returns determines the outcome.
func (c *client) run(what string, f func(ctx context.Context, o *operation) error) result {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	o := &operation{conn: c.conn}
	late := time.AfterFunc(c.timeout/2, func() { c.node.cluster.dumpLocks(fmt.Sprintf("%s operation of client %d is slow", c.traffic, c.id)) })
	defer late.Stop()
	r := result{client: c.id, call: c.log.now()}
	r.err = f(ctx, o)
	r.returned, r.steps = c.log.now(), o.steps
	if ctx.Err() != nil && !c.conn.IsClosed() && c.conn.PgConn().TxStatus() != 'I' {
		_ = c.conn.Close(context.Background()) // the timeout has kept ROLLBACK from being sent
	}
	r.outcome = outcomeOf(r.err)
	c.tally.count(r, o.usedTransaction)
	l := historyEntry{Who: c.traffic, Client: c.id, Node: c.node.Name, From: r.call, To: r.returned, Do: what, Outcome: r.outcome.String(), Steps: o.steps}
	if r.err != nil {
		l.Got = describeError(r.err)
	}
	c.log.write(l)
	if o.readCommitted && r.err != nil && codeOf(r.err) == "40001" {
		c.node.cluster.losses.addSerializationFailure(l)
	}
	why := violationOf(r.err, o.usedTransaction)
	if why == "" && !c.conn.IsClosed() && isClientError(r.err) {
		why = "an error in the client"
	}
	if why != "" {
		c.verdict.add(violation{where: c.traffic, what: why, text: fmt.Sprintf("%s at %s, on %s: %s\n%s",
			what, time.Duration(r.call), c.node.Name, describeError(r.err), strings.Join(o.steps, "\n"))})
	}
	return r
}

// rolledBackError wraps the error of a transaction that was rolled back or never sent COMMIT, and so had no effect.
type rolledBackError struct{ error }

// Unwrap returns the underlying error.
func (u rolledBackError) Unwrap() error { return u.error }

// withSavepointRollback sets a savepoint, runs f, and rolls back to the savepoint.
func (o *operation) withSavepointRollback(ctx context.Context, f func() error) error {
	if _, err := o.conn.Exec(ctx, "SAVEPOINT before"); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	_, err := o.conn.Exec(ctx, "ROLLBACK TO before")
	return err
}

// Statements that begin a transaction. Each names its isolation level, so that no workload depends on the server's
// default.
const (
	beginReadCommitted  = "BEGIN ISOLATION LEVEL READ COMMITTED"
	beginRepeatableRead = "BEGIN ISOLATION LEVEL REPEATABLE READ"
	beginSerializable   = "BEGIN ISOLATION LEVEL SERIALIZABLE"
	beginSnapshot       = beginSerializable + " READ ONLY"
)

// beginEither returns a BEGIN statement with a random isolation level, for workloads whose invariants must hold at
// both levels.
func (c *client) beginEither() string {
	return []string{beginReadCommitted, beginSerializable}[c.rnd.IntN(2)]
}

// transaction runs f between BEGIN and COMMIT. If f fails, the transaction is rolled back.
func (o *operation) transaction(ctx context.Context, begin string, f func() error) error {
	return o.transactionEndedBy(ctx, begin, f, func() (pgconn.CommandTag, error) { return o.conn.Exec(ctx, "COMMIT") })
}

// transactionEndedBy is like transaction, but calls commit to end the transaction.
func (o *operation) transactionEndedBy(ctx context.Context, begin string, f func() error, commit func() (pgconn.CommandTag, error)) error {
	o.usedTransaction, o.readCommitted = true, begin == beginReadCommitted
	if _, err := o.conn.Exec(ctx, begin); err != nil {
		return rolledBackError{err}
	}
	if err := f(); err != nil {
		if !o.conn.IsClosed() {
			if _, rollback := o.conn.Exec(ctx, "ROLLBACK"); rollback != nil {
				err = errors.Join(err, rollback)
			}
		}
		return rolledBackError{err}
	}
	tag, err := commit()
	if err == nil && tag.String() != "COMMIT" {
		return rolledBackError{fmt.Errorf("COMMIT returned the command tag %s", tag)}
	}
	return err
}

// wrongResultError reports that the server returned an incorrect result.
type wrongResultError string

// Error describes the incorrect result.
func (w wrongResultError) Error() string { return string(w) }

// abandonedError reports that the client abandoned an operation, for example because there was nothing to do.
type abandonedError string

// Error returns the reason.
func (g abandonedError) Error() string { return string(g) }

// ambiguousError replaces an error of the server that may have followed a commit.
type ambiguousError string

// Error describes the server's error.
func (a ambiguousError) Error() string { return string(a) }

// isClientError reports whether err is unexpected, and comes neither from the server nor from the network. Examples are a wrong
// number of parameters, and a result that the driver cannot scan.
func isClientError(err error) bool {
	expected := []any{new(*pgconn.PgError), new(*pgconn.ConnectError), new(net.Error), new(abandonedError), new(ambiguousError)}
	lost := []error{io.EOF, io.ErrUnexpectedEOF, pgconn.ErrConnClosed, context.Canceled}
	return err != nil && !slices.ContainsFunc(expected, func(target any) bool { return errors.As(err, target) }) &&
		!slices.ContainsFunc(lost, func(target error) bool { return errors.Is(err, target) })
}

// outcomeOf maps an error to an outcome according to ssmr's guarantees. A lost connection, a timeout, SQLSTATE
// 40003 and the classes 08 and XX leave the outcome unknown. Every other SQLSTATE means that the operation had no
// effect.
func outcomeOf(err error) outcome {
	if _, ok := errors.AsType[rolledBackError](err); ok {
		return rejected
	}
	var pg *pgconn.PgError
	switch {
	case err == nil:
		return done
	case !errors.As(err, &pg): // pgconn.SafeToRetry is no help: it can be true for a query that was sent
		return unknown
	case pg.Code == "40003" || pg.Code[:2] == "XX" || pg.Code[:2] == "08":
		return unknown
	}
	return rejected
}

// violationOf returns a description of err if neither failures nor concurrency can explain it. Otherwise it returns
// "".
func violationOf(err error, begun bool) string {
	if wrong, ok := errors.AsType[wrongResultError](err); ok {
		return string(wrong)
	}
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return ""
	}
	switch pg.Code[:2] {
	case "XX":
		return "an internal error"
	case "0A", "21", "22", "25", "26", "34", "42":
		return "an unexpected error"
	case "40":
		if pg.Code == "40P01" && !begun {
			return "a deadlock reported to a single statement"
		}
	}
	return ""
}

func describeError(err error) string {
	var pg *pgconn.PgError
	if !errors.As(err, &pg) {
		return err.Error()
	}
	text := pg.Code + " " + pg.Message
	if pg.Detail != "" {
		text += " (" + pg.Detail + ")"
	}
	return text
}

// codeOf returns the name under which an error is counted.
func codeOf(err error) string {
	var pg *pgconn.PgError
	var gave abandonedError
	switch {
	case errors.As(err, &pg):
		return pg.Code
	case errors.As(err, &gave):
		return string(gave)
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	}
	return "connection"
}

// outcomeCounts counts the outcomes and error codes of one workload.
type outcomeCounts struct {
	mu       sync.Mutex // guards the fields below
	outcomes [3]int
	codes    map[string]int
}

func (t *outcomeCounts) count(r result, begun bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcomes[r.outcome]++
	if r.err != nil {
		if t.codes == nil {
			t.codes = make(map[string]int)
		}
		code := codeOf(r.err)
		if code == "40001" && !begun {
			code = "40001 alone" // counted separately, because the server retries single statements
		}
		t.codes[code]++
	}
}

func (t *outcomeCounts) done() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.outcomes[done]
}

func (t *outcomeCounts) code(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.codes[name]
}

// String formats the counts.
func (t *outcomeCounts) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := fmt.Sprintf("%d done, %d rejected, %d unknown", t.outcomes[done], t.outcomes[rejected], t.outcomes[unknown])
	if len(t.codes) > 0 {
		text += ", errors " + strings.TrimPrefix(fmt.Sprint(t.codes), "map")
	}
	return text
}
