package state

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Every node keeps the catalog in memory, so the catalog has a memory budget. Each non-superuser has a quota, so that no role can
// exhaust the budget for the others. The leader checks both before it proposes a change, so concurrent changes may together
// exceed them.

const (
	// The memory of a table, definition or schema is estimated as objectBytes, plus bytesPerStoredByte for each byte of its stored
	// descriptor. That covers the indexes, and the copies in the oracle's replica, the node's catalog and a partition.
	objectBytes        = 3 << 10
	bytesPerStoredByte = 11
	// temporaryPercent is the part of the budget that temporary objects may use, even if others have exhausted the budget.
	temporaryPercent = 12
	// defaultQuotaPercent is a role's quota if catalog.QuotaSetting is not set.
	defaultQuotaPercent = 50
	// restoreQuotaPercent is the part of the budget that a RESTORE may fill. No quota applies to it. The original may have had higher quotas, and its copy may need
	// more than the whole capacity: OIDs can be longer, and an empty database keeps its schema until the commit.
	restoreQuotaPercent = 125
)

// catalogUsage is the amount of catalog capacity that a role uses, by kind of resource.
type catalogUsage [numUsageKinds]int

const (
	usageBytes = iota
	usageSettings
	usageCatalogTxns
	numUsageKinds
)

// Nodes without format.LargeCatalogs reject a command that would exceed these numbers, so all replicas must do the same.
const (
	oldMaxTables      = 10000
	oldMaxSchemas     = 10000
	oldMaxDefinitions = 40000
)

func (s *state) reachedOldCap(count, limit int) bool {
	return count >= limit && !s.cluster.Has(format.LargeCatalogs)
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
	bytes := sign * objectCost(e, s.sizes[id])
	h[usageBytes] += bytes
	s.usedBytes += bytes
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

// objectCost estimates the memory of the catalog object that e belongs to. stored is the size of its stored descriptor.
func objectCost(e *catalog.Entry, stored int) int {
	return objectBytes + bytesPerStoredByte*stored + entryCopies*entryBytes(e)
}

// entryCopies is the number of copies that a node has of an entry or a role. Partitions have none.
const entryCopies = 2

// rolesCost estimates the memory of roles. It counts against the budget, but against no quota.
func rolesCost(roles ...catalog.Role) (bytes int) {
	const role, secret, membership, defaults, grant = 100, 150, 8, 50, 16
	for i := range roles {
		r := &roles[i]
		bytes += role + len(r.Comment) + membership*len(r.MemberOf)
		bytes += max(len(r.Secret), secret) // so that a full catalog still lets a role get a password
		for _, d := range r.DefaultPrivileges {
			bytes += defaults + grant*len(d.ACL)
		}
	}
	return entryCopies * bytes
}

// CatalogBytes returns the estimated memory of the catalog, which counts against the budget.
func (m *Machine) CatalogBytes() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.catalogBytes()
}

func (s *state) catalogBytes() int { return s.usedBytes + rolesCost(s.roles...) }

// entryBytes returns the approximate size of a catalog entry.
func entryBytes(e *catalog.Entry) int {
	const entry, grant = 100, 50
	n := entry + grant*(len(e.ACL)+e.Limits.Overrides())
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
	// unowned is the growth of the roles in bytes.
	unowned int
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

// addEntry accounts for a new or replaced catalog entry. It ignores the cost of storing the defaults that a change replaces, so
// that a full catalog still lets them be revoked.
func (g *usageDelta) addEntry(e *catalog.Entry) {
	if g.state.Entries.Get(e.OID) != nil || e.OID < catalog.FirstOID {
		old := *g.SharedEntry(e.OID, e.Class)
		if e.ACL != nil {
			old.ACL = old.Privileges()
		}
		g.forRole(old.Owner)[usageBytes] -= objectCost(&old, g.sizes[e.OID])
	}
	g.forRole(e.Owner)[usageBytes] += objectCost(e, g.sizes[e.OID])
	g.entries[e.OID] = e
}

// addDescriptor accounts for a new or replaced descriptor of a table or definition.
func (g *usageDelta) addDescriptor(id object.OID, description any) {
	owner := g.ownerOf(id)
	if e := g.entries[id]; e != nil {
		owner = e.Owner
	}
	g.forRole(owner)[usageBytes] += bytesPerStoredByte * (encodedSize(description) - g.sizes[id])
}

// addTable is addDescriptor for a table. It ignores a change that adds only flags and digits, so that a full catalog still
// lets a table be truncated or lose a column.
func (g *usageDelta) addTable(id object.OID, t *catalog.Table) {
	if old := g.TableByOID(id); old == nil || liveSize(t) > liveSize(old) || len(t.Columns) > len(old.Columns) {
		g.addDescriptor(id, t)
	}
}

// liveSize is Table.Size without the generated names of dropped columns.
func liveSize(t *catalog.Table) int {
	size := t.Size()
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Dropped {
			size -= len(c.Name)
		}
	}
	return size
}

