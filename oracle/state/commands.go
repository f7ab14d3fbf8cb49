package state

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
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
	kindChangePolicy
	kindChangePartition
	kindRestartSequence
	kindChangeRoles
	kindChangeEntries
	kindChangeSchema
	kindClaimForCatalogTxn
	kindPrepareCatalogTxn
	kindFinalizeCatalogTxn
	kindChangeDefinitions
	kindCancelMoves
	kindSwapBackupStatus
	kindBeginSlotSplit
	kindSwapCluster
	kindAdvanceSlotSplit
	kindMovePinned
	kindChangePlacementGroup
	kindReturnSequenceValues
	kindChangeConsumer
	kindAdvanceCapture
)

// RequestID is a random id that makes a schema change safe to retry. The oracle remembers the outcomes of recent
// requests by this id.
type RequestID [16]byte

// MarshalText writes the id as hexadecimal digits.
func (r RequestID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, r[:]), nil }

// UnmarshalText is the inverse of MarshalText.
func (r *RequestID) UnmarshalText(b []byte) error {
	if len(b) != 2*len(r) {
		return codec.ErrMalformed
	}
	_, err := hex.Decode(r[:], b)
	return err
}

// Command is a command in the oracle's Raft log. The commands that change the schema come from
// SchemaRequest.Command.
type Command interface {
	append(dst []byte) []byte
}

// InitialiseCluster is the log command that registers the nodes and partitions of a new cluster.
type InitialiseCluster struct {
	Partitions []catalog.Partition `json:"partitions"`
	Cluster    catalog.Cluster     `json:"cluster"`
}

// AssignLocations is the log command that assigns locations to ids that have none. An item with partition 0 never
// creates a directory entry.
type AssignLocations struct {
	Items []catalog.LocationAssignment
	At    int64 // Unix microseconds for the placement history; 0 if not recorded
}

// AssignResult is the result of AssignLocations for one id.
type AssignResult struct {
	Location object.Location
	// Busy means that the id cannot be assigned now, because it is being moved or released or its table is fenced.
	// Location is then the id's current location, if it has one.
	Busy bool
	// Disallowed means that the placement rules do not allow the id in the requested partition.
	Disallowed bool
}

// BeginMoves is the log command that records the intent to move ids to a partition. None of the moves starts if any
// id is busy or the batch limit is reached.
type BeginMoves struct {
	To        object.PartitionID
	IDs       []object.ID
	At        int64 // Unix microseconds, for display
	BatchSize int   // limits the ids per batch; 0 means MaxBatchObjects
	Pin       catalog.PinMode
	Origin    catalog.PlacementOrigin
	Reasons   []string // one per id; if nil, Origin's reason applies
	// OverBudget is the number of ids at the end of IDs that must not start a move, because their tables' move
	// budgets are exhausted.
	OverBudget int
}

// CancelMoves is the log command that cancels the moves of partly copied placement groups, which then stay at their
// source. A move that takes only one step still completes.
type CancelMoves struct {
	To  object.PartitionID
	IDs []object.ID
}

// BeginMoveResult is the result of BeginMoves for one id.
type BeginMoveResult struct {
	// Move identifies the batch that moves the id. If Busy is set, Move instead identifies the batch that must
	// finish first, or is 0 if the id is blocked only by the batch limit or by other busy ids of the request.
	Move object.LocationVersion
	Busy bool
	// Result is set if the id will not be moved.
	Result catalog.MoveResult
	// Begun means that this command started the id's move. EntryCreated means that it created a directory entry to
	// pin the id.
	Begun, EntryCreated bool
}

// BeginReleases is the log command that records the intent to remove the directory entries of ids that have no
// object.
type BeginReleases struct {
	IDs []object.ID
}

// FinishBatch is the log command that ends a move or release batch after the departed objects have arrived. Fault tests
// refer to this type by name (see package crashpoint).
type FinishBatch struct {
	Move     object.LocationVersion
	Outcomes []MoveOutcome // one per id of the batch
	reason   string        // why some objects were not moved
	at       int64         // Unix microseconds, for display
}

// MoveOutcome is the outcome for one id of a batch. The values are stored on disk, so add new ones only at the end.
type MoveOutcome byte

const (
	OutcomeStayed    MoveOutcome = iota // move: the object was not found; release: the object exists
	OutcomeDeparted                     // the object has left its source
	OutcomeDeferred                     // did not fit into the step; the requester must retry
	OutcomeNextBatch                    // did not fit into the step; continues in a follow-up batch
	OutcomeCopying                      // the group is being copied; the follow-up batch only copies
	OutcomeSwitched                     // the group has left its source, which must discard its copy
	OutcomeCancelled                    // the group stays and its copy is discarded; never stored
	OutcomeLocked                       // the object stays because a transaction has locked it
)

