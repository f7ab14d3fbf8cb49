// Package privileges implements the SQL functions that inquire about privileges: has_table_privilege, the other
// has_..._privilege functions, and pg_has_role.
//
//	result, err := privileges.Has(source, names, "has_table_privilege", args)
//
// The package has no state and enforces nothing. The privileges that a statement needs are checked by
// catalog.Actor.
package privileges
