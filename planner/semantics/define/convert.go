package define

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
	"github.com/ssmr/ssmr/planner/semantics/dml"
)

// Definitions from before format.BoundDefinitions look up some names each time that they are used. Converting one binds it as a
// reader would, and stores the result.

// Unconverted returns the OIDs of the tables, views and routines of all databases that Convert would change. It examines only
// those that have changed since converted, an earlier catalog that had none.
func Unconverted(snap, converted *catalog.Snapshot) (list []object.OID) {
	isOld := func(text catalog.StoredText) bool { return !text.Bound }
	for _, t := range persistent.Diff(converted.Tables, snap.Tables) {
		if t != nil && (slices.ContainsFunc(t.Texts(), isOld) || bindOwnSequences(snap, cloneColumns(t))) {
			list = append(list, t.OID)
		}
	}
	for _, d := range persistent.Diff(converted.Definitions, snap.Definitions) {
		if d != nil && slices.ContainsFunc(d.Routine.Texts(), isOld) {
			list = append(list, d.OID)
		}
	}
	slices.Sort(list)
	return list
}

func cloneColumns(t *catalog.Table) *catalog.Table {
	return &catalog.Table{OID: t.OID, Schema: t.Schema, Columns: slices.Clone(t.Columns)}
}

// Convert returns the plan that converts a result of Unconverted, or nil if it needs none. Names in literals are looked up in
// c.SearchPath.
func Convert(ctx context.Context, id object.OID, c bind.Config) (*plan.Plan, error) {
	b := &core.Binder{Binder: dml.New(ctx, c)}
	p, err := convert(ctx, b, id)
	if p == nil && err == nil {
		return nil, nil
	}
	return b.Finish(p, err)
}

func convert(ctx context.Context, b *core.Binder, id object.OID) (*plan.Plan, error) {
	snap, all := b.Config.Catalog, func(*bind.Bindings) bool { return true }
	if t := snap.TableByOID(id); t != nil {
		b.Names.DependOnTable(t)
		a := tables.NewAlterer(b, t)
		converted, err := a.ConvertTexts(all)
		if a.Changed = bindOwnSequences(snap, a.Table) || converted; !a.Changed || err != nil {
			return nil, err
		}
		return &plan.Plan{Tag: "ALTER TABLE", Root: a.Plan}, a.FinishWithSubtables(ctx, tables.Recursion{})
	}
	old := snap.Definitions.Get(id)
	if old == nil || old.Routine == nil {
		return nil, nil
	}
	d := *old
	if converted, err := routines.ConvertBody(b, &d, all); !converted || err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER ROUTINE", Root: &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}}}}, nil
}

// bindOwnSequences makes the defaults of t refer by OID to the sequences of its own columns. It reports whether any did so by name.
func bindOwnSequences(snap *catalog.Snapshot, t *catalog.Table) (changed bool) {
	own := func(literal string) object.OID {
		for _, d := range snap.Sequences(t) {
			if parts := tables.SplitName(literal); slices.Equal(parts, []string{d.Name}) || slices.Equal(parts, []string{snap.SchemaName(d.Schema), d.Name}) {
				return d.OID
			}
		}
		return 0
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Default != nil {
			bound := c.Default.WithSequences(own)
			changed = changed || bound != c.Default
			c.Default = bound
		}
	}
	return changed
}
