package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
)

// monotonicOps is the number of inserts after which a new sequence starts.
const monotonicOps = 150

// monotonicTraffic runs transactions that read the maximum value and insert that value plus one. Values must be
// unique and must increase over time. The read depends on the absence of rows, so this workload detects phantoms.
type monotonicTraffic struct {
	mu    sync.Mutex // guards the fields below
	next  int64      // the next key; keys are spread over the partitions
	all   []monotonicOp
	reads []monotonicOp
}

// monotonicOp records a value that was inserted, or that was read as the maximum.
type monotonicOp struct {
	result
	sequence, value int64
}

func newMonotonic() *monotonicTraffic { return &monotonicTraffic{} }

func (m *monotonicTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	return w.create(ctx, conn, "mono", "id bigint PRIMARY KEY, sequence bigint NOT NULL, v bigint NOT NULL")
}

func (m *monotonicTraffic) tables() []table {
	return []table{{name: "mono", key: func(rnd *rand.Rand) int64 {
		m.mu.Lock()
		defer m.mu.Unlock()
		return max(0, m.next-1-rnd.Int64N(12))
	}}}
}

const (
	greatestOf   = "SELECT coalesce(max(v), 0)::bigint FROM mono WHERE id >= $1 AND id < $2"
	nextMonotone = "INSERT INTO mono (id, sequence, v) VALUES ($1, $2, $3)"
)

func (m *monotonicTraffic) step(c *client) {
	m.mu.Lock()
	id := m.next
	write := c.rnd.IntN(3) > 0
	if write {
		m.next++
	}
	m.mu.Unlock()
	at := monotonicOp{sequence: id / monotonicOps}
	from, to := at.sequence*monotonicOps, (at.sequence+1)*monotonicOps
	if !write {
		_ = m.read(c, at.sequence)
		return
	}
	at.result = c.run(fmt.Sprintf("insert the next of sequence %d", at.sequence), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, beginSerializable, func() error {
			if err := o.conn.QueryRow(ctx, greatestOf, from, to).Scan(&at.value); err != nil {
				return err
			}
			at.value++
			o.note("inserts %d as row %d", at.value, id)
			_, err := o.conn.Exec(ctx, nextMonotone, id, at.sequence, at.value)
			return err
		})
	})
	if at.outcome == rejected {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all = append(m.all, at)
}

func (m *monotonicTraffic) read(c *client, sequence int64) error {
	at := monotonicOp{sequence: sequence}
	at.result = c.run(fmt.Sprintf("read the greatest of sequence %d", sequence), func(ctx context.Context, o *operation) error {
		err := o.conn.QueryRow(ctx, greatestOf, sequence*monotonicOps, (sequence+1)*monotonicOps).Scan(&at.value)
		o.note("%d", at.value)
		return err
	})
	if at.outcome != done {
		return at.err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads = append(m.reads, at)
	return nil
}

func (m *monotonicTraffic) finish(c *client) error {
	for sequence := int64(0); sequence <= m.next/monotonicOps; sequence++ {
		if err := m.read(c, sequence); err != nil {
			return err
		}
	}
	return nil
}

func (m *monotonicTraffic) check(v *verdict) { v.add(checkMonotonic(m.all, m.reads)...) }

// checkMonotonic reports values that were inserted twice or that contradict real-time order.
func checkMonotonic(inserted, reads []monotonicOp) []violation {
	bySequence := make(map[int64][]monotonicOp)
	for _, at := range inserted {
		if at.outcome == done {
			bySequence[at.sequence] = append(bySequence[at.sequence], at)
		}
	}
	for _, at := range reads {
		bySequence[at.sequence] = append(bySequence[at.sequence], at)
	}
	wrote := make(map[[2]int64]*monotonicOp)
	var out []violation
	for i := range inserted {
		at := &inserted[i]
		if at.outcome != done {
			continue
		}
		key := [2]int64{at.sequence, at.value}
		if other := wrote[key]; other != nil {
			out = append(out, violation{where: "monotonic", what: fmt.Sprintf("%d was inserted twice", at.value),
				text: explain(other.describe("inserted"), at.describe("inserted"))})
		}
		wrote[key] = at
	}
	for _, all := range bySequence {
		if v := inOrder(all); v != nil {
			out = append(out, *v)
		}
	}
	return out
}

// inOrder checks that values never decrease in real-time order. It returns a violation if one operation was
// acknowledged before another began, but the later operation has the lower value. Otherwise it returns nil.
func inOrder(all []monotonicOp) *violation {
	slices.SortFunc(all, func(a, b monotonicOp) int { return cmp.Compare(b.value, a.value) })
	earliest := &monotonicOp{result: result{returned: math.MaxInt64}}
	for i := range all {
		at := &all[i]
		if earliest.value > at.value && earliest.before(&at.result) {
			return &violation{where: "monotonic", what: fmt.Sprintf("%d comes after %d", at.value, earliest.value),
				text: explain(earliest.describe("had"), at.describe("had"))}
		}
		if at.returned < earliest.returned {
			earliest = at
		}
	}
	return nil
}

func (m *monotonicOp) describe(what string) string {
	return fmt.Sprintf("%s: sequence %d, %s %d", m.span(), m.sequence, what, m.value)
}
