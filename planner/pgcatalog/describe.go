package pgcatalog

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
)

// kindNames are what messages call the kinds of classes.
var kindNames = map[byte]string{
	tableKind: "table", viewKind: "view", matviewKind: "materialized view", indexKind: "index", sequenceKind: "sequence",
}

// describeObject is pg_describe_object: what a row of pg_depend is about, in words; NULL where that is gone.
func describeObject(s *Source, a []datum.Datum) (datum.Datum, error) {
	oid, column := oidOf(a[1]), int(a[2].Int())
	switch oidOf(a[0]) {
	case classRelation:
		c := s.class(oid)
		if c == nil {
			break
		}
		name := kindNames[c.kind] + " " + s.qualified(c.schema, c.name, s.visible(c))
		if column > 0 && c.table != nil && column <= len(c.table.Columns) {
			name = "column " + expr.QuoteIdent(c.table.Columns[column-1].Name) + " of " + name
		}
		return text(name), nil
	case typeRelation:
		if name := s.typeName(oid); name != "" {
			return text("type " + name), nil
		}
	case procRelation:
		if f := functionByOID(oid); f != nil {
			return text("function " + s.FunctionName(f.name) + "(" + typeNames(f.args, ",") + ")"), nil
		}
	case namespaceRelation:
		if schema := s.SchemaByID(object.OID(oid)); schema != nil {
			return text("schema " + expr.QuoteIdent(schema.Name)), nil
		}
	}
	return datum.Null, nil
}
