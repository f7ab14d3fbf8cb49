// Package harness starts clusters of ssmr-server processes for tests, and can kill, suspend, resume and restart
// their nodes, and delay or cut the links between them. It can also start PostgreSQL and pgbouncer for comparisons.
package harness

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// Environ returns the environment for a server process. It omits the SSMR_ variables, so that only a node's
// arguments configure it.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SSMR_") })
}

// Reporter is the subset of testing.TB that the harness needs. Fatal and Fatalf must not return.
type Reporter interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Logf(format string, args ...any)
	Failed() bool
	Cleanup(f func())
	TempDir() string
}

// Cluster is a set of nodes on this machine.
type Cluster struct {
	t Reporter
	// Nodes lists the founders, and then the nodes that have joined. Remove deletes a node from it.
	Nodes []*Node

	platform Platform
	dir      string
	extra    []string // arguments of every node
	all      []*Node  // includes the removed nodes
}

// Node is one server, across its restarts.
type Node struct {
	Machine
	t    Reporter
	Name string
	SQL  string // host:port for PostgreSQL clients
	HTTP string // host:port for metrics, probes and the console
	Dir  string // data directory
	args []string
	log  *logFile
	// program is the path of the server binary. If it is empty, the result of Binary is used.
	program string
	env     []string

	mu      sync.Mutex
	process Process // guarded by mu; the latest one, or nil
}

// Start starts a cluster of n nodes and waits until it is ready. The cluster is killed when the test ends. The
// extra arguments are passed to every node.
func Start(t Reporter, n int, extra ...string) *Cluster {
	t.Helper()
	c := Prepare(t, n, extra...)
	c.Start()
	return c
}

// Start starts all nodes and waits until they are ready.
func (c *Cluster) Start() {
	c.t.Helper()
	for _, node := range c.Nodes {
		node.Start()
	}
	for _, node := range c.Nodes {
		node.WaitReady(60 * time.Second)
	}
}

// Prepare configures a cluster like Start, but does not start any process.
func Prepare(t Reporter, n int, extra ...string) *Cluster {
	t.Helper()
	return PrepareOn(operatingSystem{t}, t, t.TempDir(), n, extra...)
}

// PrepareOn is like Prepare, for nodes that run on the given platform and keep their files in dir.
func PrepareOn(platform Platform, t Reporter, dir string, n int, extra ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t, platform: platform, dir: dir, extra: extra}
	var peers []string
	for i, port := range platform.Addresses(n) {
		peers = append(peers, fmt.Sprintf("n%d=%s", i+1, port))
	}
	for range n {
		if n > 1 {
			c.addNode("--cluster-nodes", strings.Join(peers, ","))
		} else {
			c.addNode()
		}
	}
	t.Cleanup(c.stop)
	return c
}

// addNode configures a node with the next unused name. The cluster's extra arguments override args.
func (c *Cluster) addNode(args ...string) *Node {
	c.t.Helper()
	name, ports := fmt.Sprintf("n%d", len(c.all)+1), c.platform.Addresses(2)
	dir := filepath.Join(c.dir, name)
	n := &Node{
		t: c.t, Name: name, SQL: ports[0], HTTP: ports[1], Dir: dir, log: &logFile{path: dir + ".log"},
		args: slices.Concat([]string{"--node", name, "--data-dir", dir, "--listen", ports[0], "--http-listen", ports[1]}, args, c.extra),
	}
	n.Machine = c.platform.NewMachine(n)
	c.Nodes, c.all = append(c.Nodes, n), append(c.all, n)
	return n
}

func (c *Cluster) stop() {
	for _, n := range c.all {
		n.Kill()
		if c.t.Failed() {
			c.t.Logf("end of the log of %s:\n%s", n.Name, n.log.tail(60))
		}
	}
}

// DSN returns the superuser's connection string for the initial database. Only the node's own methods can use it to reach a
// node in virtual time.
func (n *Node) DSN() string {
	return fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable&connect_timeout=30", n.SQL, cmp.Or(n.Argument("--database"), "postgres"))
}

