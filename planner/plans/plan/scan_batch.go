package plan

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// MaxBatchRows limits the rows of a ScanBatch. If a batch has more, its keys are read separately.
const MaxBatchRows = 4096

// ScanBatch reads the rows of a correlated Scan for the current outer row and for the next ones together. Later executions of
// the scan return the buffered rows. The stages above the scan still run once for each outer row, so a batch changes no result.
type ScanBatch struct {
	// Key is the parameter that selects the rows of the scan. A batch is valid while the scan's other outer parameters, which
	// Context lists, keep their values. If the scan is the right side of a lookup join, Key is that join's array of keys, and
	// Keys is the same parameter.
	Key     *expr.Param
	Context []*expr.Param
	// Scan reads the rows of all keys in the array Keys, in any order. It cannot fail because of a row's values. Each row
	// has its key and the columns of the original scan; see Split. If that scan aggregates, this one groups by the key.
	Scan *Scan
	Keys *expr.Param
	// Filter, if not nil, selects the rows of a key for the current outer row. It refers to the rest of a row; see Split.
	Filter expr.Expr
	// Order, if not nil, is the order in which to return the rows of one key.
	Order []command.SortKey
	// Sources supply the values that Key is likely to have next.
	Sources []KeySource
}

// KeyType returns the type of one key.
func (b *ScanBatch) KeyType() datum.Type {
	if elem, ok := b.Key.Typ.Elem(); ok && b.Key == b.Keys {
		return elem
	}
	return b.Key.Typ
}

// Split divides a row of b.Scan into its key and the rest, which begins with the columns of the original scan.
func (b *ScanBatch) Split(row []datum.Datum) (key datum.Datum, rest []datum.Datum) {
	if len(b.Scan.Program.Aggregates) > 0 {
		return row[0], row[1:]
	}
	return row[len(row)-1], row[:len(row)-1]
}

// keyOfRow returns the expression that computes the key in a row of b.Scan.
func (b *ScanBatch) keyOfRow() expr.Expr {
	p := &b.Scan.Program
	if len(p.Aggregates) > 0 {
		return p.GroupBy[0]
	}
	return p.Project[len(p.Project)-1]
}

// KeySource is a column of the rows that a stage has buffered and not yet returned. The stage is a *ReadAhead, or a *Scan with
// a Batch.
type KeySource struct {
	Stage  Stage
	Column int
}

// ReadAhead returns the rows of its input, which it reads in growing batches so that it can be a KeySource. Reading the input
// must have no side effects.
type ReadAhead struct{ Input Stage }

// Width implements Stage.
func (s *ReadAhead) Width() int { return s.Input.Width() }

func (*ReadAhead) stage() {}
