package bind

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/semantics/checked"
)

// passesDomains reports whether a call of d may have expr.RoutineCall.Domains. A SECURITY DEFINER routine gets none, because it
// would run the functions of the caller's domains as its owner.
func (b *ExprBinder) passesDomains(d *catalog.Definition) bool {
	mayBeStored := b.Inliner == nil
	return !mayBeStored && !d.Routine.SecurityDefiner && !b.mayMatchIndex(d)
}

// domainsOfCall returns the domains that the inputs give to the polymorphic and record types of a routine.
func (b *ExprBinder) domainsOfCall(d *catalog.Definition, inputs []expr.Expr) (c checked.Call) {
	if b.Columns.Domains.byExpr == nil || !b.passesDomains(d) {
		return c
	}
	r, input := d.Routine, 0
	for i, arg := range r.Args {
		domain := b.polymorphicDomain(r, inputs, arg.Type.Type)
		if arg.Mode.IsInput() {
			if x := inputs[input]; x.Type().Is(datum.Record) {
				domain.Fields = b.Columns.Domains.Of(x).Fields
			}
			input++
		}
		c.Args.Set(i, domain)
	}
	c.Returns = b.polymorphicDomain(r, inputs, r.Returns.Type)
	return c
}

// polymorphicDomain returns the domain that the type t stands for in a call of r. All inputs of its family must have it.
func (b *ExprBinder) polymorphicDomain(r *catalog.Routine, inputs []expr.Expr, t datum.Type) checked.Domain {
	if !catalog.IsPolymorphic(t) || catalog.IsPolymorphicRange(t) {
		return checked.Domain{}
	}
	isArray := func(t datum.Type) bool { return t.Is(catalog.AnyArray) || t.Is(catalog.AnyCompatibleArray) }
	var elements []checked.Domain
	for i, declared := range r.InputTypes() {
		if catalog.PolymorphicFamily(declared.Type) != catalog.PolymorphicFamily(t) {
			continue
		}
		d := b.Columns.Domains.OfConverted(inputs[i])
		if isArray(declared.Type) {
			d = d.Element()
		} else if catalog.IsPolymorphicRange(declared.Type) { // a subtype is never a domain
			d = checked.Domain{}
		}
		elements = append(elements, d)
	}
	d := CommonDomain(elements, checked.Domain.WithoutFields)
	if isArray(t) {
		return b.Names.ArrayDomain(d)
	}
	return d
}

// resultDomain returns the domain of the result of a call of the function r.
func (b *ExprBinder) resultDomain(r *catalog.Routine, call *expr.RoutineCall) checked.Domain {
	return b.Names.followed(checked.DecodeCall(call.Domains).Result(r))
}

// supportDomain returns the domain of an expression that supportCall has built.
func (b *ExprBinder) supportDomain(ref catalog.FunctionRef, x expr.Expr) checked.Domain {
	if call, ok := x.(*expr.Call); ok && combinesArrays(ref.Builtin) {
		return b.combinedArrayDomain(call)
	}
	if call, ok := x.(*expr.RoutineCall); ok && call.OID == uint32(ref.OID) {
		return b.resultDomain(b.Config.Catalog.Definitions.Get(ref.OID).Routine, call)
	}
	return checked.Domain{}
}

// stateDomain returns the domain of an aggregate's state before its first step.
func (b *ExprBinder) stateDomain(r *catalog.Routine, inputs []expr.Expr, initial datum.Datum) checked.Domain {
	d := b.polymorphicDomain(r, inputs, r.Aggregate.State.Type)
	if d.IsZero() {
		d = b.Names.followed(checked.OfType(r.Aggregate.State))
	}
	if initial.IsNull() || d.Array && len(initial.Array().Elems) == 0 {
		return d
	}
	return checked.Domain{} // the initial value has not been checked
}
