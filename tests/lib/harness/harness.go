// Package harness starts clusters of ssmr-server processes for tests, and can kill, suspend, resume and restart
// their nodes, and delay or cut the links between them. It can also start PostgreSQL and pgbouncer for comparisons.
package harness

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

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

	dir   string
	extra []string // arguments of every node
	all   []*Node  // includes the removed nodes
}

// Node is one server process.
type Node struct {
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

	mu     sync.Mutex // guards the fields below
	cmd    *exec.Cmd
	exited chan struct{}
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
	c := &Cluster{t: t, dir: t.TempDir(), extra: extra}
	var peers []string
	for i, port := range FreePorts(t, n) {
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
	name, ports := fmt.Sprintf("n%d", len(c.all)+1), FreePorts(c.t, 2)
	dir := filepath.Join(c.dir, name)
	n := &Node{
		t: c.t, Name: name, SQL: ports[0], HTTP: ports[1], Dir: dir, log: &logFile{path: dir + ".log"},
		args: slices.Concat([]string{"--node", name, "--data-dir", dir, "--listen", ports[0], "--http-listen", ports[1]}, args, c.extra),
	}
	c.Nodes, c.all = append(c.Nodes, n), append(c.all, n)
	return n
}

// Server ports lie below the ephemeral port range, so that an outgoing connection cannot take the port of a node
// that is down. Test processes run concurrently, so each reserves its own ranges of ports. A process reserves a
// range by listening on its first port until the process exits.
const (
	minPort, maxPort = 12_000, 32_000
	portsPerRange    = 100
)

var ports struct {
	sync.Mutex
	guards    []net.Listener // listeners on the first port of each reserved range
	next, end int            // the unused ports of the most recent range
}

// FreePorts returns n loopback addresses. No other test receives them, even while nothing listens on them.
func FreePorts(t Reporter, n int) []string {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	var out []string
	for len(out) < n {
		if ports.next == ports.end && !reservePortRange() {
			t.Fatalf("no free ports from %d to %d", minPort, maxPort)
		}
		address := loopback(ports.next)
		ports.next++
		if l, err := net.Listen("tcp", address); err == nil { // the port is not in use by another program
			_ = l.Close()
			out = append(out, address)
		}
	}
	return out
}

// reservePortRange reserves a range of ports that no other process has reserved. It returns false if there is none.
func reservePortRange() bool {
	const ranges = (maxPort - minPort) / portsPerRange
	for i, first := 0, rand.IntN(ranges); i < ranges; i++ {
		port := minPort + (first+i)%ranges*portsPerRange
		if guard, err := net.Listen("tcp", loopback(port)); err == nil {
			ports.guards = append(ports.guards, guard)
			ports.next, ports.end = port+1, port+portsPerRange
			return true
		}
	}
	return false
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func (c *Cluster) stop() {
	for _, n := range c.all {
		n.Kill()
		if c.t.Failed() {
			c.t.Logf("end of the log of %s:\n%s", n.Name, n.log.tail(60))
		}
	}
}

// Connect opens a connection to the node.
func (n *Node) Connect(ctx context.Context) (*pgx.Conn, error) {
	return pgx.Connect(ctx, n.DSN())
}

// DSN returns the node's connection string.
func (n *Node) DSN() string {
	return fmt.Sprintf("postgres://test@%s/test?sslmode=disable&connect_timeout=30", n.SQL)
}

// Start starts the node's process, which must not be running.
func (n *Node) Start() {
	n.t.Helper()
	out, err := n.log.open()
	if err != nil {
		n.t.Fatal(err)
	}
	program := n.program
	if program == "" {
		program = Binary(n.t)
	}
	cmd := exec.Command(program, n.args...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = slices.Concat(Environ(), n.env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		_ = out.Close()
		n.t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		_ = out.Close()
		close(exited)
	}()
	n.mu.Lock()
	n.cmd, n.exited = cmd, exited
	n.mu.Unlock()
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
func (n *Node) Kill() {
	n.signal(syscall.SIGKILL)
	n.wait()
}

// Terminate sends SIGTERM to the process, waits for it to exit, and returns its exit code.
func (n *Node) Terminate() int {
	n.signal(syscall.SIGTERM)
	n.wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.ProcessState == nil {
		return -1
	}
	return n.cmd.ProcessState.ExitCode()
}

// Signal sends the process a signal.
func (n *Node) Signal(s syscall.Signal) { n.signal(s) }

// WaitExit waits for the process to exit and returns its exit code. It fails the test if that takes longer than
// limit.
func (n *Node) WaitExit(limit time.Duration) int {
	n.t.Helper()
	n.mu.Lock()
	cmd, exited := n.cmd, n.exited
	n.mu.Unlock()
	select {
	case <-exited:
		return cmd.ProcessState.ExitCode()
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

// Stop suspends the process with SIGSTOP. On Linux, it waits until that has taken effect. The kernel gives the signal to one
// thread, and the others keep running while that one waits for the disk.
func (n *Node) Stop() {
	n.signal(syscall.SIGSTOP)
	for deadline := time.Now().Add(stopLimit); hasRunningThread(n.Pid()) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

// stopLimit ends the wait of Stop, in case another goroutine has resumed the process.
const stopLimit = 5 * time.Second

func hasRunningThread(pid int) bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return slices.ContainsFunc(files, func(name string) bool {
		text, err := os.ReadFile(name)
		return err == nil && !bytes.Contains(text, []byte(") T ")) && !bytes.Contains(text, []byte(") Z "))
	})
}

// Continue resumes a process that Stop suspended.
func (n *Node) Continue() { n.signal(syscall.SIGCONT) }

// Log returns the last lines of the node's output.
func (n *Node) Log(lines int) string { return n.log.tail(lines) }

func (n *Node) signal(s syscall.Signal) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd != nil && n.cmd.Process != nil {
		_ = n.cmd.Process.Signal(s)
	}
}

func (n *Node) wait() {
	n.mu.Lock()
	exited := n.exited
	n.mu.Unlock()
	if exited != nil {
		<-exited
	}
}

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

// PeakMemory returns the peak resident set size of the process in bytes, or 0 if it is not available.
func (n *Node) PeakMemory() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.Process == nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		var kib int64
		if _, err := fmt.Sscanf(line, "VmHWM: %d kB", &kib); err == nil {
			return kib << 10
		}
	}
	return 0
}

// ProcessorTime returns the CPU time that the process has used since it started, or 0 if it is not available. It is
// accurate to a few hundredths of a second.
func (n *Node) ProcessorTime() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.Process == nil {
		return 0
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // skip the command name, which may contain spaces
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * (time.Second / 100)
}
