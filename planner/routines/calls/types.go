package calls

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// ResolveType implements routine.Host.
func (h *routineHost) ResolveType(ctx context.Context, name string) (routine.Type, error) {
	cs, cache := h.stack, h.plans
	snap := cs.Names.Snapshot()
	if t, ok := cache.types[typeKey{cs.Identity.Role(), name}]; ok && cache.typesIn == snap && cache.typesPath == cs.Names.Path.Key {
		return t, nil
	}
	t, err := cs.resolveType(ctx, snap, name)
	if sessionenv.DependsOnCatalog(err) && cs.Catalog.Refresh(ctx) == nil {
		snap = cs.Names.Snapshot()
		t, err = cs.resolveType(ctx, snap, name)
	}
	const entryBytes = 128
	if err == nil && cache.reserve(entryBytes+int64(len(name))) {
		if cache.typesIn != snap || cache.typesPath != cs.Names.Path.Key {
			cache.types, cache.typesIn, cache.typesPath = make(map[typeKey]routine.Type), snap, cs.Names.Path.Key
		}
		cache.types[typeKey{cs.Identity.Role(), strings.Clone(name)}] = t
	}
	return t, h.note(err)
}

// resolveType looks up the type of a variable in snap.
func (cs *Stack) resolveType(ctx context.Context, snap *catalog.Snapshot, name string) (routine.Type, error) {
	parsed, err := dialect.ParseVariableType(ctx, name)
	if err != nil {
		return routine.Type{}, withoutPosition(err)
	}
	b := bind.New(ctx, bind.Config{Environment: resolve.Environment{
		Catalog: snap, SearchPath: cs.Names.Path.Schemas, TempSchema: cs.Names.TempSchema, Database: cs.Conn.Database, Role: cs.Identity.Role(),
	}})
	t, err := b.Names.VariableType(parsed)
	return t, withoutPosition(b.Privileges.ErrorOr(err))
}

// Fields implements routine.Host.
func (h *routineHost) Fields(t datum.Type) *datum.RowType {
	return sessionenv.FieldsIn(h.stack.Catalog.Current(), t)
}

// FieldDomain implements routine.Host.
func (h *routineHost) FieldDomain(t datum.Type, name string) *catalog.ColumnDomain {
	return checked.OfField(h.stack.Catalog.Current(), t, name)
}

// Text implements routine.Host.
func (h *routineHost) Text(v routine.Value) (string, error) {
	format := *h.stack.Settings.Derived.Format
	format.Meter = &h.steps
	text := datum.AppendTextMetered(nil, &v.Datum, v.Type.Type, &format, format.Meter)
	return string(text), datum.ChargeBytes(format.Meter, len(text))
}

// Assign implements routine.Host.
func (h *routineHost) Assign(ctx context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	defer h.stack.Frame.ValueMemory.Release()
	d, err := h.assign(ctx, v, to)
	return d, h.note(err)
}

func (h *routineHost) assign(ctx context.Context, v routine.Value, to routine.Type) (datum.Datum, error) {
	exact := to
	if to.Domain != 0 && to.Type.Mod == -1 { // arguments and results lack the modifier, which must apply before the constraints
		if def := h.stack.Catalog.Current().Definitions.Get(to.Domain); def != nil {
			exact.Type.Mod = def.Domain.Base.Mod
		}
	}
	d, err := h.convert(ctx, v, exact)
	if err != nil || to.Domain == 0 || v.Type.TypeRef == to.TypeRef && !d.IsNull() { // a variable starts as NULL without a check
		return d, err
	}
	checks := catalog.ChainOf(to.Domain, h.stack.Catalog.Current().Definitions).Checks()
	known := v.Domain()
	if h.stack.Identity.Security.Active() && catalog.CheckRoutines(checks) != nil && h.arguments.contain(h.stack.Catalog.Current(), to.Domain, d) {
		known = checked.OfType(to.TypeRef)
	}
	domain := catalog.ColumnDomain{OID: to.Domain, Checks: checks, Array: to.DomainArray}
	x, err := known.Remaining(&domain).WithChecks(expr.NewParam(0, to.Type))
	if err != nil {
		return d, err
	}
	return h.stack.evaluate(ctx, x, []datum.Datum{d})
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
		d, _, err := h.stack.Catalog.RefreshValue(ctx, v.Datum, from)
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
		return h.stack.evaluate(ctx, x, []datum.Datum{v.Datum})
	}
	text, err := h.Text(v)
	if err != nil {
		return datum.Null, err
	}
	format := *h.stack.Settings.Derived.Format
	format.Meter = &h.steps
	format.Reserve = h.stack.Frame.Reserve
	d, err := datum.ParseText(text, to.Type, &format)
	return d, h.stack.Catalog.Current().ResolveTypeNames(err)
}

// convertRow converts the fields of a row by position. Missing fields become NULL, and extra fields are dropped.
func (h *routineHost) convertRow(ctx context.Context, row routine.Value, to routine.Type) (datum.Datum, error) {
	from, values := row.Datum.Record()
	want := h.stack.Catalog.Current().Composite(to.Type)
	if want == nil && to.Fields != nil {
		want = &datum.Composite{RowType: *to.Fields}
	}
	if want == nil || want.Check == nil && to.FieldDomains == nil && routine.SameFields(from, &want.RowType) {
		return row.Datum, nil
	}
	var columns []catalog.Column
	if want.Check != nil { // assign applies the domains instead, because their constraints may call routines
		columns, _ = h.stack.Catalog.Current().Fields(to.Type)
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
