package rowlocks

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// The high bits of LockGrant.Number describe the copies that splits have made of a transaction's locks. They are part of
// the wire format.
const (
	copiedBit = 1 << 63
	// copyCountMask holds the low bits of len(lockOwner.copiedTo), so that a grant changes whenever that list grows.
	copyCountShift = 55
	copyCountMask  = 0xff << copyCountShift
)

// BeginSplit prepares copying the table to a new Raft group. sides has one partition of each Raft group that results. They
// are recorded for the transactions that hold locks now or before end is called (see Copies). Splits must not overlap.
//
// The commits of the transactions in committing may have passed BeginCommit already, and then do not verify the new copy.
// The caller must not split the Raft group before IsCommitting has been false for each of them.
func (t *Table) BeginSplit(sides []object.PartitionID) (committing []object.TransactionID, end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.splitSides = sides
	t.revocations.Add(1)
	// The grants change before the table is copied. From now on BeginCommit rejects an older grant, which makes its owner
	// call Verify and find the copy. If the split then fails, that costs only the extra calls.
	for id, o := range t.owners {
		if o.holds() {
			o.addCopies(sides...)
		}
		if o.lockDependent {
			committing = append(committing, id)
		}
	}
	return committing, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.splitSides = nil
	}
}

// IsSplitting reports whether a BeginSplit has not ended yet.
func (t *Table) IsSplitting() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.splitSides != nil
}

func (o *lockOwner) addCopies(partitions ...object.PartitionID) {
	for _, p := range partitions {
		if !slices.Contains(o.copiedTo, p) {
			o.copiedTo = append(o.copiedTo, p)
		}
	}
}

// Copies answers a request for a transaction's lock grant and for the copies of its locks.
func (t *Table) Copies(id object.TransactionID) *command.LockResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[id]
	if o == nil {
		return new(command.LockResponse)
	}
	return command.NewGrantResponse(t.grantOf(o), o.copiedTo)
}

// Verify reports whether a transaction has kept its locks in every lock table that has issued one of its grants or has
// received a copy of one. The ask callback returns the result of Table.Copies from a partition's leader.
//
// If the locks are held, grants is complete and current afterwards: a commit that presents each grant to its partition
// reaches all these tables. Otherwise grants is unchanged.
func Verify(grants map[object.PartitionID]command.LockGrant, ask func(object.PartitionID) (*command.LockResponse, error)) (held bool, err error) {
	found := maps.Clone(grants)
	maps.DeleteFunc(found, func(_ object.PartitionID, g command.LockGrant) bool { return g == command.LockGrant{} })
	for queue := slices.Sorted(maps.Keys(found)); len(queue) > 0; queue = queue[1:] {
		answer, err := ask(queue[0])
		if err != nil || !SameGrant(answer.Grant, found[queue[0]]) {
			return false, err
		}
		found[queue[0]] = answer.Grant
		if planted.Is(planted.UnnoticedLockLoss) {
			continue
		}
		// A copy may have been split again, and only that copy knows of it.
		for _, p := range answer.CopiedTo() {
			if known, ok := found[p]; !ok {
				found[p] = answer.Grant
				queue = append(queue, p)
			} else if !SameGrant(known, answer.Grant) {
				return false, nil
			}
		}
	}
	maps.Copy(grants, found)
	return true, nil
}

// IsCopied reports whether several Raft groups may have issued g. That one of them still honors it then says nothing
// about the others, so a commit must call Verify before it presents g.
func IsCopied(g command.LockGrant) bool { return g.Number&copiedBit != 0 }

// SameGrant reports whether a transaction that got both grants from a partition has kept its locks there in between.
func SameGrant(a, b command.LockGrant) bool {
	return a.Term == b.Term && (a.Number^b.Number)&^(copiedBit|copyCountMask) == 0
}
