package pgcatalog

import (
	"cmp"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// kindNames maps each pg_class.relkind to the name used in messages.
var kindNames = map[byte]string{
	tableKind: "table", viewKind: "view", matviewKind: "materialized view", indexKind: "index", sequenceKind: "sequence",
	compositeKind: "composite type",
}

// objectIdentity describes an object that pg_depend refers to. If the object no longer exists, only kind is set.
type objectIdentity struct {
	kind, schema string
	name         string // empty if schema and name do not identify the object uniquely
	identity     string // machine-readable; independent of the search path
	description  string // human-readable
}

// identityFunction returns a catalog function that yields one field of an objectIdentity. It implements
// pg_describe_object and the columns of pg_identify_object.
func identityFunction(part func(objectIdentity) string) catalogFunction {
	return func(s *Source, a []datum.Datum) (datum.Datum, error) {
		x, err := s.identify(oidOf(a[0]), oidOf(a[1]), int(a[2].Int()))
		return textOrNull(part(x)), err
	}
}

// identify describes the object with the given OID. The relation argument is the OID of the system catalog that
// lists the object, such as pg_class.
func (s *Source) identify(relation, oid uint32, column int) (objectIdentity, error) {
	if d := cmp.Or(s.overload(catalog.RoutineClass, oid), s.overload(catalog.OperatorClass, oid)); d != nil && relation == catalogOIDOf(d.Class) {
		return s.identifyOverload(d), nil
	}
	switch relation {
	case classRelation:
		return s.identifyClass(s.class(oid), column), nil
	case typeRelation:
		return s.identifyType(oid), nil
	case procRelation:
		return s.identifyFunction(functionByOID(oid)), nil
	case constraintRelation:
		return s.identifyConstraint(oid), nil
	case attrdefRelation, rewriteRelation, policyRelation:
		return s.identifyPart(relation, oid), nil
	case triggerRelation:
		return s.identifyTrigger(oid), nil
	case collationRelation:
		return s.identifyCollation(oid), nil
	case statisticsRelation:
		return s.identifyStatistics(oid), nil
	case publicationRelation:
		return s.identifyPublication(oid), nil
	case publishedTableRelation:
		return s.identifyPublishedTable(oid), nil
	case publishedSchemaRelation:
		return s.identifyPublishedSchema(oid), nil
	case opclassRelation:
		return s.identifyExtensionClass(oid), nil
	case operatorRelation:
		return s.identifyBuiltinOperator(oid), nil
	case namespaceRelation:
		return identifyShared("schema", s.SchemaName(object.OID(oid))), nil
	case authRelation:
		return identifyShared("role", s.roleName(object.RoleID(oid))), nil
	case databaseRelation:
		return identifyShared("database", s.databaseName(object.OID(oid))), nil
	case extensionRelation:
		for _, x := range bundled.All() {
			if d := s.Extension(x.Name); d != nil && uint32(d.OID) == oid {
				return identifyShared("extension", x.Name), nil
			}
		}
		return objectIdentity{kind: "extension"}, nil
	}
	return objectIdentity{}, pgerror.NotSupported("describing objects in the system catalog with OID %d", relation)
}

// identifyShared describes an object that does not belong to a schema. name is empty if the object no longer
// exists.
func identifyShared(kind, name string) objectIdentity {
	if name == "" {
		return objectIdentity{kind: kind}
	}
	return objectIdentity{kind: kind, name: expr.QuoteIdent(name), identity: expr.QuoteIdent(name), description: kind + " " + name}
}

func (s *Source) identifyClass(c *classRow, column int) objectIdentity {
	if c == nil || column < 0 || column > len(s.columnsOf(c)) {
		return objectIdentity{kind: "relation"}
	}
	x := objectIdentity{kind: kindNames[c.kind], schema: expr.QuoteIdent(s.SchemaName(c.schema)), name: expr.QuoteIdent(c.name)}
	x.identity, x.description = x.schema+"."+x.name, x.kind+" "+s.className(c.oid)
	if column > 0 {
		name := s.columnsOf(c)[column-1].name
		x.kind, x.identity, x.description = x.kind+" column", x.identity+"."+expr.QuoteIdent(name), "column "+name+" of "+x.description
	}
	return x
}

func (s *Source) identifyType(oid uint32) objectIdentity {
	x, t := objectIdentity{kind: "type"}, datum.Type{OID: oid, Mod: -1}
	if s.typeName(oid) == "" {
		return x
	}
	x.description = "type " + s.typeName(oid)
	if d := s.Type(t); d != nil {
		x.schema, x.name = expr.QuoteIdent(s.SchemaName(d.Schema)), expr.QuoteIdent(d.Name)
		if x.identity = x.schema + "." + x.name; t.IsArray() {
			x.name, x.identity = expr.QuoteIdent("_"+d.Name), x.identity+"[]"
		}
		return x
	}
	name := builtins("pg_type").nameOf(oid)
	x.schema, x.name, x.identity = "pg_catalog", quotedIfAny(name), typeName(oid)
	if strings.TrimSuffix(x.identity, "[]") == expr.QuoteIdent(strings.TrimPrefix(name, "_")) { // the type name is not an SQL keyword
		x.identity = "pg_catalog." + x.identity
	}
	return x
}

func (s *Source) identifyFunction(f *function) objectIdentity {
	if f == nil {
		return objectIdentity{kind: "routine"}
	}
	x := objectIdentity{kind: "function", schema: expr.QuoteIdent(s.SchemaName(s.schemaOf(f)))}
	if f.aggregate {
		x.kind = "aggregate"
	}
	args := make([]string, len(f.args))
	for i, t := range f.args {
		args[i] = s.identifyType(t).identity
	}
	x.identity = x.schema + "." + expr.QuoteIdent(f.name) + "(" + strings.Join(args, ",") + ")"
	x.description = "function " + s.NameOf(datum.RegProcedure, f.oid)
	return x
}

func (s *Source) identifyBuiltinOperator(oid uint32) objectIdentity {
	signature := s.NameOf(datum.RegOperator, oid)
	if signature == "" {
		return objectIdentity{kind: "operator"}
	}
	return objectIdentity{kind: "operator", schema: "pg_catalog", identity: "pg_catalog." + signature, description: "operator " + signature}
}

func (s *Source) identifyCollation(oid uint32) objectIdentity {
	x := objectIdentity{kind: "collation"}
	if schema, name := s.collationName(oid); name != "" {
		x.schema, x.name = expr.QuoteIdent(s.SchemaName(schema)), expr.QuoteIdent(name)
		x.identity, x.description = x.schema+"."+x.name, "collation "+s.NameOf(datum.RegCollation, oid)
	}
	return x
}

func (s *Source) identifyConstraint(oid uint32) objectIdentity {
	if t := s.tableOfConstraint(oid); t != nil {
		for id, name := range constraintsOf(s.Snapshot, t) {
			if id == oid {
				on := s.identifyClass(s.class(uint32(t.OID)), 0)
				return objectIdentity{"table constraint", on.schema, "", expr.QuoteIdent(name) + " on " + on.identity, "constraint " + name + " on " + on.description}
			}
		}
	}
	if d, check := s.domainCheck(oid); check != nil {
		on := s.identifyType(uint32(d.OID))
		return objectIdentity{"domain constraint", on.schema, "", expr.QuoteIdent(check.Name) + " on " + on.identity, "constraint " + check.Name}
	}
	return objectIdentity{kind: "constraint"}
}

// identifyPart describes a column default, the rule of a view, or a row security policy.
func (s *Source) identifyPart(relation, oid uint32) objectIdentity {
	x := objectIdentity{kind: map[uint32]string{attrdefRelation: "default value", rewriteRelation: "rule", policyRelation: "policy"}[relation]}
	t := s.tableOfPart(oid)
	if t == nil {
		return x
	}
	c, p, name := s.class(uint32(t.OID)), subobjectNumber(oid-partOID(t, 0)), ""
	switch column := int(p - firstDefault); {
	case relation == attrdefRelation && p >= firstDefault && column < len(t.Columns) && s.defaultOf(t, column) != "":
		of := s.identifyClass(c, t.AttributeNumber(column))
		x.identity, x.description = "for "+of.identity, "default value for "+of.description
		return x
	case relation == rewriteRelation && p == viewRule && t.View != nil:
		name = "_RETURN"
	case relation == policyRelation && p >= firstPolicy && int(p-firstPolicy) < len(t.Security.Policies):
		name = t.Security.Policies[p-firstPolicy].Name
	default:
		return x
	}
	on := s.identifyClass(c, 0)
	x.identity, x.description = expr.QuoteIdent(name)+" on "+on.identity, x.kind+" "+name+" on "+on.description
	return x
}
