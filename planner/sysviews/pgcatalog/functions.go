package pgcatalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/extension/bundled"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// Call evaluates the named catalog function. The caller must not pass NULL for an argument that does not allow it.
func (s *Source) Call(function string, args []datum.Datum) (datum.Datum, error) {
	if f, ok := catalogFunctions[function]; ok {
		return f(s, args)
	}
	if kind, ok := strings.CutPrefix(function, "to_reg"); ok {
		return s.toReg(kind, args[0].Text())
	}
	return datum.Null, pgerror.NotSupported("function %s", function)
}

type catalogFunction = func(s *Source, a []datum.Datum) (datum.Datum, error)

// constantFunction returns a catalog function that always returns v.
func constantFunction(v datum.Datum) catalogFunction {
	return func(*Source, []datum.Datum) (datum.Datum, error) { return v, nil }
}

// catalogFunctions maps function names to their implementations.
var catalogFunctions = map[string]catalogFunction{
	"acldefault":                aclDefault,
	"aclexplode.grantor":        aclExplodeColumn(datum.OID, func(it *privilege.ACLItem, _ privilege.Set) datum.Datum { return integer(it.Grantor) }),
	"aclexplode.grantee":        aclExplodeColumn(datum.OID, func(it *privilege.ACLItem, _ privilege.Set) datum.Datum { return integer(it.Grantee) }),
	"aclexplode.privilege_type": aclExplodeColumn(datum.Text, func(_ *privilege.ACLItem, right privilege.Set) datum.Datum { return text(right.String()) }),
	"aclexplode.is_grantable": aclExplodeColumn(datum.Bool, func(it *privilege.ACLItem, right privilege.Set) datum.Datum {
		return datum.NewBool(it.Grantable&right != 0)
	}),
	"col_description":                      columnDescription,
	"obj_description":                      objDescription,
	"oidvectortypes":                       vectorTypes,
	"pg_blocking_pids":                     blockingPIDs,
	"pg_isolation_test_session_is_blocked": isBlockedBy,
	"pg_char_to_encoding":                  encodingNumber,
	"pg_collation_is_visible":              collationIsVisible,
	"pg_column_is_updatable":               columnIsUpdatable,
	"pg_conversion_is_visible":             constantFunction(datum.Null),
	"pg_current_logfile":                   currentLogfile,
	"pg_describe_object":                   identityFunction(func(x objectIdentity) string { return x.description }),
	"pg_encoding_to_char":                  encodingName,
	"pg_function_is_visible":               routineFunction(routineVisible, functionVisible),
	"pg_get_constraintdef":                 constraintDefinition,
	"pg_get_expr":                          storedExpression,
	"pg_get_function_arg_default":          routineFunction(routineArgumentDefault, constantFunction(datum.Null)),
	"pg_get_function_arguments":            routineFunction(routineArguments, functionArguments),
	"pg_get_function_identity_arguments":   routineFunction(routineIdentityArguments, functionArguments),
	"pg_get_function_result":               routineFunction(routineResult, functionResult),
	"pg_get_function_sqlbody":              routineFunction(routineStandardBody, constantFunction(datum.Null)),
	"pg_get_functiondef":                   routineFunction(routineDefinition, functionDefinition),
	"pg_get_indexdef":                      indexDefinition,
	"pg_get_partition_constraintdef":       partitionConstraint,
	"pg_get_partkeydef":                    partitionKey,
	"pg_get_publication_tables.attrs":      publicationTablesColumn(datum.Text, attnumVector),
	"pg_get_publication_tables.relid":      publicationTablesColumn(datum.OID, func(t *catalog.Table, _ []int) datum.Datum { return integer(t.OID) }),
	"pg_get_replica_identity_index":        replicaIdentityIndex,
	"pg_get_ruledef":                       ruleDefinition,
	"pg_get_statisticsobjdef":              statisticsFunction(statisticsDefinition),
	"pg_get_statisticsobjdef_columns":      statisticsFunction(statisticsColumns),
	"pg_get_triggerdef":                    triggerDefinition,
	"pg_get_userbyid":                      userByID,
	"pg_get_viewdef":                       getViewDefinition,
	"pg_identify_object.identity":          identityFunction(func(x objectIdentity) string { return x.identity }),
	"pg_identify_object.name":              identityFunction(func(x objectIdentity) string { return x.name }),
	"pg_identify_object.schema":            identityFunction(func(x objectIdentity) string { return x.schema }),
	"pg_identify_object.type":              identityFunction(func(x objectIdentity) string { return x.kind }),
	"pg_index_column_has_property":         indexColumnHasProperty,
	"pg_index_has_property":                indexHasProperty,
	"pg_indexam_has_property":              methodHasProperty,
	"pg_is_other_temp_schema":              isOtherTemporary,
	"pg_my_temp_schema":                    func(s *Source, _ []datum.Datum) (datum.Datum, error) { return integer(s.tempSchemaOID()), nil },
	"pg_opclass_is_visible":                isBuiltin("pg_opclass"),
	"pg_operator_is_visible":               operatorVisible,
	"pg_opfamily_is_visible":               isBuiltin("pg_opfamily"),
	"pg_partition_ancestors.relid":         partitionAncestors,
	"pg_partition_root":                    partitionRoot,
	"pg_partition_tree.isleaf":             partitionTreeColumn(datum.Bool, func(_ *Source, c *classRow, _ int) datum.Datum { return datum.NewBool(c.table.Division == nil) }),
	"pg_partition_tree.level":              partitionTreeColumn(datum.Int4, func(_ *Source, _ *classRow, level int) datum.Datum { return integer(level) }),
	"pg_partition_tree.parentrelid":        partitionTreeColumn(datum.RegClass, parentRelation),
	"pg_partition_tree.relid":              partitionTreeColumn(datum.RegClass, func(_ *Source, c *classRow, _ int) datum.Datum { return integer(c.oid) }),
	"pg_relation_filepath":                 constantFunction(datum.Null),
	"pg_relation_filenode":                 func(_ *Source, a []datum.Datum) (datum.Datum, error) { return a[0], nil },
	"pg_relation_is_updatable":             relationIsUpdatable,
	"pg_relation_is_publishable":           isTable,
	"pg_sequence_last_value":               sequenceLastValue,
	"pg_statistics_obj_is_visible":         statisticsFunction(statisticsVisible),
	"pg_table_is_visible":                  tableIsVisible,
	"pg_tablespace_location":               constantFunction(datum.NewText("")),
	"pg_ts_config_is_visible":              textSearchVisible(datum.RegConfig),
	"pg_ts_dict_is_visible":                textSearchVisible(datum.RegDictionary),
	"pg_ts_parser_is_visible":              isBuiltin("pg_ts_parser"),
	"pg_ts_template_is_visible":            isBuiltin("pg_ts_template"),
	"pg_type_is_visible":                   typeIsVisible,
	"row_security_active":                  rowSecurityActive,
	"shobj_description":                    sharedDescription,

	// Helper functions of information_schema.
	"_pg_char_max_length":         typeMeasure("character_maximum_length"),
	"_pg_char_octet_length":       typeMeasure("character_octet_length"),
	"_pg_datetime_precision":      typeMeasure("datetime_precision"),
	"_pg_interval_type":           typeMeasure("interval_type"),
	"_pg_numeric_precision":       typeMeasure("numeric_precision"),
	"_pg_numeric_precision_radix": typeMeasure("numeric_precision_radix"),
	"_pg_numeric_scale":           typeMeasure("numeric_scale"),
	"_pg_truetypid":               trueTypeFunction("atttypid", "typbasetype", datum.OID),
	"_pg_truetypmod":              trueTypeFunction("atttypmod", "typtypmod", datum.Int4),

	// ssmr does not track these values.
	"age":                              constantFunction(datum.NewInt(0)),
	"mxid_age":                         constantFunction(datum.NewInt(0)),
	"pg_stat_get_blocks_fetched":       constantFunction(datum.Null),
	"pg_stat_get_blocks_hit":           constantFunction(datum.Null),
	"pg_stat_get_dead_tuples":          constantFunction(datum.NewInt(0)),
	"pg_stat_get_tuples_hot_updated":   constantFunction(datum.NewInt(0)),
	"pg_stat_get_vacuum_count":         constantFunction(datum.NewInt(0)),
	"pg_stat_get_autovacuum_count":     constantFunction(datum.NewInt(0)),
	"pg_stat_get_ins_since_vacuum":     constantFunction(datum.Null),
	"pg_stat_get_last_vacuum_time":     constantFunction(datum.Null),
	"pg_stat_get_last_autovacuum_time": constantFunction(datum.Null),

	"pg_stat_get_numscans":        relationCounter(counters.SeqScans, counters.IndexScans),
	"pg_stat_get_tuples_fetched":  relationCounter(counters.IndexRows, counters.IndexRows),
	"pg_stat_get_tuples_returned": relationCounter(counters.SeqRows, counters.IndexRows),

	"pg_stat_get_analyze_count":         tableCounter("analyze_count", integer(0)),
	"pg_stat_get_autoanalyze_count":     tableCounter("autoanalyze_count", integer(0)),
	"pg_stat_get_last_analyze_time":     tableCounter("last_analyze", datum.Null),
	"pg_stat_get_last_autoanalyze_time": tableCounter("last_autoanalyze", datum.Null),
	"pg_stat_get_live_tuples":           tableCounter("n_live_tup", integer(0)),
	"pg_stat_get_mod_since_analyze":     tableCounter("n_mod_since_analyze", integer(0)),
	"pg_stat_get_tuples_deleted":        tableCounter("n_tup_del", integer(0)),
	"pg_stat_get_tuples_inserted":       tableCounter("n_tup_ins", integer(0)),
	"pg_stat_get_tuples_updated":        tableCounter("n_tup_upd", integer(0)),

	"pg_database_size":       databaseSize,
	"pg_tablespace_size":     tablespaceSize,
	"pg_indexes_size":        sizeFunction(indexBytes),
	"pg_relation_size":       relationSize,
	"pg_table_size":          sizeFunction(ownBytes),
	"pg_total_relation_size": sizeFunction(ownBytes | indexBytes),
}

