package backups

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// valid reports whether each object has an entry and a container, and each table refers only to its own columns.
// Checksums detect accidents, but not a file that another program has written.
func (img *image) valid() bool {
	if len(img.Databases) == 0 || slices.Contains(img.Databases, nil) || slices.Contains(img.Tables, nil) || slices.Contains(img.Definitions, nil) {
		return false
	}
	ok, seen := true, make(map[object.OID]catalog.ObjectClass)
	define := func(id object.OID, c catalog.ObjectClass, sound bool) {
		e := img.Entries[id]
		ok = ok && sound && id != 0 && seen[id] == 0 && e != nil && e.OID == id && e.Class == c
		seen[id] = c
	}
	for _, d := range img.Databases {
		define(d.OID, catalog.DatabaseClass, d.Name != "" && d.Class == catalog.DatabaseClass)
	}
	for _, s := range img.Schemas {
		define(s.ID, catalog.SchemaClass, seen[s.Database] == catalog.DatabaseClass && isPermanent(&s) && !s.Dropped)
	}
	for _, t := range img.Tables {
		define(t.OID, catalog.TableClass, seen[t.Schema] == catalog.SchemaClass && validTable(t))
	}
	for _, d := range img.Definitions {
		contained := seen[d.Schema] == catalog.SchemaClass || isSystemSchema(d.Schema) && d.Class == catalog.ExtensionClass
		if d.Publication != nil {
			contained = d.Schema == 0 && seen[container(d)] == catalog.DatabaseClass
		}
		define(d.OID, d.Class, contained && validDefinition(d))
	}
	for _, p := range img.Policies {
		define(p.OID, catalog.PlacementPolicyClass, true)
	}
	for _, s := range catalog.SystemSchemas() {
		if _, changed := img.Entries[s.ID]; changed && isSystemSchema(s.ID) {
			define(s.ID, catalog.SchemaClass, true)
		}
	}
	return ok && len(seen) == len(img.Entries) && img.validForeignKeys()
}

func validDefinition(d *catalog.Definition) bool {
	if d.Publication != nil {
		return d.Class == catalog.PublicationClass
	}
	if s := d.Sequence; s != nil {
		return d.Class == catalog.SequenceClass && s.Increment != 0 && s.State != 0 && (s.Owner.Table == 0 || s.Owner.Column > 0)
	}
	if r := d.Routine; r != nil {
		if slices.ContainsFunc(r.Body.Each(), func(v *catalog.View) bool { return v == nil || len(v.Names) == 0 }) {
			return false
		}
		return d.Class == catalog.RoutineClass && d.Name == r.Signature() && (r.Kind == catalog.AggregateRoutine) == (r.Aggregate != nil) && r.Volatility != ""
	}
	if o := d.Operator; o != nil {
		return d.Class == catalog.OperatorClass && d.Name == o.Signature()
	}
	if d.Composite != nil {
		return d.Class == catalog.TypeClass && d.Enum == nil && d.Domain == nil
	}
	if d.Statistics != nil {
		return d.Class == catalog.StatisticsClass
	}
	if d.Class == catalog.CollationClass {
		return d.Collation != nil
	}
	return d.Class == catalog.ExtensionClass || d.Class == catalog.TypeClass && (d.Enum == nil) != (d.Domain == nil)
}

// validForeignKeys reports whether each foreign key refers to columns that its parent has.
func (img *image) validForeignKeys() bool {
	tables := make(map[object.OID]*catalog.Table, len(img.Tables))
	for _, t := range img.Tables {
		tables[t.OID] = t
	}
	for _, t := range img.Tables {
		for i := range t.ForeignKeys {
			k := &t.ForeignKeys[i]
			parent := tables[cmp.Or(k.Parent, t.OID)]
			if parent == nil || len(k.Columns) == 0 || len(k.Columns) != len(k.ParentColumns) || !allBelow(k.ParentColumns, len(parent.Columns)) {
				return false
			}
		}
	}
	return true
}

func validTable(t *catalog.Table) bool {
	columns := slices.Clone(t.PrimaryKey)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if len(x.Keys) == 0 {
			return false
		}
		columns = slices.Concat(columns, x.Include, x.Reads, x.ValueColumns())
		if !allBelow(x.HashedKeys, len(x.Keys)) {
			return false
		}
		for _, k := range x.Keys {
			if k.Value == nil || k.Column >= 0 {
				columns = append(columns, k.Column)
			}
		}
	}
	for i := range t.ForeignKeys {
		columns = slices.Concat(columns, t.ForeignKeys[i].Columns, t.ForeignKeys[i].SetColumns)
	}
	p := &t.Placement
	return len(t.PrimaryKey) > 0 && !t.Fenced && (t.View == nil || len(t.View.Names) > 0) && allBelow(columns, len(t.Columns)) &&
		allBelow(p.Columns, len(t.PrimaryKey)) && p.Group.Columns >= 0 && p.Group.Columns <= len(t.PrimaryKey) &&
		t.Rules.RegionKey >= 0 && t.Rules.RegionKey <= len(t.PrimaryKey) &&
		t.Follows() == (p.Follow != 0) && (p.Follow == 0 || t.FollowedKey() != nil && p.Group.Columns > 0 && len(t.OwnKey()) > 0)
}

// allBelow reports whether all indexes are valid for a list of length n.
func allBelow(indexes []int, n int) bool {
	return !slices.ContainsFunc(indexes, func(i int) bool { return i < 0 || i >= n })
}
