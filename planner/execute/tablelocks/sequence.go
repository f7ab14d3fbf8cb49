package tablelocks

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// SequenceID returns the ID under which a sequence is used and claimed. No table has it, because the oracle takes table
// IDs and OIDs from one counter.
func SequenceID(sequence object.OID) object.TableID { return object.TableID(sequence) }

// retainedBit is set in the sequence number of Claim.By for the claim of a Retained, so that the transaction's other claims
// do not replace it. It is part of the wire format.
const retainedBit = 1 << 62

func (c *Claim) isRetained() bool { return c.By.Sequence&retainedBit != 0 }

// owner returns the transaction that has made the claim.
func (c *Claim) owner() object.TransactionID {
	id := c.By
	id.Sequence &^= retainedBit
	return id
}

// Retained is a claim that outlasts a statement. Sequences need one, because the catalog fences only the tables that an open
// transaction has changed. It blocks all other transactions, including earlier users. The zero value claims nothing.
type Retained struct {
	ids  []object.TableID
	stop func()
}

// IDs returns the argument of the last Set.
func (r *Retained) IDs() []object.TableID { return slices.Clip(r.ids) }

// Set replaces the claimed IDs, without waiting for their users. The last call must pass none. See Exclusive for announce.
func (r *Retained) Set(by object.TransactionID, ids []object.TableID, announce func(context.Context, Claim) []object.TransactionID) {
	if slices.Equal(r.ids, ids) {
		return
	}
	if r.stop != nil {
		r.stop()
	}
	*r = Retained{ids: ids}
	by.Sequence |= retainedBit
	claim := Claim{By: by, Tables: ids, Shuts: true, Held: true}
	announce(context.Background(), claim)
	if len(ids) > 0 {
		r.stop = keepRenewing(context.Background(), claim, announce)
	}
}
