package command

// AppendVote encodes a vote.
func AppendVote(dst []byte, v *Vote) []byte {
	dst = append(dst, answerFlags(v.Refusal, v.Err))
	dst = appendRefusal(dst, v.Refusal)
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
		dst = nest(AppendResult(dst, res), start)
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
	v.Refusal, v.Err = r.answer()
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

func decodeConcluded(b []byte) (*Concluded, error) {
	r := reader{b: b}
	c := &Concluded{Rest: r.transactions()}
	if err := r.done(); err != nil {
		return nil, err
	}
	return c, nil
}

func decodeResolution(b []byte) (*Resolution, error) {
	r := reader{b: b}
	res := &Resolution{State: TransactionState(r.byte())}
	if res.State > TransactionAborted {
		r.fail("unknown transaction state")
	}
	if err := r.done(); err != nil {
		return nil, err
	}
	return res, nil
}
