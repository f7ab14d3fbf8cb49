// Package core holds what the binders of all DDL statements share: the Binder, the parsing of WITH options, and the lookup of
// schemas, roles and collations.
package core
