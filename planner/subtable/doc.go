// Package subtable implements the rules of PARTITION BY and INHERITS that do not depend on a statement. DESIGN.md has the
// terms and the invariants.
//
// A [Node] is a table with its subtables at all levels. [Node.Route] finds the subtable of a row, and [Node.Prune] finds those
// that a condition may match. [Condition] builds the constraint that keeps a subtable's rows within its bound.
//
// The catalog does not link the parts of a subtable to those of its parent. [Columns], [MatchIndexes] and [MatchForeignKeys]
// compare the two descriptors instead.
package subtable
