package state

import (
	"encoding/binary"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/oracle/codec"
)

// Each key in the oracle's storage space starts with one of these prefix bytes. They are stored on disk, so
// existing values must not change.
const (
	keyCounters         = 'k' // the counters struct
	keyCluster          = 'c' // partitions and slots
	keyTable            = 't' // table id -> descriptor
	keySequence         = 'n' // sequence state OID -> SequenceState
	keyDirectory        = 'd' // first object id of a page -> directory page
	keyBusy             = 'v' // object id -> version of the batch that contains it
	keyBatch            = 'm' // move version -> batch
	keyMoveHistory      = 'h' // move version -> summary of the finished move
	keyJob              = 'j' // job id -> schema change job
	keyRequest          = 'r' // request number -> request and its outcome
	keyPolicy           = 'y' // name -> plugin placement policy
	keyRole             = 'u' // id -> role
	keySettings         = 'g' // all settings of roles and databases
	keyPlacementHistory = 'p' // object id -> earlier placements
	keyEntry            = 'e' // oid -> catalog entry
	keySchema           = 's' // oid -> schema
	keyCatalogTxn       = 'x' // number -> claims of a catalog transaction
	keyDefinition       = 'f' // oid -> definition
	keyFenceState       = 'w' // table id -> version and fence, overriding the stored descriptor
	keyBackupStatus     = 'b' // BackupStatus
	keyClusterRecord    = 'l' // catalog.Cluster
	keyPinnedGroup      = 'G' // id of a placement group that has a catalog.NodePin -> nothing
	keyCapture          = 'C' // Capture
	keyConsumer         = 'N' // kind, 0, name -> changelog.Consumer
	keyForwardDelta     = 'F' // timestamp, offset -> CatalogDelta
	keyBackwardDelta    = 'B' // timestamp, offset -> the CatalogDelta that undoes it
	keySequenceHistory  = 'Q' // timestamp, sequence state OID -> changelog.SequenceVersion
)

// Limits on the oracle's state, other than the directory.
const (
	maxPartitions      = catalog.MaxPartitions
	maxPolicies        = 1000
	maxRoles           = 10000
	MaxBatches         = 256  // in-flight move and release batches; no more are started at this limit
	maxPendingCleanups = 1024 // finished batches of moves whose source is not cleaned up; at this limit no move starts
	MaxBatchObjects    = 4096 // ids in one batch
	maxJobs            = 64
	maxJobsWithAuto    = 900     // including the jobs on auto tables; less than maxRequests
	maxHistory         = 1000    // finished moves that ssmr.moves shows
	maxRequests        = 1000    // remembered outcomes of schema change requests
	MaxPastPlacements  = 16      // placements of an object that are kept in addition to the current one
	MaxSequenceBlock   = 1 << 20 // values in one AllocateSequence
	MaxRequestObjects  = 1 << 14 // ids in one log command
	MaxMoveObjects     = 1 << 12 // ids in one move request, which starts atomically
)

// counters holds the scalar fields of the oracle's state, which are stored under one key.
type counters struct {
	// Clock is the oracle's logical clock: the last version that was issued. It is the index of a log entry, or a
	// higher number if log entries needed several versions.
	Clock uint64
	// Floor is the version floor. Partitions may have discarded their records of ids that left them before this
	// version.
	Floor object.LocationVersion
	// Forgettable counts the ids that have left a partition since the version floor was last raised.
	Forgettable uint64
	NextOID     object.OID
	NextRequest uint64
	// Catalog is the catalog version: the value of Clock at the last catalog change.
	Catalog uint64
	// Initialised is true once the cluster's partitions and slots are registered.
	Initialised bool
}