// addObjects accounts for n new objects, whose descriptors have the given total size.
func (g *usageDelta) addObjects(owner object.RoleID, n, stored int) {
	g.forRole(owner)[usageBytes] += n*objectCost(new(catalog.Entry), 0) + bytesPerStoredByte*stored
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
		g.addObjects(m.Create.Owner, 1+newSequences(m.Create.Table), encodedSize(m.Create.Table))
	case m.Alter != nil:
		if old := g.Tables.Get(m.Alter.Base.ID); old != nil {
			g.addTable(old.OID, m.Alter.Table)
			g.addObjects(g.ownerOf(old.OID), newSequences(m.Alter.Table), 0)
		}
	case m.Schema != nil && m.Schema.Schema.ID == 0:
		g.addObjects(m.Schema.Owner, 1, 0)
	case m.Definitions != nil:
		for i := range m.Definitions.Set {
			d := &m.Definitions.Set[i]
			if d.OID != 0 {
				g.addDescriptor(d.OID, d)
				continue
			}
			g.addObjects(m.Definitions.Owner, 1, encodedSize(d))
		}
	case m.Entries != nil:
		for i := range m.Entries.Set {
			g.addEntry(&m.Entries.Set[i])
		}
	case m.Roles != nil:
		g.settings(m.Roles.Settings)
		for _, r := range m.Roles.Set {
			g.unowned += rolesCost(r)
			if i := slices.IndexFunc(g.roles, func(old catalog.Role) bool { return old.ID == r.ID }); i >= 0 {
				g.unowned -= rolesCost(g.roles[i])
			}
		}
	case m.Claim != nil && m.Claim.First:
		g.forRole(m.Claim.Role)[usageCatalogTxns]++
	case m.Prepare != nil:
		g.delta(m.Prepare.Delta)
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
			g.forRole(old.Owner)[usageBytes] -= objectCost(old, g.sizes[id])
		}
	}
	for _, t := range d.Tables {
		g.addTable(t.OID, t)
	}
	if d.Roles != nil {
		g.unowned += rolesCost(d.Roles...) - rolesCost(g.roles...)
	}
	for _, x := range d.Definitions {
		g.addDescriptor(x.OID, x)
	}
}

// CheckCatalogLimits returns an error if a change exceeds a limit, and nil otherwise. budget is in bytes. The error is 53400 for a
// role's quota and 54000 for a cluster-wide limit.
func (m *Machine) CheckCatalogLimits(r *SchemaRequest, budget int) *pgerror.Error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	s := &m.st
	if r.Prepare != nil {
		whole := s.catalogTxns[r.Prepare.Txn].withPieces(r.Prepare)
		if whole == nil || whole.IsPiece() {
			return nil
		}
		r = &SchemaRequest{Prepare: whole}
	}
	g := usageDelta{state: s, of: make(map[object.RoleID]*catalogUsage), entries: make(map[object.OID]*catalog.Entry)}
	g.addRequest(r)
	limits := catalogUsage{usageBytes: budget, usageSettings: catalog.MaxSettings, usageCatalogTxns: MaxCatalogTxns}
	if s.isPrivilegedRestore(r) {
		return g.checkBudget(s.catalogBytes(), budget, restoreQuotaPercent)
	}
	err := cmp.Or(g.checkQuotas(s.usageOf, limits), g.checkBudget(s.catalogBytes(), budget, 100))
	if err != nil && s.addsOnlyTemporary(r) {
		used, total := s.temporaryUsage()
		limits[usageBytes] = budget * temporaryPercent / 100
		usageOf := func(role object.RoleID) catalogUsage { return catalogUsage{usageBytes: used[role]} }
		if g.checkQuotas(usageOf, limits) == nil && g.checkBudget(total, budget, temporaryPercent) == nil {
			return nil
		}
	}
	return err
}

