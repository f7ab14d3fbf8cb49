package expr

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// postgresFunctionTable has the signatures of PostgreSQL 15, whether or not ssmr implements them. Each line is a name, followed by
// its argument lists. A list has the OIDs of its types in parentheses, and ends with "..." if it is variadic.
// TestPostgresFunctions generates the file.
//
//go:embed postgres_functions.txt
var postgresFunctionTable string

// postgresFunctions holds the overloads in postgresFunctionTable whose argument types ssmr has.
var postgresFunctions = sync.OnceValue(func() map[string][]*Overload {
	byName := make(map[string][]*Overload)
	for line := range strings.Lines(postgresFunctionTable) {
		fields := strings.Fields(line)
		for _, list := range fields[1:] {
			if fn := parsePostgresOverload(fields[0], list); fn != nil {
				byName[fn.Name] = append(byName[fn.Name], fn)
			}
		}
	}
	return byName
})

// parsePostgresOverload returns nil if ssmr lacks the type of an argument.
func parsePostgresOverload(name, list string) *Overload {
	polymorphic := []uint32{oidAny, oidAnyArray, oidAnyElement, oidAnyNonArray, oidAnyEnum, oidAnyRange, oidAnyMultirange,
		oidAnyCompatible, oidAnyCompatibleArray, oidAnyCompatibleNon}
	fn := &Overload{Name: name, Variadic: strings.HasSuffix(list, "...")}
	for number := range strings.FieldsFuncSeq(list, func(r rune) bool { return r < '0' || r > '9' }) {
		oid, _ := strconv.ParseUint(number, 10, 32)
		if _, known := datum.ByOID(uint32(oid)); !known && !slices.Contains(polymorphic, uint32(oid)) {
			return nil
		}
		fn.Args = append(fn.Args, typeOf(uint32(oid)))
	}
	return fn
}

// postgresCandidates returns the built-in functions that PostgreSQL would consider for a call with n arguments.
func postgresCandidates(name string, n int) []overloadCandidate {
	return expandAll(postgresFunctions()[name], n)
}
