package oracle

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// maxDrafts bounds the transactions that are changing the catalog; further ones wait. A session that has made a temporary
// table is in one until its transaction ends, so there is room for all sessions of some nodes.
const maxDrafts = 4096

// claims are what the log knows of a Draft: what nobody else may change, or name, until its
// transaction ends.
type claims struct {
	Draft  object.TransactionID `json:"draft"`
	Number uint64               `json:"number"` // its keys in the store
	// Role is whose transaction it is; 0: it is not known.
	Role object.RoleID `json:"role,omitempty"`
	// Held refer to the tables that the transaction has for itself.
	Held []*catalog.Table `json:"held,omitempty"`
	// Names are those that it gives to new tables, and with Schema 0 to new schemas.
	Names []catalog.Name `json:"names,omitempty"`
	// OIDs are the numbers that it may have given to tables.
	OIDs []oidRange `json:"oids,omitempty"`
	// Prepared is what its transaction publishes, if it is committed.
	Prepared *preparation `json:"prepared,omitempty"`

	parts int `json:"-"` // it is stored in so many: one for each claim
}

// oidRange is a range of numbers, without End.
type oidRange struct {
	Start object.OID `json:"start"`
	End   object.OID `json:"end"`
}

// privateOIDs are numbers that a draft may have given to tables.
type privateOIDs struct {
	oidRange
	draft object.TransactionID
}

// claim asks for more of them.
type claim struct {
	Draft object.TransactionID `json:"draft"`
	// First says that the draft has claimed nothing before. Any other that is not known was given
	// up, because its node was silent.
	First    bool               `json:"first"`
	Role     object.RoleID      `json:"role,omitempty"` // whose transaction it is
	Tables   []catalog.TableRef `json:"tables,omitempty"`
	Names    []catalog.Name     `json:"names,omitempty"`
	OIDs     uint32             `json:"oids"`     // how many
	Versions uint64             `json:"versions"` // how many
}

// numbers are those that are given out next: they are nobody else's.
type numbers struct {
	OID   object.OID `json:"oid"`
	Clock uint64     `json:"clock"`
}

// preparation is what a transaction changes of the catalog.
type preparation struct {
	Draft object.TransactionID `json:"draft"`
	// Delta leads from the catalog that it names to the one with the changes.
	Delta *delta `json:"delta"`
	// Sequences are those that have given out values that nobody else knows of.
	Sequences []sequenceStart `json:"sequences,omitempty"`
	// Discarded are tables that partitions may know, and the catalog does not get.
	Discarded []object.TableID `json:"discarded,omitempty"`
	// Decision is the table that tells whether the transaction is committed
	// (catalog.DecisionTable). 0: it writes nothing else, so this is its commitment.
	Decision object.TableID `json:"decision,omitempty"`
}

// sequenceStart is where a sequence goes on.
type sequenceStart struct {
	State object.OID       `json:"state"`
	At    catalog.Position `json:"at"`
}

func errDraftLost() *pgerror.Error {
	return pgerror.New(pgerror.SerializationFailure, "the schema changes of the transaction were given up").
		WithDetail("The oracle had not heard of the transaction for some seconds. It did not take effect.")
}

// draftKey is the key of a part of a draft's claims.
func draftKey(number uint64, part int) []byte {
	key := numberKey(keyDraft, number)
	if part > 0 {
		key = binary.BigEndian.AppendUint32(key, uint32(part))
	}
	return key
}

func (s *state) loadDraft(_, v []byte) error {
	part := new(claims)
	if err := format.Unmarshal(v, part); err != nil {
		return err
	}
	s.addClaims(part)
	return nil
}

// addClaims takes in the next part of a draft's claims.
func (s *state) addClaims(part *claims) {
	c := s.drafts[part.Draft]
	if c == nil {
		c = &claims{Draft: part.Draft, Number: part.Number, Role: part.Role}
		s.drafts[c.Draft] = c
	}
	c.parts++
	c.Held = append(c.Held, part.Held...)
	c.Names = append(c.Names, part.Names...)
	for _, name := range part.Names {
		s.reservations[name] = c.Draft
	}
	c.OIDs = append(c.OIDs, part.OIDs...)
	for _, r := range part.OIDs {
		at, _ := slices.BinarySearchFunc(s.private, r.Start, comparePrivate)
		s.private = slices.Insert(s.private, at, privateOIDs{r, c.Draft})
	}
	if part.Prepared != nil {
		c.Prepared, s.prepared = part.Prepared, c
	}
}

func comparePrivate(p privateOIDs, id object.OID) int { return cmp.Compare(p.Start, id) }

