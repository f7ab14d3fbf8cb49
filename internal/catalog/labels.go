package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// RenamedValues implements datum.Labels.
func (o *Objects) RenamedValues(t datum.Type) []datum.Datum {
	return o.renamedValues.Get(object.OID(t.OID))
}

// HasRenamedValues reports whether any enum has a value whose label differs from its stored one.
func (o *Objects) HasRenamedValues() bool { return o.renamedValues.Len() > 0 }

func (o *Objects) listRenamedValues(d *Definition) {
	if d.Enum == nil {
		return
	}
	var renamed []datum.Datum
	for _, v := range d.Enum.Values {
		if v.Renamed {
			renamed = append(renamed, datum.NewEnum(v.SortKey, v.Label))
		}
	}
	if renamed != nil {
		o.renamedValues.Set(d.OID, renamed)
	}
}

// WithUnboundTexts returns the tables, views and routines of all databases that have a text from before format.BoundDefinitions.
func (o *Objects) WithUnboundTexts() ([]*Table, []*Definition) {
	return o.tablesWith(term{kind: hasUnboundText}), o.definitionsWith(term{kind: hasUnboundText})
}

// DerivesFromLabels reports whether a table may store data that is computed from the labels of an enum. Releases up to 0.2.0 allowed
// a cast of an enum to text in an index, a generated column and a partition key.
func (s *Snapshot) DerivesFromLabels(enum object.OID) bool {
	return slices.ContainsFunc(s.tablesWith(term{kind: derivesFromLabels}), func(t *Table) bool {
		return s.TypesWithin(t.RowType())[enum] != nil
	})
}

func (t *Table) derivesFromLabels() bool {
	return slices.ContainsFunc(t.derivingExprs(), func(encoded []byte) bool {
		x, err := expr.Decode(encoded)
		return err == nil && expr.ShowsLabels(x)
	})
}

// derivingExprs returns the encoded expressions of the table's generated columns, indexes and partition key.
func (t *Table) derivingExprs() (list [][]byte) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated != nil && !c.Dropped {
			list = append(list, c.Generated.Expr)
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Where != nil {
			list = append(list, x.Where.Expr)
		}
		for _, k := range x.Keys {
			if k.Value != nil {
				list = append(list, k.Value.Expr)
			}
		}
	}
	for _, e := range t.DivisionExprs() {
		list = append(list, *e)
	}
	return list
}

// LabelSet collects the renamed values of the enums that a command can show. Partitions have no catalog, so the command carries them.
type LabelSet struct {
	Catalog *Snapshot
	Labels  datum.LabelMap
}

// AddTable adds the enums in the columns and the stored expressions of t.
func (l *LabelSet) AddTable(t *Table) {
	for i := range t.Columns {
		l.addType(t.Columns[i].Type)
	}
	if len(t.Checks) == 0 {
		return
	}
	for _, x := range l.Catalog.tableIndex.terms.Get(t.ID) {
		if x.kind == uses {
			l.addType(datum.Type{OID: uint32(x.oid), Mod: -1})
		}
	}
}

// AddExpr adds the enums in an expression, which may be nil.
func (l *LabelSet) AddExpr(e expr.Expr) {
	expr.Walk(e, func(e expr.Expr) bool {
		if !expr.MayHoldEnums(e) {
			return false
		}
		l.addType(e.Type())
		switch e := e.(type) {
		case *expr.Const:
			l.AddValue(e.Value)
		case *expr.Domain:
			for _, c := range e.Checks {
				l.AddExpr(c.Cond)
			}
		}
		return true
	})
}

// AddValue adds the enums in the fields of a record or an array of records. The type record does not reveal them.
func (l *LabelSet) AddValue(v datum.Datum) {
	row, parts := v.Record()
	if row != nil {
		for _, t := range row.Types {
			l.addType(t)
		}
	} else if a := v.Array(); a != nil && a.Elem.Is(datum.Record) {
		parts = a.Elems
	}
	for _, part := range parts {
		l.AddValue(part)
	}
}

func (l *LabelSet) addType(t datum.Type) {
	switch {
	case t.IsEnum():
		l.addEnum(object.OID(t.OID))
	case t.MayHoldEnums():
		for id := range l.Catalog.TypesWithin(t) {
			l.addEnum(id)
		}
	}
}

func (l *LabelSet) addEnum(id object.OID) {
	renamed := l.Catalog.renamedValues.Get(id)
	if renamed == nil {
		return
	}
	if l.Labels == nil {
		l.Labels = make(datum.LabelMap)
	}
	l.Labels[uint32(id)] = renamed
}