// RemoveCleanedUpMoves is the log command that removes finished move batches after their source partition has
// cleaned up. Fault tests refer to this type by name (see package crashpoint).
type RemoveCleanedUpMoves struct {
	Moves []object.LocationVersion
}

// AllocateSequence is the log command that reserves a block of sequence values.
type AllocateSequence struct {
	Sequence, State object.OID // the sequence, and its catalog.Sequence.State
	Count           uint64
	Holder          uint64 // id of the cache that reserves the block; 0 if it keeps no values for later
}

// ReturnSequenceValues is the log command that makes the unused end of a block available again. It has no effect if
// the sequence has been advanced or reset since the block was reserved.
type ReturnSequenceValues struct {
	Sequence, State object.OID
	Epoch           uint64 // SequenceState.Epoch of the block
	Reserved, Used  int64  // the block's last value, and the last one that was used
}

type restartSequence struct {
	Request RequestID               `json:"request"`
	Restart catalog.SequenceRestart `json:"restart"`
}

// CreateTable is the log command that creates a table. Its result is a SchemaChangeResult.
type CreateTable struct {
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
	// VacantAt is the catalog version at which the partition was closed and had no object that requires its region. It
	// is 0 if that was not checked. See Machine.CheckVacant.
	VacantAt uint64 `json:"vacant_at,omitempty"`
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
	Claim   ClaimRequest `json:"claim"`
}

type prepareCatalogTxn struct {
	Request     RequestID       `json:"request"`
	Preparation PreparedChanges `json:"preparation"`
}

// FinalizeCatalogTxn is the log command that commits or aborts a catalog transaction. CreatedTables lists the
// transaction's new tables, which partitions may have seen. Orphaned means that the transaction's node is gone and
// could not supply CreatedTables.
type FinalizeCatalogTxn struct {
	Txn           object.TransactionID `json:"draft"`
	Commit        bool                 `json:"commit,omitempty"`
	Orphaned      bool                 `json:"lost,omitempty"`
	CreatedTables []object.TableID     `json:"made,omitempty"`
	// Slot is set if all CreatedTables have catalog.AutoPolicy with this slot.
	Slot *object.HashSlot `json:"slot,omitempty"`
	// Timestamp is the commit timestamp of the decision object. The history of the catalog has the changes at that time.
	Timestamp hlc.Timestamp `json:"timestamp,omitempty"`
}

// AdvanceJob is the log command that moves a schema change job to its next phase. Fault tests refer to this type by
// name (see package crashpoint).
type AdvanceJob struct {
	Job  uint64         `json:"job"`
	From JobPhase       `json:"from"`
	Err  *pgerror.Error `json:"err,omitempty"` // set if verification failed, to roll the job back
	// Layout is the catalog.Snapshot.Layout at the start of the phase. If a partition was added since, the command does
	// nothing and the phase is repeated. 0 skips this check.
	Layout object.PartitionID `json:"layout,omitempty"`
}

// BackfillDirectory is the log command that creates directory entries for the existing objects of a table that
// stops being static. In a JobPlacementGroup, the ids are those of placement groups, and the result is their
// object.LocationVersion, or 0 if the phase has ended.
type BackfillDirectory struct {
	Job       uint64
	Partition object.PartitionID
	IDs       []object.ID
}

// PurgeDirectory is the log command that deletes the directory entries of a job's dropped tables. It deletes at
// most Limit pages, starting with the table at index From.
type PurgeDirectory struct {
	Job    uint64
	Limit  int
	From   int
	Tables int // number of tables to examine
}

// RaiseFloor is the log command that raises the version floor as far as possible.
type RaiseFloor struct{}

func appendJSON(dst []byte, kind byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil { // the command types above can always be marshalled
		panic(fmt.Sprintf("oracle: encode log command: %v", err))
	}
	return append(append(dst, kind), text...)
}

func (c *InitialiseCluster) append(dst []byte) []byte { return appendJSON(dst, kindInitialise, c) }
func (c *CreateTable) append(dst []byte) []byte       { return appendJSON(dst, kindCreateTable, c) }
func (c *alterTable) append(dst []byte) []byte        { return appendJSON(dst, kindAlterTable, c) }
func (c *dropTables) append(dst []byte) []byte        { return appendJSON(dst, kindDropTables, c) }
func (c *truncateTables) append(dst []byte) []byte    { return appendJSON(dst, kindTruncate, c) }
func (c *AdvanceJob) append(dst []byte) []byte        { return appendJSON(dst, kindAdvance, c) }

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
func (c *FinalizeCatalogTxn) append(dst []byte) []byte {
	return appendJSON(dst, kindFinalizeCatalogTxn, c)
}

