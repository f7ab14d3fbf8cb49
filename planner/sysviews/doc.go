// Package sysviews groups the packages that provide the system catalogs, the system views and their data.
//
//	pgcatalog   the relations in pg_catalog and information_schema
//	status      the relations in schema ssmr
//	activity    the sessions in pg_stat_activity
//	counters    the counters of pg_stat_database and pg_stat_user_tables
//	usage       the statistics in ssmr.statements
//	privileges  the functions that inquire about privileges
package sysviews