func oidOf(a datum.Datum) uint32 { return uint32(a.Int()) }

func yesOrNull(b bool) datum.Datum {
	if b {
		return yes
	}
	return datum.Null
}

// isBuiltin returns a pg_*_is_visible function for a catalog that has only built-in rows, which are visible to
// every session. The function returns true if the OID exists, and NULL otherwise.
func isBuiltin(relation string) catalogFunction {
	return func(_ *Source, a []datum.Datum) (datum.Datum, error) {
		return yesOrNull(builtins(relation).byOID[oidOf(a[0])] != nil), nil
	}
}

// sequenceLastValue implements pg_sequence_last_value.
func sequenceLastValue(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if c == nil || c.kind != sequenceKind || s.LastValue == nil {
		return datum.Null, nil
	}
	if !s.mayReadSequence(c) {
		return datum.Null, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for sequence %s", c.name)
	}
	return s.LastValue(c.definition.OID)
}

func isTable(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	return datum.NewBool(c != nil && c.table != nil && c.kind == tableKind && s.Publishable(c.table)), nil
}

func tableIsVisible(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if c == nil {
		return datum.Null, nil
	}
	return datum.NewBool(s.visible(c)), nil
}

// rowSecurityActive implements row_security_active, which reports whether row security policies restrict the
// session's access to a table.
func rowSecurityActive(s *Source, a []datum.Datum) (datum.Datum, error) {
	c := s.class(oidOf(a[0]))
	if a[0].Kind() == datum.KindText {
		oid, err := s.OIDOf(datum.RegClass, a[0].Text())
		if err != nil {
			return datum.Null, err
		}
		c = s.class(oid)
	}
	return datum.NewBool(s.Actor != nil && c != nil && c.table != nil && s.Actor.RowSecurityApplies(c.table)), nil
}

