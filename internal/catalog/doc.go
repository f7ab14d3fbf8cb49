// Package catalog defines the descriptors of tables, schemas, roles, placement policies and partitions, and the
// hash function of static placement.
//
// The oracle creates descriptors and assigns their versions from its log. Planners and partitions receive them as
// immutable values. A Snapshot is the whole catalog at one position in that log. A partition rejects a command that
// was planned against a different version of the table's descriptor.
//
// Snapshots share their schemas, tables, definitions and entries (see SchemaSet and Objects). Code that runs for every statement or schema change
// must use the indexes of Objects instead of iterating over a whole map.
//
// The owner, privileges and comments of a catalog object are in its Entry, which the oracle stores separately from
// the descriptor. A plan lists the privileges that it requires (plan.Plan.RequiredPrivileges). At each execution, an Actor
// checks that the current role has them.
package catalog
