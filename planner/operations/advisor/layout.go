package advisor

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// method is a way to place a table.
type method uint8

const (
	individual method = iota // each row is placed on its own
	group                    // placement.group, or any existing placement groups
	follow                   // placement.follow
	replicate                // placement = 'replicated'
	withSchema               // the schema is one placement group
)

// choice is the placement of one table.
type choice struct {
	method   method
	tree     *tree      // for group and follow
	columns  []int      // for group
	via      *reference // for follow
	localIDs bool       // the primary key's sequence has local_to_group
	// stays means that an auto table with the method individual remains in its partition. Otherwise it is spread by hash.
	stays bool
	// home is the partition that a table gets if its method becomes withSchema.
	home object.PartitionID
}

// tree is a set of placement groups that several tables can share.
type tree struct {
	name    string
	root    *table
	columns []int // the root's group columns
	// locations holds the partitions in which the samples found the placement groups, by key. It is nil if the
	// placement groups do not exist yet.
	locations map[string]object.PartitionID
}

func (t *tree) exists() bool { return t.locations != nil }

// partition returns the location of the placement group with the given key.
func (t *tree) partition(snap *catalog.Snapshot, key string) object.PartitionID {
	if p := t.locations[key]; p != 0 {
		return p
	}
	return hashPartition(snap, key)
}

// hashPartition returns the partition that the policy hash gives to an encoded key.
func hashPartition(snap *catalog.Snapshot, key string) object.PartitionID {
	return snap.Slots[catalog.HashSlot(key)].Partition
}

// layout holds a choice for each table of a schema, by table.position.
type layout []choice

// currentLayout returns the layout from which the search starts. It spreads the auto tables by hash.
func (s *schema) currentLayout() layout {
	l := make(layout, len(s.tables))
	for i, t := range s.tables {
		l[i] = t.current
	}
	return l
}

// rewrites reports whether the layout changes the method of t.
func (l layout) rewrites(t *table) bool { return l[t.position].method != t.current.method }

// hashes reports whether the layout spreads an auto table by hash.
func (l layout) hashes(t *table) bool { return t.auto && !l.rewrites(t) && !l[t.position].stays }

// relocates reports whether the rows of t get other partitions than the samples show.
func (l layout) relocates(t *table) bool { return l.rewrites(t) || l.hashes(t) }

// addsLocalIDs reports whether the layout turns on local_to_group for t.
func (l layout) addsLocalIDs(t *table) bool {
	return l[t.position].localIDs && !t.current.localIDs && l.hasKeyIndex(t)
}

// alters reports whether the layout needs a statement for t.
func (l layout) alters(t *table) bool { return l.relocates(t) || l.addsLocalIDs(t) }

// hasKeyIndex reports whether the primary key of t needs a global index, because the rows are stored under the key of
// their placement group.
func (l layout) hasKeyIndex(t *table) bool {
	c := &l[t.position]
	switch {
	case !l.rewrites(t):
		return c.method == group && t.PrimaryKeyIndex() != nil && !t.PlacedByParent(t.PrimaryKeyIndex())
	case c.method == group:
		return t.key != nil && !t.keyStartsWith(c.columns)
	}
	return c.method == follow && t.key != nil && !c.via.inPrimaryKey
}

// storesInGroup reports whether the entries of x are in the placement groups of their rows.
func (l layout) storesInGroup(t *table, x *catalog.Index) bool {
	c := &l[t.position]
	switch {
	case !l.rewrites(t):
		return x.InGroup
	case c.method == group:
		return storedInGroup(x, c.columns)
	}
	return c.method == follow && c.via.placesEntries && t.DeterminesParent(x, c.via.ForeignKey)
}

// placesWithKey reports whether the entries of x are in the same partitions as those of the primary key. t must have placement groups.
func (l layout) placesWithKey(t *table, x *catalog.Index) bool {
	if !l.rewrites(t) {
		return t.PlacingIndex(x).Primary
	}
	return x.Unique && slices.Contains(x.Columns(), t.GeneratedKey())
}

// depth returns the number of foreign keys that the rows of t follow to a table with group columns. It returns -1 if
// they do not reach one in the same tree.
func (l layout) depth(t *table) int {
	tree := l[t.position].tree
	for n := range len(l) {
		c := &l[t.position]
		switch {
		case c.tree != tree:
			return -1
		case c.method != follow:
			return n
		}
		t = c.via.parent
	}
	return -1
}

// leadsTo reports whether t, or a table that it follows through any number of levels, satisfies a condition. The depth
// of t must not be negative.
func (l layout) leadsTo(t *table, condition func(*table) bool) bool {
	for !condition(t) {
		c := &l[t.position]
		if c.method != follow {
			return false
		}
		t = c.via.parent
	}
	return true
}

// groupKey returns the key of the placement group of r, or "" if the known values do not determine it.
func (l layout) groupKey(r *row) string {
	for r != nil {
		c := &l[r.table.position]
		if c.method != follow {
			return r.key(c.columns)
		}
		r = r.parents[c.via.position]
	}
	return ""
}

// lostGroupKey reports whether the keys from r to its placement group end at a row that has been deleted since it was sampled.
func (l layout) lostGroupKey(r *row) bool {
	for c := &l[r.table.position]; c.method == follow && r.parents[c.via.position] != nil; c = &l[r.table.position] {
		r = r.parents[c.via.position]
	}
	return r.deleted
}
