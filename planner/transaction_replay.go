package planner

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// A transaction that hits a conflict is replayed, because applications written for PostgreSQL do not expect error
// 40001. The client may already have received results, and its later statements may depend on them. The transaction
// therefore continues only if the replay produces the same results, row for row, as it does for plain writes and for
// reads of unchanged data. The effect is as if the transaction had started later.

// replayLog records the statements and actions of a transaction, so that it can be replayed.
type replayLog struct {
	steps    []replayStep       // empty if disabled is true
	pooled   *stepBuffer        // initial backing array of steps, from stepBufferPool
	bytes    int                // approximate size of the steps as the client sent them
	held     memory.Reservation // memory for steps
	disabled bool
	// results counts the statements that have ended since the transaction first used data or took a snapshot.
	results     int
	explicit    bool // they ran in an explicit block
	hasSnapshot bool // they read one snapshot

	attempts        int                 // number of replays so far
	delay           backoff.Exponential // pause before each replay
	running         bool                // a replay is in progress
	stepInSavepoint bool                // inSavepoint of the step that is being replayed
}

// replayStep records one statement or action of a transaction, and the result that the client received.
type replayStep struct {
	st          statement // a copy, because a prepared statement may be closed or replanned
	params      []datum.Datum
	rowChecksum uint64 // checksum of the returned rows
	tag         string
	errorText   string // error of a failed statement that a savepoint rolled back
	inSavepoint bool   // the statement ran inside a savepoint
	// action, if not nil, is replayed instead of a statement. It performs a savepoint operation, for example.
	action func(*txn.Transaction) error
}

// Limits on replay. A transaction is not replayed if it has too many steps, if they are too large, or if one
// statement returned too many rows.
const (
	maxSteps       = 1024
	maxStepBytes   = 1 << 20
	maxStepRows    = 10_000
	maxReplays     = 16
	maxReplayTime  = 5 * time.Second
	maxReplayDelay = 16 * time.Millisecond
)

// recordStatement records an executed statement as a replay step of the transaction. A failed statement is recorded
// only if the transaction has a savepoint to roll back to and the error is not a conflict.
func (tx *transaction) recordStatement(r *statementRun, tag string, err error) {
	if tx.txn != nil && (tx.replay.results > 0 || !tx.txn.Empty()) {
		tx.replay.results++
		tx.replay.explicit = tx.state == explicitBlock
		tx.replay.hasSnapshot = tx.txn.Snapshot() != nil
	}
	if !r.joined || tx.replay.disabled || err != nil && (len(tx.savepoints) == 0 || isConflict(err)) {
		return
	}
	if r.rowCount > maxStepRows || r.input != nil { // the input of COPY is not retained
		tx.replay.disable()
		return
	}
	size, weight := len(r.st.text), int64(len(r.st.text)+len(r.st.name)+len(r.st.fullText))
	for _, list := range [][]datum.Datum{r.params, r.st.literals} {
		for i := range list {
			weight += list[i].MemoryBytes()
		}
	}
	for i := range r.params {
		size += int(32 + r.params[i].MinOutputBytes())
	}
	if size <= maxStepBytes && !tx.replay.sharesPlanWithRecentStep(r.st) {
		weight += lexer.EstimateMemory(context.Background(), r.st.text) + r.st.plan.ExtraBytes()
	}
	tx.replay.add(&replayStep{st: *r.st, params: r.params, rowChecksum: r.checksum.sum, tag: tag, errorText: clientErrorText(err), inSavepoint: len(tx.savepoints) > 0}, size, weight)
}

// recentSteps is the number of steps that are searched for an earlier execution of the same statement.
const recentSteps = 16

// sharesPlanWithRecentStep reports whether a recent step has the same syntax tree and plan as st.
func (l *replayLog) sharesPlanWithRecentStep(st *statement) bool {
	for i := len(l.steps) - 1; i >= max(0, len(l.steps)-recentSteps); i-- {
		if other := &l.steps[i].st; other.plan == st.plan && other.tree == st.tree {
			return true
		}
	}
	return false
}

// performAndRecord applies an action, such as a savepoint operation, to the transaction and records it as a replay
// step.
func (tx *transaction) performAndRecord(do func(*txn.Transaction) error) error {
	if err := do(tx.ensure()); err != nil {
		return err
	}
	if !tx.replay.disabled && !tx.inRoutine {
		tx.replay.add(&replayStep{action: do}, 32, 0)
	}
	return nil
}

