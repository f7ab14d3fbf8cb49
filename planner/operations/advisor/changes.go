package advisor

import (
	"fmt"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// changesTo returns the statements that lead to a layout, and the tables that they concern. Tables without
// placement groups come first, and parents come before their following tables.
func changesTo(s *schema, l layout) (changes []Change, altered []*table) {
	altered = s.tablesWhere(l.alters)
	rank := func(t *table) int {
		switch c := &l[t.position]; {
		case c.tree == nil:
			return -2
		case c.tree.root == t:
			return -1
		}
		return l.depth(t)
	}
	slices.SortStableFunc(altered, func(a, b *table) int { return rank(a) - rank(b) })
	for _, t := range altered {
		if l.relocates(t) {
			changes = append(changes, alterTable(s, t, &l[t.position]))
		}
	}
	for _, t := range altered {
		if l.addsLocalIDs(t) {
			changes = append(changes, alterSequence(s, t))
		}
	}
	return changes, altered
}

func alterSequence(s *schema, t *table) Change {
	reason := fmt.Sprintf("Inserts into table %q stay in one partition. Each row then uses about %d values of the sequence.", t.Name, len(s.catalog.Partitions))
	if min(t.sequence.Sequence.Max, catalog.MaxOf(t.Columns[t.DeclaredKey()[0]].Type)) <= math.MaxInt32 {
		reason += " The other values are kept for other partitions, but almost half of the key's range can be lost, so consider the type bigint."
	}
	if t.sequence.Sequence.AllowsDisorder() {
		reason += " Because the sequence has CACHE, IDs then ascend only among the inserts of one node."
	}
	statement := fmt.Sprintf("ALTER SEQUENCE %s SET (local_to_group = true);", t.qualify(t.sequence.Name))
	return Change{Statement: statement, Reason: reason, Kind: LocalToGroup, Table: t.Table}
}

func alterTable(s *schema, t *table, c *choice) Change {
	option := func(name, value string) string {
		return sqlquote.Literal(name) + " = " + sqlquote.Literal(value)
	}
	change := Change{Table: t.Table, RewriteBytes: t.size.Bytes}
	var options string
	switch c.method {
	case individual:
		change.Kind, options = Hash, "placement = 'hash'"
		change.Reason = fmt.Sprintf("Table %q is accessed by key, so its rows are spread over all partitions.", t.Name)
	case replicate:
		change.Kind, options = Replicate, "placement = 'replicated'"
		change.Reason = fmt.Sprintf("Table %q is small and rarely written, so every partition gets a copy. It can then have at most %d rows.", t.Name, s.referenceRows)
		change.RewriteBytes *= int64(1 + len(s.catalog.Partitions))
	case follow:
		change.Kind, change.Parent, options = Follow, c.via.parent.Table, option(catalog.FollowOption, c.via.Name)
		change.Reason = fmt.Sprintf("Each row of table %q is stored with its parent in table %q.", t.Name, c.via.parent.Name)
		if c.via.nullable {
			change.Reason += " Rows without a parent share one partition."
		}
		if c.tree.root.Rules.Restricts() {
			change.Reason += fmt.Sprintf(" The table inherits the requirements of table %q.", c.tree.root.Name)
		}
	default:
		options = option(catalog.GroupOption, t.columnNames(c.columns)) + ", " + option(catalog.GroupNameOption, c.tree.name)
		change.Kind, change.Parent = Group, c.tree.root.Table
		change.Reason = fmt.Sprintf("The rows of table %q join the placement groups %q.", t.Name, c.tree.name)
		if t == c.tree.root {
			change.Parent = nil
			change.Reason = fmt.Sprintf("Each value of (%s) in table %q gets a placement group.", t.columnNames(c.columns), t.Name)
		}
	}
	change.Statement = t.alter("SET (" + options + ")")
	return change
}

// alter returns an ALTER TABLE statement for t.
func (t *table) alter(action string) string {
	return "ALTER TABLE " + t.qualify(t.Name) + " " + action + ";"
}
