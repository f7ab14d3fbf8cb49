package advisor

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
)

const (
	// maxRoots limits the trees that one round of the search tries.
	maxRoots = 8
	// maxReplicatedBytes limits the size of a reference table.
	maxReplicatedBytes = 16 << 20
	// fullSizeCopies is the number of partitions above which a reference table must be smaller in proportion. One
	// transaction writes all of its copies.
	fullSizeCopies = 16
	// maxReplicatedWrites is the greatest share of a reference table's transactions that may write it.
	maxReplicatedWrites = 0.03
	// maxReassignments is the greatest share of a table's transactions that may give a row a new parent. Such a row
	// changes its placement group, and a sample does not show the old one.
	maxReassignments = 0.03
	// minAgreement is the share of a table's accesses in which a column without a foreign key must equal the key of a
	// root row in the same transaction.
	minAgreement = 0.5
)

// usage holds the weights of the transactions that access a table and that write it.
type usage struct{ accessed, written float64 }

// candidate is a tree, with the ways in which tables could join it.
type candidate struct {
	tree    *tree
	members []*table            // in the order in which they were found
	options map[*table][]choice // the preferred choice first
}

func (c *candidate) add(t *table, option choice) {
	option.tree = c.tree
	option.localIDs = t.sequence != nil
	if c.options[t] == nil {
		c.members = append(c.members, t)
	}
	if !slices.ContainsFunc(c.options[t], func(o choice) bool { return o.via == option.via && slices.Equal(o.columns, option.columns) }) {
		c.options[t] = append(c.options[t], option)
	}
}

// candidates returns the most promising trees for the tables that a layout leaves in their default placement.
func (s *search) candidates(ctx context.Context, l layout) []*candidate {
	var all []*candidate
	var existing []*tree
	for _, t := range s.tables {
		switch key := t.key; {
		case ctx.Err() != nil:
			return nil
		case t.current.tree != nil && !slices.Contains(existing, t.current.tree):
			existing = append(existing, t.current.tree)
			all = append(all, s.grow(l, t.current.tree))
		case s.free(l, t) && len(key) > 0 && t.canGroupBy(key):
			if !t.joinsImpliedParent(key[0]) {
				all = append(all, s.grow(l, s.newTree(l, t, key[:1])))
			}
			if len(key) > 1 && len(t.Referrers) > 0 {
				all = append(all, s.grow(l, s.newTree(l, t, key)))
			}
		}
	}
	for _, c := range s.tenantsWithoutTable(l) {
		all = append(all, s.grow(l, s.newTree(l, c.table, []int{c.column})))
	}
	coverage := func(c *candidate) (weight float64) {
		for _, t := range c.members {
			weight += s.usage[t.position].accessed
		}
		return weight
	}
	slices.SortStableFunc(all, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(coverage(b), coverage(a)), cmp.Compare(a.tree.root.size.Objects, b.tree.root.size.Objects))
	})
	return all[:min(len(all), maxRoots)]
}

// free reports whether the search may still choose the placement of t.
func (s *search) free(l layout, t *table) bool { return t.changeable() && l[t.position].tree == nil }

// newTree returns a tree whose name no other placement groups in the root's schema have.
func (s *search) newTree(l layout, root *table, columns []int) *tree {
	taken := func(name string) bool {
		return s.schema.catalog.TablesByGroupName(root.Schema, name, 0) != nil ||
			slices.ContainsFunc(l, func(c choice) bool { return c.tree != nil && c.tree.name == name })
	}
	name := root.Name
	for n := 2; taken(name); n++ {
		name = "groups_" + strconv.Itoa(n)
	}
	return &tree{name: name, root: root, columns: columns}
}

// placeAll gives each member the first of its choices that leads to the root. Foreign keys can form cycles, so the first
// pass uses only the parents that it has already placed.
func (c *candidate) placeAll(l layout) {
	for range 2 {
		for _, t := range c.members {
			for _, l[t.position] = range c.options[t] {
				if l.depth(t) >= 0 {
					break
				}
			}
		}
	}
}

// grow finds the tables that can join a tree: those that reach it through foreign keys, and those that have its key in
// a column. The name of such a column, or its sampled values, must show that.
func (s *search) grow(l layout, tree *tree) *candidate {
	c := &candidate{tree: tree, options: make(map[*table][]choice)}
	for _, t := range s.tables {
		if t.current.tree == tree {
			c.add(t, t.current)
		}
	}
	if !tree.exists() {
		c.add(tree.root, choice{method: group, columns: tree.columns})
	}
	next := 0
	addDescendants := func() {
		for ; next < len(c.members); next++ {
			s.addChildren(l, c, c.members[next])
		}
	}
	for _, t := range s.tables {
		if column := tree.tenantColumn(t); column >= 0 && s.free(l, t) && t != tree.root && tree.accepts(t, []int{column}) {
			c.add(t, choice{method: group, columns: []int{column}})
		}
	}
	addDescendants()
	for _, match := range s.matchingColumns(l, c) {
		c.add(match.table, choice{method: group, columns: []int{match.column}})
	}
	addDescendants()
	for _, options := range c.options {
		slices.SortStableFunc(options, func(a, b choice) int { return cmp.Compare(a.preference(), b.preference()) })
	}
	return c
}

// preference orders the choices that the samples do not tell apart, lowest first. Queries usually name the tenant if the
// table has a column for it. Otherwise, the parent that owns a row is mandatory, usually deletes it too, and is usually
// declared first.
func (c choice) preference() int {
	const drawback = 1 << 16 // exceeds every position
	rank := 0
	switch {
	case c.via == nil:
		return -3
	case c.via.conventional && c.via.parent == c.tree.root:
		rank = -2
	case c.via.OnDelete == catalog.Cascade:
		rank = -1
	default:
		rank = c.via.position
	}
	if c.via.nullable {
		rank += drawback
	}
	return rank
}

