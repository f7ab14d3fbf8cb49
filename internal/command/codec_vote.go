package command

import (
	"github.com/ssmr/ssmr/internal/lib/wire"
)

// AppendVote encodes a vote.
func AppendVote(dst []byte, v *Vote) []byte {
	dst = append(dst, responseFlags(v.Rejection, v.Err))
	dst = appendRejection(dst, v.Rejection)
	dst = appendError(dst, v.Err)
	dst = appendConflict(dst, v.Conflict)
	dst = appendResults(dst, v.Results)
	if v.InPlace || v.Timestamp != 0 {
		dst = wire.AppendBool(dst, v.InPlace)
	}
	return appendOptionalTimestamp(dst, v.Timestamp)
}

func appendResults(dst []byte, list []*Result) []byte {
	dst = appendUint(dst, uint64(len(list)))
	for _, res := range list {
		start := len(dst)
		dst = prefixLength(AppendResult(dst, res), start)
	}
	return dst
}

func (r *reader) results() []*Result {
	n := r.Count(5)
	if n == 0 {
		return nil
	}
	list := make([]*Result, n)
	for i := range list {
		list[i] = r.result()
	}
	return list
}

// DecodeVote is the inverse of AppendVote. Rows in the result alias b.
func DecodeVote(b []byte) (*Vote, error) {
	r := newReader(b)
	v := new(Vote)
	v.Rejection, v.Err = r.responseStatus()
	v.Conflict = r.conflict()
	v.Results = r.results()
	if r.Len() > 0 {
		if v.InPlace, v.Timestamp = r.Bool(), r.optionalTimestamp(); !v.InPlace && v.Timestamp == 0 {
			r.Reject("unexpected trailing byte in vote")
		}
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return v, nil
}

// result reads a length-prefixed Result.
func (r *reader) result() *Result {
	b := r.Bytes()
	if r.Err() != nil {
		return nil
	}
	res, err := DecodeResult(b)
	r.Fail(err)
	return res
}

func decodeFinalizeResult(b []byte) (*FinalizeResult, error) {
	r := newReader(b)
	c := &FinalizeResult{Rest: r.transactions()}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return c, nil
}

func decodeResolution(b []byte) (*ResolveResult, error) {
	r := newReader(b)
	res := &ResolveResult{State: TransactionState(r.Byte()), Timestamp: r.optionalTimestamp()}
	if res.State > TransactionAborted {
		r.Reject("unknown transaction state")
	}
	if err := r.Done(); err != nil {
		return nil, err
	}
	return res, nil
}
