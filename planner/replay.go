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
	"github.com/ssmr/ssmr/internal/turns"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/execute"
)

// A transaction that meets a conflict is executed again: applications that were written for
// PostgreSQL do not expect 40001. What the client was told of its statements may have been
// sent, and the next ones may follow from it: the transaction goes on only where it
// tells the same, row for row. Then it is as if it had come later. Writes do, and reads of what
// has not changed.

// step is a part of a transaction, and what its client was told.
type step struct {
	st     statement // a copy: a prepared one may be forgotten, or get another plan
	params []datum.Datum
	sum    uint64 // of the rows
	tag    string
	failed string // why it has failed: a savepoint took it back
	nested bool   // there were savepoints
	// savepoint, where it is not nil, is what was done to a savepoint, in place of a statement.
	savepoint func(*execute.Transaction) error
}

// The bounds of what is kept of a transaction, and told by one of its statements; a larger
// one is not executed again.
const (
	maxSteps     = 1024
	maxStepBytes = 1 << 20
	maxStepRows  = 10_000
	maxReplays   = 16
	maxReplaying = 5 * time.Second
)

// record keeps a statement that has been executed as part of the transaction. One that has
// failed matters only where a savepoint can take it back.
func (s *Session) record(r *running, tag string, err error) {
	if !r.joined || s.tx.fixed || err != nil && (len(s.tx.savepoints) == 0 || conflicts(err)) {
		return
	}
	if r.count > maxStepRows || r.input != nil { // the rows that COPY has read are not kept
		s.fix()
		return
	}
	size, weight := len(r.st.text), int64(len(r.st.text)+len(r.st.name)+len(r.st.whole))
	for _, list := range [][]datum.Datum{r.params, r.st.literals} {
		for i := range list {
			weight += list[i].MemoryBytes()
		}
	}
	for i := range r.params {
		size += int(32 + r.params[i].LeastBytes())
	}
	if size <= maxStepBytes && !s.tx.shares(r.st) {
		weight += dialect.Weight(context.Background(), r.st.text) + planWeight(r.st.plan)
	}
	s.addStep(&step{st: *r.st, params: r.params, sum: r.sum, tag: tag, failed: failure(err), nested: len(s.tx.savepoints) > 0}, size, weight)
}

// lastSteps are looked through for a statement that was executed before.
const lastSteps = 16

// shares reports whether one of the last steps has a statement's tree and plan.
func (t *transaction) shares(st *statement) bool {
	for i := len(t.steps) - 1; i >= max(0, len(t.steps)-lastSteps); i-- {
		if other := &t.steps[i].st; other.plan == st.plan && other.tree == st.tree {
			return true
		}
	}
	return false
}

// perform does something to a savepoint of the transaction, and records it.
func (s *Session) perform(do func(*execute.Transaction) error) error {
	if err := do(s.join()); err != nil {
		return err
	}
	if !s.tx.fixed {
		s.addStep(&step{savepoint: do}, 32, 0)
	}
	return nil
}

// addStep keeps a step, if there is room. size is about what the client has sent for it, weight the memory that it refers to.
func (s *Session) addStep(one *step, size int, weight int64) {
	s.tx.stepBytes += size
	if len(s.tx.steps) >= maxSteps || s.tx.stepBytes > maxStepBytes || !s.holdStep(weight+int64(unsafe.Sizeof(*one))+int64(len(one.failed))) {
		s.fix()
		return
	}
	if s.tx.steps == nil {
		s.tx.firstSteps = spareSteps.Get().(*firstSteps)
		s.tx.steps = s.tx.firstSteps[:0]
	}
	s.tx.steps = append(s.tx.steps, *one)
}

// holdStep reports whether there is memory for a step. Large transactions leave room for their statements to come.
func (s *Session) holdStep(bytes int64) bool {
	held := &s.tx.held
	if held.Account = s.start.Memory; held.Bytes()+bytes <= memory.SmallBytes/2 {
		return held.Try(bytes)
	}
	return held.Offer(bytes)
}

// firstSteps is room for all steps of most transactions.
type firstSteps [64]step

var spareSteps = sync.Pool{New: func() any { return new(firstSteps) }}

// end forgets the transaction.
func (t *transaction) end() {
	if room := t.firstSteps; room != nil {
		clear(room[:min(len(t.steps), len(room))])
		spareSteps.Put(room)
	}
	t.held.Release()
	*t = transaction{}
}

// failure is what a client is told of an error.
func failure(err error) string {
	if err == nil {
		return ""
	}
	if e := pgerror.As(err); e != nil {
		return e.Error() + e.Detail // which names the key
	}
	return err.Error()
}

