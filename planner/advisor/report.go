package advisor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
)

const (
	// maxCrossings limits Advice.Crossings.
	maxCrossings = 10
	// maxNames limits the table names in one note.
	maxNames = 10
	// notableSkew is the skew from which the advice mentions MOVE GROUP.
	notableSkew = 1.75
)

// report turns the result of the search into an Advice.
type report struct {
	schema  *schema
	history *history
	// The outcomes of all samples: as recorded, and as predicted for the best layout.
	observed, best outcome
}

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

func (r *report) tooFewSamples() *Advice {
	return &Advice{
		Summary: fmt.Sprintf("Too few samples: %d transactions were sampled under the current placement, and %d are needed. Run the application and ask again.",
			len(r.history.transactions), minSamples),
		Notes: r.sampleNotes(),
	}
}

// nothingToGain returns advice without changes.
func (r *report) nothingToGain() *Advice {
	l := r.schema.currentLayout()
	return &Advice{
		Summary: fmt.Sprintf("Nothing to gain: %s of the transactions are single-partition. Other placements would raise this little, by chance, or by putting most of the load on one partition.",
			percent(r.observed.share)),
		Prediction: &Prediction{CurrentShare: r.observed.share, PredictedShare: r.observed.share, Skew: r.observed.skew},
		Crossings:  r.crossings(l, r.observed),
		Notes:      append(r.sampleNotes(), r.placedTablesNote()...),
	}
}

func (r *report) recommend(l layout) *Advice {
	changes, altered := changesTo(r.schema, l)
	a := &Advice{
		Summary: fmt.Sprintf("These statements raise the share of single-partition transactions from %s to %s.",
			percent(r.observed.share), percent(r.best.share)),
		Prediction: &Prediction{CurrentShare: r.observed.share, PredictedShare: r.best.share, Skew: r.best.skew},
		Changes:    changes,
		Crossings:  r.crossings(l, r.best),
		Notes:      append(r.sampleNotes(), r.placedTablesNote()...),
	}
	s := r.schema
	if slices.ContainsFunc(altered, l.rewrites) {
		a.Notes = append(a.Notes, "A table cannot be used while a statement rewrites it.")
	}
	if slices.ContainsFunc(altered, l.hasKeyIndex) {
		a.Notes = append(a.Notes, "The share may rise gradually, while each node learns the placement groups of the IDs that it looks up.")
	}
	if r.best.skew >= notableSkew {
		a.Notes = append(a.Notes, "The load will be uneven. Use MOVE GROUP to spread the busiest placement groups.")
	}
	if !slices.ContainsFunc(s.catalog.Partitions, func(p catalog.Partition) bool { return p.RaftGroup != s.catalog.Partitions[0].RaftGroup }) {
		a.Notes = append(a.Notes, "All partitions are in one Raft group, so commits will not get faster until it is split.")
	}
	if foreign := slices.DeleteFunc(altered, s.owns); len(foreign) > 0 {
		a.Notes = append(a.Notes, "Only their owners can alter these tables: "+listNames(foreign)+".")
	}
	return a
}

func (s *schema) owns(t *table) bool {
	return s.actor == nil || s.actor.Owns(s.catalog.Entry(t.OID, catalog.TableClass))
}

func (r *report) sampleNotes() (notes []string) {
	if r.history.unreadable {
		notes = append(notes, "Transactions are ignored if they use a table that the current role cannot read completely.")
	}
	truncated := 0
	for _, tx := range r.history.transactions {
		if tx.Truncated {
			truncated++
		}
	}
	if 10*truncated > len(r.history.transactions) {
		notes = append(notes, "Many transactions make more accesses than a sample holds, so the prediction may be too high.")
	}
	return notes
}

// placedTablesNote names the accessed tables that have a placement policy or a requirement of their own.
func (r *report) placedTablesNote() []string {
	accessed := make(map[*table]bool)
	for _, tx := range r.history.transactions {
		for _, a := range tx.accesses {
			accessed[a.row.table] = true
		}
	}
	placed := slices.DeleteFunc(slices.Clone(r.schema.tables), func(t *table) bool {
		return !accessed[t] || t.Placement.Replicated || t.Placement.Policy == "hash" && !t.Rules.Restricts()
	})
	if len(placed) == 0 {
		return nil
	}
	return []string{"These tables keep their own placement policy or requirement: " + listNames(placed) + "."}
}

func listNames(tables []*table) string {
	var names []string
	for _, t := range tables[:min(len(tables), maxNames)] {
		names = append(names, expr.QuoteIdent(t.Name))
	}
	if len(tables) > maxNames {
		names = append(names, fmt.Sprintf("and %d more", len(tables)-maxNames))
	}
	return strings.Join(names, ", ")
}

func (r *report) crossings(l layout, o outcome) (list []Crossing) {
	for c, share := range o.crossings {
		list = append(list, Crossing{Reason: c.explain(l), Share: share})
	}
	slices.SortFunc(list, func(a, b Crossing) int { return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Reason, b.Reason)) })
	return list[:min(len(list), maxCrossings)]
}

func (c crossing) explain(l layout) string {
	t := c.table
	switch c.cause {
	case groupedRow:
		return fmt.Sprintf("Transactions use rows of table %q in another placement group than their other rows.", t.Name)
	case individualRow:
		return fmt.Sprintf("The rows of table %q are placed individually.%s", t.Name, t.obstacle())
	case unknownKey:
		return fmt.Sprintf("Lookups in table %q use the index of its primary key if the row is absent, or if the node does not know its placement group yet.", t.Name)
	case keyEntry:
		return fmt.Sprintf("Inserts and deletes in table %q write the index of its primary key. It is local only for IDs from a sequence with local_to_group.", t.Name)
	case indexEntry:
		return fmt.Sprintf("The entries of index %q on table %q are placed by their own keys.", c.index.Name, t.Name)
	case replicatedRow:
		return fmt.Sprintf("Writes to reference table %q update every partition.", t.Name)
	}
	if l[t.position].tree != nil {
		return fmt.Sprintf("Searches in table %q ask every partition, because their conditions do not determine a placement group.", t.Name)
	}
	return fmt.Sprintf("Searches in table %q ask every partition.%s", t.Name, t.obstacle())
}

// obstacle returns a sentence, with a leading space, if the declaration of a foreign key keeps the rows of t from
// following their parents. Otherwise it returns "".
func (t *table) obstacle() string {
	if !t.changeable() || slices.ContainsFunc(t.references, (*reference).followable) {
		return ""
	}
	for i := range t.ForeignKeys {
		switch k := &t.ForeignKeys[i]; {
		case k.Parent == t.OID:
		case slices.ContainsFunc(k.Columns, func(c int) bool { return !t.Columns[c].NotNull }):
			return fmt.Sprintf(" The table cannot follow foreign key %q, which is nullable.", k.Name)
		case k.Deferrable:
			return fmt.Sprintf(" The table cannot follow foreign key %q, which is deferrable.", k.Name)
		}
	}
	return ""
}
