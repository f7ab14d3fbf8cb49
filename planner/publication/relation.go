package publication

import (
	"bytes"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/subtable"
)

// relation is a published table, as of one catalog.
type relation struct {
	table  *catalog.Table
	events catalog.TriggerEvents
	sentAs *catalog.Table // table, or the divided table above it that the client sees instead
	// columns are sent, and key is the part of them that identifies a row.
	columns, key []int
	// Each column that has not been dropped is visible or hidden.
	visible, hidden []int
	identity        catalog.ReplicaIdentity
	unique          []*globalindex.Index

	decoder *changelog.RowDecoder
	// retyped has the previous types of the columns whose types the current transaction has changed.
	retyped map[int]datum.Type
	// announced is true once the client is known to have the relation's description.
	announced bool
}

func (r *relation) publishes(events catalog.TriggerEvents) bool { return r.events&events == events }

// rules says what the publications of a stream send of a transaction.
type rules struct {
	source  *changelog.Transaction
	catalog *catalog.Snapshot // source.After, restricted to the stream's database
	// publications omits those that did not exist at the time.
	publications []*catalog.Publication
	relations    map[object.TableID]*relation // a cache; nil for objects that are not sent
}

func newRules(tx *changelog.Transaction, database object.OID, names []string) *rules {
	r := &rules{source: tx, catalog: tx.After.ForDatabase(database), relations: make(map[object.TableID]*relation)}
	for _, name := range names {
		if d := r.catalog.Publication(name); d != nil {
			r.publications = append(r.publications, d.Publication)
		}
	}
	return r
}

// applyTo reports whether the rules are also those of another transaction.
func (r *rules) applyTo(tx *changelog.Transaction) bool {
	return r != nil && r.source.Before == tx.Before && r.source.After == tx.After
}

// relation returns the relation of an object, or nil if the transaction's changes of that object are not sent.
func (r *rules) relation(id object.TableID) (*relation, error) {
	rel, known := r.relations[id]
	if t := r.catalog.Tables.Get(id); !known && t != nil {
		var err error
		if rel, err = r.newRelation(t); err != nil {
			return nil, err
		}
		r.relations[id] = rel
	}
	return rel, nil
}

// truncated returns the relations that the transaction has emptied, if that is published. They are sorted by OID.
func (r *rules) truncated() (list []*relation, err error) {
	for old, now := range persistent.Diff(r.source.Before.Tables, r.source.After.Tables) {
		if old != nil || r.source.Before.TableByOID(now.OID) == nil {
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
		old := r.source.Before.TableByOID(rel.sentAs.OID)
		isListed := slices.ContainsFunc(list, func(other *relation) bool { return other.sentAs == rel.sentAs })
		if old != nil && old.ID != rel.sentAs.ID && old.Rewrites == rel.sentAs.Rewrites && !isListed {
			list = append(list, rel)
		}
	}
	slices.SortFunc(list, func(a, b *relation) int { return int(a.table.OID) - int(b.table.OID) })
	return list, nil
}

func (r *rules) newRelation(t *catalog.Table) (_ *relation, err error) {
	before := r.source.Before.TableByOID(t.OID)
	if before != nil && before.Rewrites != t.Rewrites {
		return nil, nil
	}
	rel, published := &relation{table: t}, false
	for _, p := range r.publications {
		list, ok := r.catalog.Publishes(p, t)
		if !ok {
			continue
		}
		columns := sentColumns(t, list)
		if published && !slices.Equal(columns, rel.columns) {
			return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot use different column lists for table \"%s.%s\" in different publications",
				r.catalog.SchemaName(t.Schema), t.Name)
		}
		rel.columns, rel.events, published = columns, rel.events|p.Events, true
	}
	if !published {
		return nil, nil
	}
	if rel.sentAs = r.sentAs(t); rel.sentAs != t {
		rel.columns = subtable.Renumber(sentColumns(rel.sentAs, nil), subtable.Columns(rel.sentAs, t))
	}
	rel.key, _ = t.IdentityKey()
	if rel.identity = t.ReplicaIdentity; rel.key == nil || slices.ContainsFunc(rel.key, func(c int) bool { return !slices.Contains(rel.columns, c) }) {
		rel.key, rel.identity = rel.columns, catalog.FullIdentity
	}
	rel.retyped = make(map[int]datum.Type)
	for i := range t.Columns {
		switch c := &t.Columns[i]; {
		case c.Dropped:
		case c.Hidden:
			rel.hidden = append(rel.hidden, i)
		default:
			if rel.visible = append(rel.visible, i); before != nil && i < len(before.Columns) && !before.Columns[i].Type.Is(c.Type) {
				rel.retyped[i] = before.Columns[i].Type
			}
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique || x.IsExclusion() {
			index, err := globalindex.New(t, t.BareIndex(x))
			if err != nil {
				return nil, err
			}
			rel.unique = append(rel.unique, index)
		}
	}
	rel.decoder, err = changelog.NewRowDecoder(t)
	return rel, err
}

// sentAs returns the highest table above t that a publication with publish_via_partition_root includes, or else t.
func (r *rules) sentAs(t *catalog.Table) *catalog.Table {
	highest := t
	for _, p := range r.publications {
		if root := r.catalog.PublishedRoot(p, highest); root != nil && p.ViaRoot {
			highest = root
		}
	}
	return highest
}

// sentColumns returns the columns of a column list, or for nil all that are neither hidden nor generated.
func sentColumns(t *catalog.Table, list []int) (columns []int) {
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Hidden && !c.Dropped && c.Generated == nil && (list == nil || slices.Contains(list, i)) {
			columns = append(columns, i)
		}
	}
	return columns
}

