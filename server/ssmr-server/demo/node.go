package demo

import (
	"context"
	"fmt"
	"log"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	nodeCount  = 3
	partitions = 4
	superuser  = "postgres"
	// clusterPortOffset separates the cluster ports from the client ports, as in configs/cluster-n1.yaml.
	clusterPortOffset = 8
	startTimeout      = 2 * time.Minute
)

// node is one member of the demo's cluster.
type node struct {
	name, dir                      string // dir is the demo's directory, which all nodes share
	database                       string
	sqlPort, httpPort, clusterPort int
	command, environ               []string
	// process is the most recent process, or nil before the first start. While supervise runs, only supervise
	// may use it.
	process *process
}

// configureNodes chooses the ports of all nodes and writes their configuration files to dir.
func configureNodes(dir string, cfg Config) ([]*node, error) {
	environ := slices.DeleteFunc(append([]string{}, cfg.Environ...), func(v string) bool { return strings.HasPrefix(v, "SSMR_") })
	var ports portFinder
	var nodes []*node
	count, database := nodeCount, "shop"
	if cfg.Grow {
		count, database = grownNodes, "tracker"
	}
	for i := range count {
		n := &node{
			name: fmt.Sprintf("n%d", i+1), dir: dir, database: database, environ: environ,
			sqlPort: ports.next(cfg.Port), httpPort: ports.next(cfg.HTTPPort), clusterPort: ports.next(cfg.Port + clusterPortOffset),
		}
		n.command = append(slices.Clone(cfg.Command), n.configFile())
		nodes = append(nodes, n)
	}
	if ports.err != nil {
		return nil, ports.err
	}
	for _, n := range nodes {
		settings := fmt.Sprintf(`node: %s
data-dir: %q
listen: %s
http-listen: %s
database: %s
%s
limits: {memory: 512MiB}
storage: {cache: 32MiB, memtable: 8MiB}
`, n.name, filepath.Join(dir, n.name), loopback(n.sqlPort), loopback(n.httpPort), database, n.clusterSettings(nodes, cfg.Grow))
		if err := os.WriteFile(n.configFile(), []byte(settings), 0o600); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// clusterSettings returns the lines of the configuration file that say how the node finds the others.
func (n *node) clusterSettings(nodes []*node, grow bool) string {
	name := filepath.Base(n.dir)
	if grow {
		settings := fmt.Sprintf("cluster: {name: %s, listen: %q}", name, loopback(n.clusterPort))
		if n != nodes[0] {
			settings += "\njoin: " + loopback(nodes[0].clusterPort)
		}
		return settings
	}
	var peers []string
	for _, peer := range nodes {
		peers = append(peers, peer.name+"="+loopback(peer.clusterPort))
	}
	return fmt.Sprintf("cluster: {name: %s, nodes: %q}\npartitions: %d\nraft-groups: %[3]d\ndefault-placement: hash", name, strings.Join(peers, ","), partitions)
}

func (n *node) configFile() string { return filepath.Join(n.dir, n.name+".yaml") }
func (n *node) logFile() string    { return filepath.Join(n.dir, n.name+".log") }

// dsn returns a connection string for the given role.
func (n *node) dsn(user string) string {
	return fmt.Sprintf("host=127.0.0.1 port=%d user=%s dbname=%s", n.sqlPort, user, n.database)
}

// startNodes starts all nodes and waits until they serve clients. The caller must kill them, also after an error.
func startNodes(ctx context.Context, nodes []*node) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, n := range nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	// The nodes wait for each other, so the first failure must end all waits.
	results := make(chan error)
	for _, n := range nodes {
		go func() { results <- n.awaitReady(ctx) }()
	}
	var first error
	for range nodes {
		if err := <-results; err != nil && first == nil {
			first = err
			cancel()
		}
	}
	return first
}

func (n *node) start() error {
	p, err := startProcess(n.command, n.environ, n.logFile())
	if err != nil {
		return fmt.Errorf("could not start node %s: %w", n.name, err)
	}
	n.process = p
	return nil
}

// awaitReady waits until the node serves clients. The error quotes the node's log, which the demo is about to delete.
func (n *node) awaitReady(ctx context.Context) error {
	select {
	case <-n.process.ready:
		return nil
	case <-n.process.exited:
		return fmt.Errorf("node %s exited during startup (%s): %s", n.name, n.process.status(), n.lastLogLine())
	case <-ctx.Done():
		return fmt.Errorf("node %s did not become ready: %s", n.name, n.lastLogLine())
	}
}

func (n *node) lastLogLine() string {
	text, err := os.ReadFile(n.logFile())
	if err != nil {
		return err.Error()
	}
	lines := strings.TrimSpace(string(text))
	return lines[strings.LastIndexByte(lines, '\n')+1:]
}

// supervise restarts the node after a pause whenever its process exits, until ctx ends.
func (n *node) supervise(ctx context.Context, pause time.Duration, events *log.Logger) {
	for {
		select {
		case <-n.process.exited:
			events.Printf("%s  %s is down (%s); restarting it in %s", clock(), n.name, n.process.status(), pause)
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		err := n.start()
		if err == nil {
			err = n.awaitReady(ctx)
		}
		if err == nil {
			events.Printf("%s  %s is back, as process %d", clock(), n.name, n.process.pid())
		} else if ctx.Err() == nil {
			events.Printf("%s  %v", clock(), err)
		}
	}
}

// kill ends the node's process and waits for it. The data is disposable, so the node need not shut down cleanly.
func (n *node) kill() {
	if n.process != nil {
		n.process.kill()
	}
}

// clock returns the time of day, which prefixes each event.
func clock() string { return time.Now().Format(time.TimeOnly) }

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// portFinder finds distinct free ports on the loopback interface.
type portFinder struct {
	found []int
	err   error // set if a search has failed
}

// next returns the lowest free port that is at least first and was not returned before. It does not ask the kernel
// for an ephemeral port, which an outgoing connection could take while its node is down.
func (f *portFinder) next(first int) int {
	for port := first; port <= math.MaxUint16; port++ {
		if slices.Contains(f.found, port) {
			continue
		}
		if l, err := net.Listen("tcp", loopback(port)); err == nil {
			_ = l.Close()
			f.found = append(f.found, port)
			return port
		}
	}
	f.err = fmt.Errorf("could not find a free port from %d upward", first)
	return 0
}
