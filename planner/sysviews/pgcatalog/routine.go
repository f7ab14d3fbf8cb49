package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// languageOIDs maps catalog.Routine.Language to an OID in pg_language.
var languageOIDs = map[string]uint32{"": internalLanguage, "sql": 14, "plpgsql": 13563}

// The defaults of COST and ROWS.
const (
	defaultCost = 100
	defaultRows = 1000
)

// overloads returns the routines or the operators of the current database, in OID order.
func (s *Source) overloads(class catalog.ObjectClass) []*catalog.Definition {
	return s.definitionsOf(class)
}

// overloadsOf is like overloads, but applies the scan's keys on a column of OIDs and on proname.
func (r *rowEmitter) overloadsOf(class catalog.ObjectClass, column string) (list []*catalog.Definition) {
	if oid, ok := r.filterValue(column); ok {
		if d := r.overload(class, oid); d != nil {
			list = append(list, d)
		}
		return list
	}
	name, ok := r.filter("proname")
	if !ok {
		return r.overloads(class)
	}
	for _, schema := range r.searchedSchemas("pronamespace") {
		list = append(list, r.Routines(schema.ID, name.Text())...)
	}
	return list
}

// userProcs emits the rows of pg_proc for user-defined routines.
func (r *rowEmitter) userProcs() {
	for _, d := range r.overloadsOf(catalog.RoutineClass, "oid") {
		f, e := d.Routine, r.Entry(d.OID, d.Class)
		r.set("oid", integer(d.OID))
		r.set("proname", text(f.Name))
		r.set("pronamespace", integer(d.Schema))
		r.set("proowner", integer(e.Owner))
		r.set("proacl", r.acl(e.ACL))
		r.set("prolang", integer(languageOIDs[f.Language]))
		r.set("prokind", text(f.Kind))
		r.set("prosecdef", datum.NewBool(f.SecurityDefiner))
		r.set("proleakproof", datum.NewBool(f.Leakproof))
		r.set("proisstrict", datum.NewBool(f.Strict))
		r.set("provolatile", text(f.Volatility))
		r.set("proparallel", text(cmp.Or(f.Parallel, "unsafe")[:1]))
		r.set("prorettype", integer(f.Returns.Declared().OID))
		r.set("proretset", datum.NewBool(f.ReturnsSet))
		if f.ReturnsSet {
			r.set("prorows", datum.NewFloat(cmp.Or(f.Rows, defaultRows)))
		}
		r.set("procost", datum.NewFloat(cmp.Or(f.Cost, defaultCost)))
		r.set("prosrc", text(sourceOf(f)))
		if f.Body != nil {
			r.setComputed("prosqlbody", func() (datum.Datum, error) { return r.standardBody(f) })
		}
		if f.Aggregate != nil {
			r.set("procost", datum.NewFloat(1))
		}
		if settings := r.routineSettings(f); len(settings) > 0 {
			r.set("proconfig", stringArray(datum.Text, settings))
		}
		r.setArguments(f)
		if !r.emit() {
			return
		}
	}
}

// sourceOf returns pg_proc.prosrc.
func sourceOf(f *catalog.Routine) string {
	if f.Aggregate != nil {
		return "aggregate_dummy"
	}
	return f.Source
}

// standardBody returns the standard body of a routine with the current names of its objects.
func (s *Source) standardBody(f *catalog.Routine) (datum.Datum, error) {
	var body strings.Builder
	for _, statement := range f.Texts() {
		sql, err := s.storedText(statement, false)
		if err != nil || !f.Body.Atomic {
			return text(sql), err
		}
		body.WriteString(" " + sql + ";\n")
	}
	return text("BEGIN ATOMIC\n" + body.String() + "END"), nil
}

func stringArray(elem datum.Type, list []string) datum.Datum {
	values := make([]datum.Datum, len(list))
	for i, s := range list {
		values[i] = text(s)
	}
	return datum.NewArray(elem, values)
}

// setArguments sets the columns of pg_proc that describe the arguments.
func (r *rowEmitter) setArguments(f *catalog.Routine) {
	var inputs, all []datum.Datum
	var modes, names, defaults []string
	for _, a := range f.Args {
		oid := integer(a.Type.Declared().OID)
		all, modes, names = append(all, oid), append(modes, string(a.Mode)), append(names, a.Name)
		if a.Mode.IsInput() {
			inputs = append(inputs, oid)
		}
		if a.Default != "" {
			defaults = append(defaults, r.argumentDefault(&a))
		}
		if a.Mode == catalog.VariadicArg {
			element, _ := a.Type.Declared().Elem()
			r.set("provariadic", integer(cmp.Or(element.OID, catalog.PolymorphicFamily(a.Type.Type).OID, anyType)))
		}
	}
	r.set("pronargs", integer(len(inputs)))
	r.set("proargtypes", datum.NewCatalogVector(datum.OIDVector, inputs))
	r.set("pronargdefaults", integer(len(defaults)))
	r.set("proargdefaults", textOrNull(strings.Join(defaults, ", ")))
	if slices.ContainsFunc(f.Args, func(a catalog.RoutineArg) bool { return a.Mode != catalog.InArg }) {
		r.set("proallargtypes", datum.NewArray(datum.OID, all))
		r.set("proargmodes", stringArray(datum.QuotedChar, modes))
	}
	if cmp.Or(names...) != "" {
		r.set("proargnames", stringArray(datum.Text, names))
	}
}

// argumentDefault returns the default of an argument as SQL, or "" if it has none.
func (s *Source) argumentDefault(a *catalog.RoutineArg) string {
	if a.DefaultExpr == nil {
		return lexer.Reprint(a.Default)
	}
	return s.exprText(nil, nodeTree(a.DefaultExpr, a.Default), false)
}

