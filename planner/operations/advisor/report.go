package advisor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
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
	schema   *schema
	history  *history
	observed outcome // of all samples, as they were recorded
}

// predicts reports whether there are enough samples for a prediction.
func (r *report) predicts() bool { return len(r.history.transactions) >= minSamples }

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

func (r *report) tooFewSamples() *Advice {
	return &Advice{
		Summary: fmt.Sprintf("Too few samples: %d transactions were sampled since their tables last changed, and %d are needed. "+
			"Run the application and ask again, or name the tenant table with SHOW PLACEMENT ADVICE FOR.",
			len(r.history.transactions), minSamples),
		Notes: r.sampleNotes(),
	}
}

// nothingToGain returns advice without changes.
func (r *report) nothingToGain() *Advice {
	l := r.schema.keepAutoTables(r.schema.currentLayout())
	a := &Advice{
		Summary:    fmt.Sprintf("Nothing to gain: %s of the transactions are single-partition.", percent(r.observed.All.Share())),
		Prediction: &Prediction{Current: r.observed.Figures, Predicted: r.observed.Figures},
		Crossings:  r.crossings(l, r.observed),
		Notes:      r.layoutNotes(l),
	}
	if settled := predict(r.schema, l, r.history.transactions).All.Share(); settled-r.observed.All.Share() >= minGain {
		a.Summary += fmt.Sprintf(" The share should rise to %s while the nodes learn the placement groups of the IDs that they look up.", percent(settled))
	} else if r.observed.All.Share() < 1-minCohesionGain {
		a.Summary += " Other placements would raise the share only slightly, by chance, or by putting most of the load on one partition."
	}
	return a
}

// recommend returns the advice for a layout that the search has found.
func (r *report) recommend(l layout) *Advice {
	a := r.describe(l)
	a.Summary = fmt.Sprintf("These statements raise the share of single-partition transactions from %s to %s.",
		percent(r.observed.All.Share()), percent(a.Prediction.Predicted.All.Share()))
	if slices.ContainsFunc(r.schema.tablesWhere(l.alters), isAuto) {
		r.explainSpreading(a, l)
	}
	return a
}

const applyNote = "APPLY PLACEMENT ADVICE makes all changes in one job, while clients keep reading and writing."

// describe returns the advice that leads to a layout, without a summary.
func (r *report) describe(l layout) *Advice {
	s := r.schema
	changes, altered := changesTo(s, l)
	a := &Advice{Changes: changes, Notes: r.layoutNotes(l)}
	if r.predicts() {
		r.addPrediction(a, l)
	}
	if slices.ContainsFunc(altered, l.relocates) {
		a.Notes = append(a.Notes, applyNote)
	}
	if slices.ContainsFunc(altered, l.hasKeyIndex) {
		a.Notes = append(a.Notes, "The share may rise gradually, while each node learns the placement groups of the IDs that it looks up.")
	}
	if a.Prediction != nil && a.Prediction.Predicted.Skew >= notableSkew {
		a.Notes = append(a.Notes, "The load will be uneven. MOVE GROUP can spread the busiest placement groups, but it cannot split one.")
	}
	inOtherRaftGroup := func(p catalog.Partition) bool { return p.RaftGroup != s.catalog.Partitions[0].RaftGroup }
	if len(altered) > 0 && !slices.ContainsFunc(s.catalog.Partitions, inOtherRaftGroup) {
		a.Notes = append(a.Notes, "All partitions are in one Raft group, so commits will not get faster until it is split.")
	}
	if foreign := slices.DeleteFunc(slices.Clone(altered), s.owns); len(foreign) > 0 {
		a.Notes = append(a.Notes, "Only their owners can alter these tables: "+listNames(foreign)+".")
	}
	joined := slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool {
		return s.owns(t) || t.current.tree == nil || !slices.ContainsFunc(altered, func(u *table) bool { return l.rewrites(u) && l[u.position].tree == t.current.tree })
	})
	if len(joined) > 0 {
		a.Notes = append(a.Notes, "Joining the placement groups of these tables needs the MOVE privilege on them: "+listNames(joined)+".")
	}
	return a
}

// addPrediction sets the prediction and the crossings of the advice that leads to a layout.
func (r *report) addPrediction(a *Advice, l layout) {
	after := predict(r.schema, l, r.history.transactions)
	a.Prediction, a.Crossings = &Prediction{Current: r.observed.Figures, Predicted: after.Figures}, r.crossings(l, after)
	r.compareWork(a.Prediction, l)
}

// layoutNotes returns the notes on the samples, and on the tables that a layout does not serve well.
func (r *report) layoutNotes(l layout) []string {
	return slices.Concat(r.sampleNotes(), r.placedTablesNote(), r.largeTablesNote(l), r.growingTablesNote(l))
}

