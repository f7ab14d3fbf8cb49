package main

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/checker"
)

// TestRegressions replays the plans in testdata, each of which once exposed a bug.
func TestRegressions(t *testing.T) {
	files, err := filepath.Glob("testdata/*.json")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	stores := &storeCache{}
	defer stores.close()
	for _, name := range files {
		p, err := readPlan(name)
		if err != nil {
			t.Fatal(err)
		}
		if o := stores.simulate(p, nil); o.err != nil {
			t.Errorf("%s (%s): %v", name, p.Found, o.err)
		}
	}
}

// A seed must always produce the same trace, regardless of earlier runs.
func TestSameSeedSameRun(t *testing.T) {
	for _, seed := range []uint64{3, 5, 70, 592} {
		var traces [2]bytes.Buffer
		for i := range traces {
			stores := &storeCache{}
			if i == 1 {
				stores.simulate(newPlan(seed+1), nil)
			}
			stores.simulate(newPlan(seed), &traces[i])
			stores.close()
		}
		a, b := strings.Split(traces[0].String(), "\n"), strings.Split(traces[1].String(), "\n")
		for i := range min(len(a), len(b)) {
			if a[i] != b[i] {
				t.Fatalf("seed %d, line %d:\n%s\n%s", seed, i, a[i], b[i])
			}
		}
		if len(a) != len(b) || len(a) < 20 {
			t.Fatalf("seed %d: traces of %d and %d lines", seed, len(a), len(b))
		}
	}
}

func TestMinimise(t *testing.T) {
	p := newPlan(12)
	for !slices.ContainsFunc(p.Faults, func(f fault) bool { return f.Kind == faultCrash }) || len(p.Clients) < 3 || len(p.Clients[1].Transactions) < 2 {
		p = newPlan(p.Seed + 1)
	}
	want := p.Clients[1].Transactions[1]
	small := minimise(p, func(q *plan) bool {
		crash := slices.ContainsFunc(q.Faults, func(f fault) bool { return f.Kind == faultCrash })
		return crash && slices.ContainsFunc(q.Clients[1].Transactions, func(t transactionPlan) bool {
			return t.Way == want.Way && len(t.Ops) > 0 && t.Ops[0] == want.Ops[0]
		})
	})
	if small.Loss+small.Duplication+small.Slow+small.CoordinatorCrash > 0 || small.Checkpoints {
		t.Errorf("the network is unchanged: %s", small)
	}
	left := 0
	for c := range small.Clients {
		for _, tr := range small.Clients[c].Transactions {
			left += len(tr.Ops)
		}
	}
	crashes := 0
	for _, f := range small.Faults {
		if f.Kind != faultNone {
			crashes++
		}
	}
	if left != 1 || crashes != 1 || len(small.Clients) != len(p.Clients) {
		t.Errorf("%d operations and %d faults are left: %s", left, crashes, small)
	}
	if err := small.validate(); err != nil {
		t.Error(err)
	}
}

// TestSerial checks that the search for a serial order rejects histories that are not serializable.
func TestSerial(t *testing.T) {
	committed := func(from, to micros, ops ...recordedOp) *txnRecord {
		return &txnRecord{invoke: from, complete: to, outcome: checker.Committed, ops: ops}
	}
	unknown := func(from micros, ops ...recordedOp) *txnRecord {
		return &txnRecord{invoke: from, outcome: checker.Unknown, ops: ops}
	}
	read := func(k int, list ...int64) recordedOp {
		return recordedOp{do: doRead, key: k, known: true, effective: list != nil, list: list}
	}
	create := func(k int, v int64, effect bool) recordedOp {
		return recordedOp{do: doCreate, key: k, value: v, known: true, effective: effect}
	}
	remove := func(k int) recordedOp { return recordedOp{do: doDelete, key: k, known: true, effective: true} }
	add := func(k int, v int64) recordedOp { return recordedOp{do: doAppend, key: k, value: v} }
	for name, test := range map[string]struct {
		records []*txnRecord
		found   bool
	}{
		"created, deleted, created": {[]*txnRecord{
			committed(0, 1, create(0, 1, true)), committed(2, 3, remove(0)), committed(4, 5, read(0)),
			committed(6, 7, create(0, 2, true)), committed(8, 9, read(0, 2))}, true},
		"a deleted object comes back": {[]*txnRecord{
			committed(0, 1, create(0, 1, true)), committed(2, 3, remove(0)), committed(4, 5, read(0, 1))}, false},
		"created twice": {[]*txnRecord{
			committed(0, 9, create(0, 1, true)), committed(0, 9, create(0, 2, true))}, false},
		"unknown, and seen late": {[]*txnRecord{
			committed(0, 1, create(0, 1, true)), unknown(2, add(0, 2)), committed(3, 4, read(0, 1)), committed(5, 6, read(0, 1, 2))}, true},
		"unknown, seen, and gone": {[]*txnRecord{
			committed(0, 1, create(0, 1, true)), unknown(2, add(0, 2)), committed(3, 4, read(0, 1, 2)), committed(5, 6, read(0, 1))}, false},
		"half of a transaction": {[]*txnRecord{
			committed(0, 1, create(0, 1, true), create(1, 2, true)), committed(2, 9, add(0, 3), add(1, 3)),
			committed(3, 9, read(0, 1, 3), read(1, 2))}, false},
	} {
		found, decided, _ := findSerialOrder(test.records, make(modelState, 2))
		if found != test.found || !decided {
			t.Errorf("%s: found %v, decided %v", name, found, decided)
		}
	}
}
