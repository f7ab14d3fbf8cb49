package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/linearizability"
)

const (
	registerKeys = 12
	// registerOps is the number of operations after which the workload switches to fresh keys. It keeps the history
	// of each key short enough to check.
	registerOps    = 1500
	porcupineLimit = 2 * time.Minute
)

// registerTraffic operates on single rows, each of which must be linearizable. Half of the operations are single
// statements, and half run in READ COMMITTED transactions.
type registerTraffic struct {
	begun atomic.Int64 // number of operations started
	seen  linearizability.History
}

func newRegisters() *registerTraffic { return &registerTraffic{} }

// first returns the lowest key in use, given the number of operations started so far.
func (r *registerTraffic) first(begun int64) int64 { return begun / registerOps * registerKeys }

func (r *registerTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	return w.create(ctx, conn, "register", linearizability.Columns)
}

func (r *registerTraffic) tables() []table {
	return []table{{name: "register", key: func(rnd *rand.Rand) int64 { return r.first(r.begun.Load()) + rnd.Int64N(registerKeys) }}}
}

func (r *registerTraffic) step(c *client) {
	in := linearizability.RandomInput(c.rnd, r.first(r.begun.Add(1))+c.rnd.Int64N(registerKeys))
	var out linearizability.Output
	res := c.run(fmt.Sprintf("%s %d %d", in.Kind, in.Key, in.Value), func(ctx context.Context, o *operation) error {
		execute := func() (err error) {
			if out, err = in.Execute(ctx, o.conn); err == nil {
				o.note("%s", in.Describe(out))
			}
			return err
		}
		if c.rnd.IntN(2) == 0 {
			return execute()
		}
		return o.transaction(ctx, beginReadCommitted, func() error {
			// Read the row first, to check that an earlier read in the same transaction does not make the operation
			// see a stale value.
			if _, err := (linearizability.Input{Key: in.Key, Kind: linearizability.Read}).Execute(ctx, o.conn); err != nil {
				return err
			}
			return execute()
		})
	})
	out.Unknown = res.outcome == unknown
	if res.outcome != rejected {
		r.seen.Add(c.id, in, out, res.call, res.returned)
	}
}

// finish scans the table and records the result as one read of each key.
func (r *registerTraffic) finish(c *client) error {
	found := make(map[int64]int64)
	res := c.run("read all", func(ctx context.Context, o *operation) error {
		return queryPairs(ctx, o.conn, found, "SELECT id, v FROM register")
	})
	if res.outcome != done {
		return res.err
	}
	for key := range r.first(r.begun.Load()) + registerKeys {
		value, exists := found[key]
		r.seen.Add(c.id, linearizability.Input{Key: key}, linearizability.Output{Exists: exists, Value: value}, res.call, res.returned)
	}
	return nil
}

func (r *registerTraffic) check(v *verdict) {
	switch result, text := r.seen.Check(porcupineLimit); result {
	case porcupine.Unknown:
		v.markInconclusive("register: porcupine did not finish within %s", porcupineLimit)
	case porcupine.Illegal:
		v.add(violation{where: "register", what: "a row is not linearizable", text: text})
	}
}