func (c *counters) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, c.Clock)
	dst = binary.AppendUvarint(dst, uint64(c.Floor))
	dst = binary.AppendUvarint(dst, c.Forgettable)
	dst = binary.AppendUvarint(dst, uint64(c.NextOID))
	dst = binary.AppendUvarint(dst, c.NextRequest)
	dst = binary.AppendUvarint(dst, c.Catalog)
	return wire.AppendBool(dst, c.Initialised)
}

func decodeCounters(b []byte) (counters, error) {
	d := codec.NewDecoder(b)
	c := counters{Clock: d.Uvarint(), Floor: object.LocationVersion(d.Uvarint()), Forgettable: d.Uvarint()}
	c.NextOID, c.NextRequest, c.Catalog = object.OID(d.Uvarint32()), d.Uvarint(), d.Uvarint()
	c.Initialised = d.Flag()
	return c, d.Done()
}

// MoveBatch is an in-flight move or release of ids that leave one partition together.
type MoveBatch struct {
	Move    object.LocationVersion
	Release bool
	done    bool // the objects have arrived; the source still has to clean up
	Table   object.TableID
	From    object.PartitionID
	To      object.PartitionID // 0 for a release
	IDs     []object.ID        // nil once the batch is done
	started int64              // Unix microseconds, for display
	pin     catalog.PinMode
	origin  catalog.PlacementOrigin
	reasons []string // one per id; nil if origin's reason applies or the batch is done
	Step    GroupMoveStep
}

// GroupMoveStep is the action that a batch performs on placement groups that are too large to move in one step. The
// values are stored on disk, so add new ones only at the end.
type GroupMoveStep byte

const (
	MoveStep    GroupMoveStep = iota // moves objects, and starts or switches over a copy
	DiscardStep                      // discards the copy at the source; the groups are live at the destination
	CopyStep                         // only copies rows
)

// state returns the user-visible state of an unfinished batch with this step.
func (s GroupMoveStep) state() catalog.MoveState {
	switch s {
	case CopyStep:
		return catalog.MoveCopying
	case DiscardStep:
		return catalog.MoveDiscarding
	}
	return catalog.MovePending
}

// originOf returns the requester and the reason for moving the batch's ith id.
func (b *MoveBatch) originOf(i int) catalog.PlacementOrigin {
	o := b.origin
	if b.reasons != nil {
		o.Reason = b.reasons[i]
	}
	return o
}

// state is the in-memory part of the oracle's state, which is everything except the directory. Only Apply changes
// it, under Machine.mu.
type state struct {
	counters
	cluster    catalog.Cluster           // copy-on-write
	partitions []catalog.Partition       // copy-on-write
	slots      []object.Location         // copy-on-write
	policies   []catalog.PlacementPolicy // sorted by name; copy-on-write
	roles      []catalog.Role            // sorted by name; copy-on-write
	settings   []catalog.Setting         // role and database settings; copy-on-write
	schemas    catalog.SchemaSet
	catalog.Objects
	// placementGroups and groupedEntries are derived from the tables. See deriveGroups.
	placementGroups, groupedEntries catalog.TableMap
	groupsSource                    catalog.TableMap                         // the GroupedTables that they were derived from
	renames                         map[catalog.QualifiedName]object.TableID // the new names of the tables that jobs are renaming
	usage                           map[object.RoleID]catalogUsage           // of the objects that each role owns; not maintained by Preview
	usedBytes                       int                                      // the sum of usageBytes over all roles
	// sizes holds the stored size in bytes of each table descriptor and definition.
	sizes        map[object.OID]int
	sequences    map[object.OID]SequenceState
	batches      map[object.LocationVersion]*MoveBatch
	unfinished   int            // number of batches that are not done
	history      []catalog.Move // oldest first
	jobs         map[uint64]*SchemaJob
	requests     map[RequestID]*RequestRecord
	requestOrder []*RequestRecord // the values of requests, oldest first
	catalogTxns  map[object.TransactionID]*catalogTxnRecord
	reservations map[catalog.QualifiedName]object.TransactionID // names reserved by catalog transactions
	claimedOIDs  []claimedOIDRange                              // OID ranges of all catalog transactions, ascending
	prepared     *catalogTxnRecord                              // the catalog transaction that is committing, or nil
	pinnedGroups map[catalog.PinnedGroup]object.ID              // the placement groups of cluster.GroupPins; copy-on-write
	backupStatus BackupStatus
	capture      Capture
	consumers    map[string]changelog.Consumer // by storage key
	recorded     *catalog.Snapshot             // the catalog at the end of the history; nil unless capture is recording
}