// keepClaims adds to what a draft has claimed, and stores that.
func (t *tx) keepClaims(part *claims) {
	n := 0
	if known := t.drafts[part.Draft]; known != nil {
		n = known.parts
	}
	t.addClaims(part)
	t.setJSON(draftKey(part.Number, n), part)
	t.changed = true
}

// unclaim forgets a draft.
func (t *tx) unclaim(c *claims) {
	delete(t.drafts, c.Draft)
	for _, name := range c.Names {
		if t.reservations[name] == c.Draft {
			delete(t.reservations, name)
		}
	}
	if len(c.OIDs) > 0 {
		t.private = slices.DeleteFunc(t.private, func(p privateOIDs) bool { return p.draft == c.Draft })
	}
	if t.prepared == c {
		t.prepared = nil
	}
	for i := range c.parts {
		t.delete(draftKey(c.Number, i))
	}
	t.changed = true
}

// isPrivate reports whether a draft may have given a number to a table.
func (s *state) isPrivate(id object.OID) bool {
	at, found := slices.BinarySearchFunc(s.private, id, comparePrivate)
	return found || at > 0 && id < s.private[at-1].End
}

// reserved reports whether another draft has given a name to something.
func (s *state) reserved(name catalog.Name, by object.TransactionID) bool {
	return !s.reservedFor(name, by).IsZero()
}

// reservedFor is the draft that has; there is one at most.
func (s *state) reservedFor(name catalog.Name, by object.TransactionID) object.TransactionID {
	if holder := s.reservations[name]; holder != by {
		return holder
	}
	return object.TransactionID{}
}

// inDoubt reports whether a transaction is being committed that changes the catalog: it may have
// taken effect in partitions.
func (s *state) inDoubt() bool { return s.prepared != nil }

// claimFor holds tables and names for a draft. It is busy while others have them.
func (t *tx) claimFor(c *claimDraft) schemaAnswer {
	var holder object.TransactionID
	answer := t.schemaChange(c.Request, func(r *request) (busy bool) {
		known, by := t.drafts[c.Claim.Draft], c.Claim.Draft
		switch {
		case known == nil && !c.Claim.First:
			r.Err = errDraftLost()
			return false
		case known == nil && len(t.drafts) >= maxDrafts:
			return true
		}
		for _, name := range c.Claim.Names {
			if holder = t.reservedFor(name, by); !holder.IsZero() {
				return true
			}
			if other := t.tables[t.names[name]]; other != nil && other.Fenced && other.Holder != by {
				holder = other.Holder
				return true
			}
		}
		var tables []*catalog.Table
		for _, ref := range c.Claim.Tables {
			table := t.tables[ref.ID]
			switch {
			case table != nil && table.Fenced && table.Holder == by:
				continue
			case table != nil && table.Fenced:
				holder = table.Holder
				return true
			}
			if table, r.Err = t.current(ref); r.Err != nil {
				return false
			}
			tables = append(tables, table)
		}
		part := &claims{Draft: by, Role: c.Claim.Role, Held: references(tables), Names: c.Claim.Names}
		if known != nil {
			part.Number = known.Number
		} else {
			part.Number = t.tick()
		}
		t.hold(by, tables, r)
		r.Numbers = &numbers{OID: t.NextOID, Clock: t.tick()}
		t.Clock += c.Claim.Versions
		if t.NextOID += object.OID(c.Claim.OIDs); c.Claim.OIDs > 0 {
			part.OIDs = []oidRange{{r.Numbers.OID, t.NextOID}}
		}
		t.keepClaims(part)
		return false
	})
	answer.holder = holder
	return answer
}

// hold fences tables for a draft. All partitions hear of it before the request is answered.
func (t *tx) hold(by object.TransactionID, tables []*catalog.Table, r *request) {
	if len(tables) == 0 {
		return
	}
	j := t.newJob(jobHold, phaseInstall, r.ID)
	for _, table := range tables {
		j.New = append(j.New, t.stand(table, true, by))
	}
	t.saveJob(j)
	r.Job = j.ID
}

// prepare makes ready what a transaction publishes. From then on nothing else changes the catalog
// until it is known whether the transaction is committed.
func (t *tx) prepare(c *prepareDraft) schemaAnswer {
	return t.schemaChange(c.Request, func(r *request) (busy bool) {
		known, p := t.drafts[c.Preparation.Draft], &c.Preparation
		switch {
		case known == nil:
			r.Err = errDraftLost()
			return false
		case t.catalog || p.Delta.Base != t.Catalog:
			r.Stale = true
			return false
		}
		for _, j := range t.jobs { // those that will change names
			if j.Phase < phaseInstall && (len(j.Schemas) > 0 || j.Kind == jobAlter && j.Table.FullName() != j.Base.FullName()) {
				return true
			}
		}
		if p.Decision == 0 {
			known.Prepared = p
			t.conclude(&concludeDraft{Draft: p.Draft, Commit: true})
			return false
		}
		t.keepClaims(&claims{Draft: known.Draft, Number: known.Number, Prepared: p})
		return false
	})
}

