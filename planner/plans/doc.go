// Package plans groups the packages that represent, optimize and cache query plans.
//
//	logical     logical plans
//	optimize    the optimizer, which turns a logical plan into a physical one
//	statistics  the table statistics that the optimizer uses
//	rule        the names of all optional optimizations, which tests can disable
//	plan        physical plans
//	validate    the check of every plan in a test build
//	plancache   the node's cache of physical plans
package plans
