package state

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
)

// SequenceState tracks how far a sequence has been allocated. It is keyed by catalog.Sequence.State, and is not
// stored until the sequence is first used.
type SequenceState struct {
	catalog.SequencePosition
	// Epoch counts how often the sequence was reset or values were returned. Blocks from an earlier epoch are invalid.
	Epoch uint64
	// Holder identifies the cache that has reserved blocks, or is ManyHolders if several have.
	Holder uint64
}

// ManyHolders is the holder value for more than one cache. No cache has this id.
const ManyHolders = 1<<64 - 1

// mergeHolders combines two holder values, each of which may be 0 for no holder.
func mergeHolders(a, b uint64) uint64 {
	if a != 0 && b != 0 && a != b {
		return ManyHolders
	}
	return max(a, b)
}

// SequenceAllocation is the result of AllocateSequence: a block of values and the sequence's new state.
type SequenceAllocation struct {
	Stale bool // the sequence was dropped, or its state was replaced
	First int64
	N     int64 // number of values; 0 if exhausted or none were requested
	Step  int64 // increment between the values
	SequenceState
}

func sequenceStateKey(state object.OID) []byte { return numberKey(keySequence, uint64(state)) }

func (t *applyContext) setSequence(state object.OID, s SequenceState) {
	t.sequences[state] = s
	v := binary.AppendVarint(nil, s.Last)
	v = wire.AppendBool(v, s.Called)
	v = binary.AppendUvarint(v, s.Epoch)
	t.store.set(sequenceStateKey(state), binary.AppendUvarint(v, s.Holder))
}

func (s *state) loadSequence(key, v []byte) error {
	if len(key) != 8 {
		return codec.ErrMalformed
	}
	x, err := decodeSequenceState(v)
	s.sequences[object.OID(binary.BigEndian.Uint64(key))] = x
	return err
}

func decodeSequenceState(v []byte) (SequenceState, error) {
	d := codec.NewDecoder(v)
	x := SequenceState{SequencePosition: catalog.SequencePosition{Last: d.Varint(), Called: d.Flag()}, Epoch: d.Uvarint(), Holder: d.Uvarint()}
	return x, d.Done()
}

func (t *applyContext) removeSequence(state object.OID) {
	if _, ok := t.sequences[state]; ok {
		t.recordSequence(state)
		delete(t.sequences, state)
		t.store.delete(sequenceStateKey(state))
	}
}

// sequence returns the definition and the state of a sequence. The definition is nil if the sequence does not exist
// or has a different state OID.
func (s *state) sequence(id, state object.OID) (d *catalog.Definition, now SequenceState) {
	if d = s.Definitions.Get(id); d == nil || d.Sequence == nil || d.Sequence.State != state {
		return nil, now
	}
	now, given := s.sequences[state]
	if !given {
		now.SequencePosition = d.Sequence.StartPosition()
	}
	return d, now
}

// allocate reserves a block of sequence values.
func (t *applyContext) allocate(c *AllocateSequence) SequenceAllocation {
	d, s := t.sequence(c.Sequence, c.State)
	if d == nil || c.Count == 0 || c.Count > MaxSequenceBlock {
		return SequenceAllocation{Stale: true}
	}
	answer := SequenceAllocation{Step: d.Sequence.Increment}
	if answer.First, answer.N, s.SequencePosition = d.Sequence.Take(s.SequencePosition, int64(c.Count)); answer.N > 0 {
		s.Holder = mergeHolders(s.Holder, c.Holder)
		t.setSequence(c.State, s)
	}
	answer.SequenceState = s
	return answer
}

// returnValues moves a sequence back to its last used value. It starts a new epoch, so that a resent command cannot
// return the same values after another node has reserved them.
func (t *applyContext) returnValues(c *ReturnSequenceValues) {
	d, s := t.sequence(c.Sequence, c.State)
	if d == nil || s.Epoch != c.Epoch || !s.Called || s.Last != c.Reserved {
		return
	}
	inRange := func(v int64) bool { return v >= d.Sequence.Min && v <= d.Sequence.Max }
	switch first := c.Used + d.Sequence.Increment; {
	case inRange(c.Used):
		s.Last = c.Used
	case inRange(first) && !d.Sequence.Cycle && t.cluster.Has(format.DelegatedRoutines): // even the first value is unused
		s.SequencePosition = catalog.SequencePosition{Last: first}
	default:
		return
	}
	s.Epoch++
	t.setSequence(c.State, s)
}

