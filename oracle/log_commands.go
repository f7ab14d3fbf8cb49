package oracle

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// Kinds of commands in the oracle's log. The values are stored on disk, so add new ones only at the end.
const (
	kindInitialise byte = iota + 1
	kindAssign
	kindBeginMoves
	kindBeginReleases
	kindFinish
	kindSettled
	kindSequence
	kindCreateTable
	kindAlterTable
	kindDropTables
	kindTruncate
	kindAdvance
	kindBackfillDirectory
	kindPurgeDirectory
	kindRaiseFloor
	kindBeginAllMoves
	kindChangePolicy
	kindChangePartition
	kindAssignWithOrigin
	kindBeginMovesWithOrigin
	kindRestartSequence
	kindChangeRoles
	kindChangeEntries
	kindChangeSchema
	kindClaimForCatalogTxn
	kindPrepareCatalogTxn
	kindFinalizeCatalogTxn
	kindPurgeDirectoryRange
	kindChangeDefinitions
	kindCancelMoves
	kindUnfence
)

// RequestID is a random id that makes a schema change safe to retry. The oracle remembers the outcomes of recent
// requests by this id.
type RequestID [16]byte

// MarshalText writes the id as hexadecimal digits.
func (r RequestID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, r[:]), nil }

// UnmarshalText is the inverse of MarshalText.
func (r *RequestID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(r) {
		return errMalformed
	}
	_, err := hex.Decode(r[:], b)
	return err
}

// logCommand is a command in the oracle's Raft log.
type logCommand interface {
	append(dst []byte) []byte
}

// initialiseCluster is the log command that registers the partitions of a new cluster.
type initialiseCluster struct {
	Partitions []catalog.Partition `json:"partitions"`
}

// assignLocations is the log command that assigns locations to ids that have none. An item with partition 0 never
// creates a directory entry.
type assignLocations struct {
	items []catalog.LocationAssignment
	at    int64 // Unix microseconds for the placement history; 0 if not recorded
}

// assignResult is the result of assignLocations for one id.
type assignResult struct {
	location object.Location
	// busy means that the id cannot be assigned now, because it is being moved or released or its table is fenced.
	// location is then the id's current location, if it has one.
	busy bool
	// disallowed means that the placement rules do not allow the id in the requested partition.
	disallowed bool
}

// beginMoves is the log command that records the intent to move ids to a partition.
type beginMoves struct {
	to  object.PartitionID
	ids []object.ID
	at  int64 // Unix microseconds, for display
	// allOrNothing starts no move if any id is busy or the batch limit is reached. If it is false, as in older
	// logs, each id is handled independently.
	allOrNothing bool
	// batchSize limits the ids per batch; 0 means maxBatchObjects. This field and the fields below apply only if
	// allOrNothing is set.
	batchSize int
	pin       catalog.PinMode
	origin    catalog.PlacementOrigin
	reasons   []string // one per id; if nil, origin's reason applies
	// overBudget is the number of ids at the end of ids that must not start a move, because their tables' move
	// budgets are exhausted.
	overBudget int
}

// cancelMoves is the log command that cancels the moves of partly copied placement groups, which then stay at their
// source. A move that takes only one step still completes.
type cancelMoves struct {
	to  object.PartitionID
	ids []object.ID
}

// beginMoveResult is the result of beginMoves for one id.
type beginMoveResult struct {
	// move identifies the batch that moves the id. If busy is set, it identifies the batch that must finish first.
	// It is then 0 if the batch limit is reached or other ids of the request are busy.
	move object.LocationVersion
	busy bool
	// result is set if the id will not be moved.
	result catalog.MoveResult
	// begun means that this command started the id's move. entryCreated means that it created a directory entry to
	// pin the id.
	begun, entryCreated bool
}

// beginReleases is the log command that records the intent to remove the directory entries of ids that have no
// object.
type beginReleases struct {
	ids []object.ID
}

