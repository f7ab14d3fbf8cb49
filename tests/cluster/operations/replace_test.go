//go:build cluster

package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// inserter inserts ascending ids through one node, continues after errors, and records the ids that were
// acknowledged.
type inserter struct {
	stop         context.CancelFunc
	running      sync.WaitGroup
	mu           sync.Mutex // guards acknowledged
	acknowledged []int
}

func insertThrough(n *harness.Node, first int) *inserter {
	ctx, stop := context.WithCancel(context.Background())
	w := &inserter{stop: stop}
	w.running.Go(func() {
		var conn *pgx.Conn
		for id := first; ctx.Err() == nil; id++ {
			trying, cancel := context.WithTimeout(ctx, 15*time.Second)
			var err error
			if conn == nil || conn.IsClosed() {
				conn, err = n.Connect(trying)
			}
			if err == nil {
				_, err = conn.Exec(trying, "INSERT INTO t VALUES ($1)", id)
			}
			cancel()
			if err == nil {
				w.mu.Lock()
				w.acknowledged = append(w.acknowledged, id)
				w.mu.Unlock()
				continue
			}
			time.Sleep(20 * time.Millisecond)
		}
		if conn != nil {
			_ = conn.Close(context.Background())
		}
	})
	return w
}

func (w *inserter) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acknowledged)
}

// awaitProgress waits until 20 more writes have been acknowledged.
func (w *inserter) awaitProgress(t *testing.T) {
	t.Helper()
	want := w.count() + 20
	poll.NoError(t, "writes make progress", func() error {
		if got := w.count(); got < want {
			return fmt.Errorf("they have stopped at %d", got)
		}
		return nil
	})
}

// finish stops the inserter and checks that no acknowledged write was lost.
func (w *inserter) finish(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	w.stop()
	w.running.Wait()
	rows, err := conn.Query(harness.StepContext(t), "SELECT id FROM t ORDER BY id")
	if err != nil {
		t.Fatal(err)
	}
	stored, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range w.acknowledged {
		if _, found := slices.BinarySearch(stored, id); !found {
			t.Errorf("row %d was acknowledged and is lost", id)
		}
	}
}

// replace returns an "ssmr-server replace" command for the lost node, which uses the configuration of the node by.
func replace(t *testing.T, lost string, by *harness.Node) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(harness.StepContext(t), harness.Binary(t), "replace", lost,
		"--node", by.Name, "--cluster-nodes", by.Argument("--cluster-nodes"))
	cmd.Env = harness.Environ()
	return cmd
}

func wantReplaceRejected(t *testing.T, lost string, by *harness.Node, want string) {
	t.Helper()
	if out, err := replace(t, lost, by).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		t.Errorf("replace %s: %v, %s; want %q", lost, err, out, want)
	}
}

// TestNodeReplaced replaces a node that has lost its disk while clients write, and kills the node that coordinates
// the replacement partway through. No acknowledged write may be lost, and the cluster must tolerate another failure
// afterwards. A node started from the old disk must be rejected.
func TestNodeReplaced(t *testing.T) {
	t.Parallel()
	replaceOneOf(t, 3)
}

func replaceOneOf(t *testing.T, nodes int) {
	cluster := harness.Start(t, nodes, harness.Hash)
	one, two, lost := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[nodes-1]
	conn := harness.Connect(t, one)
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "CREATE TABLE large (id int PRIMARY KEY, v text)")
	for i := range 10 { // write more than the Raft log retains
		harness.MustExec(t, conn, "INSERT INTO large SELECT n, repeat('x', 1000000) FROM generate_series($1::int, $2::int) n", 2*i, 2*i+1)
	}
	writer := insertThrough(one, 0)
	writer.awaitProgress(t)
	wantReplaceRejected(t, "n2", one, "there is nothing to replace")
	wantReplaceRejected(t, "n9", one, `has no node "n9"`)

	lost.Kill()
	wantReplaceRejected(t, lost.Name, one, "does not answer")
	kept := lost.Dir + ".lost"
	if err := os.Rename(lost.Dir, kept); err != nil {
		t.Fatal(err)
	}
	lost.Start()
	lost.WaitLog(`run \"ssmr-server replace ` + lost.Name)
	writer.awaitProgress(t)

	command := replace(t, lost.Name, one)
	done := make(chan string, 1)
	go func() {
		out, err := command.CombinedOutput()
		if err != nil {
			out = append(out, err.Error()...)
		}
		done <- string(out)
	}()
	var driver *harness.Node
	for deadline := time.Now().Add(startLimit); driver == nil; time.Sleep(time.Millisecond) {
		ended := len(done) > 0 // must be read before the logs are checked
		for _, n := range cluster.Nodes[:nodes-1] {
			if strings.Contains(n.Log(100), "replacing a member whose data is lost") {
				driver = n
			}
		}
		if driver == nil && (ended || time.Now().After(deadline)) {
			if ended {
				t.Log(<-done)
			}
			t.Fatal("no node coordinates the replacement")
		}
	}
	driver.Kill()
	driver.Start()
	if reported := <-done; !strings.Contains(reported, "has replaced the lost node") {
		t.Fatalf("replace printed %q", reported)
	}
	lost.WaitReady(startLimit)
	driver.WaitReady(startLimit)
	writer.awaitProgress(t)
	watcher := harness.Connect(t, lost)
	poll.Until(t, "the cluster settles after the replacement", func() (settled bool) {
		if err := watcher.QueryRow(harness.StepContext(t), "SELECT settled FROM ssmr.cluster").Scan(&settled); err != nil {
			t.Fatal(err)
		}
		return settled
	})

	two.Kill()
	writer.awaitProgress(t)
	writer.finish(t, harness.Connect(t, lost))
	count := 0
	if err := harness.Connect(t, lost).QueryRow(harness.StepContext(t), "SELECT count(*) FROM large").Scan(&count); err != nil || count != 20 {
		t.Errorf("%d rows, %v", count, err)
	}
	two.Start()
	two.WaitReady(startLimit)

	lost.Kill()
	if err := errors.Join(os.RemoveAll(lost.Dir), os.Rename(kept, lost.Dir)); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time, the node knows without contacting its peers
		lost.Start()
		if code := lost.WaitExit(startLimit); code != 1 || !strings.Contains(lost.Log(1), "has been replaced by another one") {
			t.Errorf("exit code %d with the lost disk: %s", code, lost.Log(1))
		}
	}
}