// addChildren adds the choices for the tables that have a foreign key to a member of the tree.
func (s *search) addChildren(l layout, c *candidate, parent *table) {
	for _, t := range s.tables {
		if !s.free(l, t) || t == c.tree.root {
			continue
		}
		for _, r := range t.references {
			if r.parent != parent || s.reassigned[r.OID] > maxReassignments*s.usage[t.position].accessed {
				continue
			}
			columns := r.childColumns(c.options[parent][0].columns)
			grouped := columns != nil && c.tree.accepts(t, columns)
			if grouped && (t.keyStartsWith(columns) || r.Deferrable) {
				c.add(t, choice{method: group, columns: columns})
				continue
			}
			if grouped && slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return storedInGroup(&x, columns) }) {
				c.add(t, choice{method: group, columns: columns}) // a lookup in that index then needs no parent
			}
			isIncidental := r.nullable && parent != c.tree.root && c.ownsRowsOf(t)
			if r.leadsInto(c.tree) && !isIncidental {
				c.add(t, choice{method: follow, via: r})
			}
		}
	}
}

// ownsRowsOf reports whether each row of a member has its own parent in t. An optional key of t then says little about the tenant of
// such a row, and the row would have none whenever that key is NULL.
func (c *candidate) ownsRowsOf(t *table) bool {
	return slices.ContainsFunc(c.members, func(m *table) bool {
		return slices.ContainsFunc(m.references, func(r *reference) bool { return r.parent == t && r.oneToOne })
	})
}

// childColumns maps columns of the parent to the columns of the foreign key that reference them. It returns nil if the
// foreign key does not cover all of them.
func (r *reference) childColumns(parentColumns []int) (columns []int) {
	for _, c := range parentColumns {
		i := slices.Index(r.ParentColumns, c)
		if i < 0 {
			return nil
		}
		columns = append(columns, r.Columns[i])
	}
	return columns
}

// accepts reports whether t can join the tree with the option placement.group. The tables of a tree must have the same
// placement policy and the same types of group columns.
func (tr *tree) accepts(t *table, columns []int) bool {
	root := tr.root
	if t.Schema != root.Schema || !root.hasDefaultPolicy() || root.Rules.Restricts() || !t.canGroupBy(columns) {
		return false
	}
	if t.keyStartsWith(columns) && !slices.Equal(t.key[:len(columns)], columns) {
		return false // the server would order the columns as in the primary key
	}
	return slices.EqualFunc(columns, tr.columns, func(a, b int) bool { return t.Columns[a].Type == root.Columns[b].Type })
}

type tableColumn struct {
	table  *table
	column int
}

// matchingColumns returns the columns without a foreign key that usually hold the key of a root row which the same
// transaction accesses. A table's best column comes first.
func (s *search) matchingColumns(l layout, c *candidate) (matches []tableColumn) {
	tree := c.tree
	if len(tree.columns) != 1 {
		return nil
	}
	seen, agreed := make(map[*table]float64), make(map[tableColumn]float64)
	for _, tx := range s.byTable[tree.root.position] {
		var keys []string
		for _, a := range tx.accesses {
			if key := a.row.get(tree.columns[0]); a.row.table == tree.root && key != "" && !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
		s.work += len(tx.accesses)
		for _, a := range tx.accesses {
			seen[a.row.table] += tx.Weight
			for _, v := range a.row.values {
				if slices.Contains(keys, v.key) {
					agreed[tableColumn{a.row.table, v.column}] += tx.Weight
				}
			}
		}
	}
	for _, t := range s.tables {
		if !s.free(l, t) || c.options[t] != nil {
			continue
		}
		for _, column := range t.groupColumns {
			match := tableColumn{t, column}
			if agreed[match] > minAgreement*seen[t] && !t.hasOwnMeaning(column) && tree.accepts(t, []int{column}) {
				matches = append(matches, match)
			}
		}
	}
	slices.SortStableFunc(matches, func(a, b tableColumn) int { return cmp.Compare(agreed[b]/seen[b.table], agreed[a]/seen[a.table]) })
	return matches
}

// hasOwnMeaning reports whether the schema shows what a column identifies. If its values agree with the key of an
// unrelated table, that is a coincidence.
func (t *table) hasOwnMeaning(column int) bool {
	only := []int{column}
	return t.Columns[column].Serial || len(t.Referrers) > 0 && slices.Equal(t.key, only) ||
		slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return slices.Contains(k.Columns, column) })
}

// replicable reports whether t may become a reference table. A table that grows may not, because its inserts would fail at
// the limit.
func (s *search) replicable(t *table) bool { return s.smallAndQuiet(t) && !t.growsWithUsers }

// smallAndQuiet reports whether the size of t and the samples would allow a reference table.
func (s *search) smallAndQuiet(t *table) bool {
	u := s.usage[t.position]
	cost := max(1, int64(len(s.schema.catalog.Partitions)/fullSizeCopies))
	return !s.schema.transparent && t.changeable() && u.written <= maxReplicatedWrites*u.accessed && !t.growing &&
		cost*t.size.Objects <= int64(s.schema.referenceRows/2) && cost*t.size.Bytes <= maxReplicatedBytes
}

// worthReplicating reports whether t is replicable, and the samples use it.
func (s *search) worthReplicating(t *table) bool {
	return s.usage[t.position].accessed > 0 && s.replicable(t)
}
