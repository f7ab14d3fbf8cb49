package systemfn

import "github.com/ssmr/ssmr/internal/sql/expr/sqlfn"

// InquiryFunctions returns has_parameter_privilege, and the functions that return one column of pg_stat_all_tables.
func InquiryFunctions() []sqlfn.Def {
	ofTable := func(oid uint32, name, result string) sqlfn.Def {
		return sqlfn.Define(oid, name, "oid", result, "sh", CatalogFunction(name))
	}
	return []sqlfn.Def{
		sqlfn.Define(6205, "has_parameter_privilege", "name,text,text", "bool", "sh", privileges("has_parameter_privilege")),
		sqlfn.Define(6206, "has_parameter_privilege", "oid,text,text", "bool", "sh", privileges("has_parameter_privilege")),
		sqlfn.Define(6207, "has_parameter_privilege", "text,text", "bool", "sh", privileges("has_parameter_privilege")),
		ofTable(3056, "pg_stat_get_analyze_count", "int8"),
		ofTable(3057, "pg_stat_get_autoanalyze_count", "int8"),
		ofTable(3055, "pg_stat_get_autovacuum_count", "int8"),
		ofTable(2879, "pg_stat_get_dead_tuples", "int8"),
		ofTable(5053, "pg_stat_get_ins_since_vacuum", "int8"),
		ofTable(2783, "pg_stat_get_last_analyze_time", "timestamptz"),
		ofTable(2784, "pg_stat_get_last_autoanalyze_time", "timestamptz"),
		ofTable(2782, "pg_stat_get_last_autovacuum_time", "timestamptz"),
		ofTable(2781, "pg_stat_get_last_vacuum_time", "timestamptz"),
		ofTable(2878, "pg_stat_get_live_tuples", "int8"),
		ofTable(3177, "pg_stat_get_mod_since_analyze", "int8"),
		ofTable(1933, "pg_stat_get_tuples_deleted", "int8"),
		ofTable(1972, "pg_stat_get_tuples_hot_updated", "int8"),
		ofTable(1931, "pg_stat_get_tuples_inserted", "int8"),
		ofTable(1932, "pg_stat_get_tuples_updated", "int8"),
		ofTable(3054, "pg_stat_get_vacuum_count", "int8"),
	}
}
