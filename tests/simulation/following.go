package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Some plans have rows that follow their parents, as if they were in these tables:
//
//	CREATE TABLE task (id int PRIMARY KEY, tenant int NOT NULL REFERENCES tenant)
//	CREATE TABLE comment (id int PRIMARY KEY, task int NOT NULL REFERENCES task ON DELETE CASCADE)
//
// There are two tenants, each of which is a placement group, and one family of rows: a task and its comments. Each
// row has one possible key in each tenant, and an entry in the index of its primary key. The lists of a row and of its
// entry start with the same value, which is even in the first tenant and odd in the second.
//
// Re-parenting the task deletes the family in one tenant, creates it in the other, and replaces its index entries.

const (
	tenants    = 2
	familyRows = 3 // the task, followed by its comments
	// numFollowingKeys counts the keys from plan.Following on: a placement group for each tenant, and one for the index
	// entries.
	numFollowingKeys = (tenants + 1) * placementGroupRows
)

// followingKey returns the key that a row of the family has in a tenant.
func (p *plan) followingKey(tenant, row int) int {
	return p.Following + tenant*placementGroupRows + row
}

// followingEntryKey returns the key of a row's index entry.
func (p *plan) followingEntryKey(row int) int { return p.followingKey(tenants, row) }

// addFollowingOps adds following rows to some plans with placement groups, with transactions that change, read and move them.
// It has its own random numbers, so that it leaves the rest of the plan unchanged.
func (p *plan) addFollowingOps() {
	r := rand.New(rand.NewPCG(p.Seed, 0xf0110))
	if p.Group == 0 || r.IntN(2) == 0 {
		return
	}
	for len(p.Keys)%placementGroupRows != 0 {
		p.Keys = append(p.Keys, keyPlan{})
	}
	p.Following = len(p.Keys)
	static := r.IntN(2) == 0
	for i := range numFollowingKeys {
		p.Keys = append(p.Keys, keyPlan{Static: static || i >= tenants*placementGroupRows})
	}
	transaction := func(do opKind, row int) transactionPlan {
		t := transactionPlan{Way: wayFollowing, Ops: []opPlan{{Do: do, Key: p.followingKey(r.IntN(tenants), row), To: 1 + r.IntN(p.Partitions)}}}
		if do == doMove {
			t.Way, t.Ops[0].Key = wayMove, p.followingKey(r.IntN(tenants+1), row)
		}
		return t
	}
	for i := range p.Clients {
		list := []transactionPlan{transaction(doCreate, 0), transaction(doCreate, 1+r.IntN(familyRows-1))}
		for range 3 {
			do := []opKind{doAppend, doAppend, doAppend, doMove, doMove, doRead, doCreate, doDelete}[r.IntN(8)]
			list = append(list, transaction(do, r.IntN(familyRows)))
		}
		c, at := &p.Clients[i], 0
		for _, t := range list {
			at += r.IntN(min(len(c.Transactions)-at, 2) + 1)
			c.Transactions = slices.Insert(c.Transactions, at, t)
			at++
		}
	}
}

// familyStatement runs one statement on the following rows. After a step has failed, the remaining steps do nothing.
type familyStatement struct {
	s    *session
	t    *task
	plan *transactionPlan
	err  error
}

// runOnFollowingRows runs a statement on the following rows. doCreate inserts a row, doDelete deletes it with its descendants,
// doAppend gives the task to the other tenant, and doRead checks the whole family.
func (s *session) runOnFollowingRows(t *task, plan *transactionPlan) error {
	f, op, p := &familyStatement{s: s, t: t, plan: plan}, plan.Ops[0], t.w.plan
	tenant, row := (op.Key-p.Following)/placementGroupRows, (op.Key-p.Following)%placementGroupRows
	if op.Do == doRead {
		f.audit()
		return f.err
	}
	current, exists := f.lookUp(0)
	switch {
	case exists == (op.Do == doCreate && row == 0): // a duplicate task, or none to work on
		return constraintError(f.err)
	case op.Do == doCreate && row == 0:
		f.insert(tenant, 0)
	case op.Do == doCreate:
		if _, taken := f.lookUp(row); taken {
			return constraintError(f.err)
		}
		f.insert(current, row)
	case op.Do == doDelete && row > 0:
		f.remove(current, row)
	default:
		for row := range familyRows {
			if f.remove(current, row) && op.Do == doAppend {
				f.insert(1-current, row)
				t.w.eventCounts["re-parented rows"]++
			}
		}
	}
	return f.err
}

