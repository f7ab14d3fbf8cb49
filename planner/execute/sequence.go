package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// NextValue returns the next value of a sequence. tx is the session's transaction, or nil.
func (x *Executor) NextValue(ctx context.Context, tx *Transaction, s *Settings, sequence object.OID) (int64, error) {
	values, err := x.values(ctx, tx, s, sequence, 1)
	return values.First, err
}

// RestartSequence sets the position of a sequence.
func (x *Executor) RestartSequence(ctx context.Context, tx *Transaction, sequence object.OID, to catalog.SequencePosition) error {
	return schemaError(ctx, x.sequences(tx).RestartSequence(ctx, sequence, to))
}

// SequencePosition returns the position of a sequence.
func (x *Executor) SequencePosition(ctx context.Context, tx *Transaction, sequence object.OID) (catalog.SequencePosition, error) {
	p, err := x.sequences(tx).SequencePosition(ctx, sequence)
	if err != nil {
		err = x.router.OracleError(ctx, err)
	}
	return p, err
}

// sequences returns the sequences that are visible to tx, which may be nil.
func (x *Executor) sequences(tx *Transaction) Sequences {
	if tx != nil && tx.schema.catalogTxn != nil {
		return tx.schema.catalogTxn
	}
	return x.deps.Sequences
}

// values allocates up to n consecutive values of a sequence.
func (x *Executor) values(ctx context.Context, tx *Transaction, s *Settings, sequence object.OID, n int) (values catalog.SequenceBlock, err error) {
	if s.OrderedSequences {
		values, err = x.sequences(tx).AllocateOrdered(ctx, sequence, n)
	} else {
		values, err = x.sequences(tx).AllocateSequence(ctx, sequence, n)
	}
	if err != nil {
		err = x.router.OracleError(ctx, err)
	}
	return values, err
}

// generated reports to the session that a sequence value was assigned to a column.
func (s *Settings) generated(sequence object.OID, value int64) {
	if s.Generated != nil {
		s.Generated(sequence, value)
	}
}

// sequenceRow returns the single row of SELECT ... FROM a sequence.
func (sc *scanner) sequenceRow(ctx context.Context, sequence object.OID) ([][]datum.Datum, error) {
	p, err := sc.e.x.SequencePosition(ctx, sc.e.tx, sequence)
	if err != nil {
		return nil, err
	}
	return [][]datum.Datum{{datum.NewInt(p.Last), datum.NewInt(0), datum.NewBool(p.Called)}}, nil
}

// reservedSequenceValues holds the values of a column's sequence that a statement has allocated but not used yet.
type reservedSequenceValues struct {
	column int
	catalog.SequenceBlock
}

// maxReservedValues limits the number of sequence values that a statement allocates at once.
const maxReservedValues = 1 << 14

// nextSerial returns the next value of a column's sequence. It allocates all the values that the statement needs at
// once, so that its rows get consecutive values despite concurrent inserts.
func (in *insertExecution) nextSerial(ctx context.Context, column int) (int64, error) {
	at := slices.IndexFunc(in.reserved, func(d reservedSequenceValues) bool { return d.column == column })
	if at < 0 {
		at = len(in.reserved)
		in.reserved = append(in.reserved, reservedSequenceValues{column: column})
	}
	d := &in.reserved[at]
	if d.N == 0 {
		var err error
		if d.SequenceBlock, err = in.e.x.values(ctx, in.e.tx, in.e.settings, in.n.Table.Columns[column].Sequence, min(in.remainingSerials(column), maxReservedValues)); err != nil {
			return 0, err
		}
	}
	return d.Next(), nil
}

// remainingSerials counts the rows, from the current one on, that need a value from a column's sequence.
func (in *insertExecution) remainingSerials(column int) (n int) {
	for _, row := range in.n.Rows[in.row:] {
		if row[column] == nil {
			n++
		}
	}
	return n
}
