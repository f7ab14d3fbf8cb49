package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// NextValue returns the next value of a sequence. tx is the transaction that the session is in; nil: none.
func (x *Executor) NextValue(ctx context.Context, tx *Transaction, sequence object.OID) (int64, error) {
	values, err := x.values(ctx, tx, sequence, 1)
	return values.First, err
}

// RestartSequence sets where a sequence stands.
func (x *Executor) RestartSequence(ctx context.Context, tx *Transaction, sequence object.OID, to catalog.Position) error {
	return schemaError(ctx, x.sequences(tx).RestartSequence(ctx, sequence, to))
}

// SequencePosition tells where a sequence stands.
func (x *Executor) SequencePosition(ctx context.Context, tx *Transaction, sequence object.OID) (catalog.Position, error) {
	p, err := x.sequences(tx).SequencePosition(ctx, sequence)
	if err != nil {
		err = x.unasked(ctx, err)
	}
	return p, err
}

// sequencesFit refuses new limits of sequences that leave out where these stand.
func (e *Execution) sequencesFit(ctx context.Context, set []catalog.Definition) error {
	for i := range set {
		s, old := set[i].Sequence, e.catalog().Definitions[set[i].OID]
		if s == nil || old == nil || s.State != old.Sequence.State || s.Min <= old.Sequence.Min && s.Max >= old.Sequence.Max {
			continue
		}
		p, err := e.x.SequencePosition(ctx, e.tx, old.OID)
		if err != nil {
			return err
		}
		if err := s.Within("RESTART", p.Last); err != nil {
			return err
		}
	}
	return nil
}

// sequences are those that a transaction sees.
func (x *Executor) sequences(tx *Transaction) Sequences {
	if tx != nil && tx.draft != nil {
		return tx.draft
	}
	return x.deps.Sequences
}

// values takes values of a sequence that follow each other, at most n.
func (x *Executor) values(ctx context.Context, tx *Transaction, sequence object.OID, n int) (catalog.Block, error) {
	values, err := x.sequences(tx).AllocateSequence(ctx, sequence, n)
	if err != nil {
		err = x.unasked(ctx, err)
	}
	return values, err
}

// generated tells the session of a value that a sequence has given to a column.
func (s *Settings) generated(sequence object.OID, value int64) {
	if s.Generated != nil {
		s.Generated(sequence, value)
	}
}

// sequenceRow is what SELECT ... FROM a sequence tells.
func (e *Execution) sequenceRow(ctx context.Context, sequence object.OID) ([][]datum.Datum, error) {
	p, err := e.x.SequencePosition(ctx, e.tx, sequence)
	if err != nil {
		return nil, err
	}
	return [][]datum.Datum{{datum.NewInt(p.Last), datum.NewInt(0), datum.NewBool(p.Called)}}, nil
}

// drawn are values of a column's sequence that a statement has taken, and not used yet.
type drawn struct {
	column int
	catalog.Block
}

// maxDrawn bounds the values that a statement takes at once.
const maxDrawn = 1 << 14

// draw returns the next value of a column's sequence. It takes as many at once as the
// statement needs, so that the values of its rows are neighbours, whatever others insert
// meanwhile.
func (in *insertion) draw(ctx context.Context, column int) (int64, error) {
	at := slices.IndexFunc(in.drawn, func(d drawn) bool { return d.column == column })
	if at < 0 {
		at = len(in.drawn)
		in.drawn = append(in.drawn, drawn{column: column})
	}
	d := &in.drawn[at]
	if d.N == 0 {
		var err error
		if d.Block, err = in.e.x.values(ctx, in.e.tx, in.n.Table.Columns[column].Sequence, min(in.serials(column), maxDrawn)); err != nil {
			return 0, err
		}
	}
	return d.Next(), nil
}

// serials counts the rows from the one that is computed on that take a value of a column's
// sequence.
func (in *insertion) serials(column int) (n int) {
	for _, row := range in.n.Rows[in.row:] {
		if row[column] == nil {
			n++
		}
	}
	return n
}
