package trace

import (
	"bytes"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

// Access is the input of Recorder.Record: one read or write of an object or of a key range.
type Access struct {
	Table *catalog.Table
	ID    object.ID // empty for a range access
	// Start and End delimit the range [Start, End). If both are empty, the access covers the whole table.
	Start, End object.ID
	Kind       AccessKind
	// Values holds the written column values. For a create, there is one for each of Table.Columns. For an update,
	// there is one for each column listed in Set.
	Values []datum.Datum
	Set    []int
}

// maxValueBytes is the length at which a column value is truncated in a trace.
const maxValueBytes = 1024

// recordOf converts an access to the form in which it is written to the trace.
func recordOf(t *Access) (AccessRecord, error) {
	out := AccessRecord{Table: uint32(t.Table.ID), Kind: t.Kind}
	if t.ID == "" {
		out.Range = fixedKeyPrefix(t)
		return out, nil
	}
	types := t.Table.KeyTypes()
	key, err := datum.DecodeKey([]byte(t.ID.Key()), types)
	if err != nil {
		return out, err
	}
	out.Key = make([]string, len(key))
	for i, d := range key {
		out.Key[i] = datum.TextOf(d, types[i], nil)
	}
	switch t.Kind {
	case Create:
		out.Bytes = rowOverhead
		out.Values = make([]*string, len(t.Values))
		for i, d := range t.Values {
			var size int
			out.Values[i], size = valueText(d, t.Table.Columns[i].Type)
			out.Bytes += int64(size)
		}
	case Update:
		for i, c := range t.Set {
			if out.Set == nil {
				out.Set = make(map[string]*string, len(t.Set))
			}
			out.Set[t.Table.Columns[c].Name], _ = valueText(t.Values[i], t.Table.Columns[c].Type)
		}
	}
	return out, nil
}

// rowOverhead is the approximate size of an object excluding its values, in bytes.
const rowOverhead = 64

// valueText returns a value's text, truncated to maxValueBytes, and its length before truncation. It returns nil
// for NULL.
func valueText(d datum.Datum, typ datum.Type) (*string, int) {
	if d.IsNull() {
		return nil, 0
	}
	b := datum.AppendText(nil, d, typ, nil)
	size := len(b)
	if size > maxValueBytes {
		b = bytes.ToValidUTF8(b[:maxValueBytes], nil)
	}
	s := string(b)
	return &s, size
}

// fixedKeyPrefix returns the values of the leading key columns that are the same for all objects in the accessed
// range.
func fixedKeyPrefix(t *Access) []string {
	if t.Start == "" || t.Start.Table() != t.Table.ID {
		return nil
	}
	var values []string
	types := t.Table.KeyTypes()
	rest := []byte(t.Start.Key())
	for _, typ := range types {
		d, after, err := datum.DecodeKeyPart(rest, typ)
		if err != nil {
			break
		}
		// The column is fixed if the range ends no later than the last key with this prefix.
		prefix := t.Start[:len(t.Start)-len(after)]
		end := datum.PrefixEnd([]byte(prefix))
		if end == nil || t.End == "" || t.End > object.ID(end) {
			break
		}
		values, rest = append(values, datum.TextOf(d, typ, nil)), after
	}
	return values
}

// describeTable converts a table descriptor to its trace form.
func describeTable(snap *catalog.Snapshot, t *catalog.Table) *Table {
	out := &Table{
		ID: uint32(t.ID), Schema: snap.SchemaName(t.Schema), Name: t.Name, Require: t.Rules.Require,
		Placement: Placement{Policy: t.Placement.Policy, Options: t.Placement.Options, Program: t.Placement.IsPlugin, Static: t.Placement.Static},
	}
	for _, c := range t.Columns {
		name := c.Name
		if c.Dropped {
			name = ""
		}
		out.Columns = append(out.Columns, Column{Name: name, Type: c.Type.String()})
	}
	for _, c := range t.PrimaryKey {
		out.Key = append(out.Key, t.Columns[c].Name)
	}
	for _, k := range t.Placement.Columns {
		out.Placement.Columns = append(out.Placement.Columns, out.Key[k])
	}
	if g := &t.Placement.Group; g.Columns > 0 {
		out.Placement.Group, out.Placement.GroupName = out.Key[:g.Columns], g.Name
	}
	return out
}

// describePartitions converts the catalog's partitions to their trace form.
func describePartitions(all []catalog.Partition) []Partition {
	out := make([]Partition, len(all))
	for i, p := range all {
		out[i] = Partition{ID: uint32(p.ID), Labels: p.AllLabels(), Closed: p.Closed}
	}
	return out
}
