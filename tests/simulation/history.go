package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/tests/lib/checker"
)

// txnRecord records the operations and results of one transaction.
type txnRecord struct {
	client           int
	invoke, complete micros
	outcome          checker.Outcome
	ops              []recordedOp
	note             string
}

// recordedOp is one operation of a transaction. known is true if the client saw its result. For a read, the result
// is the list or the absence of the object. For a write, it is whether the write took effect.
type recordedOp struct {
	do        opKind
	key       int
	value     int64 // the appended value, or the first value of a created object
	known     bool
	effective bool    // a read found the object, or a write took effect
	list      []int64 // the result of a read
}

func (o recordedOp) String() string {
	s := fmt.Sprintf("%s %d", o.do, o.key)
	if o.do == doAppend || o.do == doCreate {
		s += fmt.Sprintf(" with %d", o.value)
	}
	switch {
	case !o.known:
		return s + " ?"
	case o.do == doRead && o.effective:
		return fmt.Sprintf("%s = %v", s, o.list)
	case o.do == doRead:
		return s + " = nothing"
	case !o.effective:
		return s + " without effect"
	}
	return s
}

func (r *txnRecord) String() string {
	s := fmt.Sprintf("client %d, %.3f to %.3f ms, %s:", r.client, float64(r.invoke)/1000, float64(r.complete)/1000, r.outcome)
	for i, o := range r.ops {
		if i > 0 {
			s += ","
		}
		s += " " + o.String()
	}
	if r.note != "" {
		s += " (" + r.note + ")"
	}
	return s
}

// parseList parses a list in its stored form, such as "12,34,".
func parseList(s string) ([]int64, error) {
	var list []int64
	for part := range strings.SplitSeq(strings.TrimSuffix(s, ","), ",") {
		if part == "" {
			continue
		}
		v, err := strconv.ParseInt(part, 10, 64)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

func element(v int64) string { return strconv.FormatInt(v, 10) + "," }

// decodeRow decodes a row that programs.read produced.
func (w *world) decodeRow(b []byte) (k int, list []int64) {
	values, err := datum.DecodeTuple(b, nil)
	if err != nil || len(values) != 2 {
		w.fail("could not decode row %x: %v", b, err)
		return 0, nil
	}
	list, err = parseList(values[1].Text())
	if err != nil {
		w.fail("object %d holds %q", values[0].Int(), values[1].Text())
	}
	return int(values[0].Int()), list
}

// history returns the input for package checker. It includes only the reads of and appends to permanent objects. A
// permanent object always exists, so an append to it takes effect whenever its transaction does.
func (w *world) history() *checker.History {
	h := &checker.History{}
	for _, r := range w.records {
		t := checker.Transaction{
			Process: r.client, Invoke: int64(r.invoke), Complete: int64(r.complete), Outcome: r.outcome, Note: r.note,
		}
		for _, o := range r.ops {
			key := fmt.Sprintf("x%d", o.key)
			switch {
			case !w.keys[o.key].Permanent:
			case o.do == doRead && o.known:
				if !o.effective {
					w.fail("object %d, which is never deleted, was not found: %s", o.key, r)
				}
				t.Operations = append(t.Operations, checker.Operation{Kind: checker.List, Key: key, Values: o.list})
			case o.do == doAppend:
				if o.known && !o.effective {
					w.fail("object %d, which is never deleted, was not found: %s", o.key, r)
				}
				t.Operations = append(t.Operations, checker.Operation{Kind: checker.Append, Key: key, Value: o.value})
			}
		}
		if len(t.Operations) > 0 {
			h.Transactions = append(h.Transactions, t)
		}
	}
	return h
}

// modelState holds the list of every object, indexed by key. The list is nil if the object does not exist.
type modelState [][]int64

// apply returns the state after a transaction. It returns false if the results that the client observed are
// impossible when starting from d.
func (d modelState) apply(r *txnRecord) (modelState, bool) {
	next := slices.Clone(d)
	for i := range r.ops {
		o := &r.ops[i]
		exists := next[o.key] != nil
		effect := exists
		if o.do == doCreate {
			effect = !exists
		}
		if o.known && o.effective != effect {
			return nil, false
		}
		switch {
		case o.do == doRead && exists && o.known:
			if !slices.Equal(next[o.key], o.list) {
				return nil, false
			}
		case o.do == doAppend && exists:
			next[o.key] = append(slices.Clip(next[o.key]), o.value)
		case o.do == doCreate && !exists:
			next[o.key] = []int64{o.value}
		case o.do == doDelete && exists:
			next[o.key] = nil
		}
	}
	return next, true
}

func (d modelState) String() string {
	var b strings.Builder
	for _, list := range d {
		if list == nil {
			b.WriteString("-")
		}
		for _, v := range list {
			b.WriteString(element(v))
		}
		b.WriteByte(';')
	}
	return b.String()
}