// toReg implements to_regclass and the other to_reg* functions. It returns NULL if the named object does not exist.
func (s *Source) toReg(kind, name string) (datum.Datum, error) {
	t, err := datum.ByName("reg"+kind, nil)
	if err != nil {
		return datum.Null, err
	}
	v, err := datum.ParseText(name, t, &datum.Format{Names: s})
	if e := pgerror.As(err); e != nil {
		switch e.Code {
		case pgerror.UndefinedTable, pgerror.UndefinedObject, pgerror.UndefinedFunction, pgerror.InvalidSchemaName, pgerror.AmbiguousFunction:
			return datum.Null, nil
		}
	}
	return v, err
}

func encodingName(_ *Source, a []datum.Datum) (datum.Datum, error) {
	switch a[0].Int() {
	case utf8:
		return text("UTF8"), nil
	case 0:
		return text("SQL_ASCII"), nil
	}
	return text(""), nil
}

func encodingNumber(_ *Source, a []datum.Datum) (datum.Datum, error) {
	switch strings.ReplaceAll(strings.ToLower(a[0].Text()), "-", "") {
	case "utf8", "unicode":
		return integer(utf8), nil
	case "sql_ascii":
		return integer(0), nil
	}
	return integer(-1), nil
}

func userByID(s *Source, a []datum.Datum) (datum.Datum, error) {
	if name := s.roleName(object.RoleID(oidOf(a[0]))); name != "" {
		return text(name), nil
	}
	return text(fmt.Sprintf("unknown (OID=%d)", oidOf(a[0]))), nil
}