// growingTablesNote names the accessed tables that could be reference tables if they did not seem to grow.
func (r *report) growingTablesNote(l layout) []string {
	s := newSearch(r.schema, r.history.transactions)
	growing := slices.DeleteFunc(r.accessedTables(), func(t *table) bool {
		return !t.growsWithUsers || l[t.position].method != individual || !s.smallAndQuiet(t)
	})
	if len(growing) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("These tables are small and rarely written, but seem to grow with the users: %s. "+
		"They are not replicated, because a reference table can have at most %d rows.", listNames(growing), r.schema.referenceRows)}
}

// largeTablesNote names the accessed tables that have more rows than a node has hints.
func (r *report) largeTablesNote(l layout) []string {
	m := newModel(r.schema, l)
	large := slices.DeleteFunc(r.accessedTables(), func(t *table) bool { return m.unhinted[t.position] < minGain })
	if len(large) == 0 {
		return nil
	}
	return []string{"A node cannot remember the placement groups of all rows of these tables: " + listNames(large) + ". " +
		"A transaction that starts with an ID which its node has not used recently crosses partitions. " +
		"The prediction counts only the repeated IDs that the samples show, so the real share may be higher."}
}

func (r *report) accessedTables() []*table {
	accessed := make(map[*table]bool)
	for _, tx := range r.history.transactions {
		for _, a := range tx.accesses {
			accessed[a.row.table] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(r.schema.tables), func(t *table) bool { return !accessed[t] })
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
	if r.predicts() && 10*truncated > len(r.history.transactions) {
		notes = append(notes, "Many transactions make more accesses than a sample holds, so the prediction may be too high.")
	}
	return notes
}

// placedTablesNote names the accessed tables that have a placement policy or a requirement of their own.
func (r *report) placedTablesNote() []string {
	placed := slices.DeleteFunc(r.accessedTables(), func(t *table) bool {
		return t.Placement.Replicated || t.hasDefaultPolicy() && !t.Rules.Restricts()
	})
	if len(placed) == 0 {
		return nil
	}
	return []string{"These tables keep their own placement policy or requirement: " + listNames(placed) + "."}
}

func listNames(tables []*table) string {
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.Name
	}
	return listIdentifiers(names)
}

func listIdentifiers(all []string) string {
	var names []string
	for _, name := range all[:min(len(all), maxNames)] {
		names = append(names, expr.QuoteIdent(name))
	}
	if len(all) > maxNames {
		names = append(names, fmt.Sprintf("and %d more", len(all)-maxNames))
	}
	return strings.Join(names, ", ")
}

func (r *report) crossings(l layout, o outcome) (list []Crossing) {
	for why, c := range o.crossings {
		c.Reason = why.explain(l) + why.explainUse(r.schema)
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b Crossing) int {
		return cmp.Or(cmp.Compare(max(b.Share, b.WriteShare), max(a.Share, a.WriteShare)), cmp.Compare(a.Reason, b.Reason))
	})
	return list[:min(len(list), maxCrossings)]
}

func (c crossing) explain(l layout) string {
	t := c.table
	switch c.cause {
	case groupedRow:
		return fmt.Sprintf("Transactions use rows of table %q in another placement group than their other rows.", t.Name)
	case schemaRow:
		return fmt.Sprintf("Table %q is stored with its schema, %q.", t.Name, t.schemaName)
	case autoRow:
		return fmt.Sprintf("Table %q stays in the partition of its database.%s", t.Name, t.obstacle())
	case individualRow:
		return fmt.Sprintf("The rows of table %q are placed individually.%s", t.Name, t.obstacle())
	case unknownKey:
		return fmt.Sprintf("Accesses to table %q use the index of a primary key if the row is absent, or if the node does not know its placement group.", t.Name)
	case keyEntry:
		return fmt.Sprintf("Inserts and deletes in table %q write the index of its primary key. It is local only for IDs from a sequence with local_to_group, and for UUIDs that the server generates.", t.Name)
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

// explainUse returns a sentence, with a leading space, on why a transaction uses a table without placement groups. It returns "" for a
// plain read.
func (c crossing) explainUse(s *schema) string {
	if c.written {
		return " Transactions write it together with the rows of a placement group."
	}
	for _, t := range s.tables {
		if k := t.ForeignKeyByOID(c.foreignKey); k != nil {
			return fmt.Sprintf(" Foreign key %q of table %q is checked against it.", k.LastName(), t.Name)
		}
	}
	return ""
}

// obstacle returns a sentence, with a leading space, if t follows no foreign key because too many rows lack a parent.
// Otherwise it returns "".
func (t *table) obstacle() string {
	if !t.changeable() || len(t.references) == 0 || slices.ContainsFunc(t.references, func(r *reference) bool { return !r.oftenNull() }) {
		return ""
	}
	return fmt.Sprintf(" The table does not follow foreign key %q, which is NULL in many rows.", t.references[0].Name)
}
