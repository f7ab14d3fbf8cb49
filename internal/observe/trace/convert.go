package trace

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Access is the input of Recorder.Record: one read or write of an object or of a key range.
type Access struct {
	Table *catalog.Table
	// Index is set if the objects are entries of this global index of Table.
	Index *catalog.Index
	ID    object.ID // empty for a range access
	// Start and End delimit the range [Start, End). If both are empty, the access covers the whole table.
	Start, End object.ID
	Kind       AccessKind
	// Values holds the written column values. For a create, there is one for each of Table.Columns. For an update,
	// there is one for each column listed in Set.
	Values []datum.Datum
	Set    []int
	// Known holds further values that the row has or that a search requires.
	Known []workload.ColumnValue
	// ForeignKey means that the check or action of a foreign key made the access.
	ForeignKey bool
	// Partition is the partition that served the access. All means that all partitions were asked.
	Partition object.PartitionID
	All       bool
}

// maxValueBytes is the length at which a column value is truncated in a trace.
const maxValueBytes = 1024

// recordOf converts an access to the form in which it is written to the trace.
func recordOf(t *Access) (AccessRecord, error) {
	out := AccessRecord{Table: uint32(t.Table.ID), Kind: t.Kind, ForeignKey: t.ForeignKey, Partition: uint32(t.Partition), All: t.All}
	for _, known := range t.Known {
		if t.Index == nil && t.ID != "" && (t.Kind == Create || slices.Contains(t.Table.PrimaryKey, known.Column)) {
			continue // the record has the value anyway
		}
		d, _, err := datum.DecodeDatum(known.Value)
		if err != nil {
			return out, err
		}
		out.addKnown(&t.Table.Columns[known.Column], d)
	}
	switch {
	case t.Index != nil:
		out.describeEntry(t)
		return out, nil
	case t.ID == "":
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

func (r *AccessRecord) addKnown(c *catalog.Column, d datum.Datum) {
	if text, _ := valueText(d, c.Type); text != nil {
		if r.Known == nil {
			r.Known = make(map[string]string)
		}
		r.Known[c.Name] = *text
	}
}

// describeEntry records the index of an entry, its key values, and what determines its partition.
func (r *AccessRecord) describeEntry(t *Access) {
	id, x := cmp.Or(t.ID, t.Start), t.Index
	r.Index = x.Name
	if !x.InGroup || t.Table.InSchemaGroup() {
		table := *t.Table
		if table.Placement.IsAuto() || table.InSchemaGroup() {
			table.Placement = catalog.Placement{Policy: catalog.HashPolicy, Static: true}
		}
		r.Slot = uint16(table.EntryTable(x).Slot(id))
	}
	rest := []byte(id.Key())
	for n, k := range t.Table.EntryColumns(x) {
		d, after, err := datum.DecodeKeyPart(rest, k.Type)
		if err != nil {
			return
		}
		if x.InGroup && n < t.Table.Placement.Group.Columns {
			r.Range = append(r.Range, datum.TextOf(d, k.Type, nil))
		}
		if c := k.Column; c >= 0 && !t.Table.Columns[c].GroupCopy {
			r.addKnown(&t.Table.Columns[c], d)
		}
		rest = after
	}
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
		ID: uint32(t.ID), Schema: snap.SchemaName(t.Schema), Name: t.Name, OID: uint32(t.OID), Require: t.Rules.Require, Budget: t.Rules.Budget,
		Placement: Placement{
			Policy: t.Placement.Policy, Options: t.Placement.Options, Program: t.Placement.IsPlugin, Static: t.Placement.Static, Replicated: t.Placement.Replicated,
		},
	}
	for _, c := range t.Columns {
		name := c.Name
		if c.Dropped {
			name = ""
		}
		out.Columns = append(out.Columns, Column{Name: name, Type: c.Type.String(), TypeOID: c.Type.OID})
	}
	if t.Placement.IsAuto() {
		out.Placement.Slot = new(uint16(t.Placement.Slot))
	}
	if t.InSchemaGroup() { // a trace has no placement groups without columns, so the simulator keeps the schema at its home
		out.Placement, out.Require = Placement{Policy: catalog.AutoPolicy, Static: true, Slot: new(uint16(t.Placement.Schema.Slot))}, nil
	}
	out.Key = columnNames(t, t.PrimaryKey)
	for _, k := range t.Placement.Columns {
		out.Placement.Columns = append(out.Placement.Columns, out.Key[k])
	}
	if g := &t.Placement.Group; g.Columns > 0 {
		out.Placement.Group, out.Placement.GroupName = out.Key[:g.Columns], g.Name
	}
	if k := t.FollowedKey(); k != nil {
		out.Placement.Follow = k.LastName()
	}
	out.Placement.LocalToGroup = localToGroup(snap, t)
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Global() {
			out.Indexes = append(out.Indexes, Index{Name: x.Name, Columns: columnNames(t, x.Columns()), Unique: x.Unique && x.Where == nil, Primary: x.Primary})
		}
	}
	for _, k := range t.ForeignKeys {
		if parent := snap.TableByOID(k.Parent); parent != nil {
			out.ForeignKeys = append(out.ForeignKeys, ForeignKey{
				Name: k.LastName(), Columns: columnNames(t, k.Columns), Parent: uint32(k.Parent), ParentColumns: columnNames(parent, k.ParentColumns),
			})
		}
	}
	return out
}

// localToGroup reports whether a sequence with that option generates the primary key of t.
func localToGroup(snap *catalog.Snapshot, t *catalog.Table) bool {
	_, sequence := snap.LocalKeyColumn(t)
	return sequence != nil
}

func columnNames(t *catalog.Table, columns []int) (names []string) {
	for _, c := range columns {
		if c >= len(t.Columns) { // the column was added by a transaction that the node's catalog does not show yet
			return nil
		}
		names = append(names, t.Columns[c].Name)
	}
	return names
}

// describePartitions converts the catalog's partitions to their trace form.
func describePartitions(snap *catalog.Snapshot) []Partition {
	out, byID := make([]Partition, len(snap.Partitions)), make(map[object.PartitionID]*Partition)
	for i, p := range snap.Partitions {
		out[i] = Partition{ID: uint32(p.ID), Labels: p.AllLabels(), Closed: p.Closed, RaftGroup: uint32(p.RaftGroup), Slots: make([]byte, (len(snap.Slots)+7)/8)}
		byID[p.ID] = &out[i]
	}
	for slot, l := range snap.Slots {
		if p := byID[l.Partition]; p != nil {
			p.Slots[slot/8] |= 1 << (slot % 8)
		}
	}
	return out
}
