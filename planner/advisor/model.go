package advisor

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/workload"
)

// hintCapacity is the approximate number of rows whose placement group a node remembers.
const hintCapacity = 200_000

// cause is the reason why a transaction visits a site. If a transaction visits several partitions, the advice names
// the greatest cause among the visits that leave its main partition.
type cause uint8

const (
	groupedRow      cause = iota // a row in a placement group
	individualRow                // a row that is placed on its own
	unknownKey                   // the primary key's index entry, for a row whose placement group the node does not know
	keyEntry                     // the primary key's index entry, for a row that is inserted or deleted
	indexEntry                   // an entry of another global index
	replicatedRow                // a write to a reference table, in all partitions
	unboundedSearch              // a search in all partitions
)

// site is a set of objects that is in one partition by design: a placement group, a single object, or a partition
// that a placement policy has chosen. The zero site stands for all partitions.
type site struct {
	tree   *tree
	key    string             // the placement group's key or the object's ID
	chosen object.PartitionID // set if a placement policy chose the partition
}

// visit is a transaction's use of a site.
type visit struct {
	site
	access *access
	cause  cause
	// observed is the site's partition if the layout does not change it, and otherwise 0.
	observed object.PartitionID
}

func (v *visit) everywhere() bool { return v.site == site{} }

// partition returns the partition of the site, or 0 for all partitions.
func (v *visit) partition(snap *catalog.Snapshot) object.PartitionID {
	switch {
	case v.everywhere() || v.observed != 0:
		return v.observed
	case v.tree != nil:
		return v.tree.partition(snap, v.key)
	}
	return hashPartition(snap, v.key)
}

// model predicts which sites the server visits for a transaction if the tables are placed by a layout.
type model struct {
	layout layout
	// indexedRows is the number of rows that compete for a node's hints.
	indexedRows int64
	// cold keeps the sampled lookups that a hint will replace. Otherwise the model describes nodes that have run the
	// workload for some time.
	cold   bool
	visits []visit // the result of the last call of trace
}

func newModel(s *schema, l layout) *model {
	m := &model{layout: l}
	for _, t := range s.tables {
		if l.hasKeyIndex(t) {
			m.indexedRows += t.size.Objects
		}
	}
	return m
}

// trace returns the visits of a transaction. The result is valid until the next call.
func (m *model) trace(tx *transaction) []visit {
	m.visits = m.visits[:0]
	for i := range tx.accesses {
		a := &tx.accesses[i]
		switch t := a.row.table; {
		case m.layout[t.position].method == replicate:
			if a.writes() {
				m.visits = append(m.visits, visit{access: a, cause: replicatedRow})
			}
		case !m.layout.rewrites(t):
			m.unchanged(a)
		case a.index != nil:
			m.entry(a)
		case a.Search:
			m.search(a)
		default:
			m.row(a)
		}
	}
	return m.visits
}

// unchanged adds the visit that the sample recorded.
func (m *model) unchanged(a *access) {
	t := a.row.table
	c := &m.layout[t.position]
	v := visit{site: site{key: string(a.ID)}, access: a, cause: individualRow, observed: a.Partition}
	key := m.layout.groupKey(a.row)
	switch {
	case a.Partition == 0:
		v.site, v.cause = site{}, unboundedSearch
	case a.index != nil && a.index.Primary && a.generated && m.layout.addsLocalIDs(t):
		return
	case a.index != nil && a.index.Primary && !a.writes() && key != "" && !m.cold && m.hinted(a):
		return
	case c.tree != nil && (a.index == nil || a.index.InGroup || a.index.Primary && t.current.localIDs && a.Partition == c.tree.locations[key]):
		v.site, v.cause = site{tree: c.tree, key: key}, groupedRow
	case a.index != nil && a.index.Primary && a.writes():
		v.cause = keyEntry
	case a.index != nil && a.index.Primary:
		v.cause = unknownKey
	case a.index != nil:
		v.cause = indexEntry
	case !t.Placement.Static || len(a.ID) == 0:
		v.site = site{chosen: a.Partition}
	}
	m.visits = append(m.visits, v)
}

