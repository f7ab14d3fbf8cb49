package txnblock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"unsafe"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// ReplayLog records the statements and actions of a transaction, so that it can be replayed.
type ReplayLog struct {
	Steps    []ReplayStep       // empty if Disabled is true
	pooled   *stepBuffer        // initial backing array of steps, from stepBufferPool
	bytes    int                // approximate size of the steps as the client sent them
	held     memory.Reservation // memory for steps
	Disabled bool
	// results counts the statements that have ended since the transaction first used data or took a snapshot.
	results     int
	explicit    bool // they ran in an explicit block
	hasSnapshot bool // they read one snapshot

	Attempts        int                 // number of replays so far
	Delay           backoff.Exponential // pause before each replay
	Running         bool                // a replay is in progress
	StepInSavepoint bool                // InSavepoint of the step that is being replayed
}

// ReplayStep records one statement or action of a transaction, and the result that the client received.
type ReplayStep struct {
	Statement   prepared.Statement // a copy, because a prepared statement may be closed or replanned
	Params      []datum.Datum
	RowChecksum uint64 // checksum of the returned rows
	Tag         string
	ErrorText   string // error of a failed statement that a savepoint rolled back
	InSavepoint bool   // the statement ran inside a savepoint
	// action, if not nil, is replayed instead of a statement. It performs a savepoint operation, for example.
	Action func(*txn.Transaction) error
}

// Limits on replay. A transaction is not replayed if it has too many steps, if they are too large, or if one
// statement returned too many rows.
const (
	maxSteps     = 1024
	maxStepBytes = 1 << 20
	maxStepRows  = 10_000
)

// Outcome describes one execution of a statement.
type Outcome struct {
	Params   []datum.Datum
	Joined   bool   // the statement was part of the transaction
	HadInput bool   // the statement was COPY FROM
	Rows     int64  // the number of returned rows
	Checksum uint64 // of those rows
	Tag      string
}

// RecordStatement records an executed statement as a replay step of the transaction. A failed statement is recorded
// only if the transaction has a savepoint to roll back to and the error is not a conflict.
func (tx *Block) RecordStatement(st *prepared.Statement, o Outcome, err error) {
	if tx.Txn != nil && (tx.Replay.results > 0 || !tx.Txn.Empty()) {
		tx.Replay.results++
		tx.Replay.explicit = tx.State == ExplicitBlock
		tx.Replay.hasSnapshot = tx.Txn.Snapshot() != nil
	}
	endsAttempt := err != nil && (len(tx.Savepoints) == 0 || IsConflict(err))
	if !o.Joined || tx.Replay.Disabled || endsAttempt {
		return
	}
	if o.Rows > maxStepRows || o.HadInput { // the input of COPY is not retained
		tx.Replay.Disable()
		return
	}
	size, weight := len(st.Text), int64(len(st.Text)+len(st.Name)+len(st.FullText))
	for _, list := range [][]datum.Datum{o.Params, st.Literals} {
		for i := range list {
			weight += list[i].MemoryBytes()
		}
	}
	for i := range o.Params {
		size += int(32 + o.Params[i].MinOutputBytes())
	}
	if size <= maxStepBytes && !tx.Replay.sharesPlanWithRecentStep(st) {
		weight += lexer.EstimateMemory(context.Background(), st.Text) + st.Plan.ExtraBytes()
	}
	tx.Replay.add(&ReplayStep{
		Statement: *st, Params: o.Params, RowChecksum: o.Checksum, Tag: o.Tag,
		ErrorText: ClientErrorText(err), InSavepoint: len(tx.Savepoints) > 0,
	}, size, weight)
}

// recentSteps is the number of steps that are searched for an earlier execution of the same statement.
const recentSteps = 16

// sharesPlanWithRecentStep reports whether a recent step has the same syntax tree and plan as st.
func (l *ReplayLog) sharesPlanWithRecentStep(st *prepared.Statement) bool {
	for i := len(l.Steps) - 1; i >= max(0, len(l.Steps)-recentSteps); i-- {
		if other := &l.Steps[i].Statement; other.Plan == st.Plan && other.Tree == st.Tree {
			return true
		}
	}
	return false
}

