package placement

import "github.com/ssmr/ssmr/plugins/placement/placementpb"

// TableOf converts a protobuf table to a Table. A nil message yields an empty Table.
func TableOf(t *placementpb.Table) Table {
	table := Table{
		Schema: t.GetSchema(), Name: t.GetName(), Key: t.GetKey(), Columns: make([]Column, len(t.GetColumns())),
		Group: t.GetGroup(), GroupName: t.GetGroupName(),
	}
	for i, c := range t.GetColumns() {
		table.Columns[i] = Column{Name: c.GetName(), Type: c.GetType()}
	}
	return table
}

// Message converts the table to its protobuf form.
func (t *Table) Message() *placementpb.Table {
	m := &placementpb.Table{
		Schema: t.Schema, Name: t.Name, Key: t.Key, Columns: make([]*placementpb.Column, len(t.Columns)),
		Group: t.Group, GroupName: t.GroupName,
	}
	for i, c := range t.Columns {
		m.Columns[i] = &placementpb.Column{Name: c.Name, Type: c.Type}
	}
	return m
}

// BatchOf converts a protobuf request to a Batch. Every object gets a value for every column; columns that were not
// sent are NULL.
func BatchOf(r *placementpb.PlaceRequest) *Batch {
	table := TableOf(r.GetTable())
	return batchOf(&table, partitionsOf(r.GetPartitions()), r)
}

// batchOf is like BatchOf, but takes a table and partitions that are already converted.
func batchOf(table *Table, partitions []Partition, r *placementpb.PlaceRequest) *Batch {
	sent := r.GetObjects()
	b := &Batch{
		Table: table, Hint: r.GetHint(), DryRun: r.GetDryRun(), Partitions: partitions,
		Objects: make([]Object, len(sent.GetHomes())),
	}
	n := len(table.Columns)
	all := make([]Value, n*len(b.Objects))
	for i := range all {
		all[i].Null = true
	}
	for _, v := range sent.GetValues() {
		if int(v.GetColumn()) >= n || len(v.Texts) > len(b.Objects) {
			continue // unknown column, or more values than objects
		}
		for i, text := range v.Texts {
			if i >= len(v.Nulls) || !v.Nulls[i] {
				all[i*n+int(v.Column)] = Value{Text: text}
			}
		}
	}
	for i, home := range sent.GetHomes() {
		o := &b.Objects[i]
		o.Values, o.Home = all[i*n:(i+1)*n:(i+1)*n], home
		if i < len(sent.Current) {
			o.Current = sent.Current[i]
		}
		if i < len(sent.Bytes) {
			o.Bytes = sent.Bytes[i]
		}
		if len(sent.Near) > 0 {
			o.Near = make([]uint32, len(sent.Near))
		}
		for n, places := range sent.Near {
			if i < len(places.GetPartitions()) {
				o.Near[n] = places.Partitions[i]
			}
		}
	}
	return b
}

func partitionsOf(sent []*placementpb.Partition) []Partition {
	partitions := make([]Partition, len(sent))
	for i, p := range sent {
		partitions[i] = Partition{
			ID: p.GetId(), Objects: p.GetObjects(), Bytes: p.GetBytes(), CommandsPerSecond: p.GetCommandsPerSecond(),
			Labels: p.GetLabels(), Closed: p.GetClosed(), Leader: p.GetLeader(), RaftGroup: p.GetRaftGroup(), Capacity: p.GetCapacity(),
		}
	}
	return partitions
}

// Message converts the batch and its table's options to a protobuf request. It includes only the values of the
// given columns, or of all columns if columns is nil.
func (b *Batch) Message(options Options, columns []int) *placementpb.PlaceRequest {
	m := b.ObjectsMessage(columns)
	m.Table, m.Options, m.Partitions = b.Table.Message(), options, b.PartitionsMessage()
	return m
}

// PartitionsMessage converts the batch's partitions to their protobuf form.
func (b *Batch) PartitionsMessage() []*placementpb.Partition { return partitionsMessage(b.Partitions) }

