package changelog

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// RowDecoder decodes the rows in the changes of one table.
type RowDecoder struct {
	missing []datum.Datum
	live    datum.ColumnSet
}

// NewRowDecoder returns a decoder for a descriptor from Transaction.After, or for a later version of the same table.
func NewRowDecoder(t *catalog.Table) (_ *RowDecoder, err error) {
	d := &RowDecoder{missing: make([]datum.Datum, len(t.Columns)), live: datum.ColumnSet{}}
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped {
			continue
		}
		if d.live = d.live.With(i); c.Missing != nil {
			if d.missing[i], _, err = datum.DecodeDatum(c.Missing); err != nil {
				return nil, err
			}
		}
	}
	return d, nil
}

// Decode returns one value for each column of the table. Dropped columns are NULL. The values do not retain row.
func (d *RowDecoder) Decode(row []byte) ([]datum.Datum, error) {
	values := make([]datum.Datum, len(d.missing))
	return values, datum.DecodeRow(row, values, d.live, d.missing)
}
