package oracle

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Method numbers for the cluster transport. They are part of the wire format, so add new ones only at the end.
const (
	methodLocate uint16 = 0x0201 + iota
	methodAssign
	methodRelease
	methodMove
	methodSequence
	methodSchema
	methodCatalog
	methodInitialise
	methodMoves
	methodHistory
	methodFinalize
	methodRenew
	methodFenceWait
	methodPlaces
	methodCancelMoves
	methodInstalled
)

// streamUpdates names the stream on which nodes receive location and catalog updates.
const streamUpdates = "oracle-updates"

// locateRequest asks for the locations of objects. If confirm is set, locations below the version floor get new
// versions, so that partitions accept commands that carry them.
type locateRequest struct {
	confirm bool
	ids     []object.ID
}

func (m *locateRequest) append(dst []byte) []byte {
	return appendIDs(appendBool(dst, m.confirm), m.ids)
}

func decodeLocateRequest(b []byte) (*locateRequest, error) {
	d := decoder{b: b}
	m := &locateRequest{confirm: d.bool(), ids: d.ids()}
	return m, d.end()
}

// locateAnswer holds one location per id, which is zero if the id has none. The locations come from a state at
// least as new as clock.
type locateAnswer struct {
	clock     uint64
	locations []object.Location
}

func (m *locateAnswer) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, m.clock)
	dst = binary.AppendUvarint(dst, uint64(len(m.locations)))
	for _, l := range m.locations {
		dst = appendLocation(dst, l)
	}
	return dst
}

func decodeLocateAnswer(b []byte) (*locateAnswer, error) {
	d := decoder{b: b}
	m := &locateAnswer{clock: d.uvarint()}
	m.locations = make([]object.Location, d.count())
	for i := range m.locations {
		m.locations[i] = d.location()
	}
	return m, d.end()
}

func appendAssigned(dst []byte, answers []assignResult) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(answers)))
	for _, a := range answers {
		var flags byte
		if a.busy {
			flags |= assignedBusy
		}
		if a.disallowed {
			flags |= assignedDisallowed
		}
		dst = append(appendLocation(dst, a.location), flags)
	}
	return dst
}

// Flags in the encoding of an assignResult. They are part of the wire format, so add new ones only at the end.
const (
	assignedBusy byte = 1 << iota
	assignedDisallowed
)

func decodeAssigned(b []byte) ([]assignResult, error) {
	d := decoder{b: b}
	answers := make([]assignResult, d.count())
	for i := range answers {
		answers[i] = assignResult{location: d.location()}
		flags := d.byte()
		answers[i].busy, answers[i].disallowed = flags&assignedBusy != 0, flags&assignedDisallowed != 0
	}
	return answers, d.end()
}

// appendAssignRequest encodes assignments, followed by their origins if any assignment has one.
func appendAssignRequest(dst []byte, items []catalog.LocationAssignment) []byte {
	dst = appendAssignments(dst, items)
	if !slices.ContainsFunc(items, hasOrigin) {
		return dst
	}
	return appendOrigins(dst, items)
}

func decodeAssignRequest(b []byte) ([]catalog.LocationAssignment, error) {
	d := decoder{b: b}
	items := d.assignments()
	if len(d.b) > 0 {
		d.origins(items)
	}
	return items, d.end()
}

// append encodes the reply to a request for sequence values.
func (t *sequenceAllocation) append(dst []byte) []byte {
	dst = binary.AppendVarint(appendBool(dst, t.stale), t.first)
	dst = binary.AppendVarint(binary.AppendVarint(dst, t.n), t.step)
	dst = appendBool(binary.AppendVarint(dst, t.Last), t.Called)
	return binary.AppendUvarint(binary.AppendUvarint(dst, t.epoch), t.holder)
}