// finishBatch is the log command that ends a move or release batch after the departed objects have arrived. Fault tests
// refer to this type by name (see package crashpoint).
type finishBatch struct {
	move     object.LocationVersion
	outcomes []moveOutcome // one per id of the batch
	reason   string        // why some objects were not moved
	at       int64         // Unix microseconds, for display
}

// moveOutcome is the outcome for one id of a batch. The values are stored on disk, so add new ones only at the end.
type moveOutcome byte

const (
	outcomeStayed    moveOutcome = iota // move: the object was not found; release: the object exists
	outcomeDeparted                     // the object has left its source
	outcomeDeferred                     // did not fit into the step; the requester must retry
	outcomeNextBatch                    // did not fit into the step; continues in a follow-up batch
	outcomeCopying                      // the group is being copied; the follow-up batch only copies
	outcomeSwitched                     // the group has left its source, which must discard its copy
	outcomeCancelled                    // the group stays and its copy is discarded; never stored
	outcomeLocked                       // the object stays because a transaction has locked it
)

// removeCleanedUpMoves is the log command that removes finished move batches after their source partition has cleaned up. Fault
// tests refer to this type by name (see package crashpoint).
type removeCleanedUpMoves struct {
	moves []object.LocationVersion
}

// allocateSequence is the log command that reserves a block of sequence values.
type allocateSequence struct {
	sequence, state object.OID
	count           uint64
	holder          uint64 // id of the cache that reserves the block
}

type restartSequence struct {
	Request RequestID               `json:"request"`
	Restart catalog.SequenceRestart `json:"restart"`
}

type createTable struct {
	Request RequestID         `json:"request"`
	Spec    catalog.TableSpec `json:"spec"`
}

type alterTable struct {
	Request RequestID           `json:"request"`
	Change  catalog.TableChange `json:"change"`
}

type dropTables struct {
	Request RequestID           `json:"request"`
	Drop    catalog.DropRequest `json:"drop"`
}

type truncateTables struct {
	Request  RequestID               `json:"request"`
	Truncate catalog.TruncateRequest `json:"truncate"`
}

type changePolicy struct {
	Request RequestID                     `json:"request"`
	Change  catalog.PlacementPolicyChange `json:"change"`
}

type changePartition struct {
	Request RequestID               `json:"request"`
	Change  catalog.PartitionChange `json:"change"`
}

type changeRoles struct {
	Request RequestID          `json:"request"`
	Change  catalog.RoleChange `json:"change"`
}

type changeSchema struct {
	Request RequestID            `json:"request"`
	Change  catalog.SchemaChange `json:"change"`
}

type changeDefinitions struct {
	Request RequestID                `json:"request"`
	Change  catalog.DefinitionChange `json:"change"`
}

type changeEntries struct {
	Request RequestID           `json:"request"`
	Change  catalog.EntryChange `json:"change"`
}

type claimForCatalogTxn struct {
	Request RequestID    `json:"request"`
	Claim   claimRequest `json:"claim"`
}

type prepareCatalogTxn struct {
	Request     RequestID       `json:"request"`
	Preparation preparedChanges `json:"preparation"`
}

// finalizeCatalogTxn is the log command that commits or aborts a catalog transaction. Orphaned means that the
// transaction's node is gone, so the tables that it created are unknown. Otherwise CreatedTables lists the new
// tables that partitions may have seen.
type finalizeCatalogTxn struct {
	Txn           object.TransactionID `json:"draft"`
	Commit        bool                 `json:"commit,omitempty"`
	Orphaned      bool                 `json:"lost,omitempty"`
	CreatedTables []object.TableID     `json:"made,omitempty"`
}

// advanceJob is the log command that moves a schema change job to its next phase. Fault tests refer to this type by
// name (see package crashpoint).
type advanceJob struct {
	Job  uint64         `json:"job"`
	From jobPhase       `json:"from"`
	Err  *pgerror.Error `json:"err,omitempty"` // set if verification failed, to roll the job back
}

// backfillDirectory is the log command that creates directory entries for the existing objects of a table that
// stops being static.
type backfillDirectory struct {
	job       uint64
	partition object.PartitionID
	ids       []object.ID
}

