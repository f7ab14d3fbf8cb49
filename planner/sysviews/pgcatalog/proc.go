package pgcatalog

import (
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
)

// internalLanguage is the OID of the language "internal" in pg_language.
const internalLanguage = 12

// pgProc computes pg_proc, which lists the functions that expressions can call and the support functions of types.
func pgProc(r *rowEmitter) {
	if !r.emitBuiltin() {
		return
	}
	for _, f := range r.wantedFunctions() {
		schema := catalog.CatalogSchema
		if f.ID >= firstCustomFunctionOID {
			d := r.Extension(bundled.OfFunction(f.Name))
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
		r.set("proargtypes", datum.NewCatalogVector(datum.OIDVector, args))
		if f.Variadic {
			last := f.Args[len(f.Args)-1]
			element := datum.Type{OID: anyType}
			if e, ok := last.Elem(); ok {
				element = e
			}
			r.set("provariadic", integer(element.OID))
		}
		r.set("prosrc", text(f.Name))
		if !r.emit() {
			return
		}
	}
	r.userProcs()
}

// signatureIndex holds the results of functions and extensionFunctions.
type signatureIndex struct {
	all    []expr.Signature
	byOID  map[uint32][]expr.Signature
	byName map[string][]expr.Signature
}

var signatures = sync.OnceValue(func() *signatureIndex {
	x := &signatureIndex{slices.Concat(functions(), extensionFunctions()), make(map[uint32][]expr.Signature), make(map[string][]expr.Signature)}
	for _, f := range x.all {
		x.byOID[f.ID], x.byName[f.Name] = append(x.byOID[f.ID], f), append(x.byName[f.Name], f)
	}
	return x
})

// wantedFunctions returns the built-in functions that a scan of pg_proc may need.
func (r *rowEmitter) wantedFunctions() []expr.Signature {
	if oid, ok := r.filterValue("oid"); ok {
		return signatures().byOID[oid]
	}
	if name, ok := r.filter("proname"); ok {
		return signatures().byName[name.Text()]
	}
	return signatures().all
}

// anyType is the pseudo-type "any".
const anyType = 2276

// firstCustomFunctionOID starts the OID range for functions that are missing from PostgreSQL's default pg_proc,
// because PostgreSQL implements them as special syntax or in an extension.
const firstCustomFunctionOID = 90000

// modDateTimeOID is the OID of the trigger function moddatetime. Expressions cannot call it.
const modDateTimeOID = 90990

// functions returns the functions that can be called by name and that are also in PostgreSQL's pg_proc.
var functions = sync.OnceValue(func() []expr.Signature {
	return slices.DeleteFunc(expr.Signatures(), func(f expr.Signature) bool {
		return f.Kind == expr.OperatorSignature || f.ID >= firstCustomFunctionOID
	})
})

// extensionFunctions returns the functions that are listed only if their extension is installed.
var extensionFunctions = sync.OnceValue(func() []expr.Signature {
	list := slices.DeleteFunc(expr.Signatures(), func(f expr.Signature) bool {
		return f.Kind != expr.FunctionSignature || f.ID < firstCustomFunctionOID || bundled.OfFunction(f.Name) == ""
	})
	return append(list, expr.Signature{ID: modDateTimeOID, Name: string(catalog.ModDateTime), Result: catalog.TriggerType, Volatility: expr.Volatile})
})

// functionVisible implements pg_function_is_visible.
func functionVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	f := functionByOID(oidOf(a[0]))
	if f == nil {
		return datum.Null, nil
	}
	return datum.NewBool(f.oid < firstCustomFunctionOID || s.extensionPrefix(bundled.OfFunction(f.name)) == ""), nil
}

// pgAggregate computes pg_aggregate.
func pgAggregate(r *rowEmitter) {
	for _, f := range functions() {
		if f.Kind != expr.AggregateSignature {
			continue
		}
		r.set("aggfnoid", integer(f.ID))
		r.set("aggkind", text("n"))
		r.set("aggtranstype", integer(f.Result.OID))
		r.set("aggfinalmodify", text("r"))
		r.set("aggmfinalmodify", text("r"))
		if !r.emit() {
			return
		}
	}
	r.userAggregates()
}