// routineSettings returns the SET clauses of a routine as "name=value", with the names spelled as in pg_settings.
func (s *Source) routineSettings(f *catalog.Routine) []string {
	if len(f.Settings) == 0 || s.Session.Settings == nil {
		return f.Settings
	}
	list := slices.Clone(f.Settings)
	for _, known := range s.Session.Settings() {
		for i := range list {
			if name, value, _ := strings.Cut(list[i], "="); strings.EqualFold(name, known.Name) {
				list[i] = known.Name + "=" + value
			}
		}
	}
	return list
}

func functionOID(f catalog.FunctionRef) datum.Datum {
	return integer(cmp.Or(uint32(f.OID), f.BuiltinOID))
}

// userAggregates emits the rows of pg_aggregate for user-defined aggregates.
func (r *rowEmitter) userAggregates() {
	for _, d := range r.overloadsOf(catalog.RoutineClass, "aggfnoid") {
		a := d.Routine.Aggregate
		if a == nil {
			continue
		}
		r.set("aggfnoid", integer(d.OID))
		r.set("aggkind", text("n"))
		r.set("aggtransfn", functionOID(a.Transition))
		r.set("aggfinalfn", functionOID(a.Final))
		r.set("aggcombinefn", functionOID(a.Combine))
		r.set("aggfinalextra", datum.NewBool(a.FinalExtra))
		r.set("aggfinalmodify", text("r"))
		r.set("aggmfinalmodify", text("r"))
		r.set("aggtranstype", integer(a.State.Declared().OID))
		if a.Initial != nil {
			r.set("agginitval", text(*a.Initial))
		}
		if !r.emit() {
			return
		}
	}
}

// pgOperator computes pg_operator.
func pgOperator(r *rowEmitter) {
	if !r.emitBuiltin() {
		return
	}
	all := r.overloads(catalog.OperatorClass)
	for _, d := range r.overloadsOf(catalog.OperatorClass, "oid") {
		o, kind := d.Operator, "b"
		if o.Left.Type.OID == 0 {
			kind = "l"
		}
		r.set("oid", integer(d.OID))
		r.set("oprname", text(o.Name))
		r.set("oprnamespace", integer(d.Schema))
		r.set("oprowner", integer(r.Entry(d.OID, d.Class).Owner))
		r.set("oprkind", text(kind))
		r.set("oprcanmerge", datum.NewBool(o.Merges))
		r.set("oprcanhash", datum.NewBool(o.Hashes))
		r.set("oprleft", integer(o.Left.Declared().OID))
		r.set("oprright", integer(o.Right.Declared().OID))
		r.set("oprresult", integer(o.Returns.Declared().OID))
		commutator, negator := relatedOperators(d, all)
		r.set("oprcom", integer(commutator))
		r.set("oprnegate", integer(negator))
		r.set("oprcode", functionOID(o.Function))
		r.set("oprrest", integer(o.Restrict))
		r.set("oprjoin", integer(o.Join))
		if !r.emit() {
			return
		}
	}
}

// relatedOperators finds the commutator and the negator of d among all operators. Either operator of a pair may have
// declared the relationship.
func relatedOperators(d *catalog.Definition, all []*catalog.Definition) (commutator, negator object.OID) {
	for _, other := range all {
		a, b := d.Operator, other.Operator
		if other.Schema != d.Schema {
			continue
		}
		if a.Left == b.Right && a.Right == b.Left && (a.Commutator == b.Name || b.Commutator == a.Name) {
			commutator = other.OID
		}
		if a.Left == b.Left && a.Right == b.Right && (a.Negator == b.Name || b.Negator == a.Name) {
			negator = other.OID
		}
	}
	return commutator, negator
}

// operatorVisible implements pg_operator_is_visible.
func operatorVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	if d := s.overload(catalog.OperatorClass, oidOf(a[0])); d != nil {
		return datum.NewBool(s.OverloadVisible(d)), nil
	}
	return isBuiltin("pg_operator")(s, a)
}

// overloadDependencies returns the rows of pg_depend for a routine or an operator.
func (s *Source) overloadDependencies(d *catalog.Definition) []dependency {
	class, oid := catalogOIDOf(d.Class), uint32(d.OID)
	list := []dependency{{class, oid, 0, namespaceRelation, uint32(d.Schema), 0, "n"}}
	add := func(more ...dependency) {
		for _, x := range more {
			if !slices.Contains(list, x) && (x.onClass != class || x.on != oid) {
				list = append(list, x)
			}
		}
	}
	var types []catalog.TypeRef
	var functions []catalog.FunctionRef
	if o := d.Operator; o != nil {
		types, functions = []catalog.TypeRef{o.Left, o.Right, o.Returns}, []catalog.FunctionRef{o.Function}
	} else {
		r := d.Routine
		if types = []catalog.TypeRef{r.Returns}; r.Aggregate != nil {
			types, functions = append(types, r.Aggregate.State), []catalog.FunctionRef{r.Aggregate.Transition, r.Aggregate.Final, r.Aggregate.Combine}
		}
		for _, a := range r.Args {
			if types = append(types, a.Type); a.DefaultExpr != nil {
				add(s.exprDependencies(class, oid, a.DefaultExpr)...)
			}
		}
		for _, v := range r.Body.Each() {
			add(s.queryDependencies(class, oid, v)...)
		}
	}
	for _, t := range types {
		if s.Type(t.Declared()) != nil {
			add(dependency{class, oid, 0, typeRelation, t.Declared().OID, 0, "n"})
		}
	}
	for _, f := range functions {
		if f.OID != 0 {
			add(dependency{class, oid, 0, procRelation, uint32(f.OID), 0, "n"})
		}
	}
	return list
}
