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
	kindAdopt
	kindClean
	kindRaiseFloor
	kindBeginWhole
	kindChangePolicy
	kindChangePartition
	kindAssignFrom
	kindBeginFrom
	kindRestartSequence
	kindChangeRoles
	kindChangeEntries
	kindChangeSchema
	kindClaimDraft
	kindPrepareDraft
	kindConcludeDraft
	kindCleanFrom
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
type initialise struct {
	Partitions []catalog.Partition `json:"partitions"`
}

// assignLocations is the log command that assigns locations to ids that have none. An item with partition 0 never
// creates a directory entry.
type assign struct {
	items []catalog.Assignment
	at    int64 // Unix microseconds for the placement history; 0 if not recorded
}

// assignResult is the result of assignLocations for one id.
type assigned struct {
	location object.Location
	// busy means that the id cannot be assigned now, because it is being moved or released or its table is fenced.
	// location is then the id's current location, if it has one.
	busy bool
	// disallowed means that the placement rules do not allow the id in the requested partition.
	barred bool
}

// beginMoves is the log command that records the intent to move ids to a partition.
type beginMoves struct {
	to  object.PartitionID
	ids []object.ID
	at  int64 // Unix microseconds, for display
	// allOrNothing starts no move if any id is busy or the batch limit is reached. If it is false, as in older
	// logs, each id is handled independently.
	whole bool
	// batchSize limits the ids per batch; 0 means maxBatchObjects. This field and the fields below apply only if
	// allOrNothing is set.
	each    int
	pin     catalog.PinMode
	origin  catalog.Origin
	reasons []string // one per id; if nil, origin's reason applies
	// overBudget is the number of ids at the end of ids that must not start a move, because their tables' move
	// budgets are exhausted.
	unpaid int
}

// cancelMoves is the log command that cancels the moves of partly copied placement groups, which then stay at their
// source. A move that takes only one step still completes.
type cancelMoves struct {
	to  object.PartitionID
	ids []object.ID
}

// beginMoveResult is the result of beginMoves for one id.
type intent struct {
	// move identifies the batch that moves the id. If busy is set, it identifies the batch that must finish first.
	// It is then 0 if the batch limit is reached or other ids of the request are busy.
	move object.LocationVersion
	busy bool
	// result is set if the id will not be moved.
	result catalog.MoveResult
	// begun means that this command started the id's move. entryCreated means that it created a directory entry to
	// pin the id.
	begun, made bool
}

// beginReleases is the log command that records the intent to remove the directory entries of ids that have no
// object.
type beginReleases struct {
	ids []object.ID
}

// finish is the log command that ends a move or release batch after the departed objects have arrived. Fault tests
// refer to this type by name (see package crashpoint).
type finish struct {
	move   object.LocationVersion
	fates  []fate // one per id of the batch
	reason string // why some objects were not moved
	at     int64  // Unix microseconds, for display
}

// moveOutcome is the outcome for one id of a batch. The values are stored on disk, so add new ones only at the end.
type fate byte

const (
	stays     fate = iota // move: the object was not found; release: the object exists
	gone                  // the object has left its source
	deferred              // did not fit into the step; the requester must retry
	follows               // did not fit into the step; continues in a follow-up batch
	copying               // the group is being copied; the follow-up batch only copies
	switched              // the group has left its source, which must discard its copy
	cancelled             // the group stays and its copy is discarded; never stored
	locked                // the object stays because a transaction has locked it
)

// settled is the log command that removes finished move batches after their source partition has cleaned up. Fault
// tests refer to this type by name (see package crashpoint).
type settled struct {
	moves []object.LocationVersion
}

// allocateSequence is the log command that reserves a block of sequence values.
type allocate struct {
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
	Request RequestID      `json:"request"`
	Change  catalog.Change `json:"change"`
}

type dropTables struct {
	Request RequestID    `json:"request"`
	Drop    catalog.Drop `json:"drop"`
}

type truncate struct {
	Request  RequestID        `json:"request"`
	Truncate catalog.Truncate `json:"truncate"`
}

