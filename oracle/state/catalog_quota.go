package state

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// All roles share the catalog's capacity. Each non-superuser has a quota, so that no role can exhaust the catalog
// for the others. The leader checks quotas before it proposes a change, so concurrent changes may together exceed a
// quota.

const (
	// maxCatalogBytes limits the total size of the stored descriptors, which every node keeps in memory.
	maxCatalogBytes = 128 << 20
	// maxFencedBytes limits the total descriptor size of the tables that one request drops or claims. For tables
	// that a request truncates or references in new foreign keys, the lower limit maxPublishedBytes applies, because
	// one log entry must rewrite all their descriptors.
	maxFencedBytes = 4 << 20
	// These constants limit how many sequences one statement may drop together with their tables, restart, or create
	// for a table's columns. A log entry that reaches one of the limits takes about 15 ms to apply.
	MaxDroppedSequences   = 6000
	maxRestartedSequences = 2000
	MaxNewSequences       = 250
	// defaultQuotaPercent is a role's quota if catalog.QuotaSetting is not set.
	defaultQuotaPercent = 50
	// restoreQuotaPercent replaces every quota in a RESTORE. The original may have had higher quotas, and its copy may need
	// more than the whole capacity: OIDs can be longer, and an empty database keeps its schema until the commit.
	restoreQuotaPercent = 125
)

// catalogUsage is the amount of catalog capacity that a role uses, by kind of resource.
type catalogUsage [numUsageKinds]int

const (
	usageTables = iota
	usageDefinitions
	usageSchemas
	usageBytes
	usageSettings
	usageCatalogTxns
	numUsageKinds
)

var catalogLimits = [numUsageKinds]struct {
	limit int
	what  string
}{
	usageTables:      {MaxTables, "tables and views"},
	usageDefinitions: {maxDefinitions, "sequences and types"},
	usageSchemas:     {MaxSchemas, "schemas"},
	usageBytes:       {maxCatalogBytes, "bytes of descriptors"},
	usageSettings:    {catalog.MaxSettings, "settings"},
	usageCatalogTxns: {MaxCatalogTxns, "transactions that change the schema"},
}

// setDescriptorSize records the stored size of a table descriptor or definition. A size of 0 means that it was
// removed.
func (s *state) setDescriptorSize(id object.OID, bytes int) {
	s.countUsage(id, -1)
	if s.sizes[id] = bytes; bytes == 0 {
		delete(s.sizes, id)
	}
	s.countUsage(id, 1)
}

// countUsage adds a catalog object to the usage of its owner, or subtracts it if sign is -1 instead of 1.
func (s *state) countUsage(id object.OID, sign int) {
	e := s.Entries.Get(id)
	if e == nil {
		return
	}
	h := s.usage[e.Owner]
	h.add(e, s.sizes[id], sign)
	if s.usage[e.Owner] = h; h == (catalogUsage{}) {
		delete(s.usage, e.Owner)
	}
}

// usageOf returns the catalog capacity that a role currently uses.
func (s *state) usageOf(role object.RoleID) catalogUsage {
	h := s.usage[role]
	for _, set := range s.settings {
		if s.chargedRole(&set) == role {
			h[usageSettings]++
		}
	}
	for _, c := range s.catalogTxns {
		if c.Role == role {
			h[usageCatalogTxns]++
		}
	}
	return h
}

// add adds the usage of the catalog object that e belongs to, or subtracts it if sign is -1 instead of 1. The
// described argument is the size of the object's descriptor in bytes.
func (h *catalogUsage) add(e *catalog.Entry, described, sign int) {
	switch e.Class {
	case catalog.TableClass:
		h[usageTables] += sign
	case catalog.SequenceClass, catalog.TypeClass, catalog.RoutineClass, catalog.OperatorClass, catalog.CollationClass, catalog.PublicationClass,
		catalog.StatisticsClass:
		h[usageDefinitions] += sign
	case catalog.DatabaseClass:
		h[usageDefinitions] += sign
		h[usageSchemas] += sign // the public schema, which pg_database_owner owns
	case catalog.SchemaClass:
		h[usageSchemas] += sign
	}
	h[usageBytes] += sign * (described + entryBytes(e))
}

