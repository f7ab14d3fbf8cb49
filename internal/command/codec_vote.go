package command

// AppendVote encodes a vote.
func AppendVote(dst []byte, v *Vote) []byte {
	dst = append(dst, responseFlags(v.Rejection, v.Err))
	dst = appendRejection(dst, v.Rejection)
	dst = appendError(dst, v.Err)
	dst = appendConflict(dst, v.Conflict)
	dst = appendResults(dst, v.Results)
	if v.InPlace {
		dst = append(dst, 1)
	}
	return dst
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
	n := r.count(5)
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
	r := reader{b: b}
	v := new(Vote)
	v.Rejection, v.Err = r.responseStatus()
	v.Conflict = r.conflict()
	v.Results = r.results()
	if v.InPlace = r.more(); v.InPlace && r.byte() != 1 {
		r.fail("unexpected trailing byte in vote")
	}
	if err := r.done(); err != nil {
		return nil, err
	}
	return v, nil
}

// result reads a length-prefixed Result.
func (r *reader) result() *Result {
	b := r.take(r.uint())
	if r.err != nil {
		return nil
	}
	res, err := DecodeResult(b)
	if err != nil {
		r.err, r.b = err, nil
	}
	return res
}

func decodeFinalizeResult(b []byte) (*FinalizeResult, error) {
	r := reader{b: b}
	c := &FinalizeResult{Rest: r.transactions()}
	if err := r.done(); err != nil {
		return nil, err
	}
	return c, nil
}

func decodeResolution(b []byte) (*ResolveResult, error) {
	r := reader{b: b}
	res := &ResolveResult{State: TransactionState(r.byte())}
	if res.State > TransactionAborted {
		r.fail("unknown transaction state")
	}
	if err := r.done(); err != nil {
		return nil, err
	}
	return res, nil
}
