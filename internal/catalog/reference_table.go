package catalog

// ReplicatedPolicy is the value of the option placement that makes a table a reference table. Its rows are placed by
// hash, and every partition also has a copy of each. planner/execute/DESIGN.md describes how the copies are maintained.
const ReplicatedPolicy = "replicated"

// CopyTable returns the descriptor of the hidden table that holds the copies of a reference table, or of the entry table
// of one of its global indexes. It has the same version, columns and local indexes as t, so that a read of t needs only
// other IDs to read a copy (see object.ID.CopyIn).
func (t *Table) CopyTable() *Table {
	c := *t
	c.ID, c.Placement = t.ID.Copies(), Placement{Policy: ReplicatedPolicy, Static: true}
	return &c
}