func decodeSequenceAllocation(b []byte) (sequenceAllocation, error) {
	d := decoder{b: b}
	t := sequenceAllocation{stale: d.bool(), first: d.varint(), n: d.varint(), step: d.varint()}
	t.Last, t.Called = d.varint(), d.bool()
	t.epoch, t.holder = d.uvarint(), d.uvarint()
	return t, d.end()
}

// appendMoveRequest encodes a move request. The pin mode, origin, reasons and object sizes are omitted if all have
// their default values.
func appendMoveRequest(dst []byte, m *catalog.MoveRequest) []byte {
	dst = appendIDs(binary.AppendUvarint(dst, uint64(m.To)), m.IDs)
	if m.Pin == catalog.KeepPins && m.Origin == (catalog.PlacementOrigin{}) && m.Reasons == nil && m.Bytes == nil {
		return dst
	}
	dst = appendMoveOptions(dst, m.Pin, &m.Origin, m.Reasons)
	dst = binary.AppendUvarint(dst, uint64(len(m.Bytes)))
	for _, n := range m.Bytes {
		dst = binary.AppendUvarint(dst, uint64(max(n, 0)))
	}
	return dst
}

func decodeMoveRequest(b []byte) (*catalog.MoveRequest, error) {
	d := decoder{b: b}
	m := &catalog.MoveRequest{To: object.PartitionID(d.uint32()), IDs: d.ids()}
	if len(d.b) == 0 {
		return m, d.end()
	}
	m.Pin, m.Origin, m.Reasons = d.moveOptions(len(m.IDs))
	count := d.count()
	if count != 0 && count != len(m.IDs) {
		return nil, errMalformed
	}
	for range count {
		m.Bytes = append(m.Bytes, int64(d.uvarint()&math.MaxInt64))
	}
	return m, d.end()
}

// appendMoveResults encodes the results of a move: one byte each.
func appendMoveResults(dst []byte, results []catalog.MoveResult) []byte {
	for _, r := range results {
		dst = append(dst, byte(r))
	}
	return dst
}

func decodeMoveResults(b []byte) []catalog.MoveResult {
	results := make([]catalog.MoveResult, len(b))
	for i, c := range b {
		results[i] = catalog.MoveResult(c)
	}
	return results
}

// schemaRequest requests a schema change. Exactly one of its pointer fields is set.
type schemaRequest struct {
	Request     RequestID                      `json:"request"`
	Create      *catalog.TableSpec             `json:"create,omitempty"`
	Alter       *catalog.TableChange           `json:"alter,omitempty"`
	Drop        *catalog.DropRequest           `json:"drop,omitempty"`
	Truncate    *catalog.TruncateRequest       `json:"truncate,omitempty"`
	Policy      *catalog.PlacementPolicyChange `json:"policy,omitempty"`
	Partition   *catalog.PartitionChange       `json:"partition,omitempty"`
	Sequence    *catalog.SequenceRestart       `json:"sequence,omitempty"`
	Roles       *catalog.RoleChange            `json:"roles,omitempty"`
	Entries     *catalog.EntryChange           `json:"entries,omitempty"`
	Schema      *catalog.SchemaChange          `json:"schema,omitempty"`
	Definitions *catalog.DefinitionChange      `json:"definitions,omitempty"`
	Claim       *claimRequest                  `json:"claim,omitempty"`
	Prepare     *preparedChanges               `json:"prepare,omitempty"`
}

// command validates the request and returns its log command.
func (m *schemaRequest) command() (logCommand, error) {
	c := m.unchecked()
	return c, checkCommand(c)
}

