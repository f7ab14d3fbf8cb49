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

// Methods of the cluster transport. On the wire: append only.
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
	methodConclude
	methodRenew
	methodAwait
	methodPlaces
	methodCancelMoves
	methodInstalled
)

// streamUpdates is the stream of updates that nodes subscribe to.
const streamUpdates = "oracle-updates"

// locateRequest asks where objects live. With confirm, locations below the floor
// are given new versions, so that what they stamp is not refused.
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

// locateAnswer holds a location for each id, zero where there is none, as of a
// state that is at least as new as clock.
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

func appendAssigned(dst []byte, answers []assigned) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(answers)))
	for _, a := range answers {
		var flags byte
		if a.busy {
			flags |= assignedBusy
		}
		if a.barred {
			flags |= assignedBarred
		}
		dst = append(appendLocation(dst, a.location), flags)
	}
	return dst
}

// Flags of an answer to an assignment. On the wire: append only.
const (
	assignedBusy byte = 1 << iota
	assignedBarred
)

func decodeAssigned(b []byte) ([]assigned, error) {
	d := decoder{b: b}
	answers := make([]assigned, d.count())
	for i := range answers {
		answers[i] = assigned{location: d.location()}
		flags := d.byte()
		answers[i].busy, answers[i].barred = flags&assignedBusy != 0, flags&assignedBarred != 0
	}
	return answers, d.end()
}

// appendAssignRequest encodes a request of assignments; their origins follow behind them,
// where there are any.
func appendAssignRequest(dst []byte, items []catalog.Assignment) []byte {
	dst = appendAssignments(dst, items)
	if !slices.ContainsFunc(items, hasOrigin) {
		return dst
	}
	return appendOrigins(dst, items)
}

func decodeAssignRequest(b []byte) ([]catalog.Assignment, error) {
	d := decoder{b: b}
	items := d.assignments()
	if len(d.b) > 0 {
		d.origins(items)
	}
	return items, d.end()
}

// append encodes the answer to a question for values of a sequence.
func (t *taken) append(dst []byte) []byte {
	dst = binary.AppendVarint(appendBool(dst, t.stale), t.first)
	dst = binary.AppendVarint(binary.AppendVarint(dst, t.n), t.step)
	dst = appendBool(binary.AppendVarint(dst, t.Last), t.Called)
	return binary.AppendUvarint(binary.AppendUvarint(dst, t.epoch), t.holder)
}

func decodeTaken(b []byte) (taken, error) {
	d := decoder{b: b}
	t := taken{stale: d.bool(), first: d.varint(), n: d.varint(), step: d.varint()}
	t.Last, t.Called = d.varint(), d.bool()
	t.epoch, t.holder = d.uvarint(), d.uvarint()
	return t, d.end()
}

// appendMoveRequest encodes a request of moves. What it means to pins, who wants it, and
// the sizes of the objects follow where that is not the usual.
func appendMoveRequest(dst []byte, m *catalog.MoveRequest) []byte {
	dst = appendIDs(binary.AppendUvarint(dst, uint64(m.To)), m.IDs)
	if m.Pin == catalog.KeepPins && m.Origin == (catalog.Origin{}) && m.Reasons == nil && m.Bytes == nil {
		return dst
	}
	dst = appendWish(dst, m.Pin, &m.Origin, m.Reasons)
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
	m.Pin, m.Origin, m.Reasons = d.wish(len(m.IDs))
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

// schemaRequest asks for a schema change; one of its pointers is set.
type schemaRequest struct {
	Request     RequestID                 `json:"request"`
	Create      *catalog.TableSpec        `json:"create,omitempty"`
	Alter       *catalog.Change           `json:"alter,omitempty"`
	Drop        *catalog.Drop             `json:"drop,omitempty"`
	Truncate    *catalog.Truncate         `json:"truncate,omitempty"`
	Policy      *catalog.PolicyChange     `json:"policy,omitempty"`
	Partition   *catalog.PartitionChange  `json:"partition,omitempty"`
	Sequence    *catalog.SequenceRestart  `json:"sequence,omitempty"`
	Roles       *catalog.RoleChange       `json:"roles,omitempty"`
	Entries     *catalog.EntryChange      `json:"entries,omitempty"`
	Schema      *catalog.SchemaChange     `json:"schema,omitempty"`
	Definitions *catalog.DefinitionChange `json:"definitions,omitempty"`
	Claim       *claim                    `json:"claim,omitempty"`
	Prepare     *preparation              `json:"prepare,omitempty"`
}

// command returns the log command of the request.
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
		return &truncate{Request: m.Request, Truncate: *m.Truncate}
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
		return &claimDraft{Request: m.Request, Claim: *m.Claim}
	case m.Prepare != nil:
		return &prepareDraft{Request: m.Request, Preparation: *m.Prepare}
	}
	return nil
}

// checkCommand refuses a schema change that the state machine could not work with: before it is proposed, and when it is read from the log.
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
	case *claimDraft:
		return checkClaim(&c.Claim)
	case *prepareDraft:
		return checkPreparation(&c.Preparation)
	}
	return nil
}

// publishable refuses a request of so many bytes that is too much for one entry of the log. A single table, role or entry has
// bounds of its own.
func (m *schemaRequest) publishable(bytes int) error {
	switch {
	case bytes <= maxPublishedBytes, m.Create != nil, m.Alter != nil, m.Entries != nil && len(m.Entries.Set) == 1,
		m.Roles != nil && len(m.Roles.Set)+len(m.Roles.Drop) == 1:
		return nil
	case m.Prepare != nil:
		return pgerror.New(pgerror.ProgramLimitExceeded, "a transaction changes too much of the schema: %d bytes of descriptions", bytes).
			WithDetail("At most %d bytes can be committed at once, those of a thousand tables or more.", maxPublishedBytes).
			WithHint("Commit between the changes.")
	}
	return pgerror.New(pgerror.ProgramLimitExceeded, "a statement changes too much of the schema: %d bytes of descriptions", bytes).
		WithDetail("At most %d bytes can be changed at once, the privileges and comments of some thousand tables.", maxPublishedBytes).
		WithHint("Use several statements, each for some of the objects.")
}

