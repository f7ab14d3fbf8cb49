//go:build cluster

package consistency

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/linearizability"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

var duration = flag.Duration("duration", 15*time.Second, "minimum duration of each run under failures")

const (
	objects    = 24
	clients    = 8
	faultKinds = 3
	// maxOvertime is how long an inconclusive run may continue beyond its duration.
	maxOvertime = 2 * time.Minute
	// busyRoundTrip limits the CPU time of clients that run statements in a loop for seconds.
	busyRoundTrip = 20 * time.Millisecond
)

// chaos is one test run, in which clients, a mover and a fault injector work on one cluster.
type chaos struct {
	t       *testing.T
	cluster *testcluster.Cluster
	began   time.Time
	history linearizability.History
	stop    context.Context
	answers [linearizability.NumKinds]atomic.Int64 // operations with a known outcome, by kind
	unknown atomic.Int64
	moves   atomic.Int64
	faults  atomic.Int64 // faults that have been injected and undone
}

// TestLinearizableUnderFailures kills, pauses and restarts random nodes while objects move. Each object's history
// must be linearizable, no acknowledged write may be lost, and exactly one copy of each object must remain. The
// test runs once with a Raft group per partition and once with a single Raft group.
func TestLinearizableUnderFailures(t *testing.T) {
	for _, c := range []struct{ placement, groups string }{{"hash", "4"}, {"least_loaded", "1"}} {
		t.Run(c.placement, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { runChaos(t, c.placement, c.groups) })
		})
	}
}

func runChaos(t *testing.T, placement, groups string) {
	s := testrand.Seed(t)
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", groups)
	cluster.Network.SetClientRoundTrip(busyRoundTrip)
	ctx := context.Background()
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE register (%s) WITH (placement = '%s')", linearizability.Columns, placement))

	stop, cancel := context.WithTimeout(ctx, *duration+maxOvertime)
	defer cancel()
	c := &chaos{t: t, cluster: cluster, began: time.Now(), stop: stop}
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() { c.client(i, rand.New(rand.NewPCG(s, uint64(i)))) })
	}
	running.Go(func() { c.mover(rand.New(rand.NewPCG(s, 1000))) })
	running.Go(func() { c.failures(rand.New(rand.NewPCG(s, 2000))) })
	time.Sleep(*duration)
	for stop.Err() == nil && !c.conclusive() {
		time.Sleep(100 * time.Millisecond)
	}
	cancel()
	running.Wait()
	for _, n := range cluster.Nodes {
		n.WaitReady(60 * time.Second)
	}
	var certain []string
	for kind := range linearizability.NumKinds {
		certain = append(certain, fmt.Sprintf("%s %d", kind, c.answers[kind].Load()))
	}
	t.Logf("definite results: %s; %d unknown; %d moves", strings.Join(certain, ", "), c.unknown.Load(), c.moves.Load())
	if !c.conclusive() {
		t.Error("too few operations completed for a meaningful run")
	}
	c.finalReads()
	c.check()
	c.checkCopies()
	c.checkReplicas()
}

// conclusive reports whether the run has had enough operations, moves and faults for its checks to be meaningful.
func (c *chaos) conclusive() bool {
	return c.answers[linearizability.Read].Load() >= 100 && c.answers[linearizability.Upsert].Load() >= 50 && c.moves.Load() >= 10 &&
		c.faults.Load() >= faultKinds
}

// client runs random operations on random nodes until the run stops.
func (c *chaos) client(id int, rnd *rand.Rand) {
	var conn *pgx.Conn
	defer func() {
		if conn != nil {
			conn.Close(context.Background())
		}
	}()
	for c.stop.Err() == nil {
		if conn == nil || conn.IsClosed() || rnd.IntN(50) == 0 {
			if conn != nil {
				conn.Close(context.Background())
			}
			var err error
			ctx, cancel := context.WithTimeout(c.stop, 3*time.Second)
			conn, err = c.cluster.Nodes[rnd.IntN(len(c.cluster.Nodes))].Connect(ctx)
			cancel()
			if err != nil {
				conn = nil
				time.Sleep(20 * time.Millisecond)
				continue
			}
		}
		c.do(id, conn, linearizability.RandomInput(rnd, rnd.Int64N(objects)))
	}
}

// now returns the nanoseconds since the run began.
func (c *chaos) now() int64 { return int64(time.Since(c.began)) }

// do runs one operation and records its result in the history.
func (c *chaos) do(id int, conn *pgx.Conn, in linearizability.Input) {
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
	defer cancel()
	called := c.now()
	out, err := in.Execute(ctx, conn)
	if err != nil {
		if hadNoEffect(err) {
			return
		}
		if strings.HasPrefix(harness.SQLState(err), "XX") {
			c.t.Errorf("internal error: %v", err)
		}
		out = linearizability.Output{Unknown: true}
		c.unknown.Add(1)
	} else {
		c.answers[in.Kind].Add(1)
	}
	c.history.Add(id, in, out, called, c.now())
}

// hadNoEffect reports whether err guarantees that the statement had no effect. A lost connection does not guarantee
// that, even if pgconn.SafeToRetry returns true.
func hadNoEffect(err error) bool {
	return slices.Contains([]string{"40001", "53300", "57P03"}, harness.SQLState(err))
}