func newState() state {
	return state{
		counters:     counters{NextOID: firstOID, NextRequest: 1},
		roles:        catalog.PredefinedRoles(),
		schemas:      catalog.NewSchemaSet(catalog.SystemSchemas()...),
		renames:      make(map[catalog.QualifiedName]object.TableID),
		usage:        make(map[object.RoleID]catalogUsage),
		sizes:        make(map[object.OID]int),
		sequences:    make(map[object.OID]SequenceState),
		batches:      make(map[object.LocationVersion]*MoveBatch),
		jobs:         make(map[uint64]*SchemaJob),
		requests:     make(map[RequestID]*RequestRecord),
		catalogTxns:  make(map[object.TransactionID]*catalogTxnRecord),
		reservations: make(map[catalog.QualifiedName]object.TransactionID),
		pinnedGroups: make(map[catalog.PinnedGroup]object.ID),
		consumers:    make(map[string]changelog.Consumer),
	}
}

const firstOID = catalog.FirstOID

// applyContext is the context for applying one log entry: the state, and the storage batch that receives its
// changes.
type applyContext struct {
	*state
	store          *batchWriter
	directory      directory
	index          uint64
	timestamps     *hlc.Counter
	updates        []LocationUpdate
	finished       []*FinishedMove
	changed        bool // the driver and waiting requests must be woken
	catalogChanged bool // a new catalog version must be published
	// invalidated identifies the caches whose sequence blocks the current command has invalidated by setting, restarting
	// or dropping a sequence. See SequenceState.Holder.
	invalidated uint64

	// roleAt is built on first use, because one command may need thousands of lookups.
	roleAt    map[object.RoleID]int // index into roles by role id
	firstRole *catalog.Role         // &roles[0] when roleAt was built; detects a replaced slice
}

// newApplyContext returns the context for the log entry at index. If b is nil, only s is changed, and the directory
// must not be used.
func newApplyContext(s *state, b *storage.Batch, index uint64) *applyContext {
	store := &batchWriter{b: b}
	return &applyContext{state: s, store: store, directory: directory{store: store}, index: index}
}

// tick advances the logical clock and returns the new version.
func (t *applyContext) tick() uint64 {
	t.Clock = t.peekTick()
	return t.Clock
}

// peekTick returns the version that the next tick will return.
func (t *applyContext) peekTick() uint64 { return max(t.Clock+1, t.index) }

// activeBatch returns the in-flight batch that contains id, or nil.
func (t *applyContext) activeBatch(id object.ID) *MoveBatch {
	b, _ := t.activeBatchStatus(id)
	return b
}

// activeBatchStatus is like activeBatch, but also reports whether the id's move was cancelled.
func (t *applyContext) activeBatchStatus(id object.ID) (b *MoveBatch, cancelled bool) {
	if t.unfinished == 0 {
		return nil, false
	}
	v, found := t.store.get(t.store.key(keyBusy, id))
	if !found {
		return nil, false
	}
	d := codec.NewDecoder(v)
	move := object.LocationVersion(d.Uvarint())
	cancelled = d.Len() > 0 && d.Flag()
	b = t.batches[move]
	if d.Done() != nil || b == nil {
		t.store.fail(fmt.Errorf("oracle: object belongs to nonexistent move %d", move))
	}
	return b, cancelled
}

