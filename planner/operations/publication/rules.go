package publication

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/changelist"
)

// rules says what the publications of a stream send of a transaction.
type rules struct {
	source        *changelog.Transaction
	catalog       *catalog.Snapshot // source.After, restricted to the stream's database
	publications  []string
	before, after *changelist.Publications

	// The caches have nil for the tables that are not sent.
	relations map[object.TableID]*relation // of net effects
	listed    map[string]*relation         // by the encoding of a changelist.Source without a descriptor
}

// maxListedRelations bounds rules.listed. It has about one element for each table, unless transactions see many catalogs.
const maxListedRelations = 1 << 14

func newRules(tx *changelog.Transaction, database object.OID, publications []string) *rules {
	return &rules{
		source: tx, catalog: tx.After.ForDatabase(database), publications: publications,
		before: changelist.NewPublications(tx.Before), after: changelist.NewPublications(tx.After),
		relations: make(map[object.TableID]*relation), listed: make(map[string]*relation),
	}
}

// applyTo reports whether the rules are also those of another transaction.
func (r *rules) applyTo(tx *changelog.Transaction) bool {
	return r != nil && r.source.Before == tx.Before && r.source.After == tx.After
}

// hasAllPublications reports whether the stream's publications exist after the transaction.
func (r *rules) hasAllPublications() bool {
	return !slices.ContainsFunc(r.publications, func(name string) bool { return r.catalog.Publication(name) == nil })
}

// relation returns the relation of an object, or nil if the transaction's net effect on that object is not sent.
func (r *rules) relation(id object.TableID) (*relation, error) {
	rel, known := r.relations[id]
	t := r.catalog.Tables.Get(id)
	if known || t == nil {
		return rel, nil
	}
	if before := r.source.Before.TableByOID(t.OID); before == nil || before.Rewrites == t.Rewrites {
		var err error
		if rel, err = newRelation(t, r.after.Relation(r.catalog.Database, t), r.publications); err != nil {
			return nil, err
		}
		if rel != nil && before != nil {
			rel.noteRetyped(before)
		}
	}
	r.relations[id] = rel
	return rel, nil
}

// listedRelation returns the relation for some entries of a change list, or nil if they are not sent.
func (r *rules) listedRelation(s *changelist.Source) (*relation, error) {
	if s.Table != nil {
		return r.newListedRelation(s, s.Table)
	}
	key := string(changelist.AppendSource(nil, s))
	if rel, known := r.listed[key]; known {
		return rel, nil
	}
	t := cmp.Or(r.source.After.TableByOID(s.Name.OID), r.source.Before.TableByOID(s.Name.OID))
	if t == nil { // a DROP appears with its first log entry, which may precede the last commit to the table
		return nil, nil
	}
	rel, err := r.newListedRelation(s, t)
	if err != nil {
		return nil, err
	}
	if len(r.listed) >= maxListedRelations {
		clear(r.listed)
	}
	r.listed[key] = rel
	return rel, nil
}

// newListedRelation uses the publications at the time of the write. If another transaction has published the table between the
// write and the commit, a subscriber may have copied the table without the write, so that publication counts too.
func (r *rules) newListedRelation(s *changelist.Source, t *catalog.Table) (*relation, error) {
	rel, err := newRelation(t, s.Relation, r.publications)
	if rel != nil || err != nil || s.Withdrawn {
		return rel, err
	}
	return newRelation(t, r.before.Relation(r.catalog.Database, t), r.publications)
}

// truncated returns the net effect of the transaction's TRUNCATE statements, on the tables other than the listed ones. The
// relations are sorted by OID.
func (r *rules) truncated(listed []object.OID) (*truncation, error) {
	all := &truncation{}
	for old, now := range persistent.Diff(r.source.Before.Tables, r.source.After.Tables) {
		if old != nil || r.source.Before.TableByOID(now.OID) == nil || slices.Contains(listed, now.OID) {
			continue
		}
		rel, err := r.relation(now.ID)
		if err != nil {
			return nil, err
		}
		if rel == nil || !rel.publishes(catalog.TruncateEvent) {
			continue
		}
		// As in PostgreSQL, a client that sees a divided table learns only of the truncation of the whole table.
		old, sent := r.source.Before.TableByOID(rel.sentAs.OID), r.source.After.TableByOID(rel.sentAs.OID)
		if old != nil && old.ID != sent.ID && old.Rewrites == sent.Rewrites {
			all.add(rel)
		}
	}
	slices.SortFunc(all.relations, func(a, b *relation) int { return cmp.Compare(a.table.OID, b.table.OID) })
	return all, nil
}
