//go:build integration

package compositions

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/compose"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	// timeout ends a statement that hangs.
	timeout = 2 * time.Minute
	// reductionTime limits the reduction of a statement that fails slowly.
	reductionTime = 30 * time.Second
)

// pair is a schema on both servers.
type pair struct {
	t            *testing.T
	schema       *compose.Schema
	ours, theirs *client
}

// newPair creates the schema of a seed on both servers. The seed also picks the client's node.
func newPair(t *testing.T, cluster *harness.Cluster, postgres string, seed uint64) *pair {
	node := cluster.Nodes[rand.New(rand.NewPCG(seed, 0)).IntN(len(cluster.Nodes))]
	schema := compose.NewSchema(seed)
	return &pair{
		t: t, schema: schema,
		ours:   newClient(t, node.DSN(), schema, compose.SSMR),
		theirs: newClient(t, "postgres://postgres@"+postgres+"/postgres?sslmode=disable", schema, compose.PostgreSQL),
	}
}

func (p *pair) close() {
	p.ours.close()
	p.theirs.close()
}

type verdictKind int

const (
	agreed      verdictKind = iota
	raised                  // both servers raised an error that the rows cause
	unsupported             // ssmr raised 0A000
	invalid                 // PostgreSQL raised an error that the generator does not expect
	broken                  // ssmr raised such an error, or ended the session
	different
)

type verdict struct {
	kind   verdictKind
	detail string
}

func (v verdict) failed() bool { return v.kind >= invalid }

// judge runs a statement on both servers. They have their initial rows afterwards, whatever the verdict.
func (p *pair) judge(st *compose.Statement) verdict {
	ctx, cancel := context.WithTimeout(p.t.Context(), timeout)
	defer cancel()
	var want compose.Outcome
	var theirErr error
	var theirRun sync.WaitGroup
	theirRun.Go(func() { want, theirErr = p.theirs.session.Run(ctx, st) })
	got, err := p.ours.session.Run(ctx, st)
	theirRun.Wait()
	switch {
	case theirErr != nil:
		p.t.Fatalf("PostgreSQL: %v\n%s", theirErr, st)
	case ctx.Err() != nil:
		p.t.Fatalf("ssmr hangs: %v\n%s", err, st)
	case err != nil:
		p.ours.reconnect()
		return verdict{broken, err.Error()}
	}
	v := compareOutcomes(st, got, want)
	if v.failed() {
		p.ours.check(p.ours.session.Reset(ctx))
	}
	return v
}

func compareOutcomes(st *compose.Statement, got, want compose.Outcome) verdict {
	if r, found := st.Unexpected(want); found {
		return verdict{invalid, fmt.Sprintf("PostgreSQL raised %s (%s)", r.Code, r.Message)}
	}
	r, found := st.Unexpected(got)
	switch difference := st.Diff(got, want); {
	case found && r.Code == "0A000":
		return verdict{unsupported, r.Message}
	case found:
		return verdict{broken, difference}
	case difference != "":
		return verdict{different, difference}
	case slices.ContainsFunc(want, func(r compose.Result) bool { return r.Code != "" }):
		return verdict{kind: raised}
	}
	return verdict{kind: agreed}
}

// reduce returns the simplest statement with the same kind of verdict.
func (p *pair) reduce(st *compose.Statement, v verdict) (*compose.Statement, verdict) {
	if v.kind == invalid {
		return st, v // many simplifications are invalid for other reasons
	}
	deadline := time.Now().Add(reductionTime)
	st = compose.Reduce(st, func(candidate *compose.Statement) bool {
		if time.Now().After(deadline) {
			return false
		}
		next := p.judge(candidate)
		if next.kind != v.kind {
			return false
		}
		v = next
		return true
	})
	return st, v
}

// client is the session of one server.
type client struct {
	t       *testing.T
	dsn     string
	schema  *compose.Schema
	conn    *pgconn.PgConn
	session *compose.Session
}

func newClient(t *testing.T, dsn string, schema *compose.Schema, dialect compose.Dialect) *client {
	c := &client{t: t, dsn: dsn, schema: schema}
	c.connect()
	c.check(schema.Create(harness.StepContext(t), c.conn, dialect))
	c.open()
	return c
}

func (c *client) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("%s: %v", c.dsn, err)
	}
}

func (c *client) connect() {
	conn, err := pgconn.Connect(harness.StepContext(c.t), c.dsn)
	c.check(err)
	c.conn = conn
}

func (c *client) open() {
	session, err := compose.Open(harness.StepContext(c.t), c.conn, c.schema)
	c.check(err)
	c.session = session
}

// reconnect replaces a session that has failed.
func (c *client) reconnect() {
	_ = c.conn.Close(harness.StepContext(c.t)) // the connection may be lost
	c.connect()
	c.open()
	c.check(c.session.Reset(harness.StepContext(c.t)))
}

func (c *client) close() {
	c.check(c.schema.Drop(harness.StepContext(c.t), c.conn))
	c.check(c.conn.Close(harness.StepContext(c.t)))
}
