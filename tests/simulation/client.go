package main

import (
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/tests/lib/checker"
)

// errGivenUp ends a statement that has taken too long. The statement had no effect.
var errGivenUp = errors.New("gave up")

// errResultLost reports that the transaction committed but its result was lost.
var errResultLost = errors.New("committed, but the result was lost")

// client runs its planned transactions one after another.
type client struct {
	n     int
	node  *node
	next  int64 // counter for nextValue
	done  int   // number of transactions started
	ended bool  // all transactions have finished
	rec   *txnRecord
}

// run runs the client's remaining transactions. If the node crashes, the transaction in flight keeps an unknown
// outcome, and run is called again after the restart.
func (c *client) run(t *task) {
	list := t.w.plan.Clients[c.n].Transactions
	for c.done < len(list) {
		plan := &list[c.done]
		c.done++
		if plan.Pause > 0 {
			t.sleep(between(t.rng, 0, micros(plan.Pause)))
		}
		c.transaction(t, plan)
	}
	c.ended = true
	t.w.clients--
	t.w.tracef("client %d has ended", c.n)
}

// begin starts recording a transaction. Its outcome is unknown until end is called.
func (c *client) begin(t *task) *txnRecord {
	c.rec = &txnRecord{client: c.n, invoke: t.w.now, outcome: checker.Unknown}
	t.w.records = append(t.w.records, c.rec)
	return c.rec
}

// end records the outcome of the current transaction.
func (c *client) end(t *task, outcome checker.Outcome, note string) {
	c.rec.outcome, c.rec.complete, c.rec.note = outcome, t.w.now, note
	t.w.tracef("%s", c.rec)
}

// nextValue returns a value that is unique across all clients.
func (c *client) nextValue() int64 {
	c.next++
	return int64(c.n+1)*1000 + c.next
}

func (c *client) transaction(t *task, plan *transactionPlan) {
	switch plan.Way {
	case wayMove:
		c.move(t, plan)
	case wayWriteCopies, wayReadCopy:
		c.runOnReferenceTable(t, plan)
	case waySingle:
		c.runSingleObject(t, plan.Ops[0])
	default:
		c.runMultiObject(t, plan)
	}
}

// runSingleObject runs a statement on one object, outside of a transaction.
func (c *client) runSingleObject(t *task, op opPlan) {
	rec := c.begin(t)
	rec.ops = []recordedOp{{do: op.Do, key: op.Key}}
	o := &rec.ops[0]
	if op.Do == doRead {
		chunk, err := c.readOne(t, op.Key)
		switch {
		case err != nil:
			c.end(t, checker.Failed, err.Error())
		default:
			o.known = true
			for _, row := range chunk.Rows {
				_, o.list = t.w.decodeRow(row)
				o.effective = true
			}
			c.end(t, checker.Committed, "")
		}
		return
	}
	if op.Do != doDelete {
		o.value = c.nextValue()
	}
	effect, err := c.writeOne(t, op, o.value)
	var u *noResponseError
	switch {
	case errors.As(err, &u) && u.unknown:
		c.end(t, checker.Unknown, err.Error())
	case err != nil:
		c.end(t, checker.Failed, err.Error())
	default:
		o.known, o.effective = true, effect
		c.end(t, checker.Committed, "")
		if op.Do == doDelete && effect {
			c.node.release(t, op.Key)
		}
	}
}

// maxRounds limits how often a statement is retried, for example to follow an object to another partition.
const maxRounds = 60

// readOne reads an object, following redirects to its partition.
func (c *client) readOne(t *task, k int) (*command.ReadChunk, error) {
	r := &objectRef{key: k}
	table := t.w.table(k)
	for range maxRounds {
		if err := c.node.locate(t, r); err != nil {
			return nil, errGivenUp
		}
		if r.unassigned {
			return &command.ReadChunk{}, nil
		}
		chunk, err := c.node.read(t, r.part, &command.Read{
			Table: table.ID, Schema: table.Version, Targets: []command.Target{r.target(t.w)}, PushdownExpr: programs.read, Limit: -1,
		})
		if err != nil {
			return nil, errGivenUp
		}
		if chunk.Err != nil {
			t.w.fail("a read failed: %v", chunk.Err)
			return chunk, nil
		}
		if again, err := c.handleRejection(t, []*objectRef{r}, chunk.Rejection); err != nil {
			return nil, err
		} else if again {
			continue
		}
		if len(chunk.Absent) == 0 {
			return chunk, nil
		}
		if final, err := c.node.confirmAbsent(t, r); err != nil {
			return nil, errGivenUp
		} else if final {
			return chunk, nil
		}
	}
	return nil, errGivenUp
}

// handleRejection handles a partition's rejection of a command, if there is one. again is true if the statement
// must be sent again.
func (c *client) handleRejection(t *task, refs []*objectRef, rejection *command.Rejection) (again bool, err error) {
	if rejection == nil {
		return false, nil
	}
	switch rejection.Reason {
	case command.WrongPartition:
		c.node.handleRedirects(t, refs, rejection)
		if t.rng.IntN(3) == 0 {
			t.sleep(between(t.rng, 100, 1000))
		}
	case command.NotArrived, command.Busy, command.Locked:
		t.sleep(between(t.rng, 300, 3000))
	case command.LayoutOld:
		c.node.refreshCatalog(t)
	case command.Expired:
		return false, &noResponseError{unknown: true}
	default:
		return false, fmt.Errorf("rejected: %s", rejection.Reason)
	}
	return true, nil
}

// writeCommand builds the Write command for an operation.
func (w *world) writeCommand(op opKind, target command.Target, k int, value int64) *command.Write {
	table := w.table(k)
	b := &command.Write{Table: table.ID, Schema: table.Version}
	switch op {
	case doCreate:
		b.Kind = command.Create
		target.Row = w.row(k, element(value))
		b.Conflict = command.ConflictSkips
	case doDelete:
		b.Kind = command.Delete
	default:
		b.Kind = command.Update
		b.PushdownExpr = programs.append
		b.Context.Params = []datum.Datum{datum.NewText(element(value))}
	}
	b.Targets = []command.Target{target}
	return b
}

// writeOne writes an object, following redirects to its partition. The effect result is true if the write changed
// the object. A create has an effect only if the object did not exist, and any other write only if the object
// existed.
func (c *client) writeOne(t *task, op opPlan, value int64) (effect bool, err error) {
	r := &objectRef{key: op.Key}
	for range maxRounds {
		if err := c.node.locate(t, r); err != nil {
			return false, errGivenUp
		}
		if r.unassigned {
			if op.Do != doCreate {
				return false, nil
			}
			if err := c.node.assign(t, r, op.To); err != nil {
				return false, errGivenUp
			}
		}
		limit := micros(0) // lock_timeout
		if t.rng.IntN(6) == 0 {
			limit = between(t.rng, millisecond, 20*millisecond)
		}
		outcome, err := c.node.sendWithin(t, r.part, t.w.writeCommand(op.Do, r.target(t.w), op.Key, value), limit)
		if err != nil {
			return false, err
		}
		result := outcome.(*command.Result)
		if result.Err != nil {
			t.w.fail("a write failed: %v", result.Err)
			return false, nil
		}
		if again, err := c.handleRejection(t, []*objectRef{r}, result.Rejection); err != nil {
			return false, err
		} else if again {
			continue
		}
		if op.Do == doCreate || len(result.Absent) == 0 {
			return result.Affected == 1, nil
		}
		if final, err := c.node.confirmAbsent(t, r); err != nil {
			return false, errGivenUp
		} else if final {
			return false, nil
		}
	}
	return false, errGivenUp
}
