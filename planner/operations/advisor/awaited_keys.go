package advisor

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
)

// awaitsKey reports whether t has the option placement.follow but does not follow, usually because a migration has
// replaced the foreign key. The search leaves such a table alone, because its owner has already chosen a placement.
func (t *table) awaitsKey() bool { return t.Placement.AwaitedKey != "" && !t.Follows() }

// replaceAwaitedKeys returns the changes that let the tables whose awaited keys are gone follow a mandatory key into a tree. The
// tables that await one of these tables then follow too.
func (s *schema) replaceAwaitedKeys(tr *tree) (changes []Change) {
	for _, t := range s.tablesWhere((*table).awaitsKey) {
		isAwaited := func(k catalog.ForeignKey) bool { return k.Name == t.Placement.AwaitedKey }
		if r := t.replacementKey(); r != nil && !r.nullable && r.parent.current.tree == tr && !t.fixed && !slices.ContainsFunc(t.ForeignKeys, isAwaited) {
			changes = append(changes, Change{
				Kind: Follow, Table: t.Table, Parent: r.parent.Table, RewriteBytes: t.size.Bytes, Statement: t.followStatement(r),
				Reason: fmt.Sprintf("Table %q has lost its followed key, and is stored with its parent in table %q instead.", t.Name, r.parent.Name),
			})
		}
	}
	return changes
}

func (t *table) followStatement(r *reference) string {
	return t.alter(fmt.Sprintf("SET (%s = %s)", sqlquote.Literal(catalog.FollowOption), sqlquote.Literal(r.Name)))
}

// reportAwaitedKeys adds the tables that await their keys to the summary, and a note for each of them.
func (s *schema) reportAwaitedKeys(a *Advice) {
	awaiting := s.tablesWhere(func(t *table) bool { return t.awaitsKey() && !a.changes(t) })
	if len(awaiting) == 0 {
		return
	}
	if a.Prediction != nil && len(a.Changes) == 0 && len(a.Prerequisites) == 0 { // there may be something to gain after all
		a.Summary = fmt.Sprintf("%s of the transactions are single-partition.", percent(a.Prediction.Current.All.Share()))
	}
	a.Summary = fmt.Sprintf("These tables await their followed keys, so read the notes first: %s. %s", listNames(awaiting), a.Summary)
	notes := make([]string, len(awaiting))
	for i, t := range awaiting {
		notes[i] = fmt.Sprintf("Table %q does not follow foreign key %q. %s", t.Name, t.Placement.AwaitedKey, t.howToFollowAgain())
	}
	a.Notes = append(notes, a.Notes...)
}

// howToFollowAgain tells what a table that awaits its key needs in order to follow.
func (t *table) howToFollowAgain() string {
	r := t.replacementKey()
	if r == nil {
		return "It needs a valid foreign key to a table with placement groups."
	}
	var first string
	if r.parent.awaitsKey() {
		first = fmt.Sprintf("Table %q must follow first. ", r.parent.Name)
		if r.Name == t.Placement.AwaitedKey {
			return first + "This table then follows too."
		}
	}
	return fmt.Sprintf("%sTo follow table %q, run: %s", first, r.parent.Name, t.followStatement(r))
}

// replacementKey returns the foreign key that t should follow, or nil. If no key has the awaited name, it returns the
// newest one, which a migration has probably added in its place. It prefers keys that are not nullable.
func (t *table) replacementKey() (newest *reference) {
	for _, r := range t.references {
		switch {
		case !r.parent.Grouped() && !r.parent.awaitsKey():
		case r.Name == t.Placement.AwaitedKey:
			return r
		case newest == nil || newest.nullable && !r.nullable || newest.nullable == r.nullable && r.OID > newest.OID:
			newest = r
		}
	}
	return newest
}

// changes reports whether the advice has a statement for t.
func (a *Advice) changes(t *table) bool {
	return slices.ContainsFunc(a.Changes, func(c Change) bool { return c.Table == t.Table })
}
