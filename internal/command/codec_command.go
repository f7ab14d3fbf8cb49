package command

import (
	"encoding/json"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// Type tags of command bodies. They are stored in logs and sent between nodes, so only append new ones.
const (
	kindWrite byte = iota + 1
	kindDepart
	kindArrive
	kindCleanUpMove
	kindInstallTable
	kindDropTable
	kindInstallSlots
	kindRaiseVersionFloor
	kindPrepare
	kindFinalize
	kindResolve
	_ // retired; was used for session locks
	kindCancelCommand
	kindArrived         // CleanUpMove with Arrived set
	kindFinalizeLimited // Finalize with Objects, which is encoded first
	kindCancelWaiting
	kindDepartGroups // Depart with Spans, which is encoded last
	kindBuildIndex
	kindDepartRows  // Depart with Rows; Spans and Rows are encoded last
	kindDepartCopy  // like kindDepartRows, with CopyOnly set
	kindArriveSpans // Arrive with Spans, which is encoded first
	kindDiscard
	kindDepartLocked // Depart.Locked, followed by a Depart with its own tag
	kindSplitSlots
	kindForgetResults
	kindLoadIndex
	kindPrepareDefersIndexes // Prepare with DefersIndexes set
	kindInstallAndBuild      // InstallTable with BuildsIfEmpty set
	kindPrepareOptions       // Prepare with a second byte of flags, which is encoded first
	kindRetainChanges
	kindRetainByDatabase
	kindCountGroups
	kindDepartOmitsStall // followed by the rest of a Depart with OmitsStall set
	kindTableBatch
)

// AppendCommand encodes a command.
func AppendCommand(dst []byte, c *Command) []byte {
	dst = AppendHeader(dst, c.ID, c.Acknowledged)
	return AppendBody(dst, c.Body)
}

// AppendHeader encodes the part of a command that precedes its body. Only this part changes when the same body is
// resent as a new command.
func AppendHeader(dst []byte, id object.CommandID, acknowledged uint64) []byte {
	return appendUint(appendCommandID(dst, id), acknowledged)
}

// WithBody returns a copy of an encoded command with its body replaced. The command ID is unchanged, so
// deduplication treats both as the same command.
func WithBody(encoded []byte, body Body) []byte {
	r := newReader(encoded)
	r.header()
	header := len(encoded) - r.Len()
	return AppendBody(encoded[:header:header], body)
}

func appendCommandID(dst []byte, id object.CommandID) []byte {
	dst = wire.AppendBytes(dst, id.Node)
	dst = appendUint(dst, id.Incarnation)
	return appendUint(dst, id.Sequence)
}

// DecodeCommand is the inverse of AppendCommand. Rows and pushed-down expressions in the result alias b.
func DecodeCommand(b []byte) (*Command, error) { return decodeCommand(newReader(b), new(Command)) }

func decodeCommand(r reader, c *Command) (*Command, error) {
	c.ID, c.Acknowledged = r.header()
	c.Body = r.body()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return c, nil
}

func (r *reader) header() (id object.CommandID, acknowledged uint64) {
	return r.commandID(), r.Uvarint()
}

func (r *reader) commandID() object.CommandID {
	return object.CommandID{Node: object.NodeID(r.internedString()), Incarnation: r.Uvarint(), Sequence: r.Uvarint()}
}

// AppendBody encodes the body of a command.
func AppendBody(dst []byte, body Body) []byte {
	switch b := body.(type) {
	case *Write:
		return appendWrite(nil, append(dst, kindWrite), b)
	case *Depart:
		if b.OmitsStall {
			dst = append(dst, kindDepartOmitsStall)
		}
		if len(b.Locked) > 0 {
			dst = wire.AppendStrings(append(dst, kindDepartLocked), b.Locked)
		}
		kind := kindDepart
		switch {
		case b.CopyOnly:
			kind = kindDepartCopy
		case b.Rows > 0:
			kind = kindDepartRows
		case len(b.Spans) > 0:
			kind = kindDepartGroups
		}
		dst = append(dst, kind)
		dst = appendUint(dst, uint64(b.Move))
		dst = appendUint(dst, uint64(b.To))
		dst = wire.AppendStrings(dst, b.Objects)
		if kind != kindDepart {
			dst = appendSpans(dst, b.Spans)
		}
		if kind == kindDepartRows || kind == kindDepartCopy {
			dst = appendUint(dst, uint64(b.Rows))
		}
		return dst
	case *Arrive:
		if len(b.Spans) > 0 {
			dst = appendSpans(append(dst, kindArriveSpans), b.Spans)
		} else {
			dst = append(dst, kindArrive)
		}
		dst = appendUint(dst, uint64(b.Move))
		dst = appendArrivals(dst, b.Objects)
		for i := range b.Objects {
			dst = appendUint(dst, uint64(b.Objects[i].Revision))
		}
		return dst
	case *CleanUpMove:
		if b.Arrived {
			dst = append(dst, kindArrived)
		} else {
			dst = append(dst, kindCleanUpMove)
		}
		return wire.AppendUvarints(dst, b.Moves)
	case *InstallTable:
		if b.BuildsIfEmpty {
			return AppendTable(append(dst, kindInstallAndBuild), b.Table)
		}
		return AppendTable(append(dst, kindInstallTable), b.Table)
	case *DropTable:
		return appendUint(append(dst, kindDropTable), uint64(b.Table))
	case *TableBatch:
		dst = appendUint(append(dst, kindTableBatch), uint64(len(b.Commands)))
		for _, c := range b.Commands {
			dst = AppendBody(dst, c)
		}
		return dst
	case *InstallSlots:
		dst = append(dst, kindInstallSlots)
		dst = wire.AppendUvarints(dst, b.Slots)
		return appendUint(dst, uint64(b.Version))
	case *SplitSlots:
		dst = appendUint(append(dst, kindSplitSlots, byte(b.Step)), uint64(b.Version))
		return wire.AppendUvarints(appendUint(dst, uint64(b.To)), b.Slots)
	case *RaiseVersionFloor:
		return appendUint(append(dst, kindRaiseVersionFloor), uint64(b.Floor))
	case *ForgetResults:
		return append(dst, kindForgetResults)
	case *CountGroups:
		return append(dst, kindCountGroups)
	case *RetainChanges:
		return appendRetainChanges(dst, b)
	case *Discard:
		return wire.AppendStrings(appendUint(append(dst, kindDiscard), uint64(b.Move)), b.Groups)
	case *BuildIndex:
		return appendUint(appendUint(append(dst, kindBuildIndex), uint64(b.Table)), uint64(b.Index))
	case *LoadIndex:
		return appendLoadIndex(append(dst, kindLoadIndex), b)
	case *Prepare:
		return appendPrepare(appendPrepareKind(dst, b), b)
	case *Finalize:
		if b.Objects > 0 {
			return appendFinalize(appendUint(append(dst, kindFinalizeLimited), uint64(b.Objects)), b)
		}
		return appendFinalize(append(dst, kindFinalize), b)
	case *Resolve:
		return appendTransaction(append(dst, kindResolve), b.Transaction)
	case *CancelCommand:
		if b.OnlyIfWaiting {
			return appendCommandID(append(dst, kindCancelWaiting), b.Command)
		}
		return appendCommandID(append(dst, kindCancelCommand), b.Command)
	}
	return append(dst, 0) // an invalid tag, which every decoder rejects
}

// DecodeBody is the inverse of AppendBody. Rows and pushed-down expressions in the result alias b.
func DecodeBody(b []byte) (Body, error) {
	r := newReader(b)
	body := r.body()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return body, nil
}

func (r *reader) body() Body {
	switch kind := r.Byte(); kind {
	case kindWrite:
		return r.write()
	case kindDepart, kindDepartGroups, kindDepartRows, kindDepartCopy, kindDepartLocked, kindDepartOmitsStall:
		return r.depart(kind)
	case kindArrive:
		return r.arrive()
	case kindArriveSpans:
		spans := r.spans()
		b := r.arrive()
		b.Spans = spans
		return b
	case kindDiscard:
		return &Discard{Move: r.version(), Groups: r.ids()}
	case kindCleanUpMove, kindArrived:
		b := &CleanUpMove{Arrived: kind == kindArrived}
		if n := r.Count(1); n > 0 {
			b.Moves = make([]object.LocationVersion, n)
			for i := range b.Moves {
				b.Moves[i] = r.version()
			}
		}
		return b
	case kindInstallTable, kindInstallAndBuild, kindDropTable:
		return r.tableCommand(kind)
	case kindTableBatch:
		b := &TableBatch{Commands: make([]Body, r.Count(2))}
		for i := range b.Commands {
			b.Commands[i] = r.tableCommand(r.Byte())
		}
		return b
	case kindInstallSlots:
		return &InstallSlots{Slots: r.slots(), Version: r.version()}
	case kindSplitSlots:
		b := &SplitSlots{Step: SplitStep(r.Byte()), Version: r.version(), To: object.PartitionID(r.Uvarint32()), Slots: r.slots()}
		if b.Step < SplitBegin || b.Step > SplitPurge || b.To == 0 {
			r.Reject("invalid step of a slot split")
		}
		return b
	case kindRaiseVersionFloor:
		return &RaiseVersionFloor{Floor: r.version()}
	case kindForgetResults:
		return &ForgetResults{}
	case kindCountGroups:
		return &CountGroups{}
	case kindRetainChanges:
		return r.retainChanges(false)
	case kindRetainByDatabase:
		return r.retainChanges(true)
	case kindBuildIndex:
		return &BuildIndex{Table: object.TableID(r.Uvarint32()), Index: object.OID(r.Uvarint32())}
	case kindLoadIndex:
		return r.loadIndex()
	case kindPrepare, kindPrepareDefersIndexes:
		b := r.prepare()
		b.Bulk.DefersIndexes = kind == kindPrepareDefersIndexes
		return b
	case kindPrepareOptions:
		return r.prepareWithOptions()
	case kindFinalize:
		return r.finalize()
	case kindFinalizeLimited:
		objects := int(r.Uvarint32())
		b := r.finalize()
		b.Objects = objects
		return b
	case kindResolve:
		return &Resolve{Transaction: r.transaction()}
	case kindCancelCommand, kindCancelWaiting:
		return &CancelCommand{Command: r.commandID(), OnlyIfWaiting: kind == kindCancelWaiting}
	default:
		r.Reject("unknown kind of command")
		return nil
	}
}

func (r *reader) version() object.LocationVersion { return object.LocationVersion(r.Uvarint()) }

func (r *reader) slots() (slots []object.HashSlot) {
	for range r.Count(1) {
		s := r.Uvarint()
		if s >= object.NumHashSlots {
			r.Reject("slot is out of range")
		}
		slots = append(slots, object.HashSlot(s))
	}
	return slots
}

func (r *reader) depart(kind byte) *Depart {
	b := &Depart{OmitsStall: kind == kindDepartOmitsStall}
	if b.OmitsStall {
		kind = r.Byte()
	}
	if kind == kindDepartLocked {
		b.Locked = r.ids()
		kind = r.Byte()
	}
	b.Move, b.To, b.Objects = r.version(), object.PartitionID(r.Uvarint32()), r.ids()
	b.CopyOnly = kind == kindDepartCopy
	switch kind {
	case kindDepart:
	case kindDepartGroups:
		b.Spans = r.spans()
	case kindDepartRows, kindDepartCopy:
		b.Spans, b.Rows = r.spans(), r.Uvarint32()
	default:
		r.Reject("unknown kind of move")
	}
	return b
}

func (r *reader) arrive() *Arrive {
	b := &Arrive{Move: r.version(), Objects: r.arrivals()}
	for i := range b.Objects {
		b.Objects[i].Revision = object.Revision(r.Uvarint())
	}
	return b
}

func appendArrivals(dst []byte, objects []ArrivingObject) []byte {
	dst = appendUint(dst, uint64(len(objects)))
	for i := range objects {
		dst = wire.AppendBytes(dst, objects[i].ID)
		dst = appendNullableBytes(dst, objects[i].Row)
	}
	return dst
}

// arrivals is the inverse of appendArrivals.
func (r *reader) arrivals() []ArrivingObject {
	n := r.Count(2)
	if n == 0 {
		return nil
	}
	objects := make([]ArrivingObject, n)
	for i := range objects {
		objects[i] = ArrivingObject{ID: object.ID(r.Text()), Row: r.nullableBytes()}
	}
	return objects
}

// Flag bits of an encoded Write. They share a byte with Write.Conflict.
const (
	writeHome     = 0x80
	writeLayout   = 0x40 // Write.Layout follows
	writeCounts   = 0x20 // Write.CountsFiltered
	writeNoGrowth = 0x10
	writeNoWait   = 0x08
)

func appendWrite(stop timeslice.Stopper, dst []byte, w *Write) []byte {
	flags := flag(w.Home, writeHome) | flag(w.Layout != 0, writeLayout) | flag(w.CountsFiltered, writeCounts) |
		flag(w.NoGrowth, writeNoGrowth) | flag(w.NoWait, writeNoWait)
	dst = append(dst, byte(w.Kind), byte(w.Conflict)|flags)
	if w.Layout != 0 {
		dst = appendUint(dst, uint64(w.Layout))
	}
	dst = appendUint(dst, uint64(w.Table))
	dst = appendUint(dst, uint64(w.Schema))
	dst = appendTargets(dst, w.Targets)
	dst = appendSpans(dst, w.Spans)
	dst = wire.AppendBytes(dst, w.PushdownExpr)
	dst = appendContext(stop, dst, &w.Context)
	if w.Lookup != nil {
		dst = appendLookup(dst, w.Lookup)
	}
	return dst
}

func (r *reader) write() *Write {
	w := r.d.newWrite()
	targets, params := w.Targets, w.Context.Params
	*w = Write{Kind: WriteKind(r.Byte())}
	conflict := r.Byte()
	w.Conflict, w.Home = OnConflict(conflict&^(writeHome|writeLayout|writeCounts|writeNoGrowth|writeNoWait)), conflict&writeHome != 0
	w.CountsFiltered = conflict&writeCounts != 0
	w.NoGrowth = conflict&writeNoGrowth != 0
	w.NoWait = conflict&writeNoWait != 0
	if conflict&writeLayout != 0 {
		w.Layout = object.PartitionID(r.Uvarint32())
	}
	if w.Kind < Create || w.Kind > Delete || w.Conflict > ConflictUpdates {
		r.Reject("unknown kind of write")
	}
	w.Table = object.TableID(r.Uvarint32())
	w.Schema = object.SchemaVersion(r.Uvarint())
	w.Targets = r.targets(targets)
	w.Spans = r.spans()
	w.PushdownExpr = r.Bytes()
	w.Context = r.context(params)
	if r.Len() > 0 {
		w.Lookup = r.lookup()
	}
	return w
}

// AppendTable encodes a table descriptor with a length prefix.
func AppendTable(dst []byte, t *catalog.Table) []byte {
	text, err := json.Marshal(t)
	if err != nil || t == nil {
		text = nil // the decoder rejects an empty descriptor
	}
	return wire.AppendBytes(dst, text)
}

// tableCommand decodes a command that a TableBatch may contain.
func (r *reader) tableCommand(kind byte) Body {
	switch kind {
	case kindInstallTable, kindInstallAndBuild:
		return &InstallTable{Table: r.table(), BuildsIfEmpty: kind == kindInstallAndBuild}
	case kindDropTable:
		return &DropTable{Table: object.TableID(r.Uvarint32())}
	}
	r.Reject("invalid command in a batch")
	return nil
}

func (r *reader) table() *catalog.Table {
	t, err := DecodeSharedTable(r.Bytes())
	if err != nil {
		r.Reject("table descriptor: " + err.Error())
		return nil
	}
	return t
}