type changePolicy struct {
	Request RequestID            `json:"request"`
	Change  catalog.PolicyChange `json:"change"`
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

type claimDraft struct {
	Request RequestID `json:"request"`
	Claim   claim     `json:"claim"`
}

type prepareDraft struct {
	Request     RequestID   `json:"request"`
	Preparation preparation `json:"preparation"`
}

// finalizeCatalogTxn is the log command that commits or aborts a catalog transaction. Orphaned means that the
// transaction's node is gone, so the tables that it created are unknown. Otherwise CreatedTables lists the new
// tables that partitions may have seen.
type concludeDraft struct {
	Draft  object.TransactionID `json:"draft"`
	Commit bool                 `json:"commit,omitempty"`
	Lost   bool                 `json:"lost,omitempty"`
	Made   []object.TableID     `json:"made,omitempty"`
}

// advance is the log command that moves a schema change job to its next phase. Fault tests refer to this type by
// name (see package crashpoint).
type advance struct {
	Job  uint64         `json:"job"`
	From phase          `json:"from"`
	Err  *pgerror.Error `json:"err,omitempty"` // set if verification failed, to roll the job back
}

// backfillDirectory is the log command that creates directory entries for the existing objects of a table that
// stops being static.
type adopt struct {
	job       uint64
	partition object.PartitionID
	ids       []object.ID
}

// purgeDirectory is the log command that deletes the directory entries of a job's dropped tables. It deletes at
// most limit pages, starting with the table at index from.
type clean struct {
	job    uint64
	limit  int
	from   int
	tables int // number of tables to examine; 0 means all
}

// raiseFloor is the log command that raises the version floor as far as possible.
type raiseFloor struct{}

// unfenceTables is the log command that unfences tables that no job or catalog transaction holds.
type unfence struct{}

func appendJSON(dst []byte, kind byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil { // the command types above can always be marshalled
		panic(fmt.Sprintf("oracle: encode log command: %v", err))
	}
	return append(append(dst, kind), text...)
}

func (c *initialise) append(dst []byte) []byte  { return appendJSON(dst, kindInitialise, c) }
func (c *createTable) append(dst []byte) []byte { return appendJSON(dst, kindCreateTable, c) }
func (c *alterTable) append(dst []byte) []byte  { return appendJSON(dst, kindAlterTable, c) }
func (c *dropTables) append(dst []byte) []byte  { return appendJSON(dst, kindDropTables, c) }
func (c *truncate) append(dst []byte) []byte    { return appendJSON(dst, kindTruncate, c) }
func (c *advance) append(dst []byte) []byte     { return appendJSON(dst, kindAdvance, c) }

func (c *changePolicy) append(dst []byte) []byte  { return appendJSON(dst, kindChangePolicy, c) }
func (c *changeRoles) append(dst []byte) []byte   { return appendJSON(dst, kindChangeRoles, c) }
func (c *changeSchema) append(dst []byte) []byte  { return appendJSON(dst, kindChangeSchema, c) }
func (c *changeEntries) append(dst []byte) []byte { return appendJSON(dst, kindChangeEntries, c) }
func (c *changeDefinitions) append(dst []byte) []byte {
	return appendJSON(dst, kindChangeDefinitions, c)
}
func (c *changePartition) append(dst []byte) []byte { return appendJSON(dst, kindChangePartition, c) }
func (c *restartSequence) append(dst []byte) []byte { return appendJSON(dst, kindRestartSequence, c) }

func (c *claimDraft) append(dst []byte) []byte    { return appendJSON(dst, kindClaimDraft, c) }
func (c *prepareDraft) append(dst []byte) []byte  { return appendJSON(dst, kindPrepareDraft, c) }
func (c *concludeDraft) append(dst []byte) []byte { return appendJSON(dst, kindConcludeDraft, c) }

func (c *assign) append(dst []byte) []byte {
	if c.at == 0 && !slices.ContainsFunc(c.items, hasOrigin) {
		return appendAssignments(append(dst, kindAssign), c.items)
	}
	dst = binary.AppendVarint(append(dst, kindAssignFrom), c.at)
	return appendOrigins(appendAssignments(dst, c.items), c.items)
}

func hasOrigin(a catalog.Assignment) bool { return a.Origin != catalog.Origin{} || a.Was != "" }

// appendOrigins encodes the origins of assignments, followed by the objects' previous ids if any object has one. It
// must be the last part of a message.
func appendOrigins(dst []byte, items []catalog.Assignment) []byte {
	var t texts
	for i := range items {
		dst = t.appendOrigin(dst, &items[i].Origin)
	}
	if slices.ContainsFunc(items, func(a catalog.Assignment) bool { return a.Was != "" }) {
		for i := range items {
			dst = appendString(dst, items[i].Was)
		}
	}
	return dst
}

func (d *decoder) origins(items []catalog.Assignment) {
	t := textDecoder{decoder: d}
	for i := range items {
		items[i].Origin = t.origin()
	}
	if len(d.b) > 0 {
		for i := range items {
			items[i].Was = d.id()
		}
	}
}

func appendAssignments(dst []byte, items []catalog.Assignment) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(items)))
	for _, it := range items {
		dst = appendString(dst, it.ID)
		dst = binary.AppendUvarint(dst, uint64(it.Partition))
	}
	return dst
}

func (d *decoder) assignments() []catalog.Assignment {
	items := make([]catalog.Assignment, 0, d.count())
	for range cap(items) {
		items = append(items, catalog.Assignment{ID: d.id(), Partition: object.PartitionID(d.uint32())})
	}
	return items
}