// entry adds the visit for an index entry of a table that gets placement groups.
func (m *model) entry(a *access) {
	c := &m.layout[a.row.table.position]
	switch {
	case a.index.Primary && a.ForeignKey != 0 && !a.writes():
		m.row(a)
	case a.index.Primary: // the access to the row accounts for it
	case a.index.Unique && c.method == group && containsAll(a.index.Columns(), c.columns) && m.visitGroup(a):
	default:
		m.visitEntry(a, indexEntry)
	}
}

// search adds the visit for a search in a table that gets placement groups. The search stays in one placement group if
// its conditions determine that group, or if its statement has already found joined rows in one.
func (m *model) search(a *access) {
	if m.visitGroup(a) {
		return
	}
	for _, v := range m.visits {
		if other := v.access; v.tree != nil && other.Statement == a.Statement && slices.Contains(a.Joined, other.Table) && m.joinKeepsGroup(a.row.table, other.row.table) {
			m.visits = append(m.visits, visit{site: v.site, access: a, cause: groupedRow, observed: v.observed})
			return
		}
	}
	m.visits = append(m.visits, visit{access: a, cause: unboundedSearch})
}

// joinKeepsGroup reports whether a join of two tables along a foreign key matches only rows of one placement group.
func (m *model) joinKeepsGroup(a, b *table) bool {
	follows := func(child, parent *table) bool {
		c := &m.layout[child.position]
		return c.method == follow && c.via.parent == parent
	}
	return follows(a, b) || follows(b, a)
}

// row adds the visits for a single row of a table that gets placement groups.
func (m *model) row(a *access) {
	t := a.row.table
	indexed := m.layout.hasKeyIndex(t)
	if !m.visitGroup(a) { // the row did not exist, or has been deleted since
		m.visitEntry(a, unknownKey)
		return
	}
	localIDs := m.layout[t.position].localIDs
	switch {
	case !indexed:
	case a.Kind == workload.Create && !(localIDs && a.generated), a.Kind == workload.Delete && !(localIDs && a.row.created):
		m.visitEntry(a, keyEntry)
	case a.Kind != workload.Create && m.firstInGroup() && !m.hinted(a):
		m.visitEntry(a, unknownKey)
	}
}

// firstInGroup reports whether the last visit is the transaction's first one to its placement group. Later lookups try
// that placement group before the primary key's index.
func (m *model) firstInGroup() bool {
	last := len(m.visits) - 1
	return !slices.ContainsFunc(m.visits[:last], func(v visit) bool { return v.site == m.visits[last].site })
}

// hinted reports whether a node that has run the workload for some time knows the placement group of a row. It knows
// the rows that are used repeatedly, and as many of the others as fit into its cache.
func (m *model) hinted(a *access) bool {
	return m.indexedRows <= hintCapacity || a.row.uses > 1 ||
		int64(catalog.HashSlot(string(a.ID)+"hint"))*m.indexedRows < hintCapacity*object.NumHashSlots
}

// visitGroup adds a visit to the placement group of an access. It returns false if that group is unknown.
func (m *model) visitGroup(a *access) bool {
	key := m.layout.groupKey(a.row)
	if key != "" {
		m.visits = append(m.visits, visit{site: site{tree: m.layout[a.row.table.position].tree, key: key}, access: a, cause: groupedRow})
	}
	return key != ""
}

// visitEntry adds a visit to an index entry that is placed by its hash. The entry's real ID is not known before the
// table is rewritten, so the sampled ID stands in for it.
func (m *model) visitEntry(a *access, why cause) {
	m.visits = append(m.visits, visit{site: site{key: string(a.ID)}, access: a, cause: why})
}
