package types

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/routines"
	"github.com/ssmr/ssmr/planner/semantics/define/tables"
)

// enumRenamer implements ALTER TYPE ... RENAME VALUE. Normally the value keeps its stored label, and only the type changes.
//
// The stored label must change if some node would not look up the new one, or if a table stores data that is computed from it.
// Everything that contains the value is then rewritten: rows, and the expressions of tables and domains. Stored text looks up
// its labels when it is bound, provided that it is catalog.View.Bound.
type enumRenamer struct {
	*core.Binder
	enum     *catalog.Definition // the definition with the new label
	rewrites bool                // the stored label changes
	old, new *expr.Const         // the value with its old and new stored label; they compare equal
	found    bool                // the current table or domain may contain the value
}

// renameEnumValue returns the change that gives an enum value a new label.
func renameEnumValue(b *core.Binder, d catalog.Definition, from, to string) (*plan.ChangeDefinitions, error) {
	if err := checkLabel(to); err != nil {
		return nil, err
	}
	at := d.Enum.Find(from)
	switch {
	case at < 0:
		return nil, pgerror.New(pgerror.InvalidParameterValue, "%q is not an existing enum label", from)
	case d.Enum.Find(to) >= 0:
		return nil, pgerror.New(pgerror.DuplicateObject, "enum label %q already exists", to)
	}
	snap, was := b.Config.Catalog, d.Enum.Values[at]
	r := &enumRenamer{Binder: b, enum: &d, rewrites: !snap.Cluster.Has(format.StoredLabels) || snap.DerivesFromLabels(d.OID)}
	next := was.WithLabel(to)
	tables, definitions := snap.WithUnboundTexts()
	if r.rewrites {
		if _, err := tablesToRewrite(b, &d, false); err != nil {
			return nil, err
		}
		next = catalog.EnumValue{SortKey: was.SortKey, Label: to}
		tables, definitions = valuesByKey(snap.Tables), valuesByKey(snap.Definitions)
	}
	d.Enum = &catalog.Enum{Values: slices.Clone(d.Enum.Values)}
	d.Enum.Values[at] = next
	typ := datum.Type{OID: uint32(d.OID), Mod: -1}
	r.old, r.new = expr.NewConst(was.Datum(), typ), expr.NewConst(next.Datum(), typ)

	out := &plan.TypeRewrite{Catalog: snap.Version}
	for _, x := range definitions {
		if err := cmp.Or(r.domain(*x, &out.Domains), r.routine(*x, &out.Domains)); err != nil {
			return nil, err
		}
	}
	for _, t := range tables {
		if snap.SchemaByID(t.Schema) != nil { // in the current database
			if err := r.table(t, out); err != nil {
				return nil, err
			}
		}
	}
	change := &plan.ChangeDefinitions{Change: catalog.DefinitionChange{Set: []catalog.Definition{d}}}
	if r.rewrites || len(out.Tables)+len(out.Domains.Set) > 0 {
		change.TypeRewrite = out
	}
	return change, nil
}

func valuesByKey[K cmp.Ordered, V any](m persistent.Map[K, V]) (list []V) {
	for _, key := range slices.Sorted(m.Keys()) {
		list = append(list, m.Get(key))
	}
	return list
}

// domain relabels the renamed enum value in the default and the check constraints of d, if d is a domain. If the
// value occurs there, it adds the updated definition to change.Set.
func (r *enumRenamer) domain(d catalog.Definition, change *catalog.DefinitionChange) error {
	if d.Domain == nil {
		return nil
	}
	next := *d.Domain
	r.found = false
	err := cmp.Or(r.Budget.Interrupted(), r.inDefault(&next.Default), r.inChecks(&next.Checks))
	if d.Domain = &next; r.found {
		change.Set = append(change.Set, d)
	}
	return err
}

