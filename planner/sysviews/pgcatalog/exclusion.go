package pgcatalog

import (
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// exclusionDefinition returns the definition of an exclusion constraint for pg_get_constraintdef.
func (s *Source) exclusionDefinition(t *catalog.Table, x *catalog.Index, pretty bool) string {
	keys := make([]string, len(x.Keys))
	for i := range x.Keys {
		keys[i] = s.keyText(t, x.Method, &x.Keys[i], false, pretty) + " WITH " + x.Keys[i].Excludes
	}
	d := "EXCLUDE USING " + x.Method + " (" + strings.Join(keys, ", ") + ")"
	if len(x.Include) > 0 {
		d += " INCLUDE (" + columnNames(t, x.Include) + ")"
	}
	d += withClause(x)
	if x.Where != nil {
		d += " WHERE (" + s.encodedExprText(t, x.Where.Expr, pretty) + ")"
	}
	return d + deferrableClause(x.Deferrable, x.Deferred)
}

// setExclusion sets the columns of pg_constraint in which an exclusion constraint differs from a unique one.
func (r *rowEmitter) setExclusion(t *catalog.Table, x *catalog.Index) {
	columns, operators := make([]int, len(x.Keys)), make([]datum.Datum, len(x.Keys))
	for i, k := range x.Keys {
		columns[i], operators[i] = k.Column, integer(builtinOperatorOID(k.Excludes, k.Type))
	}
	r.set("contype", text("x"))
	r.set("conkey", attnumArray(t, columns))
	r.set("conexclop", datum.NewArray(datum.OID, operators))
}

// builtinOperatorOID returns the OID of an operator between two values of type t, or 0 if pg_operator does not list it.
func builtinOperatorOID(name string, t datum.Type) uint32 {
	fn, err := expr.ResolveOperator(name, t, t)
	if err != nil {
		return 0
	}
	code := relations().byName["pg_catalog.pg_operator"].index["oprcode"]
	for _, row := range builtins("pg_operator").rows {
		if row[1].Text() == name && oidOf(row[code]) == fn.ID {
			return oidOf(row[0])
		}
	}
	return 0
}