// add appends a replay step, or disables replay if that would exceed a limit. The size argument approximates the
// bytes that the client sent for the step. The weight argument is the size of the memory that the step keeps alive.
func (l *replayLog) add(one *replayStep, size int, weight int64) {
	l.bytes += size
	if len(l.steps) >= inject.Shrink(inject.ReplayLog, maxSteps, 3) || l.bytes > maxStepBytes || !l.reserve(weight+int64(unsafe.Sizeof(*one))+int64(len(one.errorText))) {
		l.disable()
		return
	}
	if l.steps == nil {
		l.pooled = stepBufferPool.Get().(*stepBuffer)
		l.steps = l.pooled[:0]
	}
	l.steps = append(l.steps, *one)
}

// reserve reserves memory for a step and reports whether it succeeded. Once the replay log has grown large, it uses
// only spare memory, so that enough remains for the transaction's later statements.
func (l *replayLog) reserve(bytes int64) bool {
	if l.held.Bytes()+bytes <= memory.SmallBytes/2 {
		return l.held.Try(bytes)
	}
	return l.held.TrySpillable(bytes)
}

// stepBuffer is pooled storage that is large enough for the steps of most transactions.
type stepBuffer [64]replayStep

var stepBufferPool = sync.Pool{New: func() any { return new(stepBuffer) }}

// reset empties the log for the next transaction and releases its memory.
func (l *replayLog) reset() {
	if l.pooled != nil {
		clear(l.pooled[:min(len(l.steps), len(l.pooled))])
		stepBufferPool.Put(l.pooled)
	}
	l.held.Release()
	*l = replayLog{held: l.held}
}

// truncate discards all but the first n steps.
func (l *replayLog) truncate(n int) {
	l.steps = slices.Delete(l.steps, min(n, len(l.steps)), len(l.steps))
}

// clientErrorText returns the text of an error as the client sees it, or "" for nil.
func clientErrorText(err error) string {
	if err == nil {
		return ""
	}
	if e := pgerror.As(err); e != nil {
		return e.Error() + e.Detail // the detail names the key
	}
	return err.Error()
}

// disable marks the transaction as not replayable and discards its steps.
func (l *replayLog) disable() {
	l.disabled, l.steps, l.pooled = true, nil, nil
	l.held.Release()
}

// guardSideEffect is called by SQL functions whose side effects must not happen in a replay, because the effects
// would persist without the client knowing. Outside a replay, it disables replay for the transaction. During a
// replay, it returns an error. A replay can reach such a function if rows have changed, so that a statement now
// calls a function that its original execution did not call.
func (l *replayLog) guardSideEffect() error {
	if l.running {
		return errReplayDiverged
	}
	l.disable()
	return nil
}

