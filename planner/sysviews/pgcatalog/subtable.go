package pgcatalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// above returns the relation that c inherits from, or nil if there is none. For an index, that is the index that it implements.
func (s *Source) above(c *classRow) *classRow {
	if c.table == nil || c.table.Subtable == nil {
		return nil
	}
	parent := s.ParentOf(c.table)
	switch {
	case parent == nil:
		return nil
	case c.kind != indexKind:
		return s.class(uint32(parent.OID))
	case parent.Division == nil:
		return nil
	}
	return s.indexNamed(parent, subtable.Source(subtable.MatchIndexes(parent, c.table), c.name))
}

// below is the inverse of above.
func (s *Source) below(c *classRow) (list []*classRow) {
	if c.table == nil || c.kind == indexKind && c.table.Division == nil {
		return nil
	}
	for _, t := range s.Subtables(c.table) {
		sub := s.class(uint32(t.OID))
		if c.kind == indexKind {
			sub = s.indexNamed(t, subtable.MatchIndexes(c.table, t)[c.name])
		}
		if sub != nil {
			list = append(list, sub)
		}
	}
	return list
}

// indexNamed returns an index of t, or nil if it has none of that name.
func (s *Source) indexNamed(t *catalog.Table, name string) *classRow {
	for _, x := range subtable.Indexes(t) {
		if x.Name == name {
			return s.class(uint32(cmp.Or(x.OID, KeyIndexOID(t.OID))))
		}
	}
	return nil
}

// theirSubtables finds the relations that inherit from those that the scan selects by OID.
func theirSubtables(r *rowEmitter) (list []*classRow) {
	for _, c := range withOID(r) {
		list = append(list, r.below(c)...)
	}
	return list
}

// isPartition reports whether c is a partition of a table or of an index.
func (s *Source) isPartition(c *classRow) bool {
	return c.table != nil && c.table.HasBound() && s.above(c) != nil
}

// setHierarchy sets the columns of pg_class that describe partitions and inheritance.
func (r *rowEmitter) setHierarchy(c *classRow) {
	t := c.table
	if t == nil || t.View != nil {
		return
	}
	r.set("relispartition", datum.NewBool(r.isPartition(c)))
	r.set("relhassubclass", datum.NewBool(r.HasSubtables(t) && (c.kind == tableKind || t.Division != nil)))
	if c.kind == tableKind && t.HasBound() {
		r.set("relpartbound", text(r.boundText(t.Subtable.Bound)))
	}
	switch {
	case t.Division == nil:
		return
	case c.kind == indexKind:
		r.set("relkind", text("I"))
	default:
		r.set("relkind", text("p"))
		r.set("relam", integer(0))
	}
	r.set("relfilenode", integer(0))
}

// boundText returns the FOR VALUES clause of a bound. Its literals do not depend on the session's settings.
func (s *Source) boundText(b *catalog.Bound) string {
	list := func(values []catalog.BoundValue) string {
		texts := make([]string, len(values))
		for i, v := range values {
			texts[i] = s.boundValueText(v)
		}
		return "(" + strings.Join(texts, ", ") + ")"
	}
	switch {
	case b.Default:
		return "DEFAULT"
	case b.Modulus > 0:
		return fmt.Sprintf("FOR VALUES WITH (modulus %d, remainder %d)", b.Modulus, b.Remainder)
	case b.In != nil:
		return "FOR VALUES IN " + list(b.In)
	}
	return "FOR VALUES FROM " + list(b.From) + " TO " + list(b.To)
}

func (s *Source) boundValueText(v catalog.BoundValue) string {
	x, _ := expr.Decode(v.Const)
	c, ok := x.(*expr.Const)
	switch {
	case v.Infinity < 0:
		return "MINVALUE"
	case v.Infinity > 0:
		return "MAXVALUE"
	case !ok || c.Value.IsNull():
		return "NULL"
	case c.Typ.Is(datum.Bool):
		return strconv.FormatBool(c.Value.Bool())
	}
	written := datum.TextOf(c.Value, c.Typ, &datum.Format{Labels: s})
	// As in PostgreSQL, a number is bare only if the parser would give it the same type.
	if unicode.IsDigit(rune((written + " ")[0])) && (c.Typ.Is(datum.Int4) || c.Typ.Is(datum.Numeric) && strings.Contains(written, ".")) {
		return written
	}
	return sqlquote.Literal(written)
}

// setInheritedConstraint marks a row of pg_constraint if t has the constraint from its parent.
func (r *rowEmitter) setInheritedConstraint(t *catalog.Table, name string) {
	parent := r.ParentOf(t)
	if parent == nil {
		return
	}
	isLocal := slices.ContainsFunc(t.Checks, func(c catalog.CheckConstraint) bool { return c.Name == name && c.Redeclared })
	inherited := subtable.InheritsCheck(parent, name)
	if t.HasBound() && !inherited {
		source := cmp.Or(subtable.Source(subtable.MatchIndexes(parent, t), name), subtable.Source(subtable.MatchForeignKeys(parent, t), name))
		for oid, other := range constraintsOf(r.Snapshot, parent) {
			if other == source {
				inherited = true
				r.set("conparentid", integer(oid))
			}
		}
	}
	if inherited {
		r.set("conislocal", datum.NewBool(isLocal))
		r.set("coninhcount", integer(1))
	}
}

