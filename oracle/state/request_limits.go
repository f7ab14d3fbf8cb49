package state

import (
	"cmp"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// maxFencedBytes limits the total descriptor size of the tables that one request drops. For tables
	// that a request truncates or references in new foreign keys, the lower limit maxPublishedBytes applies, because
	// one log entry must rewrite all their descriptors.
	maxFencedBytes = 4 << 20
	// These constants limit how many sequences one request may drop together with their tables, restart, or create
	// for a table's columns. A log entry that reaches one of the limits takes about 15 ms to apply.
	MaxDroppedSequences   = 6000
	maxRestartedSequences = 2000
	MaxNewSequences       = 250
)

// CheckRequestSize returns an error (54000) if a request would make one log entry do too much work. A catalog transaction can
// make the same change.
func (m *Machine) CheckRequestSize(r *SchemaRequest) *pgerror.Error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if r.Claim != nil && r.Claim.OIDs > MaxClaim && !m.st.cluster.Has(format.LargeCatalogs) {
		return errLargeClaim()
	}
	return cmp.Or(m.st.checkFencedBytes(r), m.st.checkSequenceCount(r))
}

// newParents returns the other tables that the new foreign keys of d reference.
func (s *state) newParents(d *catalog.Table) (refs []catalog.TableRef) {
	named := map[object.OID]bool{0: true, d.OID: true}
	for i := range d.ForeignKeys {
		if k := &d.ForeignKeys[i]; k.OID == 0 && !named[k.Parent] {
			named[k.Parent] = true
			if parent := s.TableByOID(k.Parent); parent != nil {
				refs = append(refs, catalog.TableRef{ID: parent.ID})
			}
		}
	}
	return refs
}

// checkFencedBytes limits the total descriptor size of the tables that a request drops, truncates, references
// in new foreign keys or removes foreign keys from, so that one log entry can write the descriptors quickly.
func (s *state) checkFencedBytes(r *SchemaRequest) *pgerror.Error {
	var refs []catalog.TableRef
	limit := maxFencedBytes
	switch {
	case r.Drop != nil:
		for _, d := range s.withoutKeysTo(r.Drop.Tables) {
			refs = append(refs, catalog.TableRef{ID: d.ID})
		}
		if err := s.checkDescriptorBytes(refs, maxPublishedBytes); err != nil {
			return err
		}
		refs = r.Drop.Tables
	case r.Truncate != nil:
		refs, limit = r.Truncate.Tables, maxPublishedBytes
	case r.Create != nil:
		refs, limit = s.newParents(r.Create.Table), maxPublishedBytes
	case r.Alter != nil:
		refs, limit = s.newParents(r.Alter.Table), maxPublishedBytes
	}
	return s.checkDescriptorBytes(refs, limit)
}

// checkDescriptorBytes fails if the descriptors of the tables together exceed limit. It accepts any single table.
func (s *state) checkDescriptorBytes(refs []catalog.TableRef, limit int) *pgerror.Error {
	bytes := 0
	for _, ref := range refs {
		if t := s.Tables.Get(ref.ID); t != nil {
			bytes += s.sizes[t.OID]
		}
	}
	if bytes <= limit || len(refs) == 1 {
		return nil
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement: %d tables with %d bytes of descriptors", len(refs), bytes).
		WithDetail("This statement can change at most %d bytes of descriptors, which is enough for a thousand or more typical tables.", limit).
		WithHint("Split the tables across several statements.")
}

// checkSequenceCount rejects a request that creates, restarts or drops more table-owned sequences than one log
// entry can handle quickly.
func (s *state) checkSequenceCount(r *SchemaRequest) *pgerror.Error {
	var n, limit int
	switch {
	case r.Create != nil:
		n, limit = newSequences(r.Create.Table), MaxNewSequences
	case r.Alter != nil:
		n, limit = newSequences(r.Alter.Table), MaxNewSequences
	case r.Drop != nil && len(r.Drop.Tables) > 1: // a single table can always be dropped
		n, limit = s.ownedSequences(r.Drop.Tables), MaxDroppedSequences
	case r.Truncate != nil && r.Truncate.RestartIdentity:
		n, limit = s.ownedSequences(r.Truncate.Tables), maxRestartedSequences
	}
	if n <= limit {
		return nil
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement: %d sequences", n).
		WithDetail("This statement can change at most %d sequences.", limit).WithHint("Use several statements.")
}

func (s *state) ownedSequences(refs []catalog.TableRef) (n int) {
	for id := range tableSet(refs) {
		if t := s.Tables.Get(id); t != nil {
			n += len(s.Sequences(t))
		}
	}
	return n
}
