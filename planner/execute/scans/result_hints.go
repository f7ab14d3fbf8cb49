package scans

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxHintedRows is the number of rows of a result from which hints are learned. A preload needs a hint for only one of its keys.
const maxHintedRows = 32

// ResultHints learns hints from the result of a query that has read one placement group, because clients look up the keys in it
// next. It sees only the result, so it also works for a delegated query. The zero value is ready for the first row.
//
// Without these hints, half of the preloads from a large table use a second partition, and a list with its preload takes at
// least a third longer.
type ResultHints struct {
	rows    int
	group   object.ID
	columns []hintedColumn
}

// hintedColumn is a result column that holds primary keys for which plan.UsesGroupHints is true.
type hintedColumn struct {
	position int
	entries  object.TableID
	keyType  datum.Type
}

// Learn must be called with each row that the statement of sc returns.
func (h *ResultHints) Learn(sc *Scanner, row []datum.Datum) {
	if h.rows == maxHintedRows {
		return
	}
	if h.rows++; h.rows == 1 {
		h.findColumns(sc)
	}
	for _, c := range h.columns {
		if v := row[c.position]; !v.IsNull() {
			var buf [32]byte
			if key, err := datum.AppendKey(buf[:0], v, c.keyType); err == nil {
				sc.svc.hints.PutLikely(object.NewID(c.entries, key), h.group)
			}
		}
	}
}

func (h *ResultHints) findColumns(sc *Scanner) {
	if _, query := sc.Plan.Root.(*plan.Query); !query || !slices.ContainsFunc(sc.Plan.Tables, (*catalog.Table).Grouped) {
		return
	}
	snap := sc.Catalog()
	partitions, _ := sc.Stats.PartitionsAndRounds() // the second one may have had an index entry
	if h.group = sc.Locality().Group(); h.group == "" || partitions > 2 || int(partitions) == len(snap.Partitions) {
		return
	}
	for position, c := range sc.Plan.Columns {
		add := func(t *catalog.Table, column int) {
			if t == nil || t.Placement.Group.ID != h.group.Table() {
				return
			}
			x := t.PrimaryKeyIndex()
			if plan.UsesGroupHints(t, x) && len(x.Keys) == 1 && x.Keys[0].Column == column && x.Keys[0].Type.Kind() == c.Type.Kind() {
				h.columns = append(h.columns, hintedColumn{position, x.Entries, x.Keys[0].Type})
			}
		}
		t, column := snap.TableByOID(object.OID(c.Table)), int(c.Position)-1
		if t == nil {
			continue
		}
		add(t, column)
		for i := range t.ForeignKeys {
			if k := &t.ForeignKeys[i]; len(k.Columns) == 1 && k.Columns[0] == column {
				add(snap.TableByOID(k.Parent), k.ParentColumns[0])
			}
		}
	}
}
