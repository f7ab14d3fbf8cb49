package txn

import (
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plan"
)

// KeyHistory records the rows that a transaction deletes or gives another primary key, for WHERE CURRENT OF. A row has no
// identity other than its key, so without this record a cursor could not tell its row from another one that has taken
// the key. Only the tables of updatable cursors are recorded.
type KeyHistory struct {
	tables     []object.OID
	departures map[rowKey][]departure // in order of time
	log        []rowKey               // the key of each departure, in order of time
	savepoints []int                  // positions in log
	now        KeyHistoryMark
	rekeying   bool // deletions are part of a change of key
	bytes      int64
}

// KeyHistoryMark is a point in a KeyHistory.
type KeyHistoryMark uint64

// rowKey is the encoding of catalog.Table.OwnKey, which does not change when a following table changes its placement group.
type rowKey struct {
	table object.OID
	key   string
}

// departure says that a row has left its key. to is its new key, or "" if it was deleted.
type departure struct {
	at KeyHistoryMark
	to string
}

// departureBytes is the approximate memory of a departure, excluding its keys.
const departureBytes = 128

// KeyHistory returns the transaction's history of keys.
func (t *Transaction) KeyHistory() *KeyHistory { return &t.keys }

// Track starts recording a table, unless it is recorded already, and returns the current point in the history.
func (h *KeyHistory) Track(table object.OID) KeyHistoryMark {
	if !slices.Contains(h.tables, table) {
		h.tables = append(h.tables, table)
	}
	return h.now
}

// Follow returns the current values of t.OwnKey for the row that had the given ones at a point in the history. It
// returns nil if the transaction has deleted that row.
func (h *KeyHistory) Follow(t *catalog.Table, values []datum.Datum, since KeyHistoryMark) ([]datum.Datum, error) {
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
func (h *KeyHistory) NoteDeleted(t *catalog.Table, id object.ID) {
	if !h.rekeying && slices.Contains(h.tables, t.OID) {
		h.now++
		h.add(t, ownKeyOf(t, id), "")
	}
}

// NoteRekeyed records that rows change their keys, all at the same time. It ignores deletions until the caller calls done.
func (h *KeyHistory) NoteRekeyed(t *catalog.Table, from []object.ID, to []plan.InsertedRow) (done func()) {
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

func (h *KeyHistory) add(t *catalog.Table, from, to string) {
	if h.departures == nil {
		h.departures = map[rowKey][]departure{}
	}
	key := rowKey{t.OID, from}
	h.departures[key], h.log = append(h.departures[key], departure{h.now, to}), append(h.log, key)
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

func (h *KeyHistory) savepoint() { h.savepoints = append(h.savepoints, len(h.log)) }

// release keeps only the given number of savepoints.
func (h *KeyHistory) release(savepoints int) { h.savepoints = h.savepoints[:savepoints] }

// rollbackTo keeps only the given number of savepoints, and forgets the departures since the last of them.
func (h *KeyHistory) rollbackTo(savepoints int) {
	h.release(savepoints)
	at := h.savepoints[savepoints-1]
	for _, key := range h.log[at:] {
		list := h.departures[key]
		h.bytes -= departureBytes + int64(len(key.key)+len(list[len(list)-1].to))
		if h.departures[key] = list[:len(list)-1]; len(list) == 1 {
			delete(h.departures, key)
		}
	}
	h.log = h.log[:at]
}
