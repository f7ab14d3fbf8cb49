package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/tests/lib/checker"
)

// maxTried limits the number of steps in the search for a serial order.
const maxTried = 200_000

// findSerialOrder searches for an order of all transactions that is consistent with real time and explains every
// observed result. It uses the algorithm of J. Wing and C. Gong with G. Lowe's memoization. decided is false if the
// search reached its limit.
//
// A transaction with an unknown outcome may have taken effect at any time after its invocation. It may also never
// have taken effect, which is equivalent to ordering it last.
func findSerialOrder(records []*txnRecord, start modelState) (found, decided bool, longest []*txnRecord) {
	var list []*txnRecord
	for _, r := range records {
		if r.outcome != checker.Failed {
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b *txnRecord) int { return cmp.Compare(a.invoke, b.invoke) })
	s := &serialSearch{records: list, used: make([]bool, len(list)), tried: make(map[string]bool)}
	found = s.search(start, 0)
	return found, found || s.budget < maxTried, s.longest
}

type serialSearch struct {
	records []*txnRecord
	used    []bool
	tried   map[string]bool
	order   []*txnRecord
	longest []*txnRecord
	budget  int
}

func (s *serialSearch) search(d modelState, known int) bool {
	if s.budget++; s.budget >= maxTried {
		return false
	}
	// The next transaction must have been invoked before the earliest completion among the remaining committed
	// transactions.
	bound, left := micros(math.MaxInt64), false
	for i, r := range s.records {
		if !s.used[i] && r.outcome == checker.Committed {
			bound, left = min(bound, r.complete), true
		}
	}
	if !left {
		return true
	}
	key := s.key(d)
	if s.tried[key] {
		return false
	}
	s.tried[key] = true
	for i, r := range s.records {
		if s.used[i] {
			continue
		}
		if r.invoke > bound {
			break
		}
		next, fits := d.apply(r)
		if !fits {
			continue
		}
		s.used[i] = true
		s.order = append(s.order, r)
		if len(s.order) > len(s.longest) {
			s.longest = slices.Clone(s.order)
		}
		if s.search(next, known+1) {
			return true
		}
		s.used[i] = false
		s.order = s.order[:len(s.order)-1]
	}
	return false
}

func (s *serialSearch) key(d modelState) string {
	var b strings.Builder
	for i := 0; i < len(s.used); i += 8 {
		bits := byte(0)
		for j := i; j < min(i+8, len(s.used)); j++ {
			if s.used[j] {
				bits |= 1 << (j - i)
			}
		}
		b.WriteByte(bits)
	}
	b.WriteString(d.String())
	return b.String()
}

// explainSerial describes the longest valid order that the search found, and the transactions that could not follow
// it.
func explainSerial(records, longest []*txnRecord) string {
	var b strings.Builder
	b.WriteString("no serial order explains what the clients saw. The longest that was found:\n")
	in := make(map[*txnRecord]bool)
	for _, r := range longest {
		in[r] = true
		fmt.Fprintf(&b, "  %s\n", r)
	}
	b.WriteString("then none of these fits:\n")
	for _, r := range records {
		if !in[r] && r.outcome != checker.Failed {
			fmt.Fprintf(&b, "  %s\n", r)
		}
	}
	return b.String()
}