// conclude ends a draft: what was prepared is published, or everything is as it was. Again it is
// harmless.
func (t *tx) conclude(c *concludeDraft) {
	known := t.drafts[c.Draft]
	if known == nil {
		if c.Commit { // it is published already, and what that has made void is not known any more
			t.voided = manyHolders
		}
		return
	}
	t.unclaim(known)
	discarded := c.Made
	var changed, gone []*catalog.Table
	switch p := known.Prepared; {
	case c.Commit && p != nil:
		discarded = p.Discarded
		changed, gone = t.publishAll(p)
	case p != nil:
		discarded = slices.Clone(p.Discarded)
		for _, table := range p.Delta.Tables {
			if t.tables[table.ID] == nil {
				discarded = append(discarded, table.ID)
			}
			for _, entries := range table.EntryTables(t.tables[table.ID]) {
				discarded = append(discarded, entries.ID)
			}
			if g := table.Placement.Group.ID; table.Grouped() && t.placed(g) == nil && !slices.Contains(discarded, g) {
				discarded = append(discarded, g)
			}
		}
	case c.Lost:
		for _, r := range known.OIDs {
			for id := r.Start; id < r.End; id++ {
				discarded = append(discarded, object.TableID(id))
			}
		}
	}
	for _, held := range known.Held {
		if now := t.tables[held.ID]; now != nil && now.Holder == c.Draft {
			changed = append(changed, t.stand(now, false, object.TransactionID{}))
		}
	}
	for _, id := range discarded {
		gone = append(gone, &catalog.Table{ID: id})
	}
	t.announce(changed, gone)
}

// publishAll makes the catalog what a transaction has made of it. It returns the tables that
// partitions have to hear of.
func (t *tx) publishAll(p *preparation) (changed, gone []*catalog.Table) {
	d := p.Delta
	for _, id := range d.Removed {
		old := t.tables[id]
		if old == nil {
			continue
		}
		t.removeTable(old)
		gone = append(append(gone, old), old.EntryTables(nil)...)
	}
	for _, next := range d.Tables {
		if old := t.tables[next.ID]; old != nil && old.FullName() != next.FullName() {
			delete(t.names, old.FullName())
		}
	}
	for _, next := range d.Tables {
		if old := t.tables[next.ID]; old != nil {
			gone = append(gone, old.EntryTables(next)...)
		}
		t.setTable(next)
	}
	gone = append(gone, t.groupsGone(gone)...)
	t.publishNamespace(d)
	for _, s := range p.Sequences {
		t.setSequence(s.State, sequence{Position: s.At})
	}
	return d.Tables, gone
}

// publishNamespace is publishAll of what is no table. All gets versions of this log.
func (t *tx) publishNamespace(d *delta) {
	for _, id := range d.Disowned {
		t.removeEntry(id)
	}
	for _, e := range d.Entries {
		t.setEntry(e)
	}
	for _, id := range d.Undefined {
		t.removeDefinition(id)
	}
	for _, x := range d.Definitions { // names may have changed hands
		if old := t.definitions[x.OID]; old != nil {
			delete(t.defined, old.FullName())
		}
	}
	for _, x := range d.Definitions {
		t.setDefinition(x)
	}
	if d.Schemas != nil {
		before, after := schemasByID(t.schemas), schemasByID(d.Schemas)
		for _, old := range t.schemas {
			if after[old.ID] == nil {
				t.forgetSchema(old.ID)
			}
		}
		for i := range d.Schemas {
			if s := &d.Schemas[i]; before[s.ID] == nil || *before[s.ID] != *s {
				s.Version = t.tick()
				t.setJSON(schemaKey(s.ID), s)
			}
		}
		t.schemas, t.catalog = d.Schemas, true
	}
	if d.Roles != nil {
		t.publishRoles(d.Roles)
	}
	if d.Settings != nil {
		t.settings, t.catalog = d.Settings, true
		t.setJSON([]byte{keySettings}, t.settings)
	}
}

func (t *tx) publishRoles(roles []catalog.Role) {
	old := make(map[object.RoleID]*catalog.Role, len(t.roles))
	for i := range t.roles {
		old[t.roles[i].ID] = &t.roles[i]
	}
	for i := range roles {
		r := &roles[i]
		if was := old[r.ID]; was == nil || was.Version != r.Version {
			r.Version = t.tick()
			t.setJSON(numberKey(keyRole, uint64(r.ID)), r)
		}
		delete(old, r.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(old)) {
		t.delete(numberKey(keyRole, uint64(id)))
	}
	t.roles, t.catalog = roles, true
}