func (c *AssignLocations) append(dst []byte) []byte {
	dst = binary.AppendVarint(append(dst, kindAssign), c.At)
	return codec.AppendOrigins(codec.AppendAssignments(dst, c.Items), c.Items)
}

func (c *BeginMoves) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindBeginMoves), uint64(c.BatchSize))
	dst = binary.AppendUvarint(dst, uint64(c.To))
	dst = binary.AppendVarint(wire.AppendStrings(dst, c.IDs), c.At)
	return codec.AppendMoveOptions(binary.AppendUvarint(dst, uint64(c.OverBudget)), c.Pin, &c.Origin, c.Reasons)
}

func (c *BeginReleases) append(dst []byte) []byte {
	return wire.AppendStrings(append(dst, kindBeginReleases), c.IDs)
}

func (c *CancelMoves) append(dst []byte) []byte {
	return wire.AppendStrings(binary.AppendUvarint(append(dst, kindCancelMoves), uint64(c.To)), c.IDs)
}

func (c *FinishBatch) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindFinish), uint64(c.Move))
	dst = wire.AppendBytes(dst, c.reason)
	dst = binary.AppendUvarint(dst, uint64(len(c.Outcomes)))
	for _, f := range c.Outcomes {
		dst = append(dst, byte(f))
	}
	return binary.AppendVarint(dst, c.at)
}

func (c *RemoveCleanedUpMoves) append(dst []byte) []byte {
	return wire.AppendUvarints(append(dst, kindSettled), c.Moves)
}

func (c *AllocateSequence) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindSequence), uint64(c.Sequence))
	dst = binary.AppendUvarint(dst, uint64(c.State))
	return binary.AppendUvarint(binary.AppendUvarint(dst, c.Count), c.Holder)
}

func (c *ReturnSequenceValues) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindReturnSequenceValues), uint64(c.Sequence))
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(c.State)), c.Epoch)
	return binary.AppendVarint(binary.AppendVarint(dst, c.Reserved), c.Used)
}

func (c *BackfillDirectory) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindBackfillDirectory), c.Job)
	dst = binary.AppendUvarint(dst, uint64(c.Partition))
	return wire.AppendStrings(dst, c.IDs)
}

func (c *PurgeDirectory) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindPurgeDirectory), c.Job)
	dst = binary.AppendUvarint(dst, uint64(c.Limit))
	dst = binary.AppendUvarint(dst, uint64(c.From))
	return binary.AppendUvarint(dst, uint64(c.Tables))
}

func (c *RaiseFloor) append(dst []byte) []byte { return append(dst, kindRaiseFloor) }

// EncodeCommand returns the encoding of c, which is proposed to the oracle's Raft group.
func EncodeCommand(c Command) []byte { return c.append(nil) }

// DecodeCommand is the inverse of EncodeCommand. It rejects commands that the state machine cannot apply.
func DecodeCommand(b []byte) (Command, error) {
	if len(b) == 0 {
		return nil, codec.ErrMalformed
	}
	switch b[0] {
	case kindInitialise:
		return decodeJSON(b[1:], new(InitialiseCluster))
	case kindCreateTable:
		return decodeJSON(b[1:], new(CreateTable))
	case kindAlterTable:
		return decodeJSON(b[1:], new(alterTable))
	case kindDropTables:
		return decodeJSON(b[1:], new(dropTables))
	case kindTruncate:
		return decodeJSON(b[1:], new(truncateTables))
	case kindAdvance:
		return decodeJSON(b[1:], new(AdvanceJob))
	case kindChangePolicy:
		return decodeJSON(b[1:], new(changePolicy))
	case kindChangePartition:
		return decodeJSON(b[1:], new(changePartition))
	case kindChangePlacementGroup:
		return decodeJSON(b[1:], new(changePlacementGroup))
	case kindRestartSequence:
		return decodeJSON(b[1:], new(restartSequence))
	case kindChangeRoles:
		return decodeJSON(b[1:], new(changeRoles))
	case kindChangeSchema:
		return decodeJSON(b[1:], new(changeSchema))
	case kindChangeEntries:
		return decodeJSON(b[1:], new(changeEntries))
	case kindChangeDefinitions:
		return decodeJSON(b[1:], new(changeDefinitions))
	case kindClaimForCatalogTxn:
		return decodeJSON(b[1:], new(claimForCatalogTxn))
	case kindPrepareCatalogTxn:
		return decodeJSON(b[1:], new(prepareCatalogTxn))
	case kindSwapCluster:
		return decodeJSON(b[1:], new(SwapCluster))
	case kindBeginSlotSplit:
		return decodeJSON(b[1:], new(BeginSlotSplit))
	case kindAdvanceSlotSplit:
		return decodeJSON(b[1:], new(AdvanceSlotSplit))
	case kindSwapBackupStatus:
		return decodeJSON(b[1:], new(SwapBackupStatus))
	case kindChangeConsumer:
		return decodeJSON(b[1:], new(ChangeConsumer))
	case kindAdvanceCapture:
		return decodeJSON(b[1:], new(AdvanceCapture))
	case kindFinalizeCatalogTxn:
		return decodeJSON(b[1:], new(FinalizeCatalogTxn))
	}
	d := codec.NewDecoder(b[1:])
	c, err := decodeBinary(b[0], &d)
	if err != nil {
		return nil, err
	}
	return c, d.Done()
}

