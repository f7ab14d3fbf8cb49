package oracle

import (
	"encoding/binary"
	"math"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
	"github.com/ssmr/ssmr/oracle/state"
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
	methodExplicitPlacements
	methodBackupStatus
	methodSwapCluster
	methodReturnSequenceValues
	methodChangeConsumer
	methodChangeLogStatus
	methodCatalogHistory
	methodCatalogAt
	methodSequenceHistory
	methodReplyPage
)

// streamUpdates names the stream on which nodes receive location and catalog updates.
const streamUpdates = "oracle-updates"

// locateRequest asks for the locations of objects. If confirm is set, the oracle first gives a new version to each
// location whose version is below the version floor. Partitions would reject commands that carry the old version.
type locateRequest struct {
	confirm bool
	ids     []object.ID
}

func (m *locateRequest) append(dst []byte) []byte {
	return wire.AppendStrings(wire.AppendBool(dst, m.confirm), m.ids)
}

func decodeLocateRequest(b []byte) (*locateRequest, error) {
	d := codec.NewDecoder(b)
	m := &locateRequest{confirm: d.Flag(), ids: d.IDs()}
	return m, d.Done()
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
		dst = codec.AppendLocation(dst, l)
	}
	return dst
}

func decodeLocateAnswer(b []byte) (*locateAnswer, error) {
	d := codec.NewDecoder(b)
	m := &locateAnswer{clock: d.Uvarint()}
	m.locations = make([]object.Location, d.ItemCount())
	for i := range m.locations {
		m.locations[i] = d.Location()
	}
	return m, d.Done()
}

func appendAssigned(dst []byte, answers []state.AssignResult) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(answers)))
	for _, a := range answers {
		var flags byte
		if a.Busy {
			flags |= assignedBusy
		}
		if a.Disallowed {
			flags |= assignedDisallowed
		}
		dst = append(codec.AppendLocation(dst, a.Location), flags)
	}
	return dst
}

// Flags in the encoding of a state.AssignResult. They are part of the wire format, so add new ones only at the end.
const (
	assignedBusy byte = 1 << iota
	assignedDisallowed
)

func decodeAssigned(b []byte) ([]state.AssignResult, error) {
	d := codec.NewDecoder(b)
	answers := make([]state.AssignResult, d.ItemCount())
	for i := range answers {
		answers[i] = state.AssignResult{Location: d.Location()}
		flags := d.Byte()
		answers[i].Busy, answers[i].Disallowed = flags&assignedBusy != 0, flags&assignedDisallowed != 0
	}
	return answers, d.Done()
}

// appendAssignRequest encodes assignments, followed by their origins.
func appendAssignRequest(dst []byte, items []catalog.LocationAssignment) []byte {
	return codec.AppendOrigins(codec.AppendAssignments(dst, items), items)
}

func decodeAssignRequest(b []byte) ([]catalog.LocationAssignment, error) {
	d := codec.NewDecoder(b)
	items := d.Assignments()
	d.Origins(items)
	return items, d.Done()
}

// appendSequenceAllocation encodes the reply to a request for sequence values.
func appendSequenceAllocation(dst []byte, t state.SequenceAllocation) []byte {
	dst = binary.AppendVarint(wire.AppendBool(dst, t.Stale), t.First)
	dst = binary.AppendVarint(binary.AppendVarint(dst, t.N), t.Step)
	dst = wire.AppendBool(binary.AppendVarint(dst, t.Last), t.Called)
	return binary.AppendUvarint(binary.AppendUvarint(dst, t.Epoch), t.Holder)
}

func decodeSequenceAllocation(b []byte) (state.SequenceAllocation, error) {
	d := codec.NewDecoder(b)
	t := state.SequenceAllocation{Stale: d.Flag(), First: d.Varint(), N: d.Varint(), Step: d.Varint()}
	t.Last, t.Called = d.Varint(), d.Flag()
	t.Epoch, t.Holder = d.Uvarint(), d.Uvarint()
	return t, d.Done()
}

// appendMoveRequest encodes a move request. The pin mode, origin, reasons and object sizes are omitted if all have
// their default values.
func appendMoveRequest(dst []byte, m *catalog.MoveRequest) []byte {
	dst = wire.AppendStrings(binary.AppendUvarint(dst, uint64(m.To)), m.IDs)
	if m.Pin == catalog.KeepPins && m.Origin == (catalog.PlacementOrigin{}) && m.Reasons == nil && m.Bytes == nil {
		return dst
	}
	dst = codec.AppendMoveOptions(dst, m.Pin, &m.Origin, m.Reasons)
	dst = binary.AppendUvarint(dst, uint64(len(m.Bytes)))
	for _, n := range m.Bytes {
		dst = binary.AppendUvarint(dst, uint64(max(n, 0)))
	}
	return dst
}

func decodeMoveRequest(b []byte) (*catalog.MoveRequest, error) {
	d := codec.NewDecoder(b)
	m := &catalog.MoveRequest{To: object.PartitionID(d.Uvarint32()), IDs: d.IDs()}
	if d.Len() == 0 {
		return m, d.Done()
	}
	m.Pin, m.Origin, m.Reasons = d.MoveOptions(len(m.IDs))
	count := d.ItemCount()
	if count != 0 && count != len(m.IDs) {
		return nil, codec.ErrMalformed
	}
	for range count {
		m.Bytes = append(m.Bytes, int64(d.Uvarint()&math.MaxInt64))
	}
	return m, d.Done()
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

// schemaReply is the reply to a state.SchemaRequest. If Pending is set, the client must send the same request again.
type schemaReply struct {
	Pending  bool              `json:"pending,omitempty"`
	Created  bool              `json:"created,omitempty"`
	Table    object.TableID    `json:"table"`
	Reserved *state.IDCounters `json:"numbers,omitempty"`
	Stale    bool              `json:"stale,omitempty"`
	Voided   uint64            `json:"voided,omitempty"` // see state.RequestRecord.Voided
	Err      *pgerror.Error    `json:"err,omitempty"`
	// TooLarge means that Err is from state.Machine.CheckRequestSize. It needs format.LargeCatalogs.
	TooLarge bool `json:"too_large,omitempty"`
}
