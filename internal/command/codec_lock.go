package command

import "github.com/ssmr/ssmr/internal/lib/wire"

// AppendLockRequest encodes a LockRequest.
func AppendLockRequest(dst []byte, l *LockRequest) []byte {
	dst = append(dst, byte(l.Mode), byte(l.Wait))
	dst = appendTransaction(dst, l.Owner)
	return appendSpans(wire.AppendStrings(dst, l.IDs), l.Spans)
}

// DecodeLockRequest is the inverse of AppendLockRequest.
func DecodeLockRequest(b []byte) (*LockRequest, error) {
	r := newReader(b)
	l := r.lockRequest()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return l, nil
}

func (r *reader) lockRequest() *LockRequest {
	l := &LockRequest{Mode: RowLockMode(r.Byte()), Wait: LockWaitPolicy(r.Byte()), Owner: r.transaction()}
	if !l.Mode.valid() || l.Wait > LockWaitsIfExists {
		r.Reject("unknown kind of lock")
	}
	if l.Owner.IsZero() {
		r.Reject("lock request has no transaction ID")
	}
	l.IDs, l.Spans = r.ids(), r.spans()
	return l
}

// AppendRowLocks encodes a list of RowLocks.
func AppendRowLocks(dst []byte, list []RowLocks) []byte {
	dst = appendUint(dst, uint64(len(list)))
	for _, l := range list {
		dst = appendSpans(wire.AppendStrings(append(dst, byte(l.Mode)), l.IDs), l.Spans)
	}
	return dst
}

// DecodeRowLocks is the inverse of AppendRowLocks.
func DecodeRowLocks(b []byte) ([]RowLocks, error) {
	r := newReader(b)
	list := r.rowLocks()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return list, nil
}

func (r *reader) rowLocks() []RowLocks {
	list := make([]RowLocks, r.Count(3))
	for i := range list {
		list[i] = RowLocks{Mode: RowLockMode(r.Byte()), IDs: r.ids(), Spans: r.spans()}
		if !list[i].Mode.valid() {
			r.Reject("unknown kind of lock")
		}
	}
	return list
}

// AppendLockResponse encodes a LockResponse.
func AppendLockResponse(dst []byte, a *LockResponse) []byte {
	dst = append(dst, responseFlags(nil, a.Err))
	dst = appendError(dst, a.Err)
	return appendGrant(wire.AppendUvarints(dst, a.Skipped), a.Grant)
}

// DecodeLockResponse is the inverse of AppendLockResponse.
func DecodeLockResponse(b []byte) (*LockResponse, error) {
	r := newReader(b)
	a := new(LockResponse)
	_, a.Err = r.responseStatus()
	a.Skipped, a.Grant = r.indexes(), r.grant()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return a, nil
}

func appendGrant(dst []byte, g LockGrant) []byte {
	return appendUint(appendUint(dst, g.Term), g.Number)
}

func (r *reader) grant() LockGrant { return LockGrant{Term: r.Uvarint(), Number: r.Uvarint()} }