// purgeDirectory is the log command that deletes the directory entries of a job's dropped tables. It deletes at
// most limit pages, starting with the table at index from.
type purgeDirectory struct {
	job    uint64
	limit  int
	from   int
	tables int // number of tables to examine; 0 means all
}

// raiseFloor is the log command that raises the version floor as far as possible.
type raiseFloor struct{}

// unfenceTables is the log command that unfences tables that no job or catalog transaction holds.
type unfenceTables struct{}

func appendJSON(dst []byte, kind byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil { // the command types above can always be marshalled
		panic(fmt.Sprintf("oracle: encode log command: %v", err))
	}
	return append(append(dst, kind), text...)
}

func (c *initialiseCluster) append(dst []byte) []byte { return appendJSON(dst, kindInitialise, c) }
func (c *createTable) append(dst []byte) []byte       { return appendJSON(dst, kindCreateTable, c) }
func (c *alterTable) append(dst []byte) []byte        { return appendJSON(dst, kindAlterTable, c) }
func (c *dropTables) append(dst []byte) []byte        { return appendJSON(dst, kindDropTables, c) }
func (c *truncateTables) append(dst []byte) []byte    { return appendJSON(dst, kindTruncate, c) }
func (c *advanceJob) append(dst []byte) []byte        { return appendJSON(dst, kindAdvance, c) }

func (c *changePolicy) append(dst []byte) []byte  { return appendJSON(dst, kindChangePolicy, c) }
func (c *changeRoles) append(dst []byte) []byte   { return appendJSON(dst, kindChangeRoles, c) }
func (c *changeSchema) append(dst []byte) []byte  { return appendJSON(dst, kindChangeSchema, c) }
func (c *changeEntries) append(dst []byte) []byte { return appendJSON(dst, kindChangeEntries, c) }
func (c *changeDefinitions) append(dst []byte) []byte {
	return appendJSON(dst, kindChangeDefinitions, c)
}
func (c *changePartition) append(dst []byte) []byte { return appendJSON(dst, kindChangePartition, c) }
func (c *restartSequence) append(dst []byte) []byte { return appendJSON(dst, kindRestartSequence, c) }

func (c *claimForCatalogTxn) append(dst []byte) []byte {
	return appendJSON(dst, kindClaimForCatalogTxn, c)
}
func (c *prepareCatalogTxn) append(dst []byte) []byte {
	return appendJSON(dst, kindPrepareCatalogTxn, c)
}
func (c *finalizeCatalogTxn) append(dst []byte) []byte {
	return appendJSON(dst, kindFinalizeCatalogTxn, c)
}

func (c *assignLocations) append(dst []byte) []byte {
	if c.at == 0 && !slices.ContainsFunc(c.items, hasOrigin) {
		return appendAssignments(append(dst, kindAssign), c.items)
	}
	dst = binary.AppendVarint(append(dst, kindAssignWithOrigin), c.at)
	return appendOrigins(appendAssignments(dst, c.items), c.items)
}

func hasOrigin(a catalog.LocationAssignment) bool {
	return a.Origin != catalog.PlacementOrigin{} || a.PreviousID != ""
}

// appendOrigins encodes the origins of assignments, followed by the objects' previous ids if any object has one. It
// must be the last part of a message.
func appendOrigins(dst []byte, items []catalog.LocationAssignment) []byte {
	var t stringDictEncoder
	for i := range items {
		dst = t.appendOrigin(dst, &items[i].Origin)
	}
	if slices.ContainsFunc(items, func(a catalog.LocationAssignment) bool { return a.PreviousID != "" }) {
		for i := range items {
			dst = appendString(dst, items[i].PreviousID)
		}
	}
	return dst
}

func (d *decoder) origins(items []catalog.LocationAssignment) {
	t := stringDictDecoder{decoder: d}
	for i := range items {
		items[i].Origin = t.origin()
	}
	if len(d.b) > 0 {
		for i := range items {
			items[i].PreviousID = d.id()
		}
	}
}