func (m *schemaRequest) unchecked() logCommand {
	switch {
	case m.Create != nil:
		return &createTable{Request: m.Request, Spec: *m.Create}
	case m.Alter != nil:
		return &alterTable{Request: m.Request, Change: *m.Alter}
	case m.Drop != nil:
		return &dropTables{Request: m.Request, Drop: *m.Drop}
	case m.Truncate != nil:
		return &truncateTables{Request: m.Request, Truncate: *m.Truncate}
	case m.Policy != nil:
		return &changePolicy{Request: m.Request, Change: *m.Policy}
	case m.Partition != nil:
		return &changePartition{Request: m.Request, Change: *m.Partition}
	case m.Sequence != nil:
		return &restartSequence{Request: m.Request, Restart: *m.Sequence}
	case m.Roles != nil:
		return &changeRoles{Request: m.Request, Change: *m.Roles}
	case m.Entries != nil:
		return &changeEntries{Request: m.Request, Change: *m.Entries}
	case m.Schema != nil:
		return &changeSchema{Request: m.Request, Change: *m.Schema}
	case m.Definitions != nil:
		return &changeDefinitions{Request: m.Request, Change: *m.Definitions}
	case m.Claim != nil:
		return &claimForCatalogTxn{Request: m.Request, Claim: *m.Claim}
	case m.Prepare != nil:
		return &prepareCatalogTxn{Request: m.Request, Preparation: *m.Prepare}
	}
	return nil
}

// checkCommand rejects schema changes that the state machine cannot apply. It runs before a command is proposed and
// again when the command is decoded from the log.
func checkCommand(c logCommand) error {
	switch c := c.(type) {
	case nil:
		return errMalformed
	case *createTable:
		return cmp.Or(checkTable(c.Spec.Table), checkComments(catalog.TableClass, c.Spec.Comments))
	case *alterTable:
		return checkTable(c.Change.Table)
	case *dropTables:
		return cmp.Or(checkEntries(&catalog.EntryChange{Set: c.Drop.Entries}), checkRoles(&catalog.RoleChange{Set: c.Drop.Roles}))
	case *changePolicy:
		return checkPolicy(&c.Change)
	case *changePartition:
		return checkLimits(&c.Change.Limits)
	case *changeRoles:
		return checkRoles(&c.Change)
	case *changeEntries:
		return checkEntries(&c.Change)
	case *changeSchema:
		return checkSchema(&c.Change)
	case *changeDefinitions:
		return checkDefinitions(&c.Change)
	case *claimForCatalogTxn:
		return checkClaim(&c.Claim)
	case *prepareCatalogTxn:
		return checkPreparation(&c.Preparation)
	}
	return nil
}