func (c *beginMoves) append(dst []byte) []byte {
	plain := c.pin == catalog.KeepPins && c.origin == catalog.Origin{} && c.reasons == nil && c.unpaid == 0
	switch {
	case !c.whole:
		dst = append(dst, kindBeginMoves)
	case plain:
		dst = binary.AppendUvarint(append(dst, kindBeginWhole), uint64(c.each))
	default:
		dst = binary.AppendUvarint(append(dst, kindBeginFrom), uint64(c.each))
	}
	dst = binary.AppendUvarint(dst, uint64(c.to))
	dst = binary.AppendVarint(appendIDs(dst, c.ids), c.at)
	if !c.whole || plain {
		return dst
	}
	return appendWish(binary.AppendUvarint(dst, uint64(c.unpaid)), c.pin, &c.origin, c.reasons)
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

func (c *finish) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindFinish), uint64(c.move))
	dst = appendString(dst, c.reason)
	dst = binary.AppendUvarint(dst, uint64(len(c.fates)))
	for _, f := range c.fates {
		dst = append(dst, byte(f))
	}
	return binary.AppendVarint(dst, c.at)
}

func (c *settled) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindSettled), uint64(len(c.moves)))
	for _, m := range c.moves {
		dst = binary.AppendUvarint(dst, uint64(m))
	}
	return dst
}

func (c *allocate) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindSequence), uint64(c.sequence))
	dst = binary.AppendUvarint(dst, uint64(c.state))
	return binary.AppendUvarint(binary.AppendUvarint(dst, c.count), c.holder)
}

func (c *adopt) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, kindAdopt), c.job)
	dst = binary.AppendUvarint(dst, uint64(c.partition))
	return appendIDs(dst, c.ids)
}

func (c *clean) append(dst []byte) []byte {
	if c.tables == 0 {
		dst = binary.AppendUvarint(append(dst, kindClean), c.job)
		return binary.AppendUvarint(dst, uint64(c.limit))
	}
	dst = binary.AppendUvarint(append(dst, kindCleanFrom), c.job)
	dst = binary.AppendUvarint(dst, uint64(c.limit))
	dst = binary.AppendUvarint(dst, uint64(c.from))
	return binary.AppendUvarint(dst, uint64(c.tables))
}

func (c *raiseFloor) append(dst []byte) []byte { return append(dst, kindRaiseFloor) }

func (c *unfence) append(dst []byte) []byte { return append(dst, kindUnfence) }

// decodeCommand is the inverse of logCommand.append.
func decodeCommand(b []byte) (logCommand, error) {
	if len(b) == 0 {
		return nil, errMalformed
	}
	d := &decoder{b: b[1:]}
	switch b[0] {
	case kindInitialise:
		return decodeJSON(d, new(initialise))
	case kindCreateTable:
		return decodeJSON(d, new(createTable))
	case kindAlterTable:
		return decodeJSON(d, new(alterTable))
	case kindDropTables:
		return decodeJSON(d, new(dropTables))
	case kindTruncate:
		return decodeJSON(d, new(truncate))
	case kindAdvance:
		return decodeJSON(d, new(advance))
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
	case kindClaimDraft:
		return decodeJSON(d, new(claimDraft))
	case kindPrepareDraft:
		return decodeJSON(d, new(prepareDraft))
	case kindConcludeDraft:
		return decodeJSON(d, new(concludeDraft))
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
		return &assign{items: d.assignments()}, nil
	case kindBeginMoves:
		return d.beginMoves(), nil
	case kindAssignFrom:
		at := d.varint()
		c := &assign{items: d.assignments(), at: at}
		d.origins(c.items)
		return c, nil
	case kindBeginWhole, kindBeginFrom:
		each := int(d.uint32())
		c := d.beginMoves()
		c.whole, c.each = true, each
		if kind == kindBeginFrom {
			c.unpaid = int(d.uint32())
			c.pin, c.origin, c.reasons = d.wish(len(c.ids))
		}
		return c, nil
	case kindBeginReleases:
		return &beginReleases{ids: d.ids()}, nil
	case kindCancelMoves:
		return &cancelMoves{to: object.PartitionID(d.uint32()), ids: d.ids()}, nil
	case kindFinish:
		c := &finish{move: object.LocationVersion(d.uvarint()), reason: string(d.bytes())}
		c.fates = make([]fate, d.count())
		for i := range c.fates {
			c.fates[i] = fate(d.byte())
		}
		c.at = d.varint()
		return c, nil
	case kindSettled:
		c := &settled{moves: make([]object.LocationVersion, d.count())}
		for i := range c.moves {
			c.moves[i] = object.LocationVersion(d.uvarint())
		}
		return c, nil
	case kindSequence:
		return &allocate{sequence: object.OID(d.uint32()), state: object.OID(d.uint32()), count: d.uvarint(), holder: d.uvarint()}, nil
	case kindAdopt:
		return &adopt{job: d.uvarint(), partition: object.PartitionID(d.uint32()), ids: d.ids()}, nil
	case kindClean:
		return &clean{job: d.uvarint(), limit: int(d.uint32())}, nil
	case kindCleanFrom:
		return &clean{job: d.uvarint(), limit: int(d.uint32()), from: int(d.uint32()), tables: int(d.uint32())}, nil
	case kindRaiseFloor:
		return &raiseFloor{}, nil
	case kindUnfence:
		return &unfence{}, nil
	}
	return nil, fmt.Errorf("%w: command kind %d", errMalformed, kind)
}