func appendAssignments(dst []byte, items []catalog.LocationAssignment) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for _, it := range items {
		dst = appendString(dst, it.ID)
		dst = binary.AppendUvarint(dst, uint64(it.Partition))
	}
	return dst
}

func (d *decoder) assignments() []catalog.LocationAssignment {
	items := make([]catalog.LocationAssignment, 0, d.count())
	for range cap(items) {
		items = append(items, catalog.LocationAssignment{ID: d.id(), Partition: object.PartitionID(d.uint32())})
	}
	return items
}

func (c *beginMoves) append(dst []byte) []byte {
	plain := c.pin == catalog.KeepPins && c.origin == catalog.PlacementOrigin{} && c.reasons == nil && c.overBudget == 0
	switch {
	case !c.allOrNothing:
		dst = append(dst, kindBeginMoves)
	case plain:
		dst = binary.AppendUvarint(append(dst, kindBeginAllMoves), uint64(c.batchSize))
	default:
		dst = binary.AppendUvarint(append(dst, kindBeginMovesWithOrigin), uint64(c.batchSize))
	}
	dst = binary.AppendUvarint(dst, uint64(c.to))
	dst = binary.AppendVarint(appendIDs(dst, c.ids), c.at)
	if !c.allOrNothing || plain {
		return dst
	}
	return appendMoveOptions(binary.AppendUvarint(dst, uint64(c.overBudget)), c.pin, &c.origin, c.reasons)
}

func (d *decoder) beginMoves() *beginMoves {
	return &beginMoves{to: object.PartitionID(d.uint32()), ids: d.ids(), at: d.varint()}
}

func (c *beginReleases) append(dst []byte) []byte {
	return appendIDs(append(dst, kindBeginReleases), c.ids)
}

func (c *cancelMoves) append(dst []byte) []byte {
	return appendIDs(binary.AppendUvarint(append(dst, kindCancelMoves), uint64(c.to)), c.ids)
}

func (c *finishBatch) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindFinish), uint64(c.move))
	dst = appendString(dst, c.reason)
	dst = binary.AppendUvarint(dst, uint64(len(c.outcomes)))
	for _, f := range c.outcomes {
		dst = append(dst, byte(f))
	}
	return binary.AppendVarint(dst, c.at)
}

func (c *removeCleanedUpMoves) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindSettled), uint64(len(c.moves)))
	for _, m := range c.moves {
		dst = binary.AppendUvarint(dst, uint64(m))
	}
	return dst
}

func (c *allocateSequence) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindSequence), uint64(c.sequence))
	dst = binary.AppendUvarint(dst, uint64(c.state))
	return binary.AppendUvarint(binary.AppendUvarint(dst, c.count), c.holder)
}

func (c *backfillDirectory) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindBackfillDirectory), c.job)
	dst = binary.AppendUvarint(dst, uint64(c.partition))
	return appendIDs(dst, c.ids)
}

func (c *purgeDirectory) append(dst []byte) []byte {
	if c.tables == 0 {
		dst = binary.AppendUvarint(append(dst, kindPurgeDirectory), c.job)
		return binary.AppendUvarint(dst, uint64(c.limit))
	}
	dst = binary.AppendUvarint(append(dst, kindPurgeDirectoryRange), c.job)
	dst = binary.AppendUvarint(dst, uint64(c.limit))
	dst = binary.AppendUvarint(dst, uint64(c.from))
	return binary.AppendUvarint(dst, uint64(c.tables))
}

func (c *raiseFloor) append(dst []byte) []byte { return append(dst, kindRaiseFloor) }

func (c *unfenceTables) append(dst []byte) []byte { return append(dst, kindUnfence) }