// step runs one operation. It returns the zero value if the statement has failed.
func (f *familyStatement) step(do opKind, key int, value int64) recordedOp {
	if f.err == nil {
		f.err = f.s.statement(f.t, f.plan, opPlan{Do: do, Key: key, To: f.plan.Ops[0].To}, value)
	}
	if f.err != nil {
		return recordedOp{}
	}
	return f.s.c.rec.ops[len(f.s.c.rec.ops)-1]
}

// lookUp finds a row through its index entry.
func (f *familyStatement) lookUp(row int) (tenant int, exists bool) {
	p := f.t.w.plan
	entry := f.step(doRead, p.followingEntryKey(row), 0)
	if !entry.effective {
		return 0, false
	}
	tenant = int(entry.list[0] % tenants)
	if found := f.step(doRead, p.followingKey(tenant, row), 0); f.err == nil && !found.effective {
		f.t.w.fail("the index entry of following row %d leads to tenant %d, which does not have the row", row, tenant)
	}
	return tenant, f.err == nil
}

func (f *familyStatement) insert(tenant, row int) {
	p, value := f.t.w.plan, f.s.c.nextValue()*tenants+int64(tenant)
	f.step(doCreate, p.followingKey(tenant, row), value)
	f.step(doCreate, p.followingEntryKey(row), value)
}

// remove deletes a row and its index entry, and reports whether the row existed.
func (f *familyStatement) remove(tenant, row int) bool {
	p := f.t.w.plan
	return f.step(doDelete, p.followingKey(tenant, row), 0).effective && f.step(doDelete, p.followingEntryKey(row), 0).effective
}

// audit reads all following rows and their index entries, and checks them.
func (f *familyStatement) audit() {
	w := f.t.w
	lists := make([][]int64, len(w.keys))
	for row := range familyRows {
		for tenant := range tenants + 1 {
			key := w.plan.followingKey(tenant, row)
			lists[key] = f.step(doRead, key, 0).list
		}
	}
	if f.err == nil {
		w.checkFollowingRows(lists)
	}
}

// checkFollowingRows checks the following rows in a consistent state, which has one list for each key.
func (w *world) checkFollowingRows(lists [][]int64) {
	if w.plan.Following == 0 {
		return
	}
	if err := w.plan.followingViolation(lists); err != nil {
		w.fail("%v: %v", err, lists[w.plan.Following:])
	}
}

// followingViolation returns an error unless each row is in at most one tenant, has its index entry, and is in the
// tenant of its parent.
func (p *plan) followingViolation(lists [][]int64) error {
	for row := range familyRows {
		entry, copies := lists[p.followingEntryKey(row)], 0
		for tenant := range tenants {
			list := lists[p.followingKey(tenant, row)]
			if list == nil {
				continue
			}
			switch copies++; {
			case copies > 1:
				return fmt.Errorf("following row %d is in two tenants", row)
			case lists[p.followingKey(tenant, 0)] == nil:
				return fmt.Errorf("following row %d is in tenant %d without its parent", row, tenant)
			case entry == nil || entry[0] != list[0]:
				return fmt.Errorf("following row %d lacks its index entry", row)
			}
		}
		if entry != nil && copies == 0 {
			return fmt.Errorf("the index entry of following row %d has no row", row)
		}
	}
	return nil
}