// restartSequence sets the position of a sequence and invalidates the blocks that nodes have reserved.
func (t *applyContext) restartSequence(c *restartSequence) SchemaChangeResult {
	return t.schemaChange(c.Request, func(r *RequestRecord) bool {
		d, s := t.sequence(c.Restart.Sequence, c.Restart.State)
		if d == nil {
			r.Err = ErrDefinitionChanged()
			return false
		}
		t.recordSequence(c.Restart.State)
		t.invalidated = s.Holder
		s.SequencePosition, s.Epoch = c.Restart.To, s.Epoch+1
		t.setSequence(c.Restart.State, s)
		return false
	})
}

// syncOwnedSequences creates the sequences for a table's new serial columns, with the given role as their owner. It
// also drops the sequences of dropped columns, and moves the remaining sequences to the table's schema.
func (t *applyContext) syncOwnedSequences(old, next *catalog.Table, owner object.RoleID) {
	if old != nil {
		t.updateExistingSequences(old, next)
	}
	next.Columns = slices.Clone(next.Columns)
	created := map[string]object.OID{}
	for i := range next.Columns {
		c := &next.Columns[i]
		if c.Serial && c.Sequence == 0 {
			c.Sequence = t.makeSequence(next, i, owner)
		}
		if c.NewSequence != nil {
			created[c.NewSequence.Name] = c.Sequence
		}
		c.NewSequence = nil
	}
	for i := range next.Columns {
		if d := next.Columns[i].Default; d != nil && d.NewSequences != nil {
			bound := *d.WithSequences(func(literal string) object.OID { return created[d.NewSequences[literal]] })
			bound.NewSequences = nil
			next.Columns[i].Default = &bound
		}
	}
}

func (t *applyContext) updateExistingSequences(old, next *catalog.Table) {
	for _, d := range t.Sequences(old) {
		i := d.Sequence.Owner.Column - 1
		switch {
		case i >= len(next.Columns), next.Columns[i].Dropped, d.Sequence.Identity && !next.Columns[i].Identity:
			t.removeDefinition(d.OID)
		case d.Schema != next.Schema:
			moved := *d
			moved.Schema = next.Schema
			t.setDefinition(&moved)
		}
	}
}

// makeSequence creates the sequence of a column. If the name is taken, it appends a number.
func (t *applyContext) makeSequence(table *catalog.Table, column int, owner object.RoleID) object.OID {
	c := &table.Columns[column]
	d := catalog.Definition{Name: table.Name + "_" + c.Name + "_seq", Sequence: catalog.NewSequence(c.Type)}
	if c.NewSequence != nil {
		d = *c.NewSequence
	}
	d.OID, d.Class, d.Schema = t.newOID(), catalog.SequenceClass, table.Schema
	for n, name := 1, d.Name; t.relationNamed(d.FullName()); n++ {
		d.Name = name + strconv.Itoa(n)
	}
	s := *d.Sequence
	s.Owner, s.Identity = catalog.ColumnRef{Table: table.OID, Column: column + 1}, c.Identity
	d.Sequence = &s
	t.createEntry(d.OID, d.Class, t.schemaByID(d.Schema).Scope(), owner)
	t.setDefinition(&d)
	return d.OID
}

// relationNamed reports whether a name is used by a table or a definition, or is reserved.
func (t *applyContext) relationNamed(n catalog.QualifiedName) bool {
	return t.tableNamed(n) != nil || t.DefinitionOIDs.Get(n) != 0 || t.reserved(n, object.TransactionID{})
}

// restartSequences resets the sequences of a table to their start values.
func (t *applyContext) restartSequences(table *catalog.Table) {
	for _, d := range t.Sequences(table) {
		next, s := *d, *d.Sequence
		s.State, s.First = 0, s.Start
		next.Sequence = &s
		t.setDefinition(&next)
	}
}

func checkSequenceDefinition(s *catalog.Sequence) error {
	if s == nil || s.Increment == 0 || s.Min >= s.Max || s.First < s.Min || s.First > s.Max || s.Start < s.Min || s.Start > s.Max {
		return pgerror.New(pgerror.InternalError, "the definition of a sequence is malformed")
	}
	return nil
}
