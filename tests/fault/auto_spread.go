package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// autoSpreading returns the first step of a combination with the switch auto-spread.
func (r *testRun) autoSpreading() failure {
	return failure{name: "auto-spread", inject: func(s *injector) {
		// With limit:build-steps, the job commits 16 rows at a time. On a busy machine, the writers can then be many times faster,
		// and the job would have to apply their backlog for longer than scaleStepLimit.
		if slices.Contains(r.cfg.combination.limits, string(inject.BuildSteps)) {
			orchards := r.orchards()
			defer orchards.slowed.Store(false)
			defer time.AfterFunc(time.Minute, func() { orchards.slowed.Store(true) }).Stop()
		}
		autoSpread(s, &r.cfg.combination.awaitsSpreading)
	}}
}

// orchards returns the run's orchardTraffic, or nil.
func (r *testRun) orchards() *orchardTraffic {
	for _, w := range r.workloads {
		if orchards, ok := w.traffic.(*orchardTraffic); ok {
			return orchards
		}
	}
	return nil
}

// jobProgress describes the state of a job for awaitState, so that a job that advances has not stalled. It returns "none" if
// there is no such job.
func (c *client) jobProgress(job string) (progress string) {
	c.execUntilDone("SELECT coalesce(max(concat_ws(' ', name, phase, done)), 'none') FROM ssmr.jobs WHERE job = '"+job+"'", &progress)
	return progress
}

// autoSpread lowers the thresholds until the server has spread the tables of orchardTraffic, and injects a failure into its job.
func autoSpread(s *injector, awaitsJob *atomic.Bool) {
	defer awaitsJob.Store(false)
	if !s.settle() {
		return
	}
	c := s.newOperator(s.rnd.Uint64())
	defer c.close()
	const reason = "SELECT max(options ->> 'spread_reason') FROM ssmr.tables WHERE name = 'apple'"
	await := func(query string) bool {
		return s.awaitState(func() string {
			var found *string
			if c.execUntilDone(query, &found); found == nil {
				progress := c.jobProgress("AUTO SPREAD")
				awaitsJob.Store(progress == "none")
				return "the server has not spread table apple; its job: " + progress
			}
			awaitsJob.Store(false)
			s.announce("AUTO SPREAD: %s", *found)
			return ""
		})
	}
	s.announce("lower split_size")
	c.execUntilDone("ALTER CLUSTER SET (split_size = '256kB', auto_split_delay = 0)")
	if !await("SELECT coalesce(max(phase), (" + reason + ")) FROM ssmr.jobs WHERE job = 'AUTO SPREAD'") {
		return
	}
	s.wait(time.Millisecond, time.Second)
	failOracle(s)
	for _, n := range s.nodes {
		n.ensureServing()
	}
	if await(reason) {
		c.execUntilDone("ALTER CLUSTER RESET (split_size, auto_split_delay)")
	}
}

const (
	orchards       = 100
	trees          = 3 * orchards
	applesPerTree  = 3 // at the start
	orchardsSchema = `
CREATE TABLE orchard (id bigint PRIMARY KEY);
CREATE TABLE tree (id bigint PRIMARY KEY, orchard bigint NOT NULL REFERENCES orchard, apples bigint);
CREATE TABLE apple (id bigserial PRIMARY KEY, tree bigint NOT NULL REFERENCES tree, filler text);
CREATE INDEX ON tree (orchard);
CREATE INDEX ON apple (tree);
CREATE UNIQUE INDEX ON apple (id);
INSERT INTO orchard SELECT generate_series(0, %[1]d - 1);
INSERT INTO tree SELECT g, g %% %[1]d, %[3]d FROM generate_series(0, %[2]d - 1) g;
INSERT INTO apple (tree, filler) SELECT id, repeat('x', 900) FROM tree, generate_series(1, %[3]d)`
)

// orchardTraffic is a multi-tenant application without placement options. Each tree counts its apples. The tables have more than
// twice the split_size of autoSpread, so the server spreads them even without samples.
type orchardTraffic struct {
	// For each tree, the added apples that were acknowledged, and those that were not rejected.
	acknowledged, possible [trees]atomic.Int64
	// busy lists the orchards that the clients use. If it is nil, they use all.
	busy atomic.Pointer[[]int]
	// slowed makes the clients write rarely.
	slowed atomic.Bool
}

func (*orchardTraffic) setup(ctx context.Context, conn *pgx.Conn, _ *workloadEnv) error {
	_, err := conn.Exec(ctx, fmt.Sprintf(orchardsSchema, orchards, trees, applesPerTree))
	return err
}

// tables returns nothing, because the server does not spread a table whose rows a background task has moved.
func (*orchardTraffic) tables() []table { return nil }

func (t *orchardTraffic) step(c *client) {
	tree := c.rnd.IntN(trees)
	if busy := t.busy.Load(); busy != nil {
		tree += pick(c.rnd, *busy...) - tree%orchards
	}
	if c.rnd.IntN(3) > 0 || t.slowed.Load() && c.rnd.IntN(50) > 0 {
		_ = t.count(c, fmt.Sprint("orchard = ", tree%orchards), trees/orchards) // the client has recorded any violation
		return
	}
	t.possible[tree].Add(1)
	r := c.run(fmt.Sprint("add an apple to tree ", tree), func(ctx context.Context, o *operation) error {
		return o.transaction(ctx, c.beginEither(), func() error {
			_, err := o.conn.Exec(ctx, fmt.Sprintf("UPDATE tree SET apples = apples + 1 WHERE id = %d; INSERT INTO apple (tree) VALUES (%[1]d)", tree))
			if codeOf(err) == "23503" {
				return wrongResultError("a foreign key check did not find a tree")
			}
			return err
		})
	})
	switch r.outcome {
	case done:
		t.acknowledged[tree].Add(1)
	case rejected:
		t.possible[tree].Add(-1)
	}
}

// count checks the apples of the trees that match a condition.
func (t *orchardTraffic) count(c *client, condition string, wantTrees int64) error {
	var before [trees]int64
	for i := range before {
		before[i] = t.acknowledged[i].Load()
	}
	return c.run("count the apples where "+condition, func(ctx context.Context, o *operation) error {
		var tree, counter, found int64
		rows, _ := o.conn.Query(ctx, "SELECT t.id, apples, count(*) FROM tree t JOIN apple a ON a.tree = t.id WHERE "+condition+" GROUP BY 1, 2")
		tag, err := pgx.ForEachRow(rows, []any{&tree, &counter, &found}, func() error {
			if low, high := applesPerTree+before[tree], applesPerTree+t.possible[tree].Load(); found != counter || found < low || found > high {
				return wrongResultError(fmt.Sprintf("tree %d has %d apples and the counter %d, want %d to %d", tree, found, counter, low, high))
			}
			return nil
		})
		if err == nil && tag.RowsAffected() != wantTrees {
			return wrongResultError(fmt.Sprintf("found %d trees, want %d", tag.RowsAffected(), wantTrees))
		}
		return err
	}).err
}

func (t *orchardTraffic) finish(c *client) error {
	if err := t.count(c, "true", trees); err != nil {
		return err
	}
	return c.run("check the spread tables", func(ctx context.Context, o *operation) error {
		return wantNoRows(ctx, o, `SELECT * FROM ssmr.check_table('orchard') UNION ALL SELECT * FROM ssmr.check_table('tree')
			UNION ALL SELECT * FROM ssmr.check_table('apple')`)
	}).err
}

// check does nothing, because the operations report violations immediately.
func (*orchardTraffic) check(*verdict) {}