// entryBytes returns the approximate size of a catalog entry.
func entryBytes(e *catalog.Entry) int {
	const entry, grant = 100, 50
	n := entry + grant*len(e.ACL)
	for _, l := range e.Columns {
		n += grant * len(l)
	}
	for i := range e.Comments {
		n += len(e.Comments[i].Text) + len(e.Comments[i].Name)
	}
	return n
}

// chargedRole returns the role whose quota a setting counts against: the role that it applies to, or else the
// database's owner.
func (s *state) chargedRole(set *catalog.Setting) object.RoleID {
	if set.Role != 0 {
		return set.Role
	}
	if id := s.DefinitionOIDs.Get(catalog.QualifiedName{Name: set.Database, Space: catalog.DatabaseNames}); id != 0 {
		return s.ownerOf(id)
	}
	return s.ownerOf(catalog.Database)
}

// quotaPercent returns the percentage of the catalog's capacity that a role may use. It is 100 for a superuser.
func (s *state) quotaPercent(role *catalog.Role) int {
	if role.Superuser {
		return 100
	}
	percent := defaultQuotaPercent
	for _, set := range s.settings { // settings for all roles come first, so the role's own overrides them
		if set.Name == catalog.QuotaSetting && set.Database == "" && (set.Role == 0 || set.Role == role.ID) {
			if n, err := strconv.Atoi(set.Value); err == nil {
				percent = n
			}
		}
	}
	return percent
}

// usageDelta accumulates how much a schema change would add to each role's catalog usage.
type usageDelta struct {
	*state
	of map[object.RoleID]*catalogUsage
	// entries holds the catalog entries that the change creates or replaces, possibly with a new owner.
	entries map[object.OID]*catalog.Entry
}

func (g *usageDelta) forRole(role object.RoleID) *catalogUsage {
	if role == 0 {
		role = catalog.BootstrapRole
	}
	if g.of[role] == nil {
		g.of[role] = new(catalogUsage)
	}
	return g.of[role]
}

// addEntry accounts for a new or replaced catalog entry.
func (g *usageDelta) addEntry(e *catalog.Entry) {
	if old := g.state.Entries.Get(e.OID); old != nil {
		g.forRole(old.Owner).add(old, g.sizes[e.OID], -1)
	}
	g.forRole(e.Owner).add(e, g.sizes[e.OID], 1)
	g.entries[e.OID] = e
}

// addDescriptor accounts for a new or replaced descriptor of a table or definition.
func (g *usageDelta) addDescriptor(id object.OID, description any) {
	owner := g.ownerOf(id)
	if e := g.entries[id]; e != nil {
		owner = e.Owner
	}
	g.forRole(owner)[usageBytes] += encodedSize(description) - g.sizes[id]
}

func encodedSize(description any) int {
	text, _ := json.Marshal(description)
	return len(text)
}

// newSequences counts the sequences that must be created for a table's new serial columns.
func newSequences(t *catalog.Table) (n int) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Serial && c.Sequence == 0 {
			n++
		}
	}
	return n
}

// addRequest accounts for all changes of a request.
func (g *usageDelta) addRequest(m *SchemaRequest) {
	switch {
	case m.Create != nil:
		h := g.forRole(m.Create.Owner)
		h[usageTables]++
		h[usageDefinitions] += newSequences(m.Create.Table)
		h[usageBytes] += encodedSize(m.Create.Table)
	case m.Alter != nil:
		if old := g.Tables.Get(m.Alter.Base.ID); old != nil {
			g.addDescriptor(old.OID, m.Alter.Table)
			g.forRole(g.ownerOf(old.OID))[usageDefinitions] += newSequences(m.Alter.Table)
		}
	case m.Schema != nil && m.Schema.Schema.ID == 0:
		g.forRole(m.Schema.Owner)[usageSchemas]++
	case m.Definitions != nil:
		for i := range m.Definitions.Set {
			d := &m.Definitions.Set[i]
			if d.OID != 0 {
				g.addDescriptor(d.OID, d)
				continue
			}
			h := g.forRole(m.Definitions.Owner)
			h[usageDefinitions]++
			h[usageBytes] += encodedSize(d)
		}
	case m.Entries != nil:
		for i := range m.Entries.Set {
			g.addEntry(&m.Entries.Set[i])
		}
	case m.Roles != nil:
		g.settings(m.Roles.Settings)
	case m.Claim != nil && m.Claim.First:
		g.forRole(m.Claim.Role)[usageCatalogTxns]++
	case m.Prepare != nil:
		if p := g.catalogTxns[m.Prepare.Txn].withPieces(m.Prepare); p != nil {
			g.delta(p.Delta)
		}
	}
}

