package simulate

import (
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/observe/trace"
)

// knownRow holds the column values of a row that the trace has shown so far, or the values that a search requires.
type knownRow struct {
	values map[string]string
	// located means that a node has already looked up the row's placement group, and remembers it.
	located bool
}

// knownRows finds rows by their primary and unique keys. A simulation needs it to assign a row to a placement group
// whose columns are not in the row's recorded key.
type knownRows map[string]*knownRow

// get returns the values of the given columns, or nil unless all of them are known.
func (r *knownRow) get(columns []string) []string {
	values := make([]string, len(columns))
	for i, c := range columns {
		var known bool
		if values[i], known = r.values[c]; !known {
			return nil
		}
	}
	return values
}

// rowName identifies the row that has the given values in the columns of a unique key, or is "" if they are not known.
func rowName(t *trace.Table, key []string, r *knownRow) string {
	key = slices.Sorted(slices.Values(key))
	values := r.get(key)
	if len(values) == 0 {
		return ""
	}
	return objectName(tableOID(t), []string{strings.Join(key, ","), strings.Join(values, "\x00")})
}

// find returns the row that has the given values, and adds them to it. If they identify no single row, the result has
// only these values.
func (k knownRows) find(t *trace.Table, values map[string]string) *knownRow {
	keys := [][]string{primaryKey(t)}
	for _, x := range t.Indexes {
		if x.Unique && !x.Primary {
			keys = append(keys, x.Columns)
		}
	}
	r := &knownRow{values: values}
	identified := rowName(t, keys[0], r) != ""
	for i, key := range keys {
		if known := k[rowName(t, key, r)]; known != nil && (i == 0 || !identified) { // another row may have had the unique value
			maps.Copy(known.values, values)
			r = known
			break
		}
	}
	for _, key := range keys {
		if name := rowName(t, key, r); name != "" {
			k[name] = r
		}
	}
	return r
}

// learn returns the row of an access, with the values that the row had before an update.
func (k knownRows) learn(t *trace.Table, a *trace.AccessRecord) *knownRow {
	values := make(map[string]string)
	maps.Copy(values, a.Known)
	for i, v := range a.Values[:min(len(a.Values), len(t.Columns))] {
		if v != nil {
			values[t.Columns[i].Name] = *v
		}
	}
	key := a.Key
	if key == nil {
		key = a.Range
	}
	for i, v := range key[:min(len(key), len(t.Key))] {
		values[t.Key[i]] = v
	}
	return k.find(t, values)
}

// update applies the new values of an update.
func (r *knownRow) update(set map[string]*string) {
	for column, v := range set {
		if delete(r.values, column); v != nil {
			r.values[column] = *v
		}
	}
}

// parent returns the row that r references, or nil if the values of the foreign key are not known.
func (k knownRows) parent(r *knownRow, key *trace.ForeignKey, parent *trace.Table) *knownRow {
	referenced := r.get(key.Columns)
	if referenced == nil || len(referenced) != len(key.ParentColumns) {
		return nil
	}
	values := make(map[string]string)
	for i, c := range key.ParentColumns {
		values[c] = referenced[i]
	}
	return k.find(parent, values)
}

// tableOID returns the number that identifies a table even if it is rewritten.
func tableOID(t *trace.Table) uint32 {
	if t.OID == 0 { // version 1 of the format
		return t.ID
	}
	return t.OID
}
