package schema

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// MaxIndexKeyBytes returns an upper bound for the variable-length part of the index entries of a row with the given
// size.
func (t *Table) MaxIndexKeyBytes(row int) int {
	return min(t.MaxIndexesPerVarColumn*row, len(t.Indexes)*index.MaxBytes)
}

// Table is a table descriptor prepared for execution. It is immutable.
type Table struct {
	Desc     *catalog.Table
	Columns  int // number of columns in Desc; fewer in a result of AsOf
	Width    int // number of columns, including system columns
	Missing  []datum.Datum
	Rules    command.RowConstraints
	Nodes    int  // expression nodes in the CHECK constraints
	Bounded  bool // the CHECK constraints have a known cost; see expr.BoundedCost
	KeyTypes []datum.Type
	Checked  datum.ColumnSet // columns that the CHECK constraints and the primary key read
	// Indexes lists the maintained local indexes, and Indexed holds the columns that they read. Unbuilt lists the
	// descriptor's local indexes that are not fully built, whether or not they are maintained yet.
	Indexes                []*index.Index
	Indexed                datum.ColumnSet
	MaxIndexesPerVarColumn int // the most indexes that share one variable-length column
	Unbuilt                []object.OID
	// Loading lists the unbuilt indexes whose written entries are marked; see command.LoadIndex.
	Loading []object.OID
	// IndexNodes is the number of expression nodes in Indexes.
	IndexNodes  int
	hasInverted bool // one of Indexes is inverted
	// MissingBytes is how much larger a decoded row can be than its stored form, because of default values of
	// columns that were added later.
	MissingBytes int
	// Partition is the partition whose schema has the table. It is valid only for a copy table, because others may be shared.
	Partition object.PartitionID
}

// ObjectID returns the id of the object with the given primary key.
func (t *Table) ObjectID(key []byte) object.ID {
	if t.Desc.ID.HoldsCopies() {
		return object.NewID(t.Desc.ID.Original(), key).CopyIn(t.Partition)
	}
	return object.NewID(t.Desc.ID, key)
}

// NewTable prepares a descriptor for execution. It fails if part of the descriptor cannot be decoded.
func NewTable(desc *catalog.Table) (*Table, error) {
	t := &Table{
		Desc: desc, Columns: len(desc.Columns), Width: len(desc.Columns) + len(catalog.SystemColumns),
		Missing: make([]datum.Datum, len(desc.Columns)), KeyTypes: desc.KeyTypes(),
		Bounded: true,
	}
	var err error
	if t.Rules, err = command.NewPartitionConstraints(desc); err != nil {
		return nil, err
	}
	for i := range desc.Columns {
		c := &desc.Columns[i]
		if c.Missing != nil && !c.Dropped {
			d, _, err := datum.DecodeDatum(c.Missing)
			if err != nil {
				return nil, err
			}
			t.Missing[i], t.MissingBytes = d, t.MissingBytes+len(c.Missing)
		}
	}
	used := make(map[int]bool)
	for _, c := range desc.PrimaryKey {
		used[c] = true
	}
	for _, cond := range t.Rules.Conditions() {
		expr.Columns(cond, used)
		nodes, ok := expr.BoundedCost(cond)
		t.Nodes, t.Bounded = t.Nodes+nodes, t.Bounded && ok
	}
	t.Checked, t.Unbuilt = datum.ColumnSetOf(used), localIndexes(desc)
	return t, nil
}

// AsOf returns t as a reader with an earlier version sees it: without the value columns that were appended since.
func (t *Table) AsOf(version object.SchemaVersion) *Table {
	columns := t.Desc.ColumnsAt(version)
	if columns >= t.Columns {
		return t
	}
	narrow := *t
	narrow.Columns, narrow.Width = columns, columns+len(catalog.SystemColumns)
	return &narrow
}

// Decode decodes the needed columns of a stored row into row, whose length is at
// least the table's width, and fills the system columns.
func (t *Table) Decode(arrays datum.ArrayDecoder, r objects.Record, row []datum.Datum, needed datum.ColumnSet, p object.PartitionID) error {
	if err := datum.DecodeRowWith(arrays, r.Row, row[:t.Columns], needed, t.Missing); err != nil {
		return err
	}
	t.SetSystemColumns(row, r, p)
	return nil
}

// SetSystemColumns fills in the system columns of a row.
func (t *Table) SetSystemColumns(row []datum.Datum, r objects.Record, p object.PartitionID) {
	system := row[t.Columns:t.Width]
	system[catalog.PartitionColumn] = datum.NewInt(int64(p))
	system[catalog.LocationColumn] = datum.NewInt(int64(r.Version))
	system[catalog.RevisionColumn] = datum.NewInt(int64(r.Revision))
}

// IsKey reports whether a column is in the primary key.
func (t *Table) IsKey(column int) bool { return slices.Contains(t.Desc.PrimaryKey, column) }
