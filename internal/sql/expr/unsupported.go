package expr

import (
	"strings"
	"sync"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// unsupportedFeatures lists PostgreSQL features that ssmr does not implement, with the names of their types and
// functions. Using one of the names fails with a "not supported" error instead of "does not exist".
var unsupportedFeatures = []struct{ what, types, functions string }{
	{"this part of full text search", "gtsvector", `
		ts_parse ts_rewrite ts_stat`},
	{"large objects", "", `
		lo_close lo_creat lo_create lo_export lo_from_bytea lo_get lo_import lo_lseek lo_lseek64 lo_open lo_put
		lo_tell lo_tell64 lo_truncate lo_truncate64 lo_unlink loread lowrite`},
	{"XML", "xml", `
		cursor_to_xml cursor_to_xmlschema database_to_xml database_to_xml_and_xmlschema database_to_xmlschema
		query_to_xml query_to_xml_and_xmlschema query_to_xmlschema schema_to_xml schema_to_xml_and_xmlschema
		schema_to_xmlschema table_to_xml table_to_xml_and_xmlschema table_to_xmlschema xml xml_is_well_formed
		xml_is_well_formed_content xml_is_well_formed_document xmlagg xmlcomment xmlexists xmlvalidate xpath xpath_exists`},
	{"geometric types other than point", "line lseg box path polygon circle", `
		area bound_box box center circle diagonal diameter height isclosed isopen isparallel isperp
		line lseg npoints path pclose polygon popen radius width`},
	{"pgcrypto's encryption", "", `
		armor dearmor decrypt decrypt_iv encrypt encrypt_iv pgp_armor_headers pgp_key_id pgp_pub_decrypt pgp_pub_decrypt_bytea
		pgp_pub_encrypt pgp_pub_encrypt_bytea pgp_sym_decrypt pgp_sym_decrypt_bytea pgp_sym_encrypt pgp_sym_encrypt_bytea`},
	{"object address functions", "", "pg_get_object_address pg_identify_object pg_identify_object_as_address"},
	{"PostgreSQL's data files", "", `
		pg_control_checkpoint pg_control_init pg_control_recovery pg_filenode_relation pg_ls_archive_statusdir
		pg_ls_dir pg_ls_logdir pg_ls_tmpdir pg_ls_waldir pg_stat_file pg_tablespace_databases`},
	{"monetary types", "money", "cash_words money"},
	{"8-byte MAC addresses", "macaddr8", "macaddr8 macaddr8_set7bit"},
	{"snapshots of transaction IDs", "pg_snapshot txid_snapshot", `
		pg_current_snapshot pg_snapshot_xip pg_snapshot_xmax
		pg_snapshot_xmin pg_visible_in_snapshot pg_xact_commit_timestamp pg_xact_status txid_current_snapshot
		txid_snapshot_xip txid_snapshot_xmax txid_snapshot_xmin txid_status txid_visible_in_snapshot`},
	{"a PostgreSQL-compatible write-ahead log", "", `
		pg_backup_start pg_backup_stop pg_create_restore_point pg_get_replication_slots
		pg_switch_wal pg_walfile_name pg_walfile_name_offset
		pg_create_physical_replication_slot`},
	{"logical decoding through SQL functions", "", `
		pg_copy_logical_replication_slot pg_logical_slot_get_binary_changes pg_logical_slot_get_changes
		pg_logical_slot_peek_binary_changes pg_logical_slot_peek_changes`},
}

// unsupportedNames returns maps from the names of unsupported types and functions to the description of their
// feature.
var unsupportedNames = sync.OnceValues(func() (types, functions map[string]string) {
	types, functions = map[string]string{}, map[string]string{}
	for _, a := range unsupportedFeatures {
		for _, name := range strings.Fields(a.types) {
			types[name] = a.what
		}
		for _, name := range strings.Fields(a.functions) {
			functions[name] = a.what
		}
	}
	return types, functions
})

// UnsupportedTypeError returns an error if name is a PostgreSQL type that ssmr does not implement, and nil
// otherwise.
func UnsupportedTypeError(name string) *pgerror.Error {
	types, _ := unsupportedNames()
	return unsupportedError("type", name, types[name])
}

// UnsupportedFunctionError returns an error if name is a PostgreSQL function that ssmr does not implement, and nil
// otherwise.
func UnsupportedFunctionError(name string) *pgerror.Error {
	if isStatisticsFunction(name) && len(builtins().byName[name]) == 0 {
		return unsupportedError("function", name, "this part of PostgreSQL's cumulative statistics")
	}
	_, functions := unsupportedNames()
	return unsupportedError("function", name, functions[name])
}

// isStatisticsFunction reports whether name is one of the functions that read or reset PostgreSQL's cumulative
// statistics.
func isStatisticsFunction(name string) bool {
	return strings.HasPrefix(name, "pg_stat_get_") || strings.HasPrefix(name, "pg_stat_reset")
}

func unsupportedError(kind, name, what string) *pgerror.Error {
	if what == "" {
		return nil
	}
	return pgerror.NotSupported("%s %s", kind, name).WithDetail("ssmr does not have %s.", what)
}