// pgInherits computes pg_inherits.
func pgInherits(r *rowEmitter) {
	for _, c := range r.candidates() {
		parent := r.above(c)
		if parent == nil {
			continue
		}
		r.set("inhrelid", integer(c.oid))
		r.set("inhparent", integer(parent.oid))
		r.set("inhseqno", integer(1))
		if !r.emit() {
			return
		}
	}
}

// pgPartitionedTable computes pg_partitioned_table.
func pgPartitionedTable(r *rowEmitter) {
	for _, c := range r.candidates() {
		if c.kind != tableKind || c.table == nil || c.table.Division == nil {
			continue
		}
		d, method := c.table.Division, "btree"
		if d.Strategy == catalog.ByHash {
			method = "hash"
		}
		r.set("partrelid", integer(c.oid))
		r.set("partstrat", text(strings.ToLower(string(d.Strategy[:1]))))
		r.set("partnatts", integer(len(d.Keys)))
		for _, t := range r.Subtables(c.table) {
			if t.Subtable.Bound.Default {
				r.set("partdefid", integer(t.OID))
			}
		}
		var columns, classes, collations []datum.Datum
		var values []string
		for _, k := range d.Keys {
			if k.Value != nil {
				values = append(values, r.encodedExprText(nil, k.Value.Expr, false))
			}
			collation := builtinTypeRow(k.Type.OID).get("typcollation")
			if declared := columnCollation(c.table, &k); declared != 0 {
				collation = integer(declared)
			}
			columns, classes, collations = append(columns, integer(c.table.AttributeNumber(k.Column))), append(classes, integer(r.keyClass(method, k.Operators, k.Type))), append(collations, collation)
		}
		r.set("partattrs", datum.NewCatalogVector(datum.Int2Vector, columns))
		r.set("partclass", datum.NewCatalogVector(datum.OIDVector, classes))
		r.set("partcollation", datum.NewCatalogVector(datum.OIDVector, collations))
		r.set("partexprs", textOrNull(strings.Join(values, ", ")))
		if !r.emit() {
			return
		}
	}
}

// partitionKey implements pg_get_partkeydef.
func partitionKey(s *Source, a []datum.Datum) (datum.Datum, error) {
	t := s.table(object.OID(oidOf(a[0])))
	if t == nil || t.Division == nil {
		return datum.Null, nil
	}
	var keys []string
	for _, k := range t.Division.Keys {
		keys = append(keys, s.keyText(t, "", &k, true, false))
	}
	return text(string(t.Division.Strategy) + " (" + strings.Join(keys, ", ") + ")"), nil
}

// partitionConstraint implements pg_get_partition_constraintdef.
func partitionConstraint(s *Source, a []datum.Datum) (datum.Datum, error) {
	t := s.table(object.OID(oidOf(a[0])))
	if t == nil {
		return datum.Null, nil
	}
	cond, err := subtable.Condition(s.Snapshot, t)
	if cond == nil || err != nil {
		return datum.Null, err
	}
	return text(s.encodedExprText(nil, expr.Append(nil, cond), false)), nil
}

// partitionLineage returns a relation and those of which it is a partition, with the root last. It returns nil for a relation
// that neither is nor can have a partition.
func (s *Source) partitionLineage(oid datum.Datum) (list []*classRow) {
	c := s.class(oidOf(oid))
	if c == nil || c.table == nil || c.table.Division == nil && !s.isPartition(c) {
		return nil
	}
	for ; c != nil; c = s.above(c) {
		list = append(list, c)
	}
	return list
}

// partitionRoot implements pg_partition_root.
func partitionRoot(s *Source, a []datum.Datum) (datum.Datum, error) {
	if list := s.partitionLineage(a[0]); list != nil {
		return integer(list[len(list)-1].oid), nil
	}
	return datum.Null, nil
}

// partitionAncestors computes the rows of pg_partition_ancestors, as an array.
func partitionAncestors(s *Source, a []datum.Datum) (datum.Datum, error) {
	var oids []datum.Datum
	for _, c := range s.partitionLineage(a[0]) {
		oids = append(oids, integer(c.oid))
	}
	return datum.NewArray(datum.RegClass, oids), nil
}

// partitionTreeColumn returns the function that computes one column of pg_partition_tree, as an array.
func partitionTreeColumn(elem datum.Type, value func(s *Source, c *classRow, level int) datum.Datum) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		var values []datum.Datum
		relations := s.partitionLineage(a[0])
		relations = relations[:min(1, len(relations))]
		for level := 0; len(relations) > 0; level++ {
			var next []*classRow
			for _, c := range relations {
				values, next = append(values, value(s, c, level)), append(next, s.below(c)...)
			}
			relations = next
		}
		return datum.NewArray(elem, values), nil
	}
}

func parentRelation(s *Source, c *classRow, _ int) datum.Datum {
	if parent := s.above(c); parent != nil {
		return integer(parent.oid)
	}
	return datum.Null
}