// storedExpression implements pg_get_expr.
func storedExpression(s *Source, a []datum.Datum) (datum.Datum, error) {
	return text(s.exprText(s.TableByOID(object.OID(oidOf(a[1]))), a[0].Text(), pretty(a, 2))), nil
}

// pretty reports whether the optional Boolean argument at the given index is present and true.
func pretty(a []datum.Datum, at int) bool { return len(a) > at && a[at].Bool() }

// constraintDefinition implements pg_get_constraintdef.
func constraintDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	oid := oidOf(a[0])
	t := s.tableOfPart(oid)
	if t == nil {
		if _, c := s.domainCheck(oid); c != nil {
			def := "CHECK (" + s.encodedExprText(nil, c.Expr, pretty(a, 1)) + ")"
			if c.NotValid {
				def += " NOT VALID"
			}
			return text(def), nil
		}
		return s.multiRowConstraintDefinition(oid, pretty(a, 1)), nil
	}
	if _, g := s.trigger(oid); g != nil && g.Constraint {
		return text(triggerConstraintDefinition(g)), nil
	}
	if oid == partOID(t, keyConstraint) {
		return text("PRIMARY KEY (" + columnNames(t, t.PrimaryKey) + ")"), nil
	}
	for i := range t.DeclaredChecks() {
		if oid == partOID(t, firstCheck+subobjectNumber(i)) {
			d := "CHECK (" + s.encodedExprText(t, t.Checks[i].Expr, pretty(a, 1)) + ")"
			if t.Checks[i].NoInherit {
				d += " NO INHERIT"
			}
			if t.Checks[i].NotValid {
				d += " NOT VALID"
			}
			return text(d), nil
		}
	}
	return datum.Null, nil
}

// databaseSize implements pg_database_size.
func databaseSize(s *Source, a []datum.Datum) (datum.Datum, error) {
	var in *catalog.Snapshot
	need := catalog.RequiredPrivilege{Class: catalog.DatabaseClass, Rights: privilege.Connect}
	s.eachDatabase(func(oid object.OID, name string) bool {
		if a[0].Kind() == datum.KindText && a[0].Text() == name || a[0].Kind() == datum.KindInt && oidOf(a[0]) == uint32(oid) {
			need.OID = oid
			if in = s.ForDatabase(0); oid != catalog.Database {
				in = s.ForDatabase(oid)
			}
		}
		return in == nil
	})
	switch {
	case in != nil:
		if !s.mayMonitor(nil) {
			if denied := s.Actor.CheckPrivilege(&need); denied != nil {
				return datum.Null, denied
			}
		}
		return s.totalSize(slices.DeleteFunc(s.allTables(), func(t *catalog.Table) bool { return in.SchemaByID(t.Schema) == nil }))
	case a[0].Kind() == datum.KindText:
		return datum.Null, pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", a[0].Text())
	}
	return datum.Null, nil
}

// tablespaceSize implements pg_tablespace_size. All tables are in the default tablespace, whose size every role may
// see.
func tablespaceSize(s *Source, a []datum.Datum) (datum.Datum, error) {
	const globalOID = 1664
	if global := a[0].Kind() == datum.KindText && a[0].Text() == "pg_global" || a[0].Kind() == datum.KindInt && oidOf(a[0]) == globalOID; global && !s.mayMonitor(nil) {
		return datum.Null, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for tablespace pg_global")
	}
	return s.totalSize(s.allTables())
}

// currentLogfile implements pg_current_logfile. The log goes to stderr, so there is no file.
func currentLogfile(s *Source, _ []datum.Datum) (datum.Datum, error) {
	if s.Actor != nil && !s.Actor.Superuser {
		return datum.Null, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for function pg_current_logfile")
	}
	return datum.Null, nil
}

func (s *Source) allTables() []*catalog.Table { return slices.Collect(s.Tables.Values()) }

// function holds the pg_proc columns that are needed to resolve and describe a function.
type function struct {
	oid        uint32
	name       string
	args       []uint32
	result     uint32
	variadic   bool
	set        bool
	aggregate  bool
	strict     bool
	volatility string // "i", "s" or "v", as in pg_proc.provolatile
}

type functionIndex struct {
	byOID  map[uint32]*function
	byName map[string][]*function
}

