package define

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/deparse"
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
	b := &binder{Binder: bind.New(ctx, c)}
	p, err := b.convert(ctx, id)
	if p == nil && err == nil {
		return nil, nil
	}
	return b.Finish(p, err)
}

func (b *binder) convert(ctx context.Context, id object.OID) (*plan.Plan, error) {
	snap, all := b.Config.Catalog, func(*bind.Bindings) bool { return true }
	if t := snap.TableByOID(id); t != nil {
		b.Names.DependOnTable(t)
		a := newTableAlterer(b, t)
		converted, err := a.convertTexts(all)
		if a.changed = bindOwnSequences(snap, a.table) || converted; !a.changed || err != nil {
			return nil, err
		}
		return &plan.Plan{Tag: "ALTER TABLE", Root: a.plan}, a.finishWithSubtables(ctx, recursion{})
	}
	old := snap.Definitions.Get(id)
	if old == nil || old.Routine == nil {
		return nil, nil
	}
	d := *old
	if converted, err := b.convertBody(&d, all); !converted || err != nil {
		return nil, err
	}
	return &plan.Plan{Tag: "ALTER ROUTINE", Root: &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}}}}, nil
}

// convertTogether returns the canonical forms of texts. It returns nil if they have that form already, or if none is wanted.
func (b *binder) convertTogether(wanted func(*bind.Bindings) bool, texts ...catalog.StoredText) (stored []*catalog.View, err error) {
	if len(texts) == 0 || texts[0].Bound {
		return nil, nil
	}
	bound := make([]*bind.Bindings, len(texts))
	for i, text := range texts {
		if bound[i], err = bind.Describe(b.Context, text, b.Config); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(bound, wanted) {
		return nil, nil
	}
	if err := b.Config.Catalog.Cluster.Require(format.BoundDefinitions, "this change of an object that a view, policy or routine uses"); err != nil {
		return nil, err
	}
	stored = make([]*catalog.View, len(texts))
	for i, text := range texts {
		if construct := bound[i].Unconvertible; construct != "" {
			return nil, pgerror.NotSupported("converting a definition that uses %s", construct).WithHint("Create the definition again.")
		}
		if stored[i], err = deparse.Store(bound[i], text, b.Binder); err != nil {
			return nil, err
		}
	}
	return stored, nil
}

// convertTexts converts the query of a view, or each condition of a table's policies.
func (a *tableAlterer) convertTexts(wanted func(*bind.Bindings) bool) (converted bool, _ error) {
	if v := a.base.View; v != nil {
		stored, err := a.binder.convertTogether(wanted, catalog.StoredText{View: v, Table: a.base})
		if stored != nil {
			a.table.View = withQuery(a.table.View, stored[0])
		}
		return stored != nil, err
	}
	err := a.eachPolicyCondition(func(p *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error {
		if (*c).Names == nil {
			return nil
		}
		stored, err := a.binder.convertTogether(wanted, catalog.StoredText{View: (*c).Source(), Table: a.base})
		if stored != nil {
			*c, converted = catalog.ConditionOf(stored[0]), true
			a.binder.setPolicyDependencies(p)
		}
		return err
	})
	return converted, err
}

// convertBody converts the statements of a routine. They share the name that qualifies the arguments, so it converts
// all of them or none.
func (b *binder) convertBody(d *catalog.Definition, wanted func(*bind.Bindings) bool) (converted bool, _ error) {
	stored, err := b.convertTogether(wanted, d.Routine.Texts()...)
	if stored == nil {
		return false, err
	}
	next := *d.Routine
	next.Body = &catalog.StandardBody{Atomic: next.Body.Atomic, Statements: stored}
	d.Routine = &next
	b.setBodyDependencies(d)
	return true, nil
}

// bindOwnSequences makes the defaults of t refer by OID to the sequences of its own columns. It reports whether any did so by name.
func bindOwnSequences(snap *catalog.Snapshot, t *catalog.Table) (changed bool) {
	own := func(literal string) object.OID {
		for _, d := range snap.Sequences(t) {
			if parts := splitName(literal); slices.Equal(parts, []string{d.Name}) || slices.Equal(parts, []string{snap.SchemaName(d.Schema), d.Name}) {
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
