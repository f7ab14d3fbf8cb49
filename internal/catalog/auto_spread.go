package catalog

// AutoSpread records why the server has changed the placement of a table without a statement.
type AutoSpread struct {
	Reason string `json:"reason"`
	At     int64  `json:"at"` // when the new placement took effect, in Unix microseconds
	// Baseline is the work of the busiest node for each statement before the change, in requests. The server undoes the change if
	// that work rises. It is 0 unless the table was spread because of its load.
	Baseline float64 `json:"baseline,omitempty"`
	// Undone means that the table has returned to the partition of its database, because spreading has raised the work.
	Undone bool `json:"undone,omitempty"`
}

// MaySpread reports whether the server may choose another placement for t. It may not if a user has named the policy or moved rows.
func (t *Table) MaySpread() bool {
	p := &t.Placement
	return p.IsAuto() && !p.OverridesDefault && len(p.MovedTo) == 0 && p.AwaitedKey == ""
}

// SpreadsTables reports whether the server should spread the auto tables of a database that has outgrown its partition. That
// relieves no node while each of them has a copy of everything.
func (s *Snapshot) SpreadsTables() bool {
	settings := &s.Cluster.Settings
	hasSpareNodes := s.Cluster.ActiveNodes() > settings.ReplicationFactor
	return !settings.NoAutoSpread && settings.AutoSplit && !settings.AllocatorPaused && hasSpareNodes && len(s.Partitions) > 1
}

// ActiveNodes returns the number of nodes that may hold replicas and lead Raft groups.
func (c *Cluster) ActiveNodes() (n int) {
	for i := range c.Nodes {
		if c.Nodes[i].State == NodeActive {
			n++
		}
	}
	return n
}