// cancel marks the move of a placement group as cancelled. The group stays at its source if it is still there when
// the current step ends.
func (t *applyContext) cancel(id object.ID, b *MoveBatch) {
	if !b.Release && b.Step != DiscardStep && t.Tables.Get(id.Table()) == nil {
		t.store.set(t.store.key(keyBusy, id), wire.AppendBool(binary.AppendUvarint(nil, uint64(b.Move)), true))
	}
}

func (t *applyContext) setBusy(id object.ID, move object.LocationVersion) {
	t.store.set(t.store.key(keyBusy, id), binary.AppendUvarint(nil, uint64(move)))
}

func (t *applyContext) deleteBusy(id object.ID) { t.store.delete(t.store.key(keyBusy, id)) }

func (t *applyContext) saveBatch(b *MoveBatch) {
	t.store.set(numberKey(keyBatch, uint64(b.Move)), b.append(nil))
}

func (b *MoveBatch) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(b.Move))
	dst = wire.AppendBool(wire.AppendBool(dst, b.Release), b.done)
	dst = binary.AppendUvarint(dst, uint64(b.Table))
	dst = binary.AppendUvarint(dst, uint64(b.From))
	dst = binary.AppendUvarint(dst, uint64(b.To))
	dst = binary.AppendVarint(wire.AppendStrings(dst, b.IDs), b.started)
	if b.pin == catalog.KeepPins && b.origin == (catalog.PlacementOrigin{}) && b.reasons == nil && b.Step == MoveStep {
		return dst
	}
	dst = codec.AppendMoveOptions(dst, b.pin, &b.origin, b.reasons)
	if b.Step != MoveStep {
		dst = append(dst, byte(b.Step))
	}
	return dst
}

func decodeBatch(v []byte) (*MoveBatch, error) {
	d := codec.NewDecoder(v)
	b := &MoveBatch{Move: object.LocationVersion(d.Uvarint()), Release: d.Flag(), done: d.Flag()}
	b.Table = object.TableID(d.Uvarint32())
	b.From, b.To = object.PartitionID(d.Uvarint32()), object.PartitionID(d.Uvarint32())
	b.IDs, b.started = d.IDs(), d.Varint()
	if d.Len() > 0 {
		b.pin, b.origin, b.reasons = d.MoveOptions(len(b.IDs))
	}
	if d.Len() > 0 {
		b.Step = GroupMoveStep(d.Byte())
	}
	return b, d.Done()
}

// placementDescriptor returns the descriptor that governs placement for a table id or placement group id, or nil if
// the id is unknown.
func (s *state) placementDescriptor(id object.TableID) *catalog.Table {
	if t := s.Tables.Get(id); t != nil {
		return t
	}
	s.deriveGroups()
	return s.placementGroups.Get(id)
}

// home returns the partition that static placement computes for an object, or 0 if the table is not static.
func (s *state) home(id object.ID) object.PartitionID {
	t := s.placementDescriptor(id.Table())
	if t == nil || !t.Placement.Static || len(s.slots) == 0 {
		return 0
	}
	return s.slots[t.Slot(id)].Partition
}

func (s *state) partition(p object.PartitionID) *catalog.Partition {
	for i := range s.partitions {
		if s.partitions[i].ID == p {
			return &s.partitions[i]
		}
	}
	return nil
}

// allowed reports whether the placement rules of t allow partition p to receive id. A staged table is bound only to the
// regions of the nodes, because the partitions get their other restored options only when the restore commits.
func (s *state) allowed(t *catalog.Table, id object.ID, p object.PartitionID) bool {
	described := s.partition(p)
	if described == nil {
		return false
	}
	_, ok := s.cluster.Allows(t, id, described)
	if ok || !s.isStaged(t.ID) || s.cluster.IsDedicated(p) {
		return ok
	}
	_, ok = s.cluster.AllowsRegion(t, id, described)
	return ok || !s.cluster.HasRegions()
}
