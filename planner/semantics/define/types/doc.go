// Package types binds the DDL of enums, domains, composite types and collations. A change of a type also changes the tables that use it.
package types
