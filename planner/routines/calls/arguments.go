package calls

import (
	"crypto/sha256"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// checkedArguments knows the domain values within the arguments of a call. They have passed their checks already.
//
// A SECURITY DEFINER routine does not learn the domains of its polymorphic and record arguments. If it takes a row apart
// and reassembles it, it may therefore check them again. That would run the caller's functions as the owner.
type checkedArguments struct {
	call   *routine.Call        // nil for a DO block
	values map[domainValue]bool // nil until it is needed
}

type domainValue struct {
	domain object.OID
	hash   [sha256.Size]byte
}

func domainValueOf(domain object.OID, d datum.Datum) domainValue {
	return domainValue{domain, sha256.Sum256(datum.AppendDatum(nil, d))}
}

// contain reports whether a polymorphic or record argument has a field of the given domain and value. NULL counts for
// every domain in the argument's type, because selecting a field of a NULL row yields it.
func (a *checkedArguments) contain(snap *catalog.Snapshot, domain object.OID, d datum.Datum) bool {
	if a.values == nil && a.call != nil {
		a.values = make(map[domainValue]bool)
		for i, declared := range a.call.Routine.Routine.InputTypes() {
			t := a.call.ArgTypes[i]
			if declared.Type.IsUserDefined() { // the routine's author has chosen the type
				continue
			}
			for id := range snap.TypesWithin(t) {
				a.values[domainValueOf(id, datum.Null)] = true
			}
			a.add(snap, a.call.Args[i], t)
		}
	}
	return a.values[domainValueOf(domain, d)]
}

func (a *checkedArguments) add(snap *catalog.Snapshot, d datum.Datum, t datum.Type) {
	if elem, ok := t.Elem(); ok && d.Kind() == datum.KindArray && elem.Kind() == datum.KindRecord {
		for _, x := range d.Array().Elems {
			a.add(snap, x, elem)
		}
	}
	row, values := d.Record()
	fields, _ := snap.Fields(t)
	for i, x := range values {
		if i < len(fields) && fields[i].Domain != nil {
			a.values[domainValueOf(fields[i].Domain.OID, x)] = true
		}
		a.add(snap, x, row.Types[i])
	}
}
