// Package keyhistory records the rows that a transaction deletes or gives another primary key, for WHERE CURRENT OF. A row has no
// identity other than its key, so without this record a cursor could not tell its row from another one that has taken the key.
//
// An updatable cursor calls Track when it is opened, and Follow to find its current row. Writes call NoteDeleted and NoteRekeyed.
// Recent tells the cursors of other transactions that keys have changed.
package keyhistory

import (
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// History is the record of one transaction. The zero value records no table.
type History struct {
	tables     []object.OID
	departures map[rowKey][]departure // in order of time
	log        []rowKey               // the key of each departure, in order of time
	savepoints []int                  // positions in log
	now        Mark
	rekeying   bool // deletions are part of a change of key
	bytes      int64
}

// Mark is a point in a History.
type Mark uint64

// rowKey is the encoding of catalog.Table.OwnKey, which does not change when a following table changes its placement group.
type rowKey struct {
	table object.OID
	key   string
}

// departure says that a row has left its key. to is its new key, or "" if it was deleted.
type departure struct {
	at Mark
	to string
}

// departureBytes is the approximate memory of a departure, excluding its keys.
const departureBytes = 128

// Track starts recording a table, unless it is recorded already, and returns the current point in the history.
func (h *History) Track(table object.OID) Mark {
	if !slices.Contains(h.tables, table) {
		h.tables = append(h.tables, table)
	}
	return h.now
}

// Follow returns the current values of t.OwnKey for the row that had the given ones at a point in the history. It
// returns nil if the transaction has deleted that row.
func (h *History) Follow(t *catalog.Table, values []datum.Datum, since Mark) ([]datum.Datum, error) {
	types := t.KeyTypes()[len(t.PrimaryKey)-len(values):]
	var encoded []byte
	for i, v := range values {
		var err error
		if encoded, err = datum.AppendKey(encoded, v, types[i]); err != nil {
			return nil, err
		}
	}
	for key := string(encoded); key != ""; {
		list := h.departures[rowKey{t.OID, key}]
		i := sort.Search(len(list), func(i int) bool { return list[i].at > since })
		switch {
		case i < len(list):
			key, since = list[i].to, list[i].at
		case key == string(encoded):
			return values, nil
		default:
			return datum.DecodeKey([]byte(key), types)
		}
	}
	return nil, nil
}

// NoteDeleted records the deletion of a row.
func (h *History) NoteDeleted(t *catalog.Table, id object.ID) {
	if !h.rekeying && slices.Contains(h.tables, t.OID) {
		h.now++
		h.add(t, ownKeyOf(t, id), "")
	}
}

// NoteRekeyed records that rows change their keys, all at the same time. It ignores deletions until the caller calls done.
func (h *History) NoteRekeyed(t *catalog.Table, from []object.ID, to []plan.InsertedRow) (done func()) {
	if slices.Contains(h.tables, t.OID) {
		h.now++
		for i, id := range from {
			if old, now := ownKeyOf(t, id), ownKeyOf(t, to[i].ID); old != now {
				h.add(t, old, now)
			}
		}
	}
	h.rekeying = true
	return func() { h.rekeying = false }
}

func (h *History) add(t *catalog.Table, from, to string) {
	if h.departures == nil {
		h.departures = map[rowKey][]departure{}
	}
	key := rowKey{t.OID, from}
	h.departures[key] = append(h.departures[key], departure{h.now, to})
	h.log = append(h.log, key)
	h.bytes += departureBytes + int64(len(from)+len(to))
}

// ownKeyOf returns the part of an id that encodes t.OwnKey.
func ownKeyOf(t *catalog.Table, id object.ID) string {
	key := []byte(id.Key())
	for _, c := range t.PrimaryKey[:len(t.PrimaryKey)-len(t.OwnKey())] {
		_, key, _ = datum.DecodeKeyPart(key, t.Columns[c].Type) // the id of a row is well-formed
	}
	return string(key)
}

// Savepoint marks the position of a new savepoint.
func (h *History) Savepoint() { h.savepoints = append(h.savepoints, len(h.log)) }

// Release keeps only the given number of savepoints.
func (h *History) Release(savepoints int) { h.savepoints = h.savepoints[:savepoints] }

// RollbackTo keeps only the given number of savepoints, and forgets the departures since the last of them.
func (h *History) RollbackTo(savepoints int) {
	h.Release(savepoints)
	at := h.savepoints[savepoints-1]
	for _, key := range h.log[at:] {
		list := h.departures[key]
		h.bytes -= departureBytes + int64(len(key.key)+len(list[len(list)-1].to))
		h.departures[key] = list[:len(list)-1]
		if len(list) == 1 {
			delete(h.departures, key)
		}
	}
	h.log = h.log[:at]
}

// Bytes returns the approximate memory size of the history.
func (h *History) Bytes() int64 { return h.bytes }

// IsTracking reports whether any table is recorded.
func (h *History) IsTracking() bool { return len(h.tables) > 0 }