func partitionsMessage(partitions []Partition) []*placementpb.Partition {
	m := make([]*placementpb.Partition, len(partitions))
	for i, p := range partitions {
		m[i] = &placementpb.Partition{
			Id: p.ID, Objects: p.Objects, Bytes: p.Bytes, CommandsPerSecond: p.CommandsPerSecond, Labels: p.Labels, Closed: p.Closed,
			Leader: p.Leader, RaftGroup: p.RaftGroup, Capacity: p.Capacity,
		}
	}
	return m
}

// ObjectsMessage is like Message, but omits the table, its options and the partitions.
func (b *Batch) ObjectsMessage(columns []int) *placementpb.PlaceRequest {
	return &placementpb.PlaceRequest{Hint: b.Hint, DryRun: b.DryRun, Objects: b.message(columns)}
}

// message converts the batch's objects to their column-oriented protobuf form.
func (b *Batch) message(columns []int) *placementpb.Objects {
	n := len(b.Objects)
	m := &placementpb.Objects{Homes: make([]uint32, n)}
	for i := range b.Objects {
		o := &b.Objects[i]
		m.Homes[i] = o.Home
		if o.Current != 0 && m.Current == nil {
			m.Current, m.Bytes = make([]uint32, n), make([]int64, n)
		}
		if m.Current != nil {
			m.Current[i], m.Bytes[i] = o.Current, o.Bytes
		}
		for near, partition := range o.Near {
			if near == len(m.Near) {
				m.Near = append(m.Near, &placementpb.Places{Partitions: make([]uint32, n)})
			}
			m.Near[near].Partitions[i] = partition
		}
	}
	if columns == nil {
		columns = make([]int, len(b.Table.Columns))
		for c := range columns {
			columns[c] = c
		}
	}
	for _, c := range columns {
		v := &placementpb.Values{Column: uint32(c), Texts: make([]string, n)}
		for i := range b.Objects {
			values := b.Objects[i].Values
			if c < len(values) && !values[c].Null {
				v.Texts[i] = values[c].Text
				continue
			}
			if v.Nulls == nil {
				v.Nulls = make([]bool, n)
			}
			v.Nulls[i] = true
		}
		m.Values = append(m.Values, v)
	}
	return m
}

// encodePlacements converts placements to a protobuf response, in which each distinct reason appears only once.
func encodePlacements(placed []Placement) *placementpb.PlaceResponse {
	m := &placementpb.PlaceResponse{Partitions: make([]uint32, len(placed)), ReasonOf: make([]uint32, len(placed))}
	known := make(map[string]uint32)
	for i, p := range placed {
		m.Partitions[i] = p.Partition
		if i > 0 && p.Reason == placed[i-1].Reason {
			m.ReasonOf[i] = m.ReasonOf[i-1]
			continue
		}
		at, ok := known[p.Reason]
		if !ok {
			at = uint32(len(m.Reasons))
			known[p.Reason] = at
			m.Reasons = append(m.Reasons, p.Reason)
		}
		m.ReasonOf[i] = at
	}
	return m
}

// PlacementsOf converts a protobuf response to placements. ok is false if the response is malformed or does not
// cover exactly the given number of objects. clip is applied once to each reason in the response, so that the
// caller can limit its length.
func PlacementsOf(m *placementpb.PlaceResponse, objects int, clip func(string) string) (placed []Placement, ok bool) {
	reasons, of := m.GetReasons(), m.GetReasonOf()
	switch {
	case len(m.GetPartitions()) != objects, len(of) != 0 && len(of) != objects, len(of) == 0 && len(reasons) != 0 && len(reasons) != objects && objects > 0:
		return nil, false
	}
	for i, reason := range reasons {
		reasons[i] = clip(reason)
	}
	placed = make([]Placement, objects)
	for i, partition := range m.GetPartitions() {
		placed[i].Partition = partition
		at := i
		if len(of) > 0 {
			at = int(of[i])
		} else if len(reasons) == 0 {
			continue
		}
		if at >= len(reasons) {
			return nil, false
		}
		placed[i].Reason = reasons[at]
	}
	return placed, true
}