func decodeJSON[C Command](text []byte, c C) (Command, error) {
	err := format.Unmarshal(text, c)
	if err == nil {
		err = checkCommand(c)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", codec.ErrMalformed, err)
	}
	return c, nil
}

func decodeBinary(kind byte, d *codec.Decoder) (Command, error) {
	switch kind {
	case kindAssign:
		at := d.Varint()
		c := &AssignLocations{Items: d.Assignments(), At: at}
		d.Origins(c.Items)
		return c, nil
	case kindBeginMoves:
		c := &BeginMoves{BatchSize: int(d.Uvarint32()), To: object.PartitionID(d.Uvarint32()), IDs: d.IDs(), At: d.Varint(), OverBudget: int(d.Uvarint32())}
		c.Pin, c.Origin, c.Reasons = d.MoveOptions(len(c.IDs))
		return c, nil
	case kindBeginReleases:
		return &BeginReleases{IDs: d.IDs()}, nil
	case kindMovePinned:
		return &MovePinned{New: object.PartitionID(d.Uvarint32()), Back: d.Byte() != 0, IDs: d.IDs(), At: d.Varint()}, nil
	case kindCancelMoves:
		return &CancelMoves{To: object.PartitionID(d.Uvarint32()), IDs: d.IDs()}, nil
	case kindFinish:
		c := &FinishBatch{Move: object.LocationVersion(d.Uvarint()), reason: string(d.Bytes())}
		c.Outcomes = make([]MoveOutcome, d.ItemCount())
		for i := range c.Outcomes {
			c.Outcomes[i] = MoveOutcome(d.Byte())
		}
		c.at = d.Varint()
		return c, nil
	case kindSettled:
		c := &RemoveCleanedUpMoves{Moves: make([]object.LocationVersion, d.ItemCount())}
		for i := range c.Moves {
			c.Moves[i] = object.LocationVersion(d.Uvarint())
		}
		return c, nil
	case kindSequence:
		return &AllocateSequence{Sequence: object.OID(d.Uvarint32()), State: object.OID(d.Uvarint32()), Count: d.Uvarint(), Holder: d.Uvarint()}, nil
	case kindReturnSequenceValues:
		return &ReturnSequenceValues{Sequence: object.OID(d.Uvarint32()), State: object.OID(d.Uvarint32()), Epoch: d.Uvarint(), Reserved: d.Varint(), Used: d.Varint()}, nil
	case kindBackfillDirectory:
		return &BackfillDirectory{Job: d.Uvarint(), Partition: object.PartitionID(d.Uvarint32()), IDs: d.IDs()}, nil
	case kindPurgeDirectory:
		return &PurgeDirectory{Job: d.Uvarint(), Limit: int(d.Uvarint32()), From: int(d.Uvarint32()), Tables: int(d.Uvarint32())}, nil
	case kindRaiseFloor:
		return &RaiseFloor{}, nil
	}
	return nil, fmt.Errorf("%w: command kind %d", codec.ErrMalformed, kind)
}

// NewFinishBatch returns the command that records the result of a batch's departure. reason explains why some objects were
// not moved, and at is the time in Unix microseconds.
func NewFinishBatch(move object.LocationVersion, departed *command.DepartResult, reason string, at int64) *FinishBatch {
	c := &FinishBatch{Move: move, Outcomes: make([]MoveOutcome, len(departed.Objects)), reason: reason, at: at}
	for i := range departed.Objects {
		switch o := &departed.Objects[i]; {
		case o.Copy == command.Switched:
			c.Outcomes[i] = OutcomeSwitched
		case o.Gone:
			c.Outcomes[i] = OutcomeDeparted
		case o.Copy.Incomplete():
			c.Outcomes[i] = OutcomeCopying
		case o.Deferred, o.Copy == command.CaughtUp:
			c.Outcomes[i] = OutcomeNextBatch
		case o.Locked:
			c.Outcomes[i] = OutcomeLocked
		}
	}
	return c
}

// NewFinishDiscard returns the command that finishes a batch whose step is DiscardStep. groups is the number of
// placement groups in the batch.
func NewFinishDiscard(move object.LocationVersion, groups int) *FinishBatch {
	return &FinishBatch{Move: move, Outcomes: slices.Repeat([]MoveOutcome{OutcomeDeparted}, groups)}
}