// table relabels the renamed enum value in t's definition and schedules a rewrite of the affected rows. It appends
// the resulting change to out.Tables, unless t cannot contain the value.
func (r *enumRenamer) table(t *catalog.Table, out *plan.TypeRewrite) error {
	a := tables.NewAlterer(r.Binder, t)
	r.found = false
	inBounds := tables.RewriteDivision(a.Table, func(text *string, encoded *[]byte) error {
		_, err := r.inExpression(text, encoded)
		return err
	})
	if err := cmp.Or(r.Budget.Interrupted(), inBounds, r.columns(a.Table), r.inChecks(&a.Table.Checks), r.indexes(a.Table), r.policies(a), r.triggers(a.Table), r.texts(a), r.rewriteRows(a)); err != nil || !r.found {
		return err
	}
	for _, k := range t.ForeignKeys {
		if r.rewrites && slices.ContainsFunc(k.Columns, func(i int) bool { return r.isEnumType(t.Columns[i].Type) }) {
			out.Keys = append(out.Keys, k.OID)
		}
	}
	r.Names.DependOnTable(t)
	a.Changed, out.Tables = true, append(out.Tables, a.Plan)
	if err := a.Finish(r.Context); err != nil || len(a.Plan.Following) == 0 {
		return err
	}
	return pgerror.NotSupported("ALTER TYPE ... RENAME VALUE for an enum in the key of a table with followers").
		WithDetail("Other tables follow table %q.", t.Name).
		WithHint("Reset option %q for these tables, and set it again afterwards.", catalog.FollowOption)
}

// isEnumType reports whether t is the enum or its array type.
func (r *enumRenamer) isEnumType(t datum.Type) bool { return catalog.UserTypeOID(t) == r.enum.OID }

// rewriteRows schedules a rewrite of the rows that contain the value.
func (r *enumRenamer) rewriteRows(a *tables.Alterer) error {
	if !r.rewrites || a.Table.IsView() {
		return nil
	}
	var has []expr.Expr
	for i, c := range a.Table.Columns {
		if c.Dropped || !r.isEnumType(c.Type) {
			continue
		}
		test, value, err := r.replacement(expr.NewColumn(i, c.Type, c.Name))
		if err != nil {
			return err
		}
		r.found, has = true, append(has, test)
		a.RewriteColumn(i, value)
		if slices.Contains(a.Table.PrimaryKey, i) {
			a.ScheduleReinsert()
		}
	}
	if len(has) == 0 {
		return nil
	}
	for n := range a.Table.Indexes {
		if x := &a.Table.Indexes[n]; x.NeedsEntryTable() && slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return r.isEnumType(k.Type) }) {
			x.Entries, x.Building = 0, true
		}
	}
	var err error
	a.RewriteFilter, err = expr.NewOr(has...)
	return err
}

// replacement returns a condition that tests whether column contains the value, and an expression for the column
// with the new label.
func (r *enumRenamer) replacement(column expr.Expr) (has, value expr.Expr, err error) {
	if column.Type().IsArray() {
		if has, err = expr.NewAnyAll(r.old, "=", column, false); err == nil {
			value, err = expr.NewFunction("array_replace", column, r.old, r.new)
		}
		return has, value, err
	}
	if has, err = expr.NewOperator("=", column, r.old); err == nil {
		value, err = expr.NewCase(nil, []expr.When{{Cond: has, Then: r.new}}, column)
	}
	return has, value, err
}