// checkSize rejects a request whose encoded size is too large for one log entry. Requests for a single table, role
// or catalog entry are exempt, because they have their own limits.
func (m *schemaRequest) checkSize(bytes int) error {
	switch {
	case bytes <= maxPublishedBytes, m.Create != nil, m.Alter != nil, m.Entries != nil && len(m.Entries.Set) == 1,
		m.Roles != nil && len(m.Roles.Set)+len(m.Roles.Drop) == 1:
		return nil
	case m.Prepare != nil:
		return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one transaction: %d bytes of descriptors", bytes).
			WithDetail("A transaction can commit at most %d bytes of descriptors, which is enough for a thousand tables or more.", maxPublishedBytes).
			WithHint("Split the changes into several transactions.")
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement: %d bytes of descriptors", bytes).
		WithDetail("A statement can change at most %d bytes, which is enough for the privileges and comments of a few thousand tables.", maxPublishedBytes).
		WithHint("Split the objects across several statements.")
}

// checkTable rejects table descriptors that the state machine cannot use.
func checkTable(t *catalog.Table) error {
	if t == nil || t.Name == "" || len(t.PrimaryKey) == 0 {
		return pgerror.New(pgerror.InternalError, "table descriptor is incomplete")
	}
	for _, c := range t.PrimaryKey {
		if c < 0 || c >= len(t.Columns) {
			return pgerror.New(pgerror.InternalError, "primary key refers to column %d, but the table has %d columns", c, len(t.Columns))
		}
	}
	for _, c := range t.Placement.Columns {
		if c < 0 || c >= len(t.PrimaryKey) {
			return pgerror.New(pgerror.InternalError, "placement refers to key column %d, but the primary key has %d columns", c, len(t.PrimaryKey))
		}
	}
	if g := &t.Placement.Group; g.Columns < 0 || g.Columns > len(t.PrimaryKey) || g.Columns > 0 && g.Name == "" {
		return pgerror.New(pgerror.InternalError, "invalid placement group with %d of %d primary key columns", g.Columns, len(t.PrimaryKey))
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.InGroup && !t.HasGroupColumns(x) {
			return pgerror.New(pgerror.InternalError, "key of an index stored in placement groups does not determine the group")
		}
	}
	return nil
}

// schemaReply is the reply to a schemaRequest. If Pending is set, the client must send the same request again.
type schemaReply struct {
	Pending  bool           `json:"pending,omitempty"`
	Created  bool           `json:"created,omitempty"`
	Table    object.TableID `json:"table"`
	Reserved *idCounters    `json:"numbers,omitempty"`
	Stale    bool           `json:"stale,omitempty"`
	Voided   uint64         `json:"voided,omitempty"` // see applyContext.voided
	Err      *pgerror.Error `json:"err,omitempty"`
}

// catalogDelta is the difference between two catalog versions, or the full catalog for a node that has no known
// version.
type catalogDelta struct {
	Version uint64           `json:"version"`
	Base    uint64           `json:"base,omitempty"` // the catalog version that the delta applies to
	Full    bool             `json:"full,omitempty"` // the delta replaces the whole catalog
	Tables  []*catalog.Table `json:"tables,omitempty"`
	Removed []object.TableID `json:"removed,omitempty"`
	Slots   []byte           `json:"slots,omitempty"` // partitions and slots, encoded by appendCluster
	// Policies is the complete list of placement policies, or nil if the list is unchanged.
	Policies []catalog.PlacementPolicy `json:"policies,omitzero"`
	Roles    []catalog.Role            `json:"roles,omitzero"`    // complete list; nil if unchanged
	Settings []catalog.Setting         `json:"settings,omitzero"` // complete list; nil if unchanged
	Schemas  []catalog.Schema          `json:"schemas,omitzero"`  // complete list; nil if unchanged
	// Entries lists the new and changed catalog entries, and RemovedEntries the deleted ones.
	Entries        []*catalog.Entry `json:"entries,omitempty"`
	RemovedEntries []object.OID     `json:"disowned,omitempty"`
	// Definitions lists the new and changed definitions, and RemovedDefinitions the deleted ones.
	Definitions        []*catalog.Definition `json:"definitions,omitempty"`
	RemovedDefinitions []object.OID          `json:"undefined,omitempty"`
}

// diffCatalogs returns the delta that turns old into next. If old is nil, it returns a full delta.
func diffCatalogs(old, next *catalog.Snapshot) *catalogDelta {
	d := &catalogDelta{Version: next.Version, Full: old == nil}
	if old != nil {
		d.Base = old.Version
	}
	for id, t := range next.Tables {
		if old == nil || old.Tables[id] == nil || old.Tables[id].Version != t.Version {
			d.Tables = append(d.Tables, t)
		}
	}
	if old != nil {
		for id := range old.Tables {
			if next.Tables[id] == nil {
				d.Removed = append(d.Removed, id)
			}
		}
	}
	if len(next.Slots) > 0 && (old == nil || len(old.Slots) == 0 || &old.Slots[0] != &next.Slots[0] || &old.Partitions[0] != &next.Partitions[0]) {
		d.Slots = appendCluster(nil, next.Partitions, next.Slots)
	}
	if old == nil || !slices.EqualFunc(old.Policies, next.Policies, samePolicy) {
		d.Policies = append([]catalog.PlacementPolicy{}, next.Policies...)
	}
	if old == nil || !slices.EqualFunc(old.Roles, next.Roles, sameRole) {
		d.Roles = append([]catalog.Role{}, next.Roles...)
	}
	if old == nil || !slices.Equal(old.Schemas, next.Schemas) {
		d.Schemas = append([]catalog.Schema{}, next.Schemas...)
	}
	for id, e := range next.Entries {
		if old == nil || old.Entries[id] == nil || old.Entries[id].Version != e.Version {
			d.Entries = append(d.Entries, e)
		}
	}
	if old != nil {
		for id := range old.Entries {
			if next.Entries[id] == nil {
				d.RemovedEntries = append(d.RemovedEntries, id)
			}
		}
	}
	for id, x := range next.Definitions {
		if old == nil || old.Definitions[id] == nil || old.Definitions[id].Version != x.Version {
			d.Definitions = append(d.Definitions, x)
		}
	}
	if old != nil {
		for id := range old.Definitions {
			if next.Definitions[id] == nil {
				d.RemovedDefinitions = append(d.RemovedDefinitions, id)
			}
		}
	}
	if old == nil || !slices.Equal(old.Settings, next.Settings) {
		d.Settings = append([]catalog.Setting{}, next.Settings...)
	}
	return d
}

// samePolicy reports whether two placement policies are identical. Comparing versions suffices because versions are
// never reused.
func samePolicy(a, b catalog.PlacementPolicy) bool { return a.Name == b.Name && a.Version == b.Version }

func sameRole(a, b catalog.Role) bool { return a.ID == b.ID && a.Version == b.Version }

// apply returns the catalog that results from applying the delta to old.
func (d *catalogDelta) apply(old *catalog.Snapshot) (*catalog.Snapshot, error) {
	next := &catalog.Snapshot{
		Version: d.Version, Partitions: old.Partitions, Slots: old.Slots, Policies: old.Policies, Roles: old.Roles, Schemas: old.Schemas, Settings: old.Settings,
		Entries:     make(map[object.OID]*catalog.Entry),
		Definitions: make(map[object.OID]*catalog.Definition), DefinitionOIDs: make(map[catalog.QualifiedName]object.OID),
	}
	tables := make(map[object.TableID]*catalog.Table)
	if !d.Full {
		maps.Copy(tables, old.Tables)
		maps.Copy(next.Entries, old.Entries)
		maps.Copy(next.Definitions, old.Definitions)
	}
	for _, id := range d.RemovedEntries {
		delete(next.Entries, id)
	}
	for _, e := range d.Entries {
		next.Entries[e.OID] = e
	}
	for _, id := range d.RemovedDefinitions {
		delete(next.Definitions, id)
	}
	for _, x := range d.Definitions {
		next.Definitions[x.OID] = x
	}
	for id, x := range next.Definitions {
		next.DefinitionOIDs[x.FullName()] = id
	}
	for _, id := range d.Removed {
		delete(tables, id)
	}
	for _, t := range d.Tables {
		tables[t.ID] = t
		if was := old.Tables[t.ID]; was != nil && was.Version == t.Version {
			tables[t.ID] = was // plans compare descriptors by identity
		}
	}
	next.SetTables(tables)
	next.Groups, next.GroupedEntries = catalog.GroupsOf(next.Tables), catalog.GroupedEntriesOf(next.Tables)
	if d.Policies != nil {
		next.Policies = d.Policies
	}
	if d.Roles != nil {
		next.Roles = d.Roles
	}
	if d.Schemas != nil {
		next.Schemas = d.Schemas
	}
	if d.Settings != nil {
		next.Settings = d.Settings
	}
	if len(d.Slots) > 0 {
		var err error
		if next.Partitions, next.Slots, err = decodeCluster(d.Slots); err != nil {
			return nil, err
		}
	}
	return next, nil
}

// decodeDelta decodes and validates a JSON-encoded catalogDelta.
func decodeDelta(b []byte) (*catalogDelta, error) {
	d := new(catalogDelta)
	if err := format.Unmarshal(b, d); err != nil {
		return nil, errMalformed
	}
	for _, t := range d.Tables {
		if err := checkTable(t); err != nil {
			return nil, err
		}
	}
	return d, nil
}
