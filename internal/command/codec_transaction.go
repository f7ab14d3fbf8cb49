package command

import (
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func appendTransaction(dst []byte, t object.TransactionID) []byte {
	dst = wire.AppendBytes(dst, t.Node)
	dst = appendUint(dst, t.Incarnation)
	return appendUint(dst, t.Sequence)
}

func (r *reader) transaction() object.TransactionID {
	return object.TransactionID{Node: object.NodeID(r.internedString()), Incarnation: r.Uvarint(), Sequence: r.Uvarint()}
}

func appendTransactions(dst []byte, list []object.TransactionID) []byte {
	dst = appendUint(dst, uint64(len(list)))
	for _, t := range list {
		dst = appendTransaction(dst, t)
	}
	return dst
}

func (r *reader) transactions() []object.TransactionID {
	n := r.Count(3)
	if n == 0 {
		return nil
	}
	list := make([]object.TransactionID, n)
	for i := range list {
		list[i] = r.transaction()
	}
	return list
}

func (r *reader) partitions(into []object.PartitionID) []object.PartitionID {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	list := reuseSlice(into, n)
	for i := range list {
		list[i] = object.PartitionID(r.Uvarint32())
	}
	return list
}

// Flag bits of an encoded Prepare. Only append new ones.
const (
	prepareWaits byte = 1 << iota
	prepareMore
	prepareContinues
	preparePlaced
	prepareEvaluated
	prepareGranted
	prepareBulkLoad
	prepareLockDependent
)

// Flag bits of an encoded LeaderEvaluation. Only append new ones.
const (
	evaluatedLarge byte = 1 << iota
	evaluatedExclusive
	evaluatedSingle
	evaluatedCompared
)

// Flag bits that follow kindPrepareOptions. Only append new ones.
const (
	optionDefersIndexes byte = 1 << iota
	optionSparse
	optionLocksTables
	optionUnlimited
	optionReceipt
	optionRevision
	optionReservesRange
)

func appendPrepareKind(dst []byte, p *Prepare) []byte {
	options := flag(p.Bulk.DefersIndexes, optionDefersIndexes) | flag(p.Bulk.Sparse, optionSparse) |
		flag(p.LocksTables, optionLocksTables) | flag(p.Unlimited, optionUnlimited) | flag(len(p.Receipt) > 0, optionReceipt) |
		flag(p.Revision != 0, optionRevision) | flag(p.Bulk.ReservesRange, optionReservesRange)
	switch options {
	case 0:
		return append(dst, kindPrepare)
	case optionDefersIndexes:
		return append(dst, kindPrepareDefersIndexes)
	}
	if dst = append(dst, kindPrepareOptions, options); len(p.Receipt) > 0 {
		dst = wire.AppendBytes(dst, p.Receipt)
	}
	if p.Revision != 0 {
		dst = appendUint(dst, uint64(p.Revision))
	}
	return dst
}

func (r *reader) prepareWithOptions() *Prepare {
	options := r.Byte()
	if options <= optionDefersIndexes || options >= optionReservesRange<<1 {
		r.Reject("invalid prepare options")
	}
	var receipt []byte
	if options&optionReceipt != 0 {
		if receipt = r.Bytes(); len(receipt) == 0 {
			r.Reject("empty receipt")
		}
	}
	var revision object.Revision
	if options&optionRevision != 0 {
		revision = r.chosenRevision()
	}
	p := r.prepare()
	p.Receipt = receipt
	p.Revision = revision
	p.Bulk.ReservesRange = options&optionReservesRange != 0
	p.Bulk.DefersIndexes, p.Bulk.Sparse = options&optionDefersIndexes != 0, options&optionSparse != 0
	p.LocksTables, p.Unlimited = options&optionLocksTables != 0, options&optionUnlimited != 0
	return p
}

func appendPrepare(dst []byte, p *Prepare) []byte {
	flags := flag(p.Wait, prepareWaits) | flag(p.More, prepareMore) | flag(p.Continues, prepareContinues) |
		flag(p.Placed, preparePlaced) | flag(p.Evaluated != nil, prepareEvaluated) |
		flag(p.Grant != (LockGrant{}), prepareGranted) | flag(len(p.Bulk.Spans) > 0, prepareBulkLoad) | flag(len(p.DependentLocks) > 0, prepareLockDependent)
	dst = append(dst, flags)
	dst = appendTransaction(dst, p.Transaction)
	dst = wire.AppendUvarints(dst, p.Participants)
	dst = appendTransaction(dst, p.Owner)
	dst = appendPart(nil, dst, &p.Part)
	if p.Evaluated != nil {
		dst = appendEvaluated(dst, p.Evaluated)
	}
	if p.Grant != (LockGrant{}) {
		dst = appendGrant(dst, p.Grant)
	}
	if len(p.Bulk.Spans) > 0 {
		dst = appendSpans(dst, p.Bulk.Spans)
	}
	if len(p.DependentLocks) > 0 {
		dst = AppendRowLocks(dst, p.DependentLocks)
	}
	return dst
}

func appendEvaluated(dst []byte, e *LeaderEvaluation) []byte {
	flags := flag(e.RowsOmitted, evaluatedLarge) | flag(e.Exclusive, evaluatedExclusive) | flag(e.SingleWrite, evaluatedSingle) | flag(e.Compared, evaluatedCompared)
	dst = appendUint(append(dst, flags), e.Term)
	return appendResults(dst, e.Results)
}

func (r *reader) evaluated() *LeaderEvaluation {
	flags := r.Byte()
	if flags > evaluatedLarge|evaluatedExclusive|evaluatedSingle|evaluatedCompared {
		r.Reject("unknown leader evaluation flags")
	}
	return &LeaderEvaluation{
		RowsOmitted: flags&evaluatedLarge != 0, Exclusive: flags&evaluatedExclusive != 0, SingleWrite: flags&evaluatedSingle != 0,
		Compared: flags&evaluatedCompared != 0, Term: r.Uvarint(), Results: r.results(),
	}
}

func (r *reader) prepare() *Prepare {
	flags := r.Byte()
	p := r.d.newPrepare()
	participants, part := p.Participants, p.Part
	*p = Prepare{
		Wait: flags&prepareWaits != 0, More: flags&prepareMore != 0,
		Continues: flags&prepareContinues != 0, Placed: flags&preparePlaced != 0,
	}
	p.Transaction = r.transaction()
	p.Participants = r.partitions(participants)
	for i, id := range p.Participants {
		if id == 0 || i > 0 && id <= p.Participants[i-1] {
			r.Reject("participants are out of order")
		}
	}
	p.Owner = r.transaction()
	r.part(&p.Part, part)
	if flags&prepareEvaluated != 0 {
		p.Evaluated = r.evaluated()
	}
	if flags&prepareGranted != 0 {
		p.Grant = r.grant()
	}
	if flags&prepareBulkLoad != 0 {
		p.Bulk.Spans = r.spans()
	}
	if flags&prepareLockDependent != 0 {
		if p.DependentLocks = r.rowLocks(); len(p.DependentLocks) == 0 || p.Owner.IsZero() {
			r.Reject("lock-dependent prepare has no locks or no lock owner")
		}
	}
	if single := p.Evaluated != nil && p.Evaluated.SingleWrite; p.Transaction.IsZero() != single || len(p.Participants) == 0 {
		r.Reject("prepare has an invalid transaction ID or no participants")
	}
	return p
}

// appendPart encodes a TransactionPart with a length prefix.
func appendPart(stop timeslice.Stopper, dst []byte, p *TransactionPart) []byte {
	start := len(dst)
	dst = appendUint(dst, uint64(len(p.Tables)))
	for _, t := range p.Tables {
		dst = appendUint(appendUint(dst, uint64(t.Table)), uint64(t.Schema))
	}
	dst = appendUint(dst, uint64(len(p.Ranges)))
	for i := range p.Ranges {
		g := &p.Ranges[i]
		dst = appendUint(dst, uint64(g.Table))
		dst = appendSpans(dst, g.Spans)
		dst = wire.AppendBytes(dst, g.PushdownExpr)
		dst = appendContext(stop, dst, &g.Context)
		print := g.Fingerprint
		if g.Home { // Home is encoded as a negative count
			print.Count = ^print.Count
		}
		dst = appendFingerprint(dst, print)
	}
	dst = appendEffects(dst, p.Effects)
	dst = appendUint(dst, uint64(len(p.Writes)))
	for _, w := range p.Writes {
		at := len(dst)
		dst = prefixLength(appendWrite(stop, dst, w), at)
	}
	for i := range p.Ranges {
		if l := p.Ranges[i].Lookup; l != nil {
			dst = appendLookup(appendUint(dst, uint64(i)), l)
		}
	}
	return prefixLength(dst, start)
}

// part decodes a TransactionPart into p. It reuses the slices of the second argument if they are large enough.
func (r *reader) part(p *TransactionPart, was TransactionPart) {
	in := r.nested()
	if n := in.Count(2); n > 0 {
		p.Tables = reuseSlice(was.Tables, n)
		for i := range p.Tables {
			p.Tables[i] = TableVersion{Table: object.TableID(in.Uvarint32()), Schema: object.SchemaVersion(in.Uvarint())}
		}
	}
	if n := in.Count(9); n > 0 {
		p.Ranges = make([]ReadRange, n)
		for i := range p.Ranges {
			p.Ranges[i] = ReadRange{
				Table: object.TableID(in.Uvarint32()), Spans: in.spans(), PushdownExpr: in.Bytes(), Context: in.context(nil), Fingerprint: in.fingerprint(),
			}
			if g := &p.Ranges[i]; g.Fingerprint.Count < 0 {
				g.Home, g.Fingerprint.Count = true, ^g.Fingerprint.Count
			}
		}
	}
	p.Effects = in.effects(was.Effects)
	if n := in.Count(10); n > 0 {
		p.Writes = reuseSlice(was.Writes, n)
		for i := range p.Writes {
			w := in.nested()
			p.Writes[i] = w.write()
			in.closeNested(&w)
		}
	}
	for in.Len() > 0 {
		i := in.Uvarint()
		if i >= uint64(len(p.Ranges)) {
			in.Reject("index lookup refers to a nonexistent range")
			break
		}
		p.Ranges[i].Lookup = in.lookup()
	}
	r.closeNested(&in)
}

// effectUsed is a flag bit in the encoded kind of an Effect. If it is set, the encoding includes the Effect's
// UsedColumns.
const effectUsed = 0x80

// effectOrdered is like effectUsed, for Effect.Order.
const effectOrdered = 0x40

// maxUsedWords is the maximum length of the column bitmap in a UsedColumns, in words.
const maxUsedWords = 1 << 8

func appendUsed(dst []byte, u UsedColumns) []byte {
	return wire.AppendUvarints(appendUint(dst, u.Sum), u.Columns)
}

func (r *reader) used() (u UsedColumns) {
	u.Sum = r.Uvarint()
	n := r.Count(1)
	if n > maxUsedWords {
		r.Reject("too many columns")
		return u
	}
	u.Columns = make(datum.ColumnSet, n) // must not be nil, which would mean all columns
	for i := range u.Columns {
		u.Columns[i] = r.Uvarint()
	}
	return u
}

// manyEffects is the number of row changes in a command above which the encoder sizes its buffer in advance, to avoid
// growing and copying it repeatedly.
const manyEffects = 64

func appendEffects(dst []byte, list []Effect) []byte {
	dst = appendUint(dst, uint64(len(list)))
	if len(list) > manyEffects {
		size := 0
		for i := range list {
			size += len(list[i].ID) + len(list[i].Row) + 16
		}
		dst = slices.Grow(dst, size)
	}
	for i := range list {
		dst = appendTarget(dst, &list[i].Target)
		switch e := &list[i]; {
		case e.Used.Sum != 0:
			dst = appendUsed(appendUint(append(dst, byte(e.Kind)|effectUsed), uint64(e.Revision)), e.Used)
		case e.Order != 0:
			dst = appendUint(appendUint(append(dst, byte(e.Kind)|effectOrdered), uint64(e.Revision)), uint64(e.Order))
		default:
			dst = appendUint(append(dst, byte(e.Kind)), uint64(e.Revision))
		}
	}
	return dst
}

func (r *reader) effects(into []Effect) []Effect {
	n := r.Count(6)
	if n == 0 {
		return nil
	}
	if n > maxRetainedElements && n > cap(into) && n+n/4 <= maxRetainedLoadEffects { // see Decoder.trim
		into = make([]Effect, n+n/4)
	}
	list := reuseSlice(into, n)
	for i := range list {
		r.target(&list[i].Target)
		kind := r.Byte()
		list[i].Kind = EffectKind(kind &^ (effectUsed | effectOrdered))
		list[i].Used, list[i].Order = UsedColumns{}, 0
		if list[i].Kind > EffectDelete {
			r.Reject("unknown kind of effect")
		}
		list[i].Revision = object.Revision(r.Uvarint())
		if kind&effectOrdered != 0 {
			list[i].Order = r.Uvarint32()
			if list[i].Order == 0 || list[i].Kind == EffectNone {
				r.Reject("effect has an invalid order")
			}
		}
		if kind&effectUsed != 0 {
			if list[i].Used = r.used(); list[i].Used.Sum == 0 || list[i].Kind != EffectNone {
				r.Reject("effect has invalid used columns")
			}
		}
	}
	return list
}

func appendFingerprint(dst []byte, p Fingerprint) []byte {
	dst = binary.AppendVarint(dst, p.Count)
	return appendUint(appendUint(dst, p.Sum), p.Index)
}

func (r *reader) fingerprint() Fingerprint {
	return Fingerprint{Count: r.Varint(), Sum: r.Uvarint(), Index: r.Uvarint()}
}

func appendConflict(dst []byte, c *Conflict) []byte {
	if c == nil {
		return append(dst, 0)
	}
	return appendUint(wire.AppendBytes(append(dst, 1), c.ID), uint64(c.Table))
}

func (r *reader) conflict() *Conflict {
	if !r.Bool() {
		return nil
	}
	return &Conflict{ID: object.ID(r.Text()), Table: object.TableID(r.Uvarint32())}
}

func appendFinalize(dst []byte, c *Finalize) []byte {
	dst = appendTransactions(dst, c.Commit)
	dst = appendTransactions(dst, c.Abort)
	if dst = appendTransactions(dst, c.Forget); len(c.Timestamps) > 0 {
		dst = wire.AppendUvarints(dst, c.Timestamps)
	}
	return dst
}

func (r *reader) finalize() *Finalize {
	c := &Finalize{Commit: r.transactions(), Abort: r.transactions(), Forget: r.transactions()}
	if r.Len() == 0 {
		return c
	}
	if n := r.Count(1); n == 0 || n != len(c.Commit) {
		r.Reject("the number of timestamps differs from the number of commits")
	}
	for range c.Commit {
		c.Timestamps = append(c.Timestamps, r.timestamp())
	}
	return c
}
