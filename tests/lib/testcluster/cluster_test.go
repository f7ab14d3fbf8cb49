package testcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// startWithRow starts a cluster whose table t has one row.
func startWithRow(t *testing.T, nodes int) *Cluster {
	c := Start(t, nodes)
	harness.MustExec(t, harness.Connect(t, c.Nodes[0]), "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	return c
}

func wantRows(t *testing.T, n *harness.Node, want int) {
	t.Helper()
	var got int
	if err := harness.Connect(t, n).QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&got); err != nil || got != want {
		t.Errorf("%s found %d rows (%v), want %d", n.Name, got, err, want)
	}
}

// TestFailover checks that each failure of a leader makes another node lead, and that the old leader returns afterwards.
func TestFailover(t *testing.T) {
	type action func(*Cluster, *harness.Node)
	setDisk := func(mode string) action { return func(_ *Cluster, n *harness.Node) { n.SetDisk(mode) } }
	restart := func(_ *Cluster, n *harness.Node) {
		n.WaitExit(time.Minute)
		n.SetDisk("")
		n.Start()
	}
	for name, f := range map[string]struct{ fail, repair action }{
		"kill":      {func(_ *Cluster, n *harness.Node) { n.Kill() }, restart},
		"terminate": {func(_ *Cluster, n *harness.Node) { n.Terminate() }, restart},
		"suspend":   {func(_ *Cluster, n *harness.Node) { n.Stop() }, func(_ *Cluster, n *harness.Node) { n.Continue() }},
		"netsplit":  {func(c *Cluster, n *harness.Node) { c.Network.Split(n.Name) }, func(c *Cluster, _ *harness.Node) { c.Network.Heal(false) }},
		"stall":     {setDisk("stall"), setDisk("")},
		"full":      {setDisk("full"), restart},
		"power":     {setDisk("power"), restart},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(t *testing.T) {
				c := startWithRow(t, 6)
				leader := c.Leader(1)
				conn := harness.Connect(t, c.Others(leader)[0])
				f.fail(c, leader)
				poll.NoError(t, "a write succeeds", func() error {
					_, err := conn.Exec(t.Context(), "INSERT INTO t VALUES (2) ON CONFLICT DO NOTHING")
					return err
				})
				poll.Until(t, "another node leads", func() bool { return c.Leader(1) != leader })
				f.repair(c, leader)
				leader.WaitReady(time.Minute)
				c.Settle()
				wantRows(t, leader, 2)
			})
		})
	}
}

// TestCrashKeepsOnlyEarlierSteps checks that the shutdown of a crashed server leaves no trace in its data.
func TestCrashKeepsOnlyEarlierSteps(t *testing.T) {
	for step, rows := range map[string]int{"before ProposeWrite": 1, "after ProposeWrite": 2} {
		t.Run(step, func(t *testing.T) {
			Run(t, func(t *testing.T) {
				c := startWithRow(t, 1)
				n := c.Nodes[0]
				n.SetCrashPoint("kill " + step)
				if _, err := harness.Connect(t, n).Exec(t.Context(), "INSERT INTO t VALUES (2)"); err == nil || n.HasCrashPoint() {
					t.Fatalf("the insert returned %v, want a lost connection", err)
				}
				n.WaitExit(time.Nanosecond)
				c.Start()
				wantRows(t, n, rows)
			})
		})
	}
}

func TestPowerFailureLosesUnsyncedData(t *testing.T) {
	Run(t, func(t *testing.T) {
		c := startWithRow(t, 1)
		n := c.Nodes[0]
		p := n.Machine.(*machine).process
		f, err := p.files.Create(filepath.Join(p.mount.link, "probe"), "")
		must(err)
		_, first := io.WriteString(f, "synced")
		synced := f.Sync()
		_, second := io.WriteString(f, " and lost")
		must(errors.Join(first, synced, second, f.Close()))

		n.SetDisk("power")
		n.WaitExit(time.Minute)
		if got, err := os.ReadFile(filepath.Join(n.Dir, "probe")); string(got) != "synced" {
			t.Errorf("the file has %q (%v), want only its synced part", got, err)
		}
		n.SetDisk("")
		c.Start()
		wantRows(t, n, 1)
	})
}