// Start starts the node's process, which must not be running.
func (n *Node) Start() {
	n.t.Helper()
	out, err := n.log.open()
	if err != nil {
		n.t.Fatal(err)
	}
	process, err := n.Launch(slices.Clone(n.args), out)
	if err != nil {
		_ = out.Close()
		n.t.Fatal(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = process
}

func (n *Node) latestProcess() Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// Exited returns a channel that is closed when the most recently started process exits. It returns nil if the node
// was never started.
func (n *Node) Exited() <-chan struct{} {
	if p := n.latestProcess(); p != nil {
		return p.Exited()
	}
	return nil
}

// WaitReady waits until the node can execute a query. It fails the test if that takes longer than limit.
func (n *Node) WaitReady(limit time.Duration) {
	n.t.Helper()
	if err := poll.Retry(limit, n.ping); err != nil {
		n.t.Fatalf("%s is not ready after %s: %v\n%s", n.Name, limit, err, n.log.tail(40))
	}
}

// WaitLog waits until one of the last 100 lines of the node's log contains text.
func (n *Node) WaitLog(text string) {
	n.t.Helper()
	poll.NoError(n.t, n.Name+" logs "+text, func() error {
		if !strings.Contains(n.Log(100), text) {
			return fmt.Errorf("its log ends with:\n%s", n.Log(40))
		}
		return nil
	})
}

func (n *Node) ping() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn, err := n.Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var count int64
	err = conn.QueryRow(ctx, "SELECT count(*) FROM ssmr.partitions WHERE leader IS NOT NULL").Scan(&count)
	if err == nil && count == 0 {
		return errors.New("no partition has a leader")
	}
	return err
}

// Kill sends SIGKILL to the process and waits for it to exit.
func (n *Node) Kill() { n.end(syscall.SIGKILL) }

// Terminate sends SIGTERM to the process, waits for it to exit, and returns its exit code.
func (n *Node) Terminate() int { return n.end(syscall.SIGTERM) }

func (n *Node) end(s syscall.Signal) (exitCode int) {
	p := n.latestProcess()
	if p == nil {
		return -1
	}
	p.Signal(s)
	<-p.Exited()
	return p.ExitCode()
}

// Signal sends the process a signal.
func (n *Node) Signal(s syscall.Signal) {
	if p := n.latestProcess(); p != nil {
		p.Signal(s)
	}
}

// WaitExit waits for the process to exit and returns its exit code. It fails the test if that takes longer than
// limit.
func (n *Node) WaitExit(limit time.Duration) int {
	n.t.Helper()
	p := n.latestProcess()
	select {
	case <-p.Exited():
		return p.ExitCode()
	case <-time.After(limit):
		n.t.Fatalf("%s has not exited after %s\n%s", n.Name, limit, n.log.tail(40))
		return -1
	}
}

// Configure appends command-line arguments, which take effect at the next start.
func (n *Node) Configure(args ...string) { n.args = append(n.args, args...) }

// Unconfigure removes a flag and its value from the arguments of later starts.
func (n *Node) Unconfigure(flag string) {
	for i := slices.Index(n.args, flag); i >= 0; i = slices.Index(n.args, flag) {
		n.args = slices.Delete(n.args, i, i+2)
	}
}

// Argument returns the value that a flag will have at the next start, or "" if the flag is not set.
func (n *Node) Argument(flag string) string {
	for i := len(n.args) - 2; i >= 0; i-- {
		if n.args[i] == flag {
			return n.args[i+1]
		}
	}
	return ""
}

// Stop suspends the process with SIGSTOP.
func (n *Node) Stop() { n.Signal(syscall.SIGSTOP) }

// Continue resumes a process that Stop suspended.
func (n *Node) Continue() { n.Signal(syscall.SIGCONT) }

// Log returns the last lines of the node's output.
func (n *Node) Log(lines int) string { return n.log.tail(lines) }

// LogFile returns the path of the file that holds the node's output across all restarts.
func (n *Node) LogFile() string { return n.log.path }

// logFile collects the output of one node across restarts.
type logFile struct{ path string }

func (l *logFile) open() (*os.File, error) {
	return os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

func (l *logFile) tail(n int) string {
	f, err := os.Open(l.path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	var lines []string
	for s := bufio.NewScanner(f); s.Scan(); {
		lines = append(lines, s.Text())
		if len(lines) > n {
			lines = lines[1:]
		}
	}
	return strings.Join(lines, "\n")
}