func (r *enumRenamer) columns(t *catalog.Table) error {
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Dropped {
			continue
		}
		err := cmp.Or(r.inDefault(&c.Default), r.inDefault(&c.Generated))
		if c.Domain != nil {
			domain := *c.Domain
			c.Domain, err = &domain, cmp.Or(err, r.inChecks(&domain.Checks))
		}
		if c.Missing != nil && r.isEnumType(c.Type) && err == nil {
			var v datum.Datum
			v, _, err = datum.DecodeDatum(c.Missing)
			v, _ = r.enum.Enum.Relabel(v)
			c.Missing = datum.AppendDatum(nil, v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *enumRenamer) indexes(t *catalog.Table) error {
	for i := range t.Indexes {
		x := &t.Indexes[i]
		x.Keys = slices.Clone(x.Keys)
		for n := range x.Keys {
			k, was := &x.Keys[n], x.Keys[n].Value
			if err := r.inCondition(&k.Value); err != nil {
				return err
			}
			if k.Value != was && r.isEnumType(k.Type) { // partitions would not find the existing index entries
				return pgerror.NotSupported("ALTER TYPE ... RENAME VALUE for a value used in a key expression of index %q", x.Name).
					WithHint("Drop the index, and create it again afterwards.")
			}
		}
		if err := r.inCondition(&x.Where); err != nil {
			return err
		}
	}
	return nil
}

func (r *enumRenamer) policies(a *tables.Alterer) error {
	return a.EachPolicyCondition(func(_ *catalog.RowSecurityPolicy, c **catalog.StoredExpr) error { return r.inCondition(c) })
}

// texts converts those texts of a table that an earlier release has stored with labels of the enum.
func (r *enumRenamer) texts(a *tables.Alterer) error {
	converted, err := a.ConvertTexts(r.usesEnum)
	r.found = r.found || converted
	return err
}

// usesEnum reports whether a definition has a literal that contains a value of the enum.
func (r *enumRenamer) usesEnum(m *bind.Bindings) bool {
	for _, c := range m.Literals {
		if r.Config.Catalog.TypesWithin(c.Typ)[r.enum.OID] != nil {
			return true
		}
	}
	return false
}

func (r *enumRenamer) inDefault(d **catalog.DefaultExpr) error {
	if *d == nil {
		return nil
	}
	next := **d
	*d = &next
	_, err := r.inExpression(&next.Text, &next.Expr)
	return err
}

func (r *enumRenamer) inCondition(c **catalog.StoredExpr) error {
	if *c == nil {
		return nil
	}
	next := **c
	changed, err := r.inExpression(&next.Text, &next.Expr)
	if changed {
		*c = &next
	}
	return err
}

func (r *enumRenamer) inChecks(list *[]catalog.CheckConstraint) error {
	*list = slices.Clone(*list)
	for i := range *list {
		if _, err := r.inExpression(&(*list)[i].Text, &(*list)[i].Expr); err != nil {
			return err
		}
	}
	return nil
}

// inExpression relabels the constants in an encoded expression and updates its text.
func (r *enumRenamer) inExpression(text *string, encoded *[]byte) (changed bool, err error) {
	if len(*encoded) == 0 {
		return false, nil
	}
	x, err := expr.Decode(*encoded)
	if err != nil {
		return false, err
	}
	x, err = expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		if c, ok := e.(*expr.Const); ok && r.isEnumType(c.Typ) {
			if v, other := r.enum.Enum.Relabel(c.Value); other {
				e, changed = expr.NewConst(v, c.Typ), true
			}
		}
		return e, nil
	})
	if err != nil || !changed {
		return false, err
	}
	r.found, *text = true, expr.Format(x)
	*encoded, err = bind.EncodeStoredExpr(x)
	return true, err
}

// triggers relabels the renamed enum value in the WHEN conditions of t.
func (r *enumRenamer) triggers(t *catalog.Table) error {
	for i := range t.Triggers {
		if err := r.inCondition(&t.Triggers[i].When); err != nil {
			return err
		}
	}
	return nil
}

// routine relabels the renamed enum value in the defaults of d, if d is a routine. If the value
// occurs there, it adds the updated definition to change.Set.
func (r *enumRenamer) routine(d catalog.Definition, change *catalog.DefinitionChange) error {
	if d.Routine == nil || r.Config.Catalog.SchemaByID(d.Schema) == nil {
		return nil
	}
	next := *d.Routine
	r.found, next.Args = false, slices.Clone(next.Args)
	for i := range next.Args {
		if _, err := r.inExpression(&next.Args[i].Default, &next.Args[i].DefaultExpr); err != nil {
			return err
		}
	}
	d.Routine = &next
	converted, err := routines.ConvertBody(r.Binder, &d, r.usesEnum)
	if converted || r.found {
		change.Set = append(change.Set, d)
	}
	return err
}