// checkBudget fails if the change would raise used above a percentage of the budget.
func (g *usageDelta) checkBudget(used, budget, percent int) *pgerror.Error {
	growth := g.unowned
	for _, more := range g.of {
		growth += more[usageBytes]
	}
	if growth <= 0 || used+growth <= budget*percent/100 {
		return nil
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "catalog is full").
		WithDetail("Tables and other objects use %d kB of the memory budget of %d kB, and the change needs %d kB.", used>>10, budget>>10, growth>>10+1).
		WithHint("Drop unused objects, or raise limits.catalog or limits.memory on all nodes.")
}

// checkQuotas fails if the change would take a role beyond its share of one of the limits.
func (g *usageDelta) checkQuotas(usageOf func(object.RoleID) catalogUsage, limits catalogUsage) *pgerror.Error {
	for id, more := range g.of {
		i := slices.IndexFunc(g.roles, func(r catalog.Role) bool { return r.ID == id })
		if i < 0 || slices.Max(more[:]) <= 0 {
			continue
		}
		role := &g.roles[i]
		has, percent := usageOf(id), g.quotaPercent(role)
		for kind, n := range more {
			exempt := kind == usageBytes && role.Superuser // checkBudget has the better message
			if limit := limits[kind] * percent / 100; n > 0 && has[kind]+n > limit && !exempt {
				return errQuotaExceeded(role, kind, limit, percent)
			}
		}
	}
	return nil
}

// addsOnlyTemporary reports whether all objects that a request creates or replaces are in temporary schemas.
func (s *state) addsOnlyTemporary(r *SchemaRequest) bool {
	d := new(CatalogDelta)
	switch {
	case r.Create != nil:
		d.Tables = append(d.Tables, r.Create.Table)
	case r.Alter != nil:
		d.Tables = append(d.Tables, r.Alter.Table)
	case r.Schema != nil:
		return r.Schema.Schema.IsTemporary()
	case r.Definitions != nil:
		for i := range r.Definitions.Set {
			d.Definitions = append(d.Definitions, &r.Definitions.Set[i])
		}
	case r.Entries != nil:
		for i := range r.Entries.Set {
			d.Entries = append(d.Entries, &r.Entries.Set[i])
		}
	case r.Prepare != nil && r.Prepare.Delta.Roles == nil:
		d = r.Prepare.Delta
	default:
		return false
	}
	snap := s.snapshot()
	snap.Schemas.Update(d.SchemaChanges(s.schemas))
	schemaOf := make(map[object.OID]object.OID)
	for _, t := range d.Tables {
		schemaOf[t.OID] = t.Schema
	}
	for _, x := range d.Definitions {
		schemaOf[x.OID] = x.Schema
	}
	return !slices.ContainsFunc(d.Tables, func(t *catalog.Table) bool { return !snap.Temporary(t) }) &&
		!slices.ContainsFunc(d.Definitions, func(x *catalog.Definition) bool { return !snap.TemporarySchema(x.Schema) }) &&
		!slices.ContainsFunc(d.Entries, func(e *catalog.Entry) bool { return !snap.TemporarySchema(cmp.Or(schemaOf[e.OID], snap.SchemaOf(e))) })
}

// temporaryUsage returns the bytes of the temporary objects, by owner and in total. It visits all schemas, and is needed only
// after a limit was reached.
func (s *state) temporaryUsage() (byOwner map[object.RoleID]int, total int) {
	byOwner = make(map[object.RoleID]int)
	add := func(id object.OID) {
		if e := s.Entries.Get(id); e != nil {
			bytes := objectCost(e, s.sizes[id])
			byOwner[e.Owner] += bytes
			total += bytes
		}
	}
	for schema := range s.schemas.All() {
		if !schema.IsTemporary() {
			continue
		}
		add(schema.ID)
		for _, t := range s.TablesIn(schema.ID) {
			add(t.OID)
		}
		for _, d := range s.DefinitionsIn(schema.ID) {
			add(d.OID)
		}
	}
	return byOwner, total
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
	what := [numUsageKinds]string{
		usageBytes: "bytes of tables and other objects in the catalog", usageSettings: "settings", usageCatalogTxns: "transactions that change the schema",
	}[kind]
	if role.Superuser {
		return pgerror.New(pgerror.ProgramLimitExceeded, "catalog cannot hold more than %d %s", limit, what)
	}
	return pgerror.New(pgerror.ConfigurationLimitExceeded, "role \"%s\" cannot have more than %d %s", role.Name, limit, what).
		WithDetail("The role's quota is %d%% of the cluster-wide limit.", percent).
		WithHint("A superuser can raise the quota with ALTER ROLE ... SET %s = %d.", catalog.QuotaSetting, min(percent+25, 100))
}