// fix says that the transaction cannot be executed again.
func (s *Session) fix() {
	s.tx.fixed, s.tx.steps, s.tx.firstSteps = true, nil, nil
	s.tx.held.Release()
}

// once is fix for a function that a replay must not call: its effect would stay, and the client would not know of it.
// A statement may come to it only then, by rows that have changed.
func (s *Session) once() error {
	if s.tx.replaying {
		return errToldOtherwise
	}
	s.fix()
	return nil
}

// conflicts reports whether an error is 40001.
func conflicts(err error) bool {
	e := pgerror.As(err)
	return e != nil && (e.Code == pgerror.SerializationFailure || e.Code == pgerror.DeadlockDetected)
}

// replayable reports whether an error is a conflict of a transaction that can be executed
// again. Its locks would be given up for that.
func (s *Session) replayable(err error) bool {
	if s.security.active() { // the earlier statements would run as another role; the top-level statement replays them
		return false
	}
	return s.tx.work != nil && !s.tx.fixed && !s.tx.work.ReliesOnLocks() && s.tx.replays < maxReplays && conflicts(err)
}

// replay executes the transaction's statements again, in a new one. conflict is why;
// it is returned where they tell something else than they did, and the transaction stays as
// it was.
func (s *Session) replay(ctx context.Context, conflict error) error {
	was := s.tx.work
	was.Unlock()
	s.tx.replaying = true
	defer func() { s.tx.replaying = false }()
	ctx, cancel := context.WithTimeoutCause(ctx, maxReplaying, conflict)
	defer cancel()
	for {
		s.tx.replays++
		err := s.replayOnce(ctx)
		if err == nil {
			was.Rollback()
			return nil
		}
		again := s.replayable(err)
		s.tx.work.Rollback()
		switch {
		case ctx.Err() != nil:
			conflict = context.Cause(ctx)
		case again:
			continue
		}
		s.tx.work = was
		s.fix()
		return conflict
	}
}

// replayOnce executes the statements again. An error is a conflict, or says that they
// do not tell what they told.
func (s *Session) replayOnce(ctx context.Context) error {
	s.tx.work = nil
	work := s.join() // also where there are no statements: what follows is part of it
	select {
	case <-time.After(time.Duration(s.tx.replays) * time.Millisecond):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	for i := range s.tx.steps {
		was := &s.tx.steps[i]
		if was.savepoint != nil {
			if err := was.savepoint(work); err != nil {
				return err
			}
			continue
		}
		s.tx.nested = was.nested
		r := running{s: s, st: &was.st, params: was.params, replayed: true}
		tag, err := r.toEnd(ctx)
		if err != nil && (conflicts(err) || was.failed == "") {
			return err
		}
		if r.sum != was.sum || tag != was.tag || failure(err) != was.failed {
			return errToldOtherwise
		}
	}
	return nil
}

var errToldOtherwise = errors.New("a statement has another result than it had")

// toEnd executes a statement that was executed before.
func (r *running) toEnd(ctx context.Context) (tag string, err error) {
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

// rowSeed is the same for all sums of rows, which do not leave the process.
var rowSeed = maphash.MakeSeed()

// sumUp adds a row to what the client was told.
func (r *running) sumUp(ctx context.Context, row []datum.Datum) error {
	const prime, piece, long = 1099511628211, 64 << 10, 1 << 20
	sum := uint64(0)
	r.encoded = r.encoded[:0]
	for i := range row {
		if row[i].MemoryBytes() > long {
			one, err := hashAside(ctx, row[i])
			if err != nil {
				return err
			}
			r.encoded = binary.LittleEndian.AppendUint64(r.encoded, one)
			continue
		}
		if r.encoded = datum.AppendDatum(r.encoded, row[i]); len(r.encoded) > piece { // a row may have one large value many times
			sum, r.encoded = (sum+maphash.Bytes(rowSeed, r.encoded))*prime, r.encoded[:0]
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
	}
	if r.sorted {
		r.sum *= prime
	}
	r.sum += sum + maphash.Bytes(rowSeed, r.encoded)
	return nil
}

// hashAside is the hash of a long value, by turns.Aside.
func hashAside(ctx context.Context, v datum.Datum) (uint64, error) {
	sum, err := turns.Aside(ctx, func() (uint64, error) { return maphash.Bytes(rowSeed, datum.AppendDatum(nil, v)), nil })
	if err != nil {
		return 0, context.Cause(ctx)
	}
	return sum, nil
}
