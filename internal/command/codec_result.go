package command

import (
	"encoding/binary"
	"encoding/json"
	"slices"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Type tags of command outcomes. They are stored in partition state and sent between nodes, so only append new
// ones.
const (
	outcomeResult byte = iota + 1
	outcomeDeparted
	outcomeVote
	outcomeFinalizeResult
	outcomeResolution
	_ // retired; was used for session locks
	outcomeAssigned
	outcomeSplit
)

// Flag bits in the first byte of a response. Only append new ones.
const (
	responseRejected byte = 1 << iota
	responseFailed
)

// Flag bits in the first byte of a DepartedObject. Only append new ones.
const (
	departureGone byte = 1 << iota
	departureDeferred
	departureCopy // lowest bit of the CopyState

	departureLocked byte = 0x80
)

// AppendOutcome encodes the outcome of a command. The outcome is a *DepartResult for a Depart, a *Vote for a
// Prepare, a *FinalizeResult for a Finalize, a *ResolveResult for a Resolve, an *AssignResult for the oracle's part
// of a single-entry commit, a *SplitResult for a SplitSlots that is not rejected, and a *Result for everything else.
func AppendOutcome(dst []byte, outcome any) []byte {
	switch o := outcome.(type) {
	case *Result:
		return AppendResult(append(dst, outcomeResult), o)
	case *DepartResult:
		return AppendDepartResult(append(dst, outcomeDeparted), o)
	case *Vote:
		return AppendVote(append(dst, outcomeVote), o)
	case *FinalizeResult:
		return appendTransactions(append(dst, outcomeFinalizeResult), o.Rest)
	case *ResolveResult:
		return appendOptionalTimestamp(append(dst, outcomeResolution, byte(o.State)), o.Timestamp)
	case *AssignResult:
		return appendUint(append(dst, outcomeAssigned), uint64(o.Version))
	case *SplitResult:
		return append(dst, outcomeSplit, byte(o.State))
	}
	return append(dst, 0) // an invalid tag, which every decoder rejects
}

// DecodeOutcome is the inverse of AppendOutcome. Rows in the result alias b.
func DecodeOutcome(b []byte) (any, error) {
	if len(b) > 0 {
		switch b[0] {
		case outcomeResult:
			return asOutcome(DecodeResult(b[1:]))
		case outcomeDeparted:
			return asOutcome(DecodeDepartResult(b[1:]))
		case outcomeVote:
			return asOutcome(DecodeVote(b[1:]))
		case outcomeFinalizeResult:
			return asOutcome(decodeFinalizeResult(b[1:]))
		case outcomeResolution:
			return asOutcome(decodeResolution(b[1:]))
		case outcomeAssigned:
			return asOutcome(decodeAssigned(b[1:]))
		case outcomeSplit:
			return asOutcome(decodeSplitResult(b[1:]))
		}
	}
	r := newReader(b)
	r.Reject("unknown kind of outcome")
	return nil, r.Err()
}

func asOutcome[T any](o *T, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return o, nil
}

func decodeAssigned(b []byte) (*AssignResult, error) {
	r := newReader(b)
	a := &AssignResult{Version: object.LocationVersion(r.Uvarint())}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return a, nil
}

func decodeSplitResult(b []byte) (*SplitResult, error) {
	r := newReader(b)
	result := &SplitResult{State: SplitState(r.Byte())}
	if result.State < SplitCopying || result.State > SplitDone {
		r.Reject("unknown state of a slot split")
	}
	return result, r.Done()
}

// AppendResult encodes a result.
func AppendResult(dst []byte, res *Result) []byte {
	dst = append(dst, responseFlags(res.Rejection, res.Err))
	dst = appendRejection(dst, res.Rejection)
	dst = appendError(dst, res.Err)
	dst = binary.AppendVarint(dst, res.Affected)
	dst = appendRows(dst, res.Rows)
	dst = wire.AppendUvarints(dst, res.Absent)
	if len(res.Rest) > 0 || res.Filtered != 0 {
		dst = appendSpans(dst, res.Rest)
	}
	if res.Filtered != 0 {
		dst = binary.AppendVarint(dst, res.Filtered)
	}
	return dst
}

// DecodeResult is the inverse of AppendResult. Rows in the result alias b.
func DecodeResult(b []byte) (*Result, error) {
	r := newReader(b)
	res := new(Result)
	res.Rejection, res.Err = r.responseStatus()
	res.Affected = r.Varint()
	res.Rows = r.rows()
	res.Absent = r.indexes()
	if r.Len() > 0 {
		res.Rest = r.spans()
	}
	if r.Len() > 0 {
		res.Filtered = r.Varint()
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return res, nil
}

// AppendDepartResult encodes the response to a Depart.
func AppendDepartResult(dst []byte, d *DepartResult) []byte {
	dst = append(dst, responseFlags(d.Rejection, nil))
	dst = appendRejection(dst, d.Rejection)
	dst = appendUint(dst, uint64(len(d.Objects)))
	for i := range d.Objects {
		dst = append(dst, departureFlags(&d.Objects[i]))
		dst = appendNullableBytes(dst, d.Objects[i].Row)
	}
	// Revisions were added to the format later, so they are written together after the last row instead of next to
	// each row. They are omitted if all are zero and d.Members is empty.
	if len(d.Members) > 0 || slices.ContainsFunc(d.Objects, func(o DepartedObject) bool { return o.Revision != 0 }) {
		for i := range d.Objects {
			dst = appendUint(dst, uint64(d.Objects[i].Revision))
		}
	}
	if len(d.Members) > 0 {
		dst = appendArrivals(dst, d.Members)
		for i := range d.Members {
			dst = appendUint(dst, uint64(d.Members[i].Revision))
		}
	}
	return dst
}

// DecodeDepartResult is the inverse of AppendDepartResult. Rows in the result alias b.
func DecodeDepartResult(b []byte) (*DepartResult, error) {
	r := newReader(b)
	d := new(DepartResult)
	d.Rejection, _ = r.responseStatus()
	if n := r.Count(2); n > 0 {
		d.Objects = make([]DepartedObject, n)
		for i := range d.Objects {
			flags := r.Byte()
			state := CopyState(flags &^ departureLocked / departureCopy)
			if state > Stalled {
				r.Reject("unknown kind of departure")
			}
			d.Objects[i] = DepartedObject{
				Gone:     flags&departureGone != 0,
				Deferred: flags&departureDeferred != 0,
				Locked:   flags&departureLocked != 0,
				Copy:     state,
				Row:      r.nullableBytes(),
			}
		}
	}
	if r.Len() > 0 {
		for i := range d.Objects {
			d.Objects[i].Revision = object.Revision(r.Uvarint())
		}
	}
	if r.Len() > 0 {
		d.Members = r.arrivals()
		for i := range d.Members {
			d.Members[i].Revision = object.Revision(r.Uvarint())
		}
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return d, nil
}

func departureFlags(d *DepartedObject) byte {
	return flag(d.Gone, departureGone) | flag(d.Deferred, departureDeferred) | flag(d.Locked, departureLocked) | byte(d.Copy)*departureCopy
}

func responseFlags(rejection *Rejection, err *pgerror.Error) byte {
	flags := flag(rejection != nil, responseRejected) | flag(err != nil, responseFailed)
	return flags
}

// responseStatus reads the flags, the Rejection and the error that start a response.
func (r *reader) responseStatus() (*Rejection, *pgerror.Error) { return r.statusAfter(r.Byte()) }

// statusAfter is like responseStatus, if the flags have been read.
func (r *reader) statusAfter(flags byte) (rejection *Rejection, failure *pgerror.Error) {
	if flags > responseRejected|responseFailed {
		r.Reject("unknown response flags")
		return nil, nil
	}
	if flags&responseRejected != 0 {
		rejection = r.rejection()
	}
	if flags&responseFailed != 0 {
		failure = new(pgerror.Error)
		if err := format.Unmarshal(r.Bytes(), failure); err != nil {
			r.Reject("statement error: " + err.Error())
		}
	}
	return rejection, failure
}

func appendRejection(dst []byte, rejection *Rejection) []byte {
	if rejection == nil {
		return dst
	}
	dst = append(dst, byte(rejection.Reason))
	dst = appendUint(dst, uint64(rejection.Schema))
	dst = appendUint(dst, uint64(rejection.Layout))
	dst = appendUint(dst, uint64(len(rejection.Objects)))
	for _, o := range rejection.Objects {
		dst = wire.AppendBytes(dst, o.ID)
		dst = appendUint(dst, uint64(o.Location.Partition))
		dst = appendUint(dst, uint64(o.Location.Version))
	}
	return dst
}

func (r *reader) rejection() *Rejection {
	rejected := &Rejection{Reason: RejectionReason(r.Byte()), Schema: object.SchemaVersion(r.Uvarint()), Layout: object.PartitionID(r.Uvarint32())}
	if n := r.Count(3); n > 0 {
		rejected.Objects = make([]Redirect, n)
		for i := range rejected.Objects {
			rejected.Objects[i].ID = object.ID(r.Text())
			rejected.Objects[i].Location.Partition = object.PartitionID(r.Uvarint32())
			rejected.Objects[i].Location.Version = r.version()
		}
	}
	return rejected
}

func appendError(dst []byte, e *pgerror.Error) []byte {
	if e == nil {
		return dst
	}
	text, err := json.Marshal(e)
	if err != nil {
		text = nil // unreachable for a struct of strings; the decoder would reject it
	}
	return wire.AppendBytes(dst, text)
}

func appendRows(dst []byte, rows [][]byte) []byte {
	size := 32 // usually enough for the fields after the rows
	for _, row := range rows {
		size += 2 + len(row)
	}
	if len(rows) > 1 {
		dst = slices.Grow(dst, size)
	}
	return wire.AppendStrings(dst, rows)
}

func (r *reader) rows() [][]byte {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	rows := make([][]byte, n)
	for i := range rows {
		rows[i] = r.Bytes()
	}
	return rows
}

func (r *reader) indexes() []int {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	list := make([]int, n)
	for i := range list {
		list[i] = r.int()
	}
	return list
}
