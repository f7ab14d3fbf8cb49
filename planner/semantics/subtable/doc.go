// Package subtable implements the rules of PARTITION BY and INHERITS that do not depend on a statement. DESIGN.md has the
// terms and the invariants.
//
// A [Node] is a table with its subtables at all levels. [Node.Route] finds the subtable of a row, and [Node.Prune] finds those
// that a condition may match. [Condition] builds the constraint that keeps a subtable's rows within its bound.
//
// A subtable records which of its indexes are attached to those of its parent; see [AttachedIndexes]. [Columns] and
// [MatchForeignKeys] compare the two descriptors instead.
package subtable
