package command

import (
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Flag bits of an encoded StateView. Only append new ones.
const (
	viewTracks byte = 1 << iota
	viewChecks
	viewLocks
	viewSince
	viewMatches
)

func (v *StateView) isZero() bool {
	return v.Pin == SnapshotPin{} && len(v.Include) == 0 && len(v.Outgoing) == 0 && len(v.Overlay) == 0 && !v.Track && v.Checks == nil && v.Lock == nil && v.Since == ChangeQuery{} &&
		v.MaxMatches == 0
}

// appendView encodes a StateView with a length prefix.
func appendView(stop timeslice.Stopper, dst []byte, v *StateView) []byte {
	start := len(dst)
	flags := flag(v.Track, viewTracks) | flag(v.Checks != nil, viewChecks) | flag(v.Lock != nil, viewLocks) |
		flag(v.Since != (ChangeQuery{}), viewSince) | flag(v.MaxMatches > 0, viewMatches)
	dst = append(dst, flags)
	dst = appendPin(dst, v.Pin)
	dst = appendTransactions(dst, v.Include)
	dst = wire.AppendUvarints(dst, v.Outgoing)
	dst = appendUint(dst, uint64(len(v.Overlay)))
	for i := range v.Overlay {
		dst = wire.AppendBytes(dst, v.Overlay[i].ID)
		dst = appendNullableBytes(dst, v.Overlay[i].Row)
		dst = appendUint(dst, uint64(v.Overlay[i].Version))
	}
	if v.Checks != nil {
		dst = appendPart(stop, dst, v.Checks)
	}
	if v.Lock != nil {
		dst = AppendLockRequest(dst, v.Lock)
	}
	if v.Since != (ChangeQuery{}) {
		dst = appendSince(dst, v.Since)
	}
	if v.MaxMatches > 0 {
		dst = appendResume(appendUint(dst, uint64(v.MaxMatches)), v.Resume)
	}
	return prefixLength(dst, start)
}

func (r *reader) view(v *StateView) {
	in := r.nested()
	flags := in.Byte()
	if flags > viewTracks|viewChecks|viewLocks|viewSince|viewMatches {
		in.Reject("unknown state view flags")
	}
	v.Track = flags&viewTracks != 0
	v.Pin = in.pin()
	v.Include = in.transactions()
	if n := in.Count(1); n > 0 {
		v.Outgoing = make([]object.LocationVersion, n)
		for i := range v.Outgoing {
			v.Outgoing[i] = in.version()
		}
	}
	if n := in.Count(3); n > 0 {
		v.Overlay = make([]OverlayObject, n)
		for i := range v.Overlay {
			v.Overlay[i] = OverlayObject{ID: object.ID(in.Text()), Row: in.nullableBytes(), Version: in.version()}
		}
	}
	if flags&viewChecks != 0 {
		v.Checks = new(TransactionPart)
		in.part(v.Checks, TransactionPart{})
	}
	if flags&viewLocks != 0 {
		v.Lock = in.lockRequest()
	}
	if flags&viewSince != 0 {
		v.Since = in.since()
	}
	if flags&viewMatches != 0 {
		v.MaxMatches, v.Resume = in.int(), in.resume()
	}
	r.closeNested(&in)
}

func appendPin(dst []byte, p SnapshotPin) []byte {
	return appendUint(wire.AppendBytes(dst, p.Node), p.ID)
}

func (r *reader) pin() SnapshotPin {
	return SnapshotPin{Node: object.NodeID(r.Text()), ID: r.Uvarint()}
}

func appendSince(dst []byte, s ChangeQuery) []byte {
	return appendUint(appendUint(dst, s.Index), uint64(max(s.MaxObjects, 0)))
}

func (r *reader) since() ChangeQuery { return ChangeQuery{Index: r.Uvarint(), MaxObjects: r.int()} }

func appendChanges(dst []byte, c *ChangeList) []byte {
	return wire.AppendStrings(wire.AppendBool(appendUint(dst, c.Index), c.All), c.Objects)
}

func (r *reader) changes() ChangeList {
	return ChangeList{Index: r.Uvarint(), All: r.Bool(), Objects: r.ids()}
}

// responseMatches is a flag of the responses to Read and EvaluateRequest. It means that a complete MatchList follows.
const responseMatches byte = 1 << 7

// responseSkipped is a flag of the response to Read. It means that ReadChunk.Skipped follows the status.
const responseSkipped byte = 1 << 6

// appendReadStatus encodes the start of the response to a Read or an EvaluateRequest.
func appendReadStatus(dst []byte, flags byte, rejection *Rejection, err *pgerror.Error, matches *MatchList) []byte {
	dst = append(dst, flags|responseFlags(rejection, err)|flag(matches.Complete, responseMatches))
	if dst = appendError(appendRejection(dst, rejection), err); matches.Complete {
		dst = appendResume(wire.AppendStrings(dst, matches.Objects), matches.Resume)
	}
	return dst
}

func (r *reader) readStatus(flags byte) (rejection *Rejection, err *pgerror.Error, matches MatchList) {
	if rejection, err = r.statusAfter(flags &^ responseMatches); flags&responseMatches != 0 {
		matches = MatchList{Complete: true, Objects: r.ids(), Resume: r.resume()}
	}
	return rejection, err, matches
}

func appendResume(dst []byte, p ResumePoint) []byte {
	return appendFingerprint(wire.AppendBytes(dst, p.Key), p.Fingerprint)
}

func (r *reader) resume() ResumePoint {
	return ResumePoint{Key: object.ID(r.Text()), Fingerprint: r.fingerprint()}
}

// AppendValidateRequest encodes a ValidateRequest. stop is used as in AppendRead.
func AppendValidateRequest(stop timeslice.Stopper, dst []byte, v *ValidateRequest) []byte {
	return appendPart(stop, appendSince(dst, v.Since), &v.Part)
}

// DecodeValidateRequest is the inverse of AppendValidateRequest. Rows and pushed-down expressions in the result
// alias b.
func DecodeValidateRequest(b []byte) (*ValidateRequest, error) {
	r := newReader(b)
	v := &ValidateRequest{Since: r.since()}
	r.part(&v.Part, TransactionPart{})
	if err := r.Done(); err != nil {
		return nil, err
	}
	return v, nil
}

// AppendValidateResult encodes a ValidateResult.
func AppendValidateResult(dst []byte, v *ValidateResult) []byte {
	return AppendVote(appendChanges(dst, &v.Changes), &v.Vote)
}

// DecodeValidateResult is the inverse of AppendValidateResult.
func DecodeValidateResult(b []byte) (*ValidateResult, error) {
	r := newReader(b)
	changes := r.changes()
	if r.Err() != nil {
		return nil, r.Err()
	}
	vote, err := DecodeVote(r.Rest())
	if err != nil {
		return nil, err
	}
	return &ValidateResult{Vote: *vote, Changes: changes}, nil
}

// AppendEvaluateRequest encodes an EvaluateRequest. stop is used as in AppendRead.
func AppendEvaluateRequest(stop timeslice.Stopper, dst []byte, e *EvaluateRequest) []byte {
	start := len(dst)
	dst = prefixLength(appendWrite(stop, dst, e.Write), start)
	return appendView(stop, dst, &e.View)
}

// DecodeEvaluateRequest is the inverse of AppendEvaluateRequest. Rows and pushed-down expressions in the result
// alias b.
func DecodeEvaluateRequest(b []byte) (*EvaluateRequest, error) {
	r := newReader(b)
	e := new(EvaluateRequest)
	w := r.nested()
	e.Write = w.write()
	r.closeNested(&w)
	r.view(&e.View)
	if err := r.Done(); err != nil {
		return nil, err
	}
	return e, nil
}

// AppendEvaluateResult encodes an EvaluateResult.
func AppendEvaluateResult(dst []byte, e *EvaluateResult) []byte {
	dst = appendReadStatus(dst, 0, e.Rejection, e.Err, &e.Matches)
	dst = appendConflict(dst, e.Conflict)
	dst = wire.AppendBool(dst, e.Result != nil)
	if e.Result != nil {
		start := len(dst)
		dst = prefixLength(AppendResult(dst, e.Result), start)
	}
	dst = appendEffects(dst, e.Effects)
	return appendChanges(appendGrant(appendFingerprint(dst, e.Fingerprint), e.Grant), &e.Changes)
}

// DecodeEvaluateResult is the inverse of AppendEvaluateResult. Rows in the result alias b.
func DecodeEvaluateResult(b []byte) (*EvaluateResult, error) {
	r := newReader(b)
	e := new(EvaluateResult)
	e.Rejection, e.Err, e.Matches = r.readStatus(r.Byte())
	e.Conflict = r.conflict()
	if r.Bool() {
		e.Result = r.result()
	}
	e.Effects = r.effects(nil)
	e.Fingerprint, e.Grant, e.Changes = r.fingerprint(), r.grant(), r.changes()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return e, nil
}

// AppendPinnedSnapshot encodes a PinnedSnapshot.
func AppendPinnedSnapshot(dst []byte, p *PinnedSnapshot) []byte {
	dst = appendPin(dst, p.Pin)
	dst = appendUint(appendUint(dst, p.Index), uint64(p.Layout))
	dst = appendUint(dst, uint64(len(p.Transactions)))
	for i := range p.Transactions {
		t := &p.Transactions[i]
		dst = appendTransaction(dst, t.ID)
		dst = append(dst, byte(t.State))
		dst = wire.AppendUvarints(dst, t.Participants)
	}
	dst = appendUint(dst, uint64(len(p.Outgoing)))
	for _, m := range p.Outgoing {
		dst = appendUint(appendUint(dst, uint64(m.Move)), uint64(m.To))
	}
	return dst
}

// DecodePinnedSnapshot is the inverse of AppendPinnedSnapshot.
func DecodePinnedSnapshot(b []byte) (*PinnedSnapshot, error) {
	r := newReader(b)
	p := &PinnedSnapshot{Pin: r.pin(), Index: r.Uvarint(), Layout: object.PartitionID(r.Uvarint32())}
	if n := r.Count(5); n > 0 {
		p.Transactions = make([]PinnedTransaction, n)
		for i := range p.Transactions {
			p.Transactions[i] = PinnedTransaction{ID: r.transaction(), State: TransactionState(r.Byte()), Participants: r.partitions(nil)}
		}
	}
	if n := r.Count(2); n > 0 {
		p.Outgoing = make([]PinnedMove, n)
		for i := range p.Outgoing {
			p.Outgoing[i] = PinnedMove{Move: r.version(), To: object.PartitionID(r.Uvarint32())}
		}
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return p, nil
}
