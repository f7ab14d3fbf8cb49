package planner

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/checked"
	"github.com/ssmr/ssmr/planner/dialect"
	"github.com/ssmr/ssmr/planner/routine"
)

// ResolveType implements routine.Host.
func (h *routineHost) ResolveType(ctx context.Context, name string) (routine.Type, error) {
	s, cache := h.s, h.plans
	snap := s.names.snapshot()
	if t, ok := cache.types[typeKey{s.identity.role(), name}]; ok && cache.typesIn == snap && cache.typesPath == s.names.path.key {
		return t, nil
	}
	t, err := s.resolveType(ctx, snap, name)
	if dependsOnCatalog(err) && s.catalog.refresh(ctx) == nil {
		snap = s.names.snapshot()
		t, err = s.resolveType(ctx, snap, name)
	}
	const entryBytes = 128
	if err == nil && cache.reserve(entryBytes+int64(len(name))) {
		if cache.typesIn != snap || cache.typesPath != s.names.path.key {
			cache.types, cache.typesIn, cache.typesPath = make(map[typeKey]routine.Type), snap, s.names.path.key
		}
		cache.types[typeKey{s.identity.role(), strings.Clone(name)}] = t
	}
	return t, h.note(err)
}

// resolveType looks up the type of a variable in snap.
func (s *Session) resolveType(ctx context.Context, snap *catalog.Snapshot, name string) (routine.Type, error) {
	parsed, err := dialect.ParseVariableType(ctx, name)
	if err != nil {
		return routine.Type{}, withoutPosition(err)
	}
	b := bind.New(ctx, bind.Config{Catalog: snap, SearchPath: s.names.path.schemas, TempSchema: s.names.tempSchema, Database: s.conn.Database, Role: s.identity.role()})
	t, err := b.Names.VariableType(parsed)
	return t, withoutPosition(b.Privileges.ErrorOr(err))
}

// Fields implements routine.Host.
func (h *routineHost) Fields(t datum.Type) *datum.RowType { return fieldsIn(h.s.catalog.current(), t) }

// FieldDomain implements routine.Host.
func (h *routineHost) FieldDomain(t datum.Type, name string) *catalog.ColumnDomain {
	return checked.OfField(h.s.catalog.current(), t, name)
}

func fieldsIn(snap *catalog.Snapshot, t datum.Type) *datum.RowType {
	if c := snap.Composite(t); c != nil {
		return &c.RowType
	}
	return nil
}

// Text implements routine.Host.
func (h *routineHost) Text(v routine.Value) (string, error) {
	format := *h.s.settings.derived.format
	format.Meter = &h.steps
	text := datum.AppendTextMetered(nil, &v.Datum, v.Type.Type, &format, format.Meter)
	return string(text), datum.ChargeBytes(format.Meter, len(text))
}

// Assign implements routine.Host.
func (h *routineHost) Assign(ctx context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	defer h.s.frame.valueMemory.Release()
	d, err := h.assign(ctx, v, to)
	return d, h.note(err)
}

func (h *routineHost) assign(ctx context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	d, err := h.convert(ctx, v, to)
	if err != nil || to.Domain == 0 || v.Type.TypeRef == to.TypeRef && !d.IsNull() { // a variable starts as NULL without a check
		return d, err
	}
	checks := catalog.ChainOf(to.Domain, h.s.catalog.current().Definitions).Checks()
	known := v.Domain()
	if h.s.identity.security.active() && catalog.CheckRoutines(checks) != nil && h.arguments.contain(h.s.catalog.current(), to.Domain, d) {
		known = checked.OfType(to.TypeRef)
	}
	domain := catalog.ColumnDomain{OID: to.Domain, Checks: checks, Array: to.DomainArray}
	x, err := known.Remaining(&domain).WithChecks(expr.NewParam(0, to.Type))
	if err != nil {
		return d, err
	}
	return h.s.routines.evaluate(ctx, x, []datum.Datum{d})
}

// convert applies an assignment cast. If there is none, it converts the value through its text form.
func (h *routineHost) convert(ctx context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	from := v.Type.Type
	if from == datum.Unknown {
		from = datum.Text
	}
	row, _ := v.Datum.Record()
	switch {
	case v.Datum.IsNull():
		return datum.Null, nil
	case from.IsComposite() && from.Is(to.Type): // its fields were checked when it was built
		d, _, err := h.s.catalog.refreshValue(ctx, v.Datum, from)
		return d, err
	case row != nil && to.Type.Kind() == datum.KindRecord:
		return h.convertRow(ctx, v, to)
	case from == to.Type:
		return v.Datum, nil
	case expr.CanCoerce(from, to.Type, expr.Assignment):
		x, err := expr.Coerce(expr.NewParam(0, from), to.Type, expr.Assignment)
		if err != nil {
			return datum.Null, err
		}
		return h.s.routines.evaluate(ctx, x, []datum.Datum{v.Datum})
	}
	text, err := h.Text(v)
	if err != nil {
		return datum.Null, err
	}
	format := *h.s.settings.derived.format
	format.Meter, format.Reserve = &h.steps, h.s.frame.reserve
	d, err := datum.ParseText(text, to.Type, &format)
	return d, h.s.catalog.current().ResolveTypeNames(err)
}

// convertRow converts the fields of a row by position. Missing fields become NULL, and extra fields are dropped.
func (h *routineHost) convertRow(ctx context.Context, row routine.Value, to routine.Type) (datum.Datum, error) {
	from, values := row.Datum.Record()
	want := h.s.catalog.current().Composite(to.Type)
	if want == nil && to.Fields != nil {
		want = &datum.Composite{RowType: *to.Fields}
	}
	if want == nil || want.Check == nil && to.FieldDomains == nil && routine.SameFields(from, &want.RowType) {
		return row.Datum, nil
	}
	var columns []catalog.Column
	if want.Check != nil { // assign applies the domains instead, because their constraints may call routines
		columns, _ = h.s.catalog.current().Fields(to.Type)
	}
	fields := make([]datum.Datum, len(want.Types))
	for i, t := range want.Types {
		v, domain := routine.ValueOf(datum.Null, t), to.FieldDomains.At(i)
		if i < len(columns) {
			domain = checked.OfColumn(columns[i].Domain)
		}
		if i < len(values) {
			known := row.Type.FieldDomains.At(i)
			if domain.OID != 0 && row.Type.Type.IsComposite() {
				known = checked.OfColumn(h.FieldDomain(row.Type.Type, from.Names[i]))
			}
			v = routine.ValueOf(values[i], from.Types[i]).WithDomain(known)
		}
		field := routine.Type{TypeRef: catalog.TypeRef{Type: t, Domain: domain.OID, DomainArray: domain.Array}}
		var err error
		if fields[i], err = h.assign(ctx, v, field); err != nil {
			return datum.Null, err
		}
	}
	return datum.NewRecord(&want.RowType, fields)
}
