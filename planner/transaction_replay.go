package planner

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"sync"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/timeslice"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/execute"
)

// A transaction that hits a conflict is replayed, because applications written for PostgreSQL do not expect error
// 40001. The client may already have received results, and its later statements may depend on them. The transaction
// therefore continues only if the replay produces the same results, row for row. The effect is as if the
// transaction had started later. Writes, and reads of unchanged data, satisfy this condition.

// replayStep records one statement or action of a transaction, and the result that the client received.
type replayStep struct {
	st          statement // a copy, because a prepared statement may be closed or replanned
	params      []datum.Datum
	rowChecksum uint64 // checksum of the returned rows
	tag         string
	errorText   string // error of a failed statement that a savepoint rolled back
	inSavepoint bool   // the statement ran inside a savepoint
	// action, if not nil, is replayed instead of a statement. It performs a savepoint operation, for example.
	action func(*execute.Transaction) error
}

// Limits on replay. A transaction is not replayed if it has too many steps, if they are too large, or if one
// statement returned too many rows.
const (
	maxSteps      = 1024
	maxStepBytes  = 1 << 20
	maxStepRows   = 10_000
	maxReplays    = 16
	maxReplayTime = 5 * time.Second
)

// recordStatement records an executed statement as a replay step of the transaction. A failed statement is recorded
// only if a savepoint can roll it back.
func (s *Session) recordStatement(r *statementRun, tag string, err error) {
	if !r.joined || s.tx.replayDisabled || err != nil && (len(s.tx.savepoints) == 0 || isConflict(err)) {
		return
	}
	if r.rowCount > maxStepRows || r.input != nil { // the input of COPY is not retained
		s.disableReplay()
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
	if size <= maxStepBytes && !s.tx.sharesPlanWithRecentStep(r.st) {
		weight += lexer.EstimateMemory(context.Background(), r.st.text) + r.st.plan.ExtraBytes()
	}
	s.addStep(&replayStep{st: *r.st, params: r.params, rowChecksum: r.rowChecksum, tag: tag, errorText: clientErrorText(err), inSavepoint: len(s.tx.savepoints) > 0}, size, weight)
}

// recentSteps is the number of steps that are searched for an earlier execution of the same statement.
const recentSteps = 16

// sharesPlanWithRecentStep reports whether a recent step has the same syntax tree and plan as st.
func (t *transaction) sharesPlanWithRecentStep(st *statement) bool {
	for i := len(t.steps) - 1; i >= max(0, len(t.steps)-recentSteps); i-- {
		if other := &t.steps[i].st; other.plan == st.plan && other.tree == st.tree {
			return true
		}
	}
	return false
}

// performAndRecord applies an action, such as a savepoint operation, to the transaction and records it as a replay
// step.
func (s *Session) performAndRecord(do func(*execute.Transaction) error) error {
	if err := do(s.ensureTxn()); err != nil {
		return err
	}
	if !s.tx.replayDisabled {
		s.addStep(&replayStep{action: do}, 32, 0)
	}
	return nil
}

// addStep appends a replay step, or disables replay if that would exceed a limit. size approximates the bytes that
// the client sent for the step, and weight is the memory that the step references.
func (s *Session) addStep(one *replayStep, size int, weight int64) {
	s.tx.stepBytes += size
	if len(s.tx.steps) >= maxSteps || s.tx.stepBytes > maxStepBytes || !s.reserveStepMemory(weight+int64(unsafe.Sizeof(*one))+int64(len(one.errorText))) {
		s.disableReplay()
		return
	}
	if s.tx.steps == nil {
		s.tx.pooledSteps = stepBufferPool.Get().(*stepBuffer)
		s.tx.steps = s.tx.pooledSteps[:0]
	}
	s.tx.steps = append(s.tx.steps, *one)
}

// reserveStepMemory reserves memory for a step and reports whether it succeeded. A large transaction takes only
// spare memory, to leave enough for its later statements.
func (s *Session) reserveStepMemory(bytes int64) bool {
	held := &s.tx.held
	if held.Account = s.startup.Memory; held.Bytes()+bytes <= memory.SmallBytes/2 {
		return held.Try(bytes)
	}
	return held.TrySpillable(bytes)
}

// stepBuffer is pooled storage that is large enough for the steps of most transactions.
type stepBuffer [64]replayStep

var stepBufferPool = sync.Pool{New: func() any { return new(stepBuffer) }}

// end releases the transaction's memory and resets it to the zero value.
func (t *transaction) end() {
	if room := t.pooledSteps; room != nil {
		clear(room[:min(len(t.steps), len(room))])
		stepBufferPool.Put(room)
	}
	t.held.Release()
	*t = transaction{}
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

// disableReplay marks the transaction as not replayable and discards its steps.
func (s *Session) disableReplay() {
	s.tx.replayDisabled, s.tx.steps, s.tx.pooledSteps = true, nil, nil
	s.tx.held.Release()
}

// guardSideEffect is called by SQL functions whose side effects must not happen in a replay, because they would
// persist without the client knowing. Outside a replay, it disables replay. During a replay, it fails; a statement
// can first reach the function then if rows have changed.
func (s *Session) guardSideEffect() error {
	if s.tx.replaying {
		return errReplayDiverged
	}
	s.disableReplay()
	return nil
}

// isConflict reports whether an error is a serialization failure (40001) or a deadlock (40P01).
func isConflict(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// replayable reports whether err is a conflict and the transaction can be replayed. A replay releases the
// transaction's locks, so a lock-dependent transaction cannot be replayed.
func (s *Session) replayable(err error) bool {
	if s.security.active() { // earlier statements would run as the wrong role; the top-level statement replays them
		return false
	}
	return s.tx.txn != nil && !s.tx.replayDisabled && !s.tx.txn.ReliesOnLocks() && s.tx.replays < maxReplays && isConflict(err)
}

// replay re-executes the recorded steps in a new transaction. conflict is the error that caused the replay. If the
// steps produce different results, replay restores the original transaction and returns conflict.
func (s *Session) replay(ctx context.Context, conflict error) error {
	was := s.tx.txn
	was.Unlock()
	s.tx.replaying = true
	defer func() { s.tx.replaying = false }()
	ctx, cancel := context.WithTimeoutCause(ctx, maxReplayTime, conflict)
	defer cancel()
	for {
		s.tx.replays++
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
		s.disableReplay()
		return conflict
	}
}

// replayOnce makes one attempt to replay the steps. An error means that there was another conflict or that a result
// differed from the original.
func (s *Session) replayOnce(ctx context.Context) error {
	s.tx.txn = nil
	work := s.ensureTxn() // even without steps, because later statements need a transaction
	select {
	case <-time.After(time.Duration(s.tx.replays) * time.Millisecond):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for i := range s.tx.steps {
		was := &s.tx.steps[i]
		if was.action != nil {
			if err := was.action(work); err != nil {
				return err
			}
			continue
		}
		s.tx.stepInSavepoint = was.inSavepoint
		r := statementRun{s: s, st: &was.st, params: was.params, replayed: true}
		tag, err := r.runToCompletion(ctx)
		if err != nil && (isConflict(err) || was.errorText == "") {
			return err
		}
		if r.rowChecksum != was.rowChecksum || tag != was.tag || clientErrorText(err) != was.errorText {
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

// addToChecksum adds a row to the checksum of the rows returned to the client. Row order affects the checksum only
// if the output is sorted.
func (r *statementRun) addToChecksum(ctx context.Context, row []datum.Datum) error {
	const prime, piece, long = 1099511628211, 64 << 10, 1 << 20
	sum := uint64(0)
	r.encoded = r.encoded[:0]
	for i := range row {
		if row[i].MemoryBytes() > long {
			one, err := hashLargeValue(ctx, row[i])
			if err != nil {
				return err
			}
			r.encoded = binary.LittleEndian.AppendUint64(r.encoded, one)
			continue
		}
		if r.encoded = datum.AppendDatum(r.encoded, row[i]); len(r.encoded) > piece { // a row may contain the same large value many times
			sum, r.encoded = (sum+maphash.Bytes(rowSeed, r.encoded))*prime, r.encoded[:0]
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	if r.sorted {
		r.rowChecksum *= prime
	}
	r.rowChecksum += sum + maphash.Bytes(rowSeed, r.encoded)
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