// decodeCommand is the inverse of logCommand.append.
func decodeCommand(b []byte) (logCommand, error) {
	if len(b) == 0 {
		return nil, errMalformed
	}
	d := &decoder{b: b[1:]}
	switch b[0] {
	case kindInitialise:
		return decodeJSON(d, new(initialiseCluster))
	case kindCreateTable:
		return decodeJSON(d, new(createTable))
	case kindAlterTable:
		return decodeJSON(d, new(alterTable))
	case kindDropTables:
		return decodeJSON(d, new(dropTables))
	case kindTruncate:
		return decodeJSON(d, new(truncateTables))
	case kindAdvance:
		return decodeJSON(d, new(advanceJob))
	case kindChangePolicy:
		return decodeJSON(d, new(changePolicy))
	case kindChangePartition:
		return decodeJSON(d, new(changePartition))
	case kindRestartSequence:
		return decodeJSON(d, new(restartSequence))
	case kindChangeRoles:
		return decodeJSON(d, new(changeRoles))
	case kindChangeSchema:
		return decodeJSON(d, new(changeSchema))
	case kindChangeEntries:
		return decodeJSON(d, new(changeEntries))
	case kindChangeDefinitions:
		return decodeJSON(d, new(changeDefinitions))
	case kindClaimForCatalogTxn:
		return decodeJSON(d, new(claimForCatalogTxn))
	case kindPrepareCatalogTxn:
		return decodeJSON(d, new(prepareCatalogTxn))
	case kindFinalizeCatalogTxn:
		return decodeJSON(d, new(finalizeCatalogTxn))
	}
	c, err := decodeBinary(b[0], d)
	if err != nil {
		return nil, err
	}
	return c, d.end()
}

func decodeJSON[C logCommand](d *decoder, c C) (logCommand, error) {
	err := format.Unmarshal(d.b, c)
	if err == nil {
		err = checkCommand(c)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", errMalformed, err)
	}
	return c, nil
}

func decodeBinary(kind byte, d *decoder) (logCommand, error) {
	switch kind {
	case kindAssign:
		return &assignLocations{items: d.assignments()}, nil
	case kindBeginMoves:
		return d.beginMoves(), nil
	case kindAssignWithOrigin:
		at := d.varint()
		c := &assignLocations{items: d.assignments(), at: at}
		d.origins(c.items)
		return c, nil
	case kindBeginAllMoves, kindBeginMovesWithOrigin:
		each := int(d.uint32())
		c := d.beginMoves()
		c.allOrNothing, c.batchSize = true, each
		if kind == kindBeginMovesWithOrigin {
			c.overBudget = int(d.uint32())
			c.pin, c.origin, c.reasons = d.moveOptions(len(c.ids))
		}
		return c, nil
	case kindBeginReleases:
		return &beginReleases{ids: d.ids()}, nil
	case kindCancelMoves:
		return &cancelMoves{to: object.PartitionID(d.uint32()), ids: d.ids()}, nil
	case kindFinish:
		c := &finishBatch{move: object.LocationVersion(d.uvarint()), reason: string(d.bytes())}
		c.outcomes = make([]moveOutcome, d.count())
		for i := range c.outcomes {
			c.outcomes[i] = moveOutcome(d.byte())
		}
		c.at = d.varint()
		return c, nil
	case kindSettled:
		c := &removeCleanedUpMoves{moves: make([]object.LocationVersion, d.count())}
		for i := range c.moves {
			c.moves[i] = object.LocationVersion(d.uvarint())
		}
		return c, nil
	case kindSequence:
		return &allocateSequence{sequence: object.OID(d.uint32()), state: object.OID(d.uint32()), count: d.uvarint(), holder: d.uvarint()}, nil
	case kindBackfillDirectory:
		return &backfillDirectory{job: d.uvarint(), partition: object.PartitionID(d.uint32()), ids: d.ids()}, nil
	case kindPurgeDirectory:
		return &purgeDirectory{job: d.uvarint(), limit: int(d.uint32())}, nil
	case kindPurgeDirectoryRange:
		return &purgeDirectory{job: d.uvarint(), limit: int(d.uint32()), from: int(d.uint32()), tables: int(d.uint32())}, nil
	case kindRaiseFloor:
		return &raiseFloor{}, nil
	case kindUnfence:
		return &unfenceTables{}, nil
	}
	return nil, fmt.Errorf("%w: command kind %d", errMalformed, kind)
}
