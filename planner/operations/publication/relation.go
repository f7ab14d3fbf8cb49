package publication

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
)

// relation is a published table, as a stream sends it.
type relation struct {
	table  *catalog.Table
	events catalog.TriggerEvents
	sentAs changelist.Name // table, or the divided table above it that the client sees instead
	// columns are sent, and key is the part of them that identifies a row.
	columns, key []int
	// Each column that has not been dropped is visible or hidden.
	visible, hidden []int
	identity        catalog.ReplicaIdentity
	unique          []*globalindex.Index                  // includes the exclusion constraints
	exclusions      map[object.OID]*globalindex.Exclusion // by constraint
	callsRoutines   map[object.OID]bool                   // by index; change lists have its values

	decoder *changelog.RowDecoder
	// retyped has the previous types of the columns whose types the current transaction has changed. Only net effects have them.
	retyped map[int]datum.Type
	// description has the messages that describe the relation. It is nil until they are needed.
	description []string
}

func (r *relation) publishes(events catalog.TriggerEvents) bool { return r.events&events == events }

// newRelation combines the memberships of t in the given publications. It returns nil if there are none.
func newRelation(t *catalog.Table, published changelist.Relation, publications []string) (_ *relation, err error) {
	var rel *relation
	var root changelist.Root // the highest one
	for _, m := range published.Memberships {
		switch {
		case !slices.Contains(publications, m.Publication):
			continue
		case rel == nil:
			rel = &relation{table: t, sentAs: published.Name, columns: m.Columns}
		case !slices.Equal(m.Columns, rel.columns):
			return nil, pgerror.New(pgerror.FeatureNotSupported, "cannot use different column lists for table \"%s.%s\" in different publications",
				published.Name.Schema, published.Name.Table)
		}
		rel.events |= m.Events
		if m.Root != nil && m.Root.Height > root.Height {
			root = *m.Root
		}
	}
	if rel == nil {
		return nil, nil
	}
	if root.Height > 0 {
		rel.sentAs, rel.columns = root.Name, root.Columns
	}
	if slices.ContainsFunc(rel.columns, func(c int) bool { return c < 0 || c >= len(t.Columns) }) {
		return nil, fmt.Errorf("%w: table %q lacks a published column", changelist.ErrMalformed, t.Name)
	}
	rel.key, _ = t.IdentityKey()
	rel.identity = t.ReplicaIdentity
	if !changelist.ContainsKey(rel.columns, rel.key) {
		rel.key, rel.identity = rel.columns, catalog.FullIdentity
	}
	for i := range t.Columns {
		switch c := &t.Columns[i]; {
		case c.Dropped:
		case c.Hidden:
			rel.hidden = append(rel.hidden, i)
		default:
			rel.visible = append(rel.visible, i)
		}
	}
	if err := rel.prepareConstraints(); err != nil {
		return nil, err
	}
	rel.decoder, err = changelog.NewRowDecoder(t)
	return rel, err
}

// prepareConstraints fills unique and exclusions.
func (r *relation) prepareConstraints() error {
	t := r.table
	r.exclusions = make(map[object.OID]*globalindex.Exclusion)
	r.callsRoutines = make(map[object.OID]bool)
	for i := range t.Indexes {
		r.callsRoutines[t.Indexes[i].OID] = t.Indexes[i].Routines() != nil
		switch x := t.BareIndex(&t.Indexes[i]); {
		case x.IsExclusion():
			e, err := globalindex.NewExclusion(t, x)
			if err != nil {
				return err
			}
			r.exclusions[x.OID] = e
			r.unique = append(r.unique, e.Index)
		case x.Unique:
			index, err := globalindex.New(t, x)
			if err != nil {
				return err
			}
			r.unique = append(r.unique, index)
		}
	}
	return nil
}

// noteRetyped fills retyped, given the table's descriptor before the transaction.
func (r *relation) noteRetyped(before *catalog.Table) {
	r.retyped = make(map[int]datum.Type)
	for _, i := range r.visible {
		if i < len(before.Columns) && !before.Columns[i].Type.Is(r.table.Columns[i].Type) {
			r.retyped[i] = before.Columns[i].Type
		}
	}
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