func (g *usageDelta) settings(changes []catalog.SettingChange) {
	for i := range changes {
		c := &changes[i]
		known := slices.ContainsFunc(g.state.settings, func(s catalog.Setting) bool {
			return s.Role == c.Role && s.Database == c.Database && s.Name == c.Name
		})
		if !c.Remove && !known {
			g.forRole(g.chargedRole(&c.Setting))[usageSettings]++
		}
	}
}

func (g *usageDelta) delta(d *CatalogDelta) {
	for _, e := range d.Entries {
		g.addEntry(e)
	}
	for _, id := range d.RemovedEntries {
		if old := g.state.Entries.Get(id); old != nil {
			g.forRole(old.Owner).add(old, g.sizes[id], -1)
		}
	}
	for _, t := range d.Tables {
		g.addDescriptor(t.OID, t)
	}
	for _, x := range d.Definitions {
		g.addDescriptor(x.OID, x)
	}
}

// CheckCatalogLimits returns an error if a change exceeds a limit, and nil otherwise. The error is 53400 for a
// role's quota and 54000 for a cluster-wide limit.
func (m *Machine) CheckCatalogLimits(r *SchemaRequest) *pgerror.Error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := &m.st
	if err := cmp.Or(s.checkFencedBytes(r), s.checkSequenceCount(r)); err != nil {
		return err
	}
	g := usageDelta{state: s, of: make(map[object.RoleID]*catalogUsage), entries: make(map[object.OID]*catalog.Entry)}
	g.addRequest(r)
	for id, more := range g.of {
		i := slices.IndexFunc(s.roles, func(r catalog.Role) bool { return r.ID == id })
		if i < 0 || slices.Max(more[:]) <= 0 {
			continue
		}
		has, percent := s.usageOf(id), s.quotaPercent(&s.roles[i])
		if s.isPrivilegedRestore(r) {
			percent = restoreQuotaPercent
		}
		for kind, n := range more {
			if limit := catalogLimits[kind].limit * percent / 100; n > 0 && has[kind]+n > limit {
				return errQuotaExceeded(&s.roles[i], kind, limit, percent)
			}
		}
	}
	return nil
}

// isPrivilegedRestore reports whether r is a step of a RESTORE. Other staging transactions, which ordinary roles can start,
// have no role.
func (s *state) isPrivilegedRestore(r *SchemaRequest) bool {
	if r.Prepare == nil || r.Prepare.Restore == NoRestore {
		return false
	}
	txn := s.catalogTxns[r.Prepare.Txn]
	return txn != nil && txn.Role == catalog.BootstrapRole
}

func errQuotaExceeded(role *catalog.Role, kind, limit, percent int) *pgerror.Error {
	quota := &catalogLimits[kind]
	if role.Superuser || percent == restoreQuotaPercent {
		return pgerror.New(pgerror.ProgramLimitExceeded, "catalog cannot hold more than %d %s", quota.limit, quota.what)
	}
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "role \"%s\" cannot have more than %d %s", role.Name, limit, quota.what).
		WithDetail("The role's quota is %d%% of the cluster-wide limit.", percent).
		WithHint("A superuser can raise the quota with ALTER ROLE ... SET %s = %d.", catalog.QuotaSetting, min(percent+25, 100))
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

// checkFencedBytes limits the total descriptor size of the tables that a request drops, truncates, claims, references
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
	case r.Claim != nil:
		refs = r.Claim.Tables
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
