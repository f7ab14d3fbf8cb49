package advisor

import (
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// hintCapacity is the mean number of looked-up rows whose placement group a node remembers. It is less than the capacity
// of grouphints.Cache, which reserves a part for new rows and discards half of its hints at a time.
const hintCapacity = 100_000

// maxLoadedHints is about the number of rows up to which a node loads all row hints of a table with placement groups.
const maxLoadedHints = 35_000

// minSampledValues is the number of sampled values of a column from which they show its distribution.
const minSampledValues = 20

// cause is the reason why a transaction visits a site. If a transaction visits several partitions, the advice names
// the greatest cause among the visits that leave its main partition.
type cause uint8

const (
	groupedRow      cause = iota // a row in a placement group
	autoRow                      // a row or index entry in the partition of its database
	schemaRow                    // a row or index entry in the placement group of its schema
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
	// observed is the site's partition if the layout does not change it or names it, and otherwise 0.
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

// stage returns the round of requests in which the statement makes the visit.
func (v *visit) stage() workload.Stage {
	switch {
	case v.cause == unknownKey || v.cause == keyEntry || v.cause == indexEntry:
		return workload.IndexStage
	case v.access.ForeignKey != 0:
		return workload.ForeignKeyStage
	}
	return workload.RowStage
}

// roundTrips estimates the round trips of the visits. Visits with equal results of locate are in one partition.
func roundTrips[P comparable](tx *transaction, visits []visit, locate func(*visit) P) int {
	requests := make([]workload.Request[P], 0, 16)
	for i := range visits {
		v := &visits[i]
		requests = append(requests, workload.Request[P]{Statement: v.access.Statement, Stage: v.stage(), Partition: locate(v)})
	}
	return workload.RoundTrips(tx.Sample, requests)
}

// model predicts which sites the server visits for a transaction if the tables are placed by a layout.
type model struct {
	layout layout
	// unhinted holds, by table.position, the share of the rows for which a node has no room in its hints.
	unhinted []float64
	// cold keeps the sampled lookups that a hint will replace. Otherwise the model describes nodes that have run the
	// workload for some time.
	cold      bool
	colocated map[*reference]bool // the results of colocates
	// The argument and the result of the last call of trace.
	tx     *transaction
	visits []visit
}

// newModel gives the hints to the smallest tables first, because their rows are used most often.
func newModel(s *schema, l layout) *model {
	m := &model{layout: l, unhinted: make([]float64, len(l)), colocated: make(map[*reference]bool)}
	free := int64(hintCapacity)
	for _, t := range s.smallestFirst {
		if rows := t.size.Objects; rows > 0 && l.hasKeyIndex(t) {
			hinted := min(rows, free)
			m.unhinted[t.position], free = 1-float64(hinted)/float64(rows), free-hinted
		}
	}
	return m
}

// trace returns the visits of a transaction. The result is valid until the next call.
func (m *model) trace(tx *transaction) []visit {
	m.tx, m.visits = tx, m.visits[:0]
	for i := range tx.accesses {
		a := &tx.accesses[i]
		switch t := a.row.table; {
		case m.layout[t.position].method == replicate:
			if a.writes() {
				m.visits = append(m.visits, visit{access: a, cause: replicatedRow})
			}
		case m.layout[t.position].method == withSchema:
			m.withSchema(a)
		case m.layout.hashes(t):
			m.hashed(a)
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
	case t.Placement.IsAuto():
		v.site, v.cause = site{chosen: a.Partition}, autoRow
	case a.index != nil && a.index.Primary && a.generated && m.layout.addsLocalIDs(t):
		return
	case a.index != nil && a.index.Primary && !a.writes() && key != "" && !m.cold && m.unhinted[t.position] == 0:
		return
	case c.tree != nil && (a.index == nil || a.index.InGroup || a.index.Primary && (t.current.localIDs || t.hasUUIDKey()) && a.Partition == c.tree.locations[key]):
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

// withSchema adds the visit for a table whose schema is one placement group.
func (m *model) withSchema(a *access) {
	t := a.row.table
	v := visit{site: site{key: t.schemaName}, access: a, cause: schemaRow, observed: a.Partition}
	if m.layout.rewrites(t) {
		v.observed = m.layout[t.position].home
	} else if a.Partition == 0 {
		v.site, v.cause = site{}, unboundedSearch
	}
	m.visits = append(m.visits, v)
}

// hashed adds the visit for an auto table that is spread by hash.
func (m *model) hashed(a *access) {
	switch {
	case a.index != nil && m.skipsEntry(a):
	case a.index != nil:
		m.visitEntry(a, indexEntry)
	case a.Search:
		m.visits = append(m.visits, visit{access: a, cause: unboundedSearch})
	default:
		m.visitEntry(a, individualRow)
	}
}

// entry adds the visit for an index entry of a table that gets placement groups.
func (m *model) entry(a *access) {
	switch t := a.row.table; {
	case a.index.Primary && a.ForeignKey != 0 && !a.writes():
		m.row(a)
	case a.index.Primary: // the access to the row accounts for it
	case m.layout.storesInGroup(t, a.index) && m.visitGroup(a):
	case a.writes() && m.layout.placesWithKey(t, a.index): // the access to the row accounts for it too
	case m.skipsEntry(a):
	default:
		m.visitEntry(a, indexEntry)
	}
}

// skipsEntry reports whether a statement finds its row without the index entry that it read in the sample. Either its condition
// also names the placement group, or it is a query and the node has a row hint.
func (m *model) skipsEntry(entry *access) bool {
	if entry.writes() || entry.ForeignKey != 0 {
		return false
	}
	t := entry.row.table
	c := &m.layout[t.position]
	found, hintable := false, plan.IsSecondaryKey(t.Table, entry.index)
	for i := range m.tx.accesses {
		a := &m.tx.accesses[i]
		if a.Statement != entry.Statement || a == entry {
			continue
		}
		if a.row.table == t && a.index == nil && a.Kind != workload.Create {
			if found = true; c.method == group && !slices.ContainsFunc(c.columns, func(column int) bool { return !a.filtersBy(column) }) {
				return true
			}
		}
		hintable = hintable && !a.writes() && a.index != entry.index && (c.tree != nil || a.row.table == t)
	}
	return found && hintable && (!slices.Contains(entry.row.firstUses, m.tx) || m.loadsRowHints(t))
}

// loadsRowHints reports whether the model assumes that nodes have loaded the row hints of t. Loading only shortens the warm-up,
// which must not be the sole reason for a tree, so a table that is alone in its tree does not count.
func (m *model) loadsRowHints(t *table) bool {
	tree := m.layout[t.position].tree
	inTree := func(c choice) bool { return c.tree == tree }
	return tree != nil && t.size.Objects <= maxLoadedHints &&
		(slices.ContainsFunc(m.layout[:t.position], inTree) || slices.ContainsFunc(m.layout[t.position+1:], inTree))
}

// storedInGroup reports whether the entries of x would be in the placement groups of a table with these group columns.
func storedInGroup(x *catalog.Index, columns []int) bool {
	return x.Unique && !slices.ContainsFunc(columns, func(c int) bool {
		return !slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == c })
	})
}

// search adds the visit for a search in a table that gets placement groups. The search stays in one placement group if
// its conditions determine that group, or if its statement has already found joined rows in one.
func (m *model) search(a *access) {
	if m.visitGroup(a) {
		m.findGroup(a)
		return
	}
	if c := &m.layout[a.row.table.position]; c.method == group && a.row.fixes(c.columns) {
		m.visits = append(m.visits, visit{site: site{tree: c.tree, key: m.guessGroup(c.tree)}, access: a, cause: groupedRow})
		return
	}
	for i, parent := range a.row.parents {
		if key := m.layout.groupKey(parent); key != "" && m.colocates(a.row.table, a.row.table.references[i]) {
			m.visits = append(m.visits, visit{site: site{tree: m.layout[parent.table.position].tree, key: key}, access: a, cause: groupedRow})
			m.findGroupOf(parent, a)
			return
		}
	}
	for _, v := range m.visits {
		if other := v.access; v.tree != nil && other.Statement == a.Statement && slices.Contains(a.Joined, other.Table) && m.joinKeepsGroup(a.row.table, other.row.table) {
			m.visits = append(m.visits, visit{site: v.site, access: a, cause: groupedRow, observed: v.observed})
			return
		}
	}
	m.visits = append(m.visits, visit{access: a, cause: unboundedSearch})
}

// guessGroup returns a key for the placement group of a deleted row, or of a search with a withheld value. It assumes that the
// transaction works for one tenant. If no other access names that tenant, it draws one from the sampled rows of the root,
// so that the load is as uneven as theirs.
func (m *model) guessGroup(tr *tree) string {
	for _, a := range m.tx.accesses {
		if m.layout[a.row.table.position].tree == tr {
			if key := m.layout.groupKey(a.row); key != "" {
				return key
			}
		}
	}
	if values := tr.root.sampledValues[tr.columns[0]]; len(tr.columns) == 1 && len(values) >= minSampledValues {
		return values[m.tx.position%len(values)]
	}
	return strconv.FormatInt(int64(m.tx.position)%max(1, tr.root.size.Objects), 10)
}

// joinKeepsGroup reports whether a join of two tables along a foreign key matches only rows of one placement group.
func (m *model) joinKeepsGroup(a, b *table) bool {
	follows := func(child, parent *table) bool {
		c := &m.layout[child.position]
		return c.method == follow && c.via.parent == parent ||
			slices.ContainsFunc(child.references, func(r *reference) bool { return r.parent == parent && m.colocates(child, r) })
	}
	return follows(a, b) || follows(b, a)
}

// colocates reports whether a foreign key of t would be colocated. Some sampled rows must be in the placement groups of their
// parents, and none in another.
func (m *model) colocates(t *table, ref *reference) bool {
	if tree := m.layout[t.position].tree; tree == nil || tree != m.layout[ref.parent.position].tree {
		return false
	}
	together, known := m.colocated[ref]
	if known {
		return together
	}
	for _, child := range ref.children {
		if own, parents := m.layout.groupKey(child), m.layout.groupKey(child.parents[ref.position]); own != "" && parents != "" {
			if together = own == parents; !together {
				break
			}
		}
	}
	m.colocated[ref] = together
	return together
}

// row adds the visits for a single row of a table that gets placement groups.
func (m *model) row(a *access) {
	t := a.row.table
	if !m.visitGroup(a) { // the row did not exist
		m.visitEntry(a, unknownKey)
		return
	}
	m.findGroup(a)
	localIDs := m.layout[t.position].localIDs || t.hasUUIDKey()
	remoteEntry := a.Kind == workload.Create && !(localIDs && a.generated) || a.Kind == workload.Delete && !(localIDs && a.row.created)
	if remoteEntry && m.layout.hasKeyIndex(t) {
		m.visitEntry(a, keyEntry)
	}
}

// findGroup adds a visit to the index of a primary key, if the node needs it to find the placement group of the last
// visit. A node tries the placement groups that the transaction has used before it reads that index.
func (m *model) findGroup(a *access) {
	r := a.row
	if c := &m.layout[r.table.position]; a.namesParents() || c.method == follow && c.via.inPrimaryKey {
		if c.method != follow {
			return
		}
		if r = r.parents[c.via.position]; r == nil { // the row has been deleted
			return
		}
	}
	m.findGroupOf(r, a)
}

// findGroupOf is findGroup for an access that finds its placement group through r.
func (m *model) findGroupOf(r *row, a *access) {
	last := len(m.visits) - 1
	if !m.hinted(r) && !slices.ContainsFunc(m.visits[:last], func(v visit) bool { return v.site == m.visits[last].site }) {
		m.visits = append(m.visits, visit{site: site{key: r.key(r.table.key) + r.table.Name}, access: a, cause: unknownKey})
	}
}

// hinted reports whether a node that has run the workload for some time knows the placement group of a row. It knows
// the rows that its earlier transactions have used, and a random part of the others.
func (m *model) hinted(r *row) bool {
	unhinted := m.unhinted[r.table.position]
	return unhinted == 0 || !slices.Contains(r.firstUses, m.tx) ||
		float64(catalog.HashSlot(r.key(r.table.key)+"hint")) >= unhinted*object.NumHashSlots
}

// visitGroup adds a visit to the placement group of an access. It returns false if that group is unknown.
func (m *model) visitGroup(a *access) bool {
	key := m.layout.groupKey(a.row)
	if key == "" && m.layout.lostGroupKey(a.row) {
		key = m.guessGroup(m.layout[a.row.table.position].tree)
	}
	if key != "" {
		m.visits = append(m.visits, visit{site: site{tree: m.layout[a.row.table.position].tree, key: key}, access: a, cause: groupedRow})
	}
	return key != ""
}

// visitEntry adds a visit to an index entry or row that is placed by its hash. Its real ID is not known before the
// table is rewritten, so the sampled ID stands in for it.
func (m *model) visitEntry(a *access, why cause) {
	m.visits = append(m.visits, visit{site: site{key: string(a.ID)}, access: a, cause: why})
}