// TestLeaderLosesEntryThatItHasNotSynced covers the leader's asynchronous log writes.
func TestLeaderLosesEntryThatItHasNotSynced(t *testing.T) {
	Run(t, func(t *testing.T) {
		c := startWithRow(t, 3)
		c.Settle()
		leader := c.Leader(1)
		conn := harness.Connect(t, leader)
		for _, n := range c.Nodes {
			n.SetDisk("stall")
		}
		go func() { _, _ = conn.Exec(t.Context(), "INSERT INTO t VALUES (2)") }()
		time.Sleep(100 * time.Millisecond)
		for _, n := range c.Nodes {
			n.SetDisk("power")
			n.SetDisk("")
		}
		// With only one other voter, the old leader would have to win if it had kept the entry.
		leader.Start()
		c.Others(leader)[0].Start()
		c.Settle()
		wantRows(t, leader, 1)
	})
}

func TestSettleWaitsForSecondPhase(t *testing.T) {
	Run(t, func(t *testing.T) {
		c := Start(t, 3, "--raft-groups", "4")
		conn := harness.Connect(t, c.Nodes[0])
		harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY) WITH (placement = 'hash')")
		c.Settle()
		pause := c.PauseAt("before ProposeFinalize")
		harness.MustExec(t, conn, "INSERT INTO t SELECT generate_series(1, 20)")
		pause.Wait()
		if _, err := c.idleState(); err == nil || !strings.Contains(err.Error(), "prepared") {
			t.Errorf("during the second phase, the state is %v, want a prepared transaction", err)
		}
		pause.Resume()
		c.Settle()
	})
}

// fatalCounter is a harness.Reporter that survives Fatalf.
type fatalCounter struct {
	*testing.T
	calls int
}

func (f *fatalCounter) Fatalf(string, ...any) { f.calls++ }

func TestMisspelledFaultsFailTheTest(t *testing.T) {
	Run(t, func(t *testing.T) {
		r := &fatalCounter{T: t}
		c := Prepare(r, 2)
		for i, mistake := range []func(){
			func() { c.Nodes[0].SetDisk("ful") },
			func() { c.Nodes[0].SetDisk("slow") },
			func() { c.Nodes[0].SetCrashPoint("kill after Wirte") },
			func() { c.Nodes[0].SetCrashPoint("after Write") },
			func() { c.PauseAt("at moves 1") },
			func() { c.Network.Split("N1") },
		} {
			r.calls = 0
			mistake()
			if r.calls == 0 {
				t.Errorf("mistake %d was accepted", i)
			}
		}
	})
}

func TestStoppedClockIsRecognized(t *testing.T) {
	var mu sync.Mutex
	mu.Lock()
	found := make(chan error, 1)
	go func() {
		defer mu.Unlock()
		found <- poll.Retry(poll.Timeout, func() error {
			if stacks := allStacks(); !strings.Contains(stoppedBy(stacks), t.Name()) {
				return fmt.Errorf("no waiter was found in:\n%s", stacks)
			}
			return nil
		})
	}()
	synctest.Test(t, func(*testing.T) { mu.Lock() })
	if err := <-found; err != nil {
		t.Error(err)
	}
}

func TestGuideShowsExample(t *testing.T) {
	source, err := os.ReadFile("example_test.go")
	must(err)
	guide, err := os.ReadFile("../../../CONTRIBUTING.md")
	must(err)
	if example := source[bytes.Index(source, []byte("func Test")):]; !bytes.Contains(guide, example) {
		t.Errorf("CONTRIBUTING.md does not contain the current example:\n%s", example)
	}
}