// checkTable refuses descriptors that the state machine could not work with.
func checkTable(t *catalog.Table) error {
	if t == nil || t.Name == "" || len(t.PrimaryKey) == 0 {
		return pgerror.New(pgerror.InternalError, "the description of a table is incomplete")
	}
	for _, c := range t.PrimaryKey {
		if c < 0 || c >= len(t.Columns) {
			return pgerror.New(pgerror.InternalError, "the primary key of a table names column %d of %d", c, len(t.Columns))
		}
	}
	for _, c := range t.Placement.Columns {
		if c < 0 || c >= len(t.PrimaryKey) {
			return pgerror.New(pgerror.InternalError, "the placement of a table names key column %d of %d", c, len(t.PrimaryKey))
		}
	}
	if g := &t.Placement.Group; g.Columns < 0 || g.Columns > len(t.PrimaryKey) || g.Columns > 0 && g.Name == "" {
		return pgerror.New(pgerror.InternalError, "the group of a table has %d of %d key columns", g.Columns, len(t.PrimaryKey))
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.InGroup && !t.FixesGroup(x) {
			return pgerror.New(pgerror.InternalError, "the keys of an index in groups do not say in which")
		}
	}
	return nil
}

// schemaReply is the answer to a schemaRequest. Pending means: ask again, with
// the same request.
type schemaReply struct {
	Pending bool           `json:"pending,omitempty"`
	Created bool           `json:"created,omitempty"`
	Table   object.TableID `json:"table"`
	Numbers *numbers       `json:"numbers,omitempty"`
	Stale   bool           `json:"stale,omitempty"`
	Voided  uint64         `json:"voided,omitempty"` // as in request
	Err     *pgerror.Error `json:"err,omitempty"`
}

// delta is what has changed in the catalog: all of it for who has nothing.
type delta struct {
	Version uint64           `json:"version"`
	Base    uint64           `json:"base,omitempty"` // what it is the difference to
	Full    bool             `json:"full,omitempty"` // what is not in Tables does not exist
	Tables  []*catalog.Table `json:"tables,omitempty"`
	Removed []object.TableID `json:"removed,omitempty"`
	Slots   []byte           `json:"slots,omitempty"` // as appendCluster
	// Policies are all that there are; nil where they are as they were.
	Policies []catalog.Policy  `json:"policies,omitzero"`
	Roles    []catalog.Role    `json:"roles,omitzero"`    // as Policies
	Settings []catalog.Setting `json:"settings,omitzero"` // as Policies
	Schemas  []catalog.Schema  `json:"schemas,omitzero"`  // as Policies
	// Entries are those that are new, or have changed; Disowned are gone.
	Entries  []*catalog.Entry `json:"entries,omitempty"`
	Disowned []object.OID     `json:"disowned,omitempty"`
	// Definitions are those that are new, or have changed; Undefined are gone.
	Definitions []*catalog.Definition `json:"definitions,omitempty"`
	Undefined   []object.OID          `json:"undefined,omitempty"`
}

// difference returns what makes next of old; old may be nil.
func difference(old, next *catalog.Snapshot) *delta {
	d := &delta{Version: next.Version, Full: old == nil}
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
		d.Policies = append([]catalog.Policy{}, next.Policies...)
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
				d.Disowned = append(d.Disowned, id)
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
				d.Undefined = append(d.Undefined, id)
			}
		}
	}
	if old == nil || !slices.Equal(old.Settings, next.Settings) {
		d.Settings = append([]catalog.Setting{}, next.Settings...)
	}
	return d
}

// samePolicy reports whether two descriptions are one: versions are not used twice.
func samePolicy(a, b catalog.Policy) bool { return a.Name == b.Name && a.Version == b.Version }

func sameRole(a, b catalog.Role) bool { return a.ID == b.ID && a.Version == b.Version }

// apply makes the next snapshot.
func (d *delta) apply(old *catalog.Snapshot) (*catalog.Snapshot, error) {
	next := &catalog.Snapshot{
		Version: d.Version, Partitions: old.Partitions, Slots: old.Slots, Policies: old.Policies, Roles: old.Roles, Schemas: old.Schemas, Settings: old.Settings,
		Entries:     make(map[object.OID]*catalog.Entry),
		Definitions: make(map[object.OID]*catalog.Definition), Defined: make(map[catalog.Name]object.OID),
	}
	tables := make(map[object.TableID]*catalog.Table)
	if !d.Full {
		maps.Copy(tables, old.Tables)
		maps.Copy(next.Entries, old.Entries)
		maps.Copy(next.Definitions, old.Definitions)
	}
	for _, id := range d.Disowned {
		delete(next.Entries, id)
	}
	for _, e := range d.Entries {
		next.Entries[e.OID] = e
	}
	for _, id := range d.Undefined {
		delete(next.Definitions, id)
	}
	for _, x := range d.Definitions {
		next.Definitions[x.OID] = x
	}
	for id, x := range next.Definitions {
		next.Defined[x.FullName()] = id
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

// decodeDelta is the inverse of json.Marshal.
func decodeDelta(b []byte) (*delta, error) {
	d := new(delta)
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
