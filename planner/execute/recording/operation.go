package recording

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

const (
	// maxExprBytes limits the size of the pushed-down expressions that are examined.
	maxExprBytes = 16 << 10
	// maxIDBytes limits the IDs that are recorded. An access to a longer one is recorded as a search of the whole table.
	maxIDBytes = 16 << 10
)

// Command describes a read or write that was sent to partitions.
type Command struct {
	Table        *catalog.Table // a user table, the entry table of a global index, or the copy table of either
	Kind         workload.Kind
	PushdownExpr []byte
	Params       []datum.Datum
	// Unbound means that the command is a read that is neither locked nor validated at commit.
	Unbound bool
}

// Operation records the objects or key ranges of one Command. Its methods do nothing on a nil receiver.
type Operation struct {
	st       *Statement
	template workload.TracedAccess
	stored   *catalog.Table // Command.Table
	// columns maps the columns of an entry table to those of the indexed table, with -1 for an expression. It is nil
	// for a user table.
	columns  []int
	pushdown command.PushdownExpr
	env      expr.Env
	filter   conditions
	// anyCopy means that the command reads a copy of a reference table, and that any other copy would have served.
	anyCopy bool
	// allCopies means that the command writes a reference table, which involves all partitions.
	allCopies bool
}

// Begin starts recording a command.
func (s *Statement) Begin(c Command) *Operation {
	if s == nil {
		return nil
	}
	op := &Operation{st: s, stored: c.Table, env: expr.Env{Params: c.Params}}
	t, a := c.Table, &op.template
	if t.ID.HoldsCopies() {
		original := *t
		original.ID, original.Placement.Replicated = t.ID.Original(), true
		t, op.stored, op.anyCopy = &original, &original, c.Unbound
	} else if t.Placement.Replicated && c.Kind != workload.Read {
		op.allCopies = true
		for i := range s.snap.Partitions {
			s.txn.usePartition(s.snap.Partitions[i].ID)
		}
	}
	if t.IndexEntries {
		var x *catalog.Index
		if t, x = s.indexOf(t.ID); x == nil {
			return nil
		}
		for _, k := range t.EntryColumns(x) {
			op.columns = append(op.columns, k.Column)
		}
		a.Index, op.columns = x.OID, append(op.columns, t.PrimaryKey...)
	}
	a.Statement, a.Kind, a.Descriptor, a.Table, a.Storage, a.Version = s.index, c.Kind, t, t.OID, t.ID, t.Version
	if s.foreignKey != nil {
		a.ForeignKey = s.foreignKey.OID
	} else {
		a.Joined = s.joined[t.OID]
	}
	if a.Index != 0 || len(c.PushdownExpr) == 0 || len(c.PushdownExpr) > maxExprBytes || s.txn.full() {
		return op
	}
	if p, err := command.DecodePushdownExpr(c.PushdownExpr); err == nil {
		op.pushdown, op.filter = *p, conditionsOf(p.Filter, t, &op.env)
	}
	if c.Kind == workload.Update && s.txn.tracer != nil {
		for _, set := range op.pushdown.Set {
			if v, ok := constantValue(set.Value, &op.env); ok {
				a.Set, a.Values = append(a.Set, set.Column), append(a.Values, v)
			}
		}
	}
	return op
}

// Object records an access to one object. row is the encoded row that the command writes, or nil. The partition is 0
// if the object has no location, so that no partition was asked.
func (op *Operation) Object(id object.ID, row []byte, partition object.PartitionID) {
	if op == nil || partition == 0 {
		return
	}
	if id = id.Original(); len(id) > maxIDBytes {
		op.Search([]command.Span{{Start: id}}, nil, []object.PartitionID{partition})
		return
	}
	txn := op.st.txn
	first := op.usePartition(partition)
	if txn.full() && !first {
		return
	}
	a := op.template
	if a.ID = []byte(id); !op.allCopies {
		a.Partition = partition
	}
	keys := keyList{table: a.Descriptor}
	op.addKeyValues(&keys, command.ObjectSpan(id))
	if row != nil && a.Kind == workload.Create {
		values := op.decodeRow(row)
		for i, v := range values {
			keys.add(op.column(i), v)
		}
		if txn.tracer != nil && a.Index == 0 {
			a.Values = values
		}
	}
	keys.addAll(op.filter.fixed)
	a.Keys = keys.values
	txn.add(&a, first)
}

// usePartition is like Transaction.usePartition, except that a partition does not count if any copy would have served.
func (op *Operation) usePartition(p object.PartitionID) (first bool) {
	return !op.anyCopy && op.st.txn.usePartition(p)
}

// originalSpan is the inverse of command.Span.CopyIn. It returns other spans unchanged.
func originalSpan(s command.Span) command.Span {
	if s.End.CopyPartition() != s.Start.CopyPartition() {
		s.End = command.TableSpan(s.Start.Table().Original()).End
	}
	return command.Span{Start: s.Start.Original(), End: s.End.Original()}
}

