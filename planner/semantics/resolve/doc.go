// Package resolve looks up names in the catalog for one statement, and records what its plan depends on. It binds no expression.
//
//	Resolver    the names of relations, types, schemas, collations and routines; the catalog objects that the plan depends on
//	Privileges  the privileges that the plan requires, and the role that must have them
//	Budget      the limits on work, nesting and memory; cancellation
//
// While a text that is stored in the catalog is bound, its names resolve to the objects that they named when it was stored. See
// StoredNames.
package resolve
