package main

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/checker"
)

// graphTraffic is a workload of random transactions. Package checker verifies their dependency graph against the
// isolation level, which is strict serializability by default.
type graphTraffic struct {
	name           string // name of the workload
	table, columns string
	keys           int64 // number of keys in use at a time
	ops            int64 // transactions to start before switching to fresh keys
	access         accessPattern
	// level is the isolation level that the transactions ask for and are checked against.
	level checker.Level

	rec   *checker.Recorder
	begun atomic.Int64
}

// accessPattern performs and records the reads and writes of a transaction. In both methods, the parameter named
// "first" is the lowest key currently in use.
type accessPattern interface {
	// randomAccess performs one random read or write.
	randomAccess(ctx context.Context, c *client, o *operation, rec *checker.Recording, first int64) error
	// readAll reads all keys in use.
	readAll(ctx context.Context, o *operation, rec *checker.Recording, first int64) error
}

// first returns the lowest key in use, given the number of transactions started so far.
func (t *graphTraffic) first(begun int64) int64 { return begun / t.ops * t.keys }

func (t *graphTraffic) setup(ctx context.Context, conn *pgx.Conn, w *workloadEnv) error {
	t.rec = checker.NewRecorder(w.history.now)
	return w.create(ctx, conn, t.table, t.columns)
}

func (t *graphTraffic) tables() []table {
	return []table{{name: t.table, key: func(rnd *rand.Rand) int64 { return t.first(t.begun.Load()) + rnd.Int64N(t.keys) }}}
}

func (t *graphTraffic) step(c *client) {
	first := t.first(t.begun.Add(1))
	rec := t.rec.Begin(c.id)
	size := 1 + c.rnd.IntN(4)
	if !c.transactions {
		size = 1
	}
	begin := beginSerializable
	switch t.level {
	case checker.ReadCommitted:
		begin = beginReadCommitted
	case checker.SnapshotIsolation:
		begin = beginRepeatableRead
	}
	body := func(ctx context.Context, o *operation) error {
		for range size {
			if err := t.access.randomAccess(ctx, c, o, rec, first); err != nil {
				return err
			}
		}
		return nil
	}
	recordOutcome(rec, c.run("transaction", func(ctx context.Context, o *operation) error {
		if size == 1 {
			return body(ctx, o)
		}
		return o.transaction(ctx, begin, func() error { return body(ctx, o) })
	}))
}

// recordOutcome ends a recording with the transaction's outcome.
func recordOutcome(rec *checker.Recording, res result) {
	switch res.outcome {
	case done:
		rec.Committed()
	case rejected:
		rec.Failed()
	case unknown:
		rec.Unknown()
	}
}

// finish reads all keys that were ever in use.
func (t *graphTraffic) finish(c *client) error {
	last := t.first(t.begun.Load())
	for first := int64(0); first <= last; first += t.keys {
		rec := t.rec.Begin(c.id)
		res := c.run("read all", func(ctx context.Context, o *operation) error { return t.access.readAll(ctx, o, rec, first) })
		recordOutcome(rec, res)
		if res.err != nil {
			return res.err
		}
	}
	return nil
}

func (t *graphTraffic) check(v *verdict) {
	report := checker.Check(t.rec.History(), checker.Options{Level: t.level})
	for i := range report.Anomalies {
		v.add(violation{where: t.name, what: report.Anomalies[i].Title(), text: report.Anomalies[i].Text})
	}
	if n := report.Total - len(report.Anomalies); n > 0 {
		v.addf(t.name, "%d more anomalies", n)
	}
}
