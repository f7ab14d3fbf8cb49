package sessionenv

import (
	"context"
	"slices"
	"weak"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// An enum value holds its stored label, and a row value holds the names and types of its fields. A variable, a bound parameter,
// a cursor or a queued trigger event can keep such a value while its type is altered. The value can enter a statement
// only as a parameter, as the result of a routine or in a transition table. It is adapted to the current catalog there,
// and in the result of FETCH.

// RefreshValues applies RefreshValue to values of the given types. It does not modify its argument.
func (v *Catalog) RefreshValues(ctx context.Context, values []datum.Datum, types []datum.Type) ([]datum.Datum, error) {
	values, _, err := mapValues(values, func(i int) (datum.Datum, bool, error) {
		if i >= len(types) {
			return values[i], false, nil
		}
		return v.RefreshValue(ctx, values[i], types[i])
	})
	return values, err
}

// RefreshValue adapts a value to the current definition of its type t. It fails if the value no longer fits.
func (v *Catalog) RefreshValue(ctx context.Context, d datum.Datum, t datum.Type) (_ datum.Datum, changed bool, err error) {
	if !mayBeStale(d, t) {
		return d, false, nil
	}
	adapted, changed, err := adaptValue(v.Current(), d, t)
	if err != nil && v.Refresh(ctx) == nil { // the value may be newer than this node's catalog
		return adaptValue(v.Current(), d, t)
	}
	return adapted, changed, err
}

func mayBeStale(d datum.Datum, t datum.Type) bool { return !d.IsNull() && CanBeStale(t) }

// CanBeStale reports whether RefreshValue can change a value of type t.
func CanBeStale(t datum.Type) bool {
	return t.IsUserDefined() || t.Is(datum.Record) || t.Is(datum.RecordArray)
}

// mapValues replaces the values that adapt changes. It copies the slice only if there are any.
func mapValues(values []datum.Datum, adapt func(i int) (datum.Datum, bool, error)) (_ []datum.Datum, changed bool, _ error) {
	for i := range values {
		d, differs, err := adapt(i)
		if err != nil {
			return nil, false, err
		}
		if differs && !changed {
			values, changed = slices.Clone(values), true
		}
		if differs {
			values[i] = d
		}
	}
	return values, changed, nil
}

func adaptValue(snap *catalog.Snapshot, d datum.Datum, t datum.Type) (_ datum.Datum, changed bool, _ error) {
	if !mayBeStale(d, t) {
		return d, false, nil
	}
	switch d.Kind() {
	case datum.KindEnum:
		return adaptEnum(snap.Type(t), d)
	case datum.KindRecord:
		return adaptRow(snap, d, t)
	case datum.KindArray:
		a := d.Array()
		elem, _ := t.Elem()
		if len(a.Elems) >= minMarkedLen && elementsAreCurrent(snap, d, elem) {
			return d, false, nil
		}
		elems, changed, err := mapValues(a.Elems, func(i int) (datum.Datum, bool, error) { return adaptValue(snap, a.Elems[i], elem) })
		if changed {
			d = datum.NewArrayDims(a.Elem, a.Dims, elems)
		}
		return d, changed, err
	}
	return d, false, nil
}

// minMarkedLen is the length from which an array remembers that its elements are current.
const minMarkedLen = 32

// elementsAreCurrent reports whether no element of an array needs to be adapted. It examines an element only once for
// each catalog, so that a loop over an array variable takes linear time.
func elementsAreCurrent(snap *catalog.Snapshot, array datum.Datum, elem datum.Type) bool {
	check := struct {
		snap weak.Pointer[catalog.Snapshot]
		elem datum.Type
	}{weak.Make(snap), elem}
	for d := range array.Unchecked(check) {
		if _, changed, err := adaptValue(snap, d, elem); changed || err != nil {
			return false
		}
	}
	array.MarkChecked(check)
	return true
}

func adaptEnum(def *catalog.Definition, d datum.Datum) (_ datum.Datum, changed bool, _ error) {
	if def == nil || def.Enum == nil {
		return d, false, nil
	}
	if !slices.ContainsFunc(def.Enum.Values, func(v catalog.EnumValue) bool { return v.SortKey == d.EnumOrder() }) { // ADD VALUE was rolled back
		return d, false, pgerror.New(pgerror.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", def.Name, d.Text())
	}
	d, changed = def.Enum.Relabel(d)
	return d, changed, nil
}

func adaptRow(snap *catalog.Snapshot, d datum.Datum, t datum.Type) (_ datum.Datum, changed bool, _ error) {
	row, old := d.Record()
	fields, changed, err := mapValues(old, func(i int) (datum.Datum, bool, error) { return adaptValue(snap, old[i], row.Types[i]) })
	if def := snap.Type(t); err == nil && def != nil && def.Composite != nil && !hasAttributes(row, def.Composite) {
		current := FieldsIn(snap, t)
		fields, err = rearrangeFields(def, fields, row, current)
		row, changed = current, true
	}
	if err == nil && changed {
		d, err = datum.NewRecord(row, fields)
	}
	return d, changed, err
}

// hasAttributes reports whether a row has exactly the fields of a composite type.
func hasAttributes(row *datum.RowType, c *catalog.Composite) bool {
	n := 0
	for i := range c.Attributes {
		a := &c.Attributes[i]
		if a.Dropped || a.Hidden {
			continue
		}
		if n == len(row.Names) || row.Names[n] != a.Name || row.Types[n] != a.Type {
			return false
		}
		n++
	}
	return n == len(row.Names)
}

// rearrangeFields converts the fields of a value between two versions of the type def. New fields are NULL. Fields are
// matched by position, or by name if a dropped attribute may have shifted them.
func rearrangeFields(def *catalog.Definition, values []datum.Datum, from, to *datum.RowType) ([]datum.Datum, error) {
	stale := func() *pgerror.Error {
		return pgerror.New(pgerror.DatatypeMismatch, "value does not match the current definition of type %s", def.Name).
			WithHint("Compute the value again after altering the type.")
	}
	byName := slices.ContainsFunc(def.Composite.Attributes, func(a catalog.Column) bool { return a.Dropped && !a.Hidden })
	fields, matched := make([]datum.Datum, len(to.Types)), 0
	for i, t := range to.Types {
		at := i
		if byName {
			at = slices.Index(from.Names, to.Names[i])
		}
		if at < 0 || at >= len(values) {
			continue
		}
		matched++
		if values[at].IsNull() {
			continue
		}
		if !from.Types[at].Is(t) {
			return nil, stale().WithDetail("Field %q has type %s, but the value has type %s.", to.Names[i], t, from.Types[at])
		}
		x, err := expr.Coerce(expr.NewConst(values[at], from.Types[at]), t, expr.Assignment) // applies the type modifier
		if err == nil {
			fields[i], err = x.Eval(&expr.Env{})
		}
		if err != nil {
			return nil, err
		}
	}
	if matched < len(values) && matched < len(fields) {
		return nil, stale().WithDetail("A field was renamed or replaced.")
	}
	return fields, nil
}

// FieldsIn returns the fields of a composite type, or nil for any other type.
func FieldsIn(snap *catalog.Snapshot, t datum.Type) *datum.RowType {
	if c := snap.Composite(t); c != nil {
		return &c.RowType
	}
	return nil
}