// PerformAndRecord applies an action, such as a savepoint operation, to the transaction and records it as a replay
// step.
func (tx *Block) PerformAndRecord(do func(*txn.Transaction) error) error {
	if err := do(tx.Ensure()); err != nil {
		return err
	}
	if !tx.Replay.Disabled && !tx.InRoutine {
		tx.Replay.add(&ReplayStep{Action: do}, 32, 0)
	}
	return nil
}

// add appends a replay step, or disables replay if that would exceed a limit. The size argument approximates the
// bytes that the client sent for the step. The weight argument is the size of the memory that the step keeps alive.
func (l *ReplayLog) add(one *ReplayStep, size int, weight int64) {
	l.bytes += size
	full := len(l.Steps) >= inject.Shrink(inject.ReplayLog, maxSteps, 3) || l.bytes > maxStepBytes
	if full || !l.reserve(weight+int64(unsafe.Sizeof(*one))+int64(len(one.ErrorText))) {
		l.Disable()
		return
	}
	if l.Steps == nil {
		l.pooled = stepBufferPool.Get().(*stepBuffer)
		l.Steps = l.pooled[:0]
	}
	l.Steps = append(l.Steps, *one)
}

// reserve reserves memory for a step and reports whether it succeeded. Once the replay log has grown large, it uses
// only spare memory, so that enough remains for the transaction's later statements.
func (l *ReplayLog) reserve(bytes int64) bool {
	if l.held.Bytes()+bytes <= memory.SmallBytes/2 {
		return l.held.Try(bytes)
	}
	return l.held.TrySpillable(bytes)
}

// stepBuffer is pooled storage that is large enough for the steps of most transactions.
type stepBuffer [64]ReplayStep

var stepBufferPool = sync.Pool{New: func() any { return new(stepBuffer) }}

// reset empties the log for the next transaction and releases its memory.
func (l *ReplayLog) reset() {
	if l.pooled != nil {
		clear(l.pooled[:min(len(l.Steps), len(l.pooled))])
		stepBufferPool.Put(l.pooled)
	}
	l.held.Release()
	*l = ReplayLog{held: l.held}
}

// Truncate discards all but the first n steps.
func (l *ReplayLog) Truncate(n int) {
	l.Steps = slices.Delete(l.Steps, min(n, len(l.Steps)), len(l.Steps))
}

// Disable marks the transaction as not replayable and discards its steps.
func (l *ReplayLog) Disable() {
	l.Disabled = true
	l.Steps = nil
	l.pooled = nil
	l.held.Release()
}

// GuardSideEffect is called by SQL functions whose side effects must not happen in a replay, because the effects
// would persist without the client knowing. Outside a replay, it disables replay for the transaction. During a
// replay, it returns an error. A replay can reach such a function if rows have changed, so that a statement now
// calls a function that its original execution did not call.
func (l *ReplayLog) GuardSideEffect() error {
	if l.Running {
		return ErrReplayDiverged
	}
	l.Disable()
	return nil
}

// ErrReplayDiverged ends a replay that cannot reproduce the original execution.
var ErrReplayDiverged = errors.New("statement returned a different result during replay")

// ClientErrorText returns the text of an error as the client sees it, or "" for nil.
func ClientErrorText(err error) string {
	if err == nil {
		return ""
	}
	if e := pgerror.As(err); e != nil {
		return e.Error() + e.Detail // the detail names the key
	}
	return err.Error()
}

// ReplayWouldShow reports whether the client could notice a replay even if all results were the same. A client that has seen
// a result may rely on the instant of its snapshot, and on having excluded other transactions since its write.
func (tx *Block) ReplayWouldShow() bool {
	onlyStatement := tx.State == Committing && tx.Replay.results == 1 && !tx.Replay.explicit
	if tx.Replay.results == 0 || onlyStatement {
		return false
	}
	return tx.Replay.hasSnapshot || tx.Txn.BelowSerializable() && tx.Txn.Locks.WereLost()
}
