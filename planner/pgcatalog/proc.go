package pgcatalog

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// Languages of functions, by their numbers.
const internalLanguage = 12

// pgProc is pg_proc: what expressions can call, and the functions of types.
func pgProc(r *rows) {
	if !r.passBuiltin() {
		return
	}
	wanted := r.wantedOID("oid")
	for _, f := range slices.Concat(functions(), extensionFunctions()) {
		if wanted != 0 && f.ID != wanted {
			continue
		}
		schema := catalog.CatalogSchema
		if f.ID >= firstOwnFunction {
			d := r.Extension(expr.ExtensionOf(f.Name))
			if d == nil {
				continue
			}
			schema = d.Schema
		}
		r.set("oid", integer(f.ID))
		r.set("proname", text(f.Name))
		r.set("pronamespace", integer(schema))
		r.set("proowner", integer(catalog.BootstrapRole))
		r.set("prolang", integer(internalLanguage))
		r.set("procost", datum.NewFloat(1))
		kind := "f"
		if f.Kind == expr.AggregateSignature {
			kind = "a"
		}
		r.set("prokind", text(kind))
		r.set("proisstrict", datum.NewBool(f.Strict))
		r.set("provolatile", text(f.Volatility.String()[:1]))
		r.set("proparallel", text("s"))
		r.set("pronargs", integer(len(f.Args)))
		r.set("prorettype", integer(f.Result.OID))
		args := make([]datum.Datum, len(f.Args))
		for i, t := range f.Args {
			args[i] = integer(t.OID)
		}
		r.set("proargtypes", datum.NewVector(datum.OIDVector, args))
		if f.Variadic {
			last := f.Args[len(f.Args)-1]
			element := datum.Type{OID: anyType}
			if e, ok := last.Elem(); ok {
				element = e
			}
			r.set("provariadic", integer(element.OID))
		}
		r.set("prosrc", text(f.Name))
		if !r.pass() {
			return
		}
	}
}

// anyType is the pseudo-type "any".
const anyType = 2276

// firstOwnFunction is the first number of what is a word of the grammar in PostgreSQL, or a function of an extension.
const firstOwnFunction = 90000

// functions are what can be called by name and is in PostgreSQL's pg_proc.
var functions = sync.OnceValue(func() []expr.Signature {
	return slices.DeleteFunc(expr.Signatures(), func(f expr.Signature) bool {
		return f.Kind == expr.OperatorSignature || f.ID >= firstOwnFunction
	})
})

// extensionFunctions are those that are shown where their extension was created.
var extensionFunctions = sync.OnceValue(func() []expr.Signature {
	return slices.DeleteFunc(expr.Signatures(), func(f expr.Signature) bool {
		return f.Kind != expr.FunctionSignature || f.ID < firstOwnFunction || expr.ExtensionOf(f.Name) == ""
	})
})

// functionVisible is pg_function_is_visible.
func functionVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	f := functionByOID(oidOf(a[0]))
	if f == nil {
		return datum.Null, nil
	}
	return datum.NewBool(f.oid < firstOwnFunction || s.extensionPrefix(expr.ExtensionOf(f.name)) == ""), nil
}

// pgAggregate is pg_aggregate.
func pgAggregate(r *rows) {
	for _, f := range functions() {
		if f.Kind != expr.AggregateSignature {
			continue
		}
		r.set("aggfnoid", integer(f.ID))
		r.set("aggkind", text("n"))
		r.set("aggtranstype", integer(f.Result.OID))
		r.set("aggfinalmodify", text("r"))
		r.set("aggmfinalmodify", text("r"))
		if !r.pass() {
			return
		}
	}
}