// mover moves random objects to random partitions.
func (c *chaos) mover(rnd *rand.Rand) {
	for c.stop.Err() == nil {
		ctx, cancel := context.WithTimeout(c.stop, 5*time.Second)
		conn, err := c.cluster.Nodes[rnd.IntN(len(c.cluster.Nodes))].Connect(ctx)
		cancel()
		if err != nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		for range 50 {
			ctx, cancel := context.WithTimeout(c.stop, 8*time.Second)
			sql := fmt.Sprintf("MOVE register WHERE id = %d TO PARTITION %d", rnd.IntN(objects), 1+rnd.IntN(4))
			if rnd.IntN(10) == 0 {
				sql = fmt.Sprintf("MOVE register WHERE id < %d TO PARTITION %d", rnd.IntN(objects), 1+rnd.IntN(4))
			}
			tag, err := conn.Exec(ctx, sql)
			cancel()
			if err != nil {
				break
			}
			c.moves.Add(tag.RowsAffected())
		}
		conn.Close(context.Background())
	}
}

// failures injects faults until the run stops. Each round has every kind of fault once, in random order. A fault
// affects one node, so that a majority stays available. All nodes are running when failures returns.
func (c *chaos) failures(rnd *rand.Rand) {
	pause := func(minimum, maximum time.Duration) {
		select {
		case <-time.After(minimum + time.Duration(rnd.Int64N(int64(maximum-minimum)))):
		case <-c.stop.Done():
		}
	}
	var round []int
	for pause(time.Second, 3*time.Second); c.stop.Err() == nil; pause(2*time.Second, 5*time.Second) {
		if len(round) == 0 {
			round = rnd.Perm(faultKinds)
		}
		node := c.cluster.Nodes[rnd.IntN(len(c.cluster.Nodes))]
		switch round[0] {
		case 0:
			c.t.Logf("%s: kill -9 %s", time.Since(c.began).Round(time.Millisecond), node.Name)
			node.Kill()
			pause(100*time.Millisecond, 3*time.Second)
			node.Start()
		case 1:
			c.t.Logf("%s: stop %s", time.Since(c.began).Round(time.Millisecond), node.Name)
			node.Stop()
			pause(500*time.Millisecond, 5*time.Second)
			node.Continue()
		case 2:
			c.t.Logf("%s: restart %s", time.Since(c.began).Round(time.Millisecond), node.Name)
			if code := node.Terminate(); code != 0 {
				c.t.Errorf("%s ended with exit code %d after SIGTERM", node.Name, code)
			}
			node.Start()
		}
		round = round[1:]
		c.faults.Add(1)
	}
}

// finalReads reads every object through every node and adds the results to the history.
func (c *chaos) finalReads() {
	for i, n := range c.cluster.Nodes {
		conn := harness.Connect(c.t, n)
		for object := range int64(objects) {
			called := c.now()
			in := linearizability.Input{Key: object, Kind: linearizability.Read}
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			out, err := in.Execute(ctx, conn)
			cancel()
			if err != nil {
				c.t.Fatalf("reading object %d through %s after the run: %v", object, n.Name, err)
			}
			c.history.Add(clients+i, in, out, called, c.now())
		}
	}
}

func (c *chaos) check() {
	switch result, text := c.history.Check(2 * time.Minute); result {
	case porcupine.Unknown:
		c.t.Error("the checker did not finish in time")
	case porcupine.Illegal:
		c.t.Errorf("the history is not linearizable:\n%s", text)
	}
}

// checkCopies checks that a table scan returns no object twice, and that it agrees with reads by key.
func (c *chaos) checkCopies() {
	conn := harness.Connect(c.t, c.cluster.Nodes[0])
	ctx := context.Background()
	rows, err := conn.Query(ctx, "SELECT id, v, _partition FROM register")
	if err != nil {
		c.t.Fatal(err)
	}
	type row struct {
		ID        int64
		V         int64
		Partition int
	}
	found, err := pgx.CollectRows(rows, pgx.RowToStructByPos[row])
	if err != nil {
		c.t.Fatal(err)
	}
	seen := make(map[int64]row)
	for _, r := range found {
		if other, twice := seen[r.ID]; twice {
			c.t.Errorf("object %d is in partition %d and in partition %d", r.ID, other.Partition, r.Partition)
		}
		seen[r.ID] = r
	}
	for object := range int64(objects) {
		out, err := linearizability.Input{Key: object, Kind: linearizability.Read}.Execute(ctx, conn)
		if err != nil {
			c.t.Fatal(err)
		}
		if r, ok := seen[object]; ok != out.Exists || ok && r.V != out.Value {
			c.t.Errorf("object %d: the scan returned %v %+v, the read %+v", object, ok, r, out)
		}
	}
}

// checkReplicas waits until all replicas of the partitions and of the oracle report a checksum, and then compares
// the checksums.
func (c *chaos) checkReplicas() {
	conn := harness.Connect(c.t, c.cluster.Nodes[0])
	type row struct {
		Partition int
		Node      string
		Applied   *int64
		Checksum  *string
	}
	var found []row
	missing := func(r row) bool { return r.Applied == nil || r.Checksum == nil }
	poll.NoError(c.t, "all replicas respond", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		rows, err := conn.Query(ctx, "SELECT partition, node, applied, checksum FROM ssmr.replicas")
		if err == nil {
			found, err = pgx.CollectRows(rows, pgx.RowToStructByPos[row])
		}
		if err == nil && (len(found) == 0 || slices.ContainsFunc(found, missing)) {
			return fmt.Errorf("the replicas are %+v", found)
		}
		return err
	})
	first := make(map[int]row)
	for _, r := range found {
		f, ok := first[r.Partition]
		if !ok {
			first[r.Partition] = r
			continue
		}
		if *f.Applied != *r.Applied || *f.Checksum != *r.Checksum {
			c.t.Errorf("partition %d differs: %s has %s at index %d, %s has %s at index %d",
				r.Partition, f.Node, *f.Checksum, *f.Applied, r.Node, *r.Checksum, *r.Applied)
		}
	}
	if want := 5; len(first) != want || len(found) != 3*want {
		c.t.Errorf("%d replicas of %d Raft groups, want three for each of %d", len(found), len(first), want)
	}
}