// isConflict reports whether an error is a serialization failure (40001) or a deadlock (40P01). An error that a
// routine has raised itself is not a conflict.
func isConflict(err error) bool {
	e := pgerror.As(err)
	return e != nil && e.Routine != raisedByUser && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// replayable reports whether err is a conflict and the transaction can be replayed. A replay releases the
// transaction's locks, so it is ruled out if the client has requested locks, as with FOR UPDATE. A REPEATABLE READ
// transaction that has met a concurrent update fails, as in PostgreSQL.
func (s *Session) replayable(err error) bool {
	if s.identity.security.active() { // earlier statements would run as the wrong role; the top-level statement replays them
		return false
	}
	return s.tx.txn != nil && !s.tx.inRoutine && !s.tx.replay.disabled && !s.tx.txn.Locks.ClientRelies() && !s.tx.txn.Reads.MetConcurrentUpdate() &&
		s.tx.replay.attempts < maxReplays && isConflict(err) && !s.tx.replayWouldShow()
}

// replayWouldShow reports whether the client could notice a replay even if all results were the same. A client that has seen
// a result may rely on the instant of its snapshot, and on having excluded other transactions since its write.
func (tx *transaction) replayWouldShow() bool {
	onlyStatement := tx.state == committing && tx.replay.results == 1 && !tx.replay.explicit
	if tx.replay.results == 0 || onlyStatement {
		return false
	}
	return tx.replay.hasSnapshot || tx.txn.BelowSerializable() && tx.txn.Locks.WereLost()
}

// replay re-executes the recorded steps in a new transaction. conflict is the error that caused the replay. If the
// steps produce different results, replay restores the original transaction and returns conflict.
func (s *Session) replay(ctx context.Context, conflict error) error {
	was := s.tx.txn
	was.Unlock()
	s.tx.replay.running = true
	defer func() { s.tx.replay.running = false }()
	ctx, cancel := context.WithTimeoutCause(ctx, maxReplayTime, conflict)
	defer cancel()
	for {
		s.tx.replay.attempts++
		s.backend.workload.CountReplay()
		err := s.replayOnce(ctx)
		if err == nil {
			was.Rollback()
			return nil
		}
		again := s.replayable(err)
		s.tx.txn.Rollback()
		switch {
		case ctx.Err() != nil:
			conflict = context.Cause(ctx)
		case again:
			continue
		}
		s.tx.txn = was
		s.tx.replay.disable()
		return conflict
	}
}

// replayOnce makes one attempt to replay the steps. An error means that there was another conflict or that a result
// differed from the original.
func (s *Session) replayOnce(ctx context.Context) error {
	earlier := s.tx.txn
	s.tx.txn = nil
	work := s.tx.ensure() // even without steps, because later statements need a transaction
	work.InheritRevision(earlier)
	if err := pauseBeforeRetry(ctx, s.tx.replay.delay.Next(time.Millisecond, maxReplayDelay)); err != nil {
		return err
	}
	for i := range s.tx.replay.steps {
		was := &s.tx.replay.steps[i]
		if was.action != nil {
			if err := was.action(work); err != nil {
				return err
			}
			continue
		}
		s.tx.replay.stepInSavepoint = was.inSavepoint
		r := statementRun{s: s, st: &was.st, params: was.params, replayed: true}
		tag, err := r.runToCompletion(ctx)
		if err != nil && (isConflict(err) || was.errorText == "") {
			return err
		}
		if s.tx.replay.disabled || r.checksum.sum != was.rowChecksum || tag != was.tag || clientErrorText(err) != was.errorText {
			return errReplayDiverged
		}
	}
	return nil
}

var errReplayDiverged = errors.New("statement returned a different result during replay")

// runToCompletion executes a replayed statement, discards its rows and returns its command tag.
func (r *statementRun) runToCompletion(ctx context.Context) (tag string, err error) {
	defer r.close()
	if err := r.start(ctx); err != nil {
		return "", err
	}
	for n := int64(0); ; n++ {
		_, ok, err := r.next(ctx)
		if err != nil {
			return "", err
		}
		if !ok {
			return r.result.Tag(n), nil
		}
	}
}

// rowSeed is the seed for all row checksums. It can be random because the checksums never leave the process.
var rowSeed = maphash.MakeSeed()

// rowChecksum is a checksum of the rows that a statement has returned to the client.
type rowChecksum struct {
	sum     uint64
	sorted  bool   // the order of the rows affects sum
	encoded []byte // reused buffer
}

// add adds a row to the checksum.
func (c *rowChecksum) add(ctx context.Context, row []datum.Datum) error {
	const prime, piece, long = 1099511628211, 64 << 10, 1 << 20
	sum := uint64(0)
	c.encoded = c.encoded[:0]
	for i := range row {
		if row[i].MemoryBytes() > long {
			one, err := hashLargeValue(ctx, row[i])
			if err != nil {
				return err
			}
			c.encoded = binary.LittleEndian.AppendUint64(c.encoded, one)
			continue
		}
		if c.encoded = datum.AppendDatum(c.encoded, row[i]); len(c.encoded) > piece { // a row may contain the same large value many times
			sum, c.encoded = (sum+maphash.Bytes(rowSeed, c.encoded))*prime, c.encoded[:0]
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	if c.sorted {
		c.sum *= prime
	}
	c.sum += sum + maphash.Bytes(rowSeed, c.encoded)
	return nil
}

// hashLargeValue hashes a large value. It uses timeslice.RunDetached so that the caller remains cancelable.
func hashLargeValue(ctx context.Context, v datum.Datum) (uint64, error) {
	sum, err := timeslice.RunDetached(ctx, func() (uint64, error) { return maphash.Bytes(rowSeed, datum.AppendDatum(nil, v)), nil })
	if err != nil {
		return 0, context.Cause(ctx)
	}
	return sum, nil
}
