// Package grouphints remembers the placement groups in which a node has seen primary key values. A Schedule
// decides when the node should load all hints of a table. A second Cache maps the entries of other unique indexes to the IDs
// of their rows, instead of placement groups.
//
// A hint is a guess. It may be outdated, or come from a transaction that was rolled back, so the caller must confirm
// it by finding the row. See planner/execute/DESIGN.md.
package grouphints
