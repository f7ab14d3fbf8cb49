package pgcatalog

import (
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// accessPath is a way to compute the rows that have a given value in a column, without computing the others.
type accessPath struct {
	column  string
	matches float64 // estimated rows for one value
	// find returns the relations that may have rows with rowEmitter.value. It is nil if the function that computes the
	// rows looks at the value itself.
	find func(*rowEmitter) []*classRow
	// relationNames is true if the column holds names of relations, and schemas if it holds their schemas.
	relationNames, schemas bool
}

// relationAccess holds the estimated number of rows of a relation, and its access paths.
type relationAccess struct {
	rows  float64
	paths []accessPath
}

// The estimates describe a large catalog, whatever the size of the real one. A plan that suits a large catalog is also
// quick on a small one, and it stays good when tables are added.
const (
	assumedTables  = 1000
	assumedSchemas = 20
	// defaultRelationRows is for the relations that do not grow with the number of tables.
	defaultRelationRows = 100
)

// accessPaths returns the estimates and access paths of the relations, by their names.
func accessPaths() map[string]relationAccess {
	all := make(map[string]relationAccess)
	// The function add describes relations that have perTable rows for each table. Each of the columns in schemas,
	// which is a list of words, holds the schema of that table.
	add := func(names string, perTable float64, schemas string, paths ...accessPath) {
		rows := perTable * assumedTables
		for column := range strings.FieldsSeq(schemas) {
			paths = append(paths, accessPath{column: column, matches: rows / assumedSchemas, find: inSchema, schemas: true})
		}
		for name := range strings.FieldsSeq(names) {
			all[name] = relationAccess{rows, paths}
		}
	}
	by := func(column string, matches float64, find func(*rowEmitter) []*classRow) accessPath {
		return accessPath{column: column, matches: matches, find: find}
	}
	byName := func(column string, matches float64, find func(*rowEmitter) []*classRow) accessPath {
		return accessPath{column: column, matches: matches, find: find, relationNames: true}
	}

	add("pg_class", 5, "relnamespace", by("oid", 1, withOID), byName("relname", 1, named("relnamespace")))
	add("pg_attribute", 30, "", by("attrelid", 10, withOID))
	add("pg_attrdef", 2, "", by("oid", 1, owningObject), by("adrelid", 2, withOID))
	add("pg_index", 3, "", by("indexrelid", 1, withOID), by("indrelid", 3, theirIndexes(withOID)))
	add("pg_constraint", 4, "connamespace", by("oid", 1, owningObject), by("conrelid", 4, withOID),
		by("conname", 1, withConstraint("connamespace")), by("confrelid", 4, unlessZero(andReferrers(withOID))),
		by("conindid", 2, unlessZero(andReferrers(owningObject))))
	add("pg_depend", 20, "", by("objid", 2, nil), by("refobjid", 15, nil))
	add("pg_description", 3, "", by("objoid", 2, nil))
	add("pg_type", 3, "typnamespace", by("oid", 1, nil), by("typname", 1, nil), by("typrelid", 1, unlessZero(withOID)))
	add("pg_enum", 0.2, "", by("enumtypid", 5, nil))
	add("pg_sequence", 1, "", by("seqrelid", 1, withOID))
	add("pg_rewrite", 0.3, "", by("ev_class", 1, withOID))
	add("pg_inherits", 1, "", by("inhrelid", 1, withOID), by("inhparent", 2, theirSubtables))
	add("pg_partitioned_table", 1, "", by("partrelid", 1, withOID))
	add("pg_trigger", 1, "", by("oid", 1, owningObject), by("tgrelid", 2, withOID))
	add("pg_policy", 1, "", by("oid", 1, owningObject), by("polrelid", 2, withOID))
	add("pg_seclabel pg_seclabels", 1, "", by("objoid", 1, withOID))
	add("pg_tablespace", 1, "", by("oid", 1, inTablespace))
	add("pg_proc", 2, "", by("oid", 1, nil), by("proname", 3, nil))
	add("pg_collation pg_operator", 1, "", by("oid", 1, nil))
	add("pg_opclass", 0.2, "", by("oid", 1, nil))
	add("pg_namespace", float64(assumedSchemas)/assumedTables, "", by("oid", 1, nil), by("nspname", 1, nil))

	inView := named("schemaname")
	add("pg_tables", 1, "schemaname", byName("tablename", 1, inView))
	add("pg_policies", 1, "schemaname", byName("tablename", 2, inView))
	add("pg_stats", 10, "schemaname", byName("tablename", 10, inView))
	add("pg_views", 0.3, "schemaname", byName("viewname", 1, inView))
	add("pg_matviews", 0.3, "schemaname", byName("matviewname", 1, inView))
	add("pg_sequences", 1, "schemaname", byName("sequencename", 1, inView))
	add("pg_indexes", 3, "schemaname", byName("indexname", 1, inView), byName("tablename", 3, theirIndexes(inView)))
	add(`pg_stat_all_tables pg_stat_user_tables pg_stat_xact_all_tables pg_stat_xact_user_tables pg_statio_all_tables
		pg_statio_user_tables pg_statio_all_sequences pg_statio_user_sequences`, 1, "schemaname",
		by("relid", 1, withOID), byName("relname", 1, inView))
	add("pg_stat_all_indexes pg_stat_user_indexes pg_statio_all_indexes pg_statio_user_indexes", 3, "schemaname",
		by("indexrelid", 1, withOID), by("relid", 3, theirIndexes(withOID)), byName("indexrelname", 1, inView), byName("relname", 3, theirIndexes(inView)))

	table, constraint := named("table_schema", "constraint_schema"), by("constraint_name", 1, withConstraint("constraint_schema", "table_schema"))
	add("tables views", 1, "table_schema", byName("table_name", 1, table))
	add("columns column_udt_usage table_privileges role_table_grants", 10, "table_schema", byName("table_name", 10, table))
	add("column_privileges role_column_grants", 40, "table_schema", byName("table_name", 40, table))
	add("table_constraints key_column_usage", 5, "table_schema constraint_schema", constraint, byName("table_name", 5, table))
	add("referential_constraints check_constraints", 3, "constraint_schema", constraint)
	// For a foreign key, these two name the referenced table, which may be in another schema.
	add("constraint_column_usage constraint_table_usage", 5, "constraint_schema",
		by("constraint_name", 1, withConstraint("constraint_schema")), byName("table_name", 5, andReferrers(named("table_schema"))))
	add("sequences", 1, "sequence_schema", byName("sequence_name", 1, named("sequence_schema")))
	add("triggers", 1, "event_object_schema trigger_schema", byName("event_object_table", 2, named("event_object_schema", "trigger_schema")))
	return all
}

// listsColumns reports whether a relation has one row for each column of a table or key, in their order.
func listsColumns(name string) bool {
	return name == "pg_attribute" || name == "columns" || name == "key_column_usage" || name == "attributes"
}

func oneClass(c *classRow) []*classRow {
	if c == nil {
		return nil
	}
	return []*classRow{c}
}

// withOID finds the relation whose OID is the value.
func withOID(r *rowEmitter) []*classRow { return oneClass(r.class(oidOf(r.value))) }

// owningObject finds the table that has an index, a constraint or another part whose OID is the value.
func owningObject(r *rowEmitter) []*classRow {
	if t := r.tableOfObject(oidOf(r.value)); t != nil {
		return oneClass(classOfTable(t))
	}
	return nil
}

// inTablespace finds the tables that may be in the pseudo-tablespace whose OID is the value.
func inTablespace(r *rowEmitter) []*classRow {
	oid := object.OID(oidOf(r.value))
	if oid != hashTablespace && oid != autoTablespace {
		return withOID(r)
	}
	for t := range r.Tables.Values() { // one table is enough to list the tablespace
		if r.SchemaByID(t.Schema) != nil && t.View == nil && r.tablespaceOf(t) == oid {
			return oneClass(classOfTable(t))
		}
	}
	return nil
}

// schemaFor returns the schema whose OID or name is v, or nil if there is none.
func (x *SnapshotIndex) schemaFor(v datum.Datum) *catalog.Schema {
	if v.Kind() == datum.KindInt {
		return x.SchemaByID(object.OID(oidOf(v)))
	}
	return x.Schema(v.Text())
}

// inSchema finds the relations in the schema whose OID or name is the value.
func inSchema(r *rowEmitter) []*classRow {
	if schema := r.schemaFor(r.value); schema != nil {
		return r.classesIn(schema.ID)
	}
	return nil
}

// searchedSchemas returns the schema to which the scan restricts one of the given columns, or else all schemas.
func (r *rowEmitter) searchedSchemas(columns ...string) []catalog.Schema {
	for _, column := range columns {
		if v, ok := r.filter(column); ok {
			if schema := r.schemaFor(v); schema != nil {
				return []catalog.Schema{*schema}
			}
			return nil
		}
	}
	return r.schemas()
}

// named finds the relations whose name is the value. Each of schemaColumns holds the schema of such a relation.
func named(schemaColumns ...string) func(*rowEmitter) []*classRow {
	return func(r *rowEmitter) (list []*classRow) {
		for _, schema := range r.searchedSchemas(schemaColumns...) {
			if c := r.classNamed(catalog.QualifiedName{Schema: schema.ID, Name: r.value.Text()}); c != nil {
				list = append(list, c)
			}
		}
		return sortClasses(list)
	}
}

// withConstraint finds the tables that have a constraint whose name is the value. Each of schemaColumns holds the
// schema of such a constraint.
func withConstraint(schemaColumns ...string) func(*rowEmitter) []*classRow {
	return func(r *rowEmitter) (list []*classRow) {
		name := r.value.Text()
		for _, schema := range r.searchedSchemas(schemaColumns...) {
			for _, t := range r.tablesWith(partKey{uint32(schema.ID), name}) {
				list = append(list, classOfTable(t))
			}
		}
		if t := r.table(notNullConstraintTable(name)); t != nil {
			list = append(list, classOfTable(t))
		}
		return sortClasses(list)
	}
}

// notNullConstraintName returns the name that information_schema gives the NOT NULL constraint of a column.
func notNullConstraintName(t *catalog.Table, column int) string {
	return strconv.Itoa(int(t.Schema)) + "_" + strconv.Itoa(int(t.OID)) + "_" + strconv.Itoa(t.AttributeNumber(column)) + "_not_null"
}

// notNullConstraintTable returns the table's OID in a result of notNullConstraintName, or 0 for other names.
func notNullConstraintTable(name string) object.OID {
	if !strings.HasSuffix(name, "_not_null") {
		return 0
	}
	return object.OID(number(strings.Split(name, "_")[1]))
}

// theirIndexes finds the indexes of the tables that find finds.
func theirIndexes(find func(*rowEmitter) []*classRow) func(*rowEmitter) []*classRow {
	return func(r *rowEmitter) (list []*classRow) {
		for _, c := range find(r) {
			if c.table != nil && c.kind != indexKind {
				list = append(list, indexesOf(c.table)...)
			}
		}
		return list
	}
}

// andReferrers finds the tables that find finds, and those whose foreign keys reference them.
func andReferrers(find func(*rowEmitter) []*classRow) func(*rowEmitter) []*classRow {
	return func(r *rowEmitter) (list []*classRow) {
		for _, c := range find(r) {
			if list = append(list, c); c.table == nil {
				continue
			}
			for _, oid := range c.table.Referrers {
				if t := r.table(oid); t != nil {
					list = append(list, classOfTable(t))
				}
			}
		}
		return sortClasses(list)
	}
}

// unlessZero is find for a column in which 0 means "none", so that any relation may have rows with that value.
func unlessZero(find func(*rowEmitter) []*classRow) func(*rowEmitter) []*classRow {
	return func(r *rowEmitter) []*classRow {
		if oidOf(r.value) == 0 {
			return r.classes()
		}
		return find(r)
	}
}
