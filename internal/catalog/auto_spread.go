package catalog

// AutoSpread records why the server has taken a table out of the partition of its database.
type AutoSpread struct {
	Reason string `json:"reason"`
	At     int64  `json:"at"` // when the new placement took effect, in Unix microseconds
}

// MaySpread reports whether the server may choose another placement for t. It may not if a user has named the policy or moved rows.
func (t *Table) MaySpread() bool {
	p := &t.Placement
	return p.IsAuto() && !p.OverridesDefault && len(p.MovedTo) == 0 && p.AwaitedKey == ""
}

// SpreadsTables reports whether the server should spread the auto tables of a database that has outgrown its partition. That
// relieves no node while each of them has a copy of everything.
func (s *Snapshot) SpreadsTables() bool {
	active, settings := 0, &s.Cluster.Settings
	for i := range s.Cluster.Nodes {
		if s.Cluster.Nodes[i].State == NodeActive {
			active++
		}
	}
	return !settings.NoAutoSpread && settings.AutoSplit && !settings.AllocatorPaused && active > settings.ReplicationFactor && len(s.Partitions) > 1
}