var functionsIndex = sync.OnceValue(func() *functionIndex {
	x := &functionIndex{make(map[uint32]*function), make(map[string][]*function)}
	index := relations().byName["pg_catalog.pg_proc"].index
	source := &Source{SnapshotIndex: NewSnapshotIndex(&catalog.Snapshot{})}
	for row := range source.Rows(context.Background(), &Scan{Table: Lookup("pg_catalog", "pg_proc")}) {
		f := &function{
			oid: uint32(row[0].Int()), name: row[1].Text(), result: uint32(row[index["prorettype"]].Int()),
			variadic: row[index["provariadic"]].Int() != 0, set: row[index["proretset"]].Bool(),
			aggregate: row[index["prokind"]].Text() == "a", strict: row[index["proisstrict"]].Bool(), volatility: row[index["provolatile"]].Text(),
		}
		for _, t := range row[index["proargtypes"]].Array().Elems {
			f.args = append(f.args, uint32(t.Int()))
		}
		x.byOID[f.oid] = f
		x.byName[f.name] = append(x.byName[f.name], f)
	}
	for _, s := range extensionFunctions() {
		f := &function{oid: s.ID, name: s.Name, result: s.Result.OID, strict: s.Strict, volatility: s.Volatility.String()[:1]}
		for _, t := range s.Args {
			f.args = append(f.args, t.OID)
		}
		x.byOID[f.oid] = f
		x.byName[f.name] = append(x.byName[f.name], f)
	}
	return x
})

func functionByOID(oid uint32) *function { return functionsIndex().byOID[oid] }

// functionsNamed returns the functions with the given name in the given schemas. A function hides those with the same
// argument types in later schemas. The temporary schema counts only if it is the only one.
func (s *Source) functionsNamed(name string, schemas ...object.OID) (list []*function) {
	for _, schema := range schemas {
		earlier := list
		add := func(f *function) {
			if !slices.ContainsFunc(earlier, func(o *function) bool { return slices.Equal(o.args, f.args) }) {
				list = append(list, f)
			}
		}
		for _, f := range functionsIndex().byName[name] {
			if s.schemaOf(f) == schema {
				add(f)
			}
		}
		for _, d := range s.Routines(schema, name) {
			if len(schemas) == 1 || !s.TemporarySchema(schema) {
				add(&function{oid: uint32(d.OID), name: name, args: typeOIDs(d.Routine.InputTypes())})
			}
		}
	}
	return list
}

// schemaOf returns the schema of a function, or 0 if the function belongs to an extension that is not installed.
func (s *Source) schemaOf(f *function) object.OID {
	if f.oid < firstCustomFunctionOID {
		return catalog.CatalogSchema
	}
	if d := s.Extension(bundled.OfFunction(f.name)); d != nil {
		return d.Schema
	}
	return 0
}

// functionArguments implements pg_get_function_arguments.
func functionArguments(_ *Source, a []datum.Datum) (datum.Datum, error) {
	f := functionByOID(oidOf(a[0]))
	if f == nil {
		return datum.Null, nil
	}
	names := typeNames(f.args, ", ")
	if f.variadic {
		at := strings.LastIndex(names, " ") + 1
		names = names[:at] + "VARIADIC " + names[at:]
	}
	return text(names), nil
}

// functionDefinition implements pg_get_functiondef for a built-in function.
func functionDefinition(s *Source, a []datum.Datum) (datum.Datum, error) {
	f := functionByOID(oidOf(a[0]))
	switch {
	case f == nil:
		return datum.Null, nil
	case f.aggregate:
		return datum.Null, pgerror.New(pgerror.WrongObjectType, "\"%s\" is an aggregate function", f.name)
	}
	schema := cmp.Or(s.schemaOf(f), catalog.CatalogSchema)
	traits := map[string]string{"i": " IMMUTABLE", "s": " STABLE"}[f.volatility] + " PARALLEL SAFE"
	if f.strict {
		traits += " STRICT"
	}
	args, _ := functionArguments(s, a)
	result, _ := functionResult(s, a)
	return text(fmt.Sprintf("CREATE OR REPLACE FUNCTION %s.%s(%s)\n RETURNS %s\n LANGUAGE internal\n%s\nAS $function$%s$function$\n",
		expr.QuoteIdent(s.SchemaName(schema)), expr.QuoteIdent(f.name), args.Text(), result.Text(), traits, f.name)), nil
}

// vectorTypes implements oidvectortypes.
func vectorTypes(s *Source, a []datum.Datum) (datum.Datum, error) {
	var names []string
	for _, t := range a[0].Array().Elems {
		names = append(names, s.typeName(oidOf(t)))
	}
	return text(strings.Join(names, ", ")), nil
}

func functionResult(_ *Source, a []datum.Datum) (datum.Datum, error) {
	f := functionByOID(oidOf(a[0]))
	if f == nil {
		return datum.Null, nil
	}
	if f.set {
		return text("SETOF " + typeName(f.result)), nil
	}
	return text(typeName(f.result)), nil
}
