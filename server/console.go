package server

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/usage"
	"github.com/ssmr/ssmr/server/console"
)

// methodWorkload requests the totals of a node's statements. Method numbers are part of the wire format, so never
// change them.
const methodWorkload uint16 = 0x0320

// nodeWorkload is an element of the response to methodWorkload.
type nodeWorkload struct {
	Node    object.NodeID   `json:"node"`
	Errors  uint64          `json:"errors"`
	Latency usage.Histogram `json:"latency"`
}

// mountConsole adds the console to the HTTP port. Until the node serves clients, the console reports that it is
// starting.
//
// Without TLS or --insecure, the login form is not served to other machines. The node would reject their passwords, and
// an attacker on the network could alter the form to steal them.
func (n *Node) mountConsole(context.Context) error {
	if n.http.url == "" {
		return nil
	}
	if n.ports.http.exposed() && n.certs == nil {
		address := n.ports.http.address.String()
		if !n.cfg.Insecure {
			n.log.Warn("the console is off, because other machines can reach the HTTP port and it has no certificate (see --tls-dir)", "address", address)
			n.http.mux.HandleFunc("/", rejectConsole)
			return nil
		}
		n.log.Warn("insecure: the console accepts passwords in clear text from other machines (see --tls-dir)", "address", address)
	}
	n.http.console = console.New(console.Config{
		Loopback: !n.ports.http.exposed(), Insecure: n.cfg.Insecure, Database: n.cfg.Database, Memory: n.budget,
		Logger: n.log.With("part", "console"), Audit: n.audit,
	}, console.Dependencies{
		Access: authBackend{n}, Sessions: consoleSessions{n}, Sample: n.sampleTraffic,
		Catalog: func() *catalog.Snapshot {
			if !n.sessions.serving() {
				return nil
			}
			return n.cache.Catalog()
		},
	})
	n.http.mux.Handle("/", n.http.console)
	return nil
}

func rejectConsole(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "The console is off, because other machines can reach this port and it does not use TLS.\n"+
		"Give the node a certificate with --tls-dir, bind --http-listen to a loopback address, or accept the risk with --insecure.\n"+
		"/metrics, /healthz and /readyz are available.", http.StatusForbidden)
}

// startConsole starts recording the console's history. It also makes the console close before the components that
// its sessions use.
func (n *Node) startConsole(context.Context) error {
	n.transport.Handle(methodWorkload, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.workload())
	})
	if c := n.http.console; c != nil {
		n.runUntilClosed("console history", c.Record)
		n.runUntilClosed("console changes", func(ctx context.Context) { c.RecordChanges(ctx, n.cache.Catalog, n.cache.Changed) })
		n.onClose("console", func() error { c.Close(); return nil })
	}
	return nil
}

// consoleSessions opens sessions that have no client connection.
type consoleSessions struct{ n *Node }

func (s consoleSessions) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	start.PID = s.n.pgwire.NewPID()
	return s.n.sessions.Open(ctx, start)
}

func (n *Node) workload() []nodeWorkload {
	totals := n.planner.Workload()
	return []nodeWorkload{{Node: n.cfg.Node, Errors: totals.ByKind[usage.Failed].Count(), Latency: totals.All()}}
}

// sampleTraffic measures the traffic of all nodes. It omits the parts that it cannot get before ctx is done.
func (n *Node) sampleTraffic(ctx context.Context) console.Sample {
	s := console.Sample{Nodes: make(map[object.NodeID]console.Totals)}
	workloads, _ := gatherFromNodes(ctx, n.monitor, methodWorkload, n.workload, func(*nodeWorkload, object.NodeID) {})
	for _, w := range workloads {
		s.Nodes[w.Node] = console.Totals{Errors: w.Errors, Latency: w.Latency}
	}
	if groups, _ := n.monitor.BusyGroups(ctx); len(groups) > 0 {
		s.Groups, _ = n.monitor.LocateGroups(ctx, groups[:min(len(groups), console.MaxSampledGroups)])
	}
	return s
}
