package main

import "math/rand/v2"

// Some plans have objects that are related by constraints, as if they were rows of these tables:
//
//	CREATE TABLE orders (id int PRIMARY KEY, label int NOT NULL UNIQUE)
//	CREATE TABLE lines (id int PRIMARY KEY, of int NOT NULL REFERENCES orders ON DELETE CASCADE)
//
// The constraints are enforced as in planner/execute. An entry of the unique index is an object whose key is the
// label. A transaction that writes an order also creates or deletes that entry. A transaction that creates a line
// reads its order, and one that deletes an order deletes its line. The lists of an order and of its index entry
// start with the same value.

// How many objects of each kind take part in constraints. Their keys are consecutive, starting at plan.Related:
// first the orders, then one index entry for each label, and finally one order line, which belongs to the first
// order.
const (
	orders         = 2
	labels         = 2
	numRelatedKeys = orders + labels + 1
)

// addConstraintOps adds the objects that take part in constraints (orders, label index entries and an order line) to
// the plan, with transactions that change and move them.
func (p *plan) addConstraintOps(r *rand.Rand) {
	p.Related = len(p.Keys)
	static := r.IntN(2) == 0
	for i := range numRelatedKeys {
		isEntry := i >= orders && i < orders+labels
		p.Keys = append(p.Keys, keyPlan{Static: static || isEntry})
	}
	for i := range p.Clients {
		c := &p.Clients[i]
		for range 2 + r.IntN(3) {
			op := opPlan{Key: p.Related + r.IntN(orders), To: 1 + r.IntN(p.Partitions), Label: r.IntN(labels)}
			op.Do = []opKind{doCreate, doCreate, doAppend, doDelete}[r.IntN(4)]
			if r.IntN(3) == 0 {
				op.Key, op.Do = p.Related+numRelatedKeys-1, doCreate
			}
			t := transactionPlan{Way: wayRelated, Ops: []opPlan{op}}
			if r.IntN(4) == 0 {
				t = transactionPlan{Way: wayMove, Ops: []opPlan{{Do: doMove, Key: p.Related + r.IntN(numRelatedKeys), To: op.To}}}
			}
			at := r.IntN(len(c.Transactions) + 1)
			c.Transactions = append(c.Transactions[:at:at], append([]transactionPlan{t}, c.Transactions[at:]...)...)
		}
	}
}

// runConstrained runs a statement on an order or a line, together with the reads and writes that enforce the
// constraints.
func (s *session) runConstrained(t *task, plan *transactionPlan) error {
	op, first := plan.Ops[0], t.w.plan.Related
	line, label := first+numRelatedKeys-1, first+orders+op.Label
	step := func(do opKind, key int, value int64) (recordedOp, error) {
		if err := s.statement(t, plan, opPlan{Do: do, Key: key, To: op.To}, value); err != nil {
			return recordedOp{}, err
		}
		return s.c.rec.ops[len(s.c.rec.ops)-1], nil
	}
	if op.Key == line {
		if order, err := step(doRead, first, 0); err != nil || !order.effective {
			return constraintError(err)
		}
		_, err := step(doCreate, line, s.c.nextValue())
		return err
	}
	order, err := step(doRead, op.Key, 0)
	if err != nil || order.effective == (op.Do == doCreate) {
		return constraintError(err)
	}
	if op.Do != doDelete {
		if taken, err := step(doRead, label, 0); err != nil || taken.effective {
			return constraintError(err)
		}
	}
	value := s.c.nextValue()
	if op.Do == doCreate {
		_, err = step(doCreate, op.Key, value)
	} else {
		value = order.list[0]
		err = s.deleteLabelEntry(step, value)
	}
	if err == nil && op.Do != doDelete {
		_, err = step(doCreate, label, value)
	}
	if err == nil && op.Do == doDelete {
		_, err = step(doDelete, op.Key, 0)
	}
	if err == nil && op.Do == doDelete && op.Key == first {
		_, err = step(doDelete, line, 0)
	}
	return err
}

// deleteLabelEntry deletes the index entry for an order's label. It reads the entries of all labels and deletes any
// whose list starts with the given value, which identifies the order.
func (s *session) deleteLabelEntry(step func(opKind, int, int64) (recordedOp, error), value int64) error {
	for i := range labels {
		key := s.c.node.w.plan.Related + orders + i
		entry, err := step(doRead, key, 0)
		if err == nil && entry.effective && entry.list[0] == value {
			_, err = step(doDelete, key, 0)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// constraintError returns the error for a statement that ends early. If a step failed, err is that step's error and
// is returned unchanged. A nil err means that a constraint rejected the statement, and the result is errRolledBack.
func constraintError(err error) error {
	if err == nil {
		return errRolledBack
	}
	return err
}

// checkConstraints checks that the final state satisfies the constraints.
func (w *world) checkConstraints(final [][]int64) {
	if w.plan.Related == 0 {
		return
	}
	final = final[w.plan.Related:]
	entries := make(map[int64]int)
	for _, entry := range final[orders : orders+labels] {
		if entry != nil {
			entries[entry[0]]++
		}
	}
	for i, order := range final[:orders] {
		if order == nil {
			continue
		}
		if n := entries[order[0]]; n != 1 {
			w.fail("order %d has %d entries in the index of labels: %v", i, n, final)
		}
		delete(entries, order[0])
	}
	if len(entries) > 0 {
		w.fail("labels are held by orders that no longer exist: %v", final)
	}
	if final[numRelatedKeys-1] != nil && final[0] == nil {
		w.fail("a line has no order: %v", final)
	}
}