// decodeRow returns the values of a new row. Unless it is traced, only key columns are decoded.
func (op *Operation) decodeRow(row []byte) []datum.Datum {
	var needed datum.ColumnSet
	if op.st.txn.tracer == nil && op.columns == nil {
		needed = datum.ColumnSet{}
		for c := range op.stored.Columns {
			if isKeyColumn(op.stored, c) {
				needed = needed.With(c)
			}
		}
	}
	values := make([]datum.Datum, len(op.stored.Columns))
	if datum.DecodeRow(row, values, needed, nil) != nil {
		return nil
	}
	return values
}

// column maps a column of the stored table to one of the user table, or to -1.
func (op *Operation) column(stored int) int {
	switch {
	case op.columns == nil:
		return stored
	case stored < len(op.columns):
		return op.columns[stored]
	}
	return -1
}

// addKeyValues adds the key values that all objects in a span share. It returns their common prefix, and whether that
// is a whole key.
func (op *Operation) addKeyValues(keys *keyList, span command.Span) (prefix object.ID, whole bool) {
	t := op.stored
	for _, c := range t.PrimaryKey {
		v, longer, ok := nextFixedValue(span, prefix, t.Columns[c].Type)
		if !ok {
			return prefix, false
		}
		prefix = longer
		keys.add(op.column(c), v)
	}
	return prefix, true
}

// Search records a search of key ranges in the given partitions, which are one partition or all. lookup may be nil.
func (op *Operation) Search(spans []command.Span, lookup *command.IndexLookup, partitions []object.PartitionID) {
	if op == nil || len(partitions) == 0 {
		return
	}
	txn, first := op.st.txn, false
	for _, p := range partitions {
		first = op.usePartition(p) || first
	}
	alternatives := op.alternatives(lookup, len(spans))
	equated := append(indexColumns(op.template.Descriptor, lookup), op.filter.equated...)
	for _, span := range spans {
		if span = originalSpan(span); len(span.Start) > maxIDBytes || len(span.End) > maxIDBytes {
			span = command.TableSpan(op.stored.ID)
		}
		for _, alternative := range alternatives {
			if txn.full() && !first {
				return
			}
			a := op.template
			if len(partitions) == 1 && !op.allCopies {
				a.Partition = partitions[0]
			}
			keys := keyList{table: a.Descriptor}
			prefix, whole := op.addKeyValues(&keys, span)
			if a.Search = !whole; a.Search && span != command.TableSpan(op.stored.ID) {
				a.Span = span
			}
			if prefix != "" {
				a.ID = []byte(prefix)
			}
			keys.addAll(alternative)
			keys.addAll(op.filter.fixed)
			if a.Search {
				keys.addWithheld(equated)
			}
			a.Keys = keys.values
			txn.add(&a, first)
			first = false
			op.recordJoins(&a)
		}
	}
}

// alternatives returns the key values of the alternatives of a search that has the given number of key ranges. It expands
// only one list: the key ranges, the ranges of a local index, or the elements of an IN list. The result is not empty.
func (op *Operation) alternatives(lookup *command.IndexLookup, spans int) (list [][]workload.ColumnValue) {
	if lookup != nil && (spans == 1 || len(lookup.Spans) == 1) {
		for _, span := range lookup.Spans[:min(len(lookup.Spans), maxAlternatives)] {
			list = append(list, indexValues(op.template.Descriptor, span))
		}
	}
	if len(list) == 0 {
		list = append(list, nil)
	}
	if spans > 1 || len(list) > 1 || len(op.filter.oneOf) == 0 {
		return list
	}
	common := slices.Clip(list[0])
	list = nil
	for _, v := range op.filter.oneOf {
		list = append(list, append(common, v))
	}
	return list
}

// recordJoins records a search of each table that the partitions join to the rows of an access. The joined rows are in
// the same placement group, or in the partition's copy of a reference table.
func (op *Operation) recordJoins(driving *workload.TracedAccess) {
	from := driving.Descriptor
	for i := range op.pushdown.Joins {
		join := &op.pushdown.Joins[i]
		at := slices.IndexFunc(op.st.tables, func(t *catalog.Table) bool { return t.ID == join.Table.Original() })
		if at < 0 {
			continue
		}
		t := op.st.tables[at]
		a := workload.TracedAccess{Descriptor: t, Access: workload.Access{
			Statement: driving.Statement, Table: t.OID, Storage: t.ID, Version: t.Version, Search: true,
			Joined: op.st.joined[t.OID], Partition: driving.Partition,
		}}
		keys := keyList{table: t}
		if group := groupKey(from, driving.ID); group != "" && t.Grouped() {
			prefix := object.NewID(t.ID, []byte(group))
			a.ID, a.Span = []byte(prefix), command.Span{Start: prefix, End: object.ID(datum.PrefixEnd([]byte(prefix)))}
			(&Operation{stored: t}).addKeyValues(&keys, a.Span)
		}
		keys.addAll(conditionsOf(join.Filter, t, &op.env).fixed)
		a.Keys = keys.values
		op.st.txn.add(&a, false)
	}
}

// groupKey returns the encoded placement group columns at the start of an ID, or "" if it lacks some.
func groupKey(t *catalog.Table, id []byte) string {
	if len(id) == 0 || !t.Grouped() {
		return ""
	}
	if prefix := t.GroupPrefix(object.ID(id)); prefix != "" {
		return prefix.Key()
	}
	return ""
}