// decode returns the values of a change's rows. They are nil for an absent row. The old row has the types from before the transaction.
func (r *relation) decode(c rowChange) (before, after []datum.Datum, err error) {
	if len(c.new) > 0 {
		if after, err = r.decoder.Decode(c.new); err != nil {
			return nil, nil, err
		}
	}
	if len(c.old) == 0 {
		return nil, after, nil
	}
	before, err = r.decoder.Decode(c.old)
	return before, after, err
}

// previousType returns the type of a value in an old row, if the transaction has changed the type of its column.
func (r *relation) previousType(before []datum.Datum, column int) (was datum.Type, ok bool) {
	was, ok = r.retyped[column]
	return was, ok && !before[column].IsNull() && before[column].Kind() == was.Kind() // a missing value has the new type
}

// withNewTypes converts an old row through the text of its values, as a subscriber with the new types does. A value that cannot be
// converted becomes NULL.
func (r *relation) withNewTypes(before []datum.Datum) []datum.Datum {
	if len(r.retyped) == 0 {
		return before
	}
	row := slices.Clone(before)
	for i := range r.retyped {
		if was, ok := r.previousType(before, i); ok {
			var err error
			if row[i], err = datum.ParseText(datum.TextOf(before[i], was, nil), r.table.Columns[i].Type, nil); err != nil {
				row[i] = datum.Null
			}
		}
	}
	return row
}

// onlyRelocates reports whether an update is the effect of another row's change of placement group, which clients cannot see.
func (r *relation) onlyRelocates(before, after []datum.Datum) bool {
	return len(r.retyped) == 0 && !sameValues(before, after, r.hidden) && sameValues(before, after, r.visible)
}

// appendValues appends an encoding of some columns that differs for any values that a client can tell apart.
func appendValues(dst []byte, row []datum.Datum, columns []int) []byte {
	for _, c := range columns {
		dst = datum.AppendDatum(dst, row[c])
	}
	return dst
}

// sameValues reports whether two rows are identical in the given columns.
func sameValues(a, b []datum.Datum, columns []int) bool {
	var x, y [64]byte
	return !slices.ContainsFunc(columns, func(c int) bool { return !bytes.Equal(datum.AppendDatum(x[:0], a[c]), datum.AppendDatum(y[:0], b[c])) })
}
